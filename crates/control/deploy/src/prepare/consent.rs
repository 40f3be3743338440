//! The changes that a request has agreed to: its scope, and the drift that it may overwrite.

use crate::shared::steps::ResourceKey;
use formwork_core_model::group::inner_path;
use formwork_core_model::{Action, Path, RowId, StackId, Step, is_target_stack};
use formwork_rules::ObjectAddress;
use std::collections::{BTreeMap, BTreeSet};

/// The stacks and targets that a request names. A change to any other is a cascade.
#[derive(Debug, Default)]
pub struct RequestScope {
    pub stacks: BTreeSet<StackId>,
    pub targets: BTreeSet<String>,
    /// The rows that use a generated value. Binding a property to a generator asks for its updates.
    pub secret_consumers: BTreeSet<RowId>,
    /// The secret consumers that hold only that secret, and so may be replaced too.
    pub secret_only_stores: BTreeSet<RowId>,
}

impl RequestScope {
    /// Whether the request asks for a step, so that it is not a cascade.
    pub(crate) fn has(&self, step: &Step) -> bool {
        let follows_generator = matches!(step.action, Action::Update | Action::Record | Action::Resolve)
            && step.row.existing().is_some_and(|row| self.secret_consumers.contains(row));
        let replaces_holder = matches!(step.action, Action::Replace | Action::Cleanup { .. })
            && step.row.existing().is_some_and(|row| self.secret_only_stores.contains(row));
        self.stacks.contains(&step.stack)
            || is_target_stack(&step.stack) && self.targets.contains(step.label.as_str())
            || follows_generator
            || replaces_holder
    }
}

/// The drift that a request may overwrite without a plain `--force`.
#[derive(Debug, Default)]
pub struct OverwriteConsent {
    /// Whether the request is a patch, which sets exactly what it declares, whatever the live value is.
    pub is_patch: bool,
    /// Whether the request applies its stacks' source, so that the patches which it lacks are drift.
    pub is_reconcile: bool,
    /// The resources of `--force=LABEL`.
    pub forced: BTreeSet<ResourceKey>,
    /// The objects of `--force=LABEL/ADDRESS`, by their groups.
    pub forced_objects: BTreeMap<ResourceKey, Vec<ObjectAddress>>,
    /// The resources of `--replace`, which may be created again if they were deleted.
    pub replaced: BTreeSet<ResourceKey>,
}

impl OverwriteConsent {
    /// Whether a path in a group's properties lies in an object of `--force=LABEL/ADDRESS`.
    pub fn forces_object(&self, group: &ResourceKey, path: &Path) -> bool {
        let Some(selectors) = self.forced_objects.get(group) else { return false };
        let object = inner_path(path).and_then(|(address, _)| ObjectAddress::parse(address));
        object.is_some_and(|object| selectors.iter().any(|selector| selector.selects(&object)))
    }
}
