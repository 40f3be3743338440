//! The queue of open work. Each record that needs a process has one entry, which is deleted when the work ends, so
//! finding due work never reads history.
//!
//! An entry's id begins with the time at which it is due, and all entries link to one name. Following that link in
//! id order gives the earliest entries without reading their documents. Claiming an entry makes it due when its lease
//! ends: if the process dies, the entry comes up again by itself.
//!
//! A paused entry links to another name, which no process takes work from. It stays paused whatever else is written to
//! it, until it is removed or resumed.

use formwork_core_model::{ProjectId, Timestamp};
use formwork_store_core::{
    DomainError, DomainTx, Link, NewObject, Reader, Record, StoreError, UniqueKey, encode_over,
};
use serde::{Deserialize, Serialize};

/// The name that paused entries link to.
const PAUSED: &str = "queue:paused";

/// The kind of work of an entry. Each kind is read separately, so that a backlog of one does not delay the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// The next time of a schedule trigger.
    Schedule,
    /// A trigger firing.
    Firing,
    /// An orchestration run.
    Run,
    /// An eval run.
    EvalRun,
    /// The first attempt at a webhook delivery.
    Delivery,
    /// The action or the stall of a task's state.
    Task,
    /// The audit entries that a webhook asks for.
    AuditFeed,
    /// The ingestion of a document.
    Ingestion,
    /// A later attempt at a webhook delivery. It has its own lane, so a receiver's outage does not delay new events.
    DeliveryRetry,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 9] = [
        Self::Schedule,
        Self::Firing,
        Self::Run,
        Self::EvalRun,
        Self::Delivery,
        Self::Task,
        Self::AuditFeed,
        Self::Ingestion,
        Self::DeliveryRetry,
    ];

    /// The name that entries of this kind link to, by which they are listed.
    fn lane(self) -> &'static str {
        match self {
            Self::Schedule => "queue:schedules",
            Self::Firing => "queue:firings",
            Self::Run => "queue:runs",
            Self::EvalRun => "queue:eval-runs",
            Self::Delivery => "queue:deliveries",
            Self::Task => "queue:tasks",
            Self::AuditFeed => "queue:audit-feeds",
            Self::Ingestion => "queue:ingestions",
            Self::DeliveryRetry => "queue:delivery-retries",
        }
    }
}

/// The entry of a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The kind of work.
    pub kind: Kind,
    /// The id of the record.
    pub record: String,
    /// When a process may claim it: for a claimed entry, when the lease ends.
    pub due: Timestamp,
    /// The claim that holds it. Each claim has a name of its own.
    pub claim: Option<String>,
    /// The project whose `max_concurrent_runs` the claim counts against.
    pub counts_in: Option<ProjectId>,
    /// Whether it was restored from a backup, and waits for an operator. No process may claim it then.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
}

/// The unique key that allows one entry for each record.
fn key_of(record: &str) -> UniqueKey {
    UniqueKey { key: "record".to_owned(), value: record.to_owned() }
}

/// The name that a project's claimed runs link to, by which they are counted.
fn running_in(project: &ProjectId) -> String {
    format!("queue:running:{project}")
}

/// The id of an entry. The time is padded with zeros, so that ids sort by it.
fn id_of(due: Timestamp, record: &str) -> String {
    format!("queue_{:019}_{record}", due.0.max(0))
}

/// The due time and the record in an entry's id.
fn parse_id(id: &str) -> Option<(Timestamp, &str)> {
    let (due, record) = id.strip_prefix("queue_")?.split_once('_')?;
    Some((Timestamp(due.parse().ok()?), record))
}

impl Record for Entry {
    const TYPE: &'static str = "queue_entry";

    fn keys(&self) -> Vec<UniqueKey> {
        vec![key_of(&self.record)]
    }

    /// Links the entry to its lane, or to the paused entries, and to its project's running runs.
    fn links(&self) -> Vec<Link> {
        let lane = if self.paused { PAUSED } else { self.kind.lane() };
        let lanes = [lane.to_owned()].into_iter().chain(self.counts_in.as_ref().map(running_in));
        lanes.map(|to| Link { field: "queue".to_owned(), to }).collect()
    }
}

/// The entry of a record, if it has one.
pub fn get(tx: &mut dyn DomainTx, record: &str) -> Result<Option<Entry>, DomainError> {
    Ok(Entry::find_in(tx, None, &key_of(record))?.map(|entry| entry.doc))
}

