//! Names and strings in the generated text.
//!
//! A name is chosen only when the whole text is known, since any property of that name would hide it. Until then the text
//! has a symbol: a number between two control characters, which strings and comments never contain.

use formwork_rules::{is_invisible, is_joiner};
use pkl_data::identifier::{in_source, is_identifier};
use std::collections::{BTreeMap, BTreeSet};

const OPEN: char = '\u{1}';
const CLOSE: char = '\u{2}';
/// The names that every forma has, or that the generated text uses.
#[rustfmt::skip]
const RESERVED: &[&str] = &[
    "alias", "config", "contents", "current", "defaultStack", "defaultTarget", "dependsOn", "description", "fill", "forma",
    "formwork", "ignoreChanges", "injected", "keepStored", "label", "nullInputs", "output", "outputs", "properties",
    "protect", "replaceOrder", "resources", "retain", "target", "targets",
];

/// The symbols that have been handed out, and the property names that they must avoid.
#[derive(Default)]
pub(crate) struct Names {
    /// For each symbol, its names in the order of preference.
    wishes: Vec<Vec<String>>,
    by_key: BTreeMap<String, usize>,
    properties: BTreeSet<String>,
}

impl Names {
    /// The symbol of a key. `wishes` are its names in order of preference; the last must begin with a letter.
    pub(crate) fn symbol(&mut self, key: &str, wishes: &[&str]) -> String {
        let next = self.wishes.len();
        let number = *self.by_key.entry(key.to_owned()).or_insert(next);
        if number == next {
            self.wishes.push(wishes.iter().copied().map(camel_case).collect());
        }
        format!("{OPEN}{number}{CLOSE}")
    }

    /// The symbol of the class for an object type. `path` names a variable, and then the attributes that lead to the type.
    pub(crate) fn class(&mut self, path: &str) -> String {
        let next = self.wishes.len();
        let number = *self.by_key.entry(format!("class {path}")).or_insert(next);
        if number == next {
            // A first word makes the others begin with capitals.
            let name = camel_case(&format!("a {path} type")).split_off(1);
            self.wishes.push(vec![name, "ObjectType".to_owned()]);
        }
        format!("{OPEN}{number}{CLOSE}")
    }

    /// The symbol of a key, if it has one.
    pub(crate) fn find(&self, key: &str) -> Option<String> {
        self.by_key.get(key).map(|number| format!("{OPEN}{number}{CLOSE}"))
    }

    /// A symbol that gets no name.
    pub(crate) fn marker(&mut self, key: &str) -> String {
        self.symbol(key, &[])
    }

    /// Reserves a property's name, so that no symbol gets it, and returns it as Pkl source spells it.
    pub(crate) fn property(&mut self, name: &str) -> String {
        self.properties.insert(name.to_owned());
        in_source(name).into_owned()
    }

    pub(crate) fn has_property(&self, name: &str) -> bool {
        self.properties.contains(name)
    }

    /// The text with a name for each symbol.
    pub(crate) fn resolve(&self, text: &str) -> String {
        let mut taken = self.properties.clone();
        taken.extend(RESERVED.iter().map(|name| (*name).to_owned()));
        let numbers: BTreeSet<usize> = symbols_in(text).filter_map(number_of).collect();
        let mut chosen = BTreeMap::new();
        for number in numbers {
            let wishes = self.wishes.get(number).map_or_default(Vec::as_slice);
            let Some(last) = wishes.last() else { continue };
            let numbered = (2..=taken.len() + 2).map(|count| format!("{last}{count}"));
            let mut names = wishes.iter().cloned().chain(numbered);
            let name = names.find(|name| is_identifier(name) && !taken.contains(name)).unwrap_or_default();
            taken.insert(name.clone());
            chosen.insert(number.to_string(), name);
        }
        // Every second piece is the number of a symbol.
        let pieces = text.split([OPEN, CLOSE]).enumerate();
        pieces
            .map(|(at, piece)| if at % 2 == 0 { piece } else { chosen.get(piece).map_or("", String::as_str) })
            .collect()
    }
}

/// The symbols in a text.
pub(crate) fn symbols_in(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices(OPEN).filter_map(|(start, _)| text.get(start..=start + text[start..].find(CLOSE)?))
}

fn number_of(symbol: &str) -> Option<usize> {
    symbol.trim_matches([OPEN, CLOSE]).parse().ok()
}

fn camel_case(text: &str) -> String {
    let mut name = String::new();
    for word in text.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty()) {
        let (first, rest) = word.split_at(1);
        let first = if name.is_empty() { first.to_ascii_lowercase() } else { first.to_ascii_uppercase() };
        name.extend([first.as_str(), rest]);
    }
    name
}

/// A text as it is written between quotes.
pub(crate) fn escaped(text: &str) -> String {
    let mut literal = String::new();
    pkl_data::literal::push_with_code_points(&mut literal, text, |letter| {
        (letter.is_control() || is_invisible(letter) || is_joiner(letter))
            && !matches!(letter, '\n' | '\r' | '\t')
    });
    literal
}

/// A string literal.
pub(crate) fn string(text: &str) -> String {
    format!("\"{}\"", escaped(text))
}

/// A text as it is written between triple quotes.
pub(crate) fn escaped_lines(text: &str) -> String {
    let line = |line: &str| {
        let line = if line.contains("\"\"") { escaped(line) } else { escaped(line).replace("\\\"", "\"") };
        // Editors remove spaces at the end of a line.
        line.strip_suffix(' ').map_or_else(|| line.clone(), |rest| format!("{rest}\\u{{20}}"))
    };
    let mut lines: Vec<&str> = text.split('\n').collect();
    let last = lines.pop().unwrap_or_default();
    let last = if last.ends_with(' ') { escaped(last) } else { line(last) };
    lines.into_iter().map(line).chain([last]).collect::<Vec<_>>().join("\n")
}

/// A comment on one line.
pub(crate) fn comment(text: &str) -> String {
    format!("// {}", text.replace(|letter: char| letter.is_control() || is_invisible(letter), " "))
}
