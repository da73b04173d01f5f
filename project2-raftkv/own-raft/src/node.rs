//! One node of a Raft group. [`Raft`] has the contract.

// BEGIN SOLUTION 2AA.terms
// This is a whole Raft: elections, replication, reads and snapshots. Read it from the top, with
// figure 2 of the paper beside it. Section numbers refer to the paper's extended version.
//
// Each input changes the node and leaves effects in `self.effects`. Nothing here waits. The driver
// holds messages back until the saves before them are on disk, so a node answers at once.
//
// Three rules make it safe:
//
// - A node votes once in a term, so a term has at most one leader (section 5.2).
// - A follower appends only after an entry that the leader has too, so logs that share an entry
//   are equal up to it (section 5.3).
// - A node votes only for a log that is at least as up to date as its own, so every leader has all
//   committed entries (section 5.4).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::{Entry, Position, Progress, Role};
// END SOLUTION

use bytes::Bytes;

use crate::{Body, Config, Effect, Raft, Saved, Status};

/// The state of a node.
#[derive(Debug)]
pub struct Node {
    // BEGIN SOLUTION 2AA.terms
    config: Config,
    term: u64,
    vote: Option<u64>,
    log: Log,
    /// The log is on disk up to here.
    durable: u64,
    commit: u64,
    /// The last entry that was handed to the state machine. At most `commit`.
    applied: u64,
    state: State,
    /// The ticks until a leader sends heartbeats, or any other node campaigns.
    timer: u64,
    effects: Vec<Effect>,
    // END SOLUTION
}

impl Raft for Node {
    fn start(config: Config, saved: Saved) -> Self {
        // BEGIN SOLUTION 2AA.terms
        let log = Log { compacted: saved.compacted, entries: saved.entries };
        let mut node = Node {
            config,
            term: saved.term,
            vote: saved.vote,
            durable: log.last().index,
            log,
            commit: saved.commit,
            applied: saved.applied,
            state: State::Follower { leader: None },
            timer: 0,
            effects: Vec::new(),
        };
        node.restart_election_timer();
        node
        // END SOLUTION
    }

    fn tick(&mut self) {
        // BEGIN SOLUTION 2AA.timer
        self.timer -= 1;
        match self.state {
            _ if self.timer > 0 => {}
            State::Leader(_) => self.send_heartbeats(),
            _ => self.campaign(),
        }
        // END SOLUTION
    }

    fn campaign(&mut self) {
        // BEGIN SOLUTION 2AA.timer
        if matches!(self.state, State::Leader(_)) {
            return;
        }
        // Section 5.2: a new term, the node's own vote, and a new random timeout.
        self.save_vote(self.term + 1, Some(self.config.id));
        self.state = State::Candidate { votes: BTreeSet::new() };
        self.restart_election_timer();
        for peer in self.peers() {
            self.send(peer, Body::RequestVote { last: self.log.last() });
        }
        self.count_vote(self.config.id);
        // END SOLUTION
    }

    fn step(&mut self, from: u64, term: u64, body: Body) {
        // BEGIN SOLUTION 2AA.terms
        // Section 5.1: the term decides first, whatever the message is.
        if term < self.term {
            return self.answer_old_term(from, body);
        }
        if term > self.term {
            self.save_vote(term, None);
            self.follow(None);
        }
        match body {
            Body::RequestVote { last } => self.on_request_vote(from, last),
            Body::Vote { granted: true } => self.count_vote(from),
            Body::Vote { granted: false } => {}
            Body::Heartbeat { commit, context } => {
                self.follow(Some(from));
                self.commit_to(commit);
                self.send(from, Body::HeartbeatAnswer { context });
            }
            Body::Append { base, entries, commit } => {
                self.follow(Some(from));
                let answer = self.on_append(base, entries, commit);
                self.send(from, answer);
            }
            Body::Snapshot { last } => {
                self.follow(Some(from));
                self.on_snapshot(last);
                self.send(from, Body::Accepted { index: self.commit });
            }
            Body::HeartbeatAnswer { context } => self.on_heartbeat_answer(from, &context),
            Body::Accepted { index } => self.on_accepted(from, index),
            Body::Refused { base, hint } => self.on_refused(from, base, hint),
        }
        // END SOLUTION
    }

