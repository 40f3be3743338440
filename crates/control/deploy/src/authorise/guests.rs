//! Records which stacks are guests at a shared target.
//!
//! A guest gives nobody a right to the target, and its owners keep using it. Otherwise the permission to use a target
//! would be enough to take it over, or to shut its owners out. A new configuration reaches the guests, so it needs a
//! right to them.

use super::derive::uses_target;
use super::rules::may_all;
use super::{AuthorisedCaller, Effect};
use formwork_access::stacks::APPLY;
use formwork_core_model::{Plan, Row, StackId, is_target_stack};
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectWrite, Reader, Record, StoredRecord};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// For each stack, the labels of the targets at which it became a guest. It may have left them since.
pub(super) type Guests = BTreeMap<StackId, BTreeSet<String>>;

/// The record of a stack that is a guest somewhere.
#[derive(Serialize, Deserialize)]
struct GuestDoc {
    stack: StackId,
    targets: BTreeSet<String>,
}

impl Record for GuestDoc {
    const TYPE: &'static str = "target_guest";
    const REMEDY: &'static str = "restore a backup, or have an admin destroy its stack";
}

/// A stack that gets its first object at a target.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Arrival<'p> {
    stack: &'p StackId,
    target: &'p str,
    /// The label of the stack from which the object moves, if it is at the target already.
    from: Option<&'p str>,
}

/// Reads which of these stacks are guests.
pub(super) async fn guests_among(reader: &dyn Reader, stacks: &[&StackId]) -> Result<Guests, ControlError> {
    let ids: Vec<String> = stacks.iter().copied().map(record_id).collect();
    let records = reader.objects_by_id(&ids).await?.into_values().map(GuestDoc::decode);
    Ok(guests_in(&records.collect::<Result<Vec<_>, _>>()?))
}

fn guests_in(records: &[StoredRecord<GuestDoc>]) -> Guests {
    records.iter().map(|record| (record.doc.stack.clone(), record.doc.targets.clone())).collect()
}

/// The write that deletes a stack's record.
pub fn forgotten_guest(stack: &StackId) -> ObjectWrite {
    ObjectWrite::Delete { id: record_id(stack) }
}

impl AuthorisedCaller {
    /// The writes that record at which targets a plan's stacks arrive as guests.
    pub(crate) async fn guest_writes(
        &self,
        plan: &Plan,
        rows: &[Row],
    ) -> Result<Vec<ObjectWrite>, ControlError> {
        let mut arrivals = arrivals(plan, rows);
        arrivals.retain(|arrival| self.authoriser.services.conventions.shares_targets(arrival.stack));
        if arrivals.is_empty() {
            return Ok(Vec::new());
        }
        let query = GuestDoc::query().in_project(&self.project);
        let records = GuestDoc::list(&*self.authoriser.services.reader, &query).await?.items;
        let before = guests_in(&records);
        // A stack is a guest at a target only if all of its arrivals there are as a guest.
        let mut are_guests: BTreeMap<(&StackId, &str), bool> = BTreeMap::new();
        for arrival in &arrivals {
            let is_guest = self.is_guest(arrival, &before).await?;
            *are_guests.entry((arrival.stack, arrival.target)).or_insert(true) &= is_guest;
        }
        let mut after = Guests::new();
        for ((stack, target), is_guest) in are_guests {
            let targets =
                after.entry(stack.clone()).or_insert_with(|| before.get(stack).cloned().unwrap_or_default());
            targets.remove(target);
            if is_guest {
                targets.insert(target.to_owned());
            }
        }
        let mut writes = Vec::new();
        for (stack, targets) in after {
            // An existing record is replaced by a delete and an insert.
            let earlier = records.iter().find(|record| record.doc.stack == stack);
            if earlier.is_some() {
                writes.push(forgotten_guest(&stack));
            }
            if !targets.is_empty() {
                let doc = GuestDoc { stack, targets };
                let mut object = doc.new_object(&record_id(&doc.stack), Some(&self.project));
                if let Some(earlier) = earlier {
                    object.doc = earlier.original.rewritten(&doc);
                }
                writes.push(ObjectWrite::Insert(object));
            }
        }
        Ok(writes)
    }

    /// Whether a stack arrives at a target as a guest. An object that moves keeps the status of its old stack.
    async fn is_guest(&self, arrival: &Arrival<'_>, guests: &Guests) -> Result<bool, ControlError> {
        let target = arrival.target;
        if let Some(label) = arrival.from {
            let source = self.authoriser.services.conventions.stack_id(&self.project, label);
            return Ok(guests.get(&source).is_some_and(|targets| targets.contains(target)));
        }
        if !may_all(self, &self.project, &[APPLY]) {
            return Ok(!self.would_allow(Effect::ChangeTarget(target.to_owned())).await?);
        }
        // At a target that has only guests, the new stack is a guest too. If `web` became the only user of a target
        // where `db` is a guest, the permission to apply `web` would imply the permission to use that target.
        if !guests.values().any(|targets| targets.contains(target)) {
            return Ok(false);
        }
        let mut usage = self.usage.lock().await;
        self.authoriser.find_usage(&self.project, &mut usage, [target.to_owned()].into()).await?;
        Ok(usage.guests.contains_key(target) && !usage.users.contains_key(target))
    }
}

/// The stacks that a plan brings to targets at which they have no object yet.
fn arrivals<'p>(plan: &'p Plan, rows: &[Row]) -> BTreeSet<Arrival<'p>> {
    let mut arrivals = BTreeSet::new();
    for step in plan.steps.iter().filter(|step| !is_target_stack(&step.stack)) {
        let from =
            step.move_source().filter(|source| source.target.is_none()).and_then(|source| source.stack);
        let target = step.target.name.as_str();
        if !target.is_empty() && (from.is_some() || uses_target(step)) {
            arrivals.insert(Arrival { stack: &step.stack, target, from });
        }
    }
    let live = rows.iter().filter(|row| row.is_live());
    let present: BTreeSet<(&str, &str)> =
        live.filter_map(|row| Some((row.stack.as_str(), row.target()?.as_str()))).collect();
    arrivals.retain(|arrival| !present.contains(&(arrival.stack.as_str(), arrival.target)));
    arrivals
}

fn record_id(stack: &StackId) -> String {
    format!("tgg_{stack}")
}
