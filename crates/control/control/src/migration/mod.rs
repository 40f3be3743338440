//! Gives the records of earlier releases their present shapes, once, when a store is migrated.

mod eval_runs;
mod patches;
mod restore_reports;
mod review_plans;
mod reviews;
mod scans;
mod secrets;
mod tasks;

use formwork_commands::records::unmanaged::UnmanagedDoc;
use formwork_core_model::setting_names::is_in_address;
use formwork_core_model::{InstanceKey, Json};
use formwork_deploy::shared::restore::ReportDoc;
use formwork_store_core::backend::{StoreResult, Tables};
use formwork_store_core::{
    Concealment, Conversion, REVIEW_TYPE, Record as _, STACK_TYPE, StoredFacts, StoredObject,
};

const DISPLACEMENTS: &str = "target_displacements";
/// The note that runs were indexed, which they now always are.
const RUN_INDEX: &str = "unfinished_work_index";

/// The conversion of records to the present store format.
#[derive(Clone, Copy, Debug)]
pub struct Migration;

impl Conversion for Migration {
    fn object_types(&self) -> Vec<&'static str> {
        let own = [
            REVIEW_TYPE,
            review_plans::TYPE,
            STACK_TYPE,
            DISPLACEMENTS,
            RUN_INDEX,
            ReportDoc::TYPE,
            tasks::TYPE,
            eval_runs::TYPE,
            UnmanagedDoc::TYPE,
        ];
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
            eval_runs::TYPE => eval_runs::converted(object.doc.clone()),
            review_plans::TYPE => review_plans::converted(object.doc.clone()),
            UnmanagedDoc::TYPE => match scans::converted(&object, key) {
                Some(doc) => doc,
                // A damaged record may hold content too, and the next scan replaces it.
                None => return tables.delete_object(&object.id).map(drop),
            },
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

    fn concealment(&self, key: &InstanceKey, facts: StoredFacts) -> Box<dyn Concealment> {
        Box::new(secrets::ClearSecrets::new(key, facts))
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
}
