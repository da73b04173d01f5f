//! Finds the files of a workspace: its root, its packages, and the folder for scratch files.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use anyhow::{Context, Result, bail};

use crate::model::build_folders::BuildFolders;
use crate::model::checkpoint::Solved;
use crate::model::course::Course;
use crate::model::{given, manifest, suites, track, tree};

/// The path of the course file, relative to the root.
pub const COURSE: &str = "grader/course.toml";

/// A course workspace on disk: the reference, a starter, or a scratch copy of one.
#[derive(Debug, Clone)]
pub struct Workspace {
    /// The folder with `Cargo.toml` and `grader/course.toml`.
    pub root: PathBuf,
    /// The target folder of the original workspace, if this is a scratch copy. The copy builds
    /// there too, so that dependencies are compiled once.
    pub shared_target: Option<PathBuf>,
    /// Set by the first call of [`Workspace::build_folders`].
    build_folders: OnceLock<BuildFolders>,
    /// A lock that is held while a scratch copy is in use.
    _lock: Option<Arc<File>>,
}

impl Workspace {
    /// Finds the workspace that contains `start`: the nearest folder with a `grader/course.toml`.
    ///
    /// # Errors
    /// No folder above `start` contains the file.
    pub fn find(start: &Path) -> Result<Self> {
        let start = as_cargo_spells(start)
            .with_context(|| format!("the folder {} cannot be opened", start.display()))?;
        let root = start.ancestors().find(|folder| folder.join(COURSE).is_file());
        match root {
            Some(root) => Ok(Workspace {
                root: root.to_owned(),
                shared_target: None,
                build_folders: OnceLock::new(),
                _lock: None,
            }),
            None => bail!(
                "there is no course here: neither {} nor a folder above it contains {COURSE}\nGo to the folder of the course and try again.",
                start.display()
            ),
        }
    }

    /// Reads `grader/course.toml` and the tests that the suites describe. In a starter, the stages
    /// that [came solved](Solved) have no points.
    ///
    /// # Errors
    /// A file cannot be read, or has the wrong format.
    pub fn course(&self) -> Result<Course> {
        let mut course = Course::parse(&self.read(COURSE)?)?;
        suites::add(self, &mut course)?;
        track::apply(self, &mut course)?;
        Solved::of(self)?.remove_points(&mut course);
        Ok(course)
    }

    /// Reads a text file of the workspace, with LF line ends and without a byte-order mark.
    ///
    /// # Errors
    /// The file cannot be read. The error contains its path.
    pub fn read(&self, path: &str) -> Result<String> {
        let failed = || format!("cannot read {path}");
        let content = std::fs::read(self.root.join(path)).with_context(failed)?;
        String::from_utf8(given::plain(&content)).with_context(failed)
    }

    /// Gives each new text the line ends and the byte-order mark of the file that it will replace.
    pub(crate) fn keep_line_ends(&self, mut files: tree::Files) -> tree::Files {
        const MARK: &str = "\u{feff}";
        for (path, content) in &mut files {
            let old = std::fs::read_to_string(self.root.join(path));
            let (Ok(old), Ok(new)) = (old, String::from_utf8(given::plain(content))) else {
                continue;
            };
            let mostly_crlf = old.matches("\r\n").count() * 2 > old.matches('\n').count();
            let new = if mostly_crlf { new.replace('\n', "\r\n") } else { new };
            *content = [if old.starts_with(MARK) { MARK } else { "" }, &new].concat().into();
        }
        files
    }

    /// Returns the name and the folder of each package of the workspace. The folder is relative and
    /// contains slashes.
    ///
    /// # Errors
    /// A manifest cannot be read.
    pub fn packages(&self) -> Result<BTreeMap<String, String>> {
        let members = manifest::members(&self.read("Cargo.toml")?)?;
        let mut packages = BTreeMap::new();
        for folder in members {
            let name = manifest::package_name(&self.read(&format!("{folder}/Cargo.toml"))?)
                .with_context(|| format!("{folder}/Cargo.toml has no package name"))?;
            packages.insert(name, folder);
        }
        Ok(packages)
    }

    /// Returns the folders of the packages that students write in.
    ///
    /// # Errors
    /// A manifest cannot be read, or the package of a stage is not in the workspace.
    pub fn student_folders(&self, course: &Course) -> Result<BTreeMap<String, String>> {
        let packages = self.packages()?;
        let mut folders = BTreeMap::new();
        for package in course.packages() {
            let Some(folder) = packages.get(package) else {
                bail!("{COURSE} names the package `{package}`, which is not in the workspace");
            };
            folders.insert(package.to_owned(), folder.clone());
        }
        Ok(folders)
    }

    /// Returns the files that determine the test results of a package: sources and manifests of the
    /// package and of all workspace packages that it depends on. Versions of external dependencies
    /// are not included. After changing them, use `--fresh`.
    ///
    /// # Errors
    /// A manifest or a source cannot be read.
    pub fn sources(&self, package: &str) -> Result<tree::Files> {
        let packages = self.packages()?;
        let mut open = vec![package.to_owned()];
        let mut needed: BTreeMap<&str, &str> = BTreeMap::new();
        while let Some(name) = open.pop() {
            let Some((name, folder)) = packages.get_key_value(&name) else { continue };
            if needed.insert(folder, name).is_none() {
                open.extend(manifest::needs(&self.read(&format!("{folder}/Cargo.toml"))?));
            }
        }
        let decides = |path: &str| {
            let extension = Path::new(path).extension().and_then(|e| e.to_str());
            // Packages can be in each other's folders. A file belongs to the innermost one.
            let inside = |folder: &&String| {
                path.strip_prefix(folder.as_str()).is_some_and(|p| p.starts_with('/'))
            };
            let owner = packages.values().filter(inside).max_by_key(|folder| folder.len());
            matches!(extension, Some("rs" | "toml" | "proto"))
                && owner.is_some_and(|folder| needed.contains_key(folder.as_str()))
        };
        let files = tree::read_course(&self.root)?;
        Ok(files.into_iter().filter(|(path, _)| decides(path)).collect())
    }

