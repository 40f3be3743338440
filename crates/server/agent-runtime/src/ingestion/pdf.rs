//! The text of a PDF, in the order in which it is drawn. The library parses the file and decodes strings. Its own
//! extraction ignores positions and forms, so it would join the words of two lines and lose text.

use super::pages::{MOST_PAGES, MOST_TEXT_BYTES, Pages, too_large};
use super::pdf_fonts::Font;
use crate::{Code, Error, Result};
use lopdf::content::{Content, Operation};
use lopdf::{Dictionary, Document, LoadOptions, Object, ObjectId, Stream};
use std::collections::HashMap;
use std::rc::Rc;
use std::time::Instant;

/// The most bytes that one stream may have when it is decompressed.
const LARGEST_STREAM: usize = 16 << 20;
const DEEPEST_FORM: usize = 8;
/// The most graphics states that may be saved at once.
const MOST_SAVED: usize = 1024;

/// `[a b c d e f]`, as the format writes it.
type Matrix = [f32; 6];

const IDENTITY: Matrix = shift(0.0, 0.0);

/// The translation by `x` and `y`.
const fn shift(x: f32, y: f32) -> Matrix {
    [1.0, 0.0, 0.0, 1.0, x, y]
}

/// The matrix that applies `first` and then `second`.
fn multiply(first: Matrix, second: Matrix) -> Matrix {
    let row = |x: f32, y: f32| (x * second[0] + y * second[2], x * second[1] + y * second[3]);
    let across = row(first[0], first[1]);
    let up = row(first[2], first[3]);
    let origin = row(first[4], first[5]);
    [across.0, across.1, up.0, up.1, origin.0 + second[4], origin.1 + second[5]]
}

fn failed(why: &str) -> Error {
    Error::new(Code::PdfParseFailed, format!("The PDF cannot be read: {why}."))
}

/// Extracts the text of each page. Fails for an encrypted or damaged file, and after `deadline`.
pub(super) fn pages(bytes: &[u8], deadline: Instant) -> Result<Pages> {
    let options = LoadOptions::with_max_decompressed_size(LARGEST_STREAM);
    let document = Document::load_mem_with_options(bytes, options)
        .map_err(|_| failed("it is damaged, or is not a PDF"))?;
    if document.is_encrypted() {
        return Err(failed("it needs a password. Upload a copy without one"));
    }
    let ids: Vec<ObjectId> = document.page_iter().take(MOST_PAGES + 1).collect();
    if ids.len() > MOST_PAGES {
        return Err(too_large());
    }
    // Compare with the declared page count, so that a damaged file is not ingested in part.
    let tree = document.catalog().and_then(|catalog| document.get_dict_in_dict(catalog, b"Pages"));
    let declared = tree.and_then(|tree| tree.get_deref(b"Count", &document)).and_then(Object::as_i64);
    if ids.is_empty()
        || declared.is_ok_and(|count| usize::try_from(count).is_ok_and(|count| count > ids.len()))
    {
        return Err(failed("some of its pages are missing"));
    }
    let mut reader =
        Reader { document: &document, deadline, fonts: HashMap::new(), page: Page::default(), total: 0 };
    Pages::new(ids.into_iter().map(|id| reader.read_page(id)).collect::<Result<Vec<_>>>()?)
}

/// The part of the graphics state that places text.
#[derive(Clone)]
struct Pen<'d> {
    transform: Matrix,
    text: Matrix,
    line: Matrix,
    font: Option<Rc<Font<'d>>>,
    size: f32,
    leading: f32,
    letter_spacing: f32,
    word_spacing: f32,
    stretch: f32,
}

impl Pen<'_> {
    /// Starts a new line, offset from the start of the current one.
    fn next_line(&mut self, x: f32, y: f32) {
        self.line = multiply(shift(x, y), self.line);
        self.text = self.line;
    }

    /// Moves along the current line.
    fn advance(&mut self, distance: f32) {
        self.text = multiply(shift(distance * self.stretch, 0.0), self.text);
    }
}

#[derive(Default)]
struct Page {
    text: String,
    /// Where the last string ended.
    end: (f32, f32),
    /// How many glyphs have no known character.
    unknown: usize,
}

