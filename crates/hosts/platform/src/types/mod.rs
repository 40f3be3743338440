//! The types, one file each. Adding a type is adding a file and one line to a list in `registry`.

pub(crate) mod actor;
pub(crate) mod agent;
pub(crate) mod ai_provider;
pub(crate) mod api_key;
pub(crate) mod approval;
pub(crate) mod chat;
pub(crate) mod conversation;
pub(crate) mod dataset;
pub(crate) mod dataset_item;
pub(crate) mod document;
pub(crate) mod eval;
pub(crate) mod file;
pub(crate) mod generation;
pub(crate) mod guardrail;
pub(crate) mod ingestion_rule;
pub(crate) mod memory;
pub(crate) mod memory_entry;
pub(crate) mod message;
mod model_choice;
pub(crate) mod model_route;
pub(crate) mod orchestration;
pub(crate) mod policy;
pub(crate) mod project_price;
pub(crate) mod queued;
pub(crate) mod quota;
pub(crate) mod reported;
pub(crate) mod secret;
pub(crate) mod session;
pub(crate) mod task;
pub(crate) mod tool;
pub(crate) mod trace;
pub(crate) mod trigger;
pub(crate) mod trigger_firing;
pub(crate) mod version;
pub(crate) mod webhook;
pub(crate) mod webhook_delivery;
pub(crate) mod workflow;

use crate::findings::Findings;
use crate::node::{GAP, Node};
use formwork_core_model::{ErrorCode, Json, Kind, Path, PropertySchema};
use formwork_store_core::UniqueKey;
use serde_json::json;

/// A property of the kind `String`.
fn text(doc: &'static str) -> PropertySchema {
    PropertySchema::new(Kind::String, doc)
}

/// A property of the kind `Integer`.
fn integer(doc: &'static str) -> PropertySchema {
    PropertySchema::new(Kind::Integer, doc)
}

/// A property of the kind `Number`.
fn number(doc: &'static str) -> PropertySchema {
    PropertySchema::new(Kind::Number, doc)
}

/// A property of the kind `Boolean`.
fn boolean(doc: &'static str) -> PropertySchema {
    PropertySchema::new(Kind::Boolean, doc)
}

/// A property of the kind `Object`.
fn object(doc: &'static str) -> PropertySchema {
    PropertySchema::new(Kind::Object, doc)
}

/// A property of the kind `Array`.
fn array(doc: &'static str) -> PropertySchema {
    PropertySchema::new(Kind::Array, doc)
}

/// Whether a value is a list that is not empty.
fn has_items(value: &Json) -> bool {
    value.as_array().is_some_and(|items| !items.is_empty())
}

/// The shape of a list of texts.
fn texts() -> Json {
    json!({ "items": { "type": "string" } })
}

/// The shape of a list of objects that have at least these members.
fn objects(required: &[&str]) -> Json {
    json!({ "items": { "type": "object", "required": required } })
}

/// Reports elements of a list that are known not to be strings.
fn check_texts(list: Option<Node<'_>>, at: &Path, findings: &mut Findings) {
    for (index, item) in list.map_or_default(Node::items).into_iter().enumerate() {
        if !item.is_expression() && item.text().is_none() {
            let path = at.index(index);
            findings.error(ErrorCode::WrongType, path.clone(), format!("`{path}` must be a string"));
        }
    }
}

/// Reports members of an object that are known not to be strings.
fn check_text_members(properties: Option<Node<'_>>, at: &Path, findings: &mut Findings) {
    for (name, member) in properties.map_or_default(Node::members) {
        if !member.is_expression() && member.text().is_none() {
            let path = at.key(name);
            findings.error(ErrorCode::WrongType, path.clone(), format!("`{path}` must be a string"));
        }
    }
}

/// Reports unknown members of an object.
fn check_known(properties: Node<'_>, known: &[&str], at: &Path, findings: &mut Findings) {
    check_known_as(ErrorCode::ValidationFailed, properties, known, at, findings);
}

/// The same, with a wire code of the type's own.
fn check_known_as(wire: ErrorCode, properties: Node<'_>, known: &[&str], at: &Path, findings: &mut Findings) {
    for (name, _) in properties.members() {
        if !known.contains(&name) {
            let ours = name.replace("memory_store", "memory");
            let why = if known.contains(&ours.as_str()) {
                format!(" It is a field of a later SOAT than 0.28: write `{ours}`.")
            } else {
                String::new()
            };
            let message = format!("Unknown {at} field '{name}'.{why} Allowed: {}", known.join(", "));
            findings.coded(wire, ErrorCode::UnknownKey, at.key(name), message);
        }
    }
}

/// Reports a number that is certainly below `least` or not whole.
fn check_least(properties: Node<'_>, name: &str, least: i64, at: &Path, findings: &mut Findings) {
    if properties.member(name).is_some_and(|value| !value.may_be_integer(least)) {
        let path = at.key(name);
        let message = format!("`{path}` must be an integer of at least {least}");
        findings.error(ErrorCode::InvalidValue, path, message);
    }
}

/// The key of a type whose name is unique in its project.
fn name_key(properties: &Json) -> Vec<UniqueKey> {
    let name = properties.get("name").and_then(Json::as_str);
    let key = name.map(|name| UniqueKey { key: "name".to_owned(), value: name.to_owned() });
    key.into_iter().collect()
}

/// The problem with an address, as far as it is known.
fn url_problem(url: Node<'_>) -> Option<&'static str> {
    let text = url.known_text()?;
    // A URL that begins with a reference cannot be checked before the deploy.
    let begins_with_gap = text.starts_with(GAP);
    let rest = ["http://", "https://"].iter().find_map(|scheme| text.strip_prefix(scheme));
    let host = rest.map(|rest| rest.split(['/', '?', '#']).next().unwrap_or_default());
    let is_address = host.is_some_and(|host| !host.is_empty()) && !text.contains(char::is_whitespace);
    (!begins_with_gap && !is_address).then_some("must be an http or https URL")
}

/// The problem with a pattern of event names, as far as it is known: `*`, `prefix.*` or a name.
fn event_pattern_problem(pattern: Node<'_>) -> Option<&'static str> {
    let text = match pattern.known_text() {
        Some(text) => text,
        None if pattern.is_expression() => return None,
        None => return Some("must be a string"),
    };
    let name = if text == "*" { return None } else { text.strip_suffix(".*").unwrap_or(&text) };
    let is_letter = |letter: char| letter.is_alphanumeric() || "._-:".contains(letter) || letter == GAP;
    let is_name = !name.is_empty() && name.chars().all(is_letter);
    (!is_name).then_some("must be `*`, `prefix.*` or the name of an event")
}
