//! Defines every Prometheus metric, and renders them as text.
//!
//! The ledger is the state database.

use formwork_control::{DriftChecks, InstanceMetrics};
use formwork_engine::WaitsFor;
use prometheus_client::encoding::prometheus_text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use std::borrow::Cow;

const PREFIX: &str = "formwork";
/// In seconds: from a file that is written to a database that a cloud provisions.
const BUCKETS: [f64; 13] = [0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0, 30.0, 120.0, 600.0, 1800.0, 7200.0];
/// How an operation can leave a process.
const ENDINGS: [&str; 4] = ["succeeded", "failed", "taken_over", "suspended"];

pub(crate) type Label = (&'static str, Cow<'static, str>);
type Counters<const N: usize> = Family<[Label; N], Counter>;
type Histograms<const N: usize> = Family<[Label; N], Histogram>;

pub(crate) fn label(name: &'static str, value: impl Into<Cow<'static, str>>) -> Label {
    (name, value.into())
}

/// The counters and histograms, which are updated as events happen.
#[derive(Debug)]
pub(crate) struct Metrics {
    registry: Registry,
    pub(crate) requests: Counters<3>,
    pub(crate) request_seconds: Histograms<2>,
    pub(crate) operations: Counters<1>,
    pub(crate) operation_seconds: Histograms<1>,
    pub(crate) step_seconds: Histograms<3>,
    pub(crate) calls: Counters<3>,
    pub(crate) call_seconds: Histograms<2>,
    pub(crate) throttled: Counters<1>,
}

/// Registers a family of counters with `N` labels.
fn counters<const N: usize>(registry: &mut Registry, name: &str, help: &str) -> Counters<N> {
    let family = Counters::default();
    registry.register(name, help, family.clone());
    family
}

/// Registers a family of duration histograms with `N` labels.
fn histograms<const N: usize>(registry: &mut Registry, name: &str, help: &str) -> Histograms<N> {
    let family = Histograms::<N>::new_with_constructor(|| Histogram::new(BUCKETS));
    registry.register(name, help, family.clone());
    family
}

impl Metrics {
    pub(crate) fn new() -> Self {
        let mut registry = Registry::with_prefix(PREFIX);
        let all = &mut registry;
        let metrics = Self {
            requests: counters(all, "http_requests", "HTTP requests that were answered"),
            request_seconds: histograms(
                all,
                "http_request_duration_seconds",
                "Time until a response's headers",
            ),
            operations: counters(all, "operations", "Operations that left this process"),
            operation_seconds: histograms(
                all,
                "operation_duration_seconds",
                "Time of an operation in this process",
            ),
            step_seconds: histograms(
                all,
                "step_duration_seconds",
                "Time of a step, with its retries and polls",
            ),
            calls: counters(all, "provider_calls", "Calls of plugins"),
            call_seconds: histograms(all, "provider_call_duration_seconds", "Time of one call of a plugin"),
            throttled: counters(all, "provider_throttled", "Calls that a provider rejected as too frequent"),
            registry,
        };
        // `increase()` misses the first event of a series that did not exist before.
        for status in ENDINGS {
            drop(metrics.operations.get_or_create(&[label("status", status)]));
        }
        metrics
    }

    /// All metrics, in Prometheus's text format.
    pub(crate) fn text(&self, instance_metrics: &InstanceMetrics) -> String {
        let mut text = String::new();
        for registry in [&self.registry, &snapshot(instance_metrics)] {
            encode(&mut text, registry).expect("writing to a string does not fail");
        }
        text
    }
}

/// The metrics that are computed afresh for each scrape.
fn snapshot(instance_metrics: &InstanceMetrics) -> Registry {
    let mut registry = Registry::with_prefix(PREFIX);
    // `waiting` has one entry for each waiting step. Those that wait for a permit are queued, and the rest are active.
    let queued = instance_metrics.waiting.iter().filter(|on| matches!(on, WaitsFor::Permit)).count();
    for (name, help, value) in [
        ("operations_running", "Operations that run in this process", instance_metrics.running),
        ("queue_depth", "Steps that wait for a rate limit or for the limit on concurrent calls", queued),
        (
            "steps_active",
            "Steps that call a provider or wait for one",
            instance_metrics.waiting.len() - queued,
        ),
        ("operations_unfinished", "Unfinished operations in the ledger", instance_metrics.unfinished),
        (
            "operations_unattended",
            "Unfinished operations without a current lease",
            instance_metrics.unattended,
        ),
        ("resources", "Managed resources in the ledger", instance_metrics.census.managed),
        (
            "resources_drifted",
            "Resources that differed when a sync last read them",
            instance_metrics.census.drifted,
        ),
    ] {
        registry.register(name, help, ConstGauge::new(value));
    }
    let oldest = ConstGauge::new(instance_metrics.oldest.as_secs_f64());
    registry.register("oldest_operation_age_seconds", "Age of the oldest unfinished operation", oldest);

    let DriftChecks { unchanged, changed, gone, failed } = instance_metrics.checks;
    let checks = counters(&mut registry, "drift_checks", "Objects that the syncs of this process read");
    for (result, count) in
        [("unchanged", unchanged), ("changed", changed), ("gone", gone), ("failed", failed)]
    {
        checks.get_or_create(&[label("result", result)]).inc_by(count as u64);
    }
    let build = Family::<[Label; 1], Gauge>::default();
    build.get_or_create(&[label("version", env!("CARGO_PKG_VERSION"))]).set(1);
    registry.register("build_info", "The version of Formwork", build);
    registry
}
