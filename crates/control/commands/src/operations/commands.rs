//! Lists, shows and cancels commands. A command is an operation as `formwork command` shows it. Operations on
//! formations are included, since all operations share one table.

use super::{Operations, follows, operation_view, stacks_of};
use crate::records::selection::{SelectedOperations, check_operation_environment};
use formwork_access::actors::source;
use formwork_access::authorise;
use formwork_core_model::{
    Action, ErrorCode, Event, EventAction, EventStatus, NativeId, OperationId, OperationKind,
    OperationRecord, OperationStatus, Plan, ProjectId, Step, StepId, Timestamp, TypeName,
};
use formwork_deploy::shared::history::state_edit::StateEdit;
use formwork_deploy::shared::secrets::later_secrets::redact_failures;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::{COMMANDS, Query, Searchable, truth};
use futures_util::future::BoxFuture;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The number of operations that one query reads.
const BATCH: usize = 100;

/// Selects the commands to list.
#[derive(Clone, Debug, Default)]
pub struct CommandQuery {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// A query that selects the commands. By default, all of them.
    pub query: Option<String>,
}

/// Selects the commands to cancel.
#[derive(Clone, Debug)]
pub enum CancelSelector {
    /// The command with this id, in any project.
    One(OperationId),
    /// The running commands that match a query; without a query, the principal's latest one.
    Found(CommandQuery),
}

/// Commands, newest first.
#[derive(Clone, Debug)]
pub struct CommandList {
    /// The newest ones.
    pub commands: Vec<CommandView>,
    /// Whether there are more.
    pub more: bool,
}

/// A command.
#[derive(Clone, Debug)]
pub struct CommandView {
    /// Its operation.
    pub record: OperationRecord,
    /// Its state.
    pub state: CommandState,
    /// `state rm` or `state mv`, if it is one of them.
    pub state_edit: Option<&'static str>,
    /// The progress of each resource; `None` in lists.
    pub updates: Option<Vec<ResourceUpdate>>,
}

impl CommandView {
    /// `apply` or `destroy`.
    pub fn command(&self) -> &'static str {
        command(self.record.kind)
    }

    /// Its initiator: `user`, or the background job that enforces a policy.
    pub fn source(&self) -> &'static str {
        source(&self.record.actor)
    }

    /// Its stacks, by name.
    pub fn stacks(&self) -> impl Iterator<Item = &str> {
        stacks_of(&self.record)
    }
}

fn command(kind: OperationKind) -> &'static str {
    match kind {
        OperationKind::Create | OperationKind::Update => "apply",
        OperationKind::Delete => "destroy",
    }
}

/// The command of an operation with these first events: `apply`, `destroy` or a state edit.
pub fn command_name(record: &OperationRecord, events: &[Event]) -> &'static str {
    state_edit(events).unwrap_or(command(record.kind))
}

/// The state edit that an operation's first event names.
fn state_edit(events: &[Event]) -> Option<&'static str> {
    let note = events.first()?.note.as_deref()?;
    StateEdit::ALL.into_iter().map(StateEdit::command).find(|command| *command == note)
}

/// The state of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandState {
    /// It was accepted.
    NotStarted,
    /// It is running, or its process has died and no other has resumed it yet.
    InProgress,
    /// It was asked to stop and is waiting for calls in flight. A query matches it as `InProgress`.
    Canceling,
    /// Every step succeeded.
    Success,
    /// It ended with an error.
    Failed,
    /// It was canceled.
    Canceled,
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
        }
    }

    /// The state that a record shows. It does not show whether a running command was asked to stop.
    pub fn from_record(record: &OperationRecord) -> Self {
        let canceled = ErrorCode::Canceled.as_str();
        match (record.status, &record.failure) {
            (OperationStatus::Pending, _) => Self::NotStarted,
            (OperationStatus::Running, _) => Self::InProgress,
            (OperationStatus::Succeeded, _) => Self::Success,
            (OperationStatus::Failed, Some(failure)) if failure.code == canceled => Self::Canceled,
            (OperationStatus::Failed, _) => Self::Failed,
        }
    }
}

