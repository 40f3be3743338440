//! Rejects secrets in identifying properties, because ids and labels are stored, listed and shown in
//! plaintext, and in the strings of a target's configuration.

use super::case::DeclaredResource;
use super::draft::PlanDraft;
use super::request_index::{Referent, RequestIndex};
use crate::change::{DeclaredProperties, Member};
use crate::secrecy::Secrecy;
use formwork_core_model::{
    Diagnostic, DiagnosticCode, ExprLeaf, Part, Path, Planned, PlannedLeaf, Ref, RefPath, Segment, Stored,
    Tree, Visibility,
};
use std::collections::BTreeSet;

impl RequestIndex<'_> {
    /// The rules for which values of a resource are secret, given the properties that were last sent.
    pub(crate) fn secrecy<'s>(
        &'s self,
        case: &DeclaredResource<'s, '_>,
        previous: Option<&'s Stored>,
    ) -> Secrecy<'s> {
        let rules = self.kind(case.node.kind).rules.as_ref();
        Secrecy {
            schema: case.schema,
            identity: rules.map_or(&[][..], |rules| rules.identity()),
            not_secret: rules.map_or(&[][..], |rules| rules.not_secret()),
            stored: previous.map(|sent| (sent, self.request.key)),
        }
    }
}

impl<'a> PlanDraft<'_, 'a> {
    /// Rejects a secret in a property from which the provider derives the object's id.
    pub(crate) fn reject_secret_identity(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        properties: &DeclaredProperties<'_>,
    ) {
        let Some(rules) = &self.world.kind(case.node.kind).rules else { return };
        let resource = case.resource();
        for path in rules.identity() {
            if !declared_at(properties, path).is_some_and(|value| self.is_secret(case, value)) {
                continue;
            }
            let full = resource.properties_path.join(path);
            let known = |found: &Diagnostic| found.code == DiagnosticCode::ExposedCredential;
            // A declaration may be resolved more than once; report the error only once.
            if self.found.errors().any(|found| known(found) && found.path == full) {
                continue;
            }
            let message = format!(
                "`{}.{path}` is a secret, but it identifies a `{}`: it would be stored and shown in \
                 plaintext",
                resource.label, resource.type_name
            );
            let place = self.world.request.desired.source_map.place(&full);
            let error = Diagnostic::error(DiagnosticCode::ExposedCredential, full, message).at(place);
            self.found.push(error.hint("use a value that is not secret"));
        }
    }

    /// Rejects a string in a target's configuration that embeds a reference which turns out to yield a secret. Only
    /// its digest would be stored, so the target could not be reached.
    pub(crate) fn reject_embedded_secret(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        properties: &DeclaredProperties<'_>,
    ) {
        let resource = case.resource();
        if !resource.is_target() {
            return;
        }
        resource.properties.for_each_leaf(&mut |path, leaf| {
            let (ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts)) = leaf else { return };
            // The target's type has rejected the references that are marked as secret.
            let unmarked = |part: &Part| match part {
                Part::Ref(reference) if reference.visibility == Visibility::Clear => Some(reference.clone()),
                _ => None,
            };
            let references: Vec<Ref> = parts.iter().filter_map(unmarked).collect();
            let full = resource.properties_path.join(path);
            if declared_at(properties, path).is_some_and(|value| value.as_plain().is_none())
                && self.world.leads_to_secret(case.node.stack, &references)
                && self.found.errors().all(|found| found.path != full)
            {
                let message = format!("`{}.{path}` embeds a secret, but a secret in a target's configuration must be a whole value", resource.label);
                let place = self.world.request.desired.source_map.place(&full);
                let error = Diagnostic::error(DiagnosticCode::InvalidValue, full, message).at(place);
                self.found.push(error.hint("refer to a property that holds the whole value"));
            }
        });
    }

    /// Whether a value contains a secret or is derived from one.
    fn is_secret(&self, case: &DeclaredResource<'_, 'a>, value: &Planned) -> bool {
        let mut found = false;
        value.for_each_leaf(&mut |_, leaf| {
            found |= match leaf {
                PlannedLeaf::Secret(_) | PlannedLeaf::Kept(_) => true,
                PlannedLeaf::Unknown { from, secret } => {
                    *secret || self.world.leads_to_secret(case.node.stack, from)
                }
            };
        });
        found
    }
}

