//! The client of stage 4D at a lock that names an abandoned primary. Its stores run the graded
//! handlers, which do what a request says.

use std::collections::VecDeque;

use proto::metapb::Peer;
use txn::TxnApi;
use txn::api::respond;
use txn::client::{Answer, Client, Config, Effect, Outcome, Request, Response};

use super::{COMMIT, LATE, START, World, go_lock, write};
use crate::cluster::{LETTERS, region_at};
use crate::project4::tricky::Tricky;

async fn serve(api: TxnApi<Tricky>, request: Request) -> Response {
    match request {
        Request::Prewrite(r) => Response::Prewrite(respond(api.kv_prewrite(r).await).unwrap()),
        Request::Commit(r) => Response::Commit(api.kv_commit(r).await.unwrap()),
        Request::ResolveLock(r) => Response::ResolveLock(api.kv_resolve_lock(r).await.unwrap()),
        Request::CheckTxnStatus(r) => {
            Response::CheckTxnStatus(api.kv_check_txn_status(r).await.unwrap())
        }
        other => panic!("a writer without a conflict sends no {}", other.method()),
    }
}

impl World {
    /// Answers the client's requests until it has no more. Returns the outcome of its call.
    fn drive(&mut self, client: &mut Client, last_ts: &mut u64) -> Option<Outcome> {
        let (mut effects, mut outcome) = (VecDeque::from(client.take_effects()), None);
        while let Some(effect) = effects.pop_front() {
            match effect {
                Effect::Done(done) => outcome = Some(done),
                Effect::AskTimestamp { id } => {
                    *last_ts += 1;
                    client.answered(id, Answer::Timestamp((*last_ts).into()), 0);
                }
                Effect::AskRegion { id, position } => {
                    let region = Box::new(region_at(&position));
                    let leader = Peer { store_id: region.id, ..Default::default() };
                    client.answered(id, Answer::Region(region, Some(leader)), 0);
                }
                Effect::Send { id, store, request } => {
                    let letter = LETTERS[usize::try_from(store).unwrap() - 1];
                    let response = self.call(&[letter], |store| serve(store.api, *request));
                    client.answered(id, Answer::Response(Box::new(response)), 0);
                }
            }
            effects.extend(client.take_effects());
        }
        outcome
    }

    fn write_with_own_client(&mut self, keys: &[&[u8]]) {
        let (mut client, mut last_ts) = (Client::new(Config::default()), LATE);
        client.begin(0);
        self.drive(&mut client, &mut last_ts);
        for key in keys {
            client.put(key.to_vec(), b"other".to_vec());
        }
        client.commit(0);
        let outcome = self.drive(&mut client, &mut last_ts);
        assert!(matches!(outcome, Some(Outcome::Committed(_))), "{outcome:?}");
    }

    fn has_commit(&mut self, key: &[u8]) -> bool {
        self.stored(key).writes.iter().any(|write| write.commit_ts == COMMIT)
    }
}

#[test]
fn the_status_from_a_pessimistic_lock_decides_only_that_lock() {
    let mut world = World::new();
    world.change_primary(b"bud");
    world.commit(b"carol", COMMIT).unwrap();
    world.write_with_own_client(&[b"bob"]);
    assert_eq!([world.value(b"bob"), world.value(b"bud")], ["other", "locked"]);
}

#[test]
fn the_client_asks_again_for_a_prewritten_lock_of_the_same_owner() {
    let mut world = World::new();
    world.change_primary(b"bud");
    world.commit(b"carol", COMMIT).unwrap();
    world.write_with_own_client(&[b"bob", b"bud"]);
    assert!(world.has_commit(b"bud"));
}

#[test]
fn the_client_leaves_no_record_at_the_primary_of_a_pessimistic_lock() {
    let mut world = World::new();
    world.lock(go_lock(b"bob", b"alice", START)).unwrap();
    world.write_with_own_client(&[b"bob"]);
    world.prewrite(write(b"alice", b"carol"));
}
