//! The tags of an object: what they may be, and the routes of their own on which they are read,
//! replaced or merged, by the same rules as a change of the object.

use crate::definition::Act;
use crate::document::Document;
use crate::draft::{self, WriteInput};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::properties::Completeness;
use crate::route::{ActionBody, ActionMethod, RestAction};
use formwork_core_model::{ErrorCode, Json, Kind, Path, PropertySchema};
use formwork_store_core::{DomainError, DomainTx};
use serde_json::{Map, json};

const TAGS: &str = "tags";
/// The most tags of an object.
const MOST: usize = 50;
/// The most characters of a tag's name.
const LONGEST_NAME: usize = 128;
/// The most characters of a tag's text.
const LONGEST_TEXT: usize = 256;

/// The property that holds an object's tags.
pub(crate) fn property() -> PropertySchema {
    PropertySchema::new(Kind::Object, "Tags, as names with string values.").nullable().shaped(json!({
        "maxProperties": MOST,
        "propertyNames": { "minLength": 1, "maxLength": LONGEST_NAME },
        "additionalProperties": { "type": "string", "maxLength": LONGEST_TEXT },
    }))
}

fn is_name(text: &str) -> bool {
    (1..=LONGEST_NAME).contains(&text.chars().count())
}

fn name_rule() -> String {
    format!("The name of a tag must have 1 to {LONGEST_NAME} characters")
}

/// The body of the routes that write tags, in which null takes one away.
pub fn tags_body() -> Json {
    json!({
        "type": "object",
        "propertyNames": { "minLength": 1, "maxLength": LONGEST_NAME },
        "additionalProperties": { "type": ["string", "null"], "maxLength": LONGEST_TEXT },
    })
}

/// Reports tags that are too many, too long or not strings. It checks the result of a write, so that merges cannot
/// exceed the limit one tag at a time.
pub(crate) fn check(properties: Node<'_>, findings: &mut Findings) {
    let Some(tags) = properties.member(TAGS) else { return };
    let at = Path::of([TAGS]);
    let members = tags.members();
    if members.len() > MOST {
        let message = format!("`{TAGS}` can have {MOST} members at most");
        findings.error(ErrorCode::InvalidValue, at.clone(), message);
    }
    for (name, text) in members {
        let path = at.key(name);
        if !is_name(name) {
            findings.error(ErrorCode::InvalidValue, at.clone(), name_rule());
        } else if text.text().is_none() && !text.is_expression() {
            findings.error(ErrorCode::WrongType, path.clone(), format!("`{path}` must be a string"));
        } else if text.known_text().is_some_and(|text| text.chars().count() > LONGEST_TEXT) {
            let message = format!("`{path}` can have {LONGEST_TEXT} characters at most");
            findings.error(ErrorCode::InvalidValue, path, message);
        }
    }
}

/// The routes of a type's tags: operations that show, replace and merge them. A type with tags has
/// a property of that name.
pub(crate) const fn actions([show, replace, merge]: [&'static str; 3]) -> [RestAction; 3] {
    [
        RestAction::get(TAGS, show),
        RestAction::from_operation(ActionMethod::Put, TAGS, replace).taking(ActionBody::Texts),
        RestAction::from_operation(ActionMethod::Patch, TAGS, merge).taking(ActionBody::Texts),
    ]
}

/// Reads (`GET`), replaces (`PUT`) or merges (`PATCH`) an object's tags, and returns the resulting tags.
///
/// # Errors
/// Those of an update of the object.
pub(crate) fn act(tx: &mut dyn DomainTx, act: &Act<'_>) -> Result<Json, DomainError> {
    let stored = masked_tags(&Document::from_object(&act.object)?);
    if act.body.keys().any(|name| !is_name(name)) {
        return Err(Refusal::invalid(name_rule()).into());
    }
    let tags = match method(act) {
        Some(ActionMethod::Put) => act.body.clone(),
        Some(ActionMethod::Patch) => {
            let mut tags = stored;
            tags.extend(act.body.clone());
            tags
        }
        _ => return Ok(Json::Object(stored)),
    };
    // Null removes a tag.
    let tags: Map<_, _> = tags.into_iter().filter(|(_, value)| !value.is_null()).collect();
    let given = WriteInput::plain(json!({ TAGS: tags }), Completeness::Partial, act.actor);
    let object = draft::update(tx, act.env, act.entry, act.object.clone(), &given, &[])?;
    Ok(Json::Object(masked_tags(&Document::from_object(&object)?)))
}

/// An object's tags, with secret values masked.
fn masked_tags(document: &Document) -> Map<String, Json> {
    document.masked().get(TAGS).and_then(Json::as_object).cloned().unwrap_or_default()
}

/// The HTTP method of the action that is being carried out.
fn method(act: &Act<'_>) -> Option<ActionMethod> {
    let actions = act.entry.definition().route.actions.iter();
    actions.clone().find(|action| action.operation == act.operation).map(|action| action.method)
}
