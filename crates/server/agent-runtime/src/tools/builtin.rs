//! `builtin` tools: the API's own operations, called in this process with the caller's permissions.
//!
//! Each operation of the OpenAPI document is an action, named by its `operationId` in kebab case.

use super::definition::Definition;
use super::{Arguments, Scope, context, http, template};
use crate::depth::{DEPTH, too_deep};
use crate::models::ToolSpec;
use crate::{Code, Error, Result, Runtime, egress};
use formwork_http::Method;
use formwork_model::Json;
use formwork_server::{Carried, Inner, dispatch};
use heck::ToKebabCase as _;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// The largest answer, in bytes.
const LARGEST: usize = 4 << 20;
const GENERATE: &str = "create-agent-generation";
/// Fields that only a tool's presets may set. A model that could would choose its own guardrails and credentials.
const NOT_FOR_MODELS: [&str; 3] = ["tool_context", "guardrail_context", "stream"];

/// SOAT's names of actions, and ours.
const ALIASES: [(&str, &str); 8] = [
    ("add-session-message", "send-session-message"),
    ("cancel-orchestration-run", "cancel-run"),
    ("get-orchestration-run", "get-run"),
    ("get-task-history", "list-task-history"),
    ("list-orchestration-runs", "list-runs"),
    ("patch-agent", "update-agent"),
    ("start-eval-run", "run-eval"),
    ("start-orchestration-run", "start-run"),
];

/// An API operation, as a tool calls it.
struct Operation {
    method: Method,
    path: String,
    summary: String,
    query: Vec<String>,
    has_body: bool,
    /// The schema of its path, query and body fields together.
    input: Json,
}

/// An operation of the OpenAPI document.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Documented {
    operation_id: String,
    summary: String,
    parameters: Vec<Parameter>,
    request_body: RequestBody,
    security: Option<Json>,
}

/// The body of a documented operation.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RequestBody {
    /// By media type.
    content: BTreeMap<String, MediaType>,
}

#[derive(Deserialize)]
struct MediaType {
    #[serde(default)]
    schema: Json,
}

impl RequestBody {
    /// Its schema; null if the operation accepts no JSON.
    fn json_schema(&self) -> &Json {
        self.content.get("application/json").map_or(&Json::Null, |media| &media.schema)
    }
}

#[derive(Deserialize)]
struct Parameter {
    name: String,
    #[serde(rename = "in")]
    place: String,
    #[serde(default)]
    schema: Json,
    description: Option<String>,
}

/// The operations by their actions' names. Every runtime of a process has the same.
fn operations(runtime: &Runtime) -> &'static BTreeMap<String, Operation> {
    static OPERATIONS: OnceLock<BTreeMap<String, Operation>> = OnceLock::new();
    OPERATIONS.get_or_init(|| {
        let document = (runtime.api.document)();
        let mut operations = BTreeMap::new();
        for (path, methods) in document["paths"].as_object().into_iter().flatten() {
            for (method, operation) in methods.as_object().into_iter().flatten() {
                // A route that takes no token would not act as the caller.
                if let Ok(operation @ Documented { security: None, .. }) = Documented::deserialize(operation)
                {
                    let name = operation.operation_id.to_kebab_case();
                    operations.insert(
                        name.clone(),
                        Operation::from_document(&document, &name, method, path, operation),
                    );
                }
            }
        }
        operations
    })
}

/// A schema with its references replaced, as far as `depth` allows.
fn inlined(document: &Json, schema: &Json, depth: usize) -> Json {
    match schema {
        Json::Object(members) => match members.get("$ref").and_then(Json::as_str) {
            Some(reference) => match document.pointer(reference.trim_start_matches('#')) {
                Some(target) if depth > 0 => inlined(document, target, depth - 1),
                _ => json!({}),
            },
            None => members
                .iter()
                .map(|(name, member)| (name.clone(), inlined(document, member, depth)))
                .collect(),
        },
        Json::Array(items) => items.iter().map(|item| inlined(document, item, depth)).collect(),
        other => other.clone(),
    }
}

