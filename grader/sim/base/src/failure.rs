//! The results of tests: three verdicts, and failures that explain themselves.
//!
//! A test returns an [`Outcome`]. A failure has one sentence that names the broken rule, and two
//! facts that contradict each other. It has no stack trace. The code that prints a failure adds the
//! seed, the replay command and the chapter.

use std::fmt;

/// The reason why a test did not pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// The subject has broken a rule. The verdict is *fail*.
    Broke {
        /// The broken rule, in plain words.
        what: String,
        /// Two facts that contradict each other.
        facts: [String; 2],
    },
    /// The subject's code panicked. The verdict is *fail*. [`Failure::hole`] shows whether the
    /// cause is an unwritten hole.
    Panicked {
        /// The message of the panic.
        message: String,
        /// The place of the panic as `file:line`, or empty.
        at: String,
    },
    /// The subject's process ended or sent invalid data before the judge stopped it. The verdict is
    /// *fail*.
    Ended {
        /// How the process ended, in plain words.
        how: String,
    },
    /// No verdict is possible: the test reached its limit of real time, or the grader itself has
    /// failed.
    Undecided { why: String },
}

/// The result of a test: nothing, or the reason why it did not pass.
pub type Outcome<T = ()> = Result<T, Failure>;

/// The words after a hole's id, if a failure says that this hole has broken a sentence of its contract.
pub const BREAKS_ITS_CONTRACT: &str = "` breaks its contract";

/// The beginning of such a failure's first fact, which is about no event.
pub const QUOTES_A_CONTRACT: &str = "the contract says: ";

/// The beginning of the one failure of small cases that is about all of them together.
pub const NO_CASE_HAS_REACHED: &str = "no case has reached this sentence";

impl Failure {
    /// Creates the failure for a broken rule, with two contradicting facts.
    pub fn broke(
        what: impl Into<String>,
        fact: impl Into<String>,
        contradiction: impl Into<String>,
    ) -> Self {
        Failure::Broke { what: what.into(), facts: [fact.into(), contradiction.into()] }
    }

    /// Returns the id of the hole if the test reached an unwritten one.
    pub fn hole(&self) -> Option<&str> {
        match self {
            Failure::Panicked { message, .. } => {
                message.strip_prefix("hole ")?.split_once(" is not written yet").map(|(id, _)| id)
            }
            _ => None,
        }
    }

    /// Describes the failure in one sentence.
    pub fn what(&self) -> String {
        match self {
            Failure::Broke { what, .. } => what.clone(),
            Failure::Panicked { message, at } if at.is_empty() => {
                format!("your code panicked: {message}")
            }
            Failure::Panicked { message, at } => format!("your code panicked at {at}: {message}"),
            Failure::Ended { how } => how.clone(),
            Failure::Undecided { why } => format!("no verdict: {why}"),
        }
    }

    /// Returns the contradicting facts, or nothing if the failure is not a broken rule.
    pub fn facts(&self) -> &[String] {
        match self {
            Failure::Broke { facts, .. } => facts,
            _ => &[],
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what())?;
        for fact in self.facts() {
            write!(f, "\n  - {fact}")?;
        }
        Ok(())
    }
}

/// Returns bytes as readable text: `"key\x00\xff"`. Long values are shortened in the middle.
pub fn show(bytes: &[u8]) -> String {
    const HEAD: usize = 40;
    let escaped = |part: &[u8]| part.escape_ascii().to_string();
    if bytes.len() <= 2 * HEAD {
        format!("\"{}\"", escaped(bytes))
    } else {
        format!(
            "\"{}\"... ({} bytes, the last are \"{}\")",
            escaped(&bytes[..HEAD]),
            bytes.len(),
            escaped(&bytes[bytes.len() - 8..])
        )
    }
}

/// Passes if `seen` equals `expected`.
///
/// # Errors
/// [`Failure::Broke`] with `what` and the two values.
pub fn expect_eq<T: PartialEq + fmt::Debug>(
    what: impl FnOnce() -> String,
    expected: &T,
    seen: &T,
) -> Outcome {
    if expected == seen {
        return Ok(());
    }
    Err(Failure::broke(what(), format!("expected: {expected:?}"), format!("seen:     {seen:?}")))
}
