//! The drift of a stack that syncs have already found. It distinguishes new drift, and remembers deleted objects, of
//! which a row has no observation.

use formwork_core_model::{Generation, NativeId, ProjectId, Row, RowId, StackId, Timestamp};
use formwork_store_core::{NewObject, ObjectChange, ObjectWrite, Reader, StoreError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The drift of one object. It holds until a sync finds none, or an operation changes the row.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Finding {
    generation: Generation,
    native_id: NativeId,
    is_gone: bool,
    since: Timestamp,
}

impl Finding {
    fn is_about(&self, row: &Row) -> bool {
        row.generation == self.generation
            && row.current.as_ref().is_some_and(|it| it.native_id == self.native_id)
    }
}

/// The result of a sync for one object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    AsApplied,
    Changed,
    Gone,
}

/// The record of one stack or formation.
pub(crate) struct KnownDrift {
    id: String,
    /// `None` until it is first written.
    version: Option<u64>,
    findings: BTreeMap<RowId, Finding>,
}

fn record_id(stack: &StackId) -> String {
    format!("drift_{stack}")
}

impl KnownDrift {
    /// Reads the record. An unreadable one counts as empty, and the next sync replaces it.
    pub(crate) async fn load(reader: &dyn Reader, stack: &StackId) -> Result<Self, StoreError> {
        let id = record_id(stack);
        let object = reader.object(&id).await?;
        let version = object.as_ref().map(|it| it.version);
        let findings = object.and_then(|mut it| serde_json::from_value(it.doc["findings"].take()).ok());
        Ok(Self { id, version, findings: findings.unwrap_or_default() })
    }

    /// The write that deletes the record, with its stack.
    pub(crate) fn deletion(stack: &StackId) -> ObjectWrite {
        ObjectWrite::Delete { id: record_id(stack) }
    }

    /// When a sync first found a row's object deleted, if the last one did.
    pub(crate) fn gone_since(&self, row: &Row) -> Option<Timestamp> {
        self.findings.get(&row.id).filter(|it| it.is_gone && it.is_about(row)).map(|it| it.since)
    }

    /// Whether there is no finding.
    pub(crate) fn is_empty(&self) -> bool {
        self.findings.is_empty()
    }

    /// Returns the write that records a sync, and the rows whose drift is new; `None` if nothing differs. `rows` are all of
    /// the stack's, and `seen` has the generation at which each object was read. The write fails if the record has changed.
    pub(crate) fn updated<'r>(
        self,
        (project, rows): (&ProjectId, &'r [Row]),
        seen: &BTreeMap<RowId, (Generation, Seen)>,
        now: Timestamp,
    ) -> Option<(ObjectWrite, Vec<(&'r Row, Seen)>)> {
        let (mut findings, mut new) = (BTreeMap::new(), Vec::new());
        for row in rows {
            let Some(object) = &row.current else { continue };
            let known = self.findings.get(&row.id).filter(|it| it.is_about(row));
            let seen = seen.get(&row.id).filter(|(generation, _)| *generation == row.generation);
            let finding = match (seen.map(|(_, seen)| *seen), known) {
                (Some(Seen::AsApplied), _) | (None, None) => continue,
                (seen, Some(known)) if seen.is_none_or(|it| (it == Seen::Gone) == known.is_gone) => {
                    known.clone()
                }
                (seen, _) => {
                    new.extend(seen.map(|seen| (row, seen)));
                    let (native_id, is_gone) = (object.native_id.clone(), seen == Some(Seen::Gone));
                    Finding { generation: row.generation, native_id, is_gone, since: now }
                }
            };
            findings.insert(row.id.clone(), finding);
        }
        if findings == self.findings {
            return None;
        }
        let Self { id, version, .. } = self;
        let (doc, keys, links) = (serde_json::json!({ "findings": findings }), Vec::new(), Vec::new());
        let write = if version.is_some() {
            ObjectWrite::Update(ObjectChange { id, expected_version: version, doc, keys, links })
        } else {
            let (type_name, project) = ("known_drift".to_owned(), Some(project.clone()));
            ObjectWrite::Insert(NewObject { id, type_name, project, doc, keys, links })
        };
        Some((write, new))
    }
}
