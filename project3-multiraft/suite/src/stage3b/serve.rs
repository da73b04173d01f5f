//! One region on a store that can hold many: it starts, serves requests, and refuses wrong ones.

use proto::errorpb;
use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::SECOND;
use sim::failure::Outcome;
use sim::harness::Run;
use sim::scenario::Scenario;

use super::chaos::quiet;
use crate::harness::store::config::StoreConfig;
use crate::harness::store::test_cluster::{CommandOutcome, TestCluster, broke, epoch, put_command};

holes::graded_tests!(Cluster);

// graded: 3B after 3B.propose, seeds 4, chapter-3b.md#serve
/// A read of a key that was never written finds nothing, also after a write to another key.
///
/// Hint: `propose` returns `None` for a write that its peer has accepted.
fn a_store_answers_reads(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    cluster.settle()?;
    cluster.put(b"b", b"1")?;
    cluster.expect(b"a", None)?;
    cluster.finish()
}

// graded: 3B after 3B.propose, seeds 4, chapter-3b.md#serve
/// A value that was written to a region with one peer can be read.
///
/// This is project 2 with a different event loop.
///
/// Hint: the header names the region, and `Peer::propose` does the rest.
fn a_store_serves_its_region(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    cluster.settle()?;
    cluster.expect(b"a", None)?;
    cluster.put(b"a", b"1")?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.admit, seeds 4, chapter-3b.md#late-messages
/// Three stores replicate one region: followers get all entries, and all peers reach the same data.
fn three_stores_serve_their_region(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3, 3).setup(), quiet).clients(3, 15).length(3 * SECOND).run(run)
}

// graded: 3B after 3B.propose, seeds 4, chapter-3b.md#serve
/// After a stop or a power cut, a store finds its regions with all their data.
///
/// Hint: which region states are on disk, and what does `peer_storage::open` need for each normal
/// one?
fn a_restarted_store_finds_its_region(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    for round in 0..3u8 {
        cluster.settle()?;
        let (key, value) = ([b'k', b'0' + round], [b'v', b'0' + round]);
        cluster.put(&key, &value)?;
        let cut = if round == 1 { Cut::Kill } else { Cut::Power };
        cluster.world.fault(Fault::Crash(Who::Node(1), cut), Some(SECOND / 2))?;
        cluster.world.run_for(SECOND)?;
        cluster.settle()?;
        cluster.expect(&key, Some(&value))?;
    }
    cluster.finish()
}

type Has = fn(&errorpb::Error) -> bool;

// graded: 3B after 3B.admit, seeds 4, chapter-3b.md#serve
/// Each kind of wrong request gets its own region error, and is not executed.
///
/// The request may name a region that is not on this store, another peer, an old epoch or another
/// term, or go to a follower. A client that gets the wrong error sends its next request to the
/// wrong place.
///
/// Hint: `docs/src/errors.md` has the table. `EpochNotMatch` must contain at least one region,
/// otherwise clients ask again without a pause.
fn each_wrong_request_has_its_error(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let leader = cluster.settle()?;
    let follower = leader % 3 + 1;
    cluster.put(b"a", b"1")?;
    let right = cluster.header(b"", leader);
    let cases: [(&str, u64, proto::raft_cmdpb::RaftRequestHeader, Has); 5] = [
        (
            "a region that is not on this store: RegionNotFound",
            leader,
            proto::raft_cmdpb::RaftRequestHeader { region_id: 77, ..right },
            |e| e.region_not_found.as_ref().is_some_and(|e| e.region_id == 77),
        ),
        (
            "another peer of the region on this store: MismatchPeerId",
            leader,
            proto::raft_cmdpb::RaftRequestHeader {
                peer: right.peer.map(|peer| proto::metapb::Peer { id: 55, ..peer }),
                ..right
            },
            |e| e.mismatch_peer_id.is_some(),
        ),
        ("a follower: NotLeader", follower, cluster.header(b"", follower), |e| {
            e.not_leader.is_some()
        }),
        (
            "an old version: EpochNotMatch with the current region",
            leader,
            proto::raft_cmdpb::RaftRequestHeader { region_epoch: Some(epoch(1, 7)), ..right },
            |e| e.epoch_not_match.as_ref().is_some_and(|e| !e.current_regions.is_empty()),
        ),
        (
            "another term: StaleCommand",
            leader,
            proto::raft_cmdpb::RaftRequestHeader { term: 4_000, ..right },
            |e| e.stale_command.is_some(),
        ),
    ];
    for (what, to, header, has) in cases {
        match cluster.command(to, &put_command(header, b"~x", b"1"))? {
            CommandOutcome::Region(error) if has(&error) => {}
            other => {
                return broke(
                    "a wrong request did not get the right error",
                    format!("the request and its expected error: {what}"),
                    format!("the answer was {other}"),
                );
            }
        }
    }
    match cluster.command(leader, &put_command(right, b"~x", b"1"))? {
        CommandOutcome::Done(_) => cluster.finish(),
        other => broke(
            "a valid request was refused",
            "region, peer, epoch and key are those of the leader",
            format!("the answer was {other}"),
        ),
    }
}

// graded: 3B after 3B.admit, seeds 2, chapter-3b.md#storms
/// No acknowledged write is lost if the power fails just before or after a store syncs, sends a
/// message or answers a client.
///
/// The test cuts the power at different points of a run on three stores.
fn a_power_cut_at_any_point_loses_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3, 3).setup(), quiet)
        .clients(2, 6)
        .length(2 * SECOND)
        .sweep(run, 6)
}
