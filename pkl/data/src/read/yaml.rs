//! YAML: events of `saphyr-parser`, composed into trees the way the official evaluator reads them.

use std::collections::{HashMap, HashSet};
use std::fmt;

use saphyr_parser::{Event, Marker, Parser, ScalarStyle, Span, StrInput, Tag};

use crate::bytes::from_base64;
use crate::display::one_line;
use crate::tree::{MAX_DEPTH, Member, Tree};

mod resolve;

pub use crate::render::yaml::Mode;

/// The most bytes that the anchors and aliases of all documents may copy. Trees share their strings, but each conversion or
/// rendering of one copies them.
const MAX_COPIED_BYTES: usize = 64 << 20;

/// How YAML is read.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// `mode`: how plain scalars are understood.
    pub mode: Mode,
    /// `useMapping`.
    pub use_mapping: bool,
    /// `maxCollectionAliases`: how many references to collections a document may have.
    pub max_collection_aliases: usize,
    /// How many values all documents may have together, those that references repeat included.
    pub max_values: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { mode: Mode::Compat, use_mapping: false, max_collection_aliases: 50, max_values: 10_000_000 }
    }
}

/// An error in a YAML text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct YamlError {
    /// The message, without the position.
    pub description: String,
    /// Line and column, counted from one; for limits there is none.
    pub place: Option<(usize, usize)>,
    /// Whether a limit was exceeded.
    pub is_limit: bool,
    /// The part of the text that the description repeats, for a caller whose texts may hold secrets.
    pub quoted: Option<Quoted>,
}

/// A part of a text that an error repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quoted {
    /// A scalar, between the first and the last backtick.
    Scalar,
    /// A tag that is not known.
    Tag,
}

impl fmt::Display for YamlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.description)?;
        match self.place {
            Some((line, column)) => write!(f, "\n in input_string, line {line}, column {column}"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for YamlError {}

type Result<T, E = YamlError> = std::result::Result<T, E>;

/// Reads a single document; an empty text is `null`.
///
/// # Errors
/// If the text isn't YAML, holds several documents, or exceeds a limit.
pub fn parse(text: &str, options: &Options) -> Result<Tree> {
    only(parse_all(text, options)?)
}

/// Returns the single document of a stream, or `null` if it has none.
///
/// # Errors
/// If there are several.
pub fn only(mut documents: Vec<Tree>) -> Result<Tree> {
    match documents.len() {
        0 => Ok(Tree::Null),
        1 => Ok(documents.remove(0)),
        _ => Err(error("expected a single document in the stream, but found another document", None)),
    }
}

/// Reads all documents.
///
/// # Errors
/// If the text isn't YAML or exceeds a limit.
pub fn parse_all(text: &str, options: &Options) -> Result<Vec<Tree>> {
    parse_with_aliases(text, options).map(|(documents, _)| documents)
}

/// For each alias of a collection its number and that of the collection. Nodes are numbered as they begin in the
/// text, keys too; an alias is one node, and the values of a set are none.
pub type Aliases = Vec<(usize, usize)>;

/// Reads all documents, and tells which of their nodes repeat others.
///
/// # Errors
/// If the text isn't YAML or exceeds a limit.
pub fn parse_with_aliases(text: &str, options: &Options) -> Result<(Vec<Tree>, Aliases)> {
    check_printable(text)?;
    let mut composer = Composer {
        text,
        events: Parser::new_from_str(text),
        options,
        size: Size::default(),
        copied_bytes: 0,
        anchors: HashMap::new(),
        collection_aliases: 0,
        nodes: 0,
        anchored: HashMap::new(),
        aliases: Vec::new(),
    };
    let mut documents = Vec::new();
    loop {
        match composer.next()? {
            (Event::StreamEnd, _) => return Ok((documents, composer.aliases)),
            (Event::DocumentStart(_), _) => {
                // Anchors and the limit on aliases apply to one document at a time.
                composer.anchors.clear();
                composer.collection_aliases = 0;
                let event = composer.next()?;
                documents.push(composer.node(event)?);
            }
            _ => {}
        }
    }
}

fn error(description: impl Into<String>, place: Option<Marker>) -> YamlError {
    let place = place.map(|marker| (marker.line(), marker.col() + 1));
    YamlError { description: description.into(), place, is_limit: false, quoted: None }
}

/// The error for an exceeded limit.
fn limit(description: String) -> YamlError {
    YamlError { description, place: None, is_limit: true, quoted: None }
}

/// Builds trees from the parser's events, resolving aliases and enforcing the limits.
struct Composer<'t> {
    text: &'t str,
    events: Parser<'t, StrInput<'t>>,
    options: &'t Options,
    /// The size of all that was read, with its aliases expanded.
    size: Size,
    copied_bytes: usize,
    /// Values by anchor.
    anchors: HashMap<usize, (Tree, Size)>,
    collection_aliases: usize,
    /// How many nodes have begun.
    nodes: usize,
    /// The numbers of collections, by anchor.
    anchored: HashMap<usize, usize>,
    aliases: Aliases,
}

#[derive(Clone, Copy, Default)]
struct Size {
    values: usize,
    /// The bytes of the scalars.
    bytes: usize,
}

type Item<'t> = (Event<'t>, Span);

