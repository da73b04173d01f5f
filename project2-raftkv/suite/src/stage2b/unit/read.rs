//! Tests of reads, which do not go through the log.

use proto::eraftpb::MessageType;
use proto::errorpb::NotLeader;
use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, Tester, all_wait, must, same, same_answers};
use crate::harness::unit::messages::{
    header, heard, heartbeat, kind, of_kind, propose, read, region_error,
};
use crate::harness::unit::protocol::{ClientAnswer, Header, Input, Parts};

holes::graded_tests!(Parts);

// graded: 2B after 2B.read, chapter-2b.md#reads
/// A leader grants a read only after a majority has confirmed its leadership.
///
/// A leader that is cut off does not know that it was deposed. So it sends a heartbeat after the
/// read has arrived. If a majority responds to it, this peer still led at that moment
/// (thesis, 6.4).
///
/// Hint: call `node.read_index` with the group's number, then wait for the `ReadState`. Does
/// `take_apart` pass it to `reads_answered`, and call `grant_reads` afterwards?
fn a_read_is_granted_by_a_majority(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    bench.taken(read(1, header()))?.ok();
    let asked = bench.settle()?;
    all_wait(
        &asked.told,
        "a read was granted without a confirmation",
        "no follower has responded since the read arrived",
    )?;
    let contexts = Bench::contexts(&asked.sent);
    must(
        !contexts.is_empty(),
        "no confirmation was requested",
        "a read waits",
        "no heartbeat with a context was sent",
    )?;
    bench.done(heard(2, 6, &contexts[contexts.len() - 1]))?;
    let after = bench.settle()?;
    same_answers(
        "a confirmed read was not granted",
        "peer 2 has responded, which makes a majority of three; the answers are",
        &[(1, ClientAnswer::Granted(1, 6))],
        &after.told,
    )
}

// graded: 2B after 2B.read, chapter-2b.md#reads
/// All reads of one round share one confirmation.
///
/// Otherwise a thousand reads would cost a thousand rounds of heartbeats.
///
/// Hint: ask once for all fresh reads.
fn reads_of_one_round_share_one_confirmation(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    for number in 1..=20 {
        bench.taken(read(number, header()))?.ok();
    }
    let asked = bench.settle()?;
    let contexts = Bench::contexts(&asked.sent);
    let beats = of_kind(&asked.sent, MessageType::MsgHeartbeat).len();
    must(
        beats <= 4,
        "each read sends its own heartbeats",
        "20 reads arrived in one round, and there are two followers",
        format!("{beats} heartbeats were sent"),
    )?;
    if let Some(context) = contexts.last() {
        bench.done(heard(3, 6, context))?;
    }
    let granted = bench.settle()?.told;
    same(
        "not all reads of a round were granted",
        "one response confirms all 20; granted are",
        &20,
        &granted.len(),
    )
}

// graded: 2B after 2B.read, chapter-2b.md#reads
/// A confirmed read waits until the data has reached its index.
///
/// The `ReadState` names the commit index from the time when the read arrived. The peer must have
/// applied it before it reads.
///
/// Hint: keep the reads in `reads.at`, by index, and grant them when `applied` has reached it.
/// Does `on_applied` call `grant_reads` after it has set `applied`?
fn a_read_waits_until_its_index_is_applied(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    bench.taken(propose(1, header(), "k", "v"))?.ok();
    bench.persist_all()?;
    bench.done(crate::harness::unit::messages::accept(2, 6, 7))?;
    // The entry is committed and passed on, but not applied yet.
    let handed = bench.persist_all()?;
    same("entry 7 was not applied", "a majority has it; to apply", &1, &handed.apply.len())?;
    bench.taken(read(2, header()))?.ok();
    let asked = bench.persist_all()?;
    if let Some(context) = Bench::contexts(&asked.sent).last() {
        bench.done(heard(2, 6, context))?;
    }
    let confirmed = bench.persist_all()?;
    all_wait(
        &confirmed.told,
        "a read was granted before the data was there",
        "its index is 7, and the applied index is 6",
    )?;
    bench.apply(handed.apply)?;
    let after = bench.round(Input::Applied(vec![(7, 6)]))?;
    let granted = after.told.contains(&(2, ClientAnswer::Granted(1, 6)));
    must(granted, "a read is blocked", "its index, 7, is applied now", format!("{:?}", after.told))
}

