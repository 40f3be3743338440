//! The parts of a PDF font that text extraction needs: the characters of its codes, and how far each moves the pen.

use lopdf::{Dictionary, Document, Encoding, Object};
use std::collections::BTreeMap;

/// The most bytes of a font's table of characters.
const LARGEST_MAP: usize = 4 << 20;

pub(super) struct Font<'d> {
    /// `None` if the file does not say which characters the glyphs are.
    encoding: Option<Encoding<'d>>,
    /// The characters of the codes whose glyphs have names. They come before `encoding`.
    named: BTreeMap<u8, String>,
    /// The bytes of one code.
    code_length: usize,
    /// The first and last code of a range, and their width in units of the font's size. In order.
    widths: Vec<(i64, i64, f32)>,
    default_width: f32,
    /// The usual height of a line, in the same units.
    pub(super) em: f32,
}

/// Follows an indirect reference, or returns the object itself.
fn resolved<'d>(document: &'d Document, object: &'d Object) -> &'d Object {
    document.dereference(object).map_or(object, |(_, object)| object)
}

/// The items of a dictionary's array, with references resolved. Empty if there is no such array.
fn array<'d>(document: &'d Document, dictionary: &'d Dictionary, name: &[u8]) -> Vec<&'d Object> {
    let items = dictionary.get_deref(name, document).and_then(Object::as_array);
    items.into_iter().flatten().map(|item| resolved(document, item)).collect()
}

/// The widths of consecutive codes.
fn run<'d>(first: i64, widths: impl IntoIterator<Item = &'d Object>, scale: f32) -> Vec<(i64, i64, f32)> {
    let widths = (first.clamp(0, 0xffff)..).zip(widths);
    widths.map(|(code, width)| (code, code, width.as_float().unwrap_or(0.0) * scale)).collect()
}

/// The names of a simple font's glyphs: from the embedded Type 1 program, as TeX's fonts have them, and from
/// `Differences`. The library reads no program, and drops all differences if it does not know one of them.
fn glyph_names(document: &Document, font: &Dictionary) -> BTreeMap<u8, Vec<u8>> {
    let mut names = BTreeMap::new();
    let encoding = font.get_deref(b"Encoding", document).ok();
    let changes = encoding.and_then(|object| object.as_dict().ok());
    if encoding.is_none() || changes.is_some_and(|dictionary| !dictionary.has(b"BaseEncoding")) {
        let descriptor = document.get_dict_in_dict(font, b"FontDescriptor");
        let program = descriptor
            .and_then(|dictionary| dictionary.get_deref(b"FontFile", document))
            .and_then(Object::as_stream);
        let program =
            program.and_then(|stream| stream.get_plain_content_with_limit(LARGEST_MAP)).unwrap_or_default();
        let text = String::from_utf8_lossy(&program);
        // The clear text before `eexec` lists the encoding as `dup CODE /NAME put`.
        let clear = text.split("eexec").next().unwrap_or_default().replace('/', " /");
        for words in clear.split_whitespace().collect::<Vec<_>>().windows(4) {
            if let ["dup", code, name, "put"] = words
                && let (Ok(code), Some(name)) = (code.parse(), name.strip_prefix('/'))
            {
                names.insert(code, name.as_bytes().to_vec());
            }
        }
    }
    // In `Differences`, a number sets the code, and each following name takes the next code.
    let mut code = 0_i64;
    for item in changes.map_or_default(|dictionary| array(document, dictionary, b"Differences")) {
        match item {
            Object::Integer(next) => code = *next,
            Object::Name(name) => {
                names.extend(u8::try_from(code).ok().map(|code| (code, name.clone())));
                code = code.saturating_add(1);
            }
            _ => {}
        }
    }
    names
}

/// The character for a glyph name. The library exposes its glyph list only through fonts, so this builds a font with
/// one glyph.
fn character(document: &Document, name: Vec<u8>) -> Option<String> {
    let mut encoding = Dictionary::new();
    let mut font = Dictionary::new();
    encoding.set("Differences", vec![Object::Integer(1), Object::Name(name)]);
    font.set("Type", Object::Name(b"Font".to_vec()));
    font.set("Encoding", encoding);
    let text = font.get_font_encoding(document).ok()?.bytes_to_string(&[1]).ok()?;
    Some(text).filter(|text| !text.is_empty())
}

