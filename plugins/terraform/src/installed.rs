//! An installed provider: the files that the bridge reads in its plugin directory.
//!
//! | File | Content |
//! |---|---|
//! | `provider.json` | [`Settings`] |
//! | `provider/index.json` | [`Index`]: each type's names and the place of its schema |
//! | `provider/schemas.jsonl` | the provider's configuration block, then one [`TypeSchema`] a line |

use crate::naming::{self, TypeNames};
use crate::schema::{Block, Capabilities, ProviderSchema, TypeSchema};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The file whose presence makes a plugin directory a bridged provider.
pub const SETTINGS_FILE: &str = "provider.json";
const INDEX_FILE: &str = "provider/index.json";
const SCHEMAS_FILE: &str = "provider/schemas.jsonl";

/// The version of these files' layout.
const FORMAT: u32 = 1;
/// The largest schema of one type, in bytes.
const LARGEST_SCHEMA: usize = 256 * 1024 * 1024;

/// The provider that a plugin runs, and the way to run it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The provider's address: `registry.opentofu.org/hashicorp/aws`.
    pub address: String,
    /// The provider's version: `6.46.0`.
    pub version: String,
    /// The `h1:` hash of the provider's files.
    pub hash: String,
    /// The provider's program: absolute, or relative to the plugin directory.
    pub binary: PathBuf,
    /// The plugin's name: `tfaws`.
    pub plugin: String,
    /// The namespace of the plugin's types: `TFAWS`.
    pub namespace: String,
    /// The environment variables that are passed to the provider: names, or prefixes followed by `*`. The host filters
    /// the bridge's environment, and the provider inherits it.
    #[serde(default)]
    pub environment: Vec<String>,
}

impl Settings {
    /// Reads the settings of the provider in a plugin directory.
    pub fn read(directory: &Path) -> Result<Self, InstalledError> {
        read_json(&directory.join(SETTINGS_FILE))
    }

    /// Writes the settings into a plugin directory.
    pub fn write(&self, directory: &Path) -> Result<(), InstalledError> {
        let path = directory.join(SETTINGS_FILE);
        let text = serde_json::to_string_pretty(self).map_err(invalid(&path))?;
        formwork_files::rewrite(&path, (text + "\n").as_bytes()).map_err(io("write", &path))
    }

    /// The last part of the address: `aws`.
    pub fn provider_name(&self) -> &str {
        self.address.rsplit('/').next().unwrap_or_default()
    }
}

/// The table of contents of a stored schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Index {
    format: u32,
    /// Optional parts of the protocol that the provider supports.
    pub capabilities: Capabilities,
    provider: Span,
    /// The types, sorted by Formwork's name.
    pub types: Vec<IndexEntry>,
}

/// One type in an [`Index`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexEntry {
    /// Its names.
    pub names: TypeNames,
    /// Whether discovery can list it.
    pub discoverable: bool,
    /// Its sensitive attributes, without nested ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sensitive: Vec<String>,
    span: Span,
}

/// The offset and length of a line in the schemas file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Span(u64, usize);

/// A provider's files cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum InstalledError {
    /// The operating system refused.
    #[error("cannot {action} `{}`: {source}", path.display())]
    Io {
        /// The verb for the failed operation, such as `read`.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// Why it failed.
        source: std::io::Error,
    },
    /// A file is damaged.
    #[error("`{}` is damaged ({source}); install the provider again with `formwork provider add`", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The parser's error.
        source: serde_json::Error,
    },
    /// Another version of Formwork wrote the files.
    #[error("`{}` was written by another version of Formwork; install the provider again with `formwork provider add`", path.display())]
    Format {
        /// The file.
        path: PathBuf,
    },
}

/// A provider in a plugin directory. Types' schemas are read one at a time.
#[derive(Clone, Debug)]
pub struct Installed {
    /// The plugin directory.
    pub directory: PathBuf,
    /// Which provider it is.
    pub settings: Settings,
    /// Its types.
    pub index: Index,
}

