//! Arguments for running a server and connecting to one.

use super::FormaOutput;
use clap::{Args, Subcommand};
use formwork_secret::Secret;

/// Commands of an operator.
#[derive(Debug, Subcommand)]
pub(crate) enum Admin {
    /// Remove credentials from the stored outputs of old formations
    PurgeSecretOutputs {
        /// List the outputs without removing them
        #[arg(long)]
        dry_run: bool,
    },
}

/// Commands of the agent.
#[derive(Debug, Subcommand)]
pub(crate) enum Agent {
    /// Run the server for the data directory until it is stopped
    Start(AgentStart),
    /// Show the process that serves the data directory, and its running operations
    Status(FormaOutput),
    /// Stop the agent, after waiting a limited time for running operations
    Stop,
}

#[derive(Debug, Args)]
pub(crate) struct AgentStart {
    /// Also listen on this TCP address; any address but loopback requires a user to exist
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "127.0.0.1:5047")]
    pub(crate) listen: Option<String>,
    /// Serve HTTPS on that address with this PEM certificate chain; it is reloaded when it changes
    #[arg(long, value_name = "FILE")]
    pub(crate) tls_cert: Option<std::path::PathBuf>,
    /// The certificate's PEM private key
    #[arg(long, value_name = "FILE")]
    pub(crate) tls_key: Option<std::path::PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct Configure {
    /// The server's address: `http://…`, `https://…` or `unix:…`
    #[arg(long, value_name = "URL", required_unless_present_any = ["token", "ca_cert"])]
    pub(crate) base_url: Option<String>,
    /// The token; `-` reads it from `FORMWORK_TOKEN`, or else from standard input
    #[arg(long, value_name = "TOKEN", allow_hyphen_values = true, value_parser = secret)]
    pub(crate) token: Option<Secret<String>>,
    /// A PEM file of the certificate authorities to trust for this server, instead of the system's
    #[arg(long, value_name = "FILE")]
    pub(crate) ca_cert: Option<std::path::PathBuf>,
}

/// A credential of the command line.
#[expect(clippy::unnecessary_wraps, reason = "the form of a parser of arguments")]
pub(super) fn secret(text: &str) -> Result<Secret<String>, std::convert::Infallible> {
    Ok(Secret::new(text.to_owned()))
}
