//! `--on-drift keep` inside a module call or a root: its drifted objects are excluded, as with `--exclude CALL/ADDRESS`.
//!
//! The program then leaves out their dependents too. If one of those has been edited, nothing is kept and the drift stops the
//! plan.

use crate::planning::forced::{by_names, declaration};
use crate::planning::{FormaPlanInput, FormaPlanner};
use formwork_core_model::group::{
    CallView, GroupChanges, InnerAction, OUTPUTS, ObjectChange, RESOURCES, inner_path, is_module_call,
};
use formwork_core_model::{
    Action, Diagnostic, ErrorCode, Json, PatchOp, Path, Plan, Planned, PlannedLeaf, Segment, Step, same,
};
use formwork_deploy::assess::overwrite::overwrites_in_group;
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::observe::drift::DriftChange;
use formwork_deploy::prepare::consent::OverwriteConsent;
use formwork_forma_model::Forma;
use std::collections::BTreeSet;
use std::sync::Arc;

impl FormaPlanner {
    /// Excludes the drifted objects that no edit changes, and returns a warning for each object that the plan then lacks.
    pub(in crate::planning) async fn keep_objects(
        &self,
        caller: &AuthorisedCaller,
        forma: &Forma,
        input: &mut FormaPlanInput,
    ) -> Vec<Diagnostic> {
        let mut warnings = Vec::new();
        if !input.desired.resources().any(|resource| is_module_call(&resource.type_name)) {
            return warnings;
        }
        // The command's own plan reports an error.
        let Ok(whole) = self.consulted_plan(caller, input).await else { return warnings };
        let consent =
            by_names(&forma.resources, &whole.plan, &forma.selection.force, &[]).unwrap_or_default();
        for step in &whole.plan.steps {
            if step.action == Action::Update
                && is_module_call(&step.type_name)
                && !consent.forced.contains(&step.key())
            {
                warnings.extend(self.keep_in_call(caller, step, &consent, input).await.unwrap_or_default());
            }
        }
        warnings
    }

    /// Does that for the call of one step; `None` if it keeps nothing.
    async fn keep_in_call(
        &self,
        caller: &AuthorisedCaller,
        step: &Step,
        consent: &OverwriteConsent,
        input: &mut FormaPlanInput,
    ) -> Option<Vec<Diagnostic>> {
        let row = input.rows.iter().find(|row| step.row.existing() == Some(&row.id))?.clone();
        let seen = input.observed.get(&row.id)?.clone();
        let applied = row.current.as_ref()?.echo.masked();
        let sent = row.current.as_ref()?.sent.comparable();
        let has_edit = step.after.as_ref().and_then(Planned::comparable).is_none_or(|now| !same(&now, &sent));
        // A partial apply stores the edits that it leaves out.
        let may_lack_edit = has_edit || CallView::new(&row.current.as_ref()?.echo).is_partly_applied();
        let drift = overwrites_in_group(&self.services, step, &row, &seen);
        let unforced = drift.iter().filter(|change| !consent.forces_object(&step.key(), &change.path));
        let drifted: BTreeSet<&str> =
            unforced.filter_map(|change| Some(inner_path(&change.path)?.0)).collect();
        let objects = GroupChanges::decode(step).objects;
        let is_edited = |object: &ObjectChange<'_>| {
            let was = &applied[RESOURCES][object.address];
            // A create has the values of the code, which a provider may have spelled otherwise.
            let is_only_gone = object.action == InnerAction::Create && !has_edit && !was.is_null();
            !is_only_gone && is_edit(object, was, &drift)
        };
        let kept = objects.iter().filter(|object| drifted.contains(object.address) && !is_edited(object));
        let kept: Vec<String> = kept.map(|object| object.address.to_owned()).collect();
        if kept.is_empty() {
            return None;
        }

