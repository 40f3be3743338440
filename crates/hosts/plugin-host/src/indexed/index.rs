//! The files that describe an indexed plugin, whose thousands of types are read one at a time.
//!
//! | File | Content | Read |
//! |---|---|---|
//! | `formwork-index.json` | [`PluginIndex`] | by every command |
//! | `index/types.json` | [`Table`] | when a type is first needed |
//! | `index/descriptors.jsonl` | one descriptor a line | one line for each type in use |

use crate::error::InstallError;
use crate::inspect::read_file;
use crate::install::sha256_of;
use crate::manifest::Manifest;
use formwork_files::{Flush, Mode};
use formwork_forma::extract::{ConfigDescriptor, ResourceDescriptor};
use formwork_secret::hex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use sha2::{Digest as _, Sha256};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const INDEX: &str = "formwork-index.json";
const TABLE: &str = "index/types.json";
const DESCRIPTORS: &str = "index/descriptors.jsonl";

/// The version of these files' layout.
const FORMAT: u32 = 1;
/// The largest index, table or descriptor, in bytes.
const LARGEST: u64 = 64 << 20;

/// The summary of a plugin whose schema was generated and described at its installation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PluginIndex {
    format: u32,
    /// The name of the [`IndexedServer`](super::IndexedServer) that serves it.
    pub server: String,
    /// Its manifest.
    pub manifest: Manifest,
    /// The number of its types.
    pub types: usize,
    /// A digest of its schema's files.
    pub digest: String,
    /// The variables that its process gets: names, or prefixes followed by `*`.
    pub environment: Vec<String>,
    /// The program that its server runs.
    pub program: IndexedProgram,
    /// The installer's record of where it came from.
    pub provenance: Json,
}

/// A program, and the evidence that it is unchanged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexedProgram {
    /// Its path in the plugin's directory.
    pub path: PathBuf,
    /// Its SHA-256, in hex.
    pub sha256: String,
    /// Its size and modification time when it was last hashed.
    stamp: String,
}

/// The types of an indexed plugin.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Table {
    /// Sorted by name.
    pub(crate) types: Vec<Entry>,
    pub(crate) configs: Vec<ConfigDescriptor>,
}

/// A type's name and module, and the offset and length of its descriptor.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Entry(pub(crate) String, pub(crate) String, u64, u64);

/// A generated plugin, to be written with its index.
#[derive(Debug)]
pub struct GeneratedPlugin {
    /// The name of the server that serves it.
    pub server: String,
    /// The text of its manifest.
    pub manifest: String,
    /// The files of its schema: each one's path in the package, and its text.
    pub files: Vec<(String, String)>,
    /// The descriptors of its types. A hint may leave out the keys that have their defaults.
    pub types: Vec<Json>,
    /// The descriptor of its targets' configuration.
    pub config: Json,
    /// See [`PluginIndex::environment`].
    pub environment: Vec<String>,
    /// The path and the SHA-256 of its program, which is in the directory already.
    pub program: (PathBuf, String),
    /// See [`PluginIndex::provenance`].
    pub provenance: Json,
}

impl GeneratedPlugin {
    /// Writes the manifest, the schema and the index into a plugin's directory.
    ///
    /// # Errors
    /// A file cannot be written, or the manifest or a descriptor is invalid.
    pub fn write(mut self, directory: &Path) -> io::Result<PluginIndex> {
        let put = |path: PathBuf, content: &[u8]| {
            fs::create_dir_all(path.parent().unwrap_or(directory)).and_then(|()| fs::write(&path, content))
        };
        let manifest = directory.join(crate::installed::MANIFEST);
        put(manifest.clone(), self.manifest.as_bytes())?;
        // Write the schema's files, and hash their paths and contents.
        let mut digest = Sha256::new();
        for (path, text) in &self.files {
            put(directory.join(crate::installed::SCHEMA).join(path), text.as_bytes())?;
            digest.update(format!("{path} {}\n", text.len()));
            digest.update(text);
        }
        let text = |descriptor: &Json, key: &str| descriptor[key].as_str().unwrap_or_default().to_owned();
        // The table is searched by bisection, and holds the byte range of each descriptor's line.
        self.types.sort_by_cached_key(|descriptor| text(descriptor, "Type"));
        let mut lines = Vec::new();
        let mut types = Vec::new();
        for descriptor in &self.types {
            let start = lines.len() as u64;
            serde_json::to_writer(&mut lines, descriptor)?;
            lines.push(b'\n');
            let length = lines.len() as u64 - start;
            types.push(Entry(text(descriptor, "Type"), text(descriptor, "Module"), start, length));
        }
        put(directory.join(DESCRIPTORS), &lines)?;
        let table = Table { types, configs: vec![serde_json::from_value(self.config)?] };
        put(directory.join(TABLE), &serde_json::to_vec(&table)?)?;
        // The index comes last. Its presence marks the directory as an indexed plugin.
        let (path, sha256) = self.program;
        let index = PluginIndex {
            format: FORMAT,
            server: self.server,
            manifest: crate::pkl::manifest(&manifest).map_err(io::Error::other)?,
            types: self.types.len(),
            digest: hex(&digest.finalize()),
            environment: self.environment,
            program: IndexedProgram { stamp: stamp(&directory.join(&path))?, path, sha256 },
            provenance: self.provenance,
        };
        index.save(directory)?;
        Ok(index)
    }
}

