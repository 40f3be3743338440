//! The one reader of text inputs. It reads UTF-8 and UTF-16, with or without a byte order mark, and names any other
//! encoding in its error. Files that are passed on as data do not go through it.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The size limit of [`read`], in bytes.
pub const MAX_BYTES: u64 = 64 << 20;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// Why bytes are not text. It quotes none of them, because the file may hold secrets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes are UTF-32.
    #[error("it is UTF-32; save it as UTF-8")]
    Utf32,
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
/// The bytes are neither UTF-8 nor UTF-16.
pub fn decode(bytes: &[u8]) -> Result<String, DecodeError> {
    let mut text = match Encoding::of(bytes) {
        Encoding::Utf8 => utf8(bytes)?.to_owned(),
        Encoding::Utf16Le => utf16(bytes, u16::from_le_bytes)?,
        Encoding::Utf16Be => utf16(bytes, u16::from_be_bytes)?,
        Encoding::Utf32 => return Err(DecodeError::Utf32),
    };
    // Tools that add a mark do not always check for an existing one.
    let marks = text.len() - text.trim_start_matches(BYTE_ORDER_MARK).len();
    text.replace_range(..marks, "");
    Ok(text)
}

/// Encodes the edited text of a file with the encoding and byte order mark of its `original` bytes.
pub fn encode_like(text: &str, original: &[u8]) -> Vec<u8> {
    let encode = |text: &str| -> Vec<u8> {
        match Encoding::of(original) {
            Encoding::Utf16Le => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            Encoding::Utf16Be => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            Encoding::Utf8 | Encoding::Utf32 => text.as_bytes().to_vec(),
        }
    };
    let mark = encode(&BYTE_ORDER_MARK.to_string());
    if original.starts_with(&mark) { [mark, encode(text)].concat() } else { encode(text) }
}

enum Encoding {
    Utf8,
    Utf16Le,
    Utf16Be,
    Utf32,
}

impl Encoding {
    /// Detects the encoding by the byte order mark, or else by the zeros in the first characters, which are ASCII in
    /// every format that is read.
    fn of(bytes: &[u8]) -> Self {
        match bytes {
            [0xFF, 0xFE, 0, 0, ..]
            | [0, 0, 0xFE, 0xFF, ..]
            | [1..=0xFF, 0, 0, 0, ..]
            | [0, 0, 0, 1..=0xFF, ..] => Self::Utf32,
            [0xFF, 0xFE, ..] | [1..=0xFF, 0, 1..=0xFF, 0, ..] => Self::Utf16Le,
            [0xFE, 0xFF, ..] | [0, 1..=0xFF, 0, 1..=0xFF, ..] => Self::Utf16Be,
            _ => Self::Utf8,
        }
    }
}

/// Decodes UTF-8. The error tells a binary file from text in a legacy encoding.
fn utf8(bytes: &[u8]) -> Result<&str, DecodeError> {
    std::str::from_utf8(bytes).map_err(|error| {
        if bytes.contains(&0) {
            return DecodeError::Binary;
        }
        DecodeError::Legacy { line: bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count() }
    })
}

/// Decodes UTF-16. `unit` reads two bytes in the file's byte order.
fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, DecodeError> {
    let pairs = bytes.chunks_exact(2);
    if !pairs.remainder().is_empty() {
        return Err(DecodeError::DamagedUtf16);
    }
    let characters = char::decode_utf16(pairs.map(|pair| unit([pair[0], pair[1]])));
    characters.collect::<Result<String, _>>().map_err(|_| DecodeError::DamagedUtf16)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "name: café 😀\r\n";

    fn every_encoding(text: &str) -> Vec<Vec<u8>> {
        let encoded = |text: String| -> [Vec<u8>; 3] {
            [
                text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
                text.into_bytes(),
            ]
        };
        [text.to_owned(), format!("\u{feff}{text}")].into_iter().flat_map(encoded).collect()
    }

    #[test]
    fn utf_8_and_utf_16_give_the_same_text_with_or_without_a_mark() {
        for bytes in every_encoding(TEXT) {
            assert_eq!(decode(&bytes).as_deref(), Ok(TEXT), "{bytes:?}");
        }
        assert_eq!(decode("\u{feff}\u{feff}a\u{feff}".as_bytes()).as_deref(), Ok("a\u{feff}"));
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn other_encodings_are_named() {
        for (bytes, expected) in [
            (&b"\xFF\xFE\0\0a\0\0\0"[..], DecodeError::Utf32),
            (b"\0\0\0a", DecodeError::Utf32),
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
