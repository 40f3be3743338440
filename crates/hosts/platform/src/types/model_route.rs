//! `model_route`: models to try in order.

use super::{check_least, name_key};
use crate::definition::{Definition, Dependents, PlatformType};
use crate::findings::Findings;
use crate::node::Node;
use crate::project;
use crate::references::{self, Reference};
use crate::route::{RestRoute, UpdateMode};
use crate::types::{array, text};
use formwork_core_model::{ErrorCode, Json, Kind, Path, PropertySchema};
use formwork_store_core::UniqueKey;
use serde_json::json;

pub(crate) struct ModelRoute;

/// How many attempts all targets together may allow.
const MOST_ATTEMPTS: i64 = 10;
const RETRY_ON: &[&str] = &["provider_error", "timeout", "rate_limited"];
const TARGET: &[&str] = &["ai_provider_id", "model", "timeout_seconds", "max_retries"];

static ROUTE: RestRoute = RestRoute {
    type_name: "model_route",
    path: "/model-routes",
    id_param: "route_id",
    module: "model-routes",
    create: Some("CreateModelRoute"),
    list: "ListModelRoutes",
    get: "GetModelRoute",
    update: Some("UpdateModelRoute"),
    delete: Some("DeleteModelRoute"),
    update_modes: &[UpdateMode::Put],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 2] = [
    Dependents::blocking("agent", &["model_route_id"], ErrorCode::ModelRouteHasDependents, "agentCount"),
    // As its default route.
    Dependents::blocking(
        project::TYPE,
        &[project::DEFAULT_ROUTE],
        ErrorCode::ModelRouteHasDependents,
        "projectCount",
    ),
];

impl PlatformType for ModelRoute {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let number =
            |doc: &'static str, value: u64| PropertySchema::new(Kind::Integer, doc).nullable().default(value);
        Definition {
            title: "model route",
            noun: "Model route",
            id_prefix: "route",
            doc: "Models to try one after the other.",
            properties: vec![
                ("name", text("Its name, which must be unique.").required()),
                (
                    "targets",
                    array(
                        "The models in order: `ai_provider_id`, `model`, `timeout_seconds`, `max_retries`.",
                    )
                    .required()
                    .shaped(super::objects(&[])),
                ),
                (
                    "retry_on",
                    array("The failures after which the next one is tried.")
                        .default(json!(RETRY_ON))
                        .shaped(super::texts()),
                ),
                ("failure_threshold", number("After how many failures a target is left out.", 3)),
                ("cooldown_seconds", number("For how long it is left out.", 60)),
            ],
            srn_type: "model_route",
            dependents: &DEPENDENTS,
            // The name is a unique key, so it cannot be secret.
            non_secret_properties: &["name"],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Checks the targets, `retry_on`, the failure threshold and the cooldown.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        check_targets(properties.member("targets"), findings);
        check_retry_on(properties.member("retry_on"), findings);
        check_least(properties, "failure_threshold", 1, &Path::root(), findings);
        check_least(properties, "cooldown_seconds", 1, &Path::root(), findings);
    }

    /// Collects the ids of the targets' providers.
    fn collect_references(&self, properties: &Json, found: &mut Vec<Reference>) {
        references::at(properties, &["targets", "ai_provider_id"], "ai_provider", found);
    }

    /// Makes the name unique in the project.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        name_key(properties)
    }
}

/// Checks each target, and that together they allow no more than `MOST_ATTEMPTS` attempts.
fn check_targets(targets: Option<Node<'_>>, findings: &mut Findings) {
    let Some(targets) = targets.filter(|targets| targets.is_array()) else { return };
    let mut report = |message: String| {
        findings.error(ErrorCode::InvalidValue, Path::of(["targets"]), message);
    };
    let targets = targets.items();
    if targets.is_empty() {
        report("targets must be a non-empty array.".to_owned());
    }
    for (index, target) in targets.iter().enumerate() {
        target_problems(*target, &format!("targets[{index}]")).into_iter().for_each(&mut report);
    }
    let attempts: Option<i64> = targets.iter().map(|target| attempts(*target)).sum();
    if let Some(attempts) = attempts.filter(|attempts| *attempts > MOST_ATTEMPTS) {
        report(format!(
            "targets would allow {attempts} total attempts (sum of 1 + max_retries per target); the maximum \
             is {MOST_ATTEMPTS}."
        ));
    }
}

/// The error messages for one target. Members may be expressions, since one template can declare a route and its
/// providers.
fn target_problems(target: Node<'_>, at: &str) -> Vec<String> {
    if target.is_expression() {
        return Vec::new();
    }
    if !target.is_object() {
        return vec![format!("{at} must be an object.")];
    }
    let unknown = target.members().into_iter().filter(|(name, _)| !TARGET.contains(name));
    let mut problems: Vec<String> =
        unknown.map(|(name, _)| format!("{at} has unknown field '{name}'.")).collect();
    for name in ["ai_provider_id", "model"] {
        if !target.member(name).is_some_and(Node::may_be_text) {
            problems.push(format!("{at}.{name} is required and must be a string."));
        }
    }
    if target.member("timeout_seconds").is_some_and(|value| !value.may_be_integer(1)) {
        problems.push(format!("{at}.timeout_seconds must be a positive integer."));
    }
    if target.member("max_retries").is_some_and(|value| !value.may_be_integer(0)) {
        problems.push(format!("{at}.max_retries must be an integer greater than or equal to 0."));
    }
    problems
}

/// How many attempts a target allows, if that is known.
fn attempts(target: Node<'_>) -> Option<i64> {
    if target.is_expression() {
        return None;
    }
    match target.member("max_retries") {
        Some(retries) if retries.is_expression() => None,
        Some(retries) => Some(retries.integer().unwrap_or(0).clamp(0, 1_000_000) + 1),
        None => Some(1),
    }
}

fn check_retry_on(list: Option<Node<'_>>, findings: &mut Findings) {
    let Some(list) = list.filter(|list| list.is_array()) else { return };
    let is_known =
        |item: &Node<'_>| item.is_expression() || item.text().is_some_and(|text| RETRY_ON.contains(&text));
    let items = list.items();
    if items.is_empty() || !items.iter().all(is_known) {
        let message = format!("retry_on must be a non-empty subset of {}.", RETRY_ON.join(", "));
        findings.error(ErrorCode::InvalidValue, Path::of(["retry_on"]), message);
    }
}
