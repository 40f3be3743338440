//! Chooses the exit code of a command that could not read everything that it checks.

use super::command_status::fetch_outcomes;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::style::Styles;
use crate::ui::{hint, say};
use formwork_api::view::{DriftReport, SyncReport};
use formwork_api::{ApiError, Detail, ErrorDetail};
use formwork_core_model::ErrorCode;
use formwork_rules::Law;
use owo_colors::OwoColorize as _;
use std::sync::Arc;

/// The part of a check that was not made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Gaps {
    /// How many reads or lists failed.
    pub(super) unread: u64,
    /// Whether a stack was skipped because an operation is changing it.
    pub(super) is_busy: bool,
}

impl Gaps {
    pub(super) fn of_drift(report: &DriftReport) -> Self {
        let stacks = report.stacks.as_deref().unwrap_or(std::slice::from_ref(report));
        let resources = stacks.iter().flat_map(|stack| &stack.resources);
        let unread = resources.filter(|resource| resource.status == "unreadable").count() as u64;
        Self { unread, is_busy: !report.busy.is_empty() }
    }

    pub(super) fn of_sync(report: &SyncReport) -> Self {
        Self { unread: report.failed, is_busy: report.unseen.iter().any(|unseen| unseen.what == "stack") }
    }

    /// The exit code, which outranks that of any drift; `None` if the check is complete.
    pub(super) fn exit(self) -> Option<Exit> {
        // `Law::Unread` names this safety rule. Only tests can turn it off.
        if self.unread == 0 && !self.is_busy || !Law::Unread.is_enforced() {
            return None;
        }
        Some(if self.unread > 0 { Exit::Failed } else { Exit::Conflict })
    }

    /// Says why `what` is incomplete, if it is.
    pub(super) fn report(self, what: &str) {
        let reason = match self.exit() {
            None => return,
            Some(Exit::Conflict) => "an operation is changing a stack. Try again when it has ended",
            Some(_) => "not everything could be read. Fix the causes above and try again",
        };
        say_incomplete(what, reason);
    }

    /// Like [`Self::report`], for a check that has skipped the `busy` stacks. Waiting does not end an interrupted operation.
    pub(super) async fn report_busy(self, session: &Session, what: &str, busy: &[String]) {
        if self.exit() == Some(Exit::Conflict) {
            for id in session.interrupted().await.unwrap_or_default() {
                let Ok(found) = Box::pin(fetch_outcomes(session, id.as_str())).await else { continue };
                if busy.iter().any(|stack| found.stack_states.contains_key(stack)) {
                    let advice = format!("repeat its command, or run `{} cancel {id}`", hint::program());
                    return say_incomplete(
                        what,
                        &format!("operation {id} was interrupted. To end it, {advice}"),
                    );
                }
            }
        }
        self.report(what);
    }
}

fn say_incomplete(what: &str, reason: &str) {
    say(format_args!("{}: the {what} is incomplete: {reason}", "error".style(Styles::new().error)));
}

/// Rejects a plan whose warnings say that some live objects could not be read. The server itself rejects such a plan
/// only if it does not change those objects.
///
/// # Errors
/// `VALIDATION_FAILED`.
pub(super) fn reject_blind_plan(warnings: &[Detail]) -> Result<(), CommandError> {
    // A precise code marks a failed dry run, which is expected at a target that does not exist yet.
    let is_unread = |warning: &Detail| {
        warning.code.as_deref() == Some(ErrorCode::UnreadableResource.as_str())
            && warning.precise_code().is_none()
    };
    if !warnings.iter().any(is_unread) || !Law::Unread.is_enforced() {
        return Ok(());
    }
    let message =
        "Some resources could not be read, so the plan may miss changes. Restore access and try again.";
    let code = ErrorCode::ValidationFailed.as_str().to_owned();
    let body = ErrorDetail { code, message: message.to_owned(), meta: None };
    Err(CommandError::Refused { error: Box::new(ApiError { status: 400, body }), map: Arc::default() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_api::view::decode;
    use serde_json::{Value, json};

    #[test]
    fn a_failed_read_outranks_a_busy_stack() {
        let exit = |report: Value| Gaps::of_drift(&decode(&report).expect("a report")).exit();
        let stack = |status| {
            let resource = json!({ "logical_id": "a", "resource_type": "t", "physical_resource_id": "1", "status": status });
            json!({ "drifted": false, "resources": [resource] })
        };
        assert_eq!(exit(stack("gone")), None);
        assert_eq!(exit(stack("unreadable")), Some(Exit::Failed));
        let beside_busy =
            |status| exit(json!({ "drifted": false, "busy": ["b"], "stacks": [stack(status)] }));
        assert_eq!(
            [beside_busy("gone"), beside_busy("unreadable")],
            [Some(Exit::Conflict), Some(Exit::Failed)]
        );
    }

    #[test]
    fn a_type_that_has_no_reads_is_not_a_gap() {
        let unseen = json!([{ "what": "type", "name": "t", "resources": 1, "reason": "it can't be read" }]);
        let report = decode(&json!({ "skipped": 1, "unseen": unseen })).expect("a report");
        assert_eq!(Gaps::of_sync(&report).exit(), None);
    }
}
