//! Withholds the content that the scans of earlier releases have stored.

use formwork_commands::records::unmanaged::UnmanagedDoc;
use formwork_commands::records::unmanaged_content::withhold_content;
use formwork_core_model::{ContentHint, InstanceKey, Json};
use formwork_store_core::{StoredObject, encode_over};

/// The document of an unmanaged object without its content; `None` if it is damaged.
pub(super) fn converted(record: &StoredObject, key: &InstanceKey) -> Option<Json> {
    let mut doc = UnmanagedDoc::read(record).ok()?;
    // No plugin is loaded yet. This is the hint of LOCAL's files, and it fits any other type with these names.
    let file = ContentHint {
        checksums: vec!["sha256".to_owned()],
        mode: Some("mode".to_owned()),
        ..ContentHint::default()
    };
    withhold_content(&mut doc, &[file], key);
    Some(encode_over(&doc, &record.doc))
}