struct Reader<'d> {
    document: &'d Document,
    deadline: Instant,
    fonts: HashMap<*const Dictionary, Rc<Font<'d>>>,
    page: Page,
    /// The bytes of text of all pages so far.
    total: usize,
}

/// Decompresses a content stream, up to the size limit.
fn content(stream: &Stream) -> Result<Vec<u8>> {
    let content = stream.get_plain_content_with_limit(LARGEST_STREAM);
    content.map_err(|_| failed("the content of a page is damaged, or is larger than 16 MiB"))
}

impl<'d> Reader<'d> {
    /// The text of a page; empty if most of its glyphs have no known character.
    fn read_page(&mut self, id: ObjectId) -> Result<String> {
        let document = self.document;
        let mut all = Vec::new();
        // A page's content may be split over several streams, which are read as one.
        for part in document.get_page_contents(id) {
            let stream = document.get_object(part).and_then(Object::as_stream);
            all.extend(content(stream.map_err(|_| failed("the content of a page is missing"))?)?);
            all.push(b'\n');
            if all.len() > LARGEST_STREAM {
                return Err(failed("the content of a page is larger than 16 MiB"));
            }
        }
        // The page's own resources take precedence over those that it inherits.
        let (own, inherited) =
            document.get_page_resources(id).map_err(|_| failed("its pages are damaged"))?;
        let inherited = inherited.into_iter().filter_map(|id| document.get_dictionary(id).ok());
        let pen = Pen {
            transform: IDENTITY,
            text: IDENTITY,
            line: IDENTITY,
            font: None,
            size: 1.0,
            leading: 0.0,
            letter_spacing: 0.0,
            word_spacing: 0.0,
            stretch: 1.0,
        };
        self.draw(&all, &own.into_iter().chain(inherited).collect::<Vec<_>>(), pen, 0)?;
        let Page { text, unknown, .. } = std::mem::take(&mut self.page);
        Ok(if unknown > text.chars().filter(|character| !character.is_whitespace()).count() {
            String::new()
        } else {
            text
        })
    }

