//! Converts a conversation to the turns that one protocol accepts, whichever providers produced its messages. No I/O.

use super::reasoning::{Block, Part, Reasoning};
use super::{Image, Message, ToolCall};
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
            let mut blocks = stored_blocks(content, tool_calls, own);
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

/// Converts a stored tool call to a block.
fn call_block(call: &ToolCall, extra: Json) -> Block {
    // Providers parse the arguments again, and would reject a model's malformed ones.
    let arguments = if call.args.is_object() { call.args.to_string() } else { "{}".to_owned() };
    Block::Call { id: call.id.clone(), name: call.tool_name.clone(), arguments, extra }
}

/// Rebuilds the blocks of a stored answer, in the order that its reasoning data recorded. The stored message takes
/// precedence, since its text may have been changed and its calls removed.
fn stored_blocks(mut text: &str, calls: &[ToolCall], reasoning: Option<&Reasoning>) -> Vec<Block> {
    let parts = reasoning.map_or(&[][..], |reasoning| &reasoning.parts);
    let last_text = parts.iter().rposition(|part| matches!(part, Part::Text { .. }));
    let mut blocks = Vec::new();
    let mut calls = calls.iter().collect::<Vec<_>>();
    for (index, part) in parts.iter().enumerate() {
        match part {
            Part::Thought(data) => blocks.push(Block::Thought(data.clone())),
            Part::Text { bytes, extra } => {
                // The last text block takes all remaining text, in case its length has changed.
                let split = if Some(index) == last_text { None } else { text.split_at_checked(*bytes) };
                let (own, rest) = split.unwrap_or((text, ""));
                if !own.is_empty() {
                    blocks.push(Block::Text { text: own.to_owned(), extra: extra.clone() });
                }
                text = rest;
            }
            Part::Call { id, extra } => {
                let at = calls.iter().position(|call| call.id == *id);
                blocks.extend(at.map(|at| call_block(calls.remove(at), extra.clone())));
            }
        }
    }
    // Add the text and calls that the reasoning data does not mention, with the text before the calls.
    if !text.is_empty() {
        let at = blocks.iter().position(|block| matches!(block, Block::Call { .. }));
        blocks.insert(at.unwrap_or(blocks.len()), Block::text(text));
    }
    blocks.extend(calls.into_iter().map(|call| call_block(call, Json::Null)));
    // Providers reject a thought that led to nothing.
    while matches!(blocks.last(), Some(Block::Thought(_))) {
        blocks.pop();
    }
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize as _;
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

    #[test]
    fn a_stored_answer_gets_its_order_back_and_survives_changes() {
        let call = ToolCall { id: "c".into(), tool_name: "look".into(), args: json!({ "q": 1 }) };
        let first = Block::Thought(json!(1));
        let second = Block::Thought(json!(2));
        let signed = call_block(&call, json!("signed"));
        let given =
            vec![first.clone(), Block::text("Één. "), second.clone(), Block::text("Two."), signed.clone()];
        let stored = json!(Reasoning::new("here".into(), given.clone()));
        let reasoning = Reasoning::deserialize(&stored).expect("it reads");
        let calls = [call];
        assert_eq!(stored_blocks("Één. Two.", &calls, Some(&reasoning)), given);
        assert_eq!(
            stored_blocks("é", &calls, Some(&reasoning)),
            [first.clone(), Block::text("é"), second, signed]
        );
        assert_eq!(stored_blocks("Één. ", &[], Some(&reasoning)), [first, Block::text("Één. ")]);
        assert_eq!(stored_blocks("Hi", &calls, None), [Block::text("Hi"), call_block(&calls[0], Json::Null)]);
    }
}
