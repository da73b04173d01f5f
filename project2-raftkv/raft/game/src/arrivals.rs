//! Says what the receiver of a message did, and why.
//!
//! Each reason is a fact about the message, or about the receiver just before it arrived. It is stated
//! only if that fact holds and Raft's rule leads to what the receiver really did.

use std::collections::BTreeSet;

use proto::eraftpb::{ConfState, Entry, Message, MessageType as T};
use raft_suite::harness::notation;
use raft_suite::harness::play::group::Group;
use raft_suite::harness::protocol::{Role, Status};
use raft_suite::harness::world::disk::Image;

use crate::{members, options};

/// The importance of a sentence. A move with many messages tells only the highest ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    Routine,
    Ignored,
    Stored,
    Committed,
    Refused,
    Replaced,
    Elected,
    /// The node has acted against a rule.
    Strange,
}

pub(crate) struct Sentence {
    pub rank: Rank,
    /// The node that has acted.
    pub node: u64,
    pub text: String,
}

/// A message that its receiver has handled.
pub(crate) struct Arrival<'a> {
    pub group: &'a Group<'a>,
    pub m: &'a Message,
    pub before: &'a Status,
    pub after: &'a Status,
    /// The receiver's members before the message.
    pub conf: &'a ConfState,
    /// The terms that the receiver had at the base of an append, and at each of its entries.
    pub terms: Vec<Option<u64>>,
    /// The messages that the receiver has sent meanwhile.
    pub sent: &'a [Message],
    /// The voters that have said yes in its term, with itself, and those that have said no.
    pub votes: &'a [BTreeSet<u64>; 2],
}

/// The importance of an action, and its words after the node's name.
pub(crate) type Said = (Rank, String);

/// Names a message: `n1's heartbeat`.
pub(crate) fn name(m: &Message) -> String {
    let noun = match m.msg_type() {
        T::MsgRequestVote => "request for a vote",
        T::MsgRequestPreVote => "request for a pre-vote",
        T::MsgRequestVoteResponse if !m.reject => "vote",
        T::MsgRequestPreVoteResponse if !m.reject => "pre-vote",
        T::MsgRequestVoteResponse | T::MsgRequestPreVoteResponse | T::MsgAppendResponse
            if m.reject =>
        {
            "refusal"
        }
        T::MsgTimeoutNow => "order to campaign",
        T::MsgAppendResponse | T::MsgHeartbeatResponse => "answer",
        T::MsgAppend => "append",
        T::MsgHeartbeat => "heartbeat",
        T::MsgSnapshot => "snapshot",
        _ => "message",
    };
    format!("n{}'s {noun}", m.from)
}

/// Names entries: `entry 2 (x)`, or `entries 2 to 4`.
pub(crate) fn entries(entries: &[Entry]) -> String {
    match entries {
        [] => "no entry".into(),
        [one] if one.data.is_empty() => format!("entry {}", one.index),
        [one] => {
            let value =
                members::label(one).unwrap_or_else(|| String::from_utf8_lossy(&one.data).into());
            format!("entry {} ({value})", one.index)
        }
        [first, .., last] => format!("entries {} to {}", first.index, last.index),
    }
}

/// Says how a node has changed, without a reason.
pub(crate) fn changes(before: &Status, after: &Status) -> Option<String> {
    let mut parts = Vec::new();
    if before.role != after.role {
        parts.push(format!("becomes a {} in term {}", notation::role(after.role), after.term));
    } else if before.term != after.term {
        parts.push(format!("moves to term {}", after.term));
    }
    if after.vote != 0 && (before.term, before.vote) != (after.term, after.vote) {
        parts.push(format!("votes for n{}", after.vote));
    }
    if (before.last_index, before.last_term) != (after.last_index, after.last_term) {
        parts.push(format!("has a log that ends at entry {}", after.last_index));
    }
    Some(story::list(parts)).filter(|text| !text.is_empty())
}

