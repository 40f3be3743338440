//! The infrastructure that the use cases are built from.

use crate::engine::{ProviderReads, RunningOperations};
use crate::tally::Tally;
use crate::{InstalledPlugin, Notifier, TypeCatalog};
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
pub(crate) struct Services {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) runs: RunningOperations,
    pub(crate) attendance: Arc<crate::attendance::Attendance>,
    pub(crate) providers: ProviderReads,
    pub(crate) registry: Arc<Registry>,
    pub(crate) platform: Arc<Platform>,
    pub(crate) catalog: Arc<TypeCatalog>,
    pub(crate) schemas: Option<Arc<dyn Schemas>>,
    pub(crate) writer: Option<Arc<dyn ExtractWriter>>,
    pub(crate) installed: Vec<InstalledPlugin>,
    pub(crate) host: Option<Arc<crate::HostAccess>>,
    pub(crate) rules: Option<Arc<dyn crate::rule_engine::RuleEngine>>,
    pub(crate) key: InstanceKey,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) limits: Limits,
    /// The project of a request that names none.
    pub(crate) default_project: ProjectId,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) tally: Arc<Tally>,
}
