//! Lists, shows and cancels commands. A command is an operation as `formwork command` shows it. Operations on
//! formations are included, since all operations share one table.

use super::outcomes::{self, ChangeCounts, CommandState, ResourceUpdate, UpdateState};
use super::{Operations, operation_view};
use crate::records::selection::{SelectedOperations, check_operation_environment};
use formwork_access::actors::source;
use formwork_access::authorise;
use formwork_access::operations::{follows, may_see_values, shown_stacks};
use formwork_access::stacks::{PLAN, stack_request};
use formwork_core_model::restore::restored_apply;
use formwork_core_model::{
    ErrorCode, Event, Failure, OperationId, OperationKind, OperationRecord, OperationStatus, ProjectId,
};
use formwork_deploy::shared::history::Provenance;
use formwork_deploy::shared::history::state_edit::StateEdit;
use formwork_deploy::shared::restore::RestoreStatus;
use formwork_deploy::shared::secrets::later_secrets::redact_failures;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::{COMMANDS, Query, Searchable, truth};
use futures_util::future::{BoxFuture, join, try_join_all};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// How many commands of a list share their round trips. Each may load its plan and its events.
const VIEWED_AT_ONCE: usize = 16;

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

/// How much of a command is wanted.
#[derive(Clone, Copy, Debug)]
pub enum Extent<'a> {
    /// Its states and counts, or those of its part in this stack.
    Summary(Option<&'a str>),
    /// Also the outcome of each resource.
    Details,
}

/// Commands, newest first.
#[derive(Clone, Debug)]
pub struct CommandList {
    /// The newest ones.
    pub commands: Vec<CommandView>,
    /// Whether there are more.
    pub more: bool,
}

/// A command, as far as one caller may see it.
#[derive(Clone, Debug)]
pub struct CommandView {
    /// Its operation. It names all stacks, also those that are hidden from the caller.
    pub record: OperationRecord,
    /// Its name, such as `apply` or `rollback`.
    pub name: &'static str,
    /// Its state.
    pub state: CommandState,
    /// `state rm` or `state mv`, if it is one of them.
    pub state_edit: Option<&'static str>,
    /// The state of its part in each stack, by name.
    pub stacks: BTreeMap<String, CommandState>,
    /// The changes that it has made.
    pub changes: ChangeCounts,
    /// The outcome of each step and object; `None` if they were not read.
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

    /// The number of resources in each state; empty if the outcomes were not read.
    pub fn resource_counts(&self) -> BTreeMap<String, usize> {
        outcomes::count_states(self.updates.as_deref().unwrap_or_default())
    }

    /// Gives it the state, the outcomes and the changes of its part in one stack.
    pub fn narrow_to(&mut self, stack: &str) {
        let Some(&state) = self.stacks.get(stack) else { return };
        self.state = state;
        if state == CommandState::Success {
            self.record.failure = None;
        }
        if self.stacks.len() > 1 {
            let updates = self.updates.get_or_insert_default();
            updates.retain(|update| update.stack == stack);
            self.changes = ChangeCounts::from_updates(updates);
        }
    }

    /// Leaves only the outcomes of the stacks that the caller sees, without the texts that may be about others.
    fn conceal_other_stacks(&mut self) {
        if let Some(updates) = &mut self.updates {
            updates.retain(|update| self.stacks.contains_key(&update.stack));
            for update in updates.iter_mut().filter(|update| update.state != UpdateState::Failed) {
                update.error = None;
                update.message = None;
            }
        }
        if self.stacks.values().all(|state| *state == CommandState::Success) {
            self.state = CommandState::Success;
            self.record.failure = None;
        } else if let Some(failure) = &mut self.record.failure {
            "It has stacks that you may not see, so only your part of it is shown."
                .clone_into(&mut failure.message);
            failure.meta = None;
        }
    }
}

fn command(kind: OperationKind) -> &'static str {
    match kind {
        OperationKind::Create | OperationKind::Update => "apply",
        OperationKind::Delete => "destroy",
    }
}

/// The name of an operation with this first event: `apply`, `destroy`, `rollback`, `rotate`, `restore` or a state edit.
pub(super) fn command_name(
    record: &OperationRecord,
    about: &Provenance,
    first: Option<&Event>,
) -> &'static str {
    if about.rollback_to.is_some() {
        "rollback"
    } else if about.rotates.is_some() {
        "rotate"
    } else if restored_apply(&record.id).is_some() {
        "restore"
    } else {
        state_edit(first).unwrap_or(command(record.kind))
    }
}

