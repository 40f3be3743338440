//! Sets properties back to their earlier values.
//!
//! An earlier declaration does not give those values by itself. It omits the properties that were added later (`added.rs`), its
//! references may lead to other values by now (`references.rs`), and the object may have differed from it (`drift.rs`). So
//! it is adjusted to send the values themselves, while the state records it as it was.

use super::change::{Change, Changes};
use crate::planning::common::keyed_resources;
use formwork_core_model::{
    Action, Cause, Condition, Desired, Expr, Guard, Lifecycle, Object, Patch, Path, Plan, RecordedValues,
    RefTarget, ResourceDesired, RowId, Step, StepId, Stored, StoredLeaf, Subject, references_in, with_value,
};
use std::collections::BTreeMap;

/// The adjustments of a plan's declarations, by the rows that they were rebuilt from.
pub(super) type Adjustments = BTreeMap<RowId, Adjustment>;

/// The values that one earlier declaration sends in place of its own.
pub(super) struct Adjustment {
    /// The record of the object that the declaration was rebuilt from.
    pub(super) earlier: Object,
    /// The declaration's own `dependsOn`.
    depends_on: Vec<RefTarget>,
    recorded: RecordedValues,
}

impl Adjustment {
    pub(super) fn new(resource: &ResourceDesired, earlier: Object) -> Self {
        Self {
            earlier,
            depends_on: resource.metadata.lifecycle().depends_on.clone(),
            recorded: RecordedValues::default(),
        }
    }

    /// Makes a declaration send a value at a path, or omit it. Returns false, and changes nothing, if the value has a secret
    /// that the declaration lacks.
    pub(super) fn set(
        &mut self,
        resource: &mut ResourceDesired,
        path: &Path,
        value: Option<&Stored>,
    ) -> bool {
        let mut declare =
            |inner: &Path, leaf: &StoredLeaf| match (leaf, resource.properties.at(&path.join(inner))) {
                (StoredLeaf::Resolved { sent, .. }, _) => Ok(Some(Expr::Plain(sent.clone()))),
                (_, Some(secret @ Expr::Leaf(_))) => Ok(Some(secret)),
                _ => Err(()),
            };
        let Ok(value) = value.map_or(Ok(None), |value| value.try_map(&mut declare)) else { return false };
        // The resource still depends on those that it no longer takes a value from.
        let mut lifecycle = resource.metadata.lifecycle().clone();
        let replaced = resource.properties.at(path).unwrap_or_default();
        lifecycle.depends_on.extend(references_in(&replaced).map(|reference| reference.to.clone()));
        resource.metadata = resource.metadata.with_lifecycle(lifecycle);
        resource.properties = with_value(&resource.properties, path, value);
        self.recorded.sent.push((path.clone(), self.earlier.sent.at(path)));
        true
    }

    /// Like [`set`](Self::set), for a value that is drift afterwards.
    pub(super) fn set_as_drift(
        &mut self,
        resource: &mut ResourceDesired,
        path: &Path,
        value: Option<&Stored>,
    ) -> bool {
        let is_set = self.set(resource, path, value);
        if is_set {
            let property: Path = path.segments().iter().take(1).cloned().collect();
            let answered = self.earlier.echo.at(&property);
            self.recorded.echo.push((property, answered));
        }
        is_set
    }

    /// Like [`set`](Self::set), for a value that the state is to record as it is sent.
    pub(super) fn set_as_declared(
        &mut self,
        resource: &mut ResourceDesired,
        path: &Path,
        value: Option<&Stored>,
    ) {
        if self.set(resource, path, value) {
            self.recorded.sent.retain(|(own, _)| !path.contains(own));
            self.recorded.echo.retain(|(own, _)| !path.contains(own));
        }
    }

    /// Whether a value was set at, in or around a path.
    pub(super) fn overlaps(&self, path: &Path) -> bool {
        self.recorded.sent.iter().any(|(own, _)| own.contains(path) || path.contains(own))
    }
}

/// Makes the steps of a plan record their declarations without the adjustments.
pub(super) fn record_unadjusted(plan: &mut Plan, desired: &Desired, adjustments: &Adjustments) {
    let mut adjusted = BTreeMap::new();
    for (key, resource) in keyed_resources(desired) {
        let adjustment = source_row(resource).and_then(|row| adjustments.get(&row));
        if let Some(adjustment) = adjustment.filter(|adjustment| !adjustment.recorded.sent.is_empty()) {
            adjusted.insert(key, adjustment);
        }
    }
    for step in plan.steps.iter_mut().filter(|step| !step.deletes_object()) {
        let Some(adjustment) = adjusted.get(&step.key()) else { continue };
        let ignored = step.metadata.lifecycle().ignore_changes.clone();
        step.metadata = step.metadata.with_lifecycle(Lifecycle::new(adjustment.depends_on.clone(), ignored));
        if step.has_inputs() {
            step.recorded = Some(Box::new(adjustment.recorded.clone()));
        }
    }
}

/// Adds a step for each resource that ignored more paths before. It follows the update, which has to write those paths.
pub(super) fn ignore_again(changes: &Changes, plan: &mut Plan) {
    let mut last_steps = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| !step.deletes_object()) {
        last_steps.extend(step.row.existing().map(|row| (row, step)));
    }
    let mut records = Vec::new();
    for (row, last) in last_steps {
        let Some(then) = changes.get(row).and_then(Change::destination) else { continue };
        let earlier = &then.declared_metadata().lifecycle().ignore_changes;
        let mut lifecycle = last.metadata.lifecycle().clone();
        if earlier.iter().all(|path| lifecycle.ignore_changes.contains(path)) {
            continue;
        }
        lifecycle.ignore_changes.extend(earlier.iter().cloned());
        records.push(Step {
            action: Action::Record,
            when: Condition::Always,
            guard: Guard::None,
            inputs: None,
            before: None,
            after: None,
            patch: Patch::None,
            after_steps: vec![last.id],
            metadata: last.metadata.with_lifecycle(lifecycle),
            cause: Cause::new(format!("`{}` ignores its earlier paths again", last.label), None),
            hooks: None,
            recorded: None,
            puts_back: None,
            rereads_after: Vec::new(),
            ..last.clone()
        });
    }
    for record in records {
        let id = plan.steps.last().map_or(record.id, |last| StepId(last.id.0 + 1));
        plan.steps.push(Step { id, ..record });
    }
}

/// The row that a declaration was rebuilt from.
pub(super) fn source_row(resource: &ResourceDesired) -> Option<RowId> {
    match Subject::at(&resource.path)? {
        Subject::Row(row) => Some(row),
        Subject::New(..) => None,
    }
}
