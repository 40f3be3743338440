//! `PropertiesRenderer`: Java properties files.

use std::fmt::Write as _;

use super::shape::{self, Key, KeyText, Shape};
use super::walk::Walk;
use crate::display::{excerpt_as, to_string};
use crate::error::RenderError;
use crate::number::float_to_string;
use crate::tree::{Member, Tree};

/// The options of `PropertiesRenderer`.
#[derive(Clone, Debug)]
pub struct Options {
    /// `omitNullProperties`: leaves out entries of maps and mappings too.
    pub omit_null_properties: bool,
    /// `restrictCharset`: everything but printable ASCII as `\uXXXX`.
    pub restrict_charset: bool,
    /// The longest output.
    pub max_bytes: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { omit_null_properties: true, restrict_charset: false, max_bytes: super::DEFAULT_MAX_BYTES }
    }
}

/// `renderValue`: one value.
///
/// # Errors
/// If the value isn't a string, a number, a boolean or null.
pub fn value(value: &Tree, options: &Options) -> Result<String, RenderError> {
    let mut writer = Writer::new(options);
    match value.render_directive() {
        Some(text) => writer.out.push_str(text),
        None => writer.scalar(value)?,
    }
    Ok(writer.out)
}

/// `renderDocument`: a line for each value, with the keys on the way to it joined by dots.
///
/// # Errors
/// If the value has no keys, or holds something that has neither keys nor a text.
pub fn document(value: &Tree, options: &Options) -> Result<String, RenderError> {
    let mut writer = Writer::new(options);
    match shape::classify(&writer.walk, value)? {
        Shape::Directive(text) => writer.out.push_str(text),
        Shape::Members(members) => writer.members(&members)?,
        // At the top elements without any keys are nothing at all.
        Shape::Sequence(_) if matches!(value, Tree::Dynamic(_)) => {}
        Shape::Sequence(_) | Shape::Scalar => {
            let expected = "`Typed`, `Dynamic`, `Mapping`, or `Map`";
            return Err(writer.walk.unsupported_document("a Java properties file", expected, value));
        }
    }
    Ok(writer.out)
}

struct Writer<'a> {
    options: &'a Options,
    out: String,
    /// The escaped keys on the way, each followed by a dot.
    prefix: String,
    walk: Walk<'a>,
}

impl<'a> Writer<'a> {
    fn new(options: &'a Options) -> Self {
        Self {
            options,
            out: String::new(),
            prefix: String::new(),
            walk: Walk::new("Properties", options.max_bytes),
        }
    }

    fn members(&mut self, members: &[(Key<'a>, &'a Tree)]) -> Result<(), RenderError> {
        for (key, value) in members {
            if self.options.omit_null_properties && matches!(value, Tree::Null) {
                continue;
            }
            self.walk.enter(key.step(), self.out.len())?;
            let before = self.prefix.len();
            self.push_key(*key);
            self.member(value)?;
            self.prefix.truncate(before);
            self.walk.leave();
        }
        Ok(())
    }

    /// Writes the line for a scalar under the current key prefix, or the lines for a nested object.
    fn member(&mut self, value: &'a Tree) -> Result<(), RenderError> {
        // The official evaluator takes an object with elements for a listing here.
        if let Tree::Dynamic(members) = value
            && members.iter().any(|member| matches!(member, Member::Element(_)))
        {
            return Err(self.walk.unsupported_as("Listing", &excerpt_as("Listing", value)));
        }
        let directive = match shape::classify(&self.walk, value)? {
            Shape::Members(members) => {
                self.prefix.push('.');
                return self.members(&members);
            }
            Shape::Directive(text) => Some(text),
            Shape::Sequence(_) | Shape::Scalar => None,
        };
        self.out.push_str(&self.prefix);
        self.out.push_str(" = ");
        match directive {
            Some(text) => self.out.push_str(text),
            None => self.scalar(value)?,
        }
        self.out.push('\n');
        Ok(())
    }

    /// Appends a key to the prefix, escaped unless it is a `RenderDirective`.
    fn push_key(&mut self, key: Key<'_>) {
        match key.text() {
            Ok(KeyText::Directive(text)) => self.prefix.push_str(text),
            Ok(KeyText::Text(text)) => self.escape_key(text),
            Err(key) => self.escape_key(&to_string(key)),
        }
    }

    fn escape_key(&mut self, text: &str) {
        push_escaped(&mut self.prefix, text, true, self.options.restrict_charset);
    }

    fn scalar(&mut self, value: &Tree) -> Result<(), RenderError> {
        match value {
            Tree::Null => {}
            Tree::Bool(value) => self.out.push_str(if *value { "true" } else { "false" }),
            Tree::Int(value) => {
                let _ = write!(self.out, "{value}");
            }
            Tree::Float(value) => self.out.push_str(&float_to_string(*value)),
            Tree::String(text) => push_escaped(&mut self.out, text, false, self.options.restrict_charset),
            other => return Err(self.walk.unsupported(other)),
        }
        Ok(())
    }
}

/// Appends text with the format's escapes. In a key every space is escaped, in a value only a leading one.
fn push_escaped(out: &mut String, text: &str, is_key: bool, restrict_charset: bool) {
    for (at, character) in text.char_indices() {
        match character {
            ' ' if is_key || at == 0 => out.push_str("\\ "),
            '\t' => out.push_str("\\t"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\u{c}' => out.push_str("\\f"),
            '\\' | '=' | ':' | '#' | '!' => {
                out.push('\\');
                out.push(character);
            }
            ' '..='~' => out.push(character),
            _ if !restrict_charset => out.push(character),
            _ => {
                for unit in character.encode_utf16(&mut [0; 2]) {
                    let _ = write!(out, "\\u{unit:04X}");
                }
            }
        }
    }
}
