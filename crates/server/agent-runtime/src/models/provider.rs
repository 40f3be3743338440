//! Calls one model at one provider. If the provider rejects a feature of the request, such as a sampling setting, the
//! call is repeated without it. Each dropped feature is a [`Concession`].

use super::access::{self, Credential};
use super::exchange::Exchange;
use super::request::{Concession, Request};
use super::settings::{Api, Kind, Settings};
use super::{Completion, OnText, Prompt, completion, protocols};
use crate::egress::{self, Outbound};
use crate::{Code, Error, Record, Result, Runtime};
use formwork_http::{Method, Url};
use formwork_model::{Json, ProjectId};
use formwork_secret::Redactor;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The largest whole answer, in bytes.
const LARGEST: usize = 8 << 20;
/// The largest streamed answer. Each token comes in a frame of a few hundred bytes.
const LARGEST_STREAM: usize = 64 << 20;

/// The properties that an error may show. A value from a secret is still encrypted here, and so is not a string.
#[derive(Deserialize)]
struct PublicProperties {
    #[serde(default)]
    name: Json,
    #[serde(default)]
    base_url: Json,
}

/// A model at a provider.
pub(super) struct Endpoint {
    pub(super) settings: Settings,
    project: ProjectId,
    base: Url,
    /// How errors name it.
    title: String,
    /// The secrets in the provider's own properties.
    secrets: Redactor,
    /// The request features that the provider refused in earlier calls.
    conceded: Mutex<Vec<Concession>>,
}

/// The state that the attempts of one call share.
struct Call<'a> {
    runtime: &'a Runtime,
    prompt: &'a Prompt,
    on_text: Option<OnText<'a>>,
    timeout: Duration,
    credential: Credential,
    secrets: Redactor,
    /// Whether any text has been passed to `on_text`.
    has_told: AtomicBool,
}

impl Call<'_> {
    /// Redacts a piece of the answer, and passes it to the streaming callback.
    fn tell(&self, text: &str) {
        if let Some(on_text) = self.on_text
            && !text.is_empty()
        {
            self.has_told.store(true, Ordering::Relaxed);
            on_text(&egress::cleaned(&self.secrets, text));
        }
    }
}

/// A kind of failure after which another attempt may succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Class {
    RateLimited,
    Timeout,
    ProviderError,
}

/// The fields of a failure's `meta`.
#[derive(Default, Deserialize)]
pub(super) struct FailureFacts {
    provider_status_code: Option<u64>,
    pub(super) error_class: Option<Class>,
    pub(super) retry_after_seconds: Option<u64>,
}

impl FailureFacts {
    pub(super) fn from_error(error: &Error) -> Self {
        Self::deserialize(&error.meta).unwrap_or_default()
    }
}

impl Endpoint {
    /// Checks a provider's settings.
    pub(super) fn from_record(runtime: &Runtime, record: &Record, model: Option<&str>) -> Result<Self> {
        let opened = runtime.open(record)?;
        let settings = Settings::read(record, &opened, model)?;
        let base = access::base(&settings, runtime.variable("OLLAMA_BASE_URL"))?;
        let PublicProperties { name, base_url } = record.properties()?;
        // Only the origin: a login, a path or a query may hold a key.
        let is_secret = settings.base_url.is_some() && !base_url.is_string();
        let place =
            if is_secret { String::new() } else { format!(" at {}", base.origin().ascii_serialization()) };
        let name = name.as_str().unwrap_or(&record.id);
        Ok(Self {
            title: format!("The model `{}` of the AI provider '{name}'{place}", settings.model),
            secrets: crate::redaction::sealed_values(record, opened.expose()),
            project: record.project.clone(),
            conceded: Mutex::default(),
            settings,
            base,
        })
    }

    /// Calls the model, retrying without any features that the provider rejects. The API key is read for each call, and
    /// is redacted from the answer and from errors.
    pub(super) async fn ask(
        &self,
        runtime: &Runtime,
        prompt: &Prompt,
        on_text: Option<OnText<'_>>,
        timeout: Duration,
    ) -> Result<Completion> {
        let mut secrets = self.secrets.clone();
        let secret = match &self.settings.secret_id {
            Some(id) => Some(runtime.secret(&self.project, id).await?),
            None => None,
        };
        let credential = Credential::from_settings(&self.settings, secret.as_ref(), &mut secrets)?;
        let has_told = AtomicBool::new(false);
        let mut call = Call { runtime, prompt, on_text, timeout, credential, secrets, has_told };
        let answered = Box::pin(self.negotiate(&mut call)).await;
        let completion = answered.map_err(|error| self.failure(error).redacted(&call.secrets))?;
        // A server may ignore `stream`. The callback then gets the whole text at once.
        if !call.has_told.load(Ordering::Relaxed) {
            call.tell(&completion.content);
        }
        Ok(completion)
    }

