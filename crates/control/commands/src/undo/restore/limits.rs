//! The steps of an apply that a restore cannot undo.
//!
//! The plan of the apply warns of each such step.

use super::obstacle::Obstacle;
use super::secrets::LostInputs;
use crate::planning::generators::{is_secret_only, settings_differ};
use crate::records::from_rows::by_id;
use crate::undo::added::{added, sendable};
use crate::undo::values::reads_own_values;
use formwork_core_model::generator::draws_again;
use formwork_core_model::group::{GroupChanges, InnerAction};
use formwork_core_model::restore::LastSteps;
use formwork_core_model::{
    Action, Catalog as _, Certainty, Condition, DeletionPolicy, Diagnostic, ErrorCode, Json, Metadata,
    Object, Patch, Path, Plan, Planned, Row, RowRef, Segment, Step, Stored, Tree, stricter,
};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::steps::stack_name;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeSet;

/// A warning for each step that cannot be undone. `lost_inputs` has the clauses about secrets and files.
pub(super) fn warnings(
    prepared: &PreparedPlan,
    catalog: &TypeCatalog,
    lost_inputs: &LostInputs,
) -> Vec<Diagnostic> {
    let plan = &*prepared.plan;
    let rows = by_id(&prepared.rows);
    // The last steps, such as deletes, run only once all others have succeeded, so no restore follows
    // them.
    let last = LastSteps::from_plan(plan);
    let adoptions = plan.steps.iter().filter(|step| matches!(step.action, Action::Adopt { .. }));
    let adopted: BTreeSet<&RowRef> = adoptions.map(|step| &step.row).collect();
    let mut warnings = Vec::new();
    for step in plan.steps.iter().filter(|step| !last.contains(step) && !plan.is_data_source(&step.type_name))
    {
        let row = step.row.existing().and_then(|id| rows.get(id));
        let earlier = row.and_then(|row| row.current.as_ref());
        let mut reasons = Vec::new();
        if !returns_draw(plan, step, catalog) {
            reasons.extend(limit(plan, step, earlier, adopted.contains(&step.row)));
        }
        reasons.extend(one_way_change(step, catalog));
        reasons.extend(runs(plan, step));
        reasons.extend(losses(plan, step, catalog));
        if let Some(row) = row {
            reasons.extend(limit_of_row(step, row, catalog));
            reasons.extend(lost_drift(step, row, catalog));
            reasons.extend(lost_defaults(step, row, catalog));
        }
        reasons.extend(lost_inputs.get(&step.id).into_iter().flatten().cloned());
        if reasons.is_empty() {
            continue;
        }
        let action = match step.action {
            Action::Replace | Action::Delete { replacing: true } | Action::Cleanup { .. } => "replacement",
            _ if step.recreates_lost() => "replacement",
            Action::Forget => "removal",
            Action::Record => "update",
            _ => step.action.name(),
        };
        let message = format!(
            "A restore cannot undo the {action} of `{}` in stack `{}`: {}",
            step.label,
            stack_name(plan, &step.stack),
            reasons.join("; ")
        );
        warnings.push(Diagnostic::step_warning(step, ErrorCode::CannotBeUndone, message));
    }
    warnings
}

/// Whether a step draws a value for new settings, which a restore takes back unless that has replaced a store of it.
fn returns_draw(plan: &Plan, step: &Step, catalog: &TypeCatalog) -> bool {
    let (Action::Update, Some(before), Some(after)) = (&step.action, &step.before, &step.after) else {
        return false;
    };
    let replaces_store =
        |other: &Step| other.may_replace() && is_secret_only(&other.type_name, &other.metadata, catalog);
    draws_again(step)
        && settings_differ(&step.type_name, &before.masked(), &after.masked())
        && !plan.steps.iter().any(replaces_store)
}

