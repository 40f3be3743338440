//! The audit log as people read it.

#![allow(unused_qualifications, reason = "the schema derive names types by their full paths")]

use crate::AuditEntry;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A page of the audit entries that match a filter, newest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AuditEvents {
    /// The entries. One request searches 10,000, so a page can be short or empty and still have a `next`.
    pub data: Vec<AuditEvent>,
    /// The value of `before` that continues with older entries; absent at the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<usize>,
}

/// An audit entry with its meaning and the name of its caller.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AuditEvent {
    /// `apply`, `destroy`, `cancel`, `submit`, `approve`, `reject`, `withdraw`, `require`, `lift`, `unapproved` (a change that was
    /// refused for lack of approval), `emergency` or `other`.
    pub kind: String,
    /// The stack, if the decision was about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// The caller.
    pub caller: AuditCaller,
    /// The entry as it is stored.
    pub entry: AuditEntry,
}

/// The caller of an audit entry, as far as the reader may know it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditCaller {
    /// `user`, `job`, `api_key`, `token`, `admin_token` or `stack_policy`. Absent if it was deleted, or is confined to
    /// another project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// The user, service account or sign-on rule that it is, or acts for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The name of the key or token. Only unrestricted admins see it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credential: Option<String>,
}
