//! Calls of models: providers, their protocols, and routes between them.
//!
//! `routing` picks a `provider`. That fits the prompt to its model (`request`), has one of the `protocols` write it,
//! sends it (`access`, `exchange`), and makes a `completion` of what the protocol has read.

mod access;
mod chat;
mod completion;
mod exchange;
mod image;
mod protocols;
mod provider;
mod reasoning;
mod request;
mod routing;
mod schemas;
mod settings;
mod transcript;

pub use crate::usage::Tokens;
pub use chat::{Completion, Finish, Message, Options, Prompt, ToolCall, ToolChoice, ToolSpec};
pub(crate) use formwork_model::as_text;
pub use image::Image;
pub use reasoning::Reasoning;

pub(crate) use routing::Models;

use crate::usage::{self, Attribution};
use crate::{Result, Runtime};
use formwork_model::Json;

/// Gets each piece of an answer's text as it arrives.
pub type OnText<'a> = &'a (dyn Fn(&str) + Send + Sync);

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
    pub fn from_properties(properties: &Json) -> Self {
        let text = |name: &str| properties[name].as_str().map(str::to_owned);
        Self {
            ai_provider_id: text("ai_provider_id"),
            model_route_id: text("model_route_id"),
            model: text("model"),
        }
    }
}

/// One call of a model outside any generation. It checks quotas and records usage, but checks no permission.
///
/// # Errors
/// Also those of [`Completion::check`], so the answer is whole.
pub async fn complete(
    runtime: &Runtime,
    attribution: &Attribution,
    binding: &Binding,
    prompt: &Prompt,
    on_text: Option<OnText<'_>>,
) -> Result<Completion> {
    let models = Models::from_binding(runtime, &attribution.caller.project, binding).await?;
    usage::admit(runtime, attribution).await?;
    let completion = models.complete(runtime, attribution, prompt, on_text).await?;
    completion.check().map(|()| completion)
}

/// The items of a list; none for any other value.
pub(crate) fn items(value: &Json) -> &[Json] {
    value.as_array().map_or(&[], Vec::as_slice)
}
