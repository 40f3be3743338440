//! Selects the changes of a restore, from the failed apply's plan, its journal and its history entries.

use super::arming::RestoreInputs;
use super::obstacle::Obstacle;
use super::refusals::keep_all;
use super::{RestoreDeletes, Restorer, limits};
use crate::undo::change::{Applied, Change, Changes, UndoAction};
use crate::undo::older_objects::keep_older_objects;
use formwork_core_model::generator::draws_again;
use formwork_core_model::restore::{LastSteps, Reinstatement};
use formwork_core_model::{
    Action, Catalog as _, Entry, IntentKind, JournalEntry, Lookup, OperationId, Outcome, Plan, Row, RowId,
    RowRef, StackId, Step, StepId, TargetName,
};
use formwork_deploy::shared::history::{EarlierRows, HistorySubject, read_entry};
use formwork_deploy::shared::restore::succeeded_steps;
use formwork_deploy::shared::secrets::users::with_users;
use formwork_engine_core::needs_decision;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The reason to keep an object whose delete is [withheld](RestoreDeletes::Withheld).
pub(super) const UNCONFIRMED: &str = "the apply was interrupted, and nobody has confirmed this delete";

/// The journal's facts about the apply's steps.
#[derive(Default)]
struct ApplyProgress {
    /// The ids of the rows that the apply has created.
    minted: Vec<RowId>,
    /// The steps that have made a call.
    called: BTreeSet<StepId>,
    /// The steps that have, or may have, changed an object or a row.
    effective: BTreeSet<StepId>,
    succeeded: BTreeSet<StepId>,
    replacements: HashMap<RowId, Vec<Reinstatement>>,
}

impl Restorer {
    /// Finds the resources of an apply's plan, and picks an action for each. Those that it has not reached are unchanged.
    pub(super) async fn select_changes(
        &self,
        apply: &OperationId,
        plan: &Plan,
        inputs: &RestoreInputs,
        deletes: RestoreDeletes,
    ) -> Result<Changes, ControlError> {
        let reader = &self.services.reader;
        let progress = ApplyProgress::from_journal(plan, &reader.journal(apply).await?);
        // The history has the rows as they were before the apply.
        let mut earlier = EarlierRows { rows: inputs.data_sources.clone(), ..EarlierRows::default() };
        let mut rows = HashMap::new();
        for stack in &plan.stacks {
            let entry = reader.history_of(apply, &HistorySubject::Earlier(&stack.id).key()).await?;
            let entry = entry.ok_or_else(|| ControlError::not_found("History of", apply.as_str()))?;
            let of_stack: EarlierRows = read_entry(entry)?;
            earlier.rows.extend(of_stack.rows);
            earlier.edited.extend(of_stack.edited);
            rows.extend(reader.rows(&stack.id).await?.into_iter().map(|row| (row.id.clone(), row)));
        }
        let mut changes = self.compare_rows(plan, &progress, earlier, rows);
        for (id, change) in &mut changes {
            change.applied.before = inputs.before.get(id).cloned();
        }
        add_followers(plan, &mut changes);
        self.finish_rotations(plan, &mut changes).await?;
        leave_replaced_targets(&mut changes);
        if deletes == RestoreDeletes::Withheld {
            keep_all(&mut changes, Change::is_losing_object, UNCONFIRMED);
        }
        self.keep_for_outsiders(&mut changes).await?;
        Ok(changes)
    }

