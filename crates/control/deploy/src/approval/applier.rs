//! Lets a caller who may not apply a stack run a plan that has been approved for it.
//!
//! A plan can need more than the stacks that it changes: `web-prod` may share a target with `db-prod`, and use its
//! password. So the caller gets every stack for which the review's approvals would have been enough.

use super::{Approvals, Requirement, Requirements, ReviewRecord};
use crate::authorise::reviews::is_granted;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::{
    APPLY, APPLY_OWN_REVIEW, APPLY_REVIEW, APPROVE, DESTROY, FORMATION_SRN_TYPE, STACK_SRN_TYPE,
    TARGET_SRN_TYPE, USE_TARGET,
};
use formwork_core_model::Timestamp;
use formwork_iam::{Srn, SrnPattern};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::ReviewStatus;
use std::sync::Arc;

/// An approved review, and the caller who wants to apply it.
struct Mandate<'a> {
    caller: &'a Principal,
    record: &'a ReviewRecord,
    /// Those who still exist, with their present permissions, each with the time of the approval.
    approvers: Vec<(Principal, Timestamp)>,
    required: &'a Requirements,
}

impl Mandate<'_> {
    /// Whether an approver has judged all that the plan does to a stack, or with it.
    fn has_judged(&self, approver: &Principal, name: &str) -> bool {
        let Self { record, required, .. } = self;
        !record.doc.is_approved_by_stack(required)
            || record.shows_effects_to(approver, name)
            || record.stacks_approved_by(approver, required).len() == record.doc.affected.len()
    }

    /// Whether the caller may apply reviews of a stack, and the approvals meet its requirement.
    fn covers(&self, name: &str, stack: &Srn, requirement: Requirement) -> bool {
        let ReviewRecord { project, doc, .. } = self.record;
        let may = |principal: &Principal, action: &str| {
            authorise::may(principal, &AccessRequest::new(action, project, stack.clone()))
        };
        let is_granted = |action: &str| is_granted(self.caller, project, action, stack);
        let is_submitter = self.caller.owner == doc.submitter.owner;
        let may_apply = is_granted(APPLY_REVIEW) || is_submitter && is_granted(APPLY_OWN_REVIEW);

        let mut approvals = 0;
        for (approver, at) in &self.approvers {
            if may(approver, APPROVE)
                && self.has_judged(approver, name)
                && doc.objection(approver, requirement, Some(*at)).is_none()
            {
                approvals += 1;
            }
        }
        may_apply && approvals >= requirement.approvers()
    }
}

impl Approvals {
    /// The caller, with the permissions that an approved review gives it. Use the result only to run or cancel the approved plan
    /// or its restore: planning another source with it could send the stacks' secrets anywhere.
    pub async fn applier(
        &self,
        caller: &Principal,
        record: &ReviewRecord,
    ) -> Result<Principal, ControlError> {
        let ReviewRecord { id, project, doc, .. } = record;
        let mut applier = caller.clone();
        if caller.is_unlimited() || !matches!(doc.status, ReviewStatus::Approved | ReviewStatus::Applied) {
            return Ok(applier);
        }
        let required = Requirements::load(&*self.services.reader, project).await?;
        let mut approvers = Vec::new();
        for approval in &doc.approvals {
            approvers.extend(self.person(&approval.by.owner).await?.map(|approver| (approver, approval.at)));
        }
        let mandate = Mandate { caller, record, approvers, required: &required };
        // Without a requirement it takes one other person, so that nobody gains a stack by approving their own plan.
        let is_covered = |name: &String| {
            let requirement = required.stacks.get(name).copied().unwrap_or_default();
            mandate.covers(name, &Srn::new(project, STACK_SRN_TYPE, name), requirement)
        };
        // Where each team approves its own stacks, an unguarded one may be left to the caller's own permissions.
        let is_by_stack = doc.is_approved_by_stack(&required);
        let is_optional = |name: &String| is_by_stack && !required.stacks.contains_key(name);
        if !doc.affected.iter().all(|name| is_optional(name) || is_covered(name)) {
            return Ok(applier);
        }

        let subject = Arc::make_mut(&mut applier.subject);
        let resource = |type_name: &str, name: &str| SrnPattern::new(project.as_str(), type_name, name);
        let mut names = doc.stacks.clone();
        names.extend(doc.affected.iter().cloned());
        names.extend(
            self.services.conventions.stack_names(&*self.services.reader, project).await?.into_values(),
        );
        // A name with a wildcard would stand for other stacks too.
        names.retain(|name| !name.contains(['*', '?']) && is_covered(name));
        subject.allow(
            id,
            &[APPLY, DESTROY],
            names.iter().map(|name| resource(STACK_SRN_TYPE, name)).collect(),
        );

        // A target without resources follows from no stack. The approval guard still protects those of guarded stacks.
        if mandate.covers("*", &Srn::unknown(project, STACK_SRN_TYPE), Requirement::default()) {
            subject.allow(id, &[USE_TARGET], vec![resource(TARGET_SRN_TYPE, "*")]);
        }
        // Such a target has other stacks too, whose approvers had no say. Any of the affected stacks may be its user.
        if doc.affected.iter().all(is_covered) {
            for label in doc.targets_of_own_updates.iter().filter(|label| !label.contains(['*', '?'])) {
                subject.allow(id, &[USE_TARGET], vec![resource(TARGET_SRN_TYPE, label)]);
            }
        }
        if let Some(formation) = &doc.formation {
            let actions: &[&str] = match formation.as_str() {
                "*" => &["formations:CreateFormation"],
                _ => &["formations:UpdateFormation", "formations:DeleteFormation"],
            };
            subject.allow(id, actions, vec![resource(FORMATION_SRN_TYPE, formation.as_str())]);
        }
        Ok(applier)
    }
}

impl ReviewRecord {
    /// Whether a caller other than its submitter could apply it once it is approved.
    pub fn may_be_applied_by(&self, caller: &Principal) -> bool {
        self.doc.affected.iter().all(|name| {
            let stack = Srn::new(&self.project, STACK_SRN_TYPE, name);
            is_granted(caller, &self.project, APPLY_REVIEW, &stack)
                || authorise::may(caller, &AccessRequest::new(APPLY, &self.project, stack))
        })
    }
}
