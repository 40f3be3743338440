//! `plugin list` and `plugin info`: this machine's plugins, as a local server would load them.

use crate::args::{PluginInfo, PluginList};
use crate::commands::answer::print_output;
use crate::commands::local_plugins::with_plugins;
use crate::error::{CommandError, PluginError};
use crate::exit::Exit;
use crate::ui::{json, table, text};
use formwork_client::session::plugins;
use formwork_config::{DataDir, Environment};
use formwork_core_model::{Json, Suggest, TypeName, TypeRules as _};
use formwork_diagnostics::clean;
use formwork_plugin_host::{Plugin, PluginTypeRules, Plugins};
pub(super) use formwork_type_catalog::key as search_key;
use formwork_type_catalog::{Catalog, Description, Nesting, PackageFiles};
use serde_json::json;
use std::fmt::Write as _;
use std::sync::Arc;

/// The maximum number of a provider's types that are shown with their properties.
const MAX_DESCRIBED_TYPES: usize = 50;

/// The last line of a page that lists types.
const TYPES_HINT: &str = "For a type's blocks and an example, run `formwork types NAME`.";

pub(super) async fn list(arguments: &PluginList) -> Result<Exit, CommandError> {
    with_plugins(|plugins| {
        warn_of_unused_entries(plugins.all())?;
        print_list(plugins.all(), arguments)
    })
    .await
}

/// Warns of each entry of `plugins.json` that names no installed plugin, since it has no effect.
fn warn_of_unused_entries(installed: &[Plugin]) -> Result<(), CommandError> {
    let names = || installed.iter().map(|plugin| plugin.name.as_str());
    let configured = plugins::configured(&DataDir::locate(&Environment::from_process())?)?;
    for entry in configured.iter().filter(|entry| !names().any(|name| name == *entry)) {
        let near = Suggest::default().nearest(entry, names());
        let hint = near.map_or_default(|near| format!(": did you mean `{}`?", clean(near)));
        crate::ui::say(format_args!(
            "warning: `plugins.json` has an entry for `{}`, which is not installed{hint}",
            clean(entry)
        ));
    }
    Ok(())
}

pub(super) async fn info(arguments: &PluginInfo) -> Result<Exit, CommandError> {
    with_plugins(|plugins| print_info(plugins, arguments)).await
}

fn print_list(plugins: &[Plugin], arguments: &PluginList) -> Result<Exit, CommandError> {
    let columns = ["name", "version", "namespace", "types", "state", "source"];
    print_summaries(plugins.iter().map(summary).collect(), &columns, arguments)
}

/// Prints plugins' summaries as machine output, or as a table with these columns.
pub(super) fn print_summaries(
    summaries: Vec<Json>,
    columns: &[&str],
    arguments: &PluginList,
) -> Result<Exit, CommandError> {
    let shown = table::of_items(columns, &summaries, "no plugins are installed");
    print_output(&arguments.output, &Json::from(summaries), || json::print_text(&shown))?;
    Ok(Exit::Done)
}

