//! Calls tools, which are of five kinds: `http`, `builtin` (this API), `mcp`, `pipeline` and `client` (run by the
//! client).
//!
//! A `builtin` or `mcp` tool has several actions. Presets are arguments that the tool's definition fixes. Guardrails
//! are rules that allow a call, block it or hold it for approval.

mod approved;
mod builtin;
mod definition;
mod http;
mod mcp;
mod mcp_result;
mod multipart;
mod offer;
mod pipeline;
mod template;

pub(crate) use definition::Kind;
pub(crate) use offer::{Offer, check_arguments};

pub use crate::tool_context as context;

use crate::guardrails::{self, Gate};
use crate::redaction::{add_credential, sealed_values};
use crate::route::{Call, Reply, Route};
use crate::{Caller, Code, Error, Record, Result, Runtime, egress, logic};
use definition::Definition;
use formwork_core_model::setting_names::is_plain_header;
use formwork_http::Method;
use formwork_model::{ErrorCode, Json, ProjectId, Secret};
use formwork_secret::Redactor;
use futures_util::future::BoxFuture;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The arguments of a call.
pub(crate) type Arguments = serde_json::Map<String, Json>;

const TIME_LIMIT: Duration = Duration::from_secs(300);
const CALL: &str = "tools:CallTool";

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
    Tool::from_record(runtime, tool)?.call(&scope, call.action.as_deref(), call.input).await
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

    /// How long one tool call may take.
    fn time_limit(&self) -> Duration {
        let millis =
            self.runtime.variable("SOAT_TOOL_CALL_TIMEOUT_MS").and_then(|text| text.parse::<u32>().ok());
        millis.filter(|millis| *millis > 0).map_or(TIME_LIMIT, |millis| Duration::from_millis(millis.into()))
    }

    /// Awaits `work`, and fails with a transient error after the time limit.
    async fn in_time<T>(&self, tool: &Tool, work: impl Future<Output = Result<T>>) -> Result<T> {
        let limit = self.time_limit();
        tokio::time::timeout(limit, work).await.unwrap_or_else(|_| {
            let message = format!("The tool `{}` did not answer within {limit:?}", tool.name());
            Err(Error::new(Code::UpstreamTimeout, message).transient(true))
        })
    }
}

/// A stored tool, or one that stands inside a pipeline or an agent.
pub(crate) struct Tool {
    /// `None` for an inline tool.
    pub(crate) id: Option<String>,
    definition: Secret<Definition>,
    /// The secrets in the definition.
    secrets: Redactor,
}

impl Tool {
    /// Decrypts a stored tool's definition, and collects its secrets for redaction.
    pub(crate) fn from_record(runtime: &Runtime, record: &Record) -> Result<Self> {
        let opened = runtime.open(record)?;
        let definition = Definition::read(opened.expose())?;
        let secrets = sealed_values(record, opened.expose());
        Ok(Self { id: Some(record.id.clone()), definition, secrets })
    }

    pub(crate) async fn load(runtime: &Runtime, project: &ProjectId, id: &str) -> Result<Self> {
        let missing = || Error::wire(ErrorCode::ToolNotFound, format!("Tool '{id}' not found."));
        Self::from_record(runtime, &runtime.find(project, "tool", id).await?.ok_or_else(missing)?)
    }

    /// An inline tool. Its literal header values count as secrets, as those of a stored tool do.
    pub(crate) fn inline(properties: &Json) -> Result<Self> {
        Self::inline_with(properties, Redactor::new())
    }

    /// An inline tool that also redacts `secrets`, the encrypted values of the object that contains it.
    pub(crate) fn inline_with(properties: &Json, mut secrets: Redactor) -> Result<Self> {
        let definition = Definition::read(properties)?;
        let Definition { execute, mcp, .. } = definition.expose();
        for (_, value) in execute.headers().chain(mcp.headers()).filter(|(name, _)| !is_plain_header(name)) {
            add_credential(&mut secrets, value);
        }
        Ok(Self { id: None, definition, secrets })
    }

    pub(crate) fn definition(&self) -> &Definition {
        self.definition.expose()
    }

    pub(crate) fn name(&self) -> &str {
        &self.definition().name
    }

