//! Prometheus metrics and OpenTelemetry traces.
//!
//! [`Telemetry`] implements the monitor traits of the server and the engine, so no other crate knows an exporter. Spans
//! are linked by the W3C trace context that requests, operations and calls already carry.
//!
//! **Architecture invariant:** a label's value comes from a fixed set, the table of routes or the installed plugins. A
//! span holds names, ids and error codes, and never a property, a native id, a message or a URL.
//!
//! **Architecture invariant:** recording never waits. Spans go into a bounded queue that another thread exports.
//!
//! # Terms
//!
//! - An *operation* is one execution of a plan. A *step* is its work on one resource.

mod collector;
mod grpc;
mod metrics;
mod operations;
mod plugin;
mod requests;
mod traces;

pub use collector::CollectorError;
pub use traces::{Lifetime, Span, Traces};

use metrics::Metrics;
use opentelemetry::trace::SpanKind;
use operations::Operations;
use std::sync::Arc;

/// The metrics and traces of a process.
#[derive(Clone, Debug)]
pub struct Telemetry(Arc<Recorder>);

#[derive(Debug)]
struct Recorder {
    metrics: Metrics,
    traces: Option<Traces>,
    operations: Operations,
}

impl Telemetry {
    /// Records metrics, and spans if there is somewhere to send them.
    pub fn new(traces: Option<Traces>) -> Self {
        Self(Arc::new(Recorder { metrics: Metrics::new(), traces, operations: Operations::default() }))
    }

    /// Starts the span of a whole command.
    pub fn command(&self, name: &str, parent: Option<&str>) -> Option<Span> {
        Some(self.0.traces.as_ref()?.start(
            format!("formwork {name}"),
            SpanKind::Internal,
            parent,
            Vec::new(),
        ))
    }

    /// Ends the spans that are still open and exports what is queued, within a time limit.
    pub fn finish(&self) {
        self.0.operations.clear();
        if let Some(traces) = &self.0.traces {
            traces.finish();
        }
    }
}