/// Why a restore cannot return to the state before a step that does not wait for the others.
fn limit(plan: &Plan, step: &Step, earlier: Option<&Object>, is_adopted: bool) -> Option<String> {
    // A resource may have several steps, and its obstacle is named at the one that meets it.
    let meets_obstacle = match step.action {
        Action::Create | Action::Resolve => earlier.is_none(),
        Action::Update | Action::Replace | Action::Record | Action::Rename { .. } => earlier.is_some(),
        Action::Forget => earlier.is_some() && step.deletion_policy == DeletionPolicy::Retain,
        _ => false,
    };
    if meets_obstacle && let Some(obstacle) = Obstacle::find(earlier, &[step], step.deletion_policy) {
        return Some(obstacle.warning().to_owned());
    }
    let reason = match (&step.action, step.deletion_policy) {
        (Action::Replace, _) if step.is_target() => {
            "a restore leaves a replaced target and its resources as they are"
        }
        _ if step.is_target() => return None,
        _ if step.recreates_lost() => "if its object is lost, a restore creates it again, without its data",
        (Action::Delete { replacing: true }, _) if matches!(step.when, Condition::Collided(_)) => {
            "if the new object cannot exist beside the old one, that is deleted first, with its data"
        }
        (Action::Delete { replacing: true }, _) => {
            "the old object is deleted first; a restore creates it again, without its data"
        }
        (Action::Delete { .. }, _) => {
            "it cannot wait for the other steps; a restore creates the object again, without its data"
        }
        (Action::Cleanup { .. }, _) => "the old object cannot wait for the other steps",
        (Action::Replace, DeletionPolicy::Retain) if !matches!(step.when, Condition::Collided(_)) => {
            "it is retained, so a restore does not delete the new object"
        }
        (Action::Update, _) if is_adopted => "an adopted object has no earlier declaration",
        (Action::Create | Action::Update, _) if adopts_inner_objects(plan, step) => {
            "it imports objects, which a restore must not delete"
        }
        (Action::Update, _) => {
            let fixed = step
                .patch_operations()
                .iter()
                .find(|change| change.immutable && !plan.is_group(&step.type_name))?;
            return Some(format!("`{}` may not change back without a replacement", fixed.path));
        }
        _ => return None,
    };
    Some(reason.to_owned())
}

/// Why the provider would reject the return of an update.
fn one_way_change(step: &Step, catalog: &TypeCatalog) -> Option<String> {
    let (Action::Update, Some(before), Some(after)) = (&step.action, &step.before, &step.after) else {
        return None;
    };
    catalog
        .get(&step.type_name)?
        .one_way_change(&|path| plain_text(before, path), &|path| plain_text(after, path))
}

fn plain_text<L: Clone>(properties: &Tree<L>, path: &Path) -> Option<String> {
    Some(properties.at(path)?.as_plain()?.as_str()?.to_owned())
}

/// Why a restore cannot return a row to the state that it has before a step.
fn limit_of_row(step: &Step, row: &Row, catalog: &TypeCatalog) -> Option<String> {
    let object = row.current.as_ref()?;
    if !matches!(step.action, Action::Update | Action::Replace | Action::Record | Action::Rename { .. }) {
        return None;
    }
    if gains_safeguard(row, step.deletion_policy, &step.metadata) {
        return Some("its new safeguard stays, since only an edit of the source lifts one".to_owned());
    }
    let holds_data = catalog.hints().loss_consent(&object.type_name).is_some();
    (step.action == Action::Update && holds_data && may_change_parts(step))
        .then(|| "a restore keeps a part that it adds, such as a column, once that holds data".to_owned())
}

/// A clause for each provider's default that an update overrides, and that has no value to return to.
fn lost_defaults(step: &Step, row: &Row, catalog: &TypeCatalog) -> Vec<String> {
    let (Action::Update, Some(before), Some(after)) = (&step.action, &step.before, &step.after) else {
        return Vec::new();
    };
    let (Some(object), Some(rules)) = (&row.current, catalog.get(&step.type_name)) else { return Vec::new() };
    let added = added(rules.schema(), &object.sent.masked(), &after.masked()).into_iter();
    let lost = added.filter(|added| added.has_default && sendable(before, &added.path).is_none());
    lost.map(|added| format!("`{}` had no value before, and leaving it out keeps the new one", added.path))
        .collect()
}

/// Whether an update may change a list or a mapping, such as a table's columns, and not only single values.
fn may_change_parts(step: &Step) -> bool {
    let Patch::Final(changes) = &step.patch else { return true };
    changes.iter().any(|change| {
        change.path.segments().len() > 1
            || change
                .after
                .as_ref()
                .is_some_and(|after| matches!(after.masked(), Json::Array(_) | Json::Object(_)))
    })
}

