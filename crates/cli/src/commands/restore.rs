//! Follows the restore of an apply that has failed, and shows its report.

use super::answer::read_as;
use super::apply_report::ApplyReport;
use super::command_status::fetch_outcomes;
use super::{deploy, unfinished_rotation};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::{Session, Stopping};
use crate::ui::{self, hint, say};
use formwork_api::{Client, CommandStatus, Operation, OperationDetails, RestoreReport};
use formwork_client::session::Involvement;
use formwork_core_model::OperationStatus;
use formwork_core_model::restore::restore_id;
use formwork_rules::Backoff;
use serde_json::{Value, json};

/// The pauses between polls for the start of a restore.
const BACKOFF: Backoff = Backoff::from_millis(20, 1_000);

/// Fetches an operation that has ended, and gives `report` its document. After a failure, it follows the restore and lists
/// the unfinished rotations. Returns `None` if the user leaves earlier.
pub(super) async fn fetch_ended(
    session: &Session,
    id: &str,
    outcomes: &mut CommandStatus,
    is_machine: bool,
    report: &mut ApplyReport,
) -> Result<Option<Operation>, CommandError> {
    let ended = session.client().get_operation(id).await?;
    let mut document = if is_machine { json!(ended.operation) } else { Value::Null };
    // With `--on-failure restore`, a second operation undoes the failed one. Follow that too.
    if ended.operation.status != OperationStatus::Succeeded
        && Box::pin(follow(session, id, outcomes, is_machine.then_some(&mut document))).await?.is_some()
    {
        return Ok(None);
    }
    Box::pin(unfinished_rotation::report(session, &ended)).await;
    report.set_document(document);
    Ok(Some(ended))
}

/// Waits for the restore of a failed apply, if it has one. The report is added to the `document` of machine output, or else
/// printed, and the apply's `outcomes` are read again. Returns an exit code only if the user leaves earlier.
async fn follow(
    session: &Session,
    apply: &str,
    outcomes: &mut CommandStatus,
    document: Option<&mut Value>,
) -> Result<Option<Exit>, CommandError> {
    let Some(mut report) = report_of(session, apply).await? else { return Ok(None) };
    // The restore has not been planned yet. Wait for that, unless the user leaves.
    if report.status == "pending" {
        session.set_started(Some(restore_id(&apply.into()).as_str()));
        let mut stopping = session.listen();
        tokio::select! {
            started = started(session, apply) => report = started?,
            error = session.attend(apply, Involvement::Started) => return Err(error.into()),
            _ = stopping.wait_for(|stopping| *stopping == Stopping::Now) => {
                say(format_args!(
                    "restore: not started yet; to see its result, run `{} get-operation {apply}`",
                    hint::program()
                ));
                return Ok(Some(Exit::Interrupted));
            }
        }
        session.set_started(None);
    }
    if let Some(operation) = report.operation_id.clone() {
        if let Some(exit) = deploy::follow_restore(session, &operation).await? {
            return Ok(Some(exit));
        }
        report = report_of(session, apply).await?.unwrap_or(report);
        *outcomes = fetch_outcomes(session, apply).await?;
    }
    if let Some(document) = document {
        document["restore"] = json!(report);
        return Ok(None);
    }
    if report.operation_id.is_some() {
        say(format_args!("the restore has ended"));
    }
    ui::json::print_text(&(ui::restore::render(&report) + "\n"))?;
    Ok(None)
}

/// Waits until the restore has been planned.
async fn started(session: &Session, apply: &str) -> Result<RestoreReport, CommandError> {
    let mut round = 0;
    loop {
        tokio::time::sleep(BACKOFF.delay(round)).await;
        let report = report_of(session, apply).await?.unwrap_or_default();
        if report.status != "pending" {
            return Ok(report);
        }
        round = round.saturating_add(1);
    }
}

/// Fetches the report on the restore of the operation `apply`; `None` if it has no restore.
async fn report_of(session: &Session, apply: &str) -> Result<Option<RestoreReport>, CommandError> {
    let path = format!("/operations/{}", Client::segment(apply));
    Ok(read_as::<OperationDetails>(session.client(), &path, &[]).await?.restore)
}