/// The progress of one resource in a command.
#[derive(Clone, Debug, PartialEq)]
pub struct ResourceUpdate {
    /// Its stack, by name.
    pub stack: String,
    /// Its type.
    pub type_name: TypeName,
    /// Its label.
    pub label: String,
    /// The action (`create`, `update`, `replace`, `delete`, …).
    pub operation: &'static str,
    /// The state of the action.
    pub state: UpdateState,
    /// The provider's id of its object.
    pub native_id: Option<NativeId>,
    /// The reason that it failed or was skipped.
    pub error: Option<String>,
    /// The reason that it is waiting, or a note that it was rolled back.
    pub message: Option<String>,
    /// The attempt, from 1.
    pub attempt: Option<u32>,
    /// When it started.
    pub started_at: Option<Timestamp>,
    /// When it last changed.
    pub changed_at: Option<Timestamp>,
}

/// The state of a resource's update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpdateState {
    /// It has not started.
    NotStarted,
    /// It is running.
    InProgress,
    /// It succeeded.
    Success,
    /// It failed.
    Failed,
    /// It was skipped, because a dependency failed.
    Rejected,
    /// It was skipped, because the command was canceled.
    Canceled,
}

impl UpdateState {
    /// The state as it appears in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotStarted => "NotStarted",
            Self::InProgress => "InProgress",
            Self::Success => "Success",
            Self::Failed => "Failed",
            Self::Rejected => "Rejected",
            Self::Canceled => "Canceled",
        }
    }
}

/// An operation, with the fields that a query can name.
struct SearchedCommand<'a>(&'a OperationRecord);

impl Searchable for SearchedCommand<'_> {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        let Self(record) = self;
        let value = match field {
            "id" => record.id.as_str(),
            "client" => record.actor.as_str(),
            "command" => command(record.kind),
            "status" => CommandState::from_record(record).as_str(),
            "stack" => return stacks_of(record).map(Cow::Borrowed).collect(),
            "managed" => return vec![truth(true)],
            _ => return Vec::new(),
        };
        vec![Cow::Borrowed(value)]
    }
}

