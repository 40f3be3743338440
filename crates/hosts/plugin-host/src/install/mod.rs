//! Installs and removes versions of plugins. A version is assembled in a hidden directory and then renamed into place,
//! so that no command sees half of one.

mod archive;
mod origin;
mod pack;
mod release;

pub(crate) use origin::sha256_of;
pub use origin::{PluginOrigin, PublishedArchive, PublishedArchives, schema_digest};
pub use pack::{Packed, PackedArchive, pack};
pub use release::{PLATFORMS, Release, this_platform};

use crate::installed::{MANIFEST, SCHEMA, is_name, versions_in};
use crate::staged::{Source, StageError};
use crate::tree::{self, WalkError};
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The files that are installed if the source has them, besides the program, the manifest and the schema.
const OPTIONAL_FILES: [&str; 4] = ["LICENSE", "NOTICE", "VERSION", "schema/Config.pkl"];

/// Why a plugin cannot be packed, installed or removed.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    /// The source lacks a usable manifest or program.
    #[error(transparent)]
    Source(#[from] StageError),
    /// A file operation failed.
    #[error("cannot {action} `{}`", path.display())]
    Io {
        /// The operation.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// An archive is damaged, too large or not that of a plugin.
    #[error("cannot install the archive `{}`: {reason}", path.display())]
    Archive {
        /// The archive.
        path: PathBuf,
        /// A description of the problem.
        reason: String,
    },
    /// The source has no schema.
    #[error("the plugin has no schema: `{SCHEMA}` is missing beside its manifest")]
    NoSchema,
    /// The schema's directories are nested too deeply.
    #[error("the plugin's schema has more than {}", tree::TOO_DEEP)]
    SchemaTooDeep,
    /// A program's header names no platform that Formwork runs on.
    #[error("`{}` is not a program for Linux or macOS on x86-64 or ARM", program.display())]
    UnknownPlatform {
        /// The program.
        program: PathBuf,
    },
    /// Two programs would have the same archive.
    #[error("two of the programs are for `{platform}`")]
    SamePlatform {
        /// Their platform.
        platform: String,
    },
}

impl From<WalkError> for SetupError {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Read { path, source } => Self::Io { action: "read", path, source },
            WalkError::TooDeep => Self::SchemaTooDeep,
        }
    }
}

/// Returns a converter for `map_err`, which adds the action and the path to an I/O error.
fn cannot(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> SetupError + use<> {
    let path = path.to_owned();
    move |source| SetupError::Io { action, path, source }
}

/// A version of a plugin that is copied and not yet installed. Dropping it removes the copy.
#[derive(Debug)]
pub struct PreparedPlugin {
    scratch: TempDir,
    plugins: PathBuf,
    /// The plugin's name.
    pub name: String,
    /// The plugin's version.
    pub version: String,
    /// The checksum of the archive, if all its files are from one.
    pub sha256: Option<String>,
}

impl PreparedPlugin {
    /// Copies a plugin for installation into the directory `plugins`. `path` is a source directory, a program within
    /// one, or a `.tar`, `.tar.gz` or `.zip` archive; `program` overrides the search for the program.
    ///
    /// # Errors
    /// [`SetupError`]. Installed plugins are unchanged.
    pub fn copy(path: &Path, program: Option<&Path>, plugins: &Path) -> Result<Self, SetupError> {
        let format = archive::Format::detect(path).map_err(cannot("read", path))?;
        let plugins = std::path::absolute(plugins).map_err(cannot("create", plugins))?;
        let scratch = scratch_in(&plugins)?;
        let source = match format {
            Some(format) => archive::unpack(path, format, &scratch.path().join("unpacked"), program)?,
            None => Source::find(path, program)?,
        };
        let is_whole_archive = format.is_some() && program.is_none();
        let sha256 =
            if is_whole_archive { Some(sha256_of(path).map_err(cannot("read", path))?) } else { None };
        let prepared =
            Self { scratch, plugins, name: source.name.clone(), version: source.version.clone(), sha256 };
        assemble(&source, &prepared.files())?;
        Ok(prepared)
    }

    /// Like [`copy`](Self::copy), for the bytes of an archive. Errors name its `url`.
    ///
    /// # Errors
    /// [`SetupError`]. Installed plugins are unchanged.
    pub fn of_download(bytes: &[u8], url: &str, plugins: &Path) -> Result<Self, SetupError> {
        let scratch = scratch_in(plugins)?;
        let path = scratch.path().join("download");
        fs::write(&path, bytes).map_err(cannot("write", &path))?;
        let refused = |reason| SetupError::Archive { path: url.into(), reason };
        if archive::Format::detect(&path).map_err(cannot("read", &path))?.is_none() {
            return Err(refused("it is not a `.tar.gz`, `.tar` or `.zip` file".to_owned()));
        }
        Self::copy(&path, None, plugins).map_err(|error| match error {
            SetupError::Archive { reason, .. } => refused(reason),
            other => other,
        })
    }

    /// Records the copy's archive, if it has one, with the published archives of its version. See [`PluginOrigin`].
    ///
    /// # Errors
    /// [`SetupError::Io`].
    pub fn record_origin(&self, published: PublishedArchives) -> Result<(), SetupError> {
        match &self.sha256 {
            Some(sha256) => origin::record(&self.files(), &self.name, sha256.clone(), published),
            None => Ok(()),
        }
    }

    /// An empty version of a plugin, into whose [`files`](Self::files) the caller writes.
    ///
    /// # Errors
    /// [`SetupError::Io`].
    pub fn empty(name: &str, version: &str, plugins: &Path) -> Result<Self, SetupError> {
        let plugins = std::path::absolute(plugins).map_err(cannot("create", plugins))?;
        let prepared = Self {
            scratch: scratch_in(&plugins)?,
            plugins,
            name: name.to_owned(),
            version: version.to_owned(),
            sha256: None,
        };
        fs::create_dir_all(prepared.files()).map_err(cannot("create", &prepared.files()))?;
        Ok(prepared)
    }

    /// The directory of the copy's files.
    pub fn files(&self) -> PathBuf {
        self.version_in(&self.directory())
    }

    /// A plugin directory that holds only this copy, from which it can be loaded for a check.
    pub fn directory(&self) -> PathBuf {
        self.scratch.path().join("plugins")
    }

    /// The directory of this version within the plugin directory `plugins`.
    fn version_in(&self, plugins: &Path) -> PathBuf {
        version_directory(plugins, &self.name, &self.version)
    }

    /// Moves the copy into place, replacing the same version if it is installed, and returns its directory.
    ///
    /// # Errors
    /// [`SetupError::Io`]. A version that was to be replaced is put back.
    pub fn install(self) -> Result<PathBuf, SetupError> {
        let parent = self.plugins.join(&self.name);
        let destination = self.version_in(&self.plugins);
        fs::create_dir_all(&parent).map_err(cannot("create", &parent))?;
        // Otherwise a power failure could leave empty files in place of a version that worked.
        formwork_files::flush_tree(&self.files()).map_err(cannot("write", &destination))?;
        let replaced = self.scratch.path().join("replaced");
        // Move any existing copy aside rather than deleting it, so that it can be restored.
        match fs::rename(&destination, &replaced) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            moved => moved.map_err(cannot("replace", &destination))?,
        }
        if let Err(error) = fs::rename(self.files(), &destination) {
            // This fails if nothing was replaced.
            let _ = fs::rename(&replaced, &destination);
            return Err(cannot("create", &destination)(error));
        }
        // Make the new directory entries durable too.
        for created in [&destination, &parent] {
            formwork_files::flush_name_if_possible(created).map_err(cannot("write", created))?;
        }
        Ok(destination)
    }
}

