//! Divides the review of several formae among the teams of its stacks.
//!
//! **Architecture invariant:** a reader's part is built from a list of members, so a new member of plans stays hidden.

use crate::knows_stack;
use crate::notes::sources_of_secrets;
use formwork_commands::start::PlannedForma;
use formwork_core_model::{Action, Json, TARGET_STACK, is_target_stack};
use formwork_deploy::approval::{ReviewDoc, ReviewRecord};
use formwork_identity::Principal;
use formwork_store_core::ReviewStatus;
use serde_json::json;
use std::collections::BTreeSet;

/// The changed stacks of a merged plan that no other part of it reaches, takes a secret from, or moves a resource
/// between.
pub(crate) fn separable_stacks(planned: &PlannedForma) -> BTreeSet<String> {
    let plan = &planned.plan;
    let mut stacks = &(&planned.stacks.changed & &planned.composition.stacks()) - &planned.stacks.reached;
    // Any stack may use a shared policy or a shared target.
    if planned.settings.iter().any(|setting| setting.stack.is_none() || setting.kind == "place") {
        return BTreeSet::new();
    }
    // A read changes nothing, but a data source may be sent a secret.
    for step in plan.steps.iter().filter(|step| step.action != Action::NoOp) {
        if is_target_stack(&step.stack) && step.changes_state() && step.action != Action::Create {
            return BTreeSet::new();
        }
        let own = plan.stack(&step.stack).map(|stack| &*stack.key.name);
        for source in sources_of_secrets(step).iter().filter(|source| Some(source.as_str()) != own) {
            stacks.remove(source);
        }
        if let Some(source) = step.move_source().and_then(|source| source.stack)
            && Some(source) != own
        {
            stacks.retain(|name| name != source && Some(name.as_str()) != own);
        }
    }
    stacks
}

/// The sentence that names the stacks which still lack approvals, for a pending review of several stacks.
pub(crate) fn describe_lacking(principal: &Principal, record: &ReviewRecord) -> Option<String> {
    let doc = &record.doc;
    if doc.status != ReviewStatus::Pending || doc.lacking.is_empty() || doc.affected.len() < 2 {
        return None;
    }
    let is_known = knows_stack(principal, record);
    let known = doc.lacking.iter().filter(|(name, _)| is_known(name.as_str()));
    let mut stacks: Vec<String> = known.map(|(name, missing)| format!("{missing} for `{name}`")).collect();
    if stacks.len() < doc.lacking.len() {
        stacks.push("some for stacks that you may not see".to_owned());
    }
    Some(format!("Approvals still needed: {}.", stacks.join(", ")))
}

/// Replaces the reason why a review is outdated, which may name any of its stacks.
pub(crate) fn conceal_reason(doc: &mut ReviewDoc) {
    if let Some(reason) = &mut doc.reason {
        "Its submitter can see why, and can submit the plan again.".clone_into(reason);
    }
}

/// Replaces the texts that may be about other teams' stacks by a note that there is more.
pub(crate) fn conceal_rest(principal: &Principal, doc: &mut ReviewDoc) {
    conceal_reason(doc);
    // A comment may quote a value.
    for decision in doc.approvals.iter_mut().chain(doc.decision.as_mut()) {
        if decision.by.owner != principal.owner {
            decision.comment = None;
        }
    }
    let mut notes = vec![
        "This review also has stacks that you may not see. Only your part of its plan is shown.".to_owned(),
    ];
    if !doc.notes.is_empty() {
        notes.push("It has further notes for those who may see all of it.".to_owned());
    }
    if !std::mem::take(&mut doc.waiting).is_empty() {
        notes.push("It leaves out formae that need another plan.".to_owned());
    }
    doc.notes = notes;
}

/// The note that a [part](part_of) lacks the plan's warnings and refusals, if there are any. Their texts may name any stack.
pub(crate) fn describe_hidden_findings(answer: &Json) -> Option<String> {
    let count = |member: &str| answer["plan"][member].as_array().map_or(0, Vec::len);
    let kinds = match (count("warnings"), count("refusals")) {
        (0, 0) => return None,
        (_, 0) => "warnings",
        (0, _) => "refusals",
        _ => "warnings and refusals",
    };
    Some(format!(
        "Its plan has {kinds} that are hidden from you, and that may be about your stacks. Ask its submitter for them."
    ))
}

