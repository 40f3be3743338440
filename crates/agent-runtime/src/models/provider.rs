//! One request to one provider.

use super::{Completion, OnText, Prompt, ToolCall, anthropic, openai};
use crate::egress::{self, Answer, Events, Outbound};
use crate::{Error, Record, Result, Runtime};
use formwork_http::{Method, Url};
use formwork_model::{Json, Secret};
use formwork_secret::Redactor;
use serde_json::json;
use std::time::Duration;

/// The code of every failure of a provider.
pub(super) const FAILED: &str = "AI_PROVIDER_ERROR";
/// The largest whole answer, in bytes.
const LARGEST: usize = 8 << 20;
/// The largest streamed answer. Each token comes in a frame of a few hundred bytes.
const LARGEST_STREAM: usize = 64 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protocol {
    OpenAi,
    Anthropic,
}

/// Reads an answer, whole or event by event.
pub(super) trait Decoder: Send {
    /// Reads a whole answer.
    fn whole(&mut self, body: &Json) -> Result<(), String>;
    /// Reads one event of a stream, and returns the text that it adds.
    fn event<'e>(&mut self, event: &'e Json) -> Result<&'e str, String>;
    /// The answer; `None` if it did not reach its end.
    fn finish(&mut self) -> Option<Completion>;
}

/// A tool call from the text of its arguments.
pub(super) fn tool_call(id: String, tool_name: String, arguments: &str) -> ToolCall {
    let args =
        if matches!(arguments.trim(), "" | "null") { json!({}) } else { egress::json_or_text(arguments) };
    ToolCall { id, tool_name, args }
}

/// A model at a provider.
pub(super) struct Endpoint {
    pub(super) record: Record,
    /// The vendor (`openai`).
    pub(super) kind: String,
    pub(super) model: String,
    protocol: Protocol,
    url: Url,
    /// Whether the URL is the operator's, and not a deployed resource's.
    trusted: bool,
    is_url_secret: bool,
    secret_id: Option<String>,
    max_tokens: Option<u64>,
    /// What the provider's own properties hold of secrets.
    secrets: Redactor,
}

impl Endpoint {
    /// Checks a provider's settings.
    pub(super) fn of(runtime: &Runtime, record: Record, model: Option<&str>) -> Result<Self> {
        let opened = runtime.open(&record)?;
        let text = |name: &str| opened.expose()[name].as_str().filter(|text| !text.is_empty());
        let (id, kind) = (&record.id, text("provider").unwrap_or_default());
        let misconfigured = |problem: &str| {
            Error::new(400, "AI_PROVIDER_MISCONFIGURED", format!("The AI provider '{id}' {problem}"))
                .with("ai_provider_id", id.as_str())
        };
        let vendor = match kind {
            "ollama" => Some(runtime.variable("OLLAMA_BASE_URL").unwrap_or("http://localhost:11434".into())),
            "openai" => Some("https://api.openai.com/v1".to_owned()),
            "xai" => Some("https://api.x.ai/v1".to_owned()),
            "groq" => Some("https://api.groq.com/openai/v1".to_owned()),
            "anthropic" => Some("https://api.anthropic.com/v1".to_owned()),
            "custom" | "gateway" => None,
            _ => {
                return Err(Error::unsupported(format!(
                    "The AI provider '{id}' is of the kind `{kind}`, which Formwork cannot call. If it has an \
                     OpenAI-compatible API, set `provider: custom` and its `base_url`."
                )));
            }
        };
        let own = text("base_url");
        if own.is_none() && text("secret_id").is_none() && vendor.is_some() && kind != "ollama" {
            return Err(misconfigured("has no API key: set `secret_id`"));
        }
        let base =
            own.or(vendor.as_deref()).ok_or_else(|| misconfigured("has no address: set `base_url`"))?;
        let protocol = if kind == "anthropic" { Protocol::Anthropic } else { Protocol::OpenAi };
        let url = address(base, protocol, kind == "ollama" || kind == "anthropic")
            .ok_or_else(|| misconfigured("has an address that is not an http or https URL"))?;
        let model = model.or(text("default_model"));
        let model = model.ok_or_else(|| misconfigured("has no `default_model`, and no `model` was named"))?;
        let config = &opened.expose()["config"];
        if let Some(name) = config.as_object().and_then(|all| all.keys().find(|name| *name != "max_tokens")) {
            return Err(Error::unsupported(format!(
                "The AI provider '{id}' has `config.{name}`, which Formwork does not apply. Remove it: only \
                 `config.max_tokens` is used."
            )));
        }
        let max_tokens = config.get("max_tokens").map(|most| {
            most.as_u64().ok_or_else(|| misconfigured("has a `config.max_tokens` that is not a whole number"))
        });
        Ok(Self {
            kind: kind.to_owned(),
            model: model.to_owned(),
            protocol,
            url,
            trusted: own.is_none() && kind == "ollama",
            is_url_secret: own.is_some() && record.text("base_url").is_none(),
            secret_id: text("secret_id").map(str::to_owned),
            max_tokens: max_tokens.transpose()?,
            secrets: crate::tools::sealed_values(&record, opened.expose()),
            record,
        })
    }

