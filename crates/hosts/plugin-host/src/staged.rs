//! Stages a plugin that is not installed in a temporary plugin directory, so that it can be tested.

use crate::installed::{MANIFEST, SCHEMA, is_name};
use crate::pkl;
use pkl_project::Version;
use serde::Deserialize;
use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use tempfile::TempDir;

/// A temporary plugin directory that holds one plugin. It is removed on drop.
#[derive(Debug)]
pub struct Staged {
    place: TempDir,
    /// The plugin's directory that was named, or found by its program.
    pub source: PathBuf,
    /// The plugin's name.
    pub name: String,
    /// The plugin's version.
    pub version: String,
}

/// Why a plugin cannot be staged.
#[derive(Debug, thiserror::Error)]
pub enum StageError {
    /// A file or directory cannot be read or written.
    #[error("`{}` cannot be used", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// There is no manifest.
    #[error("there is no `{MANIFEST}` in `{}`{}", path.display(), if *above { " or above it" } else { "" })]
    NoManifest {
        /// The directory that was searched.
        path: PathBuf,
        /// Whether its ancestors were searched too.
        above: bool,
    },
    /// The manifest cannot be evaluated, or lacks a valid name and version.
    #[error("the manifest `{}` cannot be used: {reason}", path.display())]
    Manifest {
        /// The manifest.
        path: PathBuf,
        /// The cause.
        reason: String,
    },
    /// There is no program.
    #[error("cannot find the executable `{name}` of the plugin in `{}`", path.display())]
    NoProgram {
        /// The executable's name.
        name: String,
        /// The plugin's directory.
        path: PathBuf,
    },
}

/// The manifest fields that determine a plugin's directory.
#[derive(Deserialize)]
struct NameAndVersion {
    name: String,
    version: String,
}

/// The files of a plugin that is not installed.
pub(crate) struct Source {
    /// The directory with the manifest.
    pub(crate) directory: PathBuf,
    pub(crate) program: PathBuf,
    pub(crate) name: String,
    pub(crate) version: String,
}

impl Source {
    /// Finds a plugin from its directory, or from its program below that directory.
    pub(crate) fn find(path: &Path, program: Option<&Path>) -> Result<Self, StageError> {
        let path = canonical(path)?;
        let (source, program) = if path.is_dir() {
            (path, program.map(canonical).transpose()?)
        } else {
            let above = path.ancestors().skip(1).find(|above| above.join(MANIFEST).is_file());
            let missing = || StageError::NoManifest { path: directory_of(&path), above: true };
            (above.ok_or_else(missing)?.to_owned(), Some(path))
        };
        Self::read(source, |source, name| {
            program.or_else(|| bundled(source, name)).or_else(|| built(source, name))
        })
    }

    /// Finds a plugin in a directory, without looking for its program above that directory.
    pub(crate) fn find_within(directory: &Path, program: Option<&Path>) -> Result<Self, StageError> {
        let program = program.map(canonical).transpose()?;
        Self::read(canonical(directory)?, |source, name| program.or_else(|| bundled(source, name)))
    }

    /// Reads the name and version in the manifest in `source`. `program` finds the executable, given the directory and
    /// the name.
    fn read(
        source: PathBuf,
        program: impl FnOnce(&Path, &str) -> Option<PathBuf>,
    ) -> Result<Self, StageError> {
        let manifest = source.join(MANIFEST);
        if !manifest.is_file() {
            return Err(StageError::NoManifest { path: source, above: false });
        }
        let said: Result<NameAndVersion, String> = pkl::manifest(&manifest);
        let NameAndVersion { name, version } =
            said.map_err(|reason| StageError::Manifest { path: manifest.clone(), reason })?;
        // The name and the version become path components, so they must be validated.
        if !is_name(&name) {
            let reason = format!("`{}` is not a valid plugin name", crate::escape::shown(&name, 80));
            return Err(StageError::Manifest { path: manifest, reason });
        }
        if Version::parse(&version).is_none() {
            let reason = format!("`{}` is not a valid version", crate::escape::shown(&version, 80));
            return Err(StageError::Manifest { path: manifest, reason });
        }
        let Some(program) = program(&source, &name) else {
            return Err(StageError::NoProgram { name, path: source });
        };
        Ok(Self { directory: source, program, name, version })
    }
}

impl Staged {
    /// Stages a plugin from its source directory, from an installed version's directory, or from an
    /// executable below either. Unless `program` is given, a bundled executable is used, or else the one that
    /// Cargo built last.
    ///
    /// # Errors
    /// [`StageError`]: the manifest or the executable is missing or unusable.
    pub fn from_path(path: &Path, program: Option<&Path>) -> Result<Self, StageError> {
        let Source { directory: source, program, name, version } = Source::find(path, program)?;
        let failed = |path: &Path| {
            let path = path.to_owned();
            move |source| StageError::Io { path, source }
        };
        // Imitate the layout of an installation: the manifest is copied, and the schema and the program are linked.
        let place = tempfile::Builder::new().prefix("formwork-try-").tempdir().map_err(failed(&source))?;
        let within = place.path().join(&name).join(format!("v{version}"));
        fs::create_dir_all(&within).map_err(failed(&within))?;
        fs::copy(source.join(MANIFEST), within.join(MANIFEST)).map_err(failed(&within))?;
        let schema = source.join(SCHEMA);
        if schema.is_dir() {
            let link = within.join(SCHEMA);
            fs::create_dir_all(directory_of(&link)).map_err(failed(&link))?;
            symlink(&schema, &link).map_err(failed(&link))?;
        }
        let link = within.join(&name);
        symlink(program, &link).map_err(failed(&link))?;
        Ok(Self { place, source, name, version })
    }

    /// The plugin directory.
    pub fn directory(&self) -> &Path {
        self.place.path()
    }
}

fn canonical(path: &Path) -> Result<PathBuf, StageError> {
    fs::canonicalize(path).map_err(|source| StageError::Io { path: path.to_owned(), source })
}

fn directory_of(path: &Path) -> PathBuf {
    path.parent().unwrap_or(path).to_owned()
}

/// Finds the program beside the manifest, as it is installed, or in `bin`, where Go plugins build it.
fn bundled(source: &Path, name: &str) -> Option<PathBuf> {
    [source.join(name), source.join("bin").join(name)].into_iter().find(|path| path.is_file())
}

/// Finds the program that Cargo built last, for the plugin alone or for the workspace that it is in.
fn built(source: &Path, name: &str) -> Option<PathBuf> {
    let profiles =
        |above: &Path| ["release", "debug"].map(|profile| above.join("target").join(profile).join(name));
    let modified = |path: &PathBuf| {
        fs::metadata(path).and_then(|found| found.modified()).unwrap_or(SystemTime::UNIX_EPOCH)
    };
    source.ancestors().find_map(|above| {
        let built = profiles(above).into_iter().filter(|path| path.is_file());
        built.max_by_key(modified)
    })
}