        let call = declaration(&mut input.desired, &step.key())?;
        let (path, requested) = (call.path.clone(), call.handling.requested.clone());
        Arc::make_mut(call.handling.requested.get_or_insert_default()).exclude.extend(kept.iter().cloned());
        // A root's step must be compared with what its own run reads.
        if input.provider_plan_cache.postpone(&row) {
            input.observed.remove(&row.id);
        }
        let rest = self.consulted_plan(caller, input).await.ok();
        let mut outputs = changed_outputs(step);
        for other in rest.iter().flat_map(|rest| &rest.plan.steps).filter(|other| other.key() == step.key()) {
            outputs = &outputs - &changed_outputs(other);
        }
        let rest = rest.map(|rest| addresses(&rest.plan, step));
        let left_out: Option<Vec<&ObjectChange<'_>>> =
            rest.map(|rest| objects.iter().filter(|object| !rest.contains(object.address)).collect());
        let Some(left_out) = left_out.filter(|all| !all.iter().copied().any(is_edited)) else {
            input.provider_plan_cache.take_deferred(&[row.id.clone()].into(), &[]);
            input.observed.insert(row.id, seen);
            declaration(&mut input.desired, &step.key())?.handling.requested = requested;
            return None;
        };
        let place = input.desired.source_map.place(&path);
        let warning = |object: &ObjectChange<'_>| {
            let name = object.name(step);
            let message = if kept.iter().any(|address| address == object.address) {
                let verb = if object.action == InnerAction::Create { "deleted" } else { "changed" };
                // An edit whose value is not known yet cannot be told from a computed attribute.
                let more = if may_lack_edit { ", and applies no edit to it" } else { "" };
                format!("`{name}` was {verb} since it was last applied; `--on-drift keep` leaves it so{more}")
            } else {
                format!("`{name}` depends on a drifted object, so `--on-drift keep` leaves it out too")
            };
            let warning = Diagnostic::warning(ErrorCode::DriftedDiagnostic, path.clone(), message);
            warning.at(place.clone()).hint("`formwork drift` shows the change")
        };
        let of_output = |name: &String| {
            let message = format!(
                "the output `{name}` of `{}` depends on a drifted object, so `--on-drift keep` leaves it as it is",
                step.label.as_str()
            );
            Diagnostic::warning(ErrorCode::DriftedDiagnostic, path.clone(), message).at(place.clone())
        };
        // Without an edit, an output would at most return to the value that it has.
        let of_outputs = outputs.iter().filter(|_| has_edit).map(of_output);
        Some(left_out.into_iter().map(warning).chain(of_outputs).collect())
    }
}

/// The names of the outputs that the step of a call changes.
fn changed_outputs(step: &Step) -> BTreeSet<String> {
    let name = |change: &PatchOp| match change.path.segments() {
        [Segment::Key(group), Segment::Key(name), ..] if &**group == OUTPUTS => Some(name.to_string()),
        _ => None,
    };
    step.patch_operations().iter().filter_map(name).collect()
}

/// The objects that a plan changes in the call of another plan's step.
fn addresses(plan: &Plan, call: &Step) -> BTreeSet<String> {
    let steps = plan.steps.iter().filter(|step| step.key() == call.key());
    steps
        .flat_map(|step| GroupChanges::decode(step).objects)
        .map(|object| object.address.to_owned())
        .collect()
}

/// Whether a change does more than return an object to its `applied` attributes.
fn is_edit(object: &ObjectChange<'_>, applied: &Json, drift: &[DriftChange]) -> bool {
    match object.action {
        InnerAction::Read => return false,
        InnerAction::Create | InnerAction::Update | InnerAction::Replace
            if !applied.is_null() && object.moved_from.is_none() => {}
        _ => return true,
    }
    object.attributes.iter().any(|change| {
        let path: Path = change.path.iter().cloned().collect();
        let was = without_blanks(path.get(applied).unwrap_or(&Json::Null));
        match change.after {
            None => !was.is_null(),
            Some(Planned::Plain(value)) => !same(&without_blanks(value), &was),
            Some(Planned::Leaf(PlannedLeaf::Unknown { secret: false, .. })) => false,
            // A secret cannot be compared, so only its drift explains its change.
            Some(_) => {
                let path = Path::of([RESOURCES, object.address]).join(&path);
                drift.iter().all(|found| !found.path.contains(&path) && !path.contains(&found.path))
            }
        }
    })
}

/// A value with null for each empty one, and without such members. Providers switch between those at will.
fn without_blanks(value: &Json) -> Json {
    match value {
        Json::Object(members) => {
            let members = members.iter().map(|(name, member)| (name.clone(), without_blanks(member)));
            let left: serde_json::Map<_, _> = members.filter(|(_, member)| !member.is_null()).collect();
            if left.is_empty() { Json::Null } else { left.into() }
        }
        Json::Array(items) if items.is_empty() => Json::Null,
        Json::Array(items) => items.iter().map(without_blanks).collect(),
        Json::String(text) if text.is_empty() => Json::Null,
        _ => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::group::AttributeChange;
    use serde_json::json;

    #[test]
    fn only_a_value_that_was_not_applied_is_an_edit() {
        let applied = json!({ "rule": [{ "port": 80, "note": "" }] });
        let path = [Segment::Key("rule".into())];
        let edits = |after: Json| {
            let after = Planned::Plain(after);
            let mut object = ObjectChange::new("a_b.c", InnerAction::Update);
            object.attributes.push(AttributeChange { path: &path, before: None, after: Some(&after) });
            is_edit(&object, &applied, &[])
        };
        assert!(!edits(json!([{ "port": 80, "note": null }])));
        assert!(edits(json!([{ "port": 81 }])) && edits(json!([])));
        let created = ObjectChange::new("a_b.c", InnerAction::Create);
        assert!(!is_edit(&created, &applied, &[]) && is_edit(&created, &Json::Null, &[]));
    }
}