/// Says that a leader has committed entries, if it has. `conf` has its members before.
pub(crate) fn commits(
    group: &Group<'_>,
    id: u64,
    before: &Status,
    conf: &ConfState,
) -> Option<Said> {
    let after = group
        .statuses
        .get(&id)
        .filter(|after| before.role == Role::Leader && after.term == before.term)?;
    let index = Some(after.committed).filter(|index| *index > before.committed)?;
    // A commit can change the members, and those may commit more.
    let has_majority = |conf: &&ConfState| copies(group, id, index, conf).1 > conf.voters.len() / 2;
    let conf = [conf, group.nodes[&id].conf()].into_iter().find(has_majority).unwrap_or(conf);
    let (term, holders) = copies(group, id, index, conf);
    let (does, size) = (format!("commits entry {index}"), conf.voters.len());
    let disks = if size == group.nodes.len() { "disks" } else { "voters' disks" };
    Some(if holders <= size / 2 {
        (Rank::Strange, format!("{does}, although it is on only {holders} of the {size} {disks}"))
    } else if term < after.term {
        (Rank::Strange, format!("{does}, although it is from the earlier term {term}"))
    } else {
        (Rank::Committed, format!("{does}: {holders} of the {size} {disks} have it"))
    })
}

/// Returns the term of a node's entry, and the number of voters that have this entry on disk.
fn copies(group: &Group<'_>, id: u64, index: u64, conf: &ConfState) -> (u64, usize) {
    let log = group.nodes[&id].disk.written();
    let term = log.term(index).unwrap_or(0);
    // After a broken rule, two entries can have the same index and term.
    let is_same = |disk: &&Image| {
        disk.entry(index).zip(log.entry(index)).is_none_or(|(one, other)| one == other)
    };
    let disks =
        conf.voters.iter().filter_map(|id| group.nodes.get(id)).map(|node| node.disk.durable());
    (term, disks.filter(|disk| disk.holds(index, term)).filter(is_same).count())
}

