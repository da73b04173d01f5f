//! `cargo playground` and `cargo tinykv`: runs the build of `tinykv` that `cargo test` and
//! `cargo grade try` use, from any folder of the workspace.
//!
//! Cargo chooses the features of dependencies for the selected packages. An alias with `--package`
//! would therefore compile most of them again, and one without it works only in the top folder.

#[path = "../../src/model/cargo.rs"]
mod cargo;

use std::path::{Path, PathBuf};
use std::{env, io};

fn main() -> io::Result<()> {
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let mut run = cargo::command(Path::new("."));
    run.args(["run", "--profile", "test", "--bin", "tinykv", "--manifest-path"]);
    run.arg(package.join("../../Cargo.toml")).arg("--").args(env::args_os().skip(1));
    // The server takes the place of this process, so that signals reach it.
    #[cfg(unix)]
    return Err(std::os::unix::process::CommandExt::exec(&mut run));
    #[cfg(not(unix))]
    std::process::exit(run.status()?.code().unwrap_or(1));
}
