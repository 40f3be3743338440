//! Versions of objects: each changing write raises the object's `version` and leaves a record of
//! what was written and by whom.
//!
//! A versioned type names its [`Versions`]; nothing else is up to it.

use crate::definition::{LABEL, PlatformCatalog, TypeEntry, Versions};
use crate::document::{Document, VERSION};
use crate::ids::new_id;
use formwork_core_model::{ActorId, InstanceKey, Json, Path, ProjectId};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, Link, NewObject, StoredObject, UniqueKey};
use serde_json::{Map, json};
use std::collections::BTreeSet;

pub(crate) const CREATED_BY: &str = "created_by";
pub(crate) const PROPERTIES: &str = "properties";

/// The entry of an object's type. An object of no known type counts as not found.
pub(crate) fn entry_of<'c>(
    catalog: &'c PlatformCatalog,
    object: &StoredObject,
) -> Result<&'c TypeEntry, DomainError> {
    let entry = catalog.entry(&object.type_name).map(|entry| &**entry);
    entry.ok_or_else(|| DomainError::NotFound { id: object.id.clone() })
}

/// The record of one version of an object.
pub(crate) fn find_version(
    tx: &mut dyn DomainTx,
    catalog: &PlatformCatalog,
    object: &StoredObject,
    number: u64,
) -> Result<Option<StoredObject>, DomainError> {
    let Some(versions) = entry_of(catalog, object)?.definition().versions else { return Ok(None) };
    // `add` gives each record this key.
    let key = UniqueKey { key: VERSION.to_owned(), value: format!("{}:{number}", object.id) };
    tx.find(object.project.as_ref(), versions.route.type_name, &key)
}

/// A write to an object, from which a version is recorded.
pub(crate) struct VersionedWrite<'a> {
    pub(crate) key: &'a InstanceKey,
    pub(crate) id: &'a str,
    pub(crate) project: &'a ProjectId,
    pub(crate) actor: &'a ActorId,
    /// The earlier properties; `None` on create.
    pub(crate) before: Option<&'a Json>,
    pub(crate) properties: &'a Secret<Json>,
    /// Where secrets stand in the properties; they stay sealed in the record too.
    pub(crate) secrets: &'a BTreeSet<Path>,
}

/// Raises the version in the object's system part, and stores a record of the written properties.
///
/// # Errors
/// A fault of the store.
pub(crate) fn add(
    tx: &mut dyn DomainTx,
    versions: &Versions,
    written: &VersionedWrite<'_>,
    system: &mut Map<String, Json>,
) -> Result<(), DomainError> {
    if !is_due(versions, written) {
        return Ok(());
    }
    let number = system.get(VERSION).and_then(Json::as_u64).unwrap_or(0) + 1;
    system.insert(VERSION.to_owned(), json!(number));
    let id = new_id(versions.id_prefix);
    let mut properties = written.properties.expose().clone();
    // The label is stored beside the properties, so that restoring this version does not reuse it.
    let label = properties.as_object_mut().and_then(|members| members.shift_remove(LABEL));
    let mut record = json!({
        (versions.parent_property()): written.id,
        VERSION: number,
        CREATED_BY: written.actor,
        PROPERTIES: properties,
    });
    if let Some(label) = label {
        record[LABEL] = label;
    }
    let plain = Secret::new(record);
    // Secrets stay encrypted in the record, where they lie one level deeper.
    let at = Path::of([PROPERTIES]);
    let secrets = written.secrets.iter().map(|path| at.join(path)).collect();
    tx.insert(NewObject {
        doc: Document::seal(written.key, &id, &plain, &secrets, Map::new()).to_json(),
        id,
        type_name: versions.route.type_name.to_owned(),
        project: Some(written.project.clone()),
        // No two writes can make the same version.
        keys: vec![UniqueKey { key: VERSION.to_owned(), value: format!("{}:{number}", written.id) }],
        links: vec![Link { field: versions.parent_property().to_owned(), to: written.id.to_owned() }],
    })?;
    Ok(())
}

/// Whether a write changes anything that the type keeps versions of.
fn is_due(versions: &Versions, written: &VersionedWrite<'_>) -> bool {
    let after = written.properties.expose();
    let changes = |name: &&str| written.before.is_none_or(|before| before.get(*name) != after.get(*name));
    versions.watched.is_empty() || versions.watched.iter().chain(&[LABEL]).any(changes)
}
