//! Decides which of a project's existing reviews a new submission repeats, outdates or deletes.
//!
//! A submission changes only the open reviews of its own submitter, so nobody can close or block those of another.

use formwork_core_model::{ActorId, ProjectId};
use formwork_deploy::approval::{Requirements, ReviewDoc, ReviewRecord};
use formwork_store_core::{DomainError, DomainTx, ObjectWrite, ReviewStatus};
use std::collections::BTreeSet;

/// The most open reviews that one submitter has for the same guarded stacks, or for unguarded ones.
const MAX_OPEN: usize = 200;
/// The most closed reviews that a project keeps.
const MAX_CLOSED: usize = 1000;
/// The command of a review that changes a requirement, and no stack.
pub(crate) const LIFT: &str = "review lift";

/// A review of the project.
pub(crate) struct ExistingReview {
    /// The record as it is stored.
    pub(crate) stored: ReviewRecord,
    /// Its present status, which may not be stored yet.
    pub(crate) status: ReviewStatus,
    /// Why it is outdated.
    pub(crate) reason: Option<String>,
}

impl ExistingReview {
    /// The writes that outdate it. They fail if it was decided or applied since it was read.
    pub(crate) fn outdate(&self, reason: String) -> Vec<ObjectWrite> {
        let mut record = self.stored.clone();
        record.doc.status = ReviewStatus::Outdated;
        record.doc.reason = Some(reason);
        record.writes()
    }
}

/// The reviews of a project at one moment, oldest first.
pub(crate) struct ExistingReviews(pub(crate) Vec<ExistingReview>);

impl ExistingReviews {
    /// The open reviews that this user or service account has submitted.
    fn open_of(&self, owner: &ActorId) -> Vec<&ExistingReview> {
        let open = self.0.iter().filter(|review| review.status.is_open());
        open.filter(|review| review.stored.doc.submitter.owner == *owner).collect()
    }

    /// Whether a submitter has an open review of a source.
    pub(crate) fn has_open(&self, owner: &ActorId, source: &str) -> bool {
        self.open_of(owner).iter().any(|review| review.stored.doc.source == source)
    }

    /// The open reviews that a submission takes the place of.
    pub(crate) fn superseded_by(&self, new: &ReviewDoc) -> Vec<&ExistingReview> {
        let mut open = self.open_of(&new.submitter.owner);
        open.retain(|review| has_same_subject(&review.stored.doc, new));
        open
    }

    /// The review that gives way to a new one, with the reason, if the submitter has too many that are open.
    pub(crate) fn crowded_out_by(
        &self,
        new: &ReviewDoc,
        required: &Requirements,
    ) -> Option<(&ExistingReview, String)> {
        let guarded = |doc: &ReviewDoc| -> BTreeSet<String> {
            doc.affected.iter().filter(|name| required.stacks.contains_key(*name)).cloned().collect()
        };
        let stacks = guarded(new);
        let mut open = self.open_of(&new.submitter.owner);
        open.retain(|review| {
            guarded(&review.stored.doc) == stacks && !has_same_subject(&review.stored.doc, new)
        });
        if open.len() < MAX_OPEN {
            return None;
        }
        // Outdate a pending review before an approved one, and one of the same stacks before one of others, so that
        // submissions for one stack do not displace those for another.
        let oldest = open.into_iter().min_by_key(|review| {
            (review.status == ReviewStatus::Approved, review.stored.doc.stacks != new.stacks)
        })?;
        Some((oldest, format!("Its submitter has more than {MAX_OPEN} open reviews. Submit the plan again.")))
    }

    /// The writes that delete the oldest closed reviews, and the secrets of those that have become outdated.
    pub(crate) fn tidy_up(&self) -> Vec<ObjectWrite> {
        let closed: Vec<&ExistingReview> = self.0.iter().filter(|review| !review.status.is_open()).collect();
        let (old, kept) = closed.split_at(closed.len().saturating_sub(MAX_CLOSED));
        let deleted = old.iter().flat_map(|review| ReviewRecord::object_ids(&review.stored.id));
        let mut writes: Vec<ObjectWrite> = deleted.map(|id| ObjectWrite::Delete { id }).collect();
        for review in kept.iter().filter(|review| review.stored.doc.status.is_open()) {
            if review.stored.doc.new_resources.is_empty() {
                writes.push(ObjectWrite::Delete { id: ReviewRecord::request_id(&review.stored.id) });
            } else {
                // It would be open again once the resource that another operation has created is deleted.
                writes.extend(review.outdate(review.reason.clone().unwrap_or_default()));
            }
        }
        writes
    }

    /// The ids of all of them.
    pub(crate) fn ids(&self) -> BTreeSet<String> {
        self.0.iter().map(|review| review.stored.id.clone()).collect()
    }
}

/// Whether a submitter has a review that is not among the `known` ones.
pub(crate) fn has_newer(
    tx: &mut dyn DomainTx,
    project: &ProjectId,
    owner: &ActorId,
    known: &BTreeSet<String>,
) -> Result<bool, DomainError> {
    for object in tx.list(&ReviewRecord::all_of(project))?.items {
        if !known.contains(&object.id) && ReviewRecord::read(object)?.doc.submitter.owner == *owner {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether two reviews of one submitter are versions of one change.
fn has_same_subject(old: &ReviewDoc, new: &ReviewDoc) -> bool {
    // An edit of a file can add a stack to its plan or drop one, also through a cascade.
    let is_same_file = old.report.file.is_some() && old.report.file == new.report.file;
    let is_nested = old.stacks.is_subset(&new.stacks) || old.stacks.is_superset(&new.stacks);
    // Two plans of a project's formae may change quite different stacks.
    let is_same_project = !old.merged_stacks.is_disjoint(&new.merged_stacks);
    let has_same_stacks = old.stacks == new.stacks || is_same_file && is_nested || is_same_project;
    has_same_stacks
        && old.source == new.source
        && old.formation.is_some() == new.formation.is_some()
        && (old.command == LIFT) == (new.command == LIFT)
}

/// Whether two reviews, of any submitters, have the same plan.
pub(crate) fn is_same_plan(earlier: &ReviewDoc, new: &ReviewDoc) -> bool {
    // All lifts have one hash. A new comment in a source changes the hash, and not the steps.
    let is_same = if new.command == LIFT {
        earlier.content == new.content
    } else {
        earlier.plan_hash == new.plan_hash || (new.steps.is_some() && earlier.steps == new.steps)
    };
    is_same && earlier.affected == new.affected
}
