//! Implements [`ResourcePlugin`]: runs each request within its deadline, and reports whether a failed one had an
//! effect.

use crate::call::Call;
use crate::contents::contents;
use crate::failure::{Cause, Failure};
use crate::id::Id;
use crate::kinds::{KINDS, Kind, kind};
use crate::listing::{self, Page};
use crate::pool::Pools;
use crate::properties::{Change, without_unchanged_password};
use crate::review::review;
use crate::session::EffectTracker;
use crate::target::Target;
use crate::undeclarable;
use crate::unsupported;
use async_trait::async_trait;
use formwork_model::{ErrorCode, Json, Secret, TypeCapabilities};
use formwork_plugin::{
    CallContext, CallLimits, Contents, ContentsRequest, CreateRequest, DeleteRequest, FilterCondition,
    IF_EMPTY, LabelConfig, ListRequest, ListResult, MatchFilter, Operation, OperationErrorCode, PluginError,
    PluginType, ProgressResult, PropertyProblem, RateLimitConfig, RateLimitScope, ReadRequest, ReadResult,
    ResourcePlugin, Review, ReviewRequest, Scope, ScopeRequest, UNDO, UpdateRequest, ValidateRequest,
};
use std::collections::BTreeMap;
use std::future::Future;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// The first segment of the types.
pub const NAMESPACE: &str = "POSTGRES";

/// How long a call goes on once it is cut off, in milliseconds: the server rolls back the transaction of a closed
/// connection, so only a commit that is on its way can still take effect. A read of a database waits by itself for a
/// statement that runs outside a transaction.
const ORPHAN_MILLIS: u64 = 2_000;

/// How many calls per second a server gets.
const CALLS_PER_SECOND: u32 = 100;

/// PostgreSQL servers as targets.
#[derive(Default)]
pub struct PostgresPlugin {
    pools: Pools,
}

impl std::fmt::Debug for PostgresPlugin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PostgresPlugin").finish_non_exhaustive()
    }
}

/// Whether a read is for discovery: it is about no resource, so its result cannot reach a plan or count as drift.
fn is_discovery(context: &CallContext, request: &ReadRequest) -> bool {
    request.prior_properties.is_none() && context.label.is_none() && context.operation.is_none()
}

/// The error of a call whose outcome is not known.
fn lost(reason: String) -> PluginError {
    PluginError::Lost { namespace: NAMESPACE.to_owned(), reason }
}

/// The result of an unsuccessful call.
enum CallError {
    /// It did nothing.
    Failed { code: OperationErrorCode, message: String },
    /// Whether it did anything is not known.
    Unknown(PluginError),
}

impl CallError {
    /// The error of a call whose result has no room for a failure.
    fn into_error(self) -> PluginError {
        match self {
            Self::Failed { code, message } if code.may_pass() => {
                PluginError::Unavailable { namespace: NAMESPACE.to_owned(), reason: message }
            }
            Self::Failed { message, .. } => {
                PluginError::Failed { code: ErrorCode::RequestRejected, message, meta: Json::Null }
            }
            Self::Unknown(error) => error,
        }
    }
}

impl From<Failure> for CallError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Refused { code, message, .. } => Self::Failed { code, message },
            Failure::Blocked { message } => {
                let message = format!("another session holds a lock that this change needs: {message}");
                Self::Failed { code: OperationErrorCode::NotStabilized, message }
            }
            Failure::InDoubt { reason } => Self::Unknown(lost(reason)),
        }
    }
}

