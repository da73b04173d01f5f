//! Makes filled holes panic like empty ones, for `cargo grade check --ladder`. Each filled hole of
//! the reference first calls [`gate`]. So the check can empty a hole without a new build. This file
//! is generated.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::sync::Mutex;

/// The holes that this process has entered. None of them is cut.
static ENTERED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

/// Panics if the list in `TINYKV_CUT` contains this hole. In any case, adds the hole to the file
/// that `TINYKV_REACHED` names.
#[track_caller]
pub(crate) fn gate(id: &'static str) {
    if ENTERED.lock().unwrap().contains(id) {
        return;
    }
    if let Some(path) = std::env::var_os("TINYKV_REACHED") {
        let file = File::options().append(true).create(true).open(path);
        let written = file.and_then(|mut file| file.write_all(format!("{id}\n").as_bytes()));
        written.expect("cannot write the list of reached holes");
    }
    let cut = std::env::var("TINYKV_CUT").unwrap_or_default();
    assert!(!cut.split(',').any(|shut| shut == id), "hole {id} is not written yet: cargo grade hint {id}");
    ENTERED.lock().unwrap().insert(id);
}
