//! Finds the leader among the scheduler's members, and follows it.
//!
//! All known members are asked at once, so one that hangs delays nothing. Only a member that names
//! *itself* counts as the leader, because a majority has then just confirmed it. Each answer also
//! lists the members, so one address is enough to begin with.
//!
//! A rebuilt or copied scheduler has the cluster's id, too. But it hands out nothing until a store
//! reports to it. So a store remembers the members of its scheduler, and takes another one only if
//! none of them answers. If it finds two that lead, it tells the other one to stop. A caller that
//! remembers nothing refuses addresses that disagree.
//!
//! A host name may lead to the wrong member for a while, and only a new connection resolves it again.
//! The store would then send its calls to a follower that it believes to be the leader.
//! So each call names the address that was dialled, and any other member refuses it (R14).
//!
//! A store at a new address remembers nothing. It may be part of a copy of the whole cluster, which
//! must neither join the original's scheduler nor stop it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{GetMembersRequest, GetMembersResponse, Member};
use proto::schedulerpb::Envelopes;
use proto::schedulerpb::member_client::MemberClient;
use raftkv::server::endpoint;
use standalone::engine::replace_file;
use standalone::server::Security;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::transport::{Channel, Error};
use tonic::{Code, Request, Status};

use super::identity;
use super::record::Record;
use crate::scheduler::server::{DIALLED, OTHER_MEMBER};

/// The pause between two searches, and the time limit for one.
const SEARCH_INTERVAL: Duration = Duration::from_millis(250);
const SEARCH_TIMEOUT: Duration = Duration::from_millis(500);

/// The time limit for a search that finds a new scheduler. A member without a leader needs a second.
const NEW_SCHEDULER_SEARCH_TIMEOUT: Duration = Duration::from_secs(2);

/// The file in which a store keeps its scheduler's [`Roster`]. An invalid one counts as missing.
const ROSTER_FILE: &str = "schedulers.json";

/// The pause if there is a single scheduler, which may get more members.
const SINGLE_MEMBER_SEARCH_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum number of members that are taken from an answer.
const MAX_MEMBERS: usize = 16;

/// The address of a member, and the connection to it.
pub(super) type Leader = (String, PdClient<Channel>);

/// The ids and addresses of members. Two rosters of one scheduler have a member in common.
type Roster = BTreeSet<(u64, String)>;

/// An address, and its answer.
type Answer = (String, GetMembersResponse);

/// The connections to the given members, and to those that they have listed.
#[derive(Default)]
pub(super) struct Members {
    clients: BTreeMap<String, PdClient<Channel>>,
    given_addresses: BTreeSet<String>,
    security: Security,
    /// The cluster's id, from the store's directory or from the first leader.
    cluster_id: Option<u64>,
    /// The members of the scheduler in use, and the address at which its leader has answered.
    roster: Roster,
    leader_address: String,
    /// The addresses at which the wrong member, or one of another cluster, has sent the last answer.
    misdirected_addresses: BTreeSet<String>,
    /// True if the connection to `leader_address` is newer than the one that the callers have.
    has_redialled: bool,
    /// The path of [`ROSTER_FILE`], on a store.
    roster_file: Option<PathBuf>,
}

fn bare(url: &str) -> &str {
    url.trim().trim_start_matches("http://").trim_start_matches("https://")
}

fn address_of(member: &Member) -> Option<&str> {
    member.client_urls.first().map(|url| bare(url))
}

fn cluster_of(answer: &GetMembersResponse) -> u64 {
    answer.header.as_ref().map_or(0, |header| header.cluster_id)
}

fn roster_of(answer: &GetMembersResponse) -> Roster {
    let members = answer.members.iter().take(MAX_MEMBERS);
    members.filter_map(|member| Some((member.member_id, address_of(member)?.to_owned()))).collect()
}

fn question_for(address: &str) -> Request<GetMembersRequest> {
    let mut question = Request::new(GetMembersRequest::default());
    if let Ok(address) = address.parse() {
        question.metadata_mut().insert(DIALLED, address);
    }
    question
}

fn lists(roster: &Roster, address: &str) -> bool {
    roster.iter().any(|(_, listed)| listed == address)
}

/// A single scheduler leads at the address at which we reach it, whatever it advertises.
fn leads((address, answer): &Answer) -> bool {
    answer.members.len() <= 1 || answer.leader.as_ref().and_then(address_of) == Some(address)
}

