//! Runs Terraform modules with the user's `tofu` or `terraform`. See `plugins/terraform/ARCHITECTURE.md`.
//!
//! A call's private bytes hold the module's state. Each read, plan or change gets a `workspace` with a `root` module
//! that calls the installed one, in which the `program` runs. It reaches its providers through a `proxy`.
//!
//! **Architecture invariant:** a create or update applies a saved plan, and only one whose every change Formwork's own
//! plan showed.
//!
//! # Terms
//!
//! - The *program* is `tofu` or `terraform`.
//! - A *module call* is one use of a module, which Formwork manages as one resource.

mod adoption;
mod as_is;
mod call;
mod caller;
mod changes;
pub mod checkouts;
mod clear_text;
mod copies;
mod declarations;
mod deferred;
pub mod description;
mod edited_files;
mod edits;
mod exclusion;
pub(crate) mod exported;
mod filesets;
mod identity;
mod idle;
mod instances;
mod jobs;
mod journal;
mod left_files;
pub mod manifest;
mod messages;
mod on_destroy;
mod outside;
pub mod packed;
mod parcel;
mod parts;
mod plugin;
mod program;
pub(crate) mod providers;
mod proxy;
mod read_arguments;
mod reads;
mod report;
mod requests;
mod rewrite;
mod root;
mod run_log;
mod runner;
mod secrecy;
mod sent;
mod sent_text;
mod stored;
mod summary;
mod targeting;
mod tokens;
mod unsaved;
mod validation;
mod versions;
mod watchdog;
mod watched;
mod workspace;

pub use adoption::{instance_of_call, instance_of_root};
pub use as_is::layout::module_paths;
pub use as_is::linked_states::{LinkedState, OVERRIDE_FILE, overrides};
pub use formwork_model::MODULE_TYPE as TYPE;
pub(crate) use providers::short;
pub(crate) use sent::confined_launch;
pub(crate) use versions::written_by;

use formwork_plugin::{About, ServeOptions};
use std::process::ExitCode;
use std::time::Duration;

/// The plugin's name and version.
pub const ABOUT: About = About { name: "terraform-modules", version: env!("CARGO_PKG_VERSION") };

/// The address of the call in the root module that Formwork writes.
const CALL: &str = "module.this";
/// How long a run is followed. After the host's death it gets as long to finish.
const LONGEST_RUN: Duration = Duration::from_hours(48);

/// Serves the plugin until the host ends the process.
pub fn serve() -> ExitCode {
    let text = std::env::var("FORMWORK_PLUGIN_MODULES").unwrap_or_default();
    let Ok(surroundings) = serde_json::from_str(&text) else {
        eprintln!("ERROR the host did not say where modules and providers are installed");
        return ExitCode::FAILURE;
    };
    let program = std::env::var_os("FORMWORK_TERRAFORM");
    let limits = match formwork_plugin::settings() {
        Ok(limits) => limits.unwrap_or_default(),
        Err(error) => {
            eprintln!("ERROR {error}");
            return ExitCode::FAILURE;
        }
    };
    let plugin = runner::Runner::new(surroundings, program, proxy::Lifetime::default(), limits);
    formwork_plugin::run_with(ABOUT, ServeOptions::default().with_finish_within(LONGEST_RUN), plugin)
}

/// An address as the module itself has it.
fn inner_address(address: &str) -> &str {
    address.strip_prefix(CALL).and_then(|rest| rest.strip_prefix('.')).unwrap_or(address)
}
