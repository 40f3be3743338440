//! Tells the bindings to a schedule that a plan makes from those that exist. Only a new one is refused for a later rotation,
//! since an existing one would block every other change of its forma.

use formwork_core_model::generator::{is_generator, lifetime_millis};
use formwork_core_model::{Label, Path, Plan, Planned, Row, RowId, Stored, is_target_stack, same};
use formwork_deploy::shared::steps::ResourceKey;
use std::collections::{BTreeMap, BTreeSet};

/// The writes of a plan that can make a binding.
#[derive(Default)]
pub(super) struct NewBindings<'a> {
    /// The generators that gain a schedule.
    scheduled: BTreeSet<&'a Label>,
    /// The properties that each written resource was last sent, and its new ones.
    writes: BTreeMap<ResourceKey, (Option<&'a Stored>, &'a Planned)>,
}

impl<'a> NewBindings<'a> {
    pub(super) fn from_plan(plan: &'a Plan, rows: &'a [Row]) -> Self {
        let rows: BTreeMap<&RowId, &Row> = rows.iter().map(|row| (&row.id, row)).collect();
        let mut bindings = Self::default();
        for step in &plan.steps {
            let Some(after) = &step.after else { continue };
            let object = step.row.existing().and_then(|id| rows.get(id)?.current.as_ref());
            let sent = object.map(|object| &object.sent);
            if is_generator(&step.type_name) && sent.and_then(lifetime_millis).is_none() {
                bindings.scheduled.insert(&step.label);
            }
            bindings.writes.insert(step.key(), (sent, after));
        }
        bindings
    }

    /// Whether the plan gives a generator its schedule, or changes a property that is bound to it.
    pub(super) fn has(&self, resource: &ResourceKey, path: &Path, generator: &Label) -> bool {
        self.scheduled.contains(generator) || self.changes(resource, path)
    }

    /// Whether the plan changes a target's configuration.
    pub(super) fn changes_target(&self, name: &str) -> bool {
        let mut targets =
            self.writes.keys().filter(|(stack, _, label)| is_target_stack(stack) && label.as_str() == name);
        targets.any(|target| self.changes(target, &Path::root()))
    }

    fn changes(&self, resource: &ResourceKey, path: &Path) -> bool {
        let Some((sent, after)) = self.writes.get(resource) else { return false };
        let old = sent.and_then(|sent| sent.at(path));
        let new = after.at(path).and_then(|value| value.comparable());
        !old.zip(new).is_some_and(|(old, new)| same(&old.comparable(), &new))
    }
}
