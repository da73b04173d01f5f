//! Carries messages between the members of a scheduler. Raft repeats those that are lost.
//!
//! A link resolves its host name only when it connects, and a name may lead to the wrong member for
//! a while. So a member refuses envelopes for another one, and the sender then connects again (R14).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use prost::Message as _;
use proto::schedulerpb::envelope::Content;
use proto::schedulerpb::member_client::MemberClient;
use proto::schedulerpb::member_server::{Member, MemberServer};
use proto::schedulerpb::{Delivered, Envelope, Envelopes};
use raftkv::server::{endpoint, for_bulk_data};
use standalone::server::{MAX_REQUEST_LEN, Security, task, with_causes};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status};

use super::{Driver, OTHER_MEMBER};

/// The maximum number of envelopes that wait for one member. Further ones are dropped.
const MAX_QUEUED_ENVELOPES: usize = 256;

/// The size in bytes at which a call takes no further envelope.
const FULL_CALL_BYTES: usize = 1 << 20;

/// The time limit for a call, and for each further [`FULL_CALL_BYTES`] in it.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// The maximum number of addresses with a connection. Beyond it, all connections are closed.
const MAX_CONNECTIONS: usize = 32;

/// The queues to the other members, by address. Each has a task that sends its envelopes.
pub(super) struct Links {
    security: Security,
    queues: BTreeMap<String, mpsc::Sender<Envelope>>,
}

impl Links {
    pub(super) fn new(security: Security) -> Links {
        Links { security, queues: BTreeMap::new() }
    }

    pub(super) fn send(&mut self, envelopes: Vec<(String, Envelope)>) {
        for (address, envelope) in envelopes {
            if self.queues.len() > MAX_CONNECTIONS {
                self.queues.clear();
            }
            let queue = self.queues.entry(address).or_insert_with_key(|address| {
                let (queue, waiting) = mpsc::channel(MAX_QUEUED_ENVELOPES);
                tokio::spawn(task(deliver(address.clone(), self.security.clone(), waiting)));
                queue
            });
            let _ = queue.try_send(envelope);
        }
    }
}

/// Sends the envelopes for one address, until its queue is dropped.
async fn deliver(address: String, security: Security, mut waiting: mpsc::Receiver<Envelope>) {
    let endpoint = match endpoint(&address, &security) {
        // Each call has a deadline that grows with its size.
        Ok(endpoint) => for_bulk_data(endpoint),
        Err(error) => return tracing::warn!(address, %error, "a member's address is invalid"),
    };
    let mut client = MemberClient::new(endpoint.connect_lazy());
    let mut last = Reached::Member;
    while let Some(first) = waiting.recv().await {
        let (mut bytes, mut envelopes) = (first.encoded_len(), vec![first]);
        while bytes < FULL_CALL_BYTES
            && let Ok(next) = waiting.try_recv()
        {
            bytes += next.encoded_len();
            envelopes.push(next);
        }
        let names_receiver = envelopes.iter().any(|envelope| envelope.to != 0);
        let patience = CALL_TIMEOUT * u32::try_from(1 + bytes / FULL_CALL_BYTES).unwrap_or(1);
        let call = Envelopes { envelopes, ..Default::default() };
        let answer = timeout(patience, client.deliver(call)).await;
        let answer =
            answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("it does not answer")));
        // A connection stays only if the right member has answered. A greeting may name none, and
        // after a partition, TCP may wait for minutes before it sends again.
        if answer.is_err() || !names_receiver {
            client = MemberClient::new(endpoint.connect_lazy());
        }
        last = log_change(&address, answer.err(), last);
    }
}

/// The result of a call to a member.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reached {
    Member,
    OtherMember,
    Nothing,
}

/// Returns the result of a call, and logs its failure unless the `last` call had the same result.
fn log_change(address: &str, failure: Option<Status>, last: Reached) -> Reached {
    let Some(status) = failure else { return Reached::Member };
    let (reached, text) = match status.code() {
        Code::NotFound => (Reached::OtherMember, OTHER_MEMBER),
        _ => (Reached::Nothing, "cannot reach a member: start it, or see its log"),
    };
    if reached != last {
        tracing::warn!(address, error = with_causes(&status), "{text}");
    }
    reached
}

/// Returns true if `path` is the path of a call between members.
pub(super) fn between_members(path: &str) -> bool {
    path.starts_with("/schedulerpb.")
}

/// The service that passes envelopes to the member.
pub(super) struct Inbox(Arc<Driver>);

impl Inbox {
    pub(super) fn server(driver: Arc<Driver>) -> MemberServer<Inbox> {
        MemberServer::new(Inbox(driver)).max_decoding_message_size(MAX_REQUEST_LEN)
    }
}

#[tonic::async_trait]
impl Member for Inbox {
    async fn deliver(&self, request: Request<Envelopes>) -> Result<Response<Delivered>, Status> {
        let Envelopes { envelopes, rival } = request.into_inner();
        if !rival.is_empty() {
            self.0.fail(&format!(
                "this cluster's stores use another scheduler, at {rival:?}, and two would hand out \
                 conflicting timestamps. Leave this one stopped. To make it a member of the other, \
                 start it on an empty directory, with --members"
            ));
        }
        // A greeting only means that this scheduler is about to get more members.
        let of_group = envelopes.iter().find(|next| matches!(next.content, Some(Content::Raft(_))));
        if let Some(Envelope { address, .. }) = of_group
            && self.0.member(|_| ()).is_none()
        {
            self.0.fail(&format!(
                "the scheduler at {address:?} has a member at this address, so a single scheduler \
                 cannot run here. Start this one on an empty directory, with --members. Only if most \
                 members are lost, stop all the others and start this one again"
            ));
        }
        let misdirected = self.0.member(|member| member.check_receivers(&envelopes));
        // A greeting counts anyway, because its sender may know this member's earlier id.
        let mut envelopes = envelopes.into_iter();
        let done = self.0.member(|member| envelopes.try_for_each(|next| member.receive(next)));
        self.0.wake_member.notify_one();
        let alone = || Status::failed_precondition("this scheduler was started without --members");
        done.ok_or_else(alone)?.map_err(|error| Status::internal(error.to_string()))?;
        misdirected.transpose().map_err(Status::not_found)?;
        Ok(Response::new(Delivered {}))
    }
}
