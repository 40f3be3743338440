//! The facts that discovery needs and schemas lack: which objects are parts of others, which come with the cloud, and
//! where their names are.

use crate::{Json, ListParameter, TypeName, as_text, name_problem};
use formwork_rules::Wildcards;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The discovery hints of all plugins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiscoveryHints {
    /// The types that are listed although their schemas do not say so, since their lists need arguments. A provider
    /// whose version lacks such a list answers `NotFound`.
    pub also_listed: BTreeSet<TypeName>,
    /// The types that are scanned only if a request names them.
    pub on_request: BTreeSet<TypeName>,
    /// The types whose objects are parts of others.
    pub parts: BTreeMap<TypeName, PartHint>,
    /// The ways to recognise a type's default objects.
    pub defaults: BTreeMap<TypeName, Vec<DefaultHint>>,
    /// By namespace, JSON pointers to the properties that may name an object, the best first.
    pub names: BTreeMap<String, Vec<String>>,
    /// The types beside whose objects a plugin looks for those that it cannot manage. It lists them under the name
    /// [`UNSUPPORTED`](crate::reserved::UNSUPPORTED).
    pub reports_unsupported: BTreeSet<TypeName>,
    /// The types whose lists omit, without an error, an object that cannot be read.
    pub omit_unreadable: BTreeSet<TypeName>,
    /// For how many milliseconds one read of a type uses up a rate limit that the whole account shares.
    pub read_millis: BTreeMap<TypeName, u64>,
    /// The settings of a target with which a type's list is always empty.
    pub hidden_by: BTreeMap<TypeName, HidingSetting>,
    /// For the types of [inline parts](crate::InlineParts): the properties that identify a part, each with JSON pointers to
    /// the places where an element of the whole's list may have that value.
    pub inline_keys: BTreeMap<TypeName, BTreeMap<String, Vec<String>>>,
}

/// A setting of a target that hides a type from discovery.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct HidingSetting {
    /// Its name in a forma.
    pub name: String,
    /// The keys of the plugin's configuration that are then all `true`.
    pub when: Vec<String>,
}

impl DiscoveryHints {
    /// The name in an object's own properties.
    pub fn name_of(&self, type_name: &TypeName, properties: &Json) -> Option<String> {
        let (namespace, _) = type_name.as_str().split_once("::")?;
        self.names.get(namespace)?.iter().find_map(|pointer| name_at(properties, pointer))
    }

    /// The ways to recognise a type's default objects.
    pub fn defaults_of(&self, type_name: &TypeName) -> &[DefaultHint] {
        self.defaults.get(type_name).map_or(&[], Vec::as_slice)
    }
}

/// States that a type's objects are parts of others. Unlike a schema's parent, it has no effect on plans.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartHint {
    /// The parent's type.
    pub parent: TypeName,
    /// The properties in which a part repeats those of its parent.
    pub link: Vec<ListParameter>,
    /// The arguments of a list of one parent's parts. Without any, one list has the parts of all parents.
    pub list: Vec<ListParameter>,
    /// The pieces that follow the parent's label: words, and JSON pointers to values. Without any, a part has its own name.
    pub label: Vec<String>,
}

impl PartHint {
    /// The label of a part: its `Name` tag, or one such as `web-ingress-443`.
    pub fn label_below(&self, parent_label: &str, properties: &Json) -> String {
        if let Some(name) = name_at(properties, "/tags/Name") {
            return name;
        }
        let mut pieces = vec![parent_label.to_owned()];
        for piece in &self.label {
            if !piece.starts_with('/') {
                pieces.push(piece.clone());
            } else if let Some(value) = name_at(properties, piece) {
                pieces.push(shortened(&value, parent_label).to_owned());
            }
        }
        // A port of -1 stands for all ports.
        pieces.retain(|piece| !piece.is_empty() && piece != "-1");
        pieces.join("-")
    }
}

