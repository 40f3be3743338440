//! Decides whether the writes of other resources explain a change that an object had during an apply.
//!
//! The time alone is no proof, since somebody may change the object meanwhile. So every value that the property has gained or
//! lost must be one that those resources declare, or declared before.

use super::declared::is_empty;
use super::shared::sets_property;
use formwork_core_model::{Json, Stored, as_text};
use std::collections::BTreeSet;

/// The values that some resources have written or removed. They may be secret.
#[derive(Default)]
pub struct WrittenValues {
    texts: BTreeSet<String>,
    /// The numbers and booleans with their names, without which they would match by chance.
    named: BTreeSet<(String, String)>,
    /// The keys of the JSON documents among them. A service may convert such a setting, as `ttl = "1h"` to `ttl_seconds`.
    settings: BTreeSet<String>,
    /// The attributes that are known to change with these writes.
    attributes: BTreeSet<String>,
    /// The type of each writer, with that of the object.
    types: BTreeSet<(String, String)>,
}

impl WrittenValues {
    /// Adds the properties of a resource, or one of their values.
    pub fn add(&mut self, value: &Json) {
        formwork_secret::for_each_text(value, &mut |text| {
            if let Ok(Json::Object(document)) = serde_json::from_str(text) {
                self.settings.extend(document.keys().cloned());
            }
        });
        for scalar in scalars("", value) {
            if scalar.is_string {
                self.texts.insert(scalar.text);
            } else {
                self.named.insert((scalar.name().to_owned(), scalar.text));
            }
        }
    }

    /// Adds an attribute whose change needs no further evidence.
    pub fn add_attribute(&mut self, name: &str) {
        self.attributes.insert(name.to_owned());
    }

    /// Adds the type of a writer, whose name may say that it sets a whole property of an object of the type `written`.
    pub fn add_type(&mut self, writer: &str, written: &str) {
        self.types.insert((writer.to_owned(), written.to_owned()));
    }

    /// The new values of the properties that these writes have changed between two reads. A property that differed from
    /// the baseline of the stored `response` already stays drift, and only loses the elements that the writes have removed.
    pub fn effects(
        &self,
        response: &Stored,
        before: &Stored,
        after: &Stored,
    ) -> serde_json::Map<String, Json> {
        let members = [before, after].into_iter().flat_map(|state| state.members().unwrap_or_default());
        let names: BTreeSet<_> =
            members.map(|(name, _)| name).filter(|name| !name.starts_with('$')).collect();
        let response = &*super::baseline_in(response);
        let mut effects = serde_json::Map::new();
        for name in names {
            let plain = |state| super::additive::property_of(state, &name).unwrap_or_default().into_plain();
            let [Some(stored), Some(old), Some(new)] = [response, before, after].map(plain) else { continue };
            let [applied, was, is] = [&stored, &old, &new].map(|value| scalars(&name, value));
            let is_set_whole = self.types.iter().any(|(writer, written)| {
                [&old, &new].iter().all(|value| sets_property(writer, written, &name, value))
            });
            let is_explained = self.attributes.contains(&*name) || self.explains(&was, &is);
            if was != is && (is_set_whole || applied == was && is_explained) {
                effects.insert(name.to_string(), new);
            } else if let Some(rest) = self.without_removed(&name, [&stored, &old, &new]) {
                effects.insert(name.to_string(), rest);
            }
        }
        effects
    }

    /// A stored list without the elements that it has lost between two reads, and that have a written string; `None` if
    /// there are none.
    fn without_removed(&self, name: &str, lists: [&Json; 3]) -> Option<Json> {
        let [stored, old, new] = lists.map(|list| list.as_array().map_or(&[][..], Vec::as_slice));
        let is_removed = |element: &Json| {
            old.contains(element)
                && !new.contains(element)
                && scalars(name, element).iter().any(|part| self.has(part))
        };
        stored
            .iter()
            .any(is_removed)
            .then(|| stored.iter().filter(|element| !is_removed(element)).cloned().collect())
    }

