//! Guardrails on tool calls, and the approvals that they ask for.

pub(crate) mod approvals;
mod decide;
mod spent;

pub use approvals::expire_approvals;
pub(crate) use approvals::routes;

use crate::models::items;
use crate::tools::{Arguments, Scope, Tool};
use crate::{Error, Result, Runtime};
use formwork_model::{Json, ProjectId};
use formwork_store_core::AuditRecord;
use serde_json::json;
use std::time::Duration;

/// How long a guardrail's context tool may take.
const CONTEXT_TIME: Duration = Duration::from_secs(5);
/// After how many seconds an approval expires, unless its guardrail says otherwise.
const EXPIRES_IN: u64 = 24 * 3600;

/// What happens to a call, from the mildest to the strictest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Decision {
    #[default]
    Execute,
    Approval,
    Tripwire,
    Blocked,
}

impl Decision {
    fn name(self) -> &'static str {
        match self {
            Self::Execute => "execute",
            Self::Approval => "route_to_approval",
            Self::Tripwire => "tripwire",
            Self::Blocked => "blocked",
        }
    }
}

/// The strictest decision on a call, and whose it is.
#[derive(Clone, Debug, Default)]
pub(crate) struct Verdict {
    pub(crate) decision: Decision,
    pub(crate) guardrail_id: String,
    reason: String,
    /// For how many seconds an approval may be given.
    pub(crate) expires_in: u64,
}

impl Verdict {
    /// What a model is told of a call that did not run.
    pub(crate) fn told(&self) -> Json {
        let reason = format!("A guardrail stopped the call: {}.", self.reason);
        json!({ "status": self.decision.name(), "guardrail_id": self.guardrail_id, "reason": reason })
    }

    /// An error unless the call may run now.
    pub(crate) fn demand(self, tool: &str) -> Result<()> {
        let Self { decision, guardrail_id, reason, .. } = self;
        let stopped = format!("The guardrail '{guardrail_id}' stopped the call of `{tool}`: {reason}.");
        let error = match decision {
            Decision::Execute => return Ok(()),
            Decision::Approval => {
                let message =
                    format!("{stopped} It needs an approval, which only an agent's own call can wait for.");
                Error::new(409, "GUARDRAIL_APPROVAL_REQUIRED", message)
            }
            Decision::Tripwire | Decision::Blocked => Error::new(403, "GUARDRAIL_BLOCKED", stopped),
        };
        Err(error.with("guardrail_id", guardrail_id).with("decision", decision.name()))
    }
}

/// The guardrails that apply whichever tool is called.
#[derive(Debug, Default)]
pub(crate) struct Gate {
    ids: Vec<String>,
    agent_id: Option<String>,
    /// The request's `guardrail_context`, or null.
    context: Json,
}

impl Gate {
    pub(crate) async fn of_project(runtime: &Runtime, project: &ProjectId) -> Result<Self> {
        Ok(Self { ids: runtime.settings(project).await?.guardrail_ids, ..Self::default() })
    }

    pub(crate) fn with_agent(
        mut self,
        agent_id: Option<String>,
        guardrail_ids: &Json,
        context: Json,
    ) -> Self {
        self.ids.extend(items(guardrail_ids).iter().filter_map(Json::as_str).map(str::to_owned));
        Self { ids: self.ids, agent_id, context }
    }
}

/// Asks every guardrail of the project, the agent and the tool. A call that is stopped is in the audit log.
pub(crate) async fn judge(
    scope: &Scope<'_>,
    tool: Option<&Tool>,
    action: Option<&str>,
    arguments: &Arguments,
) -> Result<Verdict> {
    let mut ids: Vec<&str> = scope.gate.ids.iter().map(String::as_str).collect();
    if let Some(tool) = tool {
        ids.extend(items(&tool.definition()["guardrail_ids"]).iter().filter_map(Json::as_str));
    }
    ids.sort_unstable();
    ids.dedup();
    let (name, tool_id) = (tool.map(Tool::name).or(action), tool.and_then(|tool| tool.id.as_deref()));
    let mut strictest = Verdict::default();
    for id in ids {
        let facts = json!({
            "action": action.or(name),
            "tool": { "id": tool_id, "name": name },
            "agent": { "id": scope.gate.agent_id },
            "project": { "id": scope.project },
        });
        let verdict = Box::pin(ask(scope, id, json!({ "args": arguments, "runtime": facts }))).await?;
        let is_met = scope.approved && verdict.decision == Decision::Approval;
        if verdict.decision > strictest.decision && !is_met {
            strictest = verdict;
        }
    }
    if strictest.decision != Decision::Execute {
        let record = AuditRecord {
            at: scope.runtime.now(),
            actor: scope.caller.actor().to_string(),
            project: Some(scope.project.clone()),
            action: "guardrails:EvaluateGuardrail".to_owned(),
            subject: strictest.guardrail_id.clone(),
            allowed: false,
            detail: json!({
                "decision": strictest.decision.name(),
                "by": strictest.reason,
                "tool_id": tool_id,
                "generation_id": scope.caller.lineage.generation_id,
            }),
        };
        scope.runtime.store.audit(record).await?;
    }
    Ok(strictest)
}

async fn ask(scope: &Scope<'_>, id: &str, mut data: Json) -> Result<Verdict> {
    let guardrail_id = id.to_owned();
    let Some(record) = scope.runtime.find(scope.project, "guardrail", id).await? else {
        let reason = "the guardrail no longer exists".to_owned();
        return Ok(Verdict { decision: Decision::Blocked, guardrail_id, reason, expires_in: 0 });
    };
    let opened = scope.runtime.open(&record)?;
    let guardrail = opened.expose();
    data["runtime"]["usage"] = spent::read(scope, guardrail).await?;
    let fetched = context(scope, guardrail).await.map(|context| data["context"] = context.into());
    let fetched = fetched.map_err(|error| format!("its context tool failed with {}", error.code));
    let (decision, reason) =
        decide::decide(guardrail, fetched.as_ref().map(|()| &data).map_err(String::as_str));
    Ok(Verdict {
        decision,
        guardrail_id,
        reason,
        expires_in: guardrail["expires_in"].as_u64().unwrap_or(EXPIRES_IN),
    })
}

/// The request's context, with the result of the guardrail's context tool over it or in its place.
async fn context(scope: &Scope<'_>, guardrail: &Json) -> Result<Arguments> {
    let mut context = scope.gate.context.as_object().cloned().unwrap_or_default();
    let Some(id) = guardrail["context_tool_id"].as_str() else { return Ok(context) };
    let tool = Tool::load(scope.runtime, scope.project, id).await?;
    let ungated = Gate::default();
    let inner = Scope {
        pipelines: scope.pipelines,
        ..Scope::new(scope.runtime, scope.caller, scope.project, &ungated)
    };
    let called = tool.execute(&inner, None, tool.arguments(scope.caller, Json::Null)?);
    let timed_out = |_| Error::new(504, crate::egress::TIMEOUT, "The context tool took too long");
    let Json::Object(fetched) = tokio::time::timeout(CONTEXT_TIME, called).await.map_err(timed_out)?? else {
        return Err(Error::invalid("The result of a context tool must be an object"));
    };
    if guardrail["context_mode"] == "replace" {
        context.clear();
    }
    context.extend(fetched);
    Ok(context)
}
