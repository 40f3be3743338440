//! Finds the places that are guarded by stacks which require approval.
//!
//! A stack guards each target at which it has an object, unless that target is shared: a stack without a requirement
//! has an object there too, and needed no approval to get there. Every arrival at a guarded target needs one and is
//! recorded, so no request can make such a target shared.

use super::Requirements;
use crate::approval::Approvals;
use crate::shared::targets::is_target_named;
use formwork_core_model::target_config::Config;
use formwork_core_model::{Catalog as _, Place, ProjectId, ResourceKind, Row, StackId, TargetName};
use formwork_engine::ScopeRecord;
use formwork_services::error::ControlError;
use formwork_store_core::{TargetUse, TypeAtTarget, UseFilter};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

/// The names of stacks without a requirement, by the label of a target that they share.
pub(crate) type SharedTargets = BTreeMap<String, BTreeSet<String>>;

/// How many of the stacks that share a target are wanted. Each costs one read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sharers {
    /// At least one.
    First,
    All,
}

/// The stored facts about the places of one stack. They end with its requirement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PlaceRecord {
    /// The other stacks that were admitted to those places, by approval or in an emergency, with their targets' labels.
    #[serde(default)]
    pub(crate) admitted: BTreeMap<StackId, BTreeSet<String>>,
    /// The targets that the stack guarded before it last removed a resource. They count while it has no other target.
    #[serde(default)]
    pub(crate) former: Vec<StackTarget>,
}

impl PlaceRecord {
    /// Merges in the record that a renamed stack had under its old name.
    pub(crate) fn absorb(&mut self, old: Self) {
        for (stack, targets) in old.admitted {
            self.admitted.entry(stack).or_default().extend(targets);
        }
        self.former = old.former;
    }
}

/// A target of a stack that requires approval.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StackTarget {
    /// Its label, unless it is a formation's own.
    pub(crate) label: Option<String>,
    pub(crate) place: Place,
}

/// A place that a stack guards, unless its target is shared.
pub(crate) struct GuardedPlace {
    /// The name of the guarding stack.
    pub(crate) guardian: String,
    /// Its id, unless it is destroyed.
    pub(crate) stack: Option<StackId>,
    pub(crate) target: StackTarget,
    /// Whether only the stack's own objects there are guarded.
    pub(crate) is_narrow: bool,
    /// The stack's resources there, if its requirement guards them even where it does not guard the place.
    pub(crate) objects: Option<GuardedObjects>,
}

/// The resources of a guarded stack at one target. Few plans come near them, so they are read on first use.
pub(crate) struct GuardedObjects {
    stack: StackId,
    target: String,
    rows: OnceLock<Vec<Row>>,
}

/// The guarded stacks and the targets of a project that has requirements.
pub(crate) struct PlaceInventory {
    pub(crate) names: BTreeMap<StackId, String>,
    /// The rows of the project's own targets.
    pub(crate) targets: Vec<Row>,
    pub(crate) places: Vec<GuardedPlace>,
}

impl Approvals {
    /// Finds the places of a project's guarded stacks. Only those of formations need their rows.
    pub(crate) async fn place_inventory(
        &self,
        project: &ProjectId,
        required: &Requirements,
    ) -> Result<PlaceInventory, ControlError> {
        let guardians = required.stacks.keys().cloned().collect();
        let names =
            self.services.conventions.stacks_called(&*self.services.reader, project, guardians).await?;
        let targets = self.services.targets(project).await?.rows.clone();
        let mut used = self.targets_of_stacks(project, names.keys().cloned().collect(), &targets).await?;
        // A stack and a formation may have one name.
        let mut by_name: BTreeMap<&String, Vec<&StackId>> = BTreeMap::new();
        for (stack, name) in &names {
            by_name.entry(name).or_default().push(stack);
        }
        let mut places = Vec::new();
        for (guardian, requirement) in &required.stacks {
            let is_narrow = requirement.is_narrow();
            let guarded = |stack, target, objects| {
                let guardian = guardian.clone();
                GuardedPlace { guardian, stack, target, is_narrow, objects }
            };
            let known = places.len();
            for stack in by_name.remove(guardian).unwrap_or_default() {
                for (label, target) in used.remove(stack).unwrap_or_default() {
                    let objects =
                        GuardedObjects { stack: stack.clone(), target: label, rows: OnceLock::new() };
                    let objects = requirement.covers.is_some().then_some(objects);
                    places.push(guarded(Some(stack.clone()), target, objects));
                }
            }
            // A stack without any target keeps guarding the targets that it had last.
            if places.len() == known
                && let Some(record) = required.places.get(guardian)
            {
                places.extend(record.former.iter().map(|target| guarded(None, target.clone(), None)));
            }
        }
        Ok(PlaceInventory { names, targets, places })
    }

