//! Checks the user's `--adopt` and `--discard` decisions about creates whose outcome is unknown, also inside modules.
//! Each create that needs a decision must have one, and each decision must be usable.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::guards::modules::ModuleDecisions;
use crate::shared::request::Intent;
use crate::shared::request::decisions::decided_steps;
use formwork_core_model::{Action, Diagnostic, ErrorCode, Path, Plan, Row, RowId, Step};
use formwork_engine_core::{is_decidable, needs_decision, shortest_name};
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use serde_json::json;
use std::collections::HashMap;

/// Matches the decisions to the plan, reports the creates that lack one, and records the decisions for the start.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = *context;
    let modules = ModuleDecisions::from_decisions(prepared, &context.options.decisions)?;
    let decided = decided_steps(plan, &prepared.rows, &modules.others)?;
    // The open calls of a locked stack are those that its operation has yet to finish.
    if !assessment.facts.is_locked {
        for (step, row) in unknown_creates(plan, &prepared.rows) {
            if !decided.contains_key(&step.id) {
                report_undecided(context, step, row, assessment);
            }
        }
        // The engine reads the adopted objects when it begins, so a run would read them twice.
        if context.intent != Intent::Run
            && let Err(error) =
                assessor.engine.check_decisions(plan, &prepared.rows, &caller.actor, decided.clone()).await
        {
            assessment.refuse(RefusalKind::Foreseen, assessor.locks.not_begun(caller, error, plan).await);
        }
    }
    for refusal in modules.refusals {
        // A plan file gets its decisions only when it is applied.
        if prepared.takes_decisions_later {
            assessment.warn_before_start(warning(refusal.message));
        } else {
            assessment.refuse(RefusalKind::Blocked, refusal);
        }
    }
    assessment.facts.decided_steps = decided;
    assessment.facts.decided_objects = modules.decided;
    Ok(())
}

fn warning(message: String) -> Diagnostic {
    Diagnostic::warning(ErrorCode::OutcomeUnknownDiagnostic, Path::root(), message)
}

/// The steps that resolve a create of unknown outcome, with their rows.
fn unknown_creates<'p>(plan: &'p Plan, rows: &'p [Row]) -> impl Iterator<Item = (&'p Step, &'p Row)> {
    let is_open = |row: &&Row| row.intent.as_ref().is_some_and(|intent| is_decidable(plan, intent));
    let open: HashMap<&RowId, &Row> = rows.iter().filter(is_open).map(|row| (&row.id, row)).collect();
    let resolves = plan.steps.iter().filter(|step| step.action == Action::Resolve);
    resolves.filter_map(move |step| Some((step, *open.get(step.row.existing()?)?)))
}

/// Warns of a create without a decision, and foresees its failure if Formwork cannot find its object by itself.
fn report_undecided(context: &GuardContext<'_>, step: &Step, row: &Row, assessment: &mut Assessment) {
    let plan = context.plan;
    let name = shortest_name(plan, step);
    let word = shell_word(&name);
    let flags = format!("`--adopt {word}=ID` if it exists, or `--discard {word}` if it does not");
    let is_stuck = needs_decision(plan, row);
    let first = if is_stuck { "Look" } else { "Formwork tries to find it first. If that fails, look" };
    let message = format!(
        "The outcome of an earlier create of `{name}` is unknown, so its object may exist. {first} for it at the \
         provider, and pass {flags}"
    );
    let declared =
        plan.steps.iter().filter(|other| other.row == step.row).find_map(|other| other.place.clone());
    assessment.warn_before_start(warning(message).at(declared));
    if is_stuck && !context.prepared.takes_decisions_later {
        let message = format!("`{name}` needs a decision: pass {flags}.");
        let meta =
            json!({ "logical_id": step.label, "resource_type": step.type_name, "unknown_outcome": name });
        assessment.refuse(
            RefusalKind::Foreseen,
            ControlError::new(ErrorCode::OutcomeUnknown, message).with_meta(meta).about(step),
        );
    }
}
