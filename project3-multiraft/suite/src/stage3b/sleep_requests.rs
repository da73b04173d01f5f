//! Requests to sleep and their responses at a single store: late, repeated and lost ones.
//!
//! Sleep is given code. It depends on the holes for its messages, its writes and its regions.

use proto::eraftpb::MessageType::MsgHeartbeat;
use proto::metapb::{Peer, Region};
use proto::raft_serverpb::ExtraMessageType::{self, MsgHibernateRequest, MsgHibernateResponse};
use proto::raft_serverpb::{ExtraMessage, RaftMessage};
use sim::cluster::protocol::Cluster;
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::store::bench::{Bench, Followers, arrival, config, ensure};
use crate::harness::store::config::StoreConfig;
use crate::harness::store::member_steps::learner;
use crate::harness::store::script::{
    LEADER, ME, OTHER, PARENT, at_conf_ver, envelope, header, heartbeat, parent, parent_of, voter,
};
use crate::harness::store::test_cluster::put_command;

holes::graded_tests!(Cluster);

const SLEEP_TICKS: u64 = 8;

fn start<'w, 'a>(run: &'w mut Run<'a, Cluster>, region: Region) -> Outcome<Bench<'w, 'a>> {
    Bench::with(run, ME.store_id, StoreConfig { sleep_ticks: SLEEP_TICKS, ..config(&[region]) })
}

fn extra(kind: ExtraMessageType, region: &Region, from: Peer, to: Peer) -> RaftMessage {
    let extra_msg = Some(ExtraMessage { r#type: kind.into(), ..Default::default() });
    RaftMessage { extra_msg, ..envelope(region, from, to) }
}

fn has_sent(bench: &Bench<'_, '_>, kind: ExtraMessageType) -> bool {
    let of_region = bench.sent.iter().filter(|sent| sent.region_id == PARENT);
    of_region.filter_map(|sent| sent.extra_msg.as_ref()).any(|extra| extra.r#type() == kind)
}

/// Delivers the agreements of these members in one round. Returns true if the leader then sleeps.
fn sleeps_after(bench: &mut Bench<'_, '_>, members: &[Peer]) -> Outcome<bool> {
    let agrees = |from: &Peer| arrival(&extra(MsgHibernateResponse, &parent(), *from, ME));
    bench.together(members.iter().map(agrees).collect())?;
    bench.tick(2)?;
    Ok(!bench.has_sent(MsgHeartbeat))
}

// graded: 3B after 3B.admit, chapter-3b.md#sleep, since 0.1.4
/// A follower agrees to sleep only if its leader asks this peer, at the same epoch.
fn a_follower_ignores_a_late_request_to_sleep(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = start(run, parent())?;
    bench.deliver(&heartbeat(&parent(), LEADER, ME))?;
    for (conf_ver, from, to, agrees, what) in [
        (3, OTHER, ME, false, "a follower agrees to sleep although the sender is not its leader"),
        (2, LEADER, ME, false, "a follower agrees to sleep although the epochs differ"),
        (3, LEADER, voter(10, 2), false, "a follower agrees to a request for another peer"),
        (3, LEADER, ME, true, "a quiet follower does not agree to its leader's request to sleep"),
    ] {
        bench.deliver(&extra(MsgHibernateRequest, &at_conf_ver(parent(), conf_ver), from, to))?;
        ensure(
            has_sent(&bench, MsgHibernateResponse) == agrees,
            what,
            "peer 12 follows peer 11, at conf_ver 3",
            format!("the request went from {} to {}, with conf_ver {conf_ver}", from.id, to.id),
        )?;
    }
    Ok(())
}

// graded: 3B after 3B.admit, chapter-3b.md#sleep, since 0.1.4
/// A leader sleeps exactly when all members have agreed since its last request.
///
/// A heartbeat wakes the members that agreed earlier. They would campaign against a sleeping
/// leader.
fn a_leader_counts_only_agreements_to_its_last_request(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = start(run, parent())?;
    bench.lead()?;
    let silent = "the leader sends no more heartbeats";
    ensure(
        !sleeps_after(&mut bench, &[LEADER, OTHER])?,
        "a leader counts agreements to sleep although it has not asked",
        "two late agreements arrived right after the election",
        silent,
    )?;
    bench.tick(SLEEP_TICKS + 2)?;
    ensure(
        !sleeps_after(&mut bench, &[OTHER, OTHER])?,
        "a leader sleeps before all members have agreed",
        "the agreement of peer 13 arrived twice, and that of peer 11 was lost",
        silent,
    )?;
    ensure(
        !sleeps_after(&mut bench, &[LEADER])?,
        "a leader counts an agreement to sleep from before its last heartbeat",
        "peer 13 agreed, a heartbeat woke it, and then only peer 11 agreed",
        silent,
    )?;
    ensure(
        has_sent(&bench, MsgHibernateRequest) && sleeps_after(&mut bench, &[LEADER, OTHER])?,
        "a leader does not sleep although all members have agreed",
        "the region is idle, and peers 11 and 13 agree to the next request",
        "the leader still sends heartbeats",
    )
}

// graded: 3B after 3B.admit, chapter-3b.md#sleep, since 0.1.4
/// A leader does not ask for sleep while the log of any member is shorter than its own.
///
/// That member does not know of the missing entries, so it would agree.
fn a_leader_does_not_ask_while_a_member_lacks_entries(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = start(run, parent_of(&[ME, learner(14, 4)]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    bench.execute(&put_command(header(&parent()), b"a", b"1"))?;
    bench.tick(SLEEP_TICKS + 4)?;
    ensure(
        !has_sent(&bench, MsgHibernateRequest),
        "a leader asks for sleep although a member's log does not match its own",
        "learner 14 has not acknowledged the leader's last entry",
        "the leader has sent MsgHibernateRequest",
    )
}