    fn propose(&mut self, data: Bytes) -> bool {
        // BEGIN SOLUTION 2AB.leader
        if !matches!(self.state, State::Leader(_)) {
            return false;
        }
        let index = self.log.last().index + 1;
        self.save_entries(vec![Entry { index, term: self.term, data }]);
        for peer in self.peers() {
            // A follower that is behind gets the entry when its answers have caught up.
            if self.follower(peer).is_some_and(|follower| follower.next == index) {
                self.replicate(peer);
            }
        }
        true
        // END SOLUTION
    }

    fn read(&mut self, context: Bytes) -> bool {
        // BEGIN SOLUTION 2AB.reads
        let State::Leader(leader) = &mut self.state else { return false };
        // Section 8: until it commits an entry of its own, a leader's commit index may be old.
        if self.log.term(self.commit) != Some(self.term) {
            return false;
        }
        // Another node may lead by now. Only answers to later heartbeats rule that out.
        leader.reads.push_back(Read { context, index: self.commit, round: leader.round + 1 });
        self.send_heartbeats();
        self.release_reads();
        true
        // END SOLUTION
    }

    fn on_durable(&mut self, index: u64) {
        // BEGIN SOLUTION 2AB.follower
        self.durable = index;
        self.commit_by_majority();
        // END SOLUTION
    }

    fn on_compacted(&mut self, index: u64) {
        // BEGIN SOLUTION 2CA.sending
        self.log.compact(index);
        // END SOLUTION
    }

    fn on_snapshot_sent(&mut self, to: u64, arrived: bool) {
        // BEGIN SOLUTION 2CA.sending
        // The next heartbeat answer starts an append after the snapshot, or another snapshot.
        if let Some(follower) = self.follower(to)
            && let Some(index) = follower.snapshot.take()
            && arrived
        {
            follower.next = index + 1;
        }
        // END SOLUTION
    }

    fn take_effects(&mut self) -> Vec<Effect> {
        // BEGIN SOLUTION 2AA.terms
        self.apply();
        std::mem::take(&mut self.effects)
        // END SOLUTION
    }

    fn status(&self) -> Status {
        // BEGIN SOLUTION 2AA.terms
        let (role, leader, progress) = match &self.state {
            State::Follower { leader } => (Role::Follower, *leader, Vec::new()),
            State::Candidate { .. } => (Role::Candidate, None, Vec::new()),
            State::Leader(leader) => (Role::Leader, Some(self.config.id), self.progress(leader)),
        };
        Status { role, term: self.term, vote: self.vote, leader, commit: self.commit, progress }
        // END SOLUTION
    }
}

// BEGIN SOLUTION 2AA.terms
/// A role, with the state that only this role has. A change of role drops that state, so no vote,
/// match index or read can outlive its term.
#[derive(Debug)]
enum State {
    Follower { leader: Option<u64> },
    Candidate { votes: BTreeSet<u64> },
    Leader(Leader),
}

#[derive(Debug)]
struct Leader {
    followers: BTreeMap<u64, Follower>,
    /// The number of the last round of heartbeats.
    round: u64,
    reads: VecDeque<Read>,
}

/// A leader's knowledge of one follower.
#[derive(Debug, Default)]
struct Follower {
    /// The follower's disk has the leader's log up to here.
    matched: u64,
    /// The next entry to send. It moves on at once, without waiting for an answer.
    next: u64,
    /// The last round of heartbeats that the follower has answered.
    round: u64,
    /// The end of the snapshot that is on its way.
    snapshot: Option<u64>,
}

