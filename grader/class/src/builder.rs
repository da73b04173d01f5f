//! Builds the programs: the judges outside the sandbox, and the submissions' programs inside.
//!
//! - The *judges* contain the tests and no student code. They are built once, in the course itself.
//! - The *frame* is the starter: manifests, lock file, suites and given files. The student's crates
//!   are written into it, always at the same path.
//! - *Warm* target folders contain the compiled dependencies of the submissions. They are built
//!   once, in the same kind of sandbox ([`warm`]).
//! - A sandbox never contains the reference's version of the package that is being graded, neither
//!   as source nor compiled.

mod profile;
mod tools;
mod warm;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use author::handout;
use grader::grading::cargo_build::{self, Built, Wanted};
use grader::grading::report::progress::Progress;
use grader::model::course::{Course, Stage};
use grader::model::given::Given;
use grader::model::tree::{self, Files};
use grader::model::workspace::{COURSE, Workspace};
use grader::model::{manifest, track};

use crate::files;
use crate::intake::Intake;
use crate::sandbox::{Policy, ResourceLimits, Sandbox};
use crate::seeds;

/// The time limit of a build with a student's code. A build that reaches it twice is undecided.
/// The crates of a submission normally take a minute or two at most.
pub(crate) const BUILD: Duration = Duration::from_secs(600);

/// The resources that a build may use, except for time.
const BUILDING: ResourceLimits = ResourceLimits {
    processes: 512,
    file_mib: 2048,
    disk_mib: 512,
    memory_mib: 16 << 10,
    cpu_seconds: 0,
};

/// The sources of each student package.
pub type Sources = BTreeMap<String, Files>;

/// The earlier packages that a package is built on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Base {
    /// The packages of the reference.
    Ours,
    /// The student's own packages.
    Own,
}

/// A workshop for a course.
#[derive(Debug)]
pub struct Workshop {
    /// The workspace of the course, which is the reference.
    pub workspace: Workspace,
    pub course: Course,
    pub sandbox: Sandbox,
    /// The version of the compiler.
    pub rustc: String,
    place: PathBuf,
    folders: BTreeMap<String, String>,
    /// For each student package, the student packages that it depends on.
    below: BTreeMap<String, Vec<String>>,
    given: Given,
    frame: Files,
    starter: Sources,
    reference: Sources,
    sysroot: PathBuf,
    cargo_home: PathBuf,
    shown: Vec<PathBuf>,
    judges: BTreeMap<String, PathBuf>,
    /// True if the dependencies are optimized; see [`profile`].
    optimizes: bool,
}

impl Workshop {
    /// Reads the course. The workshop owns the folder `place`. `shown` are other folders that
    /// builds may read, such as a vendored registry.
    ///
    /// # Errors
    /// The workspace is not the reference, or cargo's folders cannot be found.
    pub(crate) fn new(
        workspace: Workspace,
        sandbox: Sandbox,
        place: PathBuf,
        shown: Vec<PathBuf>,
    ) -> Result<Self> {
        let course = workspace.course()?;
        let folders = workspace.student_folders(&course)?;
        let whole = tree::read_course(&workspace.root)?;
        let mut frame = handout::starter(&workspace, &course, &handout::Scope::default())?;
        let sources = |files: &mut Files, keep: bool| -> Sources {
            let mut sources = Sources::new();
            for (package, folder) in &folders {
                let source = format!("{folder}/src/");
                let own = files.iter().filter(|(path, _)| path.starts_with(&source));
                sources.insert(package.clone(), own.map(|(p, c)| (p.clone(), c.clone())).collect());
                if !keep {
                    files.retain(|path, _| !path.starts_with(&source));
                }
            }
            sources
        };
        let reference = sources(&mut whole.clone(), true);
        let starter = sources(&mut frame, false);
        let below = below(&course, &folders, &whole)?;
        let sysroot = output(Command::new("rustc").args(["--print", "sysroot"]), &workspace.root)?;
        let rustc = cargo_build::rustc_version(&workspace.root);
        let cargo_home = match (std::env::var_os("CARGO_HOME"), std::env::var_os("HOME")) {
            (Some(home), _) => PathBuf::from(home),
            (None, Some(home)) => Path::new(&home).join(".cargo"),
            (None, None) => {
                bail!(
                    "cargo's folder is unknown, because neither CARGO_HOME nor HOME is set; set one of them"
                )
            }
        };
        Ok(Workshop {
            given: Given::of(&workspace, &course),
            workspace,
            course,
            sandbox,
            rustc,
            place,
            folders,
            below,
            frame,
            starter,
            reference,
            sysroot: sysroot.into(),
            cargo_home,
            shown,
            judges: BTreeMap::new(),
            optimizes: false,
        })
    }

