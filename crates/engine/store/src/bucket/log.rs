//! Reads the log of a bucket into the local copy, and appends to it.

use super::copy;
use super::error::{BucketError, BucketResult};
use super::object::{Content, Kind, LOG, Name, SNAPSHOTS, Stored};
use super::seen::SeenEntry;
use super::service::{RUNTIME, Service, all};
use blake3::Hash;
use formwork_core_model::InstanceKey;
use futures_util::future::try_join;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Instant;

/// The objects that a copy is made from.
pub(super) struct Tail {
    /// The newest snapshot and the entries after it.
    pub(super) objects: Vec<Stored>,
    /// The second turn after the last entry, whose writer may have seen a later one.
    later_turn: Option<Stored>,
}

impl Tail {
    pub(super) fn download(service: &Service) -> BucketResult<Self> {
        RUNTIME.block_on(async {
            let mut missing = None;
            loop {
                let newest = service.numbers(SNAPSHOTS, None).await?.into_iter().max();
                if let Some(number) = missing.filter(|missing| newest <= Some(*missing)) {
                    return Err(BucketError::Missing(Name::Snapshot(number).to_string()));
                }
                let Some(number) = newest else { return Self::after(service, 0).await };
                match try_join(service.get_stored(Name::Snapshot(number)), Self::after(service, number))
                    .await?
                {
                    (Some(snapshot), mut tail) => {
                        tail.objects.insert(0, snapshot);
                        return Ok(tail);
                    }
                    // A newer one may just have replaced it.
                    (None, _) => missing = newest,
                }
            }
        })
    }

    async fn after(service: &Service, last: u64) -> BucketResult<Self> {
        let end = end_of_log(service, last).await?;
        let reads = try_join(entries(service, last + 1..=end), service.get_stored(Name::Turn(end + 2)));
        reads.await.map(|(objects, later_turn)| Self { objects, later_turn })
    }
}

/// The number of the last entry, which is at least `last`. Nothing else is taken from the listing, since that may skip an
/// entry that is created meanwhile.
async fn end_of_log(service: &Service, last: u64) -> BucketResult<u64> {
    Ok(service.numbers(LOG, Some(Name::Entry(last))).await?.into_iter().max().unwrap_or(last))
}

async fn entries(service: &Service, numbers: RangeInclusive<u64>) -> BucketResult<Vec<Stored>> {
    let read =
        async |name| service.get_stored(name).await?.ok_or_else(|| BucketError::Missing(name.to_string()));
    all(numbers.map(Name::Entry).map(read)).await
}

/// The log, as far as the copy has it.
pub(super) struct Log {
    pub(super) service: Arc<Service>,
    pub(super) key: InstanceKey,
    /// The connection that applies the entries of other processes.
    pub(super) copy: rusqlite::Connection,
    /// The number of the last entry; 0 for none.
    pub(super) last: u64,
    /// The hash of that entry.
    pub(super) hash: Hash,
    /// The number of the newest snapshot that this process knows of.
    pub(super) snapshot: u64,
    /// When the bucket was last known to have no later entry.
    pub(super) current_at: Instant,
    /// Whether this process is in a transaction that writes.
    pub(super) is_writing: bool,
    seen: SeenEntry,
}

impl Log {
    /// The log of an empty copy.
    pub(super) fn new(
        service: Arc<Service>,
        key: InstanceKey,
        copy: rusqlite::Connection,
        seen: SeenEntry,
    ) -> Self {
        let hash = Hash::from([0; blake3::OUT_LEN]);
        Self {
            service,
            key,
            copy,
            last: 0,
            hash,
            snapshot: 0,
            current_at: Instant::now(),
            is_writing: false,
            seen,
        }
    }

    /// Fills an empty copy. If a writer has seen a later entry than the tail has, the bucket must have that too.
    pub(super) fn load(&mut self, tail: Tail) -> BucketResult<()> {
        self.apply(tail.objects)?;
        let sign = tail.later_turn.and_then(|sign| sign.decrypt(&self.key).ok());
        let seen = sign.and_then(|sign| sign.body.try_into().ok()).map_or(0, u64::from_be_bytes);
        let later = RUNTIME.block_on(entries(&self.service, self.last + 1..=seen))?;
        self.apply(later)
    }

