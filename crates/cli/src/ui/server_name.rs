//! The prefix of the server's own lines.

use std::fmt;

/// Prints as `server`, or as `agent` if the command was typed so: scripts wait for `agent: listening on`.
pub(crate) const SERVER: ServerName = ServerName;

pub(crate) struct ServerName;

impl fmt::Display for ServerName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let typed = std::env::args_os().skip(1).rfind(|word| word == "agent" || word == "server");
        formatter.write_str(if typed.is_some_and(|word| word == "agent") { "agent" } else { "server" })
    }
}
