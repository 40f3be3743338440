//! `tool`: something that an agent can call.

mod auth;
mod pipeline;
mod tokens;

use super::{check_known, check_texts};
use crate::definition::{Definition, DependentRule, Dependents, PlatformCatalog, PlatformType};
use crate::findings::{Findings, Refusal};
use crate::json_logic;
use crate::node::Node;
use crate::not_running::is_absent_action;
use crate::references::{self, Reference};
use crate::route::{RestRoute, UpdateMode};
use crate::types::text;
use formwork_core_model::{ErrorCode, Json, Kind, Path, ProjectId, PropertySchema};
use formwork_store_core::{DomainError, DomainTx};
use heck::ToKebabCase as _;
use std::collections::BTreeSet;

pub(crate) use pipeline::for_each_tool;
pub(super) use tokens::is_header_name;

pub(crate) struct Tool {
    /// Whether a `builtin` tool can call an operation. That depends on the routes of all types.
    pub(crate) is_callable: fn(&str) -> bool,
}

const TYPES: &[&str] = &["http", "client", "mcp", "builtin", "pipeline"];

static ROUTE: RestRoute = RestRoute {
    type_name: "tool",
    path: "/tools",
    id_param: "tool_id",
    module: "tools",
    create: Some("CreateTool"),
    list: "ListTools",
    get: "GetTool",
    update: Some("UpdateTool"),
    delete: Some("DeleteTool"),
    update_modes: &[UpdateMode::Patch],
    ..RestRoute::USUAL
};

/// An agent can go on without a tool, so one that stays does not block the tool's teardown. An ingestion rule cannot.
static DEPENDENTS: [Dependents; 2] = [
    Dependents { type_name: "agent", fields: &["tool_bindings.tool_id"], rule: DependentRule::Unbind },
    Dependents::blocking("ingestion_rule", &["tool_id"], ErrorCode::ToolHasDependents, "ingestionRuleCount"),
];

/// The type of a tool, if it is one.
///
/// # Errors
/// A fault of the store.
pub(super) fn type_of(tx: &mut dyn DomainTx, id: &str) -> Result<Option<String>, DomainError> {
    let tool = tx.get(id)?.filter(|tool| tool.type_name == "tool");
    let type_name =
        tool.as_ref().and_then(|tool| tool.doc.pointer("/properties/type")).and_then(Json::as_str);
    Ok(type_name.map(str::to_owned))
}

/// Whether `id` names a client tool of the project.
pub(super) fn is_client(tx: &mut dyn DomainTx, project: &ProjectId, id: &str) -> Result<bool, DomainError> {
    let tool = tx.get(id)?.filter(|tool| tool.project.as_ref() == Some(project));
    Ok(tool.is_some_and(|tool| tool.doc["properties"]["type"] == "client"))
}

