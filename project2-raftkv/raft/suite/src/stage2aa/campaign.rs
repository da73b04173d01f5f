//! Counting votes (section 5.2): a candidate needs a majority of the voters. Each voter counts
//! once, and only votes of the current term count.

use sim::failure::Outcome;

use crate::harness::messages::{heartbeat, vote};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

// The size of the group, the answers (node, granted), and whether n1 wins.
type Row = (u64, &'static [(u64, bool)], bool);

fn leads(node: &mut Node, expected: bool, why: &str) -> Outcome {
    let status = node.status()?;
    expect::that(
        (status.role == Role::Leader) == expected,
        if expected {
            "a candidate with a majority is not the leader"
        } else {
            "a node leads without a majority"
        },
        why,
        format!("now: {}", notation::status(node.id, &status)),
    )
}

// graded: 2AA after 2AA.become_leader, chapter-2aa.md#counting-votes
/// In a group of one, the node's own vote is a majority, so it becomes leader at once.
///
/// Hint: record your own vote like any other, then check whether you have won.
fn a_lone_node_elects_itself(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 1))?;
    node.campaign()?;
    expect::role(&mut node, Role::Leader, 1, "it is the only voter and started a campaign")?;
    let mut node = lab.node(Setup::new(1, 1).term(6))?;
    node.ticks(2 * node.config().election_tick)?;
    expect::role(
        &mut node,
        Role::Leader,
        7,
        "it is the only voter, and its election timeout passed",
    )
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#elections
/// A candidate becomes leader when a majority of all voters has granted its vote (section 5.2).
///
/// With fewer votes, it waits.
///
/// Hint: more than half of *all* voters, not of those that answered.
fn a_majority_of_votes_makes_a_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let rows: [Row; 14] = [
        (3, &[(2, true), (3, true)], true),
        (3, &[(2, true)], true),
        (3, &[(2, false), (3, true)], true),
        (5, &[(2, true), (3, true), (4, true), (5, true)], true),
        (5, &[(2, true), (3, true), (4, true)], true),
        (5, &[(2, true), (3, true)], true),
        (5, &[(2, false), (3, false), (4, true), (5, true)], true),
        (4, &[(2, true), (3, true)], true),
        (2, &[], false),
        (3, &[], false),
        (4, &[(2, true)], false),
        (5, &[(2, true)], false),
        (5, &[(2, false), (3, false), (4, true)], false),
        (5, &[(2, false), (3, false), (4, false), (5, true)], false),
    ];
    for (size, votes, wins) in rows {
        let mut node = lab.node(Setup::new(1, size))?;
        node.campaign()?;
        for &(from, granted) in votes {
            node.tell(vote(from, 1, 1, granted))?;
        }
        let told: Vec<String> = votes
            .iter()
            .map(|(from, granted)| {
                format!("n{from} {}", if *granted { "granted" } else { "refused" })
            })
            .collect();
        let why =
            format!("n1 of {size} voters campaigned and got these answers: [{}]", told.join(", "));
        leads(&mut node, wins, &why)?;
        expect::status(&mut node, "in term 1", &why, |s| s.term == 1)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#a-counter
/// A vote that arrives twice counts once.
///
/// Networks duplicate messages. If duplicates counted, a candidate in a group of five could lead
/// with two votes, and so could another one.
///
/// Hint: store which nodes granted their vote, not how many.
fn a_duplicate_vote_counts_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5))?;
    node.campaign()?;
    for _ in 0..5 {
        node.tell(vote(2, 1, 1, true))?;
    }
    leads(
        &mut node,
        false,
        "only n2 of five voters granted its vote; its answer arrived five times",
    )?;
    node.tell(vote(3, 1, 1, true))?;
    leads(&mut node, true, "of five voters n2 and n3 granted their votes")
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#counting-votes, since 0.1.17
/// If a voter's answers to one campaign differ, only the first one counts.
///
/// Hint: `insert` replaces an answer that `votes` already has. See `record_vote`.
fn only_the_first_answer_of_a_voter_counts(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (first, answers) in [(true, "granted, then refused"), (false, "refused, then granted")] {
        let mut node = lab.node(Setup::new(1, 5))?;
        node.campaign()?;
        for (from, granted) in [(2, first), (2, !first), (3, true)] {
            node.tell(vote(from, 1, 1, granted))?;
        }
        let why = format!("n1 of five voters campaigned; n2 {answers} its vote; n3 granted it");
        leads(&mut node, first, &why)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#counting-votes
/// Each new campaign of a candidate starts with only its own vote.
///
/// Hint: forget the collected answers when a campaign starts, even if you are already a candidate.
/// `reset` clears `votes`.
fn votes_of_an_earlier_campaign_do_not_count(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5))?;
    node.campaign()?;
    node.tell(vote(2, 1, 1, true))?;
    node.campaign()?;
    node.tell(vote(3, 1, 2, true))?;
    leads(&mut node, false, "n2 granted its vote in term 1, n3 in term 2: two of five in term 2")?;
    // Refusals of the last campaign do not count either.
    let mut node = lab.node(Setup::new(1, 3))?;
    node.campaign()?;
    node.tell(vote(2, 1, 1, false))?;
    node.campaign()?;
    node.tell(vote(2, 1, 2, true))?;
    leads(&mut node, true, "n2 refused in term 1, and granted its vote in term 2: two of three")
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#terms
/// A vote for an older term does not count in the current campaign.
///
/// If it did, two nodes could lead the same term.
///
/// Hint: check the term of each message before you use its content. `meet_term` returns false for
/// answers of older terms, as it does for requests.
fn a_vote_answer_of_an_older_term_does_not_count(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(2))?;
    node.campaign()?;
    node.campaign()?;
    expect::role(&mut node, Role::Candidate, 4, "it campaigned in terms 3 and 4")?;
    node.tell(vote(2, 1, 3, true))?;
    node.tell(vote(3, 1, 3, true))?;
    leads(&mut node, false, "it campaigns in term 4; both votes that arrived were for term 3")?;
    node.tell(vote(3, 1, 4, true))?;
    leads(&mut node, true, "n3 granted its vote for term 4")
}