impl Operation {
    /// Merges an operation's body fields and parameters into one input schema, without the fields that models may not
    /// set.
    fn from_document(document: &Json, name: &str, method: &str, path: &str, operation: Documented) -> Self {
        let body = inlined(document, operation.request_body.json_schema(), 3);
        let mut properties = body["properties"].as_object().cloned().unwrap_or_default();
        let mut required = Vec::<String>::deserialize(&body["required"]).unwrap_or_default();
        let mut query = Vec::new();
        for Parameter { name, place, mut schema, description } in operation.parameters {
            if let Some(description) = description {
                schema["description"] = description.into();
            }
            properties.insert(name.clone(), schema);
            if place == "query" {
                query.push(name);
            } else if !required.contains(&name) {
                required.push(name);
            }
        }
        properties.retain(|field, _| is_for_models(name, field));
        for schema in properties.values_mut().filter(|schema| schema["type"] == "array") {
            // OpenAI rejects a list without `items`.
            if schema.get("items").is_none() {
                schema["items"] = json!({});
            }
        }
        Self {
            method: method.to_ascii_uppercase().parse().unwrap_or(Method::GET),
            path: path.to_owned(),
            summary: operation.summary,
            query,
            has_body: !body.is_null(),
            input: json!({ "type": "object", "properties": properties, "required": required }),
        }
    }

    /// The path and query, with their arguments taken out of `arguments`.
    fn uri(&self, arguments: &mut Arguments) -> Result<String> {
        let mut segments = Vec::new();
        for segment in self.path.split('/') {
            segments.push(match segment.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) {
                Some(name) => template::segment(name, arguments.shift_remove(name).as_ref())?,
                None => segment.to_owned(),
            });
        }
        // A GET without query parameters takes no other input. Drop the rest, so that an argument meant only for a
        // guardrail does not fail the request.
        if self.method == Method::GET && self.query.is_empty() {
            arguments.clear();
        }
        let (query, body): (Arguments, Arguments) = std::mem::take(arguments)
            .into_iter()
            .partition(|(name, _)| !self.has_body || self.query.contains(name));
        *arguments = body;
        let path = segments.join("/");
        let query = template::query(&query);
        Ok(if query.is_empty() { path } else { format!("{path}?{query}") })
    }
}

/// Whether a model may set a field of an action.
pub(super) fn is_for_models(action: &str, field: &str) -> bool {
    if action == GENERATE {
        ["agent_id", "messages"].contains(&field)
    } else {
        !NOT_FOR_MODELS.contains(&field)
    }
}

/// Looks up an action by its name or its alias.
fn operation(runtime: &Runtime, action: &str) -> Result<&'static Operation> {
    let alias = ALIASES.iter().find(|(theirs, _)| *theirs == action);
    operations(runtime)
        .get(alias.map_or(action, |(_, ours)| ours))
        .ok_or_else(|| Error::unsupported(format!("There is no built-in action `{action}`")))
}

/// An action as a model sees it.
pub(super) fn spec(runtime: &Runtime, action: &str) -> Result<ToolSpec> {
    let operation = operation(runtime, action)?;
    Ok(ToolSpec {
        name: action.to_owned(),
        description: operation.summary.clone(),
        parameters: operation.input.clone(),
    })
}

/// Calls an action through the server's router, without a network request, and returns the response body.
pub(super) async fn call(
    scope: &Scope<'_>,
    tool: &Definition,
    action: &str,
    mut arguments: Arguments,
) -> Result<Json> {
    let operation = operation(scope.runtime, action)?;
    // Restrict the caller: to the agent's boundary policy, one level less of depth, and this project.
    let mut caller = scope.caller.bounded(scope.boundary);
    caller.lineage.depth_left =
        Some(caller.lineage.depth_left.unwrap_or(DEPTH).checked_sub(1).ok_or_else(too_deep)?);
    caller.tool_context = context::narrowed(&caller.tool_context, tool.context_keys.as_deref());
    caller.principal.scope = Some(scope.project.clone());
    caller.principal.default_project = Some(scope.project.clone());
    // A model acts for a person, but cannot do what needs the person: approve a review, or declare an emergency.
    caller.principal.via.login_id = None;
    arguments.shift_remove("stream");
    if action == GENERATE {
        arguments.insert("wait".to_owned(), json!(true));
    } else if !scope.boundary.is_null() {
        // A run goes on with a stored caller, which must not regain what the boundary denies.
        caller.lineage.boundaries.push(scope.boundary.clone());
    }
    let inner = Inner {
        principal: caller.principal.clone(),
        method: operation.method.clone(),
        uri: operation.uri(&mut arguments)?,
        body: operation.has_body.then(|| arguments.into()),
        carried: Carried(Arc::new(caller)),
    };
    let name = &tool.name;
    let failed = |problem| Error::new(Code::ToolHttpError, format!("The tool `{name}` failed: {problem}"));
    let (status, body) = dispatch(scope.runtime.router(), inner, LARGEST).await.map_err(failed)?;
    let text = String::from_utf8_lossy(&body);
    match status {
        204 => Ok(Json::Null),
        200..300 => Ok(egress::json_or_text(&text)),
        _ => Err(http::failure(name, status, &text)
            .with("tool_url", operation.path.as_str())
            .with("tool_method", operation.method.as_str())),
    }
}
