//! Derives a request's effects. They are derived first from its desired state, before anything is read, and again from
//! its finished plan. No I/O.
//!
//! The project's shared targets are the rows of an internal stack, the target stack.

use super::address::Connection;
use super::list::{Effect, Effects};
use super::targets::configures;
use crate::authorise::EffectAuthoriser;
use crate::shared::provisional_rows::is_provisional;
use crate::shared::targets::replacement::changed_keys;
use crate::shared::targets::{is_target_named, with_stacks};
use formwork_core_model::target::CONFIG;
use formwork_core_model::{
    Action, BoundRef, Desired, Expr, ExprLeaf, InputLeaf, Label, Object, Path, Plan, ProjectId, Ref,
    RefTarget, ResourceDesired, Row, RowId, RowRef, StackId, Step, Stored, StoredLeaf, TARGET_STACK,
    Visibility, digests_in, is_target_stack, references_in, secret_paths_of, target_stack,
};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

impl EffectAuthoriser {
    /// The effects of planning a desired state. `rows` has the stored targets, and the rows that references may name.
    pub(super) fn declared_effects(&self, desired: &Desired, rows: &[Row]) -> Effects {
        let mut effects = Effects::default();
        let sealed = LazyCell::new(|| SecretPaths::from_rows(rows));
        for stack in &desired.stacks {
            let name = &*stack.key.name;
            let is_shared = self.services.conventions.shares_targets(&stack.id);
            if is_shared && !is_target_stack(&stack.id) {
                effects.add(Effect::Stack(name.to_owned()));
            }
            let mut used = BTreeSet::new();
            for resource in &stack.resources {
                if resource.is_target() {
                    self.add_declared_target(&stack.id, resource, rows, &mut effects);
                }
                // A resource that is rebuilt from its row counts only if the plan sends it again.
                if !is_shared || resource.handling.follows.is_some() {
                    continue;
                }
                used.extend(&resource.target);
                for (on, _) in resource.dependencies() {
                    effects.add_reference(name, &Ref::to(on), || false);
                }
                for reference in references_in(&resource.properties) {
                    let is_secret = || self.is_secret(&desired.project, &stack.id, reference, &sealed);
                    effects.add_reference(name, reference, is_secret);
                }
            }
            for target in used {
                effects.add_use(target.as_str());
            }
        }
        effects
    }

    /// The effects of declaring outputs, each with the label of its stack. `rows` has the rows that they may name.
    pub(super) fn output_effects(
        &self,
        project: &ProjectId,
        outputs: &[(&str, &Expr)],
        rows: &[Row],
    ) -> Effects {
        let mut effects = Effects::default();
        let sealed = LazyCell::new(|| SecretPaths::from_rows(rows));
        for (stack, value) in outputs {
            let within = self.services.conventions.stack_id(project, stack);
            for reference in references_in(value) {
                effects
                    .add_reference(stack, reference, || self.is_secret(project, &within, reference, &sealed));
            }
        }
        effects
    }

    /// Adds the effects of declaring a target, by comparing it with the stored one.
    fn add_declared_target(
        &self,
        stack: &StackId,
        target: &ResourceDesired,
        rows: &[Row],
        effects: &mut Effects,
    ) {
        let label = target.label.to_string();
        let stored = stored_target(rows, stack, &label);
        let address = Connection::declared(&target.properties, &*self.services.catalog);
        let before = stored.map(|sent| Connection::stored(sent, &*self.services.catalog));
        if is_target_stack(stack) {
            // The request declares the target itself, as opposed to rebuilding it from its row.
            let is_own = target.handling.follows.is_none();
            let changes = stored
                .is_none_or(|sent| !changed_keys(&target.properties, sent, &self.services.key).is_empty());
            let is_literal = target.properties.leaves().all(|leaf| matches!(leaf, ExprLeaf::Secret(_)));
            // Where only the plan can show whether the target changes, the effect is marked as possible.
            if is_own && changes {
                effects.add(Effect::ChangeTarget(label.clone()));
            } else if changes || !is_literal {
                effects.add(Effect::ChangeTarget(label.clone()).perhaps());
            }
            if is_own && !changes {
                effects.add_use(&label);
            }
            let keeps = stored.is_some_and(|sent| keeps_secret(&target.properties, sent));
            if keeps && before.as_ref().is_some_and(|before| address.may_move_from(before)) {
                effects.add(Effect::MoveSecrets(label.clone()).perhaps());
            }
        }
        if before.as_ref() != Some(&address) {
            effects.add(Effect::place(label, address, before));
        }
    }

