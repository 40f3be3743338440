//! Wraps a resource plugin to log each call and report it to the monitor. Every method forwards to the plugin unchanged.

use super::{CallEnding, CallRecord, Monitor, PluginCall};
use crate::log;
use async_trait::async_trait;
use formwork_core_model::{ClientToken, Json, NativeId, Secret, TypeName};
use formwork_plugin::{
    CallContext, CallLimits, CancelRequest, Contents, ContentsRequest, CreateRequest, DataRequest,
    DataResult, DeleteBlocker, DeleteReplacedRequest, DeleteRequest, IdentifyRequest, ImportRequest,
    Imported, LabelConfig, ListRequest, ListResult, MatchFilter, ObjectIdentity, OperationErrorCode,
    OperationStatus, Opinion, PlanChangeRequest, PluginError, PluginType, Private, ProgressResult,
    PropertyProblem, RateLimitConfig, ReadRequest, ReadResult, Receipts, ResourcePlugin, Review,
    ReviewRequest, Scope, ScopeRequest, StatusRequest, TypeAbilities, UpdateRequest, ValidateRequest,
    WithPrivate,
};
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Instant;
use tracing::Span;

/// A plugin whose calls are recorded.
pub(crate) struct Monitored {
    inner: Arc<dyn ResourcePlugin>,
    namespace: Arc<str>,
    monitor: Option<Arc<dyn Monitor>>,
}

/// A call that is under way. It is recorded when it is dropped, which also happens when its caller stops waiting.
struct Call {
    outcome: CallEnding,
    began: Instant,
    /// Describes the call in the log.
    span: Span,
    record: Option<Box<dyn CallRecord>>,
}

impl Monitored {
    pub(crate) fn new(inner: Arc<dyn ResourcePlugin>, monitor: Option<Arc<dyn Monitor>>) -> Self {
        if let Some(monitor) = &monitor {
            monitor.registered(inner.namespace());
        }
        Self { namespace: inner.namespace().into(), inner, monitor }
    }

    /// Begins a call, and returns the context to make it in.
    fn begin<'c>(
        &self,
        name: &'static str,
        context: &'c CallContext,
        resource_type: Option<&TypeName>,
    ) -> (Call, Cow<'c, CallContext>) {
        let call = log::call_span(context).in_scope(|| self.open(name, Some(context), resource_type));
        let context = match call.record.as_ref().and_then(|record| record.traceparent()) {
            Some(trace) => Cow::Owned(CallContext { trace: Some(trace), ..context.clone() }),
            None => Cow::Borrowed(context),
        };
        (call, context)
    }

    fn begin_validation(&self, request: &ValidateRequest) -> Call {
        let span = log::resource_span(None, &request.label);
        span.in_scope(|| self.open("validate", None, Some(&request.resource_type)))
    }

    /// Reports that a call begins. It is logged now too, because it may never end.
    fn open(
        &self,
        name: &'static str,
        context: Option<&CallContext>,
        resource_type: Option<&TypeName>,
    ) -> Call {
        let span = tracing::debug_span!(
            "plugin",
            namespace = &*self.namespace,
            call = name,
            resource_type = resource_type.map(TypeName::as_str),
            attempt = context.map(|context| context.attempt)
        );
        span.in_scope(|| tracing::debug!(target: "formwork::call", "calling"));
        let call = PluginCall { namespace: &self.namespace, name, context, resource_type };
        let record = self.monitor.as_ref().map(|monitor| monitor.calling(&call));
        // The outcome stays a timeout if the call is dropped before it ends.
        Call { outcome: CallEnding::Timeout, began: Instant::now(), span, record }
    }
}

impl Call {
    /// Records the call's outcome, and returns its result unchanged. `problem` finds a failure that the provider
    /// reports inside an `Ok` result.
    fn end<T>(
        mut self,
        answer: Result<T, PluginError>,
        problem: impl FnOnce(&T) -> Option<CallEnding>,
    ) -> Result<T, PluginError> {
        self.outcome = match &answer {
            Ok(answer) => problem(answer).unwrap_or(CallEnding::Ok),
            Err(PluginError::Deadline { .. }) => CallEnding::Timeout,
            Err(PluginError::Unavailable { .. } | PluginError::Lost { .. }) => CallEnding::Unavailable,
            Err(_) => CallEnding::Error,
        };
        answer
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        let elapsed = self.began.elapsed();
        if let Some(record) = &mut self.record {
            record.end(self.outcome, elapsed);
        }
        let _entered = self.span.enter();
        let outcome = self.outcome.name();
        tracing::debug!(target: "formwork::call", outcome, elapsed_ms = elapsed.as_millis(), "ended");
    }
}

