//! The facts with which an extract shortens, links and comments the objects of providers.

use super::{FACTS, Patterns};
use crate::naming::resource_type_name;
use formwork_core_model::{ExtractFact, ExtractHint, InlineParts, Json, PartForm, PluginHints, StatedLink};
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

/// The file's spelling of a [`StatedLink`]. Its attributes have the same names in both types.
#[derive(Deserialize)]
pub(super) struct CompoundLink {
    to: String,
    by: String,
    within: Vec<String>,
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
    for entry in FACTS.compound_links.entries() {
        let CompoundLink { to, by, within } = &entry.fact;
        let fact = ExtractFact::Link(StatedLink {
            to: resource_type_name(namespace, to).as_str().into(),
            names: vec![(by.clone(), by.clone())],
            scope: within.iter().map(|name| (name.clone(), name.clone())).collect(),
        });
        state(&entry.types, ExtractHint { when: None, fact });
    }
    for entry in FACTS.unread.entries() {
        let fact = ExtractFact::Unread(entry.fact.comment.clone());
        state(&entry.types, ExtractHint { when: entry.fact.when.clone(), fact });
    }
}
