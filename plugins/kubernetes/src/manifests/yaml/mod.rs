//! Reads a YAML document as Helm and `kubectl` do, whose parser is go-yaml 2.
//!
//! That parser accepts much that YAML 1.2 forbids, and published charts rely on it: repeated keys, and brackets or
//! quotes that continue at any indentation. The rule here is that a text which it accepts has the same value. No
//! message quotes the text.

mod cursor;
mod scalars;
mod standard;
#[cfg(test)]
mod tests;

pub(super) use standard::parse_standard;

use super::Lines;
use cursor::Cursor;
use serde_json::{Map, Value as Json};
use std::borrow::Cow;
use std::collections::HashMap;

/// The limit of nesting. The deepest published CRDs have about 40 levels.
const MAX_DEPTH: usize = 100;
/// The limit of the bytes that the anchors and the aliases of a document copy.
pub(super) const MAX_COPIED_BYTES: usize = 16 << 20;

const MISPLACED_COLON: &str = "a `:` is not allowed here: check the indentation, or put the value in quotes";
const UNKNOWN_TAG: &str = "a value has an unknown tag: put a value that begins with `!` in quotes";

/// A syntax error in a document.
#[derive(Debug)]
pub(super) struct YamlError {
    pub(super) line: usize,
    pub(super) reason: &'static str,
}

/// A parsed document. It has no `Debug`, since it may hold secrets.
pub(super) struct Document {
    pub(super) value: Json,
    /// It has no parts unless they were asked for.
    pub(super) lines: Lines,
    /// The first text that go-yaml drops without a word.
    pub(super) dropped: Option<YamlError>,
}

/// Parses the first document of a text, which has `lines_before` it in its file.
pub(super) fn parse(text: &str, lines_before: usize, records_lines: bool) -> Result<Document, YamlError> {
    let text = text.trim_start_matches('\u{feff}');
    // `kubectl` needs no space between the marker and a comment.
    let mut text = Cow::Borrowed(if text.starts_with("---#") { &text["---".len()..] } else { text });
    // `kubectl` reads a file by lines, and ends each with a line feed.
    if !text.ends_with('\n') || text.contains('\r') || text.contains('\u{85}') {
        let lines = text.replace("\r\n", "\n").replace(['\r', '\u{85}'], "\n");
        text = if text.ends_with('\n') { lines } else { lines + "\n" }.into();
    }
    let mut parser = Parser {
        cursor: Cursor::new(&text, lines_before + 1),
        anchors: HashMap::new(),
        depth: 0,
        copied: 0,
        records_lines,
        dropped: None,
    };
    parser.cursor.skip_to_token()?;
    parser.cursor.skip_marker("---");
    let root = parser.block_node(0, Follows::Start)?;
    parser.cursor.skip_to_token()?;
    while parser.cursor.skip_marker("...") {
        parser.cursor.skip_to_token()?;
    }
    if !parser.cursor.is_at_end() {
        let reason = "the document has ended before this text: check the indentation and the brackets";
        parser.dropped = Some(parser.cursor.mistake(reason));
    }
    Ok(Document { value: root.value, lines: root.lines, dropped: parser.dropped })
}

/// A value with its lines.
struct Node {
    value: Json,
    lines: Lines,
    /// Whether it is `<<` without quotes.
    is_merge_key: bool,
}

impl Node {
    fn new(value: Json, line: usize) -> Self {
        Self { value, lines: Lines { line, parts: Vec::new() }, is_merge_key: false }
    }
}

/// A node before its tag is applied.
enum Content<'t> {
    Plain(Cow<'t, str>),
    Quoted(String),
    Complete(Node),
}

/// The anchor and the tag before a node.
#[derive(Clone, Copy, Default)]
struct Properties<'t> {
    anchor: Option<&'t str>,
    tag: Option<&'t str>,
}

impl Properties<'_> {
    fn is_empty(self) -> bool {
        self.anchor.is_none() && self.tag.is_none()
    }

    fn or(self, other: Self) -> Self {
        Self { anchor: self.anchor.or(other.anchor), tag: self.tag.or(other.tag) }
    }
}

/// The token before a node outside brackets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Follows {
    /// The start of the document.
    Start,
    /// `-`. A collection may begin on the same line.
    Dash,
    /// `KEY:`. A list may have the indentation of the key.
    Key,
    /// `?`, or the `:` that belongs to it. Both of the above hold.
    ExplicitKey,
}

struct Parser<'t> {
    cursor: Cursor<'t>,
    anchors: HashMap<&'t str, Json>,
    depth: usize,
    copied: usize,
    records_lines: bool,
    dropped: Option<YamlError>,
}

