//! Loads packages from a mirror (the host's own copy), the cache or the network, and verifies their checksums.

use indexmap::IndexMap;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::archive::{Archive, ArchiveError, LARGEST_ARCHIVE};
use crate::cache::{Cache, Part};
use crate::client::{Client, FetchError};
use crate::contents::Contents;
use crate::metadata::{Dependency, Metadata};
use crate::publish::{Artifacts, PublishError};
use crate::uri::{AssetUri, PackageId, Sha256, UriError};

/// The longest metadata, in bytes.
const LONGEST_METADATA: u64 = 4 << 20;

/// Why a package cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum PackageError {
    /// A URI is not a package URI.
    #[error("{0}")]
    Uri(#[from] UriError),
    /// It can't be downloaded.
    #[error("{0}")]
    Fetch(#[from] FetchError),
    /// Its metadata does not have the expected checksum.
    #[error(
        "Cannot download package `{id}` because the computed checksum for package metadata does not match the expected checksum.\n\nComputed checksum: \"{computed}\"\nExpected checksum: \"{expected}\"\nAsset URL: \"{url}\""
    )]
    MetadataChecksum {
        /// The package.
        id: PackageId,
        /// The metadata's actual checksum.
        computed: Sha256,
        /// The expected checksum.
        expected: Sha256,
        /// The URL that it was downloaded from.
        url: String,
    },
    /// Its archive does not have the checksum that its metadata gives.
    #[error(
        "Cannot download package `{id}` because the computed checksum does not match the expected checksum.\n\nComputed checksum: \"{computed}\"\nExpected checksum: \"{expected}\"\nAsset URL: \"{url}\""
    )]
    ArchiveChecksum {
        /// The package.
        id: PackageId,
        /// The archive's actual checksum.
        computed: Sha256,
        /// The expected checksum.
        expected: Sha256,
        /// The URL that it was downloaded from.
        url: String,
    },
    /// Its metadata isn't well formed.
    #[error(
        "Received invalid dependency metadata for package `{id}` when making request `GET {url}`:\n{reason}"
    )]
    Metadata {
        /// The package.
        id: PackageId,
        /// The URL that it was downloaded from.
        url: String,
        /// The parse error.
        reason: String,
    },
    /// Its archive can't be used.
    #[error("Cannot use the archive of package `{id}`.\n{source}")]
    Archive {
        /// The package.
        id: PackageId,
        /// The cause.
        source: ArchiveError,
    },
    /// The cache can't be read or written.
    #[error("I/O error in the package cache at `{}`.\n{source}", path.display())]
    Cache {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

/// An event that the user may want to hear of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// A mirror answered for a package, whose checksum was not compared.
    Mirrored(PackageId),
    /// A file in the cache was damaged and is downloaded anew.
    Replaced(PathBuf),
}

/// A callback that receives each [`Note`].
pub type NoteSink = Arc<dyn Fn(&Note) + Send + Sync>;

/// A package that can be read.
#[derive(Clone)]
pub struct Package {
    /// Its dependencies, by name.
    pub dependencies: IndexMap<String, Dependency>,
    /// Its files.
    pub contents: Arc<dyn Contents>,
    /// Whether a mirror answered for it.
    pub mirrored: bool,
}

/// Gets packages, each once.
pub struct Packages {
    client: Arc<dyn Client>,
    cache: Option<Cache>,
    mirrors: Vec<Arc<dyn Mirror>>,
    notes: Option<NoteSink>,
    loaded: Mutex<HashMap<PackageId, Loaded>>,
    metadata: Mutex<HashMap<PackageId, (Arc<Metadata>, Sha256)>>,
}

impl Packages {
    /// Packages from the network, kept in `cache` or else in memory.
    pub fn new(client: Arc<dyn Client>, cache: Option<Cache>) -> Self {
        Self {
            client,
            cache,
            mirrors: Vec::new(),
            notes: None,
            loaded: Mutex::default(),
            metadata: Mutex::default(),
        }
    }

    /// Adds a mirror, which is asked before the cache and the network. Earlier mirrors take precedence.
    #[must_use]
    pub fn mirror(mut self, mirror: Arc<dyn Mirror>) -> Self {
        self.mirrors.push(mirror);
        self
    }