/// Prints a plugin with its types, or with those that match the pattern. The exit code is 1 if the plugin has faults.
fn print_info(plugins: &Plugins, arguments: &PluginInfo) -> Result<Exit, CommandError> {
    let plugin = named(plugins.all(), &arguments.name)?;
    let wanted = arguments.type_pattern.as_deref().map(search_key);
    let is_wanted =
        |name: &TypeName| wanted.as_ref().is_none_or(|wanted| search_key(name.as_str()).contains(wanted));
    // A Terraform provider's plugin has an index of type names, and its types are loaded only on demand.
    let mut names = plugin.indexed_names().unwrap_or_default();
    names.retain(is_wanted);
    let is_exact =
        |name: &TypeName| wanted.as_ref().is_some_and(|wanted| search_key(name.as_str()).ends_with(wanted));
    // Prefer the names that end with the pattern to those that only contain it.
    if names.iter().any(is_exact) {
        names.retain(is_exact);
    }
    // If there are too many types to describe, list only their names.
    let page = if !arguments.json && names.len() > MAX_DESCRIBED_TYPES {
        let lines: Vec<String> = names.iter().map(|name| format!("  {name}\n")).collect();
        format!("{}\n{}\n{TYPES_HINT}\n", page(plugin, &[], &Catalog::default()), lines.concat())
    } else {
        let mut types = plugin.described_types();
        types.retain(|rules| is_wanted(&rules.schema().type_name));
        types.extend(names.iter().filter_map(|name| plugins.indexed_type(name)));
        if types.is_empty()
            && let Some(pattern) = &arguments.type_pattern
        {
            return Err(CommandError::Unavailable(format!(
                "the plugin `{}` has no type that matches `{pattern}`",
                plugin.name
            )));
        }
        if arguments.json {
            json::print(&detail(plugin, &types))?;
            String::new()
        } else {
            let hint = if types.is_empty() { String::new() } else { format!("\n{TYPES_HINT}\n") };
            page(plugin, &types, &catalog_of(plugin, arguments)) + &hint
        }
    };
    json::print_text(&text::lines(&page))?;
    Ok(if plugin.all_faults().is_empty() { Exit::Done } else { Exit::Failed })
}

/// The Pkl source of a plugin's types. A generated schema is large, and is written out only to show some of its types.
fn catalog_of(plugin: &Plugin, arguments: &PluginInfo) -> Catalog {
    let mut catalog = formwork_client::types::with_formae();
    if (!plugin.is_generated() || arguments.type_pattern.is_some())
        && let Some(directory) = plugin.files()
    {
        catalog.add_package(
            &plugin.name,
            PackageFiles::Directory(formwork_plugin_host::schema_directory(&directory)),
            true,
        );
    }
    catalog
}

/// Finds a plugin by name. The error suggests a similar name.
pub(super) fn named<'p>(plugins: &'p [Plugin], name: &str) -> Result<&'p Plugin, PluginError> {
    plugins.iter().find(|plugin| plugin.name == name).ok_or_else(|| {
        let names = plugins.iter().map(|plugin| plugin.name.as_str());
        let near = Suggest::default().nearest(name, names).map(str::to_owned);
        PluginError::Unknown { name: name.to_owned(), near }
    })
}

fn state(plugin: &Plugin) -> &'static str {
    match plugin {
        Plugin { disabled: true, .. } => "off",
        _ if plugin.all_faults().is_empty() => "ok",
        _ => "broken",
    }
}

fn source(plugin: &Plugin) -> &'static str {
    if plugin.built_in { "built-in" } else { "installed" }
}

/// A plugin's row in `plugin list`, as JSON.
fn summary(plugin: &Plugin) -> Json {
    json!({
        "name": plugin.name,
        "version": plugin.version,
        "namespace": plugin.namespace,
        "state": state(plugin),
        "types": plugin.type_count(),
        "source": source(plugin),
    })
}

/// The JSON output of `plugin info`.
fn detail(plugin: &Plugin, types: &[Arc<PluginTypeRules>]) -> Json {
    let limit = plugin.rate_limit.max_requests_per_second_for_namespace;
    json!({
        "name": plugin.name,
        "version": plugin.version,
        "namespace": plugin.namespace,
        "state": state(plugin),
        "faults": plugin.all_faults().iter().map(ToString::to_string).collect::<Vec<_>>(),
        "source": source(plugin),
        "directory": plugin.directory,
        "manifest": plugin.manifest,
        "environment": plugin.variables,
        "max_requests_per_second": (limit > 0).then_some(limit),
        "types": types.iter().map(|rules| type_json(rules)).collect::<Vec<_>>(),
    })
}

fn type_json(rules: &PluginTypeRules) -> Json {
    let schema = rules.schema();
    json!({
        "name": schema.type_name,
        "description": schema.doc,
        "properties": schema.names().collect::<Vec<_>>(),
        "outputs": outputs(rules),
        "capabilities": rules.capabilities(),
        "descriptor": rules.descriptor(),
        "unavailable": rules.unavailable(),
    })
}

