//! The reference has no switches. The scratch copy replaces this file with one that sets them.

/// Turns on one mistake of the zoo, and turns off all others.
pub fn select(bug: Option<&str>) {
    assert!(bug.is_none(), "this build has no mistakes; use `cargo grade play --puzzle`");
}
