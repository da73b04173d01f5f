//! The pieces of work of a client: how they are sent, answered, paused, split and given up.
//!
//! ```text
//!            keys grouped by region                 region error, or no answer
//!   start -------------------------> at a store ------------------------------> pause --> start
//!                                       | locked                          (attempts are counted)
//!                                       v
//!                 ask at the primary; resolve the lock; start        (see `resolve.rs`)
//! ```

use proto::kvrpcpb::{CheckTxnStatusResponse, LockInfo, Op};

use super::read::refusal_of;
use super::regions::Again;
use super::{Answer, Client, Effect, Key, Outcome, Phase, Request, Response};
use crate::TimeStamp;
use crate::mvcc::key::encode;

/// The purpose of a piece of work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Job {
    /// Get the start timestamp.
    Begin,
    /// Read keys.
    Read,
    /// Lock keys.
    Prewrite,
    /// Get the commit timestamp.
    TimeToCommit,
    CommitPrimary(TimeStamp),
    /// Commit the other keys of a committed transaction, in the background. Contains its start and
    /// commit timestamps.
    CommitRest(TimeStamp, TimeStamp),
    /// Roll back the keys of an aborted transaction, in the background. Contains its start
    /// timestamp.
    Rollback(TimeStamp),
}

/// The next request for a piece of work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// The request of the job itself.
    Job,
    /// A timestamp, either as the job's result or to check the status of a lock's owner at this
    /// time.
    Timestamp,
    /// Check the status of the first lock's owner, at this time.
    Check(TimeStamp),
    /// Resolve the first lock. Its owner has committed at this timestamp, or (zero) was rolled
    /// back.
    Resolve(TimeStamp),
}

/// A piece of work.
#[derive(Debug, Clone)]
pub(super) struct Work {
    /// The user's call that it belongs to.
    call_id: u64,
    pub job: Job,
    pub keys: Vec<Key>,
    pub step: Step,
    /// The locks that block it.
    pub locks: Vec<LockInfo>,
    tries: u32,
    pause_ms: u64,
}

impl Work {
    /// Returns the same work, blocked by these locks.
    pub fn met(self, locks: Vec<LockInfo>) -> Work {
        Work { locks, ..self }
    }

    /// Returns the same work for only these keys.
    fn part(&self, keys: Vec<Key>) -> Work {
        let (call, job, step, tries, pause) =
            (self.call_id, self.job, self.step, self.tries, self.pause_ms);
        Work { call_id: call, job, keys, step, locks: self.locks.clone(), tries, pause_ms: pause }
    }

    fn is_in_background(&self) -> bool {
        matches!(self.job, Job::CommitRest(..) | Job::Rollback(_))
    }

    /// Returns the keys that determine the region of the next request.
    fn route(&self) -> Vec<Key> {
        match (self.step, self.locks.first()) {
            (Step::Check(_), Some(lock)) => vec![lock.primary_lock.to_vec()],
            (Step::Resolve(_), Some(lock)) => vec![lock.key.to_vec()],
            _ => self.keys.clone(),
        }
    }
}

impl Client {
    /// Starts a job.
    pub(super) fn start(&mut self, job: Job, keys: Vec<Key>) {
        let step =
            if matches!(job, Job::Begin | Job::TimeToCommit) { Step::Timestamp } else { Step::Job };
        let pause = self.config.pauses.0;
        let work = Work {
            call_id: self.call,
            job,
            keys,
            step,
            locks: Vec::new(),
            tries: 0,
            pause_ms: pause,
        };
        self.send(work);
    }

    /// Returns true if the call that needed this work has ended.
    pub(super) fn is_stale(&self, work: &Work) -> bool {
        work.call_id != self.call && !work.is_in_background()
    }

    /// Sends the next requests, one or more for each region. First asks for regions that are
    /// unknown.
    pub(super) fn send(&mut self, work: Work) {
        if work.step == Step::Timestamp {
            let id = self.ask(work, None);
            return self.effects.push(Effect::AskTimestamp { id });
        }
        let (parts, unknown) = self.regions.group(&work.route());
        for (known, keys) in parts {
            // A request about a lock goes to the lock's region, and the job's keys stay together.
            let parts = if work.step == Step::Job {
                self.cut(work.job, keys)
            } else {
                vec![work.keys.clone()]
            };
            for keys in parts {
                let part = work.part(keys);
                let mut request = self.request(&part);
                request.set_context(known.context());
                let (store, region) = (known.leader.store_id, known.region.id);
                let id = self.ask(part, Some(region));
                self.effects.push(Effect::Send { id, store, request: Box::new(request) });
            }
        }
        if let Some(first) = unknown.first() {
            let position = encode(first);
            let rest = if work.step == Step::Job { Work { keys: unknown, ..work } } else { work };
            let id = self.ask(rest, None);
            self.effects.push(Effect::AskRegion { id, position });
        }
    }

    fn ask(&mut self, work: Work, region: Option<u64>) -> u64 {
        self.next_id += 1;
        self.asked.insert(self.next_id, (work, region));
        self.next_id
    }

