//! Starts and stops the scheduler's process.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use proto::pdpb::Member;
use standalone::Error;
use standalone::server::net::Listener;
use standalone::server::{Beats, CancellationToken, Security, ServiceRouter, SystemClock, task};
use tokio::task::JoinSet;

use super::driver::Persistence;
use super::links::{Inbox, Links, between_members};
use super::member::Replicated;
use super::{Disk, Driver, Service, Settings, status};
use crate::process::AnyError;
use crate::scheduler::replicated::has_member;
use crate::scheduler::{Cluster, Config, Write, saved};

/// The time between two ticks of the cluster.
const TICK_INTERVAL: Duration = Duration::from_millis(500);

/// The refusal of `--raw-only` for an existing cluster.
pub(super) const RAW_ONLY_REFUSAL: &str = "--raw-only is chosen when a cluster is created, and \
    this directory holds a mixed one. Leave it out, or create a new cluster on empty directories";

/// A running scheduler.
pub struct Scheduler {
    addr: SocketAddr,
    status_addr: SocketAddr,
    stop: CancellationToken,
    serving: JoinSet<()>,
    pages: (Arc<Driver>, Router),
    /// The advertised address.
    address: String,
    security: Security,
}

impl Scheduler {
    /// Opens the data directory, listens on both addresses and starts to serve. Stores and clients
    /// can connect as soon as this returns.
    /// `pages_of` builds more pages, beside `/status` and `/metrics`.
    ///
    /// # Errors
    /// Stage 3C is not written, the data directory cannot be opened ([`Disk::open`]), its data is
    /// damaged, or an address is not free. Each error says what to do.
    pub async fn start(
        settings: &Settings,
        pages_of: impl FnOnce(Arc<Driver>) -> Router,
    ) -> Result<Scheduler, AnyError> {
        crate::stages::require_scheduler()?;
        // The disk comes first. So an accidental second start reports that the data is in use,
        // whatever its address.
        let disk = Disk::open(&settings.data).map_err(advise)?;
        let advertised = settings.advertise_addr.as_deref();
        let listener = Listener::bind_advertised(&settings.addr, advertised).await?;
        // Some clients may dial a name that the certificate has, so this is not an error.
        if let Err(why) = settings.security.verify(Some(listener.advertised())) {
            tracing::warn!("connections will be refused: {why}");
        }
        let security = settings.security.clone().with_way_to(&listener);
        let address = listener.advertised().to_owned();
        let listener = listener.with_security(security.clone());
        let pages = crate::pages::bind(&settings.status_addr).await?;
        let (addr, status_addr) = (listener.addr(), pages.addr()?);

        let (persistence, log) = open(disk, listener.advertised(), settings)?;
        let cluster = match &persistence {
            Persistence::Alone(cluster, _) => Some(cluster.id()),
            Persistence::Replicated(_) => None,
        };
        let (stop, url) = (CancellationToken::new(), settings.security.url(listener.advertised()));
        let member = Member {
            name: "scheduler".into(),
            member_id: cluster.unwrap_or(0),
            peer_urls: vec![url.clone()],
            client_urls: vec![url],
        };
        let driver = Arc::new(Driver::new(persistence, stop.clone()));
        let service = Service::new(driver.clone(), member, stop.clone());
        let service = ServiceRouter {
            takes: between_members,
            first: Inbox::server(driver.clone()),
            second: service.with_security(security.clone()).into_server(),
        };

        let router = status::router(driver.clone())
            .merge(status::members(driver.clone(), listener.advertised()))
            .merge(pages_of(driver.clone()));
        let mut serving = JoinSet::new();
        if let Some(disk) = log {
            let running = driver.clone().replicate(disk, Links::new(settings.security.clone()));
            let driver = driver.clone();
            serving.spawn(task(async move {
                if let Err(why) = running.await {
                    driver.fail(&why.to_string());
                }
            }));
        }
        serving.spawn(task(listener.serve(service, stop.clone())));
        serving.spawn(task(tick(driver.clone(), stop.clone())));
        serving.spawn(task(pages.serve(router.clone(), stop.clone())));
        tracing::info!(%addr, %status_addr, cluster, data = %settings.data.display(), "serving");
        Ok(Scheduler {
            addr,
            status_addr,
            stop,
            serving,
            pages: (driver, router),
            address,
            security,
        })
    }

