//! Destroying a formation. It works from the rows and does not need the template.

use super::Formations;
use super::checks::DeleteChecks;
use super::deploy::Deploy;
use super::owner::{check_deletes, claim};
use super::view::load_formation;
use crate::operations::name_failures;
use crate::planning::common::{plan_deletion, request_from_rows, unusable_types};
use crate::records::formations::{FormationDoc, FormationRecord, FormationStatus, PendingDeploy};
use crate::start::PlannedForma;
use formwork_core_model::{
    Action, Catalog as _, Desired, Diagnostics, ErrorCode, Json, Matching, NativeId, OperationId,
    OperationKind, Ownership, Path, Row, StackDesired, StackId, StackKey, TypeName,
};
use formwork_deploy::assess::{AssessRequest, ShownPlan};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::history::Notes;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_engine::progress::{self, Phase};
use formwork_identity::Principal;
use formwork_plugin::{CallContext, ResourcePlugin as _};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::records::ids;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The timeout of the check for delete blockers.
const PREFLIGHT_MILLIS: u64 = 30_000;

impl Formations {
    /// Starts to destroy a formation. If a blocker can be foreseen, the request fails before anything is deleted.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, `OPERATION_IN_PROGRESS`, `FORMATION_DELETE_FAILED`, `PLAN_OUTDATED`.
    pub fn delete<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
        options: &'a RequestOptions,
    ) -> BoxFuture<'a, Result<Deploy, ControlError>> {
        Box::pin(async move {
            let existing = load_formation(&self.services, principal, id).await?;
            let permit = self
                .authoriser
                .permit(principal, &existing.access_request("formations:DeleteFormation"), id.as_str())
                .await?;
            let caller = self.authorise(principal, &existing.project, Purpose::Destroy, Some(id)).await?;
            let caller = &caller.with_formation_permit(permit, id.as_str());
            self.pipeline.locks.ensure_idle(caller, &existing.id).await?;
            let mut prepared = self.prepare_deletion(&existing, options).await?;
            let operation = OperationId::from(ids::mint("form_op"));
            let doc = FormationDoc {
                status: FormationStatus::Deleting,
                pending: Some(PendingDeploy::new(&operation, OperationKind::Delete, None, &Notes::default())),
                ..existing.doc.clone()
            };
            prepared.records.push(existing.replaced_by(&doc));
            let checks = DeleteChecks { formations: self, record: &existing };
            let deploy = Deploy { formation: id.clone(), operation };
            self.start_formation(caller, prepared, options, &checks, deploy).await
        })
    }

    /// Plans the deletion of a formation. Nothing is changed.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, `FORMATION_DELETE_FAILED`.
    pub fn plan_deletion<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
        options: &'a RequestOptions,
    ) -> BoxFuture<'a, Result<PlannedForma, ControlError>> {
        Box::pin(async move {
            let name = load_formation(&self.services, principal, id).await?.doc.name;
            let shown = self.show_deletion(principal, id, options, Intent::Preview).await?;
            Ok(PlannedForma { settings: vec![super::settings::deletion(&name)], ..shown.into() })
        })
    }

    /// Plans the deletion of a formation, for a preview or a review.
    pub fn show_deletion<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
        options: &'a RequestOptions,
        intent: Intent,
    ) -> BoxFuture<'a, Result<ShownPlan, ControlError>> {
        Box::pin(async move {
            let existing = load_formation(&self.services, principal, id).await?;
            let caller = &self.authorise(principal, &existing.project, Purpose::Plan, Some(id)).await?;
            let prepared = self.prepare_deletion(&existing, options).await?;
            let checks = DeleteChecks { formations: self, record: &existing };
            let assessed = self
                .pipeline
                .assessor
                .assess(prepared, AssessRequest { caller, options, intent }, &checks)
                .await?;
            Ok(assessed.preview().shown)
        })
    }

    /// Plans the deletion of all rows, after checking that the formation belongs to the request's project and environment.
    async fn prepare_deletion(
        &self,
        existing: &FormationRecord,
        options: &RequestOptions,
    ) -> Result<PreparedPlan, ControlError> {
        claim(&existing.doc, options)?;
        let _phase = progress::enter(Phase::Planning);
        let desired = nothing_desired(existing);
        let loading = Stage::for_desired("load", &desired);
        let rows = progress::during(Phase::LoadingState, self.services.reader.rows(&existing.id)).await?;
        drop(loading);
        let planning =
            plan_deletion(&request_from_rows(&desired, &rows, &self.services.catalog, &self.services.key));
        let output = planning.map_err(|found| unplannable_deletion(existing, &rows, &found))?;
        check_deletes(&existing.doc, options, &output.plan)?;
        let _stage = Stage::for_desired("prepare", &desired);
        self.pipeline.preparer.prepare(output, rows).await
    }

    /// Fails if the type of an object cannot be used, or the platform knows of something that would keep it from being deleted.
    pub(super) async fn preflight(
        &self,
        principal: &Principal,
        record: &FormationRecord,
        prepared: &PreparedPlan,
    ) -> Result<(), ControlError> {
        let unusable: Vec<Json> = unusable_types(&self.services.catalog, &prepared.plan)
            .into_iter()
            .map(|(step, reason)| {
                serde_json::json!({ "logical_id": step.label, "resource_type": step.type_name, "error": reason })
            })
            .collect();
        if !unusable.is_empty() {
            return Err(not_deleted(record, &unusable));
        }
        let rows = &prepared.rows;
        let deletes = prepared.plan.steps.iter().filter(|step| matches!(step.action, Action::Delete { .. }));
        let deleted: BTreeSet<_> = deletes.filter_map(|step| step.row.existing()).collect();
        // Pass every object to be deleted, since an object that is deleted too is not a blocker.
        let to_delete: Vec<(TypeName, NativeId)> = rows
            .iter()
            .filter(|row| deleted.contains(&row.id))
            .filter_map(|row| row.current.as_ref())
            .map(|object| (object.type_name.clone(), object.native_id.clone()))
            .collect();
        let can_be_blocked = |type_name: &TypeName| {
            self.services.catalog.get(type_name).is_some_and(|rules| rules.capabilities().delete_blockers)
        };
        if !to_delete.iter().any(|(type_name, _)| can_be_blocked(type_name)) {
            return Ok(());
        }
        let deadline = self.services.clock.now().plus(PREFLIGHT_MILLIS);
        let context = CallContext::observing(record.project.clone(), principal.actor.clone(), deadline);
        let blockers = self
            .platform
            .delete_blockers(&context, &to_delete)
            .await
            .map_err(|error| ControlError::new(ErrorCode::PluginUnavailable, error.to_string()))?;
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
    ControlError::new(ErrorCode::FormationDeleteFailed, message)
        .with_meta(serde_json::json!({ "failures": failures }))
}

/// The desired state in which the formation has no resources.
fn nothing_desired(record: &FormationRecord) -> Desired {
    let key = StackKey::new(record.project.clone(), record.doc.name.as_str());
    let stack = StackDesired::nothing(record.id.clone(), key, Ownership::DeclaredOnly, Matching::Label);
    Desired { project: record.project.clone(), stacks: vec![stack], source_map: Arc::default() }
}
