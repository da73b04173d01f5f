//! Steps that the tests of splits share: sending splits that must be refused, and writing while a
//! region splits.

use proto::raft_cmdpb::RaftRequestHeader;
use sim::cluster::faults::Fault;
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::failure::Outcome;
use sim::harness::Run;

use super::config::StoreConfig;
use super::pd::Goal;
use super::test_cluster::{self, CommandOutcome, TestCluster, broke, put_command, split_command};

/// Checks that each of these splits is refused and does not change the region's version.
pub fn refused(
    cluster: &mut TestCluster<'_, '_>,
    cases: Vec<(&str, &[u8], Vec<test_cluster::Cut>)>,
) -> Outcome {
    let version = |cluster: &TestCluster<'_, '_>, key: &[u8]| {
        cluster.region(key).region_epoch.map_or(0, |epoch| epoch.version)
    };
    for (what, whose, splits) in cases {
        let before = version(cluster, whose);
        let header = cluster.header(whose, 1);
        let said = cluster.command(1, &split_command(header, &splits))?;
        cluster.world.run_for(SECOND / 2)?;
        let refused = matches!(&said, CommandOutcome::Refused(_))
            || matches!(&said, CommandOutcome::Region(error) if error.key_not_in_region.is_some());
        let after = version(cluster, whose);
        if !refused || after != before {
            return broke(
                "an invalid split was not refused",
                format!("the request was to split {what}; the region's version was {before}"),
                format!("the answer was {said}; now the version is {after}"),
            );
        }
    }
    Ok(())
}

/// Returns a split at this key, with ids for a region that has one peer.
pub fn one(key: &[u8]) -> Vec<test_cluster::Cut> {
    vec![(key.to_vec(), 900, vec![901])]
}

/// Writes while a region splits, and checks that each write has the effect that its answer reports.
/// `named` is true if the writes name the region's epoch.
pub fn overtaken(run: &mut Run<'_, Cluster>, named: bool) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let leader = cluster.settle()?;
    // Nothing is committed until the followers answer. So the split and the writes are in the log
    // together.
    let others: Vec<u64> = (1..=3).filter(|node| *node != leader).collect();
    let mut late = Vec::new();
    for other in &others {
        late.push(cluster.world.fault(Fault::SlowLink(leader, *other, 40 * MS), None)?);
    }
    cluster.add_goal(b"", Goal::Split(b"k".to_vec()));
    let mut calls = Vec::new();
    let header = cluster.header(b"", leader);
    let header = if named { header } else { RaftRequestHeader { region_epoch: None, ..header } };
    for number in 0..60u8 {
        let key = format!("apple{number}").into_bytes();
        let value = if number % 2 == 0 { &b"l"[..] } else { b"r" };
        let key = if number % 2 == 0 { key } else { [b"x", &key[..]].concat() };
        calls.push((key.clone(), cluster.begin_command(leader, &put_command(header, &key, value))));
        cluster.world.run_for(4 * MS)?;
    }
    cluster.world.run_for(2 * SECOND)?;
    for fault in late {
        cluster.world.heal(fault)?;
    }
    cluster.fulfil(10 * SECOND)?;
    let (mut done, mut refused) = (0, 0);
    for (key, call) in calls {
        match cluster.said_of(call) {
            CommandOutcome::Done(_) => {
                done += 1;
                cluster.expect_any(&key, true)?;
            }
            CommandOutcome::Region(_) | CommandOutcome::Refused(_) => {
                refused += 1;
                cluster.expect_any(&key, false)?;
            }
            CommandOutcome::Other(_) => {}
        }
    }
    if done == 0 || refused == 0 {
        // With this seed, the writes and the split did not overlap. With others they do.
        cluster.put(b"a", b"1")?;
    }
    cluster.finish()
}