    /// Returns the sources of the reference.
    pub(crate) fn reference(&self) -> &Sources {
        &self.reference
    }

    /// Returns the starter's sources of a package.
    pub(crate) fn starter(&self, package: &str) -> &Files {
        &self.starter[package]
    }

    /// Returns the student packages that a package depends on, in course order.
    pub(crate) fn below(&self, package: &str) -> &[String] {
        &self.below[package]
    }

    /// Returns the reader of submissions for these stages.
    pub(crate) fn intake(&self, stages: &[&Stage]) -> Result<Intake> {
        Intake::new(&self.workspace, &self.course, stages, &self.frame)
    }

    /// Sorts the files of a submission by package. Missing and fixed files are taken from the
    /// starter. A package without any source gets a note.
    pub(crate) fn sort(&self, files: &Files) -> (Sources, Vec<String>) {
        let (mut sources, mut notes) = (Sources::new(), Vec::new());
        for (package, folder) in &self.folders {
            let source = format!("{folder}/src/");
            let ours = &self.starter[package];
            let mut own: Files = files
                .iter()
                .filter(|(path, _)| path.starts_with(&source))
                .map(|(path, content)| (path.clone(), content.clone()))
                .collect();
            if own.is_empty() {
                notes.push(format!(
                    "the submission has no files in {source}, so {package} is the starter's version"
                ));
            }
            self.given.complete(&mut own, ours);
            sources.insert(package.clone(), own);
        }
        (sources, notes)
    }

    /// Returns two hashes, joined by a hyphen. The first covers everything that affects verdicts.
    /// The second covers the course file, with its weights.
    pub(crate) fn rules(&self) -> String {
        let mut tests = format!("{:?} {:?}", self.course.limits, self.given);
        for Stage { id, package, suite, judge, holes, tests: all, .. } in &self.course.stages {
            let holes: Vec<_> = holes.iter().map(|hole| &hole.file).collect();
            let all: Vec<_> = all.iter().map(|test| (&test.name, test.seeds)).collect();
            tests += &format!("{:?}", (id, package, suite, judge, holes, all));
        }
        let verdicts = seeds::hash([self.hash_without(&[COURSE]).as_bytes(), tests.as_bytes()]);
        format!("{verdicts}-{:.12}", seeds::hash([self.frame[COURSE].as_slice()]))
    }

    /// Returns a hash of the course's code, except for the paths with these prefixes.
    fn hash_without(&self, prefixes: &[&str]) -> String {
        let parts = self.frame.iter().chain(self.reference.values().flatten());
        let parts = parts.filter(|(path, _)| !prefixes.iter().any(|p| path.starts_with(p)));
        let decides = parts.filter(|(path, _)| {
            Path::new(path)
                .extension()
                .and_then(|e| e.to_str())
                .is_some_and(|e| matches!(e, "rs" | "toml" | "lock" | "proto"))
        });
        seeds::hash(decides.flat_map(|(path, content)| [path.as_bytes(), content.as_slice()]))
    }

    /// Builds the judges of these stages, outside the sandbox.
    ///
    /// # Errors
    /// A judge does not build.
    pub(crate) fn make_judges(&mut self, stages: &[&Stage], progress: &Progress) -> Result<()> {
        let wanted = Wanted {
            judges: stages.iter().map(|s| (s.suite.clone(), s.judge.clone())).collect(),
            ..Wanted::default()
        };
        self.optimizes = self.has_long_tests(stages);
        let mut command = cargo_build::command(&self.workspace.root);
        profile::apply(&self.judge_profile(), &mut command);
        let built = cargo_build::build_from(command, &self.workspace, &wanted, false, progress)?;
        for (_, judge) in &wanted.judges {
            let Some(program) = built.judge(judge) else {
                bail!("the judge {judge} does not build:\n{}", built.errors_for(Path::new("")));
            };
            // Use a copy, so that another build cannot change the judge while a class is graded.
            let copy = self.place.join("judges").join(judge);
            fs::create_dir_all(self.place.join("judges"))
                .context("the judges' folder cannot be made")?;
            fs::copy(program, &copy)
                .with_context(|| format!("{} cannot be copied", program.display()))?;
            self.judges.insert(judge.clone(), copy);
        }
        Ok(())
    }