impl PluginIndex {
    /// Whether a plugin's directory has an index, even a damaged one.
    pub(crate) fn is_in(directory: &Path) -> bool {
        directory.join(INDEX).exists()
    }

    /// Reads the index in a plugin's directory; `None` for a plugin that has none.
    ///
    /// # Errors
    /// It is damaged, or from a newer Formwork.
    pub fn read(directory: &Path) -> Result<Option<Self>, InstallError> {
        let path = directory.join(INDEX);
        if !path.exists() {
            return Ok(None);
        }
        let index: Json = read_json(&path)?;
        if index["format"] != FORMAT {
            return Err(damaged(&path, "it was written by another version of Formwork"));
        }
        serde_json::from_value(index).map(Some).map_err(|error| damaged(&path, error))
    }

    /// Replaces the index in a plugin's directory, atomically.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn save(&self, directory: &Path) -> io::Result<()> {
        let text = format!("{:#}\n", json!(self));
        formwork_files::write(&directory.join(INDEX), text.as_bytes(), Mode::Masked(0o644), Flush::Contents)
    }

    /// Checks that the plugin's types can be listed and that its program is the one that was installed.
    ///
    /// # Errors
    /// The first damage that is found.
    pub fn check(&self, directory: &Path) -> Result<(), InstallError> {
        self.check_program(directory)?;
        Table::read(directory).map(drop)
    }

    /// Checks that the program is the one that was installed. It is hashed only if its size or modification time has
    /// changed.
    pub(crate) fn check_program(&self, directory: &Path) -> Result<(), InstallError> {
        let path = directory.join(&self.program.path);
        let now = stamp(&path).map_err(|error| damaged(&path, error))?;
        if now == self.program.stamp {
            return Ok(());
        }
        if sha256_of(&path).map_err(|error| damaged(&path, error))? != self.program.sha256 {
            return Err(damaged(&path, "its checksum has changed since it was installed"));
        }
        // Save the new stamp. If the directory is read-only, the next command hashes the program again.
        let program = IndexedProgram { stamp: now, ..self.program.clone() };
        let _ = Self { program, ..self.clone() }.save(directory);
        Ok(())
    }
}

impl Table {
    /// Reads the table, and checks that the file of descriptors ends where the last entry does.
    pub(crate) fn read(directory: &Path) -> Result<Self, InstallError> {
        let table: Self = read_json(&directory.join(TABLE))?;
        let path = directory.join(DESCRIPTORS);
        let size = fs::metadata(&path).map_err(|error| damaged(&path, error))?.len();
        if table.types.last().is_some_and(|Entry(.., start, length)| start.saturating_add(*length) != size) {
            return Err(damaged(&path, "its size has changed"));
        }
        Ok(table)
    }

    pub(crate) fn entry(&self, type_name: &str) -> Option<&Entry> {
        self.types.binary_search_by(|entry| entry.0.as_str().cmp(type_name)).ok().map(|at| &self.types[at])
    }
}

impl Entry {
    /// Reads the type's descriptor.
    pub(crate) fn descriptor(&self, directory: &Path) -> Result<ResourceDescriptor, InstallError> {
        let path = directory.join(DESCRIPTORS);
        let read = || -> io::Result<ResourceDescriptor> {
            let mut line = vec![0; usize::try_from(self.3.min(LARGEST)).unwrap_or_default()];
            File::open(&path)?.read_exact_at(&mut line, self.2)?;
            // The hints are stored without their default keys, which are restored before deserialising.
            let mut descriptor: Json = serde_json::from_slice(&line)?;
            for hints in ["/Schema/Hints", "/MemberHints"] {
                let hints = descriptor.pointer_mut(hints).and_then(Json::as_object_mut);
                hints.into_iter().flat_map(|hints| hints.values_mut()).for_each(complete_hint);
            }
            Ok(serde_json::from_value(descriptor)?)
        };
        read().map_err(|error| damaged(&path, error))
    }
}

/// Adds the default keys that a stored hint leaves out. Storing them would make the file six times as large.
fn complete_hint(hint: &mut Json) {
    let mut whole = json!({
        "CreateOnly": false, "WriteOnly": false, "Required": false, "RequiredOnCreate": false,
        "RequiredOnUpdate": false, "HasProviderDefault": false, "Opaque": false, "AttachesTo": false,
        "EdgeKind": "default", "IndexField": "", "UpdateMethod": "", "Format": "",
    });
    for (key, value) in hint.as_object_mut().into_iter().flatten() {
        whole[key] = value.take();
    }
    *hint = whole;
}

/// A file's size and modification time, as a cheap sign of whether it has changed.
fn stamp(path: &Path) -> io::Result<String> {
    let found = fs::metadata(path)?;
    Ok(format!("{}:{}.{}", found.len(), found.mtime(), found.mtime_nsec()))
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T, InstallError> {
    let content = read_file(path, LARGEST).map_err(|error| damaged(path, error))?;
    serde_json::from_slice(&content).map_err(|error| damaged(path, error))
}

fn damaged(path: &Path, reason: impl std::fmt::Display) -> InstallError {
    InstallError::Damaged {
        path: path.to_owned(),
        reason: Arc::from(crate::escape::shown(&reason.to_string(), 300)),
    }
}
