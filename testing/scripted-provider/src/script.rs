//! What the provider was asked, and what it is to answer.

use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// A request as it arrived.
#[derive(Clone, Debug)]
pub struct Seen {
    /// The method.
    pub method: String,
    /// The path, still percent-encoded.
    pub path: String,
    /// The query, still percent-encoded.
    pub query: String,
    /// The headers, by their names in lower case.
    pub headers: BTreeMap<String, String>,
    /// The body; null if it is not JSON.
    pub body: Value,
    /// The body as text.
    pub text: String,
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A text, or the texts of a list of blocks.
fn text_of(content: &Value) -> String {
    let blocks = || items(content).iter().filter_map(|block| block["text"].as_str()).collect::<Vec<_>>();
    content.as_str().map_or_else(|| blocks().join("\n"), str::to_owned)
}

impl Seen {
    /// Whether it is a chat request, in either protocol.
    pub fn is_model_call(&self) -> bool {
        self.path == crate::openai::PATH || self.path == crate::anthropic::PATH
    }

    /// A header; empty if it is absent.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }

    /// The messages, in the protocol's own form.
    pub fn messages(&self) -> &[Value] {
        items(&self.body["messages"])
    }

    /// The system text.
    pub fn instructions(&self) -> String {
        let system = self.messages().iter().find(|message| message["role"] == "system");
        text_of(system.map_or(&self.body["system"], |message| &message["content"]))
    }

    /// The last text of a user.
    pub fn last_user_text(&self) -> String {
        let users = self.messages().iter().rev().filter(|message| message["role"] == "user");
        users.map(|message| text_of(&message["content"])).find(|text| !text.is_empty()).unwrap_or_default()
    }

    /// The results of all tool calls so far, parsed if they are JSON.
    pub fn tool_results(&self) -> Vec<Value> {
        let results = self.messages().iter().flat_map(|message| {
            let blocks = items(&message["content"]).iter().filter(|block| block["type"] == "tool_result");
            (message["role"] == "tool").then_some(message).into_iter().chain(blocks)
        });
        let texts = results.map(|result| text_of(&result["content"]));
        texts.map(|text| serde_json::from_str(&text).unwrap_or(Value::String(text))).collect()
    }

    /// The names of the tools on offer.
    pub fn tool_names(&self) -> Vec<&str> {
        let tools = items(&self.body["tools"]).iter();
        tools.filter_map(|tool| tool["function"]["name"].as_str().or(tool["name"].as_str())).collect()
    }

    /// The tool that the request forces: the named one, or the first if any must be called.
    pub fn forced_tool(&self) -> Option<&str> {
        let choice = &self.body["tool_choice"];
        if *choice == "required" || choice["type"] == "any" {
            return self.tool_names().first().copied();
        }
        choice["function"]["name"].as_str().or(choice["name"].as_str())
    }

    /// Checks what both protocols demand: a model, messages, and tool names of a limited alphabet.
    pub(crate) fn check(&self) -> Result<(), String> {
        if self.body["model"].as_str().is_none_or(str::is_empty) || self.messages().is_empty() {
            return Err("`model` and `messages` are required".to_owned());
        }
        let names = self.tool_names();
        for (index, name) in names.iter().enumerate() {
            let letters = name.bytes().all(|c| c.is_ascii_alphanumeric() || b"_-".contains(&c));
            if !letters || !(1..=64).contains(&name.len()) || names[..index].contains(name) {
                return Err(format!("the tool name `{name}` is invalid or repeated"));
            }
        }
        if names.is_empty() && (self.body.get("tools").is_some() || self.body.get("tool_choice").is_some()) {
            return Err("`tools` must not be empty, and `tool_choice` needs it".to_owned());
        }
        match self.forced_tool() {
            Some(forced) if !names.contains(&forced) => Err(format!("`{forced}` is not among the tools")),
            _ => Ok(()),
        }
    }
}

/// An answer to give. A model's answer counts 10 input tokens, 4 more from the cache, and 5 output tokens.
#[derive(Clone, Debug, Default)]
pub struct Reply {
    pub(crate) text: String,
    pub(crate) calls: Vec<(String, Value)>,
    pub(crate) raw: Option<(u16, String)>,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) cut: bool,
    pub(crate) delay: Duration,
}

impl Reply {
    /// The model says this.
    pub fn text(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    /// The model calls a tool. Arguments that are a JSON string are sent as that text, so they can be malformed.
    pub fn call(name: &str, args: Value) -> Self {
        Self::default().and_call(name, args)
    }

    /// The model also calls this tool.
    #[must_use]
    pub fn and_call(mut self, name: &str, args: Value) -> Self {
        self.calls.push((name.to_owned(), args));
        self
    }

    /// An error in the providers' shape, such as 429 or 503.
    pub fn error(status: u16, message: &str) -> Self {
        Self::json(status, &json!({ "type": "error", "error": { "type": "api_error", "message": message } }))
    }

    /// 200 with a body that is not JSON.
    pub fn malformed() -> Self {
        Self::raw(200, "{\"choices\": [{\"mess").header("content-type", "application/json")
    }

    /// This status and JSON.
    pub fn json(status: u16, body: &Value) -> Self {
        Self::raw(status, body.to_string()).header("content-type", "application/json")
    }

    /// This status and body.
    pub fn raw(status: u16, body: impl Into<String>) -> Self {
        Self { raw: Some((status, body.into())), ..Self::default() }
    }

    /// Adds a header to a raw answer.
    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Breaks the connection during a model's answer; in a stream, after the first word.
    #[must_use]
    pub fn cut(mut self) -> Self {
        self.cut = true;
        self
    }

    /// Waits this long before it answers.
    #[must_use]
    pub fn after(mut self, delay: Duration) -> Self {
        self.delay = delay;
        self
    }
}

/// The text of a call's arguments.
pub(crate) fn arguments(args: &Value) -> String {
    args.as_str().map_or_else(|| args.to_string(), str::to_owned)
}

/// A text in pieces of a few characters.
pub(crate) fn fragments(text: &str) -> Vec<String> {
    text.chars().collect::<Vec<_>>().chunks(7).map(|piece| piece.iter().collect()).collect()
}
