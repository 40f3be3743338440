//! Writes declared properties as the HCL arguments and nested blocks that a provider's schema has for them.
//!
//! A leaf of a declaration is a secret or a value computed from references.

use super::syntax::{Body, quoted};
use super::values::{EnclosingBlock, Slot, counterparts, elements};
use super::writer::Writer;
use crate::schema::{Attribute, AttributeKind, Block, NestedBlock, Nesting, Type};
use crate::value::properties::Shape;
use formwork_forma_model::export::{Declaration, DeclaredLeaf};
use formwork_model::{Json, Path, Secret};
use std::collections::BTreeSet;

/// One object of a block, and where it is.
pub(super) struct Object<'s> {
    pub(super) block: &'s Block,
    pub(super) declared: &'s Declaration,
    pub(super) stored: &'s Json,
    /// Its path in the provider's value.
    pub(super) path: Path,
    /// Whether a list of objects may be written as blocks, which Terraform allows in schemas of the older kind.
    pub(super) has_attribute_blocks: bool,
}

impl<'s> Object<'s> {
    /// The top-level object of a resource or a provider.
    pub(super) fn root(block: &'s Block, declared: &'s Declaration, stored: &'s Json) -> Self {
        Self { block, declared, stored, path: Path::root(), has_attribute_blocks: fits_legacy_sdk(block) }
    }
}

impl Writer<'_> {
    /// Replaces a leaf by its present value as a list or an object, since a block cannot be an expression.
    pub(super) fn expand_leaf(
        &mut self,
        owner: &EnclosingBlock,
        path: &Path,
        declared: &Declaration,
        stored: &Json,
    ) -> Declaration {
        if matches!(declared, Declaration::Leaf(DeclaredLeaf::Computed(_))) {
            self.note_frozen(owner, path);
        }
        split_leaf(declared, stored)
    }

    /// Writes an object, and adds the paths that its code makes sensitive to `marks`.
    pub(super) fn body(
        &mut self,
        owner: &mut EnclosingBlock,
        object: &Object<'_>,
        marks: &mut BTreeSet<Path>,
    ) -> Body {
        let mut body = Body::default();
        let members = self
            .expand_leaf(owner, &object.path, object.declared, object.stored)
            .members()
            .unwrap_or_default();
        for (name, declared) in &members {
            if declared.as_plain().is_some_and(Json::is_null) {
                continue;
            }
            let path = object.path.key(name.clone());
            let stored = &object.stored[&**name];
            let attribute = object.block.attributes.get(&**name).filter(|attribute| attribute.is_settable());
            // In the older SDK, an attribute that is a list of objects may be written as blocks.
            let implied = match attribute {
                Some(attribute) if object.has_attribute_blocks => as_blocks(attribute, declared),
                _ => None,
            };
            if let Some(nested) = implied.as_ref().or_else(|| object.block.blocks.get(&**name)) {
                let declared = self.expand_leaf(owner, &path, declared, stored);
                for Element { header, path, declared, stored } in blocks(object, name, nested, &declared) {
                    let inner = Object { block: &nested.block, declared: &declared, stored, path, ..*object };
                    body.blocks.push((header, self.body(owner, &inner, marks)));
                }
            } else if let Some(attribute) = attribute {
                let shape = Shape::Object(object.block).member(name);
                let slot = Slot { path, kind: &attribute.value_type(), shape, stored };
                let written = self.value(owner, declared, &slot);
                marks.extend(written.marks.iter().map(|mark| slot.path.join(mark)));
                body.set(name, written.code);
            }
        }
        // An imported object has only the version of a write-only value, and its provider requires both.
        for (name, _) in object.block.attributes.iter().filter(|(_, attribute)| attribute.write_only) {
            let is_set = |wanted: &String| body.attributes.iter().any(|(own, _)| own == wanted);
            if is_set(&format!("{name}_version")) && !is_set(name) {
                let slot = Slot::untyped(object.path.key(name.as_str()), &Json::Null);
                body.set(name, self.secret(owner, None, &slot).code);
                marks.insert(slot.path);
            }
        }
        body
    }
}

