//! Reads: they do not go through the log, and a deposed leader never serves them.
//!
//! A read goes through three steps:
//!
//! ```text
//!   fresh --- consensus is asked ---> asked --- a quorum has answered: index i ---> at i --- applied >= i ---> granted
//! ```
//!
//! All reads of one round share one read index request ([`RaftNode::read_index`]). If the role or
//! the term changes, all waiting reads are refused, because they relied on the old leadership.
//! Their clients look for the new leader. A read changes nothing, so its refusal is always
//! definite.
//!
//! If the node uses leases, the second step needs no messages. Consensus answers at once while the
//! current time ([`RaftNode::set_now`]) is within the lease. This module does not need to know.

use std::collections::VecDeque;

use bytes::Bytes;
use raftcore::ReadState;

use super::{Answer, Micros, Peer, Read, ReadGrant, Round, Turned};
use crate::error::Refusal;
use crate::node::RaftNode;
use crate::region;

/// The maximum number of reads that wait on one peer. The server holds further ones back.
const MAX_READS: usize = 16 << 10;

/// The waiting reads.
#[derive(Default)]
pub(super) struct Reads {
    fresh: Vec<Read>,
    /// Reads that wait for an answer from consensus, keyed by request number.
    asked: VecDeque<(u64, Vec<Read>)>,
    /// Reads that wait until an index is applied, by this index.
    at: VecDeque<(u64, Vec<Read>)>,
    questions: u64,
}

impl Reads {
    pub(super) fn len(&self) -> usize {
        let groups = self.asked.iter().chain(&self.at);
        self.fresh.len() + groups.map(|(_, reads)| reads.len()).sum::<usize>()
    }

    /// Removes and returns all waiting reads.
    pub(super) fn take_all(&mut self) -> Vec<Read> {
        self.extract(|_| true)
    }

    /// Removes and returns the reads whose deadline has passed.
    pub(super) fn expire(&mut self, now: Micros) -> Vec<Read> {
        self.extract(|read| read.deadline <= now)
    }

    fn extract(&mut self, which: impl Fn(&mut Read) -> bool) -> Vec<Read> {
        let mut found = Vec::new();
        let groups = self.asked.iter_mut().chain(&mut self.at).map(|(_, reads)| reads);
        for reads in groups.chain([&mut self.fresh]) {
            found.extend(reads.extract_if(.., &which));
        }
        self.asked.retain(|(_, reads)| !reads.is_empty());
        self.at.retain(|(_, reads)| !reads.is_empty());
        found
    }
}

impl<N: RaftNode> Peer<N> {
    /// Accepts a read, or returns it to the caller with a refusal.
    ///
    /// # Errors
    /// See [`Peer::propose`]. All refusals are definite.
    pub fn read(&mut self, mut read: Read) -> Result<(), Box<Turned<Read>>> {
        if let Err(why) = self.check(&read.header) {
            return Turned::back(why, read);
        }
        if self.reads.len() >= MAX_READS {
            let why = Refusal::Later("too many reads are waiting".into());
            return Turned::back(why, read);
        }
        // Record the leadership that this read relies on.
        read.header.term = self.node.status().term;
        self.reads.fresh.push(read);
        Ok(())
    }

    /// Asks consensus for an index, if new reads have come since the last round.
    pub(super) fn advance_reads(&mut self) {
        if !self.reads.fresh.is_empty() {
            self.ask_for_reads();
        }
    }

    /// Grants the reads whose index is applied, if there are any.
    pub(super) fn grant_reads(&mut self, round: &mut Round) {
        // A store that is full takes no Ready, so `handle_ready` may not have seen the new term. A
        // grant would carry that term, and a write that was decided from the old data would pass.
        self.drop_reads_of_the_deposed(round);
        if self.reads.at.front().is_some_and(|(index, _)| *index <= self.applied) {
            self.grant(round);
        }
    }