/// The failure of a command of this name whose steps have succeeded, and that has left a part of its request undone.
pub(super) fn shortfall(name: &str) -> Failure {
    let code = match name {
        "apply" => ErrorCode::ValueDropped,
        "destroy" => ErrorCode::DestroyIncomplete,
        _ => ErrorCode::CannotRollBack,
    };
    Failure::new(code, format!("The {name} is incomplete."))
}

/// The state edit that an operation's first event names.
fn state_edit(first: Option<&Event>) -> Option<&'static str> {
    let note = first?.note.as_deref()?;
    StateEdit::ALL.into_iter().map(StateEdit::command).find(|command| *command == note)
}

/// An operation, with the fields that a query can name.
struct SearchedCommand<'a> {
    record: &'a OperationRecord,
    stacks: Vec<&'a str>,
    state: CommandState,
}

impl Searchable for SearchedCommand<'_> {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        let value = match field {
            "id" => self.record.id.as_str(),
            "client" => self.record.actor.as_str(),
            "command" => command(self.record.kind),
            "status" => self.state.as_str(),
            "stack" => return self.stacks.iter().copied().map(Cow::Borrowed).collect(),
            "managed" => return vec![truth(true)],
            _ => return Vec::new(),
        };
        vec![Cow::Borrowed(value)]
    }
}

