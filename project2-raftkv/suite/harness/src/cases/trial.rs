//! Takes the steps of one case: plays the peer's disk, its clients and the other members.

use proto::eraftpb::MessageType;
use sim::contract::Checks;
use sim::failure::Outcome;

use super::Place;
use super::history::{Function, History, Image, Promise, Read, Stage};
use super::peer::Step;
use crate::unit::bench::{Bench, INIT, REGION, must};
use crate::unit::messages::{
    accept, append, header, heard, heartbeat, mark, propose, vote, vote_request,
};
use crate::unit::protocol::{Header, Input};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    /// The peer's term has no leader yet.
    Undecided,
    /// The peer follows this leader, or will when it speaks.
    Follows(u64),
    /// A candidate, whose requests for votes may not have left yet.
    Candidate {
        has_asked: bool,
    },
    Leader,
}

/// One run of a case.
pub(super) struct Trial<'t, 'w, 'a, 'c> {
    bench: &'t mut Bench<'w, 'a>,
    checks: &'t mut Checks<'c, History>,
    is_alone: bool,
    history: History,
    /// All inputs so far.
    pub(super) inputs: Vec<Input>,
    role: Role,
    /// No leader can replace the entries up to this index.
    safe: u64,
    /// The last entry that was sent to n2 and is not acknowledged.
    unacknowledged: Option<u64>,
    /// The last entry that n2 has acknowledged.
    acknowledged: Place,
    /// The contexts of the heartbeats that ask for reads, and the number of answered ones.
    questions: Vec<Vec<u8>>,
    answered: usize,
    /// The Ready that each write makes durable.
    reports: Vec<u64>,
    readys: usize,
    requests: u32,
    now: u64,
    /// True if the round has taken a Ready and has not ended.
    is_round_open: bool,
}

impl<'t, 'w, 'a, 'c> Trial<'t, 'w, 'a, 'c> {
    /// Begins a case on a peer that has just started with this state and commit index.
    pub(super) fn new(
        bench: &'t mut Bench<'w, 'a>,
        checks: &'t mut Checks<'c, History>,
        members: u64,
        start: &Image,
        commit: u64,
    ) -> Self {
        Trial {
            bench,
            checks,
            is_alone: members == 1,
            history: History::new(start),
            inputs: Vec::new(),
            role: if start.term == INIT.1 { Role::Undecided } else { Role::Follows(2) },
            safe: commit,
            unacknowledged: None,
            acknowledged: (0, 0),
            questions: Vec::new(),
            answered: 0,
            reports: Vec::new(),
            readys: 0,
            requests: 0,
            now: 0,
            is_round_open: false,
        }
    }

    /// Takes a step if it can happen, and applies the checks to each call with a result.
    pub(super) fn take(&mut self, step: Step) -> Outcome {
        let leads = self.role == Role::Leader;
        let unfinished = self.reports.len() - self.history.done;
        let unanswered = self.questions.len() - self.answered;
        let unapplied = self.history.handed_out - self.history.applied.0;
        match step {
            Step::Ready => self.end_round(),
            Step::ReadyAndMore => {
                self.begin_ready();
                self.is_round_open = true;
                self.send(Input::ReadyAndMore)
            }
            Step::SyncsOne | Step::Syncs | Step::RepeatsReport if self.is_round_open => {
                self.end_round()?;
                self.take(step)
            }
            Step::SyncsOne if unfinished > 0 => self.report(self.history.done + 1),
            Step::Syncs if unfinished > 0 => self.report(self.reports.len()),
            Step::RepeatsReport if self.history.done > 0 => self.report(1),
            Step::AppliesOne if unapplied > 0 => self.apply(self.history.applied.0 + 1),
            Step::Applies if unapplied > 0 => self.apply(self.history.handed_out),
            Step::Campaigns if !leads => self.campaign(),
            Step::Wins if self.role == (Role::Candidate { has_asked: true }) => {
                self.lead();
                self.send(vote(2, self.history.node.term))
            }
            Step::Proposes if leads => self.propose(),
            Step::Reads(region) if leads => self.read(region),
            Step::Expires if leads => self.expire(),
            _ if self.is_alone => Ok(()),
            Step::Acknowledges if leads => self.acknowledge(),
            Step::ConfirmsOldest if unanswered > 0 => self.confirm(self.answered),
            Step::ConfirmsNewest if unanswered > 0 => self.confirm(self.questions.len() - 1),
            Step::Appends { replaced, commits } => self.append(replaced, true, commits),
            Step::AppendsOlder => self.append_older(),
            Step::Commits => self.append(0, false, true),
            Step::Heartbeat => {
                let leader = self.follow();
                self.expect_at_once(MessageType::MsgHeartbeatResponse);
                self.send(heartbeat(leader, self.history.node.term, 0))
            }
            Step::Votes => self.vote(),
            Step::Rejects => {
                self.enter_term(Role::Undecided);
                self.promise(MessageType::MsgRequestVoteResponse, 0);
                self.send(vote_request(2, self.history.node.term, (0, 0)))
            }
            _ => Ok(()),
        }
    }

