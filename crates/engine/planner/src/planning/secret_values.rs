//! Finds out which declared values are secret, also through a chain of references.

use super::case::DeclaredResource;
use super::request_index::{Referent, RequestIndex};
use crate::secrecy::Secrecy;
use formwork_core_model::{ExprLeaf, Path, Ref, Segment, Stored, Tree, Visibility};
use std::collections::BTreeSet;

impl RequestIndex<'_> {
    /// The rules for which values of a resource are secret, given the properties that were last sent.
    pub(crate) fn secrecy<'s>(
        &'s self,
        case: &DeclaredResource<'s, '_>,
        previous: Option<&'s Stored>,
    ) -> Secrecy<'s> {
        Secrecy { stored: previous.map(|sent| (sent, self.request.key)), ..Secrecy::of_type(case.rules) }
    }

    /// Whether one of a stack's references yields a secret, directly or through further references. A value is secret
    /// by its type, by its declaration or by its stored form.
    pub(super) fn leads_to_secret(&self, stack: usize, references: &[Ref]) -> bool {
        let mut pending: Vec<(usize, &Ref)> = references.iter().map(|reference| (stack, reference)).collect();
        let mut followed = BTreeSet::new();
        while let Some((stack, reference)) = pending.pop() {
            if reference.visibility == Visibility::Opaque {
                return true;
            }
            let Some(path) = reference.path.property() else { continue };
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
                for leaf in leaves_in(&node.resource.properties, &sources) {
                    is_secret |= leaf.states_secret();
                    is_kept |= matches!(leaf, ExprLeaf::KeepPrevious | ExprLeaf::Once(_));
                    pending.extend(leaf.references().into_iter().map(|next| (node.stack, next)));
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
        (Tree::Leaf(_), _) | (_, []) => return tree.leaves().collect(),
        (Tree::Array(items), [first, rest @ ..]) => (first.position().and_then(|at| items.get(at)), rest),
        (Tree::Object(members), [Segment::Key(key), rest @ ..]) => (members.get(key), rest),
        _ => return Vec::new(),
    };
    child.map_or_else(Vec::new, |child| leaves_at(child, rest))
}