    /// Chooses the protocol for a call, given the features that the provider has rejected so far.
    fn api(&self, prompt: &Prompt, conceded: &[Concession]) -> Api {
        let has_stop = !prompt.options.stop.is_empty();
        match access::api(&self.settings, &self.base) {
            _ if conceded.contains(&Concession::ChatCompletions) => Api::Responses,
            // Only chat completions have `stop`.
            Api::Responses if has_stop && self.settings.config.api.is_none() => Api::ChatCompletions,
            api => api,
        }
    }

    /// Sends the request, and drops one rejected feature after another until it succeeds or nothing is left to drop.
    async fn negotiate(&self, call: &mut Call<'_>) -> Result<Completion> {
        let host = self.base.origin().ascii_serialization();
        let mut conceded = self.conceded.lock().clone();
        let mut before_switch = None;
        loop {
            let api = self.api(call.prompt, &conceded);
            let stream = call.on_text.is_some();
            let request = Request::new(&self.settings, &host, api, call.prompt, stream, &conceded);
            let error = match self.attempt(call, &request).await {
                Ok(completion) => {
                    // Remember the concessions for later calls, except this one: their reasoning may be valid.
                    conceded.retain(|concession| *concession != Concession::Reasoning);
                    *self.conceded.lock() = conceded;
                    return Ok(completion);
                }
                Err(error) => error,
            };
            // Once text has reached the client, the request must not be sent again.
            let status = if call.has_told.load(Ordering::Relaxed) {
                0
            } else {
                FailureFacts::from_error(&error).provider_status_code.unwrap_or(0)
            };
            let Some(concession) = request
                .concession(status, &error.message)
                .filter(|concession| !conceded.contains(concession))
            else {
                // If the server has no Responses API either, its first error is the more useful one.
                return Err(if matches!(status, 404 | 405) { before_switch.unwrap_or(error) } else { error });
            };
            tracing::warn!(provider = self.settings.id, ?concession, "a model refused part of a request");
            if concession == Concession::ChatCompletions {
                before_switch = Some(error);
            }
            conceded.push(concession);
        }
    }

    /// Encodes, authenticates and sends one request, and decodes the answer.
    async fn attempt(&self, call: &mut Call<'_>, request: &Request<'_>) -> Result<Completion> {
        let Self { settings, base, .. } = self;
        let url = access::url(settings, base, &call.credential, request.api, request.stream)?;
        let outbound = Outbound {
            timeout: call.timeout,
            max_body: if request.stream { LARGEST_STREAM } else { LARGEST },
            // This address is the operator's, and not a deployed resource's.
            trusted: settings.kind == Kind::Ollama && settings.base_url.is_none(),
            ..Outbound::new(Method::POST, url)
        };
        let outbound = protocols::write(request, outbound)?;
        let outbound = call.credential.apply(call.runtime, settings, outbound, &mut call.secrets).await?;
        let call = &*call;
        let tell = |text: &str| call.tell(text);
        let exchange = Exchange { decoder: protocols::decoder(request), tell: &tell, secrets: &call.secrets };
        let draft = exchange.run(call.runtime, outbound).await?;
        Ok(completion::from_draft(draft, request, &call.prompt.messages, &call.secrets))
    }

    /// Turns a failed call into `AI_PROVIDER_ERROR`, with the provider's name and the class of failure that decides on
    /// retries.
    fn failure(&self, error: Error) -> Error {
        let error = error.with("ai_provider_id", self.settings.id.as_str());
        // The request was not sent, for a reason that the error gives.
        if error.status < 500 {
            return error;
        }
        let class = match FailureFacts::from_error(&error).provider_status_code {
            Some(429) => Some(Class::RateLimited),
            Some(408) => Some(Class::Timeout),
            _ if error.is(Code::UpstreamTimeout) => Some(Class::Timeout),
            _ => error.transient.then_some(Class::ProviderError),
        };
        let message = format!("{} failed: {}", self.title, error.message);
        let failure =
            Error { status: 502, code: Code::AiProviderError.as_str().to_owned(), message, ..error };
        failure.with("error_class", json!(class))
    }
}
