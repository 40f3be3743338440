//! The actors that background work runs as.

use crate::{Principal, Role, Via};
use formwork_core_model::{ActorId, ProjectId};
use formwork_iam::{Layer, Subject};
use std::sync::Arc;

/// Destroys stacks whose TTL has expired.
pub(crate) const EXPIRER: &str = "policy:ttl";
/// Reverts drift in stacks with an auto-reconcile policy.
pub(crate) const RECONCILER: &str = "policy:auto-reconcile";
/// Rotates generated secrets on their schedules.
pub(crate) const ROTATOR: &str = "policy:rotation";
/// Reaps unreachable targets.
pub(crate) const REAPER: &str = "policy:reap";

/// The `source` that a command reports for an actor.
pub(crate) fn source(actor: &ActorId) -> &'static str {
    match actor.as_str() {
        EXPIRER => "stack-expirer",
        RECONCILER => "auto-reconciler",
        ROTATOR => "secret-rotator",
        REAPER => "target-reaper",
        _ => "user",
    }
}

/// A principal for background work: an admin confined to one project.
pub(crate) fn system_principal(actor: &str, project: &ProjectId) -> Principal {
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
