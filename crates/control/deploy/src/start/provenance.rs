//! Collects who starts an operation, from where, and why.

use crate::approval::ReviewRecord;
use crate::prepare::PreparedPlan;
use crate::shared::history::{Provenance, StartedIn};
use crate::shared::restore::RestoredResource;
use crate::shared::steps::stack_name;
use formwork_core_model::{Condition, Diagnostic, ErrorCode, Path, Row, Subject, is_target_stack};
use formwork_identity::{ClientReport, Principal};

/// Collects the circumstances from the caller's client, the plan and the review that it applies, if any.
pub(super) fn provenance(
    person: Option<String>,
    principal: &Principal,
    prepared: &PreparedPlan,
    review: Option<&ReviewRecord>,
) -> Provenance {
    let notes = &prepared.notes;
    let mut report = principal.via.report.as_deref().cloned().unwrap_or_default();
    let invocation = report.invocation.take();
    let own = StartedIn { project: report.project.clone(), environment: report.environment.clone() };
    // For a review or a saved plan, describe the source as the planning client reported it.
    if let Some(source) = review.map(|review| &review.doc.report).or(notes.planned_from.as_ref()) {
        let host = report.host;
        let account = report.account;
        let mcp_client = report.mcp_client;
        let message = report.message.or_else(|| source.message.clone());
        // The operation runs with the credentials of the client that applies it, so that one's project comes first.
        let project = report.project.or_else(|| source.project.clone());
        let environment = report.environment.or_else(|| source.environment.clone());
        report = ClientReport { host, account, message, mcp_client, project, environment, ..source.clone() };
    }
    // A review that is applied from its merged source has the files and lines of that commit.
    if let Some(planned) = notes.planned_from.as_ref()
        && review.is_some_and(|review| review.doc.plan_hash != prepared.hash)
    {
        report.commit.clone_from(&planned.commit);
        report.commit_url = None;
        report.dirty = planned.dirty;
    }
    let left = shortfalls(prepared).filter_map(|warning| left_resource(prepared, warning));
    let is_own = own.project == report.project && own.environment == report.environment;
    Provenance {
        person,
        report,
        started_in: (!is_own).then_some(own),
        variables: notes.variables.clone(),
        files: notes.files.clone(),
        is_served: false,
        invocation,
        saved_plan: notes.applied_as,
        review_id: review.map(|review| review.id.clone()),
        submitted_by: review.map(|review| review.doc.submitter.name.clone()),
        approved_by: review.and_then(|review| review.doc.approver_names()),
        emergency: None,
        rollback_to: notes.rollback_to.clone(),
        rotates: notes.rotates.clone(),
        changes: Provenance::count(&prepared.plan),
        object_changes: Provenance::count_objects(&prepared.plan, &prepared.rows),
        has_conditions: prepared.plan.steps.iter().any(|step| {
            step.when != Condition::Always && Provenance::counted_action(&prepared.plan, step).is_some()
        }),
        left: left.chain(notes.left.iter().cloned()).collect(),
    }
}

/// The warnings that a plan leaves a part of its request undone.
pub(super) fn shortfalls(prepared: &PreparedPlan) -> impl Iterator<Item = &Diagnostic> {
    prepared.warnings.iter().filter(|own| own.precise_code.and_then(ErrorCode::shortfall).is_some())
}

/// The resource that a warning is about, as one that the plan leaves.
fn left_resource(prepared: &PreparedPlan, warning: &Diagnostic) -> Option<RestoredResource> {
    let is_named = |row: &&Row| match warning.subject.as_deref() {
        Some(Subject::Row(id)) => row.id == *id,
        _ => !is_target_stack(&row.stack) && warning.path == Path::of(["resources", row.label.as_str()]),
    };
    let row = prepared.rows.iter().find(is_named)?;
    Some(RestoredResource::left(stack_name(&prepared.plan, &row.stack), row, &warning.message))
}
