//! The highest entry of a log that this machine has seen. Without it, a log that has lost its end would pass for an
//! earlier state.

use super::error::{BucketError, BucketResult};
use super::object::Name;
use formwork_config::BucketUrl;
use formwork_files::{Flush, Mode};
use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// A file with the entry's number.
pub(super) struct SeenEntry {
    file: PathBuf,
    number: u64,
}

impl SeenEntry {
    pub(super) fn read(directory: &Path, place: &BucketUrl) -> Self {
        let file = directory.join(&blake3::hash(place.to_string().as_bytes()).to_hex()[..32]);
        Self { number: number_in(&file), file }
    }

    /// Fails if a log that ends with `last` lacks the entry.
    pub(super) fn check(&self, last: u64) -> BucketResult<()> {
        if last < self.number {
            return Err(BucketError::Truncated { name: Name::Entry(last + 1), file: self.file.clone() });
        }
        Ok(())
    }

    /// Remembers an entry, unless this or another process has seen a later one.
    pub(super) fn raise(&mut self, number: u64) {
        if number <= self.number || number <= number_in(&self.file) {
            return;
        }
        self.number = number;
        let directory = self.file.parent().unwrap_or(&self.file);
        let written = fs::DirBuilder::new().recursive(true).mode(0o700).create(directory).and_then(|()| {
            formwork_files::write(&self.file, number.to_string().as_bytes(), Mode::Private, Flush::Nothing)
        });
        // The entry is in the bucket, so its commit must not be reported as failed.
        if let Err(error) = written {
            tracing::warn!(%error, file = %self.file.display(), "cannot remember the newest entry of the bucket");
        }
    }
}

fn number_in(file: &Path) -> u64 {
    fs::read_to_string(file).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
}
