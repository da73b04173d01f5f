//! The driver of one member of a replicated scheduler: its loop, and the answers that wait for a
//! majority.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use proto::pdpb::{self, GetMembersResponse, ResponseHeader};
use proto::schedulerpb::Retention;
use raftkv::log_store::LogStore as _;
use raftkv::server::{Extras, draw};
use serde_json::{Value, json};
use standalone::server::{Beats, CancellationToken, Security};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

use super::Disk;
use super::driver::{Driver, INCOMPLETE_ANSWER_TIMEOUT, Persistence};
use super::links::Links;
use super::start::{RAW_ONLY_REFUSAL, advise};
use crate::process::AnyError;
use crate::scheduler::replicated::{Member, Needs, Pairs, Round, Setup, Ticket};
use crate::scheduler::{Cluster, Config, saved};

/// The length of a tick. An election begins after 10 to 20 ticks without a leader.
const TICK_INTERVAL: Duration = Duration::from_millis(50);

/// The time before a follower refuses a call. The official Rust client repeats a call ten times
/// without a pause, and looks for the leader only once per second.
const REFUSAL_DELAY: Duration = Duration::from_millis(120);

/// The longest wait for a majority. It covers two writes on a disk that is almost stuck.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(10);

/// The last advice of an error, after the safe ones.
const REBUILD_ADVICE: &str =
    "stop all members, move their directories aside, and run `tinykv recover-scheduler`";

/// The number of entries between two snapshots.
const ENTRIES_PER_SNAPSHOT: u64 = 1024;

/// The maximum bytes that a leader without a majority proposes.
const MAX_UNCOMMITTED_BYTES: u64 = 16 << 20;

/// A member, and the calls that wait for its tickets.
pub(super) struct Replicated {
    pub(super) member: Member,
    waiting: BTreeMap<Ticket, oneshot::Sender<()>>,
}

impl Replicated {
    /// Opens the member on this disk. `data` has the pairs of a single scheduler.
    pub(super) fn open(
        disk: &Disk,
        address: &str,
        settings: &super::Settings,
        data: Pairs,
        schedule: Config,
    ) -> Result<Replicated, AnyError> {
        crate::stages::require_member()?;
        let mut members = settings.members.clone();
        members.sort();
        let seed = draw(crc32fast::hash(address.as_bytes()).into());
        let mut raft = raftcore::Config {
            seed,
            heartbeat_tick: 2,
            pre_vote: true,
            check_quorum: true,
            max_uncommitted_size: MAX_UNCOMMITTED_BYTES,
            ..raftcore::Config::new(seed.max(1))
        };
        Extras::keep_written(&mut raft);
        let setup = Setup {
            address: address.to_owned(),
            members,
            data,
            raw_only: settings.raw_only,
            raft,
            schedule,
            snapshot_entries: ENTRIES_PER_SNAPSHOT,
        };
        let member = Member::open(setup, &disk.log()).map_err(replace)?;
        if let Some(known) = member.known_address().filter(|known| *known != address) {
            return Err(format!(
                "this directory belongs to the member at {known}, not at {address}. Start it there. \
                 To move one member, run `tinykv ctl remove-scheduler {known}`, and start it on an \
                 empty directory. Only if most addresses have changed, {REBUILD_ADVICE}"
            )
            .into());
        }
        if settings.raw_only
            && member.known_address().is_some()
            && member.saved(saved::RAW_ONLY).is_none()
        {
            return Err(RAW_ONLY_REFUSAL.into());
        }
        Ok(Replicated { member, waiting: BTreeMap::new() })
    }

    pub(super) fn call<T>(&mut self, call: impl FnOnce(&mut Cluster) -> T) -> Result<T, Status> {
        self.member.call(call).ok_or_else(|| not_leader(&self.member))
    }
}

/// Adds advice for a member whose log cannot be used.
fn replace(error: raftkv::Error) -> AnyError {
    format!(
        "{error}. If the disk is full, free some space. Otherwise start this member on an empty \
         directory, with --members"
    )
    .into()
}

