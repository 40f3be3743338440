//! The properties of a change as one rule gets them.
//!
//! The provider's own values, and the forma's spellings of keys, are added only under names that the rule mentions. So
//! a rule that goes through all keys sees each declared property once. A forma spells keys in camel case.

use super::known_types::{Nesting, TypeShape};
use crate::describe::details::provider::is_set;
use formwork_core_model::{Json, NestedHints, Planned, PlannedLeaf, Segment, Tree};
use indexmap::IndexMap;
use serde_json::json;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// The properties before or after a change.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Properties {
    /// Those that every rule gets.
    pub(super) own: Planned,
    /// The object as its provider has or plans it, with defaults and outputs.
    pub(super) provided: Option<Planned>,
}

impl From<Planned> for Properties {
    fn from(own: Planned) -> Self {
        Self { own, provided: None }
    }
}

impl Properties {
    pub(super) fn nothing() -> Self {
        Planned::empty_object().into()
    }

    pub(super) fn unknown() -> Self {
        unknown().into()
    }

    /// [Encodes](encode) the properties for a rule, with the provider's values and the spellings that its `words`
    /// mention. `pending` are the outputs that count as unknown unless they are provided.
    pub(super) fn for_rule(&self, words: &Words, shape: Option<&TypeShape>, pending: &[Arc<str>]) -> Json {
        let mut completed = self.provided.as_ref().map(|provided| complete(&self.own, provided, words));
        for name in pending.iter().filter(|name| words.mention(name)) {
            if let Some(members) = completed.as_ref().unwrap_or(&self.own).members() {
                let mut members: IndexMap<_, _> = members.into_iter().collect();
                members.entry(Arc::clone(name)).or_insert_with(unknown);
                completed = Some(Tree::object(members));
            }
        }
        let mut nodes = encode(completed.as_ref().unwrap_or(&self.own));
        if !words.0.is_empty() {
            let nesting = shape.map_or(Nesting::PartlyListed, |shape| shape.nesting);
            Respelling { words, nesting }.node(&mut nodes, Level::Top(shape));
        }
        nodes
    }
}

pub(super) fn unknown() -> Planned {
    Tree::Leaf(PlannedLeaf::Unknown { from: Vec::new(), secret: false })
}

pub(super) fn secret() -> Planned {
    Tree::Leaf(PlannedLeaf::Unknown { from: Vec::new(), secret: true })
}

/// The words in a rule's strings, by their letters and digits in lower case.
pub(super) struct Words(HashMap<String, Vec<String>>);

impl Words {
    pub(super) fn new(words: &BTreeSet<String>) -> Self {
        let mut by_letters: HashMap<String, Vec<String>> = HashMap::new();
        for word in words {
            by_letters.entry(letters(word)).or_default().push(word.clone());
        }
        Self(by_letters)
    }

    /// The words that name a key.
    fn naming(&self, key: &str) -> Vec<&str> {
        let candidates = self.0.get(&letters(key)).into_iter().flatten();
        candidates.map(String::as_str).filter(|word| names_key(word, key)).collect()
    }

    /// Whether any word names this key.
    fn mention(&self, key: &str) -> bool {
        !self.naming(key).is_empty()
    }
}

/// Whether a word is a key, or the key as a forma spells it: in camel case, with underscores after a reserved name.
pub(super) fn names_key(word: &str, key: &str) -> bool {
    let is_camel_case = word.starts_with(|first: char| first.is_ascii_lowercase())
        && !word.trim_end_matches('_').contains(['_', '-']);
    word == key || is_camel_case && letters(word) == letters(key)
}

/// A name in lower case, without underscores and hyphens.
fn letters(name: &str) -> String {
    name.chars()
        .filter(|letter| !matches!(letter, '_' | '-'))
        .map(|letter| letter.to_ascii_lowercase())
        .collect()
}

/// A value with those members of the provider's that it lacks and a rule mentions, at any depth.
fn complete(own: &Planned, provided: &Planned, words: &Words) -> Planned {
    if let (Some(members), Some(others)) = (own.members(), provided.members()) {
        let mut members: IndexMap<_, _> = members.into_iter().collect();
        for (key, other) in others {
            match members.get_mut(&key) {
                Some(member) if !is_null(member) => *member = complete(member, &other, words),
                _ if words.mention(&key) && is_set(&other) => _ = members.insert(key, other),
                _ => {}
            }
        }
        return Tree::object(members);
    }
    let items = own.items().unwrap_or_default();
    if items.iter().all(|item| item.members().is_none()) {
        return own.clone();
    }
    // The provider has its own order for the elements of a set.
    let others = provided.items().unwrap_or_default();
    let completed = items.iter().enumerate().map(|(index, item)| {
        let other = others.get(index).into_iter().chain(&others).find(|other| agrees(item, other));
        other.map_or_else(|| item.clone(), |other| complete(item, other, words))
    });
    Tree::array(completed.collect())
}

/// Whether the provider's element has all the scalars of a declared one.
fn agrees(declared: &Planned, provided: &Planned) -> bool {
    declared.members().unwrap_or_default().into_iter().all(|(key, member)| {
        let is_scalar = member.as_plain().is_some_and(|plain| !plain.is_array() && !plain.is_object());
        !is_scalar || is_null(&member) || provided.child(&Segment::Key(key)) == Some(member)
    })
}

fn is_null(value: &Planned) -> bool {
    value.as_plain().is_some_and(Json::is_null)
}

