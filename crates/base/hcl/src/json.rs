//! Converts a configuration in the JSON syntax to blocks.

use hcl::edit::Ident;
use hcl::edit::expr::Expression;
use hcl::edit::structure::{Attribute, Block, BlockLabel};
use serde_json::Value;

/// The top-level blocks of a file.
pub(crate) fn blocks(text: &str) -> Result<Vec<Block>, String> {
    let document: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let mut blocks = Vec::new();
    for (kind, value) in members(&document)? {
        let labels = match kind.as_str() {
            "resource" | "data" | "ephemeral" => 2,
            "variable" | "output" | "module" | "provider" | "check" => 1,
            _ => 0,
        };
        collect(&Block::new(identifier(kind)?), labels, value, &mut blocks)?;
    }
    Ok(blocks)
}

/// Adds the blocks that begin like `head` and have `labels` more labels.
fn collect(head: &Block, labels: usize, value: &Value, blocks: &mut Vec<Block>) -> Result<(), String> {
    if let Value::Array(items) = value {
        return items.iter().try_for_each(|item| collect(head, labels, item, blocks));
    }
    let mut block = head.clone();
    for (key, value) in members(value)? {
        if labels > 0 {
            let mut labelled = head.clone();
            labelled.labels.push(BlockLabel::from(key.as_str()));
            collect(&labelled, labels - 1, value, blocks)?;
        } else if head.has_ident("terraform") && key == "required_providers" {
            let mut inner = Vec::new();
            collect(&Block::new(identifier(key)?), 0, value, &mut inner)?;
            for nested in inner {
                block.body.push(nested);
            }
        } else {
            block.body.push(Attribute::new(identifier(key)?, expression(value)?));
        }
    }
    if labels == 0 {
        blocks.push(block);
    }
    Ok(())
}

/// The members of an object, without its comment.
fn members(value: &Value) -> Result<Vec<(&String, &Value)>, String> {
    let object = value.as_object().ok_or("a block must be a JSON object")?;
    Ok(object.iter().filter(|(key, _)| *key != "//").collect())
}

fn identifier(name: &str) -> Result<Ident, String> {
    Ident::try_new(name).map_err(|_| format!("`{name}` is not a valid name"))
}

fn expression(value: &Value) -> Result<Expression, String> {
    hcl::to_expression(value).map(Expression::from).map_err(|error| error.to_string())
}
