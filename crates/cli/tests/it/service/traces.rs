//! Traces, as an OTLP receiver of the test's own gets them.

use super::{PASSWORD, Server, TOKEN, declare, reject_once};
use crate::common::{Home, canary, wait_for};
use crate::planning::reach::World;
use formwork_core_model::OperationErrorCode;
use formwork_secret::hex;
use formwork_test_server::{Request, Response};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message as _;
use std::net::TcpListener;

const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const PARENT: &str = "00f067aa0ba902b7";

struct Receiver(formwork_test_server::Server);

impl Receiver {
    fn start() -> Self {
        Self(formwork_test_server::Server::answering(|_| Response::ok("")))
    }

    fn variables(&self) -> [(&str, &str); 4] {
        [
            (ENDPOINT, self.0.url()),
            ("OTEL_EXPORTER_OTLP_HEADERS", "x-team=infra"),
            ("OTEL_EXPORTER_OTLP_TIMEOUT", "200000"),
            ("OTEL_BSP_SCHEDULE_DELAY", "50"),
        ]
    }

    fn spans(&self) -> Vec<Span> {
        let mut spans = Vec::new();
        for Request { head, body } in &self.0.requests() {
            assert!(head.starts_with("POST /v1/traces ") && head.contains("x-team: infra"), "{head}");
            assert_eq!(canary::found(&[PASSWORD, TOKEN], body), [""; 0]);
            let export = ExportTraceServiceRequest::decode(&body[..]).expect("OTLP");
            spans.extend(
                export
                    .resource_spans
                    .into_iter()
                    .flat_map(|resource| resource.scope_spans)
                    .flat_map(|scope| scope.spans),
            );
        }
        spans
    }
}

/// The names from the root down to a span; `None` unless they lead to the caller's span.
fn path(spans: &[Span], span: &Span) -> Option<String> {
    if hex(&span.parent_span_id) == PARENT {
        return Some(span.name.clone());
    }
    let parent = spans.iter().find(|other| other.span_id == span.parent_span_id)?;
    Some(format!("{} > {}", path(spans, parent)?, span.name))
}

/// Applies two resources, of which one fails, and checks the trace.
fn assert_one_trace(world: &World, receiver: &Receiver, more: &[(&str, &str)]) {
    declare(world, &["good", "bad"]);
    reject_once(world, "bad", OperationErrorCode::InvalidRequest);
    let parent = format!("00-{TRACE}-{PARENT}-01");
    let variables = [&receiver.variables()[..], &[("TRACEPARENT", parent.as_str())], more].concat();
    world.home.run_with(&["apply", "--yes", "--on-failure", "continue"], &variables).exits(1);
    let call =
        "formwork apply > POST /api/v1/commands > operation > create FAKE::Test::Resource > FAKE/create";
    let mut spans = Vec::new();
    wait_for("a connected trace", || {
        spans = receiver.spans();
        spans.iter().all(|span| path(&spans, span).is_some())
            && spans.iter().any(|span| span.name == "operation")
    });
    assert!(spans.iter().all(|span| hex(&span.trace_id) == TRACE), "{spans:#?}");
    let calls = spans.iter().filter(|span| path(&spans, span).as_deref() == Some(call));
    let mut failed: Vec<bool> =
        calls.map(|span| span.status.as_ref().is_some_and(|status| status.code == 2)).collect();
    failed.sort_unstable();
    assert_eq!(
        failed,
        [false, true],
        "{:#?}",
        spans.iter().map(|span| path(&spans, span)).collect::<Vec<_>>()
    );
}

#[test]
fn an_apply_through_an_agent_is_one_trace_from_the_command_to_the_plugin() {
    let world = World::new();
    let receiver = Receiver::start();
    let server = Server::start(&world.home, &[], &receiver.variables());
    assert_one_trace(&world, &receiver, &[("FORMWORK_URL", &server.url), ("FORMWORK_TOKEN", &server.token)]);
}

#[test]
fn an_apply_without_an_agent_exports_its_trace_before_it_exits() {
    assert_one_trace(&World::new(), &Receiver::start(), &[]);
}

#[test]
fn traces_are_sent_although_the_platform_asks_for_json_and_gzip() {
    let home = Home::new();
    let receiver = Receiver::start();
    let platform = [("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json"), ("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip")];
    assert_eq!(
        home.run_with(&["list-projects"], &[&receiver.variables()[..], &platform].concat()).ok().stderr,
        ""
    );
    assert!(receiver.spans().iter().any(|span| span.name == "formwork list-projects"));
}

#[test]
fn a_command_succeeds_whatever_is_wrong_with_the_collector() {
    let home = Home::new();
    // It takes connections and never responds.
    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    silent.set_nonblocking(true).expect("set");
    let url = format!("http://{}", silent.local_addr().expect("an address"));
    let told = |variables: &[(&str, &str)]| home.run_with(&["list-projects"], variables).ok().stderr;
    assert_eq!(told(&[(ENDPOINT, &url), ("OTEL_SDK_DISABLED", "true")]), "");
    assert!(
        told(&[(ENDPOINT, &url), ("OTEL_EXPORTER_OTLP_PROTOCOL", "thrift")])
            .starts_with("warning: traces are off")
    );
    assert!(told(&[(ENDPOINT, "no url")]).starts_with("warning: traces are off"));
    assert!(silent.accept().is_err(), "nothing may connect while traces are off");
    let warning = "warning: cannot send traces to the OTLP collector: it did not respond within 1000 ms\n";
    assert_eq!(told(&[(ENDPOINT, &url)]), warning);
}