/// Returns the refusal of a member that does not serve. The Go client looks for its first two words.
fn not_leader(member: &Member) -> Status {
    Status::unavailable(match member.leader() {
        Some((_, leader)) => format!("not leader: the scheduler's leader is {leader}"),
        None => format!(
            "not leader: this member knows of none. Start a majority of the members, or all of them \
             for the first start. Only if most have lost their data, {REBUILD_ADVICE}"
        ),
    })
}

/// The permission to send the answers of all calls so far.
pub(super) struct Confirmation(Option<oneshot::Receiver<()>>);

impl Confirmation {
    /// Asks a majority. A single scheduler needs none.
    pub(super) fn of(persistence: &mut Persistence, needs: Needs) -> Confirmation {
        let Persistence::Replicated(replicated) = persistence else { return Confirmation(None) };
        let (release, released) = oneshot::channel();
        if let Some(ticket) = replicated.member.ticket(needs) {
            replicated.waiting.insert(ticket, release);
        }
        Confirmation(Some(released))
    }

    pub(super) async fn wait(self, stop: CancellationToken) -> Result<(), Status> {
        let Some(released) = self.0 else { return Ok(()) };
        tokio::select! {
            done = timeout(CONFIRMATION_TIMEOUT, released) => {
                done.ok().and_then(Result::ok).ok_or_else(|| {
                    Status::unavailable("not leader: no majority of the members has answered")
                })
            }
            () = stop.cancelled_owned() => Err(Status::unavailable("the scheduler is shutting down")),
        }
    }
}

impl Driver {
    /// Runs `look` on the member. Returns `None` for a single scheduler.
    pub(super) fn member<T>(&self, look: impl FnOnce(&mut Member) -> T) -> Option<T> {
        match &mut self.lock().persistence {
            Persistence::Alone(..) => None,
            Persistence::Replicated(replicated) => Some(look(&mut replicated.member)),
        }
    }

    /// Tells the other members this one's settings for garbage collection. Call this while the pages
    /// are built, which is before the member runs.
    pub fn announce_gc(&self, gc_life_time_ms: u64, is_gc_off: bool) {
        self.member(|m| m.retention = Retention { gc_life_time_ms, is_gc_off, ..m.retention });
    }

    /// Returns the members' settings that keep the most data, or `None` for a single scheduler.
    pub fn retention(&self) -> Option<Retention> {
        self.member(|member| member.group_retention())
    }

    /// Describes the members for a page. The list is empty except on the leader of several.
    pub fn describe_members(&self) -> Vec<Value> {
        let seen = self.member(|m| (m.activity(), m.known_address().map(str::to_owned)));
        let (mut members, own) = seen.unwrap_or_default();
        members.sort();
        let describe = |(address, active): &(String, bool)| json!({ "address": address, "active": active, "leads": own.as_ref() == Some(address) });
        members.iter().map(describe).collect()
    }

    /// Returns when this process serves calls. During an election, it waits for up to
    /// [`INCOMPLETE_ANSWER_TIMEOUT`].
    ///
    /// # Errors
    /// Unavailable: another member leads, or none does.
    pub(super) async fn wait_for_leadership(&self) -> Result<(), Status> {
        let began = Instant::now();
        let refusal = |member: &mut Member| {
            let patience =
                if member.leader().is_some() { REFUSAL_DELAY } else { INCOMPLETE_ANSWER_TIMEOUT };
            (!member.serves()).then(|| (not_leader(member), patience))
        };
        while let Some((refusal, patience)) = self.member(refusal).flatten() {
            if began.elapsed() >= patience {
                return Err(refusal);
            }
            sleep(TICK_INTERVAL / 4).await;
        }
        Ok(())
    }

    /// Lists the voters, or returns `None` for a single scheduler. A member names itself as the
    /// leader only if a majority has just confirmed that.
    pub(super) async fn members(
        &self,
        security: &Security,
    ) -> Result<Option<GetMembersResponse>, Status> {
        let list = |member: &mut Member| Some((list(member, security)?, member.is_leader()));
        let began = Instant::now();
        loop {
            match self.member(list) {
                None => return Ok(None),
                Some(Some((answer, false))) => return Ok(Some(answer)),
                Some(Some((answer, true))) => {
                    return self.answer_after(Needs::NoWrites, |_, _| Some(answer)).await;
                }
                Some(None) if began.elapsed() < INCOMPLETE_ANSWER_TIMEOUT => {
                    sleep(TICK_INTERVAL / 4).await;
                }
                Some(None) => return self.member(|member| Err(not_leader(member))).transpose(),
            }
        }
    }

