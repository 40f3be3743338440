//! Plugins with an index: those that are generated for Terraform and OpenTofu providers.
//!
//! Such a plugin has no program of its own. A server in the host's program serves it, so its directory keeps working
//! when that program is moved or upgraded. It may have thousands of types, so loading it reads one small file, and a
//! type is read when it is first used. No Pkl is evaluated and no process is started for either.

mod index;

pub use index::{GeneratedPlugin, IndexedProgram, PluginIndex};

use crate::error::{Fault, InstallError};
use crate::hosted::{LazySelfReport, SelfReport};
use crate::options::PluginOptions;
use crate::types::PluginTypeRules;
use formwork_core_model::TypeName;
use formwork_forma::extract::{ConfigDescriptor, ResourceDescriptor};
use formwork_forma::versions::Narrowing;
use formwork_plugin::ResourcePlugin;
use formwork_plugin::wire::{Announcement, Description};
use index::Table;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// Code in the host's program that serves indexed plugins.
#[derive(Clone, Copy, Debug)]
pub struct IndexedServer {
    /// Its process is `PROGRAM SUBCOMMAND NAME`, run in the plugin's directory.
    pub name: &'static str,
    /// Opens the plugin in a directory as that process does, with the operator's settings for it. The host uses the result
    /// only to describe the plugin.
    pub inspect: fn(&Path, Option<&str>) -> Inspection,
    /// Finds the provider version that wrote an object's private bytes (its opaque state), given the provider's
    /// address.
    pub written_by: fn(&[u8], &str) -> Option<String>,
    /// Adds the facts that it knows about a provider's types, given the provider's address and the plugin's namespace.
    pub add_hints: fn(&mut formwork_core_model::PluginHints, &str, &str),
}

type Inspection = Result<Box<dyn ResourcePlugin>, String>;

/// Finds every version of the indexed plugins in these directories, and returns each one's directory and index. The first
/// of each plugin is the one that is used unless another is chosen.
pub fn indexed_plugins(directories: &[PathBuf]) -> Vec<(PathBuf, PluginIndex)> {
    let mut found = Vec::new();
    for highest in crate::installed::find(directories).into_iter().flatten() {
        let others = crate::installed::other_versions(directories, &highest);
        for installed in std::iter::once(highest).chain(others) {
            if let Ok(Some(index)) = PluginIndex::read(&installed.directory) {
                found.push((installed.directory, index));
            }
        }
    }
    found
}

/// The types of an indexed plugin.
pub(crate) struct IndexedTypes {
    directory: PathBuf,
    pub(crate) index: PluginIndex,
    pub(crate) server: IndexedServer,
    report: LazySelfReport,
    table: OnceLock<Result<Table, InstallError>>,
    /// Why none of its types can be used, if so.
    fault: OnceLock<Option<Fault>>,
    rules: Mutex<HashMap<TypeName, Arc<PluginTypeRules>>>,
}

impl IndexedTypes {
    /// Prepares the types for loading on demand. Nothing is read yet.
    pub(crate) fn new(
        directory: PathBuf,
        index: PluginIndex,
        server: IndexedServer,
        options: PluginOptions,
    ) -> Self {
        let place = directory.clone();
        let report = SelfReport::once(move || {
            let settings = options.settings.as_ref().map(|settings| settings.expose().as_str());
            match (server.inspect)(&place, settings) {
                Ok(plugin) => {
                    let mut announcement = Announcement::of(&*plugin, "", "");
                    // `read` finds a type by binary search.
                    announcement.types.sort_by(|left, right| left.name.cmp(&right.name));
                    let description = Description::of(&*plugin);
                    SelfReport { announcement: Some(options.amend(announcement)), description, failure: None }
                }
                Err(reason) => SelfReport { failure: Some(reason), ..SelfReport::default() },
            }
        });
        Self {
            directory,
            index,
            server,
            report,
            table: OnceLock::new(),
            fault: OnceLock::new(),
            rules: Mutex::default(),
        }
    }

    /// The plugin's description of itself, obtained from its server.
    pub(crate) fn report(&self) -> LazySelfReport {
        Arc::clone(&self.report)
    }

    /// The table of types, which the first call reads.
    fn table(&self) -> Result<&Table, &InstallError> {
        self.table.get_or_init(|| Table::read(&self.directory)).as_ref()
    }