impl Members {
    /// Prepares connections to these addresses, which have commas between them.
    pub(super) fn new(addresses: &str, security: &Security) -> Result<Members, Error> {
        let given: BTreeSet<String> = addresses.split(',').map(|url| bare(url).into()).collect();
        let mut members = Members {
            given_addresses: given.clone(),
            security: security.clone(),
            ..Members::default()
        };
        given.iter().try_for_each(|address| members.connect(address))?;
        Ok(members)
    }

    /// Recalls the cluster of the store in `data`, and its scheduler unless the store's address has
    /// changed. A later step reports damage.
    pub(super) fn recall(&mut self, data: &Path, address: &str) {
        let known = identity::read(data).ok().flatten().unwrap_or_default();
        self.cluster_id = known.header.map(|header| header.cluster_id);
        let record = Record::load(data).unwrap_or_default();
        let last = known.store.and_then(|store| record.stores.get(&store.id));
        let stays = self.cluster_id.is_some() && last.is_none_or(|last| last.address == address);
        let saved =
            std::fs::read(self.roster_file.insert(data.join(ROSTER_FILE))).ok().filter(|_| stays);
        self.roster = serde_json::from_slice(&saved.unwrap_or_default()).unwrap_or_default();
        self.connect_all(self.roster.clone());
    }

    fn connect_all(&mut self, roster: Roster) {
        for (_, address) in roster {
            if !self.clients.contains_key(&address)
                && let Err(error) = self.connect(&address)
            {
                tracing::debug!(address, %error, "a member of the scheduler has an invalid address");
            }
        }
    }

    fn connect(&mut self, address: &str) -> Result<(), Error> {
        let endpoint = endpoint(address, &self.security)?;
        self.clients.insert(address.to_owned(), PdClient::new(endpoint.connect_lazy()));
        Ok(())
    }

    /// Connects again if the wrong member has answered at this address.
    fn check_sender(&mut self, address: &str, answer: &Result<GetMembersResponse, Status>) {
        let error = match answer {
            Ok(answer) if !self.is_ours(answer) => {
                format!("it is of cluster {}", cluster_of(answer))
            }
            Err(status) if status.code() == Code::NotFound => status.message().to_owned(),
            _ => {
                self.misdirected_addresses.remove(address);
                return;
            }
        };
        if self.misdirected_addresses.insert(address.to_owned()) {
            tracing::warn!(address, error, "{OTHER_MEMBER}");
        }
        self.has_redialled |= self.connect(address).is_ok() && address == self.leader_address;
    }

    fn is_ours(&self, answer: &GetMembersResponse) -> bool {
        self.cluster_id.is_none_or(|ours| ours == cluster_of(answer))
    }

    fn is_in_use(&self, answer: &GetMembersResponse) -> bool {
        self.is_ours(answer) && !self.roster.is_disjoint(&roster_of(answer))
    }

    /// Returns the leader and its answer. At a store's start, that is another cluster's answer if all
    /// given addresses have sent one.
    ///
    /// # Errors
    /// Aborted: the addresses disagree. Otherwise no member has named itself in time.
    pub(super) async fn find_leader(
        &mut self,
        patience: Duration,
    ) -> Result<(Leader, GetMembersResponse), Status> {
        let (answers, error, is_electing) = self.ask_all(patience).await;
        let (mut ours, foreign): (Vec<_>, Vec<_>) =
            answers.into_iter().partition(|(_, answer)| self.is_ours(answer));
        let is_foreign = |given| foreign.iter().any(|(address, _)| address == given);
        if self.leader_address.is_empty() && self.given_addresses.iter().all(is_foreign) {
            let (address, answer) = foreign[0].clone();
            return Ok(((address.clone(), self.clients[&address].clone()), answer));
        }
        let stays = is_electing || ours.iter().any(|(_, answer)| self.is_in_use(answer));
        // A single scheduler may answer at several addresses.
        ours.sort_by_key(|(address, _)| *address != self.leader_address);
        let chosen = ours.iter().find(|next| leads(next) && (!stays || self.is_in_use(&next.1)));
        let (address, answer) = chosen.ok_or(error)?.clone();
        let roster = roster_of(&answer);
        for rival in ours.iter().filter(|(_, other)| roster.is_disjoint(&roster_of(other))) {
            if !stays && rival.0 != address {
                return Err(Status::aborted(format!(
                    "{address} (cluster {}) and {} (cluster {}) are different schedulers. Give only \
                     the addresses of the one that your stores use",
                    cluster_of(&answer),
                    rival.0,
                    cluster_of(&rival.1)
                )));
            } else if stays && self.roster_file.is_some() && leads(rival) {
                // The next search tries again.
                let _ = timeout(SEARCH_TIMEOUT, self.stop_rival(&rival.0, &address)).await;
            }
        }
        if !stays {
            // The previous scheduler may come back.
            self.given_addresses.extend(self.roster.iter().map(|(_, address)| address.clone()));
        }
        self.clients.retain(|known, _| {
            *known == address || self.given_addresses.contains(known) || lists(&roster, known)
        });
        if let Some(file) = self.roster_file.clone().filter(|_| roster != self.roster) {
            let text = serde_json::json!(roster).to_string();
            if let Ok(Err(error)) =
                spawn_blocking(move || replace_file(&file, text.as_bytes())).await
            {
                tracing::warn!(%error, "cannot save {ROSTER_FILE}: check the disk");
            }
        }
        (self.cluster_id, self.roster, self.leader_address) =
            (Some(cluster_of(&answer)), roster, address);
        Ok(((self.leader_address.clone(), self.clients[&self.leader_address].clone()), answer))
    }

