//! Refuses a plan if anything that it assumed no longer holds, before its first change.
//!
//! A saved plan or a review brings its [`Assumptions`]. A plan that was confirmed at a prompt is made again from new reads, so
//! its hash stands for them.

use crate::approval::{ReviewDoc, ReviewRecord};
use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::comparison::{ResourceChanges, updated_addresses};
use crate::describe::changed_parts;
use crate::observe::drift::DriftFound;
use crate::shared::file_checksums::Checksums;
use crate::shared::history::confirmations::later_confirmation;
use crate::shared::outdated::{Assumptions, Fingerprint, ObjectFingerprints, expected_version};
use crate::shared::provisional_rows::provisional_row;
use crate::shared::request::Intent;
use crate::shared::steps::stack_name;
use crate::terraform::steps::awaits_value;
use formwork_core_model::wording::backticked;
use formwork_core_model::{
    Action, Catalog as _, Condition, ErrorCode, Guard, InputFile, Json, LookupRule, NativeId, Object,
    Observation, OperationId, OperationRecord, Path, Plan, Planned, PlannedStack, Row, RowId, RowState,
    StackId, Step, StepId, Stored, TypeRules, digest_of, fingerprint, is_target_stack, same,
};
use formwork_engine::Share;
use formwork_engine::progress::{self, Phase};
use formwork_planner::{IgnoredChanges, Reread, baseline};
use formwork_services::error::ControlError;
use formwork_services::services::blocking::BlockingPool;
use formwork_services::services::notifier::some_names;
use formwork_store_core::{HistoryKey, Reader};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The operations of a stack are read in pages of this size, since most plans have few later ones.
const PAGE: usize = 10;
/// The most pages. A plan that is older is outdated.
const MAX_PAGES: usize = 30;
/// The most operations whose changes are remembered.
const MAX_REMEMBERED: usize = 1000;

type Observations = BTreeMap<RowId, Observation>;

/// Checks the rows, outputs and reads that a saved plan was made from. The other guards rely on them.
///
/// # Errors
/// `PLAN_OUTDATED`; those of a lookup.
pub(super) async fn check_sources(
    context: &GuardContext<'_>,
    _: &mut Assessment,
) -> Result<(), ControlError> {
    if context.options.is_saved() {
        check_rows(context.plan, &context.prepared.rows, &context.options.assumed)?;
        context.front_end.check_lookups(context).await?;
    }
    Ok(())
}

/// Checks the hash, the history, the files and the objects, which can change until the plan starts. At the submission of a review, it
/// records the objects instead.
///
/// # Errors
/// `PLAN_OUTDATED`.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    check_hash(context).await?;
    if matches!(context.intent, Intent::Run | Intent::Review) {
        check_missing_uploads(context.plan).await?;
    }
    let mut observed = Observations::new();
    if let Some(after) = context.options.assumed.after_operation {
        check_history(context, assessment, after).await?;
        check_files(context).await?;
        observed = check_steps(context, assessment).await?;
    }
    if context.intent == Intent::Review {
        let objects = fingerprints(context, assessment, &context.prepared.observed).await?;
        assessment.reviewed = ResourceChanges::from_context(context).await?;
        assessment.reviewed.objects = objects;
    } else if context.options.review_id.is_some() {
        let present = fingerprints(context, assessment, &observed).await?;
        compare_fingerprints(context, &present, assessment);
    }
    Ok(())
}

fn outdated(reason: &str) -> ControlError {
    ControlError::new(ErrorCode::PlanOutdated, format!("{reason} Plan again."))
}

/// The error for an object that is not as the plan assumed. `change` is such as "was deleted".
fn drifted(step: &Step, change: &str) -> ControlError {
    let label = &step.label;
    let message =
        format!("The object of `{label}` {change} outside Formwork since the plan was made. Plan again.");
    ControlError::new(ErrorCode::Drifted, message).about(step)
}

