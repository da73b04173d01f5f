//! Tests the unmodified official Python client, the wheel `tikv-client`, against a real cluster in
//! one process.
//!
//! It is older than the Rust client. It resolves locks with `KvCleanup`, and it scans several
//! regions in a different way. The script `grader/interop/clients/python/wheel.py` checks the
//! results.

use std::path::Path;
use std::process::Command;

use interop::server::Server;

#[test]
fn the_wheel_does_raw_and_transactional_work() {
    let Some(python) = crate::clients::languages::python_interpreter() else { return };
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/python/wheel.py");
    for server in [Server::playground(None), Server::cluster()] {
        let output = Command::new(&python).arg(&script).arg(&server.pd_addr).output();
        let output = output.expect("it was just installed");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{said}");
        assert!(output.stdout.starts_with(b"ok"), "it ended early: {said}");
    }
}
