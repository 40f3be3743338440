//! Begins an operation: checks that its locks are free and that the rows which its plan is based on are unchanged,
//! takes its leases, and stores everything that it starts with.

use super::{commit, lease, objects, rows};
use crate::backend::{RowHead, StoreResult, Tables};
use crate::{Begin, Begun, DomainError, HistoryEntry, LeaseGuard, Link, Locks, ObjectWrite};
use formwork_core_model::{ErrorCode, Plan, RowRef, RowState, StackId, StepId};
use std::collections::BTreeSet;

/// Implements [`Store::begin`](crate::Store::begin). If a lock is held or the plan is outdated, nothing is written.
pub(crate) fn begin(tables: &mut dyn Tables, begin: Begin) -> StoreResult<Begun> {
    tables.rehearse(&mut |tables| {
        tables.held_leases()?;
        moved_row(tables, &begin.plan)?;
        begin.locks.used.iter().try_for_each(|(_, target, _)| tables.row_head(target).map(drop))?;
        begin.requires.iter().try_for_each(|id| tables.object(id).map(drop))?;
        store(tables, begin.clone()).map(drop)
    });
    if let Some(holder) = lease::blocker(tables, &begin.locks.wanted)? {
        return Ok(Begun::Held(holder));
    }
    // The plan is outdated if a row or a target has changed since it was made.
    if let Some(step) = moved_row(tables, &begin.plan)? {
        return Ok(Begun::Moved(step));
    }
    if let Some(step) = moved_target(tables, &begin)? {
        return Ok(Begun::Moved(step));
    }
    require_all(tables, &begin.requires)?;
    store(tables, begin).map(Begun::Running)
}

/// Takes the leases of an operation that has passed the checks, and stores it.
fn store(tables: &mut dyn Tables, begin: Begin) -> StoreResult<LeaseGuard> {
    let operation = &begin.operation.id;
    let leases = lease::leases_for(tables, operation, &begin.locks.wanted)?;
    let guard = lease::grant(tables, leases, operation, &begin.owner, begin.ttl_millis)?;
    tables.insert_operation(&begin.operation, &begin.plan)?;
    let mut history = begin.history;
    history.extend(HistoryEntry::of_stacks(&begin.operation));
    tables.insert_history(operation, &history)?;
    for (slot, sealed) in &begin.slots {
        tables.insert_slot(operation, slot, sealed)?;
    }
    for row in begin.new_rows {
        rows::insert(tables, &guard, row)?;
    }
    rows::claim_all(tables, &begin.claims)?;
    commit::append(tables, operation, &[begin.started])?;
    tables.append_events(&begin.events)?;
    write_objects(tables, begin.objects, &begin.operation.stacks)?;
    for record in &begin.audit {
        tables.append_audit(record)?;
    }
    Ok(guard)
}

/// Fails if one of the objects is missing.
fn require_all(tables: &mut dyn Tables, ids: &[String]) -> StoreResult<()> {
    tables.rehearse(&mut |tables| ids.iter().try_for_each(|id| tables.object(id).map(drop)));
    for id in ids {
        if tables.object(id)?.is_none() {
            return Err(DomainError::NotFound { id: id.clone() }.into());
        }
    }
    Ok(())
}

/// The first step whose row has changed since planning.
fn moved_row(tables: &mut dyn Tables, plan: &Plan) -> StoreResult<Option<StepId>> {
    plan.first_moved(|stack| {
        let heads = tables.row_heads(stack)?.into_iter();
        Ok(heads.map(|RowHead { id, label, revision, .. }| RowState { id, label, revision }).collect())
    })
}

/// A step whose target has changed since planning, or that deletes a target which has gained a resource.
fn moved_target(tables: &mut dyn Tables, begin: &Begin) -> StoreResult<Option<StepId>> {
    let Locks { used, deleted, .. } = &begin.locks;
    for (step, target, revision) in used {
        if tables.row_head(target)?.is_none_or(|head| head.revision != *revision) {
            return Ok(Some(*step));
        }
    }
    if deleted.is_empty() {
        return Ok(None);
    }
    let planned = rows_of(&begin.plan);
    for (step, target) in deleted {
        let Some(target) = tables.row(target)? else { return Ok(Some(*step)) };
        // The operation holds no stack yet, so none is left out.
        let referrers = tables.foreign_referrers(&target, &begin.operation.id, usize::MAX)?;
        if referrers.into_iter().any(|from| !planned.contains(&RowRef::Existing(from.row))) {
            return Ok(Some(*step));
        }
    }
    Ok(None)
}

fn rows_of(plan: &Plan) -> BTreeSet<&RowRef> {
    plan.steps.iter().map(|step| &step.row).collect()
}

/// Writes the objects of an operation on `stacks`, unless that leaves a [needed](Link::needs) one missing.
fn write_objects(tables: &mut dyn Tables, writes: Vec<ObjectWrite>, stacks: &[StackId]) -> StoreResult<()> {
    let mut needed = Vec::new();
    let mut deleted = Vec::new();
    for write in &writes {
        let links = match write {
            ObjectWrite::Insert(object) => &object.links,
            ObjectWrite::Update(change) => &change.links,
            ObjectWrite::Delete { id } => {
                deleted.push(id.clone());
                continue;
            }
        };
        needed.extend(links.iter().filter(|link| link.field == Link::NEEDS).map(|link| link.to.clone()));
    }
    objects::write_all(tables, writes)?;
    tables
        .rehearse(&mut |tables| deleted.iter().try_for_each(|id| tables.links_to(id, usize::MAX).map(drop)));
    require_all(tables, &needed)?;
    // An object cannot be deleted while a stack outside this operation needs it.
    for id in deleted {
        let is_foreign = |from: &str| stacks.iter().all(|stack| stack.as_str() != from);
        let links = tables.links_to(&id, usize::MAX)?;
        if links.iter().any(|(from, _, field)| field == Link::NEEDS && is_foreign(from)) {
            let code = ErrorCode::PlanOutdated.as_str().to_owned();
            let message = "Another stack has begun to use something that the plan deletes. Plan again.";
            return Err(DomainError::Refused { code, message: message.to_owned(), meta: None }.into());
        }
    }
    Ok(())
}
