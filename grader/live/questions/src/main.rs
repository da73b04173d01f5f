//! Draws the questions that the standard input asks for.

use std::io::{self, Write};

fn main() -> io::Result<()> {
    let order = io::read_to_string(io::stdin())?;
    io::stdout().write_all(&questions::answer(order.as_bytes()))
}
