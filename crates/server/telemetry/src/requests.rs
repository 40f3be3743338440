//! Metrics and spans of HTTP requests.

use crate::metrics::label;
use crate::{Recorder, Span, Telemetry};
use formwork_control::InstanceMetrics;
use formwork_server::{OpenRequest, RequestMonitor};
use opentelemetry::KeyValue;
use opentelemetry::trace::SpanKind;
use std::sync::Arc;
use std::time::Instant;

/// Any other method is counted as `_OTHER`, since a client can invent them.
const METHODS: [&str; 6] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"];
/// Probes and scrapes would bury the traces of real work.
const UNTRACED: [&str; 4] = ["/health", "/api/v1/health", "/ready", "/metrics"];

struct Request {
    recorder: Arc<Recorder>,
    method: &'static str,
    route: String,
    began: Instant,
    span: Option<Span>,
}

impl RequestMonitor for Telemetry {
    /// Starts the timer and span of a request. `route` is the matched route's pattern, or empty if none matched.
    fn arrived(&self, method: &str, route: &str, traceparent: Option<&str>) -> Box<dyn OpenRequest> {
        let method = METHODS.into_iter().find(|known| *known == method).unwrap_or("_OTHER");
        let route = if route.is_empty() { "unmatched" } else { route };
        let traces = if UNTRACED.contains(&route) { None } else { self.0.traces.as_ref() };
        let span = traces.map(|traces| {
            let attributes = vec![
                KeyValue::new("http.request.method", method),
                KeyValue::new("http.route", route.to_owned()),
            ];
            traces.start(format!("{method} {route}"), SpanKind::Server, traceparent, attributes)
        });
        let recorder = Arc::clone(&self.0);
        Box::new(Request { recorder, method, route: route.to_owned(), began: Instant::now(), span })
    }

    /// Renders all metrics in Prometheus's text format.
    fn metrics(&self, instance_metrics: &InstanceMetrics) -> String {
        self.0.metrics.text(instance_metrics)
    }
}

impl OpenRequest for Request {
    /// The W3C trace context of the request's span, if it has one.
    fn traceparent(&self) -> Option<String> {
        self.span.as_ref().map(Span::traceparent)
    }

    /// Counts the request with its response status, records its duration, and ends its span.
    fn answered(self: Box<Self>, status: u16) {
        let Self { recorder, method, route, began, span } = *self;
        let method = label("method", method);
        let route = label("route", route);
        let labels = [method.clone(), route.clone(), label("code", status.to_string())];
        recorder.metrics.requests.get_or_create(&labels).inc();
        // Otherwise anyone could create a histogram for every route, with every method.
        if !matches!(status, 401 | 405) {
            recorder
                .metrics
                .request_seconds
                .get_or_create(&[method, route])
                .observe(began.elapsed().as_secs_f64());
        }
        if let Some(mut span) = span {
            span.set("http.response.status_code", i64::from(status));
            if status >= 500 {
                span.fail(&status.to_string());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invented_methods_and_paths_share_one_series() {
        let telemetry = Telemetry::new(None);
        for method in ["BREW", "STEEP"] {
            telemetry.arrived(method, "", None).answered(401);
        }
        let text = telemetry.metrics(&InstanceMetrics::default());
        let series: Vec<_> = text.lines().filter(|line| line.starts_with("formwork_http_")).collect();
        assert_eq!(
            series,
            [r#"formwork_http_requests_total{method="_OTHER",route="unmatched",code="401"} 2"#]
        );
    }
}
