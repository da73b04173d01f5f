//! Counts the attempts of a call that were sent and never answered.
//!
//! The official client retries when a connection breaks, or when a server does not know the result
//! of a request. It reports this only in its log. Each such attempt may take effect now or later,
//! so a checker must know about it. That is why the tests read the log. A log line does not name
//! its call, so the attempts are counted for each thread. A count belongs to one call only if the
//! thread has its own runtime and makes one call at a time.

use std::cell::Cell;

use log::{LevelFilter, Log, Metadata, Record};

/// The log target of the client's code that handles the result of an attempt.
const WHERE: &str = "tikv_client::request::plan";

/// The log text for an attempt without an answer.
const UNANSWERED: &str = "single_shard_handler:execute: grpc error";

/// The additional text if the attempt was never sent, because the connection failed.
const UNSENT: &str = "error trying to connect";

thread_local! {
    static COUNT: Cell<usize> = const { Cell::new(0) };
}

fn is_unanswered(line: &str) -> bool {
    line.starts_with(UNANSWERED) && !line.contains(UNSENT)
}

/// Reads the client's log without keeping it.
struct Reader;

impl Log for Reader {
    fn enabled(&self, about: &Metadata) -> bool {
        about.target() == WHERE
    }

    fn log(&self, line: &Record) {
        if !self.enabled(line.metadata()) {
            return;
        }
        if is_unanswered(&line.args().to_string()) {
            COUNT.set(COUNT.get() + 1);
        }
    }

    fn flush(&self) {}
}

/// Starts to count attempts.
pub fn count() {
    // This fails if another test in this process has already set the logger.
    let _ = log::set_logger(&Reader);
    log::set_max_level(LevelFilter::Debug);
}

/// Returns the number of unanswered attempts on this thread since the last call of this function.
pub fn unanswered() -> usize {
    COUNT.take()
}

#[tokio::test]
async fn unanswered_calls_to_a_dead_store_are_counted() {
    let patience = std::time::Duration::from_secs(20);
    let mut group = interop::group::Group::start(1, &[]);
    let client = crate::cluster::tasks::connect(group.addresses(), patience).await;
    count();
    unanswered();
    client.put("key".to_owned(), "value").await.expect("it serves");
    assert_eq!(unanswered(), 0, "answered attempts do not count");
    // When the store dies, some of these calls have been sent. Later calls cannot connect.
    let mut writing = tokio::task::JoinSet::new();
    for _ in 0..64 {
        let client = client.clone();
        writing.spawn(async move { while client.put("key".to_owned(), "value").await.is_ok() {} });
    }
    tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    group.kill(0);
    writing.join_all().await;
    assert!(unanswered() > 0, "some calls were waiting when the store died");
    let refused = "GrpcAPI(Status { code: Unavailable, message: \"error trying to connect: tcp";
    assert!(
        !is_unanswered(&format!("{UNANSWERED}: {refused}")),
        "an attempt that was never sent must not be counted"
    );
}
