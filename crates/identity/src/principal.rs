//! The authenticated caller and its role.

use formwork_iam::Subject;
use formwork_model::{ActorId, ProjectId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A user's role, which applies before any policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// May do everything within the credential's bounds.
    Admin,
    /// May do what policies allow.
    User,
}

impl Role {
    /// The role as it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Admin => "admin",
            Self::User => "user",
        }
    }
}

/// An authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    /// The caller. It is stored on operations, so that recovery runs as the same actor.
    pub actor: ActorId,
    /// The owner of the credential: the user, or the token that created a key.
    pub owner: ActorId,
    /// The owner's role.
    pub role: Role,
    /// The owner's permissions, narrowed by each key in between.
    pub subject: Arc<Subject>,
    /// The one project the credential is confined to.
    pub scope: Option<ProjectId>,
    /// The project of a request that names none.
    pub default_project: Option<ProjectId>,
    /// The W3C trace context (`traceparent`) of the request, which is passed to plugins.
    pub trace: Option<String>,
}

impl Principal {
    /// Whether only `scope` limits the caller.
    pub fn is_unlimited(&self) -> bool {
        self.role == Role::Admin && self.subject.is_unlimited()
    }

    /// Whether the caller is an admin and not confined to a project.
    pub fn is_admin(&self) -> bool {
        self.role == Role::Admin && self.scope.is_none()
    }
}
