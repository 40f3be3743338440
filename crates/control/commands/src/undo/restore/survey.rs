//! Finds the resources that a failed apply has changed, from its plan, its journal and its history entries.

use super::arming::RestoreInputs;
use super::change::{ChangedResource, RestoreAction};
use super::obstacle::Obstacle;
use super::{RestoreDeletes, Restorer, limits};
use formwork_core_model::generator::draws_again;
use formwork_core_model::restore::{LastSteps, Reinstatement};
use formwork_core_model::{
    Action, Catalog as _, Entry, IntentKind, JournalEntry, Label, Lookup, OperationId, Outcome, Plan, Row,
    RowId, RowRef, StackId, Step, StepId, TargetName,
};
use formwork_deploy::shared::history::interrupted::RollbackDelete;
use formwork_deploy::shared::history::{EarlierRows, HistorySubject, read_entry};
use formwork_deploy::shared::restore::succeeded_steps;
use formwork_deploy::shared::secrets::users::with_users;
use formwork_deploy::shared::steps::{changes_state, stack_name};
use formwork_deploy::shared::takeover::Takeover;
use formwork_engine_core::needs_decision;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The reason to keep an object whose delete is [withheld](RestoreDeletes::Withheld).
pub(super) const UNCONFIRMED: &str = "the apply was interrupted, and nobody has confirmed this delete";

/// The resources that a failed apply has changed.
pub(super) struct Survey {
    pub(super) apply: OperationId,
    /// The apply's plan.
    pub(super) plan: Arc<Plan>,
    pub(super) deletes: RestoreDeletes,
    pub(super) changes: BTreeMap<RowId, ChangedResource>,
    /// The resources that the apply was to change, and has not reached.
    pub(super) untouched: BTreeMap<RowId, ChangedResource>,
    /// The users of each generator that the apply has given a new value, with that generator's label.
    pub(super) rotated: BTreeMap<RowId, Label>,
    /// For each generator whose new value has reached no user, the labels of the users in the apply's plan.
    pub(super) unreached: BTreeMap<RowId, BTreeSet<Label>>,
}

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

/// A row of the apply's plan.
struct PlannedRow<'a> {
    then: Option<Row>,
    now: Row,
    steps: Vec<&'a Step>,
}

impl Restorer {
    /// Finds the resources that an apply has changed, and picks a restore action for each.
    pub(super) async fn survey(
        &self,
        apply: &OperationId,
        plan: Arc<Plan>,
        inputs: &RestoreInputs,
        deletes: RestoreDeletes,
    ) -> Result<Survey, ControlError> {
        let progress = ApplyProgress::from_journal(&plan, &self.services.reader.journal(apply).await?);
        // The history has the rows as they were before the apply.
        let mut earlier = EarlierRows { rows: inputs.data_sources.clone(), ..EarlierRows::default() };
        let mut rows = HashMap::new();
        for stack in &plan.stacks {
            let entry =
                self.services.reader.history_of(apply, &HistorySubject::Earlier(&stack.id).key()).await?;
            let entry = entry.ok_or_else(|| ControlError::not_found("History of", apply.as_str()))?;
            let of_stack: EarlierRows = read_entry(entry)?;
            earlier.rows.extend(of_stack.rows);
            earlier.edited.extend(of_stack.edited);
            for row in self.services.reader.rows(&stack.id).await? {
                rows.insert(row.id.clone(), row);
            }
        }
        let [changes, untouched] = self.changes(&plan, &progress, earlier, rows);
        let mut survey = Survey {
            apply: apply.clone(),
            plan,
            deletes,
            changes,
            untouched,
            rotated: BTreeMap::new(),
            unreached: BTreeMap::new(),
        };
        self.finish_rotations(&mut survey).await?;
        // Each action so far was chosen for one resource alone. Now keep what others need.
        survey.leave_replaced_targets();
        if deletes == RestoreDeletes::Withheld {
            survey.withhold_deletes(UNCONFIRMED);
        }
        self.keep_for_outsiders(&mut survey).await?;
        survey.keep_used();
        Ok(survey)
    }

