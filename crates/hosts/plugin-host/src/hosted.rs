//! Implements `ResourcePlugin` for a plugin process. Each call is one request and one response.
//!
//! Whatever the process does, a call ends within its deadline, with a response or one of four errors:
//! unavailable if nothing was sent; lost if the process died; deadline if it did not respond in time;
//! nonsense if its response is invalid. The engine decides how to handle each.
//!
//! Before a request with secrets is sent, the log redactor learns them, so that they are masked in the process's
//! output. Private bytes are opaque data that a plugin stores with an object.

mod checks;
mod optional;

use crate::launch::{Client, chain};
use crate::native_id::Identifiers;
use crate::process::{KillReason, Running};
use crate::receipts::ReceiptsDirectory;
use crate::sent_code::{self, CodeSupply, NamedIn};
use crate::supervise::Supervisor;
use async_trait::async_trait;
use formwork_core_model::{
    ClientToken, ErrorCode, InstanceKey, Json, NativeId, OperationErrorCode, Secret, Timestamp,
    TypeAbilities, TypeName,
};
use formwork_model::module_call;
use formwork_plugin::wire::{Announcement, Description, LARGEST_MESSAGE, TRACEPARENT, findings, pb};
use formwork_plugin::{
    CallContext, CallLimits, CancelRequest, Contents, ContentsRequest, CreateRequest, DataRequest,
    DataResult, DeleteBlocker, DeleteReplacedRequest, DeleteRequest, IdentifyRequest, ImportRequest,
    Imported, LabelConfig, ListRequest, ListResult, MatchFilter, ObjectIdentity, Operation, Opinion,
    PlanChangeRequest, PluginError, PluginType, Private, ProgressResult, PropertyProblem, RateLimitConfig,
    ReadRequest, ReadResult, ResourcePlugin, Review, ReviewRequest, Scope, ScopeRequest, StatusRequest,
    UpdateRequest, ValidateRequest, WithPrivate,
};
use prost::Message;
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::{Duration, SystemTime};
use tonic::{Code, Request, Response, Status};

/// How long to wait, after a connection breaks, to see whether the process has exited, which would explain
/// it.
const EXIT_WAIT: Duration = Duration::from_millis(500);

/// A plugin's description of itself.
#[derive(Default)]
pub(crate) struct SelfReport {
    /// `None` if the plugin never announced itself.
    pub(crate) announcement: Option<Announcement>,
    pub(crate) description: Description,
    /// Why an indexed plugin cannot be served, if so.
    pub(crate) failure: Option<String>,
}

/// A [`SelfReport`] that is computed on first use.
pub(crate) type LazySelfReport = Arc<LazyLock<SelfReport, Box<dyn FnOnce() -> SelfReport + Send>>>;

impl SelfReport {
    /// Defers `find` until the report is first used.
    pub(crate) fn once(find: impl FnOnce() -> Self + Send + 'static) -> LazySelfReport {
        Arc::new(LazyLock::new(Box::new(find)))
    }
}

/// A plugin whose calls are served by another process.
pub(crate) struct Hosted {
    namespace: String,
    supervisor: Arc<Supervisor>,
    report: LazySelfReport,
    /// The directory for its receipts, used only if one of its types has receipts.
    receipts: ReceiptsDirectory,
    /// The operator's override of its rate limit.
    rate_limit: Option<u32>,
    /// Derives the native ids that the plugin leaves out of its results.
    identifiers: Identifiers,
    omitted: checks::UnsupportedCalls,
    /// Set for the plugin that runs modules, and for those of providers.
    pub(crate) code: OnceLock<Arc<dyn CodeSupply>>,
}

impl Hosted {
    pub(crate) fn new(
        namespace: String,
        supervisor: Arc<Supervisor>,
        report: LazySelfReport,
        rate_limit: Option<u32>,
        identifiers: Identifiers,
    ) -> Self {
        Self {
            namespace,
            supervisor,
            report,
            receipts: ReceiptsDirectory::default(),
            rate_limit,
            identifiers,
            omitted: checks::UnsupportedCalls::default(),
            code: OnceLock::new(),
        }
    }

    /// Whether its process is known to refuse calls without the key. The host's own program always does.
    pub(crate) fn checks_key(&self) -> bool {
        self.supervisor.launch().subcommand.is_some() || self.report.description.checks_key
    }

