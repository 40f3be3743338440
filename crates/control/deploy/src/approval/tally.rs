//! Counts the approvals of an open review.
//!
//! **Architecture invariant:** the stored status of an open review is not trusted. Whoever reads or applies one counts
//! again, against the requirements, users and permissions of that moment.

use super::{Requirement, Requirements, ReviewDoc, ReviewRecord};
use crate::approval::Approvals;
use formwork_access::authorise;
use formwork_access::stacks::{APPLY, APPROVE, PLAN, stack_request};
use formwork_core_model::{ActorId, ProjectId, Timestamp};
use formwork_identity::sign_on::JobPerson;
use formwork_identity::users::{self, UserRecord};
use formwork_identity::{IdentityError, Principal, UserKind};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_store_core::{ListQuery, ReviewStatus};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A person who triggered a CI job that submitted a review's plan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Triggerer {
    pub person: JobPerson,
    /// The name of the job's identity provider.
    pub provider: String,
    /// The users who were known to be that person at the time of submission.
    pub users: Vec<ActorId>,
    /// When the first of those jobs submitted it.
    pub since: Timestamp,
}

impl Triggerer {
    /// The reason to refuse a principal's approval, if the principal is, or may be, the person who triggered the job.
    fn objection(&self, principal: &Principal) -> Option<String> {
        let name = self.person.name.escape_debug();
        // `None` if the caller's known accounts do not settle it.
        let is_person = principal.via.aliases.as_ref().and_then(|aliases| aliases.is(&self.person));
        if is_person == Some(true) || self.users.contains(&principal.owner) {
            return Some(format!(
                "You triggered a CI job that submitted this plan, as `{name}`, so another person must approve it."
            ));
        }
        if is_person == Some(false) || !self.users.is_empty() {
            return None;
        }
        let unknown = format!(
            "`{name}` triggered a CI job that submitted this plan, and the server cannot tell whether that is you."
        );
        if principal.via.aliases.is_none() {
            return Some(format!("{unknown} Sign in as a user to approve it."));
        }
        let account = format!("{}:YOUR_LOGIN", self.provider);
        Some(format!(
            "{unknown} Have an admin run `formwork update-user {} --ci-account {}` with your login there.",
            principal.owner,
            formwork_rules::shell_word(&account)
        ))
    }
}

impl ReviewDoc {
    /// The strictest requirement of the stacks that it affects. Without any, one person's approval is enough.
    pub fn requirement(&self, required: &Requirements) -> Requirement {
        let weakest = Requirement { allow_self: true, ..Requirement::default() };
        self.affected
            .iter()
            .filter_map(|name| required.stacks.get(name).copied())
            .fold(weakest, Requirement::and)
    }

    /// Whether each guarded stack is approved by its own approvers. Otherwise each approver answers for all stacks.
    pub fn is_approved_by_stack(&self, required: &Requirements) -> bool {
        !self.merged_stacks.is_empty() && self.affected.iter().any(|name| required.stacks.contains_key(name))
    }

    /// The reason to refuse a principal's approval as a self-approval, if there is one.
    ///
    /// For an approval that was given `at` some time, later jobs do not count: an approver who runs the job again, to
    /// update its commit status, has not changed the plan.
    pub fn objection(
        &self,
        principal: &Principal,
        requirement: Requirement,
        at: Option<Timestamp>,
    ) -> Option<String> {
        if requirement.allow_self {
            return None;
        }
        if principal.owner == self.submitter.owner {
            return Some("You submitted this review, so another person must approve it.".to_owned());
        }
        let mut earlier =
            self.triggered_by.iter().filter(|triggerer| at.is_none_or(|at| triggerer.since <= at));
        earlier.find_map(|triggerer| triggerer.objection(principal))
    }
}

impl ReviewRecord {
    /// Whether a principal may read the part of a forma's plan that is about a stack.
    pub fn shows_stack_to(&self, principal: &Principal, name: &str) -> bool {
        [APPROVE, PLAN, APPLY]
            .iter()
            .any(|action| authorise::may(principal, &stack_request(action, &self.project, name)))
    }

