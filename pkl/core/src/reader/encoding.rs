//! The encodings of modules in files.

use pkl_data::bytes::Charset;

use crate::host::ReadError;

/// Decodes a module's file: UTF-8, or UTF-16 with a byte order mark. The mark is removed. The official evaluator
/// rejects files with a mark, so no valid program changes its meaning.
pub(super) fn module_text(bytes: Vec<u8>) -> Result<String, ReadError> {
    let failed = |what: &str| ReadError::Failed(format!("{what}; save the file as UTF-8."));
    // Tell the encoding by its byte order mark, or by the zero bytes of ASCII text in UTF-16.
    let mut text = match bytes.as_slice() {
        [0xFF, 0xFE, 0, 0, ..] | [0, 0, 0xFE, 0xFF, ..] => return Err(failed("It is UTF-32")),
        [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] => {
            Charset::Utf16.decode(&bytes).ok_or_else(|| failed("It is damaged UTF-16"))?
        }
        [1..=0xFF, 0, 1..=0xFF, 0, ..] | [0, 1..=0xFF, 0, 1..=0xFF, ..] => {
            return Err(failed("It is UTF-16 without a byte order mark"));
        }
        _ => String::from_utf8(bytes).map_err(|error| {
            let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            let line = valid.split(|byte| *byte == b'\n').count();
            failed(&format!("Line {line} is not UTF-8 (it may be Latin-1 or Windows-1252)"))
        })?,
    };
    let marks = text.len() - text.trim_start_matches('\u{feff}').len();
    text.replace_range(..marks, "");
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_order_mark_selects_the_encoding_and_is_removed() {
        let marked = "\u{feff}x = \"é\"";
        let files: [Vec<u8>; 3] = [
            marked.into(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ];
        for bytes in files {
            assert_eq!(module_text(bytes).as_deref(), Ok("x = \"é\""));
        }
    }

    #[test]
    fn other_encodings_are_named() {
        for (bytes, name) in [
            (&b"\xFF\xFE\0\0x\0\0\0"[..], "UTF-32"),
            (b"x\0=\0", "UTF-16 without"),
            (b"\n// caf\xE9", "Line 2 is not UTF-8"),
        ] {
            let message = module_text(bytes.to_vec()).expect_err(name).to_string();
            assert!(message.contains(name), "{message}");
        }
    }
}