impl PlatformType for Tool {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let object = |doc: &'static str| PropertySchema::new(Kind::Object, doc).nullable();
        let list =
            |doc: &'static str| PropertySchema::new(Kind::Array, doc).nullable().shaped(super::texts());
        Definition {
            title: "tool",
            noun: "Tool",
            id_prefix: "tool",
            doc: "Something that an agent can call.",
            properties: vec![
                ("name", text("The name that the model sees.").required()),
                ("type", text("How it is executed.").nullable().default("http")),
                ("description", text("The description that the model sees.").nullable()),
                ("parameters", object("The JSON Schema of its arguments.")),
                ("execute", object("The HTTP request of an `http` tool.")),
                ("mcp", object("The server of an `mcp` tool.")),
                ("actions", list("For `builtin`, the platform's actions; for `mcp`, those allowed.")),
                ("denied_actions", list("For `mcp`, the actions denied; this wins.")),
                ("context_keys", list("The keys of a call's context that may be sent along.")),
                ("preset_parameters", object("Arguments that the model neither sees nor sets.")),
                ("pipeline", object("The steps of a `pipeline` tool.")),
                ("output_mapping", object("JSON Logic that transforms the result.")),
                ("guardrail_ids", list("The guardrails on its calls.").refers_to("guardrail")),
            ],
            srn_type: "tool",
            dependents: &DEPENDENTS,
            ..Definition::usual(&ROUTE)
        }
    }

    /// Guardrails, denied actions, and the allow lists `actions` and `context_keys` each limit a tool. An allow list
    /// does so even when it is empty.
    fn imposes_limit(&self, property: &str, value: &Json) -> bool {
        match property {
            "guardrail_ids" | "denied_actions" => super::has_items(value),
            other => matches!(other, "actions" | "context_keys"),
        }
    }

    /// Checks the type, the requests, the lists, the pipeline and the output mapping.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        check_type(properties, findings);
        check_request(properties, "execute", &Path::root(), findings);
        check_request(properties, "mcp", &Path::root(), findings);
        check_actions(properties, self.is_callable, findings);
        check_context_keys(properties, findings);
        check_texts(properties.member("denied_actions"), &Path::of(["denied_actions"]), findings);
        check_texts(properties.member("guardrail_ids"), &Path::of(["guardrail_ids"]), findings);
        pipeline::check(properties, findings);
        if let Some(mapping) = properties.member("output_mapping") {
            json_logic::check_mapping(mapping, &Path::of(["output_mapping"]), findings);
        }
    }

    /// The paths of the header values and signing keys that are stored encrypted.
    fn find_credentials(&self, properties: Node<'_>) -> Vec<Path> {
        credential_paths(properties)
    }

    /// Collects the ids of the tools in pipeline steps, and of the secrets in `{{secret:…}}` tokens.
    fn collect_references(&self, properties: &Json, found: &mut Vec<Reference>) {
        references::at(properties, &["pipeline", "steps", "tool_id"], "tool", found);
        for_each_tool(Node::Plain(properties), &mut |at, tool| {
            for part in ["execute", "mcp"] {
                let Some(request) = tool.member(part) else { continue };
                // A secret in an inline tool is a reference of the top-level property `pipeline`.
                let field = if at.is_root() { part } else { "pipeline" };
                let ids = tokens::secret_ids(request).into_iter();
                found.extend(ids.map(|to| Reference {
                    field: field.to_owned(),
                    type_name: "secret".into(),
                    to,
                }));
            }
        });
    }

    /// Rejects a pipeline step that refers to a `client` tool.
    fn check_against_store(
        &self,
        tx: &mut dyn DomainTx,
        project: &ProjectId,
        properties: &Json,
    ) -> Result<(), DomainError> {
        for (step, tool_id) in pipeline::step_tools(properties) {
            if is_client(tx, project, tool_id)? {
                let message = format!(
                    "Pipeline step '{step}' references a client tool; client tools cannot be executed \
                     server-side."
                );
                return Err(Refusal::new(ErrorCode::PipelineInvalidStep, message).into());
            }
        }
        Ok(())
    }
}

fn check_type(properties: Node<'_>, findings: &mut Findings) {
    let Some(type_name) = properties.member("type").and_then(Node::text) else { return };
    if !TYPES.contains(&type_name) {
        let supported = TYPES.join(", ");
        let message = format!("Unsupported tool type '{type_name}'. Supported types: {supported}");
        findings.error(ErrorCode::InvalidValue, Path::of(["type"]), message);
    }
}

/// Checks `part` (`execute` or `mcp`) of the tool or inline tool at `at`: its URL, headers, signing and tokens.
fn check_request(tool: Node<'_>, part: &str, at: &Path, findings: &mut Findings) {
    let Some(request) = tool.member(part) else { return };
    let path = at.key(part);
    let known: &[&str] = match part {
        "execute" => &["url", "method", "headers", "body_mode", "auth"],
        _ => &["url", "headers"],
    };
    check_known(request, known, &path, findings);
    for name in ["url", "method"] {
        if request.member(name).is_some_and(|value| !value.may_be_text()) {
            let message = format!("`{path}.{name}` must be a non-empty string");
            findings.error(ErrorCode::InvalidValue, path.key(name), message);
        }
    }
    match request.member("headers") {
        Some(headers) if headers.is_object() => {
            super::check_text_members(Some(headers), &path.key("headers"), findings);
        }
        Some(headers) if !headers.is_expression() => {
            let message = format!("`{path}.headers` must be an object");
            findings.error(ErrorCode::WrongType, path.key("headers"), message);
        }
        _ => {}
    }
    if part == "execute" {
        auth::check(request, &path, findings);
    }
    // Tokens are reported at the tool's own property, whichever inline tool they stand in.
    let property = path.segments().iter().take(1).cloned().collect();
    tokens::check(request, &property, findings);
}

/// Checks that `actions` are strings, and for a `builtin` tool that each is a known operation.
fn check_actions(properties: Node<'_>, is_callable: fn(&str) -> bool, findings: &mut Findings) {
    let at = Path::of(["actions"]);
    check_texts(properties.member("actions"), &at, findings);
    if properties.member("type").and_then(Node::text) != Some("builtin") {
        return;
    }
    let listed = properties.member("actions").map_or_default(Node::items);
    let named = listed.into_iter().filter_map(Node::text);
    let unknown: Vec<&str> = named.filter(|name| !is_callable(name) && !is_absent_action(name)).collect();
    if !unknown.is_empty() {
        let message = format!("Unknown SOAT action(s): {}", unknown.join(", "));
        findings.error(ErrorCode::InvalidValue, at, message);
    }
}

