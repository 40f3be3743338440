//! The wire protocols of model providers. Each submodule encodes a request's body and decodes the response. No I/O.

mod anthropic;
mod bedrock;
mod chat_completions;
mod gemini;
mod responses;

use super::reasoning::Block;
use super::request::Request;
use super::settings::Api;
use super::{Finish, Tokens};
use crate::Result;
use crate::egress::Outbound;
use crate::records::present;
use formwork_model::Json;
use serde::de::DeserializeOwned;
use serde_json::json;

/// An answer as a protocol has read it.
#[derive(Debug, PartialEq)]
pub(super) struct Draft {
    pub(super) blocks: Vec<Block>,
    pub(super) finish: Finish,
    pub(super) tokens: Tokens,
}

/// Reads an answer, whole or event by event. An error says what is wrong with it.
pub(super) trait Decoder: Send + Sync {
    /// Reads a whole answer.
    fn whole(&mut self, body: &Json) -> Result<(), String>;
    /// Reads one event of a stream, and returns the text that it adds.
    fn event(&mut self, event: &Json) -> Result<String, String>;
    /// The answer; `None` if it did not reach its end.
    fn finish(&mut self) -> Option<Draft>;
}

/// Gives a request its body and its protocol's headers.
pub(super) fn write(request: &Request<'_>, mut outbound: Outbound) -> Result<Outbound> {
    let mut body = present(&match request.api {
        Api::ChatCompletions => chat_completions::body(request),
        Api::Responses => responses::body(request)?,
        Api::Messages => anthropic::body(request),
        Api::Gemini => gemini::body(request),
        Api::Converse => bedrock::body(request)?,
    });
    // The provider's extra `config` adds members, but never overrides those of the request.
    fill(&mut body, request.settings.config.rest.expose());
    match request.api {
        Api::Responses => fill(&mut body, &responses::defaults(request)),
        Api::Messages => outbound = outbound.header("anthropic-version", anthropic::VERSION)?,
        _ => {}
    }
    Ok(outbound.json(&body))
}

/// Creates the decoder for the request's protocol.
pub(super) fn decoder(request: &Request<'_>) -> Box<dyn Decoder> {
    match request.api {
        Api::ChatCompletions => Box::new(chat_completions::ResponseDecoder::default()),
        Api::Responses => Box::new(responses::ResponseDecoder::default()),
        Api::Messages => Box::new(anthropic::ResponseDecoder::default()),
        Api::Gemini => Box::new(gemini::ResponseDecoder::default()),
        Api::Converse => Box::new(bedrock::ResponseDecoder::default()),
    }
}

/// Adds the members that an object lacks, at any depth.
fn fill(object: &mut Json, more: &Json) {
    let (Some(members), Some(more)) = (object.as_object_mut(), more.as_object()) else { return };
    for (name, value) in more {
        members.entry(name).and_modify(|own| fill(own, value)).or_insert_with(|| value.clone());
    }
}

/// An object without its nulls; null if nothing is left.
fn sparse(object: &Json) -> Json {
    Some(present(object)).filter(|left| *left != json!({})).unwrap_or_default()
}

/// A list; null if it is empty.
fn list<T: Into<Json>>(items: impl IntoIterator<Item = T>) -> Json {
    Some(items.into_iter().collect::<Json>()).filter(|all| *all != json!([])).unwrap_or_default()
}

/// The arguments of an earlier call, which are an object.
fn object(arguments: &str) -> Json {
    serde_json::from_str(arguments).unwrap_or_else(|_| json!({}))
}

/// The text, or `None` if it is blank. Most protocols reject blank text.
fn non_blank(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.trim().is_empty())
}

/// Joins neighbouring turns of one role, and drops empty ones.
fn joined(turns: impl IntoIterator<Item = (&'static str, Vec<Json>)>) -> Vec<(&'static str, Vec<Json>)> {
    let mut all: Vec<(&str, Vec<Json>)> = Vec::new();
    for (role, blocks) in turns {
        match all.last_mut() {
            Some((last, earlier)) if *last == role => earlier.extend(blocks),
            _ if blocks.is_empty() => {}
            _ => all.push((role, blocks)),
        }
    }
    all
}

/// The message of a provider's error object; `None` if the body has no error.
pub(super) fn error_message(body: &Json) -> Option<String> {
    let error = body.get("error").filter(|error| !error.is_null())?;
    Some(super::as_text(error.get("message").unwrap_or(error)))
}

/// Deserialises a response or an event. If it holds an error object, fails with that message.
fn parse<T: DeserializeOwned>(body: &Json) -> Result<T, String> {
    error_message(body).map_or(Ok(()), Err)?;
    serde_path_to_error::deserialize(body)
        .map_err(|error| format!("its answer is unreadable at `{}`", error.path()))
}

/// The error for a model that stopped neither at its end nor at a limit or a filter.
fn broke_off(reason: &str) -> String {
    format!("its answer broke off with the reason `{reason}`")
}

/// Tokens, where the input's count includes those from the cache.
fn tokens(input: u64, cached_tokens: u64, output_tokens: u64) -> Tokens {
    Tokens { input_tokens: input.saturating_sub(cached_tokens), cached_tokens, output_tokens }
}

#[cfg(test)]
mod tests;
