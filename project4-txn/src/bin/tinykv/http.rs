//! A small HTTP client for the status pages.

use std::pin::pin;
use std::time::Duration;

use http_body_util::{BodyExt as _, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::AnyError;

/// The time limit for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The same for a removal, which waits for the stores after the scheduler's start, and then for a store
/// that has just died. And the time after which the user is told of that wait.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(70);
const NOTICE_DELAY: Duration = Duration::from_secs(3);

/// The maximum length of a response, in bytes.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

/// Sends a request and returns the body of the response. `header` is a whole line.
///
/// # Errors
/// The address cannot be reached, or the status is not 200. The text is then the body of the
/// response.
pub async fn ask(
    method: &str,
    addr: &str,
    path: &str,
    header: Option<&str>,
) -> Result<String, AnyError> {
    ask_within(RESPONSE_TIMEOUT, method, addr, path, header).await
}

/// Works like [`ask`] for the removal of a peer or a store.
pub async fn order_removal(addr: &str, path: &str) -> Result<String, AnyError> {
    let mut answer = pin!(ask_within(REMOVAL_TIMEOUT, "POST", addr, path, None));
    if let Ok(answer) = timeout(NOTICE_DELAY, &mut answer).await {
        return answer;
    }
    eprintln!(
        "a store is silent: waiting about 20 s, until the scheduler knows whether it is dead"
    );
    answer.await
}

async fn ask_within(
    limit: Duration,
    method: &str,
    addr: &str,
    path: &str,
    header: Option<&str>,
) -> Result<String, AnyError> {
    let exchange = async {
        let advice = "name the scheduler's with --status";
        let stream = TcpStream::connect(addr)
            .await
            .map_err(|e| format!("the status pages at {addr} cannot be reached ({e}): {advice}"))?;
        let mut request = hyper::Request::builder().method(method).uri(path).header("Host", addr);
        if let Some((name, value)) = header.and_then(|line| line.split_once(": ")) {
            request = request.header(name, value);
        }
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let response = sender.send_request(request.body(String::new())?).await;
        let response =
            response.map_err(|_| format!("{addr} does not serve status pages: {advice}"))?;
        let code = response.status().as_u16();
        let body =
            Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await?.to_bytes();
        match String::from_utf8_lossy(&body).trim() {
            body if code == 200 => Ok(body.to_owned()),
            "" => {
                Err(format!("the status pages at {addr} answer {code} to {method} {path}").into())
            }
            body => Err(body.into()),
        }
    };
    let late = || format!("the status pages at {addr} did not answer for {} s", limit.as_secs());
    timeout(limit, exchange).await.map_err(|_| late())?
}
