//! Converts a conversation to the turns that one protocol accepts, whichever providers produced its messages. No I/O.

use super::reasoning::Block;
use super::{Image, Message, replay};
use formwork_model::{Json, sha256_hex};
use std::collections::{HashMap, HashSet};

/// The longest id of a call that every protocol takes. OpenAI's chat completions set it.
const LONGEST_ID: usize = 40;
const LONGEST_NAME: usize = 64;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Turn {
    User { text: String, images: Vec<Image> },
    Model(Vec<Block>),
    Result { id: String, name: String, content: Json },
}

impl Turn {
    pub(super) fn user(text: impl Into<String>) -> Self {
        Self::User { text: text.into(), images: Vec::new() }
    }
}

/// The form of tool call id that a model accepts from other models.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ids {
    /// Any characters.
    Free,
    /// Letters, digits, `_` and `-`.
    Plain,
    /// Nine letters or digits.
    Short,
}

fn is_plain(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-')
}

impl Ids {
    /// Whether `id` has this form.
    pub(super) fn take(self, id: &str) -> bool {
        let fits = (1..=LONGEST_ID).contains(&id.len());
        match self {
            Self::Free => fits,
            Self::Plain => fits && id.chars().all(is_plain),
            Self::Short => id.len() == 9 && id.chars().all(|letter| letter.is_ascii_alphanumeric()),
        }
    }
}

/// The requirements of a model and protocol on the conversation.
#[derive(Clone, Copy)]
pub(super) struct Style<'a> {
    /// Whose reasoning is sent back, if anyone's.
    pub(super) origin: Option<&'a str>,
    pub(super) ids: Ids,
    /// Whether calls and results become text, for a protocol that takes them only with tools on offer.
    pub(super) calls_as_text: bool,
}

/// Sanitises a tool name, which a model may have made up, so that every protocol accepts it.
fn fit_name(name: &str) -> String {
    let fitted: String = name
        .chars()
        .map(|character| if is_plain(character) { character } else { '_' })
        .take(LONGEST_NAME)
        .collect();
    if fitted.is_empty() { "_".to_owned() } else { fitted }
}

/// Converts messages to turns. Call ids that the model would reject, or that repeat, are replaced in calls and results
/// alike.
pub(super) fn turns(messages: &[Message], style: Style<'_>) -> Vec<Turn> {
    let mut sent_as = HashMap::<String, String>::new();
    let mut used = HashSet::new();
    let turns = messages.iter().map(|message| match message {
        Message::User { content, images } => Turn::User { text: content.clone(), images: images.clone() },
        Message::Assistant { content, tool_calls, .. } if style.calls_as_text && !tool_calls.is_empty() => {
            let calls =
                tool_calls.iter().map(|call| format!("I called {} with {}.", call.tool_name, call.args));
            Turn::Model(std::iter::once(content.clone()).chain(calls).map(Block::text).collect())
        }
        Message::Assistant { content, tool_calls, reasoning } => {
            let own = reasoning
                .as_ref()
                .filter(|reasoning| style.origin.is_some_and(|origin| reasoning.is_from(origin)));
            let mut blocks = replay::blocks(content, tool_calls, own);
            for block in &mut blocks {
                let Block::Call { id, name, .. } = block else { continue };
                let stored = id.clone();
                // A model's own id goes back as it is: it may carry a signature. Formwork's own are plain.
                let is_fit = style.ids.take(id) || (own.is_some() && !matches!(style.ids, Ids::Short));
                if !is_fit || used.contains(id.as_str()) {
                    sha256_hex(format!("{}:{stored}", used.len()).as_bytes())[..9].clone_into(id);
                }
                used.insert(id.clone());
                sent_as.insert(stored, id.clone());
                *name = fit_name(name);
            }
            Turn::Model(blocks)
        }
        Message::Tool { tool_name, content, .. } if style.calls_as_text => {
            Turn::user(format!("The result of {tool_name}: {content}"))
        }
        Message::Tool { tool_call_id, tool_name, content } => Turn::Result {
            id: sent_as.get(tool_call_id).unwrap_or(tool_call_id).clone(),
            name: fit_name(tool_name),
            content: content.clone(),
        },
    });
    turns.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::models::{Reasoning, ToolCall};
    use serde_json::json;

    fn step(id: &str, reasoning: Option<Reasoning>) -> [Message; 2] {
        let call = ToolCall { id: id.into(), tool_name: "functions.look".into(), args: json!({}) };
        let tool_call_id = call.id.clone();
        let tool_name = call.tool_name.clone();
        [
            Message::Assistant { content: String::new(), tool_calls: vec![call], reasoning },
            Message::Tool { tool_call_id, tool_name, content: json!(1) },
        ]
    }

    /// The id of each call, which its result must share.
    fn ids(messages: &[Message], origin: &str, ids: Ids) -> Vec<String> {
        let turns = turns(messages, Style { origin: Some(origin), ids, calls_as_text: false });
        let pairs = turns.chunks(2).map(|pair| match pair {
            [Turn::Model(blocks), Turn::Result { id, name, .. }] => {
                assert!(matches!(blocks.last(), Some(Block::Call { id: called, .. }) if called == id));
                assert_eq!(name, "functions_look");
                id.clone()
            }
            other => panic!("{other:?}"),
        });
        pairs.collect()
    }

    #[test]
    fn ids_fit_the_protocol_stay_apart_and_return_unchanged_to_their_model() {
        let long = "x".repeat(90);
        let own = Some(Reasoning::new("first".into(), Vec::new()));
        let messages =
            [step(&long, own), step("functions.look:0", None), step("call_0", None), step("call_0", None)]
                .concat();
        assert_eq!(ids(&messages, "first", Ids::Free)[..3], [long.as_str(), "functions.look:0", "call_0"]);
        for rule in [Ids::Free, Ids::Plain, Ids::Short] {
            let sent = ids(&messages, "second", rule);
            assert!(sent.iter().all(|id| rule.take(id)), "{sent:?}");
            assert_eq!(sent.iter().collect::<HashSet<_>>().len(), 4);
        }
    }
}