/// Fails if the request names another hash than the plan has.
async fn check_hash(context: &GuardContext<'_>) -> Result<(), ControlError> {
    let planned = context.prepared.hash;
    let Some(approved) = context.options.plan_hash.filter(|approved| *approved != planned) else {
        return Ok(());
    };
    // The saved plan only improves the message, so a failure to read it does not replace this error.
    let saved = context.assessor.services.reader.saved_plan(&approved).await.ok().flatten();
    let difference = saved.and_then(|saved| first_difference(&saved.plan, context.plan));
    let difference = difference
        .as_deref()
        .unwrap_or("A live object, the recorded state or an input has changed since it was shown.");
    let error = outdated(&format!("The plan is not the one that was approved. {difference}"));
    Err(error.with_meta(serde_json::json!({ "approved": approved, "planned": planned })))
}

/// Describes the first step in which two plans differ.
fn first_difference(approved: &Plan, planned: &Plan) -> Option<String> {
    let differs = |index: &usize| match (approved.steps.get(*index), planned.steps.get(*index)) {
        // A new formation has its id by now, and had a placeholder when its plan was saved.
        (Some(old), Some(new)) => {
            Step { stack: new.stack.clone(), ..old.whole().into_owned() } != *new.whole()
        }
        _ => true,
    };
    let position = (0..approved.steps.len().max(planned.steps.len())).find(differs)?;
    let describe = |plan: &Plan| match plan.steps.get(position) {
        Some(step) => format!("{} `{}`", step.action.name(), step.label),
        None => "nothing".to_owned(),
    };
    Some(format!(
        "The first step that differs: the approved plan has {}, the new one has {}.",
        describe(approved),
        describe(planned)
    ))
}

/// Fails if a row that a plan changes or uses has another revision.
fn check_rows(plan: &Plan, rows: &[Row], assumed: &Assumptions) -> Result<(), ControlError> {
    let state = |row: &Row| RowState { id: row.id.clone(), label: row.label.clone(), revision: row.revision };
    let states = |stack: &StackId| {
        Ok::<_, ControlError>(rows.iter().filter(|row| row.stack == *stack).map(state).collect())
    };
    if let Some(step) = plan.first_moved(states)? {
        return Err(ControlError::moved(step, plan));
    }
    let rows: BTreeMap<&RowId, &Row> = rows.iter().map(|row| (&row.id, row)).collect();
    for (id, revision) in &assumed.rows {
        let row = rows.get(id);
        if row.is_none_or(|row| row.revision != *revision) {
            let label = row.map_or(id.as_str(), |row| row.label.as_str());
            return Err(outdated(&format!(
                "`{label}`, which the plan uses, changed since the plan was made."
            )));
        }
    }
    Ok(())
}

/// Fails if an upload that was missing when the plan was made still is. A replacement would delete its object, and then fail.
/// A review would waste its approval.
async fn check_missing_uploads(plan: &Plan) -> Result<(), ControlError> {
    for InputFile { label, name, path, .. } in plan.files.iter().filter(|file| file.digest.is_empty()) {
        let exists = BlockingPool::default().run(|| path.exists()).await;
        if !exists {
            return Err(ControlError::validation(format!(
                "`{name}`, which `{label}` uploads, is missing. Build it, or name the step that builds it in `dependsOn`. A \
                 server gets at most 32 MiB of a forma's uploads, and no file that looks like a credential or a state. Put any \
                 other on the server's disk, and give its absolute path."
            )));
        }
    }
    Ok(())
}

/// Fails if a file or a folder that a saved plan sends, and does not carry, is not as it was.
async fn check_files(context: &GuardContext<'_>) -> Result<(), ControlError> {
    let services = &context.assessor.services;
    let checksums = Checksums::from_services(services);
    for InputFile { label, name, path, digest, .. } in
        context.plan.files.iter().filter(|file| !file.is_carried && !file.digest.is_empty())
    {
        let location = std::path::absolute(path).unwrap_or_else(|_| path.clone());
        let present = BlockingPool::default().run(|| checksums.digest(&services.key, name, &location)).await;
        if present.as_ref() != Some(digest) {
            let change = if present.is_some() { "has changed since the plan was made" } else { "is missing" };
            let message = format!(
                "`{name}`, which `{label}` sends, {change}. The plan has only its digest. Put the planned content back, or \
                 plan again."
            );
            return Err(ControlError::new(ErrorCode::PlanOutdated, message));
        }
    }
    Ok(())
}