impl<'t> Parser<'t> {
    /// Reads a node outside brackets, whose lines begin at `least_column` or further right.
    fn block_node(&mut self, least_column: usize, follows: Follows) -> Result<Node, YamlError> {
        let mut may_begin_collection = matches!(follows, Follows::Dash | Follows::ExplicitKey);
        let mut line = self.cursor.line;
        // Properties on a line of their own belong to a mapping, and not to its first key.
        let mut outer = Properties::default();
        loop {
            self.cursor.skip_to_token()?;
            may_begin_collection |= self.cursor.is_first_on_line();
            let column = self.cursor.column();
            let is_item = self.cursor.is_at_indicator(b'-');
            // A block scalar, or the list of a key, may begin in the column of its parent.
            let may_be_level = matches!(self.cursor.peek(), b'|' | b'>')
                || is_item && matches!(follows, Follows::Key | Follows::ExplicitKey);
            // The next token belongs to an outer node, so this one is empty.
            if self.cursor.is_at_boundary() || column + usize::from(may_be_level) < least_column {
                return self.finish(Content::Plain("".into()), outer, line);
            }
            line = self.cursor.line;
            if is_item || self.cursor.is_at_indicator(b'?') {
                if !may_begin_collection {
                    return Err(self
                        .cursor
                        .mistake("a list or a mapping cannot begin on the line of its key"));
                }
                let node =
                    if is_item { self.block_sequence(column)? } else { self.block_mapping(column, None)? };
                return self.finish(Content::Complete(node), outer, line);
            }
            let own = self.properties()?;
            if !own.is_empty() && self.cursor.is_at_line_end() {
                outer = own.or(outer);
                continue;
            }
            if matches!(self.cursor.peek(), b'|' | b'>') {
                let text = self.cursor.block_scalar(least_column)?;
                return self.finish(Content::Quoted(text), own.or(outer), line);
            }
            // The content is the node itself, unless a colon follows and makes it the first key of a mapping.
            let content = self.content(Some(least_column), own)?;
            self.cursor.skip_blanks();
            if !self.cursor.is_at_indicator(b':') {
                return self.finish(content, own.or(outer), line);
            }
            if !may_begin_collection || self.cursor.line != line {
                return Err(self.cursor.mistake(MISPLACED_COLON));
            }
            let key = self.finish(content, own, line)?;
            let mapping = self.block_mapping(column, Some(key))?;
            return self.finish(Content::Complete(mapping), outer, line);
        }
    }

    /// Reads a list whose dashes are in a column. The cursor is at the first dash.
    fn block_sequence(&mut self, column: usize) -> Result<Node, YamlError> {
        let mut sequence = self.open(Json::Array(Vec::new()))?;
        loop {
            self.cursor.advance();
            let item = self.block_node(column + 1, Follows::Dash)?;
            self.push(&mut sequence, item);
            if !self.continues_block(column)? || !self.cursor.is_at_indicator(b'-') {
                return Ok(self.close(sequence));
            }
        }
    }

    /// Reads a mapping. If its first key has been read, the cursor is at that key's colon.
    fn block_mapping(&mut self, column: usize, mut first_key: Option<Node>) -> Result<Node, YamlError> {
        let mut mapping = self.open(Json::Object(Map::new()))?;
        loop {
            // An explicit key, `? KEY`, whose `: VALUE` is optional.
            if first_key.is_none() && self.cursor.is_at_indicator(b'?') {
                self.cursor.advance();
                let key = self.block_node(column + 1, Follows::ExplicitKey)?;
                let mut value = Node::new(Json::Null, key.lines.line);
                if self.continues_block(column)? && self.cursor.is_at_indicator(b':') {
                    self.cursor.advance();
                    value = self.block_node(column + 1, Follows::ExplicitKey)?;
                }
                self.insert(&mut mapping, key, value)?;
            } else {
                let key = match first_key.take() {
                    Some(key) => key,
                    None => self.block_key(column)?,
                };
                self.cursor.advance();
                let value = self.block_node(column + 1, Follows::Key)?;
                self.insert(&mut mapping, key, value)?;
            }
            if !self.continues_block(column)? {
                return Ok(self.close(mapping));
            }
        }
    }

    /// Reads a key up to its colon.
    fn block_key(&mut self, column: usize) -> Result<Node, YamlError> {
        let line = self.cursor.line;
        if self.cursor.is_at_indicator(b'-') {
            return Err(self.cursor.mistake("expected a key, but found an item of a list"));
        }
        let properties = self.properties()?;
        let content = self.content(Some(column + 1), properties)?;
        self.cursor.skip_blanks();
        if self.cursor.line != line || !self.cursor.is_at_indicator(b':') {
            return Err(YamlError { line, reason: "expected a key that is followed by `:` and a space" });
        }
        self.finish(content, properties, line)
    }

