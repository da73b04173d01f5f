//! Compares the journaled log with a simple model, over random changes and restarts.
//!
//! ```text
//! LOG_CASES=1000 cargo test -p raftkv --lib wal::tests --nocapture
//! ```

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;

use prost::Message as _;
use proto::eraftpb::{Entry, HardState};
use proto::raft_serverpb::RaftLocalState;
use sim::rng::Rng;
use standalone::engine::{CF_DEFAULT, Engine, Options};

use crate::log_store::{LogBatch, LogOp, LogStore, RedbLog, WalLog};

/// The length of the journal. It is small, so that it is often full, and some batches do not fit.
const JOURNAL_BYTES: usize = 64 << 10;

const REGIONS: usize = 3;

/// The expected log of one region.
#[derive(Default)]
struct Model {
    entries: BTreeMap<u64, Entry>,
    compacted: u64,
    state: Option<RaftLocalState>,
}

impl Model {
    fn last(&self) -> u64 {
        self.entries.last_key_value().map_or(self.compacted, |(&index, _)| index)
    }

    /// Makes a random change to this model and returns the change.
    fn change(&mut self, region: u64, rng: &mut Rng) -> LogOp {
        let last = self.last();
        match rng.below(20) {
            0 => {
                *self = Model { compacted: last + rng.below(5) as u64, ..Model::default() };
                LogOp::Clear { region }
            }
            1..=3 if last > self.compacted => {
                self.compacted += 1 + below(rng, last - self.compacted);
                self.entries = self.entries.split_off(&(self.compacted + 1));
                LogOp::Compact { region, index: self.compacted }
            }
            4..=7 => {
                let hard_state =
                    Some(HardState { term: rng.below(9) as u64, ..HardState::default() });
                self.state = Some(RaftLocalState { hard_state, last_index: last });
                LogOp::State { region, state: self.state.expect("it was just set") }
            }
            _ => {
                // Some entries replace old ones.
                let kept = below(rng, 1 + (last - self.compacted).min(4));
                let first = last + 1 - kept;
                let size = [10, 1000, 30_000][rng.below(3)];
                let count = 1 + rng.below(8) as u64;
                let entry = |index| Entry {
                    index,
                    term: rng.below(1000) as u64,
                    data: vec![7; rng.below(size)].into(),
                    ..Entry::default()
                };
                let entries: Vec<Entry> = (first..first + count).map(entry).collect();
                self.entries.split_off(&first);
                self.entries.extend(entries.iter().map(|entry| (entry.index, entry.clone())));
                LogOp::Append { region, entries }
            }
        }
    }

    /// Returns the entries `low..high` that fit into `max_size` bytes, but at least one.
    fn read(&self, low: u64, high: u64, max_size: u64) -> Vec<Entry> {
        let mut size = 0;
        let fits = |entry: &&Entry| {
            size += entry.encoded_len() as u64;
            size <= max_size || entry.index == low
        };
        self.entries.range(low..high).map(|(_, entry)| entry).take_while(fits).cloned().collect()
    }
}

/// Returns a random number below `limit`.
fn below(rng: &mut Rng, limit: u64) -> u64 {
    rng.below(usize::try_from(limit).expect("logs are short here")) as u64
}

fn open(dir: &Path) -> WalLog {
    let options = Options { cfs: vec![CF_DEFAULT], ..Options::default() };
    let table = Engine::open(dir, "raft.redb", &options).expect("it can be opened");
    let mut options = File::options();
    options.read(true).write(true).create(true).truncate(false);
    let journal = options.open(dir.join("raft.wal")).expect("it can be opened");
    let journal = redb::backends::FileBackend::new(journal);
    WalLog::open(RedbLog::new(table), journal, JOURNAL_BYTES).expect("it is not damaged")
}

#[test]
#[holes::skip_if_unwritten]
fn the_journaled_log_has_all_written_entries() {
    let cases = std::env::var("LOG_CASES").map_or(20, |text| text.parse().expect("a number"));
    for seed in 0..cases {
        let (mut rng, dir) = (Rng::new(seed), tempfile::tempdir().expect("there is room"));
        let (mut log, mut models) = (open(dir.path()), BTreeMap::<u64, Model>::new());
        for step in 0..100 {
            let mut batch = LogBatch { ops: Vec::new(), sync: rng.below(4) == 0 };
            for _ in 0..rng.below(6) {
                let region = 1 + rng.below(REGIONS) as u64;
                let model = models.entry(region).or_default();
                batch.ops.push(model.change(region, &mut rng));
            }
            log.commit(&batch).expect("the disk works");
            if rng.below(20) == 0 {
                drop(log);
                log = open(dir.path());
            }
            for (&region, model) in &models {
                let at = format!("seed {seed}, step {step}, region {region}");
                assert_eq!(log.state(region).expect("the disk works"), model.state, "{at}");
                let held = model.last() - model.compacted;
                if held == 0 {
                    continue;
                }
                let low = model.compacted + 1 + below(&mut rng, held);
                let high = low + 1 + below(&mut rng, model.last() + 1 - low);
                let max_size = [0, 500, 20_000, u64::MAX][rng.below(4)];
                let found = log.entries(region, low, high, max_size).expect("the disk works");
                assert!(found == model.read(low, high, max_size), "{at}: entries {low}..{high}");
            }
        }
    }
}
