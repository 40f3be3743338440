//! Summaries of a project's stacks, a page at a time. Of the stacks outside the page, only the names are read, unless a
//! status selects them.

use super::{Overview, VisibleStack};
use formwork_access::authorise;
use formwork_access::operations::shown_stacks;
use formwork_api::{LastOperation, StackOverview};
use formwork_commands::operations::CommandState;
use formwork_commands::records::formations::{FormationRecord, live_formations};
use formwork_commands::records::stacks::guests::policies_in;
use formwork_commands::records::stacks::{StackDoc, StackRecord, expiry};
use formwork_commands::records::upstream::Upstreams;
use formwork_core_model::restore::restored_apply;
use formwork_core_model::{OperationId, OperationRecord, ProjectId, Row, StackId, TypeName};
use formwork_deploy::approval::Requirements;
use formwork_deploy::observe::drift::known_drift::KnownDrift;
use formwork_deploy::observe::drift::stored_drift;
use formwork_deploy::shared::history::confirmations::is_confirmed_since;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::{HistoryKey, Page, Record as _, StackFacet, UseFilter};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

/// How many of a stack's operations are searched for one that the caller may see.
const MAX_SEARCHED: usize = 100;

/// The most rows that are held at a time, unless one stack has more.
const MAX_ROWS: usize = 20_000;

/// The stacks and formations to list.
#[derive(Clone, Debug, Default)]
pub struct StackFilter {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// Only those with this name, or the formation with this id.
    pub stack: Option<String>,
    /// Only those whose name contains this text, in any case.
    pub search: Option<String>,
    /// Only those of this environment.
    pub environment: Option<String>,
    /// Only those with this status.
    pub status: Option<StackStatus>,
}

/// A condition that may need somebody's attention. A stack can have several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StackStatus {
    /// Its part in its last operation has failed, and no apply has found it as declared since.
    Failed,
    /// Its last operation has not ended.
    Running,
    /// Its last sync found drift.
    Drifted,
    /// It is behind an upstream.
    Behind,
}

impl StackStatus {
    /// Each status, with its name in the API.
    pub const NAMED: [(&str, Self); 4] = [
        ("failed", Self::Failed),
        ("running", Self::Running),
        ("drifted", Self::Drifted),
        ("behind", Self::Behind),
    ];
}

impl Overview {
    /// All stacks and formations that the principal may see, by name.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`.
    pub fn stacks<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<Vec<StackOverview>, ControlError>> {
        Box::pin(async move {
            let filter = StackFilter { project_id: project.cloned(), ..StackFilter::default() };
            Ok(self.stack_page(principal, &filter, usize::MAX, 0).await?.items)
        })
    }

