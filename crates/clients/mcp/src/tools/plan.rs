//! The MCP tools `plan`, which plans a source and keeps the plan for `apply`, and `get_plan`, which shows more of a
//! plan.

use super::Call;
use super::source::{at, source};
use crate::failure::{Audience, all_problems, flag_note, problems, reworded, tool_hint};
use crate::plans::{self, KeptPlan};
use crate::{Failure, Get, Job, PlanJob, limit};
use formwork_api::view::{Change, FormaResult};
use formwork_api::{Client, ErrorDetail, SettingChange, ShownAction};
use formwork_model::ErrorCode;
use serde::Deserialize;
use serde_json::{Map, Value, json};

const ID_PREFIX: &str = "plan_";
/// The most warnings beside the changes.
const SHOWN_WARNINGS: usize = 5;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Make {
    file: Option<String>,
    variables: Map<String, Value>,
    destroy: bool,
    patch: bool,
    overwrite_drift: bool,
    formation: Option<String>,
}

/// The tool `plan`: plans a source, keeps the plan, and returns its summary with the next step.
pub(super) async fn make(call: &Call<'_>, arguments: Make) -> Result<Value, Failure> {
    let Make { file, variables, destroy, patch, overwrite_drift, formation } = arguments;
    if destroy && (patch || overwrite_drift) {
        return Err(Failure::invalid("`destroy` cannot be combined with `patch` or `overwrite_drift`."));
    }
    let id = format!("{ID_PREFIX}{}", formwork_secret::hex(&formwork_secret::random_bytes::<8>()));
    let job = PlanJob {
        id: id.clone(),
        source: source(file, variables)?,
        formation,
        destroy,
        patch,
        overwrite_drift,
    };
    let mut reply = call.job(Job::Plan(job)).await?;
    let of_evaluation = std::mem::take(&mut reply.warnings);
    let mut plan = KeptPlan::new(id, reply.decode()?)?;
    let warnings = &mut plan.result.plan.warnings;
    // `next` says if a stack requires approval, so that warning is dropped.
    warnings.retain(|warning| warning.precise_code() != Some(ErrorCode::NeedsApproval.as_str()));
    warnings.extend(of_evaluation);
    let plan = call.state.plans.keep(plan);

    let result = &plan.result;
    let options = &call.state.options;
    let may_apply = options.allow_apply
        && (options.stacks.is_empty() || plans::change_outside_stacks(result, &options.stacks).is_none());
    let next = match (plans::has_work(result), plan.submission.is_some(), may_apply) {
        _ if plan.text.is_none() => "This plan cannot be applied; see `refusals`.",
        (false, ..) => "There are no changes.",
        (true, true, true) => "A stack requires approval. `apply` submits this plan for review.",
        (true, true, false) => {
            "A stack requires approval. The person can submit a plan with `formwork plan --submit`."
        }
        (true, false, true) => {
            "Nothing has changed yet. If the person wants this plan, call `apply` with its id."
        }
        (true, false, false) => {
            "Nothing has changed yet. To apply this plan, the person runs `command` in the project."
        }
    };
    let shows_command = !may_apply && plan.submission.is_none() && plans::has_work(result);
    let command = if shows_command { plan.command.as_ref() } else { None };
    let head = json!({
        "plan_id": plan.id,
        "counts": plans::counts(result),
        "targets_in_counts": targets(result),
        "stacks": plans::stacks(result),
        "refusals": result.plan.refusals.iter().map(refusal).collect::<Vec<_>>(),
        "not_permitted": result.plan.unauthorized_actions.iter().take(5).collect::<Vec<_>>(),
        "warnings": problems(&result.plan.warnings, SHOWN_WARNINGS),
        "not_read": result.plan.refresh.as_ref().filter(|refresh| refresh.unread > 0).map(|refresh| {
            json!({
                "resources": refresh.unread,
                "oldest_read_at": refresh.oldest_read_at,
                "last_read_unknown": refresh.last_read_unknown,
            })
        }),
        "command": command,
        "next": next,
    });
    let mut document = limit::page_of(limit::without_empty(head), "changes", entries(result), 0);
    // Further pages come from `get_plan`: calling `plan` again would make another plan.
    if let Some(next) = document.as_object_mut().and_then(|members| members.shift_remove("next_offset")) {
        document["left_out"] = format!("more changes: call `get_plan` with `offset` {next}").into();
    } else if result.plan.warnings.len() > SHOWN_WARNINGS {
        document["left_out"] = "more warnings: `get_plan` lists them after the changes".into();
    }
    Ok(document)
}

/// How many of the changes are to targets, if any are.
fn targets(result: &FormaResult) -> Option<usize> {
    let changes = plans::changes(result);
    Some(changes.iter().filter(|change| change.resource_type == formwork_model::TARGET_TYPE).count())
        .filter(|count| *count > 0)
}

/// Converts a reason why the plan cannot be applied to an entry of `refusals`.
fn refusal(error: &ErrorDetail) -> Value {
    limit::without_empty(json!({
        "code": error.shown_code(),
        "message": reworded(&error.message, error.known_meta().refusal),
        "note": flag_note(Audience::Anyone, [Some(&*error.message), None]),
        "hint": tool_hint(&error.code),
        "errors": problems(&error.known_meta().details, SHOWN_WARNINGS),
    }))
}

