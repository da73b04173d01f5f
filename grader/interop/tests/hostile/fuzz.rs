//! Fuzzes the readers of the journal, of snapshots and of saved state.
//!
//! Each case changes valid data and then repairs its checksums, as a faulty writer would. A reader
//! may refuse the result, but must not panic or hang. A snapshot must not stop its receiver, or
//! change data outside its region. The changes are random, and not guided by coverage.
//!
//! By default, each test runs a few hundred cases. This command runs each for ten minutes:
//!
//! ```text
//! FUZZ_SECONDS=600 cargo test -p interop --test main -- hostile::fuzz --nocapture
//! ```

use std::fs::{self, File};
use std::panic::catch_unwind;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use multiraft::membership::Node;
use multiraft::raftstore::{Config, Effect, Store};
use multiraft::scheduler::{self, Cluster};
use prost::Message as _;
use prost::bytes::Bytes;
use proto::eraftpb::{Message, MessageType, Snapshot};
use proto::metapb::{self, Peer, Region, RegionEpoch};
use proto::pdpb::{AllocIdRequest, BootstrapRequest, RequestHeader, TsoRequest};
use proto::raft_cmdpb::RaftRequestHeader;
use proto::raft_serverpb::{RaftMessage, RaftSnapshotData};
use raftkv::log_store::{LogStore, RedbLog, WalLog};
use raftkv::snapshot::SnapSource;
use raftkv::snapshot::part::Part;
use raftkv::store::{Request, answer};
use raftkv::{Result, cmd};
use redb::backends::FileBackend;
use standalone::Modify;
use standalone::engine::{
    CF_DEFAULT, DATA_CFS, Direction, Durability, Engine, Options, WriteBatch,
};
use standalone::keys::KeyRange;

use super::damage::number;
use super::{Noise, mutate};

const REGION: u64 = 1;
const JOURNAL_BYTES: usize = 4 << 10;

/// The seeds above 400 that have found a fault. They always run.
const FINDINGS: [u64; 4] = [3504, 4527, 4689, 9114];

