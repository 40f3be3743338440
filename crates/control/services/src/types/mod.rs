//! The catalog of resource types, and the two kinds of type that are served in this process: targets and generators.

pub mod catalog;
pub mod generator_type;
pub mod target_config;
pub mod target_type;
