//! A peer between a scripted node and scripted admin commands.

use std::mem;

use prost::Message as _;
use proto::eraftpb::{self, HardState, Message, MessageType, Snapshot, SnapshotMetadata};
use proto::metapb::{self, Region, RegionEpoch};
use proto::raft_cmdpb::{AdminRequest, AdminResponse, RaftRequestHeader};
use proto::raft_serverpb::RaftSnapshotData;
use raftcore::{ReadState, Ready};
use raftkv::apply::{AdminExec, AdminScope, Applied, Apply, ApplyResult, ApplyTask};
use raftkv::callback::{Waiter, callback};
use raftkv::log_store::LogOp;
use raftkv::peer::{Answer, Peer, Read, Round, Write};
use raftkv::peer_storage::{INIT_INDEX, conf_state, create_from_split, first_apply_state};
use raftkv::snapshot::VERSION;
use raftkv::{Refusal, Result, cmd};
use raftkv_harness::scripted::{PEER, REGION, Report, STORE, TERM, ToPeer};
use raftkv_harness::unit::protocol::Entry;
use standalone::Modify;
use standalone::engine::{CF_DEFAULT, WriteBatch};
use standalone::keys::{KeyRange, raw_key};

use super::node::ScriptedNode;
use crate::adapters::plain::{entry, header, log_entry, refused};

/// Accepts every command and change of members. The outcome is the applied index that it sees.
struct ReportApplied;

impl AdminExec for ReportApplied {
    type Outcome = u64;

    fn check(&self, _: &Region, _: &AdminRequest) -> Result<(), Refusal> {
        Ok(())
    }

    fn execute(
        &mut self,
        scope: &mut AdminScope<'_>,
        _: &AdminRequest,
    ) -> Result<(AdminResponse, Option<u64>), Refusal> {
        Ok((AdminResponse::default(), Some(scope.state.applied_index)))
    }

    fn conf_change(
        &mut self,
        scope: &mut AdminScope<'_>,
    ) -> Result<(AdminResponse, Option<u64>), Refusal> {
        self.execute(scope, &AdminRequest::default())
    }
}

pub struct PeerUnderTest {
    peer: Peer<ScriptedNode>,
    apply: Apply<ReportApplied>,
    result: Option<ApplyResult<u64>>,
    /// The applied entries that no Ready has handed out yet.
    unlogged: Vec<Entry>,
    writer: Option<Waiter<Applied>>,
    last_ready: u64,
}

impl PeerUnderTest {
    pub fn new() -> Result<Self> {
        let member = |id, store_id| metapb::Peer { id, store_id, ..Default::default() };
        let region = Region {
            id: REGION,
            start_key: "b".into(),
            end_key: "m".into(),
            region_epoch: Some(RegionEpoch { conf_ver: 4, version: 1 }),
            peers: vec![member(PEER + 1, STORE + 1), member(PEER, STORE)],
        };
        let hard_state = HardState { term: TERM, vote: 0, commit: INIT_INDEX };
        let mut storage = create_from_split(super::empty_log()?, region.clone(), hard_state);
        // The node serves reads, so an entry of its own term must be committed.
        storage.restored(INIT_INDEX, TERM, region.clone(), hard_state);
        let node = ScriptedNode {
            storage,
            term: TERM,
            committed: INIT_INDEX,
            last_index: INIT_INDEX,
            ready: None,
            is_damaged: false,
            read_requests: Vec::new(),
            report: Report::default(),
        };
        Ok(PeerUnderTest {
            peer: Peer::new(node, member(PEER, STORE), INIT_INDEX, 3),
            apply: Apply::new(region, first_apply_state(), ReportApplied),
            result: None,
            unlogged: Vec::new(),
            writer: None,
            last_ready: 0,
        })
    }

    pub fn handle(&mut self, input: ToPeer) -> Result<Report> {
        let mut round = Round::default();
        match input {
            ToPeer::Check(named) => {
                let refusal = self.peer.check(&header(&named)).err();
                self.report().answers.push(refusal.as_ref().map(refused));
            }
            ToPeer::DeleteRange(start, end) => {
                let range =
                    KeyRange { start: raw_key(start.as_bytes()), end: raw_key(end.as_bytes()) };
                let header = RaftRequestHeader { region_id: REGION, ..Default::default() };
                let request =
                    cmd::write_request(header, vec![Modify::DeleteRange { cf: CF_DEFAULT, range }]);
                let (callback, waiter) = callback();
                match self.peer.propose(Write { request, callback, deadline: u64::MAX }) {
                    Ok(()) => self.writer = Some(waiter),
                    Err(turned) => self.report().answers.push(Some(refused(&turned.why))),
                }
            }
            ToPeer::Ready { snapshot, entries, committed } => {
                self.peer.node_mut().ready = Some(self.next_ready(snapshot, entries, committed));
                self.peer.handle_ready(&mut round)?;
            }
            ToPeer::Installed(index) => {
                self.peer.on_installed(index, &mut round);
            }
            ToPeer::Persisted => self.peer.on_persisted(self.last_ready, &mut round)?,
            ToPeer::Apply(entries) => self.apply(entries.into_iter().map(log_entry).collect())?,
            ToPeer::ApplyOfType(entry_type, entry) => {
                self.apply(vec![eraftpb::Entry { entry_type, ..log_entry(entry) }])?;
            }
            ToPeer::Answer => {
                self.log_applied_entries()?;
                let result = self.result.as_mut().expect("the judge must apply entries first");
                self.peer.answer(mem::take(&mut result.entries), &mut round);
            }
            ToPeer::Applied => {
                self.log_applied_entries()?;
                let result = self.result.take().expect("the judge must apply entries first");
                self.report().outcomes = self.peer.on_applied(result, &mut round);
            }
            ToPeer::ProposeMany(count) => {
                let header = RaftRequestHeader { region_id: REGION, ..Default::default() };
                let delete = Modify::Delete { cf: CF_DEFAULT, key: raw_key(b"cherry") };
                let request = cmd::write_request(header, vec![delete]);
                let refusal = (0..count).find_map(|_| {
                    let (request, callback) = (request.clone(), callback().0);
                    self.peer.propose(Write { request, callback, deadline: u64::MAX }).err()
                });
                self.report().answers.extend(refusal.map(|turned| Some(refused(&turned.why))));
            }
            ToPeer::EmptyReady => self.ready_without_a_write(Vec::new(), &mut round)?,
            ToPeer::Read => {
                let header = RaftRequestHeader { region_id: REGION, ..Default::default() };
                let read = Read { header, callback: callback().0, deadline: u64::MAX };
                let refusal = self.peer.read(read).err();
                self.report().answers.extend(refusal.map(|turned| Some(refused(&turned.why))));
                self.peer.handle_ready(&mut round)?;
            }
            ToPeer::Confirm { request, index } => {
                let node = self.peer.node_mut();
                node.committed = node.committed.max(index);
                let context = self.peer.node().read_requests.get(request).cloned();
                let state = context.map(|request_ctx| ReadState { index, request_ctx });
                self.ready_without_a_write(Vec::from_iter(state), &mut round)?;
            }
            ToPeer::FailStorage => self.peer.node_mut().is_damaged = true,
        }
        Ok(self.finish(round))
    }