    /// The targets at which each of these stacks has, or may have, an object, by label. `of_project` are the shared ones.
    async fn targets_of_stacks(
        &self,
        project: &ProjectId,
        stacks: Vec<StackId>,
        of_project: &[Row],
    ) -> Result<BTreeMap<StackId, BTreeMap<String, StackTarget>>, ControlError> {
        let (unindexed, mut uses): (Vec<_>, Vec<_>) =
            (self.services.reader.target_uses(project, UseFilter::Stacks(stacks)).await?)
                .into_iter()
                .partition(|used| {
                    used.is_unknown() || !self.services.conventions.shares_targets(&used.stack)
                });
        let unindexed: BTreeSet<StackId> = unindexed.into_iter().map(|used| used.stack).collect();
        uses.retain(|used| self.services.catalog.kind_of(&used.at.type_name) != ResourceKind::DataSource);
        let mut labels: BTreeSet<(StackId, TargetName)> =
            uses.into_iter().map(|used| (used.stack, used.at.target)).collect();
        let rows = self.services.reader.rows_of_stacks(&Vec::from_iter(unindexed)).await?;
        for row in rows.iter().filter(|row| !self.locator.is_data_source(row)) {
            labels.extend(TypeAtTarget::of_row(row).into_iter().map(|at| (row.stack.clone(), at.target)));
        }
        // A formation declares its targets among its own rows.
        let mut found = Vec::new();
        for (stack, label) in labels {
            let own = rows.iter().filter(|row| row.stack == stack);
            let row = own.chain(of_project).find(|row| is_target_named(row, label.as_str()));
            found.extend(row.map(|row| (stack, row)));
        }
        let targets: Vec<&Row> = found.iter().map(|(_, row)| *row).collect();
        let records = ScopeRecord::read_several(&*self.services.reader, &targets).await?;
        let mut by_stack: BTreeMap<StackId, BTreeMap<String, StackTarget>> = BTreeMap::new();
        for ((stack, row), record) in found.into_iter().zip(records) {
            let label = (row.stack != stack).then(|| row.label.to_string());
            let target = StackTarget { label, place: self.place_of(row, record.ok()) };
            by_stack.entry(stack).or_default().insert(row.label.to_string(), target);
        }
        Ok(by_stack)
    }

