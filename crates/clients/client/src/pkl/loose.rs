//! The dependencies of a module outside a project.

use crate::addresses::FORMAE;
use formwork_forma::package::SCHEME;
use pkl_core::host::{Dependencies, ReadError};
use pkl_project::ProjectDependencies;
use std::sync::Arc;

/// The dependencies that packages declare, and the built-in `@formae` for everything else.
pub(super) struct WithFormae(pub(super) Arc<ProjectDependencies>);

impl Dependencies for WithFormae {
    /// Resolves the dependency `name` of the module at `base`. `@formae` is built in, unless a package imports it.
    fn locate(&self, base: &str, name: &str) -> Result<String, ReadError> {
        if name == FORMAE && !base.starts_with("package:") {
            return Ok(format!("{SCHEME}:"));
        }
        self.0.locate(base, name)
    }
}
