//! Moves a resource of which only the label has changed: its stack, type, target and properties are those of a removed one.

use super::matching::MatchValue;
use super::request_index::RequestIndex;
use formwork_core_model::{
    Expr, ExprLeaf, Json, Part, Path, Ref, Row, Segment, Stored, StoredLeaf, Tree, canonical, digest_of, same,
};
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most pairs that are compared among resources whose literals are all equal.
const MAX_PAIRS: usize = 250_000;

/// New declarations, and the removed rows that they may have come from.
#[derive(Default)]
struct Candidates {
    nodes: Vec<usize>,
    rows: Vec<usize>,
}

impl RequestIndex<'_> {
    /// Pairs new declarations with removed rows where each equals only the other. Returns whether it found a pair.
    pub(super) fn match_properties(&mut self) -> bool {
        let groups = self.by_type_and_target().into_iter().flat_map(|group| self.by_literals(&group));
        let pairs: Vec<(usize, usize)> = groups.flat_map(|group| self.unique_pairs(&group)).collect();
        for (node, row) in &pairs {
            self.claim(*node, Some(*row));
        }
        !pairs.is_empty()
    }

    /// The candidates of each stack, type and target. The types without targets are known by their labels alone.
    fn by_type_and_target(&self) -> Vec<Candidates> {
        let mut groups: BTreeMap<_, Candidates> = BTreeMap::new();
        for (at, row) in self.request.rows.iter().enumerate() {
            if self.row_nodes[at].is_none()
                && row.intent.is_none()
                && let Some((stack, object)) = self.row_stacks[at].zip(row.current.as_ref())
                && self.removes(stack)
            {
                groups.entry((stack, &object.type_name, &object.target.name)).or_default().rows.push(at);
            }
        }
        for (at, node) in self.nodes.iter().enumerate() {
            let resource = node.resource;
            let is_new = !node.row.is_some_and(|row| self.request.rows[row].is_live());
            if is_new
                && resource.import.is_none()
                && resource.alias.is_none()
                && !resource.metadata.is_distinct()
                && !node.abilities.data_source
                && let Some(target) = &resource.target
                && let Some(group) = groups.get_mut(&(node.stack, &resource.type_name, target))
            {
                group.nodes.push(at);
            }
        }
        groups.into_values().filter(|group| !group.nodes.is_empty()).collect()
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

    fn unique_pairs(&self, group: &Candidates) -> Vec<(usize, usize)> {
        let mut pairs = Vec::new();
        let mut claims: FxHashMap<usize, usize> = FxHashMap::default();
        for &node in &group.nodes {
            let is_equal =
                |row: &usize| Comparison { world: self, node, row: &self.request.rows[*row] }.is_equal();
            let equal: Vec<usize> = group.rows.iter().copied().filter(is_equal).collect();
            for row in &equal {
                *claims.entry(*row).or_default() += 1;
            }
            if let [row] = equal[..] {
                pairs.push((node, row));
            }
        }
        pairs.retain(|(node, row)| claims[row] == 1 && !self.would_lift_safeguard(*node, *row));
        pairs
    }
}

/// Compares a declaration with the properties that were sent for a row.
struct Comparison<'w, 'a> {
    world: &'w RequestIndex<'a>,
    node: usize,
    row: &'w Row,
}

impl Comparison<'_, '_> {
    fn is_equal(&self) -> bool {
        let declared = &self.world.nodes[self.node].resource.properties;
        self.row.current.as_ref().is_some_and(|object| self.equals(&Path::root(), declared, &object.sent))
    }

    fn equals(&self, path: &Path, declared: &Expr, sent: &Stored) -> bool {
        let digest = if let Stored::Leaf(leaf) = sent { leaf.digest() } else { None };
        match (self.value(path, declared), digest) {
            (Some(value), Some(digest)) => return digest == digest_of(self.world.request.key, &value),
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
            match self.world.declared(self.node, &base.join(path)) {
                MatchValue::Known(value) => Ok(Some(Stored::Plain(value))),
                MatchValue::New | MatchValue::Hidden => Err(()),
            }
        });
        Some(resolved.ok()??.comparable())
    }

    /// Whether a secret that cannot be compared is kept, or comes from resources that the row refers to.
    fn has_same_sources(&self, declared: &Expr, sent: &Stored) -> bool {
        let stack = self.world.nodes[self.node].stack;
        let is_source = |reference: &Ref| {
            let source = self.world.row_of(self.world.find(stack, &reference.to));
            source.is_some_and(|source| match sent {
                Stored::Leaf(StoredLeaf::Held { row, .. }) => *row == source.id,
                _ => self.row.references.contains(&source.id),
            })
        };
        let mut is_same = true;
        declared.for_each_leaf(&mut |_, leaf| {
            is_same &= match leaf {
                ExprLeaf::Ref(reference) => is_source(reference),
                ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => {
                    parts.iter().all(|part| !matches!(part, Part::Ref(reference) if !is_source(reference)))
                }
                ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious | ExprLeaf::Once(_) => true,
            };
        });
        is_same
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
