//! Refuses a plan that changes a guarded stack or the place that its targets lead to, unless the plan is that of an
//! approved review. Such a plan runs at most once.
//!
//! The review is marked as applied in the transaction that begins its operation.

mod destinations;
mod other_types;
mod own_objects;
mod own_updates;
mod places;
mod properties;
mod restricted;
mod touched;

use crate::approval::{
    AppliedReview, PlaceRecord, RefusedChange, Requirement, Requirements, ReviewRecord, approval_required,
    stacks_in_words,
};
use crate::assess::GuardContext;
use crate::assess::assessment::{AffectedStacks, Assessment, RefusalKind};
use crate::assess::emergency::{Emergency, may_skip_approval};
use crate::prepare::PreparedPlan;
use crate::shared::history::leaves;
use crate::shared::request::Intent;
use formwork_access::actors::RECONCILER;
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{Diagnostic, ErrorCode, Path, RowRef, same};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// Finds the approvals that the plan needs, then accepts its review or emergency, or else refuses it.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = *context;
    let mut required = Requirements::load(&*assessor.services.reader, &plan.project).await?;
    let taken_over = assessment.facts.places.taken_over();
    let changed = assessor.approvals.changed_stacks(plan);
    let mut guarded = assessor.approvals.guarded_stacks(&required, plan, &taken_over).await?;
    let stored_places = required.places.clone();
    // The plan also needs the approval of stacks that it does not change, if it reaches their places or objects.
    let mut guardians = Box::pin(places::guardians(context, &mut assessment.facts, &mut required)).await?;
    if !required.stacks.is_empty() {
        let deleted = super::in_use::PlatformChanges::from_context(context).deleted;
        for name in assessor.approvals.reached_by_deletion(&plan.project, &deleted, false).await? {
            guardians.insert(name, "A delete would take one of its objects along, or detach it.".to_owned());
        }
    }
    let reached = guardians.keys().cloned().collect();
    guardians.retain(|name, _| !guarded.contains_key(name));
    for name in guardians.keys() {
        guarded.extend(required.stacks.get(name).map(|requirement| (name.clone(), *requirement)));
    }
    // Nobody has approved the values of a stack without a requirement.
    let has_approved_values = changed.iter().all(|name| guarded.contains_key(name));
    assessment.stacks = AffectedStacks {
        changed,
        guarded: guarded.keys().cloned().collect(),
        reasons: guardians.clone(),
        reached,
        targets_of_own_updates: assessment.facts.targets_of_own_updates.clone(),
    };

    // First case: the request applies a review.
    let needs_operation = prepared.needs_operation(assessor.services.conventions);
    if needs_operation && let Some(id) = &context.options.review_id {
        let record = approved_review(context, id, &required, &guarded, &assessment.stacks.reached).await?;
        let new_requirements = changed_requirements(context, required, &stored_places);
        assessment.facts.review = Some(AppliedReview { record, new_requirements });
        return Ok(());
    }
    // The approval of an apply covers its restore, since the plan's hash says that there is one.
    if guarded.is_empty() || matches!(plan.restore, Some(RestoreRole::Restore { .. })) {
        return Ok(());
    }
    // Neither a plan file nor a review keeps an emergency, and only an operation can record one.
    if let Some(reason) = &context.options.emergency
        && needs_operation
        && matches!(context.intent, Intent::Preview | Intent::Run)
    {
        let new_requirements = changed_requirements(context, required, &stored_places);
        let emergency =
            Emergency { reason: reason.clone(), stacks: guarded.into_keys().collect(), new_requirements };
        return emergency.assess(context, assessment).await;
    }
    let message = format!(
        "This plan needs approval: it changes {}",
        stacks_in_words(caller, &plan.project, guarded.keys())
    );
    let mut warning = Diagnostic::warning(ErrorCode::ProtectedResource, Path::root(), message);
    let reason = guardians.into_values().next();
    warning.notes.extend(reason.clone());
    assessment.warn_before_start(
        warning.refined(ErrorCode::NeedsApproval).hint("add `--submit` to request a review"),
    );

    let advice = if needs_operation {
        // Auto-reconcile needs no approval to restore values that were approved before.
        if caller.actor.as_str() == RECONCILER && has_approved_values && only_restores(prepared) {
            return Ok(());
        }
        if may_skip_approval(caller, &plan.project, guarded.keys()) {
            "Add `--submit` to request a review, or `--emergency REASON` if the change cannot wait for one."
        } else {
            "Add `--submit` to request a review."
        }
    } else {
        // A plan that starts no operation needs approval only if it takes a target over.
        if taken_over.is_empty() {
            return Ok(());
        }
        // Only the plan of a forma shows a takeover as a change, which a review needs.
        "Submit the takeover with `formwork plan --take-over --submit`."
    };
    // No earlier guard has stopped the run, so this refusal is the one that does.
    if context.intent == Intent::Run && !context.options.dry_run {
        let stacks = &assessment.stacks;
        let subjects = stacks.changed.iter().map(String::as_str).collect();
        let refused = RefusedChange {
            project: &plan.project,
            action: caller.action(),
            stacks: &stacks.guarded,
            subjects,
        };
        assessor.approvals.audit_refusal(caller, refused).await?;
    }
    let advice = reason.map_or_else(|| advice.to_owned(), |reason| format!("{reason} {advice}"));
    assessment.refuse(
        RefusalKind::NeedsApproval,
        approval_required(caller, &plan.project, guarded.keys(), &advice),
    );
    Ok(())
}

