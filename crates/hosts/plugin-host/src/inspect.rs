//! Evaluates a plugin's manifest and schema, and caches the result under a digest of its inputs.

use crate::error::{Fault, InstallError};
use crate::installed::Installed;
use crate::launch::is_in_namespace;
use crate::manifest::{Manifest, PluginKind};
use crate::packages::PackageSource;
use crate::pkl;
use crate::tree::{self, WalkError};
use formwork_files::{Draft, Flush, Mode};
use formwork_forma::extract::{ConfigDescriptor, ResourceDescriptor};
use formwork_forma::package;
use formwork_plugin::wire::Announcement;
use formwork_secret::{Secret, hex};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// The version of the cache entry format. Increment it when the format changes.
const FORMAT: u32 = 8;
/// The maximum total size of a schema's files, in bytes.
const MAX_BYTES: u64 = 256 * 1024 * 1024;

/// The result of inspecting a plugin: its evaluated files and its handshake.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Inspected {
    pub(crate) manifest: Manifest,
    /// One per type.
    pub(crate) resources: Vec<Arc<ResourceDescriptor>>,
    /// The configuration classes of its targets.
    pub(crate) configs: Vec<ConfigDescriptor>,
    /// Its process's announcement, once a handshake has succeeded.
    pub(crate) announcement: Option<Announcement>,
    /// The optional calls that its process implements.
    #[serde(default)]
    pub(crate) description: formwork_plugin::wire::Description,
    /// Set if the last handshake timed out.
    pub(crate) silence: Option<HandshakeTimeout>,
}

/// A cached handshake timeout. Retrying would make every command wait for the full timeout, so the process is
/// not started again for a while.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HandshakeTimeout {
    /// The error message.
    said: String,
    /// The time of the failure, in seconds since the Unix epoch.
    since: u64,
}

impl HandshakeTimeout {
    /// How long to wait before retrying.
    const LASTS: Duration = Duration::from_secs(300);

    /// Records a timeout that has just happened.
    pub(crate) fn now(said: String) -> Self {
        Self { said, since: seconds_now() }
    }

    /// The fault to report in the meantime; `None` if it is time to retry.
    pub(crate) fn fault(&self) -> Option<Fault> {
        let age = seconds_now().checked_sub(self.since)?;
        let left = Self::LASTS.as_secs().checked_sub(age).filter(|left| *left > 0)?;
        Some(Fault::Silent { said: self.said.clone(), age, left })
    }
}

fn seconds_now() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs()
}

/// A plugin's cache entry, with the digest of its inputs.
#[derive(Serialize, Deserialize)]
struct CacheEntry {
    format: u32,
    key: String,
    inspected: Inspected,
}

/// A fingerprint of a plugin's files.
pub(crate) struct Fingerprint {
    /// A digest of everything that the cache entry depends on.
    key: String,
}

impl Fingerprint {
    /// Reads and hashes the plugin's files.
    ///
    /// # Errors
    /// A file is missing or unreadable, or a size limit is exceeded.
    pub(crate) fn read(installed: &Installed) -> Result<Self, InstallError> {
        let identity = installed.identity()?;
        let path = installed.manifest();
        let manifest = match read_file(&path, pkl::LARGEST_MANIFEST) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(InstallError::NoManifest { path });
            }
            read => read.map_err(|source| InstallError::Read { path, source: Arc::new(source) })?,
        };
        let schema = installed.schema();
        if !schema.is_dir() {
            return Err(InstallError::NoSchema { path: schema });
        }
        let files = contents(&schema)?;
        let mut digest = blake3::Hasher::new();
        let mut add = |part: &[u8]| {
            // The length prefix keeps adjacent parts from running into each other.
            digest.update(&(part.len() as u64).to_be_bytes());
            digest.update(part);
        };
        // The evaluation depends on Formwork's version and its own Pkl package, as well as on the plugin.
        add(&FORMAT.to_be_bytes());
        add(env!("CARGO_PKG_VERSION").as_bytes());
        for (path, text) in package::files() {
            add(path.as_bytes());
            add(text.as_bytes());
        }
        // A built-in plugin is the same wherever its files were written.
        if installed.built_in.is_none() {
            add(installed.directory.as_os_str().as_encoded_bytes());
        }
        // The executable counts by its metadata, because the entry also holds the handshake.
        add(identity.as_bytes());
        add(&manifest);
        for (path, contents) in &files {
            add(path.as_os_str().as_encoded_bytes());
            add(contents);
        }
        Ok(Self { key: hex(digest.finalize().as_bytes()) })
    }

    /// Extends the fingerprint with the plugin's settings, on which its announcement may depend.
    pub(crate) fn with_settings(self, settings: Option<&Secret<String>>) -> Self {
        let Some(settings) = settings else { return self };
        let digest =
            blake3::Hasher::new().update(self.key.as_bytes()).update(settings.expose().as_bytes()).finalize();
        Self { key: hex(digest.as_bytes()) }
    }

    /// Returns the cached inspection, if it was computed from the same files.
    pub(crate) fn read_cache(&self, cache: &Path, installed: &Installed) -> Option<Inspected> {
        let text = read_file(&file(cache, installed), MAX_BYTES).ok()?;
        let kept: CacheEntry = serde_json::from_slice(&text).ok()?;
        (kept.format == FORMAT && kept.key == self.key).then_some(kept.inspected)
    }

    /// Caches an inspection. A failure only costs time later, so it is logged and ignored.
    pub(crate) fn write_cache(&self, cache: &Path, installed: &Installed, inspected: &Inspected) {
        let kept = CacheEntry { format: FORMAT, key: self.key.clone(), inspected: inspected.clone() };
        if let Err(error) = write(cache, &file(cache, installed), &kept) {
            tracing::debug!(plugin = installed.name, %error, "cannot cache the plugin's schema");
        }
    }
}