/// The part of a stored plan that is about the stacks which are `is_shown`.
pub(crate) fn part_of(answer: &Json, is_shown: &dyn Fn(&str) -> bool) -> Json {
    let plan = &answer["plan"];
    let is_own = |item: &Json| item["stack"].as_str().is_some_and(is_shown);
    let own_changes = items(&plan["changes"], &is_own);
    let targets: BTreeSet<&str> = own_changes
        .iter()
        .flat_map(|change| [change["target"].as_str(), change["new_target"].as_str()])
        .flatten()
        .collect();
    // An approver must see where a new target of their stack leads.
    let is_own_target = |change: &Json| {
        change["stack"].as_str().is_none_or(|stack| stack == TARGET_STACK)
            && change["logical_id"].as_str().is_some_and(|label| targets.contains(label))
    };
    let mut changes = items(&plan["changes"], &|change| is_own(change) || is_own_target(change));
    for change in &mut changes {
        // A chain of causes goes on into the upstream stacks.
        let file = &change["place"]["file"];
        let cause =
            items(&change["cause"], &|link| link["kind"] != "upstream" && link["place"]["file"] == *file);
        change["cause"] = cause.into();
        conceal_related(change, is_shown);
    }
    // Drift names no stack, so it is shown only if every change that it may belong to is.
    let is_own_drift = |drift: &Json| {
        let changes = items(&plan["changes"], &|change| {
            ["logical_id", "resource_type", "place"].iter().all(|member| change[*member] == drift[*member])
        });
        !changes.is_empty() && changes.iter().all(is_own)
    };
    let is_own_lookup =
        |lookup: &Json| lookup["kind"] == "stack" && lookup["name"].as_str().is_some_and(is_shown);
    let has_own_stack = |file: &Json| {
        file["stacks"].as_array().into_iter().flatten().any(|name| name.as_str().is_some_and(is_shown))
    };
    let mut part = json!({
        "changes": changes,
        "settings": items(&plan["settings"], &is_own),
        "hooks": items(&plan["hooks"], &is_own),
        "lookups": items(&plan["lookups"], &is_own_lookup),
        "parts": items(&plan["parts"], &has_own_stack),
        "waiting": items(&plan["waiting"], &has_own_stack),
    });
    for member in ["plan_hash", "restores", "rolls_back"] {
        if let Some(value) = plan.get(member) {
            part[member] = value.clone();
        }
    }
    json!({ "changes_required": true, "plan": part, "drift": items(&answer["drift"], &is_own_drift) })
}

/// Takes the names of other stacks' resources out of a change.
fn conceal_related(change: &mut Json, is_shown: &dyn Fn(&str) -> bool) {
    for name in change.get_mut("depends_on").and_then(Json::as_array_mut).into_iter().flatten() {
        if name.as_str().and_then(|text| text.split_once('/')).is_some_and(|(stack, _)| !is_shown(stack)) {
            *name = "(hidden)".into();
        }
    }
    // These objects name no stack, although a chart or a root of another one may have made them. So they are only counted.
    if let Some(Json::Array(objects)) =
        change.as_object_mut().and_then(|all| all.shift_remove("also_deletes"))
    {
        let more = change["also_deletes_more"].as_u64().and_then(|count| usize::try_from(count).ok());
        change["also_deletes_more"] = objects.len().saturating_add(more.unwrap_or(0)).into();
    }
}

/// The items of a list that are `is_kept`.
fn items(list: &Json, is_kept: &dyn Fn(&Json) -> bool) -> Vec<Json> {
    list.as_array().into_iter().flatten().filter(|item| is_kept(item)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_names_nothing_that_may_be_in_a_hidden_stack() {
        let change = json!({
            "stack": "a", "depends_on": ["a/x", "b/y", "z"], "also_deletes": ["Secret `y`"], "also_deletes_more": 2
        });
        let part = part_of(&json!({ "plan": { "changes": [change] } }), &|name| name == "a");
        let expected = json!({ "stack": "a", "depends_on": ["a/x", "(hidden)", "z"], "also_deletes_more": 3, "cause": [] });
        assert_eq!(part["plan"]["changes"][0], expected);
    }

    #[test]
    fn a_reader_learns_that_warnings_are_hidden() {
        assert_eq!(describe_hidden_findings(&json!({ "plan": { "warnings": [] } })), None);
        let note =
            describe_hidden_findings(&json!({ "plan": { "warnings": [{ "message": "b0" }] } })).unwrap();
        assert!(note.starts_with("Its plan has warnings that are hidden"), "{note}");
    }
}