    /// A page of those that pass a filter.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`.
    pub fn stack_page<'a>(
        &'a self,
        principal: &'a Principal,
        filter: &'a StackFilter,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<StackOverview>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, filter.project_id.as_ref())?;
            let mut stacks = self.visible(principal, &project, filter.stack.as_deref()).await?;
            if let Some(search) = filter.search.as_deref().map(str::to_lowercase) {
                stacks.retain(|stack| stack.name.to_lowercase().contains(&search));
            }
            if let Some(environment) = &filter.environment {
                let members = self.members_of(&project, environment).await?;
                stacks.retain(|stack| members.contains(&stack.id));
            }
            match filter.status {
                None => {}
                Some(StackStatus::Failed) => stacks = self.failed(principal, &project, stacks).await?,
                Some(StackStatus::Running) => {
                    let last = self.last_operations(principal, &project, &stacks).await?;
                    stacks.retain(|stack| last.get(&stack.id).is_some_and(|last| !last.status.is_final()));
                }
                Some(status) => {
                    let mut all = self.summaries(principal, &project, &stacks).await?;
                    all.retain(|stack| match status {
                        StackStatus::Behind => !stack.behind.is_empty(),
                        _ => stack.drifted > Some(0),
                    });
                    return Ok(page_of(all, limit, offset));
                }
            }
            let Page { items, total } = page_of(stacks, limit, offset);
            Ok(Page { items: self.summaries(principal, &project, &items).await?, total })
        })
    }

    /// Those of some stacks that have the status [`StackStatus::Failed`].
    async fn failed(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stacks: Vec<VisibleStack>,
    ) -> Result<Vec<VisibleStack>, ControlError> {
        let mut last = self.last_operations(principal, project, &stacks).await?;
        last.retain(|_, record| {
            CommandState::from_record(record) == CommandState::Failed || restored_apply(&record.id).is_some()
        });
        let parts = self.parts_in(principal, &stacks, &last).await?;
        let mut failed = Vec::new();
        for stack in stacks {
            if let Some(part) =
                parts.get(&stack.id).filter(|part| part.state == CommandState::Failed.as_str())
                && !is_confirmed_since(&self.services, project, &stack.name, part.started_at.0).await?
            {
                failed.push(stack);
            }
        }
        Ok(failed)
    }

    /// The stacks and formations of an environment.
    async fn members_of(
        &self,
        project: &ProjectId,
        environment: &str,
    ) -> Result<BTreeSet<StackId>, ControlError> {
        let mut formations = live_formations(&*self.services.reader, project).await?;
        formations.retain(|record| {
            record.doc.environment.as_ref().is_some_and(|own| own.to_string() == environment)
        });
        let mut members = StackFacet::Environment(environment).ids(&*self.services.reader, project).await?;
        members.extend(formations.into_iter().map(|record| record.id));
        Ok(members)
    }

    /// Summarises some stacks, in their order. One that was destroyed meanwhile is left out.
    async fn summaries(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stacks: &[VisibleStack],
    ) -> Result<Vec<StackOverview>, ControlError> {
        let required = Requirements::load(&*self.services.reader, project).await?;
        let named = policies_in(&self.services, project).await?;
        let last = self.last_operations(principal, project, stacks).await?;
        let mut parts = self.parts_in(principal, stacks, &last).await?;
        let mut upstreams = Upstreams::new(&self.services, project);
        let mut summaries = Vec::new();
        for batch in self.batches(project, stacks).await? {
            let ids: Vec<StackId> = batch.iter().map(|stack| stack.id.clone()).collect();
            let names: Vec<String> = ids.iter().map(ToString::to_string).collect();
            let mut records = self.services.reader.objects_by_id(&names).await?;
            let mut rows =
                self.services.reader.rows_of_stacks(&ids).await?.into_iter().filter(Row::is_live).peekable();
            let known = KnownDrift::load_several(&*self.services.reader, &ids).await?;
            for (stack, known) in batch.iter().zip(known) {
                let rows: Vec<Row> =
                    std::iter::from_fn(|| rows.next_if(|row| row.stack == stack.id)).collect();
                let Some(object) = records.remove(stack.id.as_str()) else { continue };
                let (record, environment) = if stack.is_formation {
                    (None, FormationRecord::decode(object)?.doc.environment.map(|name| name.to_string()))
                } else {
                    let record = StackRecord::from(StackDoc::decode(object)?);
                    let environment = record.doc.owner().environment;
                    (Some(record), environment)
                };
                let mut behind = Vec::new();
                if let Some(record) = record.as_ref().filter(|_| stack.may_plan) {
                    let changed = upstreams.changed(&record.doc, &rows).await?;
                    behind.extend(
                        changed.into_iter().map(|upstream| upstream.seen_by(principal, project).shown()),
                    );
                }
                let drifted =
                    || rows.iter().filter_map(|row| stored_drift(&self.services, row, &known)).count() as u64;
                let expiry = (record.as_ref())
                    .filter(|record| !record.doc.policies_paused)
                    .and_then(|record| expiry::end(&named.acting_on(&record.doc), record.created_at));
                let types: BTreeSet<&TypeName> = rows.iter().map(|row| &row.type_name).collect();
                summaries.push(StackOverview {
                    name: stack.name.clone(),
                    formation_id: stack.is_formation.then(|| stack.id.to_string()),
                    environment,
                    resources: rows.len() as u64,
                    types: types.into_iter().map(ToString::to_string).collect(),
                    drifted: stack.may_plan.then(drifted),
                    behind,
                    expires_at: expiry.map(|expiry| expiry.at.into()),
                    requires_approval: required.stacks.contains_key(&stack.name),
                    last_operation: parts.remove(&stack.id),
                    description: record.and_then(|record| record.doc.description),
                });
            }
        }
        Ok(summaries)
    }

    /// Splits some stacks into runs whose rows can be read at once.
    async fn batches<'s>(
        &self,
        project: &ProjectId,
        stacks: &'s [VisibleStack],
    ) -> Result<Vec<&'s [VisibleStack]>, ControlError> {
        let filter = UseFilter::Stacks(stacks.iter().map(|stack| stack.id.clone()).collect());
        let mut sizes: BTreeMap<StackId, usize> = BTreeMap::new();
        for used in self.services.reader.target_uses(project, filter).await? {
            *sizes.entry(used.stack).or_default() += used.rows;
        }
        let mut held = 0;
        let ends_batch = |stack: &VisibleStack| {
            held += sizes.get(&stack.id).copied().unwrap_or_default();
            let is_full = held >= MAX_ROWS;
            if is_full {
                held = 0;
            }
            is_full
        };
        Ok(stacks.split_inclusive(ends_batch).collect())
    }

    /// The latest operation on each stack that the caller may see.
    async fn last_operations(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stacks: &[VisibleStack],
    ) -> Result<BTreeMap<StackId, OperationRecord>, ControlError> {
        let keys: Vec<HistoryKey> =
            stacks.iter().map(|stack| HistoryKey::of_stack(project, &stack.name)).collect();
        let newest = self.services.reader.newest_operations(&keys).await?;
        let mut found = BTreeMap::new();
        for (stack, key) in stacks.iter().zip(&keys) {
            let fits = |record: &OperationRecord| {
                record.stacks.contains(&stack.id) && shown_stacks(principal, record).is_some()
            };
            // The latest one is nearly always the answer.
            let mut last = newest.get(key).filter(|record| fits(record)).cloned();
            if last.is_none() {
                let entries = self.services.reader.history(key, None, MAX_SEARCHED).await?;
                last = entries.into_iter().filter_map(|entry| entry.operation.ok()).find(fits);
            }
            found.extend(last.map(|record| (stack.id.clone(), record)));
        }
        Ok(found)
    }

    /// The part of each stack in its last operation.
    async fn parts_in(
        &self,
        principal: &Principal,
        stacks: &[VisibleStack],
        last: &BTreeMap<StackId, OperationRecord>,
    ) -> Result<BTreeMap<StackId, LastOperation>, ControlError> {
        let distinct: BTreeMap<&OperationId, &OperationRecord> =
            last.values().map(|record| (&record.id, record)).collect();
        let records = distinct.into_values().cloned().collect();
        let listed = self.operations.listed(principal, records, None, usize::MAX).await?.commands;
        let commands: BTreeMap<_, _> = listed.iter().map(|command| (&command.record.id, command)).collect();
        let part = |stack: &VisibleStack| {
            let command = commands.get(&last.get(&stack.id)?.id)?;
            let part = LastOperation {
                id: command.record.id.to_string(),
                command: command.name.to_owned(),
                state: command.stacks.get(&stack.name).copied().unwrap_or(command.state).as_str().to_owned(),
                started_at: command.record.started_at.into(),
            };
            Some((stack.id.clone(), part))
        };
        Ok(stacks.iter().filter_map(part).collect())
    }
}

fn page_of<T>(all: Vec<T>, limit: usize, offset: usize) -> Page<T> {
    Page { total: all.len(), items: all.into_iter().skip(offset).take(limit).collect() }
}
