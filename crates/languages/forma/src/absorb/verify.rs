//! Verifies that a forma that was edited to match drift has exactly the intended changes.

use crate::{Forma, Resource};
use formwork_absorb::{Change, Obstacle, difference};
use formwork_core_model::{Expr, ExprLeaf, Json, Part, Path, Ref, RefTarget, Segment, amend};
use std::collections::BTreeSet;

/// The forma as JSON, including its secrets, because a secret may be derived from an edited value.
pub(super) fn declared(forma: &Forma) -> Json {
    let mut document = crate::wire::write(forma);
    // A schema disappears with the last resource of its type, so schemas are not compared.
    document["Schemas"].take();
    document["SourceInputs"].take();
    document["Lookups"].take();
    document["LookupQuestions"].take();
    document
}

/// The changes that the edits are meant to make to a forma.
pub(super) struct IntendedChanges<'m> {
    pub(super) forma: &'m Forma,
    /// Each change, with the index of its resource.
    pub(super) changes: Vec<(usize, Change<'m>)>,
}

impl IntendedChanges<'_> {
    /// The indices of the resources that are removed.
    fn gone(&self) -> BTreeSet<usize> {
        self.changes.iter().filter(|(_, change)| change.property.is_none()).map(|(index, _)| *index).collect()
    }

    /// The resources that are not removed, with their indices.
    fn kept(&self) -> impl Iterator<Item = (usize, &Resource)> {
        let gone = self.gone();
        self.forma.resources.iter().enumerate().filter(move |(index, _)| !gone.contains(index))
    }

    /// Fails if a removed resource is still referenced, or is the last one in its stack.
    pub(super) fn ensure_removable(&self) -> Result<(), Obstacle> {
        for gone in self.gone().into_iter().map(|index| &self.forma.resources[index]) {
            let targets = self.forma.targets.iter().map(|target| (target.label.as_str(), &target.config));
            let mut others = self
                .kept()
                .map(|(_, resource)| (resource.label.as_str(), &resource.properties))
                .chain(targets);
            if let Some((label, _)) = others.find(|(_, value)| refers(value, gone)) {
                return Err(Obstacle::Referenced(label.to_owned()));
            }
            if self.kept().all(|(_, kept)| kept.stack != gone.stack) {
                return Err(Obstacle::LastOfStack);
            }
        }
        Ok(())
    }

    /// Fails if the edited forma differs from the two evaluations of the original in anything but the
    /// changes.
    pub(super) fn ensure_only_intended_changes(
        &self,
        before: &[Json; 2],
        edited: &Forma,
    ) -> Result<(), Obstacle> {
        let expected = before.each_ref().map(|before| self.expected(before));
        difference(expected.each_ref(), &declared(edited)).map_or(Ok(()), |path| Err(self.obstacle(&path)))
    }

    /// Applies the changes to the JSON of the original forma, which gives the JSON that the edited one must have.
    fn expected(&self, before: &Json) -> Json {
        let mut expected = before.clone();
        if let Json::Array(resources) = &mut expected["Resources"] {
            for (index, change) in &self.changes {
                if let Some(resource) = resources.get_mut(*index) {
                    amend(&mut resource["Properties"], change.amendments());
                }
            }
            *resources =
                self.kept().filter_map(|(index, _)| resources.get_mut(index).map(Json::take)).collect();
        }
        expected
    }

    /// The obstacle that explains an unexpected difference at `path`.
    fn obstacle(&self, path: &Path) -> Obstacle {
        let differing = match path.segments() {
            [Segment::Key(list), Segment::Index(position), _, Segment::Key(name), ..]
                if &**list == "Resources" =>
            {
                self.kept().nth(*position).map(|kept| (kept, name))
            }
            _ => None,
        };
        let Some(((index, resource), name)) = differing else { return Obstacle::Shared(path.to_string()) };
        // In a property that was meant to change, the edit missed. Anywhere else, the edited code is shared.
        if self.changes.iter().any(|(of, change)| {
            *of == index && change.property.is_some_and(|property| property.name == *name)
        }) {
            return Obstacle::Ineffective;
        }
        Obstacle::Shared(format!("{}.{name}", resource.label))
    }
}

/// Whether a value contains a reference to the resource `to`.
fn refers(value: &Expr, to: &Resource) -> bool {
    let is_to = |reference: &Ref| {
        let RefTarget::Resource { stack, type_name, label } = &reference.to else { return false };
        *label == to.label
            && type_name.as_ref().is_none_or(|type_name| *type_name == to.type_name)
            && stack.as_ref().is_none_or(|stack| *stack.name == *to.stack)
    };
    let mut found = false;
    value.for_each_leaf(&mut |_, leaf| {
        found |= match leaf {
            ExprLeaf::Ref(reference) => is_to(reference),
            ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => {
                parts.iter().any(|part| matches!(part, Part::Ref(reference) if is_to(reference)))
            }
            ExprLeaf::Once(inner) => refers(inner, to),
            ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious => false,
        };
    });
    found
}