    /// The effects of declaring targets that are used without being stored.
    pub fn new_target_effects(&self, targets: &[Row]) -> Effects {
        let mut effects = Effects::default();
        for row in targets {
            let Some(object) = &row.current else { continue };
            let address = Connection::stored(&object.sent, &*self.services.catalog);
            effects.add(Effect::ChangeTarget(row.label.to_string()));
            effects.add(Effect::place(row.label.to_string(), address, None));
        }
        effects
    }

    /// The imports at targets that the request creates or reconfigures.
    pub(super) fn import_effects(&self, desired: &Desired, rows: &[Row]) -> Effects {
        let is_unstored = |(stack, target): &(&StackId, &ResourceDesired)| {
            stored_target(rows, stack, target.label.as_str()).is_none_or(|sent| {
                changed_keys(&target.properties, sent, &self.services.key).iter().any(|key| key == CONFIG)
            })
        };
        let targets = with_stacks(desired).filter(|(_, target)| target.is_target()).filter(is_unstored);
        let unstored: BTreeSet<&str> = targets.map(|(_, target)| target.label.as_str()).collect();
        // A template keeps its `import` after the resource has an object, so such an import is skipped. For a forma
        // (a Pkl source), it was dropped earlier.
        let is_spent = |stack: &StackId, label: &Label| {
            !self.services.conventions.shares_targets(stack)
                && rows.iter().any(|row| row.label == *label && row.current.is_some())
        };
        let imports = with_stacks(desired)
            .filter(|(_, resource)| resource.import.is_some() && !resource.handling.found);
        imports
            .filter_map(|(stack, resource)| {
                let target = resource.target.as_ref().filter(|target| unstored.contains(target.as_str()))?;
                (!is_spent(stack, &resource.label)).then(|| Effect::Import(target.to_string()))
            })
            .collect()
    }

    /// The effects of running a plan. `known` has those of its request.
    pub(super) fn planned_effects(&self, plan: &Plan, rows: &[Row], known: &Effects) -> Effects {
        let is_shared = |stack: &StackId| self.services.conventions.shares_targets(stack);
        let names: BTreeMap<&StackId, &str> =
            plan.stacks.iter().map(|stack| (&stack.id, &*stack.key.name)).collect();
        let stacks = names.iter().filter(|(id, _)| is_shared(id) && !is_target_stack(id));
        let mut effects: Effects = stacks.map(|(_, name)| Effect::Stack((*name).to_owned())).collect();
        let sealed = LazyCell::new(|| SecretPaths::from_rows(rows));
        let mut used = BTreeSet::new();
        for step in plan.steps.iter().filter(|step| step.action != Action::NoOp) {
            if step.is_target() {
                self.add_planned_target(step, rows, known, &mut effects);
            }
            if !is_shared(&step.stack) {
                continue;
            }
            if uses_target(step) {
                used.insert(&step.target.name);
            }
            let Some((inputs, name)) = step.inputs.as_ref().zip(names.get(&step.stack)) else { continue };
            for BoundRef { reference, row } in inputs.leaves().flat_map(InputLeaf::references) {
                let is_secret = || {
                    self.is_secret(&plan.project, &step.stack, reference, &sealed)
                        || matches!(row, RowRef::Existing(id) if sealed.selects_secret(id, reference))
                };
                effects.add_reference(name, reference, is_secret);
            }
        }
        for target in used {
            effects.add_use(target.as_str());
        }
        effects
    }

    /// Adds the effects of a step that changes a target.
    fn add_planned_target(&self, step: &Step, rows: &[Row], known: &Effects, effects: &mut Effects) {
        let label = step.label.to_string();
        if is_target_stack(&step.stack) {
            effects.add(Effect::ChangeTarget(label.clone()));
        }
        let Some(after) = &step.after else { return };
        let address = Connection::planned(after, &*self.services.catalog);
        let before = stored_target(rows, &step.stack, &label)
            .map(|sent| Connection::stored(sent, &*self.services.catalog));
        // A plan does not distinguish a kept secret from one that is declared again, so rely on the declared effects.
        let moves = Effect::MoveSecrets(label.clone());
        if before.as_ref().is_some_and(|before| address.may_move_from(before))
            && known.0.contains(&moves.clone().perhaps())
        {
            effects.add(moves);
        }
        if before.is_some() && configures(step) {
            effects.add(Effect::AffectGuests(label.clone()));
        }
        if before.as_ref() != Some(&address) {
            effects.add(Effect::place(label, address, before));
        }
    }

