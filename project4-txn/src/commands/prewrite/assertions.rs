//! A mutation's claim that its key has a value, or has none.
//!
//! There are two kinds. `Insert` and `CheckNotExists` require that the key has no value, as a
//! unique index does. Their failure is an ordinary answer: `already_exist`. An *assertion* states
//! what the client already believes about the key, so its failure means damaged data.

use super::{
    Assertion, AssertionLevel, Mutation, MvccReader, Op, PrewriteRequest, WriteKind, errors,
};
use crate::{Result, TimeStamp};

/// Returns true if the mutation makes a claim of either kind.
pub(super) fn has_claim(request: &PrewriteRequest, mutation: &Mutation) -> bool {
    must_be_absent(mutation) || asserts(request, mutation)
}

fn must_be_absent(mutation: &Mutation) -> bool {
    matches!(mutation.op(), Op::Insert | Op::CheckNotExists)
}

fn asserts(request: &PrewriteRequest, mutation: &Mutation) -> bool {
    request.assertion_level() != AssertionLevel::Off && mutation.assertion() != Assertion::None
}

/// Checks the key's current value against the mutation. `Insert` and `CheckNotExists` require that
/// the key has no value. The client's assertion is checked only if the request enables assertions.
pub(super) fn check_claim(
    reader: &MvccReader,
    request: &PrewriteRequest,
    mutation: &Mutation,
) -> Result<()> {
    let (must_be_absent, asserts) = (must_be_absent(mutation), asserts(request, mutation));
    let change = reader.seek_change(&mutation.key, TimeStamp::MAX)?;
    let present = change.as_ref().is_some_and(|(_, write)| write.kind == WriteKind::Put);
    if must_be_absent && present {
        return Err(errors::already_exists(&mutation.key).into());
    }
    let wrong = match mutation.assertion() {
        Assertion::Exist => !present,
        Assertion::NotExist => present,
        Assertion::None => false,
    };
    if asserts && wrong {
        let start_ts = request.start_version.into();
        let assertion = mutation.assertion();
        let failed = errors::assertion_failed(&mutation.key, start_ts, assertion, change.as_ref());
        return Err(failed.into());
    }
    Ok(())
}
