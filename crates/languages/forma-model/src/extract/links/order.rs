//! The graph of references between linked objects, which stays free of cycles.

use super::Linkable;
use std::collections::BTreeSet;

/// The references between objects, in both directions.
#[derive(Debug)]
pub(super) struct ReferenceGraph {
    /// For each object, those that it refers to.
    referents: Vec<BTreeSet<usize>>,
    /// For each object, those that refer to it.
    referrers: Vec<BTreeSet<usize>>,
}

/// A search along the edges of one direction.
struct Search<'a> {
    edges: &'a [BTreeSet<usize>],
    goal: usize,
    open: Vec<usize>,
    seen: BTreeSet<usize>,
}

impl<'a> Search<'a> {
    fn new(edges: &'a [BTreeSet<usize>], start: usize, goal: usize) -> Self {
        Self { edges, goal, open: vec![start], seen: BTreeSet::new() }
    }

    /// Visits one object. Returns whether the goal can be reached, once that is known.
    fn step(&mut self) -> Option<bool> {
        let Some(next) = self.open.pop() else { return Some(false) };
        if next == self.goal || self.edges[next].contains(&self.goal) {
            return Some(true);
        }
        if self.seen.insert(next) {
            self.open.extend(&self.edges[next]);
        }
        None
    }
}

impl ReferenceGraph {
    /// A graph of this many objects, without references.
    pub(super) fn new(objects: usize) -> Self {
        Self { referents: vec![BTreeSet::new(); objects], referrers: vec![BTreeSet::new(); objects] }
    }

    /// Adds an edge, unless it would close a cycle. Returns whether the edge is there.
    pub(super) fn add(&mut self, from: usize, to: usize) -> bool {
        if self.referents[from].contains(&to) {
            return true;
        }
        if self.has_path(to, from) {
            return false;
        }
        self.referents[from].insert(to);
        self.referrers[to].insert(from);
        true
    }

    /// Whether `from` is `to`, or refers to it directly or indirectly. It searches from both ends in turn, so that joining
    /// an object to a long chain does not walk the chain.
    pub(super) fn has_path(&self, from: usize, to: usize) -> bool {
        let mut forward = Search::new(&self.referents, from, to);
        let mut backward = Search::new(&self.referrers, to, from);
        loop {
            if let Some(is_found) = forward.step().or_else(|| backward.step()) {
                return is_found;
            }
        }
    }

    /// Adds the dependencies that no path implies yet, and returns them by object. A path to one object of a resource
    /// accounts for the whole resource: a state does not say which of them was meant.
    pub(super) fn complete(&mut self, objects: &[Linkable]) -> Vec<(usize, Vec<usize>)> {
        // A state lists indirect dependencies too, so an object has more of them than any that it depends on.
        let depth = |position: usize| objects[position].dependencies.as_ref().map_or(0, Vec::len);
        let mut upstream_first: Vec<usize> = (0..objects.len()).collect();
        upstream_first.sort_by_key(|position| depth(*position));
        let mut all = Vec::new();
        for position in upstream_first {
            let mut groups: Vec<&Vec<usize>> = objects[position].dependencies.iter().flatten().collect();
            // Take the deepest dependency first, since it may imply the others.
            groups.sort_by_key(|group| std::cmp::Reverse(group.first().map(|first| depth(*first))));
            let mut reached = BTreeSet::new();
            let mut added = Vec::new();
            self.reach(position, &mut reached);
            for group in groups {
                if group.iter().any(|member| reached.contains(member)) {
                    continue;
                }
                for &member in group {
                    if self.add(position, member) {
                        self.reach(member, &mut reached);
                        added.push(member);
                    }
                }
            }
            all.push((position, added));
        }
        all
    }

    /// Adds to `reached` the object `from`, and all that it refers to directly or indirectly.
    pub(super) fn reach(&self, from: usize, reached: &mut BTreeSet<usize>) {
        let mut open = vec![from];
        while let Some(next) = open.pop() {
            if reached.insert(next) {
                open.extend(&self.referents[next]);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_edge_closes_a_cycle_in_a_chain() {
        let mut graph = ReferenceGraph::new(6);
        assert!([(1, 0), (4, 3), (2, 1), (3, 2)].into_iter().all(|(from, to)| graph.add(from, to)));
        assert!(graph.has_path(4, 0) && !graph.has_path(0, 4) && !graph.has_path(4, 5));
        assert_eq!([graph.add(0, 4), graph.add(2, 2), graph.add(4, 0)], [false, false, true]);
    }
}
