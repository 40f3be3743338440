//! Encodes requests for Google's `generateContent`, in the Gemini API and in Vertex AI, and decodes its responses.

use super::{Decoder, Draft, broke_off, joined, list, non_blank, object, parse, sparse, tokens};
use crate::models::reasoning::Block;
use crate::models::request::Request;
use crate::models::settings::Kind;
use crate::models::transcript::Turn;
use crate::models::{Finish, Image, Tokens, ToolChoice};
use crate::records::present;
use formwork_model::Json;
use formwork_platform::models::Thinking;
use serde::Deserialize;
use serde_json::json;

/// Google's stand-in for the signature of a call that the model did not make.
pub(super) const UNSIGNED: &str = "skip_thought_signature_validator";
/// The role of results here. They are sent as a user's turn, but apart from what the user says.
const RESULTS: &str = "results";

/// Escapes a tool's name for Gemini, which rejects a leading digit or `-`. Any name that does not begin with a letter
/// gets a `_` in front, so that distinct names stay distinct.
fn sent_name(name: &str) -> String {
    if name.starts_with(|first: char| first.is_ascii_alphabetic()) {
        name.to_owned()
    } else {
        format!("_{name}")
    }
}

/// Reverses [`sent_name`].
fn own_name(sent: String) -> String {
    sent.strip_prefix('_').filter(|name| sent_name(name) == sent).map(str::to_owned).unwrap_or(sent)
}

/// Builds the request body. Null members are removed before it is sent.
pub(super) fn body(request: &Request<'_>) -> Json {
    let options = &request.options;
    let contents = joined(request.turns.iter().map(|next| turn(request, next))).into_iter();
    let contents = contents
        .map(|(role, parts)| json!({ "role": if role == RESULTS { "user" } else { role }, "parts": parts }));
    let functions = list(request.tools.iter().map(|tool| {
        json!({ "name": sent_name(&tool.name), "description": tool.description, "parametersJsonSchema": tool.parameters })
    }));
    let calling = match &request.tool_choice {
        ToolChoice::Auto => Json::Null,
        ToolChoice::Required => json!({ "mode": "ANY" }),
        ToolChoice::Named(name) => json!({ "mode": "ANY", "allowedFunctionNames": [sent_name(name)] }),
    };
    let thinking = options.reasoning_effort.as_deref().and_then(|effort| request.facts.thinking(effort));
    let thinking = thinking.map(|thinking| match thinking {
        Thinking::Budget(budget) => json!({ "thinkingBudget": budget }),
        Thinking::Level(level) => json!({ "thinkingLevel": level.to_ascii_uppercase() }),
    });
    let generation = json!({
        "maxOutputTokens": options.max_tokens,
        "temperature": request.temperature,
        "topP": options.top_p,
        "stopSequences": list(options.stop.clone()),
        "seed": options.seed,
        "responseMimeType": request.schema.as_ref().map(|_| "application/json"),
        "responseJsonSchema": if options.any_object { None } else { request.schema.as_ref() },
        "thinkingConfig": thinking,
    });
    json!({
        "systemInstruction": request.instructions.as_ref().map(|text| json!({ "parts": [{ "text": text }] })),
        "contents": list(contents),
        "tools": functions.is_array().then(|| json!([{ "functionDeclarations": functions }])),
        "toolConfig": sparse(&json!({ "functionCallingConfig": calling })),
        "generationConfig": sparse(&generation),
    })
}

/// Encodes an image as a part. For a URL, the media type is guessed from its extension.
fn image(image: &Image) -> Json {
    match image {
        Image::Data { media_type, data } => json!({ "inlineData": { "mimeType": media_type, "data": data } }),
        Image::Url { url } => {
            let path = url.split(['?', '#']).next().unwrap_or_default().to_ascii_lowercase();
            let format = path
                .rsplit('.')
                .next()
                .filter(|extension| matches!(*extension, "png" | "gif" | "webp"))
                .unwrap_or("jpeg");
            json!({ "fileData": { "mimeType": format!("image/{format}"), "fileUri": url } })
        }
    }
}

/// Encodes a turn as its role and parts.
fn turn(request: &Request<'_>, turn: &Turn) -> (&'static str, Vec<Json>) {
    // Vertex rejects the ids of calls.
    let id_of = |id: &String| (request.settings.kind != Kind::Vertex).then(|| id.clone());
    match turn {
        Turn::User { text, images } => {
            let text = non_blank(text).map(|text| json!({ "text": text }));
            ("user", text.into_iter().chain(images.iter().map(image)).collect())
        }
        Turn::Model(blocks) => {
            // Only the first call of a turn has a signature.
            let mut unsigned = request.facts.requires_signature().then_some(UNSIGNED);
            let parts = blocks.iter().filter_map(|block| match block {
                Block::Thought(part) => Some(part.clone()),
                Block::Text { text, extra } => {
                    Some(json!({ "text": non_blank(text)?, "thoughtSignature": extra }))
                }
                Block::Call { id, name, arguments, extra } => {
                    let call = json!({ "id": id_of(id), "name": sent_name(name), "args": object(arguments) });
                    let signature = extra.as_str().or(unsigned.take());
                    Some(json!({ "functionCall": present(&call), "thoughtSignature": signature }))
                }
            });
            ("model", parts.map(|part| present(&part)).collect())
        }
        Turn::Result { id, name, content } => {
            let result =
                json!({ "id": id_of(id), "name": sent_name(name), "response": { "output": content } });
            (RESULTS, vec![json!({ "functionResponse": present(&result) })])
        }
    }
}

