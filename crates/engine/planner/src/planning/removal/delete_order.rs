//! Orders the deletes of undeclared rows and deposed objects. An object is deleted before the objects that it refers
//! to. Otherwise rows are deleted in reverse order of declaration, and deposed objects after them (before them in a
//! destroy).
//!
//! The steps of a stack run in waves: writes, then deletes, then the cleanups of deposed objects.

use super::{CLEANUPS, RemovalPlanner};
use crate::graph::{Csr, components, narrow, topological_order};
use crate::planning::draft::CleanupDraft;
use crate::planning::edges::reached_through;
use formwork_core_model::{Json, OperationKind, Row, StackId, StepId, Stored, TargetRev};
use formwork_secret::for_each_text;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// A row or deposed object that the plan removes.
enum Removal<'a> {
    /// A row, as an index into the request's.
    Row(usize),
    /// A deposed object.
    Object(Box<CleanupDraft<'a>>),
}

impl<'a> RemovalPlanner<'_, '_, 'a> {
    /// Adds the steps that remove undeclared rows and deposed objects. Those of a row wait for its `records`.
    pub(super) fn add_removals(&mut self, records: &FxHashMap<usize, Vec<StepId>>) {
        let going = self.removal_order();
        let removals = self.removals(going);
        let freed = self.cross_stack_referrers(removals.iter().map(Removal::row));
        let before = self.predecessors(&removals);
        let mut steps: Vec<Option<StepId>> = vec![None; removals.len()];
        // For each removal, the stacks in which it is or waits for a cleanup-wave step, even through other
        // stacks.
        let mut late: Vec<BTreeSet<usize>> = vec![BTreeSet::new(); removals.len()];
        let mut removals: Vec<Option<Removal<'_>>> = removals.into_iter().map(Some).collect();
        for at in topological_order(&before) {
            let (step, row) = match removals[at].take() {
                Some(Removal::Row(row)) => (self.removal(row), row),
                Some(Removal::Object(cleanup)) => {
                    let row = cleanup.row;
                    (Some(self.cleanup(*cleanup)), row)
                }
                None => continue,
            };
            let Some(mut step) = step else { continue };
            step.after_steps.extend(self.draft.resolving.get(&row));
            step.after_steps.extend(records.get(&row).into_iter().flatten());
            step.after_steps.extend(freed.get(&row).into_iter().flatten());
            let mut behind = BTreeSet::new();
            for on in before[at].iter().filter(|on| steps[**on].is_some()) {
                behind.extend(&late[*on]);
                step.after_steps.extend(steps[*on]);
            }
            // A step cannot be in an earlier wave of its stack than a step that it waits for.
            if let Some(stack) = self.index.row_stacks[row] {
                if behind.contains(&stack) {
                    step.wave = step.wave.max(CLEANUPS);
                }
                if step.wave == CLEANUPS {
                    behind.insert(stack);
                }
            }
            late[at] = behind;
            steps[at] = Some(self.draft.push(step, Some(row)));
        }
    }

    /// All removals, in the order that they would have without any references.
    fn removals(&mut self, going: Vec<usize>) -> Vec<Removal<'a>> {
        // Cleanups were queued in dependency order, so reversing them puts dependents first.
        let objects = std::mem::take(&mut self.draft.cleanups)
            .into_iter()
            .rev()
            .map(|cleanup| Removal::Object(Box::new(cleanup)));
        let rows = going.into_iter().map(Removal::Row);
        if self.index.request.kind == OperationKind::Delete {
            objects.chain(rows).collect()
        } else {
            rows.chain(objects).collect()
        }
    }

    /// For each removal, the removals that must precede it because they refer to it.
    fn predecessors(&self, removals: &[Removal<'_>]) -> Vec<Vec<usize>> {
        let mut before = vec![Vec::new(); removals.len()];
        let through = self.order_by_references(removals, &mut before);
        self.order_by_dependents(removals, &mut before);
        order_by_sent_ids(removals, self.index.request.rows, &mut before);
        order_by_targets(removals, self.index.request.rows, &mut before);
        order_by_attachments(&through, &mut before);
        before
    }

    /// Orders by the stored references: a row is deleted before the rows that it refers to. It also
    /// precedes a deposed object of such a row if it still mentions that object's id.
    ///
    /// Returns the `attachesTo` edges separately, as pairs of a removal and one that should precede it.
    fn order_by_references(
        &self,
        removals: &[Removal<'_>],
        before: &mut [Vec<usize>],
    ) -> Vec<(usize, usize)> {
        let mut reached = Vec::new();
        let rows = self.index.request.rows;
        let mut of_row: FxHashMap<usize, Vec<usize>> = FxHashMap::default();
        for (at, one) in removals.iter().enumerate() {
            of_row.entry(one.row()).or_default().push(at);
        }
        for (at, one) in removals.iter().enumerate() {
            let Removal::Row(referrer) = one else { continue };
            let named = rows[*referrer].references.iter().filter_map(|id| self.index.row_index.get(id));
            let others = named.filter(|row| *row != referrer).filter_map(|row| of_row.get(row)).flatten();
            let through = reached_through(self.index, *referrer);
            let mut sent = None;
            for other in others {
                if matches!(removals[*other], Removal::Row(row) if through.contains(&row)) {
                    reached.push((at, *other));
                    continue;
                }
                let is_named = match &removals[*other] {
                    Removal::Row(_) => true,
                    Removal::Object(cleanup) => {
                        let sent = sent.get_or_insert_with(|| sent_by(&rows[*referrer]));
                        sent.iter().any(|sent| mentions(sent, cleanup.object.native_id.as_str()))
                    }
                };
                if is_named {
                    before[*other].push(at);
                }
            }
        }
        reached
    }

    /// Orders by the declaration: the deposed objects of a resource's dependents are deleted before its own.
    fn order_by_dependents(&self, removals: &[Removal<'_>], before: &mut [Vec<usize>]) {
        let node = |one: &Removal<'_>| match one {
            Removal::Object(cleanup) => cleanup.node,
            Removal::Row(_) => None,
        };
        let mut of_node: FxHashMap<u32, Vec<usize>> = FxHashMap::default();
        for (at, one) in removals.iter().enumerate() {
            if let Some(node) = node(one) {
                of_node.entry(node).or_default().push(at);
            }
        }
        if of_node.is_empty() {
            return;
        }
        let dependents = self.draft.links.nodes.reversed();
        for (at, one) in removals.iter().enumerate() {
            let nodes = node(one).map_or(&[][..], |node| dependents.successors(node as usize));
            before[at].extend(nodes.iter().filter_map(|node| of_node.get(node)).flatten());
        }
    }
}

impl Removal<'_> {
    fn row(&self) -> usize {
        match self {
            Self::Row(row) => *row,
            Self::Object(cleanup) => cleanup.row,
        }
    }
}

