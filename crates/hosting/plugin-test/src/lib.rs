//! Tries a plugin out as its users would: the scenarios of a directory, deployed by the real use cases
//! over a store in memory.
//!
//! ```text
//! scenarios (YAML, JSON) ──► Trial ─┬─ contracts: each type by itself ──────► the plugin
//!                                   └─ Bench: control, phase by phase ──────► the plugin
//! ```
//!
//! The contracts and the phases themselves are defined in `plugin-conformance`.

mod bench;
mod calls;
mod contracts;
mod scenarios;
mod served;
#[cfg(test)]
mod tests;
mod trial;

pub use bench::{Bench, BenchError};
pub use scenarios::{ScenarioError, scenarios};
pub use trial::{Trial, TrialReport};
