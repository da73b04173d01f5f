//! `multiraft-store` with failpoints, for tests; see `multiraft::failpoints`.

#[path = "multiraft-store.rs"]
mod store;

use std::process::ExitCode;

fn main() -> ExitCode {
    // The settings in `FAILPOINTS` apply until this value is dropped.
    let _scenario = fail::FailScenario::setup();
    store::main()
}
