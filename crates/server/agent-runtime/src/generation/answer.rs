//! Checks a model's final text against the output schema, and for tool calls written as text. No I/O.

use crate::egress::json_or_text;
use crate::{Code, Error, Result};
use formwork_json_schema::JsonSchema;
use formwork_model::{ErrorCode, Json};

/// The JSON in a text, which may be inside a code fence or `<tool_call>` tags.
pub(super) fn json_in(text: &str) -> Json {
    let text = text.trim();
    let between = |open: &str, close: &str| text.strip_prefix(open)?.strip_suffix(close);
    let inner = between("```json", "```").or_else(|| between("```", "```"));
    json_or_text(inner.or_else(|| between("<tool_call>", "</tool_call>")).unwrap_or(text))
}

/// The tool's name, if the model wrote a tool call as JSON text instead of making the call.
pub(super) fn written_call(text: &str) -> Option<String> {
    let json = json_in(text);
    let call = json.as_array().and_then(|calls| calls.first()).unwrap_or(&json);
    let call = call.get("function").unwrap_or(call);
    let has_arguments =
        ["arguments", "parameters", "args", "input"].iter().any(|name| call.get(name).is_some());
    let name = ["name", "tool_name", "tool"].iter().find_map(|name| call[name].as_str());
    if has_arguments { name.map(str::to_owned) } else { None }
}

pub(super) fn read_schema(schema: &Json) -> Result<JsonSchema> {
    JsonSchema::read(schema)
        .map_err(|error| Error::wire(ErrorCode::InvalidOutputSchema, format!("The `output_schema` {error}")))
}

/// Extracts the JSON object from an answer, and validates it against the schema.
pub(super) fn object(schema: &Json, text: &str) -> Result<Json> {
    let schema = read_schema(schema)?;
    let object = json_in(text);
    let problem = if object.is_object() {
        crate::schema::faults(&schema, &object)
    } else {
        Some("it is not a JSON object".to_owned())
    };
    let Some(problem) = problem else { return Ok(object) };
    let message = format!("The model's answer does not follow the `output_schema`: {problem}");
    Err(Error::new(Code::OutputSchemaValidationFailed, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_text_that_is_nothing_but_a_call_counts_as_one() {
        for (text, expected) in [
            ("<tool_call>\n{\"name\": \"f\", \"arguments\": {}}\n</tool_call>", Some("f")),
            ("```json\n[{\"function\": {\"name\": \"f\", \"arguments\": \"{}\"}}]\n```", Some("f")),
            ("{\"name\": \"f\"}", None),
            ("Send {\"name\": \"f\", \"arguments\": {}} to call it.", None),
        ] {
            assert_eq!(written_call(text).as_deref(), expected, "{text}");
        }
    }
}
