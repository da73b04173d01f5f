//! The intake alone, with made-up measurements of a disk.

use proto::eraftpb::{Message, Snapshot, SnapshotMetadata};
use proto::metapb::{Peer, Region};
use proto::raft_cmdpb::RaftRequestHeader;
use proto::raft_serverpb::{RaftSnapshotData, SnapshotCfFile, SnapshotMeta};
use raftkv::snapshot::VERSION;
use standalone::Modify;
use standalone::engine::{CF_DEFAULT, CF_LOCK};

use super::*;

const MIB: u64 = 1 << 20;

/// Writes wait above 2 MiB here, and one [`large`] write may take 4 MiB.
const SHORT: Room = Room {
    shortage: Some(Shortage::Floor),
    is_tight: true,
    bytes_above_margin: 8 * MIB,
    reusable_bytes: 0,
};
const FULL: Room = Room { shortage: Some(Shortage::Full), bytes_above_margin: 0, ..SHORT };

const WRITING: Progress = Progress { is_busy: true, is_synced: false, ..Progress::NOTHING_PENDING };
const AWAITING: Progress = Progress { awaits_majority: true, ..Progress::NOTHING_PENDING };

fn deletes(cf: &'static str, keys: u32) -> RaftCmdRequest {
    let delete = |n| Modify::Delete { cf, key: format!("x{n}").into_bytes() };
    *cmd::write_request(RaftRequestHeader::default(), (0..keys).map(delete).collect())
}

fn large() -> RaftCmdRequest {
    deletes(CF_DEFAULT, 1_000)
}

/// Returns a message from the leader on this store, with an entry for each write.
fn from_leader(store_id: u64, writes: &[RaftCmdRequest]) -> RaftMessage {
    let entry =
        |write: &RaftCmdRequest| Entry { data: write.encode_to_vec().into(), ..Entry::default() };
    let message = Message { entries: writes.iter().map(entry).collect(), ..Message::default() };
    let from_peer = Some(Peer { store_id, ..Peer::default() });
    RaftMessage { from_peer, message: Some(message), ..RaftMessage::default() }
}

fn snapshot(region_id: u64, size: u64) -> RaftMessage {
    let cf_files = vec![SnapshotCfFile { size, ..Default::default() }];
    let meta = Some(SnapshotMeta { cf_files, ..Default::default() });
    let region = Some(Region::default());
    let data = RaftSnapshotData { version: VERSION, region, meta, ..Default::default() };
    let metadata = Some(SnapshotMetadata { index: 1, ..Default::default() });
    let snapshot = Some(Snapshot { data: data.encode_to_vec().into(), metadata });
    let message = Some(Message { snapshot, ..Message::default() });
    RaftMessage { region_id, message, ..RaftMessage::default() }
}

#[test]
fn three_stores_do_not_wait_for_each_other() {
    let mut stores = [SHORT; 3].map(Intake::new);
    for store in &mut stores {
        store.propose(&large());
        store.tick(SHORT, AWAITING);
        assert!(store.delays_writes(), "a second write must wait for the first");
    }
    for leader in 0..3 {
        let follower = &mut stores[(leader + 1) % 3];
        assert!(!follower.delays_entries(), "the write of store {leader} finds no follower");
        assert!(follower.admits(&from_leader(leader as u64, &[large()])));
    }
    for store in &mut stores {
        store.tick(SHORT, WRITING);
        assert!(store.delays_entries());
        store.tick(SHORT, Progress::NOTHING_PENDING);
        assert!(!store.delays_writes());
    }
}

#[test]
fn a_proposal_holds_entries_from_its_commit_until_its_sync() {
    let mut intake = Intake::new(SHORT);
    intake.propose(&large());
    for _ in 0..3 * MAX_IDLE_WAIT_TICKS {
        intake.tick(SHORT, WRITING);
        assert!(intake.delays_entries(), "the store must keep waiting for a slow disk");
    }
    intake.tick(SHORT, Progress::NOTHING_PENDING);
    assert!(!intake.delays_writes());
}

#[test]
fn a_proposal_holds_writes_however_long_its_own_log_takes() {
    let logging = Progress { has_unlogged_proposal: true, awaits_majority: true, ..WRITING };
    let mut intake = Intake::new(SHORT);
    intake.propose(&large());
    for _ in 0..3 * MAX_IDLE_WAIT_TICKS {
        intake.tick(SHORT, logging);
        assert!(intake.delays_writes(), "a slow log is not a missing majority");
        assert!(!intake.delays_entries(), "the other leaders need this follower");
    }
}

#[test]
fn a_region_without_a_majority_does_not_hold_writes_forever() {
    for progress in [AWAITING, Progress { awaits_majority: true, ..WRITING }] {
        let mut intake = Intake::new(SHORT);
        intake.propose(&large());
        for _ in 0..MAX_IDLE_WAIT_TICKS {
            assert!(intake.delays_writes());
            intake.tick(SHORT, progress);
        }
        assert!(!intake.delays_writes(), "with {progress:?}");
    }
}

#[test]
fn a_tight_disk_paces_writes_even_without_a_level() {
    for is_tight in [false, true] {
        let room = Room { shortage: None, is_tight, ..SHORT };
        let mut leader = Intake::new(room);
        leader.propose(&large());
        assert_eq!(leader.delays_writes(), is_tight);
        let mut follower = Intake::new(room);
        assert!(follower.admits(&from_leader(1, &[large()])));
        assert_eq!(follower.delays_entries(), is_tight);
    }
}

#[test]
fn a_full_follower_ignores_a_leader_whose_entries_it_has_dropped() {
    let mut intake = Intake::new(FULL);
    assert!(intake.admits(&from_leader(1, &[deletes(CF_LOCK, 1)])), "a transaction must end");
    assert!(!intake.admits(&from_leader(1, &[deletes(CF_DEFAULT, 1)])));
    assert!(intake.admits(&from_leader(2, &[])), "another leader is heard");
    for _ in 0..IGNORED_LEADER_RETRY_TICKS {
        assert!(!intake.admits(&from_leader(1, &[])));
        intake.tick(FULL, Progress::NOTHING_PENDING);
    }
    assert!(intake.admits(&from_leader(1, &[])));
}

#[test]
fn snapshots_share_the_room_until_their_claims_end() {
    let mut intake = Intake::new(SHORT);
    assert!(!intake.admits_part(&snapshot(1, 2 * MIB + 1)));
    assert!(intake.admits_part(&snapshot(1, 2 * MIB)));
    assert!(intake.admits_part(&snapshot(1, 2 * MIB)), "a second part needs no more room");
    for _ in 0..SPACE_RESERVATION_TICKS {
        assert!(!intake.admits_part(&snapshot(2, 1)));
        intake.tick(SHORT, Progress::NOTHING_PENDING);
    }
    assert!(intake.admits_part(&snapshot(2, 1)));
}
