//! Calls of models: providers, their protocols, and routes between them.

mod chat;

pub use chat::{Completion, Message, Prompt, Tokens, ToolCall, ToolChoice, ToolSpec};

use crate::usage::Attribution;
use crate::{Error, Result, Runtime};
use formwork_model::Json;

/// Gets each piece of an answer's text as it arrives.
pub type OnText<'a> = &'a (dyn Fn(&str) + Send + Sync);

/// What is kept in memory.
#[derive(Debug, Default)]
pub struct State {}

/// Where a consumer's model comes from. With neither a provider nor a route it is the project's default route.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Binding {
    /// The provider.
    pub ai_provider_id: Option<String>,
    /// The route, which wins over the provider.
    pub model_route_id: Option<String>,
    /// The model, if not the provider's default.
    pub model: Option<String>,
}

impl Binding {
    /// The binding in the properties of an agent, a chat or a scorer.
    pub fn of(properties: &Json) -> Self {
        let text = |name: &str| properties[name].as_str().map(str::to_owned);
        Self {
            ai_provider_id: text("ai_provider_id"),
            model_route_id: text("model_route_id"),
            model: text("model"),
        }
    }
}

/// One call of a model outside any generation. It checks quotas and records usage, but checks no permission.
pub async fn complete(
    _runtime: &Runtime,
    _attribution: &Attribution,
    _binding: &Binding,
    _prompt: &Prompt,
    _on_text: Option<OnText<'_>>,
) -> Result<Completion> {
    std::future::ready(Err(Error::unsupported("Models cannot be called yet"))).await
}
