//! The gRPC service of a plugin's process. Each method decodes its request, calls the [`ResourcePlugin`] method of the
//! same name, and encodes the result.

use super::About;
use crate::wire::{
    Announcement, CHECKS_KEY, Description, PROTOCOL, TIMEOUT_OF_EACH, TRACEPARENT, WireError, findings, pb,
    variable,
};
use crate::{CallContext, PluginError, Private, ResourcePlugin, ValidateRequest};
use formwork_model::{Label, OperationId, Secret, StackId};
use futures_util::FutureExt as _;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::task::JoinSet;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Response, Status};
use tracing::Instrument as _;

/// A plugin as a service.
pub(super) struct Service {
    plugin: Arc<dyn ResourcePlugin>,
    about: About,
    /// The handshake token, which only the first `Announce` call gets.
    token: Mutex<Option<Secret<String>>>,
}

impl Service {
    pub(super) fn new(plugin: Arc<dyn ResourcePlugin>, about: About, token: Secret<String>) -> Self {
        Self { plugin, about, token: Mutex::new(Some(token)) }
    }

    /// Awaits a call to the plugin, and turns a panic into an error. A debug log names its resource in each line.
    async fn outcome<T>(
        &self,
        context: &CallContext,
        call: impl Future<Output = Result<T, PluginError>>,
    ) -> Result<T, PluginError> {
        let span = tracing::debug_span!(
            target: "formwork::call",
            "call",
            operation = context.operation.as_ref().map(OperationId::as_str),
            stack = context.stack.as_ref().map(StackId::as_str),
            resource = context.label.as_ref().map(Label::as_str)
        );
        outcome(&*self.plugin, call).instrument(span).await
    }

    /// Runs each validation in a task of its own, so that one which blocks its thread delays no other. Those that
    /// have not ended after `millis` time out.
    async fn validate_each(
        &self,
        requests: Vec<ValidateRequest>,
        millis: Option<u64>,
    ) -> Vec<pb::ValidateResponse> {
        let timed_out = PluginError::Deadline {
            namespace: self.plugin.namespace().to_owned(),
            millis: millis.unwrap_or_default(),
        };
        // Each outcome is a timeout until its task reports.
        let mut outcomes = vec![Err(timed_out); requests.len()];
        // Dropping the set cancels the validations that are still running, as the end of a single call does.
        let mut running = JoinSet::new();
        for (position, request) in requests.into_iter().enumerate() {
            let plugin = Arc::clone(&self.plugin);
            running.spawn(async move { (position, outcome(&*plugin, plugin.validate(request)).await) });
        }
        let collect = async {
            while let Some(ended) = running.join_next().await {
                // A task catches its own panic, so it fails only when the runtime shuts down.
                if let Ok((position, outcome)) = ended {
                    outcomes[position] = outcome;
                }
            }
        };
        match millis {
            Some(millis) => _ = tokio::time::timeout(Duration::from_millis(millis), collect).await,
            None => collect.await,
        }
        outcomes.into_iter().map(Into::into).collect()
    }
}

/// Awaits a call, and turns a panic into a failure of that call alone.
async fn outcome<T>(
    plugin: &dyn ResourcePlugin,
    call: impl Future<Output = Result<T, PluginError>>,
) -> Result<T, PluginError> {
    let lost = |_| {
        // The panic's message went to standard error. It is not returned, since it may hold secrets of the request.
        let reason = "it panicked during the call".to_owned();
        Err(PluginError::Lost { namespace: plugin.namespace().to_owned(), reason })
    };
    AssertUnwindSafe(call).catch_unwind().await.unwrap_or_else(lost)
}

#[tonic::async_trait]
impl pb::plugin_server::Plugin for Service {
    /// Answers the handshake with the plugin's description and the token that proves this process's identity.
    async fn announce(
        &self,
        request: Request<pb::AnnounceRequest>,
    ) -> Result<Response<pb::Announcement>, Status> {
        let asked = request.into_inner();
        tracing::debug!(host = asked.host_version, theirs = asked.protocol, ours = PROTOCOL, "announcing");
        let token = self.token.lock().unwrap_or_else(PoisonError::into_inner).take();
        let token = token.ok_or_else(|| Status::failed_precondition("it was announced already"))?;
        let About { name, version } = self.about;
        let announcement = Announcement::of(&*self.plugin, name, version);
        let mut response = Response::new(announcement.into_message(token.into_exposed()));
        // A wrapper script may have dropped the variable.
        if std::env::var_os(variable::KEY).is_some() {
            response.metadata_mut().insert(CHECKS_KEY, MetadataValue::from_static("1"));
        }
        Ok(response)
    }

