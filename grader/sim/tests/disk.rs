//! The files that a power cut can leave: each test lists all of them.

use std::collections::BTreeSet;

use sim::disk::{DiskImage, DiskOp, SECTOR};
use sim::rng::Rng;

/// Crashes a file of two zeroed sectors after `ops`. Each result is a list of `(byte, count)` runs.
fn after_crashes(ops: &[DiskOp]) -> BTreeSet<Vec<(u8, usize)>> {
    let crash = |seed| {
        let mut image = DiskImage::of(vec![0; 2 * SECTOR]);
        for op in ops {
            image.apply(op.clone());
        }
        let bytes = image.crash(&mut Rng::new(seed));
        bytes.chunk_by(u8::eq).map(|run| (run[0], run.len())).collect()
    };
    (0..200).map(crash).collect()
}

fn write(offset: u64, byte: u8, len: usize) -> DiskOp {
    DiskOp::Write { offset, data: vec![byte; len] }
}

#[test]
fn a_write_is_torn_at_the_sectors_of_the_file() {
    let possible = [
        vec![(0, 1024)],
        vec![(0, 500), (1, 12), (0, 512)],
        vec![(0, 512), (1, 8), (0, 504)],
        vec![(0, 500), (1, 20), (0, 504)],
    ];
    assert_eq!(after_crashes(&[write(500, 1, 20)]), possible.into());
}

#[test]
fn a_sector_keeps_its_writes_in_order() {
    let possible =
        [vec![(0, 1024)], vec![(0, 4), (1, 20), (0, 1000)], vec![(2, 10), (1, 14), (0, 1000)]];
    assert_eq!(after_crashes(&[write(4, 1, 20), write(0, 2, 10)]), possible.into());
}

#[test]
fn a_change_of_length_may_be_lost_until_it_is_synced() {
    let possible = [vec![(0, 1024)], vec![(0, 1030)], vec![(0, 1024), (1, 6)]];
    assert_eq!(after_crashes(&[DiskOp::SetLen(1030), write(1024, 1, 6)]), possible.into());
    assert_eq!(after_crashes(&[DiskOp::SetLen(5)]), [vec![(0, 1024)], vec![(0, 5)]].into());
    assert_eq!(after_crashes(&[DiskOp::SetLen(5), DiskOp::Sync]), [vec![(0, 5)]].into());
}
