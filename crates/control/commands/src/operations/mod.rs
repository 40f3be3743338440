//! Reading, following and canceling operations.

mod announce;
mod commands;
mod outcomes;
mod run_logs;

pub use announce::announce_end;
pub(crate) use announce::announce_restore;
pub use commands::{CancelSelector, CommandList, CommandQuery, CommandView, Extent};
pub use outcomes::{ChangeCounts, CommandState, ResourceUpdate, UpdateState};

use async_trait::async_trait;
use formwork_access::Authoriser;
use formwork_access::authorise::Permit;
use formwork_access::operations::{Intent, access_requests, follows};
use formwork_core_model::restore::restore_id;
use formwork_core_model::{Event, OperationId, OperationRecord, Plan, StackId};
use formwork_deploy::approval::{Approvals, ReviewRecord};
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::history::Provenance;
use formwork_deploy::shared::history::interrupted::InterruptedOperation;
use formwork_deploy::shared::restore::{self, ReportDoc, RestoreReport, RestoreStatus};
use formwork_deploy::shared::secrets::later_secrets::redact_failures;
use formwork_engine::{Resumption, Waiting};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{Reader, Store};
use futures_util::future::{BoxFuture, join, try_join};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// The interval for polling an operation that runs in another process.
const POLL: Duration = Duration::from_millis(200);
/// The most events an operation's view carries.
const MAX_EVENTS: usize = 1_000_000;

/// An operation with its events and plan.
#[derive(Clone, Debug)]
pub struct OperationView {
    /// The record.
    pub record: OperationRecord,
    /// The events, in order.
    pub events: Vec<Event>,
    /// The plan that it executes. Very large strings in it may be empty.
    pub plan: Option<Arc<Plan>>,
    /// The formation.
    pub formation: StackId,
}

/// The source of the reports on restores. The stored form of one that has just ended is only an intention, which reads still correct.
#[async_trait]
pub trait RestoreReports: Send + Sync {
    /// The corrected report on an apply's restore, if it has one.
    async fn corrected(&self, apply: &OperationRecord) -> Result<Option<RestoreReport>, ControlError>;
}

/// Lists, follows and cancels operations.
pub struct Operations {
    services: Arc<Services>,
    approvals: Arc<Approvals>,
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
    restores: Arc<dyn RestoreReports>,
}

impl Operations {
    pub fn new(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        authoriser: &Arc<Authoriser>,
        pipeline: &Pipeline,
        restores: Arc<dyn RestoreReports>,
    ) -> Self {
        Self {
            services: services.clone(),
            approvals: pipeline.approvals.clone(),
            authoriser: authoriser.clone(),
            store: store.clone(),
            restores,
        }
    }

    /// One operation's record, without its events and its plan.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not see it.
    pub fn record<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<OperationRecord, ControlError>> {
        Box::pin(async move {
            let found = self.services.reader.operation(id).await?;
            let record = found
                .filter(|record| follows(principal, record))
                .ok_or_else(|| ControlError::not_found("Operation", id.as_str()))?;
            crate::records::selection::check_operation_environment(
                &*self.services.reader,
                principal,
                &record,
            )
            .await?;
            Ok(record)
        })
    }

    /// One operation.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not see it.
    pub fn get<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<OperationView, ControlError>> {
        Box::pin(async move {
            let record = self.record(principal, id).await?;
            operation_view(&*self.services.reader, &self.services, principal, record).await
        })
    }

    /// Whether an apply has failed, and its restore has not ended.
    async fn awaits_restore(&self, apply: &OperationRecord) -> Result<bool, ControlError> {
        let status = restore::report_of(&*self.services.reader, apply).await?.map(|report| report.status);
        Ok(matches!(status, Some(RestoreStatus::Pending | RestoreStatus::Running)))
    }

