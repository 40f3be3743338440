//! The source locations of a forma's values, sent alongside its JSON.
//!
//! All nodes are encoded in one string of numbers, in pre-order: seven numbers for a node, then its members, each
//! preceded by the index of its name. Nested JSON would be too deep for JSON parsers, and a JSON array would take
//! several times the time and memory of the forma itself.

use formwork_core_model::{Children, Json, Members, SourceFile, SourceMap, SourceNode, Span};
use indexmap::IndexSet;
use serde::{Deserialize, Serialize};
use std::str::{FromStr, SplitAsciiWhitespace};
use std::sync::Arc;

/// How deep values may be nested.
const MAX_DEPTH: usize = 256;

/// How many bytes the names of all members may have together. Each is hashed, and a short text can use a long one often.
const MAX_NAME_BYTES: usize = 256 << 20;

/// The encoded source locations of a forma's values.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct Places {
    files: Vec<File>,
    names: IndexSet<Arc<str>>,
    nodes: String,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct File {
    name: Arc<str>,
    text: Arc<str>,
}

/// The error for a malformed encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the forma's source locations are malformed")]
pub struct Malformed;

/// The start and end that encode a node without a key. No real range ends before it starts.
const NONE: (u32, u32) = (1, 0);

impl Places {
    /// Encodes a source map.
    pub fn from_source_map(map: &SourceMap) -> Self {
        let files = map.files.iter().map(|file| File { name: file.name.clone(), text: file.text.clone() });
        let mut places = Self { files: files.collect(), ..Self::default() };
        places.push(&map.root);
        places
    }

    /// Returns the encoding as JSON.
    pub fn to_json(&self) -> Json {
        serde_json::to_value(self).unwrap_or_default()
    }

    /// Appends the encoding of a node and its descendants.
    fn push(&mut self, node: &SourceNode) {
        let (key_start, key_end) = node.key.map_or(NONE, |key| (key.start, key.end));
        let (kind, count) = match &node.children {
            Children::None => (0, 0),
            Children::Object(members) => (1, members.len()),
            Children::Array(items) => (2, items.len()),
        };
        let span = node.span;
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        let numbers = [u32::from(span.file), span.start, span.end, key_start, key_end, kind, count];
        for number in numbers {
            self.push_number(number);
        }
        match &node.children {
            Children::None => {}
            Children::Object(members) => {
                for (name, member) in members {
                    let (position, _) = self.names.insert_full(Arc::clone(name));
                    self.push_number(position);
                    self.push(member);
                }
            }
            Children::Array(items) => items.iter().for_each(|item| self.push(item)),
        }
    }

    fn push_number(&mut self, number: impl itoa::Integer) {
        self.nodes.push_str(itoa::Buffer::new().format(number));
        self.nodes.push(' ');
    }

    /// Decodes the source map.
    ///
    /// # Errors
    /// The encoding was not produced by [`from_source_map`](Self::from_source_map).
    pub fn into_map(self) -> Result<SourceMap, Malformed> {
        let mut items = self.nodes.split_ascii_whitespace();
        let root = node(&mut items, &mut Names { all: self.names, left: MAX_NAME_BYTES }, 0)?;
        if items.next().is_some() {
            return Err(Malformed);
        }
        let files = self.files.into_iter().map(|file| SourceFile::new(file.name, file.text));
        Ok(SourceMap { files: files.collect(), root })
    }
}

/// The names of members, and how many bytes of them may still be used.
struct Names {
    all: IndexSet<Arc<str>>,
    left: usize,
}

impl Names {
    /// Returns the name at a position, and charges its length to the budget.
    fn take(&mut self, position: usize) -> Result<Arc<str>, Malformed> {
        let name = self.all.get_index(position).ok_or(Malformed)?;
        self.left = self.left.checked_sub(name.len()).ok_or(Malformed)?;
        Ok(Arc::clone(name))
    }
}

