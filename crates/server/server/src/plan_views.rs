//! Converts plans to JSON responses.

use crate::failure::{detail, listed_refusal};
use crate::views;
use formwork_api as wire;
use formwork_control as control;
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{Action, Hook, Json, Plan, Step, Unabsorbed, Undo};
use formwork_forma_model::{Lookup, PartStacks, Waiting};
use serde::Serialize;

/// The plan of a formation.
pub(crate) fn formation(planned: control::PlannedForma) -> wire::PlanResult {
    wire::PlanResult {
        changes: planned.changes.into_iter().map(change).collect(),
        unauthorized_actions: planned.unauthorized.into_iter().map(denied).collect(),
        plan_hash: planned.hash.to_string(),
        warnings: planned.warnings.iter().map(detail).collect(),
        refusals: planned.refusals.into_iter().map(listed_refusal).collect(),
        users: planned.users.iter().map(stack_user).collect(),
        refresh: planned.refresh.as_ref().map(refresh),
        rule_checks: planned.rule_checks.map(rule_checks),
        ..Default::default()
    }
}

/// The plan of a formation, as the response to a command on a forma with this one stack.
pub(crate) fn formation_as_stack(mut planned: control::PlannedForma, stack: &str) -> Json {
    for change in &mut planned.changes {
        // A client stops for all drift in this answer.
        change.drift.take_if(|_| change.details.leaves_drift);
        change.details.overwrites_drift |= change.drift.is_some();
    }
    for setting in &mut planned.settings {
        setting.stack = Some(stack.to_owned());
    }
    let changes_required = planned.changes_anything();
    forma(planned, |mut plan| {
        for change in &mut plan.changes {
            change.stack = Some(stack.to_owned());
        }
        // The plan of a template does not announce its hooks or its rollback.
        plan.hooks.clear();
        plan.rolls_back = false;
        let drift = plan.changes.iter().filter_map(overwritten_drift).collect();
        wire::FormaAnswer { command_id: None, changes_required, plan, drift, plan_file: None }
    })
}

/// The drift that a change of a formation overwrites.
fn overwritten_drift(change: &wire::PlanChange) -> Option<wire::ResourceDrift> {
    let status = match change.drift.as_ref()? {
        Unabsorbed::Gone => wire::DriftStatus::Gone,
        Unabsorbed::Changed(_) => wire::DriftStatus::Changed,
    };
    Some(wire::ResourceDrift {
        logical_id: change.logical_id.clone(),
        resource_type: change.resource_type.clone(),
        physical_resource_id: change.physical_resource_id.clone().unwrap_or_default(),
        status,
        changes: Vec::new(),
        reason: None,
        changed_after: None,
        first_seen_at: None,
        place: None,
        patch: None,
    })
}

/// A saved plan of a formation.
pub(crate) fn saved(saved: &control::SavedPlanView) -> wire::SavedPlan {
    wire::SavedPlan {
        plan: views::operation_plan(&saved.plan, saved.hash),
        formation_id: saved.formation.as_ref().map(ToString::to_string),
        created_at: saved.created_at.into(),
        refusals: saved.refusals.iter().cloned().map(listed_refusal).collect(),
        refresh: saved.refresh.as_ref().map(refresh),
        rule_checks: saved.rule_checks.map(rule_checks),
    }
}

/// Converts an action of a plan that the caller is not allowed.
fn denied(denied: control::DeniedAction) -> wire::UnauthorizedAction {
    wire::UnauthorizedAction {
        logical_id: denied.logical_id,
        resource_type: denied.resource_type.to_string(),
        action: denied.action,
    }
}

/// Converts the report of which objects the plan read, and of the drift that was known already.
fn refresh(report: &control::RefreshReport) -> wire::PlanRefresh {
    let known_drift = report.known_drift.iter().map(|change| wire::KnownDrift {
        stack: change.stack.clone(),
        logical_id: change.label.to_string(),
        resource_type: change.type_name.to_string(),
        status: String::from(if change.is_gone { "gone" } else { "changed" }),
        paths: change.paths.iter().map(formwork_core_model::Path::pointer).collect(),
        first_seen_at: change.since.into(),
    });
    wire::PlanRefresh {
        mode: report.mode.name().to_owned(),
        unread: report.unread,
        oldest_read_at: report.last_read.map(|(oldest, _)| oldest.into()),
        newest_read_at: report.last_read.map(|(_, newest)| newest.into()),
        last_read_unknown: report.last_read_unknown,
        known_drift: known_drift.collect(),
    }
}

fn stack_user(entry: &control::StackUser) -> wire::StackUser {
    wire::StackUser {
        stack: entry.user.as_ref().map(|user| user.name.clone()),
        source_file: entry.user.as_ref().and_then(|user| user.source_file.clone()),
        upstream: entry.upstream.clone(),
        effect: entry.effect.as_str().to_owned(),
        values: entry.values.iter().cloned().collect(),
    }
}

