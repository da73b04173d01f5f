//! Starts cargo from a program that cargo has started.

use std::path::Path;
use std::process::Command;

/// Creates a cargo command for this folder. Under `cargo grade`, the outer cargo has set variables
/// that would confuse the new one, so they are removed.
pub fn command(root: &Path) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(root);
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        let about_us =
            ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_BIN_", "CARGO_CRATE_", "CARGO_CFG_"];
        let exact = ["CARGO_PRIMARY_PACKAGE", "CARGO_TARGET_TMPDIR", "OUT_DIR", "NEXTEST"];
        if about_us.iter().any(|p| text.starts_with(p)) || exact.contains(&&*text) {
            command.env_remove(&name);
        }
    }
    command
}
