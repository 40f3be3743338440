//! Access control: permission checks, the audit log, and the use cases for users and tokens.
//!
//! The terms that all use cases share are defined in [`formwork_services`].

#![allow(missing_docs, reason = "most public items only serve the other crates of the use cases")]

pub mod actions;
pub mod actors;
pub mod audit_callers;
pub mod audit_events;
pub mod audit_log;
pub mod authenticate;
pub mod authorise;
pub mod logins;
pub mod membership;
mod names;
pub mod operations;
pub mod projects;
mod service_accounts;
pub mod sign_on;
pub mod stacks;
pub mod tokens;
pub mod user_changes;
pub mod users;
pub mod write_check;

use formwork_services::services::Services;
use formwork_store_core::Store;
use std::sync::Arc;

/// Checks permissions and writes the decisions to the audit log. Use cases call it before any effect.
pub struct Authoriser {
    services: Arc<Services>,
    store: Arc<dyn Store>,
}

impl Authoriser {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>) -> Self {
        Self { services: services.clone(), store: store.clone() }
    }
}
