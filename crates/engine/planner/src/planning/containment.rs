//! The resources that a schema or a hint places inside another, and the values by which one may name another.
//!
//! Only the former are deleted with a replaced object. The latter is a guess, which leads to a new read (`resource/reread.rs`).

use super::edges::dotted;
use super::request_index::{Referent, RequestIndex};
use super::tiers::text_at;
use crate::opinion::overlap;
use formwork_core_model::group::{InnerAction, RESOURCES, inner_path, is_action, is_state_only};
use formwork_core_model::json::any_string;
use formwork_core_model::setting_names::REFERENCED_NAMES;
use formwork_core_model::{
    Action, DependentFate, Expr, ExprLeaf, Json, LookupRule, Parent, Part, Patch, PatchOp, Path, Planned,
    Ref, ResourceDesired, Segment, Step, Stored, TypeCapabilities, TypeName,
};
use formwork_rules::{is_in_id, without_id_suffix};
use serde_json::json;

/// The most ancestors that are followed, since a type may be its own parent.
const MAX_ANCESTORS: usize = 8;

/// Whether a type's objects are identified by declared values, so that a replacement can have the old one's identity.
pub(super) fn has_natural_key(capabilities: &TypeCapabilities) -> bool {
    matches!(capabilities.lookup, LookupRule::ByNativeId(_) | LookupRule::ByUnique(_))
}

impl RequestIndex<'_> {
    /// Whether a schema or a hint states that a resource's object cannot outlast that of `container`.
    pub(super) fn lies_inside(&self, stack: usize, resource: &ResourceDesired, container: u32) -> bool {
        let container_type = &self.node(container).resource.type_name;
        let links = self.parent_links(&resource.type_name, container_type);
        let mut stated: Vec<(&Path, &str)> = links.iter().map(|path| (path, "")).collect();
        for fate in self.request.hints.fates(&resource.type_name, container_type) {
            match fate {
                DependentFate::GoesFirst(path) => stated.push((path, "")),
                DependentFate::GoesFirstBelow(path, prefix) => stated.push((path, prefix)),
                DependentFate::Survives => {}
            }
        }
        // Whoever copies the place of an object lies beside it.
        let places = self.parent_of(container_type).map_or_else(Vec::new, |parent| links_of(&parent));
        let mut references = stated
            .into_iter()
            .filter_map(|(path, prefix)| leading_reference(resource.properties.at(path)?, prefix));
        references.any(|reference| {
            self.find(stack, &reference.to) == Referent::Node(container)
                && reference.path.property().is_none_or(|asked| !places.contains(&asked))
        })
    }

    /// The properties with which a type names its parent, if `ancestor` is that or lies above it.
    fn parent_links(&self, type_name: &TypeName, ancestor: &TypeName) -> Vec<Path> {
        let Some(parent) = self.parent_of(type_name) else { return Vec::new() };
        let links = links_of(&parent);
        let mut ancestors =
            std::iter::successors(Some(parent), |inner| self.parent_of(&inner.type_name)).take(MAX_ANCESTORS);
        if ancestors.any(|outer| outer.type_name == *ancestor) { links } else { Vec::new() }
    }

    fn parent_of(&self, type_name: &TypeName) -> Option<Parent> {
        self.request.catalog.get(type_name)?.parent().cloned()
    }

    /// Whether a reference is to an output of a group that keeps the name of an object which the group's step replaces.
    pub(super) fn names_replaced_in_group(
        &self,
        node: u32,
        step: &Step,
        reference: &Ref,
        is_from_group: bool,
    ) -> bool {
        let (Some((_, live)), Some(path)) = (self.object_of(node), reference.path.property()) else {
            return false;
        };
        // The plan of a group that may only have lost its objects has unknown outputs, which may stay.
        if step.rereads_after.is_empty()
            && planned_changes(step).iter().any(|change| overlap(&change.path, &path))
        {
            return false;
        }
        // Another group is planned with the output unknown, and `for_each` fails on an unknown list or map.
        if is_from_group && text_at(live, &path).is_none() {
            return false;
        }
        has_name_of_replaced(step, live, &path)
    }

    /// Whether other objects may address a resource's old object by this value of a property.
    pub(super) fn may_be_name(&self, node: u32, path: &Path, value: &Json) -> bool {
        let id = self.object_of(node).map_or("", |(object, _)| object.native_id.as_str());
        if value.as_str().is_some_and(|text| is_in_id(text, without_id_suffix(id).unwrap_or(id))) {
            return true;
        }
        let named = self.node(node);
        match path.segments() {
            [Segment::Key(key)] if REFERENCED_NAMES.contains(&&**key) => true,
            _ if named.abilities.plans => false,
            // A plugin's names follow no convention, so only a top-level value that an update can change is surely none.
            [Segment::Key(key)] if !value.is_object() => self
                .kind(named.kind)
                .schema()
                .is_some_and(|schema| crate::change::hint(schema, key).create_only),
            _ => true,
        }
    }
}

