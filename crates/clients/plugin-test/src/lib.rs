//! Tests a plugin as its users would use it. A scenario is a template that the plugin's author supplies; it is
//! deployed by Formwork's real control layer, with an in-memory store. A contract is a rule that every plugin must
//! obey.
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
mod resolved;
mod scenarios;
mod served;
mod template;
#[cfg(test)]
mod tests;
mod trial;

pub use bench::{Bench, BenchError};
pub use scenarios::{ScenarioError, scenarios};
pub use trial::{Trial, TrialReport};
