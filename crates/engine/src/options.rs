//! What an engine is told once, at its start.

use crate::Monitor;
use formwork_engine_core::Limits;
use formwork_model::OwnerId;
use std::sync::Arc;

/// What an engine is told once, at its start.
#[derive(Clone, Debug)]
pub struct EngineOptions {
    /// Who this process is, as leases name it.
    pub owner: OwnerId,
    /// For how long leases are taken; they are renewed after a third of it.
    pub lease_millis: u64,
    /// The bounds of each operation.
    pub limits: Limits,
    /// How long a step waits for a plugin that is not there before it fails by name (INV-17).
    pub missing_plugin_millis: u64,
    /// How many operations may run at once.
    pub max_operations: usize,
    /// What records metrics and traces.
    pub monitor: Option<Arc<dyn Monitor>>,
    /// Whether the store is a database server that other processes use too. Leases are then never longer than
    /// `lease_millis`, so that another process can take over soon, and commits wait for a server that is restarting.
    pub shares_store: bool,
}

impl EngineOptions {
    /// The usual values, for this process.
    pub fn new(owner: OwnerId) -> Self {
        Self {
            owner,
            lease_millis: 15_000,
            limits: Limits::default(),
            missing_plugin_millis: 10_000,
            max_operations: 256,
            monitor: None,
            shares_store: false,
        }
    }
}