impl<'d> Font<'d> {
    /// Reads the encoding and glyph widths of a simple or composite font.
    pub(super) fn read(document: &'d Document, font: &'d Dictionary) -> Self {
        let encoding = font.get_font_encoding_with_limit(document, LARGEST_MAP).ok();
        let number = |dictionary: &'d Dictionary, name: &[u8]| dictionary.get_deref(name, document).ok();
        // A font without descendants is a simple font, with one byte for each code.
        let Some(Ok(descendant)) =
            array(document, font, b"DescendantFonts").first().map(|object| object.as_dict())
        else {
            // Only a font of type 3 has a matrix, and with it units of its own.
            let scale =
                array(document, font, b"FontMatrix").first().and_then(|object| object.as_float().ok());
            let first = number(font, b"FirstChar").and_then(|object| object.as_i64().ok()).unwrap_or(0);
            let widths = run(first, array(document, font, b"Widths"), scale.unwrap_or(0.001));
            let widest = widths.iter().map(|(.., width)| width.abs()).fold(0.0, f32::max);
            let em = if scale.is_some() && widest > 0.0 { widest } else { 1.0 };
            let names = if font.has(b"ToUnicode") { BTreeMap::new() } else { glyph_names(document, font) };
            let named = names
                .into_iter()
                .filter_map(|(code, name)| Some((code, character(document, name)?)))
                .collect();
            return Self { encoding, named, code_length: 1, widths, default_width: 0.5, em };
        };
        // A composite font lists its widths as `FIRST [WIDTH …]` or `FIRST LAST WIDTH`.
        let listed = array(document, descendant, b"W");
        let mut widths = Vec::new();
        let mut rest = listed.as_slice();
        // No font has more codes, but a file can list the same array again and again.
        while widths.len() <= 0xffff {
            rest = match rest {
                [Object::Integer(first), Object::Array(each), rest @ ..] => {
                    widths.extend(run(*first, each, 0.001));
                    rest
                }
                [Object::Integer(first), Object::Integer(last), width, rest @ ..] => {
                    widths.push((*first, *last, width.as_float().unwrap_or(0.0) * 0.001));
                    rest
                }
                _ => break,
            };
        }
        widths.sort_by_key(|(first, ..)| *first);
        let default_width =
            number(descendant, b"DW").and_then(|object| object.as_float().ok()).unwrap_or(1000.0) * 0.001;
        // For a composite font without a table, the library falls back on a Latin encoding, which gives nonsense.
        let encoding = encoding.filter(|encoding| {
            matches!(encoding, Encoding::UnicodeMapEncoding(_) | Encoding::SimpleEncoding(_))
        });
        Self { encoding, named: BTreeMap::new(), code_length: 2, widths, default_width, em: 1.0 }
    }

    /// The characters of a string, as far as they are known, and how many of its codes have none.
    pub(super) fn text(&self, bytes: &[u8]) -> (String, usize) {
        let decode = |bytes: &[u8]| {
            self.encoding
                .as_ref()
                .and_then(|encoding| encoding.bytes_to_string(bytes).ok())
                .unwrap_or_default()
        };
        let decoded: String = if self.named.is_empty() {
            decode(bytes)
        } else {
            bytes
                .iter()
                .map(|code| self.named.get(code).cloned().unwrap_or_else(|| decode(&[*code])))
                .collect()
        };
        let mut text = String::new();
        for letter in decoded.chars() {
            match letter {
                // Expand ligatures. Drop replacement, private-use and control characters.
                '\u{fb00}'..='\u{fb04}' => {
                    text.push_str(["ff", "fi", "fl", "ffi", "ffl"][letter as usize - 0xfb00]);
                }
                '\u{fffd}' | '\u{e000}'..='\u{f8ff}' => {}
                _ if letter.is_whitespace() => text.push(' '),
                _ if letter.is_control() => {}
                _ => text.push(letter),
            }
        }
        let unknown = (bytes.len() / self.code_length).saturating_sub(text.chars().count());
        (text, unknown)
    }

    /// The width of each code of a string, and whether it is the one that word spacing applies to.
    pub(super) fn advances<'s>(&'s self, bytes: &'s [u8]) -> impl Iterator<Item = (f32, bool)> + use<'s, 'd> {
        bytes.chunks(self.code_length).map(|bytes| {
            let code = bytes.iter().fold(0, |code, byte| code << 8 | i64::from(*byte));
            let range = self.widths[..self.widths.partition_point(|(first, ..)| *first <= code)].last();
            let width =
                range.filter(|(_, last, _)| code <= *last).map_or(self.default_width, |(.., width)| *width);
            (width, bytes == b" ")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use lopdf::{Stream, dictionary};

    #[test]
    fn ligatures_are_read_from_the_fonts_program_and_from_differences_with_unknown_names() {
        let mut document = Document::new();
        let program = b"/Encoding 256 array\ndup 12 /fi put\ndup 14/ffi put\nreadonly def currentfile eexec";
        let program = document.add_object(Stream::new(Dictionary::new(), program.to_vec()));
        let mut font =
            dictionary! { "Type" => "Font", "FontDescriptor" => dictionary! { "FontFile" => program } };
        assert_eq!(Font::read(&document, &font).text(b"\x0clled o\x0ece").0, "filled office");
        let differences = vec![Object::Integer(11), "nosuchglyph".into(), "fl".into()];
        font.set("Encoding", dictionary! { "Differences" => differences });
        assert_eq!(Font::read(&document, &font).text(b"\x0cat o\x0ece").0, "flat office");
    }
}
