//! `agent`: a model with instructions and tools.

mod inline;
mod loop_rules;
pub(crate) mod needs;

use super::model_choice;
use super::{check_known, check_least, check_texts};
use crate::definition::{Definition, DependentRule, Dependents, Extra, PlatformType, TypeEntry};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::policy_document;
use crate::project::{ProjectSettings, TraceContentMode};
use crate::references::{self, Reference};
use crate::route::{RestRoute, UpdateMode};
use crate::types::version;
use formwork_core_model::{ErrorCode, Json, Kind, Path, ProjectId, PropertySchema};
use formwork_store_core::{DomainError, DomainTx};

pub(crate) struct Agent {
    /// Looks up the type `tool`, whose rules hold for an agent's inline tools too.
    pub(crate) tool: fn() -> &'static TypeEntry,
}

const KNOWLEDGE: &[&str] = &[
    "memory_ids",
    "memory_tags",
    "document_ids",
    "document_paths",
    "min_score",
    "limit",
    "write_memory_id",
    "extraction",
];

static ROUTE: RestRoute = RestRoute {
    type_name: "agent",
    path: "/agents",
    id_param: "agent_id",
    module: "agents",
    create: Some("CreateAgent"),
    list: "ListAgents",
    get: "GetAgent",
    update: Some("UpdateAgent"),
    delete: Some("DeleteAgent"),
    update_modes: &[UpdateMode::Put, UpdateMode::Patch],
    force: true,
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 7] = [
    Dependents {
        type_name: "generation",
        fields: &["agent_id"],
        rule: DependentRule::Block {
            code: ErrorCode::AgentHasDependents,
            count: "generationCount",
            force: true,
        },
    },
    Dependents {
        type_name: "trace",
        fields: &["agent_id"],
        rule: DependentRule::Block { code: ErrorCode::AgentHasDependents, count: "traceCount", force: true },
    },
    Dependents::blocking(
        "ingestion_rule",
        &["agent_id"],
        ErrorCode::AgentHasDependents,
        "ingestionRuleCount",
    ),
    Dependents::cascading("approval", &["agent_id"]),
    Dependents::cascading("session", &["agent_id"]),
    Dependents::cascading("eval", &["agent_id"]),
    Dependents { type_name: "actor", fields: &["agent_id"], rule: DependentRule::Detach },
];

static EXTRAS: [Extra; 1] = [Extra::new("active_release", "object")];

impl PlatformType for Agent {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "agent",
            noun: "Agent",
            id_prefix: "agent",
            doc: "A model with instructions, tools and knowledge.",
            properties: properties(),
            srn_type: "agent",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            // Each change to an agent is recorded as a version.
            versions: Some(&version::AGENT),
            ..Definition::usual(&ROUTE)
        }
    }

    /// Guardrails, a list of active tools, a boundary policy and the trace mode `none` each limit an agent.
    fn imposes_limit(&self, property: &str, value: &Json) -> bool {
        match property {
            "guardrail_ids" | "active_tool_ids" => super::has_items(value),
            "trace_content_mode" => value == "none",
            other => other == "boundary_policy",
        }
    }

    /// Checks the choice of model, the tools, the loop's settings, the boundary policy, knowledge and output schema.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        check_binding(properties, findings);
        check_tool_bindings((self.tool)(), properties, findings);
        loop_rules::check(properties, findings);
        check_boundary_policy(properties, findings);
        check_knowledge(properties, findings);
        check_output_schema(properties, findings);
        check_texts(properties.member("active_tool_ids"), &Path::of(["active_tool_ids"]), findings);
        check_texts(properties.member("guardrail_ids"), &Path::of(["guardrail_ids"]), findings);
        check_least(properties, "max_steps", 1, &Path::root(), findings);
        check_least(properties, "max_context_messages", 1, &Path::root(), findings);
    }

    /// Rejects inline tools, which only the REST API accepts.
    fn check_declared(&self, properties: Node<'_>, findings: &mut Findings) {
        inline::refuse(properties, findings);
    }

    /// The paths of the credentials in inline tools, which are stored encrypted.
    fn find_credentials(&self, properties: Node<'_>) -> Vec<Path> {
        inline::sensitive((self.tool)(), properties)
    }

    /// An `output_schema` of the wrong JSON type has an API error code of its own.
    fn wire_code(&self, property: &str) -> ErrorCode {
        if property == "output_schema" { ErrorCode::InvalidOutputSchema } else { ErrorCode::ValidationFailed }
    }

    /// Collects the ids that are nested in tool bindings, step rules and `knowledge_config`.
    fn collect_references(&self, properties: &Json, found: &mut Vec<Reference>) {
        let nested: [(&[&str], &str); 6] = [
            (&["tool_bindings", "tool_id"], "tool"),
            (&["step_rules", "active_tool_ids"], "tool"),
            (&["knowledge_config", "memory_ids"], "memory"),
            (&["knowledge_config", "write_memory_id"], "memory"),
            (&["knowledge_config", "document_ids"], "document"),
            (&["knowledge_config", "extraction", "ai_provider_id"], "ai_provider"),
        ];
        for (path, kind) in nested {
            references::at(properties, path, kind, found);
        }
        inline::references((self.tool)(), properties, found);
    }

    /// Checks that the agent has a source for its model, and that the project allows its trace mode.
    fn check_against_store(
        &self,
        tx: &mut dyn DomainTx,
        project: &ProjectId,
        properties: &Json,
    ) -> Result<(), DomainError> {
        model_choice::admit(tx, project, properties, "An agent", self.model_bindings())?;
        refuse_content(tx, project, properties)
    }

    /// An agent that sets neither property uses its project's default model route.
    fn model_bindings(&self) -> &'static [&'static str] {
        &["ai_provider_id", "model_route_id"]
    }
}

