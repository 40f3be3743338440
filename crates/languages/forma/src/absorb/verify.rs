//! Verifies that a forma that was edited to match drift has exactly the intended changes.

use crate::{Forma, Resource};
use formwork_absorb::{Change, Drifted, Obstacle, difference};
use formwork_core_model::{
    Amend, Amendment, Expr, Json, Label, Operand, Path, Ref, RefTarget, Segment, amend, references_in, same,
};
use std::collections::{BTreeSet, HashMap};

/// The forma as JSON, including its secrets, because a secret may be derived from an edited value.
pub(super) fn declared(forma: &Forma) -> Json {
    let mut document = crate::wire::write(forma);
    // A schema disappears with the last resource of its type, so schemas are not compared.
    document["Schemas"].take();
    document["SourceInputs"].take();
    document["Lookups"].take();
    document["LookupQuestions"].take();
    // Variables and outputs may follow an edit, since they are no objects.
    document["Properties"].take();
    document["Outputs"].take();
    for stack in document["Stacks"].as_array_mut().into_iter().flatten() {
        stack["Outputs"].take();
    }
    document
}

/// The index of each resource of a forma by its stack, type and label.
pub(super) struct Positions<'f>(HashMap<[&'f str; 3], usize>);

impl<'f> Positions<'f> {
    pub(super) fn new(forma: &'f Forma) -> Self {
        let name =
            |resource: &'f Resource| [&*resource.stack, resource.type_name.as_str(), resource.label.as_str()];
        Self(forma.resources.iter().map(name).zip(0..).collect())
    }

    pub(super) fn find(&self, drifted: &Drifted) -> Option<usize> {
        self.0.get(&[drifted.stack.as_deref()?, &drifted.type_name, &drifted.label]).copied()
    }
}

/// Checks that a forma differs from two evaluations of the original in these changes, and in nothing else.
///
/// # Errors
/// The way in which it differs otherwise.
pub fn verify_changes(before: &[Forma; 2], edited: &Forma, changes: &[Change<'_>]) -> Result<(), Obstacle> {
    let forma = &before[0];
    let positions = Positions::new(forma);
    let changes =
        changes.iter().filter_map(|change| Some((positions.find(change.resource)?, *change))).collect();
    IntendedChanges { forma, changes }.ensure_only_intended_changes(&before.each_ref().map(declared), edited)
}

/// Whether a forma has a property's change, whatever else it changes.
pub fn makes_change(before: &Forma, edited: &Forma, change: Change<'_>) -> bool {
    let index_in = |forma: &Forma| Positions::new(forma).find(change.resource);
    let (Some(old), Some(new), Some(property)) = (index_in(before), index_in(edited), change.property) else {
        return false;
    };
    let mut expected = declared(before)["Resources"][old]["Properties"].take();
    amend(&mut expected, change.amendments());
    let mut found = declared(edited)["Resources"][new]["Properties"].take();
    respell_documents(&mut found, &before.resources[old], &edited.resources[new], change);
    same(&expected[&*property.name], &found[&*property.name])
}

/// Puts the live text in place of each document that has exactly the intended changes. That text has a layout of its own,
/// and the values of the references.
fn respell_documents(properties: &mut Json, before: &Resource, edited: &Resource, change: Change<'_>) {
    for Amendment { path, op } in change.amendments() {
        let (Some(inner), Some(mut expected)) = (change.document(path), document_at(before, path)) else {
            continue;
        };
        amend(&mut expected, &inner.amendments);
        if document_at(edited, path).is_some_and(|found| same(&found, &expected))
            && let (Some(value), Amend::Replace(live)) = (path.get_mut(properties), op)
        {
            value.clone_from(live);
        }
    }
}

/// The JSON document that a resource declares at a path, with a dummy value for each reference.
fn document_at(resource: &Resource, path: &Path) -> Option<Json> {
    let text = match resource.properties.at(path)? {
        Expr::Leaf(leaf) => leaf.computed(&|reference| Operand::Known(format!("<{reference}>").into()))?,
        other => other.into_plain()?,
    };
    serde_json::from_str(text.as_str()?).ok()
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
        let targets = self.forma.targets.iter().map(|target| (target.label.as_str(), &target.config));
        let kept = self.kept().map(|(_, resource)| (resource.label.as_str(), &resource.properties));
        // The references to each label, with the labels of their holders.
        let mut references: HashMap<Label, Vec<(&str, RefTarget)>> = HashMap::new();
        for (holder, value) in kept.chain(targets) {
            for Ref { to, .. } in references_in(value) {
                if let RefTarget::Resource { label, .. } = to {
                    references.entry(label.clone()).or_default().push((holder, to.clone()));
                }
            }
        }
        let stacks: BTreeSet<&str> = self.kept().map(|(_, kept)| &*kept.stack).collect();
        for gone in self.gone().into_iter().map(|index| &self.forma.resources[index]) {
            let mut namesakes = references.get(&gone.label).into_iter().flatten();
            if let Some((holder, _)) = namesakes.find(|(_, to)| may_name(to, gone)) {
                return Err(Obstacle::Referenced((*holder).to_owned()));
            }
            if !stacks.contains(&*gone.stack) {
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
        let mut found = declared(edited);
        let positions = Positions::new(edited);
        for (old, change) in &self.changes {
            if let Some(new) = positions.find(change.resource) {
                let properties = &mut found["Resources"][new]["Properties"];
                respell_documents(properties, &self.forma.resources[*old], &edited.resources[new], *change);
            }
        }
        difference(expected.each_ref(), &found).map_or(Ok(()), |path| Err(self.obstacle(&path)))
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

/// Whether a reference to a resource's label fits its type and its stack too.
fn may_name(to: &RefTarget, resource: &Resource) -> bool {
    let RefTarget::Resource { stack, type_name, .. } = to else { return false };
    type_name.as_ref().is_none_or(|type_name| *type_name == resource.type_name)
        && stack.as_ref().is_none_or(|stack| *stack.name == *resource.stack)
}
