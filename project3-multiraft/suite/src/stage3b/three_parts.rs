//! Splits at two keys on a single store. Each rule of a split holds for every part.

use proto::metapb::Region;
use sim::cluster::protocol::{Cluster, Role};
use sim::failure::Outcome;
use sim::harness::Run;

use super::parts::{expect_three_parts, split_in_three};
use crate::harness::store::bench::{Bench, ensure};
use crate::harness::store::pd::boundary;
use crate::harness::store::script::{
    PARENT, at_conf_ver, child, header, parent, tombstone, vote_request, voter,
};
use crate::harness::store::test_cluster::{epoch, split_command};

holes::graded_tests!(Cluster);

// graded: 3B after 3B.split_ready, chapter-3b.md#split, since 0.1.17
/// A restart finds every part of a split.
///
/// Hint: `put_first` for each part that has a new id.
fn a_restart_finds_every_part_of_a_split(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[split_in_three(true)])?;
    bench.power_cut()?;
    let fact = "the log splits r7 at g and p with right_derive, and then the store restarted";
    expect_three_parts(&bench, [8, 9, PARENT], fact)
}

// graded: 3B after 3B.split_ready, chapter-3b.md#split, since 0.1.17
/// Later entries are applied to the part that keeps the id, also if that is the first part.
///
/// Hint: the next entry sees `scope.region`.
fn later_entries_go_to_the_first_part_if_it_keeps_the_id(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let rest = header(&Region { region_epoch: Some(epoch(3, 11)), ..parent() });
    let second = split_command(rest, &[(boundary(b"c"), 10, vec![41, 42, 43])]);
    bench.apply(&[split_in_three(false), second])?;
    let fact = "the log splits r7 at g and p without right_derive, and then at c, in one round";
    bench.expect_range(10, [b"", b"c"], "a part of the second split is missing or wrong", fact)
}

// graded: 3B after 3B.split_ready, chapter-3b.md#after-a-split, since 0.1.17
/// On the old leader's store, no new region waits for an election timeout.
///
/// Hint: call `campaign` for each region that gets a peer.
fn every_new_region_has_a_leader_at_once(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.lead()?;
    bench.execute(&split_in_three(true))?;
    bench.tick(2)?;
    for region in [8, 9] {
        ensure(
            bench.view(region).is_some_and(|view| view.role == Role::Leader),
            "a new region has no leader two ticks after its split",
            "the leader of r7 split off r8 and r9, and every vote request was granted",
            bench.shown(region),
        )?;
    }
    Ok(())
}

// graded: 3B after 3B.split_ready, chapter-3b.md#after-a-split, since 0.1.17
/// If one part of a split gets no peer on this store, the other parts still get theirs.
///
/// Hint: what does your loop do when `born` returns false?
fn a_part_without_a_peer_does_not_stop_the_others(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(22, 2)))?;
    bench.deliver(&tombstone(&at_conf_ver(child(), 4), voter(22, 2)))?;
    bench.apply(&[split_in_three(true)])?;
    let fact = "peer 22 of r8 was destroyed; then the store applied the split that makes r8 and r9";
    bench.expect_peer(9, Some(32), "a part of a split has no peer", fact)
}
