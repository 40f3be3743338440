//! Read-only views of a project: lists, statistics, drift, dependency graphs, and code extracted from the state.

mod drift;
mod extract;
mod formation_state;
mod graph;
mod lists;
mod stats;
mod vitals;

pub use drift::{FormationDrift, ProjectDrift, StackDrift};
pub use extract::{ExtractForma, ExtractFormat, ExtractTerraform, ExtractedForma, TerraformObject};
pub use graph::{FormaEdge, FormaEdgeKind, FormaGraph, FormaNode};
pub use lists::{InventoryPolicy, InventoryQuery, InventoryResource, InventoryStack, InventoryTarget};
pub use stats::Stats;
pub use vitals::Vitals;
