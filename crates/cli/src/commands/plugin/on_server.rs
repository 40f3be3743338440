//! `plugin list --server` and `plugin info --server`: the plugins of the configured server.

use super::installed::search_key;
use crate::args::{PluginInfo, PluginList};
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::{json, text};
use formwork_api::{Client, InstalledPlugin};
use formwork_client::session::remote::Remote;
use serde_json::{Value, json};
use std::fmt::Write as _;

/// The configured server. Fails if there is none.
fn server() -> Result<Remote, CommandError> {
    let message = "`--server` needs a server: set `FORMWORK_URL`, or pass `--profile`";
    Remote::configured(&context())?.ok_or_else(|| CommandError::Argument(message.to_owned()))
}

fn summary(plugin: &InstalledPlugin, types: &Value) -> Value {
    json!({ "name": plugin.name, "version": plugin.version, "namespace": plugin.namespace, "types": types })
}

pub(super) fn list(arguments: &PluginList) -> Result<Exit, CommandError> {
    let plugins: Vec<InstalledPlugin> = server()?.get("/plugins", &[])?;
    let summaries =
        plugins.iter().map(|plugin| summary(plugin, &plugin.resource_types.len().into())).collect();
    super::installed::print_summaries(summaries, &["name", "version", "namespace", "types"], arguments)
}

pub(super) fn info(arguments: &PluginInfo) -> Result<Exit, CommandError> {
    let path = format!("/plugins/{}", Client::segment(&arguments.name));
    let mut plugin: InstalledPlugin = server()?.get(&path, &[])?;
    let wanted = arguments.type_pattern.as_deref().map_or_default(search_key);
    plugin.resource_types.retain(|name| search_key(name).contains(&wanted));
    if arguments.json {
        json::print(&summary(&plugin, &json!(plugin.resource_types)))?;
        return Ok(Exit::Done);
    }
    let mut page = format!("{} {}, namespace {}\n\n", plugin.name, plugin.version, plugin.namespace);
    for name in &plugin.resource_types {
        let _ = writeln!(page, "  {name}");
    }
    let _ =
        writeln!(page, "\nTo copy its schema into a project, run `formwork init --include {}`.", plugin.name);
    json::print_text(&text::lines(&page))?;
    Ok(Exit::Done)
}
