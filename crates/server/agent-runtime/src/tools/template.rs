//! Fills in the templates of a tool's definition: `{{secret:ID}}` and `{{context:KEY}}` tokens, and `{name}`
//! placeholders for arguments. Each text is scanned once, so an inserted value is never expanded again.

use super::context;
use crate::models::as_text;
use crate::{Error, Result};
use formwork_model::{Json, Secret};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Map;
use std::collections::BTreeMap;

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part<'t> {
    Text(&'t str),
    Secret(&'t str),
    Context(&'t str),
    /// `{name}` or `${body.name}`: the name, and the placeholder as it is written.
    Argument(&'t str, &'t str),
}

/// Parses the token or placeholder at the start of `text`, and returns it with its length.
fn parse_token(text: &str) -> Option<(Part<'_>, usize)> {
    let inner = |open: &str, close: &str| {
        let rest = text.strip_prefix(open)?;
        let name = &rest[..rest.find(['{', '}', '/', ' ', '"'])?];
        let is_closed = !name.is_empty() && rest[name.len()..].starts_with(close);
        is_closed.then_some((name, open.len() + name.len() + close.len()))
    };
    let token = inner("{{secret:", "}}").map(|(id, length)| (Part::Secret(id), length));
    token.or_else(|| inner("{{context:", "}}").map(|(key, length)| (Part::Context(key), length))).or_else(
        || {
            let (name, length) = inner("${body.", "}").or_else(|| inner("{", "}"))?;
            Some((Part::Argument(name, &text[..length]), length))
        },
    )
}

/// Splits a template into plain text, tokens and placeholders.
fn parts(text: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    let mut plain_from = 0;
    for (at, _) in text.match_indices(['{', '$']) {
        if at >= plain_from
            && let Some((part, length)) = parse_token(&text[at..])
        {
            parts.extend([Part::Text(&text[plain_from..at]), part]);
            plain_from = at + length;
        }
    }
    parts.push(Part::Text(&text[plain_from..]));
    parts
}

/// The ids of the secrets that a text names.
pub(super) fn secret_ids(text: &str) -> Vec<&str> {
    parts(text)
        .into_iter()
        .filter_map(|part| if let Part::Secret(id) = part { Some(id) } else { None })
        .collect()
}

/// The context keys that a text names, in lower case.
pub(super) fn context_keys(text: &str) -> impl Iterator<Item = String> {
    let key = |part| if let Part::Context(key) = part { Some(key.to_lowercase()) } else { None };
    parts(text).into_iter().filter_map(key)
}

/// Encodes a value as one segment of a path, or one side of a query's pair.
pub(super) fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// An argument as a part of a path. URL parsers resolve dot segments even if they are encoded, so those are rejected.
pub(super) fn segment(name: &str, value: Option<&Json>) -> Result<String> {
    match value.filter(|value| !value.is_null()).map(as_text).as_deref() {
        None => Err(Error::invalid(format!("The argument `{name}` is missing"))),
        Some("" | "." | "..") => {
            Err(Error::invalid(format!("The argument `{name}` cannot be empty, `.` or `..`")))
        }
        Some(text) => Ok(encode(text)),
    }
}

/// Arguments as a query. A list repeats its name, and null is left out.
pub(super) fn query(arguments: &Map<String, Json>) -> String {
    let mut pairs = Vec::new();
    for (name, value) in arguments {
        let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        let values = values.iter().filter(|value| !value.is_null());
        pairs.extend(values.map(|value| format!("{}={}", encode(name), encode(&as_text(value)))));
    }
    pairs.join("&")
}

/// The values of `{{secret:…}}` and `{{context:…}}` tokens.
pub(super) struct Values<'v> {
    pub(super) secrets: BTreeMap<String, Secret<String>>,
    pub(super) context: &'v BTreeMap<String, String>,
}

impl Values<'_> {
    /// Fills in context tokens and the secrets that were read. Placeholders stay as they are.
    pub(super) fn fill(&self, text: &str) -> Result<Secret<String>> {
        let mut filled = String::new();
        for part in parts(text) {
            self.push(part, &mut filled)?;
        }
        Ok(Secret::new(filled))
    }

    /// Appends one part to `filled`. A placeholder, and the token of a secret that was not loaded, are kept as written.
    fn push(&self, part: Part<'_>, filled: &mut String) -> Result<()> {
        match part {
            Part::Text(text) | Part::Argument(_, text) => filled.push_str(text),
            Part::Context(key) => filled.push_str(context::value(self.context, key)?),
            Part::Secret(id) => match self.secrets.get(id) {
                Some(secret) => filled.push_str(secret.expose().trim_end_matches(['\r', '\n'])),
                None => filled.extend(["{{secret:", id, "}}"]),
            },
        }
        Ok(())
    }

    /// Fills in a URL, and takes the arguments that it uses out of `arguments`. With `guarded`, for a request that
    /// carries credentials, an argument may choose a subdomain but no other part of the host.
    pub(super) fn url(
        &self,
        text: &str,
        arguments: &mut Map<String, Json>,
        guarded: bool,
    ) -> Result<Secret<String>> {
        let parts = parts(text);
        let mut filled = String::new();
        let mut used = Vec::new();
        for (index, part) in parts.iter().enumerate() {
            let Part::Argument(name, _) = *part else {
                self.push(*part, &mut filled)?;
                continue;
            };
            let in_host = !filled.split_once("://").is_some_and(|(_, rest)| rest.contains(['/', '?']));
            let is_subdomain =
                matches!(parts.get(index + 1), Some(Part::Text(next)) if next.starts_with('.'));
            if guarded && in_host && !is_subdomain {
                return Err(Error::invalid(format!(
                    "The tool sends credentials, so the argument `{name}` may not choose its host. Put a `/` \
                     before the placeholder, or a fixed domain after it."
                )));
            }
            // After the `?`, a value only needs encoding. Before it, the value must be a safe path segment.
            match arguments.get(name).filter(|value| filled.contains('?') && !value.is_null()) {
                Some(value) => filled.push_str(&encode(&as_text(value))),
                None => filled.push_str(&segment(name, arguments.get(name))?),
            }
            used.push(name);
        }
        arguments.retain(|name, _| !used.contains(&name.as_str()));
        Ok(Secret::new(filled))
    }

    /// Fills in the tokens of all texts in a value. The recursion ends with the depth of stored JSON.
    pub(super) fn fill_json(&self, value: &Json) -> Result<Json> {
        match value {
            Json::String(text) => Ok(self.fill(text)?.into_exposed().into()),
            Json::Array(items) => items.iter().map(|item| self.fill_json(item)).collect(),
            Json::Object(members) => {
                members.iter().map(|(name, member)| Ok((name.clone(), self.fill_json(member)?))).collect()
            }
            other => Ok(other.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn url(template: &str, arguments: &Json) -> Result<(String, Json), String> {
        let secrets = BTreeMap::from([("sec_1".to_owned(), Secret::new("k{a}".to_owned()))]);
        let mut arguments = arguments.as_object().cloned().expect("an object");
        let context = BTreeMap::new();
        let filled = Values { secrets, context: &context }.url(template, &mut arguments, true);
        Ok((filled.map_err(|error| error.message)?.into_exposed(), arguments.into()))
    }

    #[test]
    fn arguments_are_encoded_and_used_up_and_nothing_filled_in_is_read_again() {
        assert_eq!(
            url(
                "http://h/{a}/${body.n}/{a}?k={{secret:sec_1}}&q={q}",
                &json!({ "a": "{{secret:sec_1}}/é", "n": 7, "q": "", "rest": true })
            ),
            Ok((
                "http://h/%7B%7Bsecret%3Asec_1%7D%7D%2F%C3%A9/7/%7B%7Bsecret%3Asec_1%7D%7D%2F%C3%A9?k=k{a}&q=".into(),
                json!({ "rest": true })
            ))
        );
    }

    #[test]
    fn an_argument_cannot_be_missing_leave_its_segment_or_choose_the_host() {
        for (template, value, expected) in [
            ("http://h/{x}", json!(null), "is missing"),
            ("http://h/a/{x}/b", json!(".."), "cannot be empty"),
            ("http://h{x}", json!(".other.test"), "may not choose its host"),
            ("http://{x}/a", json!("other.test"), "may not choose its host"),
        ] {
            let refused = url(template, &json!({ "x": value })).expect_err(template);
            assert!(refused.contains(expected), "{template}: {refused}");
        }
        let filled = url("https://{x}.example.test/", &json!({ "x": "eu" }));
        assert_eq!(filled, Ok(("https://eu.example.test/".to_owned(), json!({}))));
    }

    #[test]
    fn a_query_repeats_lists_and_leaves_out_null() {
        let arguments = json!({ "a b": ["x&y", 2], "none": null, "o": { "k": 1 } });
        assert_eq!(
            query(arguments.as_object().expect("an object")),
            "a%20b=x%26y&a%20b=2&o=%7B%22k%22%3A1%7D"
        );
    }
}