    /// The directory for its receipts; `None` if none of its types has receipts.
    fn receipts(&self) -> Option<&ReceiptsDirectory> {
        self.report
            .description
            .abilities
            .values()
            .any(|abilities| abilities.receipts)
            .then_some(&self.receipts)
    }

    /// Sets the directory for the plugin's receipts. See
    /// [`Plugins::keep_receipts_in`](crate::Plugins::keep_receipts_in).
    pub(crate) fn keep_receipts_in(&self, directory: &std::path::Path, key: &InstanceKey) {
        self.receipts.set(directory, self.supervisor.name(), key);
    }

    /// [Attaches](sent_code::attach) the sent code that a request needs, if any.
    async fn attach_code(
        &self,
        context: &CallContext,
        named_in: NamedIn<'_>,
        config: &mut Secret<Json>,
    ) -> Result<Option<tempfile::NamedTempFile>, PluginError> {
        let mut package = None;
        if let Some(supply) = self.code.get().filter(|_| self.namespace == module_call::NAMESPACE) {
            let attached = sent_code::attach(&**supply, &context.project, named_in, config).await;
            package = attached.map_err(|reason| self.unavailable(reason))?;
        }
        self.confine(context, config).await?;
        Ok(package)
    }

    /// [Confines](sent_code::confine) a request that is marked so. The Terraform plugins refuse one that has only the mark.
    async fn confine(&self, context: &CallContext, config: &mut Secret<Json>) -> Result<(), PluginError> {
        let confined = sent_code::confine(self.code.get(), &context.project, config).await;
        confined.map_err(|reason| self.unavailable(reason))
    }

    /// Reads a part of the plugin's announcement, if there is one.
    fn announced<T>(&self, read: impl FnOnce(&Announcement) -> T) -> Option<T> {
        self.report.announcement.as_ref().map(read)
    }

    /// Makes a call that must finish by its context's deadline. Returns the response and the timeout in
    /// milliseconds.
    async fn call<M, R>(
        &self,
        context: &CallContext,
        message: M,
        send: impl AsyncFnOnce(Client, Request<M>) -> Result<Response<R>, Status>,
    ) -> Result<(R, u64), CallError>
    where
        M: Message,
    {
        let within = Duration::from_millis(context.deadline.since(now()));
        self.call_within(within, context.trace.as_deref(), message, send).await
    }

    /// Starts the process if necessary and makes a call, all `within` the timeout. `trace` is a W3C `traceparent`.
    /// Returns the response and the timeout in milliseconds.
    async fn call_within<M, R>(
        &self,
        within: Duration,
        trace: Option<&str>,
        message: M,
        send: impl AsyncFnOnce(Client, Request<M>) -> Result<Response<R>, Status>,
    ) -> Result<(R, u64), CallError>
    where
        M: Message,
    {
        let size = message.encoded_len();
        if size > LARGEST_MESSAGE {
            return Err(CallError::TooLarge { size });
        }
        // The time spent starting the process counts against the deadline.
        let began = tokio::time::Instant::now();
        let ready = tokio::time::timeout(within, self.ready()).await;
        let ready = ready.unwrap_or_else(|_| Err("its process did not start in time".to_owned()));
        let running = ready.map_err(|reason| self.unavailable(reason))?;
        let left = within.saturating_sub(began.elapsed());
        let mut request = Request::new(message);
        request.set_timeout(left);
        if let Some(trace) = trace.and_then(|trace| trace.parse().ok()) {
            request.metadata_mut().insert(TRACEPARENT, trace);
        }
        let millis = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
        // The gRPC timeout informs the plugin. The host enforces it too, in case the plugin ignores it.
        match tokio::time::timeout(left, send(running.client(), request)).await {
            Ok(Ok(response)) => Ok((response.into_inner(), millis)),
            Ok(Err(status)) => {
                let left = within.saturating_sub(began.elapsed());
                Err(self.status_error(&running, &status, millis, left).await.into())
            }
            Err(_) => Err(self.deadline(millis).into()),
        }
    }

