//! The outcomes of an operation: what became of each stack, resource and object in its plan.
//!
//! They are derived from its events whenever they are read, so an operation of any release has them. Every report takes its
//! states and counts from here.

use formwork_core_model::group::{LogKind, LogLine};
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{
    Action, Condition, ErrorCode, Event, EventAction, EventStatus, NativeId, ObjectAction, ObjectChange,
    OnFailure, OperationKind, OperationRecord, OperationStatus, Plan, RowId, RowRef, Step, StepId,
    TARGET_STACK, Timestamp,
};
use formwork_deploy::shared::history::Provenance;
use formwork_deploy::shared::restore::{RestoreOutcome, RestoredResource};
use formwork_deploy::shared::steps::stack_name;
use indexmap::IndexMap;
use std::collections::{BTreeMap, BTreeSet};

/// The state of a command, or of its part in one stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandState {
    /// It was accepted.
    NotStarted,
    /// It is running, or its process has died and no other has resumed it yet.
    InProgress,
    /// It was asked to stop and is waiting for calls in flight. A query matches it as `InProgress`.
    Canceling,
    /// All of it was done.
    Success,
    /// It ended with an error, or it has left a part of its request undone.
    Failed,
    /// It was canceled.
    Canceled,
    /// Of a stack's part: some or all of its changes were left out after a failure in another stack.
    Skipped,
    /// Of a stack's part: its changes were taken back after a failure in another stack.
    Undone,
    /// Of a stack's part: a failure in another stack has ended it, and changes that it had made are not undone.
    Stopped,
}

impl CommandState {
    /// The state as it appears in the API and in queries.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotStarted => "NotStarted",
            Self::InProgress => "InProgress",
            Self::Canceling => "Canceling",
            Self::Success => "Success",
            Self::Failed => "Failed",
            Self::Canceled => "Canceled",
            Self::Skipped => "Skipped",
            Self::Undone => "Undone",
            Self::Stopped => "Stopped",
        }
    }

    /// The state that a record shows. It shows neither a request to stop, nor that a restore is incomplete.
    pub fn from_record(record: &OperationRecord) -> Self {
        let canceled = ErrorCode::Canceled.as_str();
        match (record.reported_status(), &record.failure) {
            (OperationStatus::Pending, _) => Self::NotStarted,
            (OperationStatus::Running, _) => Self::InProgress,
            (OperationStatus::Succeeded, _) => Self::Success,
            (OperationStatus::Failed, Some(failure)) if failure.code == canceled => Self::Canceled,
            (OperationStatus::Failed, _) => Self::Failed,
        }
    }
}

/// The state of a resource's update.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum UpdateState {
    /// It has not started.
    #[default]
    NotStarted,
    /// It is running.
    InProgress,
    /// It succeeded.
    Success,
    /// It turned out not to be needed.
    Unchanged,
    /// It failed.
    Failed,
    /// It was skipped, because a dependency failed.
    Rejected,
    /// It was skipped, because the command was canceled.
    Canceled,
    /// It succeeded, and was undone after a failure.
    Undone,
    /// The resource is not as requested, although no step has failed. An undo may have been unable to return it.
    Left,
}

impl UpdateState {
    /// The state as it appears in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotStarted => "NotStarted",
            Self::InProgress => "InProgress",
            Self::Success | Self::Unchanged => "Success",
            Self::Failed => "Failed",
            Self::Rejected => "Rejected",
            Self::Canceled => "Canceled",
            Self::Undone => "Undone",
            Self::Left => "Left",
        }
    }

    /// Whether the change was made, or at least begun.
    pub fn has_begun(self) -> bool {
        matches!(self, Self::InProgress | Self::Success | Self::Failed | Self::Undone)
    }
}