    /// Looks up a named resource of a kind, such as `Font`, in the first dictionary that has it.
    fn resource(&self, resources: &[&'d Dictionary], kind: &[u8], name: &[u8]) -> Option<&'d Object> {
        let document = self.document;
        resources.iter().find_map(|dictionary| {
            document.get_dict_in_dict(dictionary, kind).ok()?.get_deref(name, document).ok()
        })
    }

    /// Interprets the operators of a content stream that place or show text. `depth` counts the enclosing forms.
    fn draw(
        &mut self,
        content: &[u8],
        resources: &[&'d Dictionary],
        mut pen: Pen<'d>,
        depth: usize,
    ) -> Result<()> {
        let mut saved = Vec::new();
        for operation in Content::decode_iter(content) {
            let Operation { operator, operands } =
                operation.map_err(|_| failed("the content of a page is damaged"))?;
            if Instant::now() > self.deadline {
                return Err(failed("it takes too long"));
            }
            let numbers: Vec<f32> = operands.iter().filter_map(|operand| operand.as_float().ok()).collect();
            let name = operands.first().and_then(|operand| operand.as_name().ok()).unwrap_or_default();
            match (operator.as_str(), numbers.as_slice()) {
                // Save and restore the graphics state, and change its transformation.
                ("q", _) if saved.len() < MOST_SAVED => saved.push(pen.clone()),
                ("Q", _) => pen = saved.pop().unwrap_or(pen),
                ("cm", numbers) => {
                    pen.transform = multiply(numbers.try_into().unwrap_or(IDENTITY), pen.transform);
                }
                // Position the text. `BT` has no operands, so it resets the matrix.
                ("BT" | "Tm", numbers) => {
                    pen.line = numbers.try_into().unwrap_or(IDENTITY);
                    pen.text = pen.line;
                }
                ("Td", &[x, y]) => pen.next_line(x, y),
                ("TD", &[x, y]) => {
                    pen.leading = -y;
                    pen.next_line(x, y);
                }
                // Set the text state: line, letter and word spacing, horizontal scale and font.
                ("TL", &[leading]) => pen.leading = leading,
                ("Tc", &[spacing]) => pen.letter_spacing = spacing,
                ("Tw", &[spacing]) => pen.word_spacing = spacing,
                ("Tz", &[percent]) => pen.stretch = percent / 100.0,
                ("Tf", &[size]) => {
                    pen.font = self.font(resources, name);
                    pen.size = size;
                }
                // Move to the next line. The two quote operators also show a string.
                ("T*" | "'" | "\"", numbers) => {
                    if let &[word, letter] = numbers {
                        pen.word_spacing = word;
                        pen.letter_spacing = letter;
                    }
                    pen.next_line(0.0, -pen.leading);
                    self.page.text.push('\n');
                    self.show(&mut pen, operands.last())?;
                }
                ("Tj", _) => self.show(&mut pen, &operands)?,
                ("TJ", _) => {
                    self.show(
                        &mut pen,
                        operands.iter().filter_map(|operand| operand.as_array().ok()).flatten(),
                    )?;
                }
                ("Do", _) => self.form(resources, name, &pen, depth)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Looks up a font by its resource name, and parses it on first use.
    fn font(&mut self, resources: &[&'d Dictionary], name: &[u8]) -> Option<Rc<Font<'d>>> {
        let document = self.document;
        let font = self.resource(resources, b"Font", name)?.as_dict().ok()?;
        Some(
            self.fonts
                .entry(std::ptr::from_ref(font))
                .or_insert_with(|| Rc::new(Font::read(document, font)))
                .clone(),
        )
    }

    /// Draws an external object, if it is a form and not an image.
    fn form(&mut self, resources: &[&'d Dictionary], name: &[u8], pen: &Pen<'d>, depth: usize) -> Result<()> {
        let Some(Object::Stream(form)) = self.resource(resources, b"XObject", name) else { return Ok(()) };
        if !form.dict.get(b"Subtype").and_then(Object::as_name).is_ok_and(|kind| kind == b"Form") {
            return Ok(());
        }
        if depth == DEEPEST_FORM {
            return Err(failed("its forms are nested too deeply"));
        }
        let matrix = form.dict.get(b"Matrix").and_then(Object::as_array).into_iter().flatten();
        let matrix: Vec<f32> = matrix.filter_map(|number| number.as_float().ok()).collect();
        let transform = multiply(matrix.try_into().unwrap_or(IDENTITY), pen.transform);
        let own = self.document.get_dict_in_dict(&form.dict, b"Resources").into_iter();
        let resources: Vec<&Dictionary> = own.chain(resources.iter().copied()).collect();
        self.draw(&content(form)?, &resources, Pen { transform, ..pen.clone() }, depth + 1)
    }

    /// Appends the text of strings to the page, and advances the pen. A number between two strings moves the pen back.
    fn show<'o>(&mut self, pen: &mut Pen<'d>, parts: impl IntoIterator<Item = &'o Object>) -> Result<()> {
        for part in parts {
            let Object::String(bytes, _) = part else {
                pen.advance(-part.as_float().unwrap_or(0.0) / 1000.0 * pen.size);
                continue;
            };
            let Some(font) = pen.font.clone() else {
                self.page.unknown += bytes.len();
                continue;
            };
            let (text, unknown) = font.text(bytes);
            let at = multiply(pen.text, pen.transform);
            // How far the pen has jumped along the line and across it, in heights of a line.
            let x = at[4] - self.page.end.0;
            let y = at[5] - self.page.end.1;
            let unit = (at[0] * at[0] + at[1] * at[1]) * pen.size.abs() * font.em;
            let along = (x * at[0] + y * at[1]) / unit;
            let across = (y * at[0] - x * at[1]) / unit;
            let page = &mut self.page;
            // A PDF need not contain spaces or line breaks, so they are inferred from the jump.
            if across.abs() > 0.6 && !page.text.ends_with('\n') {
                page.text.push('\n');
            } else if !(-1.0..=0.15).contains(&along)
                && !page.text.ends_with([' ', '\n'])
                && !text.starts_with(' ')
            {
                page.text.push(' ');
            }
            page.text.push_str(&text);
            page.unknown += unknown;
            self.total += text.len();
            if self.total > MOST_TEXT_BYTES {
                return Err(too_large());
            }
            for (width, is_space) in font.advances(bytes) {
                pen.advance(
                    width * pen.size + pen.letter_spacing + if is_space { pen.word_spacing } else { 0.0 },
                );
            }
            let at = multiply(pen.text, pen.transform);
            page.end = (at[4], at[5]);
        }
        Ok(())
    }
}
