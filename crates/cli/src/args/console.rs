//! Arguments of `console`.

use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct Console {
    /// The loopback address of the server that starts if none runs [default: 127.0.0.1:5047, or a free port]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen: Option<String>,
    /// Only print the link, and do not open a browser
    #[arg(long)]
    pub(crate) no_open: bool,
}
