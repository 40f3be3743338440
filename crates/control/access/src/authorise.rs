//! Permission checks. Each runs before any effect. Every decision on a write is audited: an allowed one in the
//! transaction of the write, a denied one on its own.

use crate::Authoriser;
use crate::projects::project_ids;
use formwork_core_model::{ErrorCode, Json, ProjectId, Timestamp};
use formwork_iam::{Context, Decision, Srn, decide};
use formwork_identity::Principal;
use formwork_services::error::{ControlError, Refusal};
use formwork_store_core::{AuditRecord, DomainError, DomainTx, Store};
use futures_util::future::BoxFuture;
use std::borrow::Cow;

/// An action on a resource, to be checked against the permissions of a caller.
#[derive(Clone, Debug)]
pub struct AccessRequest<'a> {
    /// The action (`agents:CreateAgent`).
    pub action: Cow<'a, str>,
    /// The resource.
    pub srn: Srn,
    /// The resource's project; `None` for a global resource.
    pub project: Option<&'a ProjectId>,
    /// The values that policy conditions can test.
    pub context: Context,
    /// Whether the admin role is required in addition to the action.
    pub admin_only: bool,
}

impl<'a> AccessRequest<'a> {
    /// A request for a resource in a project.
    pub fn new(action: impl Into<Cow<'a, str>>, project: &'a ProjectId, srn: Srn) -> Self {
        Self {
            action: action.into(),
            srn,
            project: Some(project),
            context: Context::new(),
            admin_only: false,
        }
    }

    /// A request for a global resource. It requires the admin role.
    pub fn global(action: impl Into<Cow<'a, str>>, srn: Srn) -> Self {
        Self { action: action.into(), srn, project: None, context: Context::new(), admin_only: true }
    }

    /// Also requires the admin role.
    #[must_use]
    pub fn for_admins(mut self) -> Self {
        self.admin_only = true;
        self
    }
}

/// An allowed write. The code that performs the write must record this in the same transaction.
#[derive(Clone, Debug)]
#[must_use = "a decision on a write is audited with its effect"]
pub struct Permit(AuditRecord);

impl Permit {
    /// A permit for a decision that the caller has made: the action is granted, or another permission implies it.
    pub fn implied(mut record: AuditRecord) -> Self {
        if !record.allowed {
            record.allowed = true;
            record.detail["by"] = "implied by permissions on stacks".into();
        }
        Self(record)
    }

    /// The audit record, completed with the subject and the details of the write.
    pub fn record(self, subject: &str, detail: Json) -> AuditRecord {
        let mut record = self.0;
        record.subject = truncated(subject);
        if let (Json::Object(members), Json::Object(more)) = (&mut record.detail, detail) {
            members.extend(more);
        }
        record
    }
}

/// The permits for a write that requires the same action several times, once for each of its stacks.
#[derive(Debug)]
#[must_use = "a decision on a write is audited with its effect"]
pub struct Permits {
    first: Permit,
    others: Vec<Permit>,
    /// Whether each permit already has its own subject.
    named: bool,
}

impl From<Permit> for Permits {
    fn from(first: Permit) -> Self {
        Self { first, others: Vec::new(), named: false }
    }
}

impl Permits {
    /// Permits that keep their own subjects.
    pub fn of_named(first: Permit, others: Vec<Permit>) -> Self {
        Self { first, others, named: true }
    }

    /// The audit records. Only the first gets `more`, the details of the write as a whole.
    pub fn records(self, subject: &str, detail: &Json, more: Json) -> Vec<AuditRecord> {
        let Self { first, others, named } = self;
        let to_record = |permit: Permit, detail: Json| {
            let subject = if named { permit.0.subject.clone() } else { subject.to_owned() };
            permit.record(&subject, detail)
        };
        let mut whole = detail.clone();
        if let (Json::Object(members), Json::Object(more)) = (&mut whole, more) {
            members.extend(more);
        }
        std::iter::once(to_record(first, whole))
            .chain(others.into_iter().map(|other| to_record(other, detail.clone())))
            .collect()
    }
}

/// The most characters of a caller-supplied string that an audit record stores. Every id is shorter.
const MAX_AUDITED_CHARS: usize = 128;

/// Truncates a string for an audit record.
pub(crate) fn truncated(text: &str) -> String {
    text.chars().take(MAX_AUDITED_CHARS).collect()
}

