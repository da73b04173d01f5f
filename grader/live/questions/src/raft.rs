//! Questions about votes, logs and members. Real nodes start in the situation, and show what happens.

use std::collections::{BTreeMap, BTreeSet};

use proto::eraftpb::MessageType;
use raft_suite::harness::protocol::{Role, Status};
use raft_suite::harness::world::{Lab, Setup};
use raft_suite::harness::{members, messages};
use serde_json::{Value, json};
use sim::failure::Outcome;
use sim::harness::Run;
use story::list;

use crate::{Dice, Part, Question};

/// The term of each entry, from index 1 on.
type Log = Vec<u64>;

/// An index and a term.
type Entry = (u64, u64);

const NODES: [u64; 5] = [1, 2, 3, 4, 5];
const MAJORITY: usize = 3;

/// Five logs that a run of Raft can leave behind.
struct Group {
    logs: [Log; 5],
    /// The last term, and its leader.
    term: u64,
    leader: u64,
}

/// The end of one campaign.
struct Election {
    is_won: bool,
    voters: BTreeSet<u64>,
    /// The entries of all logs, after the winner has repaired them.
    left: BTreeSet<Entry>,
}

fn entries(log: &Log) -> impl Iterator<Item = Entry> {
    (1..).zip(log.iter().copied())
}

fn last(log: &Log) -> Entry {
    entries(log).last().unwrap_or_default()
}

fn common(one: &Log, other: &Log) -> usize {
    one.iter().zip(other).take_while(|(a, b)| a == b).count()
}

fn show((index, term): Entry) -> String {
    format!("{index}@{term}")
}

fn names(ids: impl IntoIterator<Item = u64>) -> String {
    list(ids.into_iter().map(|id| format!("n{id}")))
}

fn node(id: u64, role: &str, log: &Log, commit: usize) -> Value {
    let cell = |(at, (index, term))| json!({ "index": index, "term": term, "value": show((index, term)), "committed": at < commit, "durable": true });
    json!({ "id": id, "role": role, "log": entries(log).enumerate().map(cell).collect::<Vec<_>>() })
}

impl Group {
    /// In each term, a node that could be elected appends entries, and some others get a part of its
    /// log. Returns `None` if the logs are too short or too long for a question.
    fn draw(dice: &mut Dice<'_>) -> Option<Self> {
        let mut group = Group { logs: NODES.map(|_| vec![1]), term: 0, leader: 0 };
        for term in 1..=dice.between(4, 5) as u64 {
            let leader =
                dice.some(1, NODES.into_iter().filter(|id| group.is_ahead(*id, &NODES)))[0];
            let full = [group.log(leader).clone(), vec![term; dice.between(1, 2)]].concat();
            for (id, log) in NODES.into_iter().zip(&mut group.logs) {
                if id == leader {
                    log.clone_from(&full);
                } else if dice.rng.chance(35) {
                    *log = full[..dice.between(common(log, &full) + 1, full.len())].to_vec();
                }
            }
            (group.term, group.leader) = (term, leader);
        }
        let longest = group.logs.iter().map(Vec::len).max()?;
        (5..=7).contains(&longest).then_some(group)
    }

    fn log(&self, id: u64) -> &Log {
        &self.logs[id as usize - 1]
    }

    /// Returns the last term and the length of a log.
    fn rank(&self, id: u64) -> (u64, usize) {
        (last(self.log(id)).1, self.log(id).len())
    }

    /// Predicts a node's victory. This only chooses situations, and answers no question.
    fn is_ahead(&self, id: u64, up: &[u64]) -> bool {
        up.iter().filter(|other| self.rank(id) >= self.rank(**other)).count() >= MAJORITY
    }

    fn holders(&self, entry: Entry) -> Vec<u64> {
        NODES.into_iter().filter(|id| entries(self.log(*id)).any(|own| own == entry)).collect()
    }

    /// Returns true if a log without this entry ends in a later term.
    fn has_rival(&self, entry: Entry) -> bool {
        let holders = self.holders(entry);
        NODES.iter().any(|id| !holders.contains(id) && last(self.log(*id)).1 > entry.1)
    }

