//! All members of a scheduler in one process, for the playground.
//!
//! They share one status address, which shows the pages of the leader. So the dashboard stays where
//! it is when a member is killed.

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::header::CONTENT_TYPE;
use futures_util::StreamExt as _;
use futures_util::future::{join_all, select_all};
use parking_lot::Mutex;
use standalone::server::net::through_loopback;
use standalone::server::{CancellationToken, task};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tonic::codegen::Service as _;

use super::{Driver, Scheduler, Settings};
use crate::process::AnyError;
use crate::scheduler::Cluster;

/// The time between two checks whether an open dashboard still shows the leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(500);

type PagesOf = Box<dyn FnMut(Arc<Driver>) -> Router + Send>;

/// The members of a scheduler. At least one of them runs.
pub struct LocalGroup {
    settings: Settings,
    // A mutex only so that the group can be shared.
    pages_of: Mutex<PagesOf>,
    /// One for each address in `settings.members`.
    members: Vec<Option<Scheduler>>,
    /// The addresses on which the members listen.
    listen_addresses: Vec<String>,
    /// The pages of the running members.
    pages: watch::Sender<Vec<(Arc<Driver>, Router)>>,
    /// The shared status address and its server, if there are several members.
    shared_status_server: Option<(SocketAddr, JoinSet<()>)>,
}

impl LocalGroup {
    /// Starts a member at each address in `settings.members`, or a single scheduler. Port 0 picks a
    /// free port. The second member's directory is `settings.data` with the suffix `-2`, and so on.
    ///
    /// # Errors
    /// As [`Scheduler::start`].
    pub async fn start(
        mut settings: Settings,
        mut pages_of: PagesOf,
    ) -> Result<LocalGroup, AnyError> {
        let (pages, mut members, mut front) = (watch::Sender::default(), Vec::new(), None);
        if settings.members.len() > 1 {
            settings.members = choose_ports(&settings.members)?;
            let listener = crate::pages::bind(&settings.status_addr).await?;
            settings.status_addr = "127.0.0.1:0".into();
            let (addr, mut serving) = (listener.addr()?, JoinSet::new());
            serving.spawn(task(
                listener.serve(to_leader(pages.subscribe()), CancellationToken::new()),
            ));
            front = Some((addr, serving));
            members.resize_with(settings.members.len(), || None);
        } else {
            settings.members.clear();
            settings.advertise_addr = settings.advertise_addr.or(through_loopback(&settings.addr));
            let single = Scheduler::start(&settings, &mut pages_of).await?;
            settings.members.push(single.addr().to_string());
            members.push(Some(single));
        }
        let (pages_of, sockets) = (Mutex::new(pages_of), settings.members.clone());
        settings.members =
            sockets.iter().map(|at| through_loopback(at).unwrap_or(at.clone())).collect();
        let mut group = LocalGroup {
            settings,
            pages_of,
            members,
            listen_addresses: sockets,
            pages,
            shared_status_server: front,
        };
        for (n, address) in group.settings.members.clone().iter().enumerate() {
            if group.members[n].is_none()
                && let Err(error) = group.revive(address).await
            {
                group.shutdown().await;
                return Err(error);
            }
        }
        Ok(group)
    }

    /// Returns the addresses of all members, with commas between them.
    pub fn addrs(&self) -> String {
        self.settings.members.join(",")
    }

    /// Returns the address of the leader's status pages.
    pub fn status_addr(&self) -> SocketAddr {
        self.shared_status_server
            .as_ref()
            .map_or_else(|| self.first().status_addr(), |(addr, _)| *addr)
    }

    /// Returns the first member that runs.
    pub fn first(&self) -> &Scheduler {
        self.members.iter().flatten().next().expect("the last member is never killed")
    }

    fn position(&self, address: &str) -> Result<usize, String> {
        let found = self.settings.members.iter().position(|member| member == address);
        found.ok_or_else(|| format!("{address} is not one of the schedulers {}", self.addrs()))
    }

    /// Ends a member. The others are not told.
    ///
    /// # Errors
    /// The member does not exist, does not run, or is the last one that runs.
    pub async fn kill(&mut self, address: &str) -> Result<(), AnyError> {
        let n = self.position(address)?;
        if self.members[n].is_some() && self.members.iter().flatten().count() == 1 {
            return Err(format!(
                "{address} is the only running scheduler, and serves this command. A playground \
                 has more with --schedulers 3"
            )
            .into());
        }
        let member = self.members[n].take().ok_or_else(|| format!("{address} is not running"))?;
        self.publish();
        member.shutdown().await;
        Ok(())
    }

