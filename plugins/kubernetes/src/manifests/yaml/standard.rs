//! Reads the standard YAML that go-yaml rejects or cuts short, such as directives, or a second document after `...`.

use super::MAX_DEPTH;
use pkl_data::read::yaml;
use pkl_data::tree::Tree;
use serde_json::{Map, Value as Json};

/// The limit of a document's aliases of collections.
const MAX_ALIASES: usize = 10_000;

/// The documents of a text; `None` if it is invalid, or JSON cannot hold them.
pub(crate) fn parse_standard(text: &str) -> Option<Vec<Json>> {
    let options =
        yaml::Options { use_mapping: true, max_collection_aliases: MAX_ALIASES, ..Default::default() };
    yaml::parse_all(text, &options).ok()?.into_iter().map(|tree| json(tree, 0)).collect()
}

/// Converts a parsed value to JSON; `None` if JSON cannot hold it, or it is nested too deep.
fn json(tree: Tree, depth: usize) -> Option<Json> {
    match tree {
        _ if depth > MAX_DEPTH => None,
        Tree::Null => Some(Json::Null),
        Tree::Bool(value) => Some(value.into()),
        Tree::Int(value) => Some(value.into()),
        Tree::Float(value) if value.is_finite() => Some(value.into()),
        Tree::String(text) => Some((*text).into()),
        Tree::Listing(items) => items.into_iter().map(|item| json(item, depth + 1)).collect(),
        Tree::Mapping(entries) => object(entries, depth).map(Json::Object),
        _ => None,
    }
}

/// A mapping with its keys as strings, and with `<<` merged into it.
fn object(entries: Vec<(Tree, Tree)>, depth: usize) -> Option<Map<String, Json>> {
    let mut members = Map::new();
    for (key, value) in entries {
        let key = match json(key, depth + 1)? {
            Json::String(key) => key,
            Json::Array(_) | Json::Object(_) => return None,
            scalar => scalar.to_string(),
        };
        let merged = match json(value, depth + 1)? {
            Json::Array(merged) if key == "<<" => merged,
            merged if key == "<<" => vec![merged],
            value => {
                members.insert(key, value);
                continue;
            }
        };
        // A merged member never replaces one that is already there.
        for inherited in merged {
            let Json::Object(inherited) = inherited else { return None };
            for (key, value) in inherited {
                members.entry(key).or_insert(value);
            }
        }
    }
    Some(members)
}
