//! The record of the resources that a target has left behind: a request for other stacks has pointed it elsewhere.
//!
//! A target has one configuration and one scope for all its stacks, so nothing else shows that some of its resources
//! were created in another place.
//!
//! The guard `displaced` keeps and enforces the record.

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
    pub(crate) async fn for_target(
        reader: &dyn Reader,
        target: &RowId,
        may_replace: bool,
    ) -> Result<Option<Self>, ControlError> {
        match Self::decode_found(reader.object(&record_id(target)).await?) {
            Ok(record) => Ok(Some(record.map_or_default(|record| record.doc))),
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