    /// Converts a gRPC status other than OK to an error, taking at most `left` to find the cause.
    async fn status_error(
        &self,
        running: &Running,
        status: &Status,
        millis: u64,
        left: Duration,
    ) -> PluginError {
        if causes(status).any(<dyn std::error::Error>::is::<tonic::TimeoutExpired>) {
            return self.deadline(millis);
        }
        // A status sent by the process has no source error; one caused by a broken connection does.
        if std::error::Error::source(status).is_some() {
            return self.connection_error(running, status, left).await;
        }
        match status.code() {
            Code::DeadlineExceeded => self.deadline(millis),
            // The SDK returns this when the deadline expires in the plugin before it does in the host.
            Code::Cancelled if status.message().contains("Timeout") => self.deadline(millis),
            Code::OutOfRange => self.nonsense(format!("the response has more than {LARGEST_MESSAGE} bytes")),
            Code::Unimplemented => self.nonsense("its process does not implement the call".to_owned()),
            code => self.nonsense(format!("the gRPC status {code:?}: {}", chain(status))),
        }
    }

    /// Returns the error for a broken connection. If the process has not exited, it is killed.
    async fn connection_error(&self, running: &Running, status: &Status, left: Duration) -> PluginError {
        if running.kill_reason().is_none() {
            if let Some(how) = running.handle.ended_within(EXIT_WAIT.min(left)).await {
                return self.lost(running.exit_message(how));
            }
            // The host never reconnects, so a process that outlives its connection is useless.
            // A timeout at the HTTP/2 level means that the process did not answer a keep-alive ping.
            let silent = causes(status)
                .filter_map(|cause| cause.downcast_ref::<hyper::Error>())
                .any(hyper::Error::is_timeout);
            let fault = if silent { KillReason::Silence } else { KillReason::Garbage(chain(status)) };
            running.kill_for(fault);
        }
        match running.kill_reason() {
            Some(KillReason::Garbage(how)) => {
                self.nonsense(format!("the connection to its process broke: {how}"))
            }
            _ => self.lost("its process no longer responds".to_owned()),
        }
    }

    /// The error for a call that was never sent.
    fn unavailable(&self, reason: String) -> PluginError {
        PluginError::Unavailable { namespace: self.plugin_name(), reason }
    }

    /// The error for a process that died during a call.
    fn lost(&self, reason: String) -> PluginError {
        PluginError::Lost { namespace: self.plugin_name(), reason }
    }

    /// The error for an invalid response.
    fn nonsense(&self, reason: String) -> PluginError {
        PluginError::Nonsense { namespace: self.plugin_name(), reason }
    }

    /// The error for a call that timed out after `millis`.
    fn deadline(&self, millis: u64) -> PluginError {
        PluginError::Deadline { namespace: self.plugin_name(), millis }
    }

    /// The plugin's name, for errors. The namespace would be ambiguous, since several plugins may share one.
    fn plugin_name(&self) -> String {
        self.supervisor.name().to_owned()
    }
}

/// The reason why a call has no response.
enum CallError {
    /// The request exceeds the message size limit, so nothing was sent.
    TooLarge { size: usize },
    /// Any other error, which is passed on unchanged.
    Failed(PluginError),
}

impl From<PluginError> for CallError {
    fn from(error: PluginError) -> Self {
        Self::Failed(error)
    }
}

impl CallError {
    /// The message for a request of `size` bytes.
    fn too_large(size: usize) -> String {
        format!("the request has {size} bytes, and the limit for a message is {LARGEST_MESSAGE}")
    }

    /// Converts the error for a mutating call. A request that was never sent becomes a definite failure, so
    /// that its outcome is not treated as unknown.
    fn into_progress(self, operation: Operation) -> Result<ProgressResult, PluginError> {
        match self {
            Self::Failed(error) => Err(error),
            Self::TooLarge { size } => {
                let code = OperationErrorCode::InvalidRequest;
                Ok(ProgressResult::failure(operation, code, Self::too_large(size)))
            }
        }
    }
}

impl From<CallError> for PluginError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Failed(error) => error,
            CallError::TooLarge { size } => Self::Failed {
                code: ErrorCode::RequestRejected,
                message: CallError::too_large(size),
                meta: Json::Null,
            },
        }
    }
}

/// The chain of errors that caused a status.
fn causes(status: &Status) -> impl Iterator<Item = &(dyn std::error::Error + 'static)> {
    std::iter::successors(std::error::Error::source(status), |cause| cause.source())
}

