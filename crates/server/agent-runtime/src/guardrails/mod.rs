//! Guardrails: rules of a project, agent or tool that allow a tool call, block it, or hold it for a person's approval.

pub mod approvals;
mod counts;
mod decide;
mod dry_run;
mod outside;
mod spent;

pub use approvals::{Approval, ApprovalSubject, EXPIRES_IN, Filing, Proposed, Status};
pub use outside::{Judged, try_call};

pub(crate) use decide::Decision;
pub(crate) use dry_run::routes;

use crate::events::{Event, emit};
use crate::tools::{Arguments, Scope, Tool};
use crate::{Code, Error, Record, Result, Runtime};
use counts::Counts;
use decide::{ContextMode, Guardrail, Ruling};
use formwork_model::{Json, ProjectId, Secret};
use formwork_store_core::AuditRecord;
use serde_json::json;
use std::time::Duration;

/// How long a guardrail's context tool may take.
const CONTEXT_TIME: Duration = Duration::from_secs(5);

/// The strictest decision on a call, and whose it is.
#[derive(Clone, Debug, Default)]
pub(crate) struct GuardrailVerdict {
    pub(crate) decision: Decision,
    pub(crate) guardrail_id: String,
    /// The guardrail's version, unless it is gone.
    version: Option<u64>,
    ruling: Ruling,
    /// For how many seconds an approval may be given.
    pub(crate) expires_in: u64,
}

impl GuardrailVerdict {
    /// The guardrail and its version, as `ID@N`.
    pub(crate) fn policy_version(&self) -> Option<String> {
        self.version.map(|version| format!("{}@{version}", self.guardrail_id))
    }

    /// The result that a model gets for a call that did not run.
    pub(crate) fn told(&self) -> Json {
        let reason = format!("A guardrail stopped the call: {}.", self.ruling.reason);
        json!({ "status": self.decision.name(), "guardrail_id": self.guardrail_id, "reason": reason })
    }