    /// Asks all addresses, until only a leader's own members are missing. Returns the answers, an
    /// error, and whether a member of the scheduler in use runs without a leader.
    async fn ask_all(&mut self, mut patience: Duration) -> (Vec<Answer>, Status, bool) {
        let (began, mut asking, mut is_done) = (Instant::now(), JoinSet::new(), BTreeMap::new());
        let (mut answers, mut is_electing) = (Vec::<Answer>::new(), false);
        let mut error = Status::deadline_exceeded("no leader has answered");
        loop {
            for (address, client) in &self.clients {
                is_done.entry(address.clone()).or_insert_with(|| {
                    let (address, mut client) = (address.clone(), client.clone());
                    let question = question_for(&address);
                    asking.spawn(async move { (address, client.get_members(question).await) });
                    false
                });
            }
            let Ok(Some(Ok((address, answer)))) =
                timeout_at(began + patience, asking.join_next()).await
            else {
                break;
            };
            is_done.insert(address.clone(), true);
            let answer = answer.map(tonic::Response::into_inner);
            self.check_sender(&address, &answer);
            match answer {
                Ok(answer) => {
                    if self.is_ours(&answer) && answer.members.len() > 1 {
                        self.connect_all(roster_of(&answer));
                    }
                    if self.is_ours(&answer) && !self.is_in_use(&answer) {
                        patience = NEW_SCHEDULER_SEARCH_TIMEOUT;
                    }
                    answers.push((address, answer));
                }
                Err(status) => {
                    is_electing |=
                        lists(&self.roster, &address) && status.message().starts_with("not leader");
                    error = status;
                }
            }
            let leaders = answers.iter().filter(|next| leads(next) && self.is_ours(&next.1));
            let is_enough =
                |roster| is_done.iter().all(|(asked, done)| *done || lists(&roster, asked));
            if leaders.map(|(_, answer)| roster_of(answer)).any(is_enough) {
                break;
            }
        }
        (answers, error, is_electing)
    }

    /// Tells `rival` to stop if `leader` still answers. Otherwise the rival may be its successor.
    async fn stop_rival(&self, rival: &str, leader: &str) -> Option<()> {
        let again = self.clients[leader].clone().get_members(GetMembersRequest::default()).await;
        again.ok().filter(|again| self.is_in_use(again.get_ref()))?;
        tracing::error!(
            rival,
            leader,
            "this cluster has a second scheduler: keep the rival stopped"
        );
        let mut client = MemberClient::new(endpoint(rival, &self.security).ok()?.connect_lazy());
        client
            .deliver(Envelopes { rival: leader.into(), ..Default::default() })
            .await
            .ok()
            .map(drop)
    }

    /// Keeps `leader` up to date until its last receiver is dropped.
    pub(super) async fn follow(mut self, leader: watch::Sender<Leader>) {
        loop {
            let is_group = self.clients.len() > 1;
            let pause = if is_group { SEARCH_INTERVAL } else { SINGLE_MEMBER_SEARCH_INTERVAL };
            tokio::select! {
                () = sleep(pause) => {}
                () = leader.closed() => return,
            }
            let Ok((found, _)) = self.find_leader(SEARCH_TIMEOUT).await else { continue };
            let is_new = found.0 != leader.borrow().0;
            if is_new {
                tracing::info!(leader = found.0, "the scheduler has a new leader");
            }
            if std::mem::take(&mut self.has_redialled) || is_new {
                leader.send_replace(found);
            }
        }
    }
}
