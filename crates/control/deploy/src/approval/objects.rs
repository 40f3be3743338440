//! Refuses the direct writes of objects that belong to a stack or formation which requires approval, and audits
//! refusals.
//!
//! A direct write changes one of the platform's objects through the REST API, not by a plan.

use super::{Requirements, ReviewRecord, approval_required};
use crate::approval::Approvals;
use formwork_access::authorise;
use formwork_access::stacks::{APPLY, FORMATION_SRN_TYPE, stack_request};
use formwork_core_model::{ErrorCode, NativeId, ProjectId, StackId};
use formwork_identity::Principal;
use formwork_platform::PlatformDeletionRules;
use formwork_services::error::ControlError;
use formwork_store_core::{AuditRecord, ReviewStatus, StoredObject};
use std::collections::{BTreeMap, BTreeSet};

const ADVICE: &str = "Change its source, and run `formwork plan --submit`.";

/// A request that is refused for lack of an approval.
pub struct RefusedChange<'a> {
    pub project: &'a ProjectId,
    /// The action that the request has the permission for, or would need.
    pub action: &'a str,
    /// The names of the stacks whose approval it lacks.
    pub stacks: &'a BTreeSet<String>,
    /// The stacks, the object or the review that it is about.
    pub subjects: Vec<&'a str>,
}

impl Approvals {
    /// Audits a refusal, once for each stack.
    pub async fn audit_refusal(
        &self,
        principal: &Principal,
        refused: RefusedChange<'_>,
    ) -> Result<(), ControlError> {
        for record in self.refusal_records(principal, &refused) {
            self.locator.store.audit(record).await?;
        }
        Ok(())
    }

    /// The audit records of a refusal, which are not stored yet.
    pub(crate) fn refusal_records(
        &self,
        principal: &Principal,
        refused: &RefusedChange<'_>,
    ) -> Vec<AuditRecord> {
        let record = |name: &String| {
            let question = stack_request(refused.action, refused.project, name);
            let mut record = authorise::audit_record(principal, &question, name, self.services.clock.now());
            record.allowed = false;
            record.detail["by"] = "the stack's requirement of approval".into();
            record.detail["code"] = ErrorCode::ApprovalRequired.as_str().into();
            record.detail["changes"] = serde_json::json!(refused.subjects);
            record
        };
        refused.stacks.iter().map(record).collect()
    }

    /// Audits the attempt to apply a review, if it is still pending.
    pub async fn audit_if_pending(
        &self,
        principal: &Principal,
        review: &ReviewRecord,
    ) -> Result<(), ControlError> {
        if review.doc.status != ReviewStatus::Pending {
            return Ok(());
        }
        let subjects = vec![review.id.as_str()];
        let refused =
            RefusedChange { project: &review.project, action: APPLY, stacks: &review.doc.affected, subjects };
        self.audit_refusal(principal, refused).await
    }

    /// Refuses a write of an object that a guarded stack or formation manages.
    pub async fn check_object(
        &self,
        principal: &Principal,
        action: &str,
        object: &StoredObject,
    ) -> Result<(), ControlError> {
        let Some((project, name)) = self.guardian_of(principal, object).await? else { return Ok(()) };
        let stacks = BTreeSet::from([name]);
        let subjects = vec![object.id.as_str()];
        self.refuse_write(principal, RefusedChange { project: &project, action, stacks: &stacks, subjects })
            .await
    }

    /// Finds the project and the name of the guarded stack or formation that manages an object, or whose own record the
    /// object is. Projects that the credential cannot access are skipped, since its requests cannot reach them anyway.
    pub async fn guardian_of(
        &self,
        principal: &Principal,
        object: &StoredObject,
    ) -> Result<Option<(ProjectId, String)>, ControlError> {
        let conventions = self.services.conventions;
        let owners =
            self.locator.owners(&object.type_name.as_str().into(), &object.id.as_str().into()).await?;
        let mut stacks: Vec<StackId> = owners.into_iter().map(|row| row.stack).collect();
        let own = StackId::from(object.id.as_str());
        if object.type_name == FORMATION_SRN_TYPE || conventions.shares_targets(&own) {
            stacks.push(own);
        }
        for stack in stacks {
            // An access policy has no project of its own.
            let record = self.services.reader.object(stack.as_str()).await?;
            let Some(project) = record.and_then(|record| record.project) else { continue };
            let required = Requirements::load(&*self.services.reader, &project).await?;
            if required.stacks.is_empty() || !authorise::sees(principal, &project) {
                continue;
            }
            let name = conventions
                .names_of(&*self.services.reader, &project, [stack.clone()].into())
                .await?
                .remove(&stack);
            if let Some(name) = name.filter(|name| required.stacks.contains_key(name)) {
                return Ok(Some((project, name)));
            }
        }
        Ok(None)
    }

    /// Audits and refuses a direct write if it needs the approval of any stack.
    pub async fn refuse_write(
        &self,
        principal: &Principal,
        refused: RefusedChange<'_>,
    ) -> Result<(), ControlError> {
        if refused.stacks.is_empty() {
            return Ok(());
        }
        let error = approval_required(principal, refused.project, refused.stacks.iter(), ADVICE);
        self.audit_refusal(principal, refused).await?;
        Err(error)
    }

    /// The platform's objects that the guarded stacks of a project manage, each with the name of its stack.
    pub async fn guarded_objects(
        &self,
        project: &ProjectId,
    ) -> Result<BTreeMap<String, String>, ControlError> {
        let required = Requirements::load(&*self.services.reader, project).await?;
        let mut objects = BTreeMap::new();
        if required.stacks.is_empty() {
            return Ok(objects);
        }
        let guardians = required.stacks.keys().cloned().collect();
        for (stack, name) in
            self.services.conventions.stacks_called(&*self.services.reader, project, guardians).await?
        {
            for object in self.services.reader.rows(&stack).await?.into_iter().filter_map(|row| row.current) {
                if !self.services.catalog.is_outside(&object.type_name) {
                    objects.insert(object.native_id.to_string(), name.clone());
                }
            }
        }
        Ok(objects)
    }

    /// The guarded stacks with an object that deleting these objects of the platform would delete or change too.
    pub async fn reached_by_deletion(
        &self,
        project: &ProjectId,
        deleted: &[NativeId],
        force: bool,
    ) -> Result<BTreeSet<String>, ControlError> {
        if deleted.is_empty() {
            return Ok(BTreeSet::new());
        }
        let guarded = self.guarded_objects(project).await?;
        if guarded.is_empty() {
            return Ok(BTreeSet::new());
        }
        let reached = PlatformDeletionRules::reached(&*self.locator.store, deleted, force).await?;
        Ok(reached.iter().filter_map(|id| guarded.get(id)).cloned().collect())
    }
}
