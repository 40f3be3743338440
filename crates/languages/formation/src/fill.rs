//! Substitutes references directly, for callers that have the objects before anything is planned.

use crate::expression::{Form, Token, tokens};
use formwork_core_model::{Json, as_text};

/// Replaces each `ref`, `ref_attr` and name in a `sub` by the value that `of` returns for it, which gets `Label` or
/// `Label.attribute`. A `literal` is unwrapped; a `param` is unchanged.
///
/// # Errors
/// The first name for which `of` returns `None`.
pub fn fill_references(value: &Json, of: &mut dyn FnMut(&str) -> Option<Json>) -> Result<Json, String> {
    match Form::from_value(value) {
        Form::Ref(name) | Form::RefAttr(name) => of(name).ok_or_else(|| name.to_owned()),
        Form::Sub(text) => substituted(text, of).map(Json::String),
        Form::Literal(inner) => Ok(inner.clone()),
        Form::Plain | Form::Param(_) => Ok(value.clone()),
        Form::Data => match value {
            Json::Array(items) => items.iter().map(|item| fill_references(item, of)).collect(),
            Json::Object(members) => {
                let filled =
                    members.iter().map(|(key, member)| Ok((key.clone(), fill_references(member, of)?)));
                filled.collect::<Result<_, _>>().map(Json::Object)
            }
            _ => Ok(value.clone()),
        },
    }
}

/// Replaces each `${Name}` in the text of a `sub`. The error is the first name without a value.
fn substituted(text: &str, of: &mut dyn FnMut(&str) -> Option<Json>) -> Result<String, String> {
    let mut filled = String::new();
    for token in tokens(text) {
        match token {
            Token::Text(text) => filled.push_str(text),
            Token::Name(name) => {
                let name = name.trim();
                filled.push_str(&as_text(&of(name).ok_or_else(|| name.to_owned())?));
            }
        }
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn filled(value: &Json) -> Result<Json, String> {
        fill_references(value, &mut |name| (name == "A").then(|| json!("id-1")))
    }

    #[test]
    fn references_are_what_they_refer_to() {
        let value = json!({
            "a": { "ref": "A" }, "list": [{ "sub": "x-${A}-$${A}" }, 1], "kept": { "param": "P" },
            "literal": { "literal": { "ref": "A" } },
        });
        let expected = json!({
            "a": "id-1", "list": ["x-id-1-${A}", 1], "kept": { "param": "P" }, "literal": { "ref": "A" },
        });
        assert_eq!(filled(&value), Ok(expected));
    }

    #[test]
    fn an_unknown_name_is_told() {
        assert_eq!(filled(&json!({ "deep": [{ "ref": "B" }] })), Err("B".to_owned()));
        assert_eq!(filled(&json!({ "sub": "${ C }" })), Err("C".to_owned()));
    }
}