/// A read that waits until a majority has answered this round of heartbeats.
#[derive(Debug)]
struct Read {
    context: Bytes,
    index: u64,
    round: u64,
}

// Terms (section 5.1).
impl Node {
    fn save_vote(&mut self, term: u64, vote: Option<u64>) {
        (self.term, self.vote) = (term, vote);
        self.effects.push(Effect::SaveVote { term, vote });
    }

    fn follow(&mut self, leader: Option<u64>) {
        self.state = State::Follower { leader };
        self.restart_election_timer();
    }

    /// Tells the sender of an old request that its term is over. Old answers are dropped.
    fn answer_old_term(&mut self, to: u64, body: Body) {
        let answer = match body {
            Body::RequestVote { .. } => Body::Vote { granted: false },
            Body::Append { .. } | Body::Heartbeat { .. } | Body::Snapshot { .. } => {
                // The receiver may lead the current term by now. This answer tells it nothing
                // about a log or a read.
                Body::Accepted { index: 0 }
            }
            _ => return,
        };
        self.send(to, answer);
    }

    fn send(&mut self, to: u64, body: Body) {
        self.effects.push(Effect::Send { to, term: self.term, body });
    }

    fn peers(&self) -> Vec<u64> {
        self.config.members.iter().copied().filter(|&id| id != self.config.id).collect()
    }
}
// END SOLUTION

// BEGIN SOLUTION 2AA.votes
// Voting (sections 5.2 and 5.4.1).
impl Node {
    fn on_request_vote(&mut self, candidate: u64, last: Position) {
        let own = self.log.last();
        let up_to_date = (last.term, last.index) >= (own.term, own.index);
        let granted = up_to_date && self.vote.is_none_or(|vote| vote == candidate);
        if granted {
            self.save_vote(self.term, Some(candidate));
            self.restart_election_timer();
        }
        self.send(candidate, Body::Vote { granted });
    }

    /// Random timeouts make it rare that two nodes campaign together and split the vote.
    fn restart_election_timer(&mut self) {
        let Config { election_tick, random, .. } = &mut self.config;
        self.timer = *election_tick + random.below(*election_tick);
    }
}
// END SOLUTION

// BEGIN SOLUTION 2AA.election
// Winning, and staying in office (section 5.2).
impl Node {
    fn count_vote(&mut self, voter: u64) {
        let State::Candidate { votes } = &mut self.state else { return };
        votes.insert(voter);
        if votes.len() <= self.config.members.len() / 2 {
            return;
        }
        let next = self.log.last().index + 1;
        let follower = |id| (id, Follower { next, ..Follower::default() });
        let followers = self.peers().into_iter().map(follower).collect();
        self.state = State::Leader(Leader { followers, round: 0, reads: VecDeque::new() });
        self.timer = self.config.heartbeat_tick;
        // Section 8: an entry of the new term commits all earlier ones. Its appends also announce
        // the leader.
        self.propose(Bytes::new());
    }

    fn send_heartbeats(&mut self) {
        let State::Leader(leader) = &mut self.state else { return };
        self.timer = self.config.heartbeat_tick;
        leader.round += 1;
        let context = Bytes::copy_from_slice(&leader.round.to_be_bytes());
        for (&to, follower) in &leader.followers {
            // Beyond its match index, a follower may still have entries of another leader.
            let commit = self.commit.min(follower.matched);
            let body = Body::Heartbeat { commit, context: context.clone() };
            self.effects.push(Effect::Send { to, term: self.term, body });
        }
    }
}
// END SOLUTION

// BEGIN SOLUTION 2AB.follower
// A follower's half of replication (section 5.3).
impl Node {
    fn on_append(&mut self, base: Position, mut entries: Vec<Entry>, commit: u64) -> Body {
        // Committed entries are in every later leader's log. They may be compacted here.
        if base.index < self.commit {
            return Body::Accepted { index: self.commit };
        }
        if self.log.term(base.index) != Some(base.term) {
            return Body::Refused { base: base.index, hint: self.log.last_within(base) };
        }
        let end = base.index + entries.len() as u64;
        // Keep the entries that agree. A late append must not remove those of a newer one.
        entries.retain(|entry| self.log.term(entry.index) != Some(entry.term));
        self.save_entries(entries);
        // The entries after `end` are unchecked, and may be another leader's.
        self.commit_to(commit.min(end));
        Body::Accepted { index: end }
    }

