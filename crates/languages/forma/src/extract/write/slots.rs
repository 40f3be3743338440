//! Finds the literal strings of an existing resource that its class would also accept as references.

use super::index::{Class, Index};
use super::{FoundResource, LinkContext, Observed, PackageShapes};
use crate::extract::{Kind, TypeShape};
use formwork_core_model::{Json, Path, Segment};
use formwork_forma_model::extract::{Outline, link_resources};

/// Makes each unmanaged resource refer to the other `resources`, where its class accepts references.
pub fn link(resources: &mut [FoundResource], packages: &[PackageShapes], context: &LinkContext<'_>) {
    let index = Index::new(packages);
    let outlines: Vec<Outline<'_>> = resources.iter().map(|resource| outline(&index, resource)).collect();
    link_resources(resources, &outlines, context);
}

/// The class of a resource and, if it is unmanaged, its slots at any depth.
fn outline<'a>(index: &Index<'a>, resource: &FoundResource) -> Outline<'a> {
    let Some(class) = index.of_resource(resource).first().copied() else { return Outline::default() };
    let mut search = Search { index, path: Path::root(), found: Vec::new() };
    if resource.managed_stack().is_none() {
        search.object(&resource.properties, class);
    }
    Outline { class: Some(class.shape), slots: search.found }
}

struct Search<'i, 'a> {
    index: &'i Index<'a>,
    path: Path,
    found: Vec<Path>,
}

impl Search<'_, '_> {
    fn object(&mut self, object: &Observed, class: Class<'_>) {
        for member in &class.shape.members {
            // A transformation would get the reference, and not its value.
            if !member.settable || member.opaque || member.sent != "same" {
                continue;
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
        if let Observed::Plain(Json::String(_)) = value {
            if shape.alternatives.iter().any(|alternative| alternative.kind == Kind::Reference) {
                self.found.push(self.path.clone());
            }
            return;
        }
        let index = self.index;
        for alternative in &shape.alternatives {
            if let Some(element) = &alternative.element {
                for (position, item) in value.items().iter().flatten().enumerate() {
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
