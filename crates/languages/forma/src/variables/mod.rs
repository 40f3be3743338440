//! A forma's input variables: the reasons that they are invalid, and the protection of secret ones.
//!
//! # Terms
//!
//! - A *dummy value* is a dummy value for a secret variable or, in an editor, for one that has no value.

mod examples;
mod findings;
mod held;
mod masks;
mod replay;
mod secrecy;

pub use examples::{code_at, examples, examples_for_empty, holds_for_any_value, is_literal};
pub use findings::{Finding, Findings, Mistake, findings};
pub use secrecy::Secrecy;