    /// Why none of its types can be used, if so.
    pub(crate) fn fault(&self) -> Option<&Fault> {
        let find = || {
            // Damaged files are reported first, and only then is the server asked to open the plugin.
            let of_files =
                self.table().err().cloned().or_else(|| self.index.check_program(&self.directory).err());
            of_files.map(Fault::from).or_else(|| Some(Fault::Unseen { reason: self.report.failure.clone()? }))
        };
        self.fault.get_or_init(find).as_ref()
    }

    /// The names of its types, sorted.
    pub(crate) fn names(&self) -> Vec<TypeName> {
        self.table().iter().flat_map(|table| &table.types).map(|entry| entry.0.as_str().into()).collect()
    }

    /// The configuration classes of its targets; none if the table is damaged.
    pub(crate) fn configs(&self) -> &[ConfigDescriptor] {
        self.table().map_or_default(|table| table.configs.as_slice())
    }

    /// The table's entries for the types that `narrowing` asks for.
    fn needed(&self, narrowing: &Narrowing) -> Result<Vec<&index::Entry>, String> {
        let table = self.table().map_err(ToString::to_string)?;
        Ok(table.types.iter().filter(|entry| narrowing.needs(&entry.0)).collect())
    }

    /// Converts a selection of types to a selection of the Pkl modules that declare them.
    pub(crate) fn narrow(&self, narrowing: &Narrowing) -> Result<Narrowing, String> {
        Ok(Narrowing::to_modules(self.needed(narrowing)?.into_iter().map(|entry| entry.1.clone())))
    }

    /// The descriptors of the types that are needed.
    pub(crate) fn descriptors(&self, narrowing: &Narrowing) -> Result<Vec<ResourceDescriptor>, String> {
        let read =
            |entry: &index::Entry| entry.descriptor(&self.directory).map_err(|error| error.to_string());
        self.needed(narrowing)?.into_iter().map(read).collect()
    }

    /// Loads and caches the rules of a type; `None` if the table lacks the type.
    pub(crate) fn get(&self, name: &TypeName, plugin: &dyn ResourcePlugin) -> Option<Arc<PluginTypeRules>> {
        let mut known = self.rules.lock();
        if let Some(rules) = known.get(name) {
            return Some(Arc::clone(rules));
        }
        let unusable =
            |fault: &Fault| format!("the plugin `{}` cannot be used: {fault}", self.index.manifest.name);
        let rules = match self.table() {
            Ok(table) => self.read(table.entry(name.as_str())?, name, self.fault().map(unusable)),
            Err(error) => Err(error.clone().into()),
        };
        // A type that cannot be loaded still gets rules, which report the fault when the type is used.
        let rules = rules.map(|rules| rules.served_by(plugin));
        let rules =
            Arc::new(rules.unwrap_or_else(|fault| PluginTypeRules::unknown(name.clone(), unusable(&fault))));
        known.insert(name.clone(), Arc::clone(&rules));
        Some(rules)
    }

    /// Builds a type's rules from its descriptor and its announced capabilities. `unavailable` is the reason why the
    /// plugin cannot be used, if so.
    fn read(
        &self,
        entry: &index::Entry,
        name: &TypeName,
        unavailable: Option<String>,
    ) -> Result<PluginTypeRules, Fault> {
        let announcement = self.report.announcement.as_ref();
        let types = announcement.map_or_default(|report| report.types.as_slice());
        let mut capabilities = match types.binary_search_by(|served| served.name.cmp(name)) {
            Ok(at) => types[at].capabilities.clone(),
            Err(_) if unavailable.is_some() => formwork_core_model::TypeCapabilities::of_plugin(),
            Err(_) => return Err(Fault::Unserved { type_name: name.to_string() }),
        };
        let label =
            announcement.and_then(|report| crate::plugins::label_query(&report.label_config, name.as_str()));
        let descriptor = Arc::new(entry.descriptor(&self.directory)?);
        // The server would have to read every type's schema to announce these, and templates refer to them.
        capabilities.outputs = descriptor.outputs.iter().map(|name| name.as_str().into()).collect();
        PluginTypeRules::new(descriptor, capabilities, label, unavailable)
    }
}

impl std::fmt::Debug for IndexedTypes {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("IndexedTypes").field("directory", &self.directory).finish_non_exhaustive()
    }
}
