//! A follower handles the appends of its leader (section 5.3; figure 2, AppendEntries RPC, rules 2
//! to 5).

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::messages::{self, append, heartbeat};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

// An index and its term.
type Place = (u64, u64);

/// Returns a follower in this term, with this log and commit index, after all its Readys were
/// handled.
fn follower<'l>(lab: &'l Lab<'l>, log: &[u64], term: u64, commit: u64) -> Outcome<Node<'l>> {
    let mut node = lab.node(Setup::new(1, 3).log(log).term(term).commit(commit))?;
    node.settle()?;
    Ok(node)
}

fn answer(node: &mut Node, m: Message, why: &str) -> Outcome<Message> {
    let sent = node.tell(m)?;
    expect::one(&sent, MessageType::MsgAppendResponse, why).cloned()
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2ab.md#the-log
/// A follower accepts an append only if its log has the entry before the new ones, with the same
/// index and term (figure 2, rule 2).
///
/// This is the induction step that makes logs match.
///
/// Hint: compare your term at the base's index with the base's term. An index beyond the log has no
/// term. The base is in `m.index` and `m.log_term`.
fn an_append_that_does_not_fit_is_refused(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let log = [1, 2];
    let rows = [
        ((0, 0), true),
        ((1, 1), true),
        ((2, 2), true),
        ((2, 1), false),
        ((2, 3), false),
        ((3, 3), false),
        ((3, 2), false),
        ((9, 2), false),
    ];
    for (base, fits) in rows {
        let mut node = follower(&lab, &log, 3, 0)?;
        let m = append(2, 1, 3, base, Vec::new());
        let why =
            format!("its log is {}, and it got {}", notation::log(&log), notation::message(&m));
        let answer = answer(&mut node, m, &why)?;
        expect::that(
            answer.reject != fits && answer.term == 3 && answer.to == 2,
            format!("the append should have been {}", if fits { "accepted" } else { "refused" }),
            &why,
            notation::message(&answer),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2ab.md#hints
/// A refusal names the last entry that can be in both logs (end of section 5.3).
///
/// That is the last entry at or before the refused index whose term is not larger than the leader's
/// term there. Terms never fall along a log. With this hint, the leader skips many entries at once.
///
/// Hint: go back from the base, or from the end of a shorter log, while your term is larger than
/// the base's. Use `find_conflict_by_term`. Its index goes into `reject_hint`, its term into
/// `log_term`.
fn a_refusal_names_where_both_logs_may_agree(run: &mut World) -> Outcome {
    let rows =
        [((9, 3), (5, 2)), ((6, 3), (5, 2)), ((9, 5), (7, 4)), ((4, 1), (2, 1)), ((8, 2), (5, 2))];
    refuses_with_hints(run, 0, &rows)
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2ab.md#hints, since 0.1.17
/// If no later entry can be in both logs, a refusal names the last committed entry and its term.
///
/// Hint: the search may end at your commit index, whose entry has a term like any other. In
/// `find_conflict_by_term`, that index is `floor`.
fn a_refusal_may_name_the_last_committed_entry(run: &mut World) -> Outcome {
    refuses_with_hints(run, 5, &[((7, 3), (5, 2)), ((6, 2), (5, 2))])
}

/// Checks the hint with which a follower with this commit index refuses each base.
fn refuses_with_hints(run: &mut World, commit: u64, rows: &[(Place, Place)]) -> Outcome {
    let lab = Lab::new(run);
    let log = [1, 1, 2, 2, 2, 4, 4];
    for &(base, hint) in rows {
        let mut node = follower(&lab, &log, 6, commit)?;
        let m = append(2, 1, 6, base, Vec::new());
        let (has, got) = (notation::log(&log), notation::message(&m));
        let why = format!("its log is {has} with commit index {commit}, and it got {got}");
        let answer = answer(&mut node, m, &why)?;
        expect::that(
            answer.reject && (answer.reject_hint, answer.log_term) == hint,
            format!("the refusal should name {}", notation::at(hint.0, hint.1)),
            &why,
            notation::message(&answer),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#the-log
/// An accepted append replaces the follower's log from the first conflicting entry on, and keeps
/// everything else (figure 2, rules 3 and 4).
///
/// An entry conflicts if it has the same index as a new one, but another term. Entries that agree
/// stay, and so do those after them. New entries go to disk.
///
/// Hint: find the first entry of the message that the log does not have. Cut the log there and
/// append the rest, or do nothing if there is none. The removed entries no longer count as durable.
fn an_append_replaces_only_conflicting_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    // Base of the append, terms of its entries, and the log afterwards.
    let rows: [(Place, &[u64], &[u64]); 11] = [
        ((3, 2), &[3], &[1, 1, 2, 3]),
        ((2, 1), &[3, 4], &[1, 1, 3, 4]),
        ((1, 1), &[3], &[1, 3]),
        ((0, 0), &[3], &[3]),
        ((0, 0), &[1], &[1, 1, 2]),
        ((0, 0), &[1, 1], &[1, 1, 2]),
        ((0, 0), &[1, 1, 2], &[1, 1, 2]),
        ((1, 1), &[1, 2, 4, 4], &[1, 1, 2, 4, 4]),
        ((2, 1), &[], &[1, 1, 2]),
        ((1, 1), &[1, 3], &[1, 1, 3]),
        ((0, 0), &[1, 3, 3, 4], &[1, 3, 3, 4]),
    ];
    for (base, terms, expected) in rows {
        let mut node = follower(&lab, &[1, 1, 2], 4, 0)?;
        let m = append(2, 1, 4, base, messages::entries(base.0 + 1, terms));
        let why = format!("its log was [1..2@1 3@2], and it got {}", notation::message(&m));
        let answer = answer(&mut node, m, &why)?;
        expect::that(
            !answer.reject,
            "an append that fits was refused",
            &why,
            notation::message(&answer),
        )?;
        expect::log(&mut node, expected, &why)?;
        node.crash()?;
        expect::log(
            &mut node,
            expected,
            &format!("{why}; it acknowledged the append and then crashed"),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#cut-then-append
/// A late append whose entries are all in the log removes nothing.
///
/// Appends may arrive after longer ones. The leader relies on the entries that this node has
/// acknowledged, so they must stay.
///
/// Hint: truncate at a *conflict*, never at the end of the message.
fn a_late_short_append_removes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = follower(&lab, &[], 1, 0)?;
    let long = append(2, 1, 1, (0, 0), messages::entries(1, &[1, 1, 1, 1]));
    node.tell(long.clone())?;
    for (base, terms) in
        [((0, 0), &[1][..]), ((1, 1), &[1]), ((0, 0), &[]), ((2, 1), &[1, 1]), ((0, 0), &[1, 1, 1])]
    {
        let late = append(2, 1, 1, base, messages::entries(base.0 + 1, terms));
        let why = format!(
            "it got {}, and then an older append of the same term: {}",
            notation::message(&long),
            notation::message(&late)
        );
        let answer = answer(&mut node, late, &why)?;
        expect::that(
            !answer.reject,
            "an append that fits was refused",
            &why,
            notation::message(&answer),
        )?;
        expect::log(&mut node, &[1, 1, 1, 1], &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#the-log
/// An acknowledgement names the last entry of the append, not the last entry of the follower's log.
///
/// The logs are *known* to agree only up to that entry. Later entries on the follower may come from
/// an old leader. If they were counted, the leader would commit entries that no majority has.
///
/// Hint: add the number of entries in the message to the index of its base, including those that
/// you already have. That is `m.index + m.entries.len()`.
fn an_acknowledgement_names_the_last_entry_of_the_append(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (base, terms, expected) in [
        ((1, 1), &[][..], 1),
        ((2, 1), &[], 2),
        ((1, 1), &[1], 2),
        ((1, 1), &[1, 4], 3),
        ((0, 0), &[], 0),
        ((0, 0), &[1], 1),
    ] {
        let mut node = follower(&lab, &[1, 1, 2, 2, 2], 4, 0)?;
        let m = append(2, 1, 4, base, messages::entries(base.0 + 1, terms));
        let why = format!("its log was [1..2@1 3..5@2], and it got {}", notation::message(&m));
        let answer = answer(&mut node, m, &why)?;
        expect::that(
            !answer.reject && answer.index == expected,
            format!("the acknowledgement should name index {expected}"),
            &why,
            notation::message(&answer),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#the-log
/// A follower applies exactly the entries that it knows to be committed, in log order (section
/// 5.3).
///
/// Hint: an entry is applied when it is both committed and durable. Does an append raise the commit
/// index, and a finished write the durable index? See `maybe_append` and `maybe_persist`.
fn a_follower_applies_committed_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (count, commit) in [(1, 1), (2, 2), (2, 1), (4, 3), (3, 0)] {
        let mut node = follower(&lab, &[], 1, 0)?;
        let entries = messages::entries(1, &vec![1; count]);
        let m = append(2, 1, 1, (0, 0), entries.clone());
        let m = Message { commit, ..m };
        let why = format!("it got {}", notation::message(&m));
        node.tell(m)?;
        expect::commit(&mut node, commit, &why)?;
        let upto = usize::try_from(commit).unwrap_or(0);
        expect::that(
            node.executed == entries[..upto],
            "a follower did not apply exactly the committed entries",
            &why,
            format!("it applied {}", notation::entries(&node.executed)),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#the-log
/// Every accepted append, even an empty one, commits up to the leader's commit index or the end of
/// the append, whichever is smaller (figure 2, rule 5).
///
/// Later entries in the follower's log may be another leader's.
///
/// Hint: an append checks your log only up to its own last entry, or its base if it is empty. Take
/// the smaller of `m.commit` and `m.index + m.entries.len()`.
fn a_follower_commits_no_further_than_the_append_reaches(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    // Base of the append, terms of its entries, the leader's commit index, and the follower's
    // afterwards.
    let rows: [(Place, &[u64], u64, u64); 7] = [
        ((1, 1), &[], 3, 1),
        ((1, 1), &[2], 3, 2),
        ((2, 2), &[], 3, 2),
        ((2, 2), &[], 4, 2),
        ((2, 2), &[2, 2], 3, 3),
        ((2, 2), &[2], 4, 3),
        ((0, 0), &[], 2, 0),
    ];
    for (base, terms, commit, expected) in rows {
        let mut node = follower(&lab, &[1, 2], 2, 0)?;
        let m = append(2, 1, 2, base, messages::entries(base.0 + 1, terms));
        let m = Message { commit, ..m };
        let why = format!("its log was [1@1 2@2], and it got {}", notation::message(&m));
        node.tell(m)?;
        expect::commit(&mut node, expected, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#the-log, since 0.1.13
/// An entry that replaces a durable one is not durable until its own write has finished.
///
/// Until then, the disk holds the old entry at that index. So the new one must not be applied yet,
/// even if it is committed.
///
/// Hint: when you cut the log, move your durable index back to the entry before the cut. That
/// index is `persisted`.
fn a_conflict_lowers_the_durable_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for base in [(0, 0), (2, 1)] {
        let mut node = follower(&lab, &[1, 1, 1], 2, base.0)?;
        let index = base.0 + 1;
        let m = Message { commit: index, ..append(2, 1, 2, base, messages::entries(index, &[2])) };
        let got = notation::message(&m);
        // `Discipline` fails if the entry is handed out before its write has finished.
        node.tell(m)?;
        let why = format!("its log was [1..3@1], it got {got}, and all writes have finished");
        expect::handed_out(&node, index, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_append, chapter-2ab.md#the-log, since 0.1.17
/// Durable entries that an append repeats stay durable.
///
/// They are not written again, so no finished write would ever raise the durable index for them.
///
/// Hint: lower your durable index only when you cut the log. That index is `persisted`.
fn an_append_without_a_conflict_keeps_the_durable_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = follower(&lab, &[1, 1, 1], 2, 0)?;
    let m = Message { commit: 2, ..append(2, 1, 2, (0, 0), messages::entries(1, &[1, 1])) };
    let why = format!("its disk holds [1..3@1], and it got {}", notation::message(&m));
    node.tell(m)?;
    expect::handed_out(&node, 2, &why)
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#the-log
/// The commit index of a node never falls.
///
/// A late message, or a new leader that does not know the commit index yet, may name a smaller one.
/// The node ignores it.
///
/// Hint: in the handlers of appends and heartbeats, keep the larger of the two indexes.
fn the_commit_index_never_falls(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = follower(&lab, &[1, 1, 1, 1], 1, 3)?;
    let rows = [
        Message { commit: 1, ..append(2, 1, 1, (4, 1), Vec::new()) },
        Message { commit: 1, ..append(2, 1, 1, (3, 1), messages::entries(4, &[1])) },
        Message { commit: 0, ..append(2, 1, 1, (0, 0), messages::entries(1, &[1])) },
        heartbeat(2, 1, 1, 2),
        heartbeat(2, 1, 1, 0),
        Message { commit: 2, ..append(3, 1, 2, (4, 1), messages::entries(5, &[2])) },
        heartbeat(3, 1, 2, 1),
    ];
    for m in rows {
        let why = format!("its commit index was 3, and it got {}", notation::message(&m));
        node.tell(m)?;
        expect::commit(&mut node, 3, &why)?;
    }
    node.tell(heartbeat(3, 1, 2, 4))?;
    expect::commit(&mut node, 4, "it has 4@1, and the leader's heartbeat has commit index 4")
}

// graded: 2AB after 2AB.handle_append, chapter-2ab.md#the-log, since 0.1.13
/// An append that ends before a follower's commit index does not lower that index.
///
/// A leader that has gone back too far sends old entries with its newest commit index. Figure 2
/// takes the smaller of that index and the end of the append, but a commit index never falls.
///
/// Hint: the end of an append limits how far the commit index rises. What if it is already higher?
fn a_short_append_does_not_lower_the_commit_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (base, terms) in [((0, 0), &[1][..]), ((2, 1), &[])] {
        let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1, 1]).applied(3))?;
        let m =
            Message { commit: 5, ..append(2, 1, 2, base, messages::entries(base.0 + 1, terms)) };
        let why = format!("its commit index was 3, and it got {}", notation::message(&m));
        node.tell(m)?;
        expect::commit(&mut node, 3, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2ab.md#the-log
/// A refused append changes neither the log nor the commit index.
///
/// The follower does not know yet where the logs differ.
///
/// Hint: compare first, before you change anything.
fn a_refused_append_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for base in [(2, 3), (3, 3), (4, 1), (8, 3)] {
        let mut node = follower(&lab, &[1, 2, 2], 3, 1)?;
        let m = append(2, 1, 3, base, messages::entries(base.0 + 1, &[3, 3]));
        let m = Message { commit: 9, ..m };
        let why = format!("its log was [1@1 2..3@2], and it refused {}", notation::message(&m));
        let answer = answer(&mut node, m, &why)?;
        expect::that(
            answer.reject,
            "an append that does not fit was accepted",
            &why,
            notation::message(&answer),
        )?;
        expect::log(&mut node, &[1, 2, 2], &why)?;
        expect::commit(&mut node, 1, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2aa.md#timeouts, since 0.1.13
/// Every append from the leader restarts a follower's election timer, even a late or refused one
/// (figure 2).
///
/// Each of them shows that the leader is alive.
///
/// Hint: restart the timer before you look at the log. See `follow` (stage 2AA).
fn an_append_restarts_the_election_timer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for base in [(2, 1), (0, 0), (5, 1)] {
        let mut node = follower(&lab, &[1, 1], 1, 1)?;
        let m = append(2, 1, 1, base, messages::entries(base.0 + 1, &[1]));
        let why = format!("more than once per election timeout, it got {}", notation::message(&m));
        for _ in 0..4 {
            node.tell(m.clone())?;
            node.ticks(node.config().election_tick - 1)?;
            expect::role(&mut node, Role::Follower, 1, &why)?;
        }
    }
    Ok(())
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2aa.md#following-a-leader, since 0.1.13
/// A candidate that gets an append of its own term follows its sender, even if it refuses the
/// append (section 5.2).
///
/// Hint: only the winner of the election sends appends. Change your role before you look at the
/// log.
fn a_candidate_yields_to_an_append_of_its_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for base in [(1, 1), (5, 1)] {
        let mut node = follower(&lab, &[1], 1, 0)?;
        node.campaign()?;
        let m = append(2, 1, 2, base, messages::entries(base.0 + 1, &[2]));
        let why = format!("it was a candidate in term 2, and got {}", notation::message(&m));
        answer(&mut node, m, &why)?;
        expect::status(&mut node, "a follower of n2 in term 2", &why, |s| {
            (s.role, s.term, s.leader) == (Role::Follower, 2, 2)
        })?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#the-log
/// A node that steps down for a higher term keeps its log until an append replaces entries.
///
/// This is also true of a leader whose last entries are on no other node.
///
/// Hint: only a conflict with an accepted append removes entries. `become_follower` does not touch
/// the log.
fn every_node_steps_down_for_a_leader_but_keeps_its_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for role in ["follower", "candidate", "leader"] {
        let setup = Setup::new(1, 3).log(&[1, 1]);
        let mut peers = crate::harness::world::ScriptedPeers::like(&setup, &[2, 3]);
        let mut node = lab.node(setup)?;
        let mut log = vec![1, 1];
        match role {
            "candidate" => drop(node.campaign()?),
            "leader" => {
                peers.elect(&mut node)?;
                node.offer(b"for nobody else")?;
                log.extend([2, 2]);
            }
            _ => {}
        }
        for m in [append(3, 1, 7, (9, 7), Vec::new()), messages::request_vote(2, 1, 8, (9, 7))] {
            let why = format!("it was a {role}, and got {}", notation::message(&m));
            let (term, leader) = (m.term, if m.term == 7 { 3 } else { 0 });
            node.tell(m)?;
            expect::role(&mut node, Role::Follower, term, &why)?;
            let follows = format!("following {}", notation::node(leader));
            expect::status(&mut node, &follows, &why, |s| s.leader == leader)?;
            expect::log(&mut node, &log, &why)?;
        }
    }
    Ok(())
}
