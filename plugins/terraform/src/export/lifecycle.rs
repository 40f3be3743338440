//! Exports a resource's options as a `lifecycle` block.

use super::syntax::{Body, Expression, attribute_step, quoted};
use super::values::elements;
use crate::naming::{DEPENDS_ON_KEY, LIFECYCLE_KEY};
use crate::schema::{Block, Type};
use crate::value::ignore::Ignored;
use formwork_forma_model::export::{Declaration, DeclaredLeaf, Reference, SnapshotResource};
use formwork_model::{DeletionPolicy, Json, Path, ReplaceOrder, Selector};
use std::collections::BTreeSet;

/// The references in a declaration's `depends_on` property.
pub(super) fn declared_dependencies(declaration: &Declaration) -> Vec<Reference> {
    let mut references = Vec::new();
    declaration.at(&Path::of([DEPENDS_ON_KEY])).unwrap_or_default().for_each_leaf(&mut |_, leaf| {
        if let DeclaredLeaf::Computed(computation) = leaf {
            references.extend(computation.operands.iter().cloned());
        }
    });
    references
}

pub(super) fn creates_first(resource: &SnapshotResource) -> bool {
    resource.replace_order == Some(ReplaceOrder::CreateFirst)
}

/// The block's contents. `state` and `kind` are the object's value and type, from which wildcards are filled in.
pub(super) fn lifecycle(resource: &SnapshotResource, block: &Block, state: &Json, kind: &Type) -> Body {
    let mut body = Body::default();
    let yes = || Expression::Code("true".to_owned());
    if creates_first(resource) {
        body.set("create_before_destroy", yes());
    }
    // Terraform cannot keep an object that it stops managing, so a retained one is at least never deleted.
    if resource.current.as_ref().is_some_and(|object| object.deletion_policy != DeletionPolicy::Delete) {
        body.set("prevent_destroy", yes());
    }
    // Ignored paths come from the resource's option, and from its `lifecycle` property unless the provider owns that
    // name.
    let mut texts: Vec<String> = resource.ignore_changes.iter().map(ToString::to_string).collect();
    if !block.has_member(LIFECYCLE_KEY) {
        let listed = resource
            .declaration
            .at(&Path::of([LIFECYCLE_KEY]))
            .as_ref()
            .and_then(elements)
            .unwrap_or_default();
        texts.extend(listed.iter().filter_map(|path| path.as_plain()?.as_str().map(str::to_owned)));
    }
    let mut ignored = Ignored::default();
    for text in &texts {
        // The bridge has rejected an invalid path before it was stored.
        let _ = ignored.add(block, text);
    }
    let Some(patterns) = ignored.selectors() else {
        body.set("ignore_changes", Expression::Code("all".to_owned()));
        return body;
    };
    let mut traversals = BTreeSet::new();
    for selectors in patterns {
        expand(selectors, state, kind, "", &mut traversals);
    }
    if !traversals.is_empty() {
        let code = |traversal: &String| Expression::Code(traversal.trim_start_matches('.').to_owned());
        body.set("ignore_changes", Expression::List(traversals.iter().map(code).collect()));
    }
    body
}

/// Adds the `ignore_changes` entries that selectors lead to in `value`, each beginning with `before`. Terraform has no
/// wildcards, so they are expanded, and it cannot select in a set, so a set is ignored as a whole.
fn expand(selectors: &[Selector], value: &Json, kind: &Type, before: &str, found: &mut BTreeSet<String>) {
    let Some((first, rest)) = selectors.split_first() else {
        found.insert(before.to_owned());
        return;
    };
    let items = value.as_array().map_or(&[][..], Vec::as_slice);
    let element = |index: usize, selectors: &[Selector], found: &mut BTreeSet<String>| {
        expand(selectors, &value[index], kind.element(index), &format!("{before}[{index}]"), found);
    };
    match (kind, first) {
        (Type::List(_) | Type::Tuple(_), _) => match (first.position(), first) {
            (Some(index), _) => element(index, rest, found),
            (None, Selector::Key(name)) => {
                if let Some(index) = items.iter().position(|item| item["name"] == **name) {
                    element(index, rest, found);
                }
            }
            (None, _) => {
                for index in 0..items.len() {
                    element(index, if *first == Selector::Each { rest } else { selectors }, found);
                }
            }
        },
        (Type::Object(_), _) if first.position() == Some(0) => expand(rest, value, kind, before, found),
        (Type::Object(types), _) => {
            let is_meant = |name: &&String| *first == Selector::Each || first.names_provider_key(name, false);
            for name in types.keys().filter(is_meant) {
                expand(
                    rest,
                    &value[name],
                    kind.member(name),
                    &format!("{before}{}", attribute_step(name)),
                    found,
                );
            }
        }
        (Type::Map(member), _) => {
            let present = value.as_object().into_iter().flatten().map(|(key, _)| key.clone());
            let mut keys: Vec<String> = present
                .filter(|key| *first == Selector::Each || first.names_provider_key(key, false))
                .collect();
            if keys.is_empty()
                && let Selector::Name(key) | Selector::Key(key) = first
            {
                keys.push(key.to_string());
            }
            for key in keys {
                expand(rest, &value[&key], member, &format!("{before}[{}]", quoted(&key)), found);
            }
        }
        _ => {
            found.insert(before.to_owned());
        }
    }
}
