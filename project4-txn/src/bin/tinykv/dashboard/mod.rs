//! The dashboard, which shows a running cluster in a browser.
//!
//! A scheduler, a store and the playground serve the same page at their status address. While a
//! browser is connected, the server creates a *view* every second. A view is one JSON value with
//! everything that the page draws. The page compares it with the previous view and lists the
//! changes. So the server keeps no event log, and a browser that connects late simply sees the
//! current state. The page and each view name their [process](PROCESS), and a page that meets another
//! one loads itself again.
//!
//! ```text
//! browser <── /dashboard/events (server-sent) ── views ──┬─ view: the scheduler's state
//!                                                        └─ numbers: the metrics of each store
//! browser ── POST /control/... (playground only, with a token) ──> control ──> the playground
//! ```
//!
//! - [`view`]: the state of the cluster or of a single store, as JSON.
//! - [`numbers`]: the metrics of a store. The scheduler gets them from each store's status address.
//! - [`control`]: the routes that change a playground.
//! - [`workloads`]: the runs of `tinykv bench` that these routes start.
//! - [`guard`]: the access checks.
//! - `page/`: HTML, CSS and JavaScript modules, served as they are. There is no build step, and the
//!   page loads nothing from other servers.

pub mod control;
mod guard;
mod numbers;
mod view;
mod workloads;

use std::convert::Infallible;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::extract::State;
use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::middleware::from_fn;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use futures_util::{Stream, StreamExt as _};
use multiraft::scheduler::server::Driver;
use serde_json::Value;
use standalone::server::{Beats, CancellationToken, SystemClock, task};
use tokio::sync::watch;
use tokio_stream::wrappers::WatchStream;
use txn::server::Watch;

use crate::gc::{self, Collector};
use control::Control;

/// The time between two views.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// No content from other servers, and no inline scripts or styles.
const SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
    connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The name of this process. After a restart, a page's token, its history and its last view are
/// those of a server that is gone.
static PROCESS: LazyLock<String> =
    LazyLock::new(|| format!("{}-{}", std::process::id(), SystemClock.unix_millis()));

const HTML: &str = include_str!("page/index.html");

/// The files that the page loads.
const FILES: [(&str, &str, &str); 11] = [
    ("/dashboard/style.css", "text/css", include_str!("page/style.css")),
    ("/dashboard/main.js", "text/javascript", include_str!("page/main.js")),
    ("/dashboard/dom.js", "text/javascript", include_str!("page/dom.js")),
    ("/dashboard/strip.js", "text/javascript", include_str!("page/strip.js")),
    ("/dashboard/stores.js", "text/javascript", include_str!("page/stores.js")),
    ("/dashboard/rates.js", "text/javascript", include_str!("page/rates.js")),
    ("/dashboard/events.js", "text/javascript", include_str!("page/events.js")),
    ("/dashboard/charts.js", "text/javascript", include_str!("page/charts.js")),
    ("/dashboard/control.js", "text/javascript", include_str!("page/control.js")),
    ("/dashboard/operators.js", "text/javascript", include_str!("page/operators.js")),
    ("/dashboard/readback.js", "text/javascript", include_str!("page/readback.js")),
];

/// Returns the pages of a scheduler.
pub fn of_scheduler(driver: Arc<Driver>, collector: Arc<Collector>) -> Router {
    let gc = gc_page(driver.clone(), collector.clone());
    let stop = driver.stop();
    let views = publish(stop.clone(), move || {
        view::of_cluster(driver.clone(), collector.clone(), Vec::new())
    });
    pages(views, "", stop).merge(gc)
}

/// Returns the pages of a playground: those of its scheduler, with buttons.
pub fn of_playground(
    driver: Arc<Driver>,
    control: Arc<Control>,
    collector: Arc<Collector>,
) -> Router {
    let gc = gc_page(driver.clone(), collector.clone());
    let stop = driver.stop();
    let (asked, seen) = (driver.clone(), control.clone());
    let views = publish(stop.clone(), move || {
        let (asked, seen, collector) = (asked.clone(), seen.clone(), collector.clone());
        async move {
            let mut view = view::of_cluster(asked, collector, seen.slots()).await;
            seen.add_to(&mut view);
            view
        }
    });
    pages(views, control.token(), stop).merge(control::routes(control, driver)).merge(gc)
}

/// Returns the page with the state of garbage collection.
fn gc_page(driver: Arc<Driver>, collector: Arc<Collector>) -> Router {
    let page = move || std::future::ready(Json(view::of_gc(&driver, &collector)));
    Router::new().route(gc::PATH, get(page)).layer(from_fn(guard::no_foreign_name))
}

/// Returns the pages of a store.
pub fn of_store(watch: Watch) -> Router {
    let asked = watch.clone();
    let views = publish(watch.stop(), move || view::of_store(asked.clone()));
    let numbers = Router::new()
        .route(
            numbers::PATH,
            get(async |State(watch): State<Watch>| Json(numbers::of(&watch).await)),
        )
        .with_state(watch.clone());
    pages(views, "", watch.stop()).merge(numbers)
}

/// Creates a view every second while a browser is connected, until `stop`.
fn publish<F>(
    stop: CancellationToken,
    make: impl Fn() -> F + Send + 'static,
) -> watch::Sender<String>
where
    F: Future<Output = Value> + Send,
{
    let (views, _) = watch::channel(String::new());
    let publisher = views.clone();
    tokio::spawn(task(async move {
        let mut beats = Beats::new(stop, REFRESH_INTERVAL);
        while beats.wait().await {
            if publisher.receiver_count() > 0 {
                publisher.send_replace(make().await.to_string());
            }
        }
    }));
    views
}

#[derive(Clone)]
struct Pages {
    views: watch::Sender<String>,
    html: Arc<str>,
    stop: CancellationToken,
}

fn pages(views: watch::Sender<String>, token: &str, stop: CancellationToken) -> Router {
    let html = HTML.replace("{token}", token).replace("{process}", &PROCESS).into();
    let mut router = Router::new().route("/", get(page)).route("/dashboard/events", get(events));
    for (path, kind, text) in FILES {
        let file = async move || ([(CONTENT_TYPE, kind)], crate::launcher::reword(text));
        router = router.route(path, get(file));
    }
    router.layer(from_fn(guard::no_foreign_name)).with_state(Pages { views, html, stop })
}

async fn page(State(pages): State<Pages>) -> Response {
    let headers =
        [(CONTENT_TYPE, "text/html; charset=utf-8"), (CONTENT_SECURITY_POLICY, SECURITY_POLICY)];
    (headers, pages.html.to_string()).into_response()
}

async fn events(
    State(pages): State<Pages>,
) -> Sse<impl Stream<Item = Result<Event, Infallible>> + Send> {
    // Wait for the next view. The last one may be old if no browser was connected.
    let views = WatchStream::from_changes(pages.views.subscribe());
    let events = views.map(|view| Ok(Event::default().id(&*PROCESS).data(view)));
    Sse::new(events.take_until(pages.stop.cancelled_owned())).keep_alive(KeepAlive::default())
}
