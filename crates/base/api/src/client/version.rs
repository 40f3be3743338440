//! Refuses a server of an older release. It would ignore parts of a request, and could then change more than was asked.
//!
//! **Architecture invariant:** this is the only check of a server's age. No other client code has a fallback for one.

use super::call::{BASE, collect};
use super::{AnswerBody, Client, Transport, TransportError};
use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{HOST, HeaderValue, USER_AGENT};
use hyper::{Method, Request, Response};
use serde::Deserialize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tower::util::BoxCloneSyncService;
use tower::{ServiceExt, service_fn};

/// The header with which a server states its version in each response.
pub const VERSION_HEADER: &str = "formwork-version";

const OWN_VERSION: &str = env!("CARGO_PKG_VERSION");
/// The most bytes of a response of `/health`.
const MAX_HEALTH: usize = 1 << 20;

/// The error for a server whose release is older than this program's.
#[derive(Debug, thiserror::Error)]
#[error("the server runs Formwork {version}, which is older than this program's {OWN_VERSION}")]
pub struct OlderServer {
    version: String,
}

impl OlderServer {
    /// Checks the version of a server. Patch releases have the same API, so only the first two numbers count.
    ///
    /// # Errors
    /// The server is older.
    pub fn check(version: &str) -> Result<(), Self> {
        match (release(version), release(OWN_VERSION)) {
            (Some(theirs), Some(ours)) if theirs < ours => Err(Self { version: version.to_owned() }),
            _ => Ok(()),
        }
    }
}

