//! The words of the contracts, as questions about the calls of a case.

use proto::eraftpb::{ConfState, Entry, EntryType, MessageType};
use raft_harness::cases::{Call, Check, Event, History, State, awaited_snapshot};
use raft_harness::members::Change;

/// Returns the index of a leader's last entry that counts as a change. Its own first entry does.
fn last_change(state: &State) -> u64 {
    let entries = &state.log.entries;
    let first = entries.iter().find(|entry| entry.term == state.status.term);
    let change = entries.iter().rfind(|entry| entry.entry_type() != EntryType::EntryNormal);
    first.into_iter().chain(change).map(|entry| entry.index).max().unwrap_or(0)
}

/// Returns true if a leader's log may have a change that is not applied.
pub(crate) fn is_pending(state: &State) -> bool {
    last_change(state) > state.status.applied
}

/// Returns the entries that a call has added to the end of the log.
pub(crate) fn appended(call: &Call) -> &[Entry] {
    call.after.log.entries.get(call.before.log.entries.len()..).unwrap_or_default()
}

/// Returns true if a call has appended this change, and nothing else.
pub(crate) fn has_appended(call: &Call, change: &Change) -> bool {
    matches!(appended(call), [entry] if holds(entry, change))
}

pub(crate) fn holds(entry: &Entry, change: &Change) -> bool {
    entry.entry_type() != EntryType::EntryNormal && Change::of(entry).is_ok_and(|it| it == *change)
}

/// Returns the last call and its change, if a client has proposed one to a leader.
pub(crate) fn proposed(history: &History) -> Option<(&Call, &Change)> {
    let call = history.last();
    let Event::Change(change) = &call.event else { return None };
    call.before.leads().then_some((call, change))
}

/// Returns the members after a change, if the leader in this state may change them so now.
pub(crate) fn allowed(state: &State, change: &Change) -> Option<ConfState> {
    change.made_of(&state.log.conf).filter(|_| !is_pending(state))
}

/// Returns true if `id` could take over just before the last of these calls.
pub(crate) fn can_lead(calls: &[Call], id: u64) -> bool {
    let Some((call, earlier)) = calls.split_last() else { return false };
    let has_changes = |(matched, _)| matched >= last_change(&call.before);
    call.before.log.conf.voters.contains(&id)
        && call.before.progress(id).is_some_and(has_changes)
        && awaited_snapshot(earlier, id).is_none()
}

/// Returns the voters of which one must take over before this change, or `None` if none has to.
pub(crate) fn successors(state: &State, change: &Change) -> Option<Vec<u64>> {
    let (now, then) = (&state.log.conf.voters, allowed(state, change)?.voters);
    let is_needed = match change {
        Change::One(_) => now.len() == 2 && now.contains(&1) && !then.contains(&1),
        Change::Many(_) => !then.contains(&1),
    };
    is_needed.then(|| now.iter().copied().filter(|id| then.contains(id)).collect())
}

/// Returns the node that a call asks the leader to hand over to.
pub(crate) fn requested(call: &Call) -> Option<u64> {
    if let Event::Transfer(to) = call.event {
        return Some(to);
    }
    let request = call.arrived(MessageType::MsgTransferLeader)?;
    (request.term == call.before.status.term && request.to <= 1).then_some(request.from)
}

/// A transfer that is under way.
pub(crate) struct Transfer {
    /// The transferee, or all nodes from which the leader may have chosen it.
    pub(crate) to: Vec<u64>,
    ticks: u64,
    /// True if the transferee was told to campaign.
    pub(crate) has_let_go: bool,
}

/// Returns the transfer that is under way after the first `count` calls.
pub(crate) fn transfer_after(history: &History, count: usize) -> Option<Transfer> {
    let mut transfer: Option<Transfer> = None;
    for (at, call) in history.calls[..count].iter().enumerate() {
        let mut to = match (&call.event, requested(call)) {
            (Event::Change(change), _) if transfer.is_none() => {
                successors(&call.before, change).unwrap_or_default()
            }
            (_, request) => Vec::from_iter(request),
        };
        let is_cancelled = to == [1];
        to.retain(|&id| can_lead(&history.calls[..=at], id));
        if !to.is_empty() && transfer.as_ref().is_none_or(|current| current.to != to) {
            transfer = Some(Transfer { to, ticks: 0, has_let_go: false });
        }
        if let Some(current) = &mut transfer {
            current.ticks += u64::from(matches!(call.event, Event::Tick));
            current.has_let_go |= !call.receivers(MessageType::MsgTimeoutNow).is_empty();
            current.to.retain(|id| call.after.log.conf.voters.contains(id));
        }
        transfer = transfer.filter(|current| {
            let has_time = current.ticks < history.config.election_tick;
            call.after.leads() && has_time && !current.to.is_empty() && !is_cancelled
        });
    }
    transfer
}

/// Returns true if a transfer was under way when the last call began.
pub(crate) fn is_handing_over(history: &History) -> bool {
    transfer_after(history, history.calls.len() - 1).is_some()
}

