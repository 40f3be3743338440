//! The tool context: values of the caller that tools are sent as headers.

use crate::{Code, Error, Result};
use formwork_core_model::setting_names::has_credential_word;
use formwork_model::{ErrorCode, Json};
use std::collections::{BTreeMap, BTreeSet};

const RESERVED: [&str; 3] = ["sessionId", "actorId", "actorExternalId"];
const MOST_KEYS: usize = 64;
const LONGEST_VALUE: usize = 8192;

/// Reads the `tool_context` of a request, which may be null.
pub fn parse(given: &Json) -> Result<BTreeMap<String, String>> {
    let members = match given {
        Json::Null => return Ok(BTreeMap::new()),
        Json::Object(members) if members.len() <= MOST_KEYS => members,
        _ => {
            return Err(Error::invalid(format!(
                "`tool_context` must be an object of at most {MOST_KEYS} strings"
            )));
        }
    };
    let mut context = BTreeMap::new();
    let mut headers = BTreeSet::new();
    for (key, value) in members {
        // Each key becomes a header name, and those are not case-sensitive.
        if formwork_http::header::HeaderName::try_from(key).is_err() || !headers.insert(key.to_lowercase()) {
            let message = format!(
                "The `tool_context` key {key:?} cannot be a header name, or differs from another only in case"
            );
            return Err(Error::wire(ErrorCode::InvalidToolContextKey, message));
        }
        let fits = |text: &&str| text.len() <= LONGEST_VALUE && !text.contains(char::is_control);
        let value = value.as_str().filter(fits).ok_or_else(|| {
            Error::invalid(format!(
                "`tool_context.{key}` must be a string of at most {LONGEST_VALUE} bytes without control characters"
            ))
        })?;
        context.insert(key.clone(), value.to_owned());
    }
    Ok(context)
}

/// Whether only a session sets a key.
pub(crate) fn is_reserved(key: &str) -> bool {
    RESERVED.iter().any(|reserved| reserved.eq_ignore_ascii_case(key))
}

/// Whether a key goes only to the tools that name it. `taken` has the keys, in lower case, that the agent's tools take
/// with `{{context:…}}`.
pub(super) fn is_private(key: &str, taken: &BTreeSet<String>) -> bool {
    !is_reserved(key) && (has_credential_word(key) || taken.contains(&key.to_lowercase()))
}

/// Rejects the keys that only a session sets, since tools trust them.
pub(crate) fn refuse_reserved(given: &Json) -> Result<()> {
    match given.as_object().and_then(|members| members.keys().find(|key| is_reserved(key))) {
        Some(key) => Err(Error::wire(
            ErrorCode::InvalidToolContextKey,
            format!("The `tool_context` key `{key}` is set by sessions only. Use another name."),
        )),
        None => Ok(()),
    }
}

/// The entries of a context that a tool's `context_keys` allow it to receive. All of them, if `keys` is `None`.
pub(super) fn narrowed(
    context: &BTreeMap<String, String>,
    keys: Option<&[String]>,
) -> BTreeMap<String, String> {
    let lets = |key: &str| keys.is_none_or(|keys| keys.iter().any(|known| known.eq_ignore_ascii_case(key)));
    context.iter().filter(|(key, _)| lets(key)).map(|(key, value)| (key.clone(), value.clone())).collect()
}

/// The value for a `{{context:key}}` token.
pub(super) fn value<'c>(context: &'c BTreeMap<String, String>, key: &str) -> Result<&'c str> {
    let found = context.iter().find(|(known, _)| known.eq_ignore_ascii_case(key));
    found.map(|(_, value)| value.as_str()).ok_or_else(|| {
        let message = format!("The tool needs the context key `{key}`. Send it in `tool_context`.");
        Error::new(Code::MissingToolContextKey, message).with("key", key)
    })
}
