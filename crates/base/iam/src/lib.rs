//! Access control: the catalogue of permissions, resource names, policy documents and decisions.
//!
//! A decision is a pure function of a [`Subject`] (a caller's policies), an action, a resource name and the resource's
//! known tags. The code that asks loads the policies, and acts on a denial.
//!
//! **Architecture invariant:** nothing here looks anything up, reads a clock or knows of projects, users or routes
//! beyond their names.
//!
//! # Terms
//!
//! - An *explicit action* is one, such as `stacks:EmergencyApply`, that only a statement with its exact name allows;
//!   neither a wildcard nor the admin role does.
//! - An *SRN* is the name of a resource in an access policy. It holds the project, the type and the id.

mod context;
mod decide;
mod document;
mod fit;
mod parse;
mod permissions;
mod presence;
mod roles;
mod srn;
#[cfg(test)]
mod tests;

pub use context::{Context, Tag};
pub use decide::{Decision, Layer, Policy, Reason, Subject, decide};
pub use document::{Effect, PolicyDocument};
pub use parse::{InvalidPolicy, Look, Violation, ViolationKind, check_document};
pub use permissions::{actions, is_known_action};
pub use presence::ProjectAction;
pub use roles::ROLES;
pub use srn::{Srn, SrnPattern};
