//! The facts with which an extract shortens and comments the objects of providers.

use super::{FACTS, Patterns};
use crate::naming::resource_type_name;
use formwork_core_model::{ExtractFact, ExtractHint, InlineParts, Json, PartForm, PluginHints};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
pub(super) struct Parts {
    /// The attribute in which a part has the `id` of its whole.
    by: String,
    /// The members with one part for each element, and the types of those parts.
    #[serde(default)]
    lists: BTreeMap<String, String>,
    /// The members that one part holds, and its type.
    #[serde(default)]
    singles: BTreeMap<String, String>,
    /// Whether the whole cannot be created without its `lists`.
    #[serde(default)]
    needed: bool,
}

#[derive(Deserialize)]
pub(super) struct Unread {
    /// An attribute, and the value that it must have.
    when: Option<(String, Json)>,
    comment: String,
}

/// Adds the facts about the types that `own` finds among some patterns, and returns under Formwork's names.
pub(super) fn add(hints: &mut PluginHints, namespace: &str, own: &dyn Fn(&Patterns) -> Vec<String>) {
    let mut state = |types: &Patterns, hint: ExtractHint| {
        for type_name in own(types) {
            hints.add_extract_hint(type_name.as_str().into(), hint.clone());
        }
    };
    for entry in FACTS.inline_parts.entries() {
        let Parts { by, lists, singles, needed } = &entry.fact;
        let of_list = if *needed { PartForm::Needed } else { PartForm::Element };
        for (member, part) in lists.iter().chain(singles) {
            let fact = ExtractFact::Inline(InlineParts {
                member: member.clone(),
                part: resource_type_name(namespace, part).as_str().into(),
                by: by.clone(),
                form: if singles.contains_key(member) { PartForm::Single } else { of_list },
            });
            state(&entry.types, ExtractHint { when: None, fact });
        }
    }
    for entry in FACTS.service_defaults.entries() {
        for (key, value) in &entry.fact.values {
            let fact = ExtractFact::Default(key.clone(), value.clone());
            state(&entry.types, ExtractHint { when: None, fact });
        }
    }
    for entry in FACTS.unread.entries() {
        let fact = ExtractFact::Unread(entry.fact.comment.clone());
        state(&entry.types, ExtractHint { when: entry.fact.when.clone(), fact });
    }
}