fn properties() -> Vec<(&'static str, PropertySchema)> {
    let of = |kind: Kind, doc: &'static str| PropertySchema::new(kind, doc).nullable();
    vec![
        (
            "ai_provider_id",
            of(Kind::String, "The provider of its model; excludes `model_route_id`.")
                .refers_to("ai_provider"),
        ),
        (
            "model_route_id",
            of(Kind::String, "The route that picks its model; excludes `ai_provider_id` and `model`.")
                .refers_to("model_route"),
        ),
        ("name", of(Kind::String, "Its name.")),
        ("instructions", of(Kind::String, "The system text that its model is given.")),
        ("model", of(Kind::String, "The model, if not the provider's default.")),
        (
            "tool_bindings",
            of(Kind::Array, "The tools it can call: objects with a `tool_id`.")
                .shaped(super::objects(&["tool_id"])),
        ),
        ("max_steps", of(Kind::Integer, "The maximum number of steps in one generation.").default(20)),
        (
            "tool_choice",
            of(Kind::Any, "`auto`, `none`, `required`, or an object that names the one tool to call."),
        ),
        ("stop_conditions", of(Kind::Array, "The conditions that end a generation early.")),
        (
            "active_tool_ids",
            of(Kind::Array, "The tools it may use now.").refers_to("tool").shaped(super::texts()),
        ),
        (
            "guardrail_ids",
            of(Kind::Array, "The guardrails on its calls.").refers_to("guardrail").shaped(super::texts()),
        ),
        ("step_rules", of(Kind::Array, "Overrides for single steps.")),
        ("boundary_policy", of(Kind::Object, "The most that its actions may do.")),
        ("temperature", of(Kind::Number, "How freely the model writes.")),
        ("max_context_messages", of(Kind::Integer, "How many messages its model is shown.")),
        ("single_session_per_actor", of(Kind::Boolean, "Whether an actor has one session.").default(false)),
        (
            "trace_content_mode",
            of(Kind::String, "Whether traces keep the content.").one_of(&["full", "none"]),
        ),
        (
            "on_approval_expiry",
            of(Kind::String, "How an expired approval is handled.")
                .one_of(&["terminate", "react"])
                .default("terminate"),
        ),
        (
            "knowledge_config",
            of(Kind::Object, "The knowledge that it searches and the memory that it writes to."),
        ),
        ("output_schema", of(Kind::Object, "The JSON Schema of its answers.")),
        ("prompt_caching", of(Kind::Object, "Accepted for SOAT's templates; it has no effect.")),
    ]
}

/// Refuses the trace mode `full` in a project that stores no content. An agent may store less, but not more.
fn refuse_content(tx: &mut dyn DomainTx, project: &ProjectId, properties: &Json) -> Result<(), DomainError> {
    let asks = properties.get("trace_content_mode").is_some_and(|mode| mode == "full");
    if asks && ProjectSettings::within(tx, project)?.trace_content_mode == TraceContentMode::None {
        let message =
            "trace_content_mode 'full' is not possible: the project's trace_content_mode is 'none'.";
        return Err(Refusal::invalid(message).into());
    }
    Ok(())
}

/// Rejects combinations of provider, route and model that exclude each other.
fn check_binding(properties: Node<'_>, findings: &mut Findings) {
    let has = |name: &str| properties.member(name).is_some();
    // An expression may turn out to be null, so it excludes nothing for certain; but whoever
    // declares both means both.
    let provider = has("ai_provider_id");
    let route = has("model_route_id");
    let model = has("model");
    let mut conflict = |message: &str| {
        findings.error(ErrorCode::ConflictingProperties, Path::root(), message);
    };
    if provider && route {
        conflict(
            "model_route_id and ai_provider_id are mutually exclusive; set ai_provider_id to null in the same \
             request to switch to a model route.",
        );
    }
    if route && model {
        conflict("model cannot be combined with model_route_id; each route target names its own model.");
    } else if model && !provider {
        conflict("model requires an ai_provider_id; a model is named within its provider.");
    }
}