/// Why a restore does not bring back a change from outside that a step overwrites.
fn lost_drift(step: &Step, row: &Row, catalog: &TypeCatalog) -> Option<String> {
    let object = row.current.as_ref().filter(|object| object.certainty == Certainty::Certain)?;
    match (&step.action, &step.patch) {
        (Action::Create, _) if object.type_name == step.type_name && !step.recreates_lost() => {
            Some("it was deleted outside Formwork, and a restore keeps the new object".to_owned())
        }
        (Action::Update, Patch::Final(changes)) if !reads_own_values(catalog, &step.type_name) => {
            let path = &changes.iter().find(|change| change.drift)?.path;
            Some(format!("`{path}` was changed outside Formwork, and a restore returns to the declaration"))
        }
        _ => None,
    }
}

/// Whether a resource with this policy and these options is better guarded than its earlier row.
pub(super) fn gains_safeguard(earlier: &Row, policy: DeletionPolicy, metadata: &Metadata) -> bool {
    let Some(object) = &earlier.current else { return false };
    let ignored = &earlier.declared_metadata().lifecycle().ignore_changes;
    stricter(object.deletion_policy, policy) != object.deletion_policy
        || metadata.lifecycle().ignore_changes.iter().any(|path| !ignored.contains(path))
}

/// The jobs that a step runs besides its change and that a restore does not undo, as clauses.
pub(super) fn runs(plan: &Plan, step: &Step) -> Vec<String> {
    let hooks =
        step.hooks.iter().flat_map(|hooks| hooks.run.iter().filter(|hook| !hooks.undoable.contains(hook)));
    let mut runs: Vec<String> =
        hooks.map(|hook| format!("it runs the {} hook `{}`", hook.event, hook.name)).collect();
    for object in GroupChanges::from_step(plan, step).iter().flat_map(|group| &group.objects) {
        if object.action == InnerAction::Invoke {
            runs.push(format!("it runs `{}`", object.address));
        }
    }
    runs
}

/// The data that an update deletes inside its object, as clauses.
pub(super) fn losses(plan: &Plan, step: &Step, catalog: &TypeCatalog) -> Vec<String> {
    if step.action != Action::Update {
        return Vec::new();
    }
    if let Some(group) = GroupChanges::from_step(plan, step) {
        return group
            .deleted()
            .map(|address| format!("it deletes `{address}` at once, with its data"))
            .collect();
    }
    let Some(name) = catalog.hints().loss_consent(&step.type_name) else { return Vec::new() };
    let removes_part = match &step.patch {
        Patch::Final(changes) => changes.iter().any(|change| {
            change.before.as_ref().is_some_and(|before| may_lose_part(before, change.after.as_ref()))
        }),
        Patch::None | Patch::AtRuntime => true,
    };
    let is_allowed = step.after.as_ref().is_some_and(|after| is_set(after, name));
    if removes_part && is_allowed { vec![format!("`{name}` lets it drop data")] } else { Vec::new() }
}

/// Whether a property has a value other than null and false.
fn is_set<L: Clone>(properties: &Tree<L>, name: &str) -> bool {
    !matches!(properties.at(&Path::of([name])), None | Some(Tree::Plain(Json::Null | Json::Bool(false))))
}

/// Whether a value is removed, or may lose a member or an element at any depth.
fn may_lose_part(before: &Stored, after: Option<&Planned>) -> bool {
    let Some(after) = after else { return !before.as_plain().is_some_and(Json::is_null) };
    if let Some(members) = before.members() {
        return members
            .into_iter()
            .any(|(name, member)| may_lose_part(&member, after.child(&Segment::Key(name)).as_ref()));
    }
    match (before.as_plain(), after.as_plain()) {
        (Some(Json::Array(before)), Some(Json::Array(after))) => {
            before.iter().any(|element| !after.contains(element))
        }
        // Elements with a secret or a reference cannot be compared.
        (Some(Json::Array(before)), _) => !before.is_empty(),
        _ => matches!(before, Stored::Array(_)),
    }
}

/// Whether a step deletes an object, or one in a group.
pub(super) fn destroys(plan: &Plan, step: &Step) -> bool {
    step.deletes_object() && !matches!(step.when, Condition::Collided(_))
        || GroupChanges::from_step(plan, step).is_some_and(|group| group.deleted().next().is_some())
}

fn adopts_inner_objects(plan: &Plan, step: &Step) -> bool {
    GroupChanges::from_step(plan, step).is_some_and(|group| group.adopted().next().is_some())
}