    fn send(&mut self, input: Input) -> Outcome {
        self.inputs.push(input.clone());
        self.bench.done(input)
    }

    fn request(&mut self, input: Input) -> Outcome {
        self.inputs.push(input.clone());
        let refusal = self.bench.taken(input)?.err().map(|refused| refused.text);
        let fact = "nothing is wrong with it";
        must(refusal.is_none(), "a leader refused a request", fact, refusal.unwrap_or_default())
    }

    fn call(&mut self, function: Function, input: Input) -> Outcome {
        self.inputs.push(input.clone());
        self.history.observe(function, self.bench.round(input)?);
        self.receive_messages();
        if function == Function::HandleReady {
            self.advance_reads();
        }
        self.checks.judge(&self.history, || self.history.show_result())?;
        self.history.forget_finished();
        Ok(())
    }

    /// Lets n2 receive the messages of the last call.
    fn receive_messages(&mut self) {
        let term = self.history.node.term;
        for message in self.history.sent.iter().filter(|sent| (sent.to, sent.term) == (2, term)) {
            if message.msg_type() == MessageType::MsgRequestVote {
                self.role = Role::Candidate { has_asked: true };
            }
            let last = message.entries.last().map(|entry| entry.index);
            self.unacknowledged = self.unacknowledged.max(last);
        }
    }

    fn enter_term(&mut self, role: Role) {
        self.history.node.term += 1;
        self.history.node.vote = 0;
        self.history.reads.iter_mut().for_each(|read| read.is_doomed = true);
        self.history.prompt.clear();
        for promise in &mut self.history.promises {
            promise.is_optional |= promise.ready.is_none();
        }
        self.answered = self.questions.len();
        self.unacknowledged = None;
        self.role = role;
    }

    /// Returns the leader that speaks next. If the peer's term cannot have one, it is of a new
    /// term.
    fn follow(&mut self) -> u64 {
        if let Role::Follows(leader) = self.role {
            return leader;
        }
        self.enter_term(Role::Follows(2));
        2
    }

    fn promise(&mut self, kind: MessageType, index: u64) {
        let (term, needs) = (self.history.node.term, self.history.writes_needed());
        let promise = Promise { kind, term, index, needs, ready: None, due: 0, is_optional: false };
        self.history.promises.push(promise);
    }

    fn expect_at_once(&mut self, kind: MessageType) {
        if self.history.has_durable_vote() {
            self.history.prompt.push(kind);
        }
    }

    fn append(&mut self, replaced: usize, has_entry: bool, commits: bool) -> Outcome {
        let log = &self.history.node.log;
        let kept = log.len().saturating_sub(replaced);
        let Some(&base) = log[..kept].last().filter(|base| base.0 >= self.safe) else {
            return Ok(());
        };
        if replaced > 0 {
            self.enter_term(Role::Follows(2));
            self.history.has_replaced = true;
        }
        let leader = self.follow();
        let node = &mut self.history.node;
        let new = has_entry.then_some((base.0 + 1, node.term));
        node.log.truncate(kept);
        node.log.extend(new);
        let (term, last) = (node.term, node.last().0);
        let commit = if commits { last } else { INIT.0 };
        self.safe = self.safe.max(commit);
        self.promise(MessageType::MsgAppendResponse, last);
        let entries = new.iter().map(|&(index, term)| mark(index, term)).collect();
        self.send(append(leader, term, base, entries, commit))
    }

    fn append_older(&mut self) -> Outcome {
        let node = &self.history.node;
        let kept = node.log.partition_point(|&(_, term)| term < node.term);
        let (base, last) = (node.log[kept - 1], node.last().0);
        self.enter_term(Role::Follows(2));
        self.history.has_replaced = true;
        let leader = self.follow();
        let node = &mut self.history.node;
        let older = (base.0 + 1..=last).map(|index| (index, base.1));
        node.log.splice(kept.., older.chain([(last + 1, node.term)]));
        let entries = node.log[kept..].iter().map(|&(index, term)| mark(index, term)).collect();
        let term = node.term;
        self.promise(MessageType::MsgAppendResponse, last + 1);
        self.send(append(leader, term, base, entries, INIT.0))
    }

