//! Destroying a formation. It works from the rows and does not need the template.

use super::Formations;
use super::deploy::Deploy;
use super::plan::PlannedFormation;
use super::record::{FormationDoc, FormationRecord, FormationStatus, PendingDeploy};
use crate::deploy::{Clearance, Consent, Decisions, Forecast, PreparedPlan, Purpose, Run, StartOperation};
use crate::operations::name_failures;
use crate::{ControlError, Principal, ids};
use formwork_core_model::{
    Catalog as _, DeletionPolicy, Desired, Diagnostics, Json, Matching, NativeId, OperationId, OperationKind,
    Ownership, Path, PlanHash, Row, StackDesired, StackId, StackKey, TypeName, WireCode,
};
use formwork_planner::{PlanRequest, plan};
use formwork_plugin::{CallContext, ResourcePlugin as _};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The timeout of the check for delete blockers.
const PREFLIGHT_MILLIS: u64 = 30_000;

impl Formations {
    /// Starts to destroy a formation. If a blocker can be foreseen, the request fails before anything is deleted.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, `OPERATION_IN_PROGRESS`, `FORMATION_DELETE_FAILED`.
    pub fn delete<'a>(
        &'a self,
        p: &'a Principal,
        id: &'a StackId,
        decisions: &'a Decisions,
    ) -> BoxFuture<'a, Result<Deploy, ControlError>> {
        Box::pin(async move { self.delete_as_planned(p, id, decisions, None, false).await })
    }

    /// Plans the deletion of a formation. Nothing is changed. With `take_over`, a target may lead to another place
    /// than the one that has its resources.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, `FORMATION_DELETE_FAILED`.
    pub fn plan_deletion<'a>(
        &'a self,
        p: &'a Principal,
        id: &'a StackId,
        decisions: &'a Decisions,
        take_over: bool,
    ) -> BoxFuture<'a, Result<PlannedFormation, ControlError>> {
        Box::pin(async move {
            let existing = self.formation_records.get(p, id).await?;
            let p = &self.clear(p, &existing.project, Purpose::Plan, Some(id)).await?;
            let prepared = self.prepare_deletion(p, &existing, take_over).await?;
            let changes = self.pipeline.consultant.reviewed_changes(p, &prepared).await?;
            let unauthorized = self
                .pipeline
                .assessor
                .plan_permissions(p, &existing.project, &prepared, decisions)
                .await?
                .denied;
            let run = Run { decisions: Some(decisions), starts: true };
            let Forecast { warnings: foreseen, mut refusals } =
                self.pipeline.assessor.forecast_prepared(p, &prepared, run).await?;
            match self.preflight(p, &existing, &prepared.rows).await {
                Err(blocked) if blocked.code == WireCode::FormationDeleteFailed => {
                    // It names the objects that their history keeps too.
                    refusals.retain(|it| {
                        it.meta.as_ref().is_none_or(|meta| meta["physical_resource_id"].is_null())
                    });
                    refusals.push(blocked.into());
                }
                other => other?,
            }
            let PreparedPlan { plan, hash, mut warnings, .. } = prepared;
            warnings.extend(foreseen);
            Ok(PlannedFormation { plan, hash, changes, warnings, unauthorized, refusals })
        })
    }

    /// Like [`delete`](Self::delete), but only if the plan is the approved one.
    ///
    /// # Errors
    /// As [`delete`](Self::delete), and `PLAN_OUTDATED`.
    pub fn delete_as_planned<'a>(
        &'a self,
        p: &'a Principal,
        id: &'a StackId,
        decisions: &'a Decisions,
        approved: Option<PlanHash>,
        take_over: bool,
    ) -> BoxFuture<'a, Result<Deploy, ControlError>> {
        Box::pin(async move {
            let existing = self.formation_records.get(p, id).await?;
            let permit = self
                .authoriser
                .permit(p, &existing.question("formations:DeleteFormation"), id.as_str())
                .await?;
            let p = &self.clear(p, &existing.project, Purpose::Destroy, Some(id)).await?;
            self.pipeline.locks.demand_idle(p, &existing.id).await?;
            let prepared = self.prepare_deletion(p, &existing, take_over).await?;
            // Check permissions first, so that a denial is reported before a temporary blocker.
            let permitted = self
                .pipeline
                .assessor
                .permit_plan(p, permit, id.as_str(), &existing.project, &prepared, decisions)
                .await?;
            self.pipeline.assessor.demand_hash(&prepared, approved).await?;
            self.preflight(p, &existing, &prepared.rows).await?;
            let operation = OperationId::from(ids::mint("form_op"));
            let doc = FormationDoc {
                status: FormationStatus::Deleting,
                pending: Some(PendingDeploy {
                    operation: operation.clone(),
                    kind: OperationKind::Delete,
                    template: None,
                    resolved_parameters: None,
                }),
                ..existing.doc.clone()
            };
            let start = StartOperation {
                principal: p,
                project: &existing.project,
                stack: id.clone(),
                operation,
                kind: OperationKind::Delete,
                records: vec![doc.update(id, Some(existing.version))],
                permitted,
                decisions,
            };
            self.start_formation(prepared, start).await
        })
    }

    async fn prepare_deletion(
        &self,
        p: &Clearance,
        existing: &FormationRecord,
        take_over: bool,
    ) -> Result<PreparedPlan, ControlError> {
        self.claim(&existing.doc, take_over)?;
        let rows = self.reader.rows(&existing.id).await?;
        let desired = nothing_desired(existing);
        let planning = plan(&PlanRequest {
            kind: OperationKind::Delete,
            desired: &desired,
            rows: &rows,
            known: &BTreeMap::new(),
            going: &BTreeSet::new(),
            moves: &formwork_planner::MoveFacts::default(),
            observations: &BTreeMap::new(),
            imports: &BTreeMap::new(),
            catalog: &*self.catalog,
            key: &self.key,
            incomplete: false,
        });
        let output = planning.map_err(|found| unplannable_deletion(existing, &rows, &found))?;
        self.pipeline
            .assessor
            .prepare(p, output, rows, BTreeMap::new(), &Consent { take_over, ..Consent::default() })
            .await
    }

    async fn preflight(
        &self,
        p: &Principal,
        record: &FormationRecord,
        rows: &[Row],
    ) -> Result<(), ControlError> {
        // Pass every object to be deleted, since an object that is deleted too is not a blocker.
        let doomed: Vec<(TypeName, NativeId)> = rows
            .iter()
            .filter_map(|row| row.current.as_ref())
            .filter(|object| object.deletion_policy != DeletionPolicy::Retain)
            .map(|object| (object.type_name.clone(), object.native_id.clone()))
            .collect();
        let can_be_blocked = |type_name: &TypeName| {
            self.catalog.get(type_name).is_some_and(|rules| rules.capabilities().delete_blockers)
        };
        if !doomed.iter().any(|(type_name, _)| can_be_blocked(type_name)) {
            return Ok(());
        }
        let deadline = self.clock.now().plus(PREFLIGHT_MILLIS);
        let context = CallContext::observing(record.project.clone(), p.actor.clone(), deadline);
        let blockers = self
            .platform
            .delete_blockers(&context, &doomed)
            .await
            .map_err(|error| ControlError::new(WireCode::PluginUnavailable, error.to_string()))?;
        if blockers.is_empty() {
            return Ok(());
        }
        let failures: Vec<Json> = blockers
            .iter()
            .map(|blocker| {
                let row = rows.iter().find(|row| {
                    row.current.as_ref().is_some_and(|object| object.native_id == blocker.native_id)
                });
                serde_json::json!({
                    "logical_id": row.map(|row| row.label.as_str()),
                    "resource_type": blocker.resource_type,
                    "error": blocker.reason,
                })
            })
            .collect();
        Err(not_deleted(record, &failures))
    }
}

