//! The placeholder for code that you will write. This file is generated.

#![allow(dead_code)]

/// Marks a part that is not written yet. It takes the arguments of the surrounding function, so
/// that none of them is unused, and never returns.
#[track_caller]
pub(crate) fn hole<T>(id: &str, _arguments: T) -> ! {
    panic!("hole {id} is not written yet: cargo grade hint {id}")
}
