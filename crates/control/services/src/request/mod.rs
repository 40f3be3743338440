//! The values that many requests carry.

pub mod environment;
pub mod input;