/// The error for a destroy that cannot be planned. It lists the undeletable resources like blockers.
fn unplannable_deletion(record: &FormationRecord, rows: &[Row], found: &Diagnostics) -> ControlError {
    let failures: Vec<Json> = found
        .errors()
        .map(|error| {
            let row = rows.iter().find(|row| error.path == Path::of(["resources", row.label.as_str()]));
            let type_name = row.and_then(|row| match (&row.current, &row.intent) {
                (Some(object), _) => Some(&object.type_name),
                (None, intent) => intent.as_ref().map(|intent| &intent.type_name),
            });
            serde_json::json!({
                "logical_id": row.map(|row| row.label.as_str()),
                "resource_type": type_name,
                "error": error.message,
            })
        })
        .collect();
    not_deleted(record, &failures).with_diagnostics(found.errors().cloned())
}

/// The error for a destroy that is rejected before anything is deleted.
fn not_deleted(record: &FormationRecord, failures: &[Json]) -> ControlError {
    let message = format!(
        "Formation '{}' could not be fully deleted; {}. No resource was deleted — the formation is unchanged and still '{}'. Resolve these and delete it again.",
        record.id,
        name_failures(failures),
        record.doc.status.as_str(),
    );
    ControlError::new(WireCode::FormationDeleteFailed, message)
        .with_meta(serde_json::json!({ "failures": failures }))
}

fn nothing_desired(record: &FormationRecord) -> Desired {
    let key = StackKey::new(record.project.clone(), record.doc.name.as_str());
    let stack = StackDesired::nothing(record.id.clone(), key, Ownership::DeclaredOnly, Matching::Label);
    Desired { project: record.project.clone(), stacks: vec![stack], source_map: Arc::default() }
}
