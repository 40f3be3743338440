//! Internal updates of an object, which skip its type's validation. They change nothing that those rules cover.

use crate::definition::Env;
use crate::document::Document;
use formwork_core_model::Path;
use formwork_store_core::{DomainError, DomainTx, ObjectChange, StoredObject, encode_over};

/// Writes the object's document as `change` leaves it, with the keys and links that come of it.
///
/// # Errors
/// A fault of the store.
pub(crate) fn rewrite(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    object: &StoredObject,
    change: impl FnOnce(&mut Document),
) -> Result<StoredObject, DomainError> {
    let mut document = Document::from_object(object)?;
    change(&mut document);
    write_document(tx, env, object, &document)
}

/// Writes the changed document. It is not generic, so that it is compiled once and not for every change.
fn write_document(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    object: &StoredObject,
    document: &Document,
) -> Result<StoredObject, DomainError> {
    // Keys and links are derived from the decrypted properties.
    let opened = document.open(env.key, &object.id);
    let properties = opened.properties.expose();
    let entry = env.catalog.entry(&object.type_name);
    let changed = tx.update(ObjectChange {
        id: object.id.clone(),
        expected_version: Some(object.version),
        doc: encode_over(document, &object.doc),
        keys: entry.map_or_default(|entry| entry.kind().build_unique_keys(properties)),
        links: entry.map_or_default(|entry| entry.links(properties, &document.system)),
    })?;
    env.catalog.observer().changed(tx, env, object, &changed)?;
    Ok(changed)
}

/// Takes a top-level property out of a document, sealed or not.
pub(crate) fn clear(document: &mut Document, property: &str) {
    if let Some(properties) = document.properties.as_object_mut() {
        properties.shift_remove(property);
    }
    document.sealed.retain(|path| !Path::of([property]).contains(path));
}
