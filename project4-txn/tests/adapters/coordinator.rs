//! The client under test for the single parts of stage 4D. The judge controls all its inputs and
//! answers.

use prost::Message;
use serde_bytes::ByteBuf;
use sim::seam::Subject;
use txn::client::{Answer, Client, Config, Effect as Wanted, Outcome as Over, Response};
use txn_suite::harness::unit::protocol::{Coordinator, Effect, Input, Outcome, What};

/// The client under test, created by the judge's `Open`.
#[derive(Default)]
pub struct ClientUnderTest {
    client: Option<Client>,
}

impl Subject<Coordinator> for ClientUnderTest {
    fn handle(&mut self, Input { now, what }: Input) -> Vec<Effect> {
        if let What::Open(settings) = what {
            self.client = Some(Client::new(Config {
                lock_ttl: settings.lock_ttl,
                one_pc: settings.one_pc,
                tries: settings.tries,
                pauses: settings.pauses,
            }));
            return Vec::new();
        }
        let Some(client) = &mut self.client else {
            panic!("the judge must open the client before it uses it")
        };
        match what {
            What::Open(_) => unreachable!("handled above"),
            What::Begin => client.begin(now),
            What::Get(keys) => client.get(&keys, now),
            What::Put(key, value) => client.put(key, value),
            What::Delete(key) => client.delete(key),
            What::Commit => client.commit(now),
            What::Timestamp(id, ts) => client.answered(id, Answer::Timestamp(ts.into()), now),
            What::Region(id, region, leader) => {
                let region = Box::new(decode(&region));
                client.answered(id, Answer::Region(region, Some(decode(&leader))), now);
            }
            What::Response(id, method, bytes) => {
                let response = Response::decode(&method, &bytes);
                let response = response.expect("the judge sends valid responses");
                client.answered(id, Answer::Response(Box::new(response)), now);
            }
            What::Nothing(id) => client.answered(id, Answer::Nothing, now),
            What::Tick => client.tick(now),
        }
        let wakes_at = client.wakes_at();
        let effects = client.take_effects().into_iter().map(effect);
        effects.chain([Effect::WakesAt(wakes_at)]).collect()
    }
}

fn effect(wanted: Wanted) -> Effect {
    match wanted {
        Wanted::AskTimestamp { id } => Effect::AskTimestamp(id),
        Wanted::AskRegion { id, position } => Effect::AskRegion(id, position),
        Wanted::Send { id, store, request } => {
            Effect::Send(id, store, request.method().into(), request.encode().into())
        }
        Wanted::Done(over) => Effect::Done(match over {
            Over::Began(ts) => Outcome::Began(ts.get()),
            Over::Read(found) => Outcome::Read(found),
            Over::Committed(ts) => Outcome::Committed(ts.get()),
            Over::Aborted(why) => Outcome::Aborted(why),
            Over::Unknown(why) => Outcome::Unknown(why),
            Over::Failed(why) => Outcome::Failed(why),
        }),
    }
}

fn decode<M: Message + Default>(bytes: &ByteBuf) -> M {
    M::decode(&bytes[..]).expect("the judge sends valid messages")
}
