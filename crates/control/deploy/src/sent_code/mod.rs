//! The code of modules that callers send to a server: a *package* for each project and checksum.
//!
//! A call declares its module's checksum, so a plan's hash pins the code. The core never looks inside a package.
//!
//! **Architecture invariant:** storing a package allows nothing. Each use is [checked](permission) before a plugin is
//! asked about it.

mod confined;
mod packages;
mod permission;
mod prune;
mod uses;

pub(crate) use confined::ConfinedCall;
pub use packages::{Upload, delete_all};
pub(crate) use uses::CodeUse;

use crate::approval::Approvals;
use crate::authorise::host::HostChecker;
use formwork_services::services::conventions::StackConventions;
use formwork_core_model::InstanceKey;
use formwork_engine::{Clock, Registry};
use formwork_services::host::host_access::{InstalledModules, SentCodeAccess};
use formwork_store_core::{Reader, Store};
use std::sync::Arc;

/// Stores the code that callers send, and decides who may run it.
pub struct SentCode {
    pub(crate) access: Option<SentCodeAccess>,
    pub(crate) modules: Option<InstalledModules>,
    pub(crate) approvals: Arc<Approvals>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) key: InstanceKey,
    pub(crate) conventions: &'static dyn StackConventions,
}