    fn figure(&self, up: &[u64]) -> Value {
        let role = |id| if up.contains(&id) { "follower" } else { "down" };
        json!({ "form": "logs", "nodes": NODES.map(|id| node(id, role(id), self.log(id), 0)) })
    }

    fn elect(&self, dice: &Dice<'_>, up: &[u64], candidate: u64) -> Outcome<Election> {
        let mut run = Run::new(1, "question", dice.raft);
        let lab = Lab::new(&mut run);
        let setup = |id: &u64| Setup::new(*id, 5).term(self.term).log(self.log(*id));
        let mut net = lab.net(up.iter().map(setup).collect())?;
        net.campaign(candidate)?;
        let is_won = net.status(candidate)?.role == Role::Leader;
        if is_won {
            net.beats(candidate)?;
        }
        let votes = messages::of_kind(&net.sent, MessageType::MsgRequestVoteResponse);
        let voters = votes.iter().filter(|vote| !vote.reject).map(|vote| vote.from);
        let (voters, mut left) = (voters.chain([candidate]).collect(), BTreeSet::new());
        for id in up {
            left.extend(net.log(*id)?.iter().map(|entry| (entry.index, entry.term)));
        }
        Ok(Election { is_won, voters, left })
    }
}

/// Which nodes can win the next election? Neither the lengths nor the terms alone tell.
pub(crate) fn election(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let Some(group) = Group::draw(dice) else { return Ok(None) };
    let mut up = dice.some(4 + dice.case % 2, NODES);
    up.sort_unstable();
    let (ahead, behind): (Vec<u64>, Vec<u64>) = up.iter().partition(|id| group.is_ahead(**id, &up));
    let pairs =
        || ahead.iter().flat_map(|a| behind.iter().map(|b| (group.rank(*a), group.rank(*b))));
    if !pairs().any(|(a, b)| a.1 < b.1) || !pairs().any(|(a, b)| a.0 == b.0) {
        return Ok(None);
    }
    let (mut winners, mut reasons) = (Vec::new(), Vec::new());
    for id in &up {
        let Election { is_won, voters, .. } = group.elect(dice, &up, *id)?;
        winners.extend(is_won.then_some(*id));
        let (verb, end) = (if is_won { "wins" } else { "loses" }, show(last(group.log(*id))));
        let votes = if voters.len() == 1 {
            "only its own vote".into()
        } else {
            format!("the votes of {}", names(voters))
        };
        reasons.push(format!("n{id} {verb}: its log ends with {end}, so it gets {votes}."));
    }
    reasons.push(
        "A voter compares the last terms first, and then the lengths. Three votes win.".into(),
    );
    let down = NODES.iter().find(|id| !up.contains(id));
    let text = format!(
        "These are the logs of five voters. {} followers in term {}. Suppose that only one node times out and campaigns, and that each running node answers it.",
        down.map_or("All of them run, as".into(), |id| format!(
            "n{id} is down, and stays down. The others run, as"
        )),
        group.term
    );
    let choices = NODES.map(|id| (format!("n{id}"), winners.contains(&id))).into();
    let part = Part::set("Which nodes would win such a campaign?", choices, reasons);
    Ok(Some(Question::new(text, group.figure(&up), [part])))
}