impl Operations {
    /// The newest commands of a project that the principal may follow.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for an invalid query.
    pub fn commands<'a>(
        &'a self,
        principal: &'a Principal,
        asked: &'a CommandQuery,
        limit: usize,
    ) -> BoxFuture<'a, Result<CommandList, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, asked.project_id.as_ref())?;
            let query = Self::command_query(principal, asked)?;
            let selected =
                SelectedOperations::load(&*self.services.reader, principal, &project, &query).await?;
            let mut found = if let Some(ids) = query.only("id") {
                selected.among(self.operations_named(ids).await?).await?
            } else {
                let most = limit.saturating_add(1);
                self.latest(&project, &selected, most, |record| passes(principal, &query, record)).await?
            };
            found.retain(|record| record.project == project && passes(principal, &query, record));
            self.listed(found, limit).await
        })
    }

    /// The first `limit` of some operations, as commands.
    pub fn listed(
        &self,
        mut found: Vec<OperationRecord>,
        limit: usize,
    ) -> BoxFuture<'_, Result<CommandList, ControlError>> {
        Box::pin(async move {
            let more = found.len() > limit;
            found.truncate(limit);
            redact_failures(&self.services, &mut found, &mut []).await?;
            let mut commands = Vec::with_capacity(found.len());
            let ids: Vec<OperationId> = found.iter().map(|record| record.id.clone()).collect();
            let first_events = self.services.reader.first_events(&ids).await?;
            for record in found {
                let state = self.command_state(&record).await?;
                let state_edit =
                    state_edit(first_events.get(&record.id).map_or(&[][..], std::slice::from_ref));
                commands.push(CommandView { state, state_edit, record, updates: None });
            }
            Ok(CommandList { commands, more })
        })
    }

    /// One command, with the progress of each resource.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not see it.
    pub fn command<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<CommandView, ControlError>> {
        Box::pin(async move {
            let found = self.services.reader.operation(id).await?.filter(|record| follows(principal, record));
            let record = found.ok_or_else(|| ControlError::not_found("Command", id.as_str()))?;
            check_operation_environment(&*self.services.reader, principal, &record).await?;
            let view = operation_view(&*self.services.reader, &self.services, principal, record).await?;
            let state = self.command_state(&view.record).await?;
            let updates =
                view.plan.as_ref().map(|plan| updates(plan, &view.events, state)).unwrap_or_default();
            Ok(CommandView {
                state_edit: state_edit(&view.events),
                record: view.record,
                state,
                updates: Some(updates),
            })
        })
    }

    /// The state of a command. A running one's record does not show whether it was asked to stop.
    async fn command_state(&self, record: &OperationRecord) -> Result<CommandState, ControlError> {
        let state = CommandState::from_record(record);
        if state == CommandState::InProgress
            && self.services.reader.cancel_request(&record.id).await?.is_some()
        {
            return Ok(CommandState::Canceling);
        }
        Ok(state)
    }

    /// Asks the selected running commands to stop. Returns their ids.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND` if there is none; as [`cancel`](Self::cancel) for the first that can't be stopped.
    pub fn cancel_commands<'a>(
        &'a self,
        principal: &'a Principal,
        which: &'a CancelSelector,
        force: bool,
    ) -> BoxFuture<'a, Result<Vec<OperationId>, ControlError>> {
        Box::pin(async move {
            let running = match which {
                CancelSelector::One(id) => self.running_by_id(principal, id).await?,
                CancelSelector::Found(asked) => self.running_by_query(principal, asked).await?,
            };
            let mut canceled = Vec::new();
            for record in running {
                self.cancel(principal, &record.id, force).await?;
                canceled.push(record.id);
            }
            Ok(canceled)
        })
    }

    /// The one command with this id. Fails if it has ended, unless its restore has not.
    async fn running_by_id(
        &self,
        principal: &Principal,
        id: &OperationId,
    ) -> Result<Vec<OperationRecord>, ControlError> {
        let found = self.services.reader.operation(id).await?.filter(|record| follows(principal, record));
        let record = found.ok_or_else(|| ControlError::not_found("Command", id.as_str()))?;
        check_operation_environment(&*self.services.reader, principal, &record).await?;
        if record.status.is_final() && !self.awaits_restore(&record).await? {
            let message = format!("Command '{id}' is not in progress any more.");
            return Err(ControlError::new(ErrorCode::CommandAlreadyEnded, message));
        }
        Ok(vec![record])
    }

    /// The running commands that match a query or, without one, the caller's latest. Fails if there is none.
    async fn running_by_query(
        &self,
        principal: &Principal,
        asked: &CommandQuery,
    ) -> Result<Vec<OperationRecord>, ControlError> {
        let project = authorise::project_of(principal, asked.project_id.as_ref())?;
        let query = Self::command_query(principal, asked)?;
        let open = self.services.reader.open_operations().await?;
        let mut running: Vec<OperationRecord> =
            open.into_iter().filter_map(|open| open.record.ok()).collect();
        running.retain(|record| record.project == project && passes(principal, &query, record));
        let selected = SelectedOperations::load(&*self.services.reader, principal, &project, &query).await?;
        let mut running = selected.among(running).await?;
        if asked.query.is_none() {
            // The newest comes last.
            running.retain(|record| record.actor == principal.actor);
            running.drain(..running.len().saturating_sub(1));
        }
        if running.is_empty() {
            let message = match asked.query {
                Some(_) => "No command that matches the query is in progress",
                None => "No command of yours is in progress",
            };
            let message = match &principal.via.selection {
                Some(selection) => format!("{message} in the environment `{}`.", selection.environment),
                None => format!("{message}."),
            };
            return Err(ControlError::new(ErrorCode::ResourceNotFound, message));
        }
        Ok(running)
    }

    /// Parses a query of commands, in which `client:me` means the caller.
    pub fn command_query(principal: &Principal, asked: &CommandQuery) -> Result<Query, ControlError> {
        Ok(Query::maybe(asked.query.as_deref(), &COMMANDS)?.meaning("client", "me", principal.actor.as_str()))
    }

    /// The operations with these ids that exist, newest first.
    async fn operations_named(&self, ids: Vec<&str>) -> Result<Vec<OperationRecord>, ControlError> {
        let mut found = Vec::new();
        for id in BTreeSet::from_iter(ids) {
            found.extend(self.services.reader.operation(&id.into()).await?);
        }
        found.sort_by_key(|record| std::cmp::Reverse(record.started_at));
        Ok(found)
    }

    /// The newest of a project's operations that match a predicate.
    async fn latest(
        &self,
        project: &ProjectId,
        selected: &SelectedOperations<'_>,
        most: usize,
        passes: impl Fn(&OperationRecord) -> bool,
    ) -> Result<Vec<OperationRecord>, ControlError> {
        let mut found = Vec::new();
        let mut before = None;
        while found.len() < most {
            let batch = self.services.reader.latest_operations(project, before, BATCH).await?;
            let Some((last, _)) = batch.last() else { break };
            before = Some(*last);
            for (number, record) in batch {
                match record {
                    Ok(record) => {
                        if passes(&record) && selected.covers(&record).await? {
                            found.push(record);
                        }
                    }
                    // A damaged record fails a request for that record, but must not break the list.
                    Err(error) => tracing::warn!(number, %error, "an operation is not listed"),
                }
            }
        }
        found.truncate(most);
        Ok(found)
    }
}