    /// Returns the judge of a stage.
    pub(crate) fn judge(&self, stage: &Stage) -> PathBuf {
        self.judges[&stage.judge].clone()
    }

    /// Copies the test program of a package out of the target folder, and writes the script that
    /// starts it in the sandbox.
    ///
    /// # Errors
    /// A file cannot be written.
    pub(crate) fn subject(&self, base: Base, package: &str, program: &Path) -> Result<PathBuf> {
        use std::os::unix::fs::PermissionsExt;
        let folder = self.place.join("run").join(format!("{base:?}-{package}").to_lowercase());
        crate::folders::make_passable(&folder).context("the folder of programs cannot be made")?;
        let copy = folder.join("subject");
        // Create a new file each time, because a process that has not ended yet may still use the
        // old one.
        let _ = fs::remove_file(&copy);
        fs::copy(program, &copy)
            .with_context(|| format!("{} cannot be copied", program.display()))?;
        fs::set_permissions(&copy, fs::Permissions::from_mode(0o755))
            .context("the program cannot be made executable for all users")?;
        let script = folder.join("enter");
        let room = self.room(&copy);
        fs::write(&script, self.sandbox.script(&room, &copy))
            .context("the script cannot be written")?;
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755))
            .context("the script cannot be made executable")?;
        Ok(script)
    }

    /// Returns the sandbox settings for a submission's program.
    pub(crate) fn room(&self, program: &Path) -> Policy {
        Policy {
            readable: vec![self.sandbox.helper.clone(), program.to_owned()],
            folder: "/tmp".into(),
            env: vec![("RUST_BACKTRACE".into(), "0".into()), ("LC_ALL".into(), "C.UTF-8".into())],
            ..Policy::default()
        }
    }

    /// Removes everything that a submission left behind. The warm target folders stay.
    ///
    /// # Errors
    /// A folder cannot be removed.
    pub(crate) fn clean(&self) -> Result<()> {
        if self.sandbox.kind == crate::sandbox::Kind::Uid {
            files::sweep_user(self.sandbox.uid);
        }
        for folder in [self.target(), self.place.join("run"), self.course_folder()] {
            files::remove(&folder)?;
        }
        Ok(())
    }

    /// Returns the folder of a package in the sandbox.
    pub(crate) fn folder(&self, package: &str) -> PathBuf {
        self.course_folder().join(&self.folders[package])
    }

    fn whole(&self, sources: &Sources) -> Files {
        let mut files = self.frame.clone();
        files.extend(
            sources.values().flatten().map(|(path, content)| (path.clone(), content.clone())),
        );
        files
    }

    fn course_folder(&self) -> PathBuf {
        self.place.join("course")
    }

    fn target(&self) -> PathBuf {
        self.place.join("target")
    }

    fn fetch(&self) -> Result<()> {
        let about = output(Command::new("rustc").arg("-vV"), &self.workspace.root)?;
        let host = about.lines().find_map(|line| line.strip_prefix("host: ")).unwrap_or_default();
        let mut command = cargo_build::command(&self.course_folder());
        // Fetch dependencies before the build, because the sandbox has no network. Ignore errors:
        // if something is missing, the build reports it.
        let _ = command.args(["fetch", "--locked", "--quiet", "--target", host]).output();
        self.share(&self.cargo_home.join("registry"))
    }

    /// Lets the sandbox read a folder, if it runs as another user.
    fn share(&self, folder: &Path) -> Result<()> {
        if self.sandbox.owner().is_some() { open_to_all(folder) } else { Ok(()) }
    }

    /// Builds packages from the `sources` in the course folder. The course's own code has no time
    /// limit: it always ends, but takes long on a busy machine.
    fn cargo(&self, sources: &Sources, packages: &[&str], progress: &Progress) -> Result<Built> {
        let is_ours = |(package, files): (&String, &Files)| {
            let ours = [&self.reference, &self.starter].map(|ours| ours.get(package));
            files
                .iter()
                .all(|(path, text)| ours.iter().flatten().any(|o| o.get(path) == Some(text)))
        };
        let limit = (!sources.iter().all(is_ours)).then_some(BUILD);
        let mut readable = vec![self.course_folder(), self.sandbox.helper.clone()];
        if !self.sysroot.starts_with("/usr") {
            readable.push(self.sysroot.clone());
        }
        for file in ["registry", "config.toml"] {
            let path = self.cargo_home.join(file);
            if path.exists() {
                readable.push(path);
            }
        }
        readable.extend(self.shown.iter().cloned());
        let mut env = tools::environment(self.sandbox.kind, &self.sysroot);
        env.extend([
            ("HOME".into(), "/tmp".into()),
            ("CARGO_HOME".into(), self.cargo_home.clone().into()),
            // Set both variables, whatever the user's settings are. Otherwise the students'
            // crates could be built into the same folder as the judges.
            ("CARGO_TARGET_DIR".into(), self.target().into()),
            ("CARGO_BUILD_BUILD_DIR".into(), self.target().into()),
            ("CARGO_NET_OFFLINE".into(), "true".into()),
            // Subjects print no backtraces. Debug data would slow down each copy and link.
            ("CARGO_PROFILE_DEV_DEBUG".into(), "false".into()),
            ("LC_ALL".into(), "C.UTF-8".into()),
        ]);
        let room = Policy {
            readable,
            writable: vec![self.target()],
            folder: self.course_folder(),
            env,
            limits: ResourceLimits {
                cpu_seconds: limit.map_or(0, |time| time.as_secs()),
                ..BUILDING
            },
        };
        let mut command = self.sandbox.command(&room, &tools::cargo(&self.sysroot));
        command.args(["--locked", "--offline"]);
        profile::apply(&self.subject_profile(), &mut command);
        let wanted = Wanted {
            tests: packages.iter().map(|package| (*package).to_owned()).collect(),
            ..Wanted::default()
        };
        cargo_build::build_with(command, &wanted, false, limit, progress)
    }
}

