//! Decides which changes of a plan name their target: those that could be at another.

use formwork_api::view::{Change, Plan};
use formwork_core_model::TARGET_STACK;
use formwork_model::MODULE_TYPE;
use std::collections::{BTreeSet, HashMap};

/// The targets of a plan's resources, unchanged ones included.
#[derive(Default)]
pub(super) struct TargetsInUse<'a> {
    all: BTreeSet<&'a str>,
    by_plugin: HashMap<&'a str, BTreeSet<&'a str>>,
    by_stack: HashMap<Option<&'a str>, BTreeSet<&'a str>>,
}

impl<'a> TargetsInUse<'a> {
    pub(super) fn from_plan(planned: &'a Plan) -> Self {
        let mut targets = Self::default();
        for change in planned.changes.iter().filter(|change| change.stack.as_deref() != Some(TARGET_STACK)) {
            for target in change.details.target.iter().chain(&change.details.new_target) {
                targets.all.insert(target);
                targets.by_plugin.entry(plugin_of(change)).or_default().insert(target);
                targets.by_stack.entry(change.stack.as_deref()).or_default().insert(target);
            }
        }
        targets
    }

    /// Whether the change's plugin has several targets, or may have one that a partial plan leaves out.
    pub(super) fn is_ambiguous(&self, change: &'a Change) -> bool {
        let has_several = |targets: Option<&BTreeSet<&str>>| targets.is_some_and(|targets| targets.len() > 1);
        // A module can run at the target of any provider.
        let is_module = change.resource_type == MODULE_TYPE;
        let candidates = if is_module { Some(&self.all) } else { self.by_plugin.get(plugin_of(change)) };
        let has_unlisted =
            change.details.has_other_targets && !has_several(self.by_stack.get(&change.stack.as_deref()));
        has_several(candidates) || has_unlisted
    }
}

/// The namespace of a change's type.
fn plugin_of(change: &Change) -> &str {
    change.resource_type.split("::").next().unwrap_or_default()
}
