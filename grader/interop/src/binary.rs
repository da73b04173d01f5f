//! Finds the servers' binaries.
//!
//! Cargo tells a test the paths of its own package's binaries, but not of other packages. So this
//! module asks cargo to build them, unless `TINYKV_BINARIES` says that `cargo test --workspace` has
//! just done so.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

/// The variable that skips the build. If it is set, binaries without extra features are taken from
/// cargo's target folder.
///
/// Set it after building the whole workspace. Building a single binary selects other features and
/// thus takes a minute longer.
const FRESH: &str = "TINYKV_BINARIES";

/// Builds the binary `name` of the package with the same name, and returns its path. Uses the
/// profile of the calling program.
pub fn build(name: &'static str) -> PathBuf {
    build_of(name, name)
}

/// Builds the binary `name` of another package, and returns its path.
pub fn build_of(package: &str, name: &'static str) -> PathBuf {
    build_with(package, name, &[])
}

/// Builds a binary with these features, and returns its path. All binaries are in one folder, so
/// such a binary needs a name of its own.
pub fn build_with(package: &str, name: &'static str, features: &[&str]) -> PathBuf {
    static BUILT: Mutex<BTreeMap<&str, PathBuf>> = Mutex::new(BTreeMap::new());
    // Locked while cargo runs, so that each binary is built only once.
    let mut built = BUILT.lock().unwrap_or_else(PoisonError::into_inner);
    built.entry(name).or_insert_with(|| cargo_build(package, name, features)).clone()
}

/// Builds `tinykv` with TLS. It shares the compiled dependencies, but gets another folder, because
/// other tests are running the plain program.
pub fn tinykv_with_tls() -> PathBuf {
    let (mut cargo, target) = (cargo(), folder("target_directory").expect("cargo names it"));
    cargo.env("CARGO_BUILD_BUILD_DIR", folder("build_directory").expect("cargo names it"));
    cargo.env("CARGO_TARGET_DIR", target.join("tls"));
    run_build(cargo, "txn", "tinykv", &["tls"])
}

/// Runs `tinykv ctl` with the addresses of a scheduler and, unless empty, of its status pages.
pub fn ctl(pd: &str, status: &str, words: &[&str]) -> std::process::Output {
    let mut ctl = Command::new(build_of("txn", "tinykv"));
    ctl.env("NO_COLOR", "1").args(["ctl", "--pd", pd]);
    ctl.args((!status.is_empty()).then(|| format!("--status={status}")));
    ctl.args(words).output().expect("it runs")
}

fn cargo_build(package: &str, name: &str, features: &[&str]) -> PathBuf {
    if features.is_empty() && std::env::var_os(FRESH).is_some() {
        return finished(name);
    }
    run_build(cargo(), package, name, features)
}

fn run_build(mut cargo: Command, package: &str, name: &str, features: &[&str]) -> PathBuf {
    cargo.args(["build", "--bin", name, "--message-format", "json-render-diagnostics"]);
    // Name no package. Then cargo selects the same ones as for a plain `cargo test`, and most
    // dependencies are already compiled with the right features.
    for feature in features {
        cargo.args(["--features", &format!("{package}/{feature}")]);
    }
    cargo.args(["--profile", if cfg!(debug_assertions) { "test" } else { "release" }]);
    let output = cargo.output().expect("cargo runs: it has started this program");
    assert!(output.status.success(), "{name} does not build: see cargo's text above");
    let messages = String::from_utf8(output.stdout).expect("cargo writes JSON");
    let executable = messages.lines().find_map(|line| {
        let message: serde_json::Value = serde_json::from_str(line).ok()?;
        message["executable"].as_str().map(PathBuf::from)
    });
    executable.expect("cargo says where the binary is")
}

/// Returns the path of the binary `name` in the target folder. Cargo documents that it puts final
/// binaries in `TARGET/PROFILE`. The folder of test programs, such as this one, depends on the
/// version of cargo.
fn finished(name: &str) -> PathBuf {
    let target = folder("target_directory").expect("cargo names its target folder");
    let profile = if cfg!(debug_assertions) { "debug" } else { "release" };
    let path = target.join(profile).join(name).with_extension(std::env::consts::EXE_EXTENSION);
    assert!(
        path.is_file(),
        "{FRESH} is set, but {} does not exist. Build the whole workspace first, or unset {FRESH}.",
        path.display()
    );
    path
}

/// Returns a folder from cargo's description of the workspace.
fn folder(key: &str) -> Option<PathBuf> {
    let output = cargo().args(["metadata", "--no-deps", "--format-version", "1"]).output();
    let output = output.expect("cargo runs: it has started this program");
    assert!(output.status.success(), "cargo does not describe the workspace: see its text above");
    let metadata: serde_json::Value =
        serde_json::from_slice(&output.stdout).expect("cargo writes JSON");
    metadata[key].as_str().map(PathBuf::from)
}

fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    cargo.current_dir(root).stderr(Stdio::inherit());
    cargo
}
