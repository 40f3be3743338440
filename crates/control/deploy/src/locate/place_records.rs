//! Changes the scope records of targets: in the commit that begins an operation, and in the one that ends it.
//!
//! Nothing else replaces the recorded scope of a target that has resources. The engine only fills in a missing one.
//!
//! `Arrivals` lists the changes of targets' scopes. A released target may lead to any place once it is reconfigured.

use super::Locator;
use super::displacement::Displacements;
use super::places::{Arrival, Places, Reason, known};
use crate::shared::targets::is_target_named;
use formwork_core_model::{Action, Json, Plan, ProjectId, Row, RowId, TargetAddress, is_target_stack};
use formwork_engine::{Ending, ScopeRecord};
use formwork_plugin::Scope;
use formwork_services::error::ControlError;
use formwork_store_core::{DomainError, DomainTx, ObjectWrite, Reader, StoreError};
use std::collections::BTreeSet;

impl Locator {
    /// The writes to scope records when a plan starts, so that a user has to accept a new place only once. `minted`
    /// has the ids of the plan's new rows.
    pub(crate) async fn place_writes(
        &self,
        plan: &Plan,
        rows: &[Row],
        places: &Places,
        minted: &[RowId],
    ) -> Result<Vec<ObjectWrite>, ControlError> {
        let mut writes = Vec::new();
        let names: BTreeSet<&String> = places.found.keys().chain(&places.released).collect();
        for name in names {
            let arrival = places.arrival(name);
            let is_released = places.released.contains(name);
            if arrival.is_none() && !is_released {
                continue;
            }
            let step = plan.steps.iter().find(|step| step.configures_target() && step.label.as_str() == name);
            if let Some(target) = rows.iter().find(|row| is_target_named(row, name)) {
                let before = ScopeRecord::read_for_replacement(&*self.services.reader, target).await?;
                let (mut after, next) = with_arrival(before.clone(), arrival, plan);
                if step.is_some() && (is_released || next.is_some()) {
                    after = after.until_reconfigured(target, next);
                }
                if after != before {
                    writes.extend(after.writes(&plan.project, &target.id));
                }
            } else if let Some((step, arrival)) = step.zip(arrival) {
                // The plan creates the target.
                let Some(id) = step.row.id(minted) else { continue };
                writes.extend(ScopeRecord::new(arrival.to.clone().map(Scope::new)).writes(&plan.project, id));
            }
        }
        Ok(writes)
    }

    /// Stores the scope record of a target's row.
    pub(crate) async fn store_scope(
        &self,
        project: ProjectId,
        target: RowId,
        record: ScopeRecord,
    ) -> Result<(), ControlError> {
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            record.store(tx, &project, &target)?;
            Ok(Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Ok(())
    }
}

/// Applies an arrival to a record, unless the record has changed since. Also returns the new scope if that takes effect
/// only once the target is reconfigured.
fn with_arrival(
    mut record: ScopeRecord,
    arrival: Option<&Arrival>,
    plan: &Plan,
) -> (ScopeRecord, Option<Scope>) {
    let Some(arrival) = arrival.filter(|arrival| arrival.from == record.scope.as_ref().and_then(known))
    else {
        return (record, None);
    };
    if let Some(variables) = arrival.to.as_deref().and_then(TargetAddress::in_scope) {
        let stacks = plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id));
        record.variables.extend(stacks.map(|stack| (stack.id.clone(), variables.clone())));
        return (record, None);
    }
    match arrival.to.clone().map(Scope::new) {
        // The scope stays on record for the credentials that can read it.
        None if matches!(arrival.reason, Reason::TakenOver | Reason::Readdressed) => {
            record.allows_unknown = true;
            (record, None)
        }
        Some(to) if arrival.is_reconfigured => (record, Some(to)),
        to => (ScopeRecord::new(to), None),
    }
}

/// The writes to scope records when an operation ends: a deleted target loses its record, and a reconfigured one gets
/// the scope that was announced for it.
pub async fn scope_records(reader: &dyn Reader, ending: &Ending<'_>) -> Result<Vec<ObjectWrite>, StoreError> {
    let mut writes = Vec::new();
    let mut seen = BTreeSet::new();
    for step in &ending.plan.steps {
        if !step.is_target() || step.action == Action::NoOp {
            continue;
        }
        let Some(target) = (ending.rows)(&step.row).filter(|row| seen.insert(row.id.clone())) else {
            continue;
        };
        if target.current.is_none() {
            writes.push(Displacements::deletion(&target.id));
        }
        let stored = match ScopeRecord::read_stored(reader, &target.id).await {
            // A damaged record must not keep the operation from ending. It stays as long as its target does.
            Err(StoreError::Object(DomainError::Unreadable(error))) => {
                tracing::warn!("{error}");
                if target.current.is_none() {
                    writes.push(ScopeRecord::deletion(&target.id));
                }
                continue;
            }
            stored => stored?,
        };
        let settled = stored.clone().resolve_pending(target);
        if settled != stored {
            writes.extend(settled.writes(&ending.plan.project, &target.id));
        }
    }
    Ok(writes)
}
