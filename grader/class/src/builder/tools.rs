//! Chooses the tools of a submission's build: the system's in a sandbox, and the user's without one.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::sandbox::Kind;

/// The system's linker comes first. One in /usr/local often leads to a folder such as /opt, which
/// the sandbox does not show.
const SYSTEM_PATH: &str = "/usr/bin:/bin:/usr/local/bin";

/// The next steps if the course's own code does not build in a sandbox.
pub(super) const SANDBOX_ADVICE: &str = "\
A build in the sandbox links with the system's /usr/bin/cc, whatever your PATH has. If that is \
missing, install it (on Debian: apt-get install gcc).
If root grades, all users must be able to read Rust's own folder and cargo's config.toml.
If you cannot change this machine, grade in a container; see `docs/src/sandbox.md`.";

/// Returns the variables with which a build finds its tools. `sysroot` is the compiler's folder.
pub(super) fn environment(kind: Kind, sysroot: &Path) -> Vec<(String, OsString)> {
    let mut variables = Vec::new();
    let mut path = sysroot.join("bin").into_os_string();
    if kind == Kind::None {
        // A compiler of conda, Nix or a cluster's modules needs more variables than the PATH.
        let named =
            env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value)));
        variables.extend(named.filter(|(name, _)| name != "PATH" && !changes_the_build(name)));
        path.push(":");
        path.push(env::var_os("PATH").unwrap_or_default());
    }
    path.push(format!(":{SYSTEM_PATH}"));
    variables.push(("PATH".into(), path));
    variables
}

/// Returns true for the settings of cargo and rustc, which could change a verdict. The choice of a
/// linker is not among them.
fn changes_the_build(variable: &str) -> bool {
    let is_of_rust = variable.starts_with("CARGO") || variable.starts_with("RUST");
    is_of_rust && !variable.ends_with("_LINKER")
}

/// Returns the cargo that came with the compiler, or else the one on the PATH.
pub(super) fn cargo(sysroot: &Path) -> PathBuf {
    Some(sysroot.join("bin/cargo")).filter(|cargo| cargo.exists()).unwrap_or_else(|| "cargo".into())
}
