//! Removes the advice for operators from the errors that a store reports.
//!
//! A server tells its operator to restore a corrupt database from a copy. In a test, the cause is
//! the code that wrote or read the rows, so only the reason helps.

use crate::harness::protocol::{Effect, Trouble};

/// Rewrites all errors of an effect, so that no failure or trace can show the advice.
pub(super) fn remove_advice(effect: &mut Effect) {
    match effect {
        Effect::Done(Err(trouble))
        | Effect::Key(_, _, Err(trouble))
        | Effect::Answer(_, Err(trouble)) => keep_reason(trouble),
        Effect::Facts(facts) => {
            facts.iter_mut().filter_map(|fact| fact.as_mut().err()).for_each(keep_reason);
        }
        _ => {}
    }
}

/// Turns "the database FILE is corrupt (REASON): ADVICE" into "Corrupt: REASON".
fn keep_reason(trouble: &mut Trouble) {
    if let Some((_, rest)) = trouble.text.split_once(" is corrupt (")
        && let Some((reason, _)) = rest.rsplit_once("): ")
    {
        trouble.text = format!("Corrupt: {reason}");
    }
}
