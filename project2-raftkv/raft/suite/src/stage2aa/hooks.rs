//! Duties of the election code that only the seams show in this stage.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::hooks::{Driver, Input, Seams, Setting, Tester};
use crate::harness::messages::{heartbeat, install, message, request_vote, snapshot};
use crate::harness::notation;
use crate::harness::protocol::{self, Level};
use crate::harness::world::{Setup, expect};

holes::graded_tests!(Seams);

// graded: 2AA after 2AA.follow, chapter-2aa.md#following-a-leader, since 0.1.12
/// A follower answers a heartbeat whose commit index is beyond its log, and commits nothing.
///
/// Its disk has lost entries that it had acknowledged. It cannot tell which of its own are right.
///
/// Hint: compare the heartbeat's `commit` with `log.last_index()` before you call `commit_to`.
fn a_heartbeat_commits_nothing_beyond_the_log(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 3).log(&[1, 1, 1]).commit(1);
    let mut node = Driver::start(run, Level::Election, setup, &[])?;
    node.deliver(heartbeat(2, 1, 5, 7))?;
    let why = "its log ends at 3 and is committed up to 1, and it got a heartbeat with commit=7";
    let committed = node.status()?.committed;
    let seen = format!("its commit index is {committed}");
    expect::that(committed == 1, "the commit index of n1 should still be 1", why, seen)?;
    expect::one(&node.settle()?, MessageType::MsgHeartbeatResponse, why).map(drop)
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#timeouts, since 0.1.4
/// A timeout starts no campaign while the campaign gate is closed.
///
/// Project 3 closes the gate while a change of members is committed but not applied.
///
/// Hint: `hup` checks the gate, and `campaign` does not.
fn a_timeout_respects_the_campaign_gate(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 3).log(&[1, 1]).term(5).commit(2);
    let timeout = setup.config.election_tick;
    let mut node = Driver::start(run, Level::Election, setup, &[Setting::ClosedGate])?;
    node.ticks(2 * timeout)?;
    let term = node.status()?.term;
    expect::that(
        term == 5,
        "a node campaigned although its campaign gate was closed",
        "n1 timed out in term 5 while its campaign gate was closed",
        format!("it is in term {term}"),
    )
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#timeouts, since 0.1.19
/// A voter's election timer restarts at a timeout even if no campaign follows. A learner's runs on.
///
/// Otherwise all nodes that wait for the same change of members campaign as soon as they have
/// applied it, and split the vote. But with CheckQuorum, a learner whose timer restarts ignores
/// candidates as if its dead leader had spoken. They need its vote if it has missed its promotion.
///
/// Hint: set `election_elapsed` to 0 in `tick_election`, because `hup` may decline. Do so only on a
/// node that is `promotable`.
fn a_timeout_without_a_campaign_restarts_the_timer(run: &mut Tester) -> Outcome {
    // A correct node may time out in one of two consecutive ticks, but not in both.
    let early = campaigns_when_the_gate_opens(run, 20)?;
    let late = campaigns_when_the_gate_opens(run, 21)?;
    expect::that(
        !(early && late),
        "a node times out in two consecutive ticks",
        "`election_tick` is 10; in two equal runs, the campaign gate opened after 20 and 21 ticks",
        "both times, n1 campaigned at the very next tick",
    )?;
    a_learners_timer_runs_on(run)
}

/// Checks that a learner never seems to have heard from a leader that has been silent for a
/// timeout. This stage has no CheckQuorum, so a promotion shows the timer instead.
fn a_learners_timer_runs_on(run: &mut Tester) -> Outcome {
    let mut setup = Setup::of(1, &[2, 3]).learners(&[1]);
    setup.config.level = Level::Election;
    let shortest = setup.config.election_tick;
    let mut node = Driver::start(run, Level::Election, setup.clone(), &[])?;
    // Each start draws the same timeout, so one of these waits ends exactly with it.
    for waited in shortest..2 * shortest {
        node.call(Input::Start(setup.config.clone(), setup.image.to_durable(), Vec::new()))?;
        node.deliver(heartbeat(2, 1, 5, 0))?;
        node.ticks(waited)?;
        node.call(Input::SetVoters(vec![1, 2, 3]))?;
        node.ticks(shortest - 1)?;
        // A learner that has forgotten its leader does no harm, whatever its timer says.
        expect::that(
            node.status()?.leader == 0,
            "the election timer of a learner does not run on",
            format!(
                "n1 heard nothing for {waited} ticks as a learner, and {} more as a voter",
                shortest - 1
            ),
            format!("it still follows n2, but the longest timeout is {} ticks", 2 * shortest - 1),
        )?;
    }
    Ok(())
}

/// Returns whether n1 campaigns at the first tick after its gate was closed for `ticks` ticks.
fn campaigns_when_the_gate_opens(run: &mut Tester, ticks: u64) -> Outcome<bool> {
    let setup = Setup::new(1, 3).log(&[1, 1]).term(5).commit(2);
    let mut node = Driver::start(run, Level::Election, setup, &[Setting::ClosedGate])?;
    node.ticks(ticks)?;
    // The gate is asked only about entries that are not applied.
    node.order(protocol::Input::Applied(2))?;
    node.ticks(1)?;
    Ok(node.status()?.term > 5)
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#terms, since 0.1.4
/// A leader ignores a heartbeat answer of an older term.
///
/// That answer does not show that its sender follows this leader now.
///
/// Hint: `meet_term` returns false for every message of an older term.
fn an_answer_of_an_older_term_is_not_a_sign_of_life(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Election, Setup::new(1, 3).term(4), &[])?;
    node.elect()?;
    let before = node.flag(Input::IsActive(3))?;
    node.deliver(message(MessageType::MsgHeartbeatResponse, 3, 1, 2))?;
    expect::that(
        node.flag(Input::IsActive(3))? == before,
        "an answer of an older term changed the leader's record of a member",
        "n1 leads term 5, and got a heartbeat answer of term 2 from n3",
        "the answer changed `recent_active` of n3",
    )
}

// graded: 2AA after 2AA.meet_term, chapter-2aa.md#terms, since 0.1.17
/// A node also answers a vote request or a snapshot of an older term with its own term.
///
/// The answer tells the sender that its term is over.
///
/// Hint: the comment of `meet_term` lists the answer to each kind of request.
fn a_vote_request_or_a_snapshot_of_an_older_term_is_answered(run: &mut Tester) -> Outcome {
    for (request, kind) in [
        (request_vote(2, 1, 4, (0, 0)), MessageType::MsgRequestVoteResponse),
        (install(2, 1, 4, snapshot(3, 4, &[1, 2, 3], b"state")), MessageType::MsgAppendResponse),
    ] {
        let mut node = Driver::start(run, Level::Election, Setup::new(1, 3).term(7), &[])?;
        let why = format!("n1 is in term 7, and got {}", notation::message(&request));
        node.deliver(request)?;
        let expected = format!("{} of term 7 to n2", notation::kind(kind));
        expect::some(&node.settle()?, &expected, &why, |m| {
            (m.msg_type(), m.to, m.term) == (kind, 2, 7)
        })?;
    }
    Ok(())
}
