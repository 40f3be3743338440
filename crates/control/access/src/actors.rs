//! The actors that background work runs as.

use formwork_core_model::{ActorId, ProjectId};
use formwork_iam::{Layer, Subject};
use formwork_identity::{Principal, Role, Via};
use std::sync::Arc;

/// Destroys stacks whose TTL has expired.
pub const EXPIRER: &str = "policy:ttl";
/// Reverts drift in stacks with an auto-reconcile policy.
pub const RECONCILER: &str = "policy:auto-reconcile";
/// Rotates generated secrets on their schedules.
pub const ROTATOR: &str = "policy:rotation";
/// Reaps unreachable targets.
pub const REAPER: &str = "policy:reap";

/// The `source` that a command reports for an actor.
pub fn source(actor: &ActorId) -> &'static str {
    match actor.as_str() {
        EXPIRER => "stack-expirer",
        RECONCILER => "auto-reconciler",
        ROTATOR => "secret-rotator",
        REAPER => "target-reaper",
        _ => "user",
    }
}

/// A principal for background work: an admin confined to one project.
pub fn system_principal(actor: &str, project: &ProjectId) -> Principal {
    Principal {
        actor: actor.into(),
        owner: actor.into(),
        role: Role::Admin,
        subject: Arc::new(Subject::new(Layer::Admin)),
        scope: Some(project.clone()),
        default_project: Some(project.clone()),
        trace: None,
        via: Via::default(),
    }
}
