//! The front end for formae: Pkl files that declare stacks, targets and resources.
//!
//! - [`package`]: the `@formae` package, which is compiled into the program.
//! - [`mirror`]: serves that package in place of a download.
//! - [`library`], [`tfvars`]: the host functions that the package's `ext/` modules call.
//! - [`extract`]: describes a plugin's schema package, and writes existing resources as a forma.
//! - [`versions`]: packages with a tree of modules for each version of an API.
//! - [`evaluate`]: evaluates a module into a [`Forma`]; [`wire`]: reads one from JSON.
//! - [`variables`]: explains invalid input variables, and protects secret ones.
//! - [`absorb()`]: writes drift into the modules of a forma.
//!
//! The data types that need no Pkl are defined in `formwork-forma-model` and re-exported here.
//!
//! # Terms
//!
//! - A *source* is one entry of a forma that expands to many resources, such as a Helm chart.
//! - An *extract* is Pkl that is generated from existing resources.

mod absorb;
pub mod extract;
pub mod library;
mod lower;
pub mod mirror;
pub mod package;
pub mod tfvars;
pub mod variables;
pub mod wire;

pub use absorb::{Drafts, Editable, absorb, absorb_changes, data_as_pkl, makes_change, verify_changes};
pub use formwork_forma_model::expansion::{self, Expander};
pub use formwork_forma_model::observers;
pub use formwork_forma_model::references::has_frame;
pub use formwork_forma_model::{
    Adoption, Annotations, Awaited, Description, DesireRequest, Forma, ImportedRoot, Lookup, LookupKind,
    MergeError, Named, PartOwner, Policy, Resource, RootCandidate, RootState, Safeguards, Schemas, Selection,
    SensitiveVariable, SourceInputs, Stack, StateQuestion, Target, TypeSchema, Waiting, desired,
    has_embedded_secret, is_forma_stack, platform, stack_id, versions, without_encoding,
};
pub use lower::{FormaError, FormaRequest, Invalid, detail_of, evaluate, properties, syntax_diagnostic};