// graded: 2B after 2B.read, chapter-2b.md#reads
/// A deposed leader refuses all waiting reads with `NotLeader`.
///
/// The next leader may have committed writes that this peer does not know. The error names the new
/// leader.
///
/// Hint: `drop_reads_of_the_deposed` refuses all reads in `reads`.
fn a_deposed_leader_grants_nothing(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    bench.taken(read(1, header()))?.ok();
    let asked = bench.settle()?;
    bench.done(heartbeat(2, 7, 6))?;
    if let Some(context) = Bench::contexts(&asked.sent).last() {
        bench.done(heard(3, 6, context))?;
    }
    let after = bench.settle()?;
    let said: Vec<_> = after
        .told
        .iter()
        .map(|(number, told)| match told {
            ClientAnswer::Refused(refused) => (*number, kind(refused)),
            _ => (*number, "granted"),
        })
        .collect();
    same(
        "a read of a deposed leader got the wrong answer",
        "peer 2 leads term 7; the answers are",
        &vec![(1, "NotLeader")],
        &said,
    )
}

// graded: 2B after 2B.read, chapter-2b.md#reads
/// A read that is not confirmed before its deadline gets a `NotLeader` that names no leader.
///
/// The leader is cut off, so no follower responds. Clients go to a named leader without a pause. If
/// this leader named itself, they would come back at once, again and again.
///
/// Hint: `Peer::tick` does this for all reads in `reads`.
fn an_unconfirmed_read_times_out_without_a_leader_hint(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    let deadline = 5_000_000;
    bench.taken(Input::Read { number: 1, header: header(), deadline })?.ok();
    let early = bench.settle()?;
    same_answers("a read was answered too early", "no follower has responded", &[], &early.told)?;
    let late = bench.round(Input::Tick(1, deadline))?;
    let said: Vec<_> = late
        .told
        .iter()
        .map(|(number, told)| match told {
            ClientAnswer::Refused(refused) => {
                (*number, kind(refused), region_error(refused).not_leader)
            }
            _ => (*number, "granted", None),
        })
        .collect();
    let nobody = NotLeader { region_id: 1, leader: None };
    same(
        "a read got the wrong answer at its deadline",
        "peer 1 leads, and no follower has responded; the answers are",
        &vec![(1, "NotLeader", Some(nobody))],
        &said,
    )
}

// graded: 2B after 2B.read, chapter-2b.md#reads
/// A read that arrives before the leader's first commit waits, and is confirmed later.
///
/// The commit index of a new leader may be out of date. Until the empty entry of its term is
/// committed, it does not know which writes a read must see. So consensus refuses the request, and
/// the peer must ask again.
///
/// Hint: if consensus refuses, leave the reads fresh.
fn a_read_before_the_first_commit_is_retried(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 3)?;
    bench.taken(read(1, header()))?.ok();
    let early = bench.settle()?;
    all_wait(
        &early.told,
        "a read was granted too early",
        "the empty entry of term 6 is not committed",
    )?;
    let mut after = bench.acknowledged(3, 6)?;
    // The next round requests the confirmation.
    let asked = bench.settle()?;
    after.sent.extend(asked.sent);
    let contexts = Bench::contexts(&after.sent);
    must(
        !contexts.is_empty(),
        "a waiting read was forgotten",
        "the empty entry of the term is committed now",
        "no heartbeat requests a confirmation for the read",
    )?;
    bench.done(heard(2, 6, &contexts[contexts.len() - 1]))?;
    let granted = bench.settle()?.told;
    same_answers(
        "a waiting read was forgotten",
        "a majority has responded; the answers are",
        &[(1, ClientAnswer::Granted(1, 6))],
        &granted,
    )
}

// graded: 2B after 2B.read, chapter-2b.md#reads
/// The confirmation of a later group of reads also confirms all earlier groups.
///
/// Two groups wait, and followers respond only to the second heartbeat. They sent that response
/// after both groups had arrived.
///
/// Hint: grant every group up to the confirmed number.
fn a_confirmation_covers_earlier_reads(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    bench.taken(read(1, header()))?.ok();
    bench.settle()?;
    bench.taken(read(2, header()))?.ok();
    let asked = bench.settle()?;
    let contexts = Bench::contexts(&asked.sent);
    must(
        !contexts.is_empty(),
        "no confirmation was requested",
        "a second read waits",
        "no heartbeat with a context was sent",
    )?;
    bench.done(heard(2, 6, &contexts[contexts.len() - 1]))?;
    let granted = bench.settle()?.told;
    same_answers(
        "confirmed reads were not granted",
        "the second heartbeat was confirmed; the answers are",
        &[(1, ClientAnswer::Granted(1, 6)), (2, ClientAnswer::Granted(1, 6))],
        &granted,
    )
}