impl PostgresPlugin {
    /// The plugin, which connects to nothing before it is called.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Runs `call` with the target's connections, within the deadline. A failure is reported as having had no effect
    /// only if that is certain.
    async fn within<T, F, C>(
        &self,
        context: &CallContext,
        config: &Secret<Json>,
        call: C,
    ) -> Result<T, CallError>
    where
        C: FnOnce(Call) -> F + Send,
        F: Future<Output = Result<T, CallError>> + Send,
    {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let until = Duration::from_millis(u64::try_from(context.deadline.0).unwrap_or_default());
        let left = until.saturating_sub(now);
        let effects = EffectTracker::default();
        let mut settings = config.expose().clone();
        let undo = settings.as_object_mut().and_then(|members| members.shift_remove(UNDO));
        let pool = self.pools.get_or_create(Target::parse(&Secret::new(settings))?)?;
        let made = Call {
            pool,
            deadline: Instant::now() + left,
            effects: effects.clone(),
            keeps_data: context.actor.as_str() == "agent:contents_restore"
                || undo.as_ref().is_some_and(|undo| undo[IF_EMPTY] == true),
            is_retry: context.attempt > 1,
            undo,
        };
        let outcome = tokio::time::timeout(left, call(made)).await;
        // The deadline has passed. The outcome is unknown if a commit was sent, or something has taken effect.
        let outcome = outcome.unwrap_or_else(|_| {
            let millis = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
            if effects.is_nothing_done() {
                let message = format!("the server did not respond within {millis} ms; nothing was changed");
                return Err(Failure::new(OperationErrorCode::ServiceUnavailable, message).into());
            }
            Err(CallError::Unknown(PluginError::Deadline { namespace: NAMESPACE.to_owned(), millis }))
        });
        match outcome {
            // A failure would tell the engine that nothing was created. This way it looks the object up.
            Err(CallError::Failed { message, .. }) if effects.has_created() => Err(CallError::Unknown(lost(
                format!("the object was created, but reading it failed: {message}"),
            ))),
            outcome => outcome,
        }
    }
}

/// Converts the outcome of a create, update or delete into the protocol's result.
fn progress(
    operation: Operation,
    outcome: Result<ProgressResult, CallError>,
) -> Result<ProgressResult, PluginError> {
    match outcome {
        Ok(result) => Ok(result),
        Err(CallError::Failed { code, message }) => Ok(ProgressResult::failure(operation, code, message)),
        Err(CallError::Unknown(error)) => Err(error),
    }
}

#[async_trait]
impl ResourcePlugin for PostgresPlugin {
    fn namespace(&self) -> &str {
        NAMESPACE
    }

    fn types(&self) -> Vec<PluginType> {
        let of = |kind: &&dyn Kind| PluginType {
            name: kind.name().into(),
            capabilities: TypeCapabilities { validate: true, ..kind.capabilities() },
        };
        KINDS.iter().map(of).collect()
    }

    async fn call_limits(&self, _: &formwork_model::TypeName) -> CallLimits {
        CallLimits::default().with_orphan_millis(ORPHAN_MILLIS)
    }

    fn rate_limit(&self) -> RateLimitConfig {
        RateLimitConfig {
            scope: RateLimitScope::Namespace,
            max_requests_per_second_for_namespace: CALLS_PER_SECOND,
        }
    }

    /// Discovery skips the objects that a read marks as `system`: those that come with the server.
    fn discovery_filters(&self) -> Vec<MatchFilter> {
        let condition =
            FilterCondition { property_path: "$.system".to_owned(), property_value: "true".to_owned() };
        vec![MatchFilter {
            resource_types: KINDS.iter().map(|kind| kind.name().to_owned()).collect(),
            conditions: vec![condition],
        }]
    }

    /// A discovered object is labelled with its name, and a grant, which has none, with its id.
    fn label_config(&self) -> LabelConfig {
        let granted = ["Database::Grant", "Database::GrantOnAll", "Database::DefaultPrivileges"];
        let overrides = granted.map(|name| (format!("{NAMESPACE}::{name}"), "$.id".to_owned()));
        LabelConfig { default_query: "$.name".to_owned(), resource_overrides: BTreeMap::from(overrides) }
    }

    /// Identifies the server by its system identifier.
    async fn scope(&self, context: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        let found =
            self.within(context, &request.target_config, |call| async move { Ok(call.scope().await?) });
        found.await.map(Scope::new).map_err(|error| match error {
            CallError::Failed { code: OperationErrorCode::AccessDenied, message } => {
                PluginError::Failed { code: ErrorCode::Forbidden, message, meta: Json::Null }
            }
            error => error.into_error(),
        })
    }

    /// Reports the first declared value of a wrong type, without contacting the server.
    async fn validate(&self, request: ValidateRequest) -> Result<Vec<PropertyProblem>, PluginError> {
        let kind =
            kind(request.resource_type.as_str()).map_err(|failure| CallError::from(failure).into_error())?;
        Ok(Vec::from_iter(wrong_value(kind, request.properties.expose())))
    }

    /// Warns about the data that a planned change loses, and rejects one that would fail.
    async fn review_change(
        &self,
        context: &CallContext,
        request: ReviewRequest,
    ) -> Result<Review, PluginError> {
        let request = &request;
        let found = self.within(context, &request.target_config, |call| async move {
            Ok(review(&call, kind(request.resource_type.as_str())?, request).await?)
        });
        found.await.map_err(CallError::into_error)
    }

