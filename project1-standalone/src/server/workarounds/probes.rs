//! Tells whether a store is alive, before the Rust client is sent there.
//!
//! A store's heartbeats notice its death only after seconds, so a server also *probes* the store: it
//! opens a connection. But a probe can fail for a healthy store, because a name server is slow, or
//! because the address is only for clients. So a failure counts as death only where probes work:
//!
//! | the probes of an address | the store counts as alive |
//! |---|---|
//! | have succeeded | if a new probe succeeds |
//! | have never succeeded, or keep failing although the store is heard | also while it is heard |
//!
//! Hearing from a store starts a probe in the background. So the server knows which row applies before
//! the first client asks. Only those probes resolve a name, and all others use the last result.

use std::collections::BTreeMap;
use std::mem::replace;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_ok;
use parking_lot::Mutex;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, timeout};

use crate::server::task;

/// The time in which a store must accept a connection. With a server's hold of one second, it stays
/// below the client's two seconds.
const PROBE_TIMEOUT: Duration = Duration::from_millis(400);

/// The time for which a store counts as heard. It has then missed two heartbeats.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(5);

/// The time after which a name is resolved again, although its probes succeed.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);

/// The time for which a sign of life may still arrive after its store's death.
const LATE_SIGN_DELAY: Duration = Duration::from_secs(1);

/// What a server knows about the addresses of stores. Clones share it.
#[derive(Clone, Default)]
pub struct Probes(Arc<Mutex<BTreeMap<String, Target>>>);

/// One address.
#[derive(Default)]
struct Target {
    /// The last successful resolution.
    sockets: Vec<SocketAddr>,
    /// True after a success, until the store is heard after a failure and a later probe fails again.
    probes_work: bool,
    /// The first failure since the last success.
    failing_since: Option<Instant>,
    heard_at: Option<Instant>,
    resolved_at: Option<Instant>,
    is_resolving: bool,
    is_logged: bool,
}

impl Target {
    fn is_alive_without_probe(&self) -> bool {
        let is_heard = self.heard_at.is_some_and(|at| at.elapsed() <= SILENCE_TIMEOUT);
        is_heard && !self.probes_work
    }

    /// Notes the result of a probe. `heard_at` is the last sign of life before that probe.
    fn note(&mut self, is_accepted: bool, heard_at: Option<Instant>) {
        if is_accepted {
            (self.probes_work, self.failing_since) = (true, None);
            return;
        }
        let since = *self.failing_since.get_or_insert_with(Instant::now);
        self.probes_work &= heard_at < Some(since + LATE_SIGN_DELAY);
    }

    /// Returns true if the caller must now resolve the name.
    fn begin_resolving(&mut self) -> bool {
        let is_old = self.resolved_at.is_none_or(|at| at.elapsed() >= REFRESH_INTERVAL);
        let is_due = !self.is_resolving && (is_old || self.failing_since.is_some());
        self.is_resolving |= is_due;
        is_due
    }
}

impl Probes {
    /// Notes a sign of life of the store that advertises this `host:port`.
    pub fn heard(&self, address: &str) {
        self.with(address, |target| target.heard_at = Some(Instant::now()));
        self.resolve_and_probe(address);
    }

    /// Returns true if a client may be sent to this `host:port`.
    pub(super) async fn is_alive(&self, address: &str) -> bool {
        if self.with(address, |target| target.is_alive_without_probe()) {
            let is_news = |target: &mut Target| {
                target.failing_since.is_some() && !replace(&mut target.is_logged, true)
            };
            if self.with(address, is_news) {
                tracing::warn!(
                    address,
                    "cannot connect to a running store: clients get it untested"
                );
            }
            return true;
        }
        let is_accepted = self.probe(address).await;
        // The name may have no address yet, or a new one.
        self.resolve_and_probe(address);
        is_accepted
    }

    async fn probe(&self, address: &str) -> bool {
        let (sockets, heard_at) = self.with(address, |it| (it.sockets.clone(), it.heard_at));
        let sockets = address.parse().map_or(sockets, |socket| vec![socket]);
        let is_accepted = accepts(&sockets).await;
        self.with(address, |target| target.note(is_accepted, heard_at));
        is_accepted
    }