impl Operations {
    /// The first `limit` of some operations that the principal may see, as commands without their updates. With
    /// `stack`, each is [narrowed](CommandView::narrow_to) to that.
    pub fn listed<'a>(
        &'a self,
        principal: &'a Principal,
        mut found: Vec<OperationRecord>,
        stack: Option<&'a str>,
        limit: usize,
    ) -> BoxFuture<'a, Result<CommandList, ControlError>> {
        Box::pin(async move {
            let more = found.len() > limit;
            found.truncate(limit);
            redact_failures(&self.services, &mut found, &mut []).await?;
            let ids: Vec<OperationId> = found.iter().map(|record| record.id.clone()).collect();
            let first_events = self.services.reader.first_events(&ids).await?;
            let mut commands = Vec::with_capacity(found.len());
            for batch in found.chunks(VIEWED_AT_ONCE) {
                let views = batch.iter().map(|record| {
                    self.view(principal, record.clone(), first_events.get(&record.id), Extent::Summary(stack))
                });
                let views = try_join_all(views).await?;
                commands.extend(views.into_iter().map(|view| CommandView { updates: None, ..view }));
            }
            Ok(CommandList { commands, more })
        })
    }

    /// One command, with the outcome of each resource.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not see it.
    pub fn command<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<CommandView, ControlError>> {
        Box::pin(async move {
            let (record, events) =
                join(self.shown_record(principal, id), self.services.reader.events(id, 0, 1)).await;
            self.view(principal, record?, events?.first(), Extent::Details).await
        })
    }

    /// The record of an operation of which the principal may see at least a part.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not see it.
    pub fn shown_record<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<OperationRecord, ControlError>> {
        Box::pin(async move {
            let found = self.services.reader.operation(id).await?;
            let found = found.filter(|record| shown_stacks(principal, record).is_some());
            let record = found.ok_or_else(|| ControlError::not_found("Command", id.as_str()))?;
            check_operation_environment(&*self.services.reader, principal, &record).await?;
            Ok(record)
        })
    }

    /// An operation with this first event, as a command.
    ///
    /// For the summary of a whole command, its plan and events are not read if it has done exactly what its provenance counts.
    /// That keeps lists fast.
    ///
    /// # Errors
    /// The store fails.
    pub fn view<'a>(
        &'a self,
        principal: &'a Principal,
        record: OperationRecord,
        first: Option<&'a Event>,
        extent: Extent<'a>,
    ) -> BoxFuture<'a, Result<CommandView, ControlError>> {
        Box::pin(async move {
            let about = Provenance::load(&*self.services.reader, &record.project, &record.id).await?;
            let state = self.command_state(&record).await?;
            let is_whole = follows(principal, &record);
            let shown = shown_stacks(principal, &record).unwrap_or_default();
            let (in_detail, part) = match extent {
                Extent::Details => (true, None),
                Extent::Summary(stack) => (false, stack),
            };
            let is_as_planned = state == CommandState::Success
                && is_whole
                && (part.is_none() || shown.len() < 2)
                && record.failure.is_none()
                && !about.has_conditions
                && restored_apply(&record.id).is_none();
            let mut view = CommandView {
                name: command_name(&record, &about, first),
                state,
                state_edit: state_edit(first),
                stacks: shown.into_iter().map(|name| (name.to_owned(), state)).collect(),
                changes: ChangeCounts::default(),
                updates: None,
                record,
            };
            if in_detail || !is_as_planned {
                match self.add_outcomes(principal, &mut view, &about).await {
                    Err(error) if !in_detail => {
                        tracing::warn!(?error, "an operation is listed without its outcomes");
                    }
                    added => added?,
                }
            }
            if !is_whole {
                view.conceal_other_stacks();
            }
            view.changes = match &view.updates {
                _ if is_as_planned => {
                    ChangeCounts { resources: about.changes, objects: about.object_changes }
                }
                updates => ChangeCounts::from_updates(updates.as_deref().unwrap_or_default()),
            };
            if let Some(stack) = part {
                view.narrow_to(stack);
            }
            Ok(view)
        })
    }

    /// Reads the plan and the events of a command, and the report of its restore, and corrects its states from them.
    async fn add_outcomes(
        &self,
        principal: &Principal,
        view: &mut CommandView,
        about: &Provenance,
    ) -> Result<(), ControlError> {
        let reader = &*self.services.reader;
        let operation = operation_view(reader, &self.services, principal, view.record.clone()).await?;
        view.record = operation.record;
        let Some(plan) = operation.plan else { return Ok(()) };
        let restored = self.restores.corrected(&view.record).await?.map(|report| report.resources);
        let mut updates =
            outcomes::updates(&plan, &operation.events, view.state, &restored.unwrap_or_default());
        let mut left = about.left.clone();
        if let Some(apply) = restored_apply(&view.record.id)
            && let Some(apply) = reader.operation(&apply).await?
            && let Some(report) = self.restores.corrected(&apply).await?
            && report.status == RestoreStatus::Incomplete
        {
            left.extend(report.resources.into_iter().filter(|resource| !resource.is_settled()));
        }
        if (view.record.is_incomplete || !left.is_empty()) && view.record.status == OperationStatus::Succeeded
        {
            view.record.failure.get_or_insert(shortfall(view.name));
            view.state = CommandState::Failed;
        }
        updates.extend(left.into_iter().map(|resource| ResourceUpdate::left(view.name, resource)));
        if matches!(view.state, CommandState::Failed | CommandState::Canceled) {
            let parts = outcomes::stack_states(&plan, view.record.status, &updates, view.state);
            for (stack, state) in &mut view.stacks {
                *state = parts.get(stack.as_str()).copied().unwrap_or(view.state);
            }
        }
        // As in the state, the objects of a group are only for those who may plan its stack.
        if !may_see_values(principal, &view.record) {
            for object in updates.iter_mut().filter(|update| update.address.is_some()) {
                object.is_listed =
                    authorise::may(principal, &stack_request(PLAN, &plan.project, &object.stack));
            }
        }
        view.updates = Some(updates);
        Ok(())
    }

    /// Whether the principal may see an operation, and it or its part in `stack` matches a query.
    ///
    /// # Errors
    /// The store fails.
    pub fn matches<'a>(
        &'a self,
        principal: &'a Principal,
        query: &'a Query,
        record: &'a OperationRecord,
        stack: Option<&'a str>,
    ) -> BoxFuture<'a, Result<bool, ControlError>> {
        Box::pin(async move {
            let Some(stacks) = shown_stacks(principal, record) else { return Ok(false) };
            let mut state = CommandState::from_record(record);
            // The record has neither the result of a restore, nor that of a part.
            let may_differ = || {
                restored_apply(&record.id).is_some()
                    || state != CommandState::Success && (stack.is_some() || !follows(principal, record))
            };
            if query.mentions("status") && record.status.is_final() && may_differ() {
                state = self.view(principal, record.clone(), None, Extent::Summary(stack)).await?.state;
            }
            Ok(query.passes(&SearchedCommand { record, stacks, state }))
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
        let record = self.shown_record(principal, id).await?;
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
        let mut running = Vec::new();
        for record in
            self.services.reader.open_operations().await?.into_iter().filter_map(|open| open.record.ok())
        {
            if record.project == project
                && follows(principal, &record)
                && self.matches(principal, &query, &record, None).await?
            {
                running.push(record);
            }
        }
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
}
