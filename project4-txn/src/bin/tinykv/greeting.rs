//! The texts of a playground that suggest commands: its greeting, and its warnings.

use std::net::SocketAddr;
use std::time::Duration;

use multiraft::raftstore::server::StoreServer;
use standalone::server::net::through_loopback;
use txn::server::{LostStore, Part, Playground};

use crate::ctl::{DEFAULT_PD, DEFAULT_STATUS};

/// Returns the text that is printed after the start. Programs that start this one read the first
/// line. The rest is for the user.
pub fn welcome(playground: &mut Playground, data: &str, raw_only: bool) -> String {
    let (pd, status) = (playground.schedulers().addrs(), playground.schedulers().status_addr());
    let line = |store: &StoreServer| {
        let (id, addr, status) = (store.id(), store.addr(), store.status_addr());
        format!("store {id} at {addr}:  http://{status}/\n")
    };
    let stores: String = playground.stores().map(line).collect();
    let ctl = ctl_command(&pd, status);
    let extras = playground.stores().next().map(|store| store.extras().to_string());
    let extras = extras.unwrap_or_default();
    let transactions = match Part::Transactions.require() {
        _ if raw_only => String::new(),
        Ok(()) => format!("  {ctl} txn put alice 100\n  {ctl} mvcc alice\n"),
        Err(why) => format!("\nOnly raw calls work: {why}.\n"),
    };
    format!(
        "ready pd-addr={pd} status-addr={status} {extras} data={data}\n\n\
         PD, for clients:  {pd}\ndashboard:        http://{status}/\n{stores}\n\
         Try, in another terminal:\n\n  {ctl} put greeting hello\n\
         {transactions}\nctrl-c ends it.\n"
    )
}

/// Returns a warning for each store that was lost since the last call.
pub fn warnings(playground: &mut Playground) -> String {
    let ctl = ctl_command(&playground.schedulers().addrs(), playground.schedulers().status_addr());
    let warning = |lost: LostStore| {
        format!(
            "warning: {lost}.\n\
             If the other stores still serve all keys, you can replace it. Run, in another terminal:\n\n  \
             {ctl} remove-store {}\n  {ctl} add-store\n\n",
            lost.id
        )
    };
    playground.take_losses().into_iter().map(warning).collect()
}

/// Returns the warning that the data has not got all its copies in this time.
pub fn missing_copies(playground: &mut Playground, waited: Duration) -> String {
    let ctl = ctl_command(&playground.schedulers().addrs(), playground.schedulers().status_addr());
    format!(
        "warning: after {} s, the data does not have all its copies, so it may be lost with a store.\n\
         The disk may be full, or the scheduler (stage 3C) adds no peers. To see what is missing, run:\n\n  \
         {ctl} health\n\n",
        waited.as_secs()
    )
}

/// Returns the command that reaches this playground. It has both addresses or none, because the
/// default of the other one may belong to a second playground.
fn ctl_command(pd: &str, status: SocketAddr) -> String {
    let status = status.to_string();
    let status = through_loopback(&status).unwrap_or(status);
    if pd == DEFAULT_PD && status == DEFAULT_STATUS {
        return "cargo tinykv ctl".into();
    }
    format!("cargo tinykv ctl --pd {pd} --status {status}")
}

#[test]
fn a_command_has_both_addresses_unless_both_are_the_defaults() {
    for (pd, status, options) in [
        ("127.0.0.1:2379", "127.0.0.1:2381", ""),
        ("127.0.0.1:2379", "0.0.0.0:2381", ""),
        ("127.0.0.1:2379", "0.0.0.0:3381", " --pd 127.0.0.1:2379 --status 127.0.0.1:3381"),
        ("127.0.0.1:3379", "127.0.0.1:2381", " --pd 127.0.0.1:3379 --status 127.0.0.1:2381"),
        ("127.0.0.2:2379", "127.0.0.1:2381", " --pd 127.0.0.2:2379 --status 127.0.0.1:2381"),
    ] {
        let status = status.parse().expect("it is an address");
        assert_eq!(ctl_command(pd, status), format!("cargo tinykv ctl{options}"));
    }
}
