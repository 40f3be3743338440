//! Checks each node of an orchestration on its own.

use super::INVALID;
use crate::findings::Findings;
use crate::json_logic;
use crate::node::Node;
use crate::types::check_known_as;
use formwork_core_model::{ErrorCode, Path};

/// Each type of node with the fields that it requires.
const TYPES: &[(&str, &[&str])] = &[
    ("agent", &["agent_id"]),
    ("tool", &["tool_id"]),
    ("transform", &["expression"]),
    ("knowledge", &[]),
    ("memory_write", &["memory_id"]),
    ("condition", &["expression"]),
    ("human", &[]),
    ("approval", &["tool_id"]),
    ("loop", &["orchestration_id"]),
    ("poll", &["tool_id", "exit_condition", "interval"]),
    ("delay", &["duration"]),
    ("webhook", &[]),
    ("emit_event", &["event_type"]),
    ("sub_orchestration", &["orchestration_id"]),
];

/// Fields that hold ids or names.
const TEXTS: &[&str] =
    &["agent_id", "tool_id", "memory_id", "orchestration_id", "event_type", "operation_id"];
/// Fields that hold JSON Logic.
const LOGIC: &[&str] =
    &["expression", "exit_condition", "collection", "reasoning", "evidence", "predicted_impact"];
/// Fields that hold JSON Logic by name.
const MAPPINGS: &[&str] = &["input_mapping", "state_mapping", "arguments"];
/// All that a node may hold, whatever its type.
const FIELDS: &[&str] = &[
    "id",
    "type",
    "agent_id",
    "tool_id",
    "memory_id",
    "orchestration_id",
    "operation_id",
    "event_type",
    "expression",
    "exit_condition",
    "interval",
    "duration",
    "prompt",
    "options",
    "input_mapping",
    "state_mapping",
    "output_schema",
    "retry",
    "expires_in",
    "instructions",
    "arguments",
    "reasoning",
    "evidence",
    "predicted_impact",
    "mode",
    "collection",
    "item_variable",
    "parallelism",
    "max_iterations",
    "fail_on_timeout",
];
const MOST_RETRIES: i64 = 20;

/// Checks each node's id, type, fields and retry policy. Expressions pass, as their values are unknown.
pub(super) fn check(nodes: Node<'_>, findings: &mut Findings) {
    for (index, node) in nodes.items().into_iter().enumerate() {
        let at = Path::of(["nodes"]).index(index);
        if node.is_expression() {
            continue;
        }
        if !node.is_object() {
            report(findings, ErrorCode::WrongType, at.clone(), format!("`{at}` must be an object."));
            continue;
        }
        for name in ["id", "type"] {
            if !node.member(name).is_some_and(Node::may_be_text) {
                let message = format!("`{name}` is required.");
                report(findings, ErrorCode::MissingProperty, at.key(name), message);
            }
        }
        check_known_as(INVALID, node, FIELDS, &at, findings);
        check_type(node, &at, findings);
        check_fields(node, &at, findings);
        check_retry(node, &at, findings);
    }
}

fn report(findings: &mut Findings, code: ErrorCode, path: Path, message: impl Into<String>) {
    findings.coded(INVALID, code, path, message);
}

/// The name of a node in messages.
pub(super) fn id_of(node: Node<'_>) -> &str {
    node.member("id").and_then(Node::text).unwrap_or("?")
}

/// Checks that a node's type is known, and that the fields which it requires are set.
fn check_type(node: Node<'_>, at: &Path, findings: &mut Findings) {
    let Some(type_name) = node.member("type").and_then(Node::text).filter(|name| !name.is_empty()) else {
        return;
    };
    let Some((_, required)) = TYPES.iter().find(|(name, _)| *name == type_name) else {
        let supported: Vec<&str> = TYPES.iter().map(|(name, _)| *name).collect();
        let message = format!("Unknown node type '{type_name}'. Supported types: {}", supported.join(", "));
        report(findings, ErrorCode::InvalidValue, at.key("type"), message);
        return;
    };
    for field in *required {
        let is_missing = node.member(field).is_none_or(|value| value.text() == Some(""));
        if is_missing {
            let message = format!("{type_name} node '{}' is missing required field '{field}'.", id_of(node));
            report(findings, ErrorCode::MissingProperty, at.key(*field), message);
        }
    }
}

