//! Searches a project's audit log, and says what each entry means.

use crate::audit_callers::{AuditCaller, Callers};
use crate::audit_log::{ACTION, AuditLog, SRN_TYPE};
use crate::authorise::{AccessRequest, check_allowed, project_of};
use crate::stacks::{APPLY, APPROVE, DESTROY, EMERGENCY, STACK_SRN_TYPE};
use formwork_core_model::{ErrorCode, ProjectId, Timestamp};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::AuditRecord;
use futures_util::future::BoxFuture;

/// The number of entries that are read at once.
const BATCH: usize = 500;
/// The most batches that one request searches.
const MAX_BATCHES: usize = 20;

/// The meaning of an audit entry. One action, such as `stacks:ApprovePlan`, can have several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditKind {
    /// A change of a stack.
    Apply,
    /// A destroy of a stack.
    Destroy,
    /// A request to stop an operation.
    Cancel,
    /// The submission of a review.
    Submit,
    /// An approval of a review, or a denied attempt to approve or reject one.
    Approve,
    /// The rejection of a review by an approver.
    Reject,
    /// The rejection of a review by its submitter.
    Withdraw,
    /// A new or tighter requirement of approval.
    Require,
    /// The removal or relaxation of a requirement.
    Lift,
    /// A change that was refused for lack of approval.
    Unapproved,
    /// A change without approval, in an emergency.
    Emergency,
    /// Any other decision, which its action describes.
    Other,
}

impl AuditKind {
    /// Every kind.
    pub const ALL: [Self; 12] = [
        Self::Apply,
        Self::Destroy,
        Self::Cancel,
        Self::Submit,
        Self::Approve,
        Self::Reject,
        Self::Withdraw,
        Self::Require,
        Self::Lift,
        Self::Unapproved,
        Self::Emergency,
        Self::Other,
    ];

    /// Its name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Apply => "apply",
            Self::Destroy => "destroy",
            Self::Cancel => "cancel",
            Self::Submit => "submit",
            Self::Approve => "approve",
            Self::Reject => "reject",
            Self::Withdraw => "withdraw",
            Self::Require => "require",
            Self::Lift => "lift",
            Self::Unapproved => "unapproved",
            Self::Emergency => "emergency",
            Self::Other => "other",
        }
    }

    /// Classifies an audit record by its action and its details.
    fn from_record(record: &AuditRecord) -> Self {
        let detail = &record.detail;
        if !record.allowed && detail["code"] == ErrorCode::ApprovalRequired.as_str() {
            return Self::Unapproved;
        }
        if detail.get("requires_approval").is_some() {
            return if detail.get("review_id").is_some() { Self::Lift } else { Self::Require };
        }
        match (record.action.as_str(), detail["review"].as_str()) {
            _ if detail["cancel"] == true => Self::Cancel,
            (EMERGENCY, _) => Self::Emergency,
            (_, Some("submitted" | "outdated")) => Self::Submit,
            (_, Some("approved")) => Self::Approve,
            (_, Some("rejected")) if detail["withdrawn"] == true => Self::Withdraw,
            (_, Some("rejected")) => Self::Reject,
            // A denial has no details. The denial of a decision on a review has no subject either.
            (APPROVE, _) if !record.allowed && record.subject.is_empty() => Self::Approve,
            (APPROVE, _) if !record.allowed => Self::Require,
            (APPLY, _) => Self::Apply,
            (DESTROY, _) => Self::Destroy,
            _ => Self::Other,
        }
    }
}

/// The conditions that an entry must all meet.
#[derive(Clone, Debug, Default)]
pub struct AuditFilter {
    /// The caller's id, or a part of a name that the reader sees, in any case.
    pub caller: Option<String>,
    /// Its meaning.
    pub kind: Option<AuditKind>,
    /// The name of its stack.
    pub stack: Option<String>,
    /// The id of that stack, if it is a formation. The entries of its deploys have only the id.
    pub formation: Option<String>,
    /// Its decision.
    pub allowed: Option<bool>,
    /// Its earliest time.
    pub since: Option<Timestamp>,
    /// The first time that is too late.
    pub until: Option<Timestamp>,
    /// The [`next`](AuditEvents::next) of the page before.
    pub before: Option<usize>,
}

impl AuditFilter {
    fn is_too_early(&self, record: &AuditRecord) -> bool {
        self.since.is_some_and(|since| record.at < since)
    }

