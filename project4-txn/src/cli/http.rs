//! A minimal HTTP client for the status pages.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::AnyError;

/// The time limit for a response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum length of a response, in bytes.
const LONGEST: u64 = 64 << 20;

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
    let exchange = async {
        let mut stream = TcpStream::connect(addr).await?;
        let line = header.map(|line| format!("{line}\r\n")).unwrap_or_default();
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: {addr}\r\n{line}Content-Length: 0\r\nConnection: close\r\n\r\n"
        );
        stream.write_all(request.as_bytes()).await?;
        let mut answer = Vec::new();
        stream.take(LONGEST).read_to_end(&mut answer).await?;
        Ok::<_, std::io::Error>(String::from_utf8_lossy(&answer).into_owned())
    };
    let late = || format!("the status pages at {addr} did not answer for {} s", TIMEOUT.as_secs());
    let answer = timeout(TIMEOUT, exchange).await.map_err(|_| late())?;
    let answer = answer.map_err(|e| {
        format!(
            "the status pages at {addr} cannot be reached ({e}): name the scheduler's with --status"
        )
    })?;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((&answer, ""));
    let body = body.trim().to_owned();
    match head.strip_prefix("HTTP/1.1 ").and_then(|rest| rest.split_whitespace().next()) {
        Some("200") => Ok(body),
        Some(code) if body.is_empty() => {
            Err(format!("the status pages at {addr} answer {code} to {method} {path}").into())
        }
        Some(_) => Err(body.into()),
        None => {
            Err(format!("{addr} does not serve status pages: name the scheduler's with --status")
                .into())
        }
    }
}
