//! The data, records and helpers that several stages or front ends use. Nothing here uses a stage.

pub mod file_checksums;
pub(crate) mod handler_limits;
pub mod history;
pub mod kept_safeguards;
pub mod omitted;
pub mod outdated;
pub mod provisional_rows;
pub mod request;
pub mod restore;
pub mod roots;
pub(crate) mod same_object;
pub mod secrets;
pub mod steps;
pub mod takeover;
pub mod targets;
pub(crate) mod timer;
pub(crate) mod versions;
pub(crate) mod working_directory;
