//! The record of the resources that a target has left behind: a request for other stacks has pointed it elsewhere.
//!
//! A target has one configuration and one scope for all its stacks, so nothing else shows that some of its resources
//! were created in another place.
//!
//! The guard `displaced` keeps and enforces the record.

use formwork_core_model::setting_names::is_in_address;
use formwork_core_model::{Digest, ProjectId, RowId};
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectWrite, Reader, Record};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Resources that one change of a target has left behind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Displacement {
    pub(crate) rows: BTreeSet<RowId>,
    pub(crate) from: FormerPlace,
    /// Only in format 11 and earlier, where it is false if any setting or secret has changed.
    #[serde(default, skip_serializing)]
    pub(crate) is_strict: Option<bool>,
}

impl Displacement {
    /// Whether it is about a place, and not only about another credential or option.
    fn is_of_place(&self) -> bool {
        let FormerPlace::Settings(settings) = &self.from else { return true };
        self.is_strict != Some(false) || settings.keys().any(|key| is_in_address(key))
    }
}

/// The place that a target led to before a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FormerPlace {
    Scope(String),
    /// For a target without a scope: the digests of the earlier values of the settings that changed.
    Settings(BTreeMap<String, Digest>),
}

/// An apply's consent to its targets leading to new places. Destroys, rollbacks and stack policies give none.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TargetConsent {
    /// The labels of the targets whose settings its source declares.
    pub declared: BTreeSet<String>,
    /// Whether it has `--take-over`.
    pub takes_over: bool,
}

impl TargetConsent {
    /// Whether the apply accepts that a target has left a place. Declaring the target is enough only if the place is
    /// known by its settings: a declaration does not say which scope it means.
    pub(crate) fn accepts(&self, target: &str, from: &FormerPlace) -> bool {
        self.takes_over || matches!(from, FormerPlace::Settings(_)) && self.declared.contains(target)
    }
}

/// The displacements of one target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Displacements {
    pub(crate) entries: Vec<Displacement>,
}

impl Record for Displacements {
    const TYPE: &'static str = "target_displacements";
    const REMEDY: &'static str = "check where its target leads, and apply with `--take-over`";
}

impl Displacements {
    /// A target's record; `None` if it is damaged and `may_replace`.
    pub(crate) async fn of(
        reader: &dyn Reader,
        target: &RowId,
        may_replace: bool,
    ) -> Result<Option<Self>, ControlError> {
        match Self::decode_found(reader.object(&record_id(target)).await?) {
            Ok(record) => {
                let entries = record.into_iter().flat_map(|record| record.doc.entries);
                Ok(Some(Self { entries: entries.filter(Displacement::is_of_place).collect() }))
            }
            Err(_) if may_replace => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// The write that deletes a target's record.
    pub(crate) fn deletion(target: &RowId) -> ObjectWrite {
        ObjectWrite::Delete { id: record_id(target) }
    }

    /// The writes that store it in place of a target's record.
    pub(crate) fn writes(&self, project: &ProjectId, target: &RowId) -> Vec<ObjectWrite> {
        let mut writes = vec![Self::deletion(target)];
        if !self.entries.is_empty() {
            writes.push(ObjectWrite::Insert(self.new_object(&record_id(target), Some(project))));
        }
        writes
    }
}

fn record_id(target: &RowId) -> String {
    format!("dsp_{target}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::InstanceKey;
    use serde_json::json;

    #[test]
    fn a_lenient_entry_of_format_11_counts_only_if_an_address_has_changed() {
        let digest = InstanceKey::from_bytes([1; 32]).digest(b"old");
        for (key, is_strict, counts) in
            [("token", false, false), ("address", false, true), ("user", true, true)]
        {
            let stored =
                json!({ "rows": ["row_1"], "from": { "settings": { key: digest } }, "is_strict": is_strict });
            assert_eq!(Displacement::deserialize(stored).unwrap().is_of_place(), counts, "{key}");
        }
    }
}
