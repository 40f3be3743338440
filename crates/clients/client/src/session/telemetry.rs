//! The metrics and traces of this process. Only the agent has metrics; traces need an OTLP endpoint.

use formwork_config::{Environment, name};
use formwork_engine::Monitor;
use formwork_server::RequestMonitor;
use std::sync::{Arc, OnceLock};

static CURRENT: OnceLock<ProcessTelemetry> = OnceLock::new();

#[derive(Default)]
struct ProcessTelemetry {
    engine: Option<Arc<dyn Monitor>>,
    server: Option<Arc<dyn RequestMonitor>>,
    traceparent: Option<String>,
}

/// Ends the recording, given whether the command failed.
pub type Finish = Box<dyn FnOnce(bool)>;

/// Starts recording. `command` is the name of the command, or `None` for the agent. `warn` receives the
/// problems of exporting traces. Only the first call in a process has an effect on sessions.
pub fn start(command: Option<&str>, warn: fn(&str)) -> Finish {
    let environment = Environment::from_process();
    let traceparent = environment.text(name::TRACEPARENT).ok().flatten().map(str::to_owned);
    let idle = ProcessTelemetry { traceparent, ..ProcessTelemetry::default() };
    let (current, finish) = recording(&environment, command, warn, idle);
    // A process runs one command.
    let _ = CURRENT.set(current);
    finish
}

/// The monitor that records the engine's operations, if recording has started.
pub(super) fn for_engine() -> Option<Arc<dyn Monitor>> {
    CURRENT.get()?.engine.clone()
}

/// The monitor that records the server's requests, if recording has started.
pub(super) fn for_server() -> Option<Arc<dyn RequestMonitor>> {
    CURRENT.get()?.server.clone()
}

/// The trace context of this command's requests.
pub(super) fn traceparent() -> Option<&'static str> {
    CURRENT.get()?.traceparent.as_deref()
}

/// Without the `telemetry` feature, nothing is recorded.
#[cfg(not(feature = "telemetry"))]
fn recording(
    _: &Environment,
    _: Option<&str>,
    _: fn(&str),
    idle: ProcessTelemetry,
) -> (ProcessTelemetry, Finish) {
    (idle, Box::new(|_| {}))
}

/// Sets up metrics and traces, and returns them with the function that ends them. A command without an OTLP endpoint
/// records nothing, and gets `idle` back.
#[cfg(feature = "telemetry")]
fn recording(
    environment: &Environment,
    command: Option<&str>,
    warn: fn(&str),
    idle: ProcessTelemetry,
) -> (ProcessTelemetry, Finish) {
    use formwork_config::Otlp;
    use formwork_telemetry::{Lifetime, Span, Telemetry, Traces};

    let lifetime = if command.is_some() { Lifetime::Command } else { Lifetime::Agent };
    let traces = || -> Result<_, Box<dyn std::error::Error>> {
        let Some(otlp) = Otlp::from_environment(environment)? else { return Ok(None) };
        Ok(Some(Traces::new(&otlp, crate::settings::proxies(environment), lifetime, warn)?))
    };
    // The variables may be set for other programs, so they never stop a command.
    let traces = traces().unwrap_or_else(|error| {
        warn(&format!("traces are off: {}", formwork_http::with_causes(&*error)));
        None
    });
    if traces.is_none() && lifetime == Lifetime::Command {
        return (idle, Box::new(|_| {}));
    }
    let telemetry = Telemetry::new(traces);
    let span = command.and_then(|command| telemetry.command(command, idle.traceparent.as_deref()));
    let current = ProcessTelemetry {
        engine: Some(Arc::new(telemetry.clone())),
        server: Some(Arc::new(telemetry.clone())),
        traceparent: span.as_ref().map(Span::traceparent),
    };
    let finish = move |has_failed: bool| {
        // The span is moved here even without a failure, so that it is dropped before the telemetry finishes.
        if let Some(mut span) = span
            && has_failed
        {
            span.fail("_OTHER");
        }
        telemetry.finish();
    };
    (current, Box::new(finish))
}
