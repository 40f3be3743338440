//! The two kinds of checksum in Terraform's lock files.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_secret::hex;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::io::{self, Read};

/// The prefix of the checksum of an archive.
pub(crate) const OF_ARCHIVE: &str = "zh:";
/// The prefix of the checksum of a package's files.
pub(crate) const OF_FILES: &str = "h1:";

/// The SHA-256 of some bytes, in hex.
pub(crate) fn sha256(mut content: impl Read) -> io::Result<String> {
    let mut digest = Sha256::new();
    let mut buffer = vec![0; 1 << 18];
    loop {
        match content.read(&mut buffer) {
            Ok(0) => return Ok(hex(&digest.finalize())),
            Ok(count) => digest.update(&buffer[..count]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// The `h1:` checksum of files, from the SHA-256 of each by its path.
pub(crate) fn of_files(files: &BTreeMap<String, String>) -> String {
    let mut digest = Sha256::new();
    for (path, sum) in files {
        digest.update(format!("{sum}  {path}\n"));
    }
    format!("{OF_FILES}{}", STANDARD.encode(digest.finalize()))
}
