//! Tests of the index up to which a leader truncates its log.

use prost::Message as _;
use proto::raft_cmdpb::{AdminRequest, RaftRequestHeader};
use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, INIT, Tester, must, same};
use crate::harness::unit::messages::{accept, append, header, mark, propose, vote};
use crate::harness::unit::protocol::{Input, Parts};

holes::graded_tests!(Parts);

/// Returns the leader of three peers. Its log ends with entry 26, and all entries are applied. Peer
/// 2 has the whole log, and peer 3 has it up to `third`.
fn long<'w, 'a>(run: &'w mut Tester<'a>, third: u64) -> Outcome<Bench<'w, 'a>> {
    let mut bench = Bench::leader(run, 3)?;
    for number in 7..=26u32 {
        let taken = bench.taken(propose(number, header(), "k", "value"))?;
        must(
            taken.is_ok(),
            "a leader refused a write",
            "nothing is wrong with it",
            format!("{taken:?}"),
        )?;
    }
    bench.settle()?;
    bench.done(accept(2, 6, 26))?;
    bench.done(accept(3, 6, third))?;
    bench.settle()?;
    Ok(bench)
}

fn place(bench: &mut Bench<'_, '_>, limit: u64, durable: u64) -> Outcome<Option<(u64, u64)>> {
    let found = bench.log_gc(limit, u64::MAX / 4, durable)?;
    let at = |bytes: &[u8]| {
        let compact = AdminRequest::decode(bytes).ok()?.compact_log?;
        Some((compact.compact_index, compact.compact_term))
    };
    Ok(found.and_then(|(_, admin)| at(&admin)))
}

// graded: 2CB after 2CB.log_gc, since 0.1.16, chapter-2c.md#where-to-cut
/// A long log is truncated completely if all members have it and its effect is durable.
///
/// Hint: the command names the last entry to remove, not the first to keep.
fn a_log_that_nobody_needs_is_truncated(run: &mut Tester<'_>) -> Outcome {
    same(
        "the log is truncated up to the wrong entry",
        "the limit is 15; all members have 6..=26, and the data is durable up to 26; (index, term)",
        &Some((26, 6)),
        &place(&mut long(run, 26)?, 15, 26)?,
    )
}

// graded: 2CB after 2CB.log_gc, chapter-2c.md#where-to-cut
/// Below twice the limit, the log is truncated only up to the slowest follower's last entry.
///
/// A follower that lacks truncated entries needs a snapshot, which is expensive.
///
/// Hint: `status().slowest_match`.
fn truncation_waits_for_a_slightly_slow_follower(run: &mut Tester<'_>) -> Outcome {
    let mut bench = long(run, 15)?;
    same(
        "the log is truncated up to the wrong index",
        "the limit is 15, the log is 6..=26, the data is durable up to 26, and peer 3 has entries \
         up to 15; (index, term)",
        &Some((15, 6)),
        &place(&mut bench, 15, 26)?,
    )
}

// graded: 2CB after 2CB.log_gc, chapter-2c.md#where-to-cut
/// At twice the limit, the log is truncated regardless of slow followers.
///
/// Otherwise a failed follower would fill the disks of all others. It will need a snapshot when it
/// returns.
///
/// Hint: check the number of entries and of bytes.
fn truncation_does_not_wait_for_a_dead_follower(run: &mut Tester<'_>) -> Outcome {
    let mut bench = long(run, 7)?;
    same(
        "a failed follower keeps the log from being truncated",
        "the limit is 10, the log has 21 entries, and peer 3 has up to 7; the result must be",
        &Some((26, 6)),
        &place(&mut bench, 10, 26)?,
    )?;
    let by_bytes = bench.log_gc(1_000, 10, 26)?;
    must(
        by_bytes.is_some(),
        "a failed follower keeps the log from being truncated",
        "the limit is 10 bytes, and twenty writes are in the log",
        "there is no command",
    )?;
    let admin = by_bytes.map(|(_, admin)| admin).unwrap_or_default();
    let fact = "the limit is 10 bytes; the index must be";
    same("a failed follower keeps the log from being truncated", fact, &26, &index_of(&admin))?;
    let log = bench.read_log(7, 27, u64::MAX)?.unwrap_or_default();
    let bytes: u64 = log.iter().map(|entry| entry.data.len() as u64).sum();
    let once = bench.log_gc(1_000, bytes / 4 * 3, 26)?;
    let admin = once.map(|(_, admin)| admin).unwrap_or_default();
    same(
        "a slow follower is given up too early",
        "the log has more bytes than the limit, but less than twice as many; the index must be",
        &7,
        &index_of(&admin),
    )
}

fn index_of(admin: &[u8]) -> u64 {
    let compact = AdminRequest::decode(admin).ok().and_then(|admin| admin.compact_log);
    compact.map_or(0, |compact| compact.compact_index)
}

// graded: 2CB after 2CB.log_gc, since 0.1.17, chapter-2c.md#where-to-cut
/// A slow follower is given up when the log has exactly twice the limit, and not one entry earlier.
///
/// Hint: `log_is_long` shows how the log is measured and compared.
fn a_slow_follower_is_given_up_at_twice_the_limit(run: &mut Tester<'_>) -> Outcome {
    let mut bench = long(run, 7)?;
    for (durable, wanted) in [(24, 7), (25, 25)] {
        same(
            "the log is truncated up to the wrong index",
            format!(
                "the limit is 10, the {} entries 6..={durable} are durable, and peer 3 has entries \
                 up to 7; (index, term)",
                durable - INIT.0
            ),
            &Some((wanted, 6)),
            &place(&mut bench, 10, durable)?,
        )?;
    }
    Ok(())
}

