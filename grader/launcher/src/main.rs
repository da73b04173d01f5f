//! `cargo playground` and `cargo tinykv`: runs the build of `tinykv` that `cargo test` and
//! `cargo grade try` use, from any folder of the workspace.
//!
//! Cargo chooses the features of dependencies for the selected packages. An alias with `--package`
//! would therefore compile most of them again, and one without it works only in the top folder.

#[path = "../../src/model/cargo.rs"]
mod cargo;
#[path = "../../src/grading/freshness.rs"]
mod freshness;

use std::path::{Path, PathBuf};
use std::process::{self, Command, Stdio};
use std::{env, io};

use serde_json::Value;
// These crates are dependencies only for their features.
use {memchr as _, serde_core as _};

fn main() {
    let code = launch().unwrap_or_else(|error| {
        eprintln!("error: {error}");
        2
    });
    process::exit(code);
}

/// Returns the exit code of the build if it fails, or else that of the program.
fn launch() -> io::Result<i32> {
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let mut cargo = cargo::command(Path::new("."));
    cargo.args(["build", "--profile", "test", "--bin", "tinykv", "--manifest-path"]);
    cargo.arg(package.join("../../Cargo.toml")).stderr(Stdio::inherit());
    cargo.args(["--message-format", "json-render-diagnostics"]);
    let built = freshness::repeat(|build| {
        let output = cargo.output()?;
        output.stdout.split(|&byte| byte == b'\n').for_each(|line| build.read(line));
        io::Result::Ok(output)
    })?;
    let program = built.stdout.split(|&byte| byte == b'\n').find_map(|line| {
        serde_json::from_slice::<Value>(line).ok()?["executable"].as_str().map(PathBuf::from)
    });
    let Some(program) = program else { return Ok(built.status.code().unwrap_or(1)) };
    let mut run = Command::new(program);
    run.args(env::args_os().skip(1));
    // The server takes the place of this process, so that signals reach it.
    #[cfg(unix)]
    return Err(std::os::unix::process::CommandExt::exec(&mut run));
    #[cfg(not(unix))]
    Ok(run.status()?.code().unwrap_or(1))
}
