//! The reasoning data that a provider attaches to an answer, and that later requests must send back. No I/O.

use formwork_model::Json;
use serde::{Deserialize, Serialize};

/// A piece of a model's turn. `extra` is what its provider attached to it, or null.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Block {
    Thought(Json),
    Text { text: String, extra: Json },
    Call { id: String, name: String, arguments: String, extra: Json },
}

impl Block {
    pub(super) fn text(text: impl Into<String>) -> Self {
        Self::Text { text: text.into(), extra: Json::Null }
    }

    /// The provider's own data in it, or null.
    pub(super) fn opaque(&self) -> &Json {
        let (Self::Thought(data) | Self::Text { extra: data, .. } | Self::Call { extra: data, .. }) = self;
        data
    }
}

/// A provider's own data about one answer, such as signed thoughts. Store it with the answer, and show it to nobody.
/// It is sent back only to the provider and model that gave it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reasoning {
    /// A digest of the provider, address, protocol and model that gave the answer.
    origin: String,
    /// The answer's blocks in their order, which a signature may cover.
    pub(super) parts: Vec<Part>,
}

/// A block without the text and the call, which the message has.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Part {
    Thought(Json),
    Text { bytes: usize, extra: Json },
    Call { id: String, extra: Json },
}

impl Reasoning {
    pub(super) fn new(origin: String, blocks: Vec<Block>) -> Self {
        let parts = blocks.into_iter().map(|block| match block {
            Block::Thought(data) => Part::Thought(data),
            Block::Text { text, extra } => Part::Text { bytes: text.len(), extra },
            Block::Call { id, extra, .. } => Part::Call { id, extra },
        });
        Self { origin, parts: parts.collect() }
    }

    /// Whether it came from the provider, address, protocol and model with this digest.
    pub(super) fn is_from(&self, origin: &str) -> bool {
        self.origin == origin
    }
}
