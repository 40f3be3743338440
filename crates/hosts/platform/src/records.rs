//! Reading and writing the platform's objects inside a transaction of the agent runtime. The caller has checked
//! permissions; the rules of each type are applied here.

use crate::definition::Env;
use crate::document::Document;
use crate::draft::{self, WriteInput};
use crate::properties::Completeness;
use crate::registry;
use formwork_core_model::{ActorId, InstanceKey, Json, ProjectId};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::Map;

pub use crate::ids::new_id;
pub use crate::json_logic::{Unevaluated, evaluate, is_true, map as evaluate_mapping, text as text_of};
pub use crate::marks::{PAUSED, PURGED, RUNNING, UNFINISHED, marked};
pub use crate::types::session::end_reply;
pub use crate::view::iso;

/// The object as the routes show it.
pub fn shown(object: &StoredObject) -> Result<Json, DomainError> {
    crate::view::shown(registry::catalog(), object)
}

/// The properties, with their secrets decrypted.
pub fn opened(key: &InstanceKey, object: &StoredObject) -> Result<Secret<Json>, DomainError> {
    Ok(Document::from_object(object)?.open_whole(key, &object.id)?.properties)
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
    let entry = registry::catalog().require(type_name)?;
    let given = WriteInput::plain(properties, Completeness::Whole, actor);
    Ok(draft::create(tx, Env::new(key), entry, id, entry.home(project), &given)?.object)
}

/// Changes the named properties, with all rules of the type. Null clears one.
pub fn update(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: StoredObject,
    properties: Json,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    let entry = registry::catalog().require(&object.type_name)?;
    let given = WriteInput::plain(properties, Completeness::Partial, actor);
    draft::update(tx, Env::new(key), entry, object, &given, &[])
}

/// Changes the stored properties and the system part without asking the type's rules. Keys and links follow.
pub fn rewrite(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: &StoredObject,
    change: impl FnOnce(&mut Json, &mut Map<String, Json>),
) -> Result<StoredObject, DomainError> {
    crate::rewrite::rewrite(tx, Env::new(key), object, |document| {
        change(&mut document.properties, &mut document.system);
    })
}

/// The variables that a JSON Logic expression reads.
pub fn variables(logic: &Json) -> Vec<&str> {
    crate::json_logic::variables(crate::node::Node::Plain(logic))
}

/// Adds a message to the end of a conversation. `about` holds its `role` and, where they apply, `actor_id`,
/// `agent_id`, `generation_id` and `metadata`.
///
/// # Errors
/// The conversation does not exist, or a fault of the store.
pub fn append_message(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    conversation_id: &str,
    text: &str,
    about: Map<String, Json>,
) -> Result<StoredObject, DomainError> {
    crate::types::message::append_message(tx, Env::new(key), conversation_id, text, about)
}