/// Whether an operation matches a query and the principal may follow it.
pub fn passes(principal: &Principal, query: &Query, record: &OperationRecord) -> bool {
    query.passes(&SearchedCommand(record)) && follows(principal, record)
}

/// The action and progress of each resource in a plan.
fn updates(plan: &Plan, events: &[Event], state: CommandState) -> Vec<ResourceUpdate> {
    let mut of_step: BTreeMap<StepId, Vec<&Event>> = BTreeMap::new();
    for event in events {
        if let Some(subject) = &event.subject {
            of_step.entry(subject.step).or_default().push(event);
        }
    }
    let shown = plan.steps.iter().filter(|step| is_shown(step));
    shown.map(|step| update(plan, step, of_step.get(&step.id).map_or(&[], Vec::as_slice), state)).collect()
}

/// Whether a step is listed. No-ops, reads, record updates, cleanups and the delete of a replacement are not.
fn is_shown(step: &Step) -> bool {
    !matches!(
        step.action,
        Action::NoOp
            | Action::Read
            | Action::Record
            | Action::Cleanup { .. }
            | Action::Delete { replacing: true }
    )
}

/// The progress of one step's resource, from that step's events.
fn update(plan: &Plan, step: &Step, events: &[&Event], state: CommandState) -> ResourceUpdate {
    let name = plan.stacks.iter().find(|stack| stack.id == step.stack).map(|stack| &*stack.key.name);
    let last = events.last();
    let undone = last.is_some_and(|event| event.action == EventAction::Rollback);
    ResourceUpdate {
        stack: name.unwrap_or_default().to_owned(),
        type_name: step.type_name.clone(),
        label: step.label.to_string(),
        operation: step.action.name(),
        state: state_of(last.copied(), state),
        native_id: events.iter().rev().find_map(|event| event.native_id.clone()),
        error: last.and_then(|event| match (&event.failure, event.status) {
            (Some(failure), _) => Some(failure.message.clone()),
            (None, EventStatus::Skipped) => event.note.clone(),
            (None, _) => None,
        }),
        message: match last {
            Some(_) if undone => Some("undone".to_owned()),
            Some(event) if event.status == EventStatus::Waiting => event.note.clone(),
            _ => None,
        },
        attempt: events.iter().filter_map(|event| event.attempt).max(),
        started_at: events.first().map(|event| event.at),
        changed_at: last.map(|event| event.at),
    }
}

/// The state of a step, from its last event and the state of its command.
fn state_of(last: Option<&Event>, command: CommandState) -> UpdateState {
    let canceled = matches!(command, CommandState::Canceling | CommandState::Canceled);
    match last.map(|event| event.status) {
        None | Some(EventStatus::Skipped) if canceled => UpdateState::Canceled,
        None => UpdateState::NotStarted,
        Some(EventStatus::Started | EventStatus::Waiting) => UpdateState::InProgress,
        Some(EventStatus::Succeeded) => UpdateState::Success,
        Some(EventStatus::Failed) => UpdateState::Failed,
        Some(EventStatus::Skipped) => UpdateState::Rejected,
    }
}
