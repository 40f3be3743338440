//! The interface through which metrics and traces see requests.

use axum::extract::{MatchedPath, Request, State};
use axum::http::HeaderValue;
use axum::middleware::Next;
use axum::response::Response;
use formwork_control::InstanceMetrics;
use std::fmt::Debug;
use std::sync::Arc;

const TRACEPARENT: &str = "traceparent";

/// Sees requests, and writes the body of `/metrics`. It runs on the requests' tasks, so it must not block.
pub trait RequestMonitor: Debug + Send + Sync + 'static {
    /// A request arrives. `route` is a path with its parameters in braces, or empty if there is no such route.
    fn arrived(&self, method: &str, route: &str, traceparent: Option<&str>) -> Box<dyn OpenRequest>;

    /// All metrics, in Prometheus's text format 0.0.4.
    fn metrics(&self, instance_metrics: &InstanceMetrics) -> String;
}

/// A request that is being answered. It is dropped without an answer if its client goes away.
pub trait OpenRequest: Send {
    /// The W3C trace context of the request's own span, if it has one.
    fn traceparent(&self) -> Option<String>;

    /// The response's head is ready.
    fn answered(self: Box<Self>, status: u16);
}

/// Shows a request to the monitor. Its span replaces the client's as the parent of everything that follows.
pub(crate) async fn watch(
    State(monitor): State<Arc<dyn RequestMonitor>>,
    mut request: Request,
    next: Next,
) -> Response {
    let route = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    let given = request.headers().get(TRACEPARENT).and_then(|value| value.to_str().ok());
    let open = monitor.arrived(request.method().as_str(), route, given);
    if let Some(own) = open.traceparent().and_then(|own| HeaderValue::try_from(own).ok()) {
        request.headers_mut().insert(TRACEPARENT, own);
    }
    let response = next.run(request).await;
    open.answered(response.status().as_u16());
    response
}
