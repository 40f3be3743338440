//! The file format of the syntax tree cache. One buffer (the "text") holds the trees of many modules, each keyed by
//! the hash of its source.
//!
//! ```text
//! check sum and length of the head │ head: what wrote it, names, entries │ outline and tree of each entry
//! ```
//!
//! A tree refers to names by their interned numbers. The cache's names are therefore interned first and in their
//! stored order, so that its trees need no renumbering. A tree is used only for a source with exactly its hash. Data
//! that is damaged, or was written by another build, is treated as absent.

use bitcode::{Decode, DecodeOwned, Encode};
use pkl_parser::{Interner, parse_module};
use rustc_hash::FxHashMap;
use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;

use crate::ir::Syntax;
use crate::lower::Outline;
use crate::stdlib;

/// The BLAKE3 hash of a module's source.
pub(crate) type SourceHash = [u8; 32];

/// The most bytes that are written.
const LARGEST: usize = 64 << 20;

/// How often a cache is rewritten before it is discarded. Unused names accumulate until then.
const GENERATIONS: u32 = 50;

/// Once the trees take this many bytes, those that this run did not use are dropped.
const ROOM_FOR_UNUSED: usize = 16 << 20;

#[derive(Encode, Decode)]
struct Head<'a> {
    /// The form of trees: that of the library's, which the build has written.
    form: u64,
    generation: u32,
    names: Vec<&'a str>,
    entries: Vec<Entry>,
}

#[derive(Clone, Copy, Encode, Decode)]
struct Entry {
    source: SourceHash,
    length: u32,
    sum: u32,
}

/// The trees of a text.
#[derive(Debug, Default)]
pub(crate) struct Trees {
    text: Arc<Vec<u8>>,
    places: FxHashMap<SourceHash, TreeLocation>,
    generation: u32,
}

#[derive(Debug)]
struct TreeLocation {
    range: Range<usize>,
    sum: u32,
}

/// Hashes the source of a module.
pub(crate) fn hash(source: &str) -> SourceHash {
    blake3::hash(source.as_bytes()).into()
}

impl Trees {
    /// The trees of a text. `interner` has the library's names and no others.
    pub(crate) fn read(text: Vec<u8>, interner: &Interner) -> Self {
        Self::parse(&text, interner).map_or_else(Self::default, |(places, generation)| Self {
            text: text.into(),
            places,
            generation,
        })
    }

    /// Validates the head, interns its names, and returns the entries' byte ranges and the generation.
    fn parse(text: &[u8], interner: &Interner) -> Option<(FxHashMap<SourceHash, TreeLocation>, u32)> {
        let (sum, rest) = text.split_first_chunk()?;
        let (written, trees) = split(rest)?;
        if u32::from_le_bytes(*sum) != crc32fast::hash(written) {
            return None;
        }
        let head: Head<'_> = bitcode::decode(written).ok()?;
        if head.form != stdlib::FORM || head.generation >= GENERATIONS {
            return None;
        }
        let mut places = FxHashMap::default();
        places.reserve(head.entries.len());
        let mut start = text.len() - trees.len();
        for entry in &head.entries {
            let range = start..start + entry.length as usize;
            start = range.end;
            places.insert(entry.source, TreeLocation { range, sum: entry.sum });
        }
        for name in head.names {
            interner.intern(name);
        }
        Some((places, head.generation))
    }

    /// Interns the text's names once more. `interner` has the library's names and no others.
    pub(crate) fn intern_names(&self, interner: &Interner) {
        _ = Self::parse(&self.text, interner);
    }

    /// Whether the text has a sound tree of a source.
    pub(crate) fn has(&self, source: &SourceHash) -> bool {
        self.bytes(source).is_some()
    }

    /// The bytes of an outline and its tree, if they are sound.
    fn bytes(&self, source: &SourceHash) -> Option<&[u8]> {
        let place = self.places.get(source)?;
        let bytes = self.text.get(place.range.clone())?;
        (crc32fast::hash(bytes) == place.sum).then_some(bytes)
    }

    /// The outline of a source, and its tree, which isn't read yet.
    pub(crate) fn find(
        &self,
        hash: &SourceHash,
        source: &Arc<str>,
        interner: &Arc<Interner>,
    ) -> Option<(Outline, Syntax)> {
        let (outline, tree) = split(self.bytes(hash)?)?;
        let end = self.places.get(hash)?.range.end;
        let tree = end - tree.len()..end;
        let text = Arc::clone(&self.text);
        let source = Arc::clone(source);
        let interner = Arc::clone(interner);
        // If the tree cannot be decoded when it is needed, parse the source instead.
        let parse = move || {
            let parsed = parse_module(&source, &interner);
            (parsed.ast, parsed.root)
        };
        Some((decode(outline)?, Syntax::lazy(move || decode(&text[tree]).unwrap_or_else(parse))))
    }

