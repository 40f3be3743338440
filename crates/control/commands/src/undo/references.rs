//! Pins the references of earlier declarations that lead to other values by now: they send the values that they had.

use super::adjustment::{Adjustments, source_row};
use super::{Extent, Undoer};
use crate::planning::FormaPlanInput;
use crate::planning::common::key_of_resource;
use crate::planning::generators::referent;
use crate::records::from_rows::by_id;
use formwork_core_model::generator::is_generator;
use formwork_core_model::{
    Action, Json, Label, Path, Plan, Planned, Ref, ResourceDesired, Row, Step, Stored, mask, references_in,
    same, secret_paths_of,
};
use formwork_deploy::shared::steps::ResourceKey;
use formwork_engine_core::names;
use std::collections::{BTreeMap, BTreeSet};

/// The references that lead to other values by now, by resource and path.
#[derive(Default)]
pub(super) struct ChangedReferences {
    pub(super) pinned: Vec<(Label, Path)>,
    /// Those that keep their present values, because the objects that they name were replaced or renamed.
    pub(super) followed: Vec<(Label, Path)>,
}

impl Undoer<'_> {
    /// Pins the references of a loaded input. A trial plan shows their present values.
    pub(super) async fn pin_references(
        &self,
        input: &mut FormaPlanInput,
        adjustments: &mut Adjustments,
    ) -> ChangedReferences {
        if input.desired.resources().all(|resource| references_in(&resource.properties).next().is_none()) {
            return ChangedReferences::default();
        }
        let declared = input.desired.clone();
        let trial = self.planner.consulted_plan(self.caller, input).await;
        input.desired = declared;
        // The real plan reports the error.
        trial.map_or_default(|trial| pin(&trial.plan, input, adjustments, self.extent))
    }
}

/// An undo of some resources pins all references but those to an object that is created again, and so may have another id. That of
/// a stack pins those to data sources and to other stacks, if their values are known and the earlier ones name no object that is
/// gone. A reference to a secret is never pinned, since the state has only its digest.
fn pin(
    trial: &Plan,
    input: &mut FormaPlanInput,
    adjustments: &mut Adjustments,
    extent: Extent,
) -> ChangedReferences {
    let rows = by_id(&input.rows);
    let declaring = trial.steps.iter().filter(|step| !step.deletes_object() && step.action != Action::Forget);
    let steps: BTreeMap<ResourceKey, &Step> = declaring.map(|step| (step.key(), step)).collect();
    let creates = trial.steps.iter().filter(|step| matches!(step.action, Action::Create | Action::Replace));
    let created: BTreeSet<ResourceKey> = creates.map(Step::key).collect();
    let mut changed = ChangedReferences::default();
    for stack in &mut input.desired.stacks {
        let may_pin = |to: &Ref| {
            referent(&stack.id, to).is_some_and(|key| match extent {
                // Its generation tells a provider to write the value that goes with it.
                _ if is_generator(&key.1) => false,
                Extent::Changed => !created.contains(&key),
                Extent::Stack => key.0 != stack.id || trial.is_data_source(&key.1),
            })
        };
        for resource in
            stack.resources.iter_mut().filter(|resource| !trial.is_data_source(&resource.type_name))
        {
            let Some(adjustment) = source_row(resource).and_then(|row| adjustments.get_mut(&row)) else {
                continue;
            };
            let Some(step) = steps.get(&key_of_resource(&stack.id, resource)) else { continue };
            let object = step.row.existing().and_then(|id| rows.get(id)?.current.as_ref());
            // A step without properties has found them as they were last sent.
            let planned =
                step.after.as_ref().map(Planned::masked).or(object.map(|object| object.sent.masked()));
            for (path, referred) in references_of(resource) {
                let Some(earlier) = adjustment.earlier.sent.at(&path) else { continue };
                let Some(present) = planned.as_ref().and_then(|planned| path.get(planned)) else { continue };
                let is_known = step
                    .after
                    .as_ref()
                    .and_then(|after| after.at(&path))
                    .is_none_or(|value| value.is_known());
                let is_free = match extent {
                    Extent::Changed => referred.iter().all(may_pin),
                    Extent::Stack => is_known && referred.iter().any(may_pin),
                };
                if !is_free || !has_changed(&earlier, present) {
                    continue;
                }
                let has_followed = object
                    .and_then(|object| object.sent.at(&path))
                    .is_none_or(|sent| has_changed(&earlier, &sent.masked()));
                let is_dangling = |to: &Ref| {
                    let key = referent(&stack.id, to)
                        .filter(|key| key.0 != stack.id && !trial.is_data_source(&key.1));
                    key.is_some_and(|key| has_lost_name(&input.rows, &key, &earlier, present))
                };
                if extent == Extent::Stack && has_followed && referred.iter().any(is_dangling) {
                    changed.followed.push((resource.label.clone(), path));
                } else if adjustment.set(resource, &path, Some(&earlier)) {
                    changed.pinned.push((resource.label.clone(), path));
                }
            }
        }
    }
    changed
}

/// Whether a present value names the object of a resource, and the earlier one does not. Returning to that could replace a working
/// object by one that cannot be created.
fn has_lost_name(rows: &[Row], key: &ResourceKey, earlier: &Stored, present: &Json) -> bool {
    let (stack, type_name, label) = key;
    rows.iter()
        .filter(|row| (&row.stack, &row.type_name, &row.label) == (stack, type_name, label))
        .filter_map(|row| row.current.as_ref())
        .any(|object| names(&Stored::Plain(present.clone()), object) && !names(earlier, object))
}

/// Whether a value that is not secret, and was not, differs from the earlier one or is not known yet.
fn has_changed(earlier: &Stored, present: &Json) -> bool {
    secret_paths_of(earlier).is_empty() && *present != mask() && !same(&earlier.comparable(), present)
}

/// The paths of a declaration's expressions, each with its references.
fn references_of(resource: &ResourceDesired) -> Vec<(Path, Vec<Ref>)> {
    let mut found = Vec::new();
    resource.properties.for_each_leaf(&mut |path, leaf| {
        let referred: Vec<_> = leaf.references().into_iter().cloned().collect();
        if !referred.is_empty() {
            found.push((path.clone(), referred));
        }
    });
    found
}
