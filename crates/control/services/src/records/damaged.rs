//! Decodes stored records without failing on a damaged one, which is logged instead. This suits work that replaces or
//! deletes the record anyway, or that handles many records at once.

use formwork_store_core::{Original, Record, StoredObject, UnreadableRecord};

/// The decoded record, or `None` after logging why there is none.
pub fn reported<T>(decoded: Result<T, UnreadableRecord>) -> Option<T> {
    decoded.inspect_err(|error| tracing::warn!("{error}")).ok()
}

/// The document and the original of a record that is about to be replaced. A damaged one has only an original.
pub fn to_replace<R: Record>(found: Option<StoredObject>) -> (Option<R>, Option<Original>) {
    let doc = found.as_ref().and_then(|object| reported(R::from_document(&object.id, &object.doc)));
    (doc, found.map(Original::from))
}
