//! An evaluated forma and the data types around it, without the Pkl evaluator.
//!
//! - [`Forma`]: the stacks, targets, policies and resources that a forma declares. [`desired`] turns it into the
//!   planner's input.
//! - [`wire`]: a forma as JSON, which is how the CLI sends it to the server.
//! - [`export`]: the input and result of `formwork export`.
//! - [`plan_export`]: the input from which a plan is written in Terraform's format.
//! - [`extract`]: descriptions of resource types, and the input and result of `formwork extract`.
//! - [`versions`]: schema packages that support several versions of a provider's API.
//!
//! **Architecture invariant:** this crate depends on no `pkl-*` crate. Work that needs Pkl is behind two traits,
//! [`Schemas`] and [`ExtractWriter`](extract::ExtractWriter), so that `control` and `server` build without it.
//!
//! # Terms
//!
//! - A *forma* (plural *formae*) is a Pkl file that declares stacks, targets and resources.
//! - A *merged* forma holds the formae of several files, its parts, so that they are planned as one.
//! - A *formula* is a computation on references, which is evaluated once their values are known.

pub mod allow_lists;
mod annotations;
pub mod conceal;
mod dependent;
mod desire;
pub mod expansion;
pub mod export;
pub mod extract;
mod forma;
mod frames;
mod implied;
mod inputs;
pub mod kubernetes;
mod literals;
mod lookup;
mod merge;
pub mod observers;
mod parts;
pub mod plan_export;
pub mod platform;
pub mod references;
mod root_state;
mod safeguards;
mod schemas;
mod secret_holders;
mod secret_variables;
mod shown;
pub mod versions;
mod views;
pub mod wire;

pub use annotations::Annotations;
pub use desire::{DesireRequest, desired, is_forma_stack, properties_path, stack_id};
pub use forma::{
    Adoption, ClassDefaults, Description, Forma, Named, Output, Policy, Resource, Selection,
    SensitiveVariable, Stack, Target, TypeSchema,
};
pub use frames::has_embedded_secret;
pub use implied::secret;
pub use inputs::SourceInputs;
pub use literals::is_sealed_literal;
pub use lookup::{Lookup, LookupKind};
pub use merge::MergeError;
pub use parts::{Awaited, Composition, Part, PartOwner, PartStacks, Waiting, WaitingChart};
pub use root_state::{ImportedRoot, RootCandidate, RootState, StateQuestion};
pub use safeguards::Safeguards;
pub use schemas::Schemas;
pub use secret_holders::SecretHolders;
pub use shown::without_encoding;
pub use views::{Lifetime, PolicyView, VariableView};
