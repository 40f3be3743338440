//! Arguments of `chat`.

use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct Chat {
    /// The AI agent's id or name
    #[arg(value_name = "AGENT")]
    pub(crate) agent: String,
    /// Send this one message and exit; without it, each line of standard input is a message
    #[arg(value_name = "MESSAGE")]
    pub(crate) message: Option<String>,
    /// Look for the name in this tenant only
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
}