impl<'t> Composer<'t> {
    fn next(&mut self) -> Result<Item<'t>> {
        match self.events.next() {
            Some(Ok(item)) => Ok(item),
            Some(Err(scan)) => Err(error(scan.info(), Some(*scan.marker()))),
            None => Err(error("unexpected end of the stream", None)),
        }
    }

    /// Adds to the number of values read, and fails beyond `max_values`.
    fn count(&mut self, values: usize) -> Result<()> {
        self.size.values = self.size.values.saturating_add(values);
        if self.size.values > self.options.max_values {
            return Err(limit(format!("The document has more than {} values.", self.options.max_values)));
        }
        Ok(())
    }

    /// Counts a copy, and fails beyond [`MAX_COPIED_BYTES`].
    fn count_copy(&mut self, size: Size) -> Result<()> {
        self.copied_bytes += size.bytes + size.values * size_of::<Tree>();
        if self.copied_bytes > MAX_COPIED_BYTES {
            return Err(limit(format!("The anchors and aliases repeat more than {MAX_COPIED_BYTES} bytes.")));
        }
        Ok(())
    }

    /// Builds the node that starts with `first`. It uses a stack of open collections instead of recursion.
    fn node(&mut self, first: Item<'t>) -> Result<Tree> {
        let mut open: Vec<Open> = Vec::new();
        let mut item = first;
        loop {
            let (event, span) = item;
            let wants_key = open.last().is_some_and(Open::wants_key);
            // The parser accepts a `:` without a key, which is an error here.
            if wants_key && is_omitted(&event) && self.is_bare_colon(span.start) {
                return Err(error("expected <block end>, but found ':'", Some(span.start)));
            }
            self.number(&event, &open);
            let done = match event {
                Event::SequenceEnd | Event::MappingEnd => match open.pop() {
                    Some(collection) => self.close_collection(collection)?,
                    None => Tree::Null,
                },
                event => match self.start_node(event, span, open.len())? {
                    NodeStart::Value(value) => value,
                    NodeStart::Collection(collection) => {
                        open.push(collection);
                        item = self.next()?;
                        continue;
                    }
                },
            };
            // A finished node goes into the innermost open collection, or is the result.
            match open.last_mut() {
                Some(collection) => collection.add(done, span.start)?,
                None => return Ok(done),
            }
            item = self.next()?;
        }
    }

    /// Gives the node that an event starts its number for `Aliases`. The values of a set are dropped, and get none.
    fn number(&mut self, event: &Event<'t>, open: &[Open]) {
        let is_dropped =
            |open: &Open| matches!(&open.contents, Contents::Mapping(set) if set.is_set && set.key.is_some());
        match event {
            Event::SequenceEnd | Event::MappingEnd => return,
            _ if open.iter().any(is_dropped) => return,
            Event::Alias(anchor) => {
                self.aliases.extend(self.anchored.get(anchor).map(|first| (self.nodes, *first)));
            }
            Event::SequenceStart(anchor @ 1.., _) | Event::MappingStart(anchor @ 1.., _) => {
                self.anchored.insert(*anchor, self.nodes);
            }
            _ => {}
        }
        self.nodes += 1;
    }

    /// Whether a block scalar ends the text in the middle of a line. The parser gives it a line break all the same.
    fn is_cut_off(&self, style: ScalarStyle, span: Span) -> bool {
        matches!(style, ScalarStyle::Literal | ScalarStyle::Folded)
            && self.text.rsplit(['\n', '\r']).next().is_some_and(|line| !line.trim().is_empty())
            && self.text.chars().nth(span.end.index()).is_none()
    }

    /// Whether a colon stands at a place without a `?` before it: a key that is left out.
    fn is_bare_colon(&self, place: Marker) -> bool {
        let before: String = self.text.chars().take(place.index()).collect();
        self.text[before.len()..].starts_with(':') && !before.trim_end().ends_with('?')
    }

    /// Handles the first event of a node: returns a complete scalar or alias, or opens a collection.
    fn start_node(&mut self, event: Event<'t>, span: Span, depth: usize) -> Result<NodeStart> {
        if depth > MAX_DEPTH {
            return Err(error("nested too deeply", Some(span.start)));
        }
        let before = self.size;
        self.count(1)?;
        Ok(match event {
            Event::Alias(id) => NodeStart::Value(self.alias(id, span)?),
            Event::Scalar(text, style, anchor, tag) => {
                let text = match text.strip_suffix('\n') {
                    Some(stripped) if self.is_cut_off(style, span) => stripped,
                    _ => &*text,
                };
                let value = scalar(text, style, tag.as_deref(), self.options.mode, span)?;
                self.size.bytes += text.len();
                self.keep(anchor, &value, before)?;
                NodeStart::Value(value)
            }
            Event::SequenceStart(anchor, tag) => {
                check_tag(tag.as_deref(), "seq", span)?;
                NodeStart::Collection(Open { anchor, before, contents: Contents::Sequence(Vec::new()) })
            }
            Event::MappingStart(anchor, tag) => {
                let is_set = tag.as_deref().is_some_and(|tag| core_name(tag) == Some("set"));
                if !is_set {
                    check_tag(tag.as_deref(), "map", span)?;
                }
                NodeStart::Collection(Open {
                    anchor,
                    before,
                    contents: Contents::Mapping(Mapping::new(is_set)),
                })
            }
            _ => NodeStart::Value(Tree::Null),
        })
    }

    /// Turns a finished collection into a tree, and records it under its anchor.
    fn close_collection(&mut self, collection: Open) -> Result<Tree> {
        let value = match collection.contents {
            Contents::Sequence(elements) => Tree::Listing(elements),
            Contents::Mapping(mapping) => mapping.into_tree(self.options.use_mapping),
        };
        self.keep(collection.anchor, &value, collection.before)?;
        Ok(value)
    }

    /// Records a value and its size under its anchor; 0 means none. `before` is the size of all before it.
    fn keep(&mut self, anchor: usize, value: &Tree, before: Size) -> Result<()> {
        if anchor > 0 {
            let size =
                Size { values: self.size.values - before.values, bytes: self.size.bytes - before.bytes };
            self.count_copy(size)?;
            self.anchors.insert(anchor, (value.clone(), size));
        }
        Ok(())
    }

    /// Copies an anchored value. A copied collection counts towards all limits, which stops exponential expansion.
    fn alias(&mut self, id: usize, span: Span) -> Result<Tree> {
        let Some((value, size)) = self.anchors.get(&id).cloned() else {
            return Err(error("found a reference to a collection inside of itself", Some(span.start)));
        };
        self.count_copy(size)?;
        self.size.bytes += size.bytes;
        if !matches!(value, Tree::Listing(_) | Tree::Dynamic(_) | Tree::Mapping(_)) {
            return Ok(value);
        }
        self.collection_aliases += 1;
        let allowed = self.options.max_collection_aliases;
        if self.collection_aliases > allowed {
            return Err(limit(format!(
                "The number of aliases for collection nodes exceeds the allowed maximum of {allowed}."
            )));
        }
        self.count(size.values)?;
        Ok(value)
    }
}

