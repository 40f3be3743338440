//! The stored record of a review.
//!
//! The plan and the encrypted request are stored as separate objects, since they can be large.

use super::Triggerer;
use crate::shared::history::confirmations::{LatestConfirmations, PartsByStack};
use formwork_core_model::{
    ActorId, Digest, ErrorCode, OperationId, PlanHash, ProjectId, RowId, StackId, Timestamp,
};
use formwork_identity::ClientReport;
use formwork_services::error::ControlError;
use formwork_store_core::{
    ListQuery, ObjectWrite, OperationEnd, Original, REVIEW_TYPE, Reader, Record, ReviewStatus, StoredObject,
    StoredRecord, UnreadableRecord,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The generations of rows, by stack. A generation counts the effects on a row's objects, and so never returns.
pub type Generations = BTreeMap<StackId, BTreeMap<RowId, u64>>;

/// The types and labels of resources that have no row yet, by stack.
pub type NewResources = BTreeMap<StackId, BTreeSet<(String, String)>>;

/// The addresses of objects in root modules, by the rows of those.
pub type RootObjects = BTreeMap<RowId, BTreeSet<String>>;

/// The submitter, approver or rejecter of a review.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Participant {
    /// The credential.
    pub actor: ActorId,
    /// The owner of the credential.
    pub owner: ActorId,
    /// The owner's name.
    pub name: String,
}

/// The approval or rejection of a review.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Decision {
    /// Who decided.
    pub by: Participant,
    /// When.
    pub at: Timestamp,
    /// Their comment.
    pub comment: Option<String>,
}

/// The stored fields of a review, which is a plan that was submitted for approval.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReviewDoc {
    pub status: ReviewStatus,
    /// The command that it stands for, such as `apply`.
    pub command: String,
    pub plan_hash: PlanHash,
    /// The stacks that the plan shows, by name.
    pub stacks: BTreeSet<String>,
    /// For a plan of several formae: the stacks of all of them, whether they change or not.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub merged_stacks: BTreeSet<String>,
    /// The files that such a plan leaves out. Once it is applied, those of the plan that ran.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<String>,
    /// The environment that it was submitted for.
    pub environment: Option<String>,
    /// For a template: its formation, or `*` for a new one.
    pub formation: Option<StackId>,
    /// The key of its origin, such as a branch.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub source: String,
    /// The digest of all that it shows and would run; `None` until that is known.
    pub content: Option<Digest>,
    /// When an equal plan was last submitted. `submitter` and `report` are from then.
    pub resubmitted_at: Option<Timestamp>,
    /// The stacks that it changes, each with its last operation at the time of submission.
    pub after: BTreeMap<String, Option<OperationId>>,
    /// The rows whose objects it changes. With them, it outlives operations on other resources; only an apply has them.
    pub generations: Option<Generations>,
    /// The resources that it adds, which have no generation.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub new_resources: NewResources,
    /// The objects that it changes in roots. With them, it outlives runs of those roots that change other objects.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub root_objects: RootObjects,
    /// Why its stored plan is outdated, if the review is still open for a source that plans the same changes.
    #[serde(skip)]
    pub overtaken: Option<String>,
    /// Facts from the past that its approvers should know.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The parts of stacks that it changes.
    pub parts: PartsByStack,
    /// The latest confirmations of those stacks at the time of submission.
    #[serde(default)]
    pub confirmations: LatestConfirmations,
    /// The stacks on which an approver needs the permission.
    pub affected: BTreeSet<String>,
    /// For a plan of several formae: the changed stacks that can be judged without the rest of the plan.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub separable: BTreeSet<String>,
    /// For a plan of several formae: the number of approvals that each guarded stack lacked at the last count.
    #[serde(skip)]
    pub lacking: BTreeMap<String, u32>,
    /// For each of those that it reaches only through their places or objects, the sentences that say how.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub reasons: BTreeMap<String, String>,
    /// The targets at other stacks' guarded places through which it only updates its stacks' own objects.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub targets_of_own_updates: BTreeSet<String>,
    /// The number of changes, by action.
    pub changes: BTreeMap<String, usize>,
    pub submitter: Participant,
    pub report: ClientReport,
    /// The people who triggered the CI jobs that submitted this plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub triggered_by: Vec<Triggerer>,
    /// Identifies its steps, wherever the source declares them.
    pub steps: Option<Digest>,
    /// One for each approver, oldest first.
    #[serde(default)]
    pub approvals: Vec<Decision>,
    /// The number that it needed when they were last counted.
    pub approvals_required: Option<u32>,
    /// Whether webhooks last heard that it is approved, so that its pull request may show a green status.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_announced_as_approved: bool,
    /// Its rejection, or the last of enough approvals.
    pub decision: Option<Decision>,
    pub operation: Option<OperationId>,
    /// The end of that operation, which `admin prune` copies here before it deletes the operation.
    pub pruned_operation: Option<OperationEnd>,
    /// Why it is outdated.
    pub reason: Option<String>,
}

