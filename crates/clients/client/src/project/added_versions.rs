//! `formwork.schemas/PLUGIN/VERSION.tsv`: the API versions that a project adds to a built-in plugin's schema.
//!
//! Such a file is committed. Its tree is generated into the project's copy of the schema, where it takes the place of a
//! built-in tree of the same version, so that a newer Formwork does not change what the project means.

use crate::context::Context;
use crate::error::SchemaError;
use formwork_config::{DataDir, Environment};
use formwork_plugin_host::{BuiltInPlugin, GeneratedSchema};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The name of the directory, beside `PklProject`.
pub const DIRECTORY: &str = "formwork.schemas";
const EXTENSION: &str = ".tsv";

/// The modules of each added tree, by the tree's path in the directory of copies. Their paths start there too.
pub type Trees = BTreeMap<PathBuf, Vec<(PathBuf, String)>>;

/// The file of a version such as `v1.37`.
pub fn file(root: &Path, plugin: &str, version: &str) -> PathBuf {
    root.join(DIRECTORY).join(plugin).join(format!("{version}{EXTENSION}"))
}

/// The built-in plugins to whose schema a project can add versions.
pub(crate) fn extensible(context: &Context) -> Vec<(BuiltInPlugin, GeneratedSchema)> {
    let Ok(data_dir) = DataDir::locate(&Environment::from_process()) else { return Vec::new() };
    let plugins = (context.built_in)(&data_dir).plugins.into_iter();
    plugins
        .filter_map(|plugin| Some((plugin, plugin.generated.filter(|schema| schema.added_tree.is_some())?)))
        .collect()
}

/// The versions that the project in `root` adds to a plugin.
///
/// # Errors
/// Their directory cannot be read.
pub fn versions(root: &Path, plugin: &str) -> Result<Vec<String>, SchemaError> {
    let directory = root.join(DIRECTORY).join(plugin);
    let entries = match fs::read_dir(&directory).and_then(Iterator::collect::<Result<Vec<_>, _>>) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(SchemaError::reading(&directory))?,
    };
    let names = entries.iter().filter_map(|entry| entry.file_name().into_string().ok());
    let names = names.filter(|name| !name.starts_with('.'));
    Ok(names.filter_map(|name| name.strip_suffix(EXTENSION).map(str::to_owned)).collect())
}

/// The trees that the project in `root` adds to the schemas with these names.
///
/// # Errors
/// A file cannot be read, or is not valid.
pub fn trees(context: &Context, root: &Path, names: &BTreeSet<String>) -> Result<Trees, SchemaError> {
    let mut trees = Trees::new();
    if !root.join(DIRECTORY).is_dir() {
        return Ok(trees);
    }
    for (plugin, schema) in extensible(context) {
        let Some(generate) = schema.added_tree else { continue };
        if !names.contains(plugin.name) {
            continue;
        }
        let copy = Path::new(plugin.name);
        for version in versions(root, plugin.name)? {
            let path = file(root, plugin.name, &version);
            let text = formwork_diagnostics::text::read(&path).map_err(SchemaError::reading(&path))?;
            let modules =
                generate(&version, &text).map_err(|reason| SchemaError::AddedVersion { path, reason })?;
            let modules = modules.into_iter().map(|(module, text)| (copy.join(module), text));
            trees.insert(copy.join(version), modules.collect());
        }
    }
    Ok(trees)
}