/// Whether an event is an empty or `~` plain scalar without anchor or tag, as the parser reports a missing node.
fn is_omitted(event: &Event<'_>) -> bool {
    matches!(event, Event::Scalar(text, ScalarStyle::Plain, 0, None) if text.is_empty() || text == "~")
}

/// The result of a node's first event.
enum NodeStart {
    Value(Tree),
    Collection(Open),
}

/// A collection whose end hasn't come yet.
struct Open {
    anchor: usize,
    /// The size of all before it.
    before: Size,
    contents: Contents,
}

enum Contents {
    Sequence(Vec<Tree>),
    Mapping(Mapping),
}

impl Open {
    /// Whether this is a mapping whose next node is a key.
    fn wants_key(&self) -> bool {
        matches!(&self.contents, Contents::Mapping(mapping) if mapping.key.is_none())
    }

    fn add(&mut self, value: Tree, place: Marker) -> Result<()> {
        match &mut self.contents {
            Contents::Sequence(elements) => {
                elements.push(value);
                Ok(())
            }
            Contents::Mapping(mapping) => mapping.add(value, place),
        }
    }
}

/// The entries of a mapping so far.
struct Mapping {
    is_set: bool,
    entries: Vec<(Tree, Tree)>,
    /// A key whose value hasn't come yet.
    key: Option<Tree>,
    /// The keys, as text.
    seen: HashSet<String>,
}

