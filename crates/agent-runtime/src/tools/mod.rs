//! Tools: `http`, `builtin`, `mcp`, `pipeline` and `client`.

mod builtin;
pub mod context;
mod http;
mod mcp;
mod offer;
mod pipeline;
mod template;

pub(crate) use offer::Offer;

use crate::guardrails::{self, Gate};
use crate::models::items;
use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Record, Result, Runtime, egress, logic};
use formwork_http::Method;
use formwork_model::{Json, Path, ProjectId, Secret, WireCode};
use formwork_secret::{Redactor, for_each_text};
use futures_util::future::BoxFuture;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The arguments of a call.
pub(crate) type Arguments = serde_json::Map<String, Json>;

const TIME_LIMIT: Duration = Duration::from_secs(300);
const CALL: &str = "tools:CallTool";
/// Headers that are stored encrypted like all others, but whose values are ordinary words in an answer.
const PLAIN_HEADERS: [&str; 4] = ["accept", "accept-language", "content-type", "user-agent"];

/// One call of a tool outside an agent's loop.
#[derive(Clone, Debug, Default)]
pub struct Invocation {
    /// The action, for a `builtin` or `mcp` tool.
    pub action: Option<String>,
    /// The arguments: an object, or null for none.
    pub input: Json,
    /// Sent as `Idempotency-Key`.
    pub idempotency_key: Option<String>,
}

/// Calls a tool with the caller's tool context, under the guardrails of its project and its own. The caller checks
/// the permission.
pub async fn call(runtime: &Runtime, caller: &Caller, tool: &Record, call: Invocation) -> Result<Json> {
    let gate = Gate::of_project(runtime, &tool.project).await?;
    let scope = Scope::new(runtime, caller, &tool.project, &gate);
    let scope = Scope { idempotency_key: call.idempotency_key, ..scope };
    Tool::of(runtime, tool)?.call(&scope, call.action.as_deref(), call.input).await
}

/// For whom, and within which limits, tools are called.
#[derive(Clone)]
pub(crate) struct Scope<'s> {
    pub(crate) runtime: &'s Runtime,
    pub(crate) caller: &'s Caller,
    pub(crate) project: &'s ProjectId,
    /// The guardrails of the project and the agent.
    pub(crate) gate: &'s Gate,
    /// The agent's `boundary_policy`, or null.
    pub(crate) boundary: &'s Json,
    pub(crate) idempotency_key: Option<String>,
    /// Whether a person has approved the call.
    pub(crate) approved: bool,
    /// How many pipelines the call is inside.
    pub(crate) pipelines: u32,
}

impl<'s> Scope<'s> {
    pub(crate) fn new(
        runtime: &'s Runtime,
        caller: &'s Caller,
        project: &'s ProjectId,
        gate: &'s Gate,
    ) -> Self {
        static NONE: Json = Json::Null;
        Self {
            runtime,
            caller,
            project,
            gate,
            boundary: &NONE,
            idempotency_key: None,
            approved: false,
            pipelines: 0,
        }
    }

    fn time_limit(&self) -> Duration {
        let millis =
            self.runtime.variable("SOAT_TOOL_CALL_TIMEOUT_MS").and_then(|text| text.parse::<u32>().ok());
        millis.filter(|millis| *millis > 0).map_or(TIME_LIMIT, |millis| Duration::from_millis(millis.into()))
    }

    async fn in_time<T>(&self, tool: &Tool, work: impl Future<Output = Result<T>>) -> Result<T> {
        let limit = self.time_limit();
        tokio::time::timeout(limit, work).await.unwrap_or_else(|_| {
            let message = format!("The tool `{}` did not answer within {limit:?}", tool.name());
            Err(Error::new(504, egress::TIMEOUT, message).transient(true))
        })
    }
}

/// Adds a header's value to the secrets, and also what follows its scheme (`Bearer`).
fn add_credential(secrets: &mut Redactor, value: &str) {
    secrets.add(&Secret::new(value.to_owned()));
    if let Some((_, token)) = value.split_once(' ').filter(|(_, token)| !token.contains(' ')) {
        secrets.add(&Secret::new(token.to_owned()));
    }
}

