//! A graph as two arrays of integers, and Kahn's algorithm on it. Nothing here recurses: a chain of
//! a hundred thousand resources is an ordinary input.

use super::narrow;

/// For each node, the nodes it points to: compressed sparse rows.
#[derive(Clone, Debug)]
pub(crate) struct Csr {
    starts: Vec<u32>,
    targets: Vec<u32>,
}

/// A flag for each node that cannot be ordered, because it is on a cycle or depends on one.
#[derive(Clone, Debug)]
pub(crate) struct Stuck(pub(crate) Vec<bool>);

impl Csr {
    /// Builds a graph from its edges. Each node's targets keep the order of its edges.
    pub(crate) fn new(nodes: usize, edges: &[(u32, u32)]) -> Self {
        // A counting sort by source node: count the edges, sum up the offsets, and then place each edge.
        let mut starts = vec![0_u32; nodes + 1];
        for (from, _) in edges {
            starts[*from as usize + 1] += 1;
        }
        for node in 0..nodes {
            starts[node + 1] += starts[node];
        }
        let mut next = starts.clone();
        let mut targets = vec![0_u32; edges.len()];
        for (from, to) in edges {
            let slot = &mut next[*from as usize];
            targets[*slot as usize] = *to;
            *slot += 1;
        }
        Self { starts, targets }
    }

    /// How many nodes there are.
    pub(crate) fn len(&self) -> usize {
        self.starts.len() - 1
    }

    /// The nodes that a node points to.
    pub(crate) fn successors(&self, node: usize) -> &[u32] {
        &self.targets[self.starts[node] as usize..self.starts[node + 1] as usize]
    }

    /// The graph with every edge reversed. Each node's targets are in ascending order.
    pub(crate) fn reversed(&self) -> Self {
        let edges: Vec<(u32, u32)> = (0..self.len())
            .flat_map(|from| self.successors(from).iter().map(move |to| (*to, narrow(from))))
            .collect();
        Self::new(self.len(), &edges)
    }
}

/// Sorts topologically, dependencies first. The queue is first-in-first-out and starts in index order.
pub(crate) fn kahn(dependencies: &Csr) -> Result<Vec<u32>, Stuck> {
    let nodes = dependencies.len();
    let dependents = dependencies.reversed();
    let mut waiting: Vec<u32> = (0..nodes).map(|node| narrow(dependencies.successors(node).len())).collect();
    let mut order: Vec<u32> = (0..nodes).filter(|node| waiting[*node] == 0).map(narrow).collect();
    order.reserve(nodes - order.len());
    let mut head = 0;
    while let Some(&node) = order.get(head) {
        head += 1;
        for dependent in dependents.successors(node as usize) {
            let left = &mut waiting[*dependent as usize];
            *left -= 1;
            if *left == 0 {
                order.push(*dependent);
            }
        }
    }
    if order.len() == nodes {
        return Ok(order);
    }
    Err(Stuck(waiting.iter().map(|left| *left > 0).collect()))
}

/// Numbers the strongly connected components by Kosaraju's algorithm, and returns the number for each node.
pub(crate) fn components(graph: &Csr) -> Vec<u32> {
    const NONE: u32 = u32::MAX;
    let reversed = graph.reversed();
    let mut component = vec![NONE; graph.len()];
    for (number, root) in postorder(graph).into_iter().rev().enumerate() {
        let mut open = vec![root];
        while let Some(node) = open.pop() {
            if component[node as usize] == NONE {
                component[node as usize] = narrow(number);
                open.extend(reversed.successors(node as usize));
            }
        }
    }
    component
}

/// The nodes in depth-first postorder.
fn postorder(graph: &Csr) -> Vec<u32> {
    let mut seen = vec![false; graph.len()];
    let mut order = Vec::with_capacity(graph.len());
    for root in 0..graph.len() {
        let mut path = Vec::new();
        if !std::mem::replace(&mut seen[root], true) {
            path.push((root, 0));
        }
        while let Some((node, next)) = path.last_mut() {
            if let Some(to) = graph.successors(*node).get(*next) {
                *next += 1;
                if !std::mem::replace(&mut seen[*to as usize], true) {
                    path.push((*to as usize, 0));
                }
            } else {
                order.push(narrow(*node));
                path.pop();
            }
        }
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_reaches_each_other_is_one_component() {
        let graph = Csr::new(7, &[(0, 1), (1, 2), (2, 0), (2, 3), (3, 4), (4, 3), (5, 5)]);
        let found = components(&graph);
        assert!(found[0] == found[1] && found[1] == found[2]);
        assert_eq!(found[3], found[4]);
        let mut distinct = vec![found[0], found[3], found[5], found[6]];
        distinct.sort_unstable();
        distinct.dedup();
        assert_eq!(distinct.len(), 4);
    }

    #[test]
    fn a_long_chain_needs_no_stack() {
        let count = 200_000;
        let edges: Vec<(u32, u32)> =
            (1..count).map(|node| (node - 1, node)).chain([(count - 1, 0)]).collect();
        let found = components(&Csr::new(count as usize, &edges));
        assert!(found.iter().all(|component| *component == found[0]));
    }
}
