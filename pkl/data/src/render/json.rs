//! Renders values as JSON, for Pkl's `JsonRenderer`. The text of a `RenderDirective` is written verbatim.

use std::fmt::Write as _;

use super::shape::{self, Key, KeyText, Shape};
use super::walk::{KeyKind, Step, Walk};
use crate::error::RenderError;
use crate::number::float_to_string;
use crate::tree::Tree;

/// The options of `JsonRenderer`.
#[derive(Clone, Debug)]
pub struct Options {
    /// `indent`: without one everything stands on one line, without spaces.
    pub indent: String,
    /// `omitNullProperties`: leaves out entries of maps and mappings too.
    pub omit_null_properties: bool,
    /// The longest output.
    pub max_bytes: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { indent: "  ".to_owned(), omit_null_properties: true, max_bytes: super::DEFAULT_MAX_BYTES }
    }
}

/// `renderValue`.
///
/// # Errors
/// If JSON can't hold the value.
pub fn value(value: &Tree, options: &Options) -> Result<String, RenderError> {
    let mut writer = Writer::new(options);
    writer.tree(value)?;
    Ok(writer.into_value())
}

/// `renderDocument`: the value and a newline.
///
/// # Errors
/// If JSON can't hold the value.
pub fn document(value: &Tree, options: &Options) -> Result<String, RenderError> {
    let mut writer = Writer::new(options);
    writer.tree(value)?;
    Ok(writer.into_document())
}

/// A JSON text that is written piece by piece, for callers whose values are not trees.
///
/// ```
/// use pkl_data::render::json::{Container, Options, Writer};
///
/// let options = Options { indent: String::new(), ..Options::default() };
/// let mut writer = Writer::new(&options);
/// let mut bird = writer.open(Container::Object);
/// writer.key(&mut bird, "wings");
/// writer.int(2);
/// writer.close(bird);
/// assert_eq!(writer.into_value(), r#"{"wings":2}"#);
/// ```
#[derive(Debug)]
pub struct Writer<'o> {
    options: &'o Options,
    out: String,
    /// A line break with the current indentation; empty without an indent.
    line: String,
}

/// A kind of JSON value that holds others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Container {
    /// `[…]`
    Array,
    /// `{…}`
    Object,
    /// A `Map` that has entries: an object that gets its line even if all of them are left out.
    FilledMap,
}

/// A container that is being written.
#[derive(Debug)]
#[must_use = "it must be closed"]
pub struct Open {
    container: Container,
    has_members: bool,
}

impl<'o> Writer<'o> {
    /// An empty text.
    pub fn new(options: &'o Options) -> Self {
        let line = if options.indent.is_empty() { "" } else { "\n" };
        Self { options, out: String::new(), line: line.to_owned() }
    }

    /// The text written so far.
    pub fn into_value(self) -> String {
        self.out
    }

    /// The text written so far, and a newline.
    pub fn into_document(self) -> String {
        self.out + "\n"
    }

    /// Whether members whose value is null are to be left out.
    pub fn omits_nulls(&self) -> bool {
        self.options.omit_null_properties
    }

    /// Whether more may be written.
    ///
    /// # Errors
    /// If the text is longer than [`Options::max_bytes`].
    #[inline]
    pub fn check_length(&self) -> Result<(), RenderError> {
        if self.out.len() > self.options.max_bytes { Err(self.walk().too_long()) } else { Ok(()) }
    }

    /// Begins a container.
    #[inline]
    pub fn open(&mut self, container: Container) -> Open {
        self.out.push(if container == Container::Array { '[' } else { '{' });
        self.line.push_str(&self.options.indent);
        Open { container, has_members: false }
    }

    /// Begins an element of an array; its value follows.
    #[inline]
    pub fn element(&mut self, open: &mut Open) {
        if std::mem::replace(&mut open.has_members, true) {
            self.out.push(',');
        }
        self.out.push_str(&self.line);
    }

    /// Begins a member of an object; its value follows.
    pub fn key(&mut self, open: &mut Open, key: &str) {
        self.element(open);
        self.string(key);
        self.colon();
    }

    /// Ends the container that was begun last.
    #[inline]
    #[expect(clippy::needless_pass_by_value, reason = "what is closed is not open any more")]
    pub fn close(&mut self, open: Open) {
        self.line.truncate(self.line.len() - self.options.indent.len());
        if open.has_members || open.container == Container::FilledMap {
            self.out.push_str(&self.line);
        }
        self.out.push(if open.container == Container::Array { ']' } else { '}' });
    }

    /// Writes a string.
    #[inline]
    pub fn string(&mut self, text: &str) {
        push_string(&mut self.out, text);
    }

    /// Writes an integer.
    pub fn int(&mut self, value: i64) {
        self.out.push_str(itoa::Buffer::new().format(value));
    }

