//! The answer to a repeated request matches the transaction's fate.
//!
//! One test goes through every small case. A call takes effect, and its answer is lost. Other
//! clients then do two things to the transaction's keys, and the call arrives again. Its sender goes
//! on as an official client does, and concludes that the transaction has committed or has failed.
//! The records in the store must agree.
//!
//! The transaction has two keys, and the calls go to a server's service, without a network.
//!
//! | file | has |
//! |---|---|
//! | `senders.rs` | the transaction's own client, and the clients that finish it after its death |
//! | `world.rs` | the store, the loss of an answer, and the other clients |
//! | `rust_client.rs` | one of these cases with the official Rust client and a real cluster |

mod rust_client;
mod senders;
mod world;

use std::collections::{BTreeMap, BTreeSet};

use proto::kvrpcpb::Op;

use world::World;

const PRIMARY: &str = "a";
const SECONDARY: &str = "b";

/// The calls that write for a transaction. Each must lose an answer in some case.
const CALLS: [&str; 10] = [
    "kv_batch_rollback",
    "kv_check_secondary_locks",
    "kv_check_txn_status",
    "kv_cleanup",
    "kv_commit",
    "kv_pessimistic_lock",
    "kv_pessimistic_rollback",
    "kv_prewrite",
    "kv_resolve_lock",
    "kv_txn_heart_beat",
];

/// The way of committing that the application has chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    TwoPhases,
    Async,
    /// One phase if one request has all keys, and otherwise two.
    OnePhase,
    /// One phase if one request has all keys, and otherwise async commit.
    OnePhaseOrAsync,
}

/// The regions of the two keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Regions {
    One,
    Two,
    /// The region splits while an answer is missing, so one prewrite is repeated as two.
    Splitting,
}

/// How far the transaction's own client gets before it dies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DeathAfter {
    FirstPrewrite,
    AllPrewrites,
    PrimaryCommit,
}

/// The call with which another client finds out the fate of a dead client's transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Question {
    Status,
    Cleanup,
    SecondaryLocks,
}

/// The calls of which one loses its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Story {
    /// The client commits a put of the primary, and this operation on the secondary.
    Commits(Op),
    /// The client gives up before its last prewrite.
    RollsBack,
    /// The client dies, and another one finishes its transaction.
    Dies(DeathAfter, Question),
}

/// Something that another client does while an answer is missing.
#[derive(Debug, Clone, Copy)]
enum Other {
    Locks(&'static str),
    Commits(&'static str),
    RollsBack(&'static str),
    /// It takes the lock on this key for expired.
    Resolves(&'static str),
    /// It resolves all locks, and collects all garbage.
    Collects,
}

const OTHERS: [Other; 9] = [
    Other::Locks(PRIMARY),
    Other::Locks(SECONDARY),
    Other::Commits(PRIMARY),
    Other::Commits(SECONDARY),
    Other::RollsBack(PRIMARY),
    Other::RollsBack(SECONDARY),
    Other::Resolves(PRIMARY),
    Other::Resolves(SECONDARY),
    Other::Collects,
];

#[derive(Debug, Clone, Copy)]
struct Transaction {
    mode: Mode,
    regions: Regions,
    is_pessimistic: bool,
    story: Story,
}

#[derive(Debug, Clone, Copy)]
struct Case {
    transaction: Transaction,
    /// The position of the call that loses its answer, among the story's calls.
    lost: usize,
    others: [Other; 2],
}

/// What has become of a transaction, or what a client believes about that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Committed(u64),
    Failed,
}

/// Returns the stories that a client can have with these options.
fn stories(mode: Mode, regions: Regions, is_pessimistic: bool) -> Vec<Story> {
    let mut stories = [Op::Put, Op::Insert, Op::Del, Op::Lock].map(Story::Commits).to_vec();
    if !is_pessimistic {
        stories.push(Story::Commits(Op::CheckNotExists));
    }
    // A split changes only the repetition of a prewrite.
    if regions == Regions::Splitting {
        return stories;
    }
    let mut deaths = vec![DeathAfter::AllPrewrites];
    if regions == Regions::Two {
        stories.push(Story::RollsBack);
        deaths.extend([DeathAfter::FirstPrewrite, DeathAfter::PrimaryCommit]);
    }
    for death in deaths {
        stories.push(Story::Dies(death, Question::Status));
        stories.push(Story::Dies(death, Question::Cleanup));
        if mode == Mode::Async && death != DeathAfter::PrimaryCommit {
            stories.push(Story::Dies(death, Question::SecondaryLocks));
        }
    }
    stories
}

fn transactions() -> Vec<Transaction> {
    let ways = [
        (Mode::TwoPhases, Regions::Two),
        (Mode::TwoPhases, Regions::Splitting),
        (Mode::Async, Regions::One),
        (Mode::Async, Regions::Two),
        (Mode::Async, Regions::Splitting),
        (Mode::OnePhase, Regions::One),
        (Mode::OnePhase, Regions::Splitting),
        (Mode::OnePhaseOrAsync, Regions::Splitting),
    ];
    let mut all = Vec::new();
    for (mode, regions) in ways {
        for is_pessimistic in [false, true] {
            for story in stories(mode, regions, is_pessimistic) {
                all.push(Transaction { mode, regions, is_pessimistic, story });
            }
        }
    }
    all
}

/// The results of all cases.
#[derive(Default)]
struct Tally {
    cases: usize,
    lost_calls: BTreeSet<&'static str>,
    /// The number of cases in which the store could not know the fate, by the lost call.
    unknowable: BTreeMap<&'static str, usize>,
    wrong: Vec<String>,
}

impl Tally {
    /// Runs a case. Returns false if its story has too few calls to lose that one.
    async fn run(&mut self, case: Case) -> bool {
        let mut world = World::new(case);
        let belief = senders::play(&mut world).await;
        let Some(call) = world.lost_call else { return false };
        let fate = world.fate().await;
        self.cases += 1;
        self.lost_calls.insert(call);
        // These are the exceptions under "Repeated requests" in `errors.md`.
        if belief == Fate::Failed && fate != belief && world.cannot_know {
            *self.unknowable.entry(call).or_default() += 1;
        } else if fate != belief {
            self.wrong
                .push(format!("{call} was repeated: {belief:?}, but it is {fate:?}. {case:?}"));
        }
        true
    }

    /// Loses the answer to each call of a transaction in turn.
    async fn lose_each_call(&mut self, transaction: Transaction, others: [Other; 2]) {
        let mut lost = 0;
        while self.run(Case { transaction, lost, others }).await {
            lost += 1;
        }
    }
}

#[tokio::test]
async fn the_answer_to_a_repeated_request_matches_the_fate_of_its_transaction() {
    let mut tally = Tally::default();
    for transaction in transactions() {
        for first in OTHERS {
            for second in OTHERS {
                tally.lose_each_call(transaction, [first, second]).await;
            }
        }
    }
    let Tally { cases, lost_calls, unknowable, wrong } = tally;
    println!("{cases} cases; the store could not know the fate in these: {unknowable:?}");
    let first = wrong[..wrong.len().min(5)].join("\n");
    assert!(wrong.is_empty(), "{} of {cases} cases end with a false belief:\n{first}", wrong.len());
    assert_eq!(lost_calls, BTreeSet::from(CALLS));
}
