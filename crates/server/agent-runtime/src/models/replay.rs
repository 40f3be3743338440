//! Puts a stored answer and its reasoning together again. No I/O.

use super::ToolCall;
use super::reasoning::{Block, Part, Reasoning};
use formwork_model::Json;

/// Converts a stored tool call to a block.
fn call_block(call: &ToolCall, extra: Json) -> Block {
    // Providers parse the arguments again, and would reject a model's malformed ones.
    let arguments = if call.args.is_object() { call.args.to_string() } else { "{}".to_owned() };
    Block::Call { id: call.id.clone(), name: call.tool_name.clone(), arguments, extra }
}

/// Rebuilds the blocks of a stored answer, in the order that its reasoning data recorded. The stored message takes
/// precedence, since its text may have been changed and its calls removed.
pub(super) fn blocks(mut text: &str, calls: &[ToolCall], reasoning: Option<&Reasoning>) -> Vec<Block> {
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
        assert_eq!(blocks("Één. Two.", &calls, Some(&reasoning)), given);
        assert_eq!(blocks("é", &calls, Some(&reasoning)), [first.clone(), Block::text("é"), second, signed]);
        assert_eq!(blocks("Één. ", &[], Some(&reasoning)), [first, Block::text("Één. ")]);
        assert_eq!(blocks("Hi", &calls, None), [Block::text("Hi"), call_block(&calls[0], Json::Null)]);
    }
}
