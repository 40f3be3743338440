//! Arguments of `listen`.

use clap::Args;
use formwork_secret::Secret;
use std::net::IpAddr;

#[derive(Debug, Args)]
pub(crate) struct Listen {
    /// The address to listen on
    #[arg(long, value_name = "IP", default_value = "127.0.0.1")]
    pub(crate) host: IpAddr,
    /// The port to listen on
    #[arg(long, value_name = "N", default_value_t = 8787)]
    pub(crate) port: u16,
    /// The path that deliveries are sent to
    #[arg(long, value_name = "PATH", default_value = "/webhook")]
    pub(crate) path: String,
    /// Reject deliveries that this secret did not sign
    #[arg(long, value_name = "SECRET", value_parser = super::secret)]
    pub(crate) secret: Option<Secret<String>>,
    /// Print only these events: names or `prefix.*`, separated by commas
    #[arg(long, value_name = "EVENTS", value_delimiter = ',')]
    pub(crate) filter: Vec<String>,
    /// Print each delivery on one line
    #[arg(long = "json")]
    pub(crate) one_line: bool,
}
