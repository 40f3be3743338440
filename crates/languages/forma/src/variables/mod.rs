//! A forma's input variables: the reasons that they are invalid, and the protection of secret ones.
//!
//! # Terms
//!
//! - A *stand-in* is a dummy value for a secret variable.

mod findings;
mod held;
mod masks;
mod replay;
mod secrecy;

pub use findings::{Finding, Findings, Mistake, findings};
pub use secrecy::Secrecy;
