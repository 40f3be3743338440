//! The infrastructure that the use cases are built from.

pub mod attendance;
pub mod blocking;
pub mod engine;
pub mod notifier;
pub mod rule_engine;
pub mod tally;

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
use formwork_platform::Platform;
use formwork_store_core::{Reader, Store};
use std::sync::Arc;

/// The shared inputs of constructors, each of which clones the handles that its struct needs.
///
/// It is only lent, is not `Clone`, and is dropped once `Control` is built, so no use case can keep it. It leaves out
/// the engine itself, which only the `Pipeline` receives.
pub struct Services {
    pub store: Arc<dyn Store>,
    pub reader: Arc<dyn Reader>,
    pub runs: RunningOperations,
    pub attendance: Arc<attendance::Attendance>,
    pub providers: ProviderReads,
    pub registry: Arc<Registry>,
    pub platform: Arc<Platform>,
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
