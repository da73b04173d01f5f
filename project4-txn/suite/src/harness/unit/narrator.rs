//! Tells the story of a transaction client: the calls of its user, and its requests to the oracle,
//! the scheduler and the regions.

use std::collections::BTreeMap;

use multiraft_harness::notation::{read, region_error};
use proto::kvrpcpb::{self as pb, KvPair, Mutation, Op};
use proto::metapb::{Peer, Region};
use sim::failure::show;
use sim::history::boundary;
use sim::notation::list;
use sim::trace::{Party, Story};

use super::client::{Sent, StoreRequest, decode};
use super::protocol::{Effect, Input, Outcome, Settings, What};
use crate::harness::rows::text;
use crate::harness::world::{Brief, show_error, show_keys};

const USER: Party = Party::Caller("user");
const CLIENT: Party = Party::Named("client");
const ORACLE: Party = Party::Named("oracle");
const SCHEDULER: Party = Party::Named("scheduler");

const OPEN: &str = "The open requests";
const KEYS: &str = "The last answer for each key";

/// See the module.
#[derive(Default)]
pub(super) struct Narrator {
    /// The open requests by their numbers: each with its receiver, and its content if that is a store.
    open: BTreeMap<u64, (Party, Option<Sent>)>,
    /// The client's clock, in milliseconds.
    now: u64,
    wakes_at: Option<u64>,
}

/// Formats an input as the call that it causes.
pub(super) fn call(what: &What) -> String {
    match what {
        What::Open(Settings { lock_ttl, one_pc, tries, .. }) => {
            format!("starts with lock_ttl={lock_ttl} one_pc={one_pc} tries={tries}")
        }
        What::Begin => "begin".into(),
        What::Get(keys) => format!("get {}", show_keys(keys)),
        What::Put(key, value) => format!("put {}={}", text(key), show(value)),
        What::Delete(key) => format!("delete {}", text(key)),
        What::Commit => "commit".into(),
        What::Timestamp(_, ts) => format!("the timestamp {ts}"),
        What::Region(_, region, leader) => {
            let (region, leader): (Region, Peer) = (read(region), read(leader));
            let (start, end) = (boundary(&region.start_key), boundary(&region.end_key));
            let version = region.region_epoch.unwrap_or_default().version;
            format!(
                "r{} [{start}, {end}) version {version}, led from store {}",
                region.id, leader.store_id
            )
        }
        What::Response(_, method, bytes) => {
            format!("{method}: {}", response(method, bytes).unwrap_or_else(|refusal| refusal))
        }
        What::Nothing(id) => format!("request {id} gets no answer"),
        What::Tick => "a tick".into(),
    }
}

impl Narrator {
    /// Tells an input, before the client gets it.
    pub fn input(&mut self, story: &mut Story, Input { now, what }: &Input) {
        self.now = *now;
        match what {
            What::Open(_) => {
                story.start_over();
                story.set_subject(CLIENT);
                story.note(CLIENT, &call(what));
            }
            What::Tick => story.note(CLIENT, &format!("a tick at {now} ms")),
            What::Timestamp(id, _) | What::Region(id, ..) => self.close(story, *id, Ok(call(what))),
            What::Response(id, method, bytes) => self.close(story, *id, response(method, bytes)),
            What::Nothing(id) => self.close(story, *id, Err("no answer".into())),
            _ => story.send(USER, CLIENT, &call(what)),
        }
    }

    /// Tells an effect of the last input.
    pub fn effect(&mut self, story: &mut Story, effect: &Effect) {
        match effect {
            Effect::AskTimestamp(id) => self.ask(story, *id, ORACLE, "a timestamp", None),
            Effect::AskRegion(id, key) => {
                self.ask(story, *id, SCHEDULER, &format!("the region of {}", boundary(key)), None);
            }
            Effect::Send(id, store, method, bytes) => {
                // The test itself reports an unknown method.
                let Ok(asked) = decode(method, bytes) else { return };
                let sent = Sent { id: *id, store: *store, asked };
                let region = sent.context().region_id;
                self.ask(story, *id, Party::Region(region), &request(&sent), Some(sent));
                story.in_region(region);
            }
            Effect::Done(
                outcome @ (Outcome::Aborted(_) | Outcome::Unknown(_) | Outcome::Failed(_)),
            ) => {
                story.answer(CLIENT, USER, Err(outcome.brief()));
            }
            Effect::Done(outcome) => story.send(CLIENT, USER, &outcome.brief()),
            Effect::WakesAt(at) => {
                let is_new = std::mem::replace(&mut self.wakes_at, *at) != *at;
                if let Some(at) = at.filter(|_| is_new) {
                    story.note(
                        CLIENT,
                        &format!("wants a tick in {} ms", at.saturating_sub(self.now)),
                    );
                }
            }
        }
    }

