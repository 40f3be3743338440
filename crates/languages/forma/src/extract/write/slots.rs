//! Finds the literal strings of an existing resource that its class would also accept as references.

use super::index::{Class, Index};
use super::{Observed, elements};
use crate::extract::{Kind, TypeShape};
use formwork_core_model::{Json, Path, Segment};

/// A literal string that could be a reference.
pub(super) struct Slot {
    pub(super) path: Path,
    pub(super) value: String,
    /// Whether the resource cannot exist without the top-level property that has it.
    pub(super) is_required: bool,
}

/// The slots of a resource, at any depth.
pub(super) fn slots(index: &Index<'_>, class: Class<'_>, properties: &Observed) -> Vec<Slot> {
    let mut search = Search { index, path: Path::root(), is_required: false, found: Vec::new() };
    search.object(properties, class);
    search.found
}

struct Search<'i, 'a> {
    index: &'i Index<'a>,
    path: Path,
    is_required: bool,
    found: Vec<Slot>,
}

impl Search<'_, '_> {
    fn object(&mut self, object: &Observed, class: Class<'_>) {
        for member in &class.shape.members {
            // A transformation would get the reference, and not its value.
            if !member.settable || member.opaque || member.sent != "same" {
                continue;
            }
            if self.path.segments().is_empty() {
                self.is_required = member.required;
            }
            let key = Segment::Key(member.key.as_str().into());
            if let Some(value) = object.child(&key) {
                self.child(key, &value, &member.takes);
            }
        }
    }

    fn child(&mut self, segment: Segment, value: &Observed, shape: &TypeShape) {
        self.path.push(segment);
        self.value(value, shape);
        self.path.pop();
    }

    fn value(&mut self, value: &Observed, shape: &TypeShape) {
        if let Observed::Plain(Json::String(text)) = value {
            if shape.alternatives.iter().any(|alternative| alternative.kind == Kind::Reference) {
                self.found.push(Slot {
                    path: self.path.clone(),
                    value: text.clone(),
                    is_required: self.is_required,
                });
            }
            return;
        }
        let index = self.index;
        for alternative in &shape.alternatives {
            if let Some(element) = &alternative.element {
                for (position, item) in elements(value).iter().flatten().enumerate() {
                    self.child(Segment::Index(position), item, element);
                }
                for (key, member) in value.members().unwrap_or_default() {
                    self.child(Segment::Key(key), &member, element);
                }
            } else if let Some(id) = &alternative.class {
                for class in index.concrete(id) {
                    self.object(value, *class);
                }
            }
        }
    }
}