/// The review that a request names, if its approval covers the plan.
///
/// # Errors
/// `APPROVAL_REQUIRED` if it is pending; `PLAN_OUTDATED` if it does not cover the plan.
async fn approved_review(
    context: &GuardContext<'_>,
    id: &str,
    required: &Requirements,
    guarded: &BTreeMap<String, Requirement>,
    reached: &BTreeSet<String>,
) -> Result<ReviewRecord, ControlError> {
    let found = ReviewRecord::load(&*context.assessor.services.reader, id).await?;
    let mut record = found.ok_or_else(|| ControlError::not_found("Review", id))?;
    context.assessor.approvals.tally(&mut record, required).await?;
    record.check_approved()?;
    let covered = context.options.equivalent_plan.unwrap_or(record.doc.plan_hash);
    if record.project != context.plan.project || covered != context.prepared.hash {
        let message = "The approval does not cover this plan, which has changed. Submit it again.";
        return Err(ControlError::new(ErrorCode::PlanOutdated, message));
    }
    // Only now may it show that another part reaches a stack, whose approvers must then have seen the whole plan.
    if !record.doc.separable.is_disjoint(reached) {
        record.doc.separable.retain(|name| !reached.contains(name));
        context.assessor.approvals.tally(&mut record, required).await?;
    }
    let uncovered: Vec<&String> = guarded
        .keys()
        .filter(|name| !record.doc.affected.contains(*name) || record.doc.lacking.contains_key(*name))
        .collect();
    if !uncovered.is_empty() {
        // A submitter who may only plan cannot ask a new target where it leads.
        let message = format!(
            "The approval does not cover {}, which this plan changes too. Submit it again, with the permission to apply it.",
            stacks_in_words(context.caller, &record.project, uncovered.into_iter())
        );
        return Err(ControlError::new(ErrorCode::PlanOutdated, message));
    }
    Ok(record)
}

/// Carries the requirements of renamed stacks over to their new names, so that a rename cannot lift one. Returns the
/// project's requirements if they now differ from the stored ones.
fn changed_requirements(
    context: &GuardContext<'_>,
    mut required: Requirements,
    stored_places: &BTreeMap<String, PlaceRecord>,
) -> Option<Requirements> {
    let mut is_carried = false;
    for (old, new) in context.assessor.services.conventions.renamed_stacks(context.plan) {
        let Some(requirement) = required.stacks.get(&old).copied() else { continue };
        let known = required.stacks.entry(new.clone()).or_insert(requirement);
        *known = known.and(requirement);
        if let Some(record) = required.places.remove(&old) {
            required.places.entry(new).or_default().absorb(record);
        }
        is_carried = true;
    }
    required.places.retain(|_, record| *record != PlaceRecord::default());
    (is_carried || required.places != *stored_places).then_some(required)
}

/// Whether a plan sends only the values that were last sent, and so approved. A reference may have another value by
/// now.
fn only_restores(prepared: &PreparedPlan) -> bool {
    let rows: BTreeMap<_, _> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
    prepared.plan.steps.iter().filter(|step| step.changes_state()).all(|step| {
        let RowRef::Existing(id) = &step.row else { return true };
        let Some(after) = &step.after else { return true };
        let Some(object) = rows.get(id).and_then(|row| row.current.as_ref()) else { return true };
        leaves(&object.sent).iter().all(|path| {
            // An unknown value comes from an object that this plan restores.
            let planned = after.at(path).and_then(|value| value.comparable());
            planned.zip(object.sent.at(path)).is_none_or(|(planned, sent)| same(&planned, &sent.comparable()))
        })
    })
}
