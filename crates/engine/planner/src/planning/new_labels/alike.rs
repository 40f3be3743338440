//! Finds the new declarations and removed rows that are alike: they have the same stack, type, target and properties.

use super::Pair;
use super::object_kind::ObjectKind;
use crate::planning::request_index::RequestIndex;
use formwork_core_model::generator::{GENERATION, ROTATION, is_generator};
use formwork_core_model::{
    Expr, ExprLeaf, Json, Path, Ref, Row, Segment, Stored, StoredLeaf, TargetName, Tree, TypeName, canonical,
    digest_of, same,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most pairs that are compared among resources whose literals are all equal.
const MAX_PAIRS: usize = 250_000;

/// New declarations, and the removed rows that they may have come from.
#[derive(Default)]
pub(super) struct Candidates {
    nodes: Vec<usize>,
    rows: Vec<usize>,
}

impl RequestIndex<'_> {
    /// The pairs that are worth comparing.
    pub(super) fn candidate_pairs(&self) -> Vec<Pair> {
        let mut pairs = Vec::new();
        for group in self.candidate_groups() {
            let are_generators = self.is_generator(group.rows[0]);
            let parts = if are_generators { vec![group] } else { self.by_literals(&group) };
            for Candidates { nodes, rows } in parts {
                pairs.extend(nodes.iter().flat_map(|&node| rows.iter().map(move |&row| Pair { node, row })));
            }
        }
        // A secret's users are better evidence than an outdated alias. If it would lose a safeguard, the plan stops.
        pairs.retain(|&Pair { node, row }| {
            self.nodes[node].resource.alias.is_none() && !self.would_lift_safeguard(node, row)
                || self.object_kind(row) == ObjectKind::Secret
        });
        pairs
    }

    /// The candidates of each [`group_key`]. Each group has declarations and rows.
    pub(super) fn candidate_groups(&self) -> Vec<Candidates> {
        let mut groups: BTreeMap<_, Candidates> = BTreeMap::new();
        for (at, row) in self.request.rows.iter().enumerate() {
            if self.has_left_source(at)
                && (row.intent.is_none() || self.is_generator(at))
                && let Some(object) = &row.current
                && let Some(key) =
                    group_key(&object.type_name, self.row_stacks[at], Some(&object.target.name))
            {
                groups.entry(key).or_default().rows.push(at);
            }
        }
        for (at, node) in self.nodes.iter().enumerate() {
            let resource = node.resource;
            if self.is_new(at)
                && resource.import.is_none()
                && !resource.metadata.is_distinct()
                && !node.abilities.data_source
                && let Some(key) = group_key(&resource.type_name, Some(node.stack), resource.target.as_ref())
                && let Some(group) = groups.get_mut(&key)
            {
                group.nodes.push(at);
            }
        }
        groups.into_values().filter(|group| !group.nodes.is_empty()).collect()
    }

    pub(super) fn is_new(&self, node: usize) -> bool {
        !self.nodes[node].row.is_some_and(|row| self.request.rows[row].is_live())
    }

    /// Whether the source declares the whole stack of a row, although the request may have only a part of it.
    pub(super) fn is_in_source_stack(&self, row: usize) -> bool {
        let stack = &self.request.rows[row].stack;
        self.row_stacks[row].is_some_and(|stack| self.removes(stack))
            || self.request.moves.sources.contains(stack)
            || self.request.moves.whole_source.contains_key(stack)
    }

    /// Whether a row is no longer declared. A partial plan deletes nothing, but would give a secret's users a new value.
    fn has_left_source(&self, at: usize) -> bool {
        let row = &self.request.rows[at];
        let Some(declared) = self.request.moves.whole_source.get(&row.stack) else {
            return self.is_claimable(at);
        };
        self.row_nodes[at].is_none()
            && self.row_stacks[at].is_some()
            && !declared.contains(&(row.type_name.clone(), row.label.clone()))
            && self.object_kind(at) == ObjectKind::Secret
    }

    /// Splits candidates by the properties that are literals in all of them, so that few pairs remain to be compared.
    fn by_literals(&self, group: &Candidates) -> Vec<Candidates> {
        let declared = || group.nodes.iter().map(|node| (*node, &self.nodes[*node].resource.properties));
        let sent = || {
            group.rows.iter().filter_map(|row| Some((*row, &self.request.rows[*row].current.as_ref()?.sent)))
        };
        let mut computed = BTreeSet::new();
        computed.extend(declared().flat_map(|(_, properties)| computed_keys(properties)));
        computed.extend(sent().flat_map(|(_, properties)| computed_keys(properties)));
        let mut parts: BTreeMap<String, Candidates> = BTreeMap::new();
        for (node, properties) in declared() {
            parts.entry(literals(properties, &computed)).or_default().nodes.push(node);
        }
        for (row, properties) in sent() {
            parts.entry(literals(properties, &computed)).or_default().rows.push(row);
        }
        parts.into_values().filter(|part| part.nodes.len() * part.rows.len() <= MAX_PAIRS).collect()
    }

    /// Whether a declaration has the type and the properties of a row. Of a generator, only the settings count.
    pub(super) fn is_equal(&self, pair: Pair) -> bool {
        let resource = self.nodes[pair.node].resource;
        let row = &self.request.rows[pair.row];
        let Some(object) = row.current.as_ref().filter(|object| object.type_name == resource.type_name)
        else {
            return false;
        };
        if self.is_generator(pair.row) {
            let others = [GENERATION, ROTATION].map(Arc::from).into();
            return literals(&resource.properties, &others) == literals(&object.sent, &others);
        }
        Comparison { index: self, node: pair.node, row }.equals(
            &Path::root(),
            &resource.properties,
            &object.sent,
        )
    }
}

