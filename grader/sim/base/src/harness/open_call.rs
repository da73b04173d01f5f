//! Keeps the call that a subject is handling in a file, for a process that will never report it.
//!
//! That costs two writes for each call, so the grader asks for it only after a test has hung or
//! died. The file's first line is `SEED NUMBER DESCRIPTION` during a call, and `SEED NUMBER` after
//! it. The number grows with each call.

use std::fs::File;
use std::io::{Seek, Write};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::failure::Outcome;
use crate::link::Link;
use crate::seam::Protocol;

/// The environment variable with the path of the file, which must exist.
pub const OPEN_CALL: &str = "TINYKV_OPEN_CALL";

static CALLS: AtomicU64 = AtomicU64::new(0);

/// Makes a link write its calls to the file, if the grader has named one.
pub(super) fn record<P: Protocol>(link: Box<dyn Link<P>>, seed: u64) -> Box<dyn Link<P>> {
    match std::env::var_os(OPEN_CALL).map(|path| File::options().write(true).open(path)) {
        Some(Ok(file)) => Box::new(RecordedLink { link, file, seed }),
        _ => link,
    }
}

struct RecordedLink<P: Protocol> {
    link: Box<dyn Link<P>>,
    file: File,
    seed: u64,
}

impl<P: Protocol> RecordedLink<P> {
    fn write(&mut self, line: &str) {
        // Without the file, the explanation only lacks a fact.
        let _ = self.file.rewind().and_then(|()| self.file.write_all(line.as_bytes()));
    }
}

impl<P: Protocol> Link<P> for RecordedLink<P> {
    fn exchange(&mut self, input: P::Input) -> Outcome<Vec<P::Effect>> {
        let (seed, number) = (self.seed, CALLS.fetch_add(1, Ordering::Relaxed));
        self.write(&format!("{seed} {number} {}\n", P::describe(&input)));
        let effects = self.link.exchange(input)?;
        self.write(&format!("{seed} {number}\n"));
        Ok(effects)
    }
}