fn links_of(parent: &Parent) -> Vec<Path> {
    parent.list_parameters.iter().map(|mapping| dotted(&mapping.parameter)).collect()
}

/// The reference that a value consists of after a prefix, or whose path it continues.
fn leading_reference(value: Expr, prefix: &str) -> Option<Ref> {
    let parts = match value {
        Expr::Leaf(ExprLeaf::Ref(reference)) if prefix.is_empty() => return Some(Ref::clone(&reference)),
        Expr::Leaf(ExprLeaf::Template(parts)) => parts,
        _ => return None,
    };
    let after_prefix = match &parts[..] {
        [Part::Text(text), rest @ ..] if **text == *prefix => rest,
        all if prefix.is_empty() => all,
        _ => return None,
    };
    match after_prefix {
        [Part::Ref(reference)] => Some(Ref::clone(reference)),
        [Part::Ref(reference), Part::Text(rest), ..] if rest.starts_with('/') => Some(Ref::clone(reference)),
        _ => None,
    }
}

/// The addresses of the objects that a group's update replaces, apart from those that exist only in its state.
pub fn replaced_in_group(step: &Step) -> impl Iterator<Item = &str> {
    let replacements = planned_changes(step).iter().filter(|change| {
        is_action(&change.path)
            && change.after.as_ref().and_then(Planned::as_plain) == Some(&json!(InnerAction::Replace))
    });
    replacements
        .filter_map(|change| Some(inner_path(&change.path)?.0))
        .filter(|address| !is_state_only(address))
}

/// Whether a reference to a group may lead to an object that its update [replaces](replaced_in_group): the output has that
/// object's name now, or becomes unknown, as its computed values do. `live` has the group's current properties.
pub fn refers_to_replaced(step: &Step, live: &Stored, reference: &Ref) -> bool {
    let Some(path) = reference.path.property() else { return false };
    let becomes_unknown = planned_changes(step).iter().any(|change| {
        overlap(&change.path, &path) && change.after.as_ref().is_some_and(|after| !after.is_known())
    });
    becomes_unknown || has_name_of_replaced(step, live, &path)
}

/// Whether a group's output has the name of an object that its update replaces, also in a list, a map or a longer string.
fn has_name_of_replaced(step: &Step, live: &Stored, output: &Path) -> bool {
    let Some(output) = live.at(output) else { return false };
    let output = output.masked();
    replaced_in_group(step).any(|address| {
        let attribute = |key: &str| text_at(live, &Path::of([RESOURCES, address, key]));
        let id = attribute("id").unwrap_or_default();
        let names: Vec<String> = REFERENCED_NAMES.iter().copied().filter_map(attribute).collect();
        names_object(&output, &id, &names)
    })
}

/// Whether a string in a value is a part of an object's id, or contains that id or one of the object's names.
fn names_object(value: &Json, id: &str, names: &[String]) -> bool {
    any_string(value, &|text| {
        // A number occurs by chance in addresses and versions.
        let contains = |name: &str| name.contains(char::is_alphabetic) && is_in_id(name, text);
        is_in_id(text, id) || contains(id) || names.iter().any(|name| name == text || contains(name))
    })
}

fn planned_changes(step: &Step) -> &[PatchOp] {
    if let (Action::Update, Patch::Final(patch)) = (&step.action, &step.patch) { patch } else { &[] }
}
