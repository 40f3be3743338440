//! Finds a shortest cycle in a graph, so that the error names as few resources as possible.

use super::{Csr, Stuck, narrow};
use std::collections::VecDeque;

/// The most edges that the search visits before it returns the shortest cycle found so far. Only graphs with
/// many thousands of entangled resources reach this limit.
const MAX_VISITS: usize = 20_000_000;

/// The nodes of a shortest cycle: each points to the next, and the last to the first. Among equally short
/// cycles, the one that starts at the lowest index is chosen.
///
/// Searches breadth-first from each node in turn. That node is then removed, along with every node that
/// cannot be on a cycle without it, so a simple ring is searched only once.
pub(crate) fn shortest_cycle(dependencies: &Csr, stuck: &Stuck) -> Vec<u32> {
    let mut search = CycleSearch::new(dependencies, &stuck.0);
    let mut best: Vec<u32> = Vec::new();
    for start in 0..dependencies.len() {
        if !search.alive[start] {
            continue;
        }
        let limit = if best.is_empty() { usize::MAX } else { best.len() };
        if let Some(cycle) = search.shortest_through(start, limit) {
            best = cycle;
        }
        // Self-references are reported separately, so no cycle is shorter than two.
        if best.len() == 2 || (search.visits > MAX_VISITS && !best.is_empty()) {
            break;
        }
        search.remove(start);
    }
    best
}

struct CycleSearch<'a> {
    forward: &'a Csr,
    backward: Csr,
    alive: Vec<bool>,
    /// Live nodes that each live node points to.
    outgoing: Vec<u32>,
    /// Live nodes that point to each live node.
    incoming: Vec<u32>,
    /// For each node, the last search that reached it (as its start node plus one) and its predecessor there.
    reached: Vec<(u32, u32)>,
    visits: usize,
}

impl<'a> CycleSearch<'a> {
    /// Starts with the nodes that could not be sorted, and removes those that cannot be on a cycle.
    fn new(forward: &'a Csr, stuck: &[bool]) -> Self {
        let backward = forward.reversed();
        let live = |targets: &[u32]| narrow(targets.iter().filter(|node| stuck[**node as usize]).count());
        let outgoing = (0..forward.len()).map(|node| live(forward.successors(node))).collect();
        let incoming = (0..forward.len()).map(|node| live(backward.successors(node))).collect();
        let mut search = Self {
            forward,
            backward,
            alive: stuck.to_vec(),
            outgoing,
            incoming,
            reached: vec![(0, 0); forward.len()],
            visits: 0,
        };
        let dead: Vec<usize> = (0..forward.len()).filter(|node| search.is_dead_end(*node)).collect();
        for node in dead {
            search.remove(node);
        }
        search
    }

    /// Whether a live node cannot be on a cycle.
    fn is_dead_end(&self, node: usize) -> bool {
        self.alive[node] && (self.outgoing[node] == 0 || self.incoming[node] == 0)
    }

    /// A shortest cycle through `start` of fewer than `limit` nodes.
    fn shortest_through(&mut self, start: usize, limit: usize) -> Option<Vec<u32>> {
        let mark = narrow(start) + 1;
        let mut queue = VecDeque::from([(start, 1_usize)]);
        while let Some((node, length)) = queue.pop_front() {
            if length >= limit {
                return None;
            }
            for next in self.forward.successors(node) {
                self.visits += 1;
                let next = *next as usize;
                if next == start {
                    return Some(self.path(start, node));
                }
                if self.alive[next] && self.reached[next].0 != mark {
                    self.reached[next] = (mark, narrow(node));
                    queue.push_back((next, length + 1));
                }
            }
        }
        None
    }

    /// The path from `start` to `end` that the current search took.
    fn path(&self, start: usize, end: usize) -> Vec<u32> {
        let mut path = vec![narrow(end)];
        let mut node = end;
        while node != start {
            node = self.reached[node].1 as usize;
            path.push(narrow(node));
        }
        path.reverse();
        path
    }

    /// Removes a node, and every node that cannot be on a cycle without it.
    fn remove(&mut self, node: usize) {
        let mut to_remove = vec![node];
        while let Some(node) = to_remove.pop() {
            if !std::mem::take(&mut self.alive[node]) {
                continue;
            }
            for next in self.forward.successors(node) {
                self.incoming[*next as usize] = self.incoming[*next as usize].saturating_sub(1);
                if self.is_dead_end(*next as usize) {
                    to_remove.push(*next as usize);
                }
            }
            for previous in self.backward.successors(node) {
                self.outgoing[*previous as usize] = self.outgoing[*previous as usize].saturating_sub(1);
                if self.is_dead_end(*previous as usize) {
                    to_remove.push(*previous as usize);
                }
            }
        }
    }
}
