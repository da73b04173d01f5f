//! Figures 7 and 8 of the paper, and similar cases.

use sim::failure::Outcome;

use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Net, Setup, World, expect};

holes::graded_tests!(RaftNode);

/// Checks that a node has not won. It may have given up, or wait for its timeout as in the paper.
fn expect_defeat(net: &mut Net, id: u64, why: &str) -> Outcome {
    expect::status(net.node(id)?, "without a majority", why, |status| status.role != Role::Leader)
}

const FIGURE_7: [u64; 10] = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals
/// A new leader makes the log of every follower equal to its own, whatever entries are missing or
/// extra there (figure 7).
///
/// The test uses the followers (a) to (f) of that figure.
///
/// Hint: go back until index *and* term agree, then overwrite.
fn any_follower_of_figure_7_is_brought_in_line(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let followers: [(&str, &[u64]); 7] = [
        ("(a)", &[1, 1, 1, 4, 4, 5, 5, 6, 6]),
        ("(b)", &[1, 1, 1, 4]),
        ("(c)", &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6]),
        ("(d)", &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7]),
        ("(e)", &[1, 1, 1, 4, 4, 4, 4]),
        ("(f)", &[1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3]),
        ("an empty one", &[]),
    ];
    for (name, log) in followers {
        // The third node lacks entries and votes for the leader.
        let mut net = lab.net(vec![
            Setup::new(1, 3).log(&FIGURE_7).term(7),
            Setup::new(2, 3).log(log).term(7),
            Setup::new(3, 3).log(&[1, 1, 1]).term(7),
        ])?;
        net.campaign(1)?;
        net.beats(1)?;
        let why = format!("follower {name} of figure 7, with the log {}", notation::log(log));
        net.expect_role(1, Role::Leader, "n3's log is behind its own, and n3 is enough")?;
        let expected = [&FIGURE_7[..], &[8]].concat();
        net.propose(1, b"some data")?;
        net.beats(1)?;
        let expected = [&expected[..], &[8]].concat();
        for id in [2, 3] {
            net.expect_log(id, &expected, &why)?;
            net.expect_commit(id, 12, &why)?;
        }
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#commit
/// A leader never commits an entry of an earlier term only because a majority has it (section
/// 5.4.2).
///
/// This is figure 8, up to (d). A majority has an entry of term 2, which its leader sent in term 4.
/// A leader with an entry of term 3 can still overwrite it. So the leader of term 4 must not have
/// committed it.
///
/// Hint: the monitors check every commit. Which node considered which entry committed too early?
fn figure_8_an_old_entry_on_a_majority_is_not_committed(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    // (b): n1 led term 2, and its entry reached n2. n5 led term 3, and only n5 has its entry.
    let mut net = lab.net(vec![
        Setup::new(1, 5).log(&[1, 2]).term(3),
        Setup::new(2, 5).log(&[1, 2]).term(3),
        Setup::new(3, 5).log(&[1]).term(3),
        Setup::new(4, 5).log(&[1]).term(3),
        Setup::new(5, 5).log(&[1, 3]).term(3),
    ])?;
    // (c): n1 leads term 4. 2@2 reaches n3. The entries that n1 itself appends in term 4 reach no
    // other node.
    net.isolate(5);
    net.cut(1, 4);
    net.shorten = Some(|m| m.entries.retain(|entry| entry.term < 4));
    net.campaign(1)?;
    net.beats(1)?;
    let why = "n1 leads term 4; 2@2 is on n1, n2 and n3 of five, and no entry of term 4 left n1";
    net.expect_role(1, Role::Leader, why)?;
    net.expect_log(3, &[1, 2], why)?;
    net.expect_commit(1, 0, why)?;
    // (d): n1 is cut off. n2, n3 and n4 elect n5, because their last entries are older than 2@3.
    net.heal();
    net.isolate(1);
    net.campaign(5)?;
    net.campaign(5)?;
    net.beats(5)?;
    let why = "n1 is cut off; n5, which has 2@3, was elected by nodes that have 2@2 or less";
    net.expect_role(5, Role::Leader, why)?;
    let term = net.status(5)?.term;
    net.heal();
    net.beats(5)?;
    for id in 1..=5 {
        net.expect_log(id, &[1, 3, term], why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#commit
/// An entry of an earlier term is committed together with a later entry of the leader's own term.
///
/// This is figure 8 (e). The leader of term 4 gets an entry of its own term onto a majority. That
/// also commits the old entry. n5, whose last entry is of term 3, can never win again.
///
/// Hint: the commit rule (section 5.4.2) is safe only together with the election restriction
/// (section 5.4.1).
fn figure_8_an_entry_of_the_current_term_commits_older_ones(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.net(vec![
        Setup::new(1, 5).log(&[1, 2]).term(3),
        Setup::new(2, 5).log(&[1, 2]).term(3),
        Setup::new(3, 5).log(&[1]).term(3),
        Setup::new(4, 5).log(&[1]).term(3),
        Setup::new(5, 5).log(&[1, 3]).term(3),
    ])?;
    net.isolate(5);
    net.isolate(4);
    net.campaign(1)?;
    net.beats(1)?;
    let why = "n1 leads term 4, and n1, n2 and n3 of five have [1@1 2@2 3@4]";
    net.expect_role(1, Role::Leader, why)?;
    net.expect_commit(1, 3, why)?;
    net.heal();
    for _ in 0..3 {
        net.campaign(5)?;
        let why = "n5's last entry is 2@3; a majority has committed 3@4";
        expect_defeat(&mut net, 5, why)?;
    }
    net.campaign(2)?;
    net.beats(2)?;
    net.expect_role(2, Role::Leader, "n2 has all committed entries")?;
    let term = net.status(2)?.term;
    for id in 1..=5 {
        net.expect_log(id, &[1, 2, 4, term], "n2 was elected after n1")?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#invariants
/// A new leader has all committed entries, but not necessarily the *newest* ones (section 5.4.1).
///
/// Here, the entry of n1 from term 1 replaces the entry of n3 from term 2, which never reached a
/// majority.
///
/// Hint: "newer" does not mean "committed".
fn a_leader_may_overwrite_newer_entries_that_were_never_committed(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    // n1 led term 1, and its entry reached n2. n3 led term 2 with the votes of n4 and n5, and its
    // entry reached no other node.
    let mut net = lab.net(vec![
        Setup::new(1, 5).log(&[1]),
        Setup::new(2, 5).log(&[1]),
        Setup::new(3, 5).log(&[2]).vote(3),
        Setup::new(4, 5).term(2).vote(3),
        Setup::new(5, 5).term(2).vote(3),
    ])?;
    net.campaign(1)?;
    expect_defeat(&mut net, 1, "n3, n4 and n5 had voted for n3 in term 2")?;
    net.campaign(1)?;
    net.beats(1)?;
    let why = "n1 campaigned in term 3; n2, n4 and n5 have nothing newer than 1@1";
    net.expect_role(1, Role::Leader, why)?;
    for id in 1..=5 {
        net.expect_log(id, &[1, 3], why)?;
    }
    Ok(())
}
