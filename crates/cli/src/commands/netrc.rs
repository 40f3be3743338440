//! Finds the user's `.netrc`.

use crate::ui::say;
use formwork_config::{Environment, name};
use formwork_diagnostics::clean;
use formwork_http::Netrc;

/// The logins in the user's `.netrc`, for downloading archives. An unreadable file gives a warning and none.
pub(super) fn read(environment: &Environment) -> Netrc {
    let path = environment.path(name::NETRC).or_else(|| Some(environment.path(name::HOME)?.join(".netrc")));
    let Some(path) = path.filter(|path| path.is_file()) else { return Netrc::default() };
    Netrc::read(&path).unwrap_or_else(|error| {
        let path = clean(&path.to_string_lossy());
        say(format_args!("warning: cannot read `{path}`, so its logins are not used: {error}"));
        Netrc::default()
    })
}