/// The outcome of one step, or of one object in a group's step.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ResourceUpdate {
    /// Its step; `None` for a resource that the plan leaves.
    pub step: Option<StepId>,
    /// Its row, once the step has an event.
    pub row: Option<RowId>,
    /// Its stack, by name.
    pub stack: String,
    /// Its type.
    pub type_name: String,
    /// Its label; for an object, `LABEL/ADDRESS`.
    pub label: String,
    /// For an object, its address in the group.
    pub address: Option<String>,
    /// The action (`create`, `update`, `replace`, `delete`, …).
    pub operation: &'static str,
    /// The action under which it is counted; `None` if it is only a part of another change.
    pub counts_as: Option<ObjectAction>,
    /// Whether reports show it.
    pub is_listed: bool,
    /// Whether its step has only confirmed or recorded an object that needs no change.
    pub is_untouched: bool,
    /// The state of the action.
    pub state: UpdateState,
    /// The provider's id of its object.
    pub native_id: Option<NativeId>,
    /// The reason that it failed, was skipped or was left.
    pub error: Option<String>,
    /// The reason that it is waiting, or the result of its undo.
    pub message: Option<String>,
    /// The attempt, from 1.
    pub attempt: Option<u32>,
    /// When it started.
    pub started_at: Option<Timestamp>,
    /// When it last changed.
    pub changed_at: Option<Timestamp>,
}

impl ResourceUpdate {
    /// The entry for a resource that a command could not bring to the requested state.
    pub(super) fn left(command: &'static str, resource: RestoredResource) -> Self {
        Self {
            stack: resource.stack,
            type_name: resource.type_name,
            label: resource.label,
            operation: command,
            is_listed: true,
            state: UpdateState::Left,
            error: resource.reason,
            ..Self::default()
        }
    }

    /// Records that a step was undone, or else the reason why its change stays.
    fn note_undo(&mut self, obstacle: Option<&str>) {
        self.message = Some(obstacle.map_or_else(|| "undone".to_owned(), |why| format!("not undone: {why}")));
        if obstacle.is_none() && self.state == UpdateState::Success {
            self.state = UpdateState::Undone;
        }
    }
}

/// The outcome of each step of a plan, followed by those of its objects. `restored` is the report of the operation's restore.
pub(super) fn updates(
    plan: &Plan,
    events: &[Event],
    state: CommandState,
    restored: &[RestoredResource],
) -> Vec<ResourceUpdate> {
    let mut of_step: BTreeMap<StepId, Vec<&Event>> = BTreeMap::new();
    let mut replacements = BTreeSet::new();
    let mut success = None;
    for event in events {
        let is_success = event.status == EventStatus::Succeeded;
        let Some(subject) = &event.subject else {
            success = is_success.then_some(event);
            continue;
        };
        of_step.entry(subject.step).or_default().push(event);
        if is_success && event.action == EventAction::Replace {
            replacements.insert(subject.step);
        }
    }
    let replaced: BTreeSet<&RowRef> =
        replacements.iter().filter_map(|id| Some(&plan.step(*id)?.row)).collect();
    let unstarted = match state {
        _ if success.is_some() => UpdateState::Unchanged,
        CommandState::Canceling | CommandState::Canceled => UpdateState::Canceled,
        _ => UpdateState::NotStarted,
    };
    let restored: BTreeMap<_, _> =
        restored.iter().map(|own| ((&*own.stack, &*own.type_name, &*own.label), own)).collect();
    // The last event of a successful operation lists the steps whose plugin has dropped a declared value.
    let dropped = success.and_then(|end| end.failure.as_ref()?.meta.as_ref()?["dropped_values"].as_array());
    let mut first_names = BTreeMap::new();
    let mut all = Vec::new();
    for step in &plan.steps {
        let events = of_step.get(&step.id).map_or(&[][..], Vec::as_slice);
        let mut update = step_update(plan, step, events, unstarted);
        // A replacement whose new object collides with the old one is made by later steps.
        let is_replaced = replaced.contains(&step.row);
        if is_replaced && step.action == Action::Replace && !plan.is_covered_by_replacement(step) {
            update.state = UpdateState::Success;
            update.error = None;
        }
        // A part of a change is shown if it has failed, or if the other part had another outcome.
        let is_alone = match update.state {
            UpdateState::Failed => true,
            UpdateState::Success => step.action.has_effect() && !is_replaced,
            UpdateState::Unchanged => false,
            _ => {
                matches!(step.when, Condition::Replaced(on) if replacements.contains(&on) && step.deletes_object())
            }
        };
        if is_alone && step.action == (Action::Delete { replacing: true }) {
            update.counts_as = Some(ObjectAction::Delete);
        }
        update.is_listed |= is_alone;
        // A restore reports a resource under the name that it had before the apply.
        let (stack, label) = *first_names.entry(&step.row).or_insert_with(|| name_before(plan, step));
        if update.state == UpdateState::Success
            && let Some(resource) = restored.get(&(stack, step.type_name.as_str(), label))
        {
            let is_undone = resource.outcome.is_undone() || resource.outcome == RestoreOutcome::NotChecked;
            update.note_undo((!is_undone).then(|| resource.reason.as_deref().unwrap_or("see its restore")));
        }
        let objects = object_updates(plan, step, events, &update, unstarted);
        if dropped.is_some_and(|steps| steps.contains(&step.id.0.into())) {
            all.push(ResourceUpdate { state: UpdateState::Left, ..update.clone() });
        }
        all.push(update);
        all.extend(objects);
    }
    all
}

