//! Serves the page of `--web`. The page sends its whole script after each move.
//!
//! The server listens on loopback, but a browser there also runs the pages of other sites. They
//! could send requests, or point their own name at this address and read the answers. So, as for the
//! dashboard, the host must be this machine, and the origin must be this server.

use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Result};
use axum::extract::{self, DefaultBodyLimit, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HOST, ORIGIN};
use axum::middleware::{self, Next};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use grader::cli::say;
use grader::grading::{view, viewer};
use serde::Deserialize;
use sim::play::{MAX_BYTES, Request};

use crate::engine::{Answer, Engine};
use crate::page;

/// The path, type and content of the files that only this page has.
const FILES: [(&str, &str, &str); 2] = [
    ("/", "text/html", include_str!("../../viewer/play/index.html")),
    ("/served.js", "text/javascript", include_str!("../../viewer/play/served.js")),
];

/// One person plays, so each request may block the server.
#[derive(Clone)]
struct Server(Arc<Mutex<Session>>);

struct Session {
    engine: Engine,
    /// The last script that was played.
    script: String,
}

#[derive(Deserialize)]
struct Question {
    script: String,
    /// Compiles the code first.
    reload: bool,
    /// Plays a puzzle's script with its rule.
    #[serde(default)]
    with_rule: bool,
}

impl Server {
    fn lock(&self) -> MutexGuard<'_, Session> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Serves the page until the process is stopped.
pub fn serve(mut engine: Engine, script: &str, opens: bool) -> Result<()> {
    // The first build shows its progress and its errors in the terminal.
    engine.play(Request::new(script))?;
    let puzzle = engine.judge.as_ref().map(|judge| judge.puzzle.clone());
    let mut routes = Router::new()
        .route("/puzzle", get(Json(puzzle)))
        .route("/script", get(async |State(server): State<Server>| server.lock().script.clone()))
        .route("/play", post(async |State(server), Json(asked)| respond(play(&server, asked))))
        .route("/timeline", get(async |State(server)| respond(timeline(&server))));
    for (path, kind, text) in FILES.into_iter().chain(page::FILES) {
        routes = routes.route(path, get(([(CONTENT_TYPE, kind)], text)));
    }
    let routes = routes
        .layer(DefaultBodyLimit::max(16 * MAX_BYTES))
        .layer(middleware::from_fn(guard))
        .with_state(Server(Arc::new(Mutex::new(Session { engine, script: script.into() }))));
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.context("cannot listen on 127.0.0.1")?;
        let address = format!("http://{}/", listener.local_addr()?);
        say(&format!(
            "Play at {address}\nReload the page after you change your code. Ctrl-C ends the game.\n"
        ));
        if opens {
            std::thread::spawn(move || view::open(Path::new(&address)));
        }
        Ok(axum::serve(listener, routes).await?)
    })
}

async fn guard(request: extract::Request, next: Next) -> Response {
    let headers = request.headers();
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    // A tunnel may change the port.
    let is_here = matches!(host.split(':').next(), Some("127.0.0.1" | "localhost"));
    if is_here && headers.get(ORIGIN).is_none_or(|origin| *origin == format!("http://{host}")) {
        return next.run(request).await;
    }
    (StatusCode::FORBIDDEN, "open the address that `cargo grade play --web` has printed\n")
        .into_response()
}

fn play(server: &Server, question: Question) -> Result<Json<Answer>> {
    let mut session = server.lock();
    if question.reload {
        session.engine.reload()?;
    }
    if let Some(judge) = session.engine.judge.as_ref().filter(|_| question.with_rule) {
        return judge.play(&Request::new(&question.script), true).map(Json);
    }
    session.script.clone_from(&question.script);
    session.engine.play(Request::new(&question.script)).map(Json)
}

/// Returns the viewer's page for the last script.
fn timeline(server: &Server) -> Result<Html<String>> {
    let mut session = server.lock();
    let mut request = Request::new(&session.script);
    request.trace = true;
    let trace = session.engine.play(request)?.played.trace;
    let shown =
        viewer::Shown::read("your script", &trace).ok().context("the script has no events")?;
    Ok(Html(viewer::page(&shown)))
}

fn respond(result: Result<impl IntoResponse>) -> Response {
    result.map_err(|e| (StatusCode::UNPROCESSABLE_ENTITY, format!("{e:#}"))).into_response()
}
