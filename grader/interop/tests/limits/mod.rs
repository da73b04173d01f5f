//! Large values and large batches. No message that our servers and our client build is too large for
//! its receiver, and large values stall no store.
//!
//! Each module tests one receiver, with just enough data to exceed its limit several times.

#[cfg(target_os = "linux")]
mod answers;
mod frames;
mod heartbeats;
#[cfg(target_os = "linux")]
mod memory;
mod values;

/// The time limit for an answer that should arrive at once.
#[cfg(target_os = "linux")]
const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(60);

/// Returns the most memory that a running process has used, in MiB.
#[cfg(target_os = "linux")]
fn peak_mib(process: &interop::process::Process) -> u64 {
    let status =
        std::fs::read_to_string(format!("/proc/{}/status", process.id().unwrap())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("it runs");
    line.trim_end_matches("kB").trim().parse::<u64>().unwrap() >> 10
}
