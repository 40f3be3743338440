//! Finds the stacks outside a plan that use a value which it changes. It reads only the plan's stacks and their users.

use super::outputs::{DeclaredOutputs, OutputValue, PresentOutputs, present_operand, used_value};
use super::planned::{NewValue, new_value};
use super::references::{SentValue, is_bound, sent_values, value_name};
use crate::records::stacks::outputs::StackRows;
use crate::records::stacks::settings::SettingChange;
use crate::records::stacks::{STACK, StackDoc, stacks_with};
use crate::records::values::means;
use formwork_core_model::{
    Action, DeletionPolicy, InputLeaf, Inputs, Operand, OperationKind, Plan, PlannedStack, Ref, Row, RowId,
    RowRef, StackId, Step, StoredLeaf, is_target_stack,
};
use formwork_deploy::shared::steps::deletes_for_good;
use formwork_engine_core::{resolve_outputs, shown_by};
use formwork_forma_model::{LookupKind, is_forma_stack};
use formwork_services::error::ControlError;
use formwork_services::records::stack_users::{StackUser, UsingStack, ValueEffect};
use formwork_services::services::loaded;
use formwork_store_core::{NewObject, ObjectChange, ObjectWrite, Reader, Record as _, StackFacet};
use std::collections::{BTreeMap, BTreeSet};

/// The outputs that a plan changes, with their new values.
type ChangedOutputs = BTreeMap<String, OutputValue>;

/// The names of the values that each stack uses, by the plan's effect on them.
type Uses = BTreeMap<(UsingStack, ValueEffect), BTreeSet<String>>;

/// The users of the values that a plan changes, apart from the stacks `inside` its request. `records` are its writes to
/// the records of stacks.
pub(crate) async fn stack_users(
    reader: &dyn Reader,
    plan: &Plan,
    records: &[ObjectWrite],
    inside: &BTreeSet<StackId>,
) -> Result<Vec<StackUser>, ControlError> {
    let mut steps: BTreeMap<&RowId, Vec<&Step>> = BTreeMap::new();
    for step in &plan.steps {
        if let Some(row) = step.row.existing() {
            steps.entry(row).or_default().push(step);
        }
    }
    let finder = UserFinder { reader, plan, records, inside, steps, settings: SettingChange::of_plan(plan) };
    let mut users = Vec::new();
    for stack in plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
        let mut uses = Uses::new();
        finder.add_lookups(stack, &mut uses).await?;
        finder.add_references(&stack.id, &mut uses).await?;
        for ((user, effect), values) in uses {
            users.push(StackUser { upstream: stack.key.name.to_string(), effect, values, user: Some(user) });
        }
    }
    Ok(users)
}

struct UserFinder<'a> {
    reader: &'a dyn Reader,
    plan: &'a Plan,
    records: &'a [ObjectWrite],
    inside: &'a BTreeSet<StackId>,
    /// The steps of each existing row.
    steps: BTreeMap<&'a RowId, Vec<&'a Step>>,
    settings: Vec<SettingChange>,
}