/// The values that a record stores encrypted, given its decrypted properties.
pub(crate) fn sealed_values(record: &Record, opened: &Json) -> Redactor {
    let mut secrets = Redactor::new();
    for path in serde_json::from_value::<Vec<Path>>(record.doc["sealed"].clone()).unwrap_or_default() {
        let pointer = path.pointer().to_ascii_lowercase();
        let header = pointer.rsplit_once("/headers/").map(|(_, name)| name);
        if !header.is_some_and(|name| PLAIN_HEADERS.contains(&name) || name.ends_with("-version"))
            && let Some(value) = path.get(opened)
        {
            for_each_text(value, &mut |text| add_credential(&mut secrets, text));
        }
    }
    secrets
}

/// A stored tool, or one that stands inside a pipeline.
pub(crate) struct Tool {
    /// `None` inside a pipeline.
    pub(crate) id: Option<String>,
    definition: Secret<Json>,
    /// What the definition holds of secrets.
    secrets: Redactor,
}

impl Tool {
    fn of(runtime: &Runtime, record: &Record) -> Result<Self> {
        let definition = runtime.open(record)?;
        Ok(Self {
            id: Some(record.id.clone()),
            secrets: sealed_values(record, definition.expose()),
            definition,
        })
    }

    pub(crate) async fn load(runtime: &Runtime, project: &ProjectId, id: &str) -> Result<Self> {
        let missing = || Error::wire(WireCode::ToolNotFound, format!("Tool '{id}' not found."));
        Self::of(runtime, &runtime.find(project, "tool", id).await?.ok_or_else(missing)?)
    }

    fn inline(&self, definition: &Json) -> Self {
        Self { id: None, definition: Secret::new(definition.clone()), secrets: self.secrets.clone() }
    }

    pub(crate) fn definition(&self) -> &Json {
        self.definition.expose()
    }

    pub(crate) fn name(&self) -> &str {
        self.definition()["name"].as_str().unwrap_or_default()
    }

    pub(crate) fn kind(&self) -> &str {
        self.definition()["type"].as_str().unwrap_or("http")
    }

    /// The action that is meant. It may be left out if the tool lists only one.
    fn action<'a>(&'a self, named: Option<&'a str>) -> Result<Option<&'a str>> {
        let (name, listed) = (self.name(), items(&self.definition()["actions"]));
        if !matches!(self.kind(), "builtin" | "mcp") {
            return Ok(None);
        }
        let only = listed.first().filter(|_| listed.len() == 1).and_then(Json::as_str);
        let action =
            named.or(only).ok_or_else(|| Error::invalid(format!("The tool `{name}` needs an `action`")))?;
        let is_listed = listed.iter().any(|known| known == action);
        let allowed = if self.kind() == "mcp" { mcp::allows(self.definition(), action) } else { is_listed };
        if allowed {
            return Ok(Some(action));
        }
        Err(Error::invalid(format!("The tool `{name}` does not offer the action `{action}`")))
    }

    /// The given arguments with the presets over them. Only the presets' own texts are searched for tokens.
    pub(crate) fn arguments(&self, caller: &Caller, given: Json) -> Result<Arguments> {
        let mut arguments = match given {
            Json::Null => Arguments::new(),
            Json::Object(members) => members,
            _ => {
                return Err(Error::invalid(format!(
                    "The arguments of `{}` must be a JSON object",
                    self.name()
                )));
            }
        };
        let values = template::Values { secrets: BTreeMap::new(), context: &caller.tool_context };
        if let Json::Object(presets) = values.fill_json(&self.definition()["preset_parameters"])? {
            arguments.extend(presets);
        }
        Ok(arguments)
    }

    /// The same for arguments from a model, which may not set every field of a built-in action.
    pub(crate) fn model_arguments(
        &self,
        caller: &Caller,
        action: Option<&str>,
        mut given: Json,
    ) -> Result<Arguments> {
        if let (Some(action), "builtin", Some(members)) = (action, self.kind(), given.as_object_mut()) {
            members.retain(|field, _| builtin::is_for_models(action, field));
        }
        self.arguments(caller, given)
    }

