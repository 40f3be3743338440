//! `trigger`: starts an agent, an orchestration, a tool or an eval. Each start is a firing.

use super::{event_pattern_problem, name_key, trigger_firing};
use crate::automation::schedule::{self, NEXT_FIRE_AT};
use crate::cron::{Cron, CronError};
use crate::definition::{Act, Definition, Dependents, Extra, PlatformType, WriteContext};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::pause;
use crate::references::{self, Reference};
use crate::route::{ActionBody, RestAction, RestRoute, UpdateMode};
use crate::signing;
use crate::types::{boolean, object, text};
use formwork_core_model::{ErrorCode, ImmutableRule, Json, Path, ProjectId, PropertySchema};
use formwork_store_core::{DomainError, DomainTx, UniqueKey};
use serde_json::json;

pub(crate) struct Trigger;

const CREATED_BY: &str = "created_by";
/// The properties that say what a firing does.
const ACTION_PROPERTIES: [&str; 6] =
    ["target_type", "target_id", "action", "input", "policy_id", "event_pattern"];

static ROUTE: RestRoute = RestRoute {
    type_name: "trigger",
    path: "/triggers",
    id_param: "trigger_id",
    module: "triggers",
    create: Some("CreateTrigger"),
    list: "ListTriggers",
    get: "GetTrigger",
    update: Some("UpdateTrigger"),
    delete: Some("DeleteTrigger"),
    update_modes: &[UpdateMode::Patch],
    list_filters: &["project_id", "type", "target_type"],
    actions: &[
        RestAction::reveal("secret", "GetTriggerSecret"),
        RestAction::post("rotate-secret", "RotateTriggerSecret"),
        RestAction::post("fire", trigger_firing::FIRE)
            .taking(ActionBody::Fields(&trigger_firing::FIELDS))
            .answering(202),
    ],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 1] = [Dependents::cascading("trigger_firing", &["trigger_id"])];

static EXTRAS: [Extra; 3] = [
    Extra::new("paused", "boolean").never_null().computed(|system| pause::is_paused(system).into()),
    Extra::new(CREATED_BY, "string").never_null(),
    Extra::new(NEXT_FIRE_AT, "string"),
];

