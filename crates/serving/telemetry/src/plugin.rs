//! Wraps a resource plugin to record a metric and a span for each call. Every method forwards to the plugin unchanged.

use crate::metrics::label;
use crate::{Recorder, Span};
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
use opentelemetry::KeyValue;
use opentelemetry::trace::SpanKind;
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Instant;

const OK: &str = "ok";
const NOT_FOUND: &str = "not_found";
const THROTTLED: &str = "throttled";
const TIMEOUT: &str = "timeout";
const ERROR: &str = "error";

/// A plugin whose calls are recorded.
pub(crate) struct Monitored {
    inner: Arc<dyn ResourcePlugin>,
    namespace: Arc<str>,
    recorder: Arc<Recorder>,
}

/// A call that is under way. It is recorded when it is dropped, which also happens when its caller stops waiting.
struct Call<'a> {
    plugin: &'a Monitored,
    name: &'static str,
    outcome: &'static str,
    began: Instant,
    span: Option<Span>,
}

impl Monitored {
    pub(crate) fn new(inner: Arc<dyn ResourcePlugin>, recorder: Arc<Recorder>) -> Self {
        // Create the series at zero, so that `increase()` sees its first event.
        drop(recorder.metrics.throttled.get_or_create(&[label("plugin", inner.namespace().to_owned())]));
        Self { namespace: inner.namespace().into(), inner, recorder }
    }

    /// Begins a call, and returns the context to make it in. Background work has no trace, and its calls get no span.
    fn begin<'c>(
        &self,
        name: &'static str,
        context: &'c CallContext,
        resource_type: Option<&TypeName>,
    ) -> (Call<'_>, Cow<'c, CallContext>) {
        // The parent span is that of the step or operation, or else that of the request.
        let within = self.recorder.operations.calling(context, &self.namespace);
        let parent = within.as_ref().or(context.trace.as_ref());
        let span = self.recorder.traces.as_ref().zip(parent).map(|(traces, parent)| {
            let mut attributes = vec![
                KeyValue::new("formwork.plugin", Arc::clone(&self.namespace)),
                KeyValue::new("formwork.attempt", i64::from(context.attempt)),
            ];
            attributes.extend(
                resource_type.map(|type_name| KeyValue::new("formwork.resource.type", type_name.to_string())),
            );
            attributes.extend(
                context
                    .label
                    .as_ref()
                    .map(|label| KeyValue::new("formwork.resource.label", label.to_string())),
            );
            traces.start(format!("{}/{name}", self.namespace), SpanKind::Client, Some(parent), attributes)
        });
        let context = match &span {
            Some(span) => Cow::Owned(CallContext { trace: Some(span.traceparent()), ..context.clone() }),
            None => Cow::Borrowed(context),
        };
        // The outcome stays `timeout` if the call is dropped before it ends.
        (Call { plugin: self, name, outcome: TIMEOUT, began: Instant::now(), span }, context)
    }
}

impl Call<'_> {
    /// Records the call's outcome, and returns its result unchanged. `problem` finds a failure that the provider
    /// reports inside an `Ok` result.
    fn end<T>(
        mut self,
        answer: Result<T, PluginError>,
        problem: impl FnOnce(&T) -> Option<&'static str>,
    ) -> Result<T, PluginError> {
        self.outcome = match &answer {
            Ok(answer) => problem(answer).unwrap_or(OK),
            Err(PluginError::Deadline { .. }) => TIMEOUT,
            Err(PluginError::Unavailable { .. } | PluginError::Lost { .. }) => "unavailable",
            Err(_) => ERROR,
        };
        answer
    }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        let metrics = &self.plugin.recorder.metrics;
        let plugin = label("plugin", self.plugin.namespace.to_string());
        let call = label("call", self.name);
        metrics.calls.get_or_create(&[plugin.clone(), call.clone(), label("outcome", self.outcome)]).inc();
        metrics
            .call_seconds
            .get_or_create(&[plugin.clone(), call])
            .observe(self.began.elapsed().as_secs_f64());
        if self.outcome == THROTTLED {
            metrics.throttled.get_or_create(&[plugin]).inc();
        }
        if let Some(span) = &mut self.span {
            span.set("formwork.outcome", self.outcome);
            if !matches!(self.outcome, OK | NOT_FOUND) {
                span.fail(self.outcome);
            }
        }
    }
}

/// The value of the `outcome` label for a provider's error code.
fn name_of(code: OperationErrorCode) -> &'static str {
    match code {
        OperationErrorCode::NotFound => NOT_FOUND,
        OperationErrorCode::Throttling => THROTTLED,
        OperationErrorCode::AccessDenied => "denied",
        OperationErrorCode::ServiceUnavailable => "unavailable",
        OperationErrorCode::AlreadyExists | OperationErrorCode::InvalidRequest => "rejected",
        OperationErrorCode::InternalFailure | OperationErrorCode::NotStabilized => ERROR,
    }
}

/// The outcome label if a write or status check reports a failure.
fn progress(result: &ProgressResult) -> Option<&'static str> {
    result.error_code.map(name_of).or((result.operation_status == OperationStatus::Failure).then_some(ERROR))
}

/// The outcome label if a read reports an error.
fn found(result: &ReadResult) -> Option<&'static str> {
    result.error_code.map(name_of)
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
        call.end(self.inner.list(&context, request).await, |list| list.error_code.map(name_of))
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
        call.outcome = OK;
    }

    async fn validate(&self, request: ValidateRequest) -> Result<Vec<PropertyProblem>, PluginError> {
        let call =
            Call { plugin: self, name: "validate", outcome: TIMEOUT, began: Instant::now(), span: None };
        call.end(self.inner.validate(request).await, |_| None)
    }

    async fn validate_batch(
        &self,
        requests: Vec<ValidateRequest>,
    ) -> Vec<Result<Vec<PropertyProblem>, PluginError>> {
        let began = Instant::now();
        let call = || Call { plugin: self, name: "validate", outcome: TIMEOUT, began, span: None };
        let calls: Vec<_> = std::iter::repeat_with(call).take(requests.len()).collect();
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
