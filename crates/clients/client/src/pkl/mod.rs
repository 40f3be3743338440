//! Pkl's evaluator, set up for a project: its readers, packages, limits and cached syntax trees.

mod allowed;
pub(crate) mod confined;
mod host;
pub(crate) mod limits;
mod read_log;
mod readers;
mod root_reader;
mod trees;

pub use crate::confinement::Confinement;
pub use host::{Host, working_directory};
