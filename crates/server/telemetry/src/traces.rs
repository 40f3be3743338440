//! Spans, and their export over OTLP.

use crate::collector::{Collector, CollectorError, Outage};
use formwork_config::Otlp;
use formwork_http::Proxies;
use opentelemetry::propagation::TextMapPropagator as _;
use opentelemetry::trace::{Span as _, SpanBuilder, SpanKind, Status, TracerProvider as _};
use opentelemetry::{Context, Key, KeyValue, Value};
use opentelemetry_otlp::{Protocol, RetryPolicy, SpanExporter, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::{SdkTracer, SdkTracerProvider};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a process that exits waits for the collector, unless a time limit is set.
const LAST_EXPORT: Duration = Duration::from_secs(1);

/// How long a process lives, which decides whether a failed export is retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime {
    /// One command: somebody waits for it to exit.
    Command,
    /// A long-running server.
    Agent,
}

/// Starts spans, and exports them in the background.
#[derive(Debug)]
pub struct Traces {
    provider: SdkTracerProvider,
    tracer: SdkTracer,
    last_export: Duration,
    outage: Arc<Outage>,
}

impl Traces {
    /// Starts the exporter's thread. It connects only when there are spans. `warn` gets one line for each outage.
    ///
    /// # Errors
    /// [`CollectorError`].
    pub fn new(
        otlp: &Otlp,
        proxies: Proxies,
        lifetime: Lifetime,
        warn: fn(&str),
    ) -> Result<Self, CollectorError> {
        let outage = Arc::new(Outage::new(warn));
        let collector = Collector::new(otlp, proxies, Arc::clone(&outage))?;
        let exporter = SpanExporter::builder()
            .with_http()
            .with_protocol(Protocol::HttpBinary)
            .with_endpoint(collector.url.as_str())
            .with_timeout(collector.timeout)
            .with_retry_policy(match lifetime {
                Lifetime::Command => RetryPolicy::disabled(),
                Lifetime::Agent => RetryPolicy::recommended(),
            })
            .with_http_client(collector)
            .build()
            .map_err(|_| CollectorError::Settings)?;
        let provider =
            SdkTracerProvider::builder().with_batch_exporter(exporter).with_resource(resource()).build();
        let tracer = provider.tracer("formwork");
        Ok(Self { provider, tracer, last_export: otlp.timeout.unwrap_or(LAST_EXPORT), outage })
    }

    /// Starts a span below a W3C trace context, or a new trace if there is no valid one.
    pub(crate) fn start(
        &self,
        name: String,
        kind: SpanKind,
        parent: Option<&str>,
        attributes: Vec<KeyValue>,
    ) -> Span {
        let carrier: HashMap<_, _> = parent
            .map(|traceparent| ("traceparent".to_owned(), traceparent.to_owned()))
            .into_iter()
            .collect();
        let parent = TraceContextPropagator::new().extract_with_context(&Context::new(), &carrier);
        let builder = SpanBuilder::from_name(name).with_kind(kind).with_attributes(attributes);
        Span(builder.start_with_context(&self.tracer, &parent))
    }

    /// Exports the queued spans and stops the exporter, within a time limit.
    pub(crate) fn finish(&self) {
        if self.provider.shutdown_with_timeout(self.last_export).is_err() {
            self.outage.report(&format!("it did not respond within {} ms", self.last_export.as_millis()));
        }
    }
}

/// The OpenTelemetry resource from the `OTEL_*` variables, with `formwork` as the default service name.
fn resource() -> Resource {
    let given = Resource::builder().build().get(&Key::new("service.name"));
    let name = given.filter(|name| !name.as_str().starts_with("unknown_service"));
    Resource::builder()
        .with_service_name(name.unwrap_or_else(|| "formwork".into()))
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .build()
}

/// A span, which ends when it is dropped.
#[derive(Debug)]
pub struct Span(opentelemetry_sdk::trace::Span);

impl Span {
    /// Its W3C trace context.
    pub fn traceparent(&self) -> String {
        let context = self.0.span_context();
        format!("00-{}-{}-{:02x}", context.trace_id(), context.span_id(), u8::from(context.is_sampled()))
    }

    /// Marks it as failed, with an error's code.
    pub fn fail(&mut self, code: &str) {
        self.set("error.type", code.to_owned());
        self.0.set_status(Status::error(""));
    }

    pub(crate) fn set(&mut self, key: &'static str, value: impl Into<Value>) {
        self.0.set_attribute(KeyValue::new(key, value));
    }
}
