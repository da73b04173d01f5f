//! A TCP relay that stands for a host name, or for a faulty network.
//!
//! A server advertises the relay's address. Like a name, the relay can point to another server, and
//! that affects only new connections. It can also disturb a connection that carries a marker.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::io::{self, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::time::sleep;

/// The bytes that make a relay disturb a connection.
pub const MARKER: &[u8] = b"this value disturbs its connection";

/// What a relay does when a client sends the [`MARKER`].
#[derive(Clone)]
pub enum Fault {
    None,
    /// The first marker of each connection waits this long, with all bytes that follow.
    Stall(Duration),
    /// The marker arrives, but no further answer does. The connection breaks at the notification.
    /// This happens once, for all relays that share the value.
    LoseAnswer(Arc<Mutex<Option<Arc<Notify>>>>),
}

pub struct Relay {
    pub address: String,
    target: Arc<Mutex<Target>>,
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
        let relay = Relay { address, target: target.clone() };
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let address = lock(&target).address.clone();
                if let Ok(server) = TcpStream::connect(address).await {
                    lock(&target).connections += 1;
                    tokio::spawn(forward(client, server, fault.clone()));
                }
            }
        });
        relay
    }

    /// Sends new connections to another server.
    pub fn point_to(&self, address: &str) {
        *lock(&self.target) = Target { address: address.into(), connections: 0 };
    }

    /// Returns the number of connections since the relay was last pointed to a server.
    pub fn connections(&self) -> usize {
        lock(&self.target).connections
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().expect("no holder panics")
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