    /// Pairs the rows from before the apply with the present ones.
    fn compare_rows(
        &self,
        plan: &Plan,
        progress: &ApplyProgress,
        earlier: EarlierRows,
        mut rows: HashMap<RowId, Row>,
    ) -> Changes {
        let catalog = &self.services.catalog;
        let begun_groups = self.begun_groups(plan, progress, &rows);
        let mut earlier_rows: HashMap<RowId, Row> =
            earlier.rows.into_iter().map(|row| (row.id.clone(), row)).collect();
        let mut steps: BTreeMap<&RowId, Vec<&Step>> = BTreeMap::new();
        for step in plan.steps.iter().filter(|step| step.changes_state() || step.has_inputs()) {
            if let Some(id) = step.row.id(&progress.minted) {
                steps.entry(id).or_default().push(step);
            }
        }

        let mut changes = Changes::new();
        let mut created = Vec::new();
        for (id, mut steps) in steps {
            let then = earlier_rows.remove(id);
            let Some(now) = rows.remove(id).filter(|now| then.is_some() || now.is_live()) else { continue };
            let mut groups = steps.iter().filter_map(|step| self.restore_group(step));
            let rewrites = then.is_some() && groups.any(|group| begun_groups.contains(&group));
            steps.retain(|step| progress.effective.contains(&step.id));
            if steps.iter().any(|step| matches!(step.action, Action::Create | Action::Replace)) {
                created.push(now.clone());
            }
            let write = steps.iter().copied().rfind(|step| step.action.has_effect());
            let applied = Applied {
                write: write.cloned(),
                has_failed: write.is_some_and(|step| !progress.succeeded.contains(&step.id)),
                replacements: progress.replacements.get(id).cloned().unwrap_or_default(),
                moved_to: steps.iter().copied().find_map(new_target),
                runs: steps.iter().flat_map(|step| limits::runs(plan, step)).collect(),
                losses: steps.iter().flat_map(|step| limits::losses(plan, step, catalog)).collect(),
                rewrites,
                ..Applied::default()
            };
            let mut change = Change::new(then, now, applied);
            change.intended = if earlier.edited.contains(id) && !steps.is_empty() {
                UndoAction::stay("it has imported objects, which a restore must not delete")
            } else {
                action_for(plan, &change, &steps)
            };
            if rewrites || !steps.is_empty() || is_recorded_otherwise(&change) {
                changes.insert(id.clone(), change);
            } else if change.intended == UndoAction::Return {
                changes.insert(id.clone(), Change { intended: UndoAction::Unchanged, ..change });
            }
        }
        keep_older_objects(&mut changes, &created, catalog);
        changes
    }

    /// Adds the other users of a generator whose new value has reached one, or will with the restore. Unless the generator
    /// returns (`generators.rs`), they can agree only on the new one.
    async fn finish_rotations(&self, plan: &Plan, changes: &mut Changes) -> Result<(), ControlError> {
        let drawn = changes.values().filter(|change| has_drawn(change));
        let drawn: Vec<Row> = drawn.map(|change| change.now.clone()).collect();
        for generator in drawn {
            let mut users = with_users(&self.services, &plan.project, [generator.id.clone()].into()).await?;
            users.remove(&generator.id);
            if !users.keys().any(|id| is_touched(changes, id)) {
                users.retain(|id, _| plan.steps.iter().any(|step| step.row.existing() == Some(id)));
                if let Some(change) = changes.get_mut(&generator.id) {
                    change.applied.unreached = users.into_values().map(|user| user.label).collect();
                }
                continue;
            }
            for (_, user) in changes.iter_mut().filter(|(id, _)| users.contains_key(*id)) {
                user.applied.generator = Some(generator.label.clone());
                if user.reinstatement().is_some() && user.is_secret_only(&self.services.catalog) {
                    user.intended = UndoAction::stay("its replacement stays");
                } else if user.intended == UndoAction::Unchanged {
                    user.intended = UndoAction::Return;
                }
            }
        }
        Ok(())
    }

    /// The [restore groups](Self::restore_group) in which the apply has begun to update an object. An uncalled step
    /// with failure hooks counts too, if a dependency of its own was called. A dependency that the group shares runs
    /// before all of the group, and so does not count.
    fn begun_groups(
        &self,
        plan: &Plan,
        progress: &ApplyProgress,
        rows: &HashMap<RowId, Row>,
    ) -> BTreeSet<(TargetName, String)> {
        let is_called = |step: &Step| progress.called.contains(&step.id);
        let written: BTreeSet<&RowRef> =
            plan.steps.iter().filter(|step| is_called(step)).map(|step| &step.row).collect();
        let group_of_row = |step: &Step| {
            let object = rows.get(step.row.existing()?)?.current.as_ref()?;
            self.services.catalog.get(&object.type_name)?.restore_group(&object.sent.masked())
        };
        let mut begun = BTreeSet::new();
        for step in &plan.steps {
            let has_hooks = step.hooks.as_ref().is_some_and(|hooks| !hooks.on_failure.is_empty());
            if !is_called(step) && !has_hooks {
                continue;
            }
            let Some(group) = self.restore_group(step) else { continue };
            let is_fellow = |other: &&Step| {
                other.row != step.row
                    && other.type_name == step.type_name
                    && group_of_row(other).is_some_and(|name| name == group.1)
            };
            let fellows = plan.steps.iter().filter(is_fellow);
            let shared: BTreeSet<&RowRef> = fellows.flat_map(|other| &other.references).collect();
            if is_called(step)
                || step.references.iter().any(|row| written.contains(row) && !shared.contains(row))
            {
                begun.insert(group);
            }
        }
        begun
    }

