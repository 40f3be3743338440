//! Fetches one version of a provider and checks it.

use crate::credentials::Endpoint;
use crate::hash::{self, OF_ARCHIVE, OF_FILES};
use crate::signature::Signer;
use crate::web::{self, Web};
use crate::{Address, InstallError, archive, mirror, oci, registry};
use formwork_http::Url;
use formwork_secret::sha256_of_stream;
use futures_util::future::BoxFuture;
use semver::Version;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::{self, File, Permissions};
use std::io::{self, BufReader, Cursor};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// A version of a provider that a source has.
#[derive(Clone, Debug)]
pub struct ProviderRelease {
    /// The provider's full address.
    pub address: Address,
    /// The version.
    pub version: Version,
    pub(crate) location: Location,
}

/// The place from which a version's files are fetched.
#[derive(Clone, Debug)]
pub(crate) enum Location {
    Program(PathBuf),
    Directory(PathBuf),
    Archive(PathBuf),
    /// The version's document in a network mirror.
    Mirror(Endpoint),
    /// The repository in an OCI registry.
    Oci(Endpoint),
    /// The document of the version and this platform in a registry.
    Registry(Endpoint),
}

/// The kind of source that a package came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A program that the user named.
    Path,
    /// A directory or a network mirror.
    Mirror,
    /// A registry.
    Registry,
}

/// The checks that a package must pass.
#[derive(Clone, Debug, Default)]
pub struct Trust {
    /// A lock file and its checksums of this version. The package must match one of them.
    pub locked: Option<(PathBuf, Vec<String>)>,
    /// Whether a registry may have no signing key for a provider that is not locked.
    pub allow_unsigned: bool,
}

/// A provider's files in a directory, verified.
#[derive(Clone, Debug)]
pub struct Package {
    /// The program's path in the directory.
    pub program: PathBuf,
    /// The program's SHA-256, in hex.
    pub sha256: String,
    /// The `h1:` checksum of the files.
    pub hash: String,
    /// The `zh:` checksum of the archive, if it came as one.
    pub archive_hash: Option<String>,
    /// The checksums for a lock file: the package's own, and those that a registry lists for all platforms.
    pub hashes: BTreeSet<String>,
    /// The fingerprint of the key that signed it.
    pub signed_by: Option<String>,
    /// Whether that key has expired.
    pub is_key_expired: bool,
}

/// A downloaded archive.
pub(crate) struct Download {
    pub(crate) url: Url,
    pub(crate) content: Vec<u8>,
    /// The checksums that its source has for it.
    pub(crate) published: Vec<String>,
    /// The checksums of all platforms' archives that may be locked.
    pub(crate) platform_checksums: Vec<String>,
    pub(crate) signer: Option<Signer>,
}

impl ProviderRelease {
    /// A program that the user names. Without `version`, that is the one in the file's name, or else 0.0.0.
    pub fn program(path: &Path, address: &Address, version: Option<&Version>) -> Self {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let in_name = || name.split('_').find_map(|part| Version::parse(part.strip_prefix('v')?).ok());
        let version = version.cloned().or_else(in_name).unwrap_or(Version::new(0, 0, 0));
        let address = address.spellings().swap_remove(0);
        Self { address, version, location: Location::Program(path.to_owned()) }
    }

    /// The kind of its source.
    pub fn origin(&self) -> Origin {
        match self.location {
            Location::Program(_) => Origin::Path,
            Location::Directory(_) | Location::Archive(_) | Location::Mirror(_) | Location::Oci(_) => {
                Origin::Mirror
            }
            Location::Registry(_) => Origin::Registry,
        }
    }

    /// Its path, or its server.
    pub fn place(&self) -> String {
        match &self.location {
            Location::Program(path) | Location::Directory(path) | Location::Archive(path) => {
                path.display().to_string()
            }
            Location::Mirror(at) | Location::Oci(at) | Location::Registry(at) => {
                at.url.origin().ascii_serialization()
            }
        }
    }