impl Arrival<'_> {
    /// Returns at least one sentence.
    pub fn tell(&self) -> Vec<Sentence> {
        let Arrival { m, before, after, .. } = *self;
        let (name, mut said) = (name(m), Vec::new());
        let is_answer = matches!(
            m.msg_type(),
            T::MsgRequestVoteResponse
                | T::MsgRequestPreVoteResponse
                | T::MsgAppendResponse
                | T::MsgHeartbeatResponse
                | T::MsgTimeoutNow
        );
        if let Some(special) = options::tell(self) {
            said.push(special);
        } else if m.term > after.term {
            let text =
                format!("stays in term {}, although {name} is from term {}", after.term, m.term);
            said.push((Rank::Strange, text));
        } else if m.term != 0 && m.term < before.term {
            said.push(self.stale(is_answer));
        } else if m.term > before.term && is_answer {
            let text = || format!("moves to term {}, of which it hears in {name}", after.term);
            said.push(self.steps_down().unwrap_or_else(|| (Rank::Ignored, text())));
        } else {
            said.extend(self.steps_down());
            said.extend(self.current());
        }
        let rank = if after.role == Role::Leader { Rank::Replaced } else { Rank::Committed };
        said.extend(
            members::change(self.conf, self.group.nodes[&m.to].conf()).map(|text| (rank, text)),
        );
        let mut sentences: Vec<Sentence> = Vec::new();
        for (rank, text) in said {
            sentences.push(Sentence { rank, node: m.to, text: format!("n{} {text}.", m.to) });
        }
        if !is_answer && self.answer().is_none() && !self.group.drivers[&m.to].writes.is_empty() {
            let text = format!("n{} sends no answer while its disk is held.", m.to);
            sentences.push(Sentence { rank: Rank::Stored, node: 0, text });
        }
        sentences
    }

    pub fn answer(&self) -> Option<&Message> {
        self.sent.iter().find(|answer| answer.to == self.m.from)
    }

    fn stale(&self, is_answer: bool) -> Said {
        let Arrival { m, before, after, .. } = *self;
        let grants =
            |answer: &&Message| answer.msg_type() == T::MsgRequestVoteResponse && !answer.reject;
        // A message of any term may teach a commit index, and that may change the members.
        let did = changes(before, after)
            .filter(|_| self.conf == self.group.nodes[&m.to].conf())
            .or_else(|| self.answer().filter(grants).map(|_| format!("votes for n{}", m.from)))
            .or_else(|| {
                (before.progress != after.progress && self.conf == self.group.nodes[&m.to].conf())
                    .then(|| "counts it".into())
            });
        let (name, (old, new)) = (name(m), (m.term, before.term));
        if let Some(did) = did {
            return (
                Rank::Strange,
                format!("{did}, although {name} is from the earlier term {old}"),
            );
        }
        let (rank, verb) = match self.answer() {
            Some(_) if !is_answer => (Rank::Stored, "refuses"),
            _ => (Rank::Ignored, "ignores"),
        };
        (rank, format!("{verb} {name}: it is from term {old}, and n{} is in term {new}", m.to))
    }

    fn steps_down(&self) -> Option<Said> {
        let Arrival { m, before, after, .. } = *self;
        let (rank, what) = match before.role {
            _ if after.role != Role::Follower || m.term <= before.term => return None,
            Role::Follower => return None,
            Role::Leader => (Rank::Replaced, "stops leading"),
            _ => (Rank::Ignored, "gives up its election"),
        };
        Some((rank, format!("{what}: {} is from the higher term {}", name(m), m.term)))
    }

    /// Tells of a message that is not from an earlier term.
    fn current(&self) -> Vec<Said> {
        let Arrival { m, before, after, .. } = *self;
        let (name, from) = (name(m), m.from);
        let is_unchanged = changes(before, after).is_none() && before.committed == after.committed;
        let ignores = |why: &str| vec![(Rank::Routine, format!("ignores {name}: {why}"))];
        let leads = before.role == Role::Leader;
        let first = match m.msg_type() {
            T::MsgRequestVote => return vec![self.vote()],
            T::MsgRequestVoteResponse if before.role == Role::Candidate => {
                return vec![self.count()];
            }
            T::MsgRequestVoteResponse if is_unchanged => return ignores("its election is over"),
            T::MsgAppendResponse | T::MsgHeartbeatResponse if leads => return self.progress(),
            T::MsgAppendResponse | T::MsgHeartbeatResponse if is_unchanged => {
                return ignores("it does not lead");
            }
            _ if leads && is_unchanged && self.answer().is_none() => {
                return ignores("it leads this term itself");
            }
            T::MsgAppend => self.append(),
            T::MsgSnapshot => return vec![self.snapshot()],
            T::MsgHeartbeat if after.leader == from => {
                (Rank::Routine, format!("hears from its leader, n{from}"))
            }
            _ => self.unexplained(),
        };
        [first].into_iter().chain(self.learns_commit()).collect()
    }

    pub fn unexplained(&self) -> Said {
        let did = changes(self.before, self.after);
        let did =
            did.map_or("its role and its log stay as they are".into(), |did| format!("it {did}"));
        (Rank::Ignored, format!("gets {}, and {did}", name(self.m)))
    }

    fn vote(&self) -> Said {
        let Arrival { m, before, after, .. } = *self;
        let (from, term) = (m.from, m.term);
        let answer = self.answer().filter(|answer| answer.msg_type() == T::MsgRequestVoteResponse);
        let grants = answer.map_or(after.vote == from, |answer| !answer.reject);
        let promised = Some(before.vote).filter(|vote| before.term == term && *vote != 0);
        let obstacle = match promised {
            Some(vote) if vote == m.to => Some(format!("it has voted for itself in term {term}")),
            Some(vote) if vote != from => Some(format!("it has voted for n{vote} in term {term}")),
            _ if (m.log_term, m.index) >= (before.last_term, before.last_index) => None,
            _ if m.index == 0 => Some(format!("its own log has entries, and n{from}'s has none")),
            _ if m.log_term < before.last_term => Some(format!(
                "its own log ends in term {}, and n{from}'s in term {}",
                before.last_term, m.log_term
            )),
            _ => Some(format!(
                "its own log ends at entry {}, and n{from}'s at entry {}",
                before.last_index, m.index
            )),
        };
        let refuses = format!("refuses to vote for n{from}");
        match obstacle {
            _ if grants && promised == Some(from) => {
                (Rank::Routine, format!("repeats its vote for n{from}"))
            }
            Some(fact) if grants => (Rank::Strange, format!("votes for n{from}, although {fact}")),
            Some(fact) => (Rank::Refused, format!("{refuses}: {fact}")),
            None if grants => (
                Rank::Ignored,
                format!(
                    "votes for n{from}: it has not voted in term {term}, and n{from}'s log is not behind its own"
                ),
            ),
            None if before.term == term && before.leader != 0 => (
                Rank::Ignored,
                format!("{refuses}: it already follows n{} in term {term}", before.leader),
            ),
            None => (Rank::Refused, refuses),
        }
    }

    /// Tells of a candidate that gets an answer.
    fn count(&self) -> Said {
        let Arrival { m, after, votes: [yes, no], .. } = *self;
        let votes = yes.len();
        let (size, needed) = (self.conf.voters.len(), self.conf.voters.len() / 2 + 1);
        let leads = format!("becomes the leader of term {}", after.term);
        let tally = format!("it has {votes} of the {size} votes");
        match after.role {
            Role::Leader if votes >= needed => {
                (Rank::Elected, format!("{leads}: {tally}, a majority"))
            }
            Role::Leader => (Rank::Strange, format!("{leads}, although {tally}")),
            // A refusal of an older request has the voter's new term. A candidate may count only the
            // first answer of each voter.
            Role::Candidate if votes >= needed && yes.difference(no).count() < needed => (
                Rank::Ignored,
                format!(
                    "gets {}, and stays a candidate: a voter has answered both yes and no",
                    name(m)
                ),
            ),
            _ if votes >= needed => (Rank::Strange, format!("does not lead, although {tally}")),
            Role::Candidate => (
                Rank::Routine,
                format!("gets {}, and stays a candidate: {tally}, and needs {needed}", name(m)),
            ),
            _ => (Rank::Stored, format!("gets {}, and gives up its election", name(m))),
        }
    }

    fn append(&self) -> Said {
        let Arrival { m, before, after, .. } = *self;
        let (from, base, new) = (m.from, m.index, entries(&m.entries));
        let gap = match self.terms[0] {
            None if base > before.last_index => {
                Some(format!("it lacks entry {base}, which comes before"))
            }
            Some(term) if term != m.log_term => Some(format!(
                "its entry {base} is from term {term}, and n{from}'s from term {}",
                m.log_term
            )),
            _ => None,
        };
        let pairs = || m.entries.iter().zip(&self.terms[1..]);
        let clash = pairs().find_map(|(new, old)| Some((new, old.filter(|old| *old != new.term)?)));
        let end = (after.last_index, after.last_term);
        let has_changed = (before.last_index, before.last_term) != end;
        let stores =
            has_changed && m.entries.last().is_some_and(|last| (last.index, last.term) == end);
        let rejects = self.answer().map(|answer| answer.reject);
        match (gap, clash) {
            (Some(fact), _) if stores => (Rank::Strange, format!("stores {new}, although {fact}")),
            (_, Some((entry, old))) if stores => (
                Rank::Replaced,
                format!(
                    "replaces its log from entry {} on: its entry is from term {old}, and the leader's from term {}",
                    entry.index, entry.term
                ),
            ),
            _ if stores => (Rank::Stored, format!("stores {new} from n{from}")),
            _ if has_changed => self.unexplained(),
            (Some(fact), _) if rejects != Some(false) => {
                (Rank::Ignored, format!("refuses {}: {fact}", name(m)))
            }
            _ if rejects == Some(true) => (Rank::Ignored, format!("refuses {}", name(m))),
            _ if m.entries.is_empty() => (Rank::Routine, format!("hears from its leader, n{from}")),
            _ if pairs().all(|(new, old)| *old == Some(new.term)) => {
                (Rank::Routine, format!("stores nothing: it already has {}", self.numbers()))
            }
            _ if base < before.committed => (
                Rank::Routine,
                format!("stores nothing: it has already committed entry {}", base + 1),
            ),
            _ => self.unexplained(),
        }
    }

    /// Names the entries of an append without their values. After a broken rule, the receiver may have
    /// another value under the same index and term.
    fn numbers(&self) -> String {
        let bare = |entry: &Entry| Entry { index: entry.index, ..Entry::default() };
        entries(&self.m.entries.iter().map(bare).collect::<Vec<_>>())
    }

    fn snapshot(&self) -> Said {
        let Arrival { group, m, before, after, .. } = *self;
        let place = m.snapshot.as_ref().and_then(|snapshot| snapshot.metadata.as_ref());
        let (index, name) = (place.map_or(0, |place| place.index), name(m));
        if index <= before.committed && changes(before, after).is_none() {
            (Rank::Ignored, format!("ignores {name}: it has already committed entry {index}"))
        } else if index > before.committed && group.nodes[&m.to].disk.written().truncated.0 == index
        {
            (Rank::Replaced, format!("replaces its log with {name} of the entries up to {index}"))
        } else {
            self.learns_commit().unwrap_or_else(|| self.unexplained())
        }
    }

    fn learns_commit(&self) -> Option<Said> {
        let Arrival { group, m, before, after, .. } = *self;
        let index = Some(after.committed).filter(|index| *index > before.committed)?;
        let term = |id| group.nodes.get(&id)?.disk.written().term(index);
        let is_leading = group.statuses.get(&m.from).is_some_and(|leader| leader.term == m.term);
        Some(match (term(m.to), term(m.from)) {
            (Some(ours), Some(theirs)) if is_leading && ours != theirs => (
                Rank::Strange,
                format!("commits its entry {index}, although n{} has another entry there", m.from),
            ),
            _ => (Rank::Ignored, format!("learns that entry {index} is committed")),
        })
    }

    /// Tells of a leader that gets an answer.
    fn progress(&self) -> Vec<Said> {
        let Arrival { group, m, before, after, .. } = *self;
        let (from, index) = (m.from, m.index);
        if let Some(commit) = commits(group, m.to, before, self.conf) {
            return vec![commit];
        }
        if changes(before, after).is_some() {
            return vec![self.unexplained()];
        }
        let next = match self.answer() {
            _ if self.sent.iter().any(|next| next.msg_type() == T::MsgTimeoutNow) => {
                ", and tells it to campaign".into()
            }
            Some(next) if next.snapshot.is_some() => ", and sends it a snapshot".into(),
            Some(next) if !next.entries.is_empty() => {
                format!(", and sends it {}", entries(&next.entries))
            }
            _ => String::new(),
        };
        let heard = match m.msg_type() {
            T::MsgHeartbeatResponse => format!("that n{from} has got its heartbeat"),
            _ if m.reject => format!("that n{from} has refused an append"),
            _ if index == 0 => format!("from n{from}"),
            _ => format!("that n{from} has the entries up to {index}"),
        };
        let (term, holders) = copies(group, m.to, index, self.conf);
        let is_old =
            m.msg_type() == T::MsgAppendResponse && !m.reject && (1..after.term).contains(&term);
        let waits = is_old && index > after.committed && holders > self.conf.voters.len() / 2;
        let waits = waits.then(|| {
            let why = format!("a majority has it, but it is from the earlier term {term}");
            (Rank::Stored, format!("does not commit entry {index}: {why}"))
        });
        [(Rank::Routine, format!("hears {heard}{next}"))].into_iter().chain(waits).collect()
    }
}