    fn explains(&self, was: &BTreeSet<Scalar>, is: &BTreeSet<Scalar>) -> bool {
        let is_overwritten = |old: &Scalar| !old.is_in_list && is.iter().any(|new| new.keys == old.keys);
        is.difference(was).all(|new| self.has(new) || !new.is_string && self.has_setting(new))
            && was.difference(is).all(|old| self.has(old) || self.has_setting(old) || is_overwritten(old))
    }

    fn has(&self, scalar: &Scalar) -> bool {
        self.texts.contains(&scalar.text)
            || self.named.contains(&(scalar.name().to_owned(), scalar.text.clone()))
    }

    /// Whether a document has a key with a value's name, or with that name without its last word, such as a unit.
    fn has_setting(&self, scalar: &Scalar) -> bool {
        let name = scalar.name();
        self.settings.contains(name)
            || name.rsplit_once('_').is_some_and(|(stem, _)| self.settings.contains(stem))
    }
}

/// A string, number or boolean that is not empty, with the keys that lead to it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Scalar {
    keys: Vec<String>,
    text: String,
    is_string: bool,
    is_in_list: bool,
}

impl Scalar {
    fn name(&self) -> &str {
        self.keys.last().map_or("", String::as_str)
    }
}

/// The scalars of a property, including those of the JSON documents in its strings.
fn scalars(name: &str, value: &Json) -> BTreeSet<Scalar> {
    let mut found = BTreeSet::new();
    add_scalars(value, &[name.to_owned()], false, &mut found);
    found
}

fn add_scalars(value: &Json, keys: &[String], is_in_list: bool, found: &mut BTreeSet<Scalar>) {
    let document = value.as_str().and_then(|text| serde_json::from_str(text).ok()).filter(Json::is_object);
    match document.as_ref().unwrap_or(value) {
        Json::Object(members) => {
            for (key, member) in members {
                add_scalars(member, &[keys, std::slice::from_ref(key)].concat(), is_in_list, found);
            }
        }
        Json::Array(elements) => {
            for element in elements {
                add_scalars(element, keys, true, found);
            }
        }
        _ if is_empty(value) => {}
        _ => {
            let is_string = value.is_string();
            found.insert(Scalar { keys: keys.to_vec(), text: as_text(value), is_string, is_in_list });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The effects of a write, given the stored response and the reads before and after it.
    fn effects(written: &Json, states: [&Json; 3]) -> Json {
        let mut values = WrittenValues::default();
        values.add(written);
        let [response, before, after] = states.map(|state| Stored::Plain(state.clone()));
        values.effects(&response, &before, &after).into()
    }

    #[test]
    fn only_the_settings_that_a_write_declares_are_its_effects() {
        let written = json!({ "data": r#"{"listing": "unauth", "ttl": "1h"}"#, "quiet": true });
        let before = json!({ "listing": "hidden", "ttl_seconds": 60 });
        let after = json!({ "listing": "unauth", "ttl_seconds": 3600, "note": "by hand", "public": true });
        assert_eq!(
            effects(&written, [&before, &before, &after]),
            json!({ "listing": "unauth", "ttl_seconds": 3600 })
        );
    }

    #[test]
    fn a_list_that_somebody_else_has_changed_too_stays_drift() {
        let written = json!({ "member": "carol" });
        let before = json!({ "members": ["ada"] });
        let own = json!({ "members": ["ada", "carol"] });
        assert_eq!(effects(&written, [&before, &before, &own]), own);
        assert_eq!(effects(&written, [&own, &own, &before]), before);
        for members in [json!(["ada", "carol", "mallory"]), json!(["carol"])] {
            assert_eq!(effects(&written, [&before, &before, &json!({ "members": members })]), json!({}));
        }
    }

    #[test]
    fn drift_from_before_the_write_stays() {
        let before = json!({ "members": ["mallory"] });
        let after = json!({ "members": ["mallory", "carol"] });
        assert_eq!(effects(&json!({ "member": "carol" }), [&json!({}), &before, &after]), json!({}));
    }
}
