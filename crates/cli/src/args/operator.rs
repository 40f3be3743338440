//! Arguments for running a server and connecting to one.

use super::FormaOutput;
use clap::{Args, Subcommand};
use formwork_secret::Secret;
use std::path::PathBuf;

/// Commands of an operator.
#[derive(Debug, Subcommand)]
pub(crate) enum Admin {
    /// Write a consistent backup of the state, also while servers run; the instance key is not in it
    Backup {
        /// The file to write, or `-` for standard output; an earlier backup of the same state is replaced
        file: PathBuf,
        /// Back up a SQLite database even though it is reported as an incomplete or outdated copy
        #[arg(long)]
        as_is: bool,
        /// Replace a backup even if it is of another state, or has changes that this state lacks
        #[arg(long)]
        force: bool,
    },
    /// Check that a backup is complete and undamaged
    Verify {
        /// The backup, or `-` for standard input
        file: PathBuf,
    },
    /// Restore a backup into an empty state database, or an empty bucket
    Restore {
        /// The backup, or `-` for standard input
        file: PathBuf,
        /// A file with the backup's instance key, which is copied into the data directory
        #[arg(long, value_name = "FILE")]
        key_file: Option<PathBuf>,
        /// A later backup of the same state; the credentials that were revoked by then stay revoked
        #[arg(long, value_name = "FILE")]
        revocations_from: Option<PathBuf>,
    },
    /// Replace the instance key and encrypt all stored secrets for the new one; stop all servers first
    RotateKey {
        /// Use the key in this file, which is created with a random key if it does not exist
        #[arg(long, value_name = "FILE")]
        new_key_file: Option<PathBuf>,
    },
    /// Delete old operations and saved plans, also while servers run; current state is never deleted
    Prune(PruneHistory),
    /// Remove credentials from the stored outputs of old formations
    PurgeSecretOutputs {
        /// List the outputs without removing them
        #[arg(long, alias = "simulate")]
        dry_run: bool,
    },
}

#[derive(Clone, Copy, Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct PruneHistory {
    /// Delete history older than this: a duration such as `12h` or `90d`
    #[arg(long, value_name = "AGE", value_parser = age_in_millis)]
    pub(crate) older_than: u64,
    /// Delete old audit records too
    #[arg(long)]
    pub(crate) audit: bool,
    /// Delete old usage events too
    #[arg(long)]
    pub(crate) usage: bool,
    /// Delete old webhook deliveries and trigger firings too
    #[arg(long)]
    pub(crate) deliveries: bool,
    /// Count the records without deleting them
    #[arg(long, alias = "simulate")]
    pub(crate) dry_run: bool,
}

fn age_in_millis(text: &str) -> Result<u64, &'static str> {
    formwork_core_model::parse_duration(text)
        .and_then(|age| u64::try_from(age.as_millis()).ok())
        .ok_or("expected a duration such as `12h` or `90d`")
}

/// Commands of the server.
#[derive(Debug, Subcommand)]
pub(crate) enum Agent {
    /// Run the server for the data directory until it is stopped
    Start(AgentStart),
    /// Show the process that serves the data directory, and its running operations
    Status(FormaOutput),
    /// Stop the server, after waiting a limited time for running operations
    Stop,
}

#[derive(Debug, Args)]
pub(crate) struct AgentStart {
    /// Also listen on this TCP address; any address but loopback requires a user to exist
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "127.0.0.1:5047")]
    pub(crate) listen: Option<String>,
    /// Serve HTTPS on that address with this PEM certificate chain; it is reloaded when it changes
    #[arg(long, value_name = "FILE")]
    pub(crate) tls_cert: Option<PathBuf>,
    /// The certificate's PEM private key
    #[arg(long, value_name = "FILE")]
    pub(crate) tls_key: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct Configure {
    /// The server's address: `http://…`, `https://…` or `unix:…`
    #[arg(long, value_name = "URL", required_unless_present_any = ["token", "ca_cert", "database", "interactive"])]
    pub(crate) base_url: Option<String>,
    /// The token; `-` reads it from `FORMWORK_TOKEN`, or else from standard input
    #[arg(long, value_name = "TOKEN", allow_hyphen_values = true, value_parser = secret)]
    pub(crate) token: Option<Secret<String>>,
    /// A PEM file of the certificate authorities to trust for this server, instead of the system's
    #[arg(long, value_name = "FILE")]
    pub(crate) ca_cert: Option<PathBuf>,
    /// Let projects use the bucket or PostgreSQL database at exactly this URL, with your credentials
    #[arg(long, value_name = "URL", value_parser = secret, conflicts_with_all = ["base_url", "token", "ca_cert"])]
    pub(crate) database: Option<Secret<String>>,
    /// Ask for the server's address and the token
    #[arg(long, conflicts_with_all = ["base_url", "token", "database"])]
    pub(crate) interactive: bool,
}

/// Wraps a credential from the command line, so that it is never printed.
#[expect(clippy::unnecessary_wraps, reason = "the form of a parser of arguments")]
pub(super) fn secret(text: &str) -> Result<Secret<String>, std::convert::Infallible> {
    Ok(Secret::new(text.to_owned()))
}
