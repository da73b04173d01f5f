//! Compares a scheduler and three stores with three etcd processes, as a Go program sees them.
//!
//! The other parts use Rust clients that were written for the bench. Here each system is behind its
//! official Go client, with default settings. So a transfer commits in two phases: it needs two
//! timestamps, a read and two writes of the log. etcd needs a read and one write. The program is
//! `clients/rivals`, and describes the loads. Its `go.mod` names the version of etcd, which Go
//! builds, too.
//!
//! The systems are measured in turns. A ratio is the median of the turns' ratios.
//!
//! Variables: `CLIENTS_ROUNDS` is the number of turns for each (5), `CLIENTS_CLIENTS` the numbers
//! of concurrent clients ("1,16,64"), `CLIENTS_SIZE` the length of the values (256), and
//! `CLIENTS_LOADS` the [`LOADS`].

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use super::etcd::Etcd;
use super::measure::{TURN, Turn, median};
use crate::common::{Cluster, numbers, wanted};

const LOADS: &str = "put,get,transfer,transfer-1pc,put-get,scan,put-get-new";

/// The data over which `put-get-new` spreads its keys.
const LOADED_DATA: [(&str, u64); 3] = [("clients", 16), ("size", 1_000), ("mb", 100)];

/// A system's name in the Go program, and its addresses.
pub type System<'a> = [&'a str; 2];

/// Builds a package with Go's usual optimizations, and returns the path of its program. Returns
/// `None` if Go is missing or fails, and says so.
pub fn go_build(package: &str, name: &str) -> Option<PathBuf> {
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("rivals").join(name);
    let program = program.with_extension(std::env::consts::EXE_EXTENSION);
    let mut go = Command::new("go");
    go.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/rivals"));
    go.args(["build", "-buildvcs=false", "-o"]).arg(&program).arg(package);
    match go.env("GOTOOLCHAIN", "local").status() {
        Ok(status) if status.success() => return Some(program),
        Ok(_) => println!("Go did not build {name}: see its text above"),
        Err(error) if error.kind() == ErrorKind::NotFound => println!("install Go to compare"),
        Err(error) => panic!("Go cannot be started: {error}"),
    }
    None
}

/// Runs the Go program, and returns its output.
pub fn run_load(
    program: &Path,
    [name, addresses]: System,
    load: &str,
    flags: &[(&str, u64)],
) -> Vec<u8> {
    let flags = flags.iter().map(|(flag, number)| format!("-{flag}={number}"));
    let output = Command::new(program).args(flags).args([name, load, addresses]).output();
    let output = output.expect("it was just built");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

fn turn_of(output: &[u8]) -> Turn {
    let result: Value = serde_json::from_slice(output).expect("the program prints JSON");
    let number = |name| result[name].as_f64().unwrap_or_else(|| panic!("no {name} in {result}"));
    let [per_second, p50, p99, conflicts] = ["per_second", "p50", "p99", "conflicts"].map(number);
    Turn { per_second, p50, p99, conflicts }
}

pub async fn run() {
    let Some(program) = go_build(".", "load") else { return };
    let Some(etcd) = Etcd::start().await else { return };
    let (cluster, members) = (Cluster::of(3, "error").await, etcd.addresses.join(","));
    let systems = [["tinykv", &cluster.pd_addr], ["etcd", &members]];
    let size = ("size", numbers("CLIENTS_SIZE", "256")[0]);
    for system in systems {
        run_load(&program, system, "fill", &[size]);
    }
    let rounds: u64 = numbers("CLIENTS_ROUNDS", "5")[0];
    println!("\nthe official Go clients, beside {}", etcd.version);
    println!("medians of {rounds} turns of {TURN:?} each; times in ms");
    println!("load          clients  who       per s     p50     p99  conflicts/s   ratio");
    for kind in wanted("CLIENTS_LOADS", LOADS) {
        if kind == "put-get-new" {
            for system in systems {
                run_load(&program, system, "load", &LOADED_DATA);
            }
        }
        for clients in numbers::<u64>("CLIENTS_CLIENTS", "1,16,64") {
            let round = |seed| {
                let flags =
                    [("clients", clients), ("seconds", TURN.as_secs()), ("seed", seed), size];
                systems.map(|system| turn_of(&run_load(&program, system, &kind, &flags)))
            };
            let turns: Vec<[Turn; 2]> = (0..rounds).map(round).collect();
            for (n, [who, _]) in systems.into_iter().enumerate() {
                let own: Vec<Turn> = turns.iter().map(|both| both[n]).collect();
                let Turn { per_second, p50, p99, conflicts } = Turn::median(&own);
                let ratio = median(turns.iter().map(|t| t[n].per_second / t[1].per_second));
                print!("{kind:<13} {clients:>7}  {who:<6} {per_second:>8.0} {p50:>7.2} {p99:>7.2}");
                println!(" {conflicts:>12.1} {ratio:>7.2}");
            }
        }
    }
}
