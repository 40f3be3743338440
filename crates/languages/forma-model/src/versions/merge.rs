//! Merges the descriptors of a type across API versions.

use super::version_order;
use crate::extract::ResourceDescriptor;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashSet};

/// Returns one descriptor for each type, sorted by name, that suits a target of any version. It has every field of
/// any version, with the hints of the newest version that has it. A field is required only if all versions require
/// it.
pub fn merged(mut types: Vec<ResourceDescriptor>) -> Vec<ResourceDescriptor> {
    // Newest first, so that the first descriptor of a type is the one that the others are added to.
    types.sort_by(|left, right| match (&left.version, &right.version) {
        (Some(left), Some(right)) => version_order(right, left),
        (left, right) => right.is_some().cmp(&left.is_some()),
    });
    let mut by_name = BTreeMap::new();
    for descriptor in types {
        match by_name.entry(descriptor.type_name.clone()) {
            Entry::Vacant(entry) => _ = entry.insert(descriptor),
            Entry::Occupied(entry) if entry.get().version == descriptor.version => {}
            Entry::Occupied(entry) => add_older(entry.into_mut(), descriptor),
        }
    }
    by_name.into_values().collect()
}

/// Adds to `newer` the fields, hints, names and descriptions that only an older version of its type has.
fn add_older(newer: &mut ResourceDescriptor, older: ResourceDescriptor) {
    // A type can have thousands of fields, which are too many to search one by one.
    let known: HashSet<&str> = newer.schema.fields.iter().map(String::as_str).collect();
    let gone: Vec<String> =
        older.schema.fields.into_iter().filter(|field| !known.contains(field.as_str())).collect();
    newer.not_secret.extend(older.not_secret.into_iter().filter(|key| gone.contains(key)));
    newer.schema.fields.extend(gone);
    for content in older.contents {
        if !newer.contents.contains(&content) {
            newer.contents.push(content);
        }
    }
    for (hints, older) in
        [(&mut newer.schema.hints, older.schema.hints), (&mut newer.member_hints, older.member_hints)]
    {
        let in_newer = hints.len();
        for (key, hint) in &older {
            if !hints.contains_key(key) {
                hints.insert(key.clone(), hint.clone());
            }
        }
        // A field stays required only if both versions have it and require it.
        for (position, (key, hint)) in hints.iter_mut().enumerate() {
            let in_both = if position < in_newer { older.get(key) } else { None };
            hint.required &= in_both.is_some_and(|older_hint| older_hint.required);
            hint.required_on_create &= in_both.is_some_and(|older_hint| older_hint.required_on_create);
            hint.required_on_update &= in_both.is_some_and(|older_hint| older_hint.required_on_update);
        }
    }
    for (texts, older) in [(&mut newer.names, older.names), (&mut newer.descriptions, older.descriptions)] {
        for (key, text) in older {
            texts.entry(key).or_insert(text);
        }
    }
}