    /// An operation's record, and its events after a cursor. If the record is final, and they are fewer than `limit`, they
    /// are the last.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also where the principal may not see it.
    pub fn progress<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a OperationId,
        after: u64,
        limit: usize,
    ) -> BoxFuture<'a, Result<(OperationRecord, Vec<Event>), ControlError>> {
        Box::pin(async move {
            let reader = &self.services.reader;
            let (record, events) = join(self.record(principal, id), reader.events(id, after, limit)).await;
            let (record, mut events) = (record?, events?);
            // The events may have been read before the operation ended.
            if record.status.is_final() && events.len() < limit {
                let last = events.last().map_or(after, |event| event.sequence);
                events.extend(reader.events(id, last, limit - events.len()).await?);
            }
            run_logs::withhold(principal, &record, &mut events);
            if events.iter().any(|event| event.failure.is_some() || event.note.is_some()) {
                redact_failures(&self.services, &mut [record.clone()], &mut events).await?;
            }
            Ok((record, events))
        })
    }

    /// A counter that increases with every event that this process stores.
    pub fn event_signal(&self) -> tokio::sync::watch::Receiver<u64> {
        self.store.event_signal()
    }

    /// The current waits of an operation that runs in this process.
    pub fn waiting(&self, id: &OperationId) -> Vec<Waiting> {
        self.services.runs.handle(id).map_or_default(|handle| handle.waiting())
    }

    /// Waits until an operation ends, in this process or another.
    ///
    /// # Errors
    /// Store errors.
    pub fn wait<'a>(&'a self, id: &'a OperationId) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            if let Some(handle) = self.services.runs.handle(id) {
                handle.finished().await;
            }
            // Another process may run it or have taken it over, so the store has the final status.
            while self.services.reader.operation(id).await?.is_some_and(|record| !record.status.is_final()) {
                tokio::time::sleep(POLL).await;
            }
            Ok(())
        })
    }

    /// Waits until this process abandons an operation because it can't reach the store. Never returns if the
    /// operation ends, or runs elsewhere.
    pub fn given_up<'a>(&'a self, id: &'a OperationId) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            match self.services.runs.handle(id) {
                Some(handle) => handle.given_up().await,
                None => std::future::pending().await,
            }
        })
    }

    /// The review that an operation applies. A record that cannot be read counts as none, so that it prevents no cancel.
    async fn review_of(&self, operation: &OperationRecord) -> Option<ReviewRecord> {
        let about = Provenance::load(&*self.services.reader, &operation.project, &operation.id).await.ok()?;
        let id = about.review_id?;
        ReviewRecord::load(&*self.services.reader, &id).await.ok()?
    }

    /// If `id` is the one that the calling command has drawn for itself, the id of its running operation; otherwise `id`.
    ///
    /// # Errors
    /// The store fails.
    pub fn resolve_invocation<'a>(
        &'a self,
        principal: &'a Principal,
        id: OperationId,
    ) -> BoxFuture<'a, Result<OperationId, ControlError>> {
        Box::pin(async move {
            let reader = &*self.services.reader;
            let own = principal.via.report.as_ref().and_then(|report| report.invocation.as_deref());
            if own == Some(id.as_str()) {
                for record in reader.open_operations().await?.into_iter().filter_map(|open| open.record.ok())
                {
                    let about = Provenance::load(reader, &record.project, &record.id).await?;
                    if record.actor == principal.actor && about.invocation.as_deref() == own {
                        return Ok(record.id);
                    }
                }
            }
            Ok(id)
        })
    }

    /// The permits to start an operation on each of its stacks, which its review may give. With `are_implied`, the
    /// principal needs no permission.
    async fn permits_to_start(
        &self,
        principal: &Principal,
        record: &OperationRecord,
        are_implied: bool,
    ) -> Result<Vec<Permit>, ControlError> {
        let starter = match self.review_of(record).await {
            Some(review) => self.approvals.applier(principal, &review).await?,
            None => principal.clone(),
        };
        let mut permits = Vec::new();
        for request in access_requests(record, Intent::Start) {
            permits.push(if are_implied {
                Permit::implied(self.authoriser.decision_record(&starter, &request, record.id.as_str()))
            } else {
                self.authoriser.permit(&starter, &request, record.id.as_str()).await?
            });
        }
        Ok(permits)
    }

    /// Asks an operation to stop, whichever process runs it; `force` also skips its rollback, and gives up its restore.
    /// Requires the permission to start it, on each of its stacks, which its review may give. Whoever started
    /// it needs none, except for `force`.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`.
    pub fn cancel<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a OperationId,
        force: bool,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let reader = &self.services.reader;
            let record = self.record(principal, id).await?;
            let permits =
                self.permits_to_start(principal, &record, principal.actor == record.actor && !force).await?;
            let has_ended = record.status.is_final();
            if has_ended && !(force && self.awaits_restore(&record).await?) {
                return Ok(());
            }
            // Audit before canceling. The effects of the cancellation are in the operation's own journal.
            let detail = json!({ "cancel": true, "force": force });
            for permit in permits {
                self.store.audit(permit.record(id.as_str(), detail.clone())).await?;
            }
            let restore = restore_id(id);
            let mut id = id;
            // The apply itself is over, so its restore is what gets cancelled.
            if has_ended {
                restore::close(&*self.store, id, &ReportDoc::skipped(restore::GIVEN_UP), Vec::new()).await?;
                if reader.operation(&restore).await?.is_none_or(|record| record.status.is_final()) {
                    return Ok(());
                }
                id = &restore;
            }
            self.store.request_cancel(id, force).await?;
            // If this process runs it, it need not wait until it finds the stored request.
            self.services.runs.cancel(id, force).await;
            Ok(())
        })
    }

    /// Makes a server go on with the interrupted operation of a review, which needs the permission to start it. Returns
    /// `false` if there is none. A command without a server resumes it while it follows it.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn resume_review<'a>(
        &'a self,
        principal: &'a Principal,
        review: &'a str,
    ) -> BoxFuture<'a, Result<bool, ControlError>> {
        Box::pin(async move {
            let Services { reader, runs, .. } = &*self.services;
            for record in runs.interrupted().await?.into_iter().filter_map(|open| open.record.ok()) {
                let InterruptedOperation { record, open_review, .. } =
                    InterruptedOperation::load(&**reader, record).await?;
                if runs.is_server() && open_review.as_deref() == Some(review) && follows(principal, &record) {
                    for permit in self.permits_to_start(principal, &record, false).await? {
                        self.store
                            .audit(permit.record(record.id.as_str(), json!({ "resume": true })))
                            .await?;
                    }
                    return Ok(runs.resume(&record.id, Resumption::Whole).await?.is_some());
                }
            }
            Ok(false)
        })
    }

    /// The operations that run in this process.
    pub fn running(&self) -> Vec<OperationId> {
        self.services.runs.running().iter().map(|handle| handle.id().clone()).collect()
    }
}

