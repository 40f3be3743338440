//! Reading and writing the platform's objects inside a transaction of the agent runtime. The caller has checked
//! permissions; the rules of each type are applied here.

use crate::{
    Completeness, PlatformCatalog, TypeEntry, deletion,
    document::Document,
    draft::{self, WriteInput},
    view::representation,
};
use formwork_core_model::{ActorId, InstanceKey, Json, ProjectId, Timestamp};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, StoredObject};
use serde_json::Map;

/// In the system part of a generation or trace: when its content was purged, or withheld from the start.
pub const PURGED: &str = "content_purged_at";
/// In the system part of a generation: it is there while a process runs it.
pub const RUNNING: &str = "running";
/// In the system part of a generation or approval that waits: the encrypted state to go on from.
pub const PAUSED: &str = "paused";
/// In the system part of a running generation: the encrypted tool calls that its session gets if the process dies.
pub const UNFINISHED: &str = "unfinished_reply";

/// The link by which objects with this member in their system part are listed.
pub(crate) fn marks(system: &Map<String, Json>, member: &str) -> Option<Link> {
    system.contains_key(member).then(|| mark(member))
}

fn mark(member: &str) -> Link {
    Link { field: member.to_owned(), to: member.to_owned() }
}

/// The query for [`RUNNING`] generations or [`PAUSED`] approvals, in all projects.
pub fn marked(type_name: &str, member: &str, limit: usize) -> ListQuery {
    ListQuery {
        type_name: type_name.to_owned(),
        projects: Vec::new(),
        linked: Some(mark(member)),
        limit,
        offset: 0,
    }
}

pub(crate) fn entry(type_name: &str) -> Result<&'static TypeEntry, DomainError> {
    let found = PlatformCatalog::shared().entry(type_name).map(|entry| &**entry);
    found.ok_or_else(|| DomainError::Fault(format!("`{type_name}` is not a type of the platform").into()))
}

fn given(properties: Json, completeness: Completeness, actor: &ActorId) -> WriteInput {
    WriteInput {
        properties: Secret::new(properties),
        secret_paths: Vec::new(),
        kept_paths: Vec::new(),
        completeness,
        actor: actor.clone(),
    }
}

/// A new id with this prefix.
pub fn new_id(prefix: &str) -> String {
    crate::ids::new_id(prefix)
}

/// Formats a time as the routes do.
pub fn iso(moment: Timestamp) -> String {
    crate::view::iso(moment)
}

/// The object as the routes show it.
pub fn shown(object: &StoredObject) -> Result<Json, DomainError> {
    representation(entry(&object.type_name)?, object)
}

/// The properties, with their secrets decrypted.
pub fn opened(key: &InstanceKey, object: &StoredObject) -> Result<Secret<Json>, DomainError> {
    Ok(Document::of(object)?.open_whole(key, &object.id)?.properties)
}

/// The signing secret of a webhook or trigger, if it has one that this key decrypts.
pub fn signing_secret(key: &InstanceKey, object: &StoredObject) -> Option<Secret<String>> {
    let name = crate::signing::SEALED;
    Document::open_text(key, &object.id, name, object.doc.get("system")?.get(name)?)
}

/// Creates an object, with all rules of its type. Without an `id` it gets a new one.
pub fn create(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    type_name: &str,
    id: Option<&str>,
    project: &ProjectId,
    properties: Json,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    let entry = entry(type_name)?;
    let id = id.map_or_else(|| new_id(entry.definition().id_prefix), str::to_owned);
    let given = given(properties, Completeness::Whole, actor);
    Ok(draft::create(tx, entry, key, &id, entry.home(project), &given)?.object)
}

/// Changes the named properties, with all rules of the type. Null clears one.
pub fn update(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: StoredObject,
    properties: Json,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    let entry = entry(&object.type_name)?;
    draft::update(tx, entry, key, object, &given(properties, Completeness::Partial, actor))
}

/// Changes the stored properties and the system part without asking the type's rules. Keys and links follow.
pub fn rewrite(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: &StoredObject,
    change: impl FnOnce(&mut Json, &mut Map<String, Json>),
) -> Result<StoredObject, DomainError> {
    crate::rewrite::rewrite(tx, key, object, |document| {
        change(&mut document.properties, &mut document.system);
    })
}

/// Whether an object has credentials that an earlier release stored in the clear.
pub fn has_clear_credentials(object: &StoredObject) -> bool {
    let found = entry(&object.type_name).ok().zip(Document::of(object).ok());
    found.is_some_and(|(entry, document)| !document.unsealed(entry).is_empty())
}

/// Encrypts those credentials, if the object with this id has any.
pub fn seal_credentials(tx: &mut dyn DomainTx, key: &InstanceKey, id: &str) -> Result<(), DomainError> {
    let Some(object) = tx.get(id)?.filter(has_clear_credentials) else { return Ok(()) };
    let entry = entry(&object.type_name)?;
    crate::rewrite::rewrite(tx, key, &object, |document| document.seal_unsealed(entry, key, id)).map(drop)
}

/// Deletes an object with what its type takes along.
pub fn delete(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: &StoredObject,
    force: bool,
) -> Result<(), DomainError> {
    deletion::delete(tx, key, object, force)
}

/// Clears `generating_at` of the session that waits for this generation, which has ended or paused.
pub fn end_reply(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    generation: &StoredObject,
) -> Result<(), DomainError> {
    crate::types::end_reply(tx, key, generation)
}

/// The value of a JSON Logic expression, within a bounded cost.
///
/// # Errors
/// Why it has none, as the end of a sentence. The data is not quoted.
pub fn evaluate(logic: &Json, data: &Json) -> Result<Json, String> {
    crate::json_logic::evaluate(logic, data, false).map_err(|error| error.to_string())
}

/// The same for an expression of a run, where the member `result` of a list is that list.
///
/// # Errors
/// As for [`evaluate`].
pub fn evaluate_in_run(logic: &Json, data: &Json) -> Result<Json, String> {
    crate::json_logic::evaluate(logic, data, true).map_err(|error| error.to_string())
}

/// The same for a mapping, in a run or outside one.
///
/// # Errors
/// As for [`evaluate`].
pub fn evaluate_mapping(mapping: &Json, data: &Json, is_in_run: bool) -> Result<Json, String> {
    crate::json_logic::map(mapping, data, is_in_run).map_err(|error| error.to_string())
}

/// Whether a value is true in JSON Logic.
pub fn is_true(value: &Json) -> bool {
    crate::json_logic::is_true(value)
}

/// A value as a string, as JSON Logic converts it.
pub fn text_of(value: &Json) -> String {
    crate::json_logic::text(value)
}

/// The variables that a JSON Logic expression reads.
pub fn variables(logic: &Json) -> Vec<&str> {
    crate::json_logic::variables(crate::Node::Plain(logic))
}
