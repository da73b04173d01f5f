//! Tests of the monitors with artificial views. Each rule is broken once, and the failure must name
//! it. The tests at the end call the shared rules directly.

use sim::cluster::dialect::{Ack, MessageInfo, Vote};
use sim::cluster::protocol::{EntryView, Inspected, Look, Member, RegionView, Role};
use sim::coverage::{self, Coverage};
use sim::monitors::Monitors;
use sim::monitors::rules::{
    self, Acknowledged, Applied, Commit, Commits, Entries, HardState, KnownEntry, Leaders,
    Minority, Regression, SentVote, Votes, Witness,
};

#[derive(Default)]
struct Watch {
    monitors: Monitors,
    coverage: Coverage,
    time: u64,
}

// A peer of region 1. Its log has entries of these terms, all durable.
fn peer(node: u64, role: Role, term: u64, log: &[u64], commit: u64) -> RegionView {
    let last = log.len() as u64;
    let entry =
        |(at, term): (usize, &u64)| EntryView { index: at as u64 + 1, term: *term, digest: *term };
    RegionView {
        region: 1,
        peer: node,
        role,
        term,
        commit,
        applied: commit,
        persisted: last,
        last,
        entries: log.iter().enumerate().map(entry).collect(),
        range: Some(Default::default()),
        voters: (1..=3).map(|n| Member { peer: n, store: n }).collect(),
        ..RegionView::default()
    }
}

fn leader(node: u64, term: u64, log: &[u64], commit: u64) -> RegionView {
    RegionView { leader: node, ..peer(node, Role::Leader, term, log, commit) }
}

fn follower(node: u64, term: u64, log: &[u64], commit: u64) -> RegionView {
    peer(node, Role::Follower, term, log, commit)
}

impl Watch {
    fn try_see(&mut self, views: Vec<RegionView>) -> Result<(), String> {
        self.time += 1000;
        let node = views[0].peer;
        let shown = Inspected { regions: views, removed: Vec::new() };
        let look = Look { all: true, ..Look::default() };
        self.monitors
            .observe(node, self.time, &look, &shown, &mut self.coverage)
            .map(drop)
            .map_err(|failure| failure.to_string())
    }

    fn dies(&mut self, node: u64) -> &mut Self {
        let shown = Inspected { regions: Vec::new(), removed: vec![1] };
        let look = Look { all: true, ..Look::default() };
        self.monitors.observe(node, self.time, &look, &shown, &mut self.coverage).unwrap();
        self
    }

    fn sees(&mut self, view: RegionView) -> &mut Self {
        self.try_see(vec![view]).unwrap();
        self
    }

    fn breaks(&mut self, view: RegionView, name: &str) {
        let failure = self.try_see(vec![view]).expect_err("no monitor reported the broken rule");
        assert!(failure.contains(name), "{name:?} is missing in the failure: {failure}");
    }

    fn crash(&mut self, node: u64) -> &mut Self {
        self.monitors.crashed(node);
        self.monitors.opened(node);
        self
    }
}

pub fn election_safety() {
    let mut watch = Watch::default();
    watch
        .sees(leader(1, 3, &[3], 0))
        .sees(leader(2, 4, &[4], 0))
        .breaks(leader(3, 3, &[3], 0), "Election Safety");
    // The same node may lead its term again after a crash, but no other node may.
    Watch::default().sees(leader(1, 3, &[3], 0)).sees(leader(1, 3, &[3, 3], 0));
}

pub fn leader_append_only() {
    let mut watch = Watch::default();
    watch.sees(leader(1, 3, &[1, 3, 3], 0)).breaks(leader(1, 3, &[1, 3], 0), "Leader Append-Only");
    let mut watch = Watch::default();
    watch
        .sees(leader(1, 3, &[1, 2, 3], 0))
        .breaks(leader(1, 3, &[1, 3, 3], 0), "Leader Append-Only");
    // A follower may cut its log.
    Watch::default().sees(follower(1, 3, &[1, 2], 1)).sees(follower(1, 4, &[1, 4], 1));
}

pub fn log_matching_by_content_and_by_predecessor() {
    let mut other = follower(2, 3, &[1, 3], 0);
    other.entries[1].digest = 99;
    Watch::default().sees(follower(1, 3, &[1, 3], 0)).breaks(other, "two different entries");
    Watch::default()
        .sees(follower(1, 3, &[1, 3], 0))
        .breaks(follower(2, 3, &[2, 3], 0), "different predecessors");
}