    /// Whether a reference yields a secret: it is marked as opaque, or it selects a secret that a row stores or that
    /// its provider reports.
    fn is_secret(
        &self,
        project: &ProjectId,
        within: &StackId,
        reference: &Ref,
        sealed: &SecretPaths<'_>,
    ) -> bool {
        if reference.visibility == Visibility::Opaque {
            return true;
        }
        let RefTarget::Resource { stack, label, .. } = &reference.to else { return false };
        let stack = match stack {
            None => within.clone(),
            Some(key) if &*key.name == TARGET_STACK => target_stack(project),
            Some(key) => self.services.conventions.stack_id(project, &key.name),
        };
        let mut rows = sealed.by_label.get(label).into_iter().flatten();
        rows.any(|row| row.stack == stack && sealed.selects_secret(&row.id, reference))
    }
}

/// The paths of the secrets in a provider's response. A value that was sent in the clear is not among them.
fn reported_secrets(object: &Object) -> Vec<Path> {
    let mut paths = secret_paths_of(&object.echo);
    paths.retain(|path| object.sent.at(path).is_none_or(|sent| !secret_paths_of(&sent).is_empty()));
    paths
}

/// The rows that keep secrets, and where in their properties.
struct SecretPaths<'r> {
    by_label: BTreeMap<&'r Label, Vec<&'r Row>>,
    paths: BTreeMap<&'r RowId, Vec<Path>>,
}

impl<'r> SecretPaths<'r> {
    /// Indexes the secrets that providers report, and those that rows store encrypted.
    fn from_rows(rows: &'r [Row]) -> Self {
        let mut all = Self { by_label: BTreeMap::new(), paths: BTreeMap::new() };
        for row in rows {
            let Some(object) = &row.current else { continue };
            let mut paths = reported_secrets(object);
            object.sent.for_each_leaf(&mut |path, leaf| {
                if matches!(leaf, StoredLeaf::Sealed { .. }) {
                    paths.push(path.clone());
                }
            });
            if !paths.is_empty() {
                all.by_label.entry(&row.label).or_default().push(row);
                all.paths.insert(&row.id, paths);
            }
        }
        all
    }

    /// Whether the part of a row that a reference selects is, contains or lies within a secret.
    fn selects_secret(&self, row: &RowId, reference: &Ref) -> bool {
        let Some(selected) = reference.path.property() else { return false };
        self.paths
            .get(row)
            .into_iter()
            .flatten()
            .any(|path| path.contains(&selected) || selected.contains(path))
    }
}

/// The properties of a stack's stored target.
fn stored_target<'r>(rows: &'r [Row], stack: &StackId, label: &str) -> Option<&'r Stored> {
    let row =
        rows.iter().find(|row| is_target_named(row, label) && row.stack == *stack && !is_provisional(row))?;
    Some(&row.current.as_ref()?.sent)
}

/// Whether a declaration takes a secret from the stored properties instead of stating it.
fn keeps_secret(declared: &Expr, stored: &Stored) -> bool {
    let mut keeps = false;
    declared.for_each_leaf(&mut |path, leaf| {
        keeps |= matches!(leaf, ExprLeaf::KeepPrevious | ExprLeaf::Once(_))
            && stored.at(path).is_some_and(|kept| digests_in(&kept).next().is_some());
    });
    keeps
}

/// Whether a step makes new use of its target. Deleting or relabelling an object that the stack already has does not.
pub(super) fn uses_target(step: &Step) -> bool {
    match step.action {
        Action::Delete { .. } | Action::Cleanup { .. } | Action::Forget | Action::NoOp => false,
        Action::Rename { .. } => step.move_source().is_some_and(|source| source.target.is_some()),
        Action::Edit { .. } => step.edit_source().is_some(),
        Action::Create
        | Action::Update
        | Action::Replace
        | Action::Adopt { .. }
        | Action::Read
        | Action::Record
        | Action::Resolve => true,
    }
}
