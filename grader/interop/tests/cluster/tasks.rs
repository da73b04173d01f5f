//! Runs tasks that write and read through the official client while a test breaks something, and
//! checks what they saw.
//!
//! A client here knows less than one in the simulator. The official client retries by itself and
//! does not report that. So each [attempt](attempts) without an answer is recorded as another call.
//! Attempts are counted for each thread, so each task needs its own thread.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use sim::history::{History, Op, OpResult};
use sim::linear;
use tikv_client::{Error, KvPair, RawClient};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use crate::clients::attempts;

/// The number of tasks. It is also the task number of the reads at the end.
pub const TASKS: u64 = 16;

/// The number of keys that all tasks write and read at a time. It is small, so that the tasks
/// conflict. The keys change every second, so the checker gets many short histories instead of a
/// few long ones.
const SHARED: u64 = 5;

/// Connects to the cluster with these PD addresses. Returns as soon as the cluster serves, and
/// panics after `patience`.
///
/// Replace a client that has given up. Version 0.4.0 of the official client never forgets a leader
/// if it was never connected to that leader's store and the store refuses connections. Then all
/// later calls fail at once, even when there is a new leader.
pub async fn connect(pd: &[String], patience: Duration) -> RawClient {
    let connecting = async {
        loop {
            if let Ok(client) = RawClient::new(pd.to_vec()).await
                && client.put("connected".to_owned(), "yes").await.is_ok()
            {
                return client;
            }
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(patience, connecting).await.expect("the cluster serves soon")
}

/// Everything that the clients saw.
#[derive(Default)]
struct Seen {
    history: History,
    /// The keys that are written only once, each with its value and whether the write was
    /// acknowledged.
    once: BTreeMap<String, (String, bool)>,
    /// The errors that made the client give up, with a count for each.
    errors: BTreeMap<String, usize>,
    /// The number of attempts on shared keys that were never answered.
    unanswered: usize,
}

impl Seen {
    fn failed(&mut self, error: &Error) {
        *self.errors.entry(name(error)).or_default() += 1;
    }

    /// Returns all calls on the keys that `text` names, one per line.
    fn about(&self, text: &str) -> String {
        let named = |key: &[u8]| {
            std::str::from_utf8(key).is_ok_and(|key| text.contains(&format!(" {key} ")))
        };
        let about = self.history.ops().iter().filter(|op| op.op.key().is_some_and(named));
        let lines: Vec<String> = about.map(|op| format!("  {op:?}")).collect();
        lines.join("\n")
    }
}

/// Returns the kind of an error, without the parts that differ each time.
fn name(error: &Error) -> String {
    let text = match error {
        Error::RegionError(error) => format!("region error: {}", error.message),
        Error::GrpcAPI(status) => format!("gRPC {:?}: {}", status.code(), status.message()),
        Error::MultipleKeyErrors(errors) | Error::ExtractedErrors(errors) if !errors.is_empty() => {
            return name(&errors[0]);
        }
        other => other.to_string(),
    };
    text.chars().filter(|c| !c.is_ascii_digit()).take(100).collect()
}

pub struct Recorder {
    began: Instant,
    seen: Mutex<Seen>,
}

impl Recorder {
    pub fn new() -> Arc<Self> {
        Arc::new(Recorder { began: Instant::now(), seen: Mutex::default() })
    }

    fn now(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_micros()).expect("some minutes")
    }

    /// Records a call on a shared key and its result.
    async fn call(
        &self,
        task: u64,
        op: Op,
        result: impl Future<Output = tikv_client::Result<OpResult>>,
    ) {
        let (asked, id) = {
            let history = &mut self.seen.lock().unwrap().history;
            let asked = self.now();
            (asked, history.begin(task, 0, op.clone(), asked))
        };
        attempts::unanswered();
        let result = result.await;
        let mut seen = self.seen.lock().unwrap();
        for _ in 0..attempts::unanswered() {
            seen.unanswered += 1;
            seen.history.begin(task, 0, op.clone(), asked);
        }
        match result {
            Ok(result) => seen.history.returned(id, self.now(), result),
            Err(error) => seen.failed(&error),
        }
    }

    async fn put(&self, client: &RawClient, task: u64, key: String, value: String) {
        let op = Op::Put(key.clone().into_bytes(), value.clone().into_bytes());
        self.call(task, op, async { client.put(key, value).await.map(|()| OpResult::Written) })
            .await;
    }

    pub async fn get(&self, client: &RawClient, task: u64, key: String) {
        let op = Op::Get(key.clone().into_bytes());
        self.call(task, op, async { client.get(key).await.map(OpResult::Value) }).await;
    }

    pub async fn put_once(&self, client: &RawClient, key: String, value: String) {
        let lock = || self.seen.lock().unwrap();
        lock().once.insert(key.clone(), (value.clone(), false));
        match client.put(key.clone(), value).await {
            Ok(()) => lock().once.get_mut(&key).expect("it was just put there").1 = true,
            Err(error) => lock().failed(&error),
        }
    }

    /// Records an error that made the client give up.
    pub fn failed(&self, error: &Error) {
        self.seen.lock().unwrap().failed(error);
    }

    /// Returns the errors that made the client give up, with a count for each.
    pub fn errors(&self) -> BTreeMap<String, usize> {
        self.seen.lock().unwrap().errors.clone()
    }

    /// Reads all keys again and checks the results. Returns the number of calls on shared keys, and
    /// of other acknowledged writes.
    pub async fn judge(&self, client: &RawClient) -> (usize, usize) {
        let shared: Vec<Vec<u8>> = {
            let seen = self.seen.lock().unwrap();
            let keys = seen.history.ops().iter().filter_map(|op| op.op.key().map(<[u8]>::to_vec));
            keys.collect::<std::collections::BTreeSet<_>>().into_iter().collect()
        };
        for key in shared {
            self.get(client, TASKS, String::from_utf8(key).unwrap()).await;
        }
        let found = all_from(client, "once/").await;
        let seen = self.seen.lock().unwrap();
        for (key, (value, acknowledged)) in &seen.once {
            match found.get(key) {
                Some(there) => assert_eq!(there, value, "{key} has a value that was never written"),
                None => assert!(!acknowledged, "{key} was acknowledged, but is lost"),
            }
        }
        if let Err(violation) = linear::check(&seen.history, 50_000_000) {
            panic!("{}\n{}", violation.failure, seen.about(&violation.failure.to_string()));
        }
        println!("{} attempts on shared keys were never answered", seen.unanswered);
        let acknowledged = seen.once.values().filter(|(_, acknowledged)| *acknowledged).count();
        (seen.history.ops().len(), acknowledged)
    }
}

/// Returns all pairs whose keys start with `prefix`.
pub async fn all_from(client: &RawClient, prefix: &str) -> BTreeMap<String, String> {
    const PAGE: u32 = 5000;
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("all is text here");
    let (mut all, mut start) = (BTreeMap::new(), prefix.to_owned());
    let end = format!("{prefix}\u{7f}");
    loop {
        let page = client.scan(start.clone()..end.clone(), PAGE).await.expect("a scan");
        let full = page.len() == PAGE as usize;
        for KvPair(key, value) in page {
            all.insert(text(key.into()), text(value));
        }
        let Some(last) = all.keys().next_back().filter(|_| full) else { return all };
        start = format!("{last}\0");
    }
}

/// The running tasks.
pub struct Crew {
    stop: watch::Sender<bool>,
    threads: Vec<JoinHandle<()>>,
}

impl Crew {
    /// Starts `tasks` tasks, each with its own thread and client. Returns when all of them are
    /// connected.
    pub async fn start(
        tasks: u64,
        pd: &[String],
        patience: Duration,
        recorder: &Arc<Recorder>,
    ) -> Crew {
        attempts::count();
        let (stop, stopped) = watch::channel(false);
        let (connected, mut all) = mpsc::unbounded_channel();
        let start = |task| {
            let (pd, recorder) = (pd.to_vec(), recorder.clone());
            let (stopped, connected) = (stopped.clone(), connected.clone());
            let running = async move {
                let client = connect(&pd, patience).await;
                connected.send(()).expect("the test waits for it");
                drop(connected);
                work(task, client, recorder, stopped).await;
            };
            thread::spawn(|| {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
                runtime.expect("a runtime").block_on(running);
            })
        };
        let threads = (0..tasks).map(start).collect();
        drop(connected);
        for _ in 0..tasks {
            all.recv().await.expect("each task connects");
        }
        Crew { stop, threads }
    }

    /// Stops all tasks after their current calls.
    pub async fn stop(self) {
        self.stop.send_replace(true);
        for running in self.threads {
            let ended = tokio::task::spawn_blocking(|| running.join()).await;
            ended.expect("waiting does not fail").expect("a task has failed");
        }
    }
}

/// Writes and reads until `stop` is set.
async fn work(task: u64, client: RawClient, recorder: Arc<Recorder>, stop: watch::Receiver<bool>) {
    for n in 0u64.. {
        if *stop.borrow() {
            return;
        }
        let era = recorder.now() / 1_000_000;
        let key = format!("shared/{era:04}/{}", (n + task) % SHARED);
        match n % 3 {
            0 => recorder.put(&client, task, key, format!("{task}-{n}")).await,
            1 => recorder.get(&client, task, key).await,
            _ => {
                let key = format!("once/{task:02}/{n:08}");
                recorder.put_once(&client, key, format!("{task}-{n}")).await;
            }
        }
    }
}
