//! The graph of references between linked objects, which stays free of cycles.

use super::Linkable;
use std::collections::BTreeSet;

/// For each object, those that it refers to.
#[derive(Debug)]
pub(super) struct ReferenceGraph(Vec<BTreeSet<usize>>);

impl ReferenceGraph {
    /// A graph of this many objects, without references.
    pub(super) fn new(objects: usize) -> Self {
        Self(vec![BTreeSet::new(); objects])
    }

    /// Adds an edge, unless it would close a cycle. Returns whether the edge is there.
    pub(super) fn add(&mut self, from: usize, to: usize) -> bool {
        if self.0[from].contains(&to) {
            return true;
        }
        let mut reached = BTreeSet::new();
        self.reach(to, &mut reached);
        !reached.contains(&from) && self.0[from].insert(to)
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
                open.extend(&self.0[next]);
            }
        }
    }
}