impl RequestIndex<'_> {
    /// Whether one of a stack's references yields a secret, directly or through further references. A value is secret
    /// by its type, by its declaration or by its stored form.
    pub(super) fn leads_to_secret(&self, stack: usize, references: &[Ref]) -> bool {
        let mut pending: Vec<(usize, &Ref)> = references.iter().map(|reference| (stack, reference)).collect();
        let mut followed = BTreeSet::new();
        while let Some((stack, reference)) = pending.pop() {
            if reference.visibility == Visibility::Opaque {
                return true;
            }
            let path = match &reference.path {
                RefPath::Property(path) => path.clone(),
                RefPath::Output(name) => Path::root().key(name.clone()),
                RefPath::NativeId => continue,
            };
            let Some(Segment::Key(name)) = path.segments().first() else { continue };
            let (rules, object, node) = match self.find(stack, &reference.to) {
                Referent::Node(at) if followed.insert((at, path.clone())) => {
                    let node = self.node(at);
                    (self.kind(node.kind).rules.clone(), self.object_of(at), Some(node))
                }
                Referent::Row(row) => {
                    let object = self.row_object(row);
                    (object.and_then(|(object, _)| self.request.catalog.get(&object.type_name)), object, None)
                }
                Referent::Node(_) | Referent::Nothing | Referent::Several => continue,
            };
            // Secret by its type: a secret property, or a credential output.
            let mut is_secret = rules.is_some_and(|rules| {
                Secrecy::of_type(&*rules).hides_strings(&path)
                    || rules.capabilities().credential_outputs.contains(name)
            });
            let type_name =
                node.map(|node| &node.resource.type_name).or(object.map(|(object, _)| &object.type_name));
            // A checksum is secret if the content that it is computed from is.
            let mut sources = vec![path.clone()];
            for content in type_name.into_iter().flat_map(|name| self.request.hints.contents(name)) {
                if content.checksum_paths().contains(&path) {
                    sources.extend(content.spelling_paths());
                }
            }
            // Secret by its declaration. References in the declaration are followed in turn.
            let mut is_kept = node.is_none();
            if let Some(node) = node {
                let mut leaves = leaves_in(&node.resource.properties, &sources);
                while let Some(leaf) = leaves.pop() {
                    match leaf {
                        ExprLeaf::Secret(_) => is_secret = true,
                        ExprLeaf::KeepPrevious => is_kept = true,
                        ExprLeaf::Ref(next) => pending.push((node.stack, next)),
                        ExprLeaf::Once(inner) => {
                            is_kept = true;
                            leaves.extend(leaves_at(inner, &[]));
                        }
                        ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => {
                            for part in parts {
                                match part {
                                    Part::Text(_) => {}
                                    Part::Secret(_) => is_secret = true,
                                    Part::Ref(next) => pending.push((node.stack, next)),
                                }
                            }
                        }
                    }
                }
            }
            // A value that is kept from an earlier apply is secret if it was stored as one.
            let kept =
                if is_kept { object.map(|(object, _)| leaves_in(&object.sent, &sources)) } else { None };
            if is_secret || kept.into_iter().flatten().any(|leaf| leaf.digest().is_some()) {
                return true;
            }
        }
        false
    }
}

/// [`leaves_at`] for several paths.
fn leaves_in<'t, L>(tree: &'t Tree<L>, paths: &[Path]) -> Vec<&'t L> {
    paths.iter().flat_map(|path| leaves_at(tree, path.segments())).collect()
}

/// The leaves below a path, or the one that encloses it.
fn leaves_at<'t, L>(tree: &'t Tree<L>, path: &[Segment]) -> Vec<&'t L> {
    let (child, rest) = match (tree, path) {
        (Tree::Leaf(leaf), _) => return vec![leaf],
        (Tree::Array(items), []) => return items.iter().flat_map(|item| leaves_at(item, &[])).collect(),
        (Tree::Object(members), []) => {
            return members.values().flat_map(|member| leaves_at(member, &[])).collect();
        }
        (Tree::Array(items), [first, rest @ ..]) => (first.position().and_then(|at| items.get(at)), rest),
        (Tree::Object(members), [Segment::Key(key), rest @ ..]) => (members.get(key), rest),
        _ => return Vec::new(),
    };
    child.map_or_else(Vec::new, |child| leaves_at(child, rest))
}

/// The declared value at `path`, or the closest enclosing value that is not an object with leaves.
fn declared_at<'b>(properties: &'b DeclaredProperties<'_>, path: &Path) -> Option<&'b Planned> {
    let (Segment::Key(first), rest) = path.segments().split_first()? else { return None };
    let (_, member) = properties.0.iter().find(|(name, _)| **name == **first)?;
    let Member::Planned(value) = member else { return None };
    let mut at: &Planned = value;
    for segment in rest {
        at = match (at, segment) {
            (Planned::Object(members), Segment::Key(name)) => members.get(name)?,
            _ => break,
        };
    }
    Some(at)
}