    /// Sets the callback that receives each [`Note`].
    #[must_use]
    pub fn notes(mut self, sink: NoteSink) -> Self {
        self.notes = Some(sink);
        self
    }

    fn note(&self, note: &Note) {
        if let Some(sink) = &self.notes {
            sink(note);
        }
    }

    /// Fetches a module or resource from the web.
    pub(crate) fn fetch(&self, url: &str, limit: u64) -> Result<Vec<u8>, FetchError> {
        self.client.get(url, limit)
    }

    /// Whether packages are kept for other evaluations.
    pub fn has_cache(&self) -> bool {
        self.cache.is_some()
    }

    /// Whether a mirror supplies a package.
    pub fn is_mirrored(&self, id: &PackageId) -> bool {
        self.mirrors.iter().any(|mirror| mirror.find(id).is_some())
    }

    /// The [canonical URI](Mirror::canonical_uri) of a module of a mirrored package.
    pub(crate) fn canonical_uri(&self, module: &AssetUri) -> Option<String> {
        self.mirrors.iter().find_map(|mirror| mirror.canonical_uri(&module.package.id, &module.path))
    }

    /// Whether a mirror's package is used in place of a local dependency, which is another project on this machine.
    pub fn replaces_local(&self, name: &str, id: &PackageId) -> bool {
        self.mirrors.iter().any(|mirror| mirror.replaces_local(name, id))
    }

    /// Checks that a package is either unpublished, or published with the same metadata.
    ///
    /// # Errors
    /// It was published with other contents, or that can't be found out.
    pub fn check_published(&self, artifacts: &Artifacts) -> Result<(), PublishError> {
        let published = match self.client.get(&artifacts.id.metadata_url(), LONGEST_METADATA) {
            Ok(bytes) => Sha256::digest(&bytes),
            Err(error) if error.is_not_found() => return Ok(()),
            Err(error) => return Err(Box::new(PackageError::Fetch(error)).into()),
        };
        if published == artifacts.metadata_checksum {
            return Ok(());
        }
        let id = artifacts.id.clone();
        let computed = artifacts.metadata_checksum.clone();
        Err(PublishError::Published { id, computed, published })
    }

    /// A package, whose metadata must hash to `expected`.
    ///
    /// # Errors
    /// It cannot be downloaded or read, is invalid, or has another checksum.
    pub fn package(&self, id: &PackageId, expected: Option<&Sha256>) -> Result<Arc<Package>, PackageError> {
        // The lock is not held while loading. If two threads load one package, the first to finish is kept.
        let known = self.loaded.lock().get(id).cloned();
        let loaded = if let Some(loaded) = known {
            loaded
        } else {
            let loaded = match self.mirrored(id) {
                Some(package) => Loaded { package: Arc::new(package), hash: None },
                None => self.load(id, expected)?,
            };
            let mut all = self.loaded.lock();
            all.entry(id.clone()).or_insert(loaded).clone()
        };
        // A package in memory is checked too, because each caller may expect a different checksum.
        if let Some(hash) = &loaded.hash {
            check_metadata(id, hash, expected)?;
        }
        Ok(loaded.package)
    }

    /// Takes a package from the first mirror that has it, and tells the note sink.
    fn mirrored(&self, id: &PackageId) -> Option<Package> {
        let mirrored = self.mirrors.iter().find_map(|mirror| mirror.find(id))?;
        self.note(&Note::Mirrored(id.clone()));
        Some(Package { dependencies: mirrored.dependencies, contents: mirrored.contents, mirrored: true })
    }

    /// Loads a package's metadata and archive from the cache or the network, and caches any download.
    fn load(&self, id: &PackageId, expected: Option<&Sha256>) -> Result<Loaded, PackageError> {
        let found = self.find_metadata(id, expected)?;
        // The archive is cached before the metadata, because cached metadata marks a package as complete.
        let archive = self.archive(id, &found.metadata)?;
        if let Some(bytes) = &found.downloaded {
            self.write_cached(id, Part::Metadata, bytes)?;
        }
        if found.replaces {
            self.note_replaced(id, Part::Metadata);
        }
        let dependencies = found.metadata.dependencies.clone();
        let package = Package { dependencies, contents: Arc::new(archive), mirrored: false };
        Ok(Loaded { package: Arc::new(package), hash: Some(found.hash) })
    }

