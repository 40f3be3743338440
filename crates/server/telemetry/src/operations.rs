//! Metrics and spans of operations and their steps.

use crate::metrics::label;
use crate::plugin::Call;
use crate::{Recorder, Span, Telemetry};
use formwork_core_model::{
    ErrorCode, Event, EventAction, EventStatus, EventSubject, Failure, OperationId, OperationStatus, Plan,
    StepId,
};
use formwork_engine::{CallRecord, Finished, Monitor, PluginCall};
use formwork_plugin::CallContext;
use opentelemetry::KeyValue;
use opentelemetry::trace::SpanKind;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

/// The operations that run in this process.
#[derive(Debug, Default)]
pub(crate) struct Operations(Mutex<BTreeMap<OperationId, Operation>>);

#[derive(Debug)]
struct Operation {
    /// Those that have started and not ended.
    steps: BTreeMap<StepId, Step>,
    began: Instant,
    span: Option<Span>,
}

#[derive(Debug)]
struct Step {
    /// The namespace of the first plugin that was called for it.
    plugin: Option<Arc<str>>,
    began: Instant,
    span: Option<Span>,
}

impl Operations {
    /// Records which plugin a step calls. Returns the trace context of that step, or else of its operation.
    pub(crate) fn calling(&self, context: &CallContext, plugin: &Arc<str>) -> Option<String> {
        let id = context.operation.as_ref()?;
        let mut all = self.0.lock();
        let operation = all.get_mut(id)?;
        let span = match context.step.and_then(|step| operation.steps.get_mut(&step)) {
            Some(step) => {
                step.plugin.get_or_insert_with(|| Arc::clone(plugin));
                &step.span
            }
            None => &operation.span,
        };
        span.as_ref().map(Span::traceparent)
    }

    /// Forgets all operations, which ends their open spans.
    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }
}

impl Monitor for Telemetry {
    /// Creates the plugin's series at zero, so that `increase()` sees its first event.
    fn registered(&self, namespace: &str) {
        drop(self.0.metrics.throttled.get_or_create(&[label("plugin", namespace.to_owned())]));
    }

    /// Starts the span of a call.
    fn calling(&self, call: &PluginCall<'_>) -> Box<dyn CallRecord> {
        Box::new(Call::begin(&self.0, call))
    }

    /// Starts the timer and span of an operation. `trace` is the W3C trace context of its request.
    fn began(&self, operation: &OperationId, plan: &Plan, trace: Option<&str>) {
        let span = self.0.traces.as_ref().map(|traces| {
            let stacks: Vec<&str> = plan.stacks.iter().map(|stack| &*stack.key.name).collect();
            let attributes = vec![
                KeyValue::new("formwork.operation.id", operation.to_string()),
                KeyValue::new("formwork.stacks", stacks.join(",")),
            ];
            traces.start("operation".to_owned(), SpanKind::Internal, trace, attributes)
        });
        let running = Operation { steps: BTreeMap::new(), began: Instant::now(), span };
        self.0.operations.0.lock().insert(operation.clone(), running);
    }

    /// Starts and ends the steps that newly stored events report.
    fn committed(&self, events: &[Event]) {
        let mut all = self.0.operations.0.lock();
        for event in events {
            if let Some((subject, operation)) = event.subject.as_ref().zip(all.get_mut(&event.operation)) {
                operation.follow(event, subject, &self.0);
            }
        }
    }

    /// Records the outcome and duration of an operation that leaves this process, and ends its span.
    fn ended(&self, operation: &OperationId, finished: &Finished) {
        let Some(Operation { began, span, .. }) = self.0.operations.0.lock().remove(operation) else {
            return;
        };
        let status = match finished {
            Finished::Done { status: OperationStatus::Succeeded, .. } => "succeeded",
            Finished::Done { .. } => "failed",
            Finished::Lost => "taken_over",
            Finished::Left => "suspended",
        };
        let labels = [label("status", status)];
        self.0.metrics.operations.get_or_create(&labels).inc();
        self.0.metrics.operation_seconds.get_or_create(&labels).observe(began.elapsed().as_secs_f64());
        if let Some(mut span) = span {
            span.set("formwork.outcome", status);
            if let Finished::Done { status: OperationStatus::Failed, failure } = finished {
                span.fail(code_of(failure.as_ref()));
            }
        }
    }
}

impl Operation {
    /// Applies one event to its step: starts the timer and span, or records the duration and outcome.
    fn follow(&mut self, event: &Event, subject: &EventSubject, recorder: &Recorder) {
        let action = name_of(event.action);
        let start = || Step {
            plugin: None,
            began: Instant::now(),
            span: recorder.traces.as_ref().zip(self.span.as_ref()).map(|(traces, parent)| {
                let attributes = vec![
                    KeyValue::new("formwork.resource.type", subject.type_name.to_string()),
                    KeyValue::new("formwork.resource.label", subject.label.to_string()),
                ];
                let name = format!("{action} {}", subject.type_name);
                traces.start(name, SpanKind::Internal, Some(&parent.traceparent()), attributes)
            }),
        };
        let (outcome, step) = match event.status {
            EventStatus::Started => {
                // A retry continues its step.
                self.steps.entry(subject.step).or_insert_with(start);
                return;
            }
            EventStatus::Waiting => return,
            // A step that changed nothing never started, and a large stack has thousands of those.
            EventStatus::Succeeded => ("succeeded", self.steps.remove(&subject.step)),
            EventStatus::Skipped => ("skipped", self.steps.remove(&subject.step)),
            EventStatus::Failed => ("failed", Some(self.steps.remove(&subject.step).unwrap_or_else(start))),
        };
        let Some(Step { plugin, began, span }) = step else { return };
        let plugin = label("plugin", plugin.as_deref().unwrap_or("none").to_owned());
        let labels = [plugin, label("action", action), label("outcome", outcome)];
        recorder.metrics.step_seconds.get_or_create(&labels).observe(began.elapsed().as_secs_f64());
        if let Some(mut span) = span {
            span.set("formwork.outcome", outcome);
            if event.status == EventStatus::Failed {
                span.fail(code_of(event.failure.as_ref()));
            }
        }
    }
}

/// A failure's code if it is one of Formwork's, and else `_OTHER`. A provider's own code is arbitrary text.
fn code_of(failure: Option<&Failure>) -> &'static str {
    failure.and_then(|failure| ErrorCode::parse_error(&failure.code)).map_or("_OTHER", ErrorCode::as_str)
}

/// The value of the `action` label.
fn name_of(action: EventAction) -> &'static str {
    match action {
        EventAction::Create => "create",
        EventAction::Update => "update",
        EventAction::Delete | EventAction::ReplaceCleanup => "delete",
        EventAction::Replace => "replace",
        EventAction::Adopt => "adopt",
        EventAction::Rollback | EventAction::RollbackSkipped => "rollback",
        EventAction::Resolve | EventAction::Decide => "resolve",
        EventAction::NoOp | EventAction::Record | EventAction::ReplaceRetained | EventAction::Operation => {
            "record"
        }
    }
}
