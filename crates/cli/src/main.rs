//! The `formwork` binary: parses the arguments, runs one command and returns its exit code.
//!
//! **Architecture invariant:** no rule lives here. A command is one or more requests to the server's
//! API, in this process or another; the same code path either way.
//!
//! # Terms
//!
//! - A *forma* (plural *formae*) is a Pkl file that declares stacks, targets and resources.
//! - A *formation* is one named deployment of a *template*, which is a YAML or JSON document that declares resources.
//! - A *target* is a provider configuration: an address and credentials.
//! - An *operation* is one execution of a plan. `formwork command` and its output call it a *command*.
//! - *Drift* is a change to an object that was made outside Formwork. To *absorb* it is to write it into the source.
//! - A *lookup* reads a data source or another stack's outputs while a forma is evaluated.
//! - An operation's *provenance* is the person, commit and message that it was started with.
//! - A *review* is a plan that was submitted for approval.
//! - A *restore* is the operation that undoes a failed apply, with `--on-failure restore`. In `admin`, to restore is to
//!   load a backup.
//!
//! The terms that many crates share, such as row and slot, are defined in `formwork_core_model`.

mod args;
mod built_in;
#[cfg(feature = "kubernetes")]
mod charts;
mod commands;
mod context;
mod error;
mod exit;
mod interrupt;
mod log;
#[cfg(feature = "terraform")]
mod modules;
mod parameters;
mod rollback_policy;
mod session;
#[cfg(feature = "kubernetes")]
mod sources;
mod ui;

use std::path::Path;
use std::process::ExitCode;
use ui::activity::{self, Phase};

/// Planning allocates and frees very many small values. With the system allocator, that takes as long as all other work
/// together.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // The binary also runs as its own child process, for a built-in plugin or to extract text from a file.
    if let Some(exit) = built_in::serve_if_asked() {
        return exit;
    }
    #[cfg(feature = "agents")]
    if let Some(exit) = formwork_agent_runtime::extract_text_if_asked() {
        return exit;
    }
    let start_up = activity::enter(Phase::StartUp);
    let scan = |flag| args::scan_flag(std::env::args_os(), flag);
    context::configure(scan("profile"), args::scan_eval_limits(std::env::args_os()));
    #[cfg(feature = "terraform")]
    context::describe_roots_with(commands::root::describe);
    // Each property of a forma is also a flag, so the parser needs to evaluate the forma.
    let mut syntax_error = None;
    let parameters = |file: &Path| {
        let _phase = activity::enter(Phase::Properties);
        context::select_project(Some(file), scan("environment").as_deref());
        if context::context().project().is_err() {
            // `--environment` may turn out to set a property of the forma, so try without it.
            context::select_project(Some(file), None);
        }
        formwork_client::forma::parameters_or_syntax_error(&context::context(), file).unwrap_or_else(
            |error| {
                syntax_error = Some(error);
                Vec::new()
            },
        )
    };
    let invocation = match args::parse(std::env::args_os(), parameters) {
        Ok(invocation) => invocation,
        Err(error) => {
            // The flag may be that of a property, in a forma that does not parse.
            if error.kind() == clap::error::ErrorKind::UnknownArgument
                && let Some(cause) = syntax_error
            {
                ui::error::print(&error::CommandError::from(cause));
            }
            return exit::usage(&error);
        }
    };
    drop(start_up);
    let exit = match commands::run(invocation) {
        Ok(code) => code,
        Err(error) => {
            ui::error::print(&error);
            commands::explain_project(&error);
            error.exit()
        }
    };
    activity::finish();
    exit.into()
}
