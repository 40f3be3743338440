//! The properties of a resource before and after its step, as far as a plan rule may read them.

use super::properties::{Properties, secret};
use crate::describe::details::provider::{planned, put, with_provider_values};
use crate::prepare::PreparedPlan;
use crate::shared::secrets::attributes::mask_derived;
use formwork_core_model::{
    Action, Catalog as _, Json, Object, Observation, Patch, Path, Plan, Planned, ResourceKind, Row, RowId,
    Segment, Step, StepId, Stored, Tree, mask,
};
use formwork_services::types::catalog::TypeCatalog;
use indexmap::IndexMap;
use std::collections::HashMap;
use std::sync::Arc;

type Members = IndexMap<Arc<str>, Planned>;

/// A plan, with as much as is known of the state that it was made from.
pub(super) struct Sides<'a> {
    plan: &'a Plan,
    /// `None` for a past plan.
    prepared: Option<&'a PreparedPlan>,
    rows: HashMap<&'a RowId, &'a Row>,
    catalog: &'a TypeCatalog,
}

impl<'a> Sides<'a> {
    pub(super) fn new(plan: &'a Plan, prepared: Option<&'a PreparedPlan>, catalog: &'a TypeCatalog) -> Self {
        let rows = prepared.iter().flat_map(|prepared| &prepared.rows).map(|row| (&row.id, row)).collect();
        Self { plan, prepared, rows, catalog }
    }

    /// The provider's latest answer for a step's existing object: from this plan's read, or else from the state.
    pub(super) fn last_response(&self, step: &Step) -> Option<&'a Stored> {
        let observed = self.prepared?.observed.get(step.row.existing()?);
        let is_current = !matches!(step.action, Action::Cleanup { .. });
        if is_current && let Some(Observation::Present { properties, .. }) = observed {
            return Some(properties);
        }
        let object = self.object(step)?;
        Some(object.observed.as_ref().map_or(&object.echo, |(properties, _)| properties))
    }

    /// The existing properties. They do not depend on the command: a destroy and a state edit read no object, and their
    /// steps have only the declared ones.
    pub(super) fn before(&self, step: &Step) -> Properties {
        let sent = self.object(step).map(|object| &object.sent);
        let Some(recorded) = step.before.as_ref().or(sent).and_then(planned) else {
            return Properties::unknown();
        };
        let pinned = if step.is_target() { None } else { self.plan.types.get(&step.type_name) };
        let (Some(pinned), Some(recorded)) = (pinned, recorded.members()) else { return recorded.into() };
        let mut members = members_of(self.last_response(step).and_then(planned).as_ref());
        for (name, value) in recorded {
            // The step conceals the values that are secret, or become so.
            if value.as_plain().is_none() || !members.contains_key(&name) {
                members.insert(name, value);
            }
        }
        let provided = sent.map(|sent| self.outputs(step, &members, &sent.masked()));
        let readable = members.into_iter().filter_map(|(name, value)| {
            let is_write_only = pinned.schema.properties.get(&name)?.hint.write_only;
            Some((name, if is_write_only { secret() } else { value }))
        });
        Properties { own: Tree::object(readable.collect()), provided: provided.map(Tree::object) }
    }

    /// The declared properties, with the values that the provider plans beyond them; `None` if the step declares none.
    pub(super) fn after(&self, step: &Step, before: &Properties) -> Option<Properties> {
        // The declaration of an import is in the step that follows it.
        let is_import = matches!(step.action, Action::Adopt { .. });
        let next = self.plan.step(StepId(step.id.0 + 1));
        let step =
            next.filter(|next| is_import && next.row == step.row && next.after.is_some()).unwrap_or(step);
        let declared = step.after.as_ref()?;
        let provided = if self.plan.kind_of(&step.type_name) == ResourceKind::ProviderPlanned {
            self.planned_object(step, declared, before)
        } else {
            None
        };
        Some(Properties { own: declared.clone(), provided })
    }

    /// The object that a provider plans.
    fn planned_object(&self, step: &Step, declared: &Planned, before: &Properties) -> Option<Planned> {
        let values = self.prepared.map_or(&[][..], |prepared| &prepared.provider_values);
        if step.action == Action::Create && !step.recreates_lost() {
            return with_provider_values(declared, step, values);
        }
        let is_declared =
            |tree: &Planned, name: &Arc<str>| tree.child(&Segment::Key(Arc::clone(name))).is_some();
        let mut old = members_of(Some(&before.own));
        let patch = step.patch_operations();
        if step.patch == Patch::AtRuntime {
            // Without a patch, nothing says what becomes of a value that is not declared any more.
            let sent = self.object(step).and_then(|object| planned(&object.sent)).unwrap_or_default();
            old.retain(|name, _| is_declared(declared, name) || !is_declared(&sent, name));
        }
        // A provider mirrors other resources in blocks that nobody has declared. They are no part of this change.
        old.retain(|name, value| {
            let is_scalar = value.as_plain().is_some_and(|plain| !plain.is_array() && !plain.is_object());
            let is_changed = patch.iter().any(|change| Path::of([name]).contains(&change.path));
            is_scalar || is_changed || is_declared(declared, name)
        });
        old.extend(members_of(before.provided.as_ref()));
        // Apply the patch to what remains of the old object.
        let changes = patch.iter().map(|change| (change.path.segments(), change.after.as_ref()));
        let object = patched(Tree::object(old), changes.collect())?;
        let mut members = members_of(Some(&with_provider_values(&object, step, values).unwrap_or(object)));
        let outputs = self.outputs(step, &members, &declared.masked());
        members.extend(outputs);
        Some(Tree::object(members))
    }

    /// The outputs among an object's members. Those that are computed from a secret among the `declared` ones are
    /// secret.
    fn outputs(&self, step: &Step, members: &Members, declared: &Json) -> Members {
        let names = self.catalog.get(&step.type_name).map_or_default(|rules| rules.provider_outputs());
        if names.is_empty() || self.plan.is_group(&step.type_name) {
            return Members::new();
        }
        let hints = self.catalog.hints();
        let mut shown: Json =
            members.iter().map(|(name, value)| (name.to_string(), value.masked())).collect();
        mask_derived(&mut shown, declared, hints.contents(&step.type_name), hints);
        let output = |name: Arc<str>| {
            let value = if shown[&*name] == mask() { secret() } else { members.get(&name)?.clone() };
            Some((name, value))
        };
        names.into_iter().filter_map(output).collect()
    }

    /// The stored object that a step is about.
    fn object(&self, step: &Step) -> Option<&'a Object> {
        let row: &'a Row = self.rows.get(step.row.existing()?)?;
        match &step.action {
            Action::Cleanup { native_id } => {
                row.deposed.iter().find(|object| Some(&object.native_id) == native_id.as_ref())
            }
            _ => row.current.as_ref(),
        }
    }
}

fn members_of(object: Option<&Planned>) -> Members {
    object.and_then(Tree::members).unwrap_or_default().into_iter().collect()
}

/// A value with other values set, or removed, at paths.
pub(super) fn patched(old: Planned, mut changes: Vec<(&[Segment], Option<&Planned>)>) -> Option<Planned> {
    // Remove elements last and from the end, so that the other indices stay valid.
    changes.sort_by_key(|(path, value)| value.is_none().then_some(std::cmp::Reverse(*path)));
    changes.into_iter().try_fold(old, |tree, (path, value)| put(Some(tree), path, value.cloned()))
}