    /// Moves to the next token, and returns whether it belongs to the collection at a column.
    fn continues_block(&mut self, column: usize) -> Result<bool, YamlError> {
        self.cursor.skip_to_token()?;
        if self.cursor.is_at_boundary() || self.cursor.column() < column {
            return Ok(false);
        }
        if !self.cursor.is_first_on_line() {
            return Err(self.cursor.mistake("there is more text after the end of a value"));
        }
        if self.cursor.column() > column {
            return Err(self.cursor.mistake("this line's indentation fits no mapping or list above it"));
        }
        Ok(true)
    }

    /// Reads an alias, brackets, or a scalar other than a block. `least_column` is `None` inside brackets.
    fn content(
        &mut self,
        least_column: Option<usize>,
        before: Properties<'t>,
    ) -> Result<Content<'t>, YamlError> {
        Ok(match self.cursor.peek() {
            b'*' => Content::Complete(self.alias()?),
            b'[' => Content::Complete(self.flow_collection(Json::Array(Vec::new()), b']')?),
            b'{' => Content::Complete(self.flow_collection(Json::Object(Map::new()), b'}')?),
            b'"' | b'\'' => Content::Quoted(self.cursor.quoted_scalar()?),
            _ if self.cursor.begins_plain_scalar(least_column.is_none()) => {
                Content::Plain(self.cursor.plain_scalar(least_column))
            }
            _ if !before.is_empty() => Content::Plain("".into()),
            _ => {
                return Err(self
                    .cursor
                    .mistake("a value cannot begin with this character: put it in quotes"));
            }
        })
    }

    /// Reads a list or a mapping in brackets into `empty`, up to and including the bracket `closer`.
    fn flow_collection(&mut self, empty: Json, closer: u8) -> Result<Node, YamlError> {
        let mut collection = self.open(empty)?;
        let line = self.cursor.line;
        self.cursor.advance();
        while self.flow_token(line)? != closer {
            let is_explicit = self.cursor.skip(b'?');
            let first = self.flow_node(line)?;
            let mut value = Node::new(Json::Null, first.lines.line);
            let has_colon = self.flow_token(line)? == b':';
            if has_colon {
                self.cursor.advance();
                if ![b',', closer].contains(&self.flow_token(line)?) {
                    value = self.flow_node(line)?;
                }
            }
            if collection.value.is_object() {
                self.insert(&mut collection, first, value)?;
            } else if has_colon || is_explicit {
                // In a list, `KEY: VALUE` is a mapping with one member.
                let mut pair = Node::new(Json::Object(Map::new()), first.lines.line);
                self.insert(&mut pair, first, value)?;
                self.push(&mut collection, pair);
            } else {
                self.push(&mut collection, first);
            }
            if self.flow_token(line)? != closer && !self.cursor.skip(b',') {
                return Err(self.cursor.mistake("expected `,` or a closing bracket"));
            }
        }
        self.cursor.advance();
        Ok(self.close(collection))
    }

    /// Moves to the next token inside the brackets that were opened at a line, and returns its first byte.
    fn flow_token(&mut self, opened_at: usize) -> Result<u8, YamlError> {
        self.cursor.skip_space();
        if self.cursor.is_at_boundary() {
            return Err(YamlError { line: opened_at, reason: "a bracket is not closed" });
        }
        Ok(self.cursor.peek())
    }

    /// Reads a node, with its anchor and tag, inside the brackets that were opened at a line.
    fn flow_node(&mut self, opened_at: usize) -> Result<Node, YamlError> {
        let mut properties = Properties::default();
        while matches!(self.flow_token(opened_at)?, b'&' | b'!') {
            properties = self.properties()?.or(properties);
        }
        let line = self.cursor.line;
        let content = self.content(None, properties)?;
        self.finish(content, properties, line)
    }

    /// Reads the properties at the cursor, as far as they are on its line.
    fn properties(&mut self) -> Result<Properties<'t>, YamlError> {
        let mut properties = Properties::default();
        loop {
            match self.cursor.peek() {
                b'&' => properties.anchor = Some(self.cursor.anchor_name()?),
                b'!' => properties.tag = Some(self.cursor.tag()),
                _ => return Ok(properties),
            }
            self.cursor.skip_blanks();
        }
    }

    /// Reads `*NAME`, and returns a copy of its anchor's value.
    fn alias(&mut self) -> Result<Node, YamlError> {
        let name = self.cursor.anchor_name()?;
        let Some(value) = self.anchors.get(name) else {
            return Err(self
                .cursor
                .mistake("an alias has no anchor: put a value that begins with `*` in quotes"));
        };
        let value = value.clone();
        self.count_copy(&value)?;
        Ok(Node::new(value, self.cursor.line))
    }

    /// Counts a copy of a value against [`MAX_COPIED_BYTES`], and fails beyond that limit.
    fn count_copy(&mut self, value: &Json) -> Result<(), YamlError> {
        self.copied = self.copied.saturating_add(weight(value, self.depth));
        if self.copied > MAX_COPIED_BYTES {
            return Err(self.cursor.mistake("the aliases make the document too large or too deep"));
        }
        Ok(())
    }

    /// Makes a node of its content: resolves a scalar by its tag, and stores the value under its anchor.
    fn finish(
        &mut self,
        content: Content<'t>,
        properties: Properties<'t>,
        line: usize,
    ) -> Result<Node, YamlError> {
        let scalar = |value: Result<Json, &'static str>| match value {
            Ok(value) => Ok(Node::new(value, line)),
            Err(reason) => Err(YamlError { line, reason }),
        };
        let node = match (content, properties.tag) {
            (Content::Complete(node), _) => node,
            (Content::Quoted(text), None) => Node::new(text.into(), line),
            (Content::Quoted(text), Some(tag)) => scalar(scalars::tagged(&text, tag))?,
            (Content::Plain(text), None) => {
                Node { is_merge_key: text == "<<", ..scalar(scalars::plain(&text))? }
            }
            (Content::Plain(text), Some(tag)) => {
                // This is how a password such as `!abc` becomes an empty string.
                if text.is_empty() && scalars::standard_name(tag).is_none() {
                    self.dropped.get_or_insert(YamlError { line, reason: UNKNOWN_TAG });
                }
                Node {
                    is_merge_key: text == "<<" && matches!(tag, "!" | "!!merge"),
                    ..scalar(scalars::tagged(&text, tag))?
                }
            }
        };
        if let Some(name) = properties.anchor {
            self.count_copy(&node.value)?;
            self.anchors.insert(name, node.value.clone());
        }
        Ok(node)
    }

    /// Begins a collection, and fails if it is nested too deep.
    fn open(&mut self, empty: Json) -> Result<Node, YamlError> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(self.cursor.mistake("the document is nested more than 100 levels deep"));
        }
        Ok(Node::new(empty, self.cursor.line))
    }

    /// Ends the collection that [`Self::open`] has begun.
    fn close(&mut self, collection: Node) -> Node {
        self.depth -= 1;
        collection
    }

    /// Appends an item to a list.
    fn push(&self, sequence: &mut Node, item: Node) {
        let Json::Array(items) = &mut sequence.value else { return };
        if self.records_lines {
            sequence.lines.parts.push((format!("[{}]", items.len()), item.lines));
        }
        items.push(item.value);
    }

    /// Adds a member. It replaces an earlier one, and so do the members that `<<` brings.
    fn insert(&self, mapping: &mut Node, key: Node, value: Node) -> Result<(), YamlError> {
        let Json::Object(members) = &mut mapping.value else { return Ok(()) };
        let line = key.lines.line;
        if key.is_merge_key {
            let merged = match value.value {
                Json::Array(merged) => merged,
                merged => vec![merged],
            };
            // In reverse, so that the first mapping of a list wins.
            for inherited in merged.into_iter().rev() {
                let Json::Object(inherited) = inherited else {
                    return Err(YamlError { line, reason: "`<<` must be given mappings" });
                };
                members.extend(inherited);
            }
            return Ok(());
        }
        let name = scalars::key(key.value).ok_or(YamlError { line, reason: "a key is not a string" })?;
        if self.records_lines {
            mapping.lines.parts.push((name.clone(), Lines { line, ..value.lines }));
        }
        members.insert(name, value.value);
        Ok(())
    }
}

/// The cost of copying a value to a depth. It is too high if the copy would be nested too deep.
pub(super) fn weight(value: &Json, depth: usize) -> usize {
    const PER_VALUE: usize = 8;
    match value {
        _ if depth > MAX_DEPTH => usize::MAX,
        Json::String(text) => PER_VALUE + text.len(),
        Json::Array(items) => {
            items.iter().map(|item| weight(item, depth + 1)).fold(PER_VALUE, usize::saturating_add)
        }
        Json::Object(members) => members
            .iter()
            .map(|(name, member)| weight(member, depth + 1).saturating_add(name.len()))
            .fold(PER_VALUE, usize::saturating_add),
        _ => PER_VALUE,
    }
}