    /// Returns the folders that cargo builds this workspace into.
    pub fn build_folders(&self) -> &BuildFolders {
        self.build_folders.get_or_init(|| BuildFolders::of(&self.root))
    }

    /// Returns cargo's target folder for this workspace.
    pub fn target(&self) -> PathBuf {
        self.build_folders().target.clone()
    }

    /// Creates a scratch copy with these files. The copy is locked until it is dropped. Another
    /// grader that needs the same copy waits.
    ///
    /// The copy builds into the original's target folder, so that dependencies are compiled once.
    /// Cargo names its output after a package's name, its version, and its path *within the
    /// workspace*. So it could not distinguish packages of the copy from those of the original, and
    /// might run the wrong program. A mark in the version of each package (`0.1.0+submission`)
    /// prevents this.
    ///
    /// # Errors
    /// The copy cannot be written.
    pub fn copy(&self, name: &str, mut files: tree::Files) -> Result<Workspace> {
        let mut manifests = vec!["Cargo.toml".to_owned()];
        let members = manifest::members(tree::text(&files, "Cargo.toml")?)?;
        manifests.extend(members.into_iter().map(|folder| format!("{folder}/Cargo.toml")));
        for path in manifests {
            let marked = manifest::with_mark(tree::text(&files, &path)?, name)?;
            files.insert(path, marked.into());
        }
        self.write_copy(name, &files)
    }

    /// Creates a scratch copy in which only the packages in the folders `changed` come from
    /// `files`. The other packages are links to their originals and have no mark. So cargo reuses
    /// its builds of them, and both workspaces always see the same sources.
    ///
    /// If the system has no links, this is the same as [`Workspace::copy`]. That also holds for a
    /// copy of a copy. Its links would lack the first copy's mark, so cargo would take those
    /// packages for the clone's.
    ///
    /// # Errors
    /// The copy cannot be written.
    pub fn linked_copy(&self, name: &str, files: tree::Files, changed: &[&str]) -> Result<Self> {
        if !cfg!(unix) || self.shared_target.is_some() {
            return self.copy(name, files);
        }
        let within = |path: &str, folder: &str| Path::new(path).starts_with(folder);
        let root = tree::text(&files, "Cargo.toml")?;
        let (copied, given): (Vec<String>, Vec<String>) = manifest::members(root)?
            .into_iter()
            .partition(|folder| changed.iter().any(|changed| within(changed, folder)));

        let mut own = files.clone();
        own.retain(|path, _| !given.iter().any(|folder| within(path, folder)));
        for path in copied.iter().map(|folder| format!("{folder}/Cargo.toml")) {
            let marked = manifest::with_own_mark(tree::text(&files, &path)?, root, name)?;
            own.insert(path, marked.into());
        }
        let copy = self.write_copy(name, &own)?;

        // A package within a linked folder needs no link of its own.
        let is_inner = |inner: &String| given.iter().any(|f| f != inner && within(inner, f));
        let mut outermost = given.iter().filter(|folder| !is_inner(folder));
        if outermost.all(|folder| tree::link(&copy.root, folder, &self.root).is_ok()) {
            return Ok(copy);
        }
        drop(copy);
        self.copy(name, files)
    }

    /// Releases the lock of a scratch copy, for one whose files depend only on the original's.
    pub(crate) fn unlocked(self) -> Workspace {
        Workspace { _lock: None, ..self }
    }

    /// Locks the scratch copy with this name, and makes it contain exactly these files.
    fn write_copy(&self, name: &str, files: &tree::Files) -> Result<Workspace> {
        let scratch = self.scratch();
        std::fs::create_dir_all(&scratch)
            .with_context(|| format!("cannot make {}", scratch.display()))?;
        let lock = File::create(scratch.join(format!("{name}.lock")))
            .and_then(|file| file.lock().map(|()| file))
            .with_context(|| format!("cannot lock {}", scratch.join(name).display()))?;
        let root = scratch.join(name);
        tree::sync(&root, files)?;
        let root = as_cargo_spells(&root).with_context(|| format!("{} is gone", root.display()))?;
        Ok(Workspace {
            root,
            shared_target: Some(self.target()),
            build_folders: OnceLock::from(self.build_folders().clone()),
            _lock: Some(Arc::new(lock)),
        })
    }

    /// Returns a name for this workspace's files in a folder that several workspaces share.
    pub(crate) fn id(&self) -> String {
        format!("{:08x}", crc32fast::hash(self.root.as_os_str().as_encoded_bytes()))
    }

    /// Returns the folder for all files that the grader writes.
    pub fn scratch(&self) -> PathBuf {
        self.target().join("grade")
    }
}

/// Returns the absolute path of an existing folder, in the form that cargo reports. On Windows, the
/// standard library's canonical form begins with `\\?\`, and never equals a path from cargo.
fn as_cargo_spells(folder: &Path) -> std::io::Result<PathBuf> {
    let canonical = dunce::canonicalize(folder)?;
    // The canonical path of a network drive has no other form.
    let is_verbatim = canonical.as_os_str().as_encoded_bytes().starts_with(br"\\?\");
    if is_verbatim { std::path::absolute(folder) } else { Ok(canonical) }
}