/// An answer, or a piece of one.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Chunk {
    candidates: Option<Vec<Candidate>>,
    prompt_feedback: Option<Feedback>,
    usage_metadata: Option<Usage>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Feedback {
    block_reason: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Candidate {
    content: Option<Content>,
    finish_reason: Option<String>,
}

#[derive(Deserialize)]
struct Content {
    parts: Option<Vec<Part>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Part {
    text: Option<String>,
    thought: Option<bool>,
    thought_signature: Option<String>,
    function_call: Option<Call>,
}

#[derive(Deserialize)]
struct Call {
    id: Option<String>,
    name: String,
    #[serde(default)]
    args: Json,
}

#[derive(Deserialize)]
struct Usage {
    #[serde(rename = "promptTokenCount")]
    prompt: Option<u64>,
    #[serde(default, rename = "toolUsePromptTokenCount")]
    of_tools: u64,
    #[serde(default, rename = "cachedContentTokenCount")]
    cached: u64,
    #[serde(default, rename = "candidatesTokenCount")]
    answer: u64,
    #[serde(default, rename = "thoughtsTokenCount")]
    thoughts: u64,
}

/// An answer so far.
#[derive(Default)]
pub(super) struct ResponseDecoder {
    blocks: Vec<Block>,
    finish: Option<Finish>,
    tokens: Tokens,
}

/// Translates a finish reason. An unknown one is an error.
fn finish(reason: &str) -> Result<Finish, String> {
    match reason {
        "STOP" => Ok(Finish::Stop),
        "MAX_TOKENS" | "CONTINUATION" => Ok(Finish::Length),
        "SAFETY"
        | "RECITATION"
        | "LANGUAGE"
        | "BLOCKLIST"
        | "PROHIBITED_CONTENT"
        | "SPII"
        | "MODEL_ARMOR"
        | "IMAGE_SAFETY"
        | "IMAGE_PROHIBITED_CONTENT"
        | "IMAGE_RECITATION" => Ok(Finish::ContentFilter),
        reason => Err(broke_off(reason)),
    }
}

impl ResponseDecoder {
    /// Takes in a part, and returns the text that it adds.
    fn take(&mut self, Part { text, thought, thought_signature, function_call }: Part) -> String {
        let text = text.unwrap_or_default();
        let signature = json!(thought_signature);
        if let Some(Call { id, name, args }) = function_call {
            let id = id.unwrap_or_default();
            let name = own_name(name);
            self.blocks.push(Block::Call { id, name, arguments: args.to_string(), extra: signature });
            return String::new();
        }
        // A thought is not part of the answer's text. It is kept, for sending back, only if it is signed.
        if thought == Some(true) {
            let part = json!({ "text": text, "thought": true, "thoughtSignature": signature });
            self.blocks.extend(thought_signature.map(|_| Block::Thought(part)));
            return String::new();
        }
        match self.blocks.last_mut() {
            // In a stream, the signature of a text comes with its last piece.
            Some(Block::Text { text: before, extra }) if extra.is_null() => {
                before.push_str(&text);
                *extra = signature;
            }
            _ => self.blocks.push(Block::Text { text: text.clone(), extra: signature }),
        }
        text
    }
}

impl Decoder for ResponseDecoder {
    /// Decodes a response that was not streamed, which has the same form as a chunk.
    fn whole(&mut self, body: &Json) -> Result<(), String> {
        self.event(body)?;
        if !self.blocks.is_empty() {
            self.finish.get_or_insert(Finish::Other);
        }
        Ok(())
    }

    /// Decodes one chunk, and returns the answer text that it adds.
    fn event(&mut self, event: &Json) -> Result<String, String> {
        let Chunk { candidates, prompt_feedback, usage_metadata } = parse(event)?;
        if let Some(Usage { prompt: Some(prompt), of_tools, cached, answer, thoughts }) = usage_metadata {
            self.tokens = tokens(prompt.saturating_add(of_tools), cached, answer.saturating_add(thoughts));
        }
        if prompt_feedback.is_some_and(|feedback| feedback.block_reason.is_some()) {
            self.finish = Some(Finish::ContentFilter);
        }
        let Some(Candidate { content, finish_reason }) = candidates.into_iter().flatten().next() else {
            return Ok(String::new());
        };
        if let Some(reason) =
            finish_reason.filter(|reason| !matches!(reason.as_str(), "" | "FINISH_REASON_UNSPECIFIED"))
        {
            self.finish = Some(finish(&reason)?);
        }
        Ok(content
            .and_then(|content| content.parts)
            .into_iter()
            .flatten()
            .map(|part| self.take(part))
            .collect())
    }

    /// Returns the answer, or `None` if no finish reason arrived.
    fn finish(&mut self) -> Option<Draft> {
        let Self { blocks, finish, tokens } = std::mem::take(self);
        Some(Draft { blocks, finish: finish?, tokens })
    }
}