/// Formats a plugin and these of its types for `plugin info`.
fn page(plugin: &Plugin, types: &[Arc<PluginTypeRules>], catalog: &Catalog) -> String {
    let mut page = format!("{} {}   {}\n", plugin.name, plugin.version, state(plugin));
    let mut line = |what: &str, value: &str| {
        if !value.is_empty() {
            // Sanitised, so that text from a manifest cannot span lines.
            let _ = writeln!(page, "  {what:<12} {}", clean(value));
        }
    };
    let manifest = plugin.manifest.as_ref();
    line("summary", manifest.and_then(|manifest| manifest.summary.as_deref()).unwrap_or_default());
    line("namespace", &plugin.namespace);
    line("licence", manifest.map_or("", |manifest| manifest.license.as_str()));
    line("source", source(plugin));
    let directory = plugin.directory.as_ref().map(|path| path.display().to_string());
    line("directory", &directory.unwrap_or_default());
    line("environment", &plugin.variables.join(", "));
    match plugin.rate_limit.max_requests_per_second_for_namespace {
        0 => {}
        limit => line("rate limit", &format!("{limit} calls per second")),
    }
    for fault in plugin.all_faults() {
        line("fault", &fault.to_string());
    }
    for rules in types {
        let source = catalog.describe(rules.schema().type_name.as_str(), "", Nesting::Closed).ok();
        page.push_str(&type_section(rules, source.as_ref()));
    }
    page
}

/// Formats a type with the property names that a forma uses. `source`, from its Pkl module, adds their Pkl types.
fn type_section(rules: &PluginTypeRules, source: Option<&Description<'_>>) -> String {
    let schema = rules.schema();
    let heading = format!("  {}   {}", schema.type_name, summary_of(&schema.doc));
    let mut section = format!("\n{}\n", heading.trim_end());
    if let Some(source) = source {
        let _ = writeln!(section, "    {}\n    new {} {{ … }}", source.import, source.class);
    }
    let declared = source.map_or_default(|source| source.properties.as_slice());
    for (key, property) in &schema.properties {
        let key = key.to_string();
        let name = rules.descriptor().and_then(|descriptor| descriptor.names.get(&key)).unwrap_or(&key);
        let declaration = declared.iter().find(|declared| declared.name.trim_matches('`') == name.as_str());
        let declaration =
            declaration.map_or_else(|| name.clone(), |found| format!("{}: {}", found.name, found.type_text));
        let notes = notes(&property.hint);
        let doc = summary_of(&property.doc);
        let _ = writeln!(section, "{}", format!("    {declaration:<32} {notes:<24} {doc}").trim_end());
    }
    let attributes = source.map_or_default(|source| source.attributes.as_slice());
    for key in outputs(rules) {
        let name = attributes.iter().map(String::as_str).find(|name| search_key(name) == search_key(key));
        let _ = writeln!(section, "    {:<32} read-only", name.unwrap_or(key));
    }
    section
}

/// The names of a type's read-only outputs: those that are not also properties.
fn outputs(rules: &PluginTypeRules) -> Vec<&str> {
    let outputs = rules.capabilities().outputs.iter().map(|output| &**output);
    outputs.filter(|output| rules.schema().property(output).is_none()).collect()
}

/// The first paragraph of a description, on one line.
fn summary_of(doc: &str) -> String {
    let lines = doc.lines().map(str::trim).skip_while(|line| line.is_empty());
    lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join(" ")
}

/// A property's traits as a list, such as `required, immutable`.
fn notes(hint: &formwork_core_model::FieldHint) -> String {
    let notes = [
        (hint.required || hint.required_on_create, "required"),
        (hint.create_only, "immutable"),
        (hint.write_only, "write-only"),
        (hint.opaque, "secret"),
    ];
    let said: Vec<&str> = notes.into_iter().filter_map(|(holds, note)| holds.then_some(note)).collect();
    said.join(", ")
}