    /// Asks once. The key is read now, and is in nothing that comes back.
    pub(super) async fn ask(
        &self,
        runtime: &Runtime,
        prompt: &Prompt,
        on_text: Option<OnText<'_>>,
        timeout: Duration,
    ) -> Result<Completion> {
        let mut secrets = self.secrets.clone();
        let key = match &self.secret_id {
            Some(id) => Some(runtime.secret(&self.record.project, id).await?),
            None => None,
        };
        if let Some(key) = &key {
            secrets.add(key);
        }
        let request = self.request(prompt, key.as_ref(), on_text.is_some(), timeout)?;
        let answered = self.exchange(runtime, request, prompt, on_text, &secrets).await;
        let mut completion = answered.map_err(|error| self.failure(error).redacted(&secrets))?;
        completion.content = egress::cleaned(&secrets, &completion.content);
        for call in &mut completion.tool_calls {
            call.id = egress::cleaned(&secrets, &call.id);
            call.tool_name = egress::cleaned(&secrets, &call.tool_name);
            egress::redact(&secrets, &mut call.args);
        }
        completion.model.clone_from(&self.model);
        Ok(completion)
    }

    fn request(
        &self,
        prompt: &Prompt,
        key: Option<&Secret<String>>,
        stream: bool,
        timeout: Duration,
    ) -> Result<Outbound> {
        let max_body = if stream { LARGEST_STREAM } else { LARGEST };
        let request = Outbound::new(Method::POST, self.url.clone());
        let request = Outbound { timeout, max_body, trusted: self.trusted, ..request };
        let key = key.map(|key| key.expose().trim());
        match self.protocol {
            Protocol::OpenAi => {
                let mut body = openai::body(&self.model, prompt, stream);
                if let Some(most) = self.max_tokens {
                    // OpenAI's reasoning models reject the older name, and other servers ignore the newer.
                    body[if self.kind == "openai" { "max_completion_tokens" } else { "max_tokens" }] =
                        json!(most);
                }
                let request = request.json(&body);
                let Some(key) = key else { return Ok(request) };
                request.header("authorization", Secret::new(format!("Bearer {key}")).expose())
            }
            Protocol::Anthropic => {
                let body = anthropic::body(&self.model, prompt, stream, self.max_tokens);
                let request = request.json(&body).header("anthropic-version", anthropic::VERSION)?;
                let Some(key) = key else { return Ok(request) };
                request.header("x-api-key", key)
            }
        }
    }