    fn commit_to(&mut self, index: u64) {
        self.commit = self.commit.max(index);
    }
}
// END SOLUTION

// BEGIN SOLUTION 2AC.restart
/// The entries after the last compacted one.
#[derive(Debug)]
struct Log {
    compacted: Position,
    entries: Vec<Entry>,
}

impl Log {
    /// Returns the entries after `index`, or `None` if it is compacted away or beyond the end.
    fn after(&self, index: u64) -> Option<&[Entry]> {
        self.entries.get(usize::try_from(index.checked_sub(self.compacted.index)?).ok()?..)
    }

    fn term(&self, index: u64) -> Option<u64> {
        if index == self.compacted.index {
            return Some(self.compacted.term);
        }
        Some(self.after(index.checked_sub(1)?)?.first()?.term)
    }

    fn last(&self) -> Position {
        self.last_within(Position { index: u64::MAX, term: u64::MAX })
    }

    /// Returns the last entry whose index and term are at most those of `bound`. Terms never fall
    /// along a log, so no later entry up to that index can be in a log that has `bound`.
    fn last_within(&self, bound: Position) -> Position {
        let within = |entry: &Entry| entry.index <= bound.index && entry.term <= bound.term;
        let last = self.entries[..self.entries.partition_point(within)].last();
        last.map_or(self.compacted, |entry| Position { index: entry.index, term: entry.term })
    }

    fn compact(&mut self, index: u64) {
        let term = self.term(index).expect("only applied entries are compacted");
        self.compacted = Position { index, term };
        self.entries.retain(|entry| entry.index > index);
    }
}
// END SOLUTION

// BEGIN SOLUTION 2AB.leader
// A leader's half of replication (sections 5.3 and 5.4.2).
impl Node {
    fn follower(&mut self, id: u64) -> Option<&mut Follower> {
        let State::Leader(leader) = &mut self.state else { return None };
        leader.followers.get_mut(&id)
    }

    /// Sends a follower the entries from its next index on, or a snapshot if they are compacted.
    fn replicate(&mut self, to: u64) {
        let State::Leader(leader) = &mut self.state else { return };
        let Some(follower) = leader.followers.get_mut(&to) else { return };
        if follower.snapshot.is_some() {
            return;
        }
        let index = follower.next - 1;
        let (Some(term), Some(missing)) = (self.log.term(index), self.log.after(index)) else {
            follower.snapshot = Some(self.log.compacted.index);
            return self.send(to, Body::Snapshot { last: self.log.compacted });
        };
        let mut bytes = 0;
        let fitting = missing.iter().take_while(|entry| {
            bytes += entry.data.len() as u64;
            bytes <= self.config.max_size_per_msg || entry.index == index + 1
        });
        let entries: Vec<Entry> = fitting.cloned().collect();
        follower.next += entries.len() as u64;
        self.send(
            to,
            Body::Append { base: Position { index, term }, entries, commit: self.commit },
        );
    }

    fn on_accepted(&mut self, from: u64, index: u64) {
        let last = self.log.last().index;
        // Answers may come late or twice. Only a higher index is news.
        let Some(follower) = self.follower(from).filter(|f| index > f.matched) else { return };
        follower.matched = index;
        follower.next = follower.next.max(index + 1);
        follower.snapshot.take_if(|end| *end <= index);
        let is_behind = follower.next <= last;
        self.commit_by_majority();
        if is_behind {
            self.replicate(from);
        }
    }

