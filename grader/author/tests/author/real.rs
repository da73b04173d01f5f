//! The real course and its starters, on both tracks. They are made once for all tests.

use std::ops::Deref;
use std::sync::OnceLock;
use std::{fs, thread};

use author::handout::{Scope, starter};
use grader::model::track;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;

use crate::support::{Course, grader_dir, scratch};

/// The reference, its starter, the track's reference, and the track's starter.
pub struct Trees {
    pub holes: (Workspace, Files),
    pub track: (Workspace, Files),
}

pub fn trees() -> &'static Trees {
    static TREES: OnceLock<Trees> = OnceLock::new();
    TREES.get_or_init(|| {
        let cut = |workspace: Workspace| {
            let files = starter(&workspace, &workspace.course().unwrap(), &Scope::default());
            (workspace, files.unwrap())
        };
        // A copy has its own scratch folder, which other tests do not use at the same time.
        let clone = scratch().with_file_name("shared").join("reference");
        let _ = fs::remove_dir_all(&clone);
        let mut files = tree::read_course(&grader_dir().join("..")).unwrap();
        let root = tree::text(&files, "Cargo.toml").unwrap();
        let root = grader::model::manifest::without_members(root, tree::authors_only).unwrap();
        files.insert("Cargo.toml".into(), root.into());
        tree::sync(&clone, &files).unwrap();
        let reference = Workspace::find(&clone).unwrap();
        Trees { track: cut(track::reference(&reference).unwrap()), holes: cut(reference) }
    })
}

pub fn written(name: &str, files: &Files) -> LargeCopy {
    let copy = LargeCopy::empty(name);
    tree::sync(&copy.root, files).unwrap();
    copy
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