/// Checks that `context_keys` are valid header names.
fn check_context_keys(properties: Node<'_>, findings: &mut Findings) {
    let at = Path::of(["context_keys"]);
    let keys = properties.member("context_keys");
    check_texts(keys, &at, findings);
    let named = keys.map_or_default(Node::items).into_iter().filter_map(Node::text);
    let bad: Vec<String> = named.filter(|key| !is_header_name(key)).map(|key| format!("'{key}'")).collect();
    if !bad.is_empty() {
        let message = format!("context_keys entries must be valid header names; invalid: {}", bad.join(", "));
        findings.error(ErrorCode::InvalidValue, at, message);
    }
}

/// Words that may stand before a token in an authorization header.
const SCHEMES: &[&str] = &["", "bearer", "basic", "token", "apikey", "bot", "key"];

/// The paths of all credentials in a tool, its inline tools included.
///
/// A value made only of tokens and a scheme name is not a credential,
/// so `Bearer {{secret:sec_…}}` is shown unmasked.
fn credential_paths(tool: Node<'_>) -> Vec<Path> {
    let mut paths = Vec::new();
    for_each_tool(tool, &mut |at, tool| {
        for part in ["execute", "mcp"] {
            let Some(request) = tool.member(part) else { continue };
            let path = at.key(part);
            if let Some(headers) = request.member("headers") {
                collect_credentials(headers, &path.key("headers"), &[], &mut paths);
            }
            if let Some(auth) = request.member("auth") {
                collect_credentials(auth, &path.key("auth"), auth::PUBLIC, &mut paths);
            }
        }
    });
    paths
}

/// Adds the paths of an object's members that hold credentials, except those named in `public`.
fn collect_credentials(properties: Node<'_>, at: &Path, public: &[&str], paths: &mut Vec<Path>) {
    let members = properties.members().into_iter().filter(|(name, _)| !public.contains(name));
    paths.extend(members.filter(|(_, value)| is_credential(*value)).map(|(name, _)| at.key(name)));
}

/// Whether a value is a credential: anything but `{{…}}` tokens with at most a scheme name beside them.
fn is_credential(value: Node<'_>) -> bool {
    if value.is_null() {
        return false;
    }
    let Some(text) = value.known_text() else {
        // A value that is only a reference or a parameter is secret if its source is.
        return !value.is_expression() || value.is_formula();
    };
    let parsed = tokens::parse(&text);
    parsed.tokens.is_empty() || !SCHEMES.contains(&parsed.rest.trim().to_ascii_lowercase().as_str())
}

/// Operations that are not in the table of the types' routes, and SOAT's names of those that are.
const OTHER_ACTIONS: &str = "abort-agent-release acknowledge-exception add-conversation-message \
    add-session-message approve-approval attach-user-policies call-tool cancel-orchestration-run \
    create-agent-generation create-chat-completion create-dataset-item-from-generation create-embeddings \
    create-formation create-project create-usage-threshold create-user delete-formation delete-project \
    delete-usage-threshold delete-user download-file download-file-base64 evaluate-guardrail \
    generate-conversation-message generate-session-response get-ai-provider-prices get-approval \
    get-current-user get-document-status get-exception get-formation get-orchestration-run get-price-book \
    get-project get-project-prices get-task-history get-usage get-usage-receipt get-user \
    get-webhook-delivery ingest-document list-approvals list-audit-entries list-eval-results \
    list-exceptions list-formation-events list-formations list-orchestration-runs list-projects \
    list-task-transitions list-usage-meters list-usage-thresholds list-users list-webhook-deliveries \
    patch-agent plan-formation promote-agent-release redeliver-webhook-delivery reingest-document \
    reject-approval resolve-exception resume-orchestration-run search-knowledge set-agent-release \
    start-eval-run start-orchestration-run submit-agent-tool-outputs submit-human-input \
    submit-session-tool-outputs update-ai-provider-prices update-formation update-project \
    update-project-prices upload-file-base64 upsert-price-book validate-formation validate-orchestration";

/// The names of the operations that a `builtin` tool can call (`create-agent`).
pub(crate) fn callable_actions(catalog: &PlatformCatalog) -> BTreeSet<String> {
    let of_types =
        catalog.entries().flat_map(|entry| entry.definition().route.operations()).map(str::to_kebab_case);
    of_types.chain(OTHER_ACTIONS.split(' ').map(str::to_owned)).collect()
}