/// The outcome for a provider's error code.
fn ending_of(code: OperationErrorCode) -> CallEnding {
    match code {
        OperationErrorCode::NotFound => CallEnding::NotFound,
        OperationErrorCode::Throttling => CallEnding::Throttled,
        OperationErrorCode::AccessDenied => CallEnding::Denied,
        OperationErrorCode::ServiceUnavailable => CallEnding::Unavailable,
        OperationErrorCode::AlreadyExists | OperationErrorCode::InvalidRequest => CallEnding::Rejected,
        OperationErrorCode::InternalFailure | OperationErrorCode::NotStabilized => CallEnding::Error,
    }
}

/// The outcome if a write or status check reports a failure.
fn progress(result: &ProgressResult) -> Option<CallEnding> {
    result
        .error_code
        .map(ending_of)
        .or((result.operation_status == OperationStatus::Failure).then_some(CallEnding::Error))
}

/// The outcome if a read reports an error.
fn found(result: &ReadResult) -> Option<CallEnding> {
    result.error_code.map(ending_of)
}

// A method that fell back to its default would change what the plugin does.
#[deny(clippy::missing_trait_methods)]
#[async_trait]
impl ResourcePlugin for Monitored {
    fn namespace(&self) -> &str {
        self.inner.namespace()
    }

    fn types(&self) -> Vec<PluginType> {
        self.inner.types()
    }

    fn abilities(&self, resource_type: &TypeName) -> TypeAbilities {
        self.inner.abilities(resource_type)
    }

    fn provider_version(&self) -> Option<String> {
        self.inner.provider_version()
    }

    fn rate_limit(&self) -> RateLimitConfig {
        self.inner.rate_limit()
    }

    async fn call_limits(&self, resource_type: &TypeName) -> CallLimits {
        self.inner.call_limits(resource_type).await
    }

    fn discovery_filters(&self) -> Vec<MatchFilter> {
        self.inner.discovery_filters()
    }

    /// Passes on a target's secret, so that it is removed from the plugin's log.
    fn conceal(&self, secret: &Secret<Json>) {
        self.inner.conceal(secret);
    }

    fn label_config(&self) -> LabelConfig {
        self.inner.label_config()
    }

