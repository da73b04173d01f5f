//! Answers the question on the standard input.

use std::io::{self, Write};

fn main() -> io::Result<()> {
    let question = io::read_to_string(io::stdin())?;
    io::stdout().write_all(&live_regions::answer(question.as_bytes()))
}
