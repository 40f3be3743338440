//! Gives the records of earlier releases their present shapes, once, when a store is migrated.
//!
//! Plans are hashed, so they are not rewritten, and neither are the journals and history entries that belong to them.

mod patches;
mod restore_reports;
mod reviews;
mod tasks;

use formwork_core_model::setting_names::is_in_address;
use formwork_core_model::{InstanceKey, Json, Row, StoredLeaf, digest_of};
use formwork_deploy::shared::restore::ReportDoc;
use formwork_deploy::shared::secrets::clear_credentials;
use formwork_store_core::backend::{StoreResult, Tables};
use formwork_store_core::{Conversion, REVIEW_TYPE, Record as _, STACK_TYPE, StoredObject};

const DISPLACEMENTS: &str = "target_displacements";
/// The note that runs were indexed, which they now always are.
const RUN_INDEX: &str = "unfinished_work_index";

/// The conversion of records to store format 12.
#[derive(Clone, Copy, Debug)]
pub struct Migration;

impl Conversion for Migration {
    fn object_types(&self) -> Vec<&'static str> {
        let own = [REVIEW_TYPE, STACK_TYPE, DISPLACEMENTS, RUN_INDEX, ReportDoc::TYPE, tasks::TYPE];
        own.into_iter().chain(formwork_platform::migration::TYPES).collect()
    }

    fn convert_object(
        &self,
        tables: &mut dyn Tables,
        key: &InstanceKey,
        object: StoredObject,
    ) -> StoreResult<()> {
        let doc = match object.type_name.as_str() {
            REVIEW_TYPE => reviews::converted(tables, &object)?,
            ReportDoc::TYPE => restore_reports::converted(object.doc.clone()),
            tasks::TYPE => tasks::converted(tables, &object)?,
            DISPLACEMENTS => displacements_of_places(object.doc.clone()),
            STACK_TYPE => return patches::mark_added_objects(tables, &object.id.as_str().into()),
            RUN_INDEX => return tables.delete_object(&object.id).map(drop),
            _ => {
                let now = tables.now()?;
                let Some(change) = formwork_platform::migration::convert(&object, key, now) else {
                    return Ok(());
                };
                tables.set_links(&object.id, &change.links)?;
                change.doc
            }
        };
        if doc == object.doc {
            return Ok(());
        }
        // Nobody has changed the object, so it keeps its time and causes no event.
        tables.update_object(&StoredObject { doc, version: object.version + 1, ..object })
    }

    /// Replaces each of the platform's credentials with its digest. The platform has the value.
    fn convert_row(&self, key: &InstanceKey, row: &mut Row) -> bool {
        let mut has_changed = false;
        for object in row.current.iter_mut().chain(&mut row.deposed) {
            for path in clear_credentials::paths(object) {
                has_changed = true;
                let observed = object.observed.iter_mut().map(|(observed, _)| observed);
                let pending = row.intent.iter_mut().map(|intent| &mut intent.sent);
                for values in [&mut object.sent, &mut object.echo].into_iter().chain(observed).chain(pending)
                {
                    values.replace_plain(&path, |value| StoredLeaf::Digest(digest_of(key, &value)));
                }
            }
        }
        has_changed
    }
}

/// Drops the displacements that are only about another credential or option. Releases up to 0.5.0 recorded those too, as
/// not strict.
fn displacements_of_places(mut doc: Json) -> Json {
    if let Some(Json::Array(entries)) = doc.get_mut("entries") {
        entries.retain_mut(|entry| {
            let is_strict = entry.as_object_mut().and_then(|members| members.shift_remove("is_strict"));
            let Some(settings) = entry["from"]["settings"].as_object() else { return true };
            is_strict != Some(Json::Bool(false)) || settings.keys().any(|key| is_in_address(key))
        });
    }
    doc
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Path, Stored};
    use serde_json::json;

    #[test]
    fn a_displacement_that_is_not_strict_stays_only_if_an_address_has_changed() {
        for (key, is_strict, stays) in
            [("token", false, false), ("address", false, true), ("user", true, true)]
        {
            let entry = json!({ "rows": ["row_1"], "from": { "settings": { key: "digest" } } });
            let mut old = entry.clone();
            old["is_strict"] = json!(is_strict);
            let expected = if stays { vec![entry] } else { Vec::new() };
            assert_eq!(displacements_of_places(json!({ "entries": [old] })), json!({ "entries": expected }));
        }
    }

    #[test]
    fn only_a_credential_in_a_row_becomes_its_digest() {
        const URL: &str = "https://hooks.invalid/services/xQ7rT2mK9vB4";
        let key = InstanceKey::from_bytes([1; 32]);
        for (format, is_secret) in [("slack", true), ("json", false)] {
            let values = Stored::Plain(json!({ "name": "chat", "url": URL, "format": format }));
            let object = json!({
                "native_id": "wh_1", "type_name": "webhook", "target": { "name": "", "revision": 0 },
                "deletion_policy": "delete", "sent": values, "echo": values, "observed": [values, 0], "certainty": "certain",
            });
            let mut row = Row::new("row".into(), "stack".into(), "Chat".into(), "webhook".into(), 0);
            row.current = serde_json::from_value(object).expect("an object");
            assert_eq!(Migration.convert_row(&key, &mut row), is_secret);
            assert_eq!(json!(row).to_string().contains(URL), !is_secret);
            assert!(!Migration.convert_row(&key, &mut row));
            let url = row.current.and_then(|object| object.sent.at(&Path::of(["url"])));
            assert_eq!(
                url == Some(Stored::Leaf(StoredLeaf::Digest(digest_of(&key, &json!(URL))))),
                is_secret
            );
        }
    }
}