    /// A package's metadata and what it hashes to, without its archive. Nothing is kept in the cache.
    ///
    /// # Errors
    /// It cannot be downloaded or read, is invalid, or has another checksum.
    pub fn metadata(
        &self,
        id: &PackageId,
        expected: Option<&Sha256>,
    ) -> Result<(Arc<Metadata>, Sha256), PackageError> {
        let known = self.metadata.lock().get(id).cloned();
        if let Some((metadata, hash)) = known {
            check_metadata(id, &hash, expected)?;
            return Ok((metadata, hash));
        }
        let FetchedMetadata { metadata, hash, .. } = self.find_metadata(id, expected)?;
        let found = (metadata, hash);
        self.metadata.lock().insert(id.clone(), found.clone());
        Ok(found)
    }

    /// Takes the metadata from the cache if it is valid and has the expected checksum, and otherwise downloads it.
    fn find_metadata(
        &self,
        id: &PackageId,
        expected: Option<&Sha256>,
    ) -> Result<FetchedMetadata, PackageError> {
        let cached = self.read_cached(id, Part::Metadata, LONGEST_METADATA)?;
        let replaces = cached.is_some();
        if let Some(bytes) = cached
            && let hash = Sha256::digest(&bytes)
            && expected.is_none_or(|expected| *expected == hash)
            && let Ok(metadata) = Metadata::parse(&bytes)
        {
            return Ok(FetchedMetadata {
                metadata: Arc::new(metadata),
                hash,
                downloaded: None,
                replaces: false,
            });
        }
        let url = id.metadata_url();
        let bytes = self.client.get(&url, LONGEST_METADATA)?;
        let hash = Sha256::digest(&bytes);
        check_metadata(id, &hash, expected)?;
        let metadata = Metadata::parse(&bytes).map_err(|reason| PackageError::Metadata {
            id: id.clone(),
            url,
            reason,
        })?;
        Ok(FetchedMetadata { metadata: Arc::new(metadata), hash, downloaded: Some(bytes), replaces })
    }

    /// Takes the archive from the cache if it has the checksum in the metadata, and otherwise downloads and caches it.
    fn archive(&self, id: &PackageId, metadata: &Metadata) -> Result<Archive, PackageError> {
        let expected = &metadata.package_zip_checksums.sha256;
        let cached = self.read_cached(id, Part::Archive, LARGEST_ARCHIVE)?;
        let was_there = cached.is_some();
        if let Some(bytes) = cached
            && Sha256::digest(&bytes) == *expected
            && let Ok(archive) = Archive::open(bytes.into())
        {
            return Ok(archive);
        }
        let url = &metadata.package_zip_url;
        let bytes: Arc<[u8]> = self.client.get(url, LARGEST_ARCHIVE)?.into();
        let computed = Sha256::digest(&bytes);
        if computed != *expected {
            let id = id.clone();
            let url = url.clone();
            let expected = expected.clone();
            return Err(PackageError::ArchiveChecksum { id, computed, expected, url });
        }
        // A download is unpacked once in full, so that a damaged archive never enters the cache.
        let opened = Archive::open(Arc::clone(&bytes)).and_then(|archive| {
            archive.verify()?;
            Ok(archive)
        });
        let archive = opened.map_err(|source| PackageError::Archive { id: id.clone(), source })?;
        self.write_cached(id, Part::Archive, &bytes)?;
        if was_there {
            self.note_replaced(id, Part::Archive);
        }
        Ok(archive)
    }

    /// Tells the note sink that a damaged file in the cache was downloaded again.
    fn note_replaced(&self, id: &PackageId, part: Part) {
        if let Some(cache) = &self.cache {
            self.note(&Note::Replaced(cache.path(id, part)));
        }
    }

