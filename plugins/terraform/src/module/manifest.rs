//! An installed module: `modules/CHECKSUM/` in the data directory has its manifest and its files.

use formwork_hcl::Package;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The directory of installed modules, in the data directory.
pub const DIRECTORY: &str = "modules";
/// The manifest, in a module's directory.
pub const MANIFEST_FILE: &str = "module.json";
/// The directory with the files of the module and of those that it calls.
pub const FILES: &str = "files";
/// The file that marks an edit which was only evaluated or planned. The operator accepts it by installing or applying it.
pub const UNACCEPTED_FILE: &str = "unaccepted";
/// The file, in a root's directory in its package, that lists the named paths which the package lacks.
pub const LEFT_OUT_FILE: &str = ".formwork-left-out";
/// The version of this layout.
pub const FORMAT: u32 = 1;

/// The facts that are needed to run a module without reading its HCL.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Manifest {
    /// [`FORMAT`] when it was written.
    pub format: u32,
    /// Where the module came from.
    pub source: String,
    /// Its version, if its source has versions.
    pub version: Option<String>,
    /// Its directory, below [`FILES`].
    pub directory: String,
    /// Its module calls at any depth, local ones too.
    pub calls: Vec<Call>,
    /// The providers that it and those modules need.
    pub providers: Vec<RequiredProvider>,
    /// Its outputs.
    pub outputs: Vec<Output>,
    /// The addresses, without keys, of the resources with `prevent_destroy` in it and in those modules.
    pub protected: Vec<String>,
    /// Whether it runs as a root module, with its own `provider` blocks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_root: bool,
    /// The module without its `.tofu` files, if it has any. The other members describe it as OpenTofu reads it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub terraform: Option<InTerraform>,
}

impl Manifest {
    /// The name of the module with these files. It covers the source and the version, since the generated class has them.
    pub fn checksum(&self, files: &Package) -> String {
        let identity = serde_json::json!([self.source, self.version, self.directory, files.checksum()]);
        let kind = if self.is_root { "root" } else { "" };
        formwork_model::sha256_hex(format!("{kind}{identity}").as_bytes())
    }
}

/// A module as Terraform reads it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum InTerraform {
    /// Its manifest.
    Usable(Box<Manifest>),
    /// The reason why only OpenTofu can run it.
    Unusable(String),
}

/// A call of another module.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Call {
    /// The names of the calls that lead to it, joined with dots.
    pub key: String,
    /// Its `source`, as it is written.
    pub source: String,
    /// The installed version, if the source is in a registry.
    pub version: Option<String>,
    /// The called module's directory, below [`FILES`].
    pub directory: String,
    /// Its real path from a root, if a run has found a symbolic link on the way to it in the root's checkout.
    #[serde(skip)]
    pub real_path: Option<PathBuf>,
}

/// A provider that a module needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RequiredProvider {
    /// Its local name.
    pub name: String,
    /// Its address, with or without a host.
    pub source: String,
    /// The other spellings of that address in the called modules. With another host it is another provider to the program.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_sources: Vec<String>,
    /// The module's `configuration_aliases` for it, without the provider's name.
    pub aliases: Vec<String>,
    /// Whether the module has an empty `provider` block for it, and so does not inherit its configuration.
    pub has_placeholder: bool,
}

/// An output of a module.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Output {
    /// Its name.
    pub name: String,
    /// Whether it is declared as sensitive.
    pub sensitive: bool,
}