impl Mapping {
    fn new(is_set: bool) -> Self {
        Self { is_set, entries: Vec::new(), key: None, seen: HashSet::new() }
    }

    fn add(&mut self, value: Tree, place: Marker) -> Result<()> {
        // Nodes alternate between keys and values.
        if let Some(key) = self.key.take() {
            self.entries.push((key, value));
            return Ok(());
        }
        let shown = one_line(&value);
        if self.seen.contains(&shown) {
            return Err(error(format!("found duplicate key {shown}"), Some(place)));
        }
        self.seen.insert(shown);
        self.key = Some(value);
        Ok(())
    }

    /// Keys that are no strings become entries. A set is a listing of its keys.
    fn into_tree(self, use_mapping: bool) -> Tree {
        if self.is_set {
            return Tree::Listing(self.entries.into_iter().map(|(key, _)| key).collect());
        }
        if use_mapping {
            return Tree::Mapping(self.entries);
        }
        let members = self.entries.into_iter().map(|(key, value)| match key {
            Tree::String(name) => Member::Property(name, value),
            key => Member::Entry(key, value),
        });
        Tree::Dynamic(members.collect())
    }
}

/// Refuses characters that YAML doesn't allow.
fn check_printable(text: &str) -> Result<()> {
    let is_printable = |character: char| {
        matches!(
            character,
            '\t' | '\n' | '\r' | ' '..='~' | '\u{85}' | '\u{a0}'..='\u{fffd}' | '\u{10000}'..=char::MAX
        )
    };
    match text.chars().find(|&character| !is_printable(character)) {
        Some(character) => {
            let code = u32::from(character);
            Err(error(
                format!("unacceptable code point 0x{code:X}: special characters are not allowed"),
                None,
            ))
        }
        None => Ok(()),
    }
}

/// The name of a standard tag, such as `int` for `!!int`; `None` for any other tag.
fn core_name(tag: &Tag) -> Option<&str> {
    (tag.handle == "tag:yaml.org,2002:" || tag.handle == "!!").then_some(tag.suffix.as_str())
}

/// Whether a tag is the lone `!`.
fn is_non_specific(tag: &Tag) -> bool {
    tag.handle.is_empty() && tag.suffix == "!" || tag.handle == "!" && tag.suffix.is_empty()
}

fn unknown_tag(tag: &Tag, span: Span) -> YamlError {
    let description = format!("could not determine a constructor for the tag {}{}", tag.handle, tag.suffix);
    YamlError { quoted: Some(Quoted::Tag), ..error(description, Some(span.start)) }
}

/// Fails unless a collection has no tag, the lone `!`, or the standard tag `expected`.
fn check_tag(tag: Option<&Tag>, expected: &str, span: Span) -> Result<()> {
    match tag {
        Some(tag) if core_name(tag) != Some(expected) && !is_non_specific(tag) => Err(unknown_tag(tag, span)),
        _ => Ok(()),
    }
}