    /// The rows that have, or may have, one of the guarded objects of a place.
    pub(crate) async fn guarded_rows<'g>(
        &self,
        guarded: &'g GuardedPlace,
    ) -> Result<&'g [Row], ControlError> {
        let Some(objects) = &guarded.objects else { return Ok(&[]) };
        if let Some(rows) = objects.rows.get() {
            return Ok(rows);
        }
        let is_there = |at: &TypeAtTarget| at.target.as_str() == objects.target;
        let mut rows = self.services.reader.rows(&objects.stack).await?;
        rows.retain(|row| {
            !self.locator.is_data_source(row) && TypeAtTarget::of_row(row).iter().any(is_there)
        });
        Ok(objects.rows.get_or_init(|| rows))
    }

    /// The target that a label means in a stack. A formation declares its targets among its `own` rows. Other stacks
    /// use those of the project.
    pub(crate) async fn stack_target(
        &self,
        label: &str,
        own: &[Row],
        of_project: &[Row],
    ) -> Result<Option<StackTarget>, ControlError> {
        if let Some(row) = own.iter().find(|row| is_target_named(row, label)) {
            return Ok(Some(StackTarget { label: None, place: self.stored_place(row).await? }));
        }
        let Some(row) = of_project.iter().find(|row| is_target_named(row, label)) else { return Ok(None) };
        Ok(Some(StackTarget { label: Some(label.to_owned()), place: self.stored_place(row).await? }))
    }

    /// The place of a stored target, with its recorded scope.
    pub(crate) async fn stored_place(&self, target: &Row) -> Result<Place, ControlError> {
        let record = ScopeRecord::read_several(&*self.services.reader, &[target]).await?.pop();
        Ok(self.place_of(target, record.and_then(Result::ok)))
    }

    /// The place of a stored target. `record` is `None` if it is damaged, which must not block the takeover that repairs it.
    /// The address is still compared.
    fn place_of(&self, target: &Row, record: Option<ScopeRecord>) -> Place {
        let Some(object) = &target.current else { return Place::default() };
        let mut place = Place::from_target(&Config::stored(&object.sent), self.services.catalog.hints());
        place.scope =
            record.and_then(|record| record.resolve_pending(target).scope).map(|scope| scope.to_string());
        place
    }

    /// The labels of the shared targets among those of the guarded places, each with stacks that make it so.
    pub(crate) async fn shared_targets(
        &self,
        project: &ProjectId,
        inventory: &PlaceInventory,
        required: &Requirements,
        sharers: Sharers,
    ) -> Result<SharedTargets, ControlError> {
        let labels: BTreeSet<&String> =
            inventory.places.iter().filter_map(|guarded| guarded.target.label.as_ref()).collect();
        let filter = UseFilter::Targets(labels.iter().map(|label| label.as_str().into()).collect());
        let mut shared = SharedTargets::new();
        let mut read = BTreeSet::new();
        for TargetUse { stack, label, at, .. } in self.services.reader.target_uses(project, filter).await? {
            let Some(name) = label.filter(|name| !required.stacks.contains_key(name)) else { continue };
            if sharers == Sharers::First && shared.contains_key(at.target.as_str())
                || !read.insert(stack.clone())
            {
                continue;
            }
            let admitted: BTreeSet<&String> =
                required.places.values().filter_map(|record| record.admitted.get(&stack)).flatten().collect();
            // The index also has objects that may not exist.
            for object in self.services.reader.rows(&stack).await?.into_iter().filter_map(|row| row.current) {
                // A lookup needs no approval, so a type that may be one does not count.
                let rules = self.services.catalog.get(&object.type_name);
                let target = object.target.name.to_string();
                if rules.is_some_and(|rules| !rules.abilities().data_source)
                    && labels.contains(&target)
                    && !admitted.contains(&target)
                {
                    shared.entry(target).or_default().insert(name.clone());
                }
            }
        }
        Ok(shared)
    }

    /// The shared targets among those whose places one stack is meant to guard.
    pub async fn shared_targets_of(
        &self,
        project: &ProjectId,
        required: &Requirements,
        stack: &str,
    ) -> Result<SharedTargets, ControlError> {
        let mut inventory = self.place_inventory(project, required).await?;
        inventory.places.retain(|guarded| guarded.guardian == stack && !guarded.is_narrow);
        self.shared_targets(project, &inventory, required, Sharers::All).await
    }
}

impl GuardedPlace {
    /// Whether every change there needs approval.
    pub(crate) fn is_whole(&self, shared: &SharedTargets) -> bool {
        !self.is_narrow && !self.is_among(shared)
    }

    /// Whether its target is one of the [shared ones](Approvals::shared_targets).
    pub(crate) fn is_among(&self, shared: &SharedTargets) -> bool {
        self.target.label.as_ref().is_some_and(|label| shared.contains_key(label))
    }
}
