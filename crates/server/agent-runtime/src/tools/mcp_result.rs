//! Converts the content parts of an MCP tool's response into one JSON result. A part that cannot be passed on is
//! described instead of dropped. No I/O.

use crate::egress::json_or_text;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_model::Json;
use serde::Deserialize;
use serde_json::json;

/// The member of a result that holds the parts beside its JSON text.
const MORE: &str = "mcp_content";

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct McpResult {
    content: Vec<Json>,
    structured_content: Option<Json>,
    pub(super) is_error: Option<bool>,
}

/// The members of all kinds of part, and of an embedded resource.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Part {
    #[serde(rename = "type")]
    kind: Option<String>,
    text: Option<String>,
    uri: Option<String>,
    name: Option<String>,
    description: Option<String>,
    mime_type: Option<String>,
    #[serde(alias = "blob")]
    data: Option<String>,
    resource: Option<Box<Self>>,
}

impl Part {
    /// Renders a resource, link or media part as text. Binary data is replaced with its description and size.
    fn described(self) -> String {
        let Self { text, uri, name, description, mime_type, data, .. } = match self.resource {
            Some(resource) => *resource,
            None => self,
        };
        let bytes = data.as_ref().and_then(|data| STANDARD.decode(data).ok());
        let is_text =
            mime_type.as_ref().is_none_or(|mime| !mime.starts_with("image/") && !mime.starts_with("audio/"));
        let decoded = bytes.as_deref().filter(|bytes| is_text && !bytes.contains(&0));
        let text = text.or_else(|| String::from_utf8(decoded?.to_vec()).ok());
        let is_link = data.is_none() && uri.is_some();
        let about: Vec<String> = [uri, name, mime_type, description].into_iter().flatten().collect();
        let about = about.join(", ");
        match text {
            Some(text) => format!("[Resource: {about}]\n{text}"),
            None if is_link => format!("[Link: {about}]"),
            None => format!("[Not passed on: {about}, {} bytes]", bytes.map_or(0, |bytes| bytes.len())),
        }
    }
}

impl McpResult {
    /// The plain texts, and the other parts in words.
    fn split(&self) -> (Vec<String>, Vec<String>) {
        let mut texts = Vec::new();
        let mut others = Vec::new();
        for part in self.content.iter().map(|part| Part::deserialize(part).unwrap_or_default()) {
            match part.kind.as_deref() {
                Some("text") => texts.extend(part.text),
                _ => others.push(part.described()),
            }
        }
        (texts, others)
    }

    /// All parts as one text.
    pub(super) fn text(&self) -> String {
        let (texts, others) = self.split();
        [texts, others].concat().join("\n")
    }

    /// Merges the parts into one value. Without any text, that is the list of parts, unless it is `for_model`, since a
    /// model cannot read base64.
    pub(super) fn result(self, for_model: bool) -> Json {
        let (texts, mut others) = self.split();
        let value = match self.structured_content {
            None if texts.is_empty() && (!for_model || others.is_empty()) => {
                return json_or_text(&Json::from(self.content).to_string());
            }
            Some(structured) if texts.is_empty() => json_or_text(&structured.to_string()),
            structured => {
                let value = json_or_text(&texts.join("\n"));
                // JSON text repeats the structured content, and SDKs repeat any other result as `{result}`.
                let repeats =
                    |content: &Json| content.as_object().is_some_and(|members| members.keys().eq(["result"]));
                let structured = structured.filter(|content| value.is_string() && !repeats(content));
                others.extend(structured.map(|content| content.to_string()));
                value
            }
        };
        // Attach the other parts: as a member if the value is an object, and otherwise as further lines of text.
        let text = match value {
            value if others.is_empty() => return value,
            Json::Object(mut members) if !members.contains_key(MORE) => {
                members.insert(MORE.to_owned(), json!(others));
                return members.into();
            }
            value => crate::models::as_text(&value),
        };
        format!("{text}\n{}", others.join("\n")).trim_start().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_is_passed_on_or_named() {
        let text = |text: &str| json!({ "type": "text", "text": text });
        let file = json!({ "type": "resource", "resource": { "uri": "file:///a", "text": "A" } });
        let blob = json!({ "type": "resource", "resource": { "uri": "file:///b", "blob": "Qg==" } });
        let link = json!({ "type": "resource_link", "uri": "https://h/c", "name": "c" });
        let image = json!({ "type": "image", "mimeType": "image/png", "data": "aGk=" });
        let named = "[Not passed on: image/png, 2 bytes]";
        for (content, structured, for_model, expected) in [
            (json!([text("{\"n\": 1}")]), json!({ "n": 1 }), true, json!({ "n": 1 })),
            (json!([text("Hi")]), json!({ "result": "Hi" }), true, json!("Hi")),
            (json!([text("Found")]), json!({ "n": 1 }), true, json!("Found\n{\"n\":1}")),
            (
                json!([text("Here"), file, blob, link, image]),
                Json::Null,
                false,
                json!(format!(
                    "Here\n[Resource: file:///a]\nA\n[Resource: file:///b]\nB\n[Link: https://h/c, c]\n{named}"
                )),
            ),
            (
                json!([text("{\"n\": 1}"), image]),
                Json::Null,
                false,
                json!({ "n": 1, "mcp_content": [named] }),
            ),
            (json!([image]), json!({ "n": 1 }), false, json!({ "n": 1, "mcp_content": [named] })),
            (json!([image]), Json::Null, false, json!([image])),
            (json!([image]), Json::Null, true, json!(named)),
        ] {
            let answer =
                McpResult::deserialize(json!({ "content": content, "structuredContent": structured }));
            assert_eq!(answer.expect("an answer").result(for_model), expected, "{content}");
        }
    }
}
