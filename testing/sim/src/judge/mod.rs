//! The judges: invariants, checked from the provider's own record.

mod effect;
mod fidelity;
mod journal;
mod quiet;
mod values;
mod violation;

pub(crate) use values::{differing, evaluated};
pub use violation::{Invariant, Violation};

/// A lock on the target that every simulated operation uses.
pub(crate) fn shared_target(access: formwork_store_core::TargetAccess) -> formwork_store_core::Lock {
    formwork_store_core::Lock::Target { project: "simulated".into(), label: "shared".into(), access }
}
