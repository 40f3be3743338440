//! Carries out prepared writes of objects in the caller's transaction.

use formwork_store_core::{DomainError, DomainTx, ObjectWrite};

/// Carries out the writes in order, and stops at the first that fails.
pub fn write_all(tx: &mut dyn DomainTx, writes: Vec<ObjectWrite>) -> Result<(), DomainError> {
    writes.into_iter().try_for_each(|write| write.apply(tx))
}