/// The place of an object in a type's schema. Only the keys of fields have another spelling in a forma: `cost_center`
/// and `costCenter` are different tags.
#[derive(Clone, Copy)]
enum Level<'a> {
    Top(Option<&'a TypeShape>),
    Listed(&'a NestedHints),
    Settings,
    Unlisted { is_element: bool },
}

/// Adds copies of fields under the spellings that a rule uses for them, such as `maxSize` for `max_size`.
struct Respelling<'a> {
    words: &'a Words,
    nesting: Nesting,
}

impl Respelling<'_> {
    /// Adds the spellings within one [encoded](encode) node.
    fn node(&self, node: &mut Json, level: Level<'_>) {
        for (kind, content) in node.as_object_mut().into_iter().flatten() {
            self.value(content, kind != "p", level);
        }
    }

    /// Adds the spellings in an object or an array, whose members are nodes or else plain.
    fn value(&self, value: &mut Json, has_nodes: bool, level: Level<'_>) {
        let visit = |member: &mut Json, level: Level<'_>| {
            if has_nodes { self.node(member, level) } else { self.value(member, false, level) }
        };
        match value {
            Json::Array(items) => {
                let level = match level {
                    Level::Unlisted { .. } => Level::Unlisted { is_element: true },
                    other => other,
                };
                for item in items {
                    visit(item, level);
                }
            }
            Json::Object(members) => {
                let has_fields = match level {
                    Level::Top(_) | Level::Settings => true,
                    Level::Listed(hints) => hints.any.is_none(),
                    // An object that has only strings is taken for a map, such as one of tags.
                    Level::Unlisted { is_element } => {
                        is_element || !members.values().all(|member| may_be_text(member, has_nodes))
                    }
                };
                let mut added = Vec::new();
                for (key, member) in &mut *members {
                    if let Some(below) = self.below(level, key) {
                        visit(member, below);
                    }
                    if has_fields {
                        let spellings =
                            self.words.naming(key).into_iter().filter(|word| *word != key.as_str());
                        added.extend(spellings.map(|word| (word, member.clone())));
                    }
                }
                for (word, member) in added {
                    members.entry(word).or_insert(member);
                }
            }
            _ => {}
        }
    }

    /// The level of a member; `None` if it is the user's data.
    fn below<'s>(&self, level: Level<'s>, key: &str) -> Option<Level<'s>> {
        let hints = match level {
            Level::Top(_) if self.nesting == Nesting::Settings => return Some(Level::Settings),
            Level::Top(shape) => shape.and_then(|shape| shape.schema.property(key)?.within.as_deref()),
            Level::Listed(hints) => Some(&hints.key(key).within),
            Level::Settings | Level::Unlisted { .. } => None,
        };
        match hints.filter(|hints| !hints.named.is_empty() || hints.any.is_some()) {
            Some(hints) => Some(Level::Listed(hints)),
            None if self.nesting == Nesting::Listed => None,
            None => Some(Level::Unlisted { is_element: false }),
        }
    }
}

/// Whether a value may be a string: it is one, is null, or is hidden. With `is_node`, it is in [encoded](encode) form.
fn may_be_text(member: &Json, is_node: bool) -> bool {
    if is_node {
        member.get("h").is_some() || member.get("p").is_some_and(|plain| may_be_text(plain, false))
    } else {
        member.is_string() || member.is_null()
    }
}

/// Encodes a value as the nodes that a rule gets: objects whose one key is `p` for a plain value, `h` for a hidden
/// one, `a` for an array or `o` for an object.
fn encode(value: &Planned) -> Json {
    match value {
        Tree::Plain(plain) => json!({ "p": plain }),
        Tree::Leaf(PlannedLeaf::Unknown { secret: false, .. }) => json!({ "h": "unknown" }),
        Tree::Leaf(_) => json!({ "h": "secret" }),
        Tree::Array(items) => node("a", items.iter().map(encode).collect()),
        Tree::Object(members) => {
            node("o", members.iter().map(|(key, member)| (key.to_string(), encode(member))).collect())
        }
    }
}

/// Wraps content in an object with the one key `kind`. Unlike `json!`, this does not copy the content.
fn node(kind: &str, content: Json) -> Json {
    [(kind, content)].into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(properties: &Properties, words: &[&str]) -> Json {
        let words = Words::new(&words.iter().map(|word| (*word).to_owned()).collect());
        properties.for_rule(&words, None, &[])["p"].clone()
    }

    #[test]
    fn a_field_has_the_formas_spelling_too_and_a_tag_has_not() {
        let declared = json!({
            "file_mode": "0644", "type": "a", "log_rule": [{ "max_age": "1d" }], "tags": { "cost_center": "7" },
        });
        let properties = Properties::from(Planned::Plain(declared.clone()));
        assert_eq!(seen(&properties, &["file_mode", "FileMode"]), declared);

        let found = seen(&properties, &["fileMode", "type_", "logRule", "maxAge", "costCenter"]);
        assert_eq!(found["fileMode"], "0644");
        assert_eq!(found["type_"], "a");
        assert_eq!(found["logRule"][0]["maxAge"], "1d");
        assert_eq!(found["tags"], declared["tags"]);
    }

    #[test]
    fn a_rule_gets_the_defaults_that_it_mentions() {
        let provided = json!({
            "name": "other", "mode": "0777", "zone": "a", "note": "",
            "rule": [{ "port": 2, "open": false }, { "port": 1, "open": true }],
        });
        let properties = Properties {
            own: json!({ "name": "own", "rule": [{ "port": 1 }] }).into(),
            provided: Some(provided.into()),
        };
        assert_eq!(
            seen(&properties, &["name", "mode", "note", "open"]),
            json!({ "name": "own", "rule": [{ "port": 1, "open": true }], "mode": "0777" })
        );
    }
}