/// Checks that each binding has a `tool_id` or a valid inline tool.
fn check_tool_bindings(tool_type: &TypeEntry, properties: Node<'_>, findings: &mut Findings) {
    let bindings = properties.member("tool_bindings").map_or_default(Node::items);
    for (index, binding) in bindings.into_iter().enumerate() {
        let path = Path::of(["tool_bindings"]).index(index);
        if binding.is_expression() {
            continue;
        }
        if let Some(tool) = binding.member("tool") {
            inline::check(tool_type, binding, tool, &path, findings);
        } else if !binding.member("tool_id").is_some_and(Node::may_be_text) {
            let message = format!("`{path}.tool_id` is required and must be a string");
            findings.error(ErrorCode::MissingProperty, path, message);
        } else {
            check_known(binding, &["tool_id"], &path, findings);
        }
    }
}

/// Checks the members of `knowledge_config` and their types.
fn check_knowledge(properties: Node<'_>, findings: &mut Findings) {
    let Some(config) = properties.member("knowledge_config") else { return };
    let at = Path::of(["knowledge_config"]);
    check_known(config, KNOWLEDGE, &at, findings);
    for name in ["memory_ids", "memory_tags", "document_ids", "document_paths"] {
        let list = config.member(name);
        if list.is_some_and(|list| !list.is_expression() && !list.is_array()) {
            let path = at.key(name);
            findings.error(ErrorCode::WrongType, path.clone(), format!("`{path}` must be an array"));
        }
        check_texts(list, &at.key(name), findings);
    }
    if config.member("write_memory_id").is_some_and(|id| !id.may_be_text()) {
        let path = at.key("write_memory_id");
        findings.error(ErrorCode::WrongType, path.clone(), format!("`{path}` must be a string"));
    }
    check_least(config, "limit", 1, &at, findings);
    let score = config.member("min_score");
    if score.is_some_and(|score| !score.is_expression() && !score.json().is_some_and(Json::is_number)) {
        let path = at.key("min_score");
        findings.error(ErrorCode::WrongType, path.clone(), format!("`{path}` must be a number"));
    }
    check_extraction(config.member("extraction"), &at.key("extraction"), findings);
}

/// Checks that `extraction` is a boolean, or an object with known members.
fn check_extraction(extraction: Option<Node<'_>>, at: &Path, findings: &mut Findings) {
    let Some(extraction) = extraction.filter(|node| !node.is_expression()) else { return };
    if extraction.is_object() {
        check_known(extraction, &["enabled", "ai_provider_id", "model", "prompt"], at, findings);
    } else if !extraction.json().is_some_and(Json::is_boolean) {
        findings.error(ErrorCode::WrongType, at.clone(), format!("`{at}` must be a boolean or an object"));
    }
}

/// Checks that `output_schema` describes an object, since an agent's answer is one.
fn check_output_schema(properties: Node<'_>, findings: &mut Findings) {
    let Some(schema) = properties.member("output_schema") else { return };
    let bad_type =
        schema.member("type").is_some_and(|kind| !kind.is_expression() && kind.text() != Some("object"));
    let bad_properties = schema
        .member("properties")
        .is_some_and(|properties| !properties.is_expression() && !properties.is_object());
    if bad_type || bad_properties {
        findings.coded(
            ErrorCode::InvalidOutputSchema,
            ErrorCode::InvalidValue,
            Path::of(["output_schema"]),
            "output_schema must be a JSON Schema of type object.",
        );
    }
}

/// Checks an agent's boundary policy, if it has one.
///
/// Its statements have the same form as a policy's.
fn check_boundary_policy(properties: Node<'_>, findings: &mut Findings) {
    let Some(policy) = properties.member("boundary_policy") else { return };
    policy_document::check(policy, &Path::of(["boundary_policy"]), "", findings);
    if properties.member("knowledge_config").and_then(|config| config.member("write_memory_id")).is_some() {
        check_memory_denial(policy, findings);
    }
}

/// Rejects a boundary that denies the actions which stop `write_memory` in a later SOAT, while a wildcard lets the agent
/// write here. Naming the action for entries, with either effect, shows which is meant.
fn check_memory_denial(policy: Node<'_>, findings: &mut Findings) {
    let statements = policy.member("statement").map_or_default(Node::items);
    let has = |effect: &str, actions: &[&str]| {
        let is_listed = |action: Node<'_>| action.text().is_some_and(|action| actions.contains(&action));
        statements.iter().any(|statement| {
            statement.member("effect").and_then(Node::text) == Some(effect)
                && statement.member("action").is_some_and(|list| list.items().into_iter().any(is_listed))
        })
    };
    let wildcards = &["*", "memories:*"];
    let entry = &["memories:CreateMemoryEntry"];
    let is_decided = has("Allow", entry) || has("Deny", entry) || has("Deny", wildcards);
    if has("Deny", &["memories:CreateMemory", "memories:UpdateMemory"])
        && has("Allow", wildcards)
        && !is_decided
    {
        let message = "Denying `memories:CreateMemory` or `memories:UpdateMemory` does not stop the agent from writing to its \
                       memory. Deny `memories:CreateMemoryEntry`, or allow it by name.";
        findings.error(ErrorCode::InvalidValue, Path::of(["boundary_policy"]), message);
    }
}
