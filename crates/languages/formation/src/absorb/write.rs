//! Writes new values into a template, in the JSON or YAML style of the text around them.

use super::layout::{Layout, Shape};
use crate::document::looks_like_json;
use crate::{Limits, parse};
use formwork_absorb::{Edit, List, Obstacle, Separator, indentation, line_end};
use formwork_core_model::{Json, Segment};
use formwork_rules::is_invisible;
use std::ops::Range;
use std::rc::Rc;

/// Writes into one text.
pub(super) struct Writer<'t> {
    text: &'t str,
    is_json: bool,
}

impl<'t> Writer<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        Self { text, is_json: looks_like_json(text) }
    }

    /// The edit that adds a member or an element to a collection.
    pub(super) fn added(&self, list: &Rc<List>, segment: &Segment, new: &Json) -> Edit {
        let (index, item) = match (segment, list.separator) {
            (Segment::Key(key), Separator::Comma) => (list.items.len(), self.flow_member(key, new)),
            (Segment::Key(key), _) => (list.items.len(), self.block_member(key, new)),
            (Segment::Index(index), Separator::Comma) => (*index, self.flow(new)),
            (Segment::Index(index), _) => (*index, self.block_element(new)),
        };
        Edit::Add(list.clone(), index, item)
    }

    /// The edits that replace a value, keeping its style of quotes where possible.
    pub(super) fn replaced(&self, old: &Layout, new: &Json) -> Result<Vec<Edit>, Obstacle> {
        let range = old.range.clone();
        let written = match (&old.shape, self.text[range.clone()].chars().next(), new) {
            (Shape::Alias, ..) => return Err(Obstacle::Alias),
            (Shape::Collection(list, _), ..) if list.separator != Separator::Comma => {
                return Ok(vec![put(old.lead..range.end, format!(" {}", self.flow(new)))]);
            }
            (_, Some('|' | '>'), _) => return Ok(self.block_scalar(range, new)),
            (_, None, _) => format!(" {}", self.flow(new)),
            (_, Some('"'), Json::String(text)) => self.quoted(text),
            (_, Some('\''), Json::String(text)) if !text.contains(is_unprintable) => {
                format!("'{}'", text.replace('\'', "''"))
            }
            _ => self.flow(new),
        };
        Ok(vec![put(range, written)])
    }

    /// Writes a property on its own, for a person to paste.
    pub(super) fn fragment(&self, name: &str, value: &Json) -> String {
        if self.is_json { self.flow_member(name, value) } else { self.block_member(name, value) }
    }

    /// Replaces a YAML block scalar (`|` or `>`), with another block if the new value fits one. A comment after the
    /// header is kept.
    fn block_scalar(&self, old: Range<usize>, new: &Json) -> Vec<Edit> {
        let length = self.text[old.clone()].find(char::is_whitespace).unwrap_or(old.len());
        let header = old.start..old.start + length;
        let body = line_end(self.text, old.start).min(old.end)..old.end;
        let margin = indentation(self.text, body.end - self.text[body.clone()].trim_start().len());
        let whole = new.as_str().unwrap_or_default();
        let (text, sign) = whole.strip_suffix('\n').map_or((whole, "|-"), |text| (text, "|"));
        if text.is_empty()
            || text.trim() != text
            || text.contains(|letter| letter != '\n' && is_unprintable(letter))
        {
            return vec![put(header, self.flow(new)), put(body, String::new())];
        }
        let lines = text.split('\n').flat_map(|line| ["\n", if line.is_empty() { "" } else { margin }, line]);
        vec![put(header, sign.to_owned()), put(body, lines.collect())]
    }

    /// Writes a value on one line, with brackets.
    fn flow(&self, value: &Json) -> String {
        match value {
            Json::String(text) => self.string(text),
            Json::Array(items) => {
                format!("[{}]", items.iter().map(|item| self.flow(item)).collect::<Vec<_>>().join(", "))
            }
            Json::Object(members) if !members.is_empty() => {
                let members: Vec<_> =
                    members.iter().map(|(key, member)| self.flow_member(key, member)).collect();
                format!("{{ {} }}", members.join(", "))
            }
            other => other.to_string(),
        }
    }

    fn flow_member(&self, key: &str, value: &Json) -> String {
        format!("{}: {}", self.string(key), self.flow(value))
    }

    /// A collection as a YAML block, indented by one level; `None` for a scalar or an empty collection.
    fn block(&self, value: &Json) -> Option<String> {
        let items: Vec<String> = match value {
            Json::Array(items) => items.iter().map(|item| self.block_element(item)).collect(),
            Json::Object(members) => {
                members.iter().map(|(key, member)| self.block_member(key, member)).collect()
            }
            _ => Vec::new(),
        };
        (!items.is_empty()).then(|| items.join("\n").replace('\n', "\n  "))
    }

    fn block_member(&self, key: &str, value: &Json) -> String {
        let below = |block| format!("{}:\n  {block}", self.string(key));
        self.block(value).map_or_else(|| self.flow_member(key, value), below)
    }

    fn block_element(&self, value: &Json) -> String {
        format!("- {}", self.block(value).unwrap_or_else(|| self.flow(value)))
    }

    /// Writes a string without quotes if it reads back the same, both in a block and between brackets.
    fn string(&self, text: &str) -> String {
        let is_plain = !self.is_json
            && text.starts_with(char::is_alphanumeric)
            && text.chars().all(|letter| letter.is_alphanumeric() || " _-./".contains(letter))
            && !text.contains(is_unprintable)
            && parse("", text.as_bytes(), &Limits::default()).is_ok_and(|read| read.value == text);
        if is_plain { text.to_owned() } else { self.quoted(text) }
    }

    /// Returns the string in double quotes. JSON and YAML differ only in how they escape a character beyond U+FFFF.
    fn quoted(&self, text: &str) -> String {
        let escaped = |letter: char| match letter.encode_utf16(&mut [0; 2]) {
            _ if !is_unprintable(letter) => letter.to_string(),
            [unit] => format!("\\u{unit:04x}"),
            [high, low] if self.is_json => format!("\\u{high:04x}\\u{low:04x}"),
            _ => format!("\\U{:08x}", u32::from(letter)),
        };
        Json::from(text).to_string().chars().map(escaped).collect()
    }
}

/// An edit that replaces a range of the template.
fn put(range: Range<usize>, text: String) -> Edit {
    Edit::Replace { file: 0, range, text }
}

/// Whether a reader would not see a character, or YAML forbids it.
fn is_unprintable(letter: char) -> bool {
    is_invisible(letter) || matches!(letter, '\u{fffe}' | '\u{ffff}')
}
