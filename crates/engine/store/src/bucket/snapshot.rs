//! Writes snapshots, and removes what they replace.

use super::error::BucketResult;
use super::log::Log;
use super::object::{Content, Kind, Name, SNAPSHOTS};
use super::service::{RUNTIME, Service, all};
use super::{copy, inputs};
use formwork_core_model::InstanceKey;
use futures_util::future::try_join;
use std::collections::HashSet;
use std::sync::Arc;

/// After how many entries a running writer takes a snapshot.
pub(super) const WHILE_RUNNING: u64 = 128;
/// After how many entries a writer takes one when it ends.
pub(super) const AT_THE_END: u64 = 16;
/// How many of the entries that a snapshot replaces usually stay. Running processes can then follow without loading it,
/// and a writer whose answer was lost still finds its entry.
pub(super) const KEPT: u64 = 16;

/// The copy after one entry.
pub(super) struct Snapshot {
    service: Arc<Service>,
    key: InstanceKey,
    number: u64,
    content: Content,
    /// The names of the inputs that it refers to.
    inputs: HashSet<String>,
}

impl Snapshot {
    pub(super) fn take(log: &mut Log) -> BucketResult<Self> {
        log.snapshot = log.last;
        Ok(Self {
            service: log.service.clone(),
            key: log.key.clone(),
            number: log.last,
            content: Content { kind: Kind::Snapshot, hash: log.hash, body: copy::image(&mut log.copy)? },
            inputs: inputs::referenced(&log.copy)?,
        })
    }

    /// Uploads it, prunes the entries that it replaces but for the `kept` newest, and deletes the older snapshots and the unused inputs.
    ///
    /// No entry is deleted, or a suspended writer could create it again and take that for a commit. The older snapshots
    /// go last, so the oldest one says where pruning has to start. That misses entries if the pruning after the very first
    /// snapshot was cut short, so an upload that is to keep none prunes the whole log.
    pub(super) fn upload(self, kept: u64) -> BucketResult<()> {
        let Self { service, key, number, content, inputs } = self;
        let snapshot = content.encrypt(&key, Name::Snapshot(number))?;
        let pruned = Content::mark(Kind::Pruned, content.hash);
        RUNTIME.block_on(async {
            let (snapshots, unused) =
                try_join(service.numbers(SNAPSHOTS, None), inputs::unused(&service, number, &inputs)).await?;
            service.put_stored(snapshot).await?;
            let first = match snapshots.iter().min() {
                Some(oldest) if kept > 0 => oldest.saturating_sub(KEPT) + 1,
                _ => 1,
            };
            let prune = async |entry| service.put_stored(pruned.encrypt(&key, Name::Entry(entry))?).await;
            all((first..=number.saturating_sub(kept)).map(prune)).await?;
            let older = snapshots.into_iter().filter(|other| *other < number);
            let older = older.map(|other| Name::Snapshot(other).to_string());
            all(older.chain(unused).map(|name| service.delete(name))).await.map(drop)
        })
    }
}
