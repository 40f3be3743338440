//! The error type of the use cases.

use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Failure, Json, Step, StepId, Subject};
use formwork_forma_model::is_forma_stack;
use formwork_identity::IdentityError;
use formwork_oidc::OidcError;
use formwork_platform::PlatformError;
use formwork_store_core::{
    AuditRecord, DomainError, DomainFailure, Obstacle, StoreError, Unavailable, UnreadableRecord,
};

/// The member of an error's `meta` that holds its OAuth code (RFC 6749 §5.2).
pub const OAUTH_ERROR: &str = "oauth_error";

/// A rejected request or an internal failure, as the API reports it.
#[derive(Debug)]
pub struct ControlError {
    /// The code that scripts match on.
    pub code: ErrorCode,
    /// The code that names one cause of `code`.
    pub precise_code: Option<ErrorCode>,
    /// The message for the user.
    pub message: String,
    /// Structured details.
    pub meta: Option<Json>,
    /// The problems in the input, each with its location.
    pub diagnostics: Vec<Diagnostic>,
    /// The resources that its message is about. Each diagnostic has its own.
    pub subjects: Vec<Subject>,
    /// For a plan that is not shown: its other obstacles.
    pub other_refusals: Vec<Failure>,
    /// For a refused read: the entry that the audit log still lacks.
    pub refusal: Option<Refusal>,
    source: Option<Box<dyn std::error::Error + Send + Sync>>,
}

/// The audit entry of a refusal, for `AuditLog::record_refusal`.
#[derive(Clone, Debug)]
pub struct Refusal(pub Box<AuditRecord>);

impl ControlError {
    /// An error without details.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        let (code, precise_code) = code.sent_members();
        Self {
            code,
            precise_code,
            message: message.into(),
            meta: None,
            diagnostics: Vec::new(),
            subjects: Vec::new(),
            other_refusals: Vec::new(),
            refusal: None,
            source: None,
        }
    }

    /// A malformed request.
    pub fn validation(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::ValidationFailed, message)
    }

    /// An object that does not exist, or that the caller may not see.
    pub fn not_found(what: &str, id: &str) -> Self {
        Self::new(ErrorCode::ResourceNotFound, format!("{what} '{id}' not found."))
    }

    /// The `UNAUTHORIZED` error for a refused sign-in, with its OAuth error code.
    pub fn sign_in_refused(oauth_code: &str, message: impl Into<String>) -> Self {
        Self::new(ErrorCode::Unauthorized, message).with_meta(serde_json::json!({ OAUTH_ERROR: oauth_code }))
    }

    /// A template that can't be deployed.
    pub fn invalid_template(found: &Diagnostics) -> Self {
        let mut meta = serde_json::json!({ "refusal": "invalid-source" });
        if found.left_out() > 0 {
            meta["left_out"] = found.left_out().into();
        }
        Self::validation("Invalid template").with_diagnostics(found.errors().cloned()).with_meta(meta)
    }

    #[must_use]
    pub fn with_meta(mut self, meta: Json) -> Self {
        self.meta = Some(meta);
        self
    }

    #[must_use]
    pub fn with_diagnostics(mut self, diagnostics: impl IntoIterator<Item = Diagnostic>) -> Self {
        self.diagnostics = diagnostics.into_iter().collect();
        self
    }

    /// Adds the resource of a step to its subjects.
    #[must_use]
    pub fn about(mut self, step: &Step) -> Self {
        self.subjects.push(Subject::from_step(step));
        self
    }

    /// The state has changed since the plan was made.
    pub fn moved(step: StepId, plan: &formwork_core_model::Plan) -> Self {
        let (label, action) =
            plan.step(step).map_or(("?", "?"), |step| (step.label.as_str(), step.action.name()));
        let of_forma = plan.stacks.iter().any(|stack| is_forma_stack(&stack.id));
        let what = if of_forma { "A stack" } else { "The formation" };
        Self::new(
            ErrorCode::PlanOutdated,
            format!("{what} changed since the plan was made; the first step that differs is {action} `{label}`. Plan again."),
        )
        .with_meta(serde_json::json!({ "step": step.0, "logical_id": label, "action": action }))
    }

    /// A decision on a create with an unknown outcome is too early: the call can still take effect for `millis`.
    pub fn may_land(step: StepId, plan: &formwork_core_model::Plan, millis: u64) -> Self {
        let label = plan.step(step).map_or("?", |step| step.label.as_str());
        Self::new(
            ErrorCode::DecisionTooEarly,
            format!(
                "It is too early to decide about '{label}': the call that may have created it can still take \
             effect. Check again and decide in {} s.",
                millis.div_ceil(1000),
            ),
        )
    }

    /// The object that the user asked to adopt does not exist, or reading it failed.
    pub fn not_adoptable(step: StepId, plan: &formwork_core_model::Plan, failure: Option<&Failure>) -> Self {
        let label = plan.step(step).map_or("?", |step| step.label.as_str());
        let why = failure.map_or("there is no such object", |failure| failure.message.as_str());
        Self::validation(format!("'{label}' can't adopt the object: {why}."))
    }

    /// An internal error with its cause, unless the store is unavailable or has said what is in its way.
    fn internal(message: &str, source: impl std::error::Error + Send + Sync + 'static) -> Self {
        let obstacle = Obstacle::behind(&source).map(|obstacle| obstacle.message.as_str());
        let error = if Unavailable::caused(&source) {
            let cause = obstacle.unwrap_or("The database that stores the state is unavailable");
            let message =
                format!("{cause}. Try again later; a change that was requested may still take effect.");
            Self::new(ErrorCode::StateUnavailable, message)
                .with_meta(serde_json::json!({ "unavailable": "database" }))
        } else if let Some(message) = obstacle {
            Self::new(ErrorCode::StateUnusable, message)
        } else {
            Self::new(ErrorCode::InternalError, message)
        };
        // The causes of an obstacle add nothing to its message.
        if obstacle.is_some() {
            return error;
        }
        Self { source: Some(Box::new(source)), ..error }
    }
}

