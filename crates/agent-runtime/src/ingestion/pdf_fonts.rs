//! What text extraction needs of a PDF font: the characters of its codes, and how far each moves the pen.

use lopdf::{Dictionary, Document, Encoding, Object};

/// The most bytes of a font's table of characters.
const LARGEST_MAP: usize = 4 << 20;

pub(super) struct Font<'d> {
    /// `None` if the file does not say which characters the glyphs are.
    encoding: Option<Encoding<'d>>,
    /// The bytes of one code.
    code_length: usize,
    /// The first and last code of a range, and their width in units of the font's size. In order.
    widths: Vec<(i64, i64, f32)>,
    default_width: f32,
    /// The usual height of a line, in the same units.
    pub(super) em: f32,
}

fn resolved<'d>(document: &'d Document, object: &'d Object) -> &'d Object {
    document.dereference(object).map_or(object, |(_, object)| object)
}

fn array<'d>(document: &'d Document, dictionary: &'d Dictionary, name: &[u8]) -> Vec<&'d Object> {
    let items = dictionary.get_deref(name, document).and_then(Object::as_array);
    items.into_iter().flatten().map(|item| resolved(document, item)).collect()
}

/// The widths of consecutive codes.
fn run<'d>(first: i64, widths: impl IntoIterator<Item = &'d Object>, scale: f32) -> Vec<(i64, i64, f32)> {
    let widths = (first.clamp(0, 0xffff)..).zip(widths);
    widths.map(|(code, width)| (code, code, width.as_float().unwrap_or(0.0) * scale)).collect()
}

impl<'d> Font<'d> {
    pub(super) fn read(document: &'d Document, font: &'d Dictionary) -> Self {
        let encoding = font.get_font_encoding_with_limit(document, LARGEST_MAP).ok();
        let number = |dictionary: &'d Dictionary, name: &[u8]| dictionary.get_deref(name, document).ok();
        let Some(Ok(descendant)) = array(document, font, b"DescendantFonts").first().map(|it| it.as_dict())
        else {
            // Only a font of type 3 has a matrix, and with it units of its own.
            let scale = array(document, font, b"FontMatrix").first().and_then(|it| it.as_float().ok());
            let first = number(font, b"FirstChar").and_then(|it| it.as_i64().ok()).unwrap_or(0);
            let widths = run(first, array(document, font, b"Widths"), scale.unwrap_or(0.001));
            let widest = widths.iter().map(|(.., width)| width.abs()).fold(0.0, f32::max);
            let em = if scale.is_some() && widest > 0.0 { widest } else { 1.0 };
            return Self { encoding, code_length: 1, widths, default_width: 0.5, em };
        };
        let (listed, mut widths) = (array(document, descendant, b"W"), Vec::new());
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
            number(descendant, b"DW").and_then(|it| it.as_float().ok()).unwrap_or(1000.0) * 0.001;
        // For a composite font without a table, the library falls back on a Latin encoding, which gives nonsense.
        let encoding =
            encoding.filter(|it| matches!(it, Encoding::UnicodeMapEncoding(_) | Encoding::SimpleEncoding(_)));
        Self { encoding, code_length: 2, widths, default_width, em: 1.0 }
    }

    /// The characters of a string, as far as they are known, and how many of its codes have none.
    pub(super) fn text(&self, bytes: &[u8]) -> (String, usize) {
        let decoded =
            self.encoding.as_ref().and_then(|it| it.bytes_to_string(bytes).ok()).unwrap_or_default();
        let mut text = String::new();
        for letter in decoded.chars() {
            match letter {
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
