//! Runs one program with the Rust client and on a map, and compares each result.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;
use interop::pd::Leader;
use proto::kvrpcpb::PessimisticRollbackRequest;
use tikv_client::{Error, KvPair, TimestampExt as _, Transaction};

use super::families::{Before, End, First, Locking, Op, Others, Program};
use super::{Fault, World, optimistic, pessimistic};

pub(super) type Map = BTreeMap<String, String>;

/// The first difference from the map.
pub(super) struct Wrong(pub(super) String);

impl From<Error> for Wrong {
    fn from(error: Error) -> Wrong {
        Wrong(format!("a call has failed: {error}"))
    }
}

pub(super) fn text(bytes: impl Into<Vec<u8>>) -> String {
    String::from_utf8(bytes.into()).expect("the test writes only text")
}

pub(super) fn map_of(pairs: impl Iterator<Item = KvPair>) -> Map {
    pairs.map(|KvPair(key, value)| (text(key), text(value))).collect()
}

/// Returns the number of the program that owns a key.
pub(super) fn owner(key: &str) -> usize {
    key[2..6].parse().expect("each key has a number")
}

/// A program with its own keys, and the state of its map.
pub(super) struct Run {
    pub(super) program: Program,
    pub(super) number: usize,
    /// The committed values of the program's keys.
    pub(super) stored: Map,
    /// The values that the transaction must see.
    seen: Map,
    /// True if the transaction has written or locked K.
    holds_key: bool,
    /// True if an insert of an existing key was accepted, so that the commit must fail.
    is_doomed: bool,
    /// True if the client has ended the transaction, and must remove its locks by itself.
    pub(super) is_tidy: bool,
    pub(super) faults: BTreeSet<Fault>,
    pub(super) wrong: Option<Wrong>,
}

impl Run {
    pub(super) fn new(number: usize, program: Program) -> Run {
        let mut run = Run {
            program,
            number,
            stored: Map::new(),
            seen: Map::new(),
            holds_key: false,
            is_doomed: false,
            is_tidy: false,
            faults: BTreeSet::new(),
            wrong: None,
        };
        if run.program.before == Before::Present {
            run.stored.insert(run.key('k'), "old".into());
        }
        run.seen.clone_from(&run.stored);
        run
    }

    /// Returns the key with this letter. The regions are split at `g` and `t`.
    pub(super) fn key(&self, letter: char) -> String {
        let region = if matches!(letter, 'a' | 'z') { letter } else { 'm' };
        format!("{region}/{:04}/{letter}", self.number)
    }

    fn keys(&self) -> [String; 5] {
        ['a', 'b', 'k', 'x', 'z'].map(|letter| self.key(letter))
    }

    /// Keeps the first difference.
    pub(super) fn note(&mut self, result: Result<(), Wrong>) {
        self.wrong = self.wrong.take().or(result.err());
    }

    /// Runs the transaction to its end.
    pub(super) async fn transact(&mut self, world: &World) -> Result<(), Wrong> {
        let mut txn = world.client.begin_with_options(self.program.options()).await?;
        let (earlier, later) = match self.program.others {
            Others::None => (None, None),
            Others::SameRegion => (Some('b'), Some('x')),
            Others::OtherRegions => (Some('a'), Some('z')),
            Others::OneLater => (None, Some('z')),
        };
        self.put_other(&mut txn, earlier).await?;
        for (step, op) in self.program.ops.clone().into_iter().enumerate() {
            match AssertUnwindSafe(self.apply(&mut txn, step, op)).catch_unwind().await {
                Ok(result) => result?,
                Err(_) if op == Op::Scan && self.is_doomed => {
                    self.faults.insert(Fault::ScanPanicsAfterInsertOfExistingKey);
                }
                Err(_) => return Err(Wrong(format!("the client has panicked in {op:?}"))),
            }
        }
        self.put_other(&mut txn, later).await?;
        match self.program.end {
            End::Commit => self.commit(txn).await,
            End::CommitAfterRival => {
                self.let_rival_commit(world, &txn).await?;
                self.commit(txn).await
            }
            End::Rollback => {
                self.is_tidy = true;
                Ok(txn.rollback().await?)
            }
            End::Drop => Ok(()),
        }
    }

