//! The routes that change a playground, for the dashboard's buttons and `tinykv ctl`.
//!
//! Only the playground's main loop starts and stops stores. Such commands are sent to it as an
//! [`PlaygroundCommand`], and it answers when the command is done. The other routes do not need the
//! loop.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Query, Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use multiraft::raftstore::server::Links;
use multiraft::scheduler::Change;
use multiraft::scheduler::server::Driver;
use parking_lot::Mutex;
use raftkv::{RegionId, StoreId};
use serde_json::{Value, json};
use standalone::server::Security;
use tokio::sync::{OnceCell, mpsc, oneshot};
use txn::server::{Slot, unknown_store};

use super::guard;
use super::workloads::{Runner, view_of_bank, view_of_read_back};
use crate::AnyError;
use crate::bench::Workload;
use crate::client::Client;
use crate::ctl::{DEFAULT_PD, DEFAULT_STATUS};
use crate::show::bytes;

/// The maximum number of commands in the queue. When it is full, further requests wait.
const MAX_QUEUED_COMMANDS: usize = 16;

/// A command to the playground's main loop.
#[derive(Debug, Clone)]
pub enum PlaygroundCommand {
    /// Shut down a store.
    Stop(u64),
    /// Kill a store.
    Kill(u64),
    /// Start a stopped store.
    Start(u64),
    /// Add an empty store.
    Add,
    /// Kill the scheduler's member at this address.
    KillScheduler(String),
    /// Start that member again.
    StartScheduler(String),
}

/// A command, and the channel for its result.
pub type PendingCommand = (PlaygroundCommand, oneshot::Sender<Result<String, String>>);

/// The state that the routes share.
pub struct Control {
    token: String,
    commands: mpsc::Sender<PendingCommand>,
    links: Links,
    /// A mutex, because the loop writes and views read. It is locked only to copy the value.
    slots: Mutex<Vec<Slot>>,
    /// PD's address, which is known once the scheduler runs.
    pd_addr: OnceCell<String>,
    client: OnceCell<Arc<Client>>,
    bank: Runner,
    read_back: Runner,
}

impl Control {
    /// Creates the state with a random token, and returns it with the queue of commands.
    ///
    /// # Errors
    /// The system has no source of randomness.
    pub fn new(links: Links) -> Result<(Arc<Control>, mpsc::Receiver<PendingCommand>), AnyError> {
        let mut secret = [0; 16];
        getrandom::fill(&mut secret).map_err(|e| format!("cannot create a random token: {e}"))?;
        let token = format!("{:032x}", u128::from_le_bytes(secret));
        let (commands, asked) = mpsc::channel(MAX_QUEUED_COMMANDS);
        let control = Control {
            token,
            commands,
            links,
            slots: Mutex::default(),
            pd_addr: OnceCell::new(),
            client: OnceCell::new(),
            bank: Runner::new(Workload::Bank),
            read_back: Runner::new(Workload::ReadBack),
        };
        Ok((Arc::new(control), asked))
    }

    /// Returns the token, which is only in the pages that this playground serves.
    pub(super) fn token(&self) -> &str {
        &self.token
    }

    /// Updates PD's address and the list of stores.
    pub fn told(&self, pd: &str, slots: Vec<Slot>) {
        // PD's address never changes, so ignore the error of a later call.
        let _ = self.pd_addr.set(pd.to_owned());
        *self.slots.lock() = slots;
    }

    /// Adds the playground's state to a view.
    pub(super) fn add_to(&self, view: &mut Value) {
        view["from"] = "playground".into();
        view["pd"] = self.pd_addr.get().cloned().into();
        view["default_pd"] = DEFAULT_PD.into();
        view["default_status"] = DEFAULT_STATUS.into();
        view["links"] = json!(self.links.all());
        view["bank"] = view_of_bank(&self.bank).into();
        view["has_bank_failed"] = self.bank.has_failed().into();
        view["read_back"] = view_of_read_back(&self.read_back).into();
    }

    /// Returns the playground's stores.
    pub(super) fn slots(&self) -> Vec<Slot> {
        self.slots.lock().clone()
    }

    async fn command(&self, command: PlaygroundCommand) -> Result<String, String> {
        let (answer, told) = oneshot::channel();
        let away = || "the playground is ending".to_owned();
        self.commands.send((command, answer)).await.map_err(|_| away())?;
        told.await.map_err(|_| away())?
    }

    async fn client(&self) -> Result<&Arc<Client>, String> {
        let pd = self.pd_addr.get().ok_or("the playground is still starting: retry in a moment")?;
        let connect = async || {
            // A playground does not encrypt its connections.
            let connected = Client::connect(pd, &Security::default()).await;
            connected.map(Arc::new).map_err(|e| e.to_string())
        };
        self.client.get_or_try_init(connect).await
    }

    async fn split(&self, at: &str) -> Result<String, String> {
        if at.is_empty() {
            return Err("cannot split without a key: enter one".into());
        }
        let at = bytes(at)?;
        let parts = self.client().await?.split(&at).await.map_err(|e| e.to_string())?;
        // The right part keeps the id of the region.
        let [left, right] = &parts[..] else { return Ok("split".into()) };
        Ok(format!("region {} was split: its left part is now region {}", right.id, left.id))
    }
}

