//! The name that the binary is called by, and which commands it then has.
//!
//! SOAT is a platform for AI agents with whose API Formwork is compatible. Called as `soat`, the binary imitates that
//! platform's CLI.

use std::ffi::OsString;

/// Whether the binary was called through a link named `soat`.
pub(crate) fn called_as_soat() -> bool {
    std::env::args_os().next().is_some_and(|name| family(&name) == Family::Soat)
}

/// The name that the binary was called by, for use in suggested commands.
pub(crate) fn program() -> &'static str {
    if called_as_soat() { "soat" } else { "formwork" }
}

/// The set of commands that is available, which depends on the name that the binary was called by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Family {
    /// All.
    Formwork,
    /// Those of formations and the platform.
    Soat,
}

/// The family of the name that a program is called by.
pub(super) fn family(program: &OsString) -> Family {
    let name = std::path::Path::new(program).file_stem().and_then(|name| name.to_str());
    if name == Some("soat") { Family::Soat } else { Family::Formwork }
}