    /// Serialises the next generation of the cache: the trees of `modules`, then unused old ones while there is room.
    /// `None` if it would be too large.
    pub(crate) fn continued<'a>(
        &self,
        modules: impl Iterator<Item = (SourceHash, &'a Syntax)>,
        interner: &Interner,
    ) -> Option<Vec<u8>> {
        let mut entries = Vec::new();
        let mut trees = Vec::new();
        let mut add = |source: SourceHash, bytes: &[u8]| {
            let length = u32::try_from(bytes.len()).ok()?;
            entries.push(Entry { source, length, sum: crc32fast::hash(bytes) });
            trees.extend_from_slice(bytes);
            (trees.len() <= LARGEST).then_some(trees.len())
        };
        let mut used = rustc_hash::FxHashSet::default();
        let mut size = 0;
        let mut room = bitcode::Buffer::new();
        for (source, syntax) in modules {
            if used.insert(source) {
                // A tree that is already cached is copied without decoding it.
                size = match self.bytes(&source) {
                    Some(bytes) => add(source, bytes)?,
                    None => {
                        let outline =
                            room.encode(&Outline::from_ast(syntax, syntax.root(), interner)).to_vec();
                        add(
                            source,
                            &[&length_of(&outline)?[..], &outline, room.encode(syntax.whole())].concat(),
                        )?
                    }
                };
            }
        }
        let mut unused: Vec<&SourceHash> =
            self.places.keys().filter(|source| !used.contains(*source)).collect();
        // Sort, so that the result does not depend on the hash map's order.
        unused.sort_unstable();
        for source in unused {
            if let (true, Some(bytes)) = (size < ROOM_FOR_UNUSED, self.bytes(source)) {
                size = add(*source, bytes)?;
            }
        }
        let names = interner.names();
        let names = names.iter().skip(stdlib::fixed_names().len()).map(|name| &**name).collect();
        let head = Head { form: stdlib::FORM, generation: self.generation + 1, names, entries };
        let head = bitcode::encode(&head);
        let length = length_of(&head)?;
        Some([&crc32fast::hash(&head).to_le_bytes()[..], &length, &head, &trees].concat())
    }
}

/// The little-endian length prefix of a part.
fn length_of(part: &[u8]) -> Option<[u8; 4]> {
    Some(u32::try_from(part.len()).ok()?.to_le_bytes())
}

/// Splits a length-prefixed part from the bytes after it.
fn split(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u32::from_le_bytes(*length) as usize)
}

fn decode<T: DecodeOwned>(bytes: &[u8]) -> Option<T> {
    thread_local! {
        /// The room that reading one tree made serves for the next.
        static ROOM: RefCell<bitcode::Buffer> = RefCell::default();
    }
    ROOM.with_borrow_mut(|room| room.decode(bytes)).ok()
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::*;
    use pkl_parser::{Parsed, dump_module};

    const SOURCES: [&str; 2] =
        ["bird = new Dynamic { wings = 2 }", "/// Song.\nclass Song { notes: List<Note> }"];

    fn interner() -> Interner {
        Interner::starting_with(stdlib::fixed_names())
    }

    /// What was kept of a source, with nothing to parse in its stead.
    fn find(trees: &Trees, source: &str) -> Option<(Outline, Syntax)> {
        trees.find(&hash(source), &"".into(), &Arc::default())
    }

    /// A text with the trees of `sources`, after `before`.
    fn text_of(sources: &[&str], before: Vec<u8>) -> Vec<u8> {
        let interner = interner();
        let trees = Trees::read(before, &interner);
        let parsed = sources.iter().map(|source| parse_module(source, &interner));
        let parsed: Vec<_> = parsed.map(|parsed| Syntax::new(parsed.ast, parsed.root)).collect();
        let modules = sources.iter().map(|source| hash(source)).zip(&parsed);
        trees.continued(modules, &interner).unwrap()
    }

    #[test]
    fn what_is_read_is_what_was_parsed() {
        let interner = interner();
        let trees = Trees::read(text_of(&SOURCES, Vec::new()), &interner);
        for source in SOURCES {
            let (outline, syntax) = find(&trees, source).unwrap();
            let parsed = parse_module(source, &interner);
            assert_eq!(
                format!("{outline:?}"),
                format!("{:?}", Outline::from_ast(&parsed.ast, parsed.root, &interner))
            );
            let kept = Parsed { ast: (*syntax).clone(), root: syntax.root(), diagnostics: Vec::new() };
            assert_eq!(dump_module(source, &kept, &interner), dump_module(source, &parsed, &interner));
        }
        assert!(find(&trees, "bird = 1").is_none(), "another source");
    }

    #[test]
    fn what_is_not_used_is_kept_too() {
        let both = text_of(&SOURCES[1..], text_of(&SOURCES[..1], Vec::new()));
        let trees = Trees::read(both, &interner());
        assert!(SOURCES.iter().all(|source| find(&trees, source).is_some()));
        assert_eq!(trees.generation, 2);
    }

    #[test]
    fn what_is_damaged_is_as_good_as_absent() {
        let sound = text_of(&SOURCES, Vec::new());
        for position in 0..sound.len() {
            let mut damaged = sound.clone();
            damaged[position] ^= 0x10;
            let trees = Trees::read(damaged, &interner());
            let found = SOURCES.iter().filter(|source| find(&trees, source).is_some()).count();
            assert!(found < 2, "{position}");
        }
        for length in 0..sound.len() {
            let trees = Trees::read(sound[..length].to_vec(), &interner());
            assert!(find(&trees, SOURCES[1]).is_none(), "{length}");
        }
    }

    #[test]
    fn a_text_is_begun_anew_now_and_then() {
        let mut text = Vec::new();
        for _ in 0..GENERATIONS {
            text = text_of(&SOURCES[..1], text);
        }
        assert_eq!(Trees::read(text_of(&[], text), &interner()).generation, 1);
    }
}
