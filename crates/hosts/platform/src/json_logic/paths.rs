//! Reads the data of a JSON Logic expression by path, also from the scopes around an iteration.

use super::{MOST_COST, coerce};
use formwork_core_model::Json;
use std::borrow::Cow;
use std::cell::Cell;

/// The data that an expression reads, with the scopes around it. An iteration adds two: the list, then the item.
#[derive(Clone, Copy)]
pub(super) struct Scope<'a> {
    pub(super) data: &'a Json,
    /// In `map` and `filter`, the list's scope reads as `{iterator, index}`.
    pub(super) index: Option<usize>,
    pub(super) outer: Option<&'a Scope<'a>>,
    /// Whether `result` of a list is that list.
    pub(super) lists_have_result: bool,
    /// The bytes of strings that reading went through, until they are paid for.
    pub(super) scanned: &'a Cell<usize>,
}

impl<'a> Scope<'a> {
    /// A new scope inside this one.
    pub(super) fn with<'b>(&'b self, data: &'b Json, index: Option<usize>) -> Scope<'b> {
        Scope { data, index, outer: Some(self), ..*self }
    }

    /// The scope that is `levels` further out.
    pub(super) fn up(self, levels: usize) -> Option<Self> {
        (0..levels).try_fold(self, |scope, _| scope.outer.copied())
    }

    /// The value at a dotted path, where each leading `../` leaves one scope.
    pub(super) fn at(self, path: &str) -> Option<Cow<'a, Json>> {
        let rest = path.trim_start_matches("../");
        self.up((path.len() - rest.len()) / 3)?.read(&split(rest))
    }

    /// The value at a path within this scope, if there is one.
    pub(super) fn read(self, names: &[String]) -> Option<Cow<'a, Json>> {
        let names = match (self.index, names) {
            (None, _) => names,
            (Some(index), [name]) if name == "index" => return Some(Cow::Owned(index.into())),
            (Some(_), [name, rest @ ..]) if name == "iterator" => rest,
            (Some(_), _) => return None,
        };
        let mut here = self.data;
        for (at, name) in names.iter().enumerate() {
            let derived = match here {
                Json::Object(members) => {
                    here = members.get(name)?;
                    continue;
                }
                Json::Array(_) if name == "result" && self.lists_have_result => continue,
                Json::Array(items) if name == "length" => items.len().into(),
                Json::Array(items) => {
                    here = items.get(position(name)?)?;
                    continue;
                }
                Json::String(text) => self.of_text(text, name)?,
                _ => return None,
            };
            // A computed value, such as a length, must be the end of the path.
            return (at + 1 == names.len()).then_some(Cow::Owned(derived));
        }
        Some(Cow::Borrowed(here))
    }

    /// The `length` of a string or one of its characters, in UTF-16 units.
    fn of_text(self, text: &str, name: &str) -> Option<Json> {
        // Beyond the largest budget the evaluation fails, whatever is read.
        let is_affordable = self.scanned.get() <= MOST_COST;
        self.scanned.set(self.scanned.get().saturating_add(text.len()));
        let mut units = is_affordable.then(|| text.encode_utf16())?;
        if name == "length" {
            return Some(units.count().into());
        }
        Some(String::from_utf16_lossy(&[units.nth(position(name)?)?]).into())
    }

    /// The value that the arguments of `val` name. A first argument `[n]` leaves `n` scopes.
    pub(super) fn named(self, arguments: &[&Json]) -> Option<Cow<'a, Json>> {
        let (levels, names) = match arguments {
            [Json::Array(levels), names @ ..] if levels.len() == 1 => {
                (usize::try_from(levels[0].as_i64()?.unsigned_abs()).ok()?, names)
            }
            names => (0, names),
        };
        self.up(levels)?.read(&names.iter().map(|name| coerce::text(name)).collect::<Vec<_>>())
    }
}

/// Parses a list index in its canonical form: `1`, but not `01`.
fn position(name: &str) -> Option<usize> {
    name.parse().ok().filter(|position: &usize| position.to_string() == name)
}

/// The names in a dotted path. A backslash makes a dot, a slash or a backslash part of a name.
pub(super) fn split(path: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut name = String::new();
    let mut characters = path.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '.' => names.push(std::mem::take(&mut name)),
            '\\' => name.push(characters.next_if(|next| matches!(next, '.' | '/' | '\\')).unwrap_or('\\')),
            other => name.push(other),
        }
    }
    // A path that is empty or has only dots gets no last name.
    if names.len() != path.len() {
        names.push(name);
    }
    names
}