/// Runs `case` with one seed after the other. It returns true if the reader has accepted the data.
fn fuzz(case: fn(&mut Noise) -> bool) {
    let run = |seed: u64| case(&mut Noise(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
    for seed in FINDINGS {
        run(seed);
    }
    let seconds = std::env::var("FUZZ_SECONDS").map_or(0, |text| text.parse().expect("a number"));
    let end = Instant::now() + Duration::from_secs(seconds);
    let (mut seed, mut accepted, mut failed) = (0_u64, 0, Vec::new());
    while (seed < 400 || Instant::now() < end) && failed.len() < 50 {
        seed += 1;
        match catch_unwind(|| run(seed)) {
            Ok(is_accepted) => accepted += u64::from(is_accepted),
            Err(_) => failed.push(seed),
        }
    }
    println!("{seed} cases, {accepted} of them accepted");
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
    assert!(accepted > seed / 20 && accepted < seed, "the cases must reach both outcomes");
}

fn peer(id: u64) -> Peer {
    Peer { id, store_id: id, ..Peer::default() }
}

/// Returns a region with a voter on store 1, and a learner on store 2.
fn region() -> Region {
    Region {
        id: REGION,
        end_key: multiraft::raftstore::keys::encode(b"m").into(),
        region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
        peers: vec![peer(1), Peer { role: metapb::PeerRole::Learner.into(), ..peer(2) }],
        ..Region::default()
    }
}

fn engine() -> Engine {
    Engine::in_memory(&Options::default()).unwrap()
}

fn pairs(engine: &Engine, start: u8, end: u8) -> Vec<(Vec<u8>, Vec<u8>)> {
    let (view, mut pairs) = (engine.snapshot().unwrap(), Vec::new());
    let range = KeyRange { start: vec![start], end: vec![end] };
    let mut cursor = view.cursor(CF_DEFAULT, range, Direction::Forward).unwrap();
    while cursor.advance().unwrap() {
        pairs.push((cursor.key().to_vec(), cursor.value().to_vec()));
    }
    pairs
}

/// A store without a network, whose disk is done at once.
struct Alone {
    store: Store,
    kv: Engine,
    log: Arc<dyn LogStore>,
}

impl Alone {
    fn open(id: u64, kv: &Engine, log: impl LogStore) -> Result<Alone> {
        let config = Config { first_regions: vec![region()], ..Config::new(id, 1) };
        let log: Arc<dyn LogStore> = Arc::new(log);
        Ok(Alone {
            store: Store::open(kv, log.clone(), config, Node::new, 0)?,
            kv: kv.clone(),
            log,
        })
    }

    fn settle(&mut self) -> Result<()> {
        for _ in 0..1_000 {
            let effects = self.store.poll()?;
            if effects.is_empty() && !self.store.has_work() {
                return Ok(());
            }
            for effect in effects {
                match effect {
                    Effect::WriteLog(write) => {
                        self.log.commit(&write.batch)?;
                        self.store.log_written(write.id)?;
                    }
                    Effect::WriteKv(write) => {
                        write.run(&self.kv).and_then(|()| self.store.kv_written())?;
                    }
                    Effect::Job(job) => self.store.job_done(job.run(&self.kv))?,
                    Effect::Answer(given) => answer(given, &self.kv)?,
                    Effect::Send(_) | Effect::Stream(_) | Effect::Scheduler(_) => {}
                }
            }
        }
        panic!("the store never comes to rest");
    }

    /// Lets the store elect itself and write a few keys.
    fn work(&mut self) -> Result<()> {
        for tick in 0..16_u8 {
            let now = u64::from(tick) * 50_000;
            self.store.tick(now)?;
            if tick >= 13 {
                let cf = DATA_CFS[usize::from(tick % 2)];
                let put = Modify::Put { cf, key: vec![b'r', tick], value: vec![0; 9] };
                let header = RaftRequestHeader { region_id: REGION, ..Default::default() };
                let request = cmd::write_request(header, vec![put]);
                self.store.request(
                    Request::Write(request, raftkv::callback::callback().0),
                    now,
                    now,
                )?;
            }
            self.settle()?;
        }
        Ok(())
    }
}

/// Changes the first of some entries, each of which has its length before it.
fn mutate_entries(noise: &mut Noise, encoded: &[u8]) -> Vec<u8> {
    let first = encoded.split_first_chunk::<4>();
    let first =
        first.and_then(|(len, rest)| rest.split_at_checked(u32::from_be_bytes(*len) as usize));
    match first {
        Some((entry, rest)) if noise.draw(8) > 0 => {
            [&sized(&mutate::message(noise, entry)), rest].concat()
        }
        _ => mutate::message(noise, encoded),
    }
}

/// Returns the bytes with their length before them.
fn sized(bytes: &[u8]) -> Vec<u8> {
    [&u32::try_from(bytes.len()).unwrap().to_be_bytes(), bytes].concat()
}

fn open_journal(table: &Engine, path: &Path) -> Result<WalLog> {
    let file = File::options().read(true).write(true).open(path).unwrap();
    WalLog::open(RedbLog::new(table.clone()), FileBackend::new(file), JOURNAL_BYTES)
}

#[test]
fn any_record_of_the_journal_is_read_or_refused() {
    fuzz(|noise| {
        let (kv, table, file) = (engine(), engine(), tempfile::NamedTempFile::new().unwrap());
        Alone::open(1, &kv, open_journal(&table, file.path()).unwrap()).unwrap().work().unwrap();
        let (mut bytes, mut ops, mut end) = (fs::read(file.path()).unwrap(), Vec::new(), 0);
        let len_at = |at: usize| u32::from_be_bytes(bytes[at..at + 4].try_into().unwrap()) as usize;
        // A record is a header of 16 bytes and operations: kind, region, length, content.
        while len_at(end) > 0 {
            let mut at = end + 16;
            end = at + len_at(end);
            while at < end {
                ops.push((bytes[at..at + 9].to_vec(), bytes[at + 13..][..len_at(at + 9)].to_vec()));
                at += 13 + len_at(at + 9);
            }
        }
        // Append one more record, with changed copies of earlier operations.
        let mut sealed = bytes[8..16].to_vec();
        for _ in 0..=noise.draw(3) {
            let (mut head, mut content) = ops[noise.draw(ops.len())].clone();
            match noise.draw(8) {
                0 => head = mutate::plain(noise, &head),
                1 => (head[0], content) = (2, number(noise, 8).to_be_bytes().into()),
                2 => head[0] = noise.bytes(1)[0] % 5,
                _ => content = mutate_entries(noise, &content),
            }
            sealed.extend([head, sized(&content)].concat());
        }
        let header = [u32::try_from(sealed.len() - 8).unwrap(), crc32fast::hash(&sealed)];
        let record = [header.map(u32::to_be_bytes).concat(), sealed].concat();
        bytes[end..end + record.len()].copy_from_slice(&record);
        fs::write(file.path(), bytes).unwrap();
        let log = open_journal(&table, file.path());
        log.and_then(|log| Alone::open(1, &kv, log)?.work()).is_ok()
    });
}

/// Changes one or two of the local values in a store's files, and starts the store.
fn saved_store(noise: &mut Noise) -> bool {
    let (kv, table) = (engine(), engine());
    Alone::open(1, &kv, RedbLog::new(table.clone())).unwrap().work().unwrap();
    for _ in 0..=noise.draw(2) {
        let file = [&kv, &table][noise.draw(2)];
        let (mut local, mut batch) = (pairs(file, 0, b'p'), WriteBatch::new());
        let (key, value) = local.swap_remove(noise.draw(local.len()));
        match noise.draw(10) {
            0 => batch.delete(CF_DEFAULT, key),
            1 => batch.put(CF_DEFAULT, mutate::plain(noise, &key), value),
            _ => batch.put(CF_DEFAULT, key, mutate_entries(noise, &value)),
        }
        file.write(&batch, Durability::None).unwrap();
    }
    Alone::open(1, &kv, RedbLog::new(table)).and_then(|mut alone| alone.work()).is_ok()
}

/// Changes one of the scheduler's saved values, and starts the scheduler.
fn saved_scheduler(noise: &mut Noise) -> bool {
    let header = Some(RequestHeader { cluster_id: 1, sender_id: 0 });
    let work = |cluster: &mut Cluster| {
        for now in (0..10).map(|step| step * 10_000) {
            cluster.tick(now);
            cluster.alloc_id(&AllocIdRequest { header });
            let _ = cluster.tso(&TsoRequest { header, count: 1, ..Default::default() }, now);
        }
    };
    let mut cluster = Cluster::open(scheduler::Config::default(), [], 1, 0).unwrap();
    let store = Some(metapb::Store { id: 1, address: "store:1".into(), ..Default::default() });
    let first = Region { end_key: Bytes::new(), peers: vec![peer(1)], ..region() };
    cluster.bootstrap(BootstrapRequest { header, store, region: Some(first) }, 0);
    work(&mut cluster);
    let writes = cluster.take_outbox().writes.into_iter();
    let mut saved: Vec<_> = writes.filter_map(|write| Some((write.key, write.value?))).collect();
    let (mut key, value) = saved[noise.draw(saved.len())].clone();
    if noise.draw(8) == 0 {
        key = mutate::plain(noise, &key);
    }
    saved.push((key, mutate::message(noise, &value).into()));
    Cluster::open(scheduler::Config::default(), saved, 1, 0).map(|mut c| work(&mut c)).is_ok()
}

#[test]
fn any_saved_state_is_read_or_refused() {
    fuzz(|noise| if noise.draw(2) == 0 { saved_store(noise) } else { saved_scheduler(noise) });
}

/// Gives the label the sizes and checksums of these parts.
fn seal(snapshot: &mut Snapshot, parts: &[Part]) {
    let Ok(mut data) = RaftSnapshotData::decode(&snapshot.data[..]) else { return };
    for (cf, file) in (0..).zip(&mut data.meta.get_or_insert_default().cf_files) {
        let bodies =
            parts.iter().map(|part| &part.body[..]).filter(|body| body.first() == Some(&cf));
        let whole = bodies.collect::<Vec<_>>().concat();
        (file.size, file.checksum) = (whole.len() as u64, crc32fast::hash(&whole));
    }
    snapshot.data = data.encode_to_vec().into();
}

#[test]
fn any_snapshot_is_installed_in_its_region_or_dropped() {
    fuzz(|noise| {
        let mut sender = Alone::open(1, &engine(), RedbLog::new(engine())).unwrap();
        sender.work().unwrap();
        let source = SnapSource::build(&sender.kv, REGION, 20).unwrap();
        let mut reader = source.parts();
        let mut parts: Vec<Part> = std::iter::from_fn(|| reader.next_part().unwrap()).collect();
        let (mut snapshot, at) = (source.snapshot().clone(), noise.draw(parts.len()));
        let Part { number, of, body, .. } = parts[at].clone();
        match noise.draw(6) {
            0 => parts[at] = Part::new(number, of, mutate::plain(noise, &body)),
            1 => {
                let (key, value) = pairs(&sender.kv, 0, b'p').swap_remove(noise.draw(3));
                let pair = [sized(&mutate::plain(noise, &key)), sized(&value)].concat();
                parts[at] = Part::new(number, of, [&body[..], &pair].concat());
            }
            2 => {
                (parts[at].number, parts[at].of) = (noise.bytes(1)[0].into(), of << noise.draw(32));
            }
            _ => {
                let changed = mutate::message(noise, &snapshot.encode_to_vec());
                snapshot = Snapshot::decode(&changed[..]).unwrap_or_default();
            }
        }
        seal(&mut snapshot, &parts);
        let message = Message {
            msg_type: MessageType::MsgSnapshot.into(),
            from: 1,
            to: 2,
            term: 6,
            snapshot: Some(snapshot),
            ..Message::default()
        };
        let envelope = RaftMessage {
            region_id: REGION,
            from_peer: Some(peer(1)),
            to_peer: Some(peer(2)),
            region_epoch: region().region_epoch,
            message: Some(message),
            ..RaftMessage::default()
        };
        let (kv, table) = (engine(), engine());
        let mut receiver = Alone::open(2, &kv, RedbLog::new(table.clone())).unwrap();
        for part in parts {
            receiver.store.snapshot_part(envelope.clone(), &part.encode().into()).unwrap();
        }
        receiver.work().unwrap();
        // A start removes the parts of a snapshot that was dropped.
        Alone::open(2, &kv, RedbLog::new(table)).unwrap().work().unwrap();
        let (local, copy) = (pairs(&kv, 0, b'p'), raftkv::keys::snapshot_raft_state_key(REGION));
        let is_installed = local.iter().any(|(key, _)| *key == copy);
        // The identity, the region, its apply state, and after a snapshot the copy of the raft state.
        assert_eq!(local.len(), 3 + usize::from(is_installed), "{local:?}");
        is_installed
    });
}