/// Returns whether a leader has appended the change of the last call exactly if it was allowed to.
pub(crate) fn appends_if_allowed(history: &History) -> Option<bool> {
    let (call, change) = proposed(history)?;
    let is_allowed = allowed(&call.before, change).is_some()
        && successors(&call.before, change).is_none()
        && !is_handing_over(history);
    let is_refused = call.refusal.is_some() && appended(call).is_empty();
    // The core drops a proposal only if others wait for their commit.
    let waits = |entry: &Entry| entry.index > call.before.handed_out && !entry.data.is_empty();
    let may_drop =
        history.config.max_uncommitted_size < u64::MAX && call.before.log.entries.iter().any(waits);
    let is_accepted = call.refusal.is_none() && has_appended(call, change);
    Some(if is_allowed { is_accepted || (may_drop && is_refused) } else { is_refused })
}

/// Returns whether a change that comes too early is not called impossible. Only the text of an error
/// reaches a test.
pub(crate) fn is_told_to_wait(history: &History) -> Option<bool> {
    let (call, _) = proposed(history)?;
    let is_final = |why: &String| why.contains("bad change") || why.contains("two halves");
    is_pending(&call.before).then(|| !call.refusal.as_ref().is_some_and(is_final))
}

/// Returns whether a follower has sent the change of the last call to its leader, and only there.
pub(crate) fn is_forwarded(history: &History) -> Option<bool> {
    let call = history.last();
    let Event::Change(change) = &call.event else { return None };
    let leader = Some(call.before.status.leader).filter(|&id| id > 1)?;
    let sent = call.sent_to(leader, MessageType::MsgPropose);
    let is_sent = matches!(sent[..], [it] if matches!(&it.entries[..], [it] if holds(it, change)));
    Some(is_sent && call.refusal.is_none() && appended(call).is_empty())
}

/// Returns whether a leader has appended the forwarded entries of the last call, with only the first
/// valid change among them. `read` returns the change in an entry, if the node supports it.
pub(crate) fn is_sifted(history: &History, read: fn(&Entry) -> Option<Change>) -> Option<bool> {
    let call = Some(history.last()).filter(|call| call.before.leads())?;
    let forwarded = &call.arrived(MessageType::MsgPropose)?.entries;
    if is_handing_over(history) {
        return Some(appended(call).is_empty());
    }
    let is_change = |entry: &Entry| entry.entry_type() != EntryType::EntryNormal;
    let is_valid = |change: Change| {
        allowed(&call.before, &change).is_some() && successors(&call.before, &change).is_none()
    };
    let kept = forwarded.iter().position(|it| is_change(it) && read(it).is_some_and(is_valid));
    let wanted = forwarded.iter().enumerate().map(|(at, entry)| {
        if is_change(entry) && kept != Some(at) { Entry::default() } else { entry.clone() }
    });
    Some(appended(call).iter().map(|it| Entry { index: 0, term: 0, ..it.clone() }).eq(wanted))
}

/// Returns whether a leader accepts the write of the last call exactly if it is not handing over.
pub(crate) fn accepts_unless_handing_over(history: &History) -> Option<bool> {
    let call = Some(history.last()).filter(|call| call.before.leads())?;
    let is_accepted = call.refusal.is_none() && appended(call).len() == 1;
    matches!(call.event, Event::Proposal(_)).then(|| is_accepted != is_handing_over(history))
}

/// Returns whether only a transferee with the whole log was told to campaign in the last call.
pub(crate) fn lets_only_the_transferee_go(history: &History) -> Option<bool> {
    let call = history.last();
    let told = call.receivers(MessageType::MsgTimeoutNow);
    told.first()?;
    let to = transfer_after(history, history.calls.len()).map(|it| it.to).unwrap_or_default();
    Some(told.iter().all(|id| to.contains(id) && has_whole_log(&call.after, *id)))
}

/// Returns whether a transferee that has the whole log has been told to campaign.
pub(crate) fn lets_the_transferee_go(history: &History) -> Option<bool> {
    let transfer = transfer_after(history, history.calls.len())?;
    let is_due = transfer.to.iter().all(|&id| has_whole_log(&history.last().after, id));
    is_due.then_some(transfer.has_let_go)
}

/// Returns the checks that a transfer is under way exactly when it should be, for a sentence that says
/// when one begins or ends.
pub(crate) fn transfer_checks(hole: &'static str, sentence: &'static str) -> [Check; 3] {
    [accepts_unless_handing_over, lets_only_the_transferee_go, lets_the_transferee_go]
        .map(|holds| Check::new(hole, sentence, holds))
}

pub(crate) fn has_whole_log(state: &State, id: u64) -> bool {
    state.progress(id).is_some_and(|(matched, _)| matched == state.status.last_index)
}

/// Returns whether the node acts with the members that it has applied. A leader shows them in its
/// progress, and any other node in its campaign.
pub(crate) fn uses_its_members(history: &History) -> Option<bool> {
    let call = history.last();
    let conf = &call.after.log.conf;
    let mut voters = [&conf.voters[..], &conf.voters_outgoing].concat();
    voters.sort_unstable();
    voters.dedup();
    match call.event {
        Event::Applied(_) if call.after.leads() => {
            let mut members = [&voters[..], &conf.learners].concat();
            members.sort_unstable();
            let mut tracked: Vec<u64> = call.after.status.progress.iter().map(|it| it.0).collect();
            tracked.sort_unstable();
            Some(tracked == members)
        }
        Event::Campaign if call.before.status.applied == call.before.status.committed => {
            let others = voters.iter().copied().filter(|&id| id != 1 && voters.contains(&1));
            (!call.before.leads()).then(|| others.eq(call.receivers(MessageType::MsgRequestVote)))
        }
        _ => None,
    }
}