/// Fails if a later operation, or a later apply without changes, covered the resources that a saved plan changes.
///
/// The revisions of the rows do not show that. An apply that declares a resource again as it is leaves its row alone, and
/// an older plan would still delete it.
async fn check_history(
    context: &GuardContext<'_>,
    assessment: &Assessment,
    after: u64,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, options, assessor, .. } = *context;
    let services = &assessor.services;
    let steps = plan.steps.iter().filter(|step| step.changes_state() && !is_target_stack(&step.stack));
    let changed: BTreeSet<&RowId> = steps.filter_map(|step| step.row.existing()).collect();
    for stack in plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
        if is_superseded(context, stack, &changed, after).await? {
            let name = &stack.key.name;
            return Err(outdated(&format!(
                "`{name}` has had another operation since the plan was made, which the plan could undo."
            )));
        }
    }
    let parts = changed_parts(services, plan, &assessment.changes);
    if let Some(reason) =
        later_confirmation(services, &plan.project, &parts, &options.assumed.confirmations).await?
    {
        return Err(outdated(&reason));
    }
    // A run learns this from the transaction that begins it.
    for write in &prepared.records {
        if options.dry_run
            && let Some((id, expected)) = expected_version(write)
            && services.reader.object(id).await?.map(|object| object.version) != expected
        {
            return Err(outdated("The settings of a stack or a policy changed since the plan was made."));
        }
    }
    Ok(())
}

