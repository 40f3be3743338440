//! Tests that the core's types are stored as the releases stored them.

mod attachments;
mod diagnostics;
mod formulas;
mod metadata;
mod pinned_types;
mod released;
