//! A graph that takes as many edges as it can without a cycle, the earlier ones first.

use super::{Csr, components, narrow};

/// How many edges one [`Acyclic::extend`] may follow among nodes that reach each other, to tell which new edges
/// between them can stay. Beyond it none do.
const MOST_FOLLOWED: usize = 1 << 22;

/// A directed graph without cycles.
pub(crate) struct Acyclic {
    targets: Vec<Vec<usize>>,
}

impl Acyclic {
    /// So many nodes without edges.
    pub(crate) fn new(nodes: usize) -> Self {
        Self { targets: vec![Vec::new(); nodes] }
    }

    /// The nodes that a node points to.
    pub(crate) fn of(&self, node: usize) -> &[usize] {
        &self.targets[node]
    }

    /// The same of each node.
    pub(crate) fn all(&self) -> &[Vec<usize>] {
        &self.targets
    }

    /// Adds edges, and answers with those that would have closed a cycle. Linear where there are none.
    pub(crate) fn extend(&mut self, edges: &[(usize, usize)]) -> Vec<(usize, usize)> {
        let known =
            self.targets.iter().enumerate().flat_map(|(from, all)| all.iter().map(move |to| (from, *to)));
        let all: Vec<_> =
            known.chain(edges.iter().copied()).map(|(from, to)| (narrow(from), narrow(to))).collect();
        let component = components(&Csr::new(self.targets.len(), &all));
        let mut search = Search {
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

struct Search {
    /// With all edges, those to come included: a cycle stays within one.
    component: Vec<u32>,
    /// The last round that saw each node.
    seen_in: Vec<usize>,
    round: usize,
    /// By component.
    followed: Vec<usize>,
}

impl Search {
    fn may_reach(&mut self, graph: &Acyclic, start: usize, end: usize) -> bool {
        self.round += 1;
        let mut open = vec![start];
        while let Some(node) = open.pop() {
            let is_seen = std::mem::replace(&mut self.seen_in[node], self.round) == self.round;
            if is_seen || self.component[node] != self.component[end] {
                continue;
            }
            let followed = &mut self.followed[self.component[end] as usize];
            if node == end || *followed > MOST_FOLLOWED {
                return true;
            }
            *followed += graph.of(node).len();
            open.extend(graph.of(node));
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
        assert_eq!(graph.of(0), [1, 2]);
    }

    #[test]
    fn what_is_on_no_cycle_is_taken_however_long_others_were_searched() {
        let mut graph = Acyclic::new(50_001);
        graph.extend(&(1..50_000).map(|leaf| (0, leaf)).collect::<Vec<_>>());
        let back: Vec<_> = (1..=50_000).map(|leaf| (leaf, 0)).collect();
        assert_eq!(graph.extend(&back), back[..49_999]);
    }
}
