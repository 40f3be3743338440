//! `schema diff`: compares two API versions of a plugin's schema.

use super::installed::named;
use crate::args::SchemaDiff as Arguments;
use crate::commands::local_plugins::with_plugins;
use crate::error::{CommandError, PluginError};
use crate::exit::Exit;
use crate::ui::json;
use formwork_client::packages;
use formwork_forma::Schemas as _;
use formwork_forma::versions::{SchemaDiff, TypeDiff};
use formwork_plugin_host::{Plugin, Plugins, SchemaDiffError, schema_diff};
use formwork_rules::Wildcards;
use std::fmt::Write as _;
use std::path::PathBuf;

pub(crate) async fn run(arguments: Arguments) -> Result<Exit, CommandError> {
    let directory = if let Some(path) = &arguments.path {
        path.clone()
    } else {
        with_plugins(|plugins| Ok(directory(plugins, arguments.plugin.as_deref())?)).await?
    };
    let from = arguments.from.clone();
    let to = arguments.to.clone();
    let compared =
        tokio::task::spawn_blocking(move || schema_diff(&directory, &packages::for_schemas(), &from, &to))
            .await;
    let stopped = |error: tokio::task::JoinError| SchemaDiffError::Unreadable {
        version: arguments.from.clone(),
        reason: error.to_string(),
    };
    let diff = compared.map_err(stopped).and_then(|compared| compared).map_err(PluginError::SchemaDiff)?;
    let diff = filter_types(diff, &arguments.types);
    let document = serde_json::to_value(&diff).unwrap_or_default();
    json::print_either(arguments.json, &document, &page(&diff, &arguments))?;
    Ok(Exit::Done)
}

/// The directory of the named plugin, or else of the only one with a versioned schema. Installed plugins take
/// precedence over built-in ones.
fn directory(plugins: &Plugins, name: Option<&str>) -> Result<PathBuf, PluginError> {
    let of = |plugin: &Plugin| plugin.files();
    if let Some(name) = name {
        return of(named(plugins.all(), name)?)
            .ok_or_else(|| PluginError::NoPackage { name: name.to_owned() });
    }
    let versioned = plugins.schemas().versions();
    let has_versions = |plugin: &&Plugin| {
        versioned.contains_key(&plugin.namespace) && (plugin.directory.is_some() || plugin.is_generated())
    };
    let (built_in, installed): (Vec<&Plugin>, Vec<&Plugin>) =
        plugins.all().iter().filter(has_versions).partition(|plugin| plugin.built_in);
    let found = if installed.is_empty() { built_in } else { installed };
    match found.as_slice() {
        [plugin] => of(plugin).ok_or(PluginError::NoVersions),
        [] => Err(PluginError::NoVersions),
        several => {
            Err(PluginError::SeveralVersioned(several.iter().map(|plugin| plugin.name.clone()).collect()))
        }
    }
}

/// Keeps only the types that match a pattern, or all types if there are no patterns.
fn filter_types(mut diff: SchemaDiff, patterns: &[String]) -> SchemaDiff {
    let is_wanted = |name: &str| {
        patterns.is_empty() || patterns.iter().any(|pattern| Wildcards::Star.matches(pattern, name))
    };
    diff.added.retain(|name| is_wanted(name));
    diff.removed.retain(|name| is_wanted(name));
    diff.changed.retain(|changed| is_wanted(&changed.type_name));
    diff
}

/// Formats the differences as text: `+` for an added type, `-` for a removed one and `~` for a changed one.
fn page(diff: &SchemaDiff, arguments: &Arguments) -> String {
    let mut page = String::new();
    if diff.is_empty() {
        let of = if arguments.types.is_empty() { "" } else { " in these types" };
        let _ = writeln!(page, "no differences{of}");
    }
    // Writing to a string cannot fail.
    for name in &diff.added {
        let _ = writeln!(page, "+ {name}");
    }
    for name in &diff.removed {
        let _ = writeln!(page, "- {name}");
    }
    for changed in &diff.changed {
        write_type_diff(changed, &mut page);
    }
    page
}

fn write_type_diff(diff: &TypeDiff, page: &mut String) {
    let _ = writeln!(page, "~ {}", diff.type_name);
    for field in &diff.added {
        let _ = writeln!(page, "    + {field}");
    }
    for field in &diff.removed {
        let _ = writeln!(page, "    - {field}");
    }
    for renamed in &diff.renamed {
        let _ = writeln!(page, "    {} → {}", renamed.from, renamed.to);
    }
    for field in &diff.changed {
        for hint in &field.hints {
            let _ = writeln!(page, "    ~ {}: {} {} → {}", field.field, hint.hint, hint.before, hint.after);
        }
    }
}