    /// An error unless the call may run now.
    pub(crate) fn ensure_allowed(self, tool: &str) -> Result<()> {
        let Self { decision, guardrail_id, ruling: Ruling { reason, .. }, .. } = self;
        let stopped = format!("The guardrail '{guardrail_id}' stopped the call of `{tool}`: {reason}.");
        let error = match decision {
            Decision::Execute => return Ok(()),
            Decision::Approval => {
                let message = format!(
                    "{stopped} It needs an approval, which only an agent's call or a `tool` node can wait for."
                );
                Error::new(Code::GuardrailApprovalRequired, message)
            }
            Decision::Tripwire | Decision::Blocked => Error::new(Code::GuardrailBlocked, stopped),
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
    /// The project's own guardrails.
    pub(crate) async fn of_project(runtime: &Runtime, project: &ProjectId) -> Result<Self> {
        Ok(Self { ids: runtime.settings(project).await?.guardrail_ids, ..Self::default() })
    }

    /// Adds an agent's guardrails, and the request's `guardrail_context`.
    pub(crate) fn with_agent(
        mut self,
        agent_id: Option<String>,
        guardrail_ids: &[String],
        context: Json,
    ) -> Self {
        self.ids.extend_from_slice(guardrail_ids);
        Self { ids: self.ids, agent_id, context }
    }

    /// Whether an agent is making the call.
    pub(crate) fn is_of_agent(&self) -> bool {
        self.agent_id.is_some()
    }
}

/// Evaluates the guardrails of the project, the agent and the tool, and returns the strictest verdict.
///
/// A stopped or held call is audited. An allowed call of an agent or a run is counted. `approval_id` is the id under
/// which the caller would file an approval.
pub(crate) async fn judge(
    scope: &Scope<'_>,
    tool: Option<&Tool>,
    action: Option<&str>,
    arguments: &Arguments,
    approval_id: Option<&str>,
) -> Result<GuardrailVerdict> {
    let own = tool.map_or(&[][..], |tool| &tool.definition().guardrail_ids);
    let mut ids: Vec<&str> = scope.gate.ids.iter().chain(own).map(String::as_str).collect();
    ids.sort_unstable();
    ids.dedup();
    let in_run = scope.caller.lineage.orchestration_run_id.is_some();
    // A pipeline counts as one call, so its steps are not counted.
    let is_counted = scope.pipelines == 0 && (scope.gate.is_of_agent() || in_run);
    if ids.is_empty() && !is_counted {
        return Ok(GuardrailVerdict::default());
    }
    let now = scope.runtime.now();
    // Count the call first and take it back if it does not run, so that concurrent calls never see the same count.
    let counts = counts::add(scope, now, is_counted.into()).await?;
    let name = tool.map(Tool::name).or(action);
    let tool_id = tool.and_then(|tool| tool.id.as_deref());
    let question = CallFacts { tool_id, name, action, arguments, counts };
    let strictest = Box::pin(question.strictest(scope, &ids)).await;
    let will_run = strictest.as_ref().is_ok_and(|verdict| verdict.decision == Decision::Execute);
    if is_counted && !will_run {
        counts::add(scope, now, -1).await?;
    }
    let strictest = strictest?;
    if strictest.decision != Decision::Execute {
        let lineage = &scope.caller.lineage;
        let approval_id = if strictest.decision == Decision::Approval { approval_id } else { None };
        let record = AuditRecord {
            at: scope.runtime.now(),
            actor: scope.caller.actor().to_string(),
            project: Some(scope.project.clone()),
            action: "guardrails:EvaluateGuardrail".to_owned(),
            subject: strictest.guardrail_id.clone(),
            allowed: false,
            detail: json!({
                "decision": strictest.decision.name(),
                "by": strictest.ruling.reason,
                "tool_id": tool_id,
                "generation_id": lineage.generation_id,
                "kind": "guardrail_evaluation",
                "srn": format!("srn:{}:guardrail:{}", scope.project, strictest.guardrail_id),
                "guardrail_version": strictest.version,
                "class": strictest.version.map(|_| strictest.ruling.class),
                "guard_result": strictest.ruling.guard_result,
                "approval_id": approval_id,
                "tool": name,
                "agent_id": scope.gate.agent_id,
                "orchestration_run_id": lineage.orchestration_run_id,
            }),
        };
        // A tripwire (a failed guard) also emits an event.
        let tripped = (strictest.decision == Decision::Tripwire).then(|| {
            json!({
                "toolId": tool_id, "toolName": name, "action": action, "agentId": scope.gate.agent_id,
                "generationId": lineage.generation_id, "orchestrationRunId": lineage.orchestration_run_id,
                "nodeId": lineage.node_id, "guardrailId": strictest.guardrail_id,
                "guardrailVersion": strictest.policy_version(),
            })
        });
        let project = scope.project.clone();
        let subject = tool_id.or(name).unwrap_or_default().to_owned();
        let stopped = scope.runtime.write(move |tx| {
            tx.raw.audit(record)?;
            let Some(data) = &tripped else { return Ok(()) };
            let project = &project;
            let name = "guardrail.tripwire";
            let resource_id = &*subject;
            emit(tx, &Event { project, name, resource_type: "guardrail", resource_id, data })
        });
        stopped.await?;
    }
    Ok(strictest)
}

/// A call, as guardrails are asked about it.
struct CallFacts<'q> {
    tool_id: Option<&'q str>,
    name: Option<&'q str>,
    action: Option<&'q str>,
    arguments: &'q Arguments,
    counts: Counts,
}

impl CallFacts<'_> {
    /// Evaluates each guardrail and returns the strictest verdict. A deleted guardrail blocks the call.
    async fn strictest(&self, scope: &Scope<'_>, ids: &[&str]) -> Result<GuardrailVerdict> {
        let mut strictest = GuardrailVerdict::default();
        for id in ids {
            let verdict = if let Some(guardrail) = scope.runtime.find(scope.project, "guardrail", id).await? {
                self.ask(scope, &guardrail).await?.0
            } else {
                let ruling =
                    Ruling { reason: "the guardrail no longer exists".to_owned(), ..Ruling::default() };
                GuardrailVerdict {
                    decision: Decision::Blocked,
                    guardrail_id: (*id).to_owned(),
                    ruling,
                    ..GuardrailVerdict::default()
                }
            };
            // A call that a person has approved needs no second approval.
            let is_met = scope.approved && verdict.decision == Decision::Approval;
            if verdict.decision > strictest.decision && !is_met {
                strictest = verdict;
            }
        }
        Ok(strictest)
    }

