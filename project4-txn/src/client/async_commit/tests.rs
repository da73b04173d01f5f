//! Tests of an async commit of two keys in two regions. `a` is the primary.

use proto::kvrpcpb::{KeyError, PrewriteRequest, WriteConflict};
use proto::metapb::{Peer, Region};

use super::*;
use crate::client::{Answer, Config, Effect, Response};
use crate::mvcc::key::encode;

/// Starts the commit. Returns the client, and the two prewrites with their numbers.
fn committing(secondary: &[u8]) -> (Client, Vec<(u64, PrewriteRequest)>) {
    let mut client = Client::new(Config { tries: 2, ..Config::default() }).with_async_commit();
    client.begin(0);
    client.answered(1, Answer::Timestamp(10.into()), 0);
    client.put(b"a".to_vec(), Vec::new());
    client.put(secondary.to_vec(), Vec::new());
    learn_regions(&mut client);
    client.commit(0);
    let sent = prewrites(&mut client);
    (client, sent)
}

fn learn_regions(client: &mut Client) {
    let left = Region { id: 1, end_key: encode(b"m").into(), ..Region::default() };
    let right = Region { id: 2, start_key: encode(b"m").into(), ..Region::default() };
    client.regions.learn(left, Peer::default());
    client.regions.learn(right, Peer::default());
}

fn prewrites(client: &mut Client) -> Vec<(u64, PrewriteRequest)> {
    let prewrite = |effect| {
        let Effect::Send { id, request, .. } = effect else { return None };
        let Request::Prewrite(request) = *request else { return None };
        Some((id, request))
    };
    client.take_effects().into_iter().filter_map(prewrite).collect()
}

fn locked(min_commit_ts: u64) -> Answer {
    let response = PrewriteResponse { min_commit_ts, ..Default::default() };
    Answer::Response(Box::new(Response::Prewrite(response)))
}

fn refused() -> Answer {
    let response = PrewriteResponse { errors: vec![KeyError::default()], ..Default::default() };
    Answer::Response(Box::new(Response::Prewrite(response)))
}

#[test]
#[holes::skip_if_unwritten]
fn the_last_prewrite_commits_at_the_largest_timestamp() {
    let (mut client, sent) = committing(b"z");
    assert!(sent.iter().all(|(_, request)| request.use_async_commit));
    assert_eq!(sent[0].1.secondaries, ["z"]);
    client.answered(sent[0].0, locked(30), 0);
    assert_eq!(client.take_effects(), []);
    client.answered(sent[1].0, locked(20), 0);
    let mut effects = client.take_effects();
    assert_eq!(effects.pop(), Some(Effect::Done(Outcome::Committed(30.into()))));
    assert_eq!(effects.len(), 2);
    for effect in effects {
        let Effect::Send { request, .. } = effect else { panic!("{effect:?}") };
        assert!(matches!(*request, Request::Commit(commit) if commit.commit_version == 30));
    }
}

#[test]
#[holes::skip_if_unwritten]
fn one_store_without_a_timestamp_leads_to_two_phases() {
    for chosen in [[0, 20], [20, 0]] {
        let (mut client, sent) = committing(b"z");
        for ((id, _), ts) in sent.iter().zip(chosen) {
            client.answered(*id, locked(ts), 0);
        }
        assert!(matches!(client.take_effects()[..], [Effect::AskTimestamp { .. }]));
    }
}

#[test]
#[holes::skip_if_unwritten]
fn keys_above_the_limit_lead_to_two_phases() {
    for (len, expected) in [(MAX_KEY_BYTES - 1, true), (MAX_KEY_BYTES, false)] {
        assert_eq!(committing(&vec![b'z'; len]).1[0].1.use_async_commit, expected);
    }
}

#[test]
#[holes::skip_if_unwritten]
fn a_refused_prewrite_aborts() {
    let (mut client, sent) = committing(b"z");
    client.answered(sent[1].0, refused(), 0);
    assert!(matches!(client.take_effects()[..], [_, _, Effect::Done(Outcome::Aborted(_))]));
}

#[test]
#[holes::skip_if_unwritten]
fn nothing_is_rolled_back_after_a_lost_answer() {
    for second_answer in [Answer::Nothing, refused()] {
        let (mut client, sent) = committing(b"z");
        client.answered(sent[0].0, locked(20), 0);
        client.answered(sent[1].0, Answer::Nothing, 0);
        learn_regions(&mut client);
        client.tick(100);
        let retry = prewrites(&mut client)[0].0;
        client.answered(retry, second_answer, 100);
        assert!(matches!(client.take_effects()[..], [Effect::Done(Outcome::Unknown(_))]));
    }
}

#[test]
#[holes::skip_if_unwritten]
fn a_conflict_aborts_even_after_a_lost_answer() {
    let (mut client, sent) = committing(b"z");
    client.answered(sent[0].0, Answer::Nothing, 0);
    let errors = vec![KeyError { conflict: Some(WriteConflict::default()), ..Default::default() }];
    let response = Response::Prewrite(PrewriteResponse { errors, ..Default::default() });
    client.answered(sent[1].0, Answer::Response(Box::new(response)), 0);
    assert!(matches!(client.take_effects().pop(), Some(Effect::Done(Outcome::Aborted(_)))));
}
