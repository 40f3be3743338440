//! Masks the opaque values in the examples of a test, which are printed and saved beside the source.

use formwork_engine::SecretIndex;
use formwork_forma::{has_embedded_secret, without_encoding};
use formwork_secret::REDACTED;
use pkl_data::tree::{Member, Tree};

/// Replaces each opaque value, and its copies in other strings.
pub(super) fn mask(mut examples: Vec<&mut Tree>) {
    let mut secrets = SecretIndex::default();
    for example in &mut examples {
        visit(example, &mut |tree| {
            if let Some(Tree::String(text)) = opaque_value(tree) {
                secrets.add_value(&(&**text).into());
                *text = REDACTED.into();
            }
        });
    }
    for example in examples {
        visit(example, &mut |tree| {
            let Tree::String(text) = tree else { return };
            if has_embedded_secret(text) {
                *text = without_encoding(text).into_owned().into();
            }
            *text = secrets.redact(text).into_owned().into();
        });
    }
}

/// The text of a `formae.Value` that is opaque.
fn opaque_value(tree: &mut Tree) -> Option<&mut Tree> {
    let members = members(tree);
    let is_opaque = members.iter().any(|(name, value)| {
        *name == "$visibility" && matches!(&**value, Tree::String(text) if &**text == "Opaque")
    });
    members.into_iter().find(|(name, _)| is_opaque && *name == "$value").map(|(_, value)| value)
}

fn visit(tree: &mut Tree, act: &mut dyn FnMut(&mut Tree)) {
    act(tree);
    for (_, member) in members(tree) {
        visit(member, act);
    }
}

/// The values in an object or a collection, with their names if they have any.
fn members(tree: &mut Tree) -> Vec<(&str, &mut Tree)> {
    fn name(key: &Tree) -> &str {
        if let Tree::String(name) = key { name } else { "" }
    }
    match tree {
        Tree::List(items) | Tree::Set(items) | Tree::Listing(items) => {
            items.iter_mut().map(|item| ("", item)).collect()
        }
        Tree::Map(entries) | Tree::Mapping(entries) => {
            entries.iter_mut().map(|(key, value)| (name(key), value)).collect()
        }
        Tree::Typed(object) => object.properties.iter_mut().map(|(name, value)| (&**name, value)).collect(),
        Tree::Pair(pair) => vec![("", &mut pair.0), ("", &mut pair.1)],
        Tree::Dynamic(members) => members
            .iter_mut()
            .map(|member| match member {
                Member::Property(name, value) => (&**name, value),
                Member::Entry(key, value) => (name(key), value),
                Member::Element(value) => ("", value),
            })
            .collect(),
        _ => Vec::new(),
    }
}
