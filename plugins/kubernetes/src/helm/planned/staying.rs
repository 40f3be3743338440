//! Finds the objects of a Helm release that outlive its phases. If an object stays, the delete hooks must not run,
//! since they would act on a live application. A row is a resource's record in the state.
//!
//! The last phase depends on every object of its release, and both phases depend on the chart's own `dependsOn`. So the
//! objects are the dependencies that only the last phase has.

use super::{Phase, is_restore, plain_text, row_of};
use crate::helm::phase::Stage;
use crate::marks::Mark;
use crate::rules::declares_id;
use formwork_core_model::{
    Action, Condition, DeletionPolicy, HookQuery, Json, Label, Object, Path, RefTarget, Row, RowId, RowRef,
    Step, StoredLeaf, TARGET_TYPE, Tree, TypeName,
};
use std::collections::BTreeMap;

/// The way in which Helm's uninstall treats an object.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Treatment {
    Deleted,
    /// It is marked to be kept.
    Kept,
    Definition,
    /// It may hold other releases.
    Namespace,
}

/// Classifies an object by its kind and by the annotations and labels that ask to keep it.
fn treatment<L: Clone>(type_name: Option<&TypeName>, properties: Option<&Tree<L>>) -> Treatment {
    let plain_members = |field: &str| -> Json {
        let value = properties.and_then(|properties| properties.at(&Path::of(["metadata", field])));
        let members = value.and_then(|value| value.members()).unwrap_or_default().into_iter();
        members.filter_map(|(key, member)| Some((key.to_string(), member.into_plain()?))).collect()
    };
    let marks =
        serde_json::json!({"annotations": plain_members("annotations"), "labels": plain_members("labels")});
    match type_name.and_then(|name| crate::kinds::by_type(name.as_str())).map(|kind| kind.kind) {
        Some("Namespace") => Treatment::Namespace,
        Some("CustomResourceDefinition") => Treatment::Definition,
        _ if Mark::against_delete(&serde_json::json!({"metadata": marks})).is_some() => Treatment::Kept,
        _ => Treatment::Deleted,
    }
}

/// Groups the plan's steps by their rows, without the fallback steps that run only if a replacement collides with an
/// existing object.
fn steps_by_row<'a>(query: &HookQuery<'a>) -> BTreeMap<&'a RowRef, Vec<&'a Step>> {
    let mut by_row: BTreeMap<&RowRef, Vec<&Step>> = BTreeMap::new();
    for step in query.plan.steps.iter().filter(|step| !matches!(step.when, Condition::Collided(_))) {
        by_row.entry(&step.row).or_default().push(step);
    }
    by_row
}

/// The objects that remain of an installation that is undone.
#[derive(Default)]
pub(super) struct Remains {
    /// Whether one is marked `keep`.
    pub(super) has_kept: bool,
    /// Whether one remains that Helm would delete: it is adopted, existed before, or has a safeguard.
    pub(super) has_others: bool,
}

/// Finds which objects would remain if the apply that installs a release failed and were rolled back.
pub(super) fn after_undo(query: &HookQuery<'_>, phase: &Phase) -> Remains {
    let write_of = |stage| query.plan.steps.iter().find(|step| phase.is_written_by(stage, step, query.step));
    let (Some(first), Some(last)) = (write_of(Stage::Before), write_of(Stage::After)) else {
        return Remains { has_others: true, ..Remains::default() };
    };
    let by_row = steps_by_row(query);
    let mut remains = Remains { has_others: last.action != Action::Create, ..Remains::default() };
    for row in last.references.iter().filter(|row| **row != first.row && !first.references.contains(row)) {
        let step = by_row.get(row).and_then(|steps| steps.first());
        let is_new = step.is_some_and(|step| step.action == Action::Create);
        // The rollback deletes an object that this plan creates, unless it has a safeguard.
        if is_new && step.is_some_and(|step| step.deletion_policy == DeletionPolicy::Delete) {
            continue;
        }
        match treatment(step.map(|step| &step.type_name), step.and_then(|step| step.after.as_ref())) {
            Treatment::Namespace | Treatment::Definition => {}
            Treatment::Kept if is_new => remains.has_kept = true,
            Treatment::Kept | Treatment::Deleted => remains.has_others = true,
        }
    }
    remains
}

/// An object of the release that a plan does not delete, although it deletes a phase and Helm would delete that object.
pub(super) fn after_delete(query: &HookQuery<'_>, phase: &Phase) -> Option<Label> {
    let own = row_of(query, query.step)?;
    // The row of the release's other phase. `is_tied` checks that one of the two depends on the other.
    let sibling = |stage: Stage, is_tied: &dyn Fn(&Row) -> bool| {
        let id = phase.id_of(stage);
        let has_id = |row: &Row| row.current.as_ref().is_some_and(|object| object.native_id.as_str() == id);
        query.rows.iter().find(|row| has_id(row) && is_tied(row))
    };
    let (first, last) = match phase.stage {
        Stage::Before => (Some(own), sibling(Stage::After, &|row| row.references.contains(&own.id))),
        Stage::After => (sibling(Stage::Before, &|row| own.references.contains(&row.id)), Some(own)),
    };
    let fates = Fates::from_query(query);
    if let Some(label) = last.and_then(|last| staying_dependency(query, &fates, first, last)) {
        return Some(label);
    }
    // The last phase may be gone. Resources that depend on the chart refer to both phases.
    let first = first?;
    let is_object = |row: &&Row| {
        row.references.contains(&first.id)
            && last.is_none_or(|last| row.id != last.id && !row.references.contains(&last.id))
    };
    query.rows.iter().filter(is_object).find(|row| fates.stays(row)).map(|row| row.label.clone())
}