    /// Applies the entries that other processes have written.
    pub(super) fn catch_up(&mut self) -> BucketResult<()> {
        let asked = Instant::now();
        let end = RUNTIME.block_on(end_of_log(&self.service, self.last))?;
        let later = RUNTIME.block_on(entries(&self.service, self.last + 1..=end))?;
        self.apply(later)?;
        self.current_at = asked;
        Ok(())
    }

    /// Applies consecutive objects. If an entry was pruned, it loads the snapshot that has replaced it.
    pub(super) fn apply(&mut self, mut objects: Vec<Stored>) -> BucketResult<()> {
        while let Some(pruned) = self.apply_unless_pruned(&objects)? {
            objects = Tail::download(&self.service)?.objects;
            let first = objects.first().map(|first| first.name);
            if !matches!(first, Some(Name::Snapshot(number)) if number >= pruned.number()) {
                return Err(BucketError::NoSnapshot(pruned));
            }
        }
        Ok(())
    }

    /// Applies all objects from the last one that has the whole database, since those before it may have an earlier key.
    /// If one of them was pruned, it applies none, and returns that one's name.
    fn apply_unless_pruned(&mut self, objects: &[Stored]) -> BucketResult<Option<Name>> {
        let mut needed = Vec::new();
        for object in objects.iter().rev() {
            let content = object.decrypt(&self.key)?;
            let kind = content.kind;
            needed.push((object, content));
            match kind {
                Kind::Pruned => return Ok(Some(object.name)),
                Kind::Image | Kind::Snapshot => break,
                Kind::Rows | Kind::Fence | Kind::Turn => {}
            }
        }
        for (object, Content { kind, hash, body }) in needed.into_iter().rev() {
            if object.name == Name::Entry(self.last + 1) && hash != self.hash {
                return Err(BucketError::OutOfOrder(object.name));
            }
            match kind {
                Kind::Image | Kind::Snapshot => copy::load_image(&mut self.copy, &body)?,
                Kind::Rows => copy::apply_rows(&mut self.copy, &body)?,
                Kind::Fence | Kind::Pruned | Kind::Turn => {}
            }
            self.last = object.name.number();
            if kind == Kind::Snapshot {
                self.snapshot = self.last;
                self.hash = hash;
            } else {
                self.hash = object.hash();
            }
            self.seen.check_hash(self.last, self.hash)?;
        }
        self.seen.raise(self.last, self.hash);
        Ok(None)
    }

    /// Creates the next entry, and returns it. The log stays where it is until it [advances](Self::advance).
    ///
    /// # Errors
    /// [`BucketError::Fenced`] if another process has written that entry.
    pub(super) fn create(&self, key: &InstanceKey, kind: Kind, body: Vec<u8>) -> BucketResult<Stored> {
        let entry = Content { kind, hash: self.hash, body }.encrypt(key, Name::Entry(self.last + 1))?;
        RUNTIME.block_on(async {
            // After a refusal or an error, an earlier attempt may still have created it.
            let failure = match self.service.create(&entry).await {
                Ok(true) => return Ok(entry),
                Ok(false) => BucketError::Fenced,
                Err(error) => error,
            };
            match self.service.get_stored(entry.name).await? {
                Some(found) if found == entry => Ok(entry),
                _ => Err(failure),
            }
        })
    }

    /// Notes that the copy has the changes of an entry that this process has created.
    pub(super) fn advance(&mut self, entry: &Stored) {
        self.last = entry.name.number();
        self.hash = entry.hash();
        self.current_at = Instant::now();
        self.seen.raise(self.last, self.hash);
    }

    /// Ends the current turn without a change, unless it has ended already.
    pub(super) fn fence(&mut self) -> BucketResult<()> {
        match self.create(&self.key, Kind::Fence, Vec::new()) {
            Ok(entry) => self.advance(&entry),
            Err(BucketError::Fenced) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}
