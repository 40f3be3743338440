//! The history: operations with their circumstances and their plans, and the origin of each property.

mod blame;
mod filter;
mod inputs;
mod object_blame;
mod objects;
mod unindexed;

pub use blame::{Blame, BlameQuery, BlamedProperty, PropertySource};
pub use filter::HistoryFilter;

use formwork_access::operations::{follows, may_see_values};
use formwork_commands::operations::Operations;
use formwork_commands::start::PlannedForma;
use formwork_core_model::{ErrorCode, OperationId, OperationRecord};
use formwork_deploy::describe::changes::{StoredSettings, past_changes};
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_deploy::shared::secrets::later_secrets::{Scan, conceal_plan};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Shows who changed what, and when.
pub struct History {
    services: Arc<Services>,
    operations: Arc<Operations>,
    pipeline: Arc<Pipeline>,
}

impl History {
    pub(crate) fn new(
        services: &Arc<Services>,
        operations: &Arc<Operations>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self { services: services.clone(), operations: operations.clone(), pipeline: pipeline.clone() }
    }

    /// The circumstances of an operation that the principal may see; `None` if they are not recorded. The
    /// variables are left out unless it may see the plan.
    ///
    /// # Errors
    /// The store fails.
    pub fn provenance<'a>(
        &'a self,
        principal: &'a Principal,
        record: &'a OperationRecord,
    ) -> BoxFuture<'a, Result<Option<Provenance>, ControlError>> {
        Box::pin(async move { Ok(self.provenances(principal, &[record]).await?.pop().flatten()) })
    }

    /// The [`provenance`](Self::provenance) of each of some operations.
    ///
    /// # Errors
    /// The store fails.
    pub fn provenances<'a>(
        &'a self,
        principal: &'a Principal,
        records: &'a [&'a OperationRecord],
    ) -> BoxFuture<'a, Result<Vec<Option<Provenance>>, ControlError>> {
        Box::pin(async move {
            let reader = &self.services.reader;
            let mut all = Vec::with_capacity(records.len());
            for record in records {
                let body =
                    reader.history_of(&record.id, &HistorySubject::About(&record.project).key()).await?;
                let mut found: Option<Provenance> = body.map(read_entry).transpose()?;
                if let Some(found) = found.as_mut()
                    && !may_see_values(principal, record)
                {
                    found.variables.clear();
                    // These may be about the stacks that are hidden from it.
                    if !follows(principal, record) {
                        found.report.file = None;
                        found.rotates = None;
                        found.changes.clear();
                        found.object_changes.clear();
                    }
                }
                all.push(found);
            }
            let mut shown = Vec::new();
            for (record, found) in records.iter().zip(&mut all) {
                shown.extend(found.as_mut().map(|found| (*record, found)));
            }
            self.mask_later_secrets(&mut shown).await?;
            Ok(all)
        })
    }

    /// The reason of an operation that skipped an approval. The caller must be allowed to see its record.
    ///
    /// # Errors
    /// The store fails.
    pub fn emergency<'a>(
        &'a self,
        record: &'a OperationRecord,
    ) -> BoxFuture<'a, Result<Option<String>, ControlError>> {
        Box::pin(async move {
            let reader = &self.services.reader;
            let body = reader.history_of(&record.id, &HistorySubject::About(&record.project).key()).await?;
            Ok(body.and_then(|body| read_entry::<Provenance>(body).ok()?.emergency))
        })
    }

    /// The plan of an operation, as it was applied.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not see the operation; `FORBIDDEN` unless it could have
    /// planned or started it.
    pub fn plan<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(async move {
            let reader = &self.services.reader;
            let record = self.operations.shown_record(principal, id).await?;
            if !may_see_values(principal, &record) {
                let message = "Forbidden: the values in a plan need the permission to plan its stacks.";
                return Err(ControlError::new(ErrorCode::Forbidden, message));
            }
            let mut plan =
                reader.plan(id).await?.ok_or_else(|| ControlError::not_found("Plan", id.as_str()))?;
            let secrets = conceal_plan(&self.services, &mut Scan::default(), &record, &mut plan).await?;
            let settings = reader.history_of(id, &HistorySubject::Settings(&record.project).key()).await?;
            let settings: StoredSettings = settings.map(read_entry).transpose()?.unwrap_or_default();
            let mut changes = past_changes(&self.services, &plan, &settings);
            // The plan does not have the properties of an unchanged resource.
            for change in changes.iter_mut().filter(|change| change.action == "no-op") {
                change.diff = None;
            }
            let mut planned = PlannedForma::past(plan, record.plan_hash, changes);
            planned
                .settings
                .iter_mut()
                .for_each(formwork_commands::records::stacks::settings::SettingChange::hide_users);
            self.conceal_settings(&record, &mut planned, &secrets).await?;
            Ok(planned)
        })
    }
}
