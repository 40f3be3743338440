//! Orders the steps at one target by the [`Tier`]s of their objects: ranks that a type assigns where objects depend on
//! each other without references.
//!
//! These waits are only a convention of the target, so they come last, and one that would close a cycle is dropped. A write
//! [only follows](formwork_core_model::Plan::only_follows) an earlier write; a delete needs the steps that it waits for to succeed.

use super::early_deletes::{awaited, renumbered};
use super::request_index::RequestIndex;
use crate::graph::{Acyclic, topological_order};
use formwork_core_model::{Action, BaseRow, Path, RowRef, Step, Tier, Tree};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

/// The most waits of one rank. Beyond that, one step stands for all earlier ones, so that plans stay linear in size.
const MAX_WAITS: usize = 10_000;

/// A step and one that it waits for, as indices.
pub(super) type Wait = (usize, usize);

/// The steps of one row.
#[derive(Clone, Copy)]
struct RowSteps {
    /// The step that waits. A replacement must not delete its object before it can create the new one.
    first: usize,
    /// The step that others wait for, if they may.
    last: Option<usize>,
}

/// The members of one order, by their turn.
type Turns = BTreeMap<u8, Vec<RowSteps>>;

/// Adds the waits between tiers, and sorts the steps again.
pub(crate) fn order_by_tiers(index: &RequestIndex<'_>, steps: Vec<Step>, bases: &mut [BaseRow]) -> Vec<Step> {
    let tiers: Vec<(usize, Tier)> =
        steps.iter().enumerate().filter_map(|(at, step)| Some((at, tier_of(index, step)?))).collect();
    if tiers.len() < 2 {
        return steps;
    }
    let (deletes, writes): (Vec<_>, Vec<_>) =
        tiers.into_iter().partition(|(at, _)| matches!(steps[*at].action, Action::Delete { .. }));
    let mut waits = Vec::new();
    for turns in write_orders(&steps, &writes).into_iter().chain(delete_orders(&steps, &deletes)) {
        add_waits(&turns, &mut waits);
    }
    with_waits(steps, &waits, bases)
}

/// Adds the waits that close no cycle, and sorts the steps again.
pub(super) fn with_waits(mut steps: Vec<Step>, waits: &[Wait], bases: &mut [BaseRow]) -> Vec<Step> {
    if waits.is_empty() {
        return steps;
    }
    // Add the existing waits first, so that only a new one can be dropped for a cycle.
    let drafted = steps.iter().enumerate().flat_map(|(at, step)| awaited(step).map(move |on| (at, on)));
    let mut graph = Acyclic::new(steps.len());
    graph.extend(&drafted.collect::<Vec<_>>());
    let known: Vec<usize> = graph.all().iter().map(Vec::len).collect();
    graph.extend(waits);
    let ids: Vec<_> = steps.iter().map(|step| step.id).collect();
    for (at, step) in steps.iter_mut().enumerate() {
        step.after_steps.extend(graph.successors(at)[known[at]..].iter().map(|on| ids[*on]));
        step.after_steps.sort_unstable();
        step.after_steps.dedup();
    }
    renumbered(steps, &topological_order(graph.all()), bases)
}

/// The tier of the object that a step writes or removes.
fn tier_of(index: &RequestIndex<'_>, step: &Step) -> Option<Tier> {
    let rules = || index.rules_of(&step.type_name);
    match step.action {
        Action::Create | Action::Update | Action::Replace => {
            rules()?.tier(&|path| text_at(step.after.as_ref()?, path))
        }
        Action::Delete { replacing: false } => rules()?.tier(&|path| text_at(step.before.as_ref()?, path)),
        _ => None,
    }
}

/// The plain string at a path.
pub(super) fn text_at<L: Clone>(properties: &Tree<L>, path: &Path) -> Option<String> {
    Some(properties.at(path)?.as_plain()?.as_str()?.to_owned())
}

/// A row's write, with its tier.
struct Write {
    member: RowSteps,
    at: usize,
    tier: Tier,
    /// Whether it can be sent without any object of a higher rank.
    is_free: bool,
}