    /// Creates the request for a part of the work.
    fn request(&self, part: &Work) -> Request {
        match (part.step, part.job, part.locks.first()) {
            (Step::Check(at), _, Some(lock)) => self.check_request(lock, at),
            (Step::Resolve(commit_ts), _, Some(lock)) => Self::resolve_request(lock, commit_ts),
            (_, Job::CommitPrimary(at), _) => {
                Self::commit_request(self.txn.start_ts, at, &part.keys)
            }
            (_, Job::CommitRest(start, at), _) => Self::commit_request(start, at, &part.keys),
            (_, Job::Rollback(start), _) => Self::rollback_request(start, &part.keys),
            (_, Job::Prewrite, _) => self.make_async(self.prewrite_request(&part.keys), &part.keys),
            _ => self.read_request(&part.keys),
        }
    }

    /// Handles an answer.
    pub(super) fn take(&mut self, mut work: Work, region: Option<u64>, answer: Answer) {
        match (answer, region) {
            (Answer::Timestamp(ts), None) if work.step == Step::Timestamp => match work.job {
                Job::Begin => {
                    self.txn.start_ts = ts;
                    self.phase = Phase::Active;
                    self.done(Outcome::Began(ts));
                }
                Job::TimeToCommit => self.commit_at(ts),
                _ => {
                    work.step = Step::Check(ts);
                    self.send(work);
                }
            },
            (Answer::Region(found, Some(leader)), None) => {
                self.regions.learn(*found, leader);
                self.send(work);
            }
            (Answer::Response(response), Some(region)) => match response.region_error() {
                None => self.respond(work, *response),
                Some(error) => match self.regions.refused(region, error) {
                    Again::AtOnce => self.again(work, 0),
                    Again::AfterAPause => self.pause(work),
                },
            },
            // No answer, or an unexpected one: the connection failed, or the leader is gone or
            // unknown.
            (_, region) => {
                if let Some(region) = region {
                    self.regions.forget(region);
                    self.note_unsure(&work);
                }
                self.pause(work);
            }
        }
    }

    /// Handles a store's response that has no region error.
    fn respond(&mut self, work: Work, response: Response) {
        match (work.step, response) {
            (Step::Check(_), Response::CheckTxnStatus(response)) => {
                self.take_status(work, &response);
            }
            (Step::Resolve(_), Response::ResolveLock(response)) => self.resolved(work, &response),
            (Step::Job, Response::BatchGet(response)) => match refusal_of(&response) {
                Some(why) => self.fail_read(why),
                None => self.have_read(work, &response),
            },
            (Step::Job, Response::Prewrite(response)) => self.prewrite_answered(work, &response),
            (Step::Job, Response::Commit(response)) => {
                // Ignore responses for secondaries. The transaction is already committed, and a
                // missing lock was resolved by another client.
                if let Job::CommitPrimary(_) = work.job {
                    self.primary_committed(&response);
                }
            }
            // Ignore a refused rollback: other clients have already decided about this transaction.
            (Step::Job, Response::BatchRollback(_)) => {}
            _ => {
                self.note_unsure(&work);
                self.pause(work);
            }
        }
    }

    /// Handles the status of the first lock's owner. If that lock is pessimistic, its primary may
    /// be abandoned while the owner has committed at another one. So the status is forgotten before
    /// any other lock can get it.
    fn take_status(&mut self, work: Work, response: &CheckTxnStatusResponse) {
        let pessimistic = work.locks.first().filter(|lock| lock.lock_type() == Op::PessimisticLock);
        let owner = pessimistic.map(|lock| TimeStamp::new(lock.lock_version));
        self.checked(work, response);
        if let Some(owner) = owner {
            self.fates.remove(&owner);
        }
    }

    /// Records that a request without an answer may have committed the transaction.
    fn note_unsure(&mut self, work: &Work) {
        let prewrite_commits = self.in_one_phase(&work.keys) || self.txn.async_ts.is_some();
        let committing = matches!(work.job, Job::CommitPrimary(_))
            || (work.job == Job::Prewrite && prewrite_commits);
        if work.step == Step::Job
            && committing
            && let Phase::Committing { unsure } | Phase::Prewriting { unsure, .. } = &mut self.phase
        {
            *unsure = true;
        }
    }

    /// Sends a piece of work again after its pause.
    pub(super) fn pause(&mut self, mut work: Work) {
        let pause = work.pause_ms;
        work.pause_ms = (pause * 2).min(self.config.pauses.1);
        self.again(work, pause);
    }

    /// Sends a piece of work again after `pause` milliseconds, or gives up after too many attempts.
    pub(super) fn again(&mut self, mut work: Work, pause: u64) {
        work.tries += 1;
        if work.tries >= self.config.tries {
            return self.give_up(&work);
        }
        if work.step != Step::Job
            && !matches!(work.job, Job::Begin | Job::TimeToCommit)
            && pause > 0
        {
            // Start again with the job, because the lock may be gone by then.
            work.step = Step::Job;
            work.locks.clear();
        }
        if pause == 0 {
            self.send(work);
        } else {
            self.sleeping.push((self.now + pause, work));
        }
    }

    fn give_up(&mut self, work: &Work) {
        let why = match work.locks.first() {
            Some(lock) => format!("{} is locked by {}", lock.key.escape_ascii(), lock.lock_version),
            None => format!("there was no answer in {} tries", work.tries),
        };
        match &self.phase {
            _ if work.is_in_background() => {}
            Phase::Beginning => {
                self.end(Outcome::Failed(why));
            }
            Phase::Reading { .. } => self.fail_read(why),
            Phase::Committing { unsure: true } | Phase::Prewriting { unsure: true, .. } => {
                self.end(Outcome::Unknown(why));
            }
            _ => self.abort(why),
        }
    }
}