/// The directory of one version of a plugin within the plugin directory `plugins`.
pub fn version_directory(plugins: &Path, name: &str, version: &str) -> PathBuf {
    plugins.join(name).join(format!("v{version}"))
}

/// Creates a hidden temporary directory in `plugins`, so on the same file system. The search for plugins skips it.
fn scratch_in(plugins: &Path) -> Result<TempDir, SetupError> {
    fs::create_dir_all(plugins).map_err(cannot("create", plugins))?;
    tempfile::Builder::new().prefix(".install-").tempdir_in(plugins).map_err(cannot("write to", plugins))
}

/// Copies the files of a version into a new directory.
fn assemble(source: &Source, destination: &Path) -> Result<(), SetupError> {
    let schema = source.directory.join(SCHEMA);
    if !schema.is_dir() {
        return Err(SetupError::NoSchema);
    }
    let optional = OPTIONAL_FILES.into_iter().filter(|file| source.directory.join(file).is_file());
    for file in std::iter::once(MANIFEST).chain(optional) {
        copy_file(&source.directory.join(file), &destination.join(file))?;
    }
    let installed_schema = destination.join(SCHEMA);
    fs::create_dir_all(&installed_schema).map_err(cannot("create", &installed_schema))?;
    tree::walk(&schema, &mut |within, path, _| copy_file(path, &installed_schema.join(within)))?;
    // Many schemas' `PklProject` reads this file, which their Makefile writes.
    let version = installed_schema.join("VERSION");
    if !version.exists() {
        fs::write(&version, format!("{}\n", source.version)).map_err(cannot("write", &version))?;
    }
    let program = destination.join(&source.name);
    copy_file(&source.program, &program)?;
    fs::set_permissions(&program, Permissions::from_mode(0o755)).map_err(cannot("write", &program))
}

/// Copies the content of a regular file, or of the one that a link points to.
fn copy_file(from: &Path, to: &Path) -> Result<(), SetupError> {
    // Opening a pipe would block.
    if !fs::metadata(from).map_err(cannot("read", from))?.is_file() {
        return Err(cannot("copy", from)(io::Error::other("it is not a regular file")));
    }
    let mut content = File::open(from).map_err(cannot("read", from))?;
    write_file(to, &mut content).map(drop).map_err(cannot("write", to))
}

/// Writes a file and its directories, and returns its size.
fn write_file(path: &Path, content: &mut impl io::Read) -> io::Result<u64> {
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    io::copy(content, &mut File::create(path)?)
}

/// The versions of a plugin in one plugin directory, lowest first.
pub fn installed_versions(plugins: &Path, name: &str) -> Vec<String> {
    if !is_name(name) {
        return Vec::new();
    }
    versions_in(&plugins.join(name)).unwrap_or_default()
}

/// Removes one version of a plugin, or all, and returns the versions that were removed. Other files in the plugin's
/// directory are kept.
///
/// # Errors
/// [`SetupError::Io`].
pub fn uninstall(plugins: &Path, name: &str, version: Option<&str>) -> Result<Vec<String>, SetupError> {
    let mut versions = installed_versions(plugins, name);
    versions.retain(|installed| version.is_none_or(|version| version == installed));
    if versions.is_empty() {
        return Ok(versions);
    }
    // Each version is renamed away before it is deleted, so that no command sees half of one.
    let scratch = scratch_in(plugins)?;
    for version in &versions {
        let directory = version_directory(plugins, name, version);
        fs::rename(&directory, scratch.path().join(version)).map_err(cannot("remove", &directory))?;
    }
    // This fails while the directory holds anything else.
    let _ = fs::remove_dir(plugins.join(name));
    let removed = scratch.path().to_owned();
    scratch.close().map_err(cannot("remove", &removed))?;
    Ok(versions)
}

#[cfg(test)]
mod tests;
