//! Turns a plan and its observations into the changes and the drift that users see.

pub(crate) mod attributes;
pub(super) mod changes;
pub(crate) mod details;
pub(super) mod drift;
pub(crate) mod known_drift;
pub(super) mod reverted;
