//! The scratch folders of the tests, below `target`. A test cannot choose its folder, so two tests
//! never get the same one. The toys stay there, so that the next run reuses their builds.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::{fs, thread};

/// Returns the current test's own folder. Call this on the test's thread, which has the test's name.
pub fn scratch() -> PathBuf {
    let thread = thread::current();
    let test = thread.name().filter(|name| name.contains("::")).expect("this is a test's thread");
    // The name itself would make paths too long for Windows, and add words to the grader's output.
    let mut hasher = DefaultHasher::new();
    test.hash(&mut hasher);
    let package = Path::new(env!("CARGO_TARGET_TMPDIR")).join(env!("CARGO_PKG_NAME"));
    let folder = package.join(format!("{:016x}", hasher.finish()));
    fs::create_dir_all(&folder).expect("scratch can be written");
    folder
}

#[test]
fn two_tests_get_different_folders_and_each_keeps_its_own() {
    let folder_of = |test: &str| {
        thread::Builder::new().name(test.into()).spawn(scratch).unwrap().join().unwrap()
    };
    assert_ne!(folder_of("one::solution"), folder_of("other::solution"));
    assert_eq!(folder_of("one::solution"), folder_of("one::solution"));
}
