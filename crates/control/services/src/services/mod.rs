//! The context that all use cases share, and its parts.

pub mod blocking;
pub mod conventions;
pub mod engine;
pub mod loaded;
pub mod notifier;
pub mod pending_restores;
pub mod rule_engine;
pub mod tally;

use crate::services::conventions::StackConventions;
use crate::services::engine::{ProviderReads, RunningOperations};
use crate::services::notifier::Notifier;
use crate::services::tally::Tally;
use crate::types::catalog::{InstalledPlugin, TypeCatalog};
use formwork_core_model::{InstanceKey, ProjectId};
use formwork_engine::{Clock, Registry};
use formwork_forma_model::Schemas;
use formwork_forma_model::extract::ExtractWriter;
use formwork_formation::Limits;
use formwork_identity::Authenticator;
use formwork_store_core::Reader;
use std::sync::Arc;

/// The context of all use cases. Each keeps one `Arc<Services>`, and a function without state borrows it.
///
/// **Architecture invariant:** it has neither the engine, nor the `Store` or the `Platform`, which write. So a function
/// that has only the services cannot begin an operation or open a transaction.
pub struct Services {
    pub reader: Arc<dyn Reader>,
    pub runs: RunningOperations,
    pub pending_restores: Arc<pending_restores::PendingRestores>,
    pub providers: ProviderReads,
    pub registry: Arc<Registry>,
    pub conventions: &'static dyn StackConventions,
    pub catalog: Arc<TypeCatalog>,
    pub schemas: Option<Arc<dyn Schemas>>,
    pub writer: Option<Arc<dyn ExtractWriter>>,
    pub installed: Vec<InstalledPlugin>,
    pub host: Option<Arc<crate::host::host_access::HostAccess>>,
    pub rules: Option<Arc<dyn rule_engine::RuleEngine>>,
    pub key: InstanceKey,
    pub clock: Arc<dyn Clock>,
    pub limits: Limits,
    /// The project of a request that names none.
    pub default_project: ProjectId,
    pub authenticator: Arc<Authenticator>,
    pub notifier: Arc<Notifier>,
    pub tally: Arc<Tally>,
}
