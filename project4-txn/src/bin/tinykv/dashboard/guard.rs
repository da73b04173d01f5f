//! Access checks for the dashboard.
//!
//! The pages listen on loopback, so every request comes from this machine. But a browser on this
//! machine also runs pages from other sites. Three checks keep them out:
//!
//! - Another site can *send* a request to this server, but cannot read the response. So every
//!   request that changes something needs a token, which is only in the response to `/`.
//! - Another site can make its own host name point to this address (DNS rebinding) and then read
//!   responses. But its requests contain that name as the host. So the server only accepts an IP
//!   address or `localhost` as the host.
//! - A browser sends the page's origin (`Origin`). It must be this server.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{HOST, HeaderMap, HeaderName, ORIGIN};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use subtle::ConstantTimeEq as _;

/// The header with the token.
pub(super) const TOKEN_HEADER: HeaderName = HeaderName::from_static("x-tinykv-token");

fn refused(text: &'static str) -> Response {
    (StatusCode::FORBIDDEN, text).into_response()
}

/// Refuses requests whose host is neither an IP address nor `localhost`.
pub(super) async fn no_foreign_name(request: Request, next: Next) -> Response {
    match host(request.headers()) {
        Some(host) if is_ours(host) => next.run(request).await,
        _ => refused("open this page by its IP address, such as http://127.0.0.1:2381/\n"),
    }
}

/// Checks whether a request may change something.
///
/// # Errors
/// The request may not change anything. The error is the text of the response.
pub(super) fn may_change(headers: &HeaderMap, token: &str) -> Result<(), &'static str> {
    let host =
        host(headers).filter(|host| is_ours(host)).ok_or("use an IP address as the host\n")?;
    if let Some(origin) = headers.get(ORIGIN)
        && origin.as_bytes() != format!("http://{host}").as_bytes()
    {
        return Err("a page from another site may not change this\n");
    }
    let given = headers.get(TOKEN_HEADER).map_or(&[][..], |value| value.as_bytes());
    // Compare in constant time, so that the duration does not show how much of the token was right.
    if bool::from(given.ct_eq(token.as_bytes())) {
        return Ok(());
    }
    Err("the token is not valid for this playground: reload the page\n")
}

fn host(headers: &HeaderMap) -> Option<&str> {
    headers.get(HOST)?.to_str().ok()
}

/// Returns true if a host is an IP address or `localhost`, with or without a port.
fn is_ours(host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => name,
        _ => host,
    };
    let bare = name.trim_start_matches('[').trim_end_matches(']');
    name.eq_ignore_ascii_case("localhost") || bare.parse::<std::net::IpAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn a_host_name_that_could_be_rebound_is_refused() {
        for host in ["127.0.0.1:2381", "127.0.0.1", "localhost:1", "LOCALHOST", "[::1]:2381"] {
            assert!(is_ours(host), "{host}");
        }
        for host in ["evil.example:2381", "127.0.0.1.evil.example", "localhost.evil.example:1", ""]
        {
            assert!(!is_ours(host), "{host}");
        }
    }

    #[test]
    fn a_change_needs_the_token_and_the_same_origin() {
        let asked = |host: &'static str, origin: Option<&'static str>, token: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(HOST, HeaderValue::from_static(host));
            headers.insert(TOKEN_HEADER, HeaderValue::from_static(token));
            if let Some(origin) = origin {
                headers.insert(ORIGIN, HeaderValue::from_static(origin));
            }
            may_change(&headers, "secret").is_ok()
        };
        let ours = "127.0.0.1:2381";
        assert!(asked(ours, None, "secret"), "a command");
        assert!(asked(ours, Some("http://127.0.0.1:2381"), "secret"), "our page");
        assert!(!asked(ours, Some("http://evil.example"), "secret"), "a page from elsewhere");
        assert!(!asked(ours, Some("http://127.0.0.1:9999"), "secret"), "a page of another port");
        assert!(!asked(ours, Some("null"), "secret"), "a page without an origin");
        assert!(!asked("evil.example", Some("http://evil.example"), "secret"), "a foreign name");
        for token in ["", "secre", "secret2", "SECRET"] {
            assert!(!asked(ours, None, token), "`{token}`");
        }
        assert!(may_change(&HeaderMap::new(), "").is_err(), "no host at all");
    }
}