    /// Whether a principal may read all that a plan of several formae does to a stack.
    pub(super) fn shows_effects_to(&self, principal: &Principal, name: &str) -> bool {
        self.doc.separable.contains(name)
            || self.doc.stacks.iter().all(|shown| self.shows_stack_to(principal, shown))
    }

    /// The stacks for which a principal's approval counts.
    pub fn stacks_approved_by(&self, principal: &Principal, required: &Requirements) -> Vec<&String> {
        let mut stacks: Vec<&String> = self.doc.affected.iter().collect();
        stacks.retain(|name| {
            authorise::may(principal, &stack_request(APPROVE, &self.project, name))
                && (self.doc.merged_stacks.is_empty() || self.shows_effects_to(principal, name))
        });
        if stacks.len() < self.doc.affected.len() && !self.doc.is_approved_by_stack(required) {
            stacks.clear();
        }
        stacks
    }
}

impl Approvals {
    /// A person with their present permissions; `None` if they no longer exist.
    pub(super) async fn person(&self, id: &ActorId) -> Result<Option<Principal>, ControlError> {
        match self.services.authenticator.resume(id, self.services.clock.now()).await {
            Err(IdentityError::InvalidToken) => Ok(None),
            found => Ok(Some(found?)),
        }
    }

    /// Whether at least `missing` current users, not counting service accounts, may approve a change of a stack.
    pub async fn has_approvers(
        &self,
        project: &ProjectId,
        stack: &str,
        mut missing: u32,
    ) -> Result<bool, ControlError> {
        for object in self.services.reader.objects(&ListQuery::of_type(users::TYPE)).await?.items {
            let Some(user) = reported(UserRecord::decode(object)) else { continue };
            if missing == 0 || user.kind() == UserKind::ServiceAccount {
                continue;
            }
            let Some(person) = self.person(user.id()).await? else { continue };
            if authorise::may(&person, &stack_request(APPROVE, project, stack)) {
                missing -= 1;
            }
        }
        Ok(missing == 0)
    }

    /// Drops the approvals of an open review that have stopped counting, and makes it pending or approved. Nothing is
    /// written.
    pub async fn tally(
        &self,
        record: &mut ReviewRecord,
        required: &Requirements,
    ) -> Result<(), ControlError> {
        if !record.doc.status.is_open() {
            return Ok(());
        }
        let requirement = record.doc.requirement(required);
        let is_by_stack = record.doc.is_approved_by_stack(required);
        let mut lacking: BTreeMap<String, u32> = BTreeMap::new();
        for name in record.doc.affected.iter().filter(|_| is_by_stack) {
            lacking.extend(required.stacks.get(name).map(|own| (name.clone(), own.approvers())));
        }
        // An approval counts only while its approver exists, may approve, and is independent of the plan.
        for approval in std::mem::take(&mut record.doc.approvals) {
            let Some(approver) = self.person(&approval.by.owner).await? else { continue };
            let stacks = record.stacks_approved_by(&approver, required);
            if stacks.is_empty() || record.doc.objection(&approver, requirement, Some(approval.at)).is_some()
            {
                continue;
            }
            for name in stacks {
                if let Some(missing) = lacking.get_mut(name) {
                    *missing = missing.saturating_sub(1);
                }
            }
            record.doc.approvals.push(approval);
        }
        let doc = &mut record.doc;
        lacking.retain(|_, missing| *missing > 0);
        // One person may approve several stacks, so this is the least number that can be enough.
        let given = u32::try_from(doc.approvals.len()).unwrap_or(u32::MAX);
        let most = lacking.values().copied().max().unwrap_or(0);
        let least = is_by_stack.then_some(given.saturating_add(most));
        doc.approvals_required = Some(least.unwrap_or(requirement.approvers()));
        doc.lacking = lacking;
        if doc.missing_approvals() == 0 {
            doc.status = ReviewStatus::Approved;
            doc.decision = doc.approvals.last().cloned();
        } else {
            doc.status = ReviewStatus::Pending;
            doc.decision = None;
        }
        Ok(())
    }
}
