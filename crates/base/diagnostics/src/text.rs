//! The one reader of text inputs. A byte order mark selects UTF-8 or UTF-16, and a file without one is UTF-8. Files that are
//! passed on as data do not go through it.

use encoding_rs::UTF_8;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The size limit of [`read`], in bytes.
pub const MAX_BYTES: u64 = 64 << 20;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// Why bytes are not text. It quotes none of them, because the file may hold secrets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// One of the first two characters is zero, as in ASCII text that has more than one byte for each character.
    #[error("it is UTF-16 without a byte order mark, UTF-32 or binary; save it as UTF-8")]
    WideCharacters,
    /// The bytes begin as UTF-16, but end inside a character or have an unpaired surrogate.
    #[error("it is damaged UTF-16; save it as UTF-8")]
    DamagedUtf16,
    /// The bytes are not UTF-8 and include a zero.
    #[error("it is a binary or compressed file, not UTF-8 text")]
    Binary,
    /// The bytes are text in a legacy encoding. Which one cannot be known, so none is guessed.
    #[error("line {line} is not UTF-8 (it may be Latin-1 or Windows-1252); save the file as UTF-8")]
    Legacy {
        /// The first line that is not UTF-8, from 1.
        line: usize,
    },
}

impl From<DecodeError> for io::Error {
    fn from(error: DecodeError) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// Reads a text file of at most [`MAX_BYTES`].
///
/// # Errors
/// The file cannot be opened, or as [`read_from`].
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    read_from(File::open(path)?, MAX_BYTES)
}

/// Reads text of at most `limit` bytes from a stream, such as standard input.
///
/// # Errors
/// The stream's own error, [`io::ErrorKind::FileTooLarge`], or [`io::ErrorKind::InvalidData`] with a [`DecodeError`].
pub fn read_from(source: impl Read, limit: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(limit.saturating_add(1)).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > limit {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, format!("it is larger than {limit} bytes")));
    }
    Ok(decode(&bytes)?)
}

/// Decodes a file's bytes and removes the byte order mark. Line ends are left as they are.
///
/// # Errors
/// The bytes are neither UTF-8 nor UTF-16 with a mark.
pub fn decode(bytes: &[u8]) -> Result<String, DecodeError> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    if text.chars().take(2).any(|character| character == '\0') {
        Err(DecodeError::WideCharacters)
    } else if !is_malformed {
        // Tools that add a mark do not always check for an existing one.
        Ok(text.trim_start_matches(BYTE_ORDER_MARK).to_owned())
    } else if encoding != UTF_8 {
        Err(DecodeError::DamagedUtf16)
    } else if bytes.contains(&0) {
        Err(DecodeError::Binary)
    } else {
        let valid = bytes.split(|byte| *byte == b'\n').take_while(|line| str::from_utf8(line).is_ok());
        Err(DecodeError::Legacy { line: valid.count() + 1 })
    }
}

/// Encodes the edited text of a file with the encoding and byte order mark of its `original` bytes.
pub fn encode_like(text: &str, original: &[u8]) -> Vec<u8> {
    let marked = format!("{BYTE_ORDER_MARK}{text}");
    match original {
        [0xFF, 0xFE, ..] => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        [0xFE, 0xFF, ..] => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        [0xEF, 0xBB, 0xBF, ..] => marked.into_bytes(),
        _ => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "name: café 😀\r\n";

    fn every_encoding(text: &str) -> [Vec<u8>; 4] {
        let marked = format!("\u{feff}{text}");
        [
            text.into(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            marked.into_bytes(),
        ]
    }

    #[test]
    fn a_byte_order_mark_selects_the_encoding_and_is_removed() {
        for bytes in every_encoding(TEXT) {
            assert_eq!(decode(&bytes).as_deref(), Ok(TEXT), "{bytes:?}");
        }
        assert_eq!(decode("\u{feff}\u{feff}a\u{feff}".as_bytes()).as_deref(), Ok("a\u{feff}"));
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn other_encodings_are_named() {
        for (bytes, expected) in [
            (&b"\xFF\xFE\0\0a\0\0\0"[..], DecodeError::WideCharacters),
            (b"\0\0\0a", DecodeError::WideCharacters),
            (b"a\0:\0", DecodeError::WideCharacters),
            (b"\0a\0\xE9", DecodeError::WideCharacters),
            (b"\xFF\xFEa\0b", DecodeError::DamagedUtf16),
            (b"\xFF\xFE\x3D\xD8a\0", DecodeError::DamagedUtf16),
            (b"\x1F\x8B\x08\0\0", DecodeError::Binary),
            (b"a\ncaf\xE9\n", DecodeError::Legacy { line: 2 }),
        ] {
            assert_eq!(decode(bytes), Err(expected), "{bytes:?}");
        }
    }

    #[test]
    fn an_edited_text_keeps_the_encoding_of_its_file() {
        for (original, edited) in every_encoding(TEXT).iter().zip(every_encoding("name: thé\r\n")) {
            assert_eq!(encode_like("name: thé\r\n", original), edited);
        }
    }

    #[test]
    fn an_endless_stream_stops_at_the_limit() {
        let error = read_from(io::repeat(b'a'), 10).expect_err("too large");
        assert_eq!(error.to_string(), "it is larger than 10 bytes");
        assert_eq!(read_from(&b"0123456789"[..], 10).expect("it fits"), "0123456789");
    }
}