    /// Evaluates one guardrail. Returns its verdict, and the values of the variables that it reads.
    async fn ask(&self, scope: &Scope<'_>, record: &Record) -> Result<(GuardrailVerdict, Arguments)> {
        let opened = open(scope.runtime, record)?;
        let guardrail = opened.expose();
        let variables = guardrail.variables();
        let usage = spent::read(scope, &variables).await?;
        let context = context(scope, guardrail).await;
        // A failed context tool is not an error here: the guardrail falls back to its default class.
        let context = context.map_err(|error| format!("its context tool failed with {}", error.code));
        let facts = json!({
            "action": self.action.or(self.name),
            "tool": { "id": self.tool_id, "name": self.name },
            "agent": { "id": scope.gate.agent_id },
            "project": { "id": scope.project },
            "run": { "node_attempt": scope.caller.lineage.node_attempt, "tool_calls": self.counts.of_run },
            "activity": { "actions_1h": self.counts.last_hour, "actions_24h": self.counts.last_day },
            "usage": usage,
        });
        let data = json!({ "args": self.arguments, "runtime": facts, "context": context.as_ref().ok() });
        let (decision, ruling) =
            decide::decide(guardrail, context.as_ref().map(|_| &data).map_err(String::as_str));
        let read = variables.iter().map(|path| ((*path).to_owned(), json!(decide::variable(&data, path))));
        let expires_in = guardrail.expires_in.map_or(EXPIRES_IN, |seconds| seconds.0);
        let version = record.system("version").as_u64();
        Ok((
            GuardrailVerdict { decision, guardrail_id: record.id.clone(), version, ruling, expires_in },
            read.collect(),
        ))
    }
}

/// Decrypts and parses a guardrail's properties.
fn open(runtime: &Runtime, guardrail: &Record) -> Result<Secret<Guardrail>> {
    runtime.open_as(guardrail).map(Secret::new)
}

/// The request's context, with the result of the guardrail's context tool over it or in its place.
async fn context(scope: &Scope<'_>, guardrail: &Guardrail) -> Result<Arguments> {
    let mut context = scope.gate.context.as_object().cloned().unwrap_or_default();
    let Some(id) = &guardrail.context_tool_id else { return Ok(context) };
    let tool = Tool::load(scope.runtime, scope.project, id).await?;
    // The context tool runs without guardrails, which would otherwise recurse.
    let ungated = Gate::default();
    let inner = Scope {
        pipelines: scope.pipelines,
        ..Scope::new(scope.runtime, scope.caller, scope.project, &ungated)
    };
    let called = tool.execute(&inner, None, tool.arguments(scope.caller, Json::Null)?);
    let timed_out = |_| Error::new(Code::UpstreamTimeout, "The context tool took too long");
    let Json::Object(fetched) = tokio::time::timeout(CONTEXT_TIME, called).await.map_err(timed_out)?? else {
        return Err(Error::invalid("The result of a context tool must be an object"));
    };
    if guardrail.context_mode == ContextMode::Replace {
        context.clear();
    }
    context.extend(fetched);
    Ok(context)
}
