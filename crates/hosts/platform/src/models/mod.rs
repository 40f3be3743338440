//! Facts about providers and their models. Plans warn from them, and the agent runtime builds requests from them.

mod facts;
mod warnings;

pub use facts::{ModelFacts, Thinking};
pub(crate) use warnings::check_config;
pub use warnings::ignored_temperatures;

/// The fields of a request that hold the conversation or decide how its answer is read. `config` cannot set them.
pub const RESERVED_CONFIG: &[&str] = &[
    "background",
    "contents",
    "conversation",
    "input",
    "messages",
    "model",
    "modelId",
    "n",
    "previous_response_id",
    "stream",
    "system",
    "systemInstruction",
    "tool_choice",
    "toolConfig",
    "tools",
];