/// Interprets a scalar by its tag. Without one, a plain scalar is interpreted by its text, and any other is a string.
fn scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>, mode: Mode, span: Span) -> Result<Tree> {
    let quoting = |description: String| YamlError {
        quoted: Some(Quoted::Scalar),
        ..error(description, Some(span.start))
    };
    let string = || Ok(Tree::string(text));
    let Some(tag) = tag else {
        return if style == ScalarStyle::Plain {
            resolve::plain(text, mode).map_err(quoting)
        } else {
            string()
        };
    };
    if is_non_specific(tag) {
        return string();
    }
    let unreadable = |what: &str| Err(quoting(format!("cannot read `{text}` as {what}")));
    match core_name(tag) {
        // Pkl has no type for points in time.
        Some("str" | "timestamp") => string(),
        Some("null") => Ok(Tree::Null),
        Some("bool") => match resolve::plain(text, mode) {
            Ok(value @ Tree::Bool(_)) => Ok(value),
            _ => unreadable("a boolean"),
        },
        Some("int") => match resolve::plain(text, mode) {
            Ok(value @ Tree::Int(_)) => Ok(value),
            _ => unreadable("an integer"),
        },
        Some("float") => match resolve::plain(text, mode).map_err(quoting)? {
            value @ Tree::Float(_) => Ok(value),
            Tree::Int(value) => Ok(Tree::Float(crate::Number::Int(value).to_f64())),
            _ => unreadable("a number"),
        },
        Some("binary") => {
            let compact: String = text.split_ascii_whitespace().collect();
            match from_base64(&compact) {
                Ok(bytes) => Ok(Tree::Bytes(bytes.into())),
                Err(_) => unreadable("base 64"),
            }
        }
        _ => Err(unknown_tag(tag, span)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> String {
        match parse(text, &Options::default()) {
            Ok(tree) => one_line(&tree),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn documents_are_composed() {
        for (text, value) in [
            ("", "null"),
            (
                "a: 1\nb: [1, 2.5, x, null, true, {}]",
                r#"new Dynamic { a = 1; b { 1; 2.5; "x"; null; true; new Dynamic {} } }"#,
            ),
            ("a: &x [1]\nb: *x", "new Dynamic { a { 1 }; b { 1 } }"),
            ("1: 2\na: 3", "new Dynamic { [1] = 2; a = 3 }"),
            ("? [a]\n: 1", r#"new Dynamic { [new Listing { "a" }] = 1 }"#),
            ("e: !!set {a, b}", r#"new Dynamic { e { "a"; "b" } }"#),
            (
                "a: !!str 1\nb: !!int '1'\nc: !!float 1\nd: !!binary YWI=",
                r#"new Dynamic { a = "1"; b = 1; c = 1.0; d = Bytes(97, 98) }"#,
            ),
            ("a: |\n  x\n  y\n", r#"new Dynamic { a = "x\ny\n" }"#),
        ] {
            assert_eq!(read(text), value, "{text}");
        }
    }

    #[test]
    fn errors_have_a_place() {
        for text in ["a: [", "a: *x", "a: !foo 1", "a: 1\na: 2", "x: &a\n  y: *a", "--- a\n--- b", "@"] {
            assert!(parse(text, &Options::default()).is_err(), "{text}");
        }
        assert_eq!(
            read("a: !foo 1"),
            "could not determine a constructor for the tag !foo\n in input_string, line 1, column 4"
        );
    }

    #[test]
    fn documents_that_grow_are_refused() {
        let mut text = String::from("a0: &a0 [x, x, x, x, x, x, x, x, x]\n");
        for level in 1..10 {
            let references = vec![format!("*a{}", level - 1); 9].join(", ");
            text = format!("{text}a{level}: &a{level} [{references}]\n");
        }
        let error = parse(&text, &Options::default()).expect_err("too many references");
        assert!(error.is_limit);
        let options =
            Options { max_collection_aliases: usize::MAX, max_values: 100_000, ..Options::default() };
        assert!(parse(&text, &options).expect_err("too many values").is_limit);
        assert!(parse(&"[".repeat(100_000), &Options::default()).is_err());
        assert!(parse(&"- ".repeat(100_000), &Options::default()).is_err());
    }

    #[test]
    fn the_bytes_that_aliases_repeat_are_counted() {
        let long = "x".repeat(1 << 16);
        let aliases = |name, count| vec![name; count].join(", ");
        let flat = |count| format!("a: &a {long}\nb: [{}]", aliases("*a", count));
        assert!(parse(&flat(1000), &Options::default()).is_ok());
        let nested = format!("a: &a {long}\nb: &b [{}]\nc: [{}]", aliases("*a", 40), aliases("*b", 40));
        for text in [flat(1100), nested] {
            let error = parse(&text, &Options::default()).expect_err("too many bytes");
            assert_eq!(error.description, "The anchors and aliases repeat more than 67108864 bytes.");
        }
    }

    proptest::proptest! {
        #[test]
        fn nothing_panics(text in "[a-c&*!?:\\[\\]{},|> \\n\"'#0-9.-]{0,40}") {
            let _ = parse_all(&text, &Options::default());
        }
    }
}
