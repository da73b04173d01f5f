//! Two classic traps, each as the shortest run that springs it. The chapter explains them.

use proto::eraftpb::MessageType::{MsgRequestPreVote, MsgRequestVote};
use proto::raft_cmdpb::RaftRequestHeader;
use sim::cluster::protocol::Cluster;
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::store::bench::{Bench, config, ensure};
use crate::harness::store::script::{LEADER, ME, PARENT, header, heartbeat, parent, split};
use crate::harness::store::test_cluster::{CommandOutcome, put_command};

holes::graded_tests!(Cluster);

// graded: 3B after 3B.birth, chapter-3b.md#the-peer-without-data, since 0.1.16
/// A peer that a message has created never campaigns before it has the region's data.
///
/// Hint: what does the new peer believe about its log and its members?
fn a_peer_without_data_never_campaigns(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = config(&[]);
    let timeout = config.election_tick;
    let mut bench = Bench::with(run, ME.store_id, config)?;
    bench.deliver(&heartbeat(&parent(), LEADER, ME))?;
    bench.tick(3 * timeout)?;
    let has_run = bench.view(PARENT).is_some_and(|view| view.vote == ME.id);
    ensure(
        !has_run && !bench.has_sent(MsgRequestVote) && !bench.has_sent(MsgRequestPreVote),
        "a peer campaigns for a region whose data it has never seen",
        "a heartbeat created peer 12 on an empty store; the leader then fell silent, before it \
         sent a snapshot",
        format!("three election timeouts later {}", bench.shown(PARENT)),
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#the-epoch-changes-on-the-way, since 0.1.16
/// A write takes effect only on the range that its region had when the write was accepted.
///
/// Hint: what can a replica compare when it applies the entry? And if the client named no epoch?
fn a_write_does_not_follow_a_split_into_another_range(run: &mut Run<'_, Cluster>) -> Outcome {
    let named = header(&parent());
    for (epoch, header) in
        [("version 9", named), ("no epoch", RaftRequestHeader { region_epoch: None, ..named })]
    {
        let mut bench = Bench::new(run, parent())?;
        bench.lead()?;
        let (_, split) = bench.request(&split());
        let (id, write) = bench.request(&put_command(header, b"a", b"1"));
        bench.together(vec![split, write])?;
        let said = bench.outcome(id);
        ensure(
            matches!(&said, CommandOutcome::Region(error) if error.epoch_not_match.is_some()),
            "a region does not refuse a key that it has lost while the write was in its log",
            format!(
                "r7 had all keys at version 9. Its leader accepted a split at k, and then a put of \
                 a with {epoch}. The split was applied first, and gave a to r8"
            ),
            format!("the put's answer from r7 was {said}, and not EpochNotMatch"),
        )?;
    }
    Ok(())
}
