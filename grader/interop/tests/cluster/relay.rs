//! A TCP relay that stands for a host name, or for a faulty network.
//!
//! A server advertises the relay's address. Like a name, the relay can point to another server, and
//! that affects only new connections. It can also disturb a connection that carries a marker.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::io::{self, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, watch};
use tokio::time::sleep;

/// The bytes that make a relay disturb a connection.
pub const MARKER: &[u8] = b"this value disturbs its connection";

/// What a relay does when a client sends the [`MARKER`].
#[derive(Clone)]
pub enum Fault {
    None,
    /// The first marker of each connection waits this long, with all bytes that follow.
    Stall(Duration),
    /// Each marker waits this long, with all bytes that follow.
    Delay(Duration),
    /// The marker arrives, but no further answer does. The connection breaks at the notification.
    /// This happens once, for all relays that share the value.
    LoseAnswer(Arc<Mutex<Option<Arc<Notify>>>>),
}

pub struct Relay {
    pub address: String,
    target: Arc<Mutex<Target>>,
    is_frozen: watch::Sender<bool>,
}

struct Target {
    address: String,
    /// The number of connections that the relay has made to this address.
    connections: usize,
}

impl Relay {
    /// Starts a relay at `address`, whose port may be 0.
    pub async fn start(address: &str, target: &str, fault: Fault) -> Relay {
        let listener = TcpListener::bind(address).await.expect("the address is free");
        let address = listener.local_addr().expect("the listener has an address").to_string();
        let target = Arc::new(Mutex::new(Target { address: target.into(), connections: 0 }));
        let is_frozen = watch::Sender::new(false);
        let relay = Relay { address, target: target.clone(), is_frozen: is_frozen.clone() };
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let address = lock(&target).address.clone();
                if let Ok(server) = TcpStream::connect(address).await {
                    lock(&target).connections += 1;
                    let forwarding = forward(client, server, fault.clone());
                    tokio::spawn(until_frozen(forwarding, is_frozen.subscribe()));
                }
            }
        });
        relay
    }

    /// Sends new connections to another server.
    pub fn point_to(&self, address: &str) {
        *lock(&self.target) = Target { address: address.into(), connections: 0 };
    }

    /// Passes on no more bytes, on any connection.
    pub fn freeze(&self) {
        self.is_frozen.send_replace(true);
    }

    /// Returns the number of connections since the relay was last pointed to a server.
    pub fn connections(&self) -> usize {
        lock(&self.target).connections
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().expect("no holder panics")
}

/// Stops `forwarding` when the relay freezes, and keeps its sockets open.
async fn until_frozen(forwarding: impl Future, mut is_frozen: watch::Receiver<bool>) {
    tokio::pin!(forwarding);
    tokio::select! {
        biased;
        true = async { is_frozen.wait_for(|is_frozen| *is_frozen).await.is_ok() } => {}
        _ = &mut forwarding => return,
    }
    std::future::pending::<()>().await;
}

/// Forwards a connection in both directions, until one side closes it.
async fn forward(mut client: TcpStream, mut server: TcpStream, mut fault: Fault) -> io::Result<()> {
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();
    let requests = async {
        // A read may end inside the marker, so the bytes before it are searched, too.
        let mut seen = Vec::new();
        loop {
            seen.drain(..seen.len().saturating_sub(MARKER.len()));
            seen.reserve(64 << 10);
            let start = seen.len();
            if from_client.read_buf(&mut seen).await? == 0 {
                return io::Result::Ok(None);
            }
            let has_marker = seen.windows(MARKER.len()).any(|bytes| bytes == MARKER);
            match &fault {
                Fault::Stall(time) if has_marker => {
                    sleep(*time).await;
                    fault = Fault::None;
                }
                Fault::Delay(time) if has_marker => sleep(*time).await,
                Fault::LoseAnswer(armed) if has_marker => {
                    if let Some(end) = lock(armed).take() {
                        return Ok(Some((seen.split_off(start), end)));
                    }
                }
                _ => {}
            }
            to_server.write_all(&seen[start..]).await?;
        }
    };
    let unanswered = tokio::select! {
        result = requests => result?,
        result = io::copy(&mut from_server, &mut to_client) => return result.map(drop),
    };
    if let Some((request, end)) = unanswered {
        to_server.write_all(&request).await?;
        end.notified().await;
    }
    Ok(())
}
