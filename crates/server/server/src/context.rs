//! The outer middleware: gives each request an id and a tracing span, adds security headers, and catches panics.

use crate::failure::ApiFailure;
use crate::request_context::{CURRENT, RequestContext};
use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use formwork_control::VersionChoice;
use futures_util::FutureExt;
use std::panic::AssertUnwindSafe;
use std::time::Instant;
use tracing::Instrument;

/// The header that carries a request's id, both ways.
const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// The header of W3C trace context.
const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// Runs a request within its context. Logs its method, route, ids, status and duration, and never a path's values,
/// a query, a header or a body.
pub(crate) async fn surround(request: Request, next: Next) -> Response {
    let id = given_id(request.headers()).unwrap_or_else(random_hex::<8>);
    // Without a valid `traceparent`, the request starts a trace of its own.
    let (trace, traceparent) = trace_of(request.headers()).unwrap_or_else(|| {
        let trace = random_hex::<16>();
        let parent = format!("00-{trace}-{}-00", random_hex::<8>());
        (trace, parent)
    });
    let route = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str).to_owned();
    let span = tracing::info_span!(
        "request", method = %request.method(), route, request_id = id, trace_id = trace
    );
    let began = Instant::now();
    let is_poll = crate::progress::is_poll(&request);
    // The provider versions from the client's lock file apply to everything that this request does.
    let versions = VersionChoice::locked(crate::client_headers::provider_versions(request.headers()));
    let requester = crate::parallelism::requester(request.headers(), None);
    let answered = CURRENT.scope(RequestContext { id: id.clone(), traceparent }, async {
        // Each request gets its own share of the targets' limits, apart from scheduled work.
        let answer = requester.scope(versions.scope(next.run(request)));
        let answered = AssertUnwindSafe(answer).catch_unwind().await;
        let mut response =
            answered.unwrap_or_else(|_| ApiFailure::internal("the handler panicked").into_response());
        add_headers(response.headers_mut(), &id);
        let millis = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        // A client polls for progress several times a second, which would flood the log.
        if is_poll {
            tracing::trace!(status = response.status().as_u16(), millis, "answered");
        } else {
            tracing::info!(status = response.status().as_u16(), millis, "answered");
        }
        response
    });
    answered.instrument(span).await
}

/// Adds the security headers, the server's version and the request's id to a response.
fn add_headers(headers: &mut HeaderMap, id: &str) {
    const FIXED: [(HeaderName, &str); 2] =
        [(header::X_CONTENT_TYPE_OPTIONS, "nosniff"), (header::CACHE_CONTROL, "no-store")];
    for (name, value) in FIXED {
        headers.insert(name, HeaderValue::from_static(value));
    }
    headers.insert(formwork_api::VERSION_HEADER, HeaderValue::from_static(env!("CARGO_PKG_VERSION")));
    // A page, or a file of an extension, may have policies of its own.
    headers.entry(header::REFERRER_POLICY).or_insert(HeaderValue::from_static("no-referrer"));
    let policy = HeaderValue::from_static("default-src 'none'; frame-ancestors 'none'");
    headers.entry(header::CONTENT_SECURITY_POLICY).or_insert(policy);
    if let Ok(id) = HeaderValue::from_str(id) {
        headers.insert(REQUEST_ID, id);
    }
}

/// The id that the client gave, if it is harmless in a log.
fn given_id(headers: &HeaderMap) -> Option<String> {
    let id = headers.get(REQUEST_ID)?.to_str().ok()?;
    let harmless = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    ((1..=64).contains(&id.len()) && id.bytes().all(harmless)).then(|| id.to_owned())
}

/// The trace id of a `traceparent` header (W3C Trace Context §3.2), and the header's value.
fn trace_of(headers: &HeaderMap) -> Option<(String, String)> {
    let parent = headers.get(TRACEPARENT)?.to_str().ok()?;
    let mut parts = parent.split('-');
    let version = parts.next()?;
    let trace = parts.next()?;
    let span = parts.next()?;
    let flags = parts.next()?;
    let hex = |text: &str, length: usize| {
        text.len() == length
            && text.bytes().all(|byte| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte))
    };
    let is_valid = hex(version, 2) && version != "ff" && hex(trace, 32) && hex(span, 16) && hex(flags, 2);
    // The standard forbids ids that are all zeros.
    let is_set = |text: &str| text.bytes().any(|byte| byte != b'0');
    let parent = || format!("{version}-{trace}-{span}-{flags}");
    (is_valid && is_set(trace) && is_set(span)).then(|| (trace.to_owned(), parent()))
}

fn random_hex<const N: usize>() -> String {
    formwork_secret::hex(&formwork_secret::random_bytes::<N>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tower::ServiceExt;

    fn headers(name: HeaderName, value: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(name, HeaderValue::from_static(value))])
    }

    #[test]
    fn a_trace_parent_is_taken_only_if_it_is_valid() {
        let trace = |value| trace_of(&headers(TRACEPARENT, value));
        let valid = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        assert_eq!(trace(valid), Some(("4bf92f3577b34da6a3ce929d0e0e4736".to_owned(), valid.to_owned())));
        assert_eq!(trace("00-00000000000000000000000000000000-00f067aa0ba902b7-01"), None);
        assert_eq!(trace("00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01"), None);
        assert_eq!(trace("ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"), None);
        assert_eq!(trace("00-4bf92f3577b34da6a3ce929d0e0e4736"), None);
    }

    #[tokio::test]
    async fn a_panic_is_an_opaque_error_with_an_id() {
        async fn broken() {
            panic!("secret inside")
        }
        let router = axum::Router::new()
            .route("/", axum::routing::get(broken))
            .layer(axum::middleware::from_fn(surround));
        let request = Request::builder().uri("/").body(axum::body::Body::empty()).expect("a request");
        let response = router.oneshot(request).await.expect("infallible");
        assert_eq!(response.status(), 500);
        let id = response.headers()[REQUEST_ID].to_str().expect("text").to_owned();
        let body = axum::body::to_bytes(response.into_body(), 4096).await.expect("a body");
        let body: serde_json::Value = serde_json::from_slice(&body).expect("JSON");
        assert_eq!(body["error"]["code"], "INTERNAL_ERROR");
        assert_eq!(body["error"]["meta"]["request_id"], id);
        assert!(!body.to_string().contains("secret inside"));
    }

    #[test]
    fn a_request_id_is_taken_only_if_it_is_harmless() {
        let id = |value| given_id(&headers(REQUEST_ID, value));
        assert_eq!(id("abc-1.2_3").as_deref(), Some("abc-1.2_3"));
        assert_eq!(id("a b"), None);
        assert_eq!(id(""), None);
    }
}