pub fn leader_completeness() {
    let mut watch = Watch::default();
    watch
        .sees(follower(2, 2, &[1, 2], 1))
        .sees(follower(3, 2, &[1, 2], 1))
        .sees(leader(1, 2, &[1, 2], 2))
        .breaks(leader(2, 3, &[1, 3], 1), "Leader Completeness");
    // A stale leader of an older term need not have the committed entry.
    let mut watch = Watch::default();
    watch.sees(follower(2, 5, &[1, 5], 2)).sees(leader(3, 4, &[1, 4], 1));
}

pub fn state_machine_safety_of_entries_and_of_data() {
    Watch::default()
        .sees(follower(1, 3, &[1, 2], 2))
        .breaks(follower(2, 3, &[1, 3], 2), "different entries are committed");
    let with = |node, digest| RegionView { digest: Some(digest), ..follower(node, 3, &[1, 2], 2) };
    Watch::default().sees(with(1, 7)).sees(with(2, 7)).breaks(with(3, 8), "hold different data");
    let mut rewritten = follower(1, 4, &[1, 4], 2);
    rewritten.commit = 2;
    Watch::default().sees(follower(1, 3, &[1, 2], 2)).breaks(rewritten, "knew to be committed");
    let moved = |node| RegionView { epoch: (1, 2), ..follower(node, 3, &[1, 2], 2) };
    Watch::default()
        .sees(follower(1, 3, &[1, 2], 2))
        .breaks(moved(2), "disagree about their region");
}

pub fn commit_needs_a_majority_on_disk() {
    let lazy = |node| RegionView { persisted: 1, ..follower(node, 2, &[1, 2], 1) };
    let mut watch = Watch::default();
    watch.sees(lazy(2)).sees(lazy(3)).sees(leader(1, 2, &[1, 2], 1));
    watch.breaks(leader(1, 2, &[1, 2], 2), "no majority has on disk");
    let mut watch = Watch::default();
    watch.sees(lazy(2)).sees(follower(3, 2, &[1, 2], 1)).sees(leader(1, 2, &[1, 2], 1));
    watch.sees(leader(1, 2, &[1, 2], 2));
    // A destroyed peer counts while the leader considers it a member, but only if it had the entry.
    let mut watch = Watch::default();
    watch.sees(lazy(2)).sees(follower(3, 2, &[1, 2], 1)).sees(leader(1, 2, &[1, 2], 1)).dies(3);
    watch.sees(leader(1, 2, &[1, 2], 2));
    let mut watch = Watch::default();
    watch.sees(lazy(2)).sees(lazy(3)).sees(leader(1, 2, &[1, 2], 1)).dies(3);
    watch.breaks(leader(1, 2, &[1, 2], 2), "no majority has on disk");
    // Figure 8: the entry is of an older term.
    let mut watch = Watch::default();
    watch.sees(follower(2, 4, &[1, 2], 1)).sees(leader(1, 4, &[1, 2, 4], 1));
    watch.breaks(leader(1, 4, &[1, 2, 4], 2), "figure 8");
    // The entries of a crashed store are unknown, so the monitor assumes that it has this entry.
    let mut watch = Watch::default();
    watch.sees(lazy(2)).sees(lazy(3)).sees(leader(1, 2, &[1, 2], 1)).crash(2);
    watch.sees(leader(1, 2, &[1, 2], 2));
}

pub fn indexes_never_fall() {
    Watch::default()
        .sees(follower(1, 3, &[1, 1], 2))
        .breaks(follower(1, 3, &[1, 1], 1), "commit index of n1 decreased");
    Watch::default()
        .sees(follower(1, 3, &[1], 1))
        .breaks(follower(1, 2, &[1], 1), "term of n1 decreased");
    let at = |applied| RegionView { applied, ..follower(1, 3, &[1, 1], 2) };
    Watch::default().sees(at(2)).breaks(at(1), "applied index of n1 decreased");
    // After a restart, commit and applied index may be lower.
    Watch::default().sees(follower(1, 3, &[1, 1], 2)).crash(1).sees(follower(1, 3, &[1, 1], 0));
    let voted = |vote| RegionView { vote, ..follower(1, 3, &[1], 1) };
    Watch::default().sees(voted(2)).breaks(voted(3), "changed its vote");
}

