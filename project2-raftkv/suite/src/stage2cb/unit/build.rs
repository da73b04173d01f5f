//! Tests of building a snapshot: the data of one moment, and a label that describes it.

use prost::Message as _;
use proto::eraftpb::Snapshot;
use proto::raft_serverpb::RaftSnapshotData;
use serde_bytes::ByteBuf;
use sim::failure::{Failure, Outcome};

use crate::harness::unit::bench::{Bench, Tester, must, same};
use crate::harness::unit::messages::{mark, put, put_in};
use crate::harness::unit::protocol::{Input, Pair, Parts, show_pairs};

holes::graded_tests!(Parts);

/// Decodes the label of a built snapshot.
pub(super) fn label(bytes: &ByteBuf) -> Outcome<(Snapshot, RaftSnapshotData)> {
    let snapshot = Snapshot::decode(&bytes[..]);
    let data = snapshot.as_ref().ok().and_then(|s| RaftSnapshotData::decode(s.data.clone()).ok());
    match (snapshot, data) {
        (Ok(snapshot), Some(data)) => Ok((snapshot, data)),
        _ => Err(Failure::broke(
            "the label of a snapshot is invalid",
            "it must be a Snapshot whose data is a RaftSnapshotData",
            "the bytes cannot be decoded",
        )),
    }
}

/// Returns the pairs in these parts, sorted. A part begins with its number, the number of parts and
/// a checksum (12 bytes). Then come the column family, and the pairs with their lengths.
pub(super) fn pairs(parts: &[ByteBuf]) -> Option<Vec<Pair>> {
    let mut found = Vec::new();
    for part in parts {
        let (cf, mut rest) = part.get(12..)?.split_first()?;
        while !rest.is_empty() {
            let mut field = || {
                let (len, after) = rest.split_first_chunk::<4>()?;
                let (bytes, after) = after.split_at_checked(u32::from_be_bytes(*len) as usize)?;
                rest = after;
                Some(ByteBuf::from(bytes.to_vec()))
            };
            let (key, value) = (field()?, field()?);
            found.push((*cf, key, value));
        }
    }
    found.sort();
    Some(found)
}

fn some_data(bench: &mut Bench<'_, '_>) -> Outcome {
    bench.open()?;
    bench.apply(vec![
        mark(6, 6),
        put(7, 6, &[("a", "1"), ("b", "2"), ("c", "3")]),
        put_in(8, 7, &[("lock", "a", "locked"), ("write", "b", "written")]),
    ])?;
    Ok(())
}

// graded: 2CB after 2CB.snap_build, chapter-2c.md#building-a-snapshot
/// The label of a snapshot has the index and term of the last entry that was applied to its data.
///
/// With a larger index, the receiver would skip entries. With a smaller one, it would apply some
/// twice.
///
/// Hint: read the apply state through the same view as the data.
fn the_label_names_the_last_applied_entry(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    some_data(&mut bench)?;
    let built = bench.build(1 << 20)?;
    let (snapshot, _) = label(&built)?;
    let metadata = snapshot.metadata.unwrap_or_default();
    same(
        "the label of a snapshot has the wrong index or term",
        "the last applied entry is 8 of term 7; the label must have",
        &(8, 7),
        &(metadata.index, metadata.term),
    )
}

// graded: 2CB after 2CB.snap_build, chapter-2c.md#building-a-snapshot
/// The label of a snapshot has the region and its members.
///
/// The receiver counts votes among these members from then on (paper, section 7).
///
/// Hint: set `conf_state`, and the region in the data.
fn the_label_names_the_members(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    some_data(&mut bench)?;
    let built = bench.build(1 << 20)?;
    let (snapshot, data) = label(&built)?;
    let mut voters =
        snapshot.metadata.and_then(|metadata| metadata.conf_state).unwrap_or_default().voters;
    voters.sort_unstable();
    same("the label has the wrong voters", "they are", &vec![1, 2, 3], &voters)?;
    let region = data.region.unwrap_or_default();
    same(
        "the label has the wrong region",
        "(id, peers) is",
        &(1, 3),
        &(region.id, region.peers.len()),
    )
}

// graded: 2CB after 2CB.snap_build, since 0.1.16, chapter-2c.md#building-a-snapshot
/// The label of a snapshot names its format.
///
/// A receiver treats a label of another format as no label at all.
///
/// Hint: `VERSION`.
fn the_label_names_its_format(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    some_data(&mut bench)?;
    let (_, data) = label(&bench.build(1 << 20)?)?;
    same("the label has the wrong format", "`RaftSnapshotData::version`", &1, &data.version)
}

// graded: 2CB after 2CB.snap_build, chapter-2c.md#building-a-snapshot
/// The parts of a snapshot have exactly the region's pairs, and the label has their sizes.
///
/// All three column families belong to the snapshot, and the store's own keys do not. The size of
/// the parts does not matter.
///
/// Hint: add up each body as you read it.
fn parts_and_label_agree(run: &mut Tester<'_>) -> Outcome {
    for part_bytes in [1 << 20, 8, 1] {
        let mut bench = Bench::region(run, 3)?;
        some_data(&mut bench)?;
        let built = bench.build(part_bytes)?;
        let (_, data) = label(&built)?;
        let parts = bench.parts()?;
        let mut wanted = bench.dump()?.pairs;
        wanted.sort();
        let found = pairs(&parts);
        must(
            found.as_ref() == Some(&wanted),
            "the pairs of a snapshot differ from the region's data",
            format!("the region has:{}", show_pairs(&wanted)),
            found.map_or("a part cannot be decoded".into(), |found| {
                format!("parts of {part_bytes} bytes have:{}", show_pairs(&found))
            }),
        )?;
        let sizes: u64 = parts.iter().map(|part| part.len() as u64 - 12).sum();
        same(
            "the label has the wrong size",
            "the total size of the parts' bodies is",
            &sizes,
            &data.file_size,
        )?;
        let files = data.meta.unwrap_or_default().cf_files;
        let families: Vec<&str> = files.iter().map(|file| file.cf.as_str()).collect();
        same(
            "the label has the wrong column families",
            "they are",
            &vec!["default", "lock", "write"],
            &families,
        )?;
        let of_files: u64 = files.iter().map(|file| file.size).sum();
        same("the sizes on the label are wrong", "their sum must be", &sizes, &of_files)?;
    }
    Ok(())
}

