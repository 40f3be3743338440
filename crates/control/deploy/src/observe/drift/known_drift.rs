//! The stored record of the drift that *syncs* (refreshes) have found in a stack.
//!
//! It tells new drift from known drift. It also remembers deleted objects, which a row cannot record.

use formwork_core_model::{Generation, NativeId, ProjectId, Row, RowId, StackId, Timestamp};
use formwork_services::records::damaged::to_replace;
use formwork_store_core::{ObjectWrite, Original, Reader, Record, StoreError, StoredObject};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The drift of one object. It holds until a sync finds none, or an operation changes the row.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct DriftFinding {
    generation: Generation,
    native_id: NativeId,
    is_gone: bool,
    since: Timestamp,
}

impl DriftFinding {
    /// Whether the finding is about the row's current generation and object.
    fn is_about(&self, row: &Row) -> bool {
        row.generation == self.generation
            && row.current.as_ref().is_some_and(|object| object.native_id == self.native_id)
    }
}

/// The result of a sync for one object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    AsApplied,
    Changed,
    Gone,
}

/// One read of a sync.
#[derive(Clone, Debug)]
pub struct Reading {
    /// The generation of the row when it was read.
    pub generation: Generation,
    pub seen: Seen,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct DriftDoc {
    findings: BTreeMap<RowId, DriftFinding>,
    /// If the last sync found the stack behind an upstream, a mark of that finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    behind: Option<String>,
}

impl Record for DriftDoc {
    const TYPE: &'static str = "known_drift";
    const REMEDY: &'static str = "replace it with `formwork sync`";
}

/// The record of one stack or formation.
pub struct KnownDrift {
    id: String,
    /// `None` until it is first written.
    original: Option<Original>,
    doc: DriftDoc,
    /// Whether it must be replaced, even if a sync finds nothing.
    is_damaged: bool,
}

fn record_id(stack: &StackId) -> String {
    format!("drift_{stack}")
}

impl KnownDrift {
    /// Reads the record. A stack without one has no findings.
    pub async fn load(reader: &dyn Reader, stack: &StackId) -> Result<Self, StoreError> {
        let id = record_id(stack);
        let found = reader.object(&id).await?;
        Self::decode(id, found)
    }

    /// Reads the records of several stacks at once, in their order.
    pub async fn load_several(reader: &dyn Reader, stacks: &[StackId]) -> Result<Vec<Self>, StoreError> {
        let ids: Vec<String> = stacks.iter().map(record_id).collect();
        let mut found = reader.objects_by_id(&ids).await?;
        ids.iter().map(|id| Self::decode(id.clone(), found.remove(id))).collect()
    }

    fn decode(id: String, found: Option<StoredObject>) -> Result<Self, StoreError> {
        let (doc, original) =
            DriftDoc::decode_found(found)?.map(|record| (record.doc, record.original)).unzip();
        Ok(Self { id, original, doc: doc.unwrap_or_default(), is_damaged: false })
    }

    /// Reads the record for a sync, which replaces a damaged one.
    pub async fn load_to_update(reader: &dyn Reader, stack: &StackId) -> Result<Self, StoreError> {
        let id = record_id(stack);
        let (doc, original) = to_replace::<DriftDoc>(reader.object(&id).await?);
        let is_damaged = doc.is_none() && original.is_some();
        Ok(Self { id, original, doc: doc.unwrap_or_default(), is_damaged })
    }

    /// The write that deletes the record, with its stack.
    pub fn deletion(stack: &StackId) -> ObjectWrite {
        ObjectWrite::Delete { id: record_id(stack) }
    }

    /// When a sync first found a row's object deleted, if the last one did.
    pub fn gone_since(&self, row: &Row) -> Option<Timestamp> {
        let finding = self.doc.findings.get(&row.id)?;
        (finding.is_gone && finding.is_about(row)).then_some(finding.since)
    }

    /// Whether there is neither a finding nor damage.
    pub fn is_empty(&self) -> bool {
        self.doc == DriftDoc::default() && !self.is_damaged
    }

    /// The mark of the finding that the stack is behind an upstream, if the last sync had one.
    pub fn behind(&self) -> Option<&str> {
        self.doc.behind.as_deref()
    }

    /// Returns the write that records a sync, and the rows whose drift is new; `None` if nothing differs. `rows` are
    /// all of the stack's. The write fails if the record has changed.
    pub fn updated<'r>(
        self,
        project: &ProjectId,
        rows: &'r [Row],
        seen: &BTreeMap<RowId, Reading>,
        behind: Option<String>,
        now: Timestamp,
    ) -> Option<(ObjectWrite, Vec<(&'r Row, Seen)>)> {
        let mut findings = BTreeMap::new();
        let mut new = Vec::new();
        for row in rows {
            let Some(object) = &row.current else { continue };
            let known = self.doc.findings.get(&row.id).filter(|finding| finding.is_about(row));
            let reading = seen.get(&row.id).filter(|reading| reading.generation == row.generation);
            let finding = match (reading.map(|reading| reading.seen), known) {
                (Some(Seen::AsApplied), _) | (None, None) => continue,
                // The object was not read, or has the same kind of drift as before: keep the finding and its time.
                (seen, Some(known)) if seen.is_none_or(|result| (result == Seen::Gone) == known.is_gone) => {
                    known.clone()
                }
                (seen, _) => {
                    new.extend(seen.map(|seen| (row, seen)));
                    let native_id = object.native_id.clone();
                    let is_gone = seen == Some(Seen::Gone);
                    DriftFinding { generation: row.generation, native_id, is_gone, since: now }
                }
            };
            findings.insert(row.id.clone(), finding);
        }
        let doc = DriftDoc { findings, behind };
        if doc == self.doc && !self.is_damaged {
            return None;
        }
        Some((doc.write(&self.id, Some(project), self.original.as_ref()), new))
    }
}