impl UserFinder<'_> {
    /// Adds the stacks that have looked up an output of `stack` which changes.
    async fn add_lookups(&self, stack: &PlannedStack, uses: &mut Uses) -> Result<(), ControlError> {
        let name = &*stack.key.name;
        let is_stack = is_forma_stack(&stack.id);
        let is_destroyed = is_stack && self.empties(&stack.id).await?;
        let mut backed = BTreeSet::new();
        let changed = if is_destroyed {
            ChangedOutputs::new()
        } else if is_stack {
            self.changed_outputs(stack, &mut backed).await?
        } else {
            self.changed_formation_outputs(stack).await?
        };
        if changed.is_empty() && !is_destroyed {
            return Ok(());
        }
        let deletes =
            self.plan.steps.iter().any(|step| step.stack == stack.id && deletes_for_good(self.plan, step));
        let kind = if is_stack { LookupKind::Stack } else { LookupKind::Formation };
        for record in stacks_with(self.reader, &self.plan.project, StackFacet::LooksUp(name)).await? {
            if self.inside.contains(&record.id) {
                continue;
            }
            let user = using_stack(record.id.clone(), &record.doc);
            for lookup in
                record.doc.held_lookups().filter(|lookup| lookup.kind == kind && lookup.name == name)
            {
                if is_destroyed {
                    let effect = if deletes { ValueEffect::Deleted } else { ValueEffect::Removed };
                    uses.entry((user.clone(), effect)).or_default();
                }
                for (output, new) in &changed {
                    if used_value(lookup, output).is_some_and(|used| !used.is_same(new)) {
                        // A formation keeps only the values of its outputs, so any of its objects may be behind one.
                        let effect = effect_of(new, if is_stack { backed.contains(output) } else { deletes });
                        uses.entry((user.clone(), effect)).or_default().insert(output.clone());
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether the plan leaves a stack without resources, and so ends the stack and its outputs.
    async fn empties(&self, stack: &StackId) -> Result<bool, ControlError> {
        if self.written_record(stack).is_some_and(|doc| doc.outlives_resources()) {
            return Ok(false);
        }
        // A row that a retained one uses gains that policy before it leaves.
        let is_retaining = |step: &Step| {
            step.action == Action::Record
                && step.inputs.is_none()
                && step.deletion_policy == DeletionPolicy::Retain
        };
        let keeps = |step: &Step| {
            step.stack == *stack
                && !matches!(step.action, Action::Delete { .. } | Action::Forget | Action::Cleanup { .. })
                && !is_retaining(step)
        };
        if self.plan.steps.iter().any(keeps) {
            return Ok(false);
        }
        let mut rows = self.reader.rows(stack).await?;
        rows.retain(Row::is_live);
        let leaves = |step: &&Step| !matches!(step.action, Action::Cleanup { .. });
        Ok(!rows.is_empty() && rows.iter().all(|row| self.steps_of(&row.id).iter().any(leaves)))
    }

    /// The outputs of a forma's stack whose declarations or referenced values change. Adds to `backed` those that
    /// have referred to an object which the plan deletes.
    async fn changed_outputs(
        &self,
        stack: &PlannedStack,
        backed: &mut BTreeSet<String>,
    ) -> Result<ChangedOutputs, ControlError> {
        let project = &self.plan.project;
        let mut changed = ChangedOutputs::new();
        let is_own = |setting: &&SettingChange| {
            setting.kind == "output" && setting.stack.as_deref() == Some(&*stack.key.name)
        };
        let edited: BTreeSet<&String> =
            self.settings.iter().filter(is_own).map(|setting| &setting.name).collect();
        if edited.is_empty() && !self.has_work(&stack.id) {
            return Ok(changed);
        }
        let stored =
            loaded::record::<StackDoc>(self.reader, stack.id.as_str()).await?.map(|record| record.doc);
        let before = DeclaredOutputs::from_record(stored.as_ref(), project);
        let written = self.written_record(&stack.id);
        let after = DeclaredOutputs::from_record(written.as_ref().or(stored.as_ref()), project);
        let mut rows = StackRows::new();
        before.load_rows(self.reader, project, &mut rows).await?;
        after.load_rows(self.reader, project, &mut rows).await?;
        for name in after.0.keys().chain(edited.iter().copied()) {
            let changes = |reference: &Ref| self.planned(reference, &rows).is_some();
            if !edited.contains(name) && !after.references(name).iter().any(changes) {
                continue;
            }
            let references = before.references(name);
            let mut sources = references.iter().flat_map(|reference| self.steps_named(reference, &rows));
            if sources.any(|(step, _)| deletes_for_good(self.plan, step)) {
                backed.insert(name.clone());
            }
            let old = before.value(name, &rows, &|reference| present_operand(&rows, reference));
            let new = after.value(name, &rows, &|reference| self.planned_operand(reference, &rows));
            // No user has got a value whose apply has not succeeded.
            let is_unconfirmed = stored.as_ref().is_some_and(|doc| doc.unconfirmed_outputs.contains(name));
            if is_unconfirmed || !new.is_same(&old) {
                changed.insert(name.clone(), new);
            }
        }
        Ok(changed)
    }

    /// The outputs of a formation that differ from those of its last deploy.
    async fn changed_formation_outputs(&self, stack: &PlannedStack) -> Result<ChangedOutputs, ControlError> {
        let Plan { project, kind, .. } = self.plan;
        let present =
            PresentOutputs::read(self.reader, project, LookupKind::Formation, &stack.key.name).await?;
        let mut planned: ChangedOutputs =
            present.names().map(|name| (name.to_owned(), OutputValue::Absent)).collect();
        if *kind != OperationKind::Delete && !stack.outputs.is_empty() {
            let rows = self.reader.rows(&stack.id).await?;
            let row = |wanted: &RowRef| rows.iter().find(|row| Some(&row.id) == wanted.existing());
            let (values, _) = resolve_outputs(stack, &row);
            for (name, inputs) in &stack.outputs {
                let value = if self.may_change(inputs, &rows) {
                    OutputValue::Unknown
                } else {
                    values.get(name).map_or(OutputValue::Absent, OutputValue::of_formation)
                };
                planned.insert(name.to_string(), value);
            }
        }
        planned.retain(|name, value| !value.is_same(present.get(name)));
        Ok(planned)
    }

    /// Whether the plan changes a value that the output of a formation refers to.
    fn may_change(&self, inputs: &Inputs, rows: &[Row]) -> bool {
        inputs.leaves().flat_map(InputLeaf::references).any(|bound| {
            let row = rows.iter().find(|row| Some(&row.id) == bound.row.existing());
            row.is_none_or(|row| self.new_value_in(row, &bound.reference).is_some())
        })
    }

    /// Adds the stacks with a row that refers to a value of `stack` which changes, and that the plan does not update.
    async fn add_references(&self, stack: &StackId, uses: &mut Uses) -> Result<(), ControlError> {
        // Nothing refers to a new row yet.
        let changes_row =
            |step: &Step| step.stack == *stack && is_work(step) && step.row.existing().is_some();
        if !self.plan.steps.iter().any(changes_row) {
            return Ok(());
        }
        let mut inbound = self.reader.inbound(stack).await?;
        inbound.retain(|(referrer, referred)| {
            self.steps_of(referrer).is_empty() && self.steps_of(referred).iter().any(|step| is_work(step))
        });
        if inbound.is_empty() {
            return Ok(());
        }
        let rows = self.reader.rows(stack).await?;
        let mut by_stack: BTreeMap<StackId, Vec<(ValueEffect, String)>> = BTreeMap::new();
        for (referrer, referred) in inbound {
            // The users of a resource without an object have a warning of their own.
            let Some(source) = rows.iter().find(|row| row.id == referred && row.current.is_some()) else {
                continue;
            };
            let Some(row) = self.reader.row(&referrer).await? else { continue };
            let changed = self.changed_references(&row, source);
            if !changed.is_empty() && !self.inside.contains(&row.stack) && !is_target_stack(&row.stack) {
                by_stack.entry(row.stack).or_default().extend(changed);
            }
        }
        for (id, changed) in by_stack {
            let Some(user) = self.user(id).await? else { continue };
            for (effect, value) in changed {
                uses.entry((user.clone(), effect)).or_default().insert(value);
            }
        }
        Ok(())
    }

    /// The values that `row` takes from `source` and that change, by name.
    fn changed_references(&self, row: &Row, source: &Row) -> Vec<(ValueEffect, String)> {
        let mut references: Vec<Ref> =
            sent_values(row, &self.plan.project).iter().flat_map(SentValue::references).collect();
        references.retain(|reference| is_bound(row, reference, source));
        // The state keeps only the digest of a secret string, and not the properties that it was made from.
        let is_written = self.steps_of(&source.id).iter().any(|step| step.action.has_effect());
        if references.is_empty() && is_written && has_secret_text(row, source) {
            return vec![(ValueEffect::Unknown, source.label.to_string())];
        }
        let changed = |reference: &Ref| {
            Some((self.new_value_in(source, reference)?.effect(), value_name(source, reference)))
        };
        references.iter().filter_map(changed).collect()
    }

    /// The stack or formation with this id, if it exists.
    async fn user(&self, id: StackId) -> Result<Option<UsingStack>, ControlError> {
        let Some(object) = self.reader.object(id.as_str()).await? else { return Ok(None) };
        if object.type_name == STACK {
            return Ok(Some(using_stack(id, &StackDoc::decode(object)?.doc)));
        }
        let name = object.names().stack().unwrap_or(id.as_str()).to_owned();
        Ok(Some(UsingStack { name, id, source_project: None, source_file: None }))
    }

    fn has_work(&self, stack: &StackId) -> bool {
        self.plan.steps.iter().any(|step| step.stack == *stack && is_work(step))
    }

    fn steps_of(&self, row: &RowId) -> &[&Step] {
        self.steps.get(row).map_or(&[], Vec::as_slice)
    }

    /// The record that the plan gives to a stack if it succeeds; `None` if it writes none.
    fn written_record(&self, stack: &StackId) -> Option<StackDoc> {
        self.records.iter().find_map(|write| match write {
            ObjectWrite::Insert(NewObject { id, doc, .. })
            | ObjectWrite::Update(ObjectChange { id, doc, .. })
                if id == stack.as_str() =>
            {
                let mut doc = StackDoc::from_document(id, doc).ok()?;
                doc.outputs = doc.pending_outputs.take().unwrap_or(doc.outputs);
                Some(doc)
            }
            _ => None,
        })
    }

    /// The value of a reference to a row after the plan; `None` if it stays.
    fn new_value_in(&self, row: &Row, reference: &Ref) -> Option<NewValue> {
        let mut steps = self.steps_of(&row.id).iter();
        steps.find_map(|step| new_value(self.plan, step, row.current.as_ref(), reference))
    }

    /// The steps of the resource that a reference in an output names, each with its row if that exists.
    fn steps_named<'r>(&self, reference: &Ref, rows: &'r StackRows) -> Vec<(&Step, Option<&'r Row>)> {
        let named =
            self.plan.steps.iter().filter(|step| means(reference, &step.stack, &step.type_name, &step.label));
        let row = |step: &Step| rows.values().flatten().find(|row| Some(&row.id) == step.row.existing());
        named.map(|step| (step, row(step))).collect()
    }

    /// The value of a reference in an output after the plan; `None` if it stays.
    fn planned(&self, reference: &Ref, rows: &StackRows) -> Option<NewValue> {
        let mut steps = self.steps_named(reference, rows).into_iter();
        steps.find_map(|(step, row)| {
            new_value(self.plan, step, row.and_then(|row| row.current.as_ref()), reference)
        })
    }

    /// The same as an operand; `None` if there will be no such resource.
    fn planned_operand(&self, reference: &Ref, rows: &StackRows) -> Option<Operand> {
        match self.planned(reference, rows) {
            Some(NewValue::Known(value)) => Some(Operand::Known(value)),
            Some(NewValue::Other | NewValue::Unknown) => Some(Operand::Pending),
            Some(NewValue::Removed) => None,
            // The row of a resource that the plan renames still has its old label.
            None => present_operand(rows, reference).or_else(|| {
                let row = self.steps_named(reference, rows).into_iter().find_map(|(_, row)| row)?;
                Some(shown_by(row, reference).map_or(Operand::Pending, Operand::Known))
            }),
        }
    }
}

fn is_work(step: &Step) -> bool {
    step.action != Action::NoOp
}

/// The effect on an output that gets a new value. `deletes` says whether the object behind it is deleted.
fn effect_of(new: &OutputValue, deletes: bool) -> ValueEffect {
    match new {
        OutputValue::Absent if deletes => ValueEffect::Deleted,
        OutputValue::Known(_) => ValueEffect::Changed,
        OutputValue::Secret | OutputValue::Absent => ValueEffect::Removed,
        OutputValue::Unknown => ValueEffect::Unknown,
    }
}

fn using_stack(id: StackId, doc: &StackDoc) -> UsingStack {
    UsingStack {
        name: doc.label.clone(),
        id,
        source_project: doc.source_project.clone(),
        source_file: doc.source_file.clone(),
    }
}

/// Whether a row was sent a secret string that may have a value of `source` in it.
fn has_secret_text(row: &Row, source: &Row) -> bool {
    let Some(object) = &row.current else { return false };
    let has_digest = object.sent.leaves().any(|leaf| matches!(leaf, StoredLeaf::Digest(_)));
    has_digest && row.referents.values().any(|id| *id == source.id)
}
