//! Writes the plans of roots in the form of the API's responses, so that they are shown like any other.

use super::rounds::Round;
use formwork_api::{PropertyChange, ShownAction};
use formwork_estate::{Change, Drift, RootPlan};
use serde_json::{Value, json};

/// The response to a simulated apply. Each root is a stack, and each of its objects a resource.
pub(super) fn plan(round: &Round) -> Value {
    let (mut changes, mut settings, mut drift, mut parts) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for plan in &round.plans {
        parts.push(json!({ "source": plan.name, "stacks": [plan.name] }));
        for change in &plan.changes {
            match change.output() {
                Some(name) => settings.push(output(plan, name, change)),
                None => changes.push(resource(plan, change)),
            }
        }
        changes.extend(plan.unchanged.iter().map(|(address, type_name)| {
            json!({
                "stack": plan.name, "logical_id": address, "resource_type": type_name, "action": "no-op",
                "shown_action": "no-op", "destroys": false,
            })
        }));
        drift.extend(plan.drift.iter().filter(|own| own.is_undone()).map(|own| drifted(own, &own.undone)));
    }
    let warnings = round.unresolved.iter().chain(&round.warnings).chain(&round.notes);
    let warnings: Value = warnings.map(|message| json!({ "path": "", "message": message })).collect();
    json!({
        "command_id": null,
        "changes_required": round.has_changes() || !round.waiting.is_empty(),
        "plan": { "changes": changes, "settings": settings, "parts": parts, "waiting": round.waiting, "warnings": warnings },
        "drift": drift,
    })
}

fn resource(plan: &RootPlan, change: &Change) -> Value {
    let (action, destroys) = match &change.action {
        ShownAction::Move => ("update", false),
        ShownAction::Overwrite => ("adopt", true),
        ShownAction::Forget => ("delete", true),
        other => (other.as_str(), matches!(other, ShownAction::Delete | ShownAction::Replace)),
    };
    let moved = change.moved_from.iter().map(|old| format!("it moves from `{old}`"));
    let causes = moved.chain(change.is_tainted.then(|| "it is tainted".to_owned()));
    let mut document = json!({
        "stack": plan.name, "logical_id": change.address, "resource_type": change.type_name, "action": action,
        "shown_action": change.action, "destroys": destroys, "physical_resource_id": change.id,
        "properties": change.properties, "place": change.place,
        "cause": causes.map(|text| json!({ "text": text })).collect::<Value>(),
        "keeps_object": change.action == ShownAction::Forget,
        "overwrites_drift": plan.drift.iter().any(|own| own.address == change.address && own.is_undone()),
    });
    if change.action == ShownAction::Move {
        document["moved_from"] = json!({ "label": change.moved_from });
    }
    document
}

fn output(plan: &RootPlan, name: &str, change: &Change) -> Value {
    let mut setting = json!(change.properties.first().cloned().unwrap_or_else(PropertyChange::default));
    for (key, value) in [("kind", "output"), ("stack", &plan.name), ("name", name)] {
        setting[key] = value.into();
    }
    setting
}

fn drifted(drift: &Drift, changes: &[Value]) -> Value {
    json!({
        "logical_id": drift.address, "resource_type": drift.type_name, "place": drift.place, "changes": changes,
        "physical_resource_id": drift.id.as_deref().unwrap_or_default(),
        "status": if drift.is_gone { "gone" } else { "changed" },
    })
}

/// The response to a check for drift. A root that waits has never been applied.
pub(super) fn drift_report(round: &Round) -> Value {
    let mut stacks = Vec::new();
    for plan in &round.plans {
        let undone: Vec<&Drift> = plan.drift.iter().filter(|own| own.is_undone()).collect();
        let others = plan.drift.iter().filter(|own| !own.others.is_empty());
        let existing =
            plan.changes.iter().filter(|own| own.output().is_none() && own.action != ShownAction::Create);
        // The changes that follow from drift cannot be told from edits.
        let is_unapplied = undone.is_empty() && !plan.changes.is_empty();
        stacks.push(json!({
            "stack": plan.name, "drifted": is_unapplied || !undone.is_empty(), "unapplied": is_unapplied,
            "checked": plan.unchanged.len() + existing.count() + undone.iter().filter(|own| own.is_gone).count(),
            "resources": undone.iter().map(|own| drifted(own, &own.undone)).collect::<Value>(),
            "computed": others.map(|own| drifted(own, &own.others)).collect::<Value>(),
        }));
    }
    let waiting = round.waiting.iter();
    stacks.extend(waiting.map(|own| json!({ "stack": own["source"], "drifted": true, "unapplied": true })));
    json!({ "drifted": stacks.iter().any(|stack| stack["drifted"] == true), "stacks": stacks })
}
