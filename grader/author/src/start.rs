//! `cargo grade start DIR`: prepares a new starter for someone who studies alone.
//!
//! The clone has just built the grader and its dependencies, and the starter needs the same ones.
//! So their builds are copied. Those of the projects never are, because they have the solutions. If
//! cargo does not accept a copy, it only builds that crate again.
//!
//! The copies go only into a build folder that this command makes. One that exists may be the
//! clone's under another name, hold other projects, or share its files with the clone already.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::Result;
use grader::generate::packages::ALLOW;
use grader::model::tree;
use grader::model::workspace::Workspace;
use toml_edit::DocumentMut;

/// The packages of `cargo grade` itself.
const GRADER: [&str; 2] = ["grader", "sim-base"];

/// Formats the starter, gives it the clone's builds, and commits it. Returns the text for the student.
///
/// # Errors
/// A file of the starter cannot be read or written.
pub(crate) fn prepare(clone: &Workspace, starter: &Workspace) -> Result<String> {
    let mut files = tree::read_course(&starter.root)?;
    // `cargo fmt` would make these changes. `handout` must not: in the upgrade of an older
    // workspace, they would conflict with `cargo grade tidy`, and with the fields of a student's Raft.
    let formats = [
        ("/src/lib.rs", format!("]\n\n{ALLOW}"), format!("]\n{ALLOW}")),
        ("/own-raft/src/node.rs", "struct Node {\n}".into(), "struct Node {}".into()),
    ];
    for (file, cut, formatted) in formats {
        for (_, text) in files.iter_mut().filter(|(path, _)| path.ends_with(file)) {
            let new = String::from_utf8_lossy(text).replacen(&cut, &formatted, 1);
            *text = format!("{}\n", new.trim_end()).into();
        }
    }
    tree::write(&starter.root, &files)?;

    // With the clone's times, cargo accepts exactly the builds that are current there.
    for (path, content) in files.iter().filter(|(path, _)| path.starts_with("grader/")) {
        let original = clone.root.join(path);
        if fs::read(&original).is_ok_and(|original| original == *content) {
            copy_time(&original, &starter.root.join(path))?;
        }
    }
    let mut text = String::new();
    if let Err(error) = copy_builds(clone, starter) {
        text += &format!(
            "note: the builds were not copied, so the first one takes longer: {error:#}\n"
        );
    }
    Ok(text + &commit(&starter.root))
}

fn copy_time(from: &Path, to: &Path) -> io::Result<()> {
    File::options().write(true).open(to)?.set_modified(fs::metadata(from)?.modified()?)
}

fn copy_builds(clone: &Workspace, starter: &Workspace) -> Result<()> {
    let [from, to] =
        [clone, starter].map(|workspace| workspace.build_folders().build.join("debug"));
    if !from.is_dir() || to.exists() {
        return Ok(());
    }
    let lock: DocumentMut = starter.read("Cargo.lock")?.parse()?;
    let packages = lock.get("package").and_then(|packages| packages.as_array_of_tables());
    let foreign = packages.into_iter().flatten().filter(|package| package.contains_key("source"));
    let wanted = BTreeSet::from_iter(foreign.filter_map(|p| p["name"].as_str()).chain(GRADER));

    // Each build of a package has a hash, and a folder `NAME/HASH`. Wine's older cargo names it
    // `NAME-HASH`. The paths of all its files contain that hash.
    let mut files = Vec::new();
    list(&from, Path::new(""), &mut files)?;
    let hashes: BTreeSet<&str> = files
        .iter()
        .filter_map(|file| {
            let (folder, hash) = (file.parent()?.to_str()?, hash_in(file)?);
            let name = folder.split_once(hash)?.0.trim_end_matches(['-', '/', '\\']);
            wanted.contains(name.rsplit(['/', '\\']).next()?).then_some(hash)
        })
        .collect();
    fs::create_dir_all(to.with_file_name(""))?;
    // This fails if the folder has appeared meanwhile, so the cleanup below removes only our own.
    fs::create_dir(&to)?;
    let mut copied = files.iter().filter(|file| hash_in(file).is_some_and(|h| hashes.contains(h)));
    let result = copied.try_for_each(|file| copy(&from.join(file), &to.join(file)));
    if result.is_err() {
        // Cargo could take half of a build for a whole one.
        let _ = fs::remove_dir_all(&to);
    }
    Ok(result?)
}

fn hash_in(path: &Path) -> Option<&str> {
    let mut words = path.to_str()?.split(|c: char| !c.is_ascii_alphanumeric());
    words.find(|word| word.len() == 16 && word.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Adds the paths of the files below `folder`, which is relative to `top`.
fn list(top: &Path, folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(top.join(folder))? {
        let entry = entry?;
        let (path, kind) = (folder.join(entry.file_name()), entry.file_type()?);
        if kind.is_file() {
            files.push(path);
        } else if kind.is_dir() && entry.file_name() != "incremental" {
            list(top, &path, files)?;
        }
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to.with_file_name(""))?;
    // The compiler replaces a library and never changes it, so both folders can share the file.
    let is_library = from.extension().is_some_and(|ending| ending == "rlib" || ending == "rmeta");
    if is_library && fs::hard_link(from, to).is_ok() {
        return Ok(());
    }
    fs::copy(from, to)?;
    // A build script may have copied a read-only file. Without its time, the script runs again.
    copy_time(from, to)
        .or_else(|e| if fs::metadata(to)?.permissions().readonly() { Ok(()) } else { Err(e) })
}

/// Makes the first commit. Returns what has happened, and what is left to the student.
fn commit(root: &Path) -> String {
    let git = |arguments: &[&str]| git(root, arguments);
    let finish = "  git add --all\n  git commit -m Start\n";
    let failed = |why: &str| {
        format!(
            "note: git made no first commit: {why}\nCorrect that, and then run in that folder:\n  git init\n{finish}"
        )
    };
    match git(&["init"]).and_then(|_| git(&["add", "--all"])) {
        Err(None) => {
            return format!(
                "note: git is not installed, so there is no first commit. Install it, and then run in that folder:\n  git init\n{finish}"
            );
        }
        Err(Some(why)) => return failed(&why),
        Ok(_) => {}
    }
    if git(&["var", "GIT_COMMITTER_IDENT"]).is_err() {
        return format!(
            "note: git does not know your name, so there is no first commit. To make it, run in that folder:\n  git config user.name \"Your Name\"\n  git config user.email you@example.org\n{finish}"
        );
    }
    let signs = git(&["config", "--bool", "commit.gpgsign"]).is_ok_and(|value| value == "true");
    match git(&["commit", "--message", "Start the course"]).map_err(Option::unwrap_or_default) {
        Ok(_) => {
            "It is a git repository with one commit. Commit each time a hole's tests pass.\n".into()
        }
        Err(why) if signs => format!(
            "note: git made no first commit: {why}\nYour settings ask for signed commits, so git may lack a key. To commit without a signature, run in that folder:\n  git config commit.gpgsign false\n{finish}"
        ),
        Err(why) => failed(&why),
    }
}

/// Runs git in `root`, and returns its output.
///
/// # Errors
/// The last line of git's errors, or `None` if git is not installed.
fn git(root: &Path, arguments: &[&str]) -> Result<String, Option<String>> {
    let mut git = Command::new("git");
    // Otherwise git may invent an identity from the machine's name.
    git.args(["-c", "user.useConfigOnly=true"]).args(arguments).current_dir(root);
    git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    let output = git.stdin(Stdio::null()).output().map_err(|_| None)?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr).trim().lines().last().map(str::to_owned);
    Err(said.or(Some(output.status.to_string())))
}