pub fn one_peer_is_sane() {
    let base = || follower(1, 3, &[1, 2, 3], 2);
    Watch::default().breaks(RegionView { commit: 4, ..base() }, "commit <= last");
    Watch::default().breaks(RegionView { applied: 3, ..base() }, "applied <= commit");
    Watch::default().breaks(RegionView { persisted: 1, ..base() }, "R1");
    let mut hole = base();
    hole.entries.remove(1);
    Watch::default().breaks(hole, "has a hole");
    Watch::default().breaks(follower(1, 3, &[2, 1, 3], 0), "terms in the log");
    Watch::default().breaks(follower(1, 3, &[1, 4], 0), "of a term above its own");
}

pub fn a_vote_is_given_once_even_across_a_crash() {
    let vote = |candidate| MessageInfo {
        region: 1,
        vote: Some(Vote { term: 3, candidate }),
        ..MessageInfo::default()
    };
    let mut watch = Watch::default();
    watch.monitors.sent(1, 10, &vote(2)).unwrap();
    watch.monitors.sent(1, 20, &vote(2)).unwrap();
    watch.crash(1);
    let failure = watch.monitors.sent(1, 30, &vote(3)).unwrap_err().to_string();
    assert!(failure.contains("two votes in one term"), "{failure}");
    let mut watch = Watch::default();
    watch.sees(RegionView { vote: 2, ..follower(1, 3, &[1], 0) });
    watch.monitors.sent(1, 10, &vote(2)).unwrap();
    watch.crash(1).breaks(follower(1, 2, &[1], 0), "forgot its vote");
}

pub fn acknowledged_and_durable_entries_survive() {
    let ack =
        MessageInfo { region: 1, ack: Some(Ack { term: 3, index: 3 }), ..MessageInfo::default() };
    let lazy = |last: &[u64]| RegionView { persisted: 1, ..follower(1, 3, last, 0) };
    let mut watch = Watch::default();
    watch.sees(lazy(&[1, 3, 3]));
    watch.monitors.sent(1, 10, &ack).unwrap();
    watch.crash(1).breaks(lazy(&[1, 3]), "had acknowledged");
    Watch::default()
        .sees(follower(1, 3, &[1, 3, 3], 0))
        .crash(1)
        .breaks(follower(1, 3, &[1, 3], 0), "reported as durable");
    // Entries that a newer leader has replaced may be gone.
    Watch::default().sees(follower(1, 3, &[1, 3, 3], 0)).crash(1).sees(follower(1, 4, &[1, 4], 0));
}

pub fn destroyed_peers_stay_destroyed() {
    let had = || follower(1, 3, &[1, 3], 1);
    Watch::default().sees(had()).dies(1).breaks(had(), "exists again");
    // The crash came before the destruction was durable, so the peer has all of its earlier data.
    Watch::default().sees(had()).dies(1).crash(1).sees(had()).sees(follower(1, 4, &[1, 3], 2));
    Watch::default().sees(had()).dies(1).crash(1).breaks(follower(1, 3, &[1], 1), "as durable");
    // The peer was missing when its node started again, so it is gone for good.
    let mut watch = Watch::default();
    let other = RegionView { region: 2, range: None, ..had() };
    watch.sees(had()).dies(1).crash(1).sees(other).breaks(had(), "exists again");
}

pub fn snapshots_and_compactions_are_not_violations() {
    let compacted = |node, truncated: (u64, u64), log: &[u64], commit: u64| {
        let mut view = follower(node, 3, log, commit);
        view.entries.iter_mut().for_each(|e| e.index += truncated.0);
        view.truncated = truncated;
        view.before = truncated.1;
        (view.last, view.persisted) = (view.last + truncated.0, view.last + truncated.0);
        view
    };
    let mut watch = Watch::default();
    watch
        .sees(follower(1, 3, &[1, 2, 3], 3))
        .sees(compacted(1, (2, 2), &[3], 3))
        .sees(follower(2, 3, &[1], 1))
        .sees(compacted(2, (3, 3), &[], 3));
    assert_eq!(watch.coverage.count(coverage::COMPACTIONS), 1);
    assert_eq!(watch.coverage.count(coverage::SNAPSHOTS), 1);
    watch.breaks(compacted(3, (3, 2), &[], 3), "different entries are committed");
}