/// The lines of a plan: the changes that destroy, the hooks, the settings, the other changes, and the warnings if there are many.
fn entries(result: &FormaResult) -> Vec<Value> {
    let changes = plans::changes(result);
    let (destroying, others) = changes.split_at(changes.partition_point(|change| change.effect.destroys));
    let mut entries: Vec<Value> = destroying.iter().map(|change| summary(change)).collect();
    entries.extend(result.plan.hooks.iter().map(|hook| json!({ "hook": hook })));
    entries.extend(result.plan.settings.iter().map(setting));
    entries.extend(others.iter().map(|change| summary(change)));
    let more = all_problems(result.plan.warnings.iter().skip(SHOWN_WARNINGS));
    entries.extend(more.into_iter().map(|warning| json!({ "warning": warning })));
    entries
}

/// The chain of reasons for a change, each with its source line if it has one.
fn causes(change: &Change) -> Vec<String> {
    let link = |link: &formwork_api::CauseLink| match at(link.place.as_ref()) {
        Some(place) => format!("{} ({place})", link.text),
        None => link.text.clone(),
    };
    change.cause.iter().map(link).collect()
}

/// The entry for a change in the list. It names the changed properties, without their values.
fn summary(change: &Change) -> Value {
    let action = &change.effect.shown_action;
    let details = &change.details;
    let changed = if plans::is_create(change) {
        Vec::new()
    } else {
        details.properties.iter().flatten().chain(&details.settings).map(|property| &property.name).collect()
    };
    let inner = details.inner_changes.iter().map(|inner| format!("{} {}", inner.action, inner.address));
    limit::without_empty(json!({
        "action": action,
        "address": plans::address(change),
        "at": at(change.place.as_ref()),
        "cause": change.effect.destroys.then(|| causes(change)),
        "effect": (*action == ShownAction::Overwrite).then_some("adopts an existing object, and changes it"),
        "moved_from": (!details.moved_from.is_empty()).then_some(&details.moved_from),
        "changed": changed,
        "objects": inner.collect::<Vec<_>>(),
        "overwrites_drift": details.overwrites_drift.then_some(true),
        "provider_warnings": details.warnings,
    }))
}

/// The entry for a changed setting of a stack.
fn setting(setting: &SettingChange) -> Value {
    let SettingChange { kind, stack, effect, change, .. } = setting;
    let owner =
        (kind == "project").then_some("records the id of the project that owns the stack; no object changes");
    let effect = effect.as_deref().or(owner);
    limit::without_empty(json!({
        "setting": kind, "stack": stack, "name": change.name, "before": change.before, "after": change.after, "effect": effect,
    }))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Show {
    plan_id: String,
    address: Option<String>,
    offset: Option<usize>,
}

/// The tool `get_plan`: shows a kept plan, or the plan that an operation has applied.
pub(super) async fn get(call: &Call<'_>, arguments: Show) -> Result<Value, Failure> {
    if arguments.plan_id.starts_with(ID_PREFIX) {
        return show(&call.state.plans.get(&arguments.plan_id)?.result, &arguments);
    }
    let path = format!("/commands/{}/plan", Client::segment(&arguments.plan_id));
    show(&call.get(Get { is_in_project: false, ..Get::new(path, &[]) }).await?, &arguments)
}

/// A page of a plan's changes, or with an `address` the full diff of that resource.
fn show(result: &FormaResult, Show { address, offset, .. }: &Show) -> Result<Value, Failure> {
    let Some(address) = address else {
        let head = json!({ "counts": plans::counts(result), "targets_in_counts": targets(result) });
        let head = limit::without_empty(head);
        return Ok(limit::page_of(head, "changes", entries(result), offset.unwrap_or(0)));
    };
    let is_named = |change: &&Change| {
        let in_stack = change.stack.as_ref().map(|stack| format!("{stack}/{}", change.logical_id));
        change.logical_id == *address
            || in_stack.as_ref() == Some(address)
            || plans::address(change) == *address
    };
    let named: Vec<&Change> = result.plan.changes.iter().filter(is_named).collect();
    let Some((change, others)) = named.split_first() else {
        return Err(Failure::not_found("The plan has no resource with this address.")
            .hint("pass an `address` of its changes"));
    };
    if let Some(other) = others.iter().find(|other| plans::address(other) != plans::address(change)) {
        let one = plans::address(change);
        let other = plans::address(other);
        return Err(Failure::invalid(format!("The address is ambiguous: it fits `{one}` and `{other}`.")));
    }
    let details = &change.details;
    // The server lists the properties of a create only if one of them is secret or unknown.
    let diff = if details.properties.is_none() { change.diff.as_ref() } else { None };
    let document = json!({
        "action": change.effect.shown_action,
        "address": plans::address(change),
        "id": change.physical_resource_id,
        "target": details.target,
        "at": at(change.place.as_ref()),
        "cause": causes(change),
        "properties": details.properties,
        "desired": diff.map(|diff| &diff.desired),
        "current": diff.map(|diff| &diff.current),
        "settings": details.settings,
        "moved_from": (!details.moved_from.is_empty()).then_some(&details.moved_from),
        "objects": details.inner_changes,
        "known_after_apply": details.outputs,
        "provider_warnings": details.warnings,
    });
    Ok(limit::whole_or_part(limit::without_empty(document), *offset))
}
