//! Implements [`ResourcePlugin`]: each request from Formwork becomes calls to a cluster, whose outcome is the response.
//!
//! Two kinds of resource take their own paths: a Helm phase, which is not an object of the cluster, and the use of a
//! namespace that several resources share.

use crate::calls::namespaces::{self, Created};
use crate::calls::{self, Waits};
use crate::capabilities::CAPABILITIES;
use crate::connection::{Connections, Servers, Session};
use crate::failure::{Cause, Failure};
use crate::helm::phase;
use crate::helm::render_context::{CONTENTS, OUTLINE, VALUES};
use crate::kinds::{self, CUSTOM_RESOURCE};
use crate::object::namespace_use::NamespaceUse;
use crate::object::{
    ADOPTED, DeclaredObject, Identity, Secrets, Type, adopted_from_helm, note_additions, observed,
    shows_helms_fields,
};
use async_trait::async_trait;
use formwork_core_model::{ErrorCode, Json, LookupRule, Path, Secret, TypeName};
use formwork_plugin::{
    CallContext, CallLimits, Contents, ContentsRequest, CreateRequest, DataRequest, DataResult,
    DeleteReplacedRequest, DeleteRequest, LabelConfig, ListRequest, ListResult, Operation,
    OperationErrorCode, Opinion, PlanChangeRequest, PluginError, PluginType, ProgressResult, PropertyProblem,
    ReadRequest, ReadResult, ResourcePlugin, Review, ReviewRequest, Scope, ScopeRequest, StatusRequest,
    TypeAbilities, UpdateRequest,
};
use formwork_secret::Redactor;
use futures_util::future::BoxFuture;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::time::Instant;

/// The first segment of the types.
pub const NAMESPACE: &str = "K8S";
/// The data sources with which charts see their cluster.
const DATA_SOURCES: [&str; 4] = [CAPABILITIES, OUTLINE, CONTENTS, VALUES];

/// How long a request can still take effect after it was cut off. The server cancels it when its connection closes,
/// and preconditions make a late one harmless.
const ORPHAN_MILLIS: u64 = 1_000;
/// Longer than any `formwork/timeout`, so that the plugin ends a wait and can say why.
const POLL_LIMIT_MILLIS: u64 = 25 * 3_600_000;
/// How long before a call's deadline its requests end, so that its own answer arrives.
const MARGIN: Duration = Duration::from_millis(500);

/// Kubernetes clusters as targets.
#[derive(Default)]
pub struct KubernetesPlugin {
    connections: Connections,
    servers: Servers,
    waits: Waits,
}

impl std::fmt::Debug for KubernetesPlugin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KubernetesPlugin").finish_non_exhaustive()
    }
}

impl KubernetesPlugin {
    /// The plugin, which connects to nothing before it is called.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Opens a session for a call, and fails if an earlier call of the operation has reached another API server.
    async fn open(&self, context: &CallContext, config: &Secret<Json>) -> Result<Session, Failure> {
        // A delete may carry a Helm instruction in the target's configuration, which must not change its digest.
        let plain = calls::helm::without_leave_objects_flag(config);
        let config = plain.as_ref().unwrap_or(config);
        let session = self.connect(context, config).await?;
        self.servers.check_same(context.operation.as_ref(), config, session.host())?;
        Ok(session)
    }

    /// Opens a session whose requests end shortly before the call's deadline.
    fn connect<'a>(
        &'a self,
        context: &'a CallContext,
        config: &'a Secret<Json>,
    ) -> BoxFuture<'a, Result<Session, Failure>> {
        Box::pin(async move {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            let until = Duration::from_millis(u64::try_from(context.deadline.0).unwrap_or_default());
            let left = until.saturating_sub(now + MARGIN).min(Duration::from_millis(POLL_LIMIT_MILLIS));
            self.connections.open(config, Instant::now() + left).await
        })
    }
}

/// Converts the outcome of a create, update, delete or poll into the protocol's result.
fn progress(
    operation: Operation,
    outcome: Result<ProgressResult, Failure>,
) -> Result<ProgressResult, PluginError> {
    let failure = match outcome {
        Ok(result) => return Ok(result),
        Err(failure) => plain(failure),
    };
    if let Some(result) = failure.patient_result(operation) {
        return Ok(result);
    }
    // In the result of an update or a delete, a transient code means that the call may have taken effect. These
    // failures had none, so they are reported in another way.
    match (operation, failure.code()) {
        (Operation::Update | Operation::Delete, OperationErrorCode::ServiceUnavailable) => {
            Err(error(failure))
        }
        (Operation::Update, OperationErrorCode::NotStabilized) => {
            Ok(ProgressResult::failure(operation, OperationErrorCode::InvalidRequest, failure.message))
        }
        (_, code) => Ok(ProgressResult::failure(operation, code, failure.message)),
    }
}

