//! Restores the parts of a template that are safe to quote in an error.
//!
//! The client masks every property of the types that it does not know. The server knows those types, so it sends the
//! lines of an error with its own, narrower masking, and they are laid over the client's masks.

use formwork_api::{Detail, SourceLine};
use formwork_core_model::{SourceFile, SourceMap};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The template with the source lines of these details.
pub(super) fn overlaid<'m>(map: &'m SourceMap, details: &[Detail]) -> Cow<'m, SourceMap> {
    let mut parts: BTreeMap<u32, Vec<&SourceLine>> = BTreeMap::new();
    for part in details.iter().flat_map(|detail| &detail.source_lines) {
        parts.entry(part.line).or_default().push(part);
    }
    let [file] = map.files.as_slice() else { return Cow::Borrowed(map) };
    if parts.is_empty() {
        return Cow::Borrowed(map);
    }
    let mut text = String::with_capacity(file.text.len());
    for (line, number) in file.text.split_inclusive('\n').zip(1..) {
        let Some(parts) = parts.get(&number) else {
            text.push_str(line);
            continue;
        };
        let mut letters: Vec<char> = line.chars().collect();
        for part in parts {
            let places = letters.iter_mut().skip(part.column.saturating_sub(1) as usize);
            // Only masks are replaced, so the server cannot change the user's text.
            for (place, letter) in places.zip(part.text.chars()) {
                if *place == '*' && letter != '\n' {
                    *place = letter;
                }
            }
        }
        text.extend(letters);
    }
    Cow::Owned(SourceMap { files: vec![SourceFile::new(file.name.clone(), text)], ..SourceMap::default() })
}