    async fn scope(&self, context: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        let (call, context) = self.begin("scope", context, None);
        call.end(self.inner.scope(&context, request).await, |_| None)
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let (call, context) = self.begin("create", context, Some(&request.resource_type));
        call.end(self.inner.create(&context, request).await, progress)
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let (call, context) = self.begin("read", context, Some(&request.resource_type));
        call.end(self.inner.read(&context, request).await, found)
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let (call, context) = self.begin("update", context, Some(&request.resource_type));
        call.end(self.inner.update(&context, request).await, progress)
    }

    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        let (call, context) = self.begin("delete", context, Some(&request.resource_type));
        call.end(self.inner.delete(&context, request).await, progress)
    }

    async fn review_change(
        &self,
        context: &CallContext,
        request: ReviewRequest,
    ) -> Result<Review, PluginError> {
        let (call, context) = self.begin("review_change", context, Some(&request.resource_type));
        call.end(self.inner.review_change(&context, request).await, |_| None)
    }

    async fn list_contents(
        &self,
        context: &CallContext,
        request: ContentsRequest,
    ) -> Result<Vec<Contents>, PluginError> {
        let (call, context) = self.begin("list_contents", context, None);
        call.end(self.inner.list_contents(&context, request).await, |_| None)
    }

    async fn identify_objects(
        &self,
        context: &CallContext,
        request: IdentifyRequest,
    ) -> Result<Vec<ObjectIdentity>, PluginError> {
        let (call, context) = self.begin("identify_objects", context, None);
        call.end(self.inner.identify_objects(&context, request).await, |_| None)
    }

    async fn delete_replaced(
        &self,
        context: &CallContext,
        request: DeleteReplacedRequest,
    ) -> Result<ProgressResult, PluginError> {
        let (call, context) = self.begin("delete", context, Some(&request.delete.resource_type));
        call.end(self.inner.delete_replaced(&context, request).await, progress)
    }

    async fn status(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<ProgressResult, PluginError> {
        let (call, context) = self.begin("status", context, Some(&request.resource_type));
        call.end(self.inner.status(&context, request).await, progress)
    }

    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let (call, context) = self.begin("list", context, Some(&request.resource_type));
        call.end(self.inner.list(&context, request).await, |list| list.error_code.map(ending_of))
    }

    async fn delete_blockers(
        &self,
        context: &CallContext,
        objects: &[(TypeName, NativeId)],
    ) -> Result<Vec<DeleteBlocker>, PluginError> {
        let (call, context) = self.begin("delete_blockers", context, None);
        call.end(self.inner.delete_blockers(&context, objects).await, |_| None)
    }

    async fn create_with_private(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let (call, context) = self.begin("create", context, Some(&request.resource_type));
        call.end(self.inner.create_with_private(&context, request).await, |response| {
            progress(&response.result)
        })
    }

    async fn read_with_private(
        &self,
        context: &CallContext,
        request: ReadRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ReadResult>, PluginError> {
        let (call, context) = self.begin("read", context, Some(&request.resource_type));
        call.end(self.inner.read_with_private(&context, request, private).await, |response| {
            found(&response.result)
        })
    }

    async fn update_with_private(
        &self,
        context: &CallContext,
        request: UpdateRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let (call, context) = self.begin("update", context, Some(&request.resource_type));
        call.end(self.inner.update_with_private(&context, request, private).await, |response| {
            progress(&response.result)
        })
    }

    async fn delete_with_private(
        &self,
        context: &CallContext,
        request: DeleteRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let (call, context) = self.begin("delete", context, Some(&request.resource_type));
        call.end(self.inner.delete_with_private(&context, request, private).await, |response| {
            progress(&response.result)
        })
    }

    async fn status_with_private(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let (call, context) = self.begin("status", context, Some(&request.resource_type));
        call.end(self.inner.status_with_private(&context, request).await, |response| {
            progress(&response.result)
        })
    }

    async fn plan_change(
        &self,
        context: &CallContext,
        request: PlanChangeRequest,
    ) -> Result<Opinion, PluginError> {
        let (call, context) = self.begin("plan_change", context, Some(&request.resource_type));
        call.end(self.inner.plan_change(&context, request).await, |_| None)
    }

    async fn import(
        &self,
        context: &CallContext,
        request: ImportRequest,
    ) -> Result<Option<Imported>, PluginError> {
        let (call, context) = self.begin("import", context, Some(&request.resource_type));
        call.end(self.inner.import(&context, request).await, |_| None)
    }

    async fn read_data(
        &self,
        context: &CallContext,
        request: DataRequest,
    ) -> Result<DataResult, PluginError> {
        let (call, context) = self.begin("read_data", context, Some(&request.resource_type));
        call.end(self.inner.read_data(&context, request).await, |_| None)
    }

    async fn cancel(&self, context: &CallContext, request: CancelRequest) {
        let (mut call, context) = self.begin("cancel", context, Some(&request.resource_type));
        self.inner.cancel(&context, request).await;
        call.outcome = CallEnding::Ok;
    }

    async fn validate(&self, request: ValidateRequest) -> Result<Vec<PropertyProblem>, PluginError> {
        let call = self.begin_validation(&request);
        call.end(self.inner.validate(request).await, |_| None)
    }

    async fn validate_batch(
        &self,
        requests: Vec<ValidateRequest>,
    ) -> Vec<Result<Vec<PropertyProblem>, PluginError>> {
        let calls: Vec<Call> = requests.iter().map(|request| self.begin_validation(request)).collect();
        let answers = self.inner.validate_batch(requests).await;
        calls.into_iter().zip(answers).map(|(call, answer)| call.end(answer, |_| None)).collect()
    }

    fn reviews_changes(&self) -> bool {
        self.inner.reviews_changes()
    }

    async fn attach_receipts(&self, receipts: Receipts) -> Result<(), PluginError> {
        self.inner.attach_receipts(receipts).await
    }

    async fn release_receipts(&self, tokens: &[ClientToken]) {
        self.inner.release_receipts(tokens).await;
    }

    fn token_scope(&self) -> Option<String> {
        self.inner.token_scope()
    }

    async fn shut_down(&self) {
        self.inner.shut_down().await;
    }
}