// graded: 2CB after 2CB.snap_build, chapter-2c.md#building-a-snapshot
/// A snapshot does not change when later entries are applied.
///
/// Entries are applied while the snapshot is being sent.
///
/// Hint: keep the view, and read it again for the parts.
fn a_snapshot_does_not_see_later_writes(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    some_data(&mut bench)?;
    let wanted = bench.dump()?.pairs.len();
    bench.build(16)?;
    bench.apply(vec![put(9, 7, &[("a", "later"), ("z", "later")])])?;
    let parts = bench.parts()?;
    let found = pairs(&parts).unwrap_or_default();
    let later = found.iter().filter(|(.., value)| value.starts_with(b"later")).count();
    same(
        "a snapshot has data that was applied after it was built",
        "its label has index 8; pairs of entry 9 in it:",
        &0,
        &later,
    )?;
    same("a snapshot lacks pairs", "pairs when it was built:", &wanted, &found.len())
}

// graded: 2CB after 2CB.snap_build, chapter-2c.md#building-a-snapshot
/// The snapshot of an empty region has a label and no pairs.
///
/// It still has a part to send.
///
/// Hint: `Parts` takes care of that.
fn an_empty_region_has_a_snapshot(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.apply(vec![mark(6, 6)])?;
    let built = bench.build(1 << 20)?;
    let (snapshot, _) = label(&built)?;
    same(
        "the label of an empty region's snapshot has the wrong index",
        "the last applied entry is",
        &6,
        &snapshot.metadata.unwrap_or_default().index,
    )?;
    let parts = bench.parts()?;
    must(
        pairs(&parts).is_some_and(|pairs| pairs.is_empty()),
        "an empty region's snapshot is not empty",
        "nothing was written",
        format!("{} parts", parts.len()),
    )
}

// graded: 2CB after 2CB.snap_build, chapter-2c.md#building-a-snapshot
/// No snapshot is built while another one is being installed in the region.
///
/// The data is then incomplete, and must not be passed on.
///
/// Hint: read the state of the peer through the same view.
fn no_snapshot_is_built_during_an_installation(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    some_data(&mut bench)?;
    bench.done(Input::PutApplying)?;
    let built = bench.may_stop(Input::Build(1 << 20))?;
    must(
        built.is_err(),
        "a snapshot was built from incomplete data",
        "the peer is Applying: its data is being replaced",
        "it was built",
    )
}

// graded: 2CB after 2CB.snap_build, since 0.1.16, chapter-2c.md#building-a-snapshot
/// A store without a peer of the region builds no snapshot of it.
///
/// Hint: `load_region` returns `None` then. A default in its place has the range of all keys.
fn no_snapshot_is_built_without_a_peer(run: &mut Tester<'_>) -> Outcome {
    must(
        Bench::new(run)?.may_stop(Input::Build(1 << 20))?.is_err(),
        "a snapshot was built of a region that is not on this store",
        "the data has neither a region nor an apply state",
        "`SnapSource::build` returned Ok",
    )
}

// graded: 2CB after 2CB.snap_build, since 0.1.4, chapter-2c.md#building-a-snapshot
/// The label has the size and the CRC-32 of each column family, over all of its bodies.
///
/// The receiver drops a snapshot whose parts do not match the label.
///
/// Hint: a column family can have several bodies, and the first byte of each one counts, too.
fn the_label_has_the_checksum_of_each_column_family(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    some_data(&mut bench)?;
    let (_, data) = label(&bench.build(1)?)?;
    let (files, parts) = (data.meta.unwrap_or_default().cf_files, bench.parts()?);
    for (number, cf) in (0u8..).zip(["default", "lock", "write"]) {
        let bodies = parts.iter().filter_map(|part| part.get(12..));
        let bodies: Vec<&[u8]> = bodies.filter(|body| body.first() == Some(&number)).collect();
        let bytes = bodies.concat();
        same(
            "the label's size or checksum does not cover exactly the bodies of its column family",
            format!("`{cf}` has {} bodies; their (size, CRC-32) together", bodies.len()),
            &Some((bytes.len() as u64, crc32fast::hash(&bytes))),
            &files.get(usize::from(number)).map(|file| (file.size, file.checksum)),
        )?;
    }
    Ok(())
}

// graded: 2CB after 2CB.snap_build, since 0.1.4, chapter-2c.md#building-a-snapshot
/// Each part of a snapshot states the total number of parts.
///
/// The receiver waits until it has that many.
///
/// Hint: each body becomes one part.
fn a_snapshot_knows_its_number_of_parts(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    some_data(&mut bench)?;
    bench.build(1)?;
    let parts = bench.parts()?;
    let stated = parts.first().and_then(|part| part.get(4..)?.first_chunk().copied());
    same(
        "the field `parts` of a snapshot is not the number of its bodies",
        "each pair of the region has a body of its own",
        &parts.len(),
        &(stated.map_or(0, u32::from_be_bytes) as usize),
    )
}