    /// Removes the member at this address, which must be down.
    ///
    /// # Errors
    /// The outer error is that of [`Driver::answer`]. The inner one is the reason for a refusal.
    pub(super) async fn remove_member(&self, address: &str) -> Result<Result<(), String>, Status> {
        self.wait_for_leadership().await?;
        let (proposed, confirmation) = {
            let persistence = &mut self.lock().persistence;
            let Persistence::Replicated(replicated) = persistence else {
                return Ok(Err("this scheduler has only one member".into()));
            };
            (replicated.member.remove(address), Confirmation::of(persistence, Needs::AllWrites))
        };
        self.wake_member.notify_one();
        confirmation.wait(self.stop()).await.map(|()| proposed)
    }

    /// Runs the member until the process stops.
    ///
    /// # Errors
    /// The disk has failed, or the member was removed.
    pub(super) async fn replicate(
        self: Arc<Self>,
        disk: Disk,
        mut links: Links,
    ) -> Result<(), AnyError> {
        let (mut beats, mut idle, mut saving) = (
            Beats::new(self.stop(), TICK_INTERVAL),
            Some(disk),
            JoinSet::<Result<Disk, AnyError>>::new(),
        );
        loop {
            let is_tick = tokio::select! {
                goes_on = beats.wait() => if goes_on { true } else { break },
                () = self.wake_member.notified() => false,
                Some(saved) = saving.join_next() => {
                    idle = Some(saved??);
                    self.member(Member::on_saved).transpose().map_err(replace)?;
                    false
                }
            };
            let round = self.member(|member| -> Result<Round, AnyError> {
                if member.is_removed() {
                    return Err("this member was removed from the scheduler. To add it again, \
                                start it on an empty directory, with --members"
                        .into());
                }
                if is_tick {
                    member.tick().map_err(replace)?;
                }
                member.take_round(self.times().uptime).map_err(replace)
            });
            let Some(round) = round.transpose()? else { return Ok(()) };
            if !round.log.is_empty() {
                let mut disk = idle.take().expect("a member has one write at a time");
                saving.spawn_blocking(move || {
                    disk.raise_format().map_err(advise)?;
                    disk.log().commit(&round.log).map_err(replace)?;
                    Ok(disk)
                });
            }
            links.send(round.envelopes);
            let mut state = self.lock();
            round.orders.into_iter().for_each(|order| state.send(order));
            if let Persistence::Replicated(replicated) = &mut state.persistence {
                for ticket in round.released {
                    // The caller may have given up.
                    let _ = replicated.waiting.remove(&ticket).map(|release| release.send(()));
                }
                for ticket in round.refused {
                    replicated.waiting.remove(&ticket);
                }
            }
        }
        // The directory stays locked until the last write has ended.
        saving.shutdown().await;
        Ok(())
    }
}

/// Returns the answer to `GetMembers`, or `None` if the leader or the cluster's id is not known. A
/// member without a vote has no answer either: with a list of one, it would pass for the leader.
fn list(member: &Member, security: &Security) -> Option<GetMembersResponse> {
    member.voters().find(|&(_, address)| Some(address) == member.known_address())?;
    let cluster_id = u64::from_be_bytes(member.saved(saved::CLUSTER_ID)?[..].try_into().ok()?);
    let describe = |(member_id, address): (u64, &str)| pdpb::Member {
        name: address.to_owned(),
        member_id,
        peer_urls: vec![security.url(address)],
        client_urls: vec![security.url(address)],
    };
    let leader = describe(member.leader()?);
    let inactive = member.activity().into_iter().filter(|(_, is_active)| !is_active);
    Some(GetMembersResponse {
        header: Some(ResponseHeader { cluster_id, error: None }),
        members: member.voters().map(describe).collect(),
        leader: Some(leader.clone()),
        etcd_leader: Some(leader),
        inactive_members: inactive.map(|(address, _)| address).collect(),
        overridden_settings: member.overridden_settings(),
    })
}
