//! Built-in plugins whose schema is generated, and is too large to write and evaluate for every command.
//!
//! Loading one reads no file, evaluates nothing and starts no process. A type is described when it is first used, and
//! the files are written when something needs them: a project, an extract or a comparison of versions.

use super::{BuiltInPlugin, BuiltInPlugins};
use crate::error::InstallError;
use crate::inspect::Inspected;
use crate::installed::{Installed, SCHEMA};
use crate::options::HostOptions;
use crate::types::PluginTypeRules;
use formwork_core_model::{Expr, Json, NativeId, Path, TextAt, Tier, TypeName, TypeRules as _};
use formwork_forma::extract::{ConfigDescriptor, ResourceDescriptor};
use formwork_forma::versions::{self, Narrowing, SchemaManifest};
use formwork_plugin::wire::{Announcement, Description};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use tempfile::TempDir;

/// The data that evaluating a plugin's files and starting its process would yield. The schema has a module
/// tree for each API version.
#[derive(Clone, Copy, Debug)]
pub struct GeneratedSchema {
    /// The properties of its manifest.
    pub manifest: fn() -> Json,
    /// Its process's announcement, and the optional calls that it implements.
    pub announcement: fn() -> (Announcement, Description),
    /// The configuration of its targets.
    pub config: fn() -> ConfigDescriptor,
    /// Its types, without their properties. Discovery goes through a parent only if it is named here.
    pub outlines: fn() -> Vec<ResourceDescriptor>,
    /// The names of its versions' trees.
    pub versions: fn() -> Vec<String>,
    /// Describes a type in a version, if that version has it.
    pub describe: fn(&str, &str) -> Option<ResourceDescriptor>,
    /// Its manifest and schema: each file's path in the plugin's directory, and its text.
    pub files: fn() -> Vec<(String, String)>,
    /// Set if a project can add versions, with `formwork schema add`.
    pub added_tree: Option<AddedTree>,
    /// The rules of its types that no descriptor can state.
    pub hooks: TypeHooks,
}

/// Generates a version's tree from its name and a project's file: each module's path in the package, and its text.
pub type AddedTree = fn(&str, &str) -> Result<Vec<(String, String)>, String>;