fn rule_checks(checks: control::RuleChecks) -> wire::RuleChecks {
    wire::RuleChecks { rules: checks.rules, changes: checks.changes }
}

/// The response to a command on a forma. `answer` wraps the converted plan in the response's type.
pub(crate) fn forma(
    planned: control::PlannedForma,
    answer: impl FnOnce(wire::PlanResult) -> wire::FormaAnswer,
) -> Json {
    let mut plan = forma_plan(planned);
    // The properties may be large, and converting would copy them. So they are moved around the conversion.
    let take = |diff: &mut wire::PlanDiff| (diff.desired.take(), diff.current.take());
    let diffs: Vec<_> = plan.changes.iter_mut().map(|change| change.diff.as_mut().map(take)).collect();
    let mut answer = serde_json::json!(answer(plan));
    for (change, diff) in answer["plan"]["changes"].as_array_mut().into_iter().flatten().zip(diffs) {
        if let Some((desired, current)) = diff {
            change["diff"]["desired"] = desired;
            change["diff"]["current"] = current.unwrap_or_default();
        }
    }
    answer
}

/// The plan of a forma, in which each change names its stack.
fn forma_plan(mut planned: control::PlannedForma) -> wire::PlanResult {
    let changes = std::mem::take(&mut planned.changes);
    let with_stack = |found: control::PlanChange| {
        let stack = planned.plan.stack(&found.stack);
        wire::PlanChange { stack: stack.map(|stack| stack.key.name.to_string()), ..change(found) }
    };
    let restores = planned.plan.restore == Some(RestoreRole::Apply);
    wire::PlanResult {
        changes: changes.into_iter().map(with_stack).collect(),
        settings: planned.settings.iter().map(setting).collect(),
        lookups: planned.lookups.iter().map(lookup_view).collect(),
        parts: planned.composition.parts.iter().map(part).collect(),
        waiting: planned.composition.waiting.iter().map(waiting).collect(),
        hooks: hooks(&planned.plan),
        restores,
        rolls_back: !restores && planned.plan.steps.iter().any(|step| step.undo == Undo::DeleteCreated),
        ..formation(planned)
    }
}

fn part(part: &PartStacks) -> wire::PlanPart {
    wire::PlanPart { source: part.source.clone(), stacks: part.stacks.clone() }
}

/// Converts a forma that a plan leaves out.
pub(crate) fn waiting(waiting: &Waiting) -> wire::WaitingForma {
    let waits_for = waiting.waits_for.iter().map(|awaited| wire::AwaitedOutput {
        stack: awaited.stack.clone(),
        output: awaited.output.clone(),
        resource: awaited.resource.clone(),
    });
    wire::WaitingForma {
        source: waiting.source.clone(),
        stacks: waiting.stacks.clone(),
        chart: waiting.chart.as_ref().map(|chart| chart.label.clone()),
        waits_for: waits_for.collect(),
    }
}

/// The hooks that a plan runs, followed by those that would run if it failed.
fn hooks(plan: &Plan) -> Vec<wire::PlannedHook> {
    let mut views = Vec::new();
    let mut add = |step: &Step, hooks: &[Hook], on_failure: bool| {
        for hook in hooks {
            let stack = plan.stack(&step.stack);
            views.push(wire::PlannedHook {
                event: hook.event.clone(),
                kind: hook.kind.clone(),
                name: hook.name.clone(),
                stack: stack.map(|stack| stack.key.name.to_string()),
                logical_id: step.label.to_string(),
                on_failure,
            });
        }
    };
    let with_hooks = || plan.steps.iter().filter_map(|step| Some((step, step.hooks.as_deref()?)));
    for (step, hooks) in with_hooks() {
        add(step, &hooks.run, false);
    }
    // A restore returns updates in the order of the apply. Then it deletes in the reverse order, as a rollback does.
    let restores = plan.restore == Some(RestoreRole::Apply);
    let (creates, updates): (Vec<_>, Vec<_>) =
        with_hooks().partition(|(step, _)| step.action == Action::Create);
    for (step, hooks) in updates.into_iter().chain(creates.into_iter().rev()) {
        if restores || step.undo == Undo::DeleteCreated {
            add(step, &hooks.on_failure, true);
        }
    }
    views
}

/// Converts a change, without its stack.
fn change(change: control::PlanChange) -> wire::PlanChange {
    wire::PlanChange {
        details: change_details(&change),
        effect: effect(&change.details),
        cause: cause(&change),
        stack: None,
        logical_id: change.logical_id,
        resource_type: change.resource_type.to_string(),
        action: change.action.to_owned(),
        physical_resource_id: change.physical_resource_id.map(|id| id.to_string()),
        diff: change.diff,
        drift: change.drift,
        place: change.place.as_ref().map(Into::into),
    }
}

