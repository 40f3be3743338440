//! Lists operations by time, stack and resource.

use super::History;
use super::objects::ObjectTrail;
use formwork_access::authorise;
use formwork_access::operations::{follows, shown_stacks};
use formwork_access::stacks::{LIST, PLAN, stack_request};
use formwork_commands::operations::{CommandList, CommandQuery, Extent, Operations};
use formwork_commands::records::selection::{SelectedOperations, covers_formation};
use formwork_commands::records::stacks::visible_stacks;
use formwork_commands::state::objects::find_shown_objects;
use formwork_commands::state::{ListedRow, find_row};
use formwork_core_model::{OperationId, OperationRecord, ProjectId, Row, RowId, StackId, Timestamp};
use formwork_deploy::shared::history::HistorySubject;
use formwork_forma_model::stack_id;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use formwork_store_core::{HistoryKey, StoreError};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

/// The number of operations that one query reads.
const BATCH: usize = 200;

/// Narrows a list of operations.
#[derive(Clone, Debug, Default)]
pub struct HistoryFilter {
    /// Only those that began at or after this time.
    pub since: Option<Timestamp>,
    /// Only those that began before this time.
    pub until: Option<Timestamp>,
    /// Only those on the stack or formation of this name, each with the state and the changes of its part there.
    pub stack: Option<String>,
    /// Only those that changed this resource: `LABEL`, `STACK/LABEL`, `STACK/TYPE/LABEL` or `CALL/ADDRESS`.
    pub resource: Option<String>,
    /// Only those that were started in the project of formae with this id. With `stack`, also those that were started in none.
    pub source_project: Option<String>,
    /// Only those that are listed after this one, for the next page.
    pub before: Option<OperationId>,
}

type NumberedOperation = (u64, Result<OperationRecord, StoreError>);