    fn on_refused(&mut self, from: u64, base: u64, hint: Position) {
        // Skip all entries that cannot be in the follower's log, instead of one at a time.
        let retry = self.log.last_within(hint).index.min(hint.index);
        let Some(follower) = self.follower(from).filter(|f| base > f.matched) else { return };
        follower.next = (retry + 1).clamp(follower.matched + 1, base);
        self.replicate(from);
    }

    fn on_heartbeat_answer(&mut self, from: u64, context: &[u8]) {
        let last = self.log.last().index;
        let Some(follower) = self.follower(from) else { return };
        follower.round = follower.round.max(context.try_into().map_or(0, u64::from_be_bytes));
        // An append or its answer may be lost. The next append finds out, even an empty one.
        if follower.matched < last {
            self.replicate(from);
        }
        self.release_reads();
    }

    fn commit_by_majority(&mut self) {
        let Some(index) = self.majority(self.durable, |follower| follower.matched) else { return };
        // Figure 8: an entry of an older term can be replaced although a majority has it.
        if self.log.term(index) == Some(self.term) {
            self.commit_to(index);
        }
    }

    /// On a leader, returns the highest value that a majority of the members has reached.
    fn majority(&self, own: u64, of: impl Fn(&Follower) -> u64) -> Option<u64> {
        let State::Leader(leader) = &self.state else { return None };
        let mut values: Vec<u64> = leader.followers.values().map(of).chain([own]).collect();
        values.sort_unstable();
        Some(values[(values.len() - 1) / 2])
    }

    fn progress(&self, leader: &Leader) -> Vec<Progress> {
        let followers = leader.followers.iter().map(|(&id, f)| (id, f.matched, f.next));
        let all = followers.chain([(self.config.id, self.durable, self.log.last().index + 1)]);
        all.map(|(id, match_index, next_index)| Progress { id, match_index, next_index }).collect()
    }
}
// END SOLUTION

// BEGIN SOLUTION 2AB.reads
// Reads (section 8).
impl Node {
    fn release_reads(&mut self) {
        let Some(confirmed) = self.majority(u64::MAX, |follower| follower.round) else { return };
        let State::Leader(leader) = &mut self.state else { return };
        let count = leader.reads.partition_point(|read| read.round <= confirmed);
        for Read { context, index, .. } in leader.reads.drain(..count) {
            self.effects.push(Effect::Read { context, index });
        }
    }
}
// END SOLUTION

// BEGIN SOLUTION 2AC.disk
// The disk and the state machine.
impl Node {
    /// Replaces the log from the first of these entries on, in memory and on disk.
    fn save_entries(&mut self, entries: Vec<Entry>) {
        let Some(first) = entries.first().map(|entry| entry.index) else { return };
        self.log.entries.truncate(self.log.entries.partition_point(|entry| entry.index < first));
        self.log.entries.extend_from_slice(&entries);
        self.durable = self.durable.min(first - 1);
        self.effects.push(Effect::SaveEntries(entries));
    }

    /// Applies only durable entries. Otherwise, a crash could leave the state machine ahead of the
    /// log.
    fn apply(&mut self) {
        let end = self.commit.min(self.durable);
        let waiting = self.log.after(self.applied).unwrap_or_default();
        for entry in waiting.iter().take_while(|entry| entry.index <= end) {
            self.applied = entry.index;
            self.effects.push(Effect::Apply(entry.clone()));
        }
    }
}
// END SOLUTION

// BEGIN SOLUTION 2CA.install
// Snapshots (section 7, figure 13).
impl Node {
    fn on_snapshot(&mut self, last: Position) {
        // A log with the snapshot's last entry needs no snapshot, and may have acknowledged more.
        if last.index > self.commit && self.log.term(last.index) != Some(last.term) {
            self.log = Log { compacted: last, entries: Vec::new() };
            (self.applied, self.durable) = (last.index, 0);
            self.effects.push(Effect::InstallSnapshot);
        }
        self.commit_to(last.index);
    }
}
// END SOLUTION
