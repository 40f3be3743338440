//! The code of modules that callers send to a server: a package for each project and checksum.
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
use formwork_services::host::host_access::{InstalledModules, SentCodeAccess};
use formwork_services::services::Services;
use formwork_store_core::Store;
use std::sync::Arc;

/// Stores the code that callers send, and decides who may run it.
pub struct SentCode {
    pub(crate) services: Arc<Services>,
    pub(crate) access: Option<SentCodeAccess>,
    pub(crate) modules: Option<InstalledModules>,
    pub(crate) approvals: Arc<Approvals>,
    pub(crate) store: Arc<dyn Store>,
}
