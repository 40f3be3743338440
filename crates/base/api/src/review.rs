//! The wire types of reviews, and of the stacks that require them. A review is a plan that the server keeps until
//! people have approved or rejected it.

#![allow(unused_qualifications, reason = "the schema derive names types by their full paths")]

use crate::{FormaCommand, PlanFormation, Rollback, Rotation, StateCommand, StateMove, Time};
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// A request for a review. It has exactly one change; the `simulate` and `plan_hash` in that are ignored.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SubmitReview {
    /// The apply of a forma, or a destroy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<FormaCommand>,
    /// A move in the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_move: Option<StateMove>,
    /// A removal from the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_remove: Option<StateCommand>,
    /// A rollback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<Rollback>,
    /// The rotation of a generated secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rotation: Option<Rotation>,
    /// The deploy of a template.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub template: Option<PlanFormation>,
    /// With `template`: the name of a new formation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The id of a formation to delete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delete_formation: Option<String>,
    /// The requirement to lift. With `allow_self`, `allow_own_updates`, `approvers` or `covers`, it stays, and only those
    /// are relaxed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lift: Option<ApprovalRequirement>,
    /// The plan that the submitter saw. Any other is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_hash: Option<String>,
    /// A key of up to 300 characters for the change's origin, such as a branch; empty by default. The submission
    /// outdates the open reviews of the same submitter, stacks and source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// Whether the submitter has found nothing to change. Then no review is made, and the open ones are only outdated.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unchanged: bool,
}

/// The answer to a submission with `unchanged`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SupersededReviews {
    /// The ids of the reviews that it has outdated.
    pub supersedes: Vec<String>,
}

/// A plan that is kept on the server for approval.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Review {
    /// Its id.
    pub id: String,
    /// Its project.
    pub project_id: String,
    /// `pending`, `approved`, `rejected`, `applied` or `outdated`.
    pub status: String,
    /// Why it is outdated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// `apply`, `destroy`, `state mv`, `state rm`, `rollback`, `rotate` or `review lift`.
    pub command: String,
    /// The one plan that an approval covers.
    pub plan_hash: String,
    /// The stacks and formations that it affects, by name.
    #[serde(default)]
    pub stacks: Vec<String>,
    /// The environment that it was submitted for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// The number of changes of resources, and of the objects in Terraform roots and module calls, by action.
    #[serde(default)]
    pub changes: BTreeMap<String, u64>,
    /// The name of the submitting credential's owner.
    pub submitted_by: String,
    /// When it was submitted.
    pub submitted_at: Time,
    /// The key of its origin, such as a branch; absent if that is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// When an equal plan was last submitted, which returned this review. The commit and the message are from then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resubmitted_at: Option<Time>,
    /// In the answer to a submission: the ids of the reviews that it has outdated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub supersedes: Vec<String>,
    /// The git commit that the submitter's client reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The commit's page, as an `http` or `https` URL without credentials. Unless a CI job's token names the
    /// repository, the submitter chose it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit_url: Option<String>,
    /// The page of the pull request that the submitter's client reported, as an `http` or `https` URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request_url: Option<String>,
    /// That pull request's author.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// Whether it was submitted before that pull request's merge, which is to apply it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_for_merge: bool,
    /// Whether its stored plan is outdated, so that it can be applied only from a source that plans the same changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_source: bool,
    /// Facts for its approvers: that the same plan was rejected before, or that it undoes an emergency's change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The formae that its plan leaves out, by file. They need a plan of their own. The plan's `waiting` says why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<String>,
    /// Whether its working tree differed from that commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dirty: Option<bool>,
    /// The submitter's description of the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Who triggered the CI jobs that submitted this plan, by their names at the CI platform.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub triggered_by: Vec<String>,
    /// The approvals that count, oldest first.
    #[serde(default)]
    pub approvals: Vec<ReviewApproval>,
    /// The number of people who must approve it. It is `pending` until they have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvals_required: Option<u32>,
    /// Who rejected it, or gave the last approval that it needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decided_by: Option<String>,
    /// When.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decided_at: Option<Time>,
    /// Their comment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
    /// The operation that applied it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation_id: Option<String>,
    /// The outcome of that operation: `running`, `succeeded`, `failed` or `cancelled`. Absent before the apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<String>,
    /// Why the caller may not approve it, if it is pending.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cannot_approve: Option<String>,
    /// Its page in the console, if the server knows its public address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The plan as a `FormaAnswer`, as it was at submission; absent in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Value)]
    pub answer: Option<Json>,
}

/// One person's approval of a review.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReviewApproval {
    /// The approver's name.
    pub by: String,
    /// When they approved.
    pub at: Time,
    /// Their comment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
}

/// The approval or rejection of a review.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DecideReview {
    /// A comment of up to 2,000 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
    /// To approve: the plan that the approver saw. Any other is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_hash: Option<String>,
}

/// A stack or formation that only an approved review can change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ApprovalRequirement {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// Its name.
    pub stack: String,
    /// Whether the owner of the submitting credential may approve.
    #[serde(default)]
    pub allow_self: bool,
    /// The number of people who must approve, from 1 to 10. If not given, it stays as it is; a new requirement has 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvers: Option<u32>,
    /// `place`, or `objects` for only the stack's own objects and those inside them. If not given, it stays as it is; a
    /// new requirement covers the place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub covers: Option<String>,
    /// Whether another guarded stack may update its own objects without this stack's approval, unless this one uses them.
    /// A new requirement allows that. One that an earlier release has stored needs a lift with this member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_own_updates: Option<bool>,
    /// In a list for one stack: the other stacks and formations whose changes need its approval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restricts: Option<Vec<String>>,
    /// With `restricts`: the number of further ones, which the caller may not list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restricts_hidden: Option<usize>,
}
