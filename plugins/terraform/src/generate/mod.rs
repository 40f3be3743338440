//! Generates a provider's Pkl package and the descriptors of its types. It does no I/O.
//!
//! ```text
//! schema::Block ─► model::Classes ─┬─► resource, config   the modules that formae import
//!                                  └─► descriptor         the same facts for the host, which evaluates no module
//! ```
//!
//! **Architecture invariant:** every string of a schema is untrusted. It reaches Pkl source only through `syntax`.

mod config;
mod descriptor;
mod model;
pub mod module;
mod resource;
mod syntax;
#[cfg(test)]
mod tests;

pub use model::{Level, names_in_pkl};
pub(crate) use syntax::camel_case;

use crate::installed::Settings;
use crate::naming::{self, TypeKind, TypeNames};
use crate::schema::ProviderSchema;
use model::Classes;
use serde_json::Value as Json;

/// The module that every type's module imports, by its path in the package.
const REFERENCES: &str = "_internal/references.pkl";
/// The version of `@formae` that the package names.
const FORMAE_VERSION: &str = "0.89.0";

/// The generated files of a provider's plugin.
#[derive(Clone, Debug)]
pub struct Generated {
    /// The text of the plugin's manifest.
    pub manifest: String,
    /// The files of the Pkl package: each one's path in it, and its text.
    pub files: Vec<(String, String)>,
    /// The types, each with its descriptor. A hint in a descriptor has only the keys that differ from the defaults.
    pub types: Vec<(TypeNames, Json)>,
    /// The descriptor of a target's configuration.
    pub config: Json,
}

/// Generates the plugin of a provider.
pub fn generate(settings: &Settings, schema: &ProviderSchema) -> Generated {
    let config_module = format!("{}.pkl", settings.plugin);
    let classes = Classes::of_config(&schema.provider);
    let config = descriptor::of_config(&config_module, &classes);
    let mut files = vec![
        ("PklProject".to_owned(), project(settings)),
        (REFERENCES.to_owned(), include_str!("references.pkl").to_owned()),
        (config_module, config::module(settings, &classes)),
    ];
    let mut types = Vec::new();
    for names in naming::type_names(&settings.namespace, schema) {
        let of_kind = match names.kind {
            TypeKind::Resource => &schema.resources,
            TypeKind::DataSource => &schema.data_sources,
        };
        let type_schema = &of_kind[&names.provider_type];
        let classes = Classes::of_type(&names, &type_schema.block);
        let discoverable = type_schema.is_discoverable();
        files
            .push((names.module.clone(), resource::module(&settings.plugin, &names, &classes, discoverable)));
        let descriptor = descriptor::of_type(&names, &classes, discoverable);
        types.push((names, descriptor));
    }
    Generated { manifest: manifest(settings), files, types, config }
}

/// Whether the value of one key of a provider's configuration is or contains a secret.
pub fn holds_secret_setting(provider: &crate::schema::Block, key: &str, value: &Json) -> bool {
    let classes = Classes::of_config(provider);
    classes.holds_secret(&classes.members, key, value)
}

/// The text of the plugin's manifest.
fn manifest(settings: &Settings) -> String {
    let summary = format!("The provider {}", settings.address);
    let [name, version, namespace, summary] =
        [&settings.plugin, &settings.version, &settings.namespace, &summary].map(|text| syntax::string(text));
    format!(
        "amends \"@formae/plugin-manifest.pkl\"\n\nname = {name}\nversion = {version}\nnamespace = {namespace}\n\
         license = \"NOASSERTION\"\nminFormaeVersion = \"{FORMAE_VERSION}\"\nsummary = {summary}\n"
    )
}

/// The text of the package's `PklProject`.
fn project(settings: &Settings) -> String {
    let Settings { plugin, version, .. } = settings;
    let uri = syntax::string(&format!("package://formwork.invalid/pkl/{plugin}"));
    let zip = syntax::string(&format!("https://formwork.invalid/pkl/{plugin}@{version}.zip"));
    let name = syntax::string(plugin);
    let version = syntax::string(version);
    format!(
        "amends \"pkl:Project\"\n\npackage {{\n  name = {name}\n  version = {version}\n  baseUri = {uri}\n  \
         packageZipUrl = {zip}\n}}\n\ndependencies {{\n  \
         [\"formae\"] {{ uri = \"package://formwork.invalid/pkl/formae@{FORMAE_VERSION}\" }}\n}}\n"
    )
}
