//! Reads the schemas and modules that a stack needs. This is the export's only I/O.

use super::Installations;
use crate::installed::{Installed, InstalledError, Settings};
use crate::module::manifest::{FILES, MANIFEST_FILE, Manifest};
use crate::module::providers::short;
use crate::naming::TypeNames;
use crate::object::StoredObject;
use crate::schema::Block;
use formwork_forma_model::export::{Declaration, SnapshotObject, StackSnapshot};
use formwork_hcl::{Links, Package};
use formwork_model::{MODULE_TYPE, Path};
use formwork_plugin::Private;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::PathBuf;

/// The installed providers and modules, as far as a stack needs them.
#[derive(Default)]
pub(super) struct Catalog {
    /// One version of each provider.
    pub(super) providers: Vec<Provider>,
    /// The modules, by checksum.
    pub(super) modules: BTreeMap<String, Module>,
}

pub(super) struct Provider {
    /// Its address without a default host: `hashicorp/aws`.
    pub(super) source: String,
    pub(super) version: String,
    pub(super) namespace: String,
    /// The schema of its configuration.
    pub(super) block: Block,
    /// The stack's types, by Formwork's names.
    pub(super) types: BTreeMap<String, (TypeNames, Block)>,
}

pub(super) struct Module {
    pub(super) manifest: Manifest,
    pub(super) package: Package,
}

impl Catalog {
    /// Fails if a provider or module of the stack is missing, or a provider is older than the one that wrote a state.
    pub(super) fn load(stack: &StackSnapshot, installations: &Installations) -> Result<Self, String> {
        let objects: Vec<&SnapshotObject> = stack
            .resources
            .iter()
            .flat_map(|resource| resource.current.iter().chain(&resource.deposed))
            .collect();
        let chosen = chosen_versions(stack, installations);
        for stored in objects.iter().copied().filter_map(stored_state) {
            let source = short(&stored.address);
            if chosen.get(&source).is_none_or(|(version, _)| *version < version_numbers(&stored.version)) {
                return Err(format!(
                    "The stack needs version {0} of the provider `{source}`. Run `formwork provider add {source}@{0}`.",
                    stored.version
                ));
            }
        }
        let mut catalog = Self::default();
        for (_, directory) in chosen.values() {
            catalog
                .providers
                .push(provider(directory, &objects).map_err(|error| format!("Cannot export: {error}."))?);
        }
        for resource in stack
            .resources
            .iter()
            .filter(|resource| resource.type_name == MODULE_TYPE && super::roots::stored(resource).is_none())
        {
            let Some(checksum) = text_at(&resource.declaration, "checksum") else { continue };
            if let Entry::Vacant(place) = catalog.modules.entry(checksum) {
                let module = module(stack, installations, place.key()).ok_or_else(|| {
                    format!(
                        "The module of `{}` is not installed in the version that was applied. Run `formwork module install`, \
                         and apply the stack.",
                        resource.label
                    )
                })?;
                place.insert(module);
            }
        }
        Ok(catalog)
    }

    pub(super) fn position_of_namespace(&self, namespace: &str) -> Option<usize> {
        self.providers.iter().position(|provider| provider.namespace.eq_ignore_ascii_case(namespace))
    }

    pub(super) fn position_of_address(&self, address: &str) -> Option<usize> {
        let source = short(address);
        self.providers.iter().position(|provider| provider.source == source)
    }

    /// The provider's names and schema of a type; `None` for one of another plugin.
    pub(super) fn type_of(&self, type_name: &str) -> Option<&(TypeNames, Block)> {
        self.providers.iter().find_map(|provider| provider.types.get(type_name))
    }
}

/// The version and the directory of each installed provider, by its short address: the stack's version, or else the newest.
fn chosen_versions<'i>(
    stack: &StackSnapshot,
    installations: &'i Installations,
) -> BTreeMap<String, (Vec<u64>, &'i PathBuf)> {
    let mut installed: Vec<(Settings, &PathBuf)> = installations
        .providers
        .iter()
        .filter_map(|directory| Some((Settings::read(directory).ok()?, directory)))
        .collect();
    installed.sort_by_cached_key(|(settings, _)| {
        (
            stack.provider_versions.get(&settings.plugin) == Some(&settings.version),
            version_numbers(&settings.version),
        )
    });
    // The preferred version of each provider is sorted last, and so replaces the others.
    let mut chosen = BTreeMap::new();
    for (settings, directory) in installed {
        chosen.insert(short(&settings.address), (version_numbers(&settings.version), directory));
    }
    chosen
}

/// An object's private bytes, in which its plugin keeps its state.
pub(super) fn private_of(object: &SnapshotObject) -> Option<Private> {
    object.private.as_ref().map(|bytes| Private::new(bytes.expose().clone()))
}

/// The provider's record of a managed object.
pub(super) fn stored_state(object: &SnapshotObject) -> Option<StoredObject> {
    StoredObject::parse(&private_of(object)?)
        .ok()
        .filter(|stored| !stored.address.is_empty() && !stored.hash.is_empty())
}

/// The top-level property `key` of a declaration, if it is a plain string.
pub(super) fn text_at(declaration: &Declaration, key: &str) -> Option<String> {
    declaration.at(&Path::of([key]))?.into_plain()?.as_str().map(str::to_owned)
}

/// The leading numbers of a version, for ordering.
fn version_numbers(version: &str) -> Vec<u64> {
    version.split(['.', '-', '+']).map_while(|number| number.parse().ok()).collect()
}

/// Loads an installed provider, with the schemas of the types that these objects have.
fn provider(directory: &std::path::Path, objects: &[&SnapshotObject]) -> Result<Provider, InstalledError> {
    let installed = Installed::open(directory)?;
    let mut types = BTreeMap::new();
    for object in objects {
        let Some(entry) = installed.entry(&object.type_name) else { continue };
        if let Entry::Vacant(place) = types.entry(object.type_name.clone()) {
            place.insert((entry.names.clone(), installed.type_schema(entry)?.block));
        }
    }
    let block = installed.provider_block()?;
    let Settings { address, version, namespace, .. } = installed.settings;
    Ok(Provider { source: short(&address), version, namespace, block, types })
}

/// The module with this checksum: the installed one, or else the one that was sent to the server.
pub(super) fn module(stack: &StackSnapshot, installations: &Installations, checksum: &str) -> Option<Module> {
    installed_module(installations, checksum).or_else(|| {
        let sent = stack.sent_code.get(checksum)?.expose();
        let (manifest, package) = crate::module::packed::unpack(sent, checksum).ok()?;
        Some(Module { manifest, package })
    })
}

/// Loads the installed module with this checksum; `None` if it is missing or unreadable.
fn installed_module(installations: &Installations, checksum: &str) -> Option<Module> {
    if checksum.len() != 64 || !checksum.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return None;
    }
    let directory = installations.modules.join(checksum);
    let manifest = serde_json::from_slice(&std::fs::read(directory.join(MANIFEST_FILE)).ok()?).ok()?;
    Some(Module { manifest, package: Package::read(&directory.join(FILES), Links::Inside).ok()? })
}
