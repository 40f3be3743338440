//! Stores the decision on an approval: approved, rejected or expired. A decision on an agent's tool call also starts
//! a follow-up generation, which is a new run of the agent that makes the call or is told why it did not run.

use crate::generation::{self, Decided, FollowUp};
use crate::guardrails::approvals::{APPROVAL, Resolution, Waiting};
use crate::guardrails::{Approval, ApprovalSubject, Status};
use crate::tools::{Tool, check_arguments};
use crate::{Code, Error, Permit, Record, Result, Runtime, Tx, conversations};
use serde::Deserialize;

/// The error for a decision on an approval that has expired.
pub(super) fn expired(approval: &Record) -> Error {
    Error::new(Code::ApprovalExpired, format!("Approval '{}' has expired. Ask for it again.", approval.id))
}

/// Fails if the approval is already approved, rejected or expired.
pub(super) fn ensure_pending(approval: &Record) -> Result<()> {
    match approval.properties::<Approval>()?.status {
        Status::Pending => Ok(()),
        Status::Expired => Err(expired(approval)),
        status => {
            let message = format!("Approval '{}' is already {}.", approval.id, status.as_str());
            Err(Error::new(Code::ApprovalAlreadyResolved, message))
        }
    }
}

/// The one property of an agent that a decision needs.
#[derive(Deserialize)]
struct Agent {
    on_approval_expiry: Option<OnExpiry>,
}

/// Whether an agent stops when its approval expires (`Terminate`), or continues and is told of the expiry (`React`).
#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "snake_case")]
enum OnExpiry {
    Terminate,
    React,
}

/// A decision to store.
#[derive(Clone)]
pub(super) struct Decision {
    pub(super) approval: Record,
    pub(super) resolution: Resolution,
    /// The authorisation to write to the audit log. An expiry has none.
    pub(super) permit: Option<Permit>,
}

impl Decision {
    /// Stores the decision, unless another came first. An agent's call is approved only if its follow-up generation can
    /// start. A rejection or expiry is stored even if the agent cannot be told of it.
    pub(super) async fn store(self, runtime: &Runtime) -> Result<Record> {
        let approval: Approval = self.approval.properties()?;
        if let ApprovalSubject::ToolCall { agent_id, .. } = &approval.subject
            && let Some(decided) = self.for_agent(runtime, &approval, agent_id).await?
        {
            // This stores the decision too, in the transaction that creates the follow-up generation.
            match Box::pin(self.clone().follow_up(runtime, decided)).await {
                Err(error) if self.resolution.status != Status::Approved => {
                    tracing::warn!(approval = self.approval.id, %error, "the agent is not told of a decision");
                }
                stored => return stored,
            }
        }
        runtime.write(move |tx| self.write(tx)).await
    }

    /// Refuses to approve a call whose tool's destination has changed since the approval was filed, or whose edited
    /// arguments do not match the tool's schema.
    pub(super) async fn check_call(&self, runtime: &Runtime) -> Result<()> {
        let Approval { subject, proposed_action: Some(proposed), .. } = self.approval.properties()? else {
            return Ok(());
        };
        let project = &self.approval.project;
        let mut tool = None;
        if let Some(id) = &proposed.tool_id
            && let Some(record) = runtime.find(project, "tool", id).await?
        {
            let destination = self.approval.system_part::<Waiting>()?.destination;
            let found = Tool::from_record(runtime, &record)?;
            // An `approval` node only shows a call, and so has no destination.
            if destination.is_some() {
                found.ensure_same_destination(runtime, project, destination.as_deref()).await?;
            }
            tool = Some(found);
        }
        let Some(edited) = &self.resolution.edited_arguments else { return Ok(()) };
        // The schema of an inline tool, or of one action of a tool, is stored only in the agent's paused state.
        if matches!(subject, ApprovalSubject::ToolCall { .. })
            && (tool.is_none() || proposed.action.is_some())
        {
            // `held` is the tool call that waits for this approval.
            let held = self.decrypt_follow_up(runtime)?.held;
            return check_arguments(&held.call.tool_name, &held.parameters, edited);
        }
        tool.map_or(Ok(()), |tool| tool.check(runtime, proposed.action.as_deref(), edited))
    }

