//! A forma as JSON, and documents as YAML.

pub use formwork_forma_model::wire::*;

use pkl_data::render::yaml::{Options, document};
use pkl_data::tree::Tree;
use serde_json::Value;

/// A document as YAML.
///
/// # Errors
/// The renderer's message, if it rejects the document.
pub fn yaml(value: &Value) -> Result<String, String> {
    document(&tree(value), &Options::default()).map_err(|error| error.message)
}

/// Converts JSON to the input of Pkl's YAML renderer.
fn tree(value: &Value) -> Tree {
    match value {
        Value::Null => Tree::Null,
        Value::Bool(value) => Tree::Bool(*value),
        Value::Number(number) => match number.as_i64() {
            Some(number) => Tree::Int(number),
            None => Tree::Float(number.as_f64().unwrap_or_default()),
        },
        Value::String(text) => Tree::String(text.as_str().into()),
        Value::Array(items) => Tree::List(items.iter().map(tree).collect()),
        Value::Object(members) => {
            let entry = |(key, value): (&String, &Value)| (Tree::String(key.as_str().into()), tree(value));
            Tree::Map(members.iter().map(entry).collect())
        }
    }
}
