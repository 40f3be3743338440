//! The highest entry of a log that this machine has seen. Without it, a log that has lost its end would pass for an
//! earlier state.

use super::error::{BucketError, BucketResult};
use super::object::Name;
use blake3::Hash;
use formwork_config::BucketUrl;
use formwork_files::{Flush, Mode};
use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// A file with the entry's number and hash.
pub(super) struct SeenEntry {
    file: PathBuf,
    /// The entry in the file before the bucket was read.
    earlier: Option<(u64, Hash)>,
}

impl SeenEntry {
    pub(super) fn read(directory: &Path, place: &BucketUrl) -> Self {
        let file = directory.join(&blake3::hash(place.to_string().as_bytes()).to_hex()[..32]);
        Self { earlier: entry_in(&file), file }
    }

    /// Fails if a log that ends with `last` lacks the entry.
    pub(super) fn check_end(&self, last: u64) -> BucketResult<()> {
        if self.earlier.is_some_and(|(seen, _)| last < seen) {
            return Err(BucketError::Truncated { name: Name::Entry(last + 1), file: self.file.clone() });
        }
        Ok(())
    }

    /// Fails if a log has another entry in its place.
    pub(super) fn check_hash(&self, number: u64, hash: Hash) -> BucketResult<()> {
        if self.earlier.is_some_and(|seen| seen.0 == number && seen.1 != hash) {
            return Err(BucketError::Rewritten { name: Name::Entry(number), file: self.file.clone() });
        }
        Ok(())
    }

    /// Remembers an entry, unless this or another process has seen a later one.
    pub(super) fn raise(&self, number: u64, hash: Hash) {
        if number <= entry_in(&self.file).map_or(0, |(seen, _)| seen) {
            return;
        }
        let directory = self.file.parent().unwrap_or(&self.file);
        let written = fs::DirBuilder::new().recursive(true).mode(0o700).create(directory).and_then(|()| {
            formwork_files::write(
                &self.file,
                format!("{number} {hash}").as_bytes(),
                Mode::Private,
                Flush::Nothing,
            )
        });
        // The entry is in the bucket, so its commit must not be reported as failed.
        if let Err(error) = written {
            tracing::warn!(%error, file = %self.file.display(), "cannot remember the newest entry of the bucket");
        }
    }
}

fn entry_in(file: &Path) -> Option<(u64, Hash)> {
    let text = fs::read_to_string(file).ok()?;
    let (number, hash) = text.split_once(' ')?;
    number.parse().ok().zip(hash.parse().ok())
}