    /// Reads a file of a package from the cache; `None` without a cache, or if the file is missing or too long.
    fn read_cached(&self, id: &PackageId, part: Part, limit: u64) -> Result<Option<Vec<u8>>, PackageError> {
        let Some(cache) = &self.cache else { return Ok(None) };
        cache.read(id, part, limit).map_err(|source| {
            let path = cache.path(id, part);
            PackageError::Cache { path, source }
        })
    }

    /// Writes a file of a package to the cache, if there is one.
    fn write_cached(&self, id: &PackageId, part: Part, bytes: &[u8]) -> Result<(), PackageError> {
        let Some(cache) = &self.cache else { return Ok(()) };
        cache.write(id, part, bytes).map_err(|source| {
            let path = cache.path(id, part);
            PackageError::Cache { path, source }
        })
    }
}

/// A package that has been loaded.
#[derive(Clone)]
struct Loaded {
    package: Arc<Package>,
    /// The checksum of its metadata; `None` from a mirror, where no checksum is compared.
    hash: Option<Sha256>,
}

/// Metadata, and where it is from.
struct FetchedMetadata {
    metadata: Arc<Metadata>,
    hash: Sha256,
    /// The bytes, if they aren't from the cache.
    downloaded: Option<Vec<u8>>,
    /// Whether the cache has an unusable copy, which the download replaces.
    replaces: bool,
}

/// Fails if a checksum of the metadata is expected and differs from the computed one.
fn check_metadata(id: &PackageId, computed: &Sha256, expected: Option<&Sha256>) -> Result<(), PackageError> {
    match expected {
        Some(expected) if expected != computed => Err(PackageError::MetadataChecksum {
            id: id.clone(),
            computed: computed.clone(),
            expected: expected.clone(),
            url: id.metadata_url(),
        }),
        _ => Ok(()),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::*;
    use crate::{MemoryContents, Offline, PackageUri};

    #[test]
    fn a_checksum_is_compared_though_the_package_was_loaded_without_one() {
        let id = PackageUri::parse("package://example.com/birds@1.0.0").unwrap().id;
        let contents = Arc::new(MemoryContents::default());
        let package = Arc::new(Package { dependencies: IndexMap::new(), contents, mirrored: false });
        let hash = Sha256::digest(b"birds");
        let other = Sha256::digest(b"fish");
        let packages = Packages::new(Arc::new(Offline), None);
        let loaded = |hash: Option<&Sha256>| Loaded { package: Arc::clone(&package), hash: hash.cloned() };
        packages.loaded.lock().insert(id.clone(), loaded(Some(&hash)));
        assert!(packages.package(&id, None).is_ok());
        assert!(packages.package(&id, Some(&hash)).is_ok());
        let told = packages.package(&id, Some(&other)).err();
        assert!(matches!(told, Some(PackageError::MetadataChecksum { .. })), "{told:?}");
        packages.loaded.lock().insert(id.clone(), loaded(None));
        assert!(packages.package(&id, Some(&other)).is_ok());
    }
}

/// Supplies some packages. They are trusted: no checksum is compared, and they are neither cached nor recorded in
/// `PklProject.deps.json`.
pub trait Mirror: Send + Sync {
    /// The package, if this mirror supplies it.
    fn find(&self, id: &PackageId) -> Option<Mirrored>;

    /// Whether this mirror's package is used in place of a local dependency (another project on this machine), which is
    /// given by its name and the id that it would be published under.
    fn replaces_local(&self, _name: &str, _id: &PackageId) -> bool {
        false
    }

    /// The URI of one of the package's modules that is the same for every package URI and version that this mirror
    /// answers for. Modules with the same canonical URI are loaded once, so their classes are the same classes.
    fn canonical_uri(&self, _id: &PackageId, _path: &str) -> Option<String> {
        None
    }
}

/// A package of a mirror.
#[derive(Clone)]
pub struct Mirrored {
    /// The package's own dependencies.
    pub dependencies: IndexMap<String, Dependency>,
    /// Its files.
    pub contents: Arc<dyn Contents>,
}

impl Mirrored {
    /// A package that depends on nothing.
    pub fn new(contents: impl Contents + 'static) -> Self {
        Self { dependencies: IndexMap::new(), contents: Arc::new(contents) }
    }
}
