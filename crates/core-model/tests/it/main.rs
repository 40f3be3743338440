//! Tests that the core's types are stored as the releases stored them.

mod pinned_types;
mod released;