pub fn regions_do_not_overlap_and_leave_no_gap() {
    let region = |region, start: &str, end: &str| RegionView {
        region,
        range: Some((start.as_bytes().to_vec().into(), end.as_bytes().to_vec().into())),
        ..leader(1, 2, &[1], 1)
    };
    let mut watch = Watch::default();
    watch.try_see(vec![region(1, "", "m"), region(2, "m", "")]).unwrap();
    watch.monitors.covers_all_keys().unwrap();
    let failure = watch.try_see(vec![RegionView { applied: 0, commit: 0, ..region(3, "k", "n") }]);
    assert!(failure.unwrap_err().contains("overlap"));
    let mut watch = Watch::default();
    let failure = watch.try_see(vec![region(1, "", "k"), region(2, "m", "")]);
    assert!(failure.unwrap_err().contains("gap"));
    let mut watch = Watch::default();
    watch.try_see(vec![region(1, "", "m")]).unwrap();
    assert!(watch.monitors.covers_all_keys().unwrap_err().to_string().contains("gap"));
}

pub fn a_split_that_is_applied_together_with_a_removal_leaves_no_gap() {
    let part = |region, version, start: &str, end: &str| RegionView {
        region,
        epoch: (1, version),
        range: Some((start.as_bytes().to_vec().into(), end.as_bytes().to_vec().into())),
        // Each split is an entry of the log.
        ..follower(1, 2, &[1, 1][..usize::try_from(version).unwrap()], version)
    };
    for (start, has_gap) in [("k", false), ("l", true)] {
        let mut watch = Watch::default();
        watch.try_see(vec![part(1, 1, "", "m"), part(2, 1, "m", "")]).unwrap();
        let shown = Inspected { regions: vec![part(3, 2, "", "k")], removed: vec![1] };
        let look = watch.monitors.whole();
        watch.monitors.observe(1, watch.time, &look, &shown, &mut watch.coverage).unwrap();
        let on_another_node = RegionView { peer: 2, ..part(1, 2, start, "m") };
        let failure = watch.try_see(vec![on_another_node]).err();
        assert_eq!(failure.is_some(), has_gap, "{failure:?}");
        assert!(failure.is_none_or(|failure| failure.contains("gap")));
    }
}

pub fn a_term_keeps_its_first_leader() {
    let mut leaders = Leaders::default();
    let first = Witness { node: 1, at: 10 };
    assert_eq!(leaders.record(3, first), Ok(true));
    assert_eq!(leaders.record(3, Witness { node: 1, at: 20 }), Ok(false));
    assert_eq!(leaders.record(4, Witness::untimed(2)), Ok(true));
    assert_eq!(leaders.record(3, Witness::untimed(2)), Err(first));
    assert_eq!((leaders.of(3), leaders.of(5)), (Some(1), None));
}

pub fn a_sent_vote_binds_its_term() {
    let vote = |term, candidate| SentVote { term, candidate, at: 0 };
    let mut votes = Votes::default();
    for sent in [vote(4, 1), vote(3, 2), vote(3, 2)] {
        assert_eq!(votes.record(sent), Ok(()));
    }
    assert_eq!(votes.record(vote(3, 1)), Err(vote(3, 2)));
    assert_eq!((votes.candidate(3), votes.latest()), (Some(2), Some(vote(4, 1))));
    let disks = [(3, 2), (4, 0), (3, 0), (3, 1), (2, 2)];
    let kept = disks.map(|(term, stored)| vote(3, 2).is_kept_by(term, stored));
    assert_eq!(kept, [true, true, false, false, false]);
}

pub fn the_hard_state_only_moves_forward() {
    let state = |term, vote, commit| HardState { term, vote, commit };
    let old = state(3, 2, 5);
    assert_eq!(old.regression(old), None);
    assert_eq!(old.regression(state(4, 0, 6)), None);
    assert_eq!(state(3, 0, 5).regression(old), None);
    assert_eq!(old.regression(state(3, 2, 4)), Some(Regression::Commit));
    assert_eq!(old.regression(state(2, 2, 5)), Some(Regression::Term));
    assert_eq!(old.regression(state(3, 1, 5)), Some(Regression::Vote));
    assert_eq!(old.regression(state(3, 0, 5)), Some(Regression::Vote));
}

