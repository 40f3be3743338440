//! Metrics and spans of plugin calls.

use crate::metrics::label;
use crate::{Recorder, Span};
use formwork_engine::{CallEnding, CallRecord, PluginCall};
use opentelemetry::KeyValue;
use opentelemetry::trace::SpanKind;
use std::sync::Arc;
use std::time::Duration;

/// A call that is under way.
pub(crate) struct Call {
    recorder: Arc<Recorder>,
    namespace: Arc<str>,
    name: &'static str,
    span: Option<Span>,
}

impl Call {
    pub(crate) fn begin(recorder: &Arc<Recorder>, call: &PluginCall<'_>) -> Self {
        Self {
            recorder: Arc::clone(recorder),
            namespace: Arc::clone(call.namespace),
            name: call.name,
            span: start_span(recorder, call),
        }
    }
}

/// Starts the span of a call. Background work has no trace, and its calls get no span.
fn start_span(recorder: &Recorder, call: &PluginCall<'_>) -> Option<Span> {
    let context = call.context?;
    // The parent span is that of the step or operation, or else that of the request.
    let within = recorder.operations.calling(context, call.namespace);
    let parent = within.as_deref().or(context.trace.as_deref())?;
    let traces = recorder.traces.as_ref()?;
    let mut attributes = vec![
        KeyValue::new("formwork.plugin", Arc::clone(call.namespace)),
        KeyValue::new("formwork.attempt", i64::from(context.attempt)),
    ];
    if let Some(type_name) = call.resource_type {
        attributes.push(KeyValue::new("formwork.resource.type", type_name.to_string()));
    }
    if let Some(label) = &context.label {
        attributes.push(KeyValue::new("formwork.resource.label", label.to_string()));
    }
    Some(traces.start(
        format!("{}/{}", call.namespace, call.name),
        SpanKind::Client,
        Some(parent),
        attributes,
    ))
}

impl CallRecord for Call {
    fn traceparent(&self) -> Option<String> {
        self.span.as_ref().map(Span::traceparent)
    }

    fn end(&mut self, ending: CallEnding, elapsed: Duration) {
        let metrics = &self.recorder.metrics;
        let plugin = label("plugin", self.namespace.to_string());
        let call = label("call", self.name);
        metrics.calls.get_or_create(&[plugin.clone(), call.clone(), label("outcome", ending.name())]).inc();
        metrics.call_seconds.get_or_create(&[plugin.clone(), call]).observe(elapsed.as_secs_f64());
        if ending == CallEnding::Throttled {
            metrics.throttled.get_or_create(&[plugin]).inc();
        }
        if let Some(span) = &mut self.span {
            span.set("formwork.outcome", ending.name());
            if !matches!(ending, CallEnding::Ok | CallEnding::NotFound) {
                span.fail(ending.name());
            }
        }
    }
}
