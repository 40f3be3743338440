//! Translates a Terraform configuration into the Pkl that declares the objects of its state. It does no I/O.
//!
//! [`translate`] makes a [`Draft`]. The caller evaluates it, and its failures become [`Corrections`] for the next draft.
//! An expression without a translation gets a [`Warning`], and takes its value from the state. A state has no inputs
//! of modules and no settings of providers, so for those the draft has [questions](Draft::questions) that Terraform
//! answers.
//!
//! **Architecture invariant:** this crate evaluates no HCL, and writes no value that a schema or the state marks as secret.
//!
//! # Terms
//!
//! - A *site* is the argument, loop, local or output that generated lines were translated from.
//! - A *lookup* reads a data source or another stack's outputs while a forma is evaluated.
//! - A *term* is translated Pkl code with its type, and a *gap* is the reason why something has no translation.
//! - A term's *frame* is the literal text that its code reveals. It decides whether the term may be written as a
//!   secret.

mod arguments;
mod bodies;
mod calls;
mod checkout;
mod comments;
mod data_sources;
mod declarations;
mod document;
mod draft;
mod expressions;
mod files;
mod fit;
mod freeze;
mod functions;
mod helpers;
mod inputs;
mod layout;
mod literals;
mod mentions;
mod names;
mod options;
mod remote_states;
mod scope;
mod secret_settings;
mod secrets;
mod shape;
mod stored;
#[cfg(test)]
mod structure_tests;
mod templates;
mod term;
#[cfg(test)]
mod tests;
mod translator;
mod validations;
mod variable_types;
mod variables;
mod warnings;

pub use checkout::{stack_variable, workspace_variable};
pub use declarations::{configuration_name, provider_of, providers_of_call};
pub use draft::{ConsoleAnswer, Corrections, Draft, Part};
pub use layout::MAIN;
pub use literals::{public_words, words_among};
pub use remote_states::{is_remote_state, remote_values};
pub use variables::{assigned_values, given_values, secret_candidates};
pub use warnings::{Cause, Warning};

use formwork_hcl::{Configuration, Output, Variable};
use formwork_plugin_terraform::schema::Block;
use formwork_plugin_terraform::state_file::StateFile;
use serde_json::{Map, Value as Json};
use std::collections::{BTreeMap, BTreeSet};

/// A root module, its state, and Formwork's counterparts of its types, providers and modules.
pub struct Source<'a> {
    /// The root module.
    pub configuration: &'a Configuration,
    /// Its state, without the excluded objects.
    pub state: &'a StateFile,
    /// The addresses that are left out.
    pub excluded: &'a [String],
    /// The stack to declare.
    pub stack: &'a str,
    /// The values of the variables that are set, as an object.
    pub variables: &'a Json,
    /// The classes of its types and of those in the state, by names such as `aws_vpc` and `data.aws_vpc`.
    pub classes: &'a BTreeMap<String, Class>,
    /// The targets, by the names of provider configurations, such as `aws` and `aws.west`.
    pub targets: &'a BTreeMap<String, Target>,
    /// The called modules, by the names of the calls.
    pub modules: &'a BTreeMap<String, Module>,
    /// The root module's absolute directory.
    pub directory: &'a str,
    /// The same directory, relative to that of the Pkl file.
    pub relative_directory: &'a str,
    /// The name of the state's workspace.
    pub workspace: &'a str,
    /// The outputs of the existing stacks, by their labels. A secret one is null.
    pub stacks: &'a BTreeMap<String, Map<String, Json>>,
    /// The names of the files beside the Pkl file, which no other may have.
    pub taken_files: &'a BTreeSet<String>,
}

/// The class of a resource type or a data source.
pub struct Class {
    /// The URI of its Pkl module.
    pub import: String,
    /// Its name there.
    pub name: String,
    /// The provider's schema.
    pub block: Block,
}

/// The target of a provider configuration.
pub struct Target {
    /// Its label.
    pub label: String,
    /// The name of its plugin.
    pub plugin: String,
    /// The schema of its settings.
    pub block: Block,
    /// The settings that replace those of the `provider` block; `None` if the target exists already.
    pub settings: Option<Map<String, Json>>,
}

/// An installed module.
pub struct Module {
    /// Its name in the project.
    pub name: String,
    /// Its variables.
    pub variables: Vec<Variable>,
    /// Its code, if it could be read.
    pub configuration: Option<Configuration>,
    /// Its outputs.
    pub outputs: Vec<Output>,
    /// Its provider configurations, each with the one of the root module that the call passes for it.
    pub providers: Vec<(String, String)>,
    /// Whether it may read files or run scripts in the root module's directory.
    pub uses_source_directory: bool,
}

/// Translates a configuration.
///
/// # Errors
/// The reasons why no forma can be written, such as objects that the configuration does not declare.
pub fn translate(source: &Source<'_>, corrections: &Corrections) -> Result<Draft, Vec<String>> {
    data_sources::translate(source, corrections)
}
