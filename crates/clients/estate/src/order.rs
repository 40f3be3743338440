//! Works on several roots side by side, each after those that it waits for.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The results of some roots.
pub(crate) type Results<T> = BTreeMap<usize, Rc<T>>;

/// Runs `work` for each root, at most `limit` at once, with the results of those that come `before` it. Returns the results
/// so that each follows those, in an order that does not depend on timing. The roots must have no cycle.
pub(crate) async fn in_order<T>(
    roots: &BTreeSet<usize>,
    before: impl Fn(usize) -> BTreeSet<usize>,
    limit: usize,
    work: impl AsyncFn(usize, Results<T>) -> T,
) -> Vec<(usize, T)> {
    let mut waiting: BTreeMap<usize, BTreeSet<usize>> =
        roots.iter().map(|at| (*at, &before(*at) & roots)).collect();
    let mut results = Results::new();
    let mut depths: BTreeMap<usize, usize> = BTreeMap::new();
    let mut running = FuturesUnordered::new();
    let work = &work;
    loop {
        let is_ready =
            |_: &usize, earlier: &mut BTreeSet<usize>| earlier.iter().all(|at| results.contains_key(at));
        for (at, earlier) in waiting.extract_if(.., is_ready).take(limit - running.len()) {
            depths.insert(at, earlier.iter().map(|own| depths[own] + 1).max().unwrap_or(0));
            let earlier: Results<T> = earlier.iter().map(|own| (*own, Rc::clone(&results[own]))).collect();
            running.push(async move { (at, work(at, earlier).await) });
        }
        let Some((at, result)) = running.next().await else { break };
        results.insert(at, Rc::new(result));
    }
    let mut all: Vec<_> =
        results.into_iter().filter_map(|(at, own)| Some((at, Rc::into_inner(own)?))).collect();
    all.sort_by_key(|(at, _)| depths[at]);
    all
}