    pub(crate) fn kind(&self) -> Kind {
        self.definition().kind
    }

    /// Resolves and checks the action of a call. It may be omitted if the tool lists only one. `None` for kinds without
    /// actions.
    pub(crate) fn action<'a>(&'a self, named: Option<&'a str>) -> Result<Option<&'a str>> {
        let name = self.name();
        let action = match (self.kind(), named, self.definition().actions.as_deref()) {
            (Kind::Http | Kind::Pipeline | Kind::Client, ..) => return Ok(None),
            (_, Some(named), _) => named,
            (_, None, Some([only])) => only.as_str(),
            _ => return Err(Error::invalid(format!("The tool `{name}` needs an `action`"))),
        };
        if self.definition().allows(action) {
            return Ok(Some(action));
        }
        Err(Error::invalid(format!("The tool `{name}` does not offer the action `{action}`")))
    }

    /// Merges the presets over the given arguments. `{{context:…}}` tokens are filled in only in the presets.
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
        for (name, preset) in &self.definition().preset_parameters {
            arguments.insert(name.clone(), values.fill_json(preset)?);
        }
        Ok(arguments)
    }

    /// Like [`Self::arguments`], but first drops the fields of a built-in action that a model may not set.
    pub(crate) fn model_arguments(
        &self,
        caller: &Caller,
        action: Option<&str>,
        mut given: Json,
    ) -> Result<Arguments> {
        if let (Some(action), Kind::Builtin, Some(members)) = (action, self.kind(), given.as_object_mut()) {
            members.retain(|field, _| builtin::is_for_models(action, field));
        }
        self.arguments(caller, given)
    }

    /// Asks the guardrails and calls the tool. Nobody can wait for an approval here, so needing one is an error.
    pub(crate) async fn call(&self, scope: &Scope<'_>, action: Option<&str>, input: Json) -> Result<Json> {
        let action = self.action(action)?;
        let arguments = self.arguments(scope.caller, input)?;
        guardrails::judge(scope, Some(self), action, &arguments, None).await?.ensure_allowed(self.name())?;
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
            let input = (!self.definition().output_mapping.is_null()).then(|| arguments.clone());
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

    /// Applies the tool's `output_mapping` to a result.
    pub(crate) fn reshape(&self, output: &Json, input: &Arguments) -> Result<Json> {
        match &self.definition().output_mapping {
            Json::Null => Ok(output.clone()),
            mapping => logic::map(mapping, &json!({ "output": output, "input": input })),
        }
    }

    /// Runs the call according to the tool's kind, and adds the secrets that it uses to `secrets`.
    async fn dispatch(
        &self,
        scope: &Scope<'_>,
        action: Option<&str>,
        arguments: Arguments,
        secrets: &mut Redactor,
    ) -> Result<Json> {
        let tool = self.definition();
        let action = self.action(action)?.unwrap_or_default();
        match self.kind() {
            Kind::Http => http::call(scope, tool, arguments, secrets).await,
            Kind::Builtin => builtin::call(scope, tool, action, arguments).await,
            Kind::Mcp => mcp::call(scope, tool, action, arguments, secrets).await,
            Kind::Pipeline => pipeline::call(scope, self, arguments).await,
            Kind::Client => Err(Error::new(
                Code::ToolCallNotSupported,
                format!(
                    "`{}` is a client tool, which the server cannot run. Give it to an agent.",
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

#[derive(Default, Deserialize)]
#[serde(default)]
struct Body {
    action: Option<String>,
    input: Json,
    tool_context: Json,
}

/// Handles `POST /tools/{id}/call`.
async fn call_route(runtime: Arc<Runtime>, request: Call) -> Result<Reply> {
    let (mut caller, tool, permit) = request.authorise(&runtime, CALL, "tool").await?;
    let Body { action, input, tool_context } = request.body()?;
    context::refuse_reserved(&tool_context)?;
    caller.add_tool_context(&tool_context)?;
    runtime.audit(permit).await?;
    Ok(Reply::Json(
        200,
        call(&runtime, &caller, &tool, Invocation { action, input, idempotency_key: None }).await?,
    ))
}
