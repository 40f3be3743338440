//! Runs a job over objects at most once per token.
//!
//! The token is an idempotency token, and the fence shows that the caller still holds its stack's lease.

use super::{lease, objects::Objects};
use crate::backend::Tables;
use crate::{DomainError, DomainFailure, DomainJob};
use formwork_core_model::{ClientToken, Fence, Json, StackId};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A job ended by a panic; what it had changed is rolled back like after any failure.
#[derive(Debug, thiserror::Error)]
#[error("the transaction on objects panicked")]
struct JobPanicked;

/// Checks the fence, and then returns the outcome that is stored under the token, or else runs the job and stores its
/// outcome.
pub(crate) fn domain(
    tables: &mut dyn Tables,
    fence: Option<(StackId, Fence)>,
    token: Option<ClientToken>,
    job: DomainJob,
) -> Result<Json, DomainFailure> {
    if let Some((stack, fence)) = fence
        && tables.enforces_fences()
        && !lease::is_newest(tables, &stack, fence)?
    {
        return Err(DomainFailure::Fenced { stack });
    }
    if let Some(token) = &token
        && let Some(outcome) = tables.effect(token)?
    {
        return Ok(outcome);
    }
    // The job runs on a thread that serves others too, so its panic must not end that.
    let outcome = catch_unwind(AssertUnwindSafe(|| job(&mut Objects(tables))))
        .unwrap_or_else(|_| Err(DomainError::Fault(Box::new(JobPanicked))))?;
    if let Some(token) = &token {
        tables.put_effect(token, &outcome)?;
    }
    Ok(outcome)
}