/// Adds the `attachesTo` edges, which delete an object after the one that it is reached through. Skips any
/// edge that is on a cycle.
fn order_by_attachments(through: &[(usize, usize)], before: &mut [Vec<usize>]) {
    if through.is_empty() {
        return;
    }
    let strict = before.iter().enumerate().flat_map(|(at, all)| all.iter().map(move |on| (at, *on)));
    let all: Vec<(u32, u32)> =
        strict.chain(through.iter().copied()).map(|(at, on)| (narrow(at), narrow(on))).collect();
    let component = components(&Csr::new(before.len(), &all));
    for (at, on) in through.iter().filter(|(at, on)| component[*at] != component[*on]) {
        before[*at].push(*on);
    }
}

/// Orders by the sent properties: a deposed object is deleted before the objects whose ids it contains.
fn order_by_sent_ids(removals: &[Removal<'_>], rows: &[Row], before: &mut [Vec<usize>]) {
    let mut of_id: FxHashMap<&str, Vec<usize>> = FxHashMap::default();
    for (at, one) in removals.iter().enumerate() {
        let id = match one {
            Removal::Row(row) => rows[*row].current.as_ref().map(|object| &object.native_id),
            Removal::Object(cleanup) => Some(&cleanup.object.native_id),
        };
        if let Some(id) = id {
            of_id.entry(id.as_str()).or_default().push(at);
        }
    }
    for (at, one) in removals.iter().enumerate() {
        let Removal::Object(cleanup) = one else { continue };
        for_each_text(&cleanup.object.sent.comparable(), &mut |text| {
            for named in of_id.get(text).into_iter().flatten().filter(|named| **named != at) {
                before[*named].push(at);
            }
        });
    }
}

/// Deletes objects before their target, whose configuration the calls need.
fn order_by_targets(removals: &[Removal<'_>], rows: &[Row], before: &mut [Vec<usize>]) {
    let mut targets: FxHashMap<(&StackId, &str), usize> = FxHashMap::default();
    for (at, one) in removals.iter().enumerate() {
        if let Removal::Row(row) = one
            && rows[*row].is_target()
        {
            targets.insert((&rows[*row].stack, rows[*row].label.as_str()), at);
        }
    }
    if targets.is_empty() {
        return;
    }
    for (at, one) in removals.iter().enumerate() {
        let row = &rows[one.row()];
        let of_row = || {
            let current = row.current.as_ref().map(|object| &object.target);
            current.into_iter().chain(row.intent.as_ref().map(|intent| &intent.target)).collect()
        };
        let lives_at: Vec<&TargetRev> = match one {
            Removal::Row(_) => of_row(),
            Removal::Object(cleanup) => vec![&cleanup.object.target],
        };
        let on = lives_at.iter().filter_map(|target| targets.get(&(&row.stack, target.name.as_str())));
        on.filter(|target| **target != at).for_each(|target| before[*target].push(at));
    }
}

/// The properties sent for a row's object and by its open intent.
fn sent_by(row: &Row) -> Vec<Json> {
    let current = row.current.as_ref().map(|object| &object.sent);
    let called = row.intent.as_ref().map(|intent| &intent.sent);
    current.into_iter().chain(called).map(Stored::comparable).collect()
}

/// Whether any string in the value contains `id`.
fn mentions(value: &Json, id: &str) -> bool {
    let mut found = false;
    for_each_text(value, &mut |text| found |= text.contains(id));
    found
}
