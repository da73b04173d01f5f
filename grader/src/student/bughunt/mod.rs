//! `cargo grade bughunt [STAGE]`: creates a workspace in which all code is written and one bug is
//! planted.
//!
//! Finding a mistake in existing code is a different skill from writing code, and students need it
//! later. A hunt selects a bug from the zoo (the collection of known mistakes) with a seed and
//! plants it in the reference. It shows the output of a failing run: the failure, the two
//! contradictory facts and the schedule of faults. The student finds the bug, fixes it, and names
//! the rule that it broke with `cargo grade bughunt check --rule TEST`.
//!
//! Nothing in the workspace marks the place of the bug. The markers of the solutions, the zoo and
//! the history are left out. The answer is in `grader/bughunt.json`, encoded so that it cannot be
//! read by accident. It is not a secret: the reference is public, and a student could compare the
//! two.

mod check;
mod plant;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use crate::model::workspace::Workspace;

pub use check::{Checked, check};
pub use plant::{Hunt, plant};

/// The path of the file that describes a hunt, relative to the workspace.
pub const FILE: &str = "grader/bughunt.json";

/// The content of that file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed {
    pub stage: String,
    /// The seed that selected the bug.
    pub seed: u64,
    /// The answer, as hexadecimal digits.
    answer: String,
}

/// The description of the planted bug.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The id of the bug.
    pub bug: String,
    /// The mistake in the code.
    pub mistake: String,
    /// The effect on users.
    pub users: String,
    /// The files that contain the bug.
    pub files: Vec<String>,
    /// The names of all tests that fail with the bug.
    pub red: Vec<String>,
}

impl Sealed {
    fn new(stage: &str, seed: u64, answer: &Answer) -> Self {
        let text = serde_json::to_vec(answer).unwrap_or_default();
        let hex: String = veil(seed, &text).iter().map(|byte| format!("{byte:02x}")).collect();
        Sealed { stage: stage.to_owned(), seed, answer: hex }
    }

    /// Reads the description of the hunt from a workspace.
    ///
    /// # Errors
    /// This is not the workspace of a hunt, or the file is damaged.
    pub(crate) fn read(workspace: &Workspace) -> Result<(Self, Answer)> {
        let text = workspace.read(FILE).context(
            "this is not the workspace of a bug hunt; `cargo grade bughunt` creates one",
        )?;
        let damaged = || {
            format!(
                "{FILE} is damaged; run `cargo grade bughunt` in your own workspace for a new hunt"
            )
        };
        let sealed: Sealed = serde_json::from_str(&text).with_context(damaged)?;
        let bytes = (0..sealed.answer.len() / 2).map(|at| {
            sealed.answer.get(at * 2..at * 2 + 2).and_then(|hex| u8::from_str_radix(hex, 16).ok())
        });
        let bytes: Option<Vec<u8>> = bytes.collect();
        let answer =
            bytes.and_then(|bytes| serde_json::from_slice(&veil(sealed.seed, &bytes)).ok());
        Ok((sealed, answer.with_context(damaged)?))
    }
}

/// Encodes or decodes the answer, so that it cannot be read at a glance. This is not encryption.
fn veil(seed: u64, bytes: &[u8]) -> Vec<u8> {
    let mut draw = sim_base::rng::Draw::new(seed);
    bytes.iter().map(|byte| byte ^ draw.number().to_le_bytes()[0]).collect()
}