pub fn an_index_and_a_term_identify_one_entry() {
    let mut entries = Entries::default();
    let first = KnownEntry { content: "x", before: 1, node: 1, shared: true };
    assert_eq!(entries.record(1, (5, 3), &"x", 1), Ok(()));
    assert_eq!(entries.record(2, (5, 3), &"x", 1), Ok(()));
    assert_eq!(entries.record(2, (5, 4), &"y", 2), Ok(()));
    assert_eq!(entries.record(3, (5, 3), &"y", 1), Err(&first));
    assert_eq!(entries.record(3, (5, 3), &"x", 2), Err(&first));
    // Node 1 restarts in term 2. Only its entries of later terms that no other log had are gone.
    for (node, place) in [(1, (4, 2)), (1, (6, 3))] {
        assert_eq!(entries.record(node, place, &"z", 1), Ok(()));
    }
    entries.forget_lost_terms(1, 2);
    let known = [(4, 2), (5, 3), (5, 4), (6, 3)].map(|(index, term)| entries.content(index, term));
    assert_eq!(known, [Some(&"z"), Some(&"x"), Some(&"y"), None]);
}

pub fn overwritten_and_deleted_entries_are_lost() {
    assert_eq!(rules::first_lost([], 5, 5), None);
    assert_eq!(rules::first_lost([], 5, 7), None);
    assert_eq!(rules::first_lost([], 5, 4), Some(5));
    assert_eq!(rules::first_lost([2, 3], 5, 3), Some(2));
}

pub fn an_acknowledgement_protects_entries_in_its_term() {
    let mut acked = Acknowledged::default();
    for (term, index) in [(2, 9), (3, 5), (3, 4), (2, 10)] {
        acked.record(Acknowledged { term, index, at: 0 });
    }
    let protected = [(3, 5), (3, 6), (4, 5)].map(|(term, index)| acked.protects(term, index));
    assert_eq!(protected, [true, false, false]);
}

pub fn a_commit_binds_its_index_and_later_leaders() {
    let commit = |index, term| Commit { index, term, in_term: term, by: Witness::untimed(1) };
    let mut commits = Commits::default();
    assert_eq!(commits.record(commit(1, 2)), Ok(None));
    assert_eq!(commits.record(commit(2, 4)), Ok(None));
    assert_eq!(commits.record(commit(2, 4)), Ok(Some(&mut commit(2, 4))));
    assert_eq!(commits.record(commit(2, 5)), Err(commit(2, 4)));
    assert_eq!(commits.highest(), 2);
    // The leader's log has entries of one term at all indexes from `from` on.
    let missing = |term, from, has| -> Vec<u64> {
        commits.missing(term, from, |_| has).map(|commit| commit.index).collect()
    };
    assert_eq!(missing(5, 1, None), [1, 2]);
    assert_eq!(missing(5, 1, Some(2)), [2]);
    assert_eq!(missing(4, 1, None), [1]);
    assert!(missing(5, 2, Some(4)).is_empty());
}

pub fn a_commit_needs_a_majority_of_both_halves() {
    let check = |halves| rules::minority(halves, |voter: &u64| *voter <= 2);
    assert_eq!(check([&[1, 2, 3], &[]]), None);
    assert_eq!(check([&[1, 2, 3], &[1, 2, 4]]), None);
    assert_eq!(check([&[1, 2, 3, 4], &[]]), Some(Minority { voters: 4, holders: vec![1, 2] }));
    assert_eq!(check([&[1, 2, 3], &[2, 4, 5]]), Some(Minority { voters: 3, holders: vec![2] }));
}

pub fn an_applied_index_has_one_result() {
    let mut applied = Applied::default();
    let [n1, n2] = [1, 2].map(Witness::untimed);
    assert_eq!(applied.record(7, &"x", n1), Ok(n1));
    assert_eq!(applied.record(7, &"x", n2), Ok(n1));
    assert_eq!(applied.record(8, &"y", n2), Ok(n2));
    assert_eq!(applied.record(7, &"y", n2), Err(&("x", n1)));
}
