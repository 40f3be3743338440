//! Passes the decision on an approval to the orchestration run or workflow task that waits for it.

use crate::guardrails::{Approval, ApprovalSubject};
use crate::{Record, Result, Tx};

/// Passes a decision on, in the transaction that stores it. Every approval, rejection and expiry comes here once, and
/// an error refuses the decision. An agent's follow-up generation has its record by now, and runs after the commit.
pub(super) fn decided(tx: &mut Tx<'_>, record: &Record) -> Result<()> {
    let approval: Approval = record.properties()?;
    match &approval.subject {
        // No run waits for this call; only the agent's follow-up generation does.
        ApprovalSubject::ToolCall { orchestration_run_id: None, .. } => Ok(()),
        ApprovalSubject::ToolCall { orchestration_run_id: Some(run), .. }
        | ApprovalSubject::Node { orchestration_run_id: run, .. } => crate::jobs::wake_run(
            tx,
            &record.project,
            run,
            approval.status == crate::guardrails::Status::Approved,
        ),
        ApprovalSubject::TaskTransition { .. } => crate::jobs::tasks::decided(tx, &record.id, &approval),
    }
}

/// Continues the orchestration run that waits for a stored decision. It runs in this process, so no worker is needed.
pub(super) async fn afterwards(runtime: &crate::Runtime, record: &Record) -> Result<()> {
    if let ApprovalSubject::ToolCall { orchestration_run_id: Some(run), .. }
    | ApprovalSubject::Node { orchestration_run_id: run, .. } = record.properties::<Approval>()?.subject
    {
        crate::jobs::continue_run(runtime, record.project.clone(), run).await;
    }
    Ok(())
}