    fn report(&mut self) -> &mut Report {
        &mut self.peer.node_mut().report
    }

    fn apply(&mut self, entries: Vec<eraftpb::Entry>) -> Result<()> {
        self.unlogged.extend(entries.iter().cloned().map(entry));
        let task = ApplyTask { region: REGION, entries };
        let result = self.apply.apply(task, &mut WriteBatch::new())?;
        let report = self.report();
        report.outcomes.clone_from(&result.outcomes);
        report.written = result.written;
        for (.., applied) in &result.entries {
            let response = applied.as_ref().map(|response| response.encode_to_vec().into());
            report.results.push(response.map_err(refused));
        }
        self.result = Some(result);
        Ok(())
    }

    /// Makes the applied entries durable and committed, because a peer gets no other results (R1).
    fn log_applied_entries(&mut self) -> Result<()> {
        let entries = mem::take(&mut self.unlogged);
        let Some(last) = entries.last() else { return Ok(()) };
        let node = self.peer.node_mut();
        node.term = node.term.max(last.term);
        let mut round = Round::default();
        for (new, committed) in [(entries.clone(), Vec::new()), (Vec::new(), entries)] {
            self.peer.node_mut().ready = Some(self.next_ready(None, new, committed));
            self.peer.handle_ready(&mut round)?;
            self.peer.on_persisted(self.last_ready, &mut round)?;
        }
        Ok(())
    }

    fn ready_without_a_write(
        &mut self,
        read_states: Vec<ReadState>,
        round: &mut Round,
    ) -> Result<()> {
        self.last_ready += 1;
        let ready = Ready { number: self.last_ready, read_states, ..Ready::default() };
        self.peer.node_mut().ready = Some(ready);
        self.peer.handle_ready(round).map(drop)
    }

    fn next_ready(
        &mut self,
        snapshot: Option<u64>,
        entries: Vec<Entry>,
        committed: Vec<Entry>,
    ) -> Ready {
        self.last_ready += 1;
        let commit = snapshot.or(committed.last().map(|entry| entry.index));
        let commit = commit.unwrap_or(self.peer.node().committed);
        let region = self.peer.region();
        let data = RaftSnapshotData {
            region: Some(region.clone()),
            version: VERSION,
            ..Default::default()
        };
        let snapshot = snapshot.map(|index| Snapshot {
            data: data.encode_to_vec().into(),
            metadata: Some(SnapshotMetadata {
                conf_state: Some(conf_state(region)),
                index,
                term: TERM,
            }),
        });
        let msg_type = MessageType::MsgAppendResponse.into();
        let ack = Message { msg_type, from: PEER, to: PEER + 1, term: TERM, ..Default::default() };
        Ready {
            number: self.last_ready,
            hard_state: Some(HardState { term: self.peer.node().term, vote: 0, commit }),
            snapshot,
            entries: entries.into_iter().map(log_entry).collect(),
            committed_entries: committed.into_iter().map(log_entry).collect(),
            must_sync: true,
            persisted_messages: vec![ack],
            ..Ready::default()
        }
    }

    /// Sends the answers of the round, and adds its work to the report.
    fn finish(&mut self, round: Round) -> Report {
        let mut report = mem::take(self.report());
        report.sent = round.messages.len();
        report.log_ops = round.log.ops.len();
        report.ready = round.ready;
        report.tasks = round.apply.iter().map(|task| task.region).collect();
        for op in round.restore.into_iter().flat_map(|restore| restore.then.ops) {
            if let LogOp::Append { entries, .. } = op {
                report.after_snapshot.extend(entries.into_iter().map(entry));
            }
        }
        for answer in round.answers {
            match answer {
                Answer::Write(callback, result) => callback.complete(result),
                Answer::Grant(callbacks, _) => report.granted += callbacks.len(),
                Answer::NoRead(_, why) => report.answers.push(Some(refused(&why))),
            }
        }
        let answer = self.writer.as_mut().and_then(Waiter::try_take).flatten();
        report.answers.extend(answer.map(|result| result.err().as_ref().map(refused)));
        report
    }
}