    async fn put_other(
        &mut self,
        txn: &mut Transaction,
        letter: Option<char>,
    ) -> Result<(), Wrong> {
        if let Some(letter) = letter {
            txn.put(self.key(letter), "other").await?;
            self.seen.insert(self.key(letter), "other".into());
        }
        Ok(())
    }

    async fn apply(&mut self, txn: &mut Transaction, step: usize, op: Op) -> Result<(), Wrong> {
        let key = self.key('k');
        // An empty value, a long one and a short one are stored in different ways.
        let value = ["first".to_owned(), "long".repeat(70), String::new()][step].clone();
        match op {
            Op::Put => {
                txn.put(key.clone(), value.clone()).await?;
                self.seen.insert(key, value);
            }
            Op::Insert => return self.insert(txn, step, value).await,
            Op::Delete => {
                txn.delete(key.clone()).await?;
                self.seen.remove(&key);
            }
            Op::Lock => txn.lock_keys([key]).await?,
            Op::Get | Op::GetForUpdate | Op::BatchGet | Op::Scan => {
                self.read(txn, step, op).await?;
            }
        }
        self.holds_key |= !matches!(op, Op::Get | Op::BatchGet | Op::Scan);
        Ok(())
    }

    /// An insert of an existing key must fail, either at once or in the commit.
    async fn insert(
        &mut self,
        txn: &mut Transaction,
        step: usize,
        new: String,
    ) -> Result<(), Wrong> {
        let key = self.key('k');
        let exists = self.seen.contains_key(&key);
        match txn.insert(key.clone(), new.clone()).await {
            Ok(()) => {
                self.is_doomed |= exists;
                self.holds_key = true;
                self.seen.insert(key, new);
            }
            Err(error) if !says_exists(&error) => return Err(error.into()),
            Err(_) if exists => {}
            Err(_) if self.is_pessimistic_after(step, &[Op::Delete]) => {
                self.faults.insert(Fault::PessimisticInsertIgnoresOwnDelete);
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    async fn read(&mut self, txn: &mut Transaction, step: usize, op: Op) -> Result<(), Wrong> {
        let key = self.key('k');
        let pair = |value| KvPair::new(key.clone(), value);
        let found = match op {
            Op::Get => map_of(txn.get(key.clone()).await?.into_iter().map(pair)),
            Op::GetForUpdate => {
                map_of(txn.get_for_update(key.clone()).await?.into_iter().map(pair))
            }
            Op::BatchGet => map_of(txn.batch_get([key.clone(), self.key('b'), key.clone()]).await?),
            _ => map_of(txn.scan(self.key('b')..self.key('y'), 10).await?),
        };
        // The programs that read write no other keys.
        if found == self.seen {
            return Ok(());
        }
        let writes = [Op::Put, Op::Insert, Op::Delete];
        let fault = match op {
            _ if found != self.stored => None,
            Op::GetForUpdate if self.is_pessimistic_after(step, &writes) => {
                Some(Fault::PessimisticGetForUpdateIgnoresOwnWrites)
            }
            Op::Scan if self.program.ops[..step].contains(&Op::Insert) => {
                Some(Fault::ScanMissesInsertedKey)
            }
            _ => None,
        };
        let wrong = || Wrong(format!("{op:?} finds {found:?} instead of {:?}", self.seen));
        self.faults.insert(fault.ok_or_else(wrong)?);
        Ok(())
    }

    /// Returns true if the transaction is pessimistic, and has made one of `ops` before this step.
    fn is_pessimistic_after(&self, step: usize, ops: &[Op]) -> bool {
        self.program.locking == Locking::Pessimistic
            && self.program.ops[..step].iter().any(|op| ops.contains(op))
    }

    async fn let_rival_commit(&mut self, world: &World, txn: &Transaction) -> Result<(), Wrong> {
        let key = self.key('k');
        if self.program.locking == Locking::Pessimistic {
            // Other clients remove an expired lock with this call.
            let release = async |(mut store, context): Leader| {
                let request = PessimisticRollbackRequest {
                    context: Some(context),
                    start_version: txn.start_timestamp().version(),
                    for_update_ts: u64::MAX,
                    keys: vec![key.clone().into()],
                };
                let answer = store.kv_pessimistic_rollback(request).await.unwrap().into_inner();
                (answer.region_error, answer.errors)
            };
            assert_eq!(world.cluster.ask_leader(&key, release).await, []);
        }
        let mut rival = world.client.begin_with_options(optimistic()).await?;
        rival.put(key.clone(), "rival").await?;
        rival.commit().await?;
        self.stored.insert(key.clone(), "rival".into());
        self.seen.insert(key, "rival".into());
        self.is_doomed |= self.holds_key;
        Ok(())
    }

    async fn commit(&mut self, mut txn: Transaction) -> Result<(), Wrong> {
        match (txn.commit().await, self.is_doomed) {
            (Ok(_), false) => {
                self.stored.clone_from(&self.seen);
                self.is_tidy = true;
                Ok(())
            }
            (Ok(_), true) => Err(Wrong("the commit succeeds, but must fail".into())),
            (Err(error), true) if is_about_a_key(&error) => Ok(()),
            (Err(error), _) => Err(error.into()),
        }
    }

    /// Lets a reader or a writer meet the program's locks, unless they are left to `gc`.
    pub(super) async fn meet_locks(&mut self, world: &World) -> Result<(), Wrong> {
        match self.program.first {
            First::Gc => Ok(()),
            First::Reader => {
                let mut reader = world.client.begin_with_options(optimistic()).await?;
                self.compare("a reader", &map_of(reader.batch_get(self.keys()).await?))
            }
            First::Writer => {
                // This key is a secondary, so the writer must ask at another one.
                let is_near = self.program.others == Others::SameRegion;
                let key = self.key(if is_near { 'x' } else { 'z' });
                let mut writer = world.client.begin_with_options(pessimistic()).await?;
                let found = writer.get_for_update(key.clone()).await?.map(text);
                writer.put(key.clone(), "writer").await?;
                writer.commit().await?;
                let expected = self.stored.insert(key, "writer".into());
                if found != expected {
                    return Err(Wrong(format!("a writer finds {found:?} instead of {expected:?}")));
                }
                Ok(())
            }
        }
    }

    /// Compares the program's keys among `found` with the committed values of the map.
    pub(super) fn compare(&self, who: &str, found: &Map) -> Result<(), Wrong> {
        let pair = |key| found.get(&key).map(|value| (key, value.clone()));
        let found: Map = self.keys().into_iter().filter_map(pair).collect();
        if found != self.stored {
            return Err(Wrong(format!("{who} finds {found:?} instead of {:?}", self.stored)));
        }
        Ok(())
    }
}

/// Returns true if the error, or one inside it, passes the test.
fn contains(error: &Error, test: fn(&Error) -> bool) -> bool {
    match error {
        Error::ExtractedErrors(errors) | Error::MultipleKeyErrors(errors) => {
            errors.iter().any(|error| contains(error, test))
        }
        Error::PessimisticLockError { inner, .. } => contains(inner, test),
        error => test(error),
    }
}

fn says_exists(error: &Error) -> bool {
    contains(error, |error| match error {
        Error::KeyError(error) => error.already_exist.is_some(),
        error => matches!(error, Error::DuplicateKeyInsertion),
    })
}

/// Returns true if a store has refused a key. The outcome of such a call is certain.
fn is_about_a_key(error: &Error) -> bool {
    contains(error, |error| matches!(error, Error::KeyError(_)))
}
