//! Leases: which operation may write for a stack or a target, and until when.
//!
//! A write that carries an older fence is rejected, so a process that has lost its lease stores nothing.

use crate::backend::{Lease, StoreResult, Tables};
use crate::locks::{is_temporary, own_lease};
use crate::{LeaseGuard, LeaseHolder, Lock, StoreError, TakenOver};
use formwork_core_model::{Fence, OperationId, OwnerId, StackId, Timestamp};
use std::collections::BTreeSet;

impl Lease {
    /// The lease of a stack that has never been locked.
    fn unheld(stack: &StackId) -> Self {
        Self { stack: stack.clone(), fence: Fence(0), holder: None }
    }

    /// Whether the lease has a holder and has not expired.
    pub(crate) fn is_running(&self, now: Timestamp) -> bool {
        self.holder.as_ref().is_some_and(|holder| holder.expires_at > now)
    }
}

/// The holder of a lock that excludes one of `wanted`. A lease that ran out still belongs to its operation until that
/// is recovered: two unfinished operations never share a stack.
pub(crate) fn blocker(tables: &mut dyn Tables, wanted: &[Lock]) -> StoreResult<Option<LeaseHolder>> {
    let held: Vec<(Lock, Lease)> =
        tables.held_leases()?.into_iter().map(|lease| (Lock::of_lease(&lease.stack), lease)).collect();
    let in_the_way = wanted.iter().find_map(|lock| held.iter().find(|(other, _)| lock.excludes(other)));
    Ok(in_the_way.and_then(|(_, lease)| lease.holder.clone()))
}

/// The leases by which an operation would hold some locks, in id order. It has at least one, which fences its writes.
pub(super) fn leases_for(
    tables: &mut dyn Tables,
    operation: &OperationId,
    wanted: &[Lock],
) -> StoreResult<Vec<Lease>> {
    let mut in_order: BTreeSet<_> = wanted.iter().map(|lock| lock.lease_id(operation)).collect();
    if in_order.is_empty() {
        in_order.insert(own_lease(operation));
    }
    in_order.iter().map(|id| Ok(tables.lease(id)?.unwrap_or_else(|| Lease::unheld(id)))).collect()
}

/// Gives leases to an operation under new fences.
pub(super) fn grant(
    tables: &mut dyn Tables,
    mut leases: Vec<Lease>,
    operation: &OperationId,
    owner: &OwnerId,
    ttl_millis: u64,
) -> StoreResult<LeaseGuard> {
    let since = tables.now()?;
    let expires_at = since.plus(ttl_millis);
    for lease in &mut leases {
        let stack = lease.stack.clone();
        lease.fence = Fence(lease.fence.0 + 1);
        lease.holder = Some(LeaseHolder {
            stack,
            operation: operation.clone(),
            owner: owner.clone(),
            since,
            expires_at,
        });
        tables.put_lease(lease)?;
    }
    let fences = leases.into_iter().map(|lease| (lease.stack, lease.fence)).collect();
    Ok(LeaseGuard { operation: operation.clone(), fences, expires_at })
}

/// The guard's leases, if each is still under the guard's fence, belongs to its operation and has
/// not run out by the store's clock.
pub(super) fn held(tables: &mut dyn Tables, guard: &LeaseGuard) -> StoreResult<Vec<Lease>> {
    let leases = not_taken(tables, guard)?;
    if tables.enforces_fences() {
        let now = tables.now()?;
        if !leases.iter().all(|lease| lease.is_running(now)) {
            return Err(StoreError::LeaseLost { operation: guard.operation.clone() });
        }
    }
    Ok(leases)
}

/// The guard's leases, if each is still under the guard's fence and belongs to its operation.
fn not_taken(tables: &mut dyn Tables, guard: &LeaseGuard) -> StoreResult<Vec<Lease>> {
    let leases = tables.leases_of(&guard.operation)?;
    let as_guarded = leases.iter().map(|lease| (&lease.stack, lease.fence));
    let same = as_guarded.eq(guard.fences.iter().map(|(stack, fence)| (stack, *fence)));
    // A guard without a stack has nothing that could still be held.
    if tables.enforces_fences() && (!same || leases.is_empty()) {
        return Err(StoreError::LeaseLost { operation: guard.operation.clone() });
    }
    Ok(leases)
}

/// Whether a fence is the newest of its stack and its lease is running.
pub(super) fn is_newest(tables: &mut dyn Tables, stack: &StackId, fence: Fence) -> StoreResult<bool> {
    let now = tables.now()?;
    Ok(tables.lease(stack)?.is_some_and(|lease| lease.fence == fence && lease.is_running(now)))
}

/// Releases leases; the fences of stacks stay.
pub(super) fn release(tables: &mut dyn Tables, leases: Vec<Lease>) -> StoreResult<()> {
    for lease in leases {
        if is_temporary(&lease.stack) {
            tables.delete_lease(&lease.stack)?;
        } else {
            tables.put_lease(&Lease { holder: None, ..lease })?;
        }
    }
    Ok(())
}

/// Makes the guard's leases expire `ttl_millis` from now. One that has expired is renewed too, unless it was taken
/// over.
pub(crate) fn renew(tables: &mut dyn Tables, guard: &LeaseGuard, ttl_millis: u64) -> StoreResult<()> {
    let leases = not_taken(tables, guard)?;
    let expires_at = tables.now()?.plus(ttl_millis);
    for mut lease in leases {
        if let Some(holder) = &mut lease.holder {
            holder.expires_at = expires_at;
        }
        tables.put_lease(&lease)?;
    }
    Ok(())
}

/// Gives an unfinished operation's leases to `owner` under new fences, if they have expired or their holder is `dead`.
pub(crate) fn take_over(
    tables: &mut dyn Tables,
    operation: &OperationId,
    owner: &OwnerId,
    dead: Option<&OwnerId>,
    ttl_millis: u64,
) -> StoreResult<TakenOver> {
    let now = tables.now()?;
    // An operation has leases exactly as long as it is not finished.
    let leases = tables.leases_of(operation)?;
    if leases.is_empty() {
        return Ok(TakenOver::Nothing);
    }
    let mut holders = leases.iter().filter(|lease| lease.is_running(now)).flat_map(|lease| &lease.holder);
    if let Some(holder) = holders.find(|holder| Some(&holder.owner) != dead) {
        return Ok(TakenOver::Held(holder.clone()));
    }
    grant(tables, leases, operation, owner, ttl_millis).map(TakenOver::Taken)
}