// graded: 2CB after 2CB.log_gc, chapter-2c.md#where-to-cut
/// The log is never truncated beyond the last durable index of the data (R4).
///
/// After a power cut, the log restores applied data that was not synced. So this rule takes
/// precedence over the limits. It is a second guard: each store also delays the removal until its
/// data is synced.
///
/// Hint: use the smaller of the two indexes.
fn truncation_stops_at_the_durable_index(run: &mut Tester<'_>) -> Outcome {
    let mut bench = long(run, 26)?;
    for (limit, durable) in [(10, 18), (2, 12)] {
        same(
            "the log would lose entries whose effect is not durable",
            format!("the limit is {limit}, the data is durable up to {durable}; the log is cut at"),
            &Some((durable, 6)),
            &place(&mut bench, limit, durable)?,
        )?;
    }
    Ok(())
}

// graded: 2CB after 2CB.log_gc, chapter-2c.md#where-to-cut
/// There is no command if nothing new can be truncated.
///
/// The slowest follower may need the whole log, or the log may already begin at the right place.
///
/// Hint: return an index after the truncated one, or `None`.
fn a_truncated_log_is_left_alone(run: &mut Tester<'_>) -> Outcome {
    expect_no_useless_command(run, 10)
}

// graded: 2CB after 2CB.log_gc, since 0.1.17, chapter-2c.md#where-to-cut
/// No command names an entry before the start of the log, even if a follower is that far behind.
///
/// That follower needs a snapshot already, and the entry that it has reached is gone.
///
/// Hint: return an index after the truncated one, or `None`.
fn no_command_names_an_entry_before_the_log(run: &mut Tester<'_>) -> Outcome {
    expect_no_useless_command(run, 8)
}

/// Checks the command for a log that is truncated up to 10, if peer 3 has entries up to `third`.
fn expect_no_useless_command(run: &mut Tester<'_>, third: u64) -> Outcome {
    let mut bench = long(run, third)?;
    bench.done(Input::Compacted(10, 6))?;
    let command = place(&mut bench, 16, 26)?;
    // A follower that needs a snapshot already loses nothing by a further truncation.
    must(
        command.is_none_or(|(index, _)| third < 10 && index > 10),
        "a command truncates no further entry, or one that a follower needs",
        format!("the log is truncated up to 10, and peer 3 has the entries up to {third}"),
        format!("the command's (index, term) is {command:?}"),
    )
}

// graded: 2CB after 2CB.log_gc, chapter-2c.md#where-to-cut
/// The header of the command has the current region, peer, epoch and term.
///
/// The command is a request like any other, and may be proposed only in its own term.
fn the_command_names_its_region_and_term(run: &mut Tester<'_>) -> Outcome {
    let mut bench = long(run, 26)?;
    let (header, _) = bench.log_gc(10, u64::MAX / 4, 26)?.unwrap_or_default();
    let header = RaftRequestHeader::decode(&header[..]).unwrap_or_default();
    same(
        "the command has the wrong region, peer or term",
        "(region, peer, term) is",
        &(1, 1, 6),
        &(header.region_id, header.peer.map_or(0, |peer| peer.id), header.term),
    )?;
    let epoch = header.region_epoch.map(|epoch| (epoch.conf_ver, epoch.version));
    same("the command has the wrong epoch", "it is", &Some((1, 1)), &epoch)
}

// graded: 2CB after 2CB.log_gc, since 0.1.4, chapter-2c.md#where-to-cut
/// The command has the term of the last truncated entry, which may be older than the leader's.
///
/// Later appends are matched against this index and term.
///
/// Hint: the header needs one term, and the command another.
fn the_command_has_the_term_of_its_entry(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(append(2, 8, INIT, vec![mark(6, 6), mark(7, 6), mark(8, 8)], 8))?;
    bench.settle()?;
    bench.done(Input::Campaign)?;
    bench.settle()?;
    bench.done(vote(2, 9))?;
    bench.settle()?;
    same(
        "`CompactLog` does not have the term of the last truncated entry",
        "the leader of term 9 has [6@6 7@6 8@8 9@9] and truncates up to 7; (index, term)",
        &Some((7, 6)),
        &place(&mut bench, 1, 7)?,
    )?;
    let (header, _) = bench.log_gc(1, u64::MAX / 4, 7)?.unwrap_or_default();
    same(
        "the header of `CompactLog` does not have the leader's term",
        "the leader of term 9 truncates up to 7@6; the header's term",
        &9,
        &RaftRequestHeader::decode(&header[..]).unwrap_or_default().term,
    )
}

// graded: 2CB after 2CB.log_gc, since 0.1.4, chapter-2c.md#where-to-cut
/// Entries that are already truncated do not count for the length of the log.
///
/// Hint: after the first truncation, an index is no longer a length.
fn the_length_of_a_log_begins_at_its_truncated_entry(run: &mut Tester<'_>) -> Outcome {
    let mut bench = long(run, 22)?;
    bench.done(Input::Compacted(18, 6))?;
    same(
        "the log is truncated up to the wrong index",
        "the log is 19..=26, the limit is 6, and peer 3 has up to 22; (index, term)",
        &Some((22, 6)),
        &place(&mut bench, 6, 26)?,
    )
}