    /// Puts the provider's files into a new directory, and verifies them.
    ///
    /// # Errors
    /// [`InstallError`]. The directory may then hold unverified files, and the caller must remove it.
    pub fn fetch<'a>(
        &'a self,
        web: &'a Web,
        trust: &'a Trust,
        directory: &'a Path,
    ) -> BoxFuture<'a, Result<Package, InstallError>> {
        Box::pin(async move {
            let unpacking = |source: io::Error| self.unusable(source.to_string());
            let (files, of_archive, download) = match &self.location {
                Location::Program(path) => (self.copy_program(path, directory)?, None, None),
                Location::Directory(path) => {
                    (archive::copy_directory(path, directory).map_err(unpacking)?, None, None)
                }
                Location::Archive(path) => {
                    let file = File::open(path).map_err(InstallError::io("read", path))?;
                    let sum = sha256_of_stream(&file).map_err(InstallError::io("read", path))?;
                    let size = file.metadata().map_err(InstallError::io("read", path))?.len();
                    let files = archive::unzip(BufReader::new(file), size, directory).map_err(unpacking)?;
                    (files, Some(format!("{OF_ARCHIVE}{sum}")), None)
                }
                Location::Mirror(at) => self.unpack(mirror::download(web, at).await?, directory)?,
                Location::Oci(at) => self.unpack(oci::download(web, at, &self.version).await?, directory)?,
                Location::Registry(at) => {
                    self.unpack(registry::download(web, self, at, trust).await?, directory)?
                }
            };
            let mut package = self.hash(files, directory)?;
            if let Some(Download { published, platform_checksums, signer, .. }) = download {
                self.check_published(&published, OF_FILES, &package.hash)?;
                package.hashes.extend(platform_checksums);
                if let Some(signer) = signer {
                    package.signed_by = Some(signer.fingerprint);
                    package.is_key_expired = signer.is_expired;
                }
            }
            // The lock file may have the checksum of the files (`h1:`) or that of the archive (`zh:`). Either suffices.
            if let Some((lock, hashes)) = &trust.locked
                && !hashes.iter().any(|locked| *locked == package.hash || Some(locked) == of_archive.as_ref())
            {
                let provider = self.to_string();
                let lock = lock.clone();
                return Err(InstallError::NotLocked { provider, found: package.hash, lock });
            }
            package.hashes.extend(of_archive.clone());
            package.archive_hash = of_archive;
            make_executable(&directory.join(&package.program))?;
            Ok(package)
        })
    }

    /// Copies a program that the user named into the directory, under a name that marks it as the provider's program.
    fn copy_program(&self, path: &Path, directory: &Path) -> Result<archive::Files, InstallError> {
        // With its own name, the file has the same checksum as in a mirror.
        let own = path.file_name().and_then(|name| name.to_str());
        let prefix = self.address.file_prefix();
        let name = own.filter(|name| is_program(name, &prefix)).map_or(prefix, str::to_owned);
        archive::copy_file(path, &directory.join(&name), true).map_err(InstallError::io("copy", path))?;
        Ok(vec![name])
    }

    /// Checks a download against its published checksum, and unpacks it. Returns its files, its `zh:` checksum, and
    /// the download without its content.
    fn unpack(
        &self,
        mut download: Download,
        directory: &Path,
    ) -> Result<(archive::Files, Option<String>, Option<Download>), InstallError> {
        let content = std::mem::take(&mut download.content);
        let package = web::shown(&download.url);
        let failed =
            |error: io::Error| InstallError::Package { package: package.clone(), reason: error.to_string() };
        let sum = format!("{OF_ARCHIVE}{}", sha256_of_stream(content.as_slice()).map_err(failed)?);
        self.check_published(&download.published, OF_ARCHIVE, &sum)?;
        let files = archive::unzip(Cursor::new(&content), content.len() as u64, directory).map_err(failed)?;
        Ok((files, Some(sum), Some(download)))
    }

    /// Compares a checksum with the published ones of its kind, if there are any.
    fn check_published(&self, published: &[String], kind: &str, found: &str) -> Result<(), InstallError> {
        match published.iter().find(|checksum| checksum.starts_with(kind)) {
            Some(expected) if published.iter().all(|checksum| checksum != found) => {
                Err(InstallError::Checksum {
                    provider: self.to_string(),
                    publisher: if self.origin() == Origin::Registry { "the registry" } else { "the mirror" },
                    expected: expected.clone(),
                    found: found.to_owned(),
                })
            }
            _ => Ok(()),
        }
    }

    /// Hashes the unpacked files, and finds the program among them.
    fn hash(&self, files: archive::Files, directory: &Path) -> Result<Package, InstallError> {
        let mut sums = BTreeMap::new();
        for name in files {
            let path = directory.join(&name);
            sums.insert(
                name,
                File::open(&path).and_then(sha256_of_stream).map_err(InstallError::io("read", &path))?,
            );
        }
        let prefix = self.address.file_prefix();
        let program = sums.iter().find(|(name, _)| is_program(name, &prefix));
        let (program, sha256) =
            program.ok_or_else(|| self.unusable(format!("it has no program `{prefix}`")))?;
        let hash = hash::of_files(&sums);
        Ok(Package {
            program: program.into(),
            sha256: sha256.clone(),
            hashes: BTreeSet::from([hash.clone()]),
            hash,
            archive_hash: None,
            signed_by: None,
            is_key_expired: false,
        })
    }

    /// The error for a package that cannot be unpacked, or has no program.
    fn unusable(&self, reason: String) -> InstallError {
        InstallError::Package { package: self.place(), reason }
    }
}

impl fmt::Display for ProviderRelease {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.address, self.version)
    }
}

/// Whether a path is that of the provider's program: a top-level file named `prefix`, with any suffix after `_` or `.`.
fn is_program(name: &str, prefix: &str) -> bool {
    let rest = name.strip_prefix(prefix).filter(|rest| !rest.contains(['/', '\n']));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['_', '.']))
}

/// Makes a file executable, since archives made on Windows have no modes. A file that is executable already, such as
/// one shared with a mirror, is left alone.
fn make_executable(path: &Path) -> Result<(), InstallError> {
    if fs::metadata(path).map_err(InstallError::io("read", path))?.permissions().mode() & 0o100 != 0 {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(0o755)).map_err(InstallError::io("write", path))
}
