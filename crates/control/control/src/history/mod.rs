//! The history: operations with their circumstances and their plans, and the origin of each property.

mod announce;
mod blame;
mod filter;
mod later_secrets;
mod object_blame;
mod objects;
mod unindexed;

pub(crate) use announce::announce_end;
pub use blame::{Blame, BlameQuery, BlamedProperty, PropertySource};
pub use filter::HistoryFilter;

use formwork_access::operations::may_see_values;
use formwork_commands::operations::Operations;
use formwork_commands::records::FormaStacks;
use formwork_commands::start::PlannedForma;
use formwork_commands::template::FormationRecords;
use formwork_core_model::{ErrorCode, OperationId, OperationRecord};
use formwork_deploy::describe::changes::StoredSettings;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_deploy::shared::secrets::later_secrets::{Scan, SecretHistory};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::Reader;
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Shows who changed what, and when.
pub struct History {
    reader: Arc<dyn Reader>,
    operations: Arc<Operations>,
    stacks: Arc<FormaStacks>,
    formation_records: Arc<FormationRecords>,
    pipeline: Arc<Pipeline>,
    catalog: Arc<formwork_services::types::catalog::TypeCatalog>,
    secrets: SecretHistory,
}

impl History {
    pub(crate) fn new(
        services: &Services,
        operations: &Arc<Operations>,
        stacks: &Arc<FormaStacks>,
        formation_records: &Arc<FormationRecords>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            reader: services.reader.clone(),
            operations: operations.clone(),
            stacks: stacks.clone(),
            formation_records: formation_records.clone(),
            pipeline: pipeline.clone(),
            catalog: services.catalog.clone(),
            secrets: SecretHistory::new(services),
        }
    }

    /// The circumstances of an operation that the principal may follow; `None` if they are not recorded. The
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
            let mut all = Vec::with_capacity(records.len());
            for record in records {
                let body =
                    self.reader.history_of(&record.id, &HistorySubject::About(&record.project).key()).await?;
                let mut found: Option<Provenance> = body.map(read_entry).transpose()?;
                if let Some(found) = found.as_mut()
                    && !may_see_values(principal, record)
                {
                    found.variables.clear();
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
            let body =
                self.reader.history_of(&record.id, &HistorySubject::About(&record.project).key()).await?;
            Ok(body.and_then(|body| read_entry::<Provenance>(body).ok()?.emergency))
        })
    }

    /// The plan of an operation, as it was applied.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not follow the operation; `FORBIDDEN` unless it could have
    /// planned or started it.
    pub fn plan<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(async move {
            let record = self.operations.record(principal, id).await?;
            if !may_see_values(principal, &record) {
                let message = "Forbidden: the values in a plan need the permission to plan its stacks.";
                return Err(ControlError::new(ErrorCode::Forbidden, message));
            }
            let mut plan =
                self.reader.plan(id).await?.ok_or_else(|| ControlError::not_found("Plan", id.as_str()))?;
            let secrets = self.secrets.conceal_plan(&mut Scan::default(), &record, &mut plan).await?;
            let settings =
                self.reader.history_of(id, &HistorySubject::Settings(&record.project).key()).await?;
            let settings: StoredSettings = settings.map(read_entry).transpose()?.unwrap_or_default();
            let mut changes = self.pipeline.describer.past_changes(&plan, &settings);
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