    /// Decrypts the state that the follow-up generation starts from.
    fn decrypt_follow_up(&self, runtime: &Runtime) -> Result<FollowUp> {
        let sealed = self.approval.system_part::<Waiting>()?.paused.unwrap_or_default();
        serde_json::from_value(runtime.unseal(&self.approval.id, &sealed)?)
            .map_err(|_| Error::internal("the state of an approval cannot be read"))
    }

    /// The input of the agent's follow-up generation, or `None` if the agent does not continue.
    async fn for_agent(
        &self,
        runtime: &Runtime,
        approval: &Approval,
        agent: &str,
    ) -> Result<Option<Decided>> {
        let proposed = approval.proposed_action.clone().unwrap_or_default();
        let why = match (self.resolution.status, &self.resolution.resolution_reason) {
            (Status::Approved, _) => {
                let arguments = self.resolution.edited_arguments.clone().unwrap_or(proposed.arguments);
                return Ok(Some(Decided::Run(arguments)));
            }
            (Status::Rejected, Some(reason)) => format!("it was rejected. The reason: {reason}"),
            _ => {
                // The approval has expired. The agent continues only if it has `on_approval_expiry: react`.
                let agent = runtime.find(&self.approval.project, "agent", agent).await?;
                let agent = agent.map(|agent| agent.properties::<Agent>()).transpose()?;
                if agent.and_then(|agent| agent.on_approval_expiry) != Some(OnExpiry::React) {
                    return Ok(None);
                }
                "nobody approved it in time.".to_owned()
            }
        };
        let tool = proposed.tool_name.unwrap_or_default();
        let id = &self.approval.id;
        Ok(Some(Decided::Tell(format!(
            "The call of `{tool}` that waited for approval {id} did not run: {why}"
        ))))
    }

    /// Starts the agent's follow-up generation, and stores the decision in the same transaction.
    async fn follow_up(mut self, runtime: &Runtime, decided: Decided) -> Result<Record> {
        let mut follow_up = self.decrypt_follow_up(runtime)?;
        // The conversation may have gained messages while the call waited.
        conversations::catch_up(runtime, &mut follow_up).await?;
        generation::follow_up(runtime, follow_up, decided, move |tx, id| {
            self.resolution.follow_up_generation_id = Some(id.to_owned());
            self.write(tx)
        })
        .await
    }

    /// Stores and audits the decision, and passes it to the run or task that waits for it.
    fn write(self, tx: &mut Tx<'_>) -> Result<Record> {
        // Read again inside the transaction, so that only one of two concurrent decisions is stored.
        let approval = tx.get(&self.approval.project, APPROVAL, &self.approval.id)?;
        ensure_pending(&approval)?;
        self.permit.map_or(Ok(()), |permit| tx.audit(permit))?;
        let approval = self.resolution.write(tx, &approval)?;
        pass_on(tx, &approval)?;
        Ok(approval)
    }
}

/// Passes a decision to the orchestration run or workflow task that waits for it, in the transaction that stores it.
/// Every approval, rejection and expiry comes here once, and an error refuses the decision. An agent's follow-up generation
/// has its record by now, and runs after the commit.
fn pass_on(tx: &mut Tx<'_>, record: &Record) -> Result<()> {
    let approval: Approval = record.properties()?;
    match &approval.subject {
        // No run waits for this call; only the agent's follow-up generation does.
        ApprovalSubject::ToolCall { orchestration_run_id: None, .. } => Ok(()),
        ApprovalSubject::ToolCall { orchestration_run_id: Some(run), .. }
        | ApprovalSubject::Node { orchestration_run_id: run, .. } => {
            crate::jobs::wake_run(tx, &record.project, run, approval.status == Status::Approved)
        }
        ApprovalSubject::TaskTransition { .. } => crate::jobs::tasks::decided(tx, &record.id, &approval),
    }
}

/// Continues the orchestration run that waits for a stored decision. It runs in this process, so no worker is needed.
pub(super) async fn continue_waiting_run(runtime: &Runtime, record: &Record) -> Result<()> {
    if let ApprovalSubject::ToolCall { orchestration_run_id: Some(run), .. }
    | ApprovalSubject::Node { orchestration_run_id: run, .. } = record.properties::<Approval>()?.subject
    {
        crate::jobs::continue_run(runtime, record.project.clone(), run).await;
    }
    Ok(())
}