    /// The target and the name of the objects that a restore updates together with that of an update.
    fn restore_group(&self, step: &Step) -> Option<(TargetName, String)> {
        if step.action != Action::Update {
            return None;
        }
        let after = step.after.as_ref()?;
        let name = self.services.catalog.get(&step.type_name)?.restore_group(&after.masked())?;
        Some((step.target.name.clone(), name))
    }

    /// Keeps the new resources that a resource outside the apply has come to refer to.
    async fn keep_for_outsiders(&self, changes: &mut Changes) -> Result<(), ControlError> {
        let leaving = changes.values().filter(|change| change.then.is_none());
        let stacks: BTreeSet<StackId> = leaving.map(|change| change.now.stack.clone()).collect();
        for stack in &stacks {
            for (referrer, used) in self.services.reader.inbound(stack).await? {
                if !is_touched(changes, &referrer)
                    && let Some(change) = changes.get_mut(&used).filter(|change| change.then.is_none())
                    && self.services.reader.row(&referrer).await?.is_some_and(|row| row.is_live())
                {
                    change.intended = UndoAction::stay("a resource of another stack refers to it");
                }
            }
        }
        Ok(())
    }
}

/// Whether a row is one that the apply has changed, or that follows such a one.
fn is_touched(changes: &Changes, row: &RowId) -> bool {
    changes.get(row).is_some_and(|change| change.intended != UndoAction::Unchanged)
}

/// Whether a resource is a generator that the apply has given a new value.
pub(super) fn has_drawn(change: &Change) -> bool {
    !change.applied.has_failed && change.applied.write.as_ref().is_some_and(draws_again)
}

/// Whether a row has other references or options than before. A call records its references before it is made.
fn is_recorded_otherwise(Change { then, now, .. }: &Change) -> bool {
    then.as_ref().is_some_and(|then| {
        (&then.stack, &then.label, &then.references, &then.metadata)
            != (&now.stack, &now.label, &now.references, &now.metadata)
    })
}

/// Restores the unchanged resources whose objects a create has overwritten. An object that is created again may get another id,
/// and a secret another mark, so their users are restored too.
fn add_followers(plan: &Plan, changes: &mut Changes) {
    let followed = changes.values().filter(|change| change.has_lost_object() || change.has_lost_marks());
    let followed: BTreeSet<RowId> = followed.map(|change| change.now.id.clone()).collect();
    let rereads: HashMap<&RowId, &Vec<RowRef>> = (plan.steps.iter())
        .filter(|step| !step.rereads_after.is_empty())
        .filter_map(|step| Some((step.row.existing()?, &step.rereads_after)))
        .collect();
    for (id, change) in changes.iter_mut().filter(|(_, change)| change.intended == UndoAction::Unchanged) {
        let named = rereads.get(id).copied().into_iter().flatten().filter_map(RowRef::existing);
        if change.applied.is_overwritten
            || change.now.references.iter().chain(named).any(|id| followed.contains(id))
        {
            change.intended = UndoAction::Return;
        }
    }
}

/// Leaves each replaced target, and the resources on it. A second replacement would delete them all again.
fn leave_replaced_targets(changes: &mut Changes) {
    let targets = changes.values().filter(|change| change.is_target() && change.is_replaced());
    let replaced: BTreeSet<String> = targets.map(|change| change.now.label.to_string()).collect();
    for change in changes.values_mut().filter(|change| change.intended != UndoAction::Unchanged) {
        let target = change.then.as_ref().unwrap_or(&change.now).target().map(TargetName::as_str);
        let target = if change.is_target() { Some(change.now.label.as_str()) } else { target };
        if let Some(target) = target.filter(|target| replaced.contains(*target)) {
            change.intended = UndoAction::stay(&format!("the target `{target}` was replaced"));
        }
    }
}

