//! The names and the encrypted contents of the objects in a bucket.
//!
//! An object's plaintext is gzip of one byte for its kind, a hash, and a body. It is encrypted for its name, so a
//! moved object does not open.

use super::error::{BucketError, BucketResult};
use blake3::Hash;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use formwork_core_model::{InstanceKey, Sealed};
use formwork_secret::{KeyId, OpenError};
use std::fmt;
use std::io::Read as _;

/// The folder of the log's entries.
pub(super) const LOG: &str = "log";
/// The folder of the snapshots.
pub(super) const SNAPSHOTS: &str = "snapshots";

/// The name of an object below the prefix. Numbers start at 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Name {
    /// An entry of the log.
    Entry(u64),
    /// The right to write the entry with this number.
    Turn(u64),
    /// The database after the entry with this number.
    Snapshot(u64),
}

impl Name {
    pub(super) fn number(self) -> u64 {
        let (Self::Entry(number) | Self::Turn(number) | Self::Snapshot(number)) = self;
        number
    }
}

impl fmt::Display for Name {
    /// Pads the number, since a listing is in the order of the names.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let folder = match self {
            Self::Entry(_) => LOG,
            Self::Turn(_) => "turns",
            Self::Snapshot(_) => SNAPSHOTS,
        };
        write!(formatter, "{folder}/{:012}", self.number())
    }
}

/// The meaning of an object. The hash of the first three is that of the previous entry's stored bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A commit, with the rows that it changed.
    Rows = 1,
    /// A commit that changed the tables or the key, with the whole database.
    Image = 2,
    /// The end of a turn that changed nothing, or whose writer was silent.
    Fence = 3,
    /// An entry that a snapshot has replaced.
    Pruned = 4,
    /// The whole database. Its hash is that of the entry with its number.
    Snapshot = 5,
    /// A writer's sign of life. Its hash is the writer's random id, and its body the number of the last entry that it had.
    Turn = 6,
}

const KINDS: [Kind; 6] = [Kind::Rows, Kind::Image, Kind::Fence, Kind::Pruned, Kind::Snapshot, Kind::Turn];

/// The plaintext of an object.
pub(super) struct Content {
    pub(super) kind: Kind,
    pub(super) hash: Hash,
    pub(super) body: Vec<u8>,
}

impl Content {
    /// A content without a body.
    pub(super) fn mark(kind: Kind, hash: Hash) -> Self {
        Self { kind, hash, body: Vec::new() }
    }

    /// Encrypts it for a name. Each call gives other bytes.
    pub(super) fn encrypt(&self, key: &InstanceKey, name: Name) -> BucketResult<Stored> {
        let kind = [self.kind as u8];
        let plain = kind.as_slice().chain(self.hash.as_slice()).chain(self.body.as_slice());
        let mut compressed = Vec::new();
        GzEncoder::new(plain, Compression::fast()).read_to_end(&mut compressed)?;
        let sealed = key.seal(name.to_string().as_bytes(), &compressed);
        Ok(Stored { name, bytes: sealed.as_str().into() })
    }
}

/// An object as the bucket has it.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Stored {
    pub(super) name: Name,
    pub(super) bytes: Vec<u8>,
}

impl Stored {
    /// The key that it names as its own.
    pub(super) fn key_id(&self) -> BucketResult<KeyId> {
        let id = self.bytes.split(|byte| *byte == b'.').nth(1);
        id.and_then(|id| str::from_utf8(id).ok()?.parse().ok()).ok_or_else(|| self.damaged())
    }

    pub(super) fn hash(&self) -> Hash {
        blake3::hash(&self.bytes)
    }

    pub(super) fn decrypt(&self, key: &InstanceKey) -> BucketResult<Content> {
        let name = self.name;
        let text = str::from_utf8(&self.bytes).map_err(|_| self.damaged())?;
        let opened = Sealed::parse(text).and_then(|sealed| key.open(name.to_string().as_bytes(), &sealed));
        let opened = opened.map_err(|reason| match reason {
            OpenError::OtherKey { .. } => BucketError::OtherKey { name, reason },
            OpenError::Version { .. } | OpenError::Corrupt => self.damaged(),
        })?;
        let mut plain = GzDecoder::new(opened.expose().as_slice());
        let mut head = [0; 1 + blake3::OUT_LEN];
        let mut body = Vec::new();
        plain
            .read_exact(&mut head)
            .and_then(|()| plain.read_to_end(&mut body))
            .map_err(|_| self.damaged())?;
        let [kind, hash @ ..] = head;
        let kind = KINDS.into_iter().find(|known| *known as u8 == kind).ok_or(BucketError::Newer(name))?;
        Ok(Content { kind, hash: hash.into(), body })
    }

    fn damaged(&self) -> BucketError {
        BucketError::Damaged(self.name.to_string())
    }
}