impl Installed {
    /// Writes a provider's settings and schema into a plugin directory, which is created if necessary.
    pub fn write(
        directory: &Path,
        settings: Settings,
        schema: &ProviderSchema,
    ) -> Result<Self, InstalledError> {
        let schemas_path = directory.join(SCHEMAS_FILE);
        let parent = schemas_path.parent().unwrap_or(directory);
        std::fs::create_dir_all(parent).map_err(io("create", parent))?;
        let mut lines = Vec::new();
        let provider = append(&mut lines, &schema.provider).map_err(invalid(&schemas_path))?;
        let mut types = Vec::new();
        for names in naming::type_names(&settings.namespace, schema) {
            let type_schema = match names.kind {
                naming::TypeKind::Resource => &schema.resources[&names.provider_type],
                naming::TypeKind::DataSource => &schema.data_sources[&names.provider_type],
            };
            let span = append(&mut lines, type_schema).map_err(invalid(&schemas_path))?;
            let sensitive = type_schema.block.attributes.iter().filter(|(_, attribute)| attribute.sensitive);
            let sensitive = sensitive.map(|(name, _)| name.clone()).collect();
            types.push(IndexEntry { names, discoverable: type_schema.is_discoverable(), sensitive, span });
        }
        types.sort_by(|a, b| a.names.type_name.cmp(&b.names.type_name));
        std::fs::write(&schemas_path, lines).map_err(io("write", &schemas_path))?;
        let index = Index { format: FORMAT, capabilities: schema.capabilities, provider, types };
        let index_path = directory.join(INDEX_FILE);
        let text = serde_json::to_vec(&index).map_err(invalid(&index_path))?;
        std::fs::write(&index_path, text).map_err(io("write", &index_path))?;
        settings.write(directory)?;
        Ok(Self { directory: directory.to_owned(), settings, index })
    }

    /// Reads the settings and the index in a plugin directory.
    pub fn open(directory: &Path) -> Result<Self, InstalledError> {
        let settings = Settings::read(directory)?;
        let path = directory.join(INDEX_FILE);
        let index: Index = read_json(&path)?;
        if index.format != FORMAT {
            return Err(InstalledError::Format { path });
        }
        Ok(Self { directory: directory.to_owned(), settings, index })
    }

    /// The path of the provider's program.
    pub fn binary(&self) -> PathBuf {
        self.directory.join(&self.settings.binary)
    }

    /// The type with this Formwork name.
    pub fn entry(&self, type_name: &str) -> Option<&IndexEntry> {
        let types = &self.index.types;
        types
            .binary_search_by(|entry| entry.names.type_name.as_str().cmp(type_name))
            .ok()
            .map(|at| &types[at])
    }

    /// The type that the provider calls `provider_type`.
    pub fn provider_entry(&self, kind: naming::TypeKind, provider_type: &str) -> Option<&IndexEntry> {
        self.index
            .types
            .iter()
            .find(|entry| entry.names.kind == kind && entry.names.provider_type == provider_type)
    }

    /// Reads one type's schema.
    pub fn type_schema(&self, entry: &IndexEntry) -> Result<TypeSchema, InstalledError> {
        self.read_span(entry.span)
    }

    /// Reads the provider's configuration block.
    pub fn provider_block(&self) -> Result<Block, InstalledError> {
        self.read_span(self.index.provider)
    }

    /// Reads and parses one line of the schemas file.
    fn read_span<T: DeserializeOwned>(&self, Span(offset, length): Span) -> Result<T, InstalledError> {
        let path = self.directory.join(SCHEMAS_FILE);
        let mut line = vec![0; length.min(LARGEST_SCHEMA)];
        let file = std::fs::File::open(&path).map_err(io("read", &path))?;
        file.read_exact_at(&mut line, offset).map_err(io("read", &path))?;
        serde_json::from_slice(&line).map_err(invalid(&path))
    }
}

/// Appends a value as a line of JSON, and returns its place.
fn append(lines: &mut Vec<u8>, value: &impl Serialize) -> Result<Span, serde_json::Error> {
    let start = lines.len();
    serde_json::to_writer(&mut *lines, value)?;
    let span = Span(start as u64, lines.len() - start);
    lines.push(b'\n');
    Ok(span)
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T, InstalledError> {
    serde_json::from_slice(&std::fs::read(path).map_err(io("read", path))?).map_err(invalid(path))
}

fn io(action: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> InstalledError {
    move |source| InstalledError::Io { action, path: path.to_owned(), source }
}

fn invalid(path: &Path) -> impl FnOnce(serde_json::Error) -> InstalledError {
    move |source| InstalledError::Invalid { path: path.to_owned(), source }
}
