//! The statements with which a source overrules the search: a target's `place`, and a resource's `distinct`.
//!
//! They count from the plan that declares them. They never count against a safeguard, or against a stack that the
//! caller may not plan. Those of one stack alone do not count against another.

use super::{OwnerSearch, RowObject};
use formwork_core_model::{DeletionPolicy, Label, Plan, Row, RowId, StackId};
use formwork_store_core::StoreError;
use std::collections::{BTreeMap, BTreeSet};

/// The statements in a plan's steps, which the rows do not have yet.
#[derive(Default)]
pub(super) struct Overrides {
    /// By the target's stack and label.
    places: BTreeMap<(StackId, Label), Option<String>>,
    distinct: BTreeSet<RowId>,
    safeguarded: BTreeSet<RowId>,
}

impl Overrides {
    fn from_plan(plan: &Plan) -> Self {
        let mut overrides = Self::default();
        for step in &plan.steps {
            if step.configures_target() {
                let place = step.as_target().place().map(str::to_owned);
                overrides.places.insert((step.stack.clone(), step.label.clone()), place);
            }
            if step.metadata.is_distinct() {
                overrides.distinct.extend(step.row.existing().cloned());
            }
            if step.deletion_policy != DeletionPolicy::Delete {
                overrides.safeguarded.extend(step.row.existing().cloned());
            }
        }
        overrides
    }
}

impl OwnerSearch {
    /// The `place` of a target.
    pub(super) fn place_name(&self, target: &Row) -> Option<String> {
        let planned = self.overrides().places.get(&(target.stack.clone(), target.label.clone()));
        planned.cloned().unwrap_or_else(|| target.as_target().place().map(str::to_owned))
    }

    /// Whether the source says that a resource, which may be `distinct` itself, does not have the object of another.
    pub(super) async fn is_declared_distinct(
        &self,
        is_own_distinct: bool,
        other: RowObject<'_>,
    ) -> Result<bool, StoreError> {
        let is_declared = self.is_distinct(other.row) || is_own_distinct && self.is_planned(other.row);
        Ok(is_declared && self.may_overrule(other).await?)
    }

    pub(super) fn is_distinct(&self, row: &Row) -> bool {
        row.declared_metadata().is_distinct() || self.overrides().distinct.contains(&row.id)
    }

    /// Whether a doubt about an object may be resolved at its risk.
    pub(super) async fn may_overrule(&self, at_risk: RowObject<'_>) -> Result<bool, StoreError> {
        let has_safeguard = at_risk.object.deletion_policy != DeletionPolicy::Delete
            || self.overrides().safeguarded.contains(&at_risk.row.id);
        Ok(!has_safeguard && self.reaches(at_risk.row).await?)
    }

    fn overrides(&self) -> &Overrides {
        self.overrides.get_or_init(|| Overrides::from_plan(&self.plan))
    }
}
