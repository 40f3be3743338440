//! Gives a command this machine's plugins for as long as it needs them.

use crate::context::context;
use crate::error::CommandError;
use formwork_client::session::plugins;
use formwork_config::{DataDir, Environment};
use formwork_plugin_host::Plugins;

/// Loads this machine's plugins, calls `work` with them, and stops them again.
pub(super) async fn with_plugins<T>(
    work: impl FnOnce(&Plugins) -> Result<T, CommandError>,
) -> Result<T, CommandError> {
    let plugins = plugins::load(&context(), &DataDir::locate(&Environment::from_process())?).await?;
    let outcome = work(&plugins);
    plugins.stop().await;
    outcome
}
