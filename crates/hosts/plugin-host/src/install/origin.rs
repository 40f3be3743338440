//! The archive that a version was installed from, and the digest of its schema. A project's lock is compared with them.

use super::{SetupError, cannot};
use crate::installed::{MANIFEST, SCHEMA};
use crate::{PluginIndex, tree};
use formwork_secret::{hex, sha256_of_stream};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The record's file, beside the manifest.
const FILE: &str = "origin.json";

/// An archive of a plugin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishedArchive {
    /// Its URL, without a login or a query; or its file's name, if it was installed from a path.
    pub url: String,
    /// The SHA-256 of its bytes, in hex.
    pub sha256: String,
}

/// The archives of one version, by platform.
pub type PublishedArchives = BTreeMap<String, PublishedArchive>;

/// Where a plugin's files come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PluginOrigin {
    /// From a directory or from Formwork itself, or they were changed after their installation.
    Unverified,
    /// From an archive, and they are unchanged.
    Archive {
        /// The archive's checksum.
        sha256: String,
        /// The known archives of its version.
        published: PublishedArchives,
    },
    /// From a server, whose operator chooses its plugins.
    Server,
}

#[derive(Serialize, Deserialize)]
struct Record {
    sha256: String,
    published: PublishedArchives,
    /// The digest of the installed files' contents.
    contents: String,
    /// The digest of their sizes and times. While it matches, their contents are not read.
    stamp: String,
}

impl PluginOrigin {
    /// The origin of the version of the plugin `name` in `directory`.
    pub fn from_directory(directory: &Path, name: &str) -> Self {
        let text = fs::read(directory.join(FILE)).unwrap_or_default();
        let Ok(record) = serde_json::from_slice::<Record>(&text) else { return Self::Unverified };
        let has = |describe: Describe, digest: &str| {
            digest_plugin(directory, name, describe).is_ok_and(|found| found == digest)
        };
        if has(stamp_of, &record.stamp) || has(sha256_of, &record.contents) {
            Self::Archive { sha256: record.sha256, published: record.published }
        } else {
            Self::Unverified
        }
    }

    /// Whether a lock with these archives accepts the plugin. One without any pins only the version.
    pub fn satisfies(&self, locked: &PublishedArchives) -> bool {
        match self {
            _ if locked.is_empty() => true,
            Self::Archive { sha256, .. } => locked.values().any(|archive| archive.sha256 == *sha256),
            Self::Server => true,
            Self::Unverified => false,
        }
    }

    /// The checksum of the plugin's archive, if it is from one.
    pub fn into_checksum(self) -> Option<String> {
        match self {
            Self::Archive { sha256, .. } => Some(sha256),
            Self::Unverified | Self::Server => None,
        }
    }

    /// The archives that a new lock records for the plugin.
    pub fn published(&self) -> PublishedArchives {
        match self {
            Self::Archive { published, .. } => published.clone(),
            Self::Unverified | Self::Server => PublishedArchives::new(),
        }
    }
}

/// Records that the files in `directory` are those of the archive with this checksum.
pub(super) fn record(
    directory: &Path,
    name: &str,
    sha256: String,
    published: PublishedArchives,
) -> Result<(), SetupError> {
    let contents = digest_plugin(directory, name, sha256_of)?;
    let stamp = digest_plugin(directory, name, stamp_of)?;
    let record = serde_json::json!(Record { sha256, published, contents, stamp });
    let path = directory.join(FILE);
    fs::write(&path, format!("{record:#}\n")).map_err(cannot("write", &path))
}

/// Turns a file into the text that represents it in a digest.
type Describe = fn(&Path) -> io::Result<String>;

/// A digest of the program, the manifest and the schema. A plugin may write other files, since it runs in `directory`.
fn digest_plugin(directory: &Path, name: &str, describe: Describe) -> Result<String, SetupError> {
    let mut files = schema_files(directory)?;
    files.extend([PathBuf::from(name), PathBuf::from(MANIFEST)]);
    digest_files(directory, files, describe)
}

/// A digest of the Pkl modules of the plugin in `directory`. Unlike its program, they are the same in every build of one source.
/// `None` for a provider, which is locked by its package, or if they cannot be read.
pub fn schema_digest(directory: &Path) -> Option<String> {
    if PluginIndex::is_in(directory) {
        return None;
    }
    let mut files = schema_files(directory).ok()?;
    files.retain(|file| file.extension().is_some_and(|ending| ending == "pkl"));
    digest_files(directory, files, sha256_of).ok()
}

/// The files of a plugin's schema, relative to its directory.
fn schema_files(directory: &Path) -> Result<Vec<PathBuf>, SetupError> {
    Ok(tree::files(&directory.join(SCHEMA))?.iter().map(|within| Path::new(SCHEMA).join(within)).collect())
}

fn digest_files(directory: &Path, mut files: Vec<PathBuf>, describe: Describe) -> Result<String, SetupError> {
    files.sort();
    let mut digest = Sha256::new();
    for file in files {
        let path = directory.join(&file);
        let description = describe(&path).map_err(cannot("read", &path))?;
        digest.update(format!("{description} {}\0", file.display()));
    }
    Ok(hex(&digest.finalize()))
}

fn stamp_of(path: &Path) -> io::Result<String> {
    let found = fs::metadata(path)?;
    Ok(format!("{}:{}:{}.{}", found.ino(), found.len(), found.ctime(), found.ctime_nsec()))
}

/// The SHA-256 of a file, in hex.
pub(crate) fn sha256_of(path: &Path) -> io::Result<String> {
    sha256_of_stream(File::open(path)?)
}