    async fn scope(&self, request: Request<pb::ScopeRequest>) -> Result<Response<pb::ScopeResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.scope(&context, request)).await.into()))
    }

    async fn get_call_limits(
        &self,
        request: Request<pb::CallLimitsRequest>,
    ) -> Result<Response<pb::CallLimits>, Status> {
        let resource_type = request.into_inner().resource_type.as_str().into();
        Ok(Response::new(self.plugin.call_limits(&resource_type).await.into()))
    }

    async fn create(
        &self,
        request: Request<pb::CreateRequest>,
    ) -> Result<Response<pb::ProgressResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.create(&context, request)).await.into()))
    }

    async fn read(&self, request: Request<pb::ReadRequest>) -> Result<Response<pb::ReadResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.read(&context, request)).await.into()))
    }

    async fn update(
        &self,
        request: Request<pb::UpdateRequest>,
    ) -> Result<Response<pb::ProgressResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.update(&context, request)).await.into()))
    }

    async fn delete(
        &self,
        request: Request<pb::DeleteRequest>,
    ) -> Result<Response<pb::ProgressResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.delete(&context, request)).await.into()))
    }

    async fn review_change(
        &self,
        request: Request<pb::ReviewRequest>,
    ) -> Result<Response<pb::ReviewResponse>, Status> {
        let (context, request) = read(request)?;
        let mut response =
            Response::new(self.outcome(&context, self.plugin.review_change(&context, request)).await.into());
        // Tell the host that it can skip this call from here on.
        if !self.plugin.reviews_changes() {
            response.metadata_mut().insert(crate::wire::NO_REVIEWS, MetadataValue::from_static("true"));
        }
        Ok(response)
    }

    async fn list_contents(
        &self,
        request: Request<pb::ContentsRequest>,
    ) -> Result<Response<pb::ContentsResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.list_contents(&context, request)).await.into()))
    }

    async fn identify_objects(
        &self,
        request: Request<pb::IdentifyRequest>,
    ) -> Result<Response<pb::IdentifyResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(
            self.outcome(&context, self.plugin.identify_objects(&context, request)).await.into(),
        ))
    }

    async fn delete_replaced(
        &self,
        request: Request<pb::DeleteReplacedRequest>,
    ) -> Result<Response<pb::ProgressResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.delete_replaced(&context, request)).await.into()))
    }

    async fn status(
        &self,
        request: Request<pb::StatusRequest>,
    ) -> Result<Response<pb::ProgressResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.status(&context, request)).await.into()))
    }

    async fn list(&self, request: Request<pb::ListRequest>) -> Result<Response<pb::ListResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.list(&context, request)).await.into()))
    }

    async fn delete_blockers(
        &self,
        request: Request<pb::DeleteBlockersRequest>,
    ) -> Result<Response<pb::DeleteBlockersResponse>, Status> {
        let (context, objects): (_, Vec<_>) = read(request)?;
        Ok(Response::new(
            self.outcome(&context, self.plugin.delete_blockers(&context, &objects)).await.into(),
        ))
    }

    async fn validate(
        &self,
        request: Request<pb::ValidateRequest>,
    ) -> Result<Response<pb::ValidateResponse>, Status> {
        let request = request.into_inner().try_into().map_err(unreadable)?;
        Ok(Response::new(outcome(&*self.plugin, self.plugin.validate(request)).await.into()))
    }

    /// Validates several resources concurrently, with the timeout that the metadata gives for each.
    async fn validate_batch(
        &self,
        request: Request<pb::ValidateBatchRequest>,
    ) -> Result<Response<pb::ValidateBatchResponse>, Status> {
        let millis =
            request.metadata().get(TIMEOUT_OF_EACH).and_then(|value| value.to_str().ok()?.parse().ok());
        let requests = request.into_inner().requests.into_iter().map(TryInto::try_into);
        let requests = requests.collect::<Result<Vec<ValidateRequest>, _>>().map_err(unreadable)?;
        let responses = self.validate_each(requests, millis).await;
        Ok(Response::new(pb::ValidateBatchResponse { responses }))
    }

    /// Reports the optional calls that each type implements.
    async fn describe(&self, _: Request<pb::DescribeRequest>) -> Result<Response<pb::Description>, Status> {
        Ok(Description::of(&*self.plugin).into_response())
    }

    /// Dispatches a create, update, delete or poll that carries the plugin's private bytes of the object.
    async fn apply_with_private(
        &self,
        request: Request<pb::PrivateApplyRequest>,
    ) -> Result<Response<pb::PrivateProgressResponse>, Status> {
        use pb::private_apply_request::Call;
        // The inner request is decoded with the outer one's metadata, which has the trace context.
        let (metadata, extensions, message) = request.into_parts();
        let plugin = &self.plugin;
        let private = message.private.map(Private::new);
        let outcome = match message.call.ok_or(WireError::Missing { field: "call" }).map_err(unreadable)? {
            Call::Create(call) => {
                let (context, request) = read(Request::from_parts(metadata, extensions, call))?;
                self.outcome(&context, plugin.create_with_private(&context, request)).await
            }
            Call::Update(call) => {
                let (context, request) = read(Request::from_parts(metadata, extensions, call))?;
                self.outcome(&context, plugin.update_with_private(&context, request, private)).await
            }
            Call::Delete(call) => {
                let (context, request) = read(Request::from_parts(metadata, extensions, call))?;
                self.outcome(&context, plugin.delete_with_private(&context, request, private)).await
            }
            Call::Status(call) => {
                let (context, request) = read(Request::from_parts(metadata, extensions, call))?;
                self.outcome(&context, plugin.status_with_private(&context, request)).await
            }
        };
        Ok(Response::new(outcome.into()))
    }

    async fn read_with_private(
        &self,
        request: Request<pb::PrivateReadRequest>,
    ) -> Result<Response<pb::PrivateReadResponse>, Status> {
        let (metadata, extensions, message) = request.into_parts();
        let call = Request::from_parts(metadata, extensions, message.read.unwrap_or_default());
        let (context, request) = read(call)?;
        let call = self.plugin.read_with_private(&context, request, message.private.map(Private::new));
        Ok(Response::new(self.outcome(&context, call).await.into()))
    }

    async fn plan_change(
        &self,
        request: Request<pb::PlanChangeRequest>,
    ) -> Result<Response<pb::PlanChangeResponse>, Status> {
        let (context, request) = read(request)?;
        let answer = self.outcome(&context, self.plugin.plan_change(&context, request)).await;
        let mut metadata = MetadataMap::new();
        if let Ok(opinion) = &answer {
            findings::write(&opinion.findings, &mut metadata);
        }
        let mut response = Response::new(pb::PlanChangeResponse::from(answer));
        *response.metadata_mut() = metadata;
        Ok(response)
    }

    async fn import(
        &self,
        request: Request<pb::ImportRequest>,
    ) -> Result<Response<pb::ImportResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.import(&context, request)).await.into()))
    }

    async fn read_data(
        &self,
        request: Request<pb::DataRequest>,
    ) -> Result<Response<pb::DataResponse>, Status> {
        let (context, request) = read(request)?;
        Ok(Response::new(self.outcome(&context, self.plugin.read_data(&context, request)).await.into()))
    }

    async fn attach_receipts(
        &self,
        request: Request<pb::AttachReceiptsRequest>,
    ) -> Result<Response<pb::Acknowledgement>, Status> {
        let receipts = request.into_inner().try_into().map_err(unreadable)?;
        let error = outcome(&*self.plugin, self.plugin.attach_receipts(receipts)).await.err();
        Ok(Response::new(pb::Acknowledgement { error: error.map(|error| error.to_string()) }))
    }

    async fn release_receipts(
        &self,
        request: Request<pb::ReleaseReceiptsRequest>,
    ) -> Result<Response<pb::Acknowledgement>, Status> {
        let tokens: Vec<_> = request.into_inner().try_into().map_err(unreadable)?;
        self.plugin.release_receipts(&tokens).await;
        Ok(Response::new(pb::Acknowledgement::default()))
    }

    async fn cancel(
        &self,
        request: Request<pb::CancelRequest>,
    ) -> Result<Response<pb::Acknowledgement>, Status> {
        let (context, request) = read(request)?;
        self.plugin.cancel(&context, request).await;
        Ok(Response::new(pb::Acknowledgement::default()))
    }
}

/// Decodes a request and its context. The trace context comes from the metadata.
fn read<M, T>(request: Request<M>) -> Result<(CallContext, T), Status>
where
    (CallContext, T): TryFrom<M, Error = WireError>,
{
    let trace = request.metadata().get(TRACEPARENT).and_then(|value| value.to_str().ok()).map(str::to_owned);
    let (context, read) = request.into_inner().try_into().map_err(unreadable)?;
    Ok((CallContext { trace, ..context }, read))
}

/// The gRPC status for a request that cannot be decoded.
#[expect(clippy::needless_pass_by_value, reason = "it is how errors are mapped")]
fn unreadable(error: WireError) -> Status {
    Status::invalid_argument(format!("the request makes no sense: {error}"))
}
