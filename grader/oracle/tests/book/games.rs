//! Tests the games of `cargo grade play`: their parser, their verdicts, and the search.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{Config, RngSeed};
use prost::Message as _;
use proto::eraftpb::{Message, MessageType};
use raft_harness::protocol::{Effect, Input, RaftNode};
use sim::link::{InProcess, Launch};
use sim::play::{Cause, MAX_BYTES, MAX_MOVES, Played, Request};
use sim::seam::Subject;
use txn_suite::harness::protocol::{self as store, Cf, Change, Txn};

use crate::project2::subject::Node;
use crate::project4::subject::Store;
use crate::scripts::{play, read};

const OPENINGS: [&str; 3] = ["", "nodes 5\ntimeout n1\nrun\n", "clients a b c\n"];

const WORDS: &str = "timeout deliver drop run cut log nodes stage expect leader value propose all \
    votes n1 n2 n9 0 1 5 18446744073709551615 a b put get commit prewrite data clients é <b> # \n \n \n";

fn explore(node: &dyn Launch<RaftNode>, walks: u64) -> Played {
    let request = Request { walks, ..Request::default() };
    raft_game::play(node, &request, &mut ())
}

proptest! {
    #![proptest_config(Config { cases: 60, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn every_offered_move_is_possible_however_it_is_typed(
        opening in select(&OPENINGS[..]),
        choices in prop::collection::vec(any::<Index>(), 30),
    ) {
        let mut script = opening.to_owned();
        for choice in choices {
            let played = play(&script);
            prop_assert_eq!(&played.stop, &None, "{}", played);
            let moves: Vec<&String> = played.board.possible().collect();
            script = format!("{script}{}\n", choice.get(&moves));
        }
        let saved = script.to_uppercase().replace(' ', "\t\u{a0}").replace('\n', " #\r\n\r\n");
        prop_assert_eq!(play(&format!("\u{feff}{saved}")).to_string(), play(&script).to_string());
    }

    #[test]
    fn no_text_blames_the_reference(
        opening in select(&OPENINGS[..]),
        words in prop::collection::vec(select(WORDS.split(' ').collect::<Vec<_>>()), 200),
        noise in any::<String>(),
    ) {
        let lines = (1..=5).flat_map(|length| words.chunks(length).take(20)).map(|line| line.join(" "));
        for line in lines.chain([noise]) {
            let cause = play(&format!("{opening}{line}")).stop.map(|stop| stop.cause);
            prop_assert!(matches!(cause, None | Some(Cause::Wrong | Cause::Unexpected)), "{}", line);
        }
    }

    /// Unlike the offered moves, these include every way to leave the protocol.
    #[test]
    fn no_order_of_requests_blames_the_reference(moves in prop::collection::vec(
        "(wait\n)?[ab] ((begin|timestamp|rollback|check|resolve)|(scan|get [xy])|((delete|lock) [xy]|put [xy] [12]( long)?)|(prewrite|commit)( [xy])?)", 40,
    )) {
        let mut script = "clients a b\na put x 0\na put y 0\na prewrite x".to_owned();
        for next in moves {
            let longer = format!("{script}\n{next}");
            match play(&longer).stop {
                Some(stop) => prop_assert_eq!(stop.cause, Cause::Wrong, "{}\n{}", longer, stop),
                None => script = longer,
            }
        }
    }
}

#[test]
fn a_stop_has_its_line_and_its_cause() {
    let elected = "timeout n1\nrun\npropose n1 x\nrun\nread n1\nrun\n";
    for claim in [
        "leader n2",
        "leader none",
        "log n1 1",
        "term n1 2",
        "commit n1 1",
        "value n1 y",
        "read n1 y",
    ] {
        let stop = play(&format!("{elected}expect {claim}")).stop.unwrap();
        assert_eq!((stop.cause, stop.line), (Cause::Unexpected, 7), "{claim}");
    }
    for (script, line, why) in [
        ("# a comment\n\ntimeout n4", 3, "there is no n4"),
        ("timeout n1\nnodes 5", 2, "before all other moves"),
        ("log n1 1 3\nlog n2 2 3", 2, "Log Matching"),
        ("stage 2aa\ntimeout n1\nrun\npropose n1", 4, "write stage 2ab"),
        ("timeout n1\nrun\nann buy 12:30\nbob buy 12\nrun", 3, "seat cannot contain a colon"),
        ("clients a\na die\na get x", 3, "a is dead"),
        ("clients wait", 1, "not moves"),
        ("heal # \u{1b}[2J", 1, "control character"),
        (&"heal\n".repeat(MAX_MOVES + 1), MAX_MOVES + 1, "more than 1000 moves"),
        (&"#".repeat(MAX_BYTES + 1), 0, "larger than 64 KiB"),
    ] {
        let stop = play(script).stop.unwrap();
        assert_eq!((stop.cause, stop.line), (Cause::Wrong, line), "{stop}");
        assert!(stop.what.contains(why), "{stop}");
    }
    assert_eq!(play(&"heal\n".repeat(MAX_MOVES)).stop, None);
    assert_eq!(play(&"#".repeat(MAX_BYTES)).stop, None);
}