// graded: 2B after 2B.read, chapter-2b.md#reads
/// The confirmation of an earlier group of reads does not confirm later groups.
///
/// Two groups wait, and followers respond only to the first heartbeat. They may have followed
/// another leader since. The second group must see the writes of that leader.
///
/// Hint: give each group its own number.
fn a_confirmation_does_not_cover_later_reads(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    bench.taken(read(1, header()))?.ok();
    let first = Bench::contexts(&bench.settle()?.sent);
    bench.taken(read(2, header()))?.ok();
    bench.settle()?;
    must(!first.is_empty(), "no request was sent", "a read waits", "no heartbeat with a context")?;
    bench.done(heard(2, 6, &first[first.len() - 1]))?;
    let granted = bench.settle()?.told;
    same_answers(
        "a read was granted by an older confirmation",
        "only the first of two heartbeats was confirmed; the answers are",
        &[(1, ClientAnswer::Granted(1, 6))],
        &granted,
    )
}

// graded: 2B after 2B.read, chapter-2b.md#reads
/// A read is granted for the region that its header names.
///
/// The same peer serves the region and the empty tail after it. A read of the tail must not return
/// keys of the region.
///
/// Hint: separate the granted reads by the region in their headers.
fn a_read_is_granted_for_the_region_in_its_header(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 1)?;
    let tail = Header { region: 2, peer: None, epoch: None, term: 0 };
    bench.taken(read(1, tail))?.ok();
    bench.taken(read(2, header()))?.ok();
    let mut granted = bench.settle()?.told;
    granted.sort_by_key(|(number, _)| *number);
    same_answers(
        "reads were granted for the wrong regions",
        "read 1 was for region 2, read 2 for region 1; the answers are",
        &[(1, ClientAnswer::Granted(2, 6)), (2, ClientAnswer::Granted(1, 6))],
        &granted,
    )
}

/// Starts a read in a round of its own. Returns the heartbeat response that would confirm it.
fn ask(bench: &mut Bench<'_, '_>, number: u32, deadline: u64) -> Outcome<Input> {
    bench.taken(Input::Read { number, header: header(), deadline })?.ok();
    let context = Bench::contexts(&bench.persist_all()?.sent).pop().unwrap_or_default();
    Ok(heard(2, 6, &context))
}

// graded: 2B after 2B.read, since 0.1.4, chapter-2b.md#reads
/// A late confirmation for an expired read does not confirm a newer read.
///
/// Hint: an expired group leaves `reads.asked`. Can the next group be mistaken for it?
fn a_late_confirmation_does_not_cover_a_newer_read(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    let late = ask(&mut bench, 1, 1_000)?;
    bench.round(Input::Tick(1, 1_000))?;
    bench.persist_all()?;
    ask(&mut bench, 2, u64::MAX)?;
    bench.done(late)?;
    same_answers(
        "a read was answered without a confirmation of its own",
        "read 1 expired, read 2 arrived, and then only read 1 was confirmed; the answers are",
        &Vec::new(),
        &bench.settle()?.told,
    )
}

// graded: 2B after 2B.read, since 0.1.4, chapter-2b.md#reads
/// An applied index grants all confirmed reads up to it, and no others.
///
/// Hint: `grant_reads` looks only at the first group. Each group has its own index.
fn each_group_of_reads_waits_for_its_own_index(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::leader(run, 3)?;
    for index in 7..=9 {
        bench.taken(propose(100 + index, header(), "k", "v"))?.ok();
        bench.persist_all()?;
        bench.done(crate::harness::unit::messages::accept(2, 6, index.into()))?;
        bench.persist_all()?;
        let confirmation = ask(&mut bench, index, u64::MAX)?;
        bench.done(confirmation)?;
        bench.persist_all()?;
    }
    let mut told = bench.round(Input::Applied(vec![(7, 6), (8, 6)]))?.told;
    told.retain(|(_, answer)| matches!(answer, ClientAnswer::Granted(..)));
    same(
        "the wrong reads were granted",
        "confirmed reads wait for indexes 7, 8 and 9, and 8 is applied; granted are those at",
        &vec![7, 8],
        &told.into_iter().map(|(number, _)| number).collect(),
    )
}
