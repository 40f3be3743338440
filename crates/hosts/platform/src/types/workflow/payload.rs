//! Checks a workflow's JSON Schema for task payloads, as far as it is known before the deploy.

use super::machine::report;
use crate::findings::Findings;
use crate::node::Node;
use formwork_core_model::{ErrorCode, Path};
use formwork_json_schema::{JsonSchema, SchemaError};

/// The most bytes of a schema.
const MOST: usize = 64 << 10;
/// The keywords that would make a schema recursive: payloads are checked while others wait.
const RECURSIVE_KEYWORDS: &[&str] = &["$ref", "$dynamicRef", "$recursiveRef"];

/// Keywords whose members are named by people.
const NAMED_BY_PEOPLE: &[&str] =
    &["properties", "patternProperties", "$defs", "definitions", "dependentSchemas", "dependencies"];
/// Keywords that hold data.
const DATA: &[&str] = &["const", "enum", "default", "examples"];

/// Reports a schema that is invalid, or that could make checking payloads slow or large.
pub(super) fn check(schema: Node<'_>, findings: &mut Findings) {
    let at = Path::of(["payload_schema"]);
    if let Some(name) = first_recursive_keyword(schema) {
        let message = format!("payload_schema cannot use '{name}'.");
        return report(findings, ErrorCode::InvalidValue, at, message);
    }
    let Some(schema) = schema.json() else { return };
    if schema.to_string().len() > MOST {
        let message = format!("payload_schema can have {MOST} bytes at most.");
        return report(findings, ErrorCode::InputTooLarge, at, message);
    }
    if let Err(error) = JsonSchema::read(schema) {
        let code = match error {
            SchemaError::Invalid(_) => ErrorCode::InvalidValue,
            SchemaError::TooLarge | SchemaError::Patterns(_) => ErrorCode::InputTooLarge,
        };
        report(findings, code, at, format!("payload_schema {error}"));
    }
}

/// The first keyword that could make the schema recursive. Property names and literal data, such as the values
/// of `enum`, are not keywords.
fn first_recursive_keyword(schema: Node<'_>) -> Option<&str> {
    // A stack of our own, since a caller decides how deep the value is.
    let mut pending = vec![schema];
    while let Some(node) = pending.pop() {
        for (name, member) in node.members() {
            if RECURSIVE_KEYWORDS.contains(&name) {
                return Some(name);
            }
            if NAMED_BY_PEOPLE.contains(&name) && member.is_object() {
                pending.extend(member.members().into_iter().map(|(_, schema)| schema));
            } else if !DATA.contains(&name) {
                pending.push(member);
            }
        }
        pending.extend(node.items());
    }
    None
}