    async fn exchange(
        &self,
        runtime: &Runtime,
        request: Outbound,
        prompt: &Prompt,
        on_text: Option<OnText<'_>>,
        secrets: &Redactor,
    ) -> Result<Completion> {
        let mut arriving = runtime.egress.open(request).await?;
        if !arriving.status.is_success() {
            return Err(refusal(&arriving.whole().await?, secrets));
        }
        let mut decoder: Box<dyn Decoder> = match self.protocol {
            Protocol::OpenAi => Box::new(openai::Reading::default()),
            Protocol::Anthropic => Box::new(anthropic::Reading::new(prompt)),
        };
        let broken = |problem: String| Error::new(502, FAILED, shortened(&problem, secrets)).transient(true);
        let not_json = |_| broken("its answer is not JSON".to_owned());
        let tell = |text: &str| {
            if let Some(on_text) = on_text.filter(|_| !text.is_empty()) {
                on_text(&egress::cleaned(secrets, text));
            }
        };
        let is_stream = arriving.is_event_stream();
        if is_stream {
            let mut events = Events::default();
            'stream: while let Some(piece) = arriving.next().await? {
                for data in events.feed(&piece) {
                    if data == "[DONE]" {
                        break 'stream;
                    }
                    let event: Json = serde_json::from_str(&data).map_err(not_json)?;
                    tell(decoder.event(&event).map_err(broken)?);
                }
            }
        } else {
            let body: Json = serde_json::from_slice(&arriving.whole().await?.body).map_err(not_json)?;
            decoder.whole(&body).map_err(broken)?;
        }
        let completion = decoder.finish().ok_or_else(|| broken("its answer ended too early".to_owned()))?;
        if !is_stream {
            tell(&completion.content);
        }
        Ok(completion)
    }

    fn failure(&self, error: Error) -> Error {
        if error.code == egress::BLOCKED {
            return error.with("ai_provider_id", self.record.id.as_str());
        }
        let class = match error.meta["provider_status_code"].as_u64() {
            Some(429) => Some("rate_limited"),
            Some(408) => Some("timeout"),
            _ if error.code == egress::TIMEOUT => Some("timeout"),
            _ => error.transient.then_some("provider_error"),
        };
        // Only the origin: a login, a path or a query may hold a key.
        let (model, origin) = (&self.model, self.url.origin().ascii_serialization());
        let provider = self.record.text("name").unwrap_or(&self.record.id);
        let place = if self.is_url_secret { String::new() } else { format!(" at {origin}") };
        let message =
            format!("The model `{model}` of the AI provider '{provider}'{place} failed: {}", error.message);
        let failure = Error { status: 502, code: FAILED.to_owned(), message, ..error };
        failure.with("ai_provider_id", self.record.id.as_str()).with("error_class", class)
    }
}

/// A provider's text for a message. Secrets go first, so that none is cut in two and missed.
fn shortened(text: &str, secrets: &Redactor) -> String {
    egress::excerpt(&secrets.redact(text), 1000).to_owned()
}

/// What a provider says in an error object; `None` if the value is none.
pub(super) fn complaint(body: &Json) -> Option<String> {
    let error = body.get("error").filter(|error| !error.is_null())?;
    Some(super::as_text(error.get("message").unwrap_or(error)))
}

fn refusal(answer: &Answer, secrets: &Redactor) -> Error {
    let (status, text) = (answer.status.as_u16(), String::from_utf8_lossy(&answer.body));
    let said = complaint(&egress::json_or_text(&text)).unwrap_or_else(|| text.to_string());
    let error = Error::new(502, FAILED, format!("HTTP {status}: {}", shortened(said.trim(), secrets)))
        .with("provider_status_code", status)
        .transient(matches!(status, 408 | 429 | 500..));
    let wait = answer.headers.get("retry-after").and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
    match wait {
        Some(seconds) => error.with("retry_after_seconds", seconds),
        None => error,
    }
}

/// The URL to post to. With `adds_version`, `/v1` is added to a base that lacks it.
fn address(base: &str, protocol: Protocol, adds_version: bool) -> Option<Url> {
    let mut url = Url::parse(base).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    let path = url.path().trim_end_matches('/');
    let version = if adds_version && !path.ends_with("/v1") { "/v1" } else { "" };
    let last = if protocol == Protocol::Anthropic { "messages" } else { "chat/completions" };
    let path = format!("{path}{version}/{last}");
    url.set_path(&path);
    Some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_base_url_keeps_its_path_and_query_and_gets_its_version_once() {
        for (base, protocol, adds, expected) in [
            ("http://h:1", Protocol::OpenAi, true, Some("http://h:1/v1/chat/completions")),
            ("http://h/v1/", Protocol::OpenAi, true, Some("http://h/v1/chat/completions")),
            ("https://h/ai?v=2", Protocol::OpenAi, false, Some("https://h/ai/chat/completions?v=2")),
            ("https://h/", Protocol::Anthropic, true, Some("https://h/v1/messages")),
            ("h:11434", Protocol::OpenAi, true, None),
        ] {
            assert_eq!(address(base, protocol, adds).as_ref().map(Url::as_str), expected);
        }
    }
}
