//! The two kinds of checksum in Terraform's lock files.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;

/// The prefix of the checksum of an archive.
pub(crate) const OF_ARCHIVE: &str = "zh:";
/// The prefix of the checksum of a package's files.
pub(crate) const OF_FILES: &str = "h1:";

/// The `h1:` checksum of files, from the SHA-256 of each by its path.
pub(crate) fn of_files(files: &BTreeMap<String, String>) -> String {
    let mut digest = Sha256::new();
    for (path, sum) in files {
        digest.update(format!("{sum}  {path}\n"));
    }
    format!("{OF_FILES}{}", STANDARD.encode(digest.finalize()))
}