/// The error of a call whose result has no room for a failure.
fn error(failure: Failure) -> PluginError {
    let failure = plain(failure);
    if failure.code().may_pass() {
        PluginError::Unavailable { namespace: NAMESPACE.to_owned(), reason: failure.message }
    } else {
        PluginError::Failed { code: ErrorCode::RequestRejected, message: failure.message, meta: Json::Null }
    }
}

/// Adds the warnings and the corrections of an earlier check to an opinion.
fn with_findings(mut opinion: Opinion, earlier: Opinion) -> Opinion {
    opinion.warnings.extend(earlier.warnings);
    opinion.changes.extend(earlier.changes);
    opinion
}

/// Shortens a failure for display. It redacts nothing, so the failure must not quote an unredacted secret.
fn plain(failure: Failure) -> Failure {
    failure.shown(&Redactor::new())
}

#[async_trait]
impl ResourcePlugin for KubernetesPlugin {
    fn namespace(&self) -> &str {
        NAMESPACE
    }

    fn types(&self) -> Vec<PluginType> {
        let names = kinds::all()
            .iter()
            .map(|kind| kind.type_name.as_str())
            .chain([CUSTOM_RESOURCE])
            .chain(DATA_SOURCES);
        let describe = |name: &str| {
            let mut described = PluginType::new(name);
            described.capabilities.lookup = LookupRule::Token;
            described.capabilities.list = name != CUSTOM_RESOURCE && !DATA_SOURCES.contains(&name);
            described
        };
        names.map(describe).collect()
    }

    fn abilities(&self, type_name: &TypeName) -> TypeAbilities {
        if DATA_SOURCES.contains(&type_name.as_str()) {
            return TypeAbilities::default().with_data_source();
        }
        TypeAbilities::default().with_dry_runs().with_reads_by_list()
    }

    async fn call_limits(&self, _: &TypeName) -> CallLimits {
        CallLimits::default().with_orphan_millis(ORPHAN_MILLIS).with_poll_limit_millis(POLL_LIMIT_MILLIS)
    }

    fn label_config(&self) -> LabelConfig {
        LabelConfig { default_query: "$.metadata.name".to_owned(), ..LabelConfig::default() }
    }

    /// Identifies the target's cluster, by the uid of its `kube-system` namespace.
    async fn scope(&self, context: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        let scope = async {
            let session = self.connect(context, &request.target_config).await?;
            // This call is the first of an operation. After a switch it must still answer, so that the host notices.
            _ = self.servers.check_same(context.operation.as_ref(), &request.target_config, session.host());
            calls::scope(&session).await
        };
        scope.await.map(Scope::new).map_err(|failure| match failure.code() {
            OperationErrorCode::AccessDenied => PluginError::Failed {
                code: ErrorCode::Forbidden,
                message: plain(failure).message,
                meta: Json::Null,
            },
            _ => error(failure),
        })
    }

    /// Reads the cluster's version and APIs, or answers a chart's question.
    async fn read_data(
        &self,
        context: &CallContext,
        request: DataRequest,
    ) -> Result<DataResult, PluginError> {
        let answered = async {
            let session = self.open(context, &request.target_config).await?;
            match request.resource_type.as_str() {
                CAPABILITIES => calls::discover(&session).await.map(|discovery| serde_json::json!(discovery)),
                // An answer repeats the names in its question.
                _ if !request.secret_paths.is_empty() => {
                    Err(Failure::new(Cause::Invalid, "a chart's question cannot contain a secret"))
                }
                VALUES => calls::helm::values(&session, request.properties.expose()).await,
                other => calls::helm::answer(&session, request.properties.expose(), other == CONTENTS).await,
            }
        };
        Ok(match Box::pin(answered).await.map_err(plain) {
            Ok(answer) => DataResult::new(Secret::new(answer), Vec::new()),
            // An error would be retried, and the cluster may not exist yet.
            Err(failure) => {
                DataResult::rejected(vec![PropertyProblem { path: Path::root(), message: failure.message }])
            }
        })
    }

