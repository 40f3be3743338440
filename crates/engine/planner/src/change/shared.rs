//! Values that appear in an omitted property because another resource manages them, as a user lists its attached policies.
//!
//! No schema says which properties those are. Removing such a value would delete that resource's object, so a likeness is
//! enough, but only for the one element that has it.

use super::additive::property_of;
use super::omitted::{appeared, selected_elements};
use super::with_values;
use formwork_core_model::{Json, Object, Path, PluginHints, Row, Schema, Stored, as_text, same};
use formwork_secret::for_each_text;
use std::collections::BTreeSet;

/// A copy of a row's object whose response has the observed elements that other resources manage, so that they are not
/// drift. Returns `None` if there is no such element.
pub fn without_shared<'r>(
    schema: &Schema,
    hints: &PluginHints,
    row: &Row,
    observed: &Stored,
    rows: impl IntoIterator<Item = &'r Row>,
) -> Option<Object> {
    let object = row.current.as_ref()?;
    let names: Vec<_> = appeared(schema, object, observed).collect();
    // The types without a namespace are Formwork's own.
    let (namespace, _) = object.type_name.as_str().split_once("::")?;
    if names.is_empty() || hints.has_separate_types(namespace) {
        return None;
    }
    let referrers: Vec<_> = rows.into_iter().filter_map(|other| Referrer::new(other, row, object)).collect();
    let mut shared = Vec::new();
    for name in names {
        let is_managed = |key: Option<&str>, element: &Stored| {
            let element = element.masked();
            let Some(manager) = referrers.iter().find(|referrer| referrer.manages(key, &element)) else {
                return false;
            };
            tracing::debug!(
                target: "formwork::inference",
                resource = %row.label, property = %name, manager = %manager.row.label,
                "an element is not drift: a resource that names the object declares one of its strings"
            );
            true
        };
        let elements = selected_elements(&property_of(observed, name)?, is_managed);
        shared.extend(elements.map(|elements| (Path::of([name]), elements)));
    }
    (!shared.is_empty()).then(|| Object { echo: with_values(&object.echo, &shared), ..object.clone() })
}

/// A resource of the same stack and another type that refers to an object, or contains its id.
struct Referrer<'r> {
    row: &'r Row,
    id: &'r str,
    sent: Json,
    /// Its id and its declared strings.
    texts: BTreeSet<String>,
}

impl<'r> Referrer<'r> {
    fn new(row: &'r Row, named: &Row, object: &Object) -> Option<Self> {
        if row.stack != named.stack || row.type_name == named.type_name {
            return None;
        }
        let current = row.current.as_ref()?;
        let sent = current.sent.masked();
        let mut texts = texts_of(&sent);
        if !row.references.contains(&named.id) && !texts.contains(object.native_id.as_str()) {
            return None;
        }
        let id = current.native_id.as_str();
        texts.insert(id.to_owned());
        // The object's own strings are no evidence: the referrer has them only to name the object.
        let own = texts_of(&object.echo.masked());
        texts.retain(|text| !text.is_empty() && !own.contains(text) && text != object.native_id.as_str());
        Some(Self { row, id, sent, texts })
    }

    /// Whether an element has the referrer's id, or has one of its strings and does not contradict it. A rule for another
    /// port is not its rule, although both are for `tcp`. A member is also managed if the referrer declares it as it is.
    fn manages(&self, key: Option<&str>, element: &Json) -> bool {
        let mut common = texts_of(element);
        common.extend(key.map(str::to_owned));
        common.retain(|text| self.texts.contains(text));
        let contradicts = |(name, value): (&String, &Json)| {
            let declared = &self.sent[name];
            if declared.is_array() {
                let [ours, live] = [declared, value].map(texts_of);
                return !ours.is_empty() && !live.is_empty() && ours.is_disjoint(&live);
            }
            let is_comparable =
                declared.is_number() || declared.as_str().is_some_and(|text| self.texts.contains(text));
            is_comparable && !as_text(declared).eq_ignore_ascii_case(&as_text(value))
        };
        common.contains(self.id)
            || key.is_some_and(|key| declares(&self.sent, key, element))
            || !common.is_empty() && !element.as_object().into_iter().flatten().any(contradicts)
    }
}

/// Whether properties have a value under this key, alone or in a list, in an object at any depth.
fn declares(properties: &Json, key: &str, value: &Json) -> bool {
    properties.as_object().into_iter().flatten().any(|(name, member)| {
        let mut candidates = member.as_array().into_iter().flatten().chain([member]);
        name == key && candidates.any(|candidate| same(candidate, value)) || declares(member, key, value)
    })
}

/// All string values in a JSON value, at any depth.
fn texts_of(value: &Json) -> BTreeSet<String> {
    let mut texts = BTreeSet::new();
    for_each_text(value, &mut |text| _ = texts.insert(text.to_owned()));
    texts
}