/// An object that stays, among those that only the last phase depends on.
fn staying_dependency(
    query: &HookQuery<'_>,
    fates: &Fates<'_>,
    first: Option<&Row>,
    last: &Row,
) -> Option<Label> {
    let declared = &last.declared_metadata().lifecycle().depends_on;
    // A rule may give a hook a value of any resource.
    let mut referenced = Vec::new();
    if let Some(object) = &last.current {
        object.sent.for_each_leaf(&mut |_, leaf| {
            if let StoredLeaf::Resolved { reference, .. } | StoredLeaf::Held { reference, .. } = leaf {
                referenced.push(reference.to.clone());
            }
        });
    }
    let is_among = |row: &Row, names: &[RefTarget]| {
        names.iter().any(|name| matches!(name, RefTarget::Resource { label, .. } if *label == row.label))
    };
    // The first phase and its dependencies are not objects of the release.
    let is_shared = |id: &RowId| first.is_some_and(|first| first.id == *id || first.references.contains(id));
    let rows: BTreeMap<&RowId, &Row> = query.rows.iter().map(|row| (&row.id, row)).collect();
    for id in last.references.iter().filter(|id| !is_shared(id)) {
        let Some(row) = rows.get(id) else {
            // The plan leaves it out, or it has moved to a stack outside the plan.
            return Some(label_outside(declared, query.rows).unwrap_or_else(|| id.as_str().into()));
        };
        let stays = if row.current.is_some() {
            row.type_name.as_str() != TARGET_TYPE && fates.stays(row) && !is_among(row, &referenced)
        } else {
            // It has left the state, unless a failed apply created it and its rollback deleted it.
            is_among(row, declared) && treatment::<()>(Some(&row.type_name), None) == Treatment::Deleted
        };
        if stays {
            return Some(row.label.clone());
        }
    }
    None
}

/// The label of a dependency that none of the rows has.
fn label_outside(dependencies: &[RefTarget], rows: &[Row]) -> Option<Label> {
    dependencies.iter().find_map(|dependency| match dependency {
        RefTarget::Resource { label, .. } if rows.iter().all(|row| row.label != *label) => {
            Some(label.clone())
        }
        _ => None,
    })
}

/// The effect of a plan on the objects of its rows.
struct Fates<'a> {
    by_row: BTreeMap<&'a RowRef, Vec<&'a Step>>,
    /// The steps that give a row an object.
    arrivals: Vec<&'a Step>,
    is_restore: bool,
}

impl<'a> Fates<'a> {
    fn from_query(query: &HookQuery<'a>) -> Self {
        let arrives =
            |step: &&Step| matches!(step.action, Action::Create | Action::Replace | Action::Adopt { .. });
        let arrivals = query.plan.steps.iter().filter(arrives).collect();
        Self { by_row: steps_by_row(query), arrivals, is_restore: is_restore(query) }
    }

    /// Whether a row's object stays, other than as it would after Helm's uninstall.
    fn stays(&self, row: &Row) -> bool {
        let Some(object) = &row.current else { return false };
        let steps = self.by_row.get(&RowRef::Existing(row.id.clone())).map_or(&[][..], Vec::as_slice);
        // An object that another step adopts or creates again stays, even if its own row is deleted.
        let has_successor = self.arrivals.iter().any(|step| is_arrival_of(step, object));
        if !has_successor && steps.iter().any(|step| self.ends(step, object)) {
            return false;
        }
        match treatment(Some(&object.type_name), Some(&object.sent)) {
            Treatment::Namespace => false,
            Treatment::Deleted => true,
            // Helm would leave these too, so they count only if they are still declared.
            Treatment::Kept | Treatment::Definition => {
                let is_declared = |step: &&Step| {
                    matches!(
                        step.action,
                        Action::NoOp | Action::Record | Action::Update | Action::Rename { .. }
                    )
                };
                !self.is_restore && (has_successor || steps.iter().any(is_declared))
            }
        }
    }

    /// Whether the object is gone from the cluster after this step.
    fn ends(&self, step: &Step, object: &Object) -> bool {
        let is_unguarded = step.deletion_policy == DeletionPolicy::Delete;
        match &step.action {
            Action::Delete { .. } => true,
            Action::Cleanup { native_id } => {
                is_unguarded && native_id.as_ref().is_none_or(|id| *id == object.native_id)
            }
            // It is gone already, unless a restore releases it.
            Action::Forget => is_unguarded && !self.is_restore,
            _ => false,
        }
    }
}

/// Whether a step adopts an object, or creates one with its name.
fn is_arrival_of(step: &Step, object: &Object) -> bool {
    if step.type_name != object.type_name || step.target.name != object.target.name {
        return false;
    }
    match (&step.action, &step.after) {
        (Action::Adopt { native_id }, _) => *native_id == object.native_id,
        (_, Some(planned)) => {
            declares_id(&step.type_name, &object.native_id, &|path| plain_text(planned, path))
        }
        _ => false,
    }
}