/// Checks the fields of a node that hold strings, JSON Logic or mappings.
fn check_fields(node: Node<'_>, at: &Path, findings: &mut Findings) {
    for name in TEXTS {
        if node.member(name).is_some_and(|value| !value.is_expression() && value.text().is_none()) {
            let path = at.key(*name);
            report(findings, ErrorCode::WrongType, path.clone(), format!("`{path}` must be a string."));
        }
    }
    for name in LOGIC {
        if let Some(value) = node.member(name) {
            // An object can be neither a label nor a condition, so there its key must be an operator.
            let decides = *name == "exit_condition"
                || (*name == "expression" && node.member("type").and_then(Node::text) == Some("condition"));
            if decides && value.members().len() == 1 {
                json_logic::check(value, &at.key(*name), findings);
            } else {
                json_logic::check_mapping(value, &at.key(*name), findings);
            }
        }
    }
    for name in MAPPINGS {
        let Some(mapping) = node.member(name).filter(|mapping| !mapping.is_expression()) else { continue };
        let path = at.key(*name);
        if !mapping.is_object() {
            report(findings, ErrorCode::WrongType, path.clone(), format!("`{path}` must be an object."));
        }
        for (key, value) in mapping.members() {
            json_logic::check_mapping(value, &path.key(key), findings);
            if *name == "state_mapping" {
                check_state_key(node, key, &path.key(key), findings);
            }
        }
    }
}

/// Checks a key of `state_mapping`: a path in the state, with or without `state.` before it. `nodes` is reserved for
/// the nodes' results.
fn check_state_key(node: Node<'_>, key: &str, at: &Path, findings: &mut Findings) {
    let id = id_of(node);
    let rest = key.strip_prefix("state.").unwrap_or(key);
    if rest.is_empty() {
        let message = format!("Node '{id}' state_mapping key '{key}' must name a path in the state.");
        return report(findings, ErrorCode::InvalidValue, at.clone(), message);
    }
    if rest == "nodes" || rest.starts_with("nodes.") {
        let message = format!("Node '{id}' cannot write to '{key}': 'nodes' is reserved.");
        report(findings, ErrorCode::InvalidValue, at.clone(), message);
    }
}

/// Checks a node's `retry`: the number of attempts, and the strategy and delays of its backoff.
fn check_retry(node: Node<'_>, at: &Path, findings: &mut Findings) {
    let Some(retry) = node.member("retry").filter(|retry| !retry.is_expression()) else { return };
    let at = at.key("retry");
    if !retry.is_object() {
        return report(findings, ErrorCode::WrongType, at.clone(), format!("`{at}` must be an object."));
    }
    check_known_as(INVALID, retry, &["max_attempts", "backoff"], &at, findings);
    let fits = |value: Node<'_>| {
        value.is_expression() || value.integer().is_some_and(|number| (1..=MOST_RETRIES).contains(&number))
    };
    if retry.member("max_attempts").is_some_and(|value| !fits(value)) {
        let message = format!("`{at}.max_attempts` must be an integer from 1 to {MOST_RETRIES}.");
        report(findings, ErrorCode::InvalidValue, at.key("max_attempts"), message);
    }
    let Some(backoff) = retry.member("backoff").filter(|backoff| !backoff.is_expression()) else { return };
    let at = at.key("backoff");
    check_known_as(INVALID, backoff, &["strategy", "delay_ms", "max_delay_ms"], &at, findings);
    let known =
        |value: Node<'_>| value.is_expression() || matches!(value.text(), Some("fixed" | "exponential"));
    if backoff.member("strategy").is_some_and(|value| !known(value)) {
        let message = format!("`{at}.strategy` must be one of: fixed, exponential.");
        report(findings, ErrorCode::InvalidValue, at.key("strategy"), message);
    }
    for name in ["delay_ms", "max_delay_ms"] {
        if backoff.member(name).is_some_and(|value| !value.may_be_integer(0)) {
            let message = format!("`{at}.{name}` must be an integer of at least 0.");
            report(findings, ErrorCode::InvalidValue, at.key(name), message);
        }
    }
}