/// The [`TypeRules`](formwork_core_model::TypeRules) of the same names, for a plugin that is compiled in. Each function
/// takes the name of a type first.
#[derive(Clone, Copy, Debug)]
pub struct TypeHooks {
    /// The tier of an object, which orders it among the objects of its target.
    pub tier: fn(&TypeName, TextAt<'_>) -> Option<Tier>,
    /// Whether a declaration creates the object with an id.
    pub declares_id: fn(&TypeName, &NativeId, TextAt<'_>) -> bool,
    /// The path of a value that only says how to create an object.
    pub create_option: fn(&TypeName) -> Option<Path>,
    /// The paths of the secrets in a declaration that the schema does not mark.
    pub sensitive: fn(&TypeName, &Expr) -> Vec<Path>,
    /// Whether changes of create-only properties are tried with a dry run.
    pub tries_create_only: bool,
    /// The hooks to run around a step of a plan. The type is part of the query.
    pub step_hooks: fn(&formwork_core_model::HookQuery<'_>) -> Option<formwork_core_model::StepHooks>,
    /// The name of the objects that a restore updates together.
    pub restore_group: fn(&TypeName, &Json) -> Option<String>,
    /// The reason why an update from the first properties to the second cannot be undone.
    pub one_way_change: fn(&TypeName, TextAt<'_>, TextAt<'_>) -> Option<String>,
}

/// A plugin with a generated schema, and the parts of it that have been needed so far.
#[derive(Debug)]
pub(crate) struct Generated {
    plugin: BuiltInPlugin,
    schema: GeneratedSchema,
    host: BuiltInPlugins,
    /// The parent of a temporary directory for its files.
    temporary: PathBuf,
    /// Its directory, and the temporary directory that holds it if no other one is writable.
    directory: OnceLock<Result<(PathBuf, Vec<TempDir>), String>>,
    /// The types that have been described in full.
    rules: Mutex<BTreeMap<TypeName, Arc<PluginTypeRules>>>,
}

impl Generated {
    /// Wraps a plugin with a generated schema; `None` for a plugin whose files are compiled in.
    pub(crate) fn new(plugin: &BuiltInPlugin, options: &HostOptions) -> Option<Arc<Self>> {
        Some(Arc::new(Self {
            schema: plugin.generated?,
            plugin: *plugin,
            host: options.built_in.clone(),
            temporary: options.sockets.clone(),
            directory: OnceLock::new(),
            rules: Mutex::default(),
        }))
    }

    pub(crate) fn name(&self) -> &'static str {
        self.plugin.name
    }

    /// Describes the plugin from compiled-in data. It has no directory yet, and its types are outlines, which lack
    /// their properties.
    pub(crate) fn inspect(&self) -> Result<(Installed, Inspected), InstallError> {
        let manifest = serde_json::from_value((self.schema.manifest)())
            .map_err(|error| InstallError::Schema { reason: error.to_string() })?;
        let (announcement, description) = (self.schema.announcement)();
        let inspected = Inspected {
            manifest,
            resources: (self.schema.outlines)().into_iter().map(Arc::new).collect(),
            configs: vec![(self.schema.config)()],
            announcement: Some(announcement),
            description,
            silence: None,
        };
        Ok((self.host.installed(&self.plugin, PathBuf::new(), PathBuf::new()), inspected))
    }

    /// Whether a project can add API versions to the schema.
    pub(crate) fn is_extensible(&self) -> bool {
        self.schema.added_tree.is_some()
    }

    /// The API versions of the schema.
    pub(crate) fn versions(&self) -> Option<SchemaManifest> {
        SchemaManifest::from_directories((self.schema.versions)().iter().map(String::as_str))
    }

    /// The types of one version, or of all.
    pub(crate) fn types(&self, narrowing: &Narrowing) -> Vec<ResourceDescriptor> {
        let outlines = (self.schema.outlines)();
        outlines.iter().flat_map(|outline| self.describe(&outline.type_name, narrowing)).collect()
    }

    /// Describes a type in the version that `narrowing` selects, or else in every version that has the type.
    fn describe(&self, type_name: &str, narrowing: &Narrowing) -> Vec<ResourceDescriptor> {
        let versions = narrowing.version().map_or_else(self.schema.versions, |only| vec![only.to_owned()]);
        versions.iter().filter_map(|version| (self.schema.describe)(type_name, version)).collect()
    }

    /// Expands the rules of a type's outline with the properties of all its versions. The result is cached.
    pub(crate) fn complete(&self, outline: &Arc<PluginTypeRules>) -> Arc<PluginTypeRules> {
        let name = &outline.schema().type_name;
        let completed = || {
            let described = versions::merged(self.describe(name.as_str(), &Narrowing::none())).pop();
            described.map_or_else(
                || Arc::clone(outline),
                |descriptor| Arc::new(outline.described_by(descriptor, self.schema.hooks)),
            )
        };
        let mut known = self.rules.lock();
        Arc::clone(known.entry(name.clone()).or_insert_with(completed))
    }

    /// The plugin's directory. The first call writes its files.
    pub(crate) fn directory(&self) -> Result<PathBuf, String> {
        let written = self.directory.get_or_init(|| {
            let mut scratch = Vec::new();
            let found = self.host.find(&self.plugin, &self.temporary, &mut scratch);
            found.map(|found| (found.directory, scratch)).map_err(|(_, error)| error.to_string())
        });
        written.as_ref().map(|(directory, _)| directory.clone()).map_err(String::clone)
    }

    /// The directory of its schema.
    pub(crate) fn schema_directory(&self) -> Result<PathBuf, String> {
        Ok(self.directory()?.join(SCHEMA))
    }
}