    /// Asks consensus for one index on behalf of all fresh reads. There is at least one.
    ///
    /// - Only an answer to a request that was made after a read arrived may confirm that read. An
    ///   answer has the context of its request, and may arrive after its reads have expired.
    /// - Consensus refuses until the leader has committed an entry of its own term. No read is lost
    ///   or refused for that: a later round asks again.
    fn ask_for_reads(&mut self) {
        // BEGIN SOLUTION 2B.read
        // A number is never used again, even if its reads have expired. Otherwise a late answer
        // could confirm a newer read, which might then miss an acknowledged write.
        let question = self.reads.questions + 1;
        if self.node.read_index(Bytes::copy_from_slice(&question.to_be_bytes())).is_err() {
            // Thesis 6.4: a new leader does not know yet how much is committed. The reads stay
            // fresh, and the next round asks again until their deadline.
            return;
        }
        self.reads.questions = question;
        let group = std::mem::take(&mut self.reads.fresh);
        self.reads.asked.push_back((question, group));
        // END SOLUTION
    }

    /// Handles an answer from consensus. The reads that it confirms wait until `state.index` is
    /// applied.
    ///
    /// Answers come in the order of the requests, but one may be missing. So an answer confirms the
    /// reads of its own request and of earlier ones, and never those of a later one.
    pub(super) fn reads_answered(&mut self, state: &ReadState) {
        // BEGIN SOLUTION 2B.read
        let Ok(number) = <[u8; 8]>::try_from(&state.request_ctx[..]) else { return };
        let question = u64::from_be_bytes(number);
        // An answer proves only that this peer led after its own question. A later read may have
        // arrived after a new leader's write, and would miss it. Earlier groups count, too, or one
        // missing answer would block the queue until its reads expire.
        while let Some((asked, _)) = self.reads.asked.front()
            && *asked <= question
            && let Some((_, group)) = self.reads.asked.pop_front()
        {
            self.reads.at.push_back((state.index, group));
        }
        // END SOLUTION
    }

    /// Grants every confirmed read whose index readers can see ([`Peer::applied`]), and no other.
    ///
    /// A grant has the current term, and the region that the read's header names: this region or
    /// its tail. The store opens the view of the data when it sends the answer.
    fn grant(&mut self, round: &mut Round) {
        // BEGIN SOLUTION 2B.read
        let mut granted = Vec::new();
        // Thesis 6.4: the writer of an entry may have its answer while the value is still in a
        // batch. A read that was granted before the batch is committed would miss that write.
        while let Some((index, _)) = self.reads.at.front()
            && *index <= self.applied
            && let Some((_, group)) = self.reads.at.pop_front()
        {
            granted.extend(group);
        }
        let term = self.node.status().term;
        let here = self.region().clone();
        let (ours, tails): (Vec<Read>, Vec<Read>) =
            granted.into_iter().partition(|read| read.header.region_id == here.id);
        let tail = region::tail_of(&here);
        for (reads, region) in [(ours, here), (tails, tail)] {
            if !reads.is_empty() {
                let callbacks = reads.into_iter().map(|read| read.callback).collect();
                round.answers.push(Answer::Grant(callbacks, ReadGrant { region, term }));
            }
        }
        // END SOLUTION
    }

    /// Refuses the reads that relied on a leadership that has ended.
    pub(super) fn drop_reads_of_the_deposed(&mut self, round: &mut Round) {
        if self.reads.len() == 0 {
            return;
        }
        let status = self.node.status();
        let deposed = |read: &mut Read| !status.is_leader() || read.header.term != status.term;
        let dropped = self.reads.extract(deposed);
        self.refuse_reads(dropped, round);
    }

    /// Refuses these reads with `NotLeader`. A leader that cannot serve them names no leader. If it
    /// named itself, its clients would retry in a tight loop until it could reach a majority.
    pub(super) fn refuse_reads(&self, reads: Vec<Read>, round: &mut Round) {
        let other = self.certain_leader().filter(|_| !self.node.status().is_leader());
        for read in reads {
            let refusal = region::not_leader(read.header.region_id, other);
            round.answers.push(Answer::NoRead(read.callback, refusal));
        }
    }
}
