//! Refuses a request body whose fields are unknown or missing, by name.

use crate::findings::Refusal;
use formwork_core_model::Json;
use serde_json::{Map, json};

/// The members of a body, which must be an object.
///
/// # Errors
/// A refusal of anything else.
pub(crate) fn members(body: Json) -> Result<Map<String, Json>, Refusal> {
    match body {
        Json::Object(members) => Ok(members),
        _ => Err(Refusal::invalid("The request body must be a JSON object")),
    }
}

/// Refuses a body with members that are not known, and names them.
pub(crate) fn refuse_unknown(
    members: &Map<String, Json>,
    is_known: impl Fn(&str) -> bool,
) -> Result<(), Refusal> {
    let is_unknown = |name: &&String| !is_known(name);
    let unknown: Vec<&str> = members.keys().filter(is_unknown).map(String::as_str).collect();
    refuse_fields(&unknown, &[])
}

/// Refuses a body that lacks these.
pub(crate) fn refuse_missing(missing: &[&str]) -> Result<(), Refusal> {
    refuse_fields(&[], missing)
}

/// Refuses a body with unknown or missing fields. The message prefers the unknown ones, because a missing field may
/// just be misspelt.
pub(crate) fn refuse_fields(unknown: &[&str], missing: &[&str]) -> Result<(), Refusal> {
    let message = match (unknown, missing) {
        ([], []) => return Ok(()),
        ([], missing) => format!("Missing required field(s): {}", missing.join(", ")),
        (unknown, _) => format!("Unknown field(s): {}", unknown.join(", ")),
    };
    let mut facts = Map::new();
    for (name, fields) in [("unknownFields", unknown), ("missingFields", missing)] {
        if !fields.is_empty() {
            facts.insert(name.to_owned(), json!(fields));
        }
    }
    Err(Refusal::invalid(message).meta(Json::Object(facts)))
}