impl PlatformType for Trigger {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "trigger",
            noun: "Trigger",
            id_prefix: "trg",
            doc: "A rule that starts an agent, an orchestration, a tool or an eval.",
            properties: properties(),
            // A name belongs to one trigger at a time, so the old one must go before the new one
            // can have it.
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            srn_type: "trigger",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            // These cannot be given as secret values, so they are never stored encrypted.
            non_secret_properties: &["name", "type", "target_type", "target_id", "cron"],
            // Its schedule is in the work queue.
            is_queued: true,
            ..Definition::usual(&ROUTE)
        }
    }

    /// Only a trigger of the type `webhook` gets a generated signing secret.
    fn needs_signing_secret(&self) -> Option<fn(&Json) -> bool> {
        Some(|properties| properties.get("type").and_then(Json::as_str) == Some("webhook"))
    }

    /// Reads the signing secret, fires the trigger, or rotates the secret.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        match act.operation {
            "GetTriggerSecret" => signing::read(&act),
            trigger_firing::FIRE => trigger_firing::fire(tx, &act),
            _ => signing::rotate(tx, &act),
        }
    }

    /// `policy_id` limits what the trigger's firings may do, so clearing it widens their permissions.
    fn imposes_limit(&self, property: &str, _: &Json) -> bool {
        property == "policy_id"
    }

    /// Checks that `action`, `cron` and `event_pattern` are valid, and suit the type and the target.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        let target = properties.member("target_type").and_then(Node::text);
        if properties.member("action").is_some() && target.is_some_and(|target| target != "tool") {
            findings.coded(
                ErrorCode::TriggerActionNotAllowed,
                ErrorCode::ConflictingProperties,
                Path::root(),
                "action is only valid for tool targets.",
            );
        }
        // Each property is required for one type of trigger, and invalid for the others. An expression counts as set.
        for (name, of) in [("cron", "schedule"), ("event_pattern", "event")] {
            let Some(kind) = properties.member("type").and_then(Node::text) else { continue };
            match properties.member(name) {
                None if kind == of => {
                    let message = format!("{name} is required for {of} triggers.");
                    findings.error(ErrorCode::MissingProperty, Path::root(), message);
                }
                Some(_) if kind != of => {
                    let message = format!("{name} is only valid for {of} triggers.");
                    findings.error(ErrorCode::ConflictingProperties, Path::root(), message);
                }
                _ => {}
            }
        }
        check_cron(properties, findings);
        if let Some(problem) = properties.member("event_pattern").and_then(event_pattern_problem) {
            let message = format!("`event_pattern` {problem}");
            findings.error(ErrorCode::InvalidValue, Path::of(["event_pattern"]), message);
        }
    }

    /// The API error code for a change of `type`, the only immutable property.
    fn immutable_code(&self, _property: &str) -> ErrorCode {
        ErrorCode::TriggerTypeImmutable
    }

    /// Collects `target_id`, as an id of the type that `target_type` names.
    fn collect_references(&self, properties: &Json, found: &mut Vec<Reference>) {
        if let Some(target @ ("agent" | "eval" | "orchestration" | "tool")) =
            properties["target_type"].as_str()
        {
            references::at(properties, &["target_id"], target, found);
        }
    }

    /// The error for an id that is not in the project. A missing target has a code of its own.
    fn refuse_missing_reference(&self, reference: &Reference, usual: Refusal) -> Refusal {
        if reference.property() == "target_id" {
            return Refusal { code: ErrorCode::TriggerTargetNotFound, ..usual };
        }
        usual
    }

    /// Makes the name unique in the project.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        name_key(properties)
    }

    /// Rejects a `client` tool as the target, and a `builtin` or `mcp` tool without an action.
    fn check_against_store(
        &self,
        tx: &mut dyn DomainTx,
        _project: &ProjectId,
        properties: &Json,
    ) -> Result<(), DomainError> {
        let text = |name: &str| properties.get(name).and_then(Json::as_str);
        let (Some("tool"), Some(target_id)) = (text("target_type"), text("target_id")) else { return Ok(()) };
        let message = match super::tool::type_of(tx, target_id)?.as_deref() {
            Some("client") => {
                "client tools cannot be executed server-side and cannot be a trigger target.".to_owned()
            }
            Some(kind @ ("builtin" | "mcp")) if text("action").is_none() => {
                format!("{kind} tool targets require an 'action'.")
            }
            _ => return Ok(()),
        };
        Err(Refusal::invalid(message).into())
    }

    /// Records whom the firings run as, and updates the schedule. They run as the caller who last set what the
    /// trigger does, so nobody can use a trigger to act as someone else.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        if ACTION_PROPERTIES.iter().any(|property| context.changes(property)) {
            context.system.insert(CREATED_BY.to_owned(), json!(context.actor));
        }
        // Any other change leaves a firing that is due as it is.
        if context.changes("cron") || context.changes("active") {
            schedule::schedule(tx, context.id, context.after, context.system)?;
        }
        Ok(())
    }
}

fn properties() -> Vec<(&'static str, PropertySchema)> {
    vec![
        ("name", text("Its name, which must be unique.").required()),
        ("description", text("Its purpose.").nullable()),
        (
            "type",
            text("The kind of trigger; cannot change.")
                .one_of(&["manual", "webhook", "schedule", "event"])
                .required()
                .create_only(),
        ),
        (
            "target_type",
            text("The type of the object that it starts.")
                .one_of(&["orchestration", "agent", "tool", "eval"])
                .required(),
        ),
        (
            "target_id",
            text("The object that it starts.")
                .required()
                .refers_to("orchestration")
                .refers_to("agent")
                .refers_to("tool")
                .refers_to("eval"),
        ),
        ("action", text("For tools: which of their actions.").nullable()),
        ("input", object("The input of every firing.").nullable()),
        ("cron", text("For `schedule`: five fields, in UTC.").nullable()),
        ("event_pattern", text("For `event`: `*`, `agents.*`, or an exact name.").nullable()),
        ("active", boolean("Whether it fires.").default(true)),
        ("policy_id", text("The most that its firings may do.").nullable().refers_to("policy")),
    ]
}

/// Reports a `cron` expression that does not parse.
fn check_cron(properties: Node<'_>, findings: &mut Findings) {
    let Some(text) = properties.member("cron").and_then(Node::text) else { return };
    let message = match Cron::parse(text) {
        Ok(_) => return,
        Err(CronError::FieldCount) => {
            "A trigger cron expression must have exactly 5 fields (UTC).".to_owned()
        }
        Err(CronError::Invalid) => format!("Invalid cron expression: '{text}'."),
    };
    let code = ErrorCode::InvalidValue;
    findings.coded(ErrorCode::InvalidCronExpression, code, Path::root(), message);
}