    /// Starts a member with its data.
    ///
    /// # Errors
    /// The member does not exist, already runs, or cannot be started.
    pub async fn revive(&mut self, address: &str) -> Result<(), AnyError> {
        let n = self.position(address)?;
        if self.members[n].is_some() {
            return Err(format!("{address} is already running").into());
        }
        let (addr, data) = (self.listen_addresses[n].clone(), self.data(n));
        let advertise_addr = Some(address.to_owned());
        let settings = Settings { addr, advertise_addr, data, ..self.settings.clone() };
        let pages_of = self.pages_of.get_mut();
        self.members[n] = Some(Scheduler::start(&settings, pages_of).await?);
        self.publish();
        Ok(())
    }

    fn data(&self, n: usize) -> PathBuf {
        let mut data = self.settings.data.clone();
        if n > 0 {
            data.as_mut_os_string().push(format!("-{}", n + 1));
        }
        data
    }

    /// Replaces each started member that has learned of its removal with a new, empty one.
    ///
    /// # Errors
    /// The new member cannot be started. The group must then be shut down.
    pub async fn replace_removed(&mut self) -> Result<(), AnyError> {
        for (n, address) in self.settings.members.clone().iter().enumerate() {
            if let Some(removed) = self.members[n].take_if(|member| is_removed(member)) {
                removed.shutdown().await;
                std::fs::remove_dir_all(self.data(n))?;
                self.revive(address).await?;
            }
        }
        Ok(())
    }

    /// Returns true if the leader shows this store as a tombstone.
    pub fn is_tombstone(&self, store: u64) -> bool {
        let shows =
            |all: &mut Cluster, _| all.stores().any(|s| s.id() == store && s.is_tombstone());
        self.members.iter().flatten().any(|member| member.pages().0.call(shows).unwrap_or(false))
    }

    fn publish(&self) {
        self.pages.send_replace(self.members.iter().flatten().map(Scheduler::pages).collect());
    }

    /// Completes when a member has failed, and returns the reason. A removal is not a failure.
    pub async fn ended(&self) -> String {
        let failures = self.members.iter().flatten().map(|member| {
            Box::pin(async move {
                let why = member.failure().await;
                if is_removed(member) { std::future::pending().await } else { why }
            })
        });
        select_all(failures).await.0
    }

    /// Shuts down all members.
    pub async fn shutdown(self) {
        join_all(self.members.into_iter().flatten().map(Scheduler::shutdown)).await;
    }
}

fn is_removed(member: &Scheduler) -> bool {
    member.pages().0.member(|member| member.is_removed()) == Some(true)
}

/// Resolves names, and replaces each port 0. The members must know all addresses before they start.
fn choose_ports(addresses: &[String]) -> Result<Vec<String>, AnyError> {
    let bind = |addr: &String| {
        TcpListener::bind(addr).map_err(|error| {
            let (addr, why) = (addr.clone(), error.to_string());
            standalone::Error::CannotListen { flag: "--addr", addr, why }
        })
    };
    let listeners: Vec<TcpListener> = addresses.iter().map(bind).collect::<Result<_, _>>()?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?.to_string())).collect()
}

/// Returns pages that pass each request to the leader, or to any member during an election.
///
/// A stream of events ends when another member leads. The browser then asks again, and reaches it.
fn to_leader(members: watch::Receiver<Vec<(Arc<Driver>, Router)>>) -> Router {
    Router::new().fallback(move |request: Request| {
        let members = members.clone();
        async move {
            let first = members.borrow().first().cloned();
            let Some((driver, mut pages)) = leader(&members).or(first) else {
                return Router::new().call(request).await;
            };
            let response = pages.call(request).await?;
            if response.headers().get(CONTENT_TYPE).is_none_or(|kind| kind != "text/event-stream") {
                return Ok(response);
            }
            // The stream must not keep the files of a killed member open.
            let driver = Arc::downgrade(&driver);
            let replaced = async move {
                while leader(&members).is_none_or(|(new, _)| Arc::downgrade(&new).ptr_eq(&driver)) {
                    tokio::time::sleep(LEADER_CHECK_INTERVAL).await;
                }
            };
            Ok(response.map(|body| Body::from_stream(body.into_data_stream().take_until(replaced))))
        }
    })
}

fn leader(members: &watch::Receiver<Vec<(Arc<Driver>, Router)>>) -> Option<(Arc<Driver>, Router)> {
    let serves = |driver: &Driver| driver.member(|member| member.serves()) == Some(true);
    members.borrow().iter().find(|(driver, _)| serves(driver)).cloned()
}
