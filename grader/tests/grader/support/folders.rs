//! The scratch folders of the tests, below `target`. A test cannot choose its folder, so two tests
//! never get the same one. The toys stay there, so that the next run reuses their builds.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::{fs, thread};

use super::Course;

/// Returns the current test's own folder. Call this on the test's thread, which has the test's name.
pub fn scratch() -> PathBuf {
    let thread = thread::current();
    let test = thread.name().filter(|name| name.contains("::")).expect("this is a test's thread");
    // The name itself would make paths too long for Windows, and add words to the grader's output.
    let mut hasher = DefaultHasher::new();
    test.hash(&mut hasher);
    let folder = shared_scratch().with_file_name(format!("{:016x}", hasher.finish()));
    fs::create_dir_all(&folder).expect("scratch can be written");
    folder
}

/// Returns the folder for files that are written once, under a `OnceLock`, for several tests.
pub fn shared_scratch() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(env!("CARGO_PKG_NAME")).join("shared")
}

/// A copy of the real course. It is deleted at the end, unless its test has failed.
pub struct LargeCopy(Course);

impl LargeCopy {
    /// Returns a place for a copy. Its folder does not exist yet.
    pub fn empty(name: &str) -> Self {
        let root = scratch().join(name);
        let _ = fs::remove_dir_all(&root);
        LargeCopy(Course { root })
    }
}

impl Deref for LargeCopy {
    type Target = Course;

    fn deref(&self) -> &Course {
        &self.0
    }
}

impl Drop for LargeCopy {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("the test's copy of the course stays in {}", self.root.display());
        } else {
            let _ = fs::remove_dir_all(&self.root);
        }
    }
}

#[test]
fn two_tests_get_different_folders_and_each_keeps_its_own() {
    let folder_of = |test: &str| {
        thread::Builder::new().name(test.into()).spawn(scratch).unwrap().join().unwrap()
    };
    assert_ne!(folder_of("one::solution"), folder_of("other::solution"));
    assert_eq!(folder_of("one::solution"), folder_of("one::solution"));
}