    /// Finds the objects that each delete of a plan would remove too, or that would block it.
    async fn list_contents(
        &self,
        context: &CallContext,
        request: ContentsRequest,
    ) -> Result<Vec<Contents>, PluginError> {
        let request = &request;
        let found = self.within(context, &request.target_config, |call| async move {
            Ok(contents(&call, request).await?)
        });
        found.await.map_err(CallError::into_error)
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let made = self.within(context, &request.target_config, |call| async move {
            let kind = kind(request.resource_type.as_str())?;
            let (id, properties) = call.create(kind, request.properties.expose()).await?;
            Ok(ProgressResult::success(Operation::Create, id, properties))
        });
        match made.await {
            // As a result, such a code would mean that the create may have had an effect. Here it certainly had none.
            Err(CallError::Failed { code, message })
                if code.may_pass() && code != OperationErrorCode::Throttling =>
            {
                Err(PluginError::Unavailable { namespace: NAMESPACE.to_owned(), reason: message })
            }
            made => progress(Operation::Create, made),
        }
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let is_discovery = is_discovery(context, &request);
        let ReadRequest { resource_type, native_id, target_config, prior_properties, .. } = request;
        let name = resource_type.clone();
        let id = native_id.clone();
        let found = self.within(context, &target_config, |call| async move {
            let kind = kind(name.as_str())?;
            let id = Id::parse(&id, kind.id_parts().len())?;
            let mut found = call.read(kind, &id, prior_properties.as_ref()).await?;
            if let Some(found) = &mut found
                && is_discovery
                && found["system"] != true
            {
                undeclarable::add(&call, kind, &id, found).await?;
            }
            Ok(found)
        });
        match found.await {
            Ok(Some(properties)) => Ok(ReadResult::present(resource_type, native_id, properties)),
            Ok(None) => Ok(ReadResult::absent(resource_type, native_id)),
            Err(CallError::Failed { code, message }) => {
                Ok(ReadResult::failure(resource_type, native_id, code, message))
            }
            Err(CallError::Unknown(error)) => Err(error),
        }
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let request = &request;
        let made = self.within(context, &request.target_config, |call| async move {
            let kind = kind(request.resource_type.as_str())?;
            let id = Id::parse(&request.native_id, kind.id_parts().len())?;
            let desired = without_unchanged_password(request);
            let change = Change::new(desired.expose(), request.patch_document.expose());
            let (after, properties) = call.update(kind, &id, &request.prior_properties, &change).await?;
            // An id may have been imported in another spelling, which stays unless the object was renamed.
            let native_id = if after == id.native() { request.native_id.clone() } else { after };
            Ok(ProgressResult::success(Operation::Update, native_id, properties))
        });
        progress(Operation::Update, made.await)
    }

    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        let made = self.within(context, &request.target_config, |call| async move {
            let kind = kind(request.resource_type.as_str())?;
            let id = Id::parse(&request.native_id, kind.id_parts().len())?;
            call.delete(kind, &id).await?;
            Ok(ProgressResult::deleted(request.native_id.clone()))
        });
        progress(Operation::Delete, made.await)
    }

    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let request = &request;
        let found = self.within(context, &request.target_config, |call| async move {
            if request.resource_type.as_str() == unsupported::TYPE {
                return Ok(unsupported::list(&call, request).await?);
            }
            let kind = kind(request.resource_type.as_str())?;
            let page = Page::from_request(kind, request)?;
            let ids = listing::list(&call, kind, &page).await?;
            let is_full = ids.len() >= usize::try_from(page.size).unwrap_or(usize::MAX);
            let native_ids: Vec<_> = ids.iter().map(Id::native).collect();
            let next_page_token = if is_full { native_ids.last().map(ToString::to_string) } else { None };
            Ok(ListResult::page(native_ids, next_page_token))
        });
        match found.await {
            Err(CallError::Failed { code, message }) => Ok(ListResult::failure(code, message)),
            Err(CallError::Unknown(error)) => Err(error),
            Ok(page) => Ok(page),
        }
    }
}

/// The first value of a declaration that has the wrong type.
///
/// Values that are not known yet are left out of `declared`, so rules about missing values cannot be judged here.
///
/// Pkl checks the types for a forma, but not for a template.
fn wrong_value(kind: &dyn Kind, declared: &Json) -> Option<PropertyProblem> {
    match kind.check(declared) {
        Err(Failure::Refused { message, cause: Some(Cause::WrongValue(path)), .. }) => {
            Some(PropertyProblem { path, message })
        }
        _ => None,
    }
}
