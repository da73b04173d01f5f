//! Duties of the election code that only the seams show in this stage.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::hooks::{Driver, Input, Seams, Setting, Tester};
use crate::harness::messages::{heartbeat, message};
use crate::harness::protocol::Level;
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
    expect::that(committed == 1, "n1 took a commit index beyond its log", why, seen)?;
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
        "`tick_election` starts a campaign that `hup` would decline",
        "n1 timed out in term 5 while its campaign gate was closed",
        format!("it is in term {term}"),
    )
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
        "`meet_term` let an answer of an older term through",
        "n1 leads term 5, and got a heartbeat answer of term 2 from n3",
        "the answer changed `recent_active` of n3",
    )
}
