//! `guardrail`: rates the risk of an action, and sets how it is then decided.

use crate::definition::{Definition, Dependents, Extra, PlatformType};
use crate::findings::{Findings, Refusal};
use crate::json_logic;
use crate::node::Node;
use crate::project;
use crate::route::{RestRoute, UpdateMode};
use crate::types::version;
use crate::types::{boolean, integer, object, text};
use formwork_core_model::{ErrorCode, Json, Kind, Path, PropertySchema};
use serde_json::{Map, json};

pub(crate) struct Guardrail;

/// The routes' own spelling of what the guardrail decides: one object.
const DOCUMENT: &str = "document";
/// The properties that stand in the document.
pub(crate) const IN_DOCUMENT: &[&str] = &["class", "default_class", "guard", "escalate", "expires_in"];
const CLASSES: &[&str] = &["A", "B", "C", "D"];

/// The runtime values that expressions can read.
const RUNTIME: &[&str] = &[
    "action",
    "tool.id",
    "tool.name",
    "agent.id",
    "project.id",
    "run.node_attempt",
    "run.tool_calls",
    "activity.actions_1h",
    "activity.actions_24h",
    "usage.cost_usd_1h",
    "usage.cost_usd_24h",
    "usage.cost_usd_7d",
    "usage.cost_usd_30d",
    "usage.tokens_24h",
    "usage.tokens_30d",
    "usage.run_tokens",
    "usage.run_cost_usd",
];

static ROUTE: RestRoute = RestRoute {
    type_name: "guardrail",
    path: "/guardrails",
    id_param: "guardrail_id",
    module: "guardrails",
    create: Some("CreateGuardrail"),
    list: "ListGuardrails",
    get: "GetGuardrail",
    update: Some("UpdateGuardrail"),
    delete: Some("DeleteGuardrail"),
    update_modes: &[UpdateMode::Patch],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 3] = [
    Dependents::blocking(
        project::TYPE,
        &[project::GUARDRAILS],
        ErrorCode::GuardrailHasReferences,
        "projectCount",
    ),
    Dependents::blocking("tool", &["guardrail_ids"], ErrorCode::GuardrailHasReferences, "toolCount"),
    Dependents::blocking("agent", &["guardrail_ids"], ErrorCode::GuardrailHasReferences, "agentCount"),
];

static EXTRAS: [Extra; 1] = [
    // Derived from the properties.
    Extra::new(DOCUMENT, "object").never_null().computed(|_| Json::Null),
];

impl PlatformType for Guardrail {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "guardrail",
            noun: "Guardrail",
            id_prefix: "guard",
            doc: "A rule that classifies tool calls by risk, to allow, block or hold them for approval.",
            properties: vec![
                ("name", text("Its name, which need not be unique.").required()),
                ("description", text("Its purpose.").nullable()),
                (
                    "class",
                    PropertySchema::new(
                        Kind::Any,
                        "`A` runs, `B` runs if `guard` holds, `C` waits for approval, `D` is blocked; or \
                         JSON Logic that selects one.",
                    )
                    .required(),
                ),
                ("default_class", text("The class where `class` decides none.").default("C")),
                ("guard", object("JSON Logic that decides class `B`.").nullable()),
                ("escalate", boolean("Whether a call that `guard` rejects waits for approval.").nullable()),
                (
                    "context_tool_id",
                    text("The tool that fetches the context for expressions.").nullable().refers_to("tool"),
                ),
                (
                    "context_mode",
                    text("How the tool's result is combined with the caller's context; null merges them.")
                        .nullable()
                        .one_of(&["merge", "replace"]),
                ),
            ],
            srn_type: "guardrail",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            // Each change to a guardrail's decision is recorded as a version.
            versions: Some(&version::GUARDRAIL),
            // Adds `expires_in`, which the REST API accepts and templates cannot declare.
            rest_properties: vec![(
                "expires_in",
                integer("After how many seconds an approval expires.").nullable(),
            )],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Flattens the `document` of a request body into properties. It replaces all of `IN_DOCUMENT`, so a member that
    /// it lacks is cleared.
    fn rewrite_body(&self, members: &mut Map<String, Json>) -> Result<(), Refusal> {
        let Some(document) = members.shift_remove(DOCUMENT) else { return Ok(()) };
        let Json::Object(document) = document else {
            return Err(Refusal::invalid("`document` must be an object"));
        };
        if let Some(twice) = IN_DOCUMENT.iter().find(|name| members.contains_key(**name)) {
            let message = format!("`{twice}` stands in `document`, so it cannot be given beside it");
            return Err(Refusal::invalid(message));
        }
        let unknown: Vec<&str> =
            document.keys().map(String::as_str).filter(|name| !IN_DOCUMENT.contains(name)).collect();
        if !unknown.is_empty() {
            let message = format!("Unknown field(s): document.{}", unknown.join(", document."));
            return Err(Refusal::invalid(message).meta(json!({ "unknownFields": unknown })));
        }
        for name in IN_DOCUMENT {
            match document.get(*name) {
                Some(value) => members.insert((*name).to_owned(), value.clone()),
                // A class is never absent: without a value the body lacks it.
                None if *name == "class" => None,
                None if *name == "default_class" => members.insert((*name).to_owned(), json!("C")),
                None => members.insert((*name).to_owned(), Json::Null),
            };
        }
        Ok(())
    }

