//! The calls that check a plan's resources: `Validate` and `ReviewChange`. A call for each resource would take longer
//! than the rest of the plan, so they are batched or left out where the plugin allows it.

use super::Hosted;
use crate::launch::Client;
use formwork_model::module_call::NAMESPACE;
use formwork_plugin::wire::{NO_REVIEWS, TIMEOUT_OF_EACH, pb};
use formwork_plugin::{CallContext, PluginError, PropertyProblem, Review, ReviewRequest, ValidateRequest};
use futures_util::future::join_all;
use prost::Message as _;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tonic::{Code, Request, Response};

/// The largest batch, in bytes. Larger requests gain nothing from sharing a call.
const LARGEST_BATCH: usize = 1 << 20;

/// The time that a plugin has to answer a batch, after one of its validations has timed out.
const TIME_TO_ANSWER: Duration = Duration::from_secs(2);

type Validated = Result<Vec<PropertyProblem>, PluginError>;

/// The calls that a plugin has said it does not answer.
#[derive(Default)]
pub(super) struct UnsupportedCalls {
    reviews: AtomicBool,
    batches: AtomicBool,
}

impl Hosted {
    /// Asks the plugin to review a planned change. The review is empty if the plugin does not implement the call.
    pub(super) async fn ask_for_review(
        &self,
        context: &CallContext,
        request: ReviewRequest,
    ) -> Result<Review, PluginError> {
        if self.omitted.reviews.load(Relaxed) {
            return Ok(Review::default());
        }
        if let Some(desired) = &request.desired_properties {
            self.supervisor.log_redactor().learn_at(&request.secret_paths, desired.expose());
        }
        let message = pb::ReviewRequest::from((context, request));
        let send = async |mut client: Client, request| match client.review_change(request).await {
            // The call is optional.
            Err(status) if status.code() == Code::Unimplemented => {
                Ok(Response::new(Ok(Review::default()).into()))
            }
            answered => answered.inspect(|response| {
                // With this header, the plugin says that it never reviews, so later calls are skipped.
                self.omitted.reviews.fetch_or(response.metadata().contains_key(NO_REVIEWS), Relaxed);
            }),
        };
        let (answer, millis) = self.call(context, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    /// Converts a request to its message, and registers its secrets for redaction from the plugin's log.
    pub(super) fn validation(&self, request: ValidateRequest) -> pb::ValidateRequest {
        self.supervisor.log_redactor().learn_at(&request.secret_paths, request.properties.expose());
        request.into()
    }

    /// Validates one resource with a call of its own.
    pub(super) async fn validate_one(&self, message: pb::ValidateRequest) -> Validated {
        let send = async |mut client: Client, request| client.validate(request).await;
        let (answer, millis) = self.call_within(self.time_to_validate(), None, message, send).await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    /// Validates several resources, in one call if possible and otherwise concurrently. The results are in order.
    pub(super) async fn validate_all(&self, requests: Vec<ValidateRequest>) -> Vec<Validated> {
        let batch = pb::ValidateBatchRequest {
            requests: requests.into_iter().map(|request| self.validation(request)).collect(),
        };
        let is_worth_a_batch = batch.requests.len() > 1 && batch.encoded_len() <= LARGEST_BATCH;
        if is_worth_a_batch
            && !self.omitted.batches.load(Relaxed)
            && let Some(answers) = self.validate_together(batch.clone()).await
        {
            return answers;
        }
        let calls: Vec<_> = batch.requests.into_iter().map(|request| self.validate_one(request)).collect();
        join_all(calls).await
    }

    /// Makes one call for a batch. `None` means that each request needs a call of its own.
    async fn validate_together(&self, batch: pb::ValidateBatchRequest) -> Option<Vec<Validated>> {
        let count = batch.requests.len();
        let time_of_each = self.time_to_validate();
        let millis = u64::try_from(time_of_each.as_millis()).unwrap_or(u64::MAX);
        let send = async |mut client: Client, mut request: Request<pb::ValidateBatchRequest>| {
            request.metadata_mut().insert(TIMEOUT_OF_EACH, millis.into());
            match client.validate_batch(request).await {
                Err(status) if status.code() == Code::Unimplemented => Ok(Response::new(None)),
                answered => answered.map(|response| response.map(|batch| Some(batch.responses))),
            }
        };
        let answered = self.call_within(time_of_each.saturating_add(TIME_TO_ANSWER), None, batch, send).await;
        match answered.map_err(PluginError::from) {
            Ok((Some(answers), _)) if answers.len() == count => Some(
                answers.into_iter().map(|answer| answer.into_outcome(&self.plugin_name(), millis)).collect(),
            ),
            Ok((Some(answers), _)) => {
                let error = self.nonsense(format!("it gave {} answers to {count} requests", answers.len()));
                Some(vec![Err(error); count])
            }
            // Stop batching if the call is not implemented, or times out as a whole, which does not show which resource
            // is slow. That happens with a plugin that ignores the timeout per request, and may run them in sequence.
            Ok((None, _)) | Err(PluginError::Deadline { .. }) => {
                self.omitted.batches.store(true, Relaxed);
                None
            }
            Err(error) => Some(vec![Err(error); count]),
        }
    }

    /// The timeout of one validation.
    fn time_to_validate(&self) -> Duration {
        // A plugin that runs a provider or a module may have to start the provider first.
        let starts_provider =
            self.report.description.provider_version.is_some() || &*self.namespace == NAMESPACE;
        let factor = if starts_provider { 10 } else { 1 };
        self.supervisor.limits().validate * factor
    }
}
