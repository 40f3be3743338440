//! Orders the writes of a new generated value. A store, such as a file or a secret's version, gets it only after the services,
//! which are all other objects with that value. So clients read the earlier password for as long as a service refuses the new one,
//! or cannot be created.
//!
//! A service that takes the value from a store waits for that store already, so the opposite wait is dropped.

use super::links::Links;
use super::request_index::{Referent, RequestIndex};
use super::tiers::{Wait, with_waits};
use crate::graph::narrow;
use formwork_core_model::generator::is_generator;
use formwork_core_model::{Action, BaseRow, Path, RowRef, Step, Visibility, same};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};

/// The rows of some generators.
type Generators = BTreeSet<RowRef>;

/// The steps that give objects a new value of one generator, as indices.
#[derive(Default)]
struct Writes {
    stores: Vec<usize>,
    services: Vec<usize>,
}

/// Makes the steps of stores wait for those of services, and sorts the steps again.
pub(crate) fn publish_last(
    index: &RequestIndex<'_>,
    links: &Links,
    steps: Vec<Step>,
    bases: &mut [BaseRow],
) -> Vec<Step> {
    if !index.nodes.iter().any(|node| node.resource.handling.publishes) {
        return steps;
    }
    let mut waits: BTreeSet<Wait> = BTreeSet::new();
    for Writes { stores, services } in writes_by_generator(index, links, &steps).values() {
        for &store in stores {
            // A wait for a later wave would never end.
            let earlier = services.iter().filter(|service| steps[**service].wave <= steps[store].wave);
            waits.extend(earlier.map(|service| (store, *service)));
        }
    }
    with_waits(steps, &Vec::from_iter(waits), bases)
}

/// The writes of each generator's value, whether this plan draws it or an earlier one has.
fn writes_by_generator(index: &RequestIndex<'_>, links: &Links, steps: &[Step]) -> BTreeMap<RowRef, Writes> {
    let mut of_row: FxHashMap<&RowRef, Vec<usize>> = FxHashMap::default();
    for (at, step) in steps.iter().enumerate() {
        if matches!(
            step.action,
            Action::Create | Action::Update | Action::Replace | Action::Delete { replacing: true }
        ) {
            of_row.entry(&step.row).or_default().push(at);
        }
    }
    let mut writes: BTreeMap<RowRef, Writes> = BTreeMap::new();
    if of_row.len() < 2 {
        return writes;
    }
    let origins = Origins::new(index, links);
    for position in 0..narrow(index.nodes.len()) {
        let node = index.node(position);
        let Some(own) = of_row.get(&node.name).filter(|_| !node.resource.is_target()) else { continue };
        // An object that is created or imported has been sent nothing yet.
        let is_created =
            own.iter().any(|at| steps[*at].action == Action::Create && !steps[*at].recreates_lost());
        let object = index.object_of(position).filter(|_| !is_created);
        let Some(after) = own.iter().find_map(|at| steps[*at].after.as_ref()) else { continue };
        let is_new = |path: &Path| {
            let sent = object.and_then(|(object, _)| object.sent.at(path));
            let values = after.at(path).and_then(|value| value.comparable()).zip(sent);
            !values.is_some_and(|(new, sent)| same(&new, &sent.comparable()))
        };
        for generator in origins.of_properties(position, &is_new) {
            let Writes { stores, services } = writes.entry(generator).or_default();
            if node.resource.handling.publishes { stores.extend(own) } else { services.extend(own) }
        }
    }
    writes
}

/// Finds the generators that secrets come from.
struct Origins<'w, 'a> {
    index: &'w RequestIndex<'a>,
    /// By declared resource: the generators whose values it may pass on.
    of_node: Vec<Generators>,
}

impl<'w, 'a> Origins<'w, 'a> {
    fn new(index: &'w RequestIndex<'a>, links: &Links) -> Self {
        let mut origins = Self { index, of_node: vec![Generators::new(); index.nodes.len()] };
        for &position in &links.order {
            let node = index.node(position);
            let found = if is_generator(&node.resource.type_name) {
                Generators::from([node.name.clone()])
            } else if node.abilities.data_source {
                // It may read back the secret of any resource that it depends on.
                let nodes = links.nodes.successors(position as usize).iter().map(|on| Referent::Node(*on));
                let rows =
                    links.rows.successors(position as usize).iter().map(|on| Referent::Row(*on as usize));
                nodes.chain(rows).flat_map(|on| origins.generators(on)).collect()
            } else {
                origins.of_properties(position, &|_| true)
            };
            origins.of_node[position as usize] = found;
        }
        origins
    }

    /// The generators behind the secrets that a declared resource refers to at the wanted paths.
    fn of_properties(&self, index: u32, is_wanted: &dyn Fn(&Path) -> bool) -> Generators {
        let node = self.index.node(index);
        let mut found = Generators::new();
        node.resource.properties.for_each_leaf(&mut |path, leaf| {
            if !is_wanted(path) {
                return;
            }
            for reference in leaf.references() {
                let referent = self.index.find(node.stack, &reference.to);
                // Only its read shows which values of a data source are secret.
                if reference.visibility == Visibility::Opaque || self.is_data_source(referent) {
                    found.extend(self.generators(referent));
                }
            }
        });
        found
    }

    fn is_data_source(&self, referent: Referent) -> bool {
        match referent {
            Referent::Node(index) => self.index.node(index).abilities.data_source,
            Referent::Row(row) => self.index.abilities(&self.index.request.rows[row].type_name).data_source,
            Referent::Nothing | Referent::Several => false,
        }
    }

    fn generators(&self, referent: Referent) -> Generators {
        match referent {
            Referent::Node(index) => self.of_node[index as usize].clone(),
            Referent::Row(row) => self.of_row(row),
            Referent::Nothing | Referent::Several => Generators::new(),
        }
    }

    /// The generators whose values an undeclared row was sent, as far as the request has the rows between them.
    fn of_row(&self, start: usize) -> Generators {
        let mut found = Generators::new();
        let mut seen = FxHashSet::default();
        let mut open = vec![start];
        while let Some(at) = open.pop() {
            let row = &self.index.request.rows[at];
            if is_generator(&row.type_name) {
                found.insert(RowRef::Existing(row.id.clone()));
            }
            let reads = self.is_data_source(Referent::Row(at));
            let sources = row.references.iter().filter(|source| reads || row.takes_secret_of(source));
            let sources = sources.filter_map(|source| self.index.row_index.get(source).copied());
            open.extend(sources.filter(|source| seen.insert(*source)));
        }
        found
    }
}