    /// Compares the rows from before the apply with the present ones, and returns those that a restore must handle,
    /// and the others.
    fn changes(
        &self,
        plan: &Plan,
        progress: &ApplyProgress,
        earlier: EarlierRows,
        mut rows: HashMap<RowId, Row>,
    ) -> [BTreeMap<RowId, ChangedResource>; 2] {
        let begun_groups = self.begun_groups(plan, progress, &rows);
        let mut then: HashMap<RowId, Row> =
            earlier.rows.into_iter().map(|row| (row.id.clone(), row)).collect();
        // Pair the earlier and the present row of each resource with its steps.
        let mut planned: BTreeMap<RowId, PlannedRow<'_>> = BTreeMap::new();
        for step in plan.steps.iter().filter(|step| changes_state(step) || step.has_inputs()) {
            let Some(id) = step.row.id(&progress.minted) else { continue };
            if let Some(now) = rows.remove(id) {
                planned.insert(id.clone(), PlannedRow { then: then.remove(id), now, steps: Vec::new() });
            }
            if let Some(row) = planned.get_mut(id) {
                row.steps.push(step);
            }
        }
        planned.retain(|_, row| row.then.is_some() || row.now.is_live());
        let created: Vec<Row> =
            planned.values().filter(|row| row.has_new_object(progress)).map(|row| row.now.clone()).collect();
        // A create may have taken over an existing object, which the restore must not delete.
        let mut takeovers = Takeover::among(&Vec::from_iter(&created), &self.services.catalog);
        // If that was the object of an earlier resource, the restore writes it again.
        let mut overwritten = BTreeSet::new();
        for (id, row) in &planned {
            let Some(object) = row.then.as_ref().and_then(|then| then.current.as_ref()) else { continue };
            let count = takeovers.len();
            takeovers.retain(|_, takeover| !takeover.is_recorded_as(object));
            if takeovers.len() < count {
                overwritten.insert(id.clone());
            }
        }

        let mut changes = BTreeMap::new();
        let mut untouched = BTreeMap::new();
        for (id, row) in planned {
            let effective: Vec<&Step> =
                row.steps.iter().copied().filter(|step| progress.effective.contains(&step.id)).collect();
            let mut groups = row.steps.iter().filter_map(|step| self.restore_group(step));
            let rewrites = row.then.is_some() && groups.any(|group| begun_groups.contains(&group));
            let intended = if earlier.edited.contains(&id) && !effective.is_empty() {
                RestoreAction::Stay("it has imported objects, which a restore must not delete".to_owned())
            } else {
                action_for(plan, &row, &effective, takeovers.get(&id))
            };
            let is_overwritten = overwritten.contains(&id);
            let is_touched =
                rewrites || is_overwritten || !effective.is_empty() || row.is_recorded_otherwise();
            let write = effective.iter().rev().find(|step| step.action.has_effect()).map(|step| step.id);
            let change = ChangedResource {
                replacements: progress.replacements.get(&id).cloned().unwrap_or_default(),
                moved_to: effective.iter().copied().find_map(new_target),
                write,
                has_failed: write.is_some_and(|step| !progress.succeeded.contains(&step)),
                runs: effective.iter().flat_map(|step| limits::runs(plan, step)).collect(),
                losses: effective
                    .iter()
                    .flat_map(|step| limits::losses(plan, step, &self.services.catalog))
                    .collect(),
                keeps_replacement: None,
                then: row.then,
                now: row.now,
                intended,
                stays_put: false,
                rewrites,
                is_overwritten,
                is_taken_over: takeovers.contains_key(&id),
                refused: BTreeMap::new(),
            };
            if is_touched {
                changes.insert(id, change);
            } else if change.intended == RestoreAction::Return {
                untouched.insert(id, change);
            }
        }
        // An object that is created again may get another id, and a secret another mark. Their users must follow.
        let is_followed = |change: &ChangedResource| change.has_lost_object() || change.has_lost_marks();
        let rereads: HashMap<&RowId, &Vec<RowRef>> = (plan.steps.iter())
            .filter(|step| !step.rereads_after.is_empty())
            .filter_map(|step| Some((step.row.existing()?, &step.rereads_after)))
            .collect();
        let (following, untouched): (BTreeMap<_, _>, _) = untouched.into_iter().partition(|(_, change)| {
            let named =
                rereads.get(&change.now.id).copied().into_iter().flatten().filter_map(RowRef::existing);
            change.now.references.iter().chain(named).any(|id| changes.get(id).is_some_and(is_followed))
        });
        changes.extend(following);
        [changes, untouched]
    }