/// Loads an operation's events and plan for a caller, with secrets redacted from its failure messages.
pub(crate) async fn operation_view(
    reader: &dyn Reader,
    services: &Services,
    principal: &Principal,
    mut record: OperationRecord,
) -> Result<OperationView, ControlError> {
    let (mut events, plan) =
        try_join(reader.events(&record.id, 0, MAX_EVENTS), reader.plan_outline(&record.id)).await?;
    run_logs::withhold(principal, &record, &mut events);
    redact_failures(services, std::slice::from_mut(&mut record), &mut events).await?;
    run_logs::quote_in_failures(&mut record, &mut events);
    let formation = record.stacks.first().cloned().unwrap_or_else(|| "".into());
    Ok(OperationView { record, events, plan, formation })
}

/// Summarises failed deletions: "2 resource(s) could not be removed: Bot (agent), Kb (memory)".
pub(crate) fn name_failures(failures: &[formwork_core_model::Json]) -> String {
    let named: Vec<_> = failures
        .iter()
        .map(|failure| {
            let text = |key: &str| failure[key].as_str().unwrap_or("?").to_owned();
            format!("{} ({})", text("logical_id"), text("resource_type"))
        })
        .collect();
    format!("{} resource(s) could not be removed: {}", failures.len(), named.join(", "))
}