/// The orders of the writes, within each stack and target.
fn write_orders(steps: &[Step], writes: &[(usize, Tier)]) -> Vec<Turns> {
    let of_row: FxHashMap<&RowRef, (usize, Tier)> =
        writes.iter().map(|&(at, tier)| (&steps[at].row, (at, tier))).collect();
    // For each step, the highest rank that has to be written before it starts, and before it ends.
    let mut starts = vec![0; steps.len()];
    let mut ends = vec![0; steps.len()];
    let mut first: FxHashMap<&RowRef, usize> = FxHashMap::default();
    let mut groups: BTreeMap<_, Vec<Write>> = BTreeMap::new();
    for (at, step) in steps.iter().enumerate() {
        let needs = awaited(step).map(|on| if steps[on].row == step.row { starts[on] } else { ends[on] });
        starts[at] = needs.max().unwrap_or_default();
        ends[at] = awaited(step).map(|on| ends[on]).max().unwrap_or_default();
        if step.action == Action::Resolve {
            continue;
        }
        let Some(&(last, tier)) = of_row.get(&step.row) else { continue };
        ends[at] = ends[at].max(if tier.is_awaited { tier.rank } else { u8::MAX });
        let first = *first.entry(&step.row).or_insert(at);
        if at == last {
            // Nothing waits for a write that itself needs a higher rank, such as a load balancer's address. It would
            // hold up the objects of that rank.
            let member = RowSteps { first, last: (ends[at] == tier.rank).then_some(at) };
            let write = Write { member, at, tier, is_free: starts[at] <= tier.rank };
            groups.entry((&step.stack, &step.target.name)).or_default().push(write);
        }
    }
    groups.values().flat_map(|group| orders_of(group)).collect()
}

/// The orders among the writes of one stack and target.
///
/// Every write comes after the awaited writes of lower ranks. An awaited write also comes after the other
/// writes of lower ranks: like an admission webhook, its object could reject the very objects that serve
/// it.
fn orders_of(writes: &[Write]) -> Vec<Turns> {
    let mut all = Turns::new();
    for write in writes {
        all.entry(write.tier.rank).or_default().push(write.member);
    }
    let after_the_others = |rank: &u8| {
        let members = |is_wanted: &dyn Fn(&Write) -> bool| -> Vec<RowSteps> {
            writes
                .iter()
                .filter(|write| is_wanted(write))
                .map(|write| RowSteps { first: write.at, last: Some(write.at) })
                .collect()
        };
        let others = members(&|write| !write.tier.is_awaited && write.is_free && write.tier.rank < *rank);
        Turns::from([(0, others), (1, members(&|write| write.tier == Tier::awaited(*rank)))])
    };
    let later: Vec<Turns> = all.keys().map(after_the_others).collect();
    std::iter::once(all).chain(later).collect()
}

/// The orders of the deletes: one for each target and wave, across stacks.
fn delete_orders(steps: &[Step], deletes: &[(usize, Tier)]) -> Vec<Turns> {
    // Waves are waits too. They can be part of a cycle only if some step waits for a later wave of another stack.
    if steps.iter().any(|step| awaited(step).any(|on| steps[on].wave > step.wave)) {
        return Vec::new();
    }
    let mut orders: BTreeMap<_, Turns> = BTreeMap::new();
    for &(at, tier) in deletes {
        let turns = orders.entry((&steps[at].target.name, steps[at].wave)).or_default();
        turns.entry(u8::MAX - tier.rank).or_default().push(RowSteps { first: at, last: Some(at) });
    }
    orders.into_values().collect()
}

/// Makes each member wait for those of all earlier turns.
fn add_waits(turns: &Turns, waits: &mut Vec<Wait>) {
    let mut earlier: Vec<RowSteps> = Vec::new();
    for members in turns.values() {
        // To limit the number of waits, one earlier step waits for the rest, and stands in for them.
        if earlier.len() * members.len() > MAX_WAITS
            && let Some(gate) = earlier.pop()
        {
            waits.extend(earlier.iter().filter_map(|on| Some((gate.first, on.last?))));
            earlier = vec![gate];
        }
        for member in members {
            waits.extend(earlier.iter().filter_map(|on| Some((member.first, on.last?))));
        }
        earlier.extend(members.iter().filter(|member| member.last.is_some()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_tiers_wait_through_one_step() {
        let members = |steps: std::ops::Range<usize>| -> Vec<RowSteps> {
            steps.map(|at| RowSteps { first: at, last: Some(at) }).collect()
        };
        let mut waits = Vec::new();
        add_waits(&[(0, members(0..1000)), (1, members(1000..2000))].into(), &mut waits);
        let expected: Vec<Wait> =
            (0..999).map(|on| (999, on)).chain((1000..2000).map(|at| (at, 999))).collect();
        assert_eq!(waits, expected);
    }
}
