//! Writes a stack as a Terraform configuration with its state. See `plugins/terraform/ARCHITECTURE.md`.
//!
//! **Architecture invariant:** no value of a state and no secret is written into the configuration. Code is made of a
//! declaration's public parts, of references and of variables.
//!
//! # Terms
//!
//! - A *sensitive mark* is a path that Terraform treats as sensitive.

mod bodies;
mod calls;
mod functions;
mod installed;
mod lifecycle;
mod original;
mod outputs;
mod paths;
mod plan;
mod providers;
mod resources;
mod roots;
mod syntax;
#[cfg(test)]
mod tests;
mod typed;
mod values;
mod variables;
mod writer;

pub use plan::export_plan;

use formwork_forma_model::export::{Export, StackSnapshot};
use std::path::PathBuf;

/// The places of a machine's providers and modules.
#[derive(Clone, Debug, Default)]
pub struct Installations {
    /// The directories of plugins. Those that are not providers are skipped.
    pub providers: Vec<PathBuf>,
    /// The directory of installed modules.
    pub modules: PathBuf,
}

/// Exports a stack. The error is a message for the user.
pub fn export(stack: &StackSnapshot, installations: &Installations) -> Result<Export, String> {
    let mut export = writer::write(stack, &installed::Catalog::load(stack, installations)?)?;
    roots::add(&mut export, stack, installations)?;
    Ok(export)
}