/// The stack and the label that a step's resource has before it.
fn name_before<'a>(plan: &'a Plan, step: &'a Step) -> (&'a str, &'a str) {
    let stack = step.move_source().and_then(|source| source.stack);
    let label = if let Action::Rename { from } = &step.action { from } else { &step.label };
    (stack.unwrap_or_else(|| stack_name(plan, &step.stack)), label.as_str())
}

/// Whether a step is a change of its own, and neither a read, a write of the state alone nor a part of a replacement.
fn is_own_change(plan: &Plan, step: &Step) -> bool {
    let is_minor = match step.action {
        Action::NoOp | Action::Read | Action::Record | Action::Delete { replacing: true } => true,
        // An unconditional one is left over from an earlier operation.
        Action::Cleanup { .. } => step.when != Condition::Always,
        _ => false,
    };
    // These steps have no event if they are not needed.
    let may_be_silent = step.recreates_lost() || plan.is_data_source(&step.type_name);
    !is_minor && !may_be_silent && !plan.is_covered_by_replacement(step)
}

/// The outcome of a step, from its own events. `unstarted` is the state of a step without any.
fn step_update(plan: &Plan, step: &Step, events: &[&Event], unstarted: UpdateState) -> ResourceUpdate {
    let is_undo =
        |event: &Event| matches!(event.action, EventAction::Rollback | EventAction::RollbackSkipped);
    let reason = |event: &Event| Some(event.failure.as_ref()?.message.clone());
    let last = events.iter().rfind(|event| !is_undo(event));
    let state = match last.map(|event| (event.status, event.action)) {
        None => unstarted,
        Some((EventStatus::Started | EventStatus::Waiting, _)) => UpdateState::InProgress,
        Some((EventStatus::Succeeded, EventAction::NoOp)) => UpdateState::Unchanged,
        Some((EventStatus::Succeeded, _)) => UpdateState::Success,
        Some((EventStatus::Failed, _)) => UpdateState::Failed,
        Some((EventStatus::Skipped, _)) if unstarted == UpdateState::Canceled => unstarted,
        Some((EventStatus::Skipped, _)) => UpdateState::Rejected,
    };
    let note = |status| last.filter(|event| event.status == status)?.note.clone();
    let mut update = ResourceUpdate {
        step: Some(step.id),
        row: events.first().and_then(|event| Some(event.subject.as_ref()?.row.clone())),
        stack: stack_name(plan, &step.stack).to_owned(),
        type_name: step.type_name.to_string(),
        label: step.label.to_string(),
        address: None,
        operation: step.action_name(),
        counts_as: Provenance::counted_action(plan, step),
        is_listed: is_own_change(plan, step),
        is_untouched: matches!(step.action, Action::NoOp | Action::Record)
            && last.is_some_and(|event| event.status == EventStatus::Succeeded)
            && !plan.is_data_source(&step.type_name),
        state,
        native_id: events.iter().rev().find_map(|event| event.native_id.clone()),
        error: last.and_then(|event| reason(event)).or_else(|| note(EventStatus::Skipped)),
        message: note(EventStatus::Waiting),
        attempt: events.iter().filter_map(|event| event.attempt).max(),
        started_at: events.first().map(|event| event.at),
        changed_at: events.last().map(|event| event.at),
    };
    if let Some(undo) = events.last().filter(|event| is_undo(event)) {
        let obstacle = reason(undo).or_else(|| undo.note.clone());
        match (undo.status, undo.action) {
            (EventStatus::Started | EventStatus::Waiting, _) => {}
            (EventStatus::Succeeded, EventAction::Rollback) => update.note_undo(None),
            _ => update.note_undo(Some(obstacle.as_deref().unwrap_or("it is retained"))),
        }
    }
    update
}

