//! A receiver of webhook deliveries, for `formwork listen`.

use super::signature;
use axum::Router;
use axum::body::Bytes;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use formwork_model::{Json, Secret};
use formwork_platform::records::iso;
use formwork_rules::Wildcards;
use formwork_store_core::{Clock as _, SystemClock};
use serde_json::json;
use std::sync::Arc;

/// Which deliveries to accept.
pub struct Listener {
    /// The path that they are sent to.
    pub path: String,
    /// The events to report: names, `prefix.*` or `*`. All if there is none.
    pub events: Vec<String>,
    /// The webhook's secret. With one, a delivery that it did not sign is answered with 401.
    pub secret: Option<Secret<String>>,
}

impl Listener {
    /// Checks a delivery's signature and event name. Returns the response status, and the report if the event is
    /// wanted.
    fn receive(&self, headers: &HeaderMap, body: &[u8]) -> (StatusCode, Option<Json>) {
        let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let event = header("x-soat-event").unwrap_or("unknown");
        let now = SystemClock.now();
        let is_signed = self.secret.as_ref().map(|secret| match header(signature::TIMED) {
            Some(given) => signature::is_timed(secret, given, now.0 / 1000, body),
            None => header(signature::PLAIN).is_some_and(|given| signature::is_plain(secret, given, body)),
        });
        let is_wanted = self.events.is_empty()
            || self.events.iter().any(|pattern| Wildcards::TrailingStar.matches(pattern, event));
        let payload = serde_json::from_slice(body).unwrap_or_else(|_| json!(String::from_utf8_lossy(body)));
        let report = json!({
            "timestamp": iso(now), "event_type": event, "delivery_id": header("x-soat-delivery"),
            "signature_valid": is_signed, "payload": payload,
        });
        (
            if is_signed == Some(false) { StatusCode::UNAUTHORIZED } else { StatusCode::OK },
            is_wanted.then_some(report),
        )
    }

    /// Reports each delivery that arrives at a socket, until the process ends.
    pub async fn serve(self, socket: tokio::net::TcpListener, report: fn(&Json)) -> std::io::Result<()> {
        let listener = Arc::new(self);
        let answer = move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| {
            if method != Method::POST || uri.path() != listener.path {
                return std::future::ready(StatusCode::NOT_FOUND);
            }
            let (status, received) = listener.receive(&headers, &body);
            received.iter().for_each(report);
            std::future::ready(status)
        };
        axum::serve(socket, Router::new().fallback(answer)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delivery_is_checked_against_the_secret_and_the_filter() {
        let secret = Secret::new("key".to_owned());
        let listener =
            Listener { path: "/".to_owned(), events: vec!["a.*".to_owned()], secret: Some(secret.clone()) };
        for (event, signed, expected) in
            [("a.b", b"{}", (200, true)), ("a.b", b"[]", (401, true)), ("b.c", b"{}", (200, false))]
        {
            let mut headers = HeaderMap::new();
            headers.insert("x-soat-event", event.parse().expect("a header"));
            headers.insert("x-soat-signature", signature::plain(&secret, signed).parse().expect("a header"));
            let (status, report) = listener.receive(&headers, b"{}");
            assert_eq!((status.as_u16(), report.is_some()), expected, "{event}");
        }
    }
}