/// For each student package, returns the student packages that it depends on, in course order.
pub(crate) fn below(
    course: &Course,
    folders: &BTreeMap<String, String>,
    files: &Files,
) -> Result<BTreeMap<String, Vec<String>>> {
    let packages = course.packages();
    let mut below = BTreeMap::<String, Vec<String>>::new();
    // A package only depends on packages that come earlier in the course.
    for package in &packages {
        // The track's Raft uses only given types of the course's Raft. The starter has them, and
        // the reference would offer the solution of the same stages.
        if course.stages.iter().any(|s| s.package == *package && track::replaces(&s.id)) {
            below.insert((*package).to_owned(), Vec::new());
            continue;
        }
        let named =
            manifest::needs(tree::text(files, &format!("{}/Cargo.toml", folders[*package]))?);
        let mut all: Vec<String> = Vec::new();
        for earlier in packages.iter().filter(|p| named.iter().any(|name| name == *p)) {
            all.extend(below.get(*earlier).into_iter().flatten().cloned());
            all.push((*earlier).to_owned());
        }
        let order = |name: &String| packages.iter().position(|p| p == name);
        all.sort_by_key(order);
        all.dedup();
        below.insert((*package).to_owned(), all);
    }
    Ok(below)
}

fn output(command: &mut Command, folder: &Path) -> Result<String> {
    let output = command
        .current_dir(folder)
        .output()
        .context("rustc cannot be started; is it on the PATH?")?;
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Makes a folder readable for all users. The umask may have closed it, and a few packages were
/// published with files that only their owner can read.
fn open_to_all(folder: &Path) -> Result<()> {
    use std::os::unix::fs::PermissionsExt;
    if !folder.is_dir() {
        return Ok(());
    }
    for entry in walkdir::WalkDir::new(folder) {
        let entry = entry.with_context(|| format!("cannot list {}", folder.display()))?;
        let path = entry.path();
        let about = fs::symlink_metadata(path)?;
        let mode = about.permissions().mode();
        let open = mode | if about.is_dir() { 0o055 } else { 0o044 };
        if !about.is_symlink() && mode != open {
            fs::set_permissions(path, fs::Permissions::from_mode(open)).with_context(|| {
                format!("{} cannot be made readable for all users", path.display())
            })?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tracks_raft_is_not_built_on_the_references() {
        let reference = Workspace::find(env!("CARGO_MANIFEST_DIR").as_ref()).unwrap();
        let workspace = track::reference(&reference).unwrap();
        let course = workspace.course().unwrap();
        let folders = workspace.student_folders(&course).unwrap();
        let below = below(&course, &folders, &tree::read_course(&workspace.root).unwrap()).unwrap();
        assert_eq!(below["ownraft"], [""; 0]);
        assert_eq!(below["raftkv"], ["standalone", "ownraft", "raftcore"]);
    }
}