/// Which entries can still be lost? One of them is on a majority, as in figure 8.
pub(crate) fn losses(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let Some(group) = Group::draw(dice) else { return Ok(None) };
    let all: BTreeSet<Entry> = group.logs.iter().flat_map(entries).collect();
    let is_common = |entry: &Entry| group.holders(*entry).len() >= MAJORITY;
    let contested = all.iter().copied().filter(|entry| is_common(entry) && group.has_rival(*entry));
    let Some(trap) = dice.some(1, contested).pop() else { return Ok(None) };
    let others = dice.some(3, all.iter().copied().filter(|entry| ![trap, (1, 1)].contains(entry)));
    // Otherwise only the entries of all five logs might stay.
    let is_close = |entry: &Entry| is_common(entry) && group.holders(*entry).len() < NODES.len();
    if !others.iter().any(|entry| is_close(entry) && !group.has_rival(*entry)) {
        return Ok(None);
    }
    let elections = NODES.iter().map(|id| Ok((*id, group.elect(dice, &NODES, *id)?)));
    let elections = elections.collect::<Outcome<Vec<_>>>()?;

    let (mut choices, mut reasons) = (Vec::new(), Vec::new());
    for entry in dice.some(4, others.into_iter().chain([trap])) {
        let (name, holders) = (show(entry), group.holders(entry));
        let danger = elections.iter().find(|(_, end)| !end.left.contains(&entry));
        let later = holders.iter().flat_map(|id| entries(group.log(*id)));
        let anchor =
            later.filter(|one| one.0 >= entry.0 && is_common(one) && !group.has_rival(*one)).min();
        reasons.push(match (danger, anchor) {
            _ if entry == trap && danger.is_none() => return Ok(None),
            (Some((id, end)), _) => format!(
                "{name} can be lost: n{id} lacks it, wins with the votes of {}, and overwrites it.",
                names(end.voters.iter().copied())
            ),
            (None, Some(anchor)) => format!(
                "{name} stays: {} have {}, and no other log ends in a term above {}. So this majority never votes for a log without it.",
                names(group.holders(anchor)),
                if anchor == entry { "it".into() } else { format!("it and {}", show(anchor)) },
                anchor.1
            ),
            // The next leader has the entry, but may cut a log so that a later one does not.
            (None, None) => return Ok(None),
        });
        choices.push((name, danger.is_some()));
    }
    let text = format!(
        "These are the logs of five voters. All have just restarted, as followers in term {}, and no message is in flight. From now on, nodes may crash and messages may be lost, but each disk keeps its data.",
        group.term
    );
    let part =
        Part::set("Which of these entries may still disappear from all logs?", choices, reasons);
    let is_mixed = part.choices.len() == 4 && (1..4).contains(&part.answer.len());
    Ok(is_mixed.then(|| Question::new(text, group.figure(&NODES), [part])))
}

/// What does an append do to a follower's log and commit index?
pub(crate) fn append(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let Some(group) = Group::draw(dice) else { return Ok(None) };
    let (id, leader, term) = (*dice.rng.pick(&NODES), group.leader, group.term);
    let (log, full) = (group.log(id), group.log(leader));
    // In a log that begins with the terms 1, 2 and 3, the indexes might pass for the terms.
    if id == leader || log.len() < 4 || entries(log).take(3).all(|(index, term)| index == term) {
        return Ok(None);
    }
    let base = dice.between(1, full.len() - 1);
    let (end, shared) = (full.len().min(base + dice.between(1, 2)), common(log, full));
    // Correct designs answer differently if the base is before the commit index.
    let commit = dice.between(1, base.min(shared));
    let told = dice.between(commit, full.len());
    if told > shared && full[told - 1] != term {
        return Ok(None);
    }
    let (base_entry, new) =
        ((base as u64, full[base - 1]), messages::entries(base as u64 + 1, &full[base..end]));
    let sent = list(new.iter().map(|entry| show((entry.index, entry.term))));
    let mut message = messages::append(leader, id, term, base_entry, new);
    message.commit = told as u64;

    let mut run = Run::new(1, "question", dice.raft);
    let lab = Lab::new(&mut run);
    let mut follower = lab.node(Setup::new(id, 5).term(term).log(log).commit(commit as u64))?;
    let is_refused = follower.tell(message)?.iter().any(|answer| answer.msg.reject);
    let (after, known) = (follower.disk.written().terms(), follower.status()?.committed);

    let (base_entry, kept) = (show(base_entry), common(log, &after));
    let why = match dice.case % 6 {
        0 if is_refused && log.len() >= base => {
            format!(
                "n{id} has another entry than the base {base_entry}, so it refuses and changes nothing."
            )
        }
        1 if !is_refused && after == *log && log.len() > end => {
            format!(
                "n{id} has the base and all that was sent. Nothing conflicts, so it cuts nothing."
            )
        }
        2 if after.len() > log.len() && kept == log.len() && base < kept => {
            format!("n{id} has the base, skips the entry that it has, and appends the other one.")
        }
        3.. if kept < log.len() => format!(
            "n{id} has the base. The first conflict is at index {}, so it cuts its log there, and appends the rest of the message.",
            kept + 1
        ),
        _ => return Ok(None),
    };
    let limit = match is_refused {
        true => "A refused append commits nothing.".into(),
        false => format!(
            "It is the smaller of the leader's commit index, {told}, and the index of the last entry in the message, {end}."
        ),
    };
    let text = format!(
        "n{id} is a follower in term {term}, and its commit index is {commit}. It gets an append from the leader of that term, with the base {base_entry} and the {} {sent}. The leader's commit index in the message is {told}.",
        if end - base == 1 { "entry" } else { "entries" }
    );
    let parts = [
        Part::numbers(
            &format!(
                "What is n{id}'s log right after this message? Write each entry's term, from index 1 on."
            ),
            &after,
            why,
        ),
        Part::numbers(&format!("What is n{id}'s commit index then?"), &[known], limit),
    ];
    let figure = json!({ "form": "logs", "nodes": [node(id, "follower", log, commit)] });
    Ok(Some(Question::new(text, figure, parts)))
}

