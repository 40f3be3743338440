//! The tool context: values of the caller that tools are sent as headers.

use crate::{Error, Result};
use formwork_model::{Json, WireCode};
use std::collections::{BTreeMap, BTreeSet};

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
    let (mut context, mut headers) = (BTreeMap::new(), BTreeSet::new());
    for (key, value) in members {
        if formwork_http::header::HeaderName::try_from(key).is_err() || !headers.insert(key.to_lowercase()) {
            let message = format!(
                "The `tool_context` key {key:?} cannot be a header name, or differs from another only in case"
            );
            return Err(Error::wire(WireCode::InvalidToolContextKey, message));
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