/// Adds the members of one object to another.
pub(crate) fn merge(object: &mut Json, more: &impl Serialize) {
    if let (Some(object), Ok(Json::Object(more))) = (object.as_object_mut(), serde_json::to_value(more)) {
        object.extend(more);
    }
}

/// Converts a change's targets, changed properties, warnings and inner changes.
fn change_details(change: &control::PlanChange) -> wire::ChangeDetails {
    let details = &change.details;
    let inner_changes = details.inner_changes.iter().map(|inner| wire::InnerChange {
        address: inner.address.clone(),
        action: formwork_core_model::as_text(&serde_json::json!(inner.action)),
        moved_from: inner.moved_from.clone(),
        properties: inner.properties.iter().map(property).collect(),
        id: inner.id.clone(),
        destroys: inner.destroys(),
        place: inner.place.as_ref().map(Into::into),
    });
    wire::ChangeDetails {
        target: details.target.as_ref().map(ToString::to_string),
        new_target: details.new_target.as_ref().map(ToString::to_string),
        has_other_targets: details.has_other_targets,
        properties: details.properties.as_ref().map(|all| all.iter().map(property).collect()),
        settings: details.settings.iter().map(property).collect(),
        outputs: details.outputs.iter().map(ToString::to_string).collect(),
        defaults: details.defaults.iter().map(property).collect(),
        overwrites_drift: details.overwrites_drift,
        conditional: details.is_conditional,
        depends_on: details.depends_on.clone(),
        also_deletes: details.also_deletes.clone(),
        also_deletes_more: details.also_deletes_more,
        keeps_object: details.keeps_object,
        moved_from: details.moved_from.iter().map(|(what, old)| ((*what).to_owned(), old.clone())).collect(),
        warnings: details.warnings.clone(),
        inner_changes: inner_changes.collect(),
    }
}

/// Converts the action that a change is displayed as, and whether it destroys anything.
fn effect(details: &control::ChangeDetails) -> wire::ChangeEffect {
    let mut view = wire::ChangeEffect::new(details.shown_action.clone(), details.destroys());
    view.new_deletion_policy =
        details.new_deletion_policy().map(|policy| formwork_core_model::as_text(&serde_json::json!(policy)));
    view
}

/// The links of a change's cause, with their kinds. A plan from the store or a file has only the links' texts, so the
/// kinds are inferred from those.
fn cause(change: &control::PlanChange) -> Vec<wire::CauseLink> {
    let Some(cause) = &change.cause else { return Vec::new() };
    let mut links = views::cause(cause);
    let kinds: Option<Vec<_>> = cause.0.iter().map(|link| link.kind).collect();
    let kinds = kinds.unwrap_or_else(|| {
        wire::stored_plans::cause_kinds(&change.logical_id, links.iter().map(|link| link.text.as_str()))
    });
    for (link, kind) in links.iter_mut().zip(kinds) {
        link.kind = Some(kind);
    }
    links
}

fn property(change: &control::PropertyChange) -> wire::PropertyChange {
    let mut view = wire::PropertyChange::new(&change.name, change.before.as_ref(), change.after.as_ref());
    view.forces_replacement = change.forces_replacement.iter().map(ToString::to_string).collect();
    for (path, parts) in &change.partial_texts {
        view.add_partial_text(path, serde_json::json!(parts));
    }
    view.unordered = change.unordered;
    view.place = change.place.as_ref().map(Into::into);
    view
}

/// Converts the change of a setting, such as a stack's output.
fn setting(change: &control::SettingChange) -> wire::SettingChange {
    let mut view = wire::PropertyChange::plain(&change.name, change.before.as_ref(), change.after.as_ref());
    // The value of a secret output is the mask.
    for value in [&mut view.before, &mut view.after].into_iter().flatten() {
        if *value == formwork_core_model::mask() {
            *value = serde_json::json!({ wire::PropertyChange::SECRET: null });
        }
    }
    view.place = change.place.as_ref().map(Into::into);
    wire::SettingChange {
        kind: change.kind.clone(),
        stack: change.stack.clone(),
        effect: change.effect.clone(),
        change: view,
    }
}

/// Converts a lookup to its form in a response.
pub(crate) fn lookup_view(lookup: &Lookup) -> wire::Lookup {
    wire::Lookup {
        kind: lookup.kind.as_str().to_owned(),
        name: lookup.name.clone(),
        target: lookup.target.clone(),
        arguments: lookup.arguments.clone(),
        values: lookup.values.clone(),
        references: lookup.references.clone(),
    }
}
