//! Plans and applies the Terraform roots of a repository on their own backends.
//!
//! An [`Estate`] has the roots and their links, as the code gives them. A [`Runner`] orders the roots and joins their plans.
//! The *program*, `tofu` or `terraform`, keeps the states, locks, providers and credentials.
//!
//! **Architecture invariant:** a root is applied only in its own directory, from a plan that read its real upstreams, and
//! only if an earlier plan has shown the same changes.

mod approval;
mod changes;
mod destroy;
mod drift;
mod estate;
mod masking;
mod messages;
mod mirror;
mod order;
mod planning;
mod program;
mod root;
mod runner;
mod secret_flow;
mod selection;
mod settings;
#[cfg(test)]
mod tests;
mod workspace;

pub use changes::{Change, RootPlan};
pub use drift::Drift;
pub use estate::Estate;
pub use program::Program;
pub use runner::{Applied, Options, Planned, Purpose, Runner};
pub use selection::Scope;
pub use settings::Settings;

use formwork_api::ErrorDetail;
use formwork_core_model::ErrorCode;
use std::fmt::Display;
use std::path::Path;

/// The reason why a root cannot be read, planned or applied. Its message has no secret, but a terminal must escape it.
pub type Failure = ErrorDetail;

fn failure(code: ErrorCode, message: impl Into<String>) -> Failure {
    ErrorDetail::new(code, message, None)
}

fn invalid(message: impl Into<String>) -> Failure {
    failure(ErrorCode::ValidationFailed, message)
}

/// Converts the error of an access to a path.
fn at_path<E: Display>(path: &Path) -> impl Fn(E) -> Failure {
    move |error| invalid(format!("cannot use `{}`: {error}", path.display()))
}
