//! The formae front end.
//!
//! - [`package`]: the `@formae` package, which is part of the program.
//! - [`mirror`]: the package in place of what would be downloaded.
//! - [`library`], [`tfvars`]: what the package's `ext/` modules ask of their host.
//! - [`extract`]: what a plugin's schema package declares, and what exists as a forma.
//! - [`versions`]: packages with a tree of modules for each version of an API.
//! - [`evaluate`]: what a module declares, as a [`Forma`]; [`wire`]: the same from JSON.
//! - [`absorb()`]: drift, written into the modules of a forma.

mod absorb;
mod annotations;
mod conceal;
mod desire;
pub mod extract;
mod forma;
mod implied;
pub mod library;
mod lower;
pub mod mirror;
pub mod package;
pub mod platform;
mod safeguards;
mod schemas;
pub mod tfvars;
pub mod versions;
pub mod wire;

pub use absorb::{Drafts, Editable, absorb};
pub use annotations::Annotations;
pub use desire::{DesireRequest, desired, is_forma_stack, stack_id};
pub use forma::{Description, Forma, Named, Policy, Resource, Selection, Stack, Target, TypeSchema};
pub use lower::{FormaError, FormaRequest, Invalid, evaluate, properties};
pub use safeguards::Safeguards;
pub use schemas::Schemas;
