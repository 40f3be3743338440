//! Everything that configures Formwork from outside: environment variables and files.
//!
//! [`VARIABLES`] and [`FILES`] list all of it with defaults and one sentence each; the reference
//! page is made from them. Parsing is a function of an [`Environment`] value; only
//! [`Environment::from_process`], [`DataDir::prepare`], [`DataDir::admin_token`],
//! [`PluginSettings::read`], [`Profiles::read`] and [`ConfirmedDatabases`] touch the outside.
//!
//! **Architecture invariant:** the crates in `crates/control` and `crates/server` get Formwork's settings as values, and
//! do not read them from the environment.
//!
//! This crate is not the only one that reads environment variables. Outside tests, these do too:
//!
//! - the client, for the Pkl and cache directories, the variables that Pkl modules read, the user's name and the CI
//!   system's commit URL;
//! - the CLI, for Terraform's variables, for a template's parameters, and for those that it passes to child processes;
//! - `libpq`, for PostgreSQL's variables and the user's name and home, also on behalf of the store;
//! - the store, for the variables of the cloud that has its bucket;
//! - a plugin's process, for the variables that its host sets;
//! - the OpenTelemetry SDK, for some of its standard variables.
//!
//! [`DataDir`] names most entries of the data directory. The client and the CLI add their own, such as `modules` and
//! `charts`.

mod admin_token;
mod bucket;
mod confinement;
mod connection;
mod data_dir;
mod database;
mod directory_id;
mod discovery;
mod environment;
mod error;
mod eval_limits;
mod host;
mod intervals;
mod json_file;
mod otlp;
mod plugins;
mod profile;
mod reference;
mod settings;
mod shared_database;
mod variables;

pub use bucket::{BucketUrl, BucketUrlError, Cloud};
pub use confinement::{ConfinementMode, ConfinementSettings, Risk, TargetGrant};
pub use connection::Connection;
pub use data_dir::DataDir;
pub use database::Database;
pub use directory_id::DirectoryId;
pub use environment::Environment;
pub use error::ConfigError;
pub use eval_limits::EvalLimits;
pub use host::AllowedOnHost;
pub use intervals::SyncIntervals;
pub use otlp::Otlp;
pub use plugins::{PluginEntry, PluginSettings, is_private_variable};
pub use profile::{Profile, Profiles};
pub use reference::reference_page;
pub use settings::{LogLevel, Settings};
pub use shared_database::{ConfirmedDatabases, SharedDatabase, SharedUrlError};
pub use variables::{FILES, FileEntry, VARIABLES, Variable, name};