type Shared = (Arc<Control>, Arc<Driver>);
type HttpResult = Result<String, (StatusCode, String)>;

fn http_result(done: Result<String, String>) -> HttpResult {
    done.map(|text| text + "\n").map_err(|why| (StatusCode::BAD_REQUEST, why + "\n"))
}

/// Creates the routes. All of them require the token.
pub(super) fn routes(control: Arc<Control>, driver: Arc<Driver>) -> Router {
    Router::new()
        .route("/control/stores/add", post(add))
        .route("/control/stores/{id}/{what}", post(store))
        .route("/control/schedulers/{address}/{what}", post(scheduler))
        .route("/control/links/{one}/{other}/{what}", post(link))
        .route("/control/regions/{id}/transfer-leader/{store}", post(transfer))
        .route("/control/split", post(split))
        .route("/control/bank/{what}", post(bank))
        .route("/control/read-back/{what}", post(read_back))
        .layer(from_fn_with_state(control.clone(), with_token))
        .with_state((control, driver))
}

async fn with_token(State(control): State<Arc<Control>>, request: Request, next: Next) -> Response {
    match guard::may_change(request.headers(), &control.token) {
        Ok(()) => next.run(request).await,
        Err(why) => (StatusCode::FORBIDDEN, why).into_response(),
    }
}

async fn add(State((control, _)): State<Shared>) -> HttpResult {
    http_result(control.command(PlaygroundCommand::Add).await)
}

async fn store(
    State((control, _)): State<Shared>,
    Path((id, what)): Path<(u64, String)>,
) -> HttpResult {
    let command = match what.as_str() {
        "stop" => PlaygroundCommand::Stop(id),
        "kill" => PlaygroundCommand::Kill(id),
        "start" => PlaygroundCommand::Start(id),
        _ => return Err((StatusCode::NOT_FOUND, format!("a store cannot `{what}`\n"))),
    };
    http_result(control.command(command).await)
}

async fn scheduler(
    State((control, _)): State<Shared>,
    Path((address, what)): Path<(String, String)>,
) -> HttpResult {
    let command = match what.as_str() {
        "kill" => PlaygroundCommand::KillScheduler(address),
        "start" => PlaygroundCommand::StartScheduler(address),
        _ => return Err((StatusCode::NOT_FOUND, format!("a scheduler cannot `{what}`\n"))),
    };
    http_result(control.command(command).await)
}

async fn link(
    State((control, _)): State<Shared>,
    Path((one, other, what)): Path<(StoreId, StoreId, String)>,
) -> HttpResult {
    let slots = control.slots();
    let known = || slots.iter().map(|slot| slot.id);
    if let Some(id) = [one, other].into_iter().find(|id| known().all(|known| known != *id)) {
        return http_result(Err(unknown_store(id, known())));
    }
    if one == other {
        return http_result(Err(format!("there is no link from store {one} to store {other}")));
    }
    match what.as_str() {
        "cut" => control.links.cut(one, other),
        "mend" => control.links.mend(one, other),
        _ => return Err((StatusCode::NOT_FOUND, format!("a link cannot `{what}`\n"))),
    }
    http_result(Ok(format!("stores {one} and {other}: {what}")))
}

async fn transfer(
    State((_, driver)): State<Shared>,
    Path((region, to)): Path<(RegionId, StoreId)>,
) -> HttpResult {
    let change = vec![Change::Transfer { to }];
    let taken = driver.tell(|cluster, times| cluster.admin(region, change, times.uptime));
    http_result(match taken {
        Ok(Ok(())) => Ok("accepted".into()),
        Ok(Err(why)) => Err(why.to_string()),
        Err(status) => Err(status.message().into()),
    })
}

async fn split(
    State((control, _)): State<Shared>,
    Query(asked): Query<BTreeMap<String, String>>,
) -> HttpResult {
    http_result(control.split(asked.get("key").map_or("", String::as_str)).await)
}

async fn bank(
    State((control, _)): State<Shared>,
    Path(what): Path<String>,
    Query(asked): Query<BTreeMap<String, String>>,
) -> HttpResult {
    run_or_end(&control, &control.bank, &what, &asked).await
}

async fn read_back(
    State((control, _)): State<Shared>,
    Path(what): Path<String>,
    Query(asked): Query<BTreeMap<String, String>>,
) -> HttpResult {
    run_or_end(&control, &control.read_back, &what, &asked).await
}

async fn run_or_end(
    control: &Control,
    runner: &Runner,
    what: &str,
    asked: &BTreeMap<String, String>,
) -> HttpResult {
    match what {
        "run" => {
            let clients = asked.get("clients").map_or("8", String::as_str);
            let clients = clients.parse().ok().filter(|n| (1..=64).contains(n));
            let Some(clients) = clients else {
                return http_result(Err("`clients` may be 1 to 64".into()));
            };
            match control.client().await {
                Ok(client) => http_result(runner.start(client.clone(), clients)),
                Err(why) => http_result(Err(why)),
            }
        }
        "end" => http_result(runner.end()),
        _ => Err((StatusCode::NOT_FOUND, format!("a workload cannot `{what}`\n"))),
    }
}
