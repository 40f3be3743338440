//! `plugin install` without an argument: installs the plugins, modules and providers that `formwork.lock` names.

use super::plugin;
use crate::args::Global;
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::json;
use formwork_client::project::lock::{FILE, Lock};
use formwork_client::project::schemas;
use std::path::Path;

pub(super) async fn run(global: &Global, no_verify: bool) -> Result<Exit, CommandError> {
    let Some((root, lock)) = plugin::current_project()? else {
        return Err(CommandError::Argument(format!(
            "name a plugin's URL or path, or run the command in a project to install all that its `{FILE}` names"
        )));
    };
    if plugin::install_locked(&lock, no_verify).await? == Exit::Interrupted
        || install_terraform(global, &root, &lock).await? == Exit::Interrupted
    {
        return Ok(Exit::Interrupted);
    }
    // This fails for a missing plugin whose source is not in the lock.
    schemas::restore(&context(), &root)?;
    json::print_text(&format!("The project has all that {FILE} names.\n"))?;
    Ok(Exit::Done)
}

/// Installs the modules, and then the providers, whose installation needs the rest of the project. The lock files of its
/// root modules choose their versions.
#[cfg(feature = "terraform")]
async fn install_terraform(global: &Global, root: &Path, lock: &Lock) -> Result<Exit, CommandError> {
    use crate::args::{Module, ModuleInstall, Provider, ProviderInstall, ProviderSources};
    if !lock.modules().is_empty() {
        let command = Module::Install(ModuleInstall { registry: None, json: false });
        if Box::pin(super::module::run(command)).await? == Exit::Interrupted {
            return Ok(Exit::Interrupted);
        }
    }
    if Box::pin(super::root::follow_roots(root)).await?.is_empty() && lock.provider_versions().is_empty() {
        return Ok(Exit::Done);
    }
    let command = Provider::Install(ProviderInstall { sources: ProviderSources::default(), json: false });
    Box::pin(super::provider::run(global, command)).await
}

#[cfg(not(feature = "terraform"))]
fn install_terraform(_: &Global, _: &Path, _: &Lock) -> std::future::Ready<Result<Exit, CommandError>> {
    std::future::ready(Ok(Exit::Done))
}
