//! The engine's configuration.

use crate::{Monitor, Neighbours};
use formwork_core_model::OwnerId;
use formwork_engine_core::Limits;
use std::path::PathBuf;
use std::sync::Arc;

/// Settings that are fixed when an engine is created.
#[derive(Clone, Debug)]
pub struct EngineOptions {
    /// The identity of this process in leases.
    pub owner: OwnerId,
    /// Whether this process is a server, and not a command that runs its own operations.
    pub is_server: bool,
    /// The duration of a lease. It is renewed after a third of that time.
    pub lease_millis: u64,
    /// The limits of each operation.
    pub limits: Limits,
    /// The number of slots up to which an operation exceeds those of `limits`, as its targets take more writes.
    pub max_permits: usize,
    /// How long a step waits for a missing plugin before it fails with an error that names it (INV-17).
    pub missing_plugin_millis: u64,
    /// How many operations may run at once.
    pub max_operations: usize,
    /// The recorder of metrics and traces.
    pub monitor: Option<Arc<dyn Monitor>>,
    /// Whether the store is a database server that other processes use too. Leases are then never longer than
    /// `lease_millis`, so that another process can take over soon, and commits wait for a server that is restarting.
    pub shares_store: bool,
    /// The processes of the same data directory. Without this, only a lease shows whether its holder still runs.
    pub neighbours: Option<Arc<dyn Neighbours>>,
    /// The directory in which running operations are marked, for the plugins that keep providers until they end.
    pub running_marks: Option<PathBuf>,
    /// The absolute path of the directory for the private copies of input files. Providers must be able to read it.
    pub copies: PathBuf,
}

impl EngineOptions {
    /// The default options for the given owner.
    pub fn new(owner: OwnerId) -> Self {
        Self {
            owner,
            is_server: true,
            lease_millis: 15_000,
            limits: Limits::default(),
            max_permits: 1024,
            missing_plugin_millis: 10_000,
            max_operations: 256,
            monitor: None,
            shares_store: false,
            neighbours: None,
            running_marks: None,
            copies: std::env::temp_dir(),
        }
    }
}
