//! Turns cargo's output into the progress line of a build.
//!
//! Cargo announces a package on standard error, and reports each result on standard output. It does
//! not announce the package's later parts, such as its tests. So a package is named only until its
//! first result. If no package is known to be compiling, the line has only the count of
//! cargo's steps: "building 12/97".

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::grading::report::progress::Progress;

/// The progress of one build. Two threads feed it, one for each of cargo's outputs.
pub(crate) struct BuildProgress<'a> {
    progress: &'a Progress,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The packages already sent to the progress line, as `kv v0.1.0`.
    announced: Vec<String>,
    /// The packages with a result. A result may be read before its package's announcement.
    finished: BTreeSet<String>,
    /// The lock or the downloads that cargo waits for.
    waiting: Option<String>,
    /// True after the first result. By then, cargo has its locks and its downloads.
    has_results: bool,
}

impl<'a> BuildProgress<'a> {
    /// Starts the phase "building".
    pub(crate) fn start(progress: &'a Progress) -> Self {
        progress.phase("building", 0);
        BuildProgress { progress, state: Mutex::default() }
    }

    /// Reads a line of cargo's standard error. Returns true if the line only reports progress.
    pub(crate) fn status(&self, line: &str) -> bool {
        let mut state = self.lock();
        let (verb, what) = line.trim().split_once(' ').unwrap_or_default();
        // Cargo's bar: `Building [==>   ] 12/97: redb, sim`.
        if verb == "Building" {
            let steps = what.split_whitespace().find(|word| word.contains('/'));
            let steps = steps.unwrap_or_default().trim_end_matches(':');
            self.progress.rename(format!("building {steps}").trim_end());
            return true;
        }
        let waiting = match verb {
            "Blocking" => Some(what),
            "Downloading" | "Downloaded" => Some("downloading crates"),
            _ => None,
        };
        self.wait_for(&mut state, waiting);
        // A package that does not compile leaves no artifact, only this line.
        if let Some((name, _)) =
            what.strip_prefix("could not compile `").and_then(|rest| rest.split_once('`'))
        {
            let versions = state.announced.iter().filter(|p| p.split(' ').next() == Some(name));
            versions.for_each(|package| self.progress.end(package));
        }
        if !matches!(verb, "Compiling" | "Checking") {
            return waiting.is_some();
        }
        // The package's folder follows in parentheses.
        let package = what.split_once(" (").map_or(what, |(package, _)| package);
        if !state.finished.contains(package) {
            self.progress.begin(package);
            state.announced.push(package.to_owned());
        }
        true
    }

    /// Notes an artifact of a package. A `fresh` artifact is from an earlier build, so another part
    /// of the package may still be compiling.
    pub(crate) fn artifact(&self, package_id: &str, fresh: bool) {
        let mut state = self.lock();
        self.wait_for(&mut state, None);
        state.has_results = true;
        if !fresh {
            let package = announced_as(package_id);
            self.progress.end(&package);
            state.finished.insert(package);
        }
    }

    fn wait_for(&self, state: &mut State, what: Option<&str>) {
        if state.has_results || state.waiting.as_deref() == what {
            return;
        }
        if let Some(over) = state.waiting.take() {
            self.progress.end(&over);
        }
        if let Some(what) = what {
            self.progress.begin(what);
            state.waiting = Some(what.to_owned());
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Converts `URL#kv@0.1.0` to `kv v0.1.0`. An id leaves out the name if its URL ends with it.
fn announced_as(package_id: &str) -> String {
    let (url, fragment) = package_id.rsplit_once('#').unwrap_or_default();
    let folder = url.split('?').next().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
    let (name, version) = fragment.split_once('@').unwrap_or((folder, fragment));
    format!("{name} v{version}")
}