// graded: 2AA after 2AA.vote_response, chapter-2aa.md#counting-votes
/// Only votes of voters in the candidate's configuration count.
///
/// Learners and removed nodes may answer, too.
///
/// Hint: `record_vote` ignores nodes that are not members, and `Quorum::won` counts only voters.
fn votes_of_non_members_do_not_count(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5).learners(&[6]))?;
    node.campaign()?;
    for stranger in [6, 7, 8, 9, 10] {
        node.tell(vote(stranger, 1, 1, true))?;
    }
    let why = "the voters are n1 to n5, n6 is a learner; votes came from n6 to n10 only";
    leads(&mut node, false, why)
}

// graded: 2AA after 2AA.campaign, chapter-2aa.md#following-a-leader
/// A candidate that gets a heartbeat of its own term or a later one follows its sender
/// (section 5.2).
///
/// If it continued its campaign, its next term would depose the elected leader.
///
/// Hint: an append, a heartbeat or a snapshot of the current term comes from the winner of the
/// election.
fn a_candidate_yields_to_the_leader_of_its_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for term in [1, 2] {
        let word = heartbeat(2, 1, term, 0);
        let mut node = lab.node(Setup::new(1, 3))?;
        node.campaign()?;
        expect::role(&mut node, Role::Candidate, 1, "it campaigned and got no answer")?;
        let why = format!("it was a candidate in term 1 and received {}", notation::message(&word));
        node.tell(word)?;
        expect::role(&mut node, Role::Follower, term, &why)?;
        expect::status(&mut node, "following n2", &why, |s| s.leader == 2)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#elections
/// A leader that is told to campaign stays the leader of its term.
///
/// A late timer or an operator may ask for a campaign.
///
/// Hint: check the role before you start a campaign. `hup` does nothing on a leader.
fn campaigning_again_does_not_depose_a_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for size in [1, 3] {
        let mut node = lab.node(Setup::new(1, size))?;
        node.campaign()?;
        node.tell(vote(2, 1, 1, true))?;
        node.campaign()?;
        expect::role(&mut node, Role::Leader, 1, "it led term 1 and was told to campaign")?;
    }
    Ok(())
}

// graded: 2AA after 2AA.vote_response, chapter-2aa.md#elections, since 0.1.4
/// A candidate that loses an election keeps its vote for itself until the term ends.
///
/// Otherwise it could vote twice in one term.
///
/// Hint: does the vote belong to the role or to the term? Check `reset`, `become_follower`,
/// and the code that handles a lost election.
fn a_refused_candidate_keeps_its_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.campaign()?;
    for voter in [2, 3] {
        node.tell(vote(voter, 1, 1, false))?;
    }
    expect::status(&mut node, "voting for n1", "n2 and n3 refused it in term 1", |s| s.vote == 1)
}

// graded: 2AA after 2AA.vote_response, chapter-2aa.md#elections, since 0.1.17
/// A candidate becomes a follower of the same term exactly when it can no longer win.
///
/// Hint: `record_vote` has three results. What does `handle_vote_response` do with `Lost`?
fn a_candidate_that_cannot_win_becomes_a_follower(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for size in [3, 4] {
        let mut node = lab.node(Setup::new(1, size))?;
        node.campaign()?;
        for (voter, role) in [(2, Role::Candidate), (3, Role::Follower)] {
            node.tell(vote(voter, 1, 1, false))?;
            let why = format!("it campaigned, and {} of {size} voters refused", voter - 1);
            expect::role(&mut node, role, 1, &why)?;
        }
    }
    Ok(())
}