/// The outcomes of the objects in a group's step, from the plan and the log of its run. `group` is the step's own.
fn object_updates(
    plan: &Plan,
    step: &Step,
    events: &[&Event],
    group: &ResourceUpdate,
    unstarted: UpdateState,
) -> Vec<ResourceUpdate> {
    use ObjectAction::{Create, Delete, Replace, Update};
    let is_open = matches!(group.state, UpdateState::InProgress | UpdateState::Failed);
    let mut objects: IndexMap<String, Vec<(ObjectAction, UpdateState)>> = IndexMap::new();
    for object in plan.object_changes(step, None).iter().filter(|object| object.is_inner()) {
        // The log has a replacement as its two halves. It does not tell when a move or an import takes effect.
        let planned = match object.action {
            action if !is_open => vec![(action, group.state)],
            Replace => vec![(Delete, unstarted), (Create, unstarted)],
            action @ (Create | Update | Delete) => vec![(action, unstarted)],
            _ => Vec::new(),
        };
        objects.insert(object.address.to_owned(), planned);
    }
    for line in events.iter().filter_map(|event| LogLine::of_event(event)) {
        let state = match line.kind {
            LogKind::Done if is_open => UpdateState::Success,
            LogKind::Failed if is_open => UpdateState::Failed,
            LogKind::Began | LogKind::Done => group.state,
            _ => continue,
        };
        let (name, address) = line.text.split_once(' ').unwrap_or_default();
        let is_logged = |action: &ObjectAction| Provenance::action_name(*action) == Some(name);
        let Some(action) = [Create, Update, Delete].into_iter().find(is_logged) else { continue };
        // The plan does not list the objects of a group that is deleted, or that could not be planned.
        let actions = objects.entry(address.to_owned()).or_default();
        if is_open || actions.is_empty() {
            actions.retain(|(planned, _)| *planned != action);
            actions.push((action, state));
        }
    }
    let mut all = Vec::new();
    for (address, actions) in &objects {
        for &(action, state) in actions {
            let Some(operation) = Provenance::action_name(action) else { continue };
            let object = ObjectChange::new(address, action);
            all.push(ResourceUpdate {
                step: group.step,
                stack: group.stack.clone(),
                type_name: object.type_name(step),
                label: object.name(step),
                address: Some(address.clone()),
                operation,
                counts_as: Some(action),
                is_listed: true,
                state,
                ..ResourceUpdate::default()
            });
        }
    }
    all
}

