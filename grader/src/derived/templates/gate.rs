//! Makes filled holes panic like empty ones, for `cargo grade check --ladder`. Each filled hole of
//! the reference first calls [`gate`]. So the check can empty a hole without a new build. This file
//! is generated.

use std::sync::OnceLock;

/// Panics if the list in `TINYKV_CUT` contains this hole.
#[track_caller]
pub(crate) fn gate(id: &str) {
    static CUT: OnceLock<String> = OnceLock::new();
    let cut = CUT.get_or_init(|| std::env::var("TINYKV_CUT").unwrap_or_default());
    assert!(!cut.split(',').any(|shut| shut == id), "hole {id} is not written yet: cargo grade hint {id}");
}