/// What has a leader with learners committed, before and after a change of members?
pub(crate) fn members(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let (ids, count) = (dice.some(6, 1..=6), dice.between(3, 4));
    let (voters, learners) = ids.split_at(count);
    let mut reached = dice.some(6, 3..=29);
    reached.sort_unstable();
    let newest = reached.pop().expect("six indexes");
    let reached: BTreeMap<u64, u64> =
        ids.iter().copied().zip([vec![newest], dice.some(5, reached)].concat()).collect();
    let (leader, other) = (ids[0], *dice.rng.pick(&ids[1..]));
    let (change, verb, next) = match voters.contains(&other) {
        true => (
            members::remove(other),
            "removes",
            voters.iter().copied().filter(|id| *id != other).collect(),
        ),
        false => (members::add(other), "promotes", [voters, &[other]].concat()),
    };

    let mut run = Run::new(1, "question", dice.raft);
    let lab = Lab::new(&mut run);
    let (mut node, _) = lab.leader(Setup::of(leader, voters).learners(learners))?;
    let Status { term, last_index, .. } = node.status()?;
    for _ in last_index..newest {
        node.offer(b"x")?;
    }
    for id in &ids[1..] {
        node.tell(messages::accepted(*id, leader, term, reached[id]))?;
    }
    let before = node.status()?.committed;
    node.impose(&change)?;
    let after = node.status()?.committed;

    let having = |ids: &[u64], index| -> Vec<u64> {
        (1..=6).filter(|id| ids.contains(id) && reached[id] >= index).collect()
    };
    let majority = |ids: &[u64], index| {
        let have = having(ids, index);
        format!(
            "{} of the {} voters are a majority, and {} have entry {index}",
            ids.len() / 2 + 1,
            ids.len(),
            names(have)
        )
    };
    let is_majority = having(&next, after).len() > next.len() / 2;
    let learners_matter = having(&ids, before).len() != 4;
    if !learners_matter || (after == before) != dice.case.is_multiple_of(4) {
        return Ok(None);
    }
    let then = if is_majority {
        format!("Now {}.", majority(&next, after))
    } else {
        format!("No majority has entry {after} now, but a commit index never decreases.")
    };
    let parts = [
        Part::numbers(
            "What is its commit index?",
            &[before],
            format!("Learners do not count. {}.", majority(voters, before)),
        ),
        Part::numbers(
            &format!(
                "It now applies entry 2, which {verb} n{other}. What is its commit index then?"
            ),
            &[after],
            then,
        ),
    ];
    let row = |title: &str, cell: &dyn Fn(u64) -> String| -> Vec<String> {
        [title.into()].into_iter().chain((1..=6).map(cell)).collect()
    };
    let role = |id| {
        if id == leader {
            "leader"
        } else if voters.contains(&id) {
            "voter"
        } else {
            "learner"
        }
        .into()
    };
    let rows = [
        row("", &|id| format!("n{id}")),
        row("role", &role),
        row("has entries up to", &|id| reached[&id].to_string()),
    ];
    let text = format!(
        "n{leader} leads this group, and is a voter, too. All entries are of its own term, and it knows which of them each member has on its disk. It has applied only entry 1, and counts with these roles."
    );
    Ok(Some(Question::new(text, json!({ "form": "members", "rows": rows }), parts)))
}