/// A type, with a stack and a target.
type GroupKey<'a> = (&'a TypeName, Option<(usize, &'a TargetName)>);

/// The key that alike resources share. A generator may also change its stack. The other types without targets are known
/// by their labels alone.
fn group_key<'a>(
    type_name: &'a TypeName,
    stack: Option<usize>,
    target: Option<&'a TargetName>,
) -> Option<GroupKey<'a>> {
    let place = if is_generator(type_name) { None } else { Some((stack?, target?)) };
    Some((type_name, place))
}

/// Compares a declaration with the properties that were sent for a row.
struct Comparison<'w, 'a> {
    index: &'w RequestIndex<'a>,
    node: usize,
    row: &'w Row,
}

impl Comparison<'_, '_> {
    fn equals(&self, path: &Path, declared: &Expr, sent: &Stored) -> bool {
        let digest = if let Stored::Leaf(leaf) = sent { leaf.digest() } else { None };
        match (self.value(path, declared), digest) {
            (Some(value), Some(digest)) => return digest == digest_of(self.index.request.key, &value),
            (Some(value), None) if same(&value, &sent.comparable()) => return true,
            // A map may be declared as one secret, and have been sent as several, as by an import.
            (Some(value), None) if matches!(declared, Expr::Leaf(_)) => {
                return self.equals(path, &Expr::Plain(value), sent);
            }
            (None, Some(_)) => return self.has_same_sources(declared, sent),
            _ => {}
        }
        let steps = children(declared);
        !steps.is_empty()
            && steps.len() == children(sent).len()
            && steps.into_iter().all(|step| {
                let values = declared.child(&step).zip(sent.child(&step));
                values.is_some_and(|(declared, sent)| {
                    self.equals(&path.join(&Path::from_iter([step])), &declared, &sent)
                })
            })
    }

    /// A declared value, if the source and the state have all of it.
    fn value(&self, base: &Path, declared: &Expr) -> Option<Json> {
        let resolved = declared.try_map::<StoredLeaf, ()>(&mut |path, leaf| {
            if let ExprLeaf::Secret(secret) = leaf {
                return Ok(Some(Stored::Plain(secret.expose().clone())));
            }
            self.index
                .known_value(self.node, &base.join(path))
                .map(|value| Some(Stored::Plain(value)))
                .ok_or(())
        });
        Some(resolved.ok()??.comparable())
    }

    /// Whether a secret that cannot be compared is kept, or comes from resources that the row refers to.
    fn has_same_sources(&self, declared: &Expr, sent: &Stored) -> bool {
        let stack = self.index.nodes[self.node].stack;
        let is_source = |reference: &Ref| {
            let source = self.index.row_of(self.index.find(stack, &reference.to));
            source.is_some_and(|source| match sent {
                Stored::Leaf(StoredLeaf::Held { row, .. }) => *row == source.id,
                _ => self.row.references.contains(&source.id),
            })
        };
        let computed = declared.leaves().filter(|leaf| !matches!(leaf, ExprLeaf::Once(_)));
        computed.flat_map(ExprLeaf::references).all(is_source)
    }
}

/// The steps to the members of an object that are set, or to the elements of a list.
fn children<L: Clone>(value: &Tree<L>) -> Vec<Segment> {
    let Some(members) = value.members() else {
        return (0..).map(Segment::Index).map_while(|index| value.child(&index).map(|_| index)).collect();
    };
    let set = members.into_iter().filter(|(_, member)| member.as_plain() != Some(&Json::Null));
    set.map(|(key, _)| Segment::Key(key)).collect()
}

/// The properties that contain a reference or a secret.
fn computed_keys<L: Clone>(properties: &Tree<L>) -> impl Iterator<Item = Arc<str>> {
    let members = properties.members().unwrap_or_default().into_iter();
    members.filter(|(_, value)| value.as_plain().is_none()).map(|(key, _)| key)
}

/// The other properties, as one text.
fn literals<L: Clone>(properties: &Tree<L>, computed: &BTreeSet<Arc<str>>) -> String {
    let members =
        properties.members().unwrap_or_default().into_iter().filter(|(key, _)| !computed.contains(key));
    let plain = members.filter_map(|(key, value)| Some((key.to_string(), value.into_plain()?)));
    canonical(&plain.filter(|(_, value)| !value.is_null()).collect())
}