/// The error for a denied request. It carries the audit record of the denial, which is not stored yet.
pub fn forbidden(principal: &Principal, request: &AccessRequest<'_>) -> ControlError {
    let mut error = forbidden_for(principal, request);
    error.refusal = Some(Refusal(Box::new(audit_record(principal, request, "", Timestamp(0)))));
    error
}

/// The `FORBIDDEN` error for one request, which says whether the admin role or the project is the obstacle.
fn forbidden_for(principal: &Principal, request: &AccessRequest<'_>) -> ControlError {
    let reason = if request.admin_only && !principal.is_admin() {
        "only an admin who is not confined to a project has that permission"
    } else if request.project.is_some_and(|project| !sees(principal, project)) {
        "the credential is confined to another project"
    } else {
        ""
    };
    forbidden_all(&[(request.clone(), reason)])
}

/// The error that names missing actions and their resources. A reason that is not empty follows each.
pub fn forbidden_all(missing: &[(AccessRequest<'_>, &str)]) -> ControlError {
    let in_words = |(request, reason): &(AccessRequest<'_>, &str)| {
        let needed = format!("`{}` on `{}`", request.action, request.srn);
        if reason.is_empty() { needed } else { format!("{needed} ({reason})") }
    };
    let to_json = |(request, _): &(AccessRequest<'_>, &str)| serde_json::json!({ "action": request.action, "resource": request.srn.to_string() });
    let needed: Vec<String> = missing.iter().map(in_words).collect();
    let denied: Vec<Json> = missing.iter().map(to_json).collect();
    ControlError::new(
        ErrorCode::Forbidden,
        format!("Forbidden: this request needs {}.", needed.join(", and ")),
    )
    .with_meta(serde_json::json!({ "denied_actions": denied }))
}

/// Decides a request and returns the decision as an audit record, without storing it.
pub fn audit_record(
    principal: &Principal,
    request: &AccessRequest<'_>,
    subject: &str,
    at: Timestamp,
) -> AuditRecord {
    let decision = decision(principal, request);
    let mut record = AuditRecord {
        at,
        actor: principal.actor.to_string(),
        project: request.project.map(|project| truncated(project.as_str()).into()),
        action: request.action.to_string(),
        subject: truncated(subject),
        allowed: decision.allowed,
        detail: serde_json::json!({ "srn": truncated(&request.srn.to_string()), "by": decision.by.to_string() }),
    };
    principal.via.annotate(&mut record.detail);
    record
}

impl Authoriser {
    /// Resolves the project of a write.
    ///
    /// # Errors
    /// As [`project_of`]. If the credential is confined to another project, the denial is audited.
    pub fn project_to_write<'a>(
        &'a self,
        principal: &'a Principal,
        named: Option<&'a ProjectId>,
        action: &'a str,
    ) -> BoxFuture<'a, Result<ProjectId, ControlError>> {
        Box::pin(async move {
            let project = project_of(principal, named);
            if let Err(error) = &project
                && error.code == ErrorCode::ApiKeyProjectScope
            {
                let record = AuditRecord {
                    at: self.services.clock.now(),
                    actor: principal.actor.to_string(),
                    // The credential's own project: a caller must not write to the log of one that it cannot
                    // access.
                    project: principal.scope.clone(),
                    action: action.to_owned(),
                    subject: String::new(),
                    allowed: false,
                    detail: serde_json::json!({
                        "by": "the project that the credential is confined to",
                        "requested_project": named.map(|named| truncated(named.as_str())),
                    }),
                };
                self.store.audit(record).await?;
            }
            project
        })
    }

    /// Requires permission for a write. `subject` identifies the object, as far as it is known yet.
    ///
    /// # Errors
    /// `FORBIDDEN`, after auditing the denial.
    pub async fn permit(
        &self,
        principal: &Principal,
        request: &AccessRequest<'_>,
        subject: &str,
    ) -> Result<Permit, ControlError> {
        let record = self.decision_record(principal, request, subject);
        if record.allowed {
            return Ok(Permit(record));
        }
        self.store.audit(record).await?;
        if principal.via.forbids(&request.action) {
            return Err(crate::logins::forbidden_to_jobs(&request.action));
        }
        Err(forbidden_for(principal, request))
    }

    /// Decides a request now, and returns the decision as an audit record, without storing it.
    pub fn decision_record(
        &self,
        principal: &Principal,
        request: &AccessRequest<'_>,
        subject: &str,
    ) -> AuditRecord {
        audit_record(principal, request, subject, self.services.clock.now())
    }

    /// The projects in which the principal may perform a read action on a type; `None` means all.
    ///
    /// If no project is named, each one is checked: a policy may allow projects by pattern and deny individual
    /// ones.
    pub async fn reach(
        &self,
        principal: &Principal,
        named: Option<&ProjectId>,
        action: &str,
        srn_type: &str,
    ) -> Result<Option<Vec<ProjectId>>, ControlError> {
        let candidates = match (named, &principal.scope) {
            (None, None) if principal.is_unlimited() => return Ok(None),
            (None, None) => project_ids(&self.services).await?,
            _ => vec![project_of(principal, named)?],
        };
        let is_allowed = |project: &ProjectId| {
            may(principal, &AccessRequest::new(action, project, Srn::any(project, srn_type)))
        };
        Ok(Some(candidates.into_iter().filter(is_allowed).collect()))
    }
}

/// Fails if the project has been deleted. Only an empty project can be deleted, so a create must check in its
/// own transaction that the project still exists.
pub fn check_project_exists(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<(), DomainError> {
    let found = tx.get(project.as_str())?;
    if found.is_some_and(|object| object.type_name == crate::projects::TYPE) {
        return Ok(());
    }
    Err(DomainError::Refused {
        code: ErrorCode::ResourceNotFound.as_str().to_owned(),
        message: format!("Project '{project}' not found."),
        meta: None,
    })
}

/// The project of a request: the one that it names, else the caller's default, else the credential's.
pub fn project_of(principal: &Principal, named: Option<&ProjectId>) -> Result<ProjectId, ControlError> {
    // A request can set a default project that its credential cannot access. That is an error, so that the request
    // never falls back to another project.
    match (named.or(principal.default_project.as_ref()), &principal.scope) {
        (Some(named), Some(scope)) if named != scope => Err(ControlError::new(
            ErrorCode::ApiKeyProjectScope,
            "The credential is confined to another project.",
        )
        .with_meta(serde_json::json!({ "scoped_project": scope, "requested_project": named }))),
        (Some(named), _) => Ok(named.clone()),
        (None, Some(scope)) => Ok(scope.clone()),
        (None, None) => Err(ControlError::validation("Missing required field(s): project_id").with_meta(
            serde_json::json!({
                "missingFields": ["project_id"],
                "hint": "Name a project: `GET /api/v1/projects` lists those that you may see",
            }),
        )),
    }
}

/// Whether the credential can access a project at all, that is, it is not confined to another one.
pub fn sees(principal: &Principal, project: &ProjectId) -> bool {
    principal.scope.as_ref().is_none_or(|scope| scope == project)
}

/// The decision of the caller's policies, narrowed by its project, the admin role and the limits on CI jobs.
fn decision(principal: &Principal, request: &AccessRequest<'_>) -> Decision {
    let mut decision = decide(&principal.subject, &request.action, &request.srn, &request.context);
    let in_reach = request.project.is_none_or(|project| sees(principal, project));
    decision.allowed &= in_reach && (!request.admin_only || principal.is_admin());
    decision.allowed &= !principal.via.forbids(&request.action);
    decision
}

/// Whether the principal is allowed an action. For reads; writes use [`Authoriser::permit`].
pub fn may(principal: &Principal, request: &AccessRequest<'_>) -> bool {
    decision(principal, request).allowed
}

/// Requires permission for a read. The error carries the denial, which the server audits.
pub fn check_allowed(principal: &Principal, request: &AccessRequest<'_>) -> Result<(), ControlError> {
    if may(principal, request) { Ok(()) } else { Err(forbidden(principal, request)) }
}

/// Audits that a request which was allowed as such is denied because of its contents.
pub async fn refuse(
    store: &dyn Store,
    permits: impl Into<Permits>,
    subject: &str,
    detail: Json,
) -> Result<(), ControlError> {
    for record in permits.into().records(subject, &detail, Json::Null) {
        store.audit(AuditRecord { allowed: false, ..record }).await?;
    }
    Ok(())
}
