//! The settings of Pkl's evaluator. The caller's options override the project's settings, which override the user's.

pub(crate) mod effective;
pub(crate) mod environment;
mod options;
pub(crate) mod user_settings;

pub use environment::{cache as cache_directory, proxies};
pub use options::{Assignment, EvalOptions, ExternalReader, ProjectOptions};
