//! Warns of unquoted YAML values that look like text but are read as numbers: `01234`, `1.10`, `+4930123`.

use crate::document::looks_like_json;
use crate::item::Item;
use crate::{Limits, parse};
use formwork_core_model::{Catalog, Diagnostic, Diagnostics, ErrorCode, Kind, Path, SourceMap};
use std::collections::HashSet;

/// Returns a warning for each unquoted number whose spelling is lost, unless a property's type already decides
/// whether it is a number. `name` is the file's name in source locations. The messages quote no value.
pub fn lost_digits(name: &str, text: &str, catalog: &dyn Catalog) -> Diagnostics {
    let mut words = text.split(|letter: char| letter.is_whitespace() || ",[]{}".contains(letter));
    // Skip parsing unless some word could lose digits.
    if looks_like_json(text) || !words.any(|word| loss(word).is_some()) {
        return Diagnostics::default();
    }
    let Ok(document) = parse(name, text.as_bytes(), &Limits::default()) else {
        return Diagnostics::default();
    };
    let mut search = Search { source: &document.source, seen: HashSet::new(), found: Diagnostics::default() };
    let root = Item { value: &document.value, node: Some(&document.source.root) };
    for (label, resource) in root.get("resources").and_then(Item::members).into_iter().flatten() {
        let type_name = resource.get("type").and_then(|item| item.value.as_str()).unwrap_or_default();
        let rules = catalog.get(&type_name.into());
        for (property, item) in resource.get("properties").and_then(Item::members).into_iter().flatten() {
            let kind =
                rules.as_ref().and_then(|rules| Some(rules.schema().property(property.as_str())?.kind));
            if !matches!(kind, Some(Kind::String | Kind::Integer | Kind::Number)) {
                search.value(item, &Path::of(["resources", label.as_str(), "properties", property.as_str()]));
            }
        }
        if let Some(item) = resource.get("metadata") {
            search.value(item, &Path::of(["resources", label.as_str(), "metadata"]));
        }
    }
    for section in ["outputs", "metadata"] {
        if let Some(item) = root.get(section) {
            search.value(item, &Path::of([section]));
        }
    }
    search.found
}

struct Search<'s> {
    source: &'s SourceMap,
    /// The starts of the numbers that were reported: an alias repeats a number, but not its warning.
    seen: HashSet<u32>,
    found: Diagnostics,
}

impl Search<'_> {
    /// Checks each number in a value. The parser's limit bounds the depth of the recursion.
    fn value(&mut self, item: Item<'_>, path: &Path) {
        if item.value.is_number() {
            self.number(item, path);
        }
        for (index, element) in item.elements() {
            self.value(element, &path.index(index));
        }
        for (name, member) in item.members().into_iter().flatten() {
            self.value(member, &path.key(name.to_arc()));
        }
    }

    /// Warns of a number whose source text has a sign or zeros that its value loses.
    fn number(&mut self, item: Item<'_>, path: &Path) {
        let span = item.span();
        let written =
            self.source.files.first().and_then(|file| file.text.get(span.start as usize..span.end as usize));
        let Some(lost) = written.and_then(loss) else { return };
        if !self.seen.insert(span.start) {
            return;
        }
        let message = format!("This value is read as a decimal number, and loses its {lost}");
        let warning =
            Diagnostic::warning(ErrorCode::WrongType, path.clone(), message).refined(ErrorCode::LostDigits);
        let hint = format!("quote it to keep it as text, or remove the {lost}");
        self.found.push(warning.hint(hint).at(self.source.resolve(span)));
    }
}

/// The part of a decimal number's spelling that its value does not keep. `1.0` stays `1.0`.
fn loss(word: &str) -> Option<&'static str> {
    let unsigned = word.strip_prefix(['+', '-']).unwrap_or(word);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    if whole.is_empty() || !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        None
    } else if word.starts_with('+') {
        Some("plus sign")
    } else if whole.len() > 1 && whole.starts_with('0') {
        Some("leading zero")
    } else {
        (fraction.len() > 1 && fraction.ends_with('0')).then_some("trailing zero")
    }
}
