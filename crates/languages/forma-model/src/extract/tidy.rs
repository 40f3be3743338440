//! Leaves out the second declaration of each part of a discovered object, and notes what the code lacks.
//!
//! A part, such as a firewall rule, can be declared as a resource or in a property of its whole. With both, each undoes
//! the other's changes. The resource is preferred, since two groups that admit each other could not be created otherwise.

use super::{FoundResource, Imports, Loss, Observed, Report};
use formwork_core_model::json::any_scalar;
use formwork_core_model::{ExtractFact, InlineParts, Json, PartForm, Path, PluginHints, TypeName};
use std::collections::{HashMap, HashSet};

/// An object that a stack manages, whether or not it is extracted.
#[derive(Debug)]
pub struct ManagedObject {
    /// Its target.
    pub target: String,
    /// Its type.
    pub type_name: TypeName,
    /// Its declared properties, without secrets.
    pub declared: Json,
    /// All its properties, without secrets.
    pub properties: Json,
}

/// The target and type of some parts, and the id of their whole.
type PartsKey = (String, TypeName, String);

/// Notes the parts of unmanaged resources that no read returns.
pub fn note_unread(resources: &mut [FoundResource], imports: &Imports, hints: &PluginHints) {
    for resource in resources.iter_mut().filter(|resource| resource.managed_stack().is_none()) {
        for fact in hints.extract_facts(&resource.type_name, &imports.properties_of(resource)) {
            if let ExtractFact::Unread(note) = fact {
                resource.notes.push(note.clone());
            }
        }
    }
}

/// Keeps one declaration of each part. Returns the reports of those that are left to their whole.
pub fn declare_parts_once(
    resources: &mut Vec<FoundResource>,
    managed: &[ManagedObject],
    imports: &Imports,
    hints: &PluginHints,
) -> Vec<Report> {
    let mut inlined: HashSet<PartsKey> = HashSet::new();
    let mut counts: HashMap<PartsKey, usize> = HashMap::new();
    for ManagedObject { target, type_name, declared, properties } in managed {
        for inline in hints.inline_parts(type_name) {
            if !is_blank(&declared[&inline.member]) {
                inlined.insert(key_of_whole(target, inline, properties));
            }
        }
        if let Some(key) = key_of_part(hints, target, type_name, properties) {
            *counts.entry(key).or_default() += 1;
        }
    }
    for resource in resources.iter().filter(|resource| resource.managed_stack().is_none()) {
        for inline in hints.inline_parts(&resource.type_name) {
            if inline.form == PartForm::Needed {
                inlined.insert(key_of_whole(
                    resource.target.as_str(),
                    inline,
                    &imports.properties_of(resource),
                ));
            }
        }
    }
    let mut reports = Vec::new();
    resources.retain(|resource| {
        if resource.managed_stack().is_some() {
            return true;
        }
        let properties = imports.properties_of(resource);
        let Some(key) = key_of_part(hints, resource.target.as_str(), &resource.type_name, &properties) else {
            return true;
        };
        if inlined.contains(&key) {
            let message = "the resource that it belongs to declares such parts itself";
            reports.push(resource.report(String::new(), Loss::LeftOut, message));
            return false;
        }
        *counts.entry(key).or_default() += 1;
        true
    });
    for resource in resources.iter_mut().filter(|resource| resource.managed_stack().is_none()) {
        let properties = imports.properties_of(resource);
        for inline in hints.inline_parts(&resource.type_name) {
            let key = key_of_whole(resource.target.as_str(), inline, &properties);
            let parts = counts.get(&key).copied().unwrap_or(0);
            leave_to_parts(resource, inline, &properties[&inline.member], parts);
        }
    }
    reports
}

/// Removes a member if some `parts` declare it, and notes if its `live` value then has more than the code does.
fn leave_to_parts(whole: &mut FoundResource, inline: &InlineParts, live: &Json, parts: usize) {
    let member = inline.member.as_str();
    if parts > 0 && inline.form != PartForm::Needed {
        remove(whole, member);
    }
    let is_declared = whole.properties.at(&Path::of([member])).is_some();
    let expected = if inline.form == PartForm::Single { 1 } else { live.as_array().map_or(1, Vec::len) };
    if !is_declared && !is_blank(live) && parts < expected {
        let note = format!("Its `{member}` has values that no `{}` of this extract declares.", inline.part);
        whole.notes.push(note);
    }
}

fn key_of_whole(target: &str, inline: &InlineParts, properties: &Json) -> PartsKey {
    (target.to_owned(), inline.part.clone(), properties["id"].as_str().unwrap_or_default().to_owned())
}

fn key_of_part(
    hints: &PluginHints,
    target: &str,
    type_name: &TypeName,
    properties: &Json,
) -> Option<PartsKey> {
    let whole = properties[&hints.as_inline_part(type_name)?.by].as_str()?;
    Some((target.to_owned(), type_name.clone(), whole.to_owned()))
}

fn remove(resource: &mut FoundResource, key: &str) {
    if let Some(members) = resource.properties.members() {
        resource.properties =
            Observed::object(members.into_iter().filter(|(name, _)| **name != *key).collect());
    }
}

/// Whether a value has nothing but nulls, empty strings and `false`.
fn is_blank(value: &Json) -> bool {
    !any_scalar(value, &|scalar| !(scalar.is_null() || *scalar == false || *scalar == ""))
}