/// The major and the minor number of a version.
fn release(version: &str) -> Option<(u64, u64)> {
    let mut numbers = version.split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

impl Client {
    /// The same client, which fails with [`TransportError::OlderServer`] before an older server changes anything. That
    /// costs one more request only if the first one writes.
    #[must_use]
    pub fn with_version_check(mut self) -> Self {
        let check = Arc::new(VersionCheck {
            transport: self.transport,
            authority: self.authority.clone(),
            health_path: format!("{}{BASE}/health", self.prefix),
            traceparent: self.traceparent.clone(),
            has_passed: AtomicBool::new(false),
        });
        self.transport = BoxCloneSyncService::new(service_fn(move |request: Request<Full<Bytes>>| {
            let check = Arc::clone(&check);
            async move { check.send(request).await }
        }));
        self
    }
}

/// A transport that checks the server's version once.
struct VersionCheck {
    transport: Transport,
    authority: String,
    health_path: String,
    traceparent: Option<HeaderValue>,
    has_passed: AtomicBool,
}

/// The body of a response of `/health`.
#[derive(Deserialize)]
struct Health {
    version: String,
}

impl VersionCheck {
    async fn send(&self, request: Request<Full<Bytes>>) -> Result<Response<AnswerBody>, TransportError> {
        let transport = self.transport.clone();
        if self.has_passed.load(Ordering::Relaxed) {
            return transport.oneshot(request).await;
        }
        if request.method() != Method::GET {
            return match self.check_health().await? {
                Some(failure) => Ok(failure),
                None => transport.oneshot(request).await,
            };
        }
        // A read is harmless, so its own response can give the version.
        let response = transport.oneshot(request).await?;
        if let Some(version) = response.headers().get(VERSION_HEADER).and_then(|value| value.to_str().ok()) {
            OlderServer::check(version)?;
            self.has_passed.store(true, Ordering::Relaxed);
            return Ok(response);
        }
        if is_passing_failure(&response) {
            return Ok(response);
        }
        let failure = self.check_health().await?;
        Ok(failure.unwrap_or(response))
    }

    /// Checks the version that `/health` reports, as it does in every release. Returns the response if that route has
    /// failed for now, so that it stands for the caller's. A server that reports no version is not Formwork, and passes.
    async fn check_health(&self) -> Result<Option<Response<AnswerBody>>, TransportError> {
        let mut request = Request::get(&self.health_path)
            .header(HOST, &self.authority)
            .header(USER_AGENT, format!("formwork/{OWN_VERSION}"));
        if let Some(traceparent) = &self.traceparent {
            request = request.header("traceparent", traceparent);
        }
        let request =
            request.body(Full::default()).map_err(|source| TransportError::Unsendable { source })?;
        let response = self.transport.clone().oneshot(request).await?;
        if is_passing_failure(&response) {
            return Ok(Some(response));
        }
        let body = collect(response.into_body(), MAX_HEALTH, &self.authority).await?;
        if let Ok(health) = serde_json::from_slice::<Health>(&body) {
            OlderServer::check(&health.version)?;
        }
        self.has_passed.store(true, Ordering::Relaxed);
        Ok(None)
    }
}

/// Whether a response may be that of a proxy whose server is down or busy. It then says nothing about the version.
fn is_passing_failure(response: &Response<AnswerBody>) -> bool {
    response.status().is_server_error() || response.status() == hyper::StatusCode::TOO_MANY_REQUESTS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::{ClientError, HttpMethod};
    use std::convert::Infallible;
    use std::sync::Mutex;

    /// Sends requests to a server that answers all alike. Returns the last result, and the requests that arrived.
    async fn exchange(
        status: u16,
        header: Option<&'static str>,
        version: &'static str,
        methods: &[HttpMethod],
    ) -> (Result<(), ClientError>, Vec<String>) {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&seen);
        let server = service_fn(move |request: Request<Full<Bytes>>| {
            log.lock().expect("no panic").push(format!("{} {}", request.method(), request.uri()));
            let mut response = Response::builder().status(status);
            if let Some(header) = header {
                response = response.header(VERSION_HEADER, header);
            }
            let body = Bytes::from(format!(r#"{{"version": "{version}"}}"#));
            std::future::ready(Ok::<_, Infallible>(response.body(Full::new(body)).expect("a response")))
        });
        let client = Client::in_process(server).with_version_check();
        let mut result = Ok(());
        for method in methods {
            result = client.request(*method, "/things", &[], None).await.map(drop);
        }
        (result, seen.lock().expect("no panic").clone())
    }

    #[tokio::test]
    async fn an_older_server_gets_no_write() {
        let (result, seen) = exchange(200, None, "0.4.0", &[HttpMethod::Post, HttpMethod::Delete]).await;
        let message = result.expect_err("it is older").to_string();
        assert!(message.contains("0.4.0") && message.contains(OWN_VERSION), "{message}");
        assert_eq!(seen, ["GET /api/v1/health"; 2]);
    }

    #[tokio::test]
    async fn the_answer_of_an_older_server_is_not_used() {
        for header in [None, Some("0.4.0")] {
            let (result, _) = exchange(200, header, "0.4.0", &[HttpMethod::Get]).await;
            assert!(matches!(result, Err(ClientError::Transport(TransportError::OlderServer(_)))));
        }
    }

    #[tokio::test]
    async fn a_first_read_spares_the_extra_request() {
        let (result, seen) = exchange(200, Some(OWN_VERSION), "", &[HttpMethod::Get, HttpMethod::Post]).await;
        result.expect("it is current");
        assert_eq!(seen, ["GET /api/v1/things", "POST /api/v1/things"]);
    }

    #[tokio::test]
    async fn the_version_is_asked_for_once() {
        for version in [OWN_VERSION, "100.0.0", "another product"] {
            let (result, seen) = exchange(200, None, version, &[HttpMethod::Post; 2]).await;
            result.expect("it is not older");
            assert_eq!(seen, ["GET /api/v1/health", "POST /api/v1/things", "POST /api/v1/things"]);
        }
    }

    #[tokio::test]
    async fn a_failing_proxy_does_not_pass_for_a_current_server() {
        let (result, seen) = exchange(502, None, "", &[HttpMethod::Get, HttpMethod::Post]).await;
        assert!(result.is_err());
        assert_eq!(seen, ["GET /api/v1/things", "GET /api/v1/health"]);
    }

    #[test]
    fn a_patch_release_or_a_preview_is_the_same_release() {
        assert_eq!(["0.6.0", "0.6.12", "0.6.0-rc.1"].map(release), [Some((0, 6)); 3]);
        assert!(release("0.9.0") < release("0.10.0"));
    }
}