/// Whether a later operation on a stack outdates the plan. Any does if the plan removes something there, or changes the
/// stack's settings or a target. Otherwise only one that has planned a row which the plan changes, even as unchanged.
async fn is_superseded(
    context: &GuardContext<'_>,
    stack: &PlannedStack,
    changed: &BTreeSet<&RowId>,
    after: u64,
) -> Result<bool, ControlError> {
    let GuardContext { plan, assessor, .. } = *context;
    let reader = &*assessor.services.reader;
    let has_settings = stack.metadata.is_some() && assessor.services.conventions.shares_targets(&stack.id);
    let reconfigures_shared = |step: &Step| is_target_stack(&step.stack) && step.reconfigures_target();
    let removes =
        |step: &Step| step.deletes_object() || matches!(step.action, Action::Replace | Action::Forget);
    let is_outdated_by_any = has_settings
        || plan.steps.iter().any(reconfigures_shared)
        || plan.steps.iter().any(|step| step.stack == stack.id && removes(step));
    if !is_outdated_by_any && changed.is_empty() {
        return Ok(false);
    }
    let key = HistoryKey::of_stack(&plan.project, &stack.key.name);
    let Some(mut later) = later_operations(reader, &key, after, None).await? else { return Ok(true) };
    // A stack and a formation can have the same name.
    later.retain(|operation| operation.stacks.contains(&stack.id));
    if is_outdated_by_any {
        return Ok(!later.is_empty());
    }
    for operation in later {
        let Some(theirs) = reader.plan_outline(&operation.id).await? else { return Ok(true) };
        if theirs.steps.iter().filter_map(|step| step.row.existing()).any(|row| changed.contains(row)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The operations on a stack after the number `after`, and after the one that was its `last`. `None` if they are too many, or
/// some may be pruned or unreadable.
async fn later_operations(
    reader: &dyn Reader,
    key: &HistoryKey,
    after: u64,
    last: Option<&OperationId>,
) -> Result<Option<Vec<OperationRecord>>, ControlError> {
    let mut later = Vec::new();
    let mut before = None;
    for _ in 0..MAX_PAGES {
        let entries = reader.history(key, before, PAGE).await?;
        if entries.is_empty() {
            return Ok(last.is_none().then_some(later));
        }
        for entry in entries {
            match entry.operation {
                _ if entry.number <= after => return Ok(Some(later)),
                Ok(operation) if Some(&operation.id) == last => return Ok(Some(later)),
                Ok(operation) => later.push(operation),
                Err(_) => return Ok(None),
            }
            before = Some(entry.number);
        }
    }
    Ok(None)
}

/// The rows in which an operation has changed inner objects, each with the addresses of those, or `None`
/// if those may be any.
type ChangedCalls = Vec<(RowId, Option<BTreeSet<String>>)>;

/// Compares open reviews with the operations that followed them. It remembers the changes of those, since each review asks for
/// the same ones.
#[derive(Default)]
pub struct LaterChanges(Mutex<BTreeMap<OperationId, Arc<ChangedCalls>>>);

impl LaterChanges {
    /// The advice for a review if later operations have changed the objects that it changes, or may have.
    ///
    /// # Errors
    /// The store fails.
    pub async fn conflict(
        &self,
        reader: &dyn Reader,
        review: &ReviewRecord,
    ) -> Result<Option<String>, ControlError> {
        const ADVICE: &str = "Submit the plan again.";
        let doc = &review.doc;
        if has_changed_rows(reader, doc).await? {
            return Ok(Some(ADVICE.to_owned()));
        }
        if doc.root_objects.is_empty() {
            return Ok(None);
        }
        for (stack, last) in &doc.after {
            let key = HistoryKey::of_stack(&review.project, stack);
            let Some(later) = later_operations(reader, &key, 0, last.as_ref()).await? else {
                return Ok(Some(ADVICE.to_owned()));
            };
            for operation in later {
                let Some(calls) = self.calls_changed_by(reader, operation.id).await? else {
                    return Ok(Some(ADVICE.to_owned()));
                };
                for (row, changed) in calls.iter() {
                    let Some(own) = doc.root_objects.get(row) else { continue };
                    let Some(changed) = changed else { return Ok(Some(ADVICE.to_owned())) };
                    let both: Vec<String> =
                        changed.intersection(own).map(|address| format!("`{address}`")).collect();
                    if !both.is_empty() {
                        return Ok(Some(format!(
                            "Another apply has changed {} too. {ADVICE}",
                            some_names(&both)
                        )));
                    }
                }
            }
        }
        Ok(None)
    }

    /// The inner objects that an operation has changed; `None` if its plan is not stored.
    async fn calls_changed_by(
        &self,
        reader: &dyn Reader,
        operation: OperationId,
    ) -> Result<Option<Arc<ChangedCalls>>, ControlError> {
        if let Some(calls) = self.0.lock().get(&operation) {
            return Ok(Some(Arc::clone(calls)));
        }
        let Some(plan) = reader.plan_outline(&operation).await? else { return Ok(None) };
        let steps = plan.steps.iter().filter(|step| !matches!(step.action, Action::NoOp | Action::Record));
        let rows = steps.filter_map(|step| Some((step.row.existing()?.clone(), updated_addresses(step))));
        let calls = rows.filter(|(_, changed)| changed.as_ref().is_none_or(|changed| !changed.is_empty()));
        let calls: Arc<ChangedCalls> = Arc::new(calls.collect());
        let mut known = self.0.lock();
        if known.len() >= MAX_REMEMBERED {
            known.clear();
        }
        known.insert(operation, Arc::clone(&calls));
        Ok(Some(calls))
    }
}

/// Whether the rows show that a resource which a review adds or changes has changed since, or may have.
async fn has_changed_rows(reader: &dyn Reader, doc: &ReviewDoc) -> Result<bool, ControlError> {
    let Some(generations) = &doc.generations else { return Ok(true) };
    for (stack, new) in &doc.new_resources {
        let is_taken =
            |row: &Row| row.is_live() && new.contains(&(row.type_name.to_string(), row.label.to_string()));
        if reader.rows(stack).await?.iter().any(is_taken) {
            return Ok(true);
        }
    }
    // The generation of a root counts the changes of all its objects, so the later plans must say which those were.
    let is_live_root = |row: &Row| row.is_live() && doc.root_objects.contains_key(&row.id);
    for (stack, expected) in generations {
        let is_untouched = |row: &&Row| {
            expected.get(&row.id).is_some_and(|known| *known == row.generation.0 || is_live_root(row))
        };
        if reader.rows(stack).await?.iter().filter(is_untouched).count() != expected.len() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Makes the comparisons that the steps of a saved plan will make with their objects, so that it does not stop half way. Returns
/// its reads.
async fn check_steps(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<Observations, ControlError> {
    let GuardContext { plan, prepared, options, intent, .. } = *context;
    let is_review = options.review_id.is_some();
    let is_run = intent == Intent::Run;
    // The holder of a lock may be changing the objects. A review reads them anyway: the lock may be gone when it starts.
    let is_wanted = is_review || (is_run || options.dry_run) && !assessment.facts.is_locked;
    let redirected = redirected_rows(plan, &prepared.rows);
    let steps = first_steps(plan, |step, row| {
        // A review compares the fingerprints of these, which are of reads at the same address.
        if !compares_object(step) || is_review && redirected.contains(row) {
            false
        } else if step.rereads_after.is_empty() {
            // A step with a condition may not run. For a review, that chance is not taken.
            is_wanted && (step.when == Condition::Always || is_review && step.action != Action::Create)
        } else {
            // The engine cannot tell the effect of a replacement from drift.
            !step.recreates_lost() && (is_wanted || is_run)
        }
    });
    let rows = readable_rows(context, &steps);
    let observed = read(context, assessment, rows.clone()).await?;
    for row in &rows {
        let step = steps[&row.id];
        let (Some(object), Some(seen)) = (&row.current, observed.get(&row.id)) else { continue };
        let Some(failure) = failure(plan, step, object, seen) else { continue };
        // Only the step itself reads at the address that the plan saw.
        let may_pass = redirected.contains(&row.id) && step.rereads_after.is_empty();
        let is_rejected = is_review || is_run && !may_pass;
        assessment.refuse(if is_rejected { RefusalKind::Rejected } else { RefusalKind::Foreseen }, failure);
    }
    Ok(observed)
}

/// For each row, the first of its steps that is selected.
fn first_steps(plan: &Plan, is_selected: impl Fn(&Step, &RowId) -> bool) -> BTreeMap<&RowId, &Step> {
    let mut steps = BTreeMap::new();
    for step in &plan.steps {
        if let Some(row) = step.row.existing().filter(|row| is_selected(step, row)) {
            steps.entry(row).or_insert(step);
        }
    }
    steps
}

/// The rows of some steps, if they have a settled object that can be read.
fn readable_rows(context: &GuardContext<'_>, steps: &BTreeMap<&RowId, &Step>) -> Vec<Row> {
    let rows = context.prepared.rows.iter().filter(|row| steps.contains_key(&row.id));
    let settled = rows.filter(|row| row.current.is_some() && row.intent.is_none());
    settled.filter(|row| context.assessor.locator.can_be_read(row)).cloned().collect()
}

/// Reads the objects of some rows.
async fn read(
    context: &GuardContext<'_>,
    assessment: &Assessment,
    rows: Vec<Row>,
) -> Result<Observations, ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = *context;
    if rows.is_empty() {
        return Ok(Observations::new());
    }
    let _phase = progress::enter(Phase::Reading);
    // The record of a target that is taken over has the old place until the start. The place guard has checked the new one.
    let taken_over = assessment.facts.places.taken_over();
    let is_taken_over = |row: &Row| row.target().is_some_and(|target| taken_over.contains(target.as_str()));
    let (moved, others): (Vec<Row>, Vec<Row>) = rows.into_iter().partition(is_taken_over);
    let mut observed = assessor.observer.observe(caller, &plan.project, &others, &prepared.rows).await?;
    observed.extend(read_in_any_place(context, moved).await?);
    Ok(observed)
}

/// [`read`], without checking where the targets lead.
async fn read_in_any_place(context: &GuardContext<'_>, rows: Vec<Row>) -> Result<Observations, ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = *context;
    assessor
        .observer
        .observe_into(caller, &plan.project, rows, &prepared.rows, Share::Whole, &Arc::default())
        .await
}

/// Whether a step compares its object with what the plan saw. A create does if the plan saw it gone.
fn compares_object(step: &Step) -> bool {
    match step.action {
        Action::Create => true,
        Action::Update | Action::Replace | Action::Record | Action::Delete { .. } => {
            matches!(step.guard, Guard::Unchanged { baseline: Some(_), .. })
        }
        _ => false,
    }
}

/// The error that a step would end with, given what was just read of its object.
fn failure(plan: &Plan, step: &Step, object: &Object, seen: &Observation) -> Option<ControlError> {
    match (seen, &step.action) {
        // The plan may repair the target first.
        (Observation::Failed { .. }, _) if changed_targets(plan).contains(step.target.name.as_str()) => None,
        (Observation::Failed { .. }, _) if awaits_value(plan, step) => None,
        (Observation::Failed { message, .. }, _) => {
            let message =
                format!("`{}` could not be read: {message}. Restore access and try again.", step.label);
            Some(ControlError::new(ErrorCode::PluginUnavailable, message).about(step))
        }
        (Observation::Gone { .. }, Action::Create | Action::Delete { .. }) => None,
        (Observation::Gone { .. }, _) => Some(drifted(step, "was deleted")),
        (Observation::Present { .. }, Action::Create) => Some(drifted(step, "was created again")),
        (Observation::Present { properties, .. }, _) if is_as_planned(plan, step, object, properties) => None,
        (Observation::Present { properties, .. }, _) => {
            Some(drifted(step, &format!("was changed{}", differences(step, properties))))
        }
    }
}

/// The targets that a plan creates, changes or deletes.
pub(super) fn changed_targets(plan: &Plan) -> BTreeSet<&str> {
    let targets = plan.steps.iter().filter(|step| step.changes_target());
    targets.map(|step| step.label.as_str()).collect()
}

/// The rows that a plan moves to another target, or whose target it changes. It may have seen their objects at another
/// address than the stored one.
fn redirected_rows<'a>(plan: &Plan, rows: &'a [Row]) -> BTreeSet<&'a RowId> {
    let changed = changed_targets(plan);
    let planned: BTreeMap<&RowId, &str> = plan
        .steps
        .iter()
        .filter_map(|step| Some((step.row.existing()?, step.target.name.as_str())))
        .collect();
    let is_redirected = |row: &&Row| match (row.target(), planned.get(&row.id)) {
        (Some(stored), Some(planned)) => stored.as_str() != *planned || changed.contains(planned),
        _ => false,
    };
    rows.iter().filter(is_redirected).map(|row| &row.id).collect()
}

/// Whether the live properties still satisfy the step's precondition.
fn is_as_planned(plan: &Plan, step: &Step, object: &Object, seen: &Stored) -> bool {
    let ignored = IgnoredChanges::of_guard(&step.guard);
    // A provider's guard leaves out references, which earlier steps may change. None has run yet.
    if let Some(before) = &step.before
        && plan.abilities(&step.type_name).plans
    {
        let heeded = ignored.as_ref().map(|ignored| ignored.as_answered(None, seen, before));
        let value = |state: &Stored, path: &Path| state.at(path).unwrap_or_default().comparable();
        let naming = step.naming_properties();
        if naming
            .iter()
            .any(|path| !same(&value(before, path), &value(heeded.as_ref().unwrap_or(seen), path)))
        {
            return false;
        }
    }
    let fingerprint = baseline(plan.abilities(&step.type_name).plans, ignored.as_ref(), seen, &object.sent);
    let sending = step.after.as_ref().and_then(Planned::comparable).map(Stored::Plain);
    !Reread { seen, fingerprint: &fingerprint, sent: Some(&object.sent), sending: sending.as_ref() }
        .has_drifted(plan, step)
}

/// The names of the properties that differ from what the plan saw, in parentheses after a space.
fn differences(step: &Step, live: &Stored) -> String {
    let before = step.before.as_ref().map_or_default(Stored::comparable);
    let live = live.comparable();
    let all = [&before, &live].into_iter().filter_map(|properties| properties.as_object());
    let names: BTreeSet<&str> = (all.flat_map(|members| members.keys()))
        .filter(|name| !same(&before[*name], &live[*name]))
        .map(String::as_str)
        .collect();
    if names.is_empty() { String::new() } else { format!(" ({})", backticked(names)) }
}

/// Rejects a review for each object whose fingerprint has changed since its submission.
fn compare_fingerprints(
    context: &GuardContext<'_>,
    present: &ObjectFingerprints,
    assessment: &mut Assessment,
) {
    let submitted = &context.options.assumed.objects;
    let ids: BTreeMap<&String, &StepId> = present.names.iter().map(|(id, name)| (name, id)).collect();
    for (before, now) in [(&submitted.owned, &present.owned), (&submitted.unowned, &present.unowned)] {
        for (id, before) in before {
            let id = match context.options.equivalent_plan {
                Some(_) => submitted.names.get(id).and_then(|name| ids.get(name).copied()),
                None => Some(id),
            };
            let Some(step) = id.and_then(|id| context.plan.step(*id)) else { continue };
            let Some(now) = now.get(&step.id).filter(|now| *now != before) else { continue };
            let change = match (before, now) {
                (Fingerprint::Absent, _) if step.action == Action::NoOp => continue,
                (Fingerprint::Absent, _) => "was created",
                (_, Fingerprint::Absent) if step.deletes_object() => continue,
                (_, Fingerprint::Absent) => "was deleted",
                _ => "was changed",
            };
            assessment.refuse(RefusalKind::Rejected, drifted(step, change));
        }
    }
}

/// The fingerprints of the objects that a review depends on. It reads those that `known` lacks.
async fn fingerprints(
    context: &GuardContext<'_>,
    assessment: &Assessment,
    known: &Observations,
) -> Result<ObjectFingerprints, ControlError> {
    let plan = context.plan;
    let _phase = progress::enter(Phase::Reading);
    let owned = owned_fingerprints(context, assessment, known).await?;
    let unowned = unowned_fingerprints(context).await?;
    let mut names = BTreeMap::new();
    for step in owned.keys().chain(unowned.keys()).filter_map(|id| plan.step(*id)) {
        // A new formation has its name at the submission, but not its id.
        let stack = stack_name(plan, &step.stack);
        let name = serde_json::json!([stack, step.type_name, step.label, step.target.name, step.action]);
        names.insert(step.id, name.to_string());
    }
    Ok(ObjectFingerprints { owned, unowned, names })
}

/// The fingerprints of the managed objects that the plan depends on, beyond what its steps compare.
async fn owned_fingerprints(
    context: &GuardContext<'_>,
    assessment: &Assessment,
    known: &Observations,
) -> Result<BTreeMap<StepId, Fingerprint>, ControlError> {
    let GuardContext { plan, prepared, assessor, .. } = *context;
    let redirected = redirected_rows(plan, &prepared.rows);
    let effects = plan.steps.iter().filter(|step| step.action.has_effect() && !step.deletes_object());
    let referred: BTreeSet<_> = effects.flat_map(|step| &step.references).collect();
    let steps = first_steps(plan, |step, row| match step.action {
        _ if step.is_target() => false,
        // Where the provider plans, a step compares only the declared properties.
        Action::Update | Action::Replace | Action::Delete { .. } => {
            plan.abilities(&step.type_name).plans
                || matches!(step.guard, Guard::Unchanged { baseline: None, .. })
                || redirected.contains(row)
        }
        Action::NoOp => referred.contains(&step.row),
        _ => false,
    });
    let mut rows = readable_rows(context, &steps);
    let mut observed = Observations::new();
    let mut unread = Vec::new();
    for row in &rows {
        match known.get(&row.id) {
            Some(seen) if !redirected.contains(&row.id) => _ = observed.insert(row.id.clone(), seen.clone()),
            _ => unread.push(row.clone()),
        }
    }
    observed.extend(read(context, assessment, unread).await?);
    // An object that is only referred to must exist, and may drift.
    rows.retain(|row| steps[&row.id].action != Action::NoOp);
    // Drift leaves out the values that a provider changes by itself, and those that the declaration ignores.
    let observer = &assessor.observer;
    let drift = observer.drift_of_rows(&plan.project, &rows, &observed).await?;
    let mut fingerprints = BTreeMap::new();
    for (row, seen) in &observed {
        let Some(step) = steps.get(row) else { continue };
        let fingerprint = match (seen, drift.get(row).map(|drift| &drift.found)) {
            (Observation::Failed { .. }, _) | (_, Some(DriftFound::Unreadable(_))) => continue,
            (Observation::Gone { .. }, _) | (_, Some(DriftFound::Gone)) => Fingerprint::Absent,
            (_, Some(DriftFound::Changed(changes))) => {
                let values = changes.iter().map(|change| serde_json::json!([change.path, change.is]));
                let digest = digest_of(&assessor.services.key, &values.collect::<Json>());
                Fingerprint::Digest(serde_json::json!(digest).to_string())
            }
            (_, None) => Fingerprint::Present,
        };
        fingerprints.insert(step.id, fingerprint);
    }
    Ok(fingerprints)
}

/// The fingerprints of the objects that the plan creates or imports.
async fn unowned_fingerprints(
    context: &GuardContext<'_>,
) -> Result<BTreeMap<StepId, Fingerprint>, ControlError> {
    let plan = context.plan;
    let changed_targets = changed_targets(plan);
    let mut steps: BTreeMap<RowId, &Step> = BTreeMap::new();
    let mut rows = Vec::new();
    for step in &plan.steps {
        let Some(native_id) = unowned_id(context, step) else { continue };
        // The configuration that the plan gives a target is not stored yet.
        if changed_targets.contains(step.target.name.as_str()) {
            continue;
        }
        // Only rows can be read, so make a temporary one for the object.
        let id = RowId::from(format!("reviewed/{}", step.id.0));
        let mut row = provisional_row(
            id.clone(),
            &step.stack,
            &step.type_name,
            &step.label,
            &step.target.name,
            native_id,
        );
        // An object that is shared with other writers reports the fields that its prior properties have.
        if let (Action::Adopt { .. }, Some(object), Some(seen)) =
            (&step.action, &mut row.current, &step.before)
        {
            object.echo = seen.clone();
        }
        steps.insert(id, step);
        rows.push(row);
    }
    let observed = read_in_any_place(context, rows).await?;
    let mut fingerprints = BTreeMap::new();
    for (row, seen) in &observed {
        let Some(step) = steps.get(row) else { continue };
        let fingerprint = match seen {
            Observation::Failed { .. } => continue,
            Observation::Gone { .. } => Fingerprint::Absent,
            Observation::Present { properties, .. } if matches!(step.action, Action::Adopt { .. }) => {
                Fingerprint::Digest(fingerprint(properties))
            }
            // An earlier step may delete the object that has the name at the submission.
            Observation::Present { .. } if context.intent == Intent::Review => continue,
            Observation::Present { .. } => Fingerprint::Present,
        };
        fingerprints.insert(step.id, fingerprint);
    }
    Ok(fingerprints)
}

/// The id of the object that a step imports or would create, if that can be read by its id alone.
fn unowned_id(context: &GuardContext<'_>, step: &Step) -> Option<NativeId> {
    if !matches!(step.action, Action::Adopt { .. } | Action::Create | Action::Replace) {
        return None;
    }
    let catalog = &context.assessor.services.catalog;
    let rules = catalog.get(&step.type_name)?;
    if rules.abilities().plans || step.is_target() {
        return None;
    }
    match &step.action {
        Action::Adopt { native_id } => Some(native_id.clone()),
        _ if catalog.is_outside(&step.type_name) => likely_id(&*rules, step),
        _ => None,
    }
}

/// The id that a new object is likely to get: its name, after its namespace if it has one. A wrong id does no harm,
/// since no object has it at either time.
fn likely_id(rules: &dyn TypeRules, step: &Step) -> Option<NativeId> {
    let text = |path: &Path| Some(step.after.as_ref()?.at(path)?.into_plain()?.as_str()?.to_owned());
    if let LookupRule::ByNativeId(path) = &rules.capabilities().lookup {
        return Some(NativeId::from(text(path)?));
    }
    let path = rules.identity().first()?;
    let name = text(path)?;
    let (_, parent) = path.segments().split_last()?;
    let namespace = text(&parent.iter().cloned().collect::<Path>().key("namespace"));
    Some(NativeId::from(match namespace {
        Some(namespace) => format!("{namespace}/{name}"),
        None => name,
    }))
}