/// One block of a nested kind.
struct Element<'s> {
    header: String,
    path: Path,
    declared: Declaration,
    stored: &'s Json,
}

/// The blocks of one nested kind, each with its part of the stored value.
fn blocks<'s>(
    parent: &Object<'s>,
    name: &str,
    nested: &NestedBlock,
    declared: &Declaration,
) -> Vec<Element<'s>> {
    let stored = &parent.stored[name];
    let path = parent.path.key(name);
    match nested.nesting {
        Nesting::Single | Nesting::Group => {
            vec![Element { header: name.to_owned(), path, declared: declared.clone(), stored }]
        }
        Nesting::Map => {
            let labelled =
                declared.members().unwrap_or_default().into_iter().map(|(label, declared)| Element {
                    header: format!("{name} {}", quoted(&label)),
                    stored: &stored[&*label],
                    path: path.key(label),
                    declared,
                });
            labelled.collect()
        }
        Nesting::List | Nesting::Set => {
            let items = elements(declared).unwrap_or_default();
            let stored = counterparts(&items, stored, nested.nesting == Nesting::Set);
            let numbered = items.into_iter().zip(stored).enumerate().map(|(index, (declared, stored))| {
                Element { header: name.to_owned(), path: path.index(index), declared, stored }
            });
            numbered.collect()
        }
    }
}

/// The present value of a leaf as a list or an object. Each part of a secret is a secret.
fn split_leaf(declared: &Declaration, stored: &Json) -> Declaration {
    let whole = match declared {
        Declaration::Leaf(DeclaredLeaf::Secret { value: Some(value), .. }) => value.expose(),
        Declaration::Leaf(DeclaredLeaf::Computed(computation)) => match &computation.sent {
            Some(sent) => return Declaration::Plain(sent.clone()),
            None => stored,
        },
        Declaration::Leaf(DeclaredLeaf::Secret { value: None, .. }) => stored,
        _ => return declared.clone(),
    };
    let secret = |part: &Json| match part {
        Json::Null => Declaration::Plain(Json::Null),
        _ => Declaration::Leaf(DeclaredLeaf::Secret { value: Some(Secret::new(part.clone())), digest: None }),
    };
    match whole {
        Json::Object(members) => Declaration::object(
            members.iter().map(|(key, part)| (key.as_str().into(), secret(part))).collect(),
        ),
        Json::Array(items) => Declaration::array(items.iter().map(secret).collect()),
        _ => Declaration::default(),
    }
}

/// The schema of an attribute's objects as blocks, which need not list every member; `None` if it must be an expression.
fn as_blocks(attribute: &Attribute, declared: &Declaration) -> Option<NestedBlock> {
    let (nesting, element) = match &attribute.kind {
        AttributeKind::Plain(Type::List(element)) => (Nesting::List, element),
        AttributeKind::Plain(Type::Set(element)) => (Nesting::Set, element),
        _ => return None,
    };
    let Type::Object(types) = &**element else { return None };
    let items = elements(declared)?;
    if attribute.is_secret() || items.is_empty() || items.iter().any(|item| item.members().is_none()) {
        return None;
    }
    let optional =
        |kind: &Type| Attribute { optional: true, ..Attribute::new(AttributeKind::Plain(kind.clone())) };
    let attributes = types.iter().map(|(name, kind)| (name.clone(), optional(kind))).collect();
    Some(NestedBlock { nesting, block: Block { attributes, ..Block::default() }, min_items: 0, max_items: 0 })
}

/// Whether a schema has nothing that only the newer SDK can declare.
fn fits_legacy_sdk(block: &Block) -> bool {
    let is_older = |nested: &NestedBlock| {
        matches!(nested.nesting, Nesting::List | Nesting::Set) && fits_legacy_sdk(&nested.block)
    };
    block.attributes.values().all(|attribute| matches!(attribute.kind, AttributeKind::Plain(_)))
        && block.blocks.values().all(|nested| nested.nesting == Nesting::Single || is_older(nested))
}