    /// Checks a planned create or update against the cluster, with a server-side dry run if its values are known.
    async fn plan_change(
        &self,
        context: &CallContext,
        request: PlanChangeRequest,
    ) -> Result<Opinion, PluginError> {
        let of = Type::named(&request.resource_type).map_err(error)?;
        // A Helm phase is not an object of the cluster, so its hooks and its release are checked instead.
        if phase::is_declared(request.properties.expose()) {
            let tried = async {
                let session = self.open(context, &request.target_config).await?;
                for hook in crate::object::items(&request.properties.expose()["spec"]["hooks"]) {
                    if let Err(failure) = calls::check_not_removed(&session, hook).await {
                        let message = format!("for the hook {}, {failure}", phase::described(hook));
                        return Ok(Opinion::default().reject(Path::root(), message));
                    }
                }
                calls::helm::dry_run(&session, request.properties.expose(), request.native_id.is_none()).await
            };
            return tried.await.map_err(|failure| error(Failure { cause: Cause::Target, ..failure }));
        }
        let sent = request.properties.expose();
        let rejected = |failure: Failure| {
            Ok(Opinion::default().reject(DeclaredObject::path_of(of, sent, &failure), plain(failure).message))
        };
        // These do not need every value, so they also cover what a dry run cannot try yet.
        let checked = async {
            let Ok(session) = self.open(context, &request.target_config).await else {
                return Ok(Opinion::default());
            };
            calls::check_not_removed(&session, sent).await?;
            let version = calls::preflight(&session, request.target_config.expose(), of, sent).await?;
            let untested = calls::untested(&session).await;
            let times = calls::helm::generated_warning(&session, of, &request).await;
            let adoption = calls::check_adoption(&session, context, of, &request).await?;
            Ok([version, untested, times].into_iter().flatten().fold(adoption, Opinion::warn))
        };
        let early = match checked.await {
            Ok(opinion) => opinion,
            Err(failure) => return rejected(failure),
        };
        // A dry run needs every value, except a namespace that the plan creates.
        if !request.unknown_paths.is_empty() && !calls::has_new_namespace(&request) {
            return Ok(with_findings(Opinion::default(), early));
        }
        let mut declared = match DeclaredObject::new(of, sent, &request.secret_paths) {
            Ok(declared) => declared,
            Err(failure) => return rejected(failure),
        };
        let tried = async {
            let session = self.open(context, &request.target_config).await?;
            // A release's Secret of generated values is tried with the values that the apply would keep.
            let settled = match calls::helm::try_settle(&session, &mut declared).await {
                Err(failure) if failure.cause == Cause::Invalid => {
                    return Ok(Opinion::default().reject(Path::root(), failure.message));
                }
                settled => settled?,
            };
            let opinion = calls::dry_run(&session, &request, &mut declared).await;
            opinion.map(|opinion| with_findings(opinion, settled))
        };
        match tried.await {
            Ok(opinion) => Ok(with_findings(opinion, early)),
            Err(failure) if failure.cause == Cause::Credentials => rejected(failure),
            // The cluster may not exist yet.
            Err(failure) => Err(error(Failure { cause: Cause::Target, ..failure })),
        }
    }