    /// Adds the other users of a generator whose new value has reached one, or will with the restore. Its earlier value is gone, so
    /// they can agree only on the new one.
    async fn finish_rotations(&self, survey: &mut Survey) -> Result<(), ControlError> {
        let drawn: Vec<Row> = survey
            .changes
            .values()
            .filter(|change| survey.has_drawn(change))
            .map(|change| change.now.clone())
            .collect();
        for generator in drawn {
            let mut users =
                with_users(&self.services, &survey.plan.project, [generator.id.clone()].into()).await?;
            users.remove(&generator.id);
            if !users.keys().any(|id| survey.changes.contains_key(id)) {
                users.retain(|id, _| survey.plan.steps.iter().any(|step| step.row.existing() == Some(id)));
                let labels = users.into_values().map(|user| user.label).collect();
                survey.unreached.insert(generator.id, labels);
                continue;
            }
            for id in users.into_keys() {
                survey.changes.extend(survey.untouched.remove_entry(&id));
                if let Some(user) = survey.changes.get_mut(&id)
                    && user.reinstatement().is_some()
                    && user.is_secret_only(&self.services.catalog)
                {
                    user.intended = RestoreAction::Stay("its replacement stays".to_owned());
                }
                survey.rotated.insert(id, generator.label.clone());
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
    async fn keep_for_outsiders(&self, survey: &mut Survey) -> Result<(), ControlError> {
        let leaving = survey.changes.values().filter(|change| change.then.is_none());
        let stacks: BTreeSet<StackId> = leaving.map(|change| change.now.stack.clone()).collect();
        for stack in &stacks {
            for (referrer, used) in self.services.reader.inbound(stack).await? {
                let is_leaving = survey.changes.get(&used).is_some_and(|change| change.then.is_none());
                if is_leaving
                    && !survey.changes.contains_key(&referrer)
                    && self.services.reader.row(&referrer).await?.is_some_and(|row| row.is_live())
                    && let Some(change) = survey.changes.get_mut(&used)
                {
                    change.intended =
                        RestoreAction::Stay("a resource of another stack refers to it".to_owned());
                }
            }
        }
        Ok(())
    }
}

impl PlannedRow<'_> {
    /// Whether the apply has sent the create of its present object.
    fn has_new_object(&self, progress: &ApplyProgress) -> bool {
        self.steps.iter().any(|step| {
            matches!(step.action, Action::Create | Action::Replace) && progress.effective.contains(&step.id)
        })
    }

    /// Whether the row has other references or options than before. A call records its references before it is made.
    fn is_recorded_otherwise(&self) -> bool {
        self.then.as_ref().is_some_and(|then| {
            (&then.stack, &then.label, &then.references, &then.metadata)
                != (&self.now.stack, &self.now.label, &self.now.references, &self.now.metadata)
        })
    }
}

/// The action for a row, regardless of the other rows. `effective` has its steps that may have had an effect.
fn action_for(
    plan: &Plan,
    row: &PlannedRow<'_>,
    effective: &[&Step],
    takeover: Option<&Takeover<'_>>,
) -> RestoreAction {
    let PlannedRow { then, now, .. } = row;
    let has = |is_such: fn(&Action) -> bool| effective.iter().any(|step| is_such(&step.action));
    let stay = |reason: &str| RestoreAction::Stay(reason.to_owned());
    let earlier = then.as_ref().and_then(|then| then.current.as_ref());
    let policy = now.current.as_ref().map(|object| object.deletion_policy);
    let policy = policy.or(now.intent.as_ref().map(|intent| intent.deletion_policy)).unwrap_or_default();
    let obstacle = Obstacle::find(earlier, effective, policy);
    // A resource that existed returns, unless that is impossible.
    if earlier.is_some() {
        return if now.intent.as_ref().is_some_and(|intent| intent.kind == IntentKind::Create) {
            stay("the outcome of its create is unknown")
        } else if matches!(obstacle, Some(Obstacle::Drawn)) && !has(|action| *action == Action::Replace) {
            // Its schedule and its label can return.
            RestoreAction::Return
        } else if let Some(obstacle) = obstacle {
            stay(obstacle.reason())
        } else if let Some(takeover) = takeover
            && has(|action| *action == Action::Replace)
        {
            stay(takeover.reason())
        } else {
            RestoreAction::Return
        };
    }
    // A new resource is deleted, unless its object may be older or a safeguard keeps it.
    if plan.is_data_source(&now.type_name) {
        return RestoreAction::Delete;
    }
    if has(|action| matches!(action, Action::Adopt { .. })) || takeover.is_some() && Takeover::is_import(now)
    {
        return RestoreAction::Release;
    }
    if let Some(takeover) = takeover {
        return stay(takeover.reason());
    }
    match obstacle {
        Some(obstacle) => stay(obstacle.reason()),
        None if needs_decision(plan, now) || needs_lookup(now) => {
            stay("the outcome of its create is unknown")
        }
        None => RestoreAction::Delete,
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

impl Survey {
    /// Whether a resource is a generator that the apply has given a new value.
    pub(super) fn has_drawn(&self, change: &ChangedResource) -> bool {
        !change.has_failed && change.write.and_then(|step| self.plan.step(step)).is_some_and(draws_again)
    }

    /// Whether any resource is still to be changed.
    pub(super) fn has_work(&self) -> bool {
        self.changes.values().any(|change| !change.is_staying())
    }

    /// The objects that the restore would delete.
    pub(super) fn deletes(&self) -> Vec<RollbackDelete> {
        let mut deletes = Vec::new();
        for ChangedResource { now, replacements, .. } in
            self.changes.values().filter(|change| change.is_losing_object())
        {
            let current = || now.current.as_ref().map(|object| object.native_id.clone());
            let native_id = replacements.last().map(|new| new.native_id.clone()).or_else(current);
            deletes.push(RollbackDelete {
                stack: stack_name(&self.plan, &now.stack).into(),
                type_name: now.type_name.clone(),
                label: now.label.clone(),
                native_id,
            });
        }
        deletes
    }

    /// Leaves each replaced target, and the resources on it. A second replacement would delete them all again.
    fn leave_replaced_targets(&mut self) {
        let targets = self.changes.values().filter(|change| change.is_target() && change.is_replaced());
        let replaced: BTreeSet<String> = targets.map(|change| change.now.label.to_string()).collect();
        for change in self.changes.values_mut() {
            let target = change.then.as_ref().unwrap_or(&change.now).target().map(TargetName::as_str);
            let target = if change.is_target() { Some(change.now.label.as_str()) } else { target };
            if let Some(target) = target.filter(|target| replaced.contains(*target)) {
                change.intended = RestoreAction::Stay(format!("the target `{target}` was replaced"));
            }
        }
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
