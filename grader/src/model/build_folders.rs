//! The folders that cargo builds a workspace into.
//!
//! `CARGO_TARGET_DIR`, `build.target-dir` and `build.build-dir` can each move them, and cargo reads
//! its settings from many files. So this module asks cargo for the folders. It does not rely on the
//! arrangement of the files inside.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde::Deserialize;

use super::cargo;

/// Both folders; without settings they are the same, `target`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BuildFolders {
    /// Holds finished programs, and the grader's scratch files.
    pub target: PathBuf,
    /// Holds everything else that cargo keeps for its next build.
    pub build: PathBuf,
}

/// The fields of `cargo metadata` that the grader uses.
#[derive(Deserialize)]
struct Metadata {
    target_directory: PathBuf,
    build_directory: PathBuf,
}

impl BuildFolders {
    /// Asks cargo for the folders of the workspace at `root`.
    pub fn of(root: &Path) -> Self {
        let mut command = cargo::command(root);
        command.args(["metadata", "--no-deps", "--format-version", "1"]);
        let output = command.output().ok().filter(|output| output.status.success());
        let metadata: Option<Metadata> =
            output.and_then(|output| serde_json::from_slice(&output.stdout).ok());
        if let Some(Metadata { target_directory, build_directory }) = metadata {
            return BuildFolders { target: target_directory, build: build_directory };
        }
        // Cargo cannot read the manifest. No build will follow, but the grader's files still need a
        // folder.
        let set = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
        BuildFolders { target: root.join(&set), build: root.join(set) }
    }

    /// Makes a cargo command use these folders, even if it builds another workspace with other
    /// settings.
    pub fn set(&self, command: &mut Command) {
        command.env("CARGO_TARGET_DIR", &self.target).env("CARGO_BUILD_BUILD_DIR", &self.build);
    }
}