    /// Does both in the background, if that is due.
    fn resolve_and_probe(&self, address: &str) {
        if !self.with(address, Target::begin_resolving) {
            return;
        }
        let (probes, address) = (self.clone(), address.to_owned());
        tokio::spawn(task(async move {
            if let Ok(found) = lookup_host(&address).await {
                probes.with(&address, |target| target.sockets = found.collect());
            }
            probes.probe(&address).await;
            probes.with(&address, |target| {
                (target.is_resolving, target.resolved_at) = (false, Some(Instant::now()));
            });
        }));
    }

    fn with<T>(&self, address: &str, change: impl FnOnce(&mut Target) -> T) -> T {
        let mut targets = self.0.lock();
        change(targets.entry(address.to_owned()).or_default())
    }
}

/// Returns true if a connection to one of these addresses can be opened now.
async fn accepts(sockets: &[SocketAddr]) -> bool {
    if sockets.is_empty() {
        return false;
    }
    let attempts = sockets.iter().map(|socket| Box::pin(TcpStream::connect(socket)));
    let Ok(Ok((probe, _))) = timeout(PROBE_TIMEOUT, select_ok(attempts)).await else {
        return false;
    };
    // After an orderly close, each probe would block one of this machine's ports for a minute.
    let _ = probe.set_zero_linger();
    true
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    impl Probes {
        /// Lets a store be heard, and waits for the probe that this starts.
        async fn hear_and_settle(&self, address: &str) {
            self.settle(address).await;
            self.heard(address);
            self.settle(address).await;
        }

        async fn settle(&self, address: &str) {
            while self.with(address, |target| target.is_resolving) {
                tokio::task::yield_now().await;
            }
        }

        fn fall_silent(&self, address: &str) {
            let long_ago = Instant::now().checked_sub(2 * SILENCE_TIMEOUT);
            self.with(address, |target| target.heard_at = long_ago);
        }
    }

    async fn store(host: &str) -> (TcpListener, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("{host}:{}", listener.local_addr().unwrap().port());
        (listener, address)
    }

    #[tokio::test]
    async fn a_store_that_has_accepted_probes_is_hidden_at_its_death_although_no_client_has_asked()
    {
        for host in ["127.0.0.1", "localhost"] {
            let (probes, (listener, address)) = (Probes::default(), store(host).await);
            probes.hear_and_settle(&address).await;
            drop(listener);
            assert!(!probes.is_alive(&address).await, "{host}");
            // Its last heartbeat arrives just after the failure.
            probes.with(&address, |it| it.failing_since = Some(Instant::now() + SILENCE_TIMEOUT));
            probes.hear_and_settle(&address).await;
            assert!(!probes.is_alive(&address).await, "{host}");
        }
    }

    #[tokio::test]
    async fn a_store_that_probes_never_reach_is_alive_while_it_is_heard() {
        let (probes, (_, address)) = (Probes::default(), store("127.0.0.1").await);
        assert!(!probes.is_alive(&address).await);
        probes.hear_and_settle(&address).await;
        assert!(probes.is_alive(&address).await);
        probes.fall_silent(&address);
        assert!(!probes.is_alive(&address).await);
    }

    #[tokio::test]
    async fn probes_do_not_count_while_they_keep_failing_for_a_store_that_is_heard() {
        let (probes, (listener, address)) = (Probes::default(), store("127.0.0.1").await);
        probes.hear_and_settle(&address).await;
        drop(listener);
        assert!(!probes.is_alive(&address).await);
        probes.with(&address, |it| {
            it.failing_since = it.failing_since.map(|at| at - LATE_SIGN_DELAY);
        });
        probes.hear_and_settle(&address).await;
        assert!(probes.is_alive(&address).await);

        let listener = TcpListener::bind(&address).await.unwrap();
        probes.hear_and_settle(&address).await;
        drop(listener);
        assert!(!probes.is_alive(&address).await, "probes work again, so this is a death");
    }

    #[tokio::test]
    async fn a_probe_does_not_resolve_its_name_again() {
        let (probes, (listener, _)) = (Probes::default(), store("").await);
        // No resolver accepts this name.
        let address = "a name without a port";
        probes.with(address, |target| target.sockets = vec![listener.local_addr().unwrap()]);
        probes.hear_and_settle(address).await;
        probes.fall_silent(address);
        assert!(probes.is_alive(address).await);
    }
}