    /// Asks the guardrails and calls the tool. Nobody can wait for an approval here, so needing one is an error.
    pub(crate) async fn call(&self, scope: &Scope<'_>, action: Option<&str>, input: Json) -> Result<Json> {
        let (action, arguments) = (self.action(action)?, self.arguments(scope.caller, input)?);
        guardrails::judge(scope, Some(self), action, &arguments).await?.demand(self.name())?;
        self.execute(scope, action, arguments).await
    }

    /// Calls the tool without asking the guardrails. No secret of the request is in the result or the error.
    pub(crate) fn execute<'a>(
        &'a self,
        scope: &'a Scope<'a>,
        action: Option<&'a str>,
        arguments: Arguments,
    ) -> BoxFuture<'a, Result<Json>> {
        Box::pin(async move {
            let mut secrets = self.secrets.clone();
            let input = (!self.definition()["output_mapping"].is_null()).then(|| arguments.clone());
            let done =
                scope.in_time(self, Box::pin(self.dispatch(scope, action, arguments, &mut secrets))).await;
            let mut output = done.map_err(|error| error.redacted(&secrets))?;
            // Before the mapping, which could cut a secret in two.
            egress::redact(&secrets, &mut output);
            if let Some(input) = input {
                output = self.reshape(&output, &input)?;
                egress::redact(&secrets, &mut output);
            }
            Ok(output)
        })
    }

    /// A result as the tool's `output_mapping` makes it.
    pub(crate) fn reshape(&self, output: &Json, input: &Arguments) -> Result<Json> {
        match &self.definition()["output_mapping"] {
            Json::Null => Ok(output.clone()),
            mapping => logic::map(mapping, &json!({ "output": output, "input": input })),
        }
    }

    async fn dispatch(
        &self,
        scope: &Scope<'_>,
        action: Option<&str>,
        arguments: Arguments,
        secrets: &mut Redactor,
    ) -> Result<Json> {
        let (tool, action) = (self.definition(), self.action(action)?.unwrap_or_default());
        match self.kind() {
            "http" => http::call(scope, tool, arguments, secrets).await,
            "builtin" => builtin::call(scope, tool, action, arguments).await,
            "mcp" => mcp::call(scope, tool, action, arguments, secrets).await,
            "pipeline" => pipeline::call(scope, self, arguments).await,
            kind => Err(Error::new(
                422,
                "TOOL_CALL_NOT_SUPPORTED",
                format!(
                    "`{}` is a {kind} tool, which the server cannot run. Give it to an agent.",
                    self.name()
                ),
            )),
        }
    }
}

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::new(Method::POST, "/tools/{tool_id}/call", "callTool", "Call a tool", call_route)
            .permission(CALL)
            .body(&[
                ("action", "string", "The action of a `builtin` or `mcp` tool."),
                ("input", "object", "The arguments."),
                ("tool_context", "object", "Values that the tool is sent as `X-Soat-Context-<key>` headers."),
            ])
            .answers_with(200, Some(json!({ "description": "The tool's result." })))
            .refuses(&[409, 422, 501, 502, 504])
            .patient(),
    ]
}

async fn call_route(runtime: Arc<Runtime>, request: Call) -> Result<Reply> {
    let mut caller = request.caller()?;
    let tool = runtime.named(&caller, "tool", request.id(0)).await?;
    let permit = runtime.authorise(&caller, CALL, &tool).await?;
    context::refuse_reserved(request.json("tool_context"))?;
    caller.add_tool_context(request.json("tool_context"))?;
    let (action, input) = (request.field("action")?, request.json("input").clone());
    runtime.write(move |tx| tx.audit(permit)).await?;
    Ok(Reply::Json(
        200,
        call(&runtime, &caller, &tool, Invocation { action, input, idempotency_key: None }).await?,
    ))
}