/// Evaluates a plugin's manifest and schema.
///
/// # Errors
/// They cannot be evaluated, or they declare something invalid.
pub(crate) fn evaluate(installed: &Installed, packages: &PackageSource) -> Result<Inspected, InstallError> {
    let manifest = Manifest::read(installed)?;
    let mut inspected = Inspected {
        manifest,
        resources: Vec::new(),
        configs: Vec::new(),
        announcement: None,
        description: formwork_plugin::wire::Description::default(),
        silence: None,
    };
    // Only a resource plugin has types to describe.
    if inspected.manifest.kind != PluginKind::Resource {
        return Ok(inspected);
    }
    let described =
        pkl::describe(&installed.schema(), packages).map_err(|reason| InstallError::Schema { reason })?;
    let namespace = inspected.manifest.namespace.clone().unwrap_or_default();
    if let Some(foreign) =
        described.resources.iter().find(|resource| !is_in_namespace(&resource.type_name, &namespace))
    {
        return Err(InstallError::ForeignType { type_name: foreign.type_name.clone(), namespace });
    }
    // A type that several API versions describe gets one merged descriptor.
    inspected.resources =
        formwork_forma::versions::merged(described.resources).into_iter().map(Arc::new).collect();
    inspected.configs = described.configs;
    Ok(inspected)
}

/// The path of a plugin's cache entry.
fn file(cache: &Path, installed: &Installed) -> PathBuf {
    cache.join(format!("{}.json", installed.name))
}

/// Reads a regular file of at most `most` bytes. Other kinds of file, such as pipes, are rejected because
/// reading them may never finish.
pub(crate) fn read_file(path: &Path, most: u64) -> io::Result<Vec<u8>> {
    let found = fs::metadata(path)?;
    if !found.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a file"));
    }
    let mut contents = Vec::new();
    fs::File::open(path)?.take(most + 1).read_to_end(&mut contents)?;
    if contents.len() as u64 > most {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, format!("it has more than {most} bytes")));
    }
    Ok(contents)
}

/// Writes a cache entry atomically.
fn write(cache: &Path, path: &Path, kept: &CacheEntry) -> io::Result<()> {
    fs::create_dir_all(cache)?;
    let mut writer = io::BufWriter::new(Draft::in_directory(cache, Mode::Private)?);
    serde_json::to_writer(&mut writer, kept)?;
    writer.into_inner()?.publish(path, Flush::Nothing).map(drop)
}

/// The contents of a directory's files, by their paths in it.
fn contents(directory: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>, InstallError> {
    let mut files = BTreeMap::new();
    let mut left = MAX_BYTES;
    tree::walk(directory, &mut |within, path, kind| {
        let failed = |source| InstallError::Read { path: path.to_owned(), source: Arc::new(source) };
        // Skip symbolic links: a schema must be contained in its own directory.
        if kind.is_symlink() {
            return Ok(());
        }
        if !kind.is_file() {
            let source = io::Error::new(io::ErrorKind::InvalidInput, "it is neither a file nor a directory");
            return Err(failed(source));
        }
        let size = path.metadata().map_err(failed)?.len();
        left = left.checked_sub(size).ok_or(InstallError::SchemaTooLarge { most: "256 MiB" })?;
        if files.len() == tree::MAX_FILES {
            return Err(InstallError::SchemaTooLarge { most: "20,000 files" });
        }
        files.insert(within.to_owned(), fs::read(path).map_err(failed)?);
        Ok(())
    })?;
    Ok(files)
}

impl From<WalkError> for InstallError {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Read { path, source } => Self::Read { path, source: Arc::new(source) },
            WalkError::TooDeep => Self::SchemaTooLarge { most: tree::TOO_DEEP },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{HandshakeTimeout, seconds_now};

    #[test]
    fn a_silence_lasts_for_a_while_and_says_so() {
        let told = HandshakeTimeout::now("nothing came".to_owned()).fault();
        assert!(told.is_some_and(|told| {
            told.to_string().starts_with("nothing came (checked 0 s ago; Formwork retries in 300 s")
        }));
        let at = |since| HandshakeTimeout { said: String::new(), since }.fault();
        assert!(at(seconds_now() - 301).is_none());
        assert!(at(seconds_now() + 3600).is_none(), "a clock that went back keeps nothing for ever");
    }
}