#[test]
fn a_write_is_acknowledged_refused_or_unknown() {
    let elected = "timeout n1\nrun\n";
    for (moves, name, answer) in [
        ("ann put x", "ann", "waiting"),
        ("ann put x;run", "ann", "acknowledged"),
        ("hold n1;ann put x;run", "ann", "waiting"),
        ("ann put x at n2", "ann", "refused"),
        ("ann put x at n2;ann retry at n1;run", "ann", "acknowledged"),
        ("ann put x;crash n1", "ann", "unknown"),
        ("ann put x;ann give up;run", "ann", "unknown"),
        ("ann put x;ann give up;run;bob get;run", "bob", "x"),
        ("cut n1;ann put x;timeout n2;run;heal n1;heartbeat n2;run", "ann", "refused"),
        // A deposed leader must not refuse a write that its successor commits.
        ("ann put x;deliver n1 n2;drop all;timeout n2;run", "ann", "acknowledged"),
        ("cut n1;ann put x;timeout n2;run;compact n2;heal;heartbeat n2;run", "ann", "unknown"),
        ("ann buy 7;bob buy 7;run", "bob", "taken"),
        ("ann buy 7;bob buy 77;run;cy get;run", "cy", "nothing"),
        // The state of a node survives a restart, and travels in a snapshot.
        ("ann buy 7;run;compact n1;restart n1;timeout n1;run;bob buy 7;run", "bob", "taken"),
        (
            "cut n3;ann put x;run;compact n1;heal;heartbeat n1;run;timeout n3;run;bob get;run",
            "bob",
            "x",
        ),
    ] {
        let played =
            play(&format!("{elected}{}\nexpect {name} {answer}", moves.replace(';', "\n")));
        assert_eq!(played.stop, None, "{played}");
    }
}

#[test]
fn an_unwritten_stage_hides_its_moves() {
    let offered = |script: &str, stage: &str| {
        let mut request = Request::new(script);
        request.stage = stage.into();
        multiraft_game::play(&request, &mut ()).board.moves.join(", ")
    };
    assert_eq!(offered("", "2ca"), "nodes 5");
    assert_eq!(offered("", "2ca 2x"), "nodes 5, prevote, checkquorum");
    assert_eq!(offered("", "2ca 3a"), "nodes 5, stage 3a");
    assert!(!offered("stores 3", "2ca 3a 3b").contains("schedule"));
    assert!(offered("stores 3", "2ca 3a 3b 3c").contains("schedule"));
}

#[test]
fn a_refused_move_names_its_remedy() {
    for (script, remedy) in [
        ("propose n1", "`timeout`"),
        ("ann put x", "`timeout n1`"),
        ("timeout n1\nrun\nann put x\nann get", "`ann give up`"),
        ("crash n1\ntimeout n1", "`restart`"),
        ("timeout n1\nrun\ntimeout n1", "a higher term"),
        ("compact n1", "Commit an entry"),
        ("finish n1", "`hold`"),
        ("stage 3a\nremove n2 at n1", "Elect it first"),
        ("deliver n1 n2", "`show`"),
        ("timeout n1\nrun\nadd learner n4", "`stage 3a`"),
        ("stores 3\nmove a s1 s2", "`add store`"),
        ("stores 3\nstage 3b\nschedule", "3C"),
        ("stores 3\nput strawberry 1", "7 letters"),
        ("nodes 4", "3 or 5"),
        ("t1 prewrite", "`clients t1 t2`"),
        ("clients t1\nt1 prewrite", "`t1 put x 1`"),
        ("clients t1\nt1 check alice", "`get`"),
    ] {
        let stop = play(script).stop.unwrap();
        assert!(format!("{stop}{:?}", stop.facts).contains(remedy), "{script}: {stop:?}");
    }
    let guessed = "> clients a b\n> a take start_ts\na prewrite x 1\na take commit_ts\nb get x\nb check x\nexpect alive";
    assert_eq!(play(guessed).stop, None);
}

#[test]
fn a_missing_primary_is_alive_until_the_lock_in_hand_expires() {
    let opening = "clients a b\na put x 1\na put y 1\na prewrite y\nb get y\n";
    assert_eq!(
        play(&format!("{opening}b check\nexpect alive\nwait\nb check\nexpect rolled back")).stop,
        None
    );
}

#[test]
fn a_group_that_plays_by_itself_serves_clients_after_a_crash() {
    let mut script = String::new();
    for count in 0..150 {
        let played = play(&script);
        assert_eq!(played.stop, None, "{played}");
        let picture = &played.board.picture;
        let nodes = picture["nodes"].as_array().unwrap();
        let next = match nodes.iter().find(|node| node["role"] == "leader") {
            Some(leader) if count == 50 => format!("crash n{}", leader["id"]),
            _ => picture["next"].as_str().unwrap().to_owned(),
        };
        script = script + &next + "\n";
    }
    let text = play(&script).to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    let (before, after) = text.split_once("> crash").unwrap();
    assert!(before.contains("is acknowledged") && after.contains("becomes the leader"), "{text}");
    assert!(after.contains(" reads v"), "{text}");
}

