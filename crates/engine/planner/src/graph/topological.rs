//! Sorts indices by the indices that must precede them.

use super::narrow;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Sorts the indices topologically: each comes after those in its `before` list, and otherwise in ascending
/// order. A cycle, which only a damaged state contains, is broken at the lowest remaining index.
pub(crate) fn topological_order(before: &[Vec<usize>]) -> Vec<usize> {
    let count = before.len();
    let mut waiting: Vec<usize> = before.iter().map(Vec::len).collect();
    let mut freed = vec![Vec::new(); count];
    for (at, list) in before.iter().enumerate() {
        for on in list {
            freed[*on].push(at);
        }
    }
    let mut ready: BinaryHeap<Reverse<u32>> =
        (0..count).filter(|at| waiting[*at] == 0).map(|at| Reverse(narrow(at))).collect();
    let mut done = vec![false; count];
    let mut order = Vec::with_capacity(count);
    let mut next = 0;
    while order.len() < count {
        // If nothing is ready, the remaining indices contain a cycle.
        let Some(chosen) = ready.pop().map(|Reverse(at)| at as usize).or_else(|| {
            next += (next..count).take_while(|at| done[*at]).count();
            (next < count).then_some(next)
        }) else {
            break;
        };
        if std::mem::replace(&mut done[chosen], true) {
            continue;
        }
        order.push(chosen);
        for at in &freed[chosen] {
            waiting[*at] = waiting[*at].saturating_sub(1);
            if waiting[*at] == 0 && !done[*at] {
                ready.push(Reverse(narrow(*at)));
            }
        }
    }
    order
}
