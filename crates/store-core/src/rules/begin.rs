//! Beginning an operation: leases, bases, and everything it starts with.

use super::{commit, lease, objects, rows};
use crate::backend::{RowHead, Stored, Tables};
use crate::{Begin, Begun, DomainError};
use formwork_model::RowState;

/// [`Store::begin`](crate::Store::begin).
pub(crate) fn begin(tables: &mut dyn Tables, begin: Begin) -> Stored<Begun> {
    let leases = match lease::free_leases(tables, &begin.operation.stacks)? {
        Ok(leases) => leases,
        Err(holder) => return Ok(Begun::Held(holder)),
    };
    let states = |stack: &_| {
        let heads = tables.row_heads(stack)?.into_iter();
        Stored::Ok(
            heads.map(|RowHead { id, label, revision, .. }| RowState { id, label, revision }).collect(),
        )
    };
    if let Some(step) = begin.plan.first_moved(states)? {
        return Ok(Begun::Moved(step));
    }
    for id in begin.requires {
        if tables.object(&id)?.is_none() {
            return Err(DomainError::NotFound { id }.into());
        }
    }
    let operation = &begin.operation.id;
    let guard = lease::grant(tables, leases, operation, &begin.owner, begin.ttl_millis)?;
    tables.insert_operation(&begin.operation, &begin.plan)?;
    for (slot, sealed) in &begin.slots {
        tables.insert_slot(operation, slot, sealed)?;
    }
    for row in begin.new_rows {
        rows::insert(tables, &guard, row)?;
    }
    for claim in begin.claims {
        rows::claim(tables, claim)?;
    }
    commit::append(tables, operation, &[begin.started])?;
    for event in &begin.events {
        tables.append_event(event)?;
    }
    objects::write_all(tables, begin.objects)?;
    for record in &begin.audit {
        tables.append_audit(record)?;
    }
    Ok(Begun::Running(guard))
}
