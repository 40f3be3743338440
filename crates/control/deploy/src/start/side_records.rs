//! The records that a run keeps beside the rows: the places of its targets, the resources left behind there, its reads,
//! its versions of providers, its file, and its confirmations.
//!
//! They are written in one transaction, which is the operation's first if there is one. A target's new place without its
//! displaced resources would let another environment's destroy run there.

use crate::approval::Requirements;
use crate::assess::assessment::GuardFacts;
use crate::prepare::PreparedPlan;
use crate::shared::history::confirmations::confirm;
use crate::shared::outdated::expected_version;
use crate::start::Starter;
use crate::start::read_log::Beginning;
use formwork_core_model::{Json, StackId};
use formwork_services::error::ControlError;
use formwork_services::records::writes::write_all;
use formwork_store_core::{DomainError, DomainTx, ObjectWrite};
use futures_util::future::try_join;

/// The writes to the side records of one plan.
pub(super) struct SideRecords {
    /// Those that later guards depend on.
    places: Vec<ObjectWrite>,
    /// Those that any apply of their stack writes again. Without an operation, they yield to a newer record.
    notes: Vec<(StackId, ObjectWrite)>,
}

impl Starter {
    /// Gathers the side records of a plan. `beginning` is its operation, unless it needs none.
    pub(super) async fn side_records(
        &self,
        prepared: &PreparedPlan,
        facts: &GuardFacts,
        beginning: Option<Beginning<'_>>,
    ) -> Result<SideRecords, ControlError> {
        let plan = &prepared.plan;
        let minted = beginning.map_or(&[][..], |beginning| beginning.minted);
        let refreshes = self.needs_refresh_writes(prepared, &facts.places);
        let (mut places, notes) = try_join(refreshes, self.stack_notes(prepared, beginning)).await?;
        places.extend(self.locator.place_writes(plan, &prepared.rows, &facts.places, minted).await?);
        for (target, record) in &facts.displacements {
            places.extend(record.writes(&plan.project, target));
        }
        Ok(SideRecords { places, ..notes })
    }

    /// The side records of a plan that are only notes about its stacks.
    pub(super) async fn stack_notes(
        &self,
        prepared: &PreparedPlan,
        beginning: Option<Beginning<'_>>,
    ) -> Result<SideRecords, ControlError> {
        let mut notes = self.read_log_writes(prepared, beginning).await?;
        for (stack, write) in self.versions.writes(&prepared.plan, &prepared.rows).await? {
            // Another operation that is running takes its versions from the record.
            if beginning.is_some() || self.services.reader.lease(&stack).await?.is_none() {
                notes.push((stack, write));
            }
        }
        notes.extend(self.file_writes(prepared).await?);
        Ok(SideRecords { places: Vec::new(), notes })
    }

    /// The plan's [file changes](PreparedPlan::file_changes) that still apply.
    async fn file_writes(
        &self,
        prepared: &PreparedPlan,
    ) -> Result<Vec<(StackId, ObjectWrite)>, ControlError> {
        let mut writes = Vec::new();
        if prepared.file_changes.is_empty() {
            return Ok(writes);
        }
        let project = &prepared.plan.project;
        let required = Requirements::load(&*self.services.reader, project).await?;
        for change in &prepared.file_changes {
            let stack = StackId::from(change.id.as_str());
            // A stack that requires approval keeps its file, which decides whose empty declaration deletes its resources.
            let stored = self.services.reader.object(&change.id).await?;
            let is_guarded =
                required.stacks.keys().any(|name| self.services.conventions.stack_id(project, name) == stack)
                    && stored
                        .as_ref()
                        .is_none_or(|record| record.doc["source_file"] != change.doc["source_file"]);
            // An operation that writes the record, this one or one since planning, records its own file.
            let is_written =
                prepared.records.iter().filter_map(expected_version).any(|(id, _)| id == change.id)
                    || stored.map(|record| record.version) != change.expected_version;
            if !is_guarded && !is_written {
                writes.push((stack, ObjectWrite::Update(change.clone())));
            }
        }
        Ok(writes)
    }

    /// Stores the side records of a plan that needs no operation, and so holds no lock.
    pub(super) async fn commit_without_operation(
        &self,
        prepared: &PreparedPlan,
        records: SideRecords,
    ) -> Result<(), ControlError> {
        let SideRecords { places, notes } = records;
        let confirms = prepared.confirms.clone();
        let has_only_notes = places.is_empty() && confirms.is_empty();
        if has_only_notes && notes.is_empty() {
            return Ok(());
        }
        let project = prepared.plan.project.clone();
        let conventions = self.services.conventions;
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            write_all(tx, places)?;
            confirm(tx, conventions, &project, confirms)?;
            for (stack, write) in notes {
                // The stack may have been destroyed meanwhile. A record that has changed is newer, and stays.
                if tx.get(stack.as_str())?.is_some() && is_current(tx, &write)? {
                    write.apply(tx)?;
                }
            }
            Ok(Json::Null)
        });
        match self.locator.store.domain(None, None, job).await {
            Err(error) if has_only_notes => {
                tracing::debug!(%error, "the reads and versions of an apply without changes were not recorded");
                Ok(())
            }
            result => Ok(result.map(drop)?),
        }
    }
}

impl SideRecords {
    /// All writes, for the transaction that begins an operation.
    pub(super) fn into_writes(self) -> impl Iterator<Item = ObjectWrite> {
        self.places.into_iter().chain(self.notes.into_iter().map(|(_, write)| write))
    }
}

/// Whether the stored record is the one that a write was made from.
fn is_current(tx: &mut dyn DomainTx, write: &ObjectWrite) -> Result<bool, DomainError> {
    let Some((id, expected)) = expected_version(write) else { return Ok(true) };
    Ok(tx.get(id)?.map(|object| object.version) == expected)
}