/// The same outside a transaction.
pub async fn read(reader: &dyn Reader, record: &str) -> Result<Option<Entry>, StoreError> {
    Ok(Entry::find(reader, None, &key_of(record)).await?.map(|entry| entry.doc))
}

/// Writes an entry in place of the one that its record has.
pub fn write(tx: &mut dyn DomainTx, entry: &Entry) -> Result<(), DomainError> {
    let mut object = object_of(entry);
    // The id holds the time, so the entry cannot be updated in place.
    if let Some(earlier) = tx.find(None, Entry::TYPE, &key_of(&entry.record))? {
        object.doc = encode_over(entry, &earlier.doc);
        tx.delete(&earlier.id)?;
    }
    tx.insert(object).map(drop)
}

/// The object that stores an entry.
pub(crate) fn object_of(entry: &Entry) -> NewObject {
    entry.new_object(&id_of(entry.due, &entry.record), None)
}

/// Makes a record due at a time. Any claim on it ends.
pub fn put(tx: &mut dyn DomainTx, kind: Kind, record: &str, due: Timestamp) -> Result<(), DomainError> {
    let paused = get(tx, record)?.is_some_and(|entry| entry.paused);
    write(tx, &Entry { kind, record: record.to_owned(), due, claim: None, counts_in: None, paused })
}

/// All entries, oldest first.
pub(crate) fn all(tx: &mut dyn DomainTx) -> Result<Vec<Entry>, DomainError> {
    listed(tx, None)
}

/// The paused entries, oldest first.
pub(crate) fn paused(tx: &mut dyn DomainTx) -> Result<Vec<Entry>, DomainError> {
    listed(tx, Some(Link { field: "queue".to_owned(), to: PAUSED.to_owned() }))
}

/// The entries of one kind, paused or not.
pub(crate) fn of_kind(tx: &mut dyn DomainTx, kind: Kind) -> Result<Vec<Entry>, DomainError> {
    let mut entries = listed(tx, Some(Link { field: "queue".to_owned(), to: kind.lane().to_owned() }))?;
    entries.extend(paused(tx)?.into_iter().filter(|entry| entry.kind == kind));
    Ok(entries)
}

/// The entries that have this link, or all entries.
fn listed(tx: &mut dyn DomainTx, linked: Option<Link>) -> Result<Vec<Entry>, DomainError> {
    Ok(Entry::list_in(tx, &Entry::query().linked(linked))?.map(|entry| entry.doc).items)
}

/// Makes a record due now.
pub fn push(tx: &mut dyn DomainTx, kind: Kind, record: &str) -> Result<(), DomainError> {
    let now = tx.now()?;
    put(tx, kind, record, now)
}

/// Takes a record out of the queue. Any claim on it ends.
pub fn remove(tx: &mut dyn DomainTx, record: &str) -> Result<(), DomainError> {
    if let Some(found) = tx.find(None, Entry::TYPE, &key_of(record))? {
        tx.delete(&found.id)?;
    }
    Ok(())
}

/// The first records of a kind with the times at which they are due, earliest first.
pub async fn earliest(
    reader: &dyn Reader,
    kind: Kind,
    most: usize,
) -> Result<Vec<(Timestamp, String)>, StoreError> {
    let linked = reader.links_to(kind.lane(), most).await?;
    Ok(linked
        .iter()
        .filter_map(|(id, ..)| parse_id(id))
        .map(|(due, record)| (due, record.to_owned()))
        .collect())
}

/// How many runs of a project are under a lease that has not ended.
pub fn running(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<usize, DomainError> {
    /// More than all processes together can hold.
    const MOST: usize = 1_000_000;
    let now = tx.now()?;
    let linked = tx.links_to(&running_in(project), MOST)?;
    Ok(linked.iter().filter_map(|(id, ..)| parse_id(id)).filter(|(due, _)| *due > now).count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_sort_by_time_and_name_their_record() {
        let ids = [9, 10, 1_800_000_000_000, i64::MAX].map(|due| id_of(Timestamp(due), "orch_run_a"));
        assert!(ids.is_sorted(), "{ids:?}");
        assert_eq!(parse_id(&ids[1]), Some((Timestamp(10), "orch_run_a")));
        assert_eq!(parse_id(&id_of(Timestamp(-5), "x")), Some((Timestamp(0), "x")));
    }
}