    /// Whether a record meets every condition except the one on its caller.
    fn accepts_record(&self, record: &AuditRecord) -> bool {
        self.kind.is_none_or(|kind| kind == AuditKind::from_record(record))
            && self.accepts_stack(record)
            && self.allowed.is_none_or(|allowed| allowed == record.allowed)
            && self.until.is_none_or(|until| record.at < until)
            && !self.is_too_early(record)
    }

    /// Whether a record is about the filter's stack or formation, or the filter names neither.
    fn accepts_stack(&self, record: &AuditRecord) -> bool {
        if self.formation.as_ref() == Some(&record.subject) {
            return true;
        }
        let Some(stack) = self.stack.as_deref() else { return self.formation.is_none() };
        let mut others = record.detail["stacks"].as_array().into_iter().flatten();
        stack_of(record) == Some(stack) || others.any(|name| name == stack)
    }

    /// Whether the filter's `caller`, if set, is this id or a part of one of the caller's names.
    fn accepts_caller(&self, id: &str, caller: &AuditCaller) -> bool {
        let Some(part) = self.caller.as_deref().map(str::to_lowercase) else { return true };
        // An id must match in full: it consists of random letters, which could contain a short name by chance.
        let mut names = caller.name.iter().chain(&caller.credential);
        id.to_lowercase() == part || names.any(|name| name.to_lowercase().contains(&part))
    }
}

/// An audit entry with its meaning and its caller.
#[derive(Clone, Debug)]
pub struct AuditEvent {
    /// Its meaning.
    pub kind: AuditKind,
    /// The stack, if the decision was about one.
    pub stack: Option<String>,
    /// Its caller.
    pub caller: AuditCaller,
    /// The entry.
    pub entry: AuditRecord,
}

/// A page of a search of the audit log.
#[derive(Clone, Debug)]
pub struct AuditEvents {
    /// The entries, newest first.
    pub items: Vec<AuditEvent>,
    /// The number of older entries that are still to be searched; `None` at the end.
    pub next: Option<usize>,
}

impl AuditLog {
    /// The newest entries of a project that match a filter. The page is short if the search reaches its limit first.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`.
    pub fn events<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        filter: &'a AuditFilter,
        limit: usize,
    ) -> BoxFuture<'a, Result<AuditEvents, ControlError>> {
        Box::pin(async move {
            let project = project_of(principal, project)?;
            check_allowed(principal, &AccessRequest::new(ACTION, &project, Srn::any(&project, SRN_TYPE)))?;
            let mut callers = Callers::new(&*self.services.reader, principal, &project);
            let mut items = Vec::new();
            // Entries are counted from the oldest, so that new entries do not shift a position. Pruning does.
            let mut total = self.services.reader.audit_log(Some(&project), 1, 0).await?.total;
            let mut unsearched = filter.before.map_or(total, |before| before.min(total));
            for _ in 0..MAX_BATCHES {
                let offset = total.saturating_sub(unsearched);
                let page = self.services.reader.audit_log(Some(&project), BATCH, offset).await?;
                total = page.total;
                // An entry is stored a little after its time, so one early entry does not end the search.
                if page.items.iter().all(|record| filter.is_too_early(record)) {
                    return Ok(AuditEvents { items, next: None });
                }
                for (position, record) in (1..=total.saturating_sub(offset)).rev().zip(page.items) {
                    // Entries that were written since `offset` was computed push searched ones into this batch.
                    if position > unsearched {
                        continue;
                    }
                    unsearched = position - 1;
                    if !filter.accepts_record(&record) {
                        continue;
                    }
                    let caller = callers.named(&record.actor).await?;
                    if !filter.accepts_caller(&record.actor, &caller) {
                        continue;
                    }
                    if items.len() == limit {
                        return Ok(AuditEvents { items, next: Some(position) });
                    }
                    let stack = stack_of(&record).map(str::to_owned);
                    let kind = AuditKind::from_record(&record);
                    items.push(AuditEvent { kind, stack, caller, entry: record });
                }
                if unsearched == 0 {
                    return Ok(AuditEvents { items, next: None });
                }
            }
            Ok(AuditEvents { items, next: Some(unsearched) })
        })
    }
}

/// The stack in the resource name of an entry.
fn stack_of(record: &AuditRecord) -> Option<&str> {
    let mut segments = record.detail["srn"].as_str()?.splitn(4, ':').skip(2);
    if segments.next()? != STACK_SRN_TYPE {
        return None;
    }
    segments.next().filter(|name| *name != "*")
}
