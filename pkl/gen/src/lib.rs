//! Differential testing: generates random well-formed Pkl programs, and compares two evaluators' outputs for them.
//!
//! A [`program`] is made of [`Choices`]. An [`Implementation`] evaluates many at once, each to a [`ProgramOutput`].
//! [`search`] looks for programs on which two implementations differ, and shrinks them.

mod answer;
mod choices;
mod generate;
#[cfg(feature = "mutants")]
mod mutants;
mod official;
mod ours;
mod search;
mod shrink;
#[cfg(test)]
mod tests;

pub use answer::{Implementation, ProgramOutput, difference};
pub use choices::Choices;
pub use generate::{Program, program};
#[cfg(feature = "mutants")]
pub use mutants::{MutantResult, find_mutants};
pub use ours::Ours;
pub use search::{Finding, Search, SearchResult, search};
pub use shrink::shrink;
