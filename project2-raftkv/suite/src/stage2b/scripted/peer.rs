//! Tests of a peer with a scripted node, in a region like those of project 3.

use prost::Message as _;
use proto::eraftpb::{ConfChange, EntryType};
use proto::raft_cmdpb::{RaftCmdRequest, RaftCmdResponse};
use serde_bytes::ByteBuf;
use sim::failure::Outcome;

use crate::harness::scripted::{
    EPOCH, Handoff, PEER, REGION, STORE, Subjects, TERM, Tester, ToPeer,
};
use crate::harness::unit::bench::{must, same};
use crate::harness::unit::messages::{
    cut, delete, entries, kind, made_for, mark, put, put_in, with_header,
};
use crate::harness::unit::protocol::{Entry, Header, Refused};

holes::graded_tests!(Handoff);

fn verdicts(answers: &[Option<Refused>]) -> Vec<&'static str> {
    answers.iter().map(|refused| refused.as_ref().map_or("success", kind)).collect()
}

/// Returns a Ready with a snapshot at index 20, and two entries after it.
fn snapshot_ready() -> ToPeer {
    ToPeer::Ready { snapshot: Some(20), entries: entries(21..=22, TERM), committed: Vec::new() }
}

/// Returns the entry with a request that was made for the peer's region.
fn ours(entry: Entry) -> Entry {
    with_header(entry, Some(made_for(REGION, Some(EPOCH))))
}

/// Describes the result of an entry, for failure texts.
pub(super) fn describe(result: &Result<ByteBuf, Refused>) -> String {
    let response = match result {
        Ok(bytes) => RaftCmdResponse::decode(&bytes[..]).unwrap_or_default(),
        Err(refused) => return format!("{refused:?}"),
    };
    let mut parts = vec![format!("term={}", response.header.unwrap_or_default().current_term)];
    parts.extend(response.responses.iter().map(|write| format!("{:?}", write.cmd_type())));
    parts.extend(response.admin_response.map(|_| "admin".to_owned()));
    parts.join(" ")
}

/// Returns the entries 6 to 9. Entries 7 and 9 are admin commands.
fn with_admin_commands() -> Vec<Entry> {
    let command = |index| ours(cut(index, TERM, (index - 1, TERM)));
    vec![mark(6, TERM), command(7), mark(8, TERM), command(9)]
}