/// Parses the next number.
fn number<T: FromStr>(items: &mut SplitAsciiWhitespace<'_>) -> Result<T, Malformed> {
    items.next().and_then(|item| item.parse().ok()).ok_or(Malformed)
}

/// Decodes the next node with its descendants.
fn node(
    items: &mut SplitAsciiWhitespace<'_>,
    names: &mut Names,
    depth: usize,
) -> Result<SourceNode, Malformed> {
    if depth > MAX_DEPTH {
        return Err(Malformed);
    }
    let file = number(items)?;
    let [start, end, key_start, key_end] = [number(items)?, number(items)?, number(items)?, number(items)?];
    let key = ((key_start, key_end) != NONE).then_some(Span { file, start: key_start, end: key_end });
    // The count is untrusted, so no capacity is reserved from it.
    let [kind, count]: [u32; 2] = [number(items)?, number(items)?];
    let children = match kind {
        0 => Children::None,
        1 => {
            let members = (0..count).map(|_| {
                let name = names.take(number(items)?)?;
                Ok((name, node(items, names, depth + 1)?))
            });
            Children::Object(Members::from(members.collect::<Result<Vec<_>, _>>()?))
        }
        2 => Children::Array((0..count).map(|_| node(items, names, depth + 1)).collect::<Result<_, _>>()?),
        _ => return Err(Malformed),
    };
    Ok(SourceNode { span: Span { file, start, end }, key, children })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

    use super::*;
    use formwork_core_model::Path;

    fn map() -> SourceMap {
        let leaf =
            |start| SourceNode { span: Span { file: 0, start, end: start + 1 }, ..SourceNode::default() };
        let named = SourceNode { key: Some(Span { file: 0, start: 4, end: 5 }), ..leaf(6) };
        let items = SourceNode { children: Children::Array(vec![leaf(2), named]), ..leaf(1) };
        let members = vec![(Arc::from("a"), items), (Arc::from("b"), leaf(3))];
        SourceMap {
            files: vec![SourceFile::new("main.pkl", "0123456789")],
            root: SourceNode { children: Children::Object(Members::from(members)), ..SourceNode::default() },
        }
    }

    #[test]
    fn places_come_back_as_they_were() {
        let json = Places::from_source_map(&map()).to_json().to_string();
        let back = serde_json::from_str::<Places>(&json).unwrap().into_map().unwrap();
        for path in [Path::of(["a"]), Path::of(["a"]).index(0), Path::of(["a"]).index(1), Path::of(["b"])] {
            assert_eq!(back.place(&path), map().place(&path), "{path}");
            assert_eq!(back.key_place(&path), map().key_place(&path), "{path}");
        }
    }

    #[test]
    fn a_long_name_cannot_be_used_without_end() {
        let using = |count: usize| Places {
            names: ["a".repeat(MAX_NAME_BYTES / 256).into()].into(),
            nodes: format!("0 0 0 1 0 1 {count} {}", "0 0 0 0 1 0 0 0 ".repeat(count)),
            ..Places::default()
        };
        assert!(using(2).into_map().is_ok());
        assert_eq!(using(257).into_map().err(), Some(Malformed));
    }

    #[test]
    fn what_is_no_list_of_places_is_refused() {
        for nodes in [
            "",
            "0 0 0",
            "0 0 0 0 0 2 4294967295",
            "0 0 0 0 0 9 0",
            "0 0 0 0 0 0 0 1",
            "70000 0 0 0 0 0 0",
            "0 -1 x 0 0 0 0",
            "0 0 0 0 0 1 1 5 0 0 0 0 0 0 0",
            &("0 0 0 0 0 2 1 ".repeat(MAX_DEPTH + 1) + "0 0 0 0 0 0 0"),
        ] {
            let places = Places { nodes: nodes.to_owned(), ..Places::default() };
            assert_eq!(places.into_map().err(), Some(Malformed), "{nodes}");
        }
    }
}
