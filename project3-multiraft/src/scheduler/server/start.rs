//! Starts and stops the scheduler's process.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use proto::pdpb::Member;
use standalone::Error;
use standalone::server::net::Listener;
use standalone::server::{Stop, SystemClock};
use tokio::task::JoinSet;

use super::{Disk, Driver, Options, Service, Settings, status};
use crate::scheduler::{Cluster, Config};

/// The time between two ticks of the cluster.
const TICK: Duration = Duration::from_millis(500);

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// A running scheduler.
pub struct Scheduler {
    addr: SocketAddr,
    status_addr: SocketAddr,
    stop: Stop,
    serving: JoinSet<()>,
}

impl Scheduler {
    /// Opens the data directory, listens on both addresses and starts to serve. Stores and clients
    /// can connect as soon as this returns.
    ///
    /// # Errors
    /// Stage 3C is not written, the data directory cannot be opened ([`Disk::open`]), its data is
    /// damaged, or an address is not free. Each error says what to do.
    pub async fn start(settings: &Settings) -> Result<Scheduler, AnyError> {
        Self::start_with(settings, |_| Router::new()).await
    }

    /// Works like [`Scheduler::start`], and serves more pages next to `/status` and `/metrics`.
    pub async fn start_with(
        settings: &Settings,
        pages_of: impl FnOnce(Arc<Driver>) -> Router,
    ) -> Result<Scheduler, AnyError> {
        Self::start_with_options(settings, &Options::default(), pages_of).await
    }

    /// Works like [`Scheduler::start_with`], with more settings.
    pub async fn start_with_options(
        settings: &Settings,
        options: &Options,
        pages_of: impl FnOnce(Arc<Driver>) -> Router,
    ) -> Result<Scheduler, AnyError> {
        crate::stages::require_scheduler()?;
        // The disk comes first. So an accidental second start reports that the data is in use,
        // whatever its address.
        let disk = Disk::open(&settings.data).map_err(advise)?;
        let advertised = options.advertise_addr.as_deref();
        let listener = Listener::bind_advertised(&settings.addr, advertised).await?;
        // Some clients may dial a name that the certificate has, so this is not an error.
        if let Err(why) = settings.security.verify(Some(listener.advertised())) {
            tracing::warn!("connections will be refused: {why}");
        }
        let listener = listener.with_security(settings.security.clone());
        let pages = crate::pages::bind(&settings.status_addr).await?;
        let (addr, status_addr) = (listener.addr(), pages.addr()?);

        let now = SystemClock.unix_millis();
        let config = Config { seed: now, ..settings.schedule.clone() };
        let cluster = Cluster::open(config, disk.load().map_err(advise)?, now, 0)?;
        let (id, stop) = (cluster.id(), Stop::new());
        let url = settings.security.url(listener.advertised());
        let member = Member {
            name: "scheduler".into(),
            member_id: id,
            peer_urls: vec![url.clone()],
            client_urls: vec![url],
        };
        let driver = Arc::new(Driver::new(cluster, disk, stop.clone()));
        let service = Service::new(driver.clone(), member, stop.clone()).into_server();

        let mut serving = JoinSet::new();
        serving.spawn(listener.serve(service, stop.clone()));
        serving.spawn(tick(driver.clone(), stop.clone()));
        let router = status::router(driver.clone()).merge(pages_of(driver));
        serving.spawn(pages.serve(router, stop.clone()));
        tracing::info!(%addr, %status_addr, cluster = id, data = %settings.data.display(), "serving");
        Ok(Scheduler { addr, status_addr, stop, serving })
    }

    /// Returns the address for stores and clients.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Returns the address of the status pages.
    pub fn status_addr(&self) -> SocketAddr {
        self.status_addr
    }

    /// Completes when the scheduler has to stop because its disk has failed.
    pub async fn ended(&self) {
        self.stop.clone().stopped().await;
    }

    /// Shuts down and waits until all tasks have ended.
    pub async fn shutdown(mut self) {
        self.stop.now();
        while self.serving.join_next().await.is_some() {}
        tracing::info!("stopped");
    }
}

/// Adds advice for a scheduler with damaged data.
pub(super) fn advise(error: Error) -> AnyError {
    match error {
        Error::Corrupt { file, what } => format!(
            "the database {file} is corrupt ({what}). Restore the newest copy of the directory, or \
             move it away and run `tinykv recover-scheduler --data DIR --from STORE-DIR`"
        )
        .into(),
        Error::Io { .. } => {
            format!("{error}. Free some space or repair the disk, then start again").into()
        }
        other => other.into(),
    }
}

async fn tick(driver: Arc<Driver>, stop: Stop) {
    let mut beats = stop.beats(TICK);
    while beats.wait().await {
        if driver.tell(|cluster, times| cluster.tick(times.uptime)).is_err() {
            return;
        }
    }
}