// graded: 2B after 2B.check, since 0.1.4, chapter-2b.md#who-is-served
/// A header's region, peer and store are each compared with the id of the same kind.
///
/// In the first region, a peer has the id of its store. In project 3, all three ids differ.
///
/// Hint: which field of `self.me` names the store, and which one the peer?
fn region_peer_and_store_ids_are_told_apart(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    for (region, peer, store, wanted) in [
        (REGION, PEER, STORE, "success"),
        (REGION, STORE, STORE, "MismatchPeerId"),
        (REGION, 22, 4, "success"),
        (1, PEER, STORE, "RegionNotFound"),
    ] {
        let header = Header { region, peer: Some((peer, store)), ..Header::default() };
        same(
            "a request got the wrong answer",
            format!(
                "this is peer {PEER} of region {REGION} on store {STORE}; the header names peer \
                 {peer} of region {region} on store {store}"
            ),
            &vec![wanted],
            &verdicts(&subjects.peer(ToPeer::Check(header))?.answers),
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.check, since 0.1.16, chapter-2b.md#who-is-served
/// Only the first region has a tail.
///
/// In project 3, the keys after a region belong to a real region with peers of its own.
///
/// Hint: compare the peer's region with `region::FIRST_REGION`.
fn only_the_first_region_has_a_tail(run: &mut Tester<'_>) -> Outcome {
    let header = Header { region: 2, ..Header::default() };
    same(
        "a peer serves a tail that its region does not have",
        format!("this is the leader of region {REGION}; the header names region 2"),
        &vec!["RegionNotFound"],
        &verdicts(&Subjects::new(run)?.peer(ToPeer::Check(header))?.answers),
    )
}

// graded: 2B after 2B.propose, since 0.1.4, chapter-2b.md#proposals
/// A proposed deletion of a range ends at the end of the region.
///
/// Otherwise it would delete keys of the next region on the same store.
///
/// Hint: `cmd::fit` changes the request. Which version of the request do you encode?
fn a_proposed_range_ends_with_its_region(run: &mut Tester<'_>) -> Outcome {
    let data = Subjects::new(run)?.peer(ToPeer::DeleteRange("c".into(), "z".into()))?.data;
    let request = RaftCmdRequest::decode(&data[..]).unwrap_or_default();
    let range = request.requests.into_iter().find_map(|request| request.delete_range);
    let key = |key: &[u8]| key.get(1..).unwrap_or_default().escape_ascii().to_string();
    let seen = range.map_or("nothing".into(), |range| {
        format!("[{}, {})", key(&range.start_key), key(&range.end_key))
    });
    must(
        seen == "[c, m)",
        "the proposed entry is not the request that `cmd::fit` has cut to the region",
        "the region is [b, m), and a client deletes [c, z): the entry must delete [c, m)",
        format!("it deletes {seen}"),
    )
}

// graded: 2B after 2B.ready, since 0.1.4, chapter-2b.md#one-ready
/// The Ready of a snapshot is not part of the round's write of the log.
///
/// Its entries and hard state may be written only after the snapshot's data is durable.
///
/// Hint: what does `restore` already do with the entries and the hard state?
fn a_snapshots_ready_is_written_after_the_installation(run: &mut Tester<'_>) -> Outcome {
    let report = Subjects::new(run)?.peer(snapshot_ready())?;
    let fact = "a Ready has a snapshot at index 20, and entries 21 and 22";
    must(
        report.log_ops == 0,
        "the Ready of a snapshot is appended to the log before the snapshot is installed",
        fact,
        format!("`round.log` has {} operations", report.log_ops),
    )?;
    must(
        report.ready.is_none(),
        "the Ready of a snapshot would count as durable before the snapshot is installed",
        fact,
        "`round.ready` has its number",
    )?;
    let broke = "`restore` did not get the entries of the snapshot's Ready";
    same(broke, fact, &entries(21..=22, TERM), &report.after_snapshot)
}

// graded: 2B after 2B.ready, since 0.1.4, chapter-2b.md#one-ready
/// The node gets every Ready back, even one with a snapshot.
///
/// Hint: does every path through `take_apart` reach `advance_append_async`?
fn a_snapshots_ready_is_advanced(run: &mut Tester<'_>) -> Outcome {
    must(
        Subjects::new(run)?.peer(snapshot_ready())?.advanced,
        "the Ready of a snapshot was not passed to `advance_append_async`",
        "a Ready has a snapshot at index 20",
        "the node still waits for this Ready, and would hand out the snapshot again",
    )
}

// graded: 2B after 2B.persisted, since 0.1.4, chapter-2b.md#one-ready
/// The messages of a snapshot's Ready are sent when that Ready is durable.
///
/// Hint: this Ready waits in `unpersisted` like any other that needs a sync.
fn a_snapshot_is_acknowledged_when_it_is_durable(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    let early = subjects.peer(snapshot_ready())?.sent + subjects.peer(ToPeer::Installed(20))?.sent;
    same(
        "a snapshot is not acknowledged at the moment when it becomes durable",
        "a Ready has a snapshot and one persisted message; sent (before, after) it is durable",
        &(0, 1),
        &(early, subjects.peer(ToPeer::Persisted)?.sent),
    )
}

// graded: 2B after 2B.persisted, since 0.1.4, chapter-2b.md#one-ready
/// An apply task names the peer's region.
///
/// A store with many regions finds the region's data by this id.
///
/// Hint: `self.me` identifies the peer, not the region.
fn an_apply_task_names_its_region(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    let ready = |entries, committed| ToPeer::Ready { snapshot: None, entries, committed };
    subjects.peer(ready(entries(6..=6, TERM), Vec::new()))?;
    subjects.peer(ToPeer::Persisted)?;
    same(
        "`take_apart` gives an apply task the wrong region",
        format!("peer {PEER} of region {REGION} has a committed entry; the regions of its tasks"),
        &vec![REGION],
        &subjects.peer(ready(entries(7..=7, TERM), entries(6..=6, TERM)))?.tasks,
    )
}

// graded: 2B after 2B.apply, since 0.1.4, chapter-2b.md#apply
/// An admin command sees the entry before it as the last applied one.
///
/// Replicas divide the same log into different tasks. If the applied index moved only once per
/// task, a command could get different results on different replicas.
///
/// Hint: when do you update `applied_index`: before each entry, after it, or after the task?
fn an_admin_command_sees_the_entries_before_it_as_applied(run: &mut Tester<'_>) -> Outcome {
    let seen = Subjects::new(run)?.peer(ToPeer::Apply(with_admin_commands()))?.outcomes;
    let fact = "entries 7 and 9 of the task 6..=9 are admin commands";
    same("the result of a task lacks outcomes of its admin commands", fact, &2, &seen.len())?;
    same(
        "an admin command sees the wrong applied index",
        format!("{fact}; the applied indexes that they see"),
        &vec![6, 8],
        &seen,
    )
}

// graded: 2B after 2B.apply, since 0.1.16, chapter-2b.md#apply
/// An entry whose type is not `EntryNormal` is a change of members, even if it has no data.
///
/// Project 3 proposes such entries. Their data is not a request.
///
/// Hint: look at the type first. `AdminExec::conf_change` returns a response and an outcome.
fn a_change_of_members_goes_to_the_admin_commands(run: &mut Tester<'_>) -> Outcome {
    let change = ConfChange { node_id: PEER + 2, ..Default::default() }.encode_to_vec();
    for (of, data) in [(EntryType::EntryConfChange, change), (EntryType::EntryConfChangeV2, vec![])]
    {
        let fact = format!("entry 6 is an {of:?} with {} bytes; (results, outcomes)", data.len());
        let entry = Entry { index: 6, term: TERM, data };
        let report = Subjects::new(run)?.peer(ToPeer::ApplyOfType(of.into(), entry))?;
        same(
            "the response and the outcome of `conf_change` are not those of the entry",
            fact,
            &(vec![format!("term={TERM} admin")], 1),
            &(report.results.iter().map(describe).collect(), report.outcomes.len()),
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.apply, since 0.1.16, chapter-2b.md#apply
/// A response has its entry's term, and the admin command's response or the type of each write.
///
/// Hint: see the arguments of `respond`.
fn a_response_describes_its_entry(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    for (entry, what, wanted) in [
        (mark(6, 7), "no data", "term=7"),
        (ours(put(7, 7, &[("c", "1"), ("d", "2")])), "two puts", "term=7 Put Put"),
        (ours(delete(8, 8, "c")), "a deletion", "term=8 Delete"),
        (ours(cut(9, 8, (6, 7))), "an admin command", "term=8 admin"),
    ] {
        let fact = format!("entry {entry:?} has {what}; its response");
        let results = subjects.peer(ToPeer::Apply(vec![entry]))?.results;
        let seen: Vec<String> = results.iter().map(describe).collect();
        same("an entry has the wrong response", fact, &wanted, &seen.join(", ").as_str())?;
    }
    Ok(())
}

// graded: 2B after 2B.apply, since 0.1.4, chapter-2b.md#apply
/// The result of a task counts the bytes that all of its entries have written.
///
/// The store uses this number to decide when to sync the data (R5), and later when to split.
///
/// Hint: `apply_entry` adds to the counter that you pass.
fn a_task_counts_all_written_bytes(run: &mut Tester<'_>) -> Outcome {
    let task = vec![ours(put(6, TERM, &[("c", "123")])), ours(put(7, TERM, &[("d", "123456")]))];
    same(
        "`written` is not the sum over all entries of the task",
        "two entries write 5 and 8 bytes of keys and values",
        &13,
        &Subjects::new(run)?.peer(ToPeer::Apply(task))?.written,
    )
}

// graded: 2B after 2B.applied, since 0.1.4, chapter-2b.md#writers-first-readers-later
/// The node learns the last applied index.
///
/// In project 3, a leader refuses a membership change until the previous one is applied.
///
/// Hint: the peer and its node each keep an applied index.
fn the_node_learns_the_applied_index(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.peer(ToPeer::Apply(vec![mark(6, TERM), mark(7, TERM)]))?;
    same(
        "`on_applied` does not tell the node the applied index",
        "entries 6 and 7 are applied; the argument of `advance_apply_to`",
        &Some(7),
        &subjects.peer(ToPeer::Applied)?.node_applied,
    )
}

// graded: 2B after 2B.applied, since 0.1.4, chapter-2b.md#writers-first-readers-later
/// The store gets the outcomes of all applied admin commands, in their order.
///
/// Otherwise no log is ever truncated, and no region split.
///
/// Hint: what does `on_applied` return?
fn the_store_gets_the_outcomes_of_admin_commands(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    let outcomes = subjects.peer(ToPeer::Apply(with_admin_commands()))?.outcomes;
    same(
        "`on_applied` does not return the outcomes of admin commands",
        "the task had two admin commands; their outcomes",
        &outcomes,
        &subjects.peer(ToPeer::Applied)?.outcomes,
    )
}

// graded: 2B after 2B.applied, since 0.1.4, chapter-2b.md#the-fate-of-a-proposal
/// The proposer of a refused entry gets that entry's refusal.
///
/// A committed entry can still be refused, for example because its region has split.
///
/// Hint: pass the entry's result on unchanged.
fn a_proposer_gets_the_refusal_of_its_entry(run: &mut Tester<'_>) -> Outcome {
    let mut subjects = Subjects::new(run)?;
    subjects.peer(ToPeer::DeleteRange("c".into(), "d".into()))?;
    subjects.peer(ToPeer::Apply(vec![ours(put_in(6, TERM, &[("no such family", "c", "1")]))]))?;
    same(
        "a proposer did not get the result of its entry",
        format!("a write waits for 6@{TERM}, and applying that entry has refused it; the answers"),
        &vec!["Invalid"],
        &verdicts(&subjects.peer(ToPeer::Applied)?.answers),
    )
}
