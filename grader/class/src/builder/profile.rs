//! The compiler's settings for a class.
//!
//! The course's profile leaves most dependencies unoptimized, so that a student's first build is
//! short. Optimized crates then call the unoptimized copies of generic functions in those
//! dependencies. A class builds them once and runs them for hours, so it optimizes them.
//! Assertions and overflow checks stay as they are.

use std::process::Command;

use grader::model::course::Stage;
use grader::model::tree;

use super::Workshop;

impl Workshop {
    /// Returns true if the course's profile has settings for the package of one of these stages.
    /// The other packages have short tests, which would not repay a longer build.
    pub(super) fn has_long_tests(&self, stages: &[&Stage]) -> bool {
        let manifest = tree::text(&self.frame, "Cargo.toml").unwrap_or_default();
        stages.iter().any(|s| manifest.contains(&format!("[profile.dev.package.{}]", s.package)))
    }

    /// Returns the settings for the judges.
    pub(super) fn judge_profile(&self) -> Vec<String> {
        if !self.optimizes {
            return Vec::new();
        }
        ["opt-level=2", "debug=false", "incremental=false"].map(String::from).to_vec()
    }

    /// Returns the settings for the programs of the submissions.
    pub(super) fn subject_profile(&self) -> Vec<String> {
        let mut settings = self.judge_profile();
        settings.push("incremental=false".into());
        for (package, below) in &self.below {
            // The builds of the first packages reuse the starter's compiled functions. For the
            // large later packages, that saves no time.
            if below.is_empty() {
                settings.push(format!("package.{package}.incremental=true"));
            }
            if self.optimizes {
                settings.push(format!("package.{package}.opt-level=1"));
            }
        }
        settings
    }
}

/// Adds settings of the profile `dev` to a command of cargo.
pub(super) fn apply(settings: &[String], cargo: &mut Command) {
    for setting in settings {
        cargo.args(["--config", &format!("profile.dev.{setting}")]);
    }
}