/// The action for a row, regardless of the other rows. `effective` has its steps that may have had an effect.
fn action_for(plan: &Plan, change: &Change, effective: &[&Step]) -> UndoAction {
    let now = &change.now;
    let is_new = change.earlier().is_none();
    let has = |is_such: fn(&Action) -> bool| effective.iter().any(|step| is_such(&step.action));
    let policy = now.current.as_ref().map(|object| object.deletion_policy);
    let policy = policy.or(now.intent.as_ref().map(|intent| intent.deletion_policy)).unwrap_or_default();
    let is_creating = now.intent.as_ref().is_some_and(|intent| intent.kind == IntentKind::Create);
    let unknown = UndoAction::stay("the outcome of its create is unknown");
    match Obstacle::find(change.earlier(), effective, policy) {
        _ if is_new && plan.is_data_source(&now.type_name) => UndoAction::Delete,
        _ if is_new && has(|action| matches!(action, Action::Adopt { .. })) => UndoAction::Release,
        _ if !is_new && is_creating => unknown,
        // Its schedule and its label can return.
        Some(Obstacle::Drawn) if !has(|action| *action == Action::Replace) => UndoAction::Return,
        Some(obstacle) => UndoAction::stay(obstacle.reason()),
        None if !is_new => UndoAction::Return,
        None if needs_decision(plan, now) || needs_lookup(now) => unknown,
        None => UndoAction::Delete,
    }
}

/// The target to which a step moves the objects of its row.
fn new_target(step: &Step) -> Option<TargetName> {
    step.move_source()?.target.map(|_| step.target.name.clone())
}

/// Whether a row has a create that only a lookup can resolve. The apply has tried that, and a failed step of the restore would
/// hold back all of its deletes.
fn needs_lookup(row: &Row) -> bool {
    row.intent.as_ref().is_some_and(|intent| {
        intent.kind == IntentKind::Create && intent.request_id.is_none() && intent.lookup != Lookup::Token
    })
}

impl ApplyProgress {
    /// Replays the journal of an apply.
    fn from_journal(plan: &Plan, journal: &[JournalEntry]) -> Self {
        let mut progress = Self { succeeded: succeeded_steps(journal), ..Self::default() };
        for entry in journal {
            match &entry.entry {
                Entry::Started { minted, .. } => progress.minted.clone_from(minted),
                Entry::Intent { intent, .. } => _ = progress.called.insert(intent.step),
                Entry::Accepted { attempt, .. } => _ = progress.effective.insert(attempt.step),
                Entry::Settled { step, row, outcome, .. } => {
                    let Some(step) = plan.step(*step) else { continue };
                    let is_effective = match outcome {
                        Outcome::Skipped { .. } | Outcome::Collided { .. } => false,
                        Outcome::NoOp => matches!(step.action, Action::Rename { .. } | Action::Record),
                        // A provider may have made a part of the change.
                        Outcome::Failed { .. } => {
                            step.action == Action::Update && progress.called.contains(&step.id)
                        }
                        _ => true,
                    };
                    if is_effective {
                        progress.effective.insert(step.id);
                    }
                    if let Outcome::Present { object, .. } | Outcome::Partial { object, .. } = outcome
                        && (step.may_replace() || matches!(outcome, Outcome::Present { deposes: true, .. }))
                    {
                        let replacements = progress.replacements.entry(row.clone()).or_default();
                        replacements.push(Reinstatement::from_object(row, object));
                    }
                }
                _ => {}
            }
        }
        progress
    }
}

/// Whether every step of an apply has succeeded, apart from those that waited for all others. Some of these may have deleted
/// the only other copy of the data in a new object.
pub(super) fn is_past_return(plan: &Plan, journal: &[JournalEntry]) -> bool {
    let last = LastSteps::from_plan(plan);
    let succeeded = succeeded_steps(journal);
    let is_needed =
        |step: &&Step| step.action != Action::NoOp && !matches!(step.action, Action::Cleanup { .. });
    plan.steps.iter().filter(is_needed).all(|step| last.contains(step) || succeeded.contains(&step.id))
}