    /// Warns about the data that a change deletes, and rejects a scale-down that deletes a claim marked to be kept.
    async fn review_change(
        &self,
        context: &CallContext,
        request: ReviewRequest,
    ) -> Result<Review, PluginError> {
        let of = Type::named(&request.resource_type).map_err(error)?;
        // The other checks of a plan report a cluster that cannot be reached.
        let session = if calls::needs_cluster(&request) {
            self.open(context, &request.target_config).await.ok()
        } else {
            None
        };
        Ok(calls::review(session.as_ref(), of, &request).await)
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let created = async {
            let sent = request.properties.expose();
            let mut declared =
                DeclaredObject::new(Type::named(&request.resource_type)?, sent, &request.secret_paths)?;
            let session = self.open(context, &request.target_config).await?;
            if phase::is_declared(sent) {
                return calls::helm::write(&session, context, Operation::Create, sent, &request.secret_paths)
                    .await;
            }
            // For a release's Secret of generated values, this chooses the values. Other objects are unaffected.
            calls::helm::settle(&session, &mut declared).await?;
            // Reject a kind or a field that is newer than the cluster.
            calls::preflight(&session, request.target_config.expose(), declared.identity.of, sent).await?;
            let live = if namespaces::is_declared(request.resource_type.as_str(), sent) {
                match namespaces::create(&session, context, &mut declared).await {
                    Ok(Created::Used(result)) => return Ok(*result),
                    Ok(Created::New(live)) => Ok(live),
                    Err(failure) => Err(failure),
                }
            } else {
                calls::create(&session, context, &mut declared).await
            };
            let identity = &declared.identity;
            match live.map_err(|failure| failure.shown(&declared.secrets)) {
                Ok(live) => {
                    Ok(self.waits.written(Operation::Create, identity.native_id(), identity, sent, &live))
                }
                // The id lets the engine recognise the object that the create was to replace.
                Err(failure) if failure.cause == Cause::Exists => Ok(ProgressResult {
                    native_id: Some(identity.native_id()),
                    ..ProgressResult::failure(Operation::Create, failure.code(), failure.message)
                }),
                Err(failure) => Err(failure),
            }
        };
        progress(Operation::Create, created.await)
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let ReadRequest { resource_type, native_id, target_config, redact_sensitive, prior_properties } =
            request;
        let read = async {
            let of = Type::named(&resource_type)?;
            let prior = prior_properties.as_ref();
            let secrets = if redact_sensitive { Secrets::Omit } else { Secrets::Show };
            if phase::has_id(&resource_type, &native_id) {
                let session = self.open(context, &target_config).await?;
                return calls::helm::read(&session, context, &native_id, prior, secrets).await;
            }
            if let Some(used) = NamespaceUse::of_user(&resource_type, &native_id) {
                return namespaces::read(&self.open(context, &target_config).await?, &used).await;
            }
            // A `createNamespace` resource must not adopt a discovered namespace by its label. The namespace is
            // reported as absent, so that a create follows, which only uses it.
            if prior.is_some_and(|prior| {
                prior["uid"].is_null() && namespaces::is_declared(resource_type.as_str(), prior)
            }) {
                return Ok(None);
            }
            let identity = Identity::parse(of, &native_id)?
                .in_version(prior.and_then(|prior| prior["apiVersion"].as_str()));
            let session = self.open(context, &target_config).await?;
            let found = calls::find(&session, &identity).await?;
            Ok(match found {
                Some(found) => {
                    // An adoption passes the declaration, which has no outputs.
                    if prior.is_none_or(|prior| prior["uid"].is_null()) {
                        identity.check_scope(&found.live)?;
                    }
                    let mut shown = observed(of, &found.live, prior, secrets);
                    if let Some(declared) = prior.filter(|prior| shows_helms_fields(prior)) {
                        let stored = calls::helm::stored_manifests(&session, &found.live).await?;
                        // An earlier answer keeps its outputs once Helm has lost the release, or they would be drift.
                        if !stored.is_empty() || !declared["uid"].is_null() {
                            shown = adopted_from_helm(of, &found.live, declared, secrets, &stored);
                        }
                    }
                    calls::hide_scaling(&session, &found.live, prior, &mut shown).await?;
                    if let Some(prior) = prior {
                        note_additions(of, &found.live, prior, &mut shown);
                    }
                    calls::helm::note_changed_sources(&session, &found.live, &mut shown).await?;
                    Some(shown)
                }
                // A Job that its TTL has removed has done its work, and counts as unchanged.
                None => prior.filter(|prior| calls::has_expired(&identity, prior)).cloned(),
            })
        };
        Ok(match read.await.map_err(plain) {
            Ok(Some(properties)) => ReadResult::present(resource_type, native_id, properties),
            Ok(None) => ReadResult::absent(resource_type, native_id),
            Err(failure) => ReadResult::failure(resource_type, native_id, failure.code(), failure.message),
        })
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let updated = async {
            let of = Type::named(&request.resource_type)?;
            let sent = request.desired_properties.expose();
            if let Some(used) = NamespaceUse::of_user(&request.resource_type, &request.native_id) {
                let session = self.open(context, &request.target_config).await?;
                return namespaces::update(&session, &used, sent).await;
            }
            let identity = Identity::parse(of, &request.native_id)?;
            let mut declared = DeclaredObject::new(of, sent, &request.secret_paths)?;
            // The secret fields whose changes are ignored keep their live values.
            declared.keep(sent, &request.kept_paths);
            let session = self.open(context, &request.target_config).await?;
            if phase::is_declared(sent) {
                return calls::helm::write(&session, context, Operation::Update, sent, &request.secret_paths)
                    .await;
            }
            calls::helm::settle_update(&session, context, &mut declared).await?;
            calls::preflight(&session, request.target_config.expose(), of, sent).await?;
            calls::check_claims_stay(&session, &identity, &request.prior_properties, sent).await?;
            let live =
                calls::update(&session, context, &identity, &request.prior_properties, &mut declared).await;
            let live = live.map_err(|failure| failure.shown(&declared.secrets))?;
            let mut known = sent.clone();
            if let Some(adopted) = request.prior_properties.get(ADOPTED) {
                known[ADOPTED] = adopted.clone();
            }
            Ok(self.waits.written(Operation::Update, request.native_id.clone(), &identity, &known, &live))
        };
        progress(Operation::Update, updated.await)
    }

    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        let deleted = async {
            if phase::has_id(&request.resource_type, &request.native_id) {
                let session = self.open(context, &request.target_config).await?;
                // `Null`: the phase has no successor.
                return calls::helm::delete(&session, context, &request, &Json::Null).await;
            }
            let left = if let Some(used) = NamespaceUse::from_id(&request.resource_type, &request.native_id) {
                namespaces::delete(&self.open(context, &request.target_config).await?, &used).await?
            } else {
                let identity = Identity::parse(Type::named(&request.resource_type)?, &request.native_id)?;
                let session = self.open(context, &request.target_config).await?;
                // Refuse to delete an object that is marked to be kept, directly or by cascade. It has no successor.
                calls::check_unmarked(&session, &identity, &Json::Null, &Json::Null).await?;
                calls::delete_permanently(&session, &identity).await?
            };
            Ok(Waits::deleted(request.native_id.clone(), left.as_ref()))
        };
        progress(Operation::Delete, deleted.await)
    }

    /// Finds the objects that each delete of a plan would cascade to.
    async fn list_contents(
        &self,
        context: &CallContext,
        request: ContentsRequest,
    ) -> Result<Vec<Contents>, PluginError> {
        let found =
            async { calls::contents(&self.open(context, &request.target_config).await?, &request).await };
        found.await.map_err(error)
    }

    /// Deletes an object that is about to be created again. A `StatefulSet` leaves its claims to its successor, and a
    /// Helm phase whose release stays runs no delete hooks.
    async fn delete_replaced(
        &self,
        context: &CallContext,
        request: DeleteReplacedRequest,
    ) -> Result<ProgressResult, PluginError> {
        let DeleteReplacedRequest { delete, prior_properties, desired_properties, .. } = &request;
        if NamespaceUse::from_id(&delete.resource_type, &delete.native_id).is_some() {
            return self.delete(context, delete.clone()).await;
        }
        let deleted = async {
            let identity = Identity::parse(Type::named(&delete.resource_type)?, &delete.native_id)?;
            let session = self.open(context, &delete.target_config).await?;
            if phase::has_id(&delete.resource_type, &delete.native_id) {
                return calls::helm::delete(&session, context, delete, desired_properties).await;
            }
            calls::check_unmarked(&session, &identity, prior_properties, desired_properties).await?;
            let left =
                calls::delete_replaced(&session, &identity, prior_properties, desired_properties).await?;
            Ok(Waits::deleted(delete.native_id.clone(), left.as_ref()))
        };
        progress(Operation::Delete, deleted.await)
    }

    /// Polls a call in progress: a run of Helm hooks, or a wait for readiness or deletion.
    async fn status(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<ProgressResult, PluginError> {
        let polled = async {
            let session = self.open(context, &request.target_config).await?;
            if let Some((operation, id)) = calls::helm::request(&request.request_id) {
                return calls::helm::poll(&session, context, operation, id).await;
            }
            self.waits.poll(&session, Type::named(&request.resource_type)?, &request.request_id).await
        };
        progress(Operation::CheckStatus, polled.await).map(calls::mark_not_ready)
    }

    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let listed = async {
            let of = Type::named(&request.resource_type)?;
            calls::list(&self.open(context, &request.target_config).await?, of, &request).await
        };
        Ok(listed
            .await
            .map_err(plain)
            .unwrap_or_else(|failure| ListResult::failure(failure.code(), failure.message)))
    }
}
