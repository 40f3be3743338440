//! Arguments of `lsp`.

use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct Lsp {
    /// Show drift and replacements from the stored state; no provider is called
    #[arg(long)]
    pub(crate) live_state: bool,
    /// Some editors pass this to every language server
    #[arg(long = "stdio", hide = true)]
    _stdio: bool,
}