impl History {
    /// The newest commands of a project that the principal may see, and that pass a query and a filter.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for an invalid query, or a name that is not that of one resource.
    pub fn commands<'a>(
        &'a self,
        principal: &'a Principal,
        asked: &'a CommandQuery,
        filter: &'a HistoryFilter,
        limit: usize,
    ) -> BoxFuture<'a, Result<CommandList, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, asked.project_id.as_ref())?;
            let query = Operations::command_query(principal, asked)?;
            let selected =
                SelectedOperations::load(&*self.services.reader, principal, &project, &query).await?;
            let stack = filter.stack.as_deref();
            let (rows, mut trail) = match &filter.resource {
                Some(name) => self.rows_named(principal, &project, stack, name).await?,
                None => (Vec::new(), None),
            };
            // Use the narrowest index: that of the resource's rows, that of the stack, or none.
            let keys: Vec<HistoryKey> = match stack {
                Some(name) if rows.is_empty() => vec![HistoryKey::of_stack(&project, name)],
                _ => rows
                    .iter()
                    .flat_map(|row| {
                        [HistorySubject::Created(&row.id).key(), HistorySubject::Changed(&row.id).key()]
                    })
                    .collect(),
            };
            let mut found = Vec::new();
            let mut before = None;
            let mut is_skipping = filter.before.is_some();
            'pages: loop {
                let batch = match query.only("id") {
                    Some(ids) if keys.is_empty() && before.is_none() => self.named(&project, ids).await?,
                    Some(_) if keys.is_empty() => break,
                    _ => self.batch(&project, &keys, &rows, before).await?,
                };
                let Some((last, _)) = batch.last() else { break };
                before = Some(*last);
                // A damaged record fails a request for that record, but must not break the list.
                for record in batch.into_iter().filter_map(|(_, record)| record.ok()) {
                    if filter.since.is_some_and(|since| record.started_at < since) || found.len() > limit {
                        break 'pages;
                    }
                    // A hidden stack's name must select nothing.
                    let is_shown = |shown: Vec<&str>| {
                        stack.is_none_or(|name| shown.contains(&name) || follows(principal, &record))
                    };
                    if !shown_stacks(principal, &record).is_some_and(is_shown)
                        || !rows.is_empty()
                            && !self.has_changed(principal, &record, &rows, trail.as_mut()).await?
                        || !self.operations.matches(principal, &query, &record, stack).await?
                        || !selected.covers(&record).await?
                    {
                        continue;
                    }
                    if filter.source_project.is_some() {
                        let own = selected.started_in(&record).await?.project;
                        if own != filter.source_project && (own.is_some() || stack.is_none()) {
                            continue;
                        }
                    }
                    // Skip up to and including the last operation of the previous page.
                    if is_skipping {
                        is_skipping = filter.before.as_ref() != Some(&record.id);
                    } else if filter.until.is_none_or(|until| record.started_at < until) {
                        found.push(record);
                    }
                }
            }
            self.operations.listed(principal, found, stack, limit).await
        })
    }

    /// The operations of a project that have these ids, newest first. Their numbers are not known.
    async fn named(
        &self,
        project: &ProjectId,
        ids: Vec<&str>,
    ) -> Result<Vec<NumberedOperation>, ControlError> {
        let mut found = Vec::new();
        for id in BTreeSet::from_iter(ids) {
            found.extend(self.services.reader.operation(&id.into()).await?);
        }
        found.retain(|record| record.project == *project);
        found.sort_by_key(|record| std::cmp::Reverse(record.started_at));
        Ok(found.into_iter().map(|record| (0, Ok(record))).collect())
    }

    /// Whether the next older operation that was to change some rows, or a trail's objects in them, has begun to.
    async fn has_changed(
        &self,
        principal: &Principal,
        record: &OperationRecord,
        rows: &[Row],
        trail: Option<&mut ObjectTrail>,
    ) -> Result<bool, ControlError> {
        let updates =
            self.operations.view(principal, record.clone(), None, Extent::Summary(None)).await?.updates;
        if let Some(updates) = &updates {
            let is_own = |id: &RowId| rows.iter().any(|row| row.id == *id);
            if !updates
                .iter()
                .any(|update| update.state.has_begun() && update.row.as_ref().is_some_and(is_own))
            {
                return Ok(false);
            }
        }
        match trail {
            Some(trail) => self.changes_objects(&record.id, rows, &updates.unwrap_or_default(), trail).await,
            None => Ok(true),
        }
    }

    /// The next operations that have one of the keys, or any without keys. `rows` are those of the keys.
    pub(super) async fn batch(
        &self,
        project: &ProjectId,
        keys: &[HistoryKey],
        rows: &[Row],
        before: Option<u64>,
    ) -> Result<Vec<NumberedOperation>, ControlError> {
        let reader = &self.services.reader;
        if keys.is_empty() {
            return Ok(reader.latest_operations(project, before, BATCH).await?);
        }
        let mut merged = BTreeMap::new();
        for key in keys {
            merged.extend(
                reader
                    .history(key, before, BATCH)
                    .await?
                    .into_iter()
                    .map(|entry| (entry.number, entry.operation)),
            );
        }
        if merged.is_empty() && !rows.is_empty() {
            let earlier = self.unindexed_changes(project, rows, before, BATCH).await?;
            return Ok(earlier.into_iter().map(|change| (change.number, Ok(change.record))).collect());
        }
        Ok(merged.into_iter().rev().take(BATCH).collect())
    }

    /// The rows that have had the one address that a name matches, deleted ones included. If it names objects of a group,
    /// they are those of the group, and come with a trail.
    async fn rows_named(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: Option<&str>,
        name: &str,
    ) -> Result<(Vec<Row>, Option<ObjectTrail>), ControlError> {
        let mut rows = self.rows_like(principal, project, stack, name).await?;
        let address =
            |(stack, row): &ListedRow| (stack.clone(), row.type_name.to_string(), row.label.to_string());
        // One row stands for each address: the live one, if there is any.
        rows.sort_by_cached_key(|listed| (address(listed), !listed.1.is_live()));
        let mut distinct = rows.clone();
        distinct.dedup_by_key(|listed| address(listed));
        let may_plan = |stack: &str| authorise::may(principal, &stack_request(PLAN, project, stack));
        let (wanted, trail) = match find_shown_objects(name, &distinct, &self.services.catalog, &may_plan)? {
            Some(named) => {
                named.check_visible(may_plan(&named.group.0))?;
                (address(named.group), Some(ObjectTrail::new(named.address)))
            }
            None => (address(find_row(name, &distinct)?), None),
        };
        rows.retain(|listed| address(listed) == wanted);
        Ok((rows.into_iter().map(|(_, row)| row).collect(), trail))
    }

    /// The rows of the visible stacks and formations in which a name may be, or of the one that is given.
    pub(super) async fn rows_like(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: Option<&str>,
        name: &str,
    ) -> Result<Vec<ListedRow>, ControlError> {
        let visible = visible_stacks(&self.services, principal, project, &Query::default(), "stack").await?;
        let mut stacks: BTreeMap<StackId, String> =
            visible.into_iter().map(|record| (record.id, record.doc.label)).collect();
        // A destroyed stack has no record, but its rows remain.
        if let Some(label) =
            stack.filter(|label| authorise::may(principal, &stack_request(LIST, project, label)))
        {
            stacks.insert(stack_id(project, label), label.to_owned());
        }
        for record in
            formwork_commands::records::formations::live_formations(&*self.services.reader, project).await?
        {
            if authorise::may(principal, &record.access_request("formations:GetFormation"))
                && covers_formation(principal, &record, &[])?
            {
                stacks.insert(record.id, record.doc.name);
            }
        }
        stacks.retain(|_, label| stack.is_none_or(|stack| stack == label));
        let is_named =
            |label: &String| name.strip_prefix(label.as_str()).is_some_and(|rest| rest.starts_with('/'));
        let (named, others): (Vec<_>, Vec<_>) = stacks.into_iter().partition(|(_, label)| is_named(label));
        let mut all: Vec<ListedRow> = Vec::new();
        // The stacks that the name begins with come first. The others are read only if those have no match.
        for group in [named, others] {
            for (id, label) in group {
                all.extend(self.services.reader.rows(&id).await?.into_iter().map(|row| (label.clone(), row)));
            }
            if all.iter().any(|(_, row)| {
                name.strip_suffix(row.label.as_str()).is_some_and(|prefix| prefix.ends_with('/'))
            }) {
                break;
            }
        }
        Ok(all)
    }
}