/// A node that takes every candidate's log for the best one.
#[derive(Default)]
struct Credulous(Node);

impl Subject<RaftNode> for Credulous {
    fn handle(&mut self, mut input: Input) -> Vec<Effect> {
        if let Input::Step(bytes) = &mut input
            && let Ok(m) = Message::decode(&bytes[..])
            && m.msg_type() == MessageType::MsgRequestVote
        {
            *bytes = Message { log_term: m.term, index: 1_000, ..m }.encode_to_vec().into();
        }
        self.0.handle(input)
    }
}

#[test]
fn the_search_finds_a_short_script_for_a_faulty_raft_only() {
    let found = explore(&InProcess(Credulous::default), 300);
    assert!(found.stop.is_some() && found.steps.len() <= 8, "{found}");
    assert_eq!(explore(&InProcess(Node::default), 300).stop, None);
    assert_eq!(explore(&InProcess(crate::track::Subject::default), 300).stop, None);
}

#[test]
fn a_broken_rule_is_told_and_ends_every_script_but_a_puzzle() {
    let mut request = Request::new(
        "timeout n1\nrun\ncut n3\nann buy 7\nrun\nrestart n2\ncut n1\nheal n2 n3\ntimeout n3\nrun\nheal",
    );
    let played = raft_game::play(&InProcess(Credulous::default), &request, &mut ());
    assert!(
        played.stop.as_ref().is_some_and(|stop| stop.what.contains("Leader Completeness")),
        "{played}"
    );
    assert!(played.steps[9].said.starts_with("n2 votes for n3, although"), "{played}");
    request.goes_on = true;
    let played = raft_game::play(&InProcess(Credulous::default), &request, &mut ());
    assert_eq!((&played.stop, played.broken[0].line, played.steps.len()), (&None, 10, 11));
}

#[test]
fn the_engines_alone_still_play_scripts() {
    let (node, store) = (InProcess(Node::default), InProcess(Store::default));
    let [raft, txn] = ["figure-8", "transfer"]
        .map(|name| Request::new(&read(format!("docs/scripts/{name}.play"))));
    assert_eq!(raft_harness::play::play(&node, &raft, &mut ()).stop, None);
    assert_eq!(txn_suite::harness::play::play(&store, &txn, &mut ()).stop, None);
}

/// A node that refuses every append, so that its leader probes forever.
#[derive(Default)]
struct Stubborn(Node);

impl Subject<RaftNode> for Stubborn {
    fn handle(&mut self, mut input: Input) -> Vec<Effect> {
        if let Input::Step(bytes) = &mut input
            && let Ok(m) = Message::decode(&bytes[..])
            && m.msg_type() == MessageType::MsgAppend
        {
            *bytes = Message { log_term: m.term, entries: Vec::new(), ..m }.encode_to_vec().into();
        }
        self.0.handle(input)
    }
}

#[test]
fn an_endless_exchange_is_shown_and_shortened() {
    let found = explore(&InProcess(Stubborn::default), 300);
    let stop = found.stop.as_ref().unwrap();
    assert_eq!(stop.cause, Cause::Broke, "{found}");
    assert!(stop.what.contains("repeat these messages") && found.steps.len() <= 4, "{found}");
    assert!(stop.facts[1].contains("Append base=0@0") && stop.facts[1].contains("no=0"), "{stop}");
}

#[test]
fn a_long_exchange_is_not_endless() {
    let proposals = "propose n1\n".repeat(MAX_MOVES - 10);
    let script = format!(
        "nodes 5\ntimeout n1\nrun\ncut n1\n{proposals}heal\nheartbeat n1\nrun\nexpect commit n5 991"
    );
    assert_eq!(play(&script).stop, None);
}

/// A store that loses its records, or its locks, before each call but a commit.
#[derive(Default)]
struct Forgetful<const LOCKS: bool>(Store);

impl<const LOCKS: bool> Subject<Txn> for Forgetful<LOCKS> {
    fn handle(&mut self, input: store::Input) -> Vec<store::Effect> {
        if matches!(&input, store::Input::Calls(calls) if calls[0].1 != "KvCommit") {
            let family = if LOCKS { Cf::Lock } else { Cf::Write };
            self.0.handle(store::Input::Load(vec![Change::DeleteRange(
                family,
                b"x".into(),
                b"y".into(),
            )]));
        }
        self.0.handle(input)
    }
}

#[test]
fn a_faulty_store_breaks_a_named_rule() {
    let records: &dyn Launch<Txn> = &InProcess(Forgetful::<false>::default);
    let locks: &dyn Launch<Txn> = &InProcess(Forgetful::<true>::default);
    for (store, script, rule) in [
        (records, &*read("docs/scripts/read-skew.play"), "does not see its snapshot"),
        (records, "clients a b\na put x 1\nb put x 2\na commit\nb commit", "an update is lost"),
        (locks, "clients a\na put x 1\na put y 1\na prewrite y\na commit", "not atomic"),
    ] {
        let played = txn_game::play(store, &Request::new(script), &mut ());
        assert!(played.stop.as_ref().is_some_and(|stop| stop.what.contains(rule)), "{played}");
    }
}
