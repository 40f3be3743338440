//! Strict request bodies: unknown and missing fields are rejected by name.

use crate::definition::TypeEntry;
use crate::fields::{members, refuse_fields};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::properties::{Completeness, check_properties};
use crate::redaction::without_secrets;
use formwork_core_model::{Json, ProjectId};
use serde_json::{Map, json};

const PROJECT: &str = "project_id";

/// Validates the body of a create, and returns its properties. `home` is the request's project.
///
/// # Errors
/// A refusal that names the unknown or missing fields.
pub(crate) fn of_create(entry: &TypeEntry, home: Option<&ProjectId>, body: Json) -> Result<Json, Refusal> {
    let mut members = members(body)?;
    // For a global type `project_id` stays in the body, and is rejected below as unknown.
    if let Some(home) = home
        && let Some(named) = members.shift_remove(PROJECT)
        && named.as_str() != Some(home.as_str())
    {
        let message = "`project_id` must be the id of the project of the request";
        return Err(Refusal::invalid(message));
    }
    entry.kind().rewrite_body(&mut members)?;
    let body = Json::Object(members);
    let missing = crate::properties::missing(entry, Node::Plain(&body));
    refuse_misshapen(entry, &body, &missing, Completeness::Whole)?;
    Ok(body)
}

/// The properties that the body of an update sets, and the names of those that it resets to their defaults:
/// optional ones that cannot hold the `null` it gives them.
///
/// # Errors
/// A refusal that names what is unknown.
pub(crate) fn of_update(entry: &TypeEntry, body: Json) -> Result<(Json, Vec<String>), Refusal> {
    let mut members = members(body)?;
    entry.kind().rewrite_body(&mut members)?;
    let mut cleared = Vec::new();
    members.retain(|name, value| {
        let property = entry.stored_schema().property(name);
        let resets = value.is_null()
            && property.is_some_and(|schema| !schema.nullable && !schema.hint.required_on_create);
        if resets {
            cleared.push(name.clone());
        }
        !resets
    });
    let body = Json::Object(members);
    refuse_misshapen(entry, &body, &[], Completeness::Partial)?;
    Ok((body, cleared))
}

/// Refuses a body with unknown or missing fields. The refusal lists the body's other errors too, so that the caller
/// can correct all of them at once.
fn refuse_misshapen(
    entry: &TypeEntry,
    body: &Json,
    missing: &[&str],
    completeness: Completeness,
) -> Result<(), Refusal> {
    let is_known = |name: &str| entry.stored_schema().property(name).is_some();
    let members = body.as_object().into_iter().flat_map(Map::keys).map(String::as_str);
    let unknown: Vec<&str> = members.filter(|name| !is_known(name)).collect();
    let Err(mut refusal) = refuse_fields(&unknown, missing) else { return Ok(()) };
    let mut findings = Findings::default();
    let node = Node::Plain(body);
    check_properties(entry, node, Completeness::Partial, &mut findings);
    for name in missing {
        findings.missing(name);
    }
    if completeness == Completeness::Whole {
        entry.kind().check(node, &mut findings);
    }
    let facts = refusal.meta.get_or_insert_with(|| json!({}));
    if let Some(facts) = facts.as_object_mut() {
        facts.extend(findings.facts());
    }
    // Messages may quote values.
    let secrets = entry.secret_places(node).into_iter().collect();
    Err(without_secrets(refusal, body, &secrets))
}