    /// Checks the classes, the guard expression and `expires_in`.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        check_class(properties, findings);
        let default = properties.member("default_class").and_then(Node::text);
        if default.is_some_and(|class| !CLASSES.contains(&class)) {
            report("default_class", "Guardrail 'default_class' must be one of A / B / C / D.", findings);
        }
        if let Some(guard) = properties.member("guard").filter(|guard| guard.is_object()) {
            if guard.members().len() == 1 {
                check_logic(guard, "guard", findings);
            } else {
                report("guard", "Guardrail 'guard' must be a JSON Logic expression.", findings);
            }
        }
        super::check_least(properties, "expires_in", 1, &Path::root(), findings);
    }

    /// Adds `document` to a response: those of the `IN_DOCUMENT` properties that are set.
    fn add_derived_fields(&self, properties: &Json, members: &mut Map<String, Json>) {
        let stated = |name: &&&str| properties.get(**name).is_some_and(|value| !value.is_null());
        let document =
            IN_DOCUMENT.iter().filter(stated).map(|name| ((*name).to_owned(), properties[name].clone()));
        members.insert(DOCUMENT.to_owned(), Json::Object(document.collect()));
    }
}

fn report(property: &str, message: impl Into<String>, findings: &mut Findings) {
    findings.error(ErrorCode::InvalidValue, Path::of([property]), message);
}

/// Checks that `class` is one of the four letters, or a JSON Logic expression.
fn check_class(properties: Node<'_>, findings: &mut Findings) {
    let Some(class) = properties.raw_member("class").filter(|class| !class.is_expression()) else { return };
    match class.text() {
        Some(literal) if CLASSES.contains(&literal) => {}
        Some(_) => report("class", "Guardrail 'class' literal must be one of A / B / C / D.", findings),
        None if class.is_object() && class.members().len() == 1 => check_logic(class, "class", findings),
        None => {
            let message = "Guardrail 'class' must be a class literal (A/B/C/D) or a JSON Logic expression.";
            report("class", message, findings);
        }
    }
}

/// Checks a JSON Logic expression, and that it reads only `args.*`, `context.*` and known `runtime.*` values.
fn check_logic(logic: Node<'_>, property: &str, findings: &mut Findings) {
    json_logic::check(logic, &Path::of([property]), findings);
    for variable in json_logic::variables(logic) {
        let (namespace, rest) = variable.split_once('.').unwrap_or((variable, ""));
        let problem = match namespace {
            "args" | "context" => continue,
            "runtime" if RUNTIME.contains(&rest) => continue,
            "runtime" => "is not in the runtime.* catalog",
            _ => "is outside the args.* / context.* / runtime.* namespaces",
        };
        let message =
            format!("Guardrail {property} expression references an unknown variable: '{variable}' {problem}");
        report(property, message, findings);
    }
}