/// The end of an ARN, or a name without the parent's: `www` for the record `www.shop.test.` in `shop.test`.
fn shortened<'v>(value: &'v str, parent_label: &str) -> &'v str {
    if value.starts_with("arn:") {
        return value.rsplit([':', '/']).next().unwrap_or(value);
    }
    let value = value.trim_end_matches('.');
    match value.strip_suffix(parent_label) {
        Some(rest) if rest.is_empty() || rest.ends_with('.') => rest.trim_end_matches('.'),
        _ => value,
    }
}

/// A string or number that can be part of a label.
fn name_at(properties: &Json, pointer: &str) -> Option<String> {
    let value = properties.pointer(pointer).filter(|value| value.is_string() || value.is_number())?;
    let name = as_text(value).trim().to_owned();
    (!name.is_empty() && name_problem(&name).is_none()).then_some(name)
}

/// The values by which a part names its parent; `None` if one is missing or secret.
pub fn link_of_part(link: &[ListParameter], part: &Json) -> Option<Vec<String>> {
    link.iter().map(|pair| Some(part.get(&*pair.parameter)?.as_str()?.to_owned())).collect()
}

/// The values by which a parent's parts name it; `None` if one is missing or secret.
pub fn link_of_parent(link: &[ListParameter], parent: &Json) -> Option<Vec<String>> {
    link.iter().map(|pair| Some(parent.get(&*pair.parent_property)?.as_str()?.to_owned())).collect()
}

/// Recognises an object that the cloud has created by itself. All conditions must hold.
///
/// Keys are JSON pointers, which also lead into strings that hold JSON. Patterns may have `*` and `?`, and the empty one
/// matches a missing value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct DefaultHint {
    /// Patterns for the object's values.
    pub when: BTreeMap<String, String>,
    /// Patterns for its parent's values. A parent that a complete list lacks has no values.
    pub when_parent: BTreeMap<String, String>,
    /// The object's values that equal one of its parent's.
    pub same_as_parent: BTreeMap<String, String>,
    /// The object's values that are the ids of other default objects.
    pub joins: Vec<String>,
    /// Whether the object shows that its parent is a default too.
    pub marks_parent: bool,
}

impl DefaultHint {
    /// Whether an object is a default because it joins those with these ids.
    pub fn joins_defaults(&self, object: &Json, ids: &BTreeSet<String>) -> bool {
        !self.joins.is_empty()
            && all_match(&self.when, object)
            && self.joins.iter().all(|pointer| ids.contains(&text_at(object, pointer)))
    }

    /// Whether an object and its parent show it to be a default. `parent` is `None` if nothing is known of it.
    pub fn matches(&self, object: &Json, parent: Option<&Json>) -> bool {
        if !self.joins.is_empty() || !all_match(&self.when, object) {
            return false;
        }
        let Some(parent) = parent else {
            return self.when_parent.is_empty() && self.same_as_parent.is_empty();
        };
        all_match(&self.when_parent, parent)
            && self.same_as_parent.iter().all(|(own, other)| {
                // A domain name may end with a dot.
                text_at(object, own).trim_end_matches('.') == text_at(parent, other).trim_end_matches('.')
            })
    }
}

fn all_match(patterns: &BTreeMap<String, String>, value: &Json) -> bool {
    patterns
        .iter()
        .all(|(pointer, pattern)| Wildcards::StarAndQuestionMark.matches(pattern, &text_at(value, pointer)))
}

/// The value at a JSON pointer, as text; empty if there is none.
fn text_at(value: &Json, pointer: &str) -> String {
    if pointer.is_empty() {
        return if value.is_null() { String::new() } else { as_text(value) };
    }
    if let Json::String(document) = value {
        return text_at(&serde_json::from_str::<Json>(document).unwrap_or_default(), pointer);
    }
    let end = pointer.match_indices('/').nth(1).map_or(pointer.len(), |(at, _)| at);
    let (first, rest) = pointer.split_at(end);
    value.pointer(first).map_or_default(|inner| text_at(inner, rest))
}