    fn ask(&mut self, story: &mut Story, id: u64, to: Party, text: &str, sent: Option<Sent>) {
        story.send(CLIENT, to, &format!("request {id}: {text}"));
        story.set(OPEN, &id.to_string(), &[("to", &to.to_string()), ("request", text)]);
        self.open.insert(id, (to, sent));
    }

    fn close(&mut self, story: &mut Story, id: u64, answer: Result<String, String>) {
        let Some((from, sent)) = self.open.get(&id) else { return };
        let numbered = |text: &String| format!("for request {id}: {text}");
        story.answer(*from, CLIENT, answer.as_ref().map(numbered).map_err(numbered));
        story.remove(OPEN, &id.to_string());
        let (Some(sent), Ok(answer) | Err(answer)) = (sent, &answer) else { return };
        story.in_region(sent.context().region_id);
        for key in sent.keys() {
            story.set(KEYS, &text(&key), &[(sent.method(), answer)]);
        }
    }
}

/// Formats a request with the fields that the tests check.
fn request(sent: &Sent) -> String {
    let version = sent.context().region_epoch.unwrap_or_default().version;
    let details = match &sent.asked {
        StoreRequest::Prewrite(prewrite) => {
            let change = |mutation: &Mutation| match mutation.op() {
                Op::Put => format!("put {}={}", text(&mutation.key), show(&mutation.value)),
                other => format!("{} {}", other.as_str_name(), text(&mutation.key)),
            };
            let (changes, primary) =
                (list(&prewrite.mutations, ", ", change), text(&prewrite.primary_lock));
            let one_pc = if prewrite.try_one_pc { ", try_one_pc" } else { "" };
            format!("{changes}; primary {primary}, lock_ttl {}{one_pc}; ", prewrite.lock_ttl)
        }
        StoreRequest::CheckTxnStatus(check) if check.rollback_if_not_exist => {
            "rollback_if_not_exist; ".into()
        }
        _ => String::new(),
    };
    format!("{} ({details}region version {version})", sent.brief())
}

/// Formats a store's response. `Err` is a refusal.
fn response(method: &str, bytes: &[u8]) -> Result<String, String> {
    let unless = |error: Option<&pb::KeyError>, result: String| match error {
        None => Ok(result),
        error => Err(show_error(error)),
    };
    // Every response has its region error in field 1.
    if let Some(error) = read::<pb::CommitResponse>(bytes).region_error {
        return Err(region_error(&error));
    }
    match method {
        "KvBatchGet" => {
            let got: pb::BatchGetResponse = read(bytes);
            let pair = |pair: &KvPair| match &pair.error {
                Some(error) => show_error(Some(error)),
                None => format!("{}={}", text(&pair.key), show(&pair.value)),
            };
            unless(got.error.as_ref(), format!("[{}]", list(&got.pairs, ", ", pair)))
        }
        "KvPrewrite" => {
            let prewritten: pb::PrewriteResponse = read(bytes);
            if prewritten.errors.is_empty() {
                Ok(prewritten.brief())
            } else {
                Err(prewritten.brief())
            }
        }
        "KvCheckTxnStatus" => {
            let status: pb::CheckTxnStatusResponse = read(bytes);
            unless(status.error.as_ref(), status.brief())
        }
        // The other responses have their key error in field 2.
        _ => unless(read::<pb::CommitResponse>(bytes).error.as_ref(), "ok".into()),
    }
}
