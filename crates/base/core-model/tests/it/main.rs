//! Tests that the core's types are stored as the releases stored them.

mod diagnostics;
mod formulas;
mod handover;
mod metadata;
mod pinned_types;
mod released;
