//! History entries: documents that belong to an operation, and are found by a key.
//!
//! They are written when the operation begins, never change, and are pruned with it. The store does not interpret them.

use crate::StoreError;
use formwork_core_model::{Json, OperationRecord, ProjectId, sha256_hex};
use std::collections::BTreeSet;

/// The subject of history entries. An operation has at most one entry with each key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryKey(String);

impl HistoryKey {
    /// The key of something that has a name within the id `scope`. The name may be any text, of any length.
    pub fn new(kind: &'static str, scope: &str, name: &str) -> Self {
        let name = if name.is_empty() { "" } else { &sha256_hex(name.as_bytes())[..24] };
        Self(format!("{kind}/{scope}/{name}"))
    }

    /// The key under which the store itself lists the operations on a stack or formation of this name.
    pub fn of_stack(project: &ProjectId, name: &str) -> Self {
        Self::new("stack", project.as_str(), name)
    }

    /// The key under which a migration lists the operations that began before the store had history entries.
    pub fn of_unindexed(project: &ProjectId) -> Self {
        Self::new("unindexed", project.as_str(), "")
    }

    /// The key as it is stored.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// An entry to store.
#[derive(Clone, Debug)]
pub struct HistoryEntry {
    /// Its key.
    pub key: HistoryKey,
    /// A JSON object, without secrets.
    pub body: Json,
    /// Whether it is mostly the same in each operation, so that a store should share its text.
    pub repeats: bool,
    /// Whether it may hold a target's setting, so that a store should encrypt it.
    pub is_private: bool,
}

impl HistoryEntry {
    /// An entry whose text is not shared.
    pub fn new(key: HistoryKey, body: Json) -> Self {
        Self { key, body, repeats: false, is_private: false }
    }

    /// An entry that only lists its operation under a key.
    pub fn mark(key: HistoryKey) -> Self {
        Self::new(key, Json::Object(serde_json::Map::new()))
    }

    /// The entries that list an operation under the names of its stacks.
    pub fn of_stacks(record: &OperationRecord) -> Vec<Self> {
        let names = BTreeSet::from_iter(&record.names).into_iter();
        names.map(|name| Self::mark(HistoryKey::of_stack(&record.project, name))).collect()
    }
}

/// An entry that was found by its key.
#[derive(Debug)]
pub struct FoundEntry {
    /// The number of its operation, as in [`Reader::latest_operations`](crate::Reader::latest_operations).
    pub number: u64,
    /// Its operation, or why that can't be read.
    pub operation: Result<OperationRecord, StoreError>,
    /// Its document.
    pub body: Json,
}
