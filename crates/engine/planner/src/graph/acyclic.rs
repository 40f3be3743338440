//! A graph that accepts edges in order, and rejects each one that would close a cycle.

use super::{Csr, components, narrow};

/// The most edges that one [`Acyclic::extend`] follows within a strongly connected component to check for
/// cycles. Beyond this limit, all further new edges in that component are rejected.
const MAX_FOLLOWED: usize = 1 << 22;

/// A directed graph without cycles.
pub(crate) struct Acyclic {
    targets: Vec<Vec<usize>>,
}

impl Acyclic {
    /// A graph with this many nodes and no edges.
    pub(crate) fn new(nodes: usize) -> Self {
        Self { targets: vec![Vec::new(); nodes] }
    }

    /// The nodes that a node points to.
    pub(crate) fn successors(&self, node: usize) -> &[usize] {
        &self.targets[node]
    }

    /// The adjacency lists of all nodes.
    pub(crate) fn all(&self) -> &[Vec<usize>] {
        &self.targets
    }

    /// Adds edges, and returns those that it rejects because they would close a cycle. Takes linear time if
    /// none does.
    pub(crate) fn extend(&mut self, edges: &[(usize, usize)]) -> Vec<(usize, usize)> {
        // A cycle lies within one component of the graph with all edges added, so searches can stay inside
        // it.
        let known =
            self.targets.iter().enumerate().flat_map(|(from, all)| all.iter().map(move |to| (from, *to)));
        let all: Vec<_> =
            known.chain(edges.iter().copied()).map(|(from, to)| (narrow(from), narrow(to))).collect();
        let component = components(&Csr::new(self.targets.len(), &all));
        let mut search = ReachabilitySearch {
            seen_in: vec![0; component.len()],
            followed: vec![0; component.len()],
            component,
            round: 0,
        };
        let mut refused = Vec::new();
        for &(from, to) in edges {
            if search.may_reach(self, to, from) {
                refused.push((from, to));
            } else {
                self.targets[from].push(to);
            }
        }
        refused
    }
}

struct ReachabilitySearch {
    /// The strongly connected component of each node, counting both existing and candidate edges.
    component: Vec<u32>,
    /// The last round that saw each node.
    seen_in: Vec<usize>,
    round: usize,
    /// The number of edges followed so far, by component.
    followed: Vec<usize>,
}

impl ReachabilitySearch {
    /// Whether there is a path from `start` to `end`. Also `true` once the search has exceeded its limit.
    fn may_reach(&mut self, graph: &Acyclic, start: usize, end: usize) -> bool {
        self.round += 1;
        let mut open = vec![start];
        while let Some(node) = open.pop() {
            let is_seen = std::mem::replace(&mut self.seen_in[node], self.round) == self.round;
            if is_seen || self.component[node] != self.component[end] {
                continue;
            }
            let followed = &mut self.followed[self.component[end] as usize];
            if node == end || *followed > MAX_FOLLOWED {
                return true;
            }
            *followed += graph.successors(node).len();
            open.extend(graph.successors(node));
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_edge_that_closes_a_cycle_is_refused() {
        let mut graph = Acyclic::new(5);
        assert_eq!(graph.extend(&[(0, 1)]), []);
        assert_eq!(graph.extend(&[(1, 2), (2, 0), (0, 2), (3, 4), (4, 4)]), [(2, 0), (4, 4)]);
        assert_eq!(graph.successors(0), [1, 2]);
    }

    #[test]
    fn what_is_on_no_cycle_is_taken_however_long_others_were_searched() {
        let mut graph = Acyclic::new(50_001);
        graph.extend(&(1..50_000).map(|leaf| (0, leaf)).collect::<Vec<_>>());
        let back: Vec<_> = (1..=50_000).map(|leaf| (leaf, 0)).collect();
        assert_eq!(graph.extend(&back), back[..49_999]);
    }
}
