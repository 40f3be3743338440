//! Finds the places that are guarded by stacks which require approval.
//!
//! A stack guards each target at which it has an object, unless that target is *shared*: a stack without a requirement
//! has an object there too, and needed no approval to get there. Every arrival at a guarded target needs one and is
//! recorded, so no request can make such a target shared.

use super::{PlaceDescription, Requirements};
use crate::approval::Approvals;
use crate::shared::targets::is_target_named;
use formwork_core_model::{Catalog as _, ProjectId, Row, StackId, target_stack};
use formwork_engine::ScopeRecord;
use formwork_services::error::ControlError;
use formwork_services::host::host_config::Config;
use formwork_store_core::{DomainError, StoreError};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The names of stacks without a requirement, by the label of a target that they share.
pub(crate) type SharedTargets = BTreeMap<String, BTreeSet<String>>;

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
    pub(crate) place: PlaceDescription,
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
    pub(crate) rows: Vec<Row>,
}

/// The stacks and targets of a project that has requirements.
pub(crate) struct PlaceInventory {
    pub(crate) names: BTreeMap<StackId, String>,
    /// The rows of the project's own targets.
    pub(crate) targets: Vec<Row>,
    pub(crate) places: Vec<GuardedPlace>,
}

impl Approvals {
    /// Finds the places of a project's guarded stacks. That costs one read for each of them.
    pub(crate) async fn place_inventory(
        &self,
        project: &ProjectId,
        required: &Requirements,
    ) -> Result<PlaceInventory, ControlError> {
        let names = self.conventions.stack_names(&*self.reader, project).await?;
        let targets = self.reader.rows(&target_stack(project)).await?;
        let mut places = Vec::new();
        for (guardian, requirement) in &required.stacks {
            let is_narrow = requirement.is_narrow();
            let known = places.len();
            // A stack and a formation may have one name.
            for (stack, _) in names.iter().filter(|(_, name)| *name == guardian) {
                let rows = self.reader.rows(stack).await?;
                for (label, residents) in self.rows_by_target(&rows) {
                    let Some(target) = self.stack_target(label, &rows, &targets).await? else { continue };
                    let rows = match requirement.covers {
                        Some(_) => residents.into_iter().cloned().collect(),
                        None => Vec::new(),
                    };
                    places.push(GuardedPlace {
                        guardian: guardian.clone(),
                        stack: Some(stack.clone()),
                        target,
                        is_narrow,
                        rows,
                    });
                }
            }
            // A stack without any target keeps guarding the targets that it had last.
            if places.len() == known
                && let Some(record) = required.places.get(guardian)
            {
                for target in record.former.iter().cloned() {
                    places.push(GuardedPlace {
                        guardian: guardian.clone(),
                        stack: None,
                        target,
                        is_narrow,
                        rows: Vec::new(),
                    });
                }
            }
        }
        Ok(PlaceInventory { names, targets, places })
    }

    /// The rows that have, or may have, an object at each target.
    fn rows_by_target<'r>(&self, rows: &'r [Row]) -> BTreeMap<&'r str, Vec<&'r Row>> {
        let mut by_target: BTreeMap<&str, Vec<&Row>> = BTreeMap::new();
        for row in rows.iter().filter(|row| !self.locator.is_data_source(row)) {
            let mut labels = BTreeSet::new();
            labels.extend(row.current.iter().chain(&row.deposed).map(|object| object.target.name.as_str()));
            labels.extend(row.intent.iter().map(|intent| intent.target.name.as_str()));
            for label in labels {
                by_target.entry(label).or_default().push(row);
            }
        }
        by_target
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
    pub(crate) async fn stored_place(&self, target: &Row) -> Result<PlaceDescription, ControlError> {
        let Some(object) = &target.current else { return Ok(PlaceDescription::default()) };
        let mut place = PlaceDescription::of(&Config::stored(&object.sent), self.locator.catalog.hints());
        place.scope = match ScopeRecord::read_effective(&*self.reader, target).await {
            // A damaged scope record must not block the takeover that repairs it. The address is still compared.
            Err(StoreError::Object(DomainError::Unreadable(_))) => None,
            record => record?.scope.map(|scope| scope.to_string()),
        };
        Ok(place)
    }

    /// The labels of the shared targets, each with the stacks that make it so. That costs one read for each stack
    /// without a requirement.
    pub(crate) async fn shared_targets(
        &self,
        inventory: &PlaceInventory,
        required: &Requirements,
    ) -> Result<SharedTargets, ControlError> {
        let mut shared = SharedTargets::new();
        for (stack, name) in &inventory.names {
            if required.stacks.contains_key(name) || !self.conventions.shares_targets(stack) {
                continue;
            }
            let admitted: BTreeSet<&String> =
                required.places.values().filter_map(|record| record.admitted.get(stack)).flatten().collect();
            for object in self.reader.rows(stack).await?.into_iter().filter_map(|row| row.current) {
                // A lookup needs no approval, so a type that may be one does not count.
                let rules = self.locator.catalog.get(&object.type_name);
                let target = object.target.name.to_string();
                if rules.is_some_and(|rules| !rules.abilities().data_source) && !admitted.contains(&target) {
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
        let inventory = self.place_inventory(project, required).await?;
        let own = inventory.places.iter().filter(|guarded| guarded.guardian == stack && !guarded.is_narrow);
        let labels: BTreeSet<&String> = own.filter_map(|guarded| guarded.target.label.as_ref()).collect();
        let mut shared = self.shared_targets(&inventory, required).await?;
        shared.retain(|label, _| labels.contains(label));
        Ok(shared)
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