/// The state of each stack's part in an operation that has failed or was canceled, as `whole` says. One that is only incomplete
/// has the `status` of a success.
pub(super) fn stack_states<'p>(
    plan: &'p Plan,
    status: OperationStatus,
    updates: &[ResourceUpdate],
    whole: CommandState,
) -> BTreeMap<&'p str, CommandState> {
    use UpdateState::{Failed, Left, Rejected, Success, Unchanged, Undone};
    let mut states: BTreeMap<&str, BTreeSet<UpdateState>> = BTreeMap::new();
    for update in updates.iter().filter(|update| update.is_listed || update.state == Rejected) {
        // The step of a move belongs to the new stack, and changes the old one too.
        let source = update.step.and_then(|id| plan.step(id)?.move_source()?.stack);
        for stack in source.into_iter().chain([update.stack.as_str()]) {
            states.entry(stack).or_default().insert(update.state);
        }
    }
    let has_failed = |own: &BTreeSet<UpdateState>| own.contains(&Failed) || own.contains(&Left);
    let is_only_incomplete = status == OperationStatus::Succeeded;
    // A failure outside the steps, such as that of a hook, may concern any stack. A destroy names all that it leaves in its own.
    let is_unclear = whole == CommandState::Failed
        && !states.values().any(has_failed)
        && !(is_only_incomplete && plan.kind == OperationKind::Delete);
    // A target's failure counts for the stacks that it holds up.
    let is_of_target = states.iter().all(|(stack, own)| *stack == TARGET_STACK || !has_failed(own));
    let undoes = plan.restore == Some(RestoreRole::Apply)
        || plan.stacks.iter().any(|stack| stack.on_failure == OnFailure::RollBack);
    let may_stand = !is_unclear && (is_only_incomplete || !undoes);
    let mut parts = BTreeMap::new();
    for stack in plan.stacks.iter().map(|stack| &*stack.key.name) {
        let own = states.remove(stack).unwrap_or_default();
        let state = if may_stand && own.iter().all(|state| matches!(state, Success | Unchanged)) {
            CommandState::Success
        } else if is_of_target || has_failed(&own) || whole == CommandState::Canceled {
            whole
        } else if own.contains(&Undone) && !own.contains(&Success) {
            CommandState::Undone
        } else if own.contains(&Rejected) || !own.contains(&Success) {
            CommandState::Skipped
        } else {
            CommandState::Stopped
        };
        parts.insert(stack, state);
    }
    parts
}

/// The number of resources in each state. Those that needed no change count as `Unchanged`.
pub(super) fn count_states(updates: &[ResourceUpdate]) -> BTreeMap<String, usize> {
    fn resource(update: &ResourceUpdate) -> [&str; 3] {
        [&update.stack, &update.type_name, &update.label]
    }
    // An adoption or a move is followed by a step that leaves the object as it is.
    let listed: BTreeSet<_> = updates.iter().filter(|update| update.is_listed).map(resource).collect();
    let mut counts = BTreeMap::new();
    for update in updates.iter().filter(|update| update.address.is_none()) {
        let name = match update.state {
            state if update.is_listed && state != UpdateState::Unchanged => state.as_str(),
            _ if update.is_listed || update.is_untouched && !listed.contains(&resource(update)) => {
                "Unchanged"
            }
            _ => continue,
        };
        *counts.entry(name.to_owned()).or_insert(0) += 1;
    }
    counts
}

/// The numbers of the changes that were made and have not been undone, by action.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangeCounts {
    /// Those of resources.
    pub resources: BTreeMap<String, usize>,
    /// Those of the objects in groups.
    pub objects: BTreeMap<String, usize>,
}

impl ChangeCounts {
    pub(super) fn from_updates(updates: &[ResourceUpdate]) -> Self {
        let count = |of_objects: bool| {
            let made = updates.iter().filter(|update| update.state == UpdateState::Success);
            let own = made.filter(|update| update.address.is_some() == of_objects);
            Provenance::count_by_name(own.filter_map(|update| update.counts_as))
        };
        Self { resources: count(false), objects: count(true) }
    }
}