impl Record for ReviewDoc {
    const TYPE: &'static str = REVIEW_TYPE;
}

impl ReviewDoc {
    /// The number of approvals that it lacks.
    pub fn missing_approvals(&self) -> u32 {
        let given = u32::try_from(self.approvals.len()).unwrap_or(u32::MAX);
        self.approvals_required.unwrap_or(1).saturating_sub(given)
    }

    /// The names of its approvers; `None` if it has none.
    pub(crate) fn approver_names(&self) -> Option<String> {
        let names: Vec<_> = self.approvals.iter().map(|approval| approval.by.name.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }
}

/// A review with its id, its project and the stored version that it was read from.
#[derive(Clone)]
pub struct ReviewRecord {
    pub id: String,
    pub project: ProjectId,
    /// `None` until it is first written.
    pub original: Option<Original>,
    pub created_at: Timestamp,
    pub doc: ReviewDoc,
}

impl ReviewRecord {
    pub async fn load(reader: &dyn Reader, id: &str) -> Result<Option<Self>, ControlError> {
        let found = reader.object(id).await?.filter(|object| object.type_name == REVIEW_TYPE);
        Ok(found.map(Self::read).transpose()?)
    }

    /// Decodes a stored review.
    pub fn read(object: StoredObject) -> Result<Self, UnreadableRecord> {
        let project = object.project.clone().ok_or_else(|| UnreadableRecord::at(&object, "project"))?;
        let StoredRecord { id, doc, created_at, original, .. } = ReviewDoc::decode(object)?;
        Ok(Self { id, project, original: Some(original), created_at, doc })
    }

    /// Selects the reviews of a project, oldest first.
    pub fn all_of(project: &ProjectId) -> ListQuery {
        ReviewDoc::query().in_project(project)
    }

    /// The ids of all objects of a review.
    pub fn object_ids(id: &str) -> [String; 3] {
        [id.to_owned(), Self::plan_id(id), Self::request_id(id)]
    }

    /// The id of the object with the plan as it is shown.
    pub fn plan_id(id: &str) -> String {
        format!("{id}_plan")
    }

    /// The id of the object with the encrypted request.
    pub fn request_id(id: &str) -> String {
        format!("{id}_request")
    }

    /// The writes that store a changed record, unless another request was first. A closed review keeps no secrets.
    pub fn writes(&self) -> Vec<ObjectWrite> {
        let mut writes = vec![self.doc.write(&self.id, Some(&self.project), self.original.as_ref())];
        if !self.doc.status.is_open() {
            writes.push(ObjectWrite::Delete { id: Self::request_id(&self.id) });
        }
        writes
    }

    /// Fails unless it may be applied.
    pub fn check_approved(&self) -> Result<(), ControlError> {
        if self.doc.status == ReviewStatus::Approved { Ok(()) } else { Err(self.wrong_status()) }
    }

    /// The error for a request that its status does not allow.
    pub fn wrong_status(&self) -> ControlError {
        let id = &self.id;
        let doc = &self.doc;
        let by = doc.decision.as_ref().map_or_default(|decision| format!(" by {}", decision.by.name));
        let count = match doc.approvals_required {
            Some(required @ 2..) => format!(": it has {} of {required} approvals", doc.approvals.len()),
            _ => String::new(),
        };
        match doc.status {
            ReviewStatus::Pending => ControlError::new(
                ErrorCode::ApprovalRequired,
                format!(
                    "The review is not approved yet{count}. An approver can run `formwork review approve {id}`."
                ),
            ),
            ReviewStatus::Approved => ControlError::validation(format!(
                "The review is already approved{by}. To apply it, run `formwork review apply {id}`."
            )),
            ReviewStatus::Rejected => {
                ControlError::validation(format!("The review was rejected{by}. Submit a new plan."))
            }
            ReviewStatus::Applied => {
                let operation =
                    doc.operation.as_ref().map_or_default(|operation| format!(", as `{operation}`"));
                let message = format!("The review was already applied{operation}, and does not run again.");
                self.closed(message)
            }
            ReviewStatus::Outdated => {
                let reason = doc.reason.as_deref().unwrap_or_default();
                self.closed(format!("The review is outdated. {reason}"))
            }
        }
    }

    /// The `PLAN_OUTDATED` error for an applied or outdated review. Its `meta` lets clients tell it from the error for
    /// a plan that can simply be made again.
    fn closed(&self, message: String) -> ControlError {
        let mut meta = serde_json::json!({ "review_status": self.doc.status });
        if let Some(operation) = &self.doc.operation {
            meta["operation_id"] = serde_json::json!(operation);
        }
        ControlError::new(ErrorCode::PlanOutdated, message).with_meta(meta)
    }
}