    /// Writes any value.
    ///
    /// # Errors
    /// If JSON can't hold it; the error's path begins at this value.
    pub fn tree(&mut self, value: &Tree) -> Result<(), RenderError> {
        self.value(&mut self.walk(), value)
    }

    /// A new tracker of the path and the limits, for one tree.
    fn walk<'a>(&self) -> Walk<'a> {
        Walk::new("JSON", self.options.max_bytes)
    }

    fn colon(&mut self) {
        self.out.push(':');
        if !self.options.indent.is_empty() {
            self.out.push(' ');
        }
    }

    fn value<'a>(&mut self, walk: &mut Walk<'a>, value: &'a Tree) -> Result<(), RenderError> {
        match shape::classify(walk, value)? {
            Shape::Directive(text) => self.out.push_str(text),
            Shape::Sequence(items) => self.sequence(walk, &items)?,
            Shape::Members(members) => self.members(walk, value, &members)?,
            Shape::Scalar => self.scalar(walk, value)?,
        }
        Ok(())
    }

    fn scalar(&mut self, walk: &Walk<'_>, value: &Tree) -> Result<(), RenderError> {
        match value {
            Tree::Null => self.out.push_str("null"),
            Tree::Bool(value) => self.out.push_str(if *value { "true" } else { "false" }),
            Tree::Int(value) => self.int(*value),
            Tree::Float(value) if !value.is_finite() => return Err(walk.not_finite(*value)),
            Tree::Float(value) => self.out.push_str(&float_to_string(*value)),
            Tree::String(text) => self.string(text),
            other => return Err(walk.unsupported(other)),
        }
        Ok(())
    }

    fn sequence<'a>(&mut self, walk: &mut Walk<'a>, items: &[&'a Tree]) -> Result<(), RenderError> {
        let mut open = self.open(Container::Array);
        for (index, item) in items.iter().enumerate() {
            self.element(&mut open);
            walk.enter(Step::Element(index), self.out.len())?;
            self.value(walk, item)?;
            walk.leave();
        }
        self.close(open);
        Ok(())
    }

    /// Writes the members of `owner` as a JSON object, and fails on a key that is not a string.
    fn members<'a>(
        &mut self,
        walk: &mut Walk<'a>,
        owner: &'a Tree,
        members: &[(Key<'a>, &'a Tree)],
    ) -> Result<(), RenderError> {
        let is_filled_map = matches!(owner, Tree::Map(_)) && !members.is_empty();
        let mut open = self.open(if is_filled_map { Container::FilledMap } else { Container::Object });
        let omit = self.omits_nulls();
        for (key, value) in members.iter().filter(|(_, value)| !(omit && matches!(value, Tree::Null))) {
            match key.text() {
                Ok(KeyText::Text(text)) => self.key(&mut open, text),
                Ok(KeyText::Directive(text)) => {
                    self.element(&mut open);
                    self.out.push_str(text);
                    self.colon();
                }
                Err(key) => return Err(walk.unsupported_key(owner, key, KeyKind::NonString)),
            }
            walk.enter(key.step(), self.out.len())?;
            self.value(walk, value)?;
            walk.leave();
        }
        self.close(open);
        Ok(())
    }
}

/// The bytes that surely stand for themselves in a string.
const PLAIN: [bool; 256] = {
    let mut plain = [false; 256];
    let mut byte = b' ';
    while byte <= b'~' {
        plain[byte as usize] = byte != b'"' && byte != b'\\';
        byte += 1;
    }
    plain
};

/// A JSON string. The two line separators of Unicode are escaped, for readers that take them for
/// line ends.
pub(super) fn push_string(out: &mut String, text: &str) {
    out.push('"');
    // Most strings need no escapes, which is seen without decoding them.
    if text.bytes().fold(true, |plain, byte| plain & PLAIN[usize::from(byte)]) {
        out.push_str(text);
    } else {
        push_escaped(out, text);
    }
    out.push('"');
}

#[inline(never)]
fn push_escaped(out: &mut String, text: &str) {
    let mut written = 0;
    for (at, character) in text.char_indices() {
        // The character's short escape, or empty if it needs `\uXXXX`.
        let short = match character {
            '"' => "\\\"",
            '\\' => "\\\\",
            '\n' => "\\n",
            '\r' => "\\r",
            '\t' => "\\t",
            '\u{8}' => "\\b",
            '\u{c}' => "\\f",
            '\0'..='\u{1f}' | '\u{2028}' | '\u{2029}' => "",
            _ => continue,
        };
        out.push_str(&text[written..at]);
        written = at + character.len_utf8();
        if short.is_empty() {
            let _ = write!(out, "\\u{:04x}", u32::from(character));
        } else {
            out.push_str(short);
        }
    }
    out.push_str(&text[written..]);
}