    /// Returns the driver, and the status pages.
    pub(super) fn pages(&self) -> (Arc<Driver>, Router) {
        self.pages.clone()
    }

    /// Works like [`Scheduler::ended`], and returns the reason with the next step.
    pub(crate) async fn failure(&self) -> String {
        self.ended().await;
        self.pages.0.failure.get().map_or("it was told to stop", String::as_str).to_owned()
    }

    /// Returns the address for stores and clients.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Returns what a client in this process needs to connect: the address, and the way there.
    pub fn for_own_client(&self) -> (String, Security) {
        (self.address.clone(), self.security.clone())
    }

    /// Returns the address of the status pages.
    pub(crate) fn status_addr(&self) -> SocketAddr {
        self.status_addr
    }

    /// Completes when the scheduler has to stop: its disk has failed, it was removed, or its
    /// cluster has another scheduler.
    pub(crate) async fn ended(&self) {
        self.stop.cancelled().await;
    }

    /// Shuts down and waits until all tasks have ended.
    pub async fn shutdown(mut self) {
        self.stop.cancel();
        while self.serving.join_next().await.is_some() {}
        tracing::info!("stopped");
    }
}

/// Opens a single scheduler, or a member and returns its disk, too. A directory that has belonged to
/// a member stays a member's, with or without `--members`.
fn open(
    mut disk: Disk,
    address: &str,
    settings: &Settings,
) -> Result<(Persistence, Option<Disk>), AnyError> {
    settings.check_members(address)?;
    let now = SystemClock.unix_millis();
    let config = Config { seed: now, ..settings.schedule.clone() };
    let is_member = has_member(&disk.log())?;
    let mut data = if is_member { Vec::new() } else { disk.load().map_err(advise)? };
    if settings.raw_only && !data.is_empty() && !data.contains(&saved::raw_only()) {
        return Err(RAW_ONLY_REFUSAL.into());
    }
    if is_member || settings.members.len() > 1 {
        let mut settings = settings.clone();
        // A start without --members leaves a cluster without stores, which must not prevent a join.
        if !data.iter().any(|(key, _)| key == saved::BOOTSTRAPPED) {
            settings.raw_only |= std::mem::take(&mut data).contains(&saved::raw_only());
        }
        let member = Replicated::open(&disk, address, &settings, data, config)?;
        return Ok((Persistence::Replicated(Box::new(member)), Some(disk)));
    }
    if settings.raw_only && data.is_empty() {
        let (key, value) = saved::raw_only();
        disk.raise_format().map_err(advise)?;
        disk.save(&[Write { key, value: Some(value) }], true).map_err(advise)?;
        data.push(saved::raw_only());
    }
    Ok((Persistence::Alone(Box::new(Cluster::open(config, data, now, 0)?), disk), None))
}

/// Adds advice for a scheduler with damaged data.
pub(super) fn advise(error: Error) -> AnyError {
    match error {
        Error::Corrupt { file, what } => format!(
            "the database {file} is corrupt ({what}). If this is one of several members, start it on \
             an empty directory, with --members. Otherwise restore the newest copy of the directory, \
             or move it away and run `tinykv recover-scheduler --data DIR --from STORE-DIR`"
        )
        .into(),
        Error::Io { .. } => {
            format!("{error}. Free some space or repair the disk, then start again").into()
        }
        other => other.into(),
    }
}

async fn tick(driver: Arc<Driver>, stop: CancellationToken) {
    let mut beats = Beats::new(stop, TICK_INTERVAL);
    while beats.wait().await {
        // A follower has no cluster, and a failed disk ends the process.
        let _ = driver.tell(|cluster, times| {
            cluster.check_invariants();
            cluster.tick(times.uptime);
        });
    }
}