    fn vote(&mut self) -> Outcome {
        // After a rejection, the vote is the only news for the disk.
        if self.role != Role::Undecided || self.history.node.term == INIT.1 {
            self.enter_term(Role::Undecided);
        }
        self.role = Role::Follows(3);
        self.history.node.vote = 3;
        self.promise(MessageType::MsgRequestVoteResponse, 0);
        self.send(vote_request(3, self.history.node.term, self.history.node.last()))
    }

    fn campaign(&mut self) -> Outcome {
        self.enter_term(Role::Candidate { has_asked: false });
        self.history.node.vote = 1;
        if self.is_alone {
            self.lead();
        } else {
            self.promise(MessageType::MsgRequestVote, 0);
        }
        self.send(Input::Campaign)
    }

    fn lead(&mut self) {
        self.role = Role::Leader;
        self.extend_log();
    }

    fn extend_log(&mut self) -> Place {
        let node = &mut self.history.node;
        node.log.push((node.last().0 + 1, node.term));
        node.last()
    }

    fn propose(&mut self) -> Outcome {
        if self.acknowledged == self.history.node.last() {
            self.expect_at_once(MessageType::MsgAppend);
        }
        self.requests += 1;
        let place = self.extend_log();
        self.history.writes.push((self.requests, place));
        self.request(propose(self.requests, header(), "k", "v"))
    }

    fn acknowledge(&mut self) -> Outcome {
        let Some(index) = self.unacknowledged.take() else { return Ok(()) };
        self.safe = self.safe.max(index);
        self.acknowledged = (index, self.history.node.term);
        self.send(accept(2, self.history.node.term, index))
    }

    fn begin_ready(&mut self) {
        self.readys += 1;
        let due = self.history.writes_needed();
        for promise in self.history.promises.iter_mut().filter(|promise| promise.ready.is_none()) {
            (promise.ready, promise.due) = (Some(self.readys), due);
        }
    }

    fn end_round(&mut self) -> Outcome {
        // Without an input since the last round, there is nothing new to see.
        if matches!(self.inputs.last(), Some(Input::Ready)) {
            return Ok(());
        }
        self.begin_ready();
        self.is_round_open = false;
        self.call(Function::HandleReady, Input::Ready)?;
        if self.history.needs_write {
            self.reports.push(self.history.round.ready.unwrap_or_default());
        }
        Ok(())
    }

    /// Reports that this number of writes is done.
    fn report(&mut self, writes: usize) -> Outcome {
        self.history.done = self.history.done.max(writes);
        self.call(Function::OnPersisted, Input::Persisted(self.reports[writes - 1]))
    }

    fn apply(&mut self, last: u64) -> Outcome {
        let indexes = self.history.applied.0 + 1..=last;
        let mut places = self.history.node.log.clone();
        places.retain(|(index, _)| indexes.contains(index));
        self.history.applied = places.last().copied().unwrap_or(self.history.applied);
        self.call(Function::OnApplied, Input::Applied(places))
    }

    fn read(&mut self, region: u64) -> Outcome {
        self.requests += 1;
        let (number, stage) = (self.requests, Stage::Fresh);
        let deadline = if region == REGION { self.now + 1 } else { u64::MAX };
        let read = Read { number, region, stage, index: 0, deadline, is_doomed: false };
        self.history.reads.push(read);
        self.request(Input::Read { number, header: Header { region, ..header() }, deadline })
    }

    fn expire(&mut self) -> Outcome {
        self.now += 1;
        for read in &mut self.history.reads {
            read.is_doomed |= read.deadline <= self.now;
        }
        self.call(Function::Tick, Input::Tick(1, self.now))
    }

    fn confirm(&mut self, question: usize) -> Outcome {
        self.answered = question + 1;
        for read in &mut self.history.reads {
            if matches!(read.stage, Stage::Asked(own) if own <= question) {
                read.stage = Stage::Answered;
            }
        }
        self.send(heard(2, self.history.node.term, &self.questions[question]))
    }

    /// Notes the progress that the reads must have made in a call of `handle_ready`.
    fn advance_reads(&mut self) {
        let history = &mut self.history;
        let commit = history.round.commit;
        let can_ask = history.node.log.contains(&(commit, history.node.term));
        for read in history.reads.iter_mut().filter(|read| !read.is_doomed) {
            if read.stage == Stage::Fresh && can_ask {
                read.index = commit;
                let asked = Stage::Asked(self.questions.len());
                read.stage = if self.is_alone { Stage::Answered } else { asked };
                history.must_ask = !self.is_alone;
            }
            if read.stage == Stage::Answered {
                read.stage = Stage::Confirmed(commit);
            }
        }
        if history.must_ask {
            self.questions.extend(Bench::contexts(&history.round.sent).pop());
        }
    }
}
