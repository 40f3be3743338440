//! The checksum of content that may be too large to hold in memory.

use crate::hex::hex;
use sha2::{Digest as _, Sha256};
use std::io::{self, BufRead as _, BufReader, Read};

/// The SHA-256 of a stream, in lower-case hexadecimal. It has no key, so it does not hide a secret.
pub fn sha256_of_stream(content: impl Read) -> io::Result<String> {
    let mut content = BufReader::with_capacity(1 << 18, content);
    let mut digest = Sha256::new();
    loop {
        match content.fill_buf() {
            Ok([]) => return Ok(hex(&digest.finalize())),
            Ok(chunk) => digest.update(chunk),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
        content.consume(content.buffer().len());
    }
}