fn now() -> Timestamp {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Timestamp(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}

#[async_trait]
impl ResourcePlugin for Hosted {
    fn namespace(&self) -> &str {
        &self.namespace
    }

    fn types(&self) -> Vec<PluginType> {
        self.announced(|report| report.types.clone()).unwrap_or_default()
    }

    fn abilities(&self, resource_type: &TypeName) -> TypeAbilities {
        self.report.description.abilities_of(resource_type)
    }

    fn provider_version(&self) -> Option<String> {
        self.report.description.provider_version.clone()
    }

    /// Identifies the directory of receipts, within which client tokens can be looked up; `None` if there is none.
    fn token_scope(&self) -> Option<String> {
        Some(self.receipts()?.open().ok()?.token_scope)
    }

    /// The announced rate limit, with the operator's override applied.
    fn rate_limit(&self) -> RateLimitConfig {
        let mut report = self.announced(|report| report.rate_limit.clone()).unwrap_or_default();
        if let Some(limit) = self.rate_limit {
            report.max_requests_per_second_for_namespace = limit;
        }
        report
    }

    /// Asks the process for a type's retry and polling limits. Falls back to the defaults if the process does not
    /// implement the call or does not respond.
    async fn call_limits(&self, resource_type: &TypeName) -> CallLimits {
        let message = pb::CallLimitsRequest { resource_type: resource_type.to_string() };
        let send = async |mut client: Client, request| client.get_call_limits(request).await;
        let answered = self.call_within(self.supervisor.limits().validate, None, message, send).await;
        let mut limits: CallLimits = answered.map_or_default(|(limits, _)| limits.into());
        // The operator's settings override the plugin's.
        let set = self.supervisor.limits();
        limits.max_attempts = set.attempts.or(limits.max_attempts);
        limits.poll_limit_millis =
            set.poll.map(|limit| limit.as_secs().saturating_mul(1_000)).or(limits.poll_limit_millis);
        limits
    }

    fn discovery_filters(&self) -> Vec<MatchFilter> {
        self.announced(|report| report.discovery_filters.clone()).unwrap_or_default()
    }

    /// Masks this secret in the process's output from here on.
    fn conceal(&self, secret: &Secret<Json>) {
        self.supervisor.log_redactor().learn(secret.expose());
    }

    fn label_config(&self) -> LabelConfig {
        self.announced(|report| report.label_config.clone()).unwrap_or_default()
    }

    /// Asks for the id of the place behind a target, such as a cluster or an account.
    async fn scope(&self, context: &CallContext, mut request: ScopeRequest) -> Result<Scope, PluginError> {
        self.confine(context, &mut request.target_config).await?;
        let message = pb::ScopeRequest::from((context, request));
        let send = async |mut client: Client, request| match client.scope(request).await {
            // The call is optional, and plugins built before it existed do not know it.
            Err(status) if status.code() == Code::Unimplemented => {
                Ok(Response::new(pb::ScopeResponse::from(Ok(Scope::default()))))
            }
            answered => answered,
        };
        let (answer, millis) = self.call(context, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    /// Creates an object, and derives its native id from its properties if the plugin returns none.
    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        self.supervisor.log_redactor().learn_at(&request.secret_paths, request.properties.expose());
        let type_name = request.resource_type.clone();
        let message = pb::CreateRequest::from((context, request));
        match self.call(context, message, async |mut client, request| client.create(request).await).await {
            Ok((answer, millis)) => {
                Ok(self.identifiers.complete(&type_name, answer.into_outcome(&self.plugin_name(), millis)?))
            }
            Err(error) => error.into_progress(Operation::Create),
        }
    }

    async fn read(&self, context: &CallContext, mut request: ReadRequest) -> Result<ReadResult, PluginError> {
        self.confine(context, &mut request.target_config).await?;
        let message = pb::ReadRequest::from((context, request));
        let send = async |mut client: Client, request| client.read(request).await;
        let (answer, millis) = self.call(context, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        self.supervisor.log_redactor().learn_at(&request.secret_paths, request.desired_properties.expose());
        let message = pb::UpdateRequest::from((context, request));
        match self.call(context, message, async |mut client, request| client.update(request).await).await {
            Ok((answer, millis)) => answer.into_outcome(&self.plugin_name(), millis),
            Err(error) => error.into_progress(Operation::Update),
        }
    }

    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        let message = pb::DeleteRequest::from((context, request));
        match self.call(context, message, async |mut client, request| client.delete(request).await).await {
            Ok((answer, millis)) => answer.into_outcome(&self.plugin_name(), millis),
            Err(error) => error.into_progress(Operation::Delete),
        }
    }

    /// Asks the plugin to check a planned change against the live object.
    async fn review_change(
        &self,
        context: &CallContext,
        request: ReviewRequest,
    ) -> Result<Review, PluginError> {
        self.ask_for_review(context, request).await
    }

    /// Asks which other objects would be deleted along with the given ones.
    async fn list_contents(
        &self,
        context: &CallContext,
        request: ContentsRequest,
    ) -> Result<Vec<Contents>, PluginError> {
        let message = pb::ContentsRequest::from((context, request));
        let send = async |mut client: Client, request| match client.list_contents(request).await {
            // The call is optional.
            Err(status) if status.code() == Code::Unimplemented => {
                Ok(Response::new(pb::ContentsResponse::from(Ok(Vec::<Contents>::new()))))
            }
            answered => answered,
        };
        let (answer, millis) = self.call(context, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    /// Asks for the identities of the objects in a group, such as a Terraform module.
    async fn identify_objects(
        &self,
        context: &CallContext,
        request: IdentifyRequest,
    ) -> Result<Vec<ObjectIdentity>, PluginError> {
        // Unlike the other optional calls, this one has no default: a plugin that has groups must implement it.
        let message = pb::IdentifyRequest::from((context, request));
        let send = async |mut client: Client, request| client.identify_objects(request).await;
        let (answer, millis) = self.call(context, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    /// Deletes the old object of a replacement, with an ordinary delete if the process does not implement the call.
    async fn delete_replaced(
        &self,
        context: &CallContext,
        request: DeleteReplacedRequest,
    ) -> Result<ProgressResult, PluginError> {
        let delete = request.delete.clone();
        let message = pb::DeleteReplacedRequest::from((context, request));
        let send = async |mut client: Client, request| match client.delete_replaced(request).await {
            Err(status) if status.code() == Code::Unimplemented => Ok(Response::new(None)),
            answered => answered.map(|response| response.map(Some)),
        };
        match self.call(context, message, send).await {
            Ok((Some(answer), millis)) => answer.into_outcome(&self.plugin_name(), millis),
            Ok((None, _)) => self.delete(context, delete).await,
            Err(error) => error.into_progress(Operation::Delete),
        }
    }

    /// Polls an operation that is in progress.
    async fn status(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<ProgressResult, PluginError> {
        let type_name = request.resource_type.clone();
        let is_named = request.native_id.is_some();
        let message = pb::StatusRequest::from((context, request));
        let send = async |mut client: Client, request| client.status(request).await;
        let (answer, millis) = self.call(context, message, send).await?;
        let result = answer.into_outcome(&self.plugin_name(), millis)?;
        // A create that was polled without a native id may finish without one too.
        Ok(if is_named { result } else { self.identifiers.complete(&type_name, result) })
    }

    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let message = pb::ListRequest::from((context, request));
        let send = async |mut client: Client, request| client.list(request).await;
        let (answer, millis) = self.call(context, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    /// Asks what would prevent the deletion of these objects.
    async fn delete_blockers(
        &self,
        context: &CallContext,
        objects: &[(TypeName, NativeId)],
    ) -> Result<Vec<DeleteBlocker>, PluginError> {
        let message = pb::DeleteBlockersRequest::from((context, objects));
        let send = async |mut client: Client, request| client.delete_blockers(request).await;
        let (answer, millis) = self.call(context, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    async fn validate(&self, request: ValidateRequest) -> Result<Vec<PropertyProblem>, PluginError> {
        self.validate_one(self.validation(request)).await
    }

    async fn validate_batch(
        &self,
        requests: Vec<ValidateRequest>,
    ) -> Vec<Result<Vec<PropertyProblem>, PluginError>> {
        self.validate_all(requests).await
    }

    /// Creates an object and returns its private bytes. Here and in the next four methods, a type that keeps no private
    /// bytes gets the plain call.
    async fn create_with_private(
        &self,
        context: &CallContext,
        mut request: CreateRequest,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let named_in = NamedIn::Properties(request.properties.expose());
        let _code = self.attach_code(context, named_in, &mut request.target_config).await?;
        if !self.abilities(&request.resource_type).keeps_private() {
            return self.create(context, request).await.map(WithPrivate::from);
        }
        self.supervisor.log_redactor().learn_at(&request.secret_paths, request.properties.expose());
        self.apply(context, optional::Call::Create((context, request).into()), None).await
    }

    async fn read_with_private(
        &self,
        context: &CallContext,
        mut request: ReadRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ReadResult>, PluginError> {
        let named_in = NamedIn::State(private.as_ref());
        let _code = self.attach_code(context, named_in, &mut request.target_config).await?;
        if !self.abilities(&request.resource_type).keeps_private() {
            return self.read(context, request).await.map(WithPrivate::from);
        }
        self.read_private(context, request, private).await
    }

    async fn update_with_private(
        &self,
        context: &CallContext,
        mut request: UpdateRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let named_in = NamedIn::Change(request.desired_properties.expose(), private.as_ref());
        let _code = self.attach_code(context, named_in, &mut request.target_config).await?;
        if !self.abilities(&request.resource_type).keeps_private() {
            return self.update(context, request).await.map(WithPrivate::from);
        }
        self.supervisor.log_redactor().learn_at(&request.secret_paths, request.desired_properties.expose());
        self.apply(context, optional::Call::Update((context, request).into()), private).await
    }

    async fn delete_with_private(
        &self,
        context: &CallContext,
        mut request: DeleteRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let named_in = NamedIn::State(private.as_ref());
        let _code = self.attach_code(context, named_in, &mut request.target_config).await?;
        if !self.abilities(&request.resource_type).keeps_private() {
            return self.delete(context, request).await.map(WithPrivate::from);
        }
        self.apply(context, optional::Call::Delete((context, request).into()), private).await
    }

    async fn status_with_private(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        if !self.abilities(&request.resource_type).keeps_private() {
            return self.status(context, request).await.map(WithPrivate::from);
        }
        self.apply(context, optional::Call::Status((context, request).into()), None).await
    }

    /// Asks the plugin how it would carry out a change, for example in place or by replacement.
    async fn plan_change(
        &self,
        context: &CallContext,
        mut request: PlanChangeRequest,
    ) -> Result<Opinion, PluginError> {
        let named_in = NamedIn::Change(request.properties.expose(), request.private.as_ref());
        let _code = self.attach_code(context, named_in, &mut request.target_config).await?;
        self.supervisor.log_redactor().learn_at(&request.secret_paths, request.properties.expose());
        let message = pb::PlanChangeRequest::from((context, request));
        let send = async |mut client: Client, request: Request<pb::PlanChangeRequest>| {
            client.plan_change(request).await.map(|response| {
                let found = findings::read(response.metadata());
                response.map(|answer| (answer, found))
            })
        };
        let ((answer, found), millis) = self.call(context, message, send).await?;
        let mut opinion = answer.into_outcome(&self.plugin_name(), millis)?;
        opinion.findings = found.ok_or_else(|| self.nonsense("its findings cannot be decoded".to_owned()))?;
        Ok(opinion)
    }

    async fn import(
        &self,
        context: &CallContext,
        mut request: ImportRequest,
    ) -> Result<Option<Imported>, PluginError> {
        let named_in = NamedIn::import(&request.source);
        let _code = self.attach_code(context, named_in, &mut request.target_config).await?;
        let message = pb::ImportRequest::from((context, request));
        let send = async |mut client: Client, request| client.import(request).await;
        let (answer, millis) = self.call(context, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    /// Reads a data source.
    async fn read_data(
        &self,
        context: &CallContext,
        mut request: DataRequest,
    ) -> Result<DataResult, PluginError> {
        self.confine(context, &mut request.target_config).await?;
        self.supervisor.log_redactor().learn_at(&request.secret_paths, request.properties.expose());
        let message = pb::DataRequest::from((context, request));
        let send = async |mut client: Client, request| client.read_data(request).await;
        let (answer, millis) = self.call(context, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    /// Tells the plugin that it may discard the receipts of these calls. A failure is only logged.
    async fn release_receipts(&self, tokens: &[ClientToken]) {
        let message = pb::ReleaseReceiptsRequest::from(tokens);
        let send = async |mut client: Client, request| client.release_receipts(request).await;
        if self.call_within(self.supervisor.limits().validate, None, message, send).await.is_err() {
            tracing::debug!(plugin = self.supervisor.name(), "cannot release receipts");
        }
    }

    /// Asks the plugin to stop an unfinished call. A failure is only logged.
    async fn cancel(&self, context: &CallContext, request: CancelRequest) {
        let message = pb::CancelRequest::from((context, request));
        let send = async |mut client: Client, request| client.cancel(request).await;
        if self.call(context, message, send).await.is_err() {
            tracing::warn!(plugin = self.supervisor.name(), "cannot stop an unfinished call");
        }
    }
}
