//! `quota`: a limit on usage within a time window.

use crate::definition::{Definition, Extra, PlatformType};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::references::{self, Reference};
use crate::route::{RestRoute, UpdateMode};
use crate::types::{number, text};
use formwork_core_model::{ErrorCode, ImmutableRule, Json, Path};
use formwork_store_core::UniqueKey;
use serde_json::{Map, json};

pub(crate) struct Quota;

const SCOPES: &[&str] = &["project", "api_key", "agent", "actor"];
const METRICS: &[&str] = &["requests", "tokens", "cost_usd"];
const WINDOWS: &[&str] = &["rolling_1m", "rolling_1h", "rolling_24h", "calendar_month"];
/// The metric that is money: fractions make sense, and a use may have no price.
const COST: &str = "cost_usd";

static ROUTE: RestRoute = RestRoute {
    type_name: "quota",
    path: "/quotas",
    id_param: "quota_id",
    module: "quotas",
    create: Some("CreateQuota"),
    list: "ListQuotas",
    get: "GetQuota",
    update: Some("UpdateQuota"),
    delete: Some("DeleteQuota"),
    update_modes: &[UpdateMode::Patch],
    ..RestRoute::USUAL
};

/// The agent runtime fills this in for the routes that read quotas.
static EXTRAS: [Extra; 1] = [Extra::new("current_usage", "number").never_null().computed(|_| json!(0))];

impl PlatformType for Quota {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "quota",
            noun: "Quota",
            id_prefix: "quota",
            doc: "A limit on usage in a window of time.",
            properties: vec![
                ("scope", text("Whose use counts.").one_of(SCOPES).required().create_only()),
                (
                    "scope_ref",
                    text("The one key, agent or actor; without it each counts for all, or an actor for itself.")
                        .nullable()
                        .refers_to("api_key")
                        .refers_to("agent")
                        .refers_to("actor")
                        .create_only(),
                ),
                ("metric", text("The metric.").one_of(METRICS).required().create_only()),
                ("window", text("Over which time.").one_of(WINDOWS).required().create_only()),
                ("limit", number("The limit.").required()),
                (
                    "mode",
                    text("Whether usage beyond it is rejected or only reported.")
                        .one_of(&["enforce", "monitor"])
                        .default("enforce"),
                ),
                (
                    "on_unpriced",
                    text("For `cost_usd`: how usage without a price is handled; `block` by default.")
                        .one_of(&["block", "allow"])
                        .nullable(),
                ),
            ],
            on_immutable: ImmutableRule::Refuse {
                message: "{field} is immutable and cannot be changed after creation (declared \"{declared}\", \
                          current \"{current}\"). Replace the quota instead."
                    .into(),
            },
            srn_type: "quota",
            extra_fields: &EXTRAS,
            // The parts of the unique key, and the limit, cannot be secret.
            non_secret_properties: &["scope", "scope_ref", "metric", "window", "limit"],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Checks that the scope, the limit and `on_unpriced` suit the metric.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        check_scope(properties, findings);
        check_limit(properties, findings);
        let metric = properties.member("metric").and_then(Node::text);
        if properties.member("on_unpriced").is_some() && metric.is_some_and(|metric| metric != COST) {
            let message = format!("on_unpriced is only valid for metric \"{COST}\".");
            findings.error(ErrorCode::ConflictingProperties, Path::of(["on_unpriced"]), message);
        }
    }

    /// Sets `on_unpriced` of a cost quota to `block` if it is absent.
    fn complete_properties(&self, properties: &mut Map<String, Json>, _now: formwork_core_model::Timestamp) {
        if properties.get("metric").and_then(Json::as_str) == Some(COST) {
            properties.entry("on_unpriced").or_insert_with(|| json!("block"));
        }
    }

    /// Collects `scope_ref`, as an id of the type that `scope` names.
    fn collect_references(&self, properties: &Json, found: &mut Vec<Reference>) {
        if let Some(scope @ ("api_key" | "agent" | "actor")) = properties["scope"].as_str() {
            references::at(properties, &["scope_ref"], scope, found);
        }
    }

    /// The error for a `scope_ref` that is not in the project.
    fn refuse_missing_reference(&self, reference: &Reference, _: Refusal) -> Refusal {
        let noun = match reference.type_name.as_str() {
            "api_key" => "API key",
            other => other,
        };
        let message = format!("scope_ref '{}' does not reference an {noun} in this project.", reference.to);
        Refusal::invalid(message)
    }

    /// Allows one quota for each scope, `scope_ref`, metric and window.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        let parts: Vec<&Json> = ["scope", "scope_ref", "metric", "window"]
            .iter()
            .map(|name| properties.get(*name).unwrap_or(&Json::Null))
            .collect();
        vec![UniqueKey { key: "budget".to_owned(), value: json!(parts).to_string() }]
    }

    /// The error for a second quota with the same key.
    fn refuse_taken_key(&self, _key: &str, properties: &Json) -> Option<Refusal> {
        let text = |name: &str| properties.get(name).and_then(Json::as_str);
        let scope = text("scope")?;
        let metric = text("metric")?;
        let window = text("window")?;
        let of = text("scope_ref").map_or_default(|id| format!(" '{id}'"));
        let message = format!(
            "A quota on {metric} for scope \"{scope}\"{of} and window \"{window}\" already exists in this project."
        );
        Some(Refusal::new(ErrorCode::QuotaConflict, message))
    }
}

/// Which scopes a metric has.
fn scopes_of(metric: &str) -> &'static [&'static str] {
    match metric {
        "requests" => &["project", "api_key"],
        _ => &["project", "agent", "actor"],
    }
}

/// Checks that the scope suits the metric, and that the scope `project` has no `scope_ref`.
fn check_scope(properties: Node<'_>, findings: &mut Findings) {
    let known = |name: &str, all: &[&str]| {
        properties.member(name).and_then(Node::text).filter(|text| all.contains(text))
    };
    let Some(scope) = known("scope", SCOPES) else { return };
    if let Some(metric) = known("metric", METRICS)
        && !scopes_of(metric).contains(&scope)
    {
        let message = format!("scope \"{scope}\" is not valid for metric \"{metric}\".");
        findings.error(ErrorCode::ConflictingProperties, Path::of(["scope"]), message);
    }
    if scope == "project" && properties.member("scope_ref").is_some() {
        let message = "scope \"project\" does not take a scope_ref.";
        findings.error(ErrorCode::ConflictingProperties, Path::of(["scope_ref"]), message);
    }
}

/// Checks that the limit is positive, and whole unless the metric is a cost.
fn check_limit(properties: Node<'_>, findings: &mut Findings) {
    let Some(limit) = properties.member("limit") else { return };
    let Some(number) = limit.json().and_then(Json::as_f64) else { return };
    let metric = properties.member("metric").and_then(Node::text);
    let message = match metric.filter(|metric| METRICS.contains(metric) && *metric != COST) {
        _ if number <= 0.0 => "limit must be a number greater than 0.".to_owned(),
        Some(metric) if limit.integer().is_none() => {
            format!("limit must be a positive integer for metric \"{metric}\".")
        }
        _ => return,
    };
    findings.error(ErrorCode::InvalidValue, Path::of(["limit"]), message);
}