impl std::fmt::Display for ControlError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

impl std::error::Error for ControlError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}

impl From<ControlError> for Failure {
    /// The error as a value, without its diagnostics.
    fn from(error: ControlError) -> Self {
        let mut failure = Self { meta: error.meta, ..Self::new(error.code, error.message) };
        if let Some(code) = error.precise_code {
            failure.meta.get_or_insert_default()["precise_code"] = code.as_str().into();
        }
        failure
    }
}

impl From<StoreError> for ControlError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Object(error) => error.into(),
            error => Self::internal("the store failed", error),
        }
    }
}

impl From<DomainError> for ControlError {
    fn from(error: DomainError) -> Self {
        match error {
            DomainError::NotFound { id } => Self::not_found("Record", &id),
            DomainError::VersionConflict { ref id, expected, found } => Self::new(
                ErrorCode::VersionConflict,
                format!("'{id}' changed since it was read (version {found}, expected {expected})."),
            ),
            // Do not name the object that has the key: a caller who may write may not be allowed to see it.
            DomainError::KeyTaken { ref value, .. } => {
                Self::new(ErrorCode::NameConflict, format!("The name '{value}' already exists."))
            }
            DomainError::Refused { code, message, meta } => Self {
                meta,
                ..Self::new(ErrorCode::parse_error(&code).unwrap_or(ErrorCode::ValidationFailed), message)
            },
            DomainError::Unreadable(error) => error.into(),
            error @ DomainError::Fault(_) => Self::internal("the store failed", error),
        }
    }
}

impl From<UnreadableRecord> for ControlError {
    fn from(error: UnreadableRecord) -> Self {
        Self::new(ErrorCode::InternalError, error.to_string())
    }
}

impl From<DomainFailure> for ControlError {
    fn from(error: DomainFailure) -> Self {
        match error {
            DomainFailure::Job(error) => error.into(),
            DomainFailure::Store(error) => error.into(),
            error @ DomainFailure::Fenced { .. } => {
                Self::internal("a write without a lease was fenced", error)
            }
        }
    }
}

impl From<IdentityError> for ControlError {
    fn from(error: IdentityError) -> Self {
        let message = error.to_string();
        match error {
            IdentityError::InvalidToken => {
                Self::new(ErrorCode::Unauthorized, message).with_meta(serde_json::json!({
                    "hint": "The token is unknown, expired or revoked: log in again, or use another one",
                }))
            }
            IdentityError::InvalidLogin => Self::new(ErrorCode::Unauthorized, message),
            IdentityError::PasswordsOff => Self::new(ErrorCode::Forbidden, message),
            IdentityError::TooManyAttempts { seconds } => Self::new(ErrorCode::RateLimited, message)
                .with_meta(serde_json::json!({ "retry_after_seconds": seconds })),
            IdentityError::UnacceptablePassword { .. } => Self::validation(message),
            IdentityError::Hashing => Self::new(ErrorCode::InternalError, message),
            IdentityError::Store(error) => error.into(),
        }
    }
}

impl From<PlatformError> for ControlError {
    fn from(error: PlatformError) -> Self {
        match error {
            PlatformError::Wire { code, message, meta } => Self { meta, ..Self::new(code, message) },
            PlatformError::Store(error) => error.into(),
        }
    }
}

impl From<OidcError> for ControlError {
    fn from(error: OidcError) -> Self {
        match error {
            OidcError::Unavailable(_) => Self::new(ErrorCode::RequestTimeout, error.to_string()),
            OidcError::Refused(_) | OidcError::CodeRejected(_) => {
                Self::sign_in_refused("invalid_grant", error.to_string())
            }
        }
    }
}
