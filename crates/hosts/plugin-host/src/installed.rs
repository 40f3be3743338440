//! Finds installed plugins, at `<directory>/<name>/v<version>/<name>`. For each name, the highest version in
//! the first directory that has the name is used, unless another version is locked or chosen.

use crate::built_in::BuiltIn;
use crate::error::InstallError;
use crate::indexed::PluginIndex;
use crate::install::PluginOrigin;
use crate::options::HostOptions;
use pkl_project::Version;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The manifest's file name.
pub(crate) const MANIFEST: &str = "formae-plugin.pkl";
/// The schema's directory, relative to the plugin's.
pub(crate) const SCHEMA: &str = "schema/pkl";

/// A version of a plugin on disk.
#[derive(Clone, Debug)]
pub(crate) struct Installed {
    pub(crate) name: String,
    pub(crate) version: String,
    /// `<directory>/<name>/v<version>`.
    pub(crate) directory: PathBuf,
    /// Set if the plugin is part of the host's program. Its directory then has another name and no program.
    pub(crate) built_in: Option<BuiltIn>,
}

impl Installed {
    /// The executable: the plugin's own, or the host's for a built-in plugin.
    pub(crate) fn program(&self) -> PathBuf {
        self.built_in
            .as_ref()
            .map_or_else(|| self.directory.join(&self.name), |built_in| built_in.program.clone())
    }

    pub(crate) fn manifest(&self) -> PathBuf {
        self.directory.join(MANIFEST)
    }

    pub(crate) fn schema(&self) -> PathBuf {
        crate::schema_directory(&self.directory)
    }

    /// Whether the options lock archives of this plugin, and its files are from none of them.
    pub(crate) fn differs_from_lock(&self, options: &HostOptions) -> bool {
        let locked = options.locked.get(&self.name).filter(|_| self.built_in.is_none());
        locked.is_some_and(|archives| {
            !PluginOrigin::from_directory(&self.directory, &self.name).satisfies(archives)
        })
    }

    /// A fingerprint of the executable's metadata, which changes when the file is replaced or modified.
    ///
    /// # Errors
    /// The executable is missing, unreadable or world-writable.
    pub(crate) fn identity(&self) -> Result<String, InstallError> {
        use std::os::unix::fs::MetadataExt as _;
        let path = self.program();
        let found = match fs::metadata(&path) {
            Ok(found) if found.is_file() => found,
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                return Err(InstallError::Read { path, source: Arc::new(source) });
            }
            _ => return Err(InstallError::NoProgram { path }),
        };
        let mode = found.permissions().mode() & 0o7777;
        // The host's own program is running already, whatever its mode.
        if mode & 0o002 != 0 && self.built_in.is_none() {
            return Err(InstallError::OpenProgram { path, mode });
        }
        let device = found.dev();
        let inode = found.ino();
        let changed = (found.ctime(), found.ctime_nsec());
        let written = (found.mtime(), found.mtime_nsec());
        let size = found.len();
        Ok(format!("{device}:{inode}:{size}:{written:?}:{changed:?}"))
    }
}

/// A plugin located on disk, or its name and the reason why it is unusable.
pub(crate) type Located = Result<Installed, (String, InstallError)>;

/// Finds the plugins in these directories, sorted by name. Missing directories are skipped.
pub(crate) fn find(directories: &[PathBuf]) -> Vec<Located> {
    let mut by_name: BTreeMap<String, Located> = BTreeMap::new();
    for directory in directories {
        let names = match entries(directory) {
            Ok(names) => names,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => {
                let path = directory.display();
                tracing::warn!(%path, %error, "cannot search for plugins");
                continue;
            }
        };
        for name in names.into_iter().filter(|name| is_name(name)) {
            let place = directory.join(&name);
            if place.is_dir() {
                // The first directory with this name wins, even if its copy is unusable.
                by_name.entry(name).or_insert_with_key(|name| newest(name, &place));
            }
        }
    }
    by_name.into_values().collect()
}

/// [`find`], with the locked or chosen version of each plugin in place of the highest.
pub(crate) fn find_chosen(options: &HostOptions) -> Vec<Located> {
    let choose = |highest: Installed| {
        if let Some(version) = options.locked_versions.get(&highest.name)
            && !PluginIndex::is_in(&highest.directory)
        {
            return in_version(&options.directories, &highest.name, version).unwrap_or(highest);
        }
        let Some(version) = options.versions.version(&highest.name) else { return highest };
        let mut others = other_versions(&options.directories, &highest).into_iter();
        others.find(|other| other.version == version).unwrap_or(highest)
    };
    find(&options.directories).into_iter().map(|found| found.map(choose)).collect()
}

/// A version of a plugin, from the first directory that has it.
fn in_version(directories: &[PathBuf], name: &str, version: &str) -> Option<Installed> {
    let has_it =
        |plugins: &&PathBuf| crate::installed_versions(plugins, name).iter().any(|own| own == version);
    let directory = crate::version_directory(directories.iter().find(has_it)?, name, version);
    Some(Installed { name: name.to_owned(), version: version.to_owned(), directory, built_in: None })
}

/// The highest installed version of a plugin, if `version` is installed too and is lower.
pub fn chosen_below_highest(directories: &[PathBuf], name: &str, version: &str) -> Option<String> {
    let chosen = Version::parse(&in_version(directories, name, version)?.version)?;
    let highest = directories.iter().find_map(|plugins| crate::installed_versions(plugins, name).pop())?;
    Version::parse(&highest)?.precedence(&chosen).is_gt().then_some(highest)
}

/// The other versions of an indexed plugin, highest first within each directory. Any other plugin has none.
pub(crate) fn other_versions(directories: &[PathBuf], plugin: &Installed) -> Vec<Installed> {
    let mut others: Vec<Installed> = Vec::new();
    if !PluginIndex::is_in(&plugin.directory) {
        return others;
    }
    for plugins in directories {
        for version in crate::installed_versions(plugins, &plugin.name).into_iter().rev() {
            let directory = crate::version_directory(plugins, &plugin.name, &version);
            let is_new = version != plugin.version && others.iter().all(|other| other.version != version);
            if is_new && PluginIndex::is_in(&directory) {
                others.push(Installed { name: plugin.name.clone(), version, directory, built_in: None });
            }
        }
    }
    others
}

/// The highest version of a plugin.
fn newest(name: &str, place: &Path) -> Located {
    let failed = |error| (name.to_owned(), error);
    let mut versions = versions_in(place)
        .map_err(|source| failed(InstallError::Read { path: place.to_owned(), source: Arc::new(source) }))?;
    let version = versions.pop().ok_or_else(|| failed(InstallError::NoVersion { path: place.to_owned() }))?;
    let directory = place.join(format!("v{version}"));
    Ok(Installed { name: name.to_owned(), version, directory, built_in: None })
}

/// The versions that have a directory in a plugin's `place`, from the lowest to the highest.
pub(crate) fn versions_in(place: &Path) -> io::Result<Vec<String>> {
    let version = |entry: String| {
        let text = entry.strip_prefix('v')?;
        let parsed = Version::parse(text)?;
        place.join(&entry).is_dir().then(|| (parsed, text.to_owned()))
    };
    let mut versions: Vec<_> = entries(place)?.into_iter().filter_map(version).collect();
    versions.sort_by(|(left, _), (right, _)| left.precedence(right));
    Ok(versions.into_iter().map(|(_, text)| text).collect())
}

/// The names of a directory's entries, sorted. Names that are not UTF-8 are skipped.
fn entries(directory: &Path) -> io::Result<Vec<String>> {
    let mut names: Vec<String> =
        fs::read_dir(directory)?.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect();
    names.sort_unstable();
    Ok(names)
}

/// Whether this is a valid plugin name.
pub(crate) fn is_name(name: &str) -> bool {
    name.starts_with(|letter: char| letter.is_ascii_lowercase())
        && name.chars().all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directory(versions: &[&str]) -> tempfile::TempDir {
        let directory = tempfile::tempdir().expect("a directory");
        for version in versions {
            let place = directory.path().join(version);
            fs::create_dir_all(&place).expect("a directory");
        }
        directory
    }

    fn found(directories: &[&tempfile::TempDir]) -> Vec<String> {
        let directories: Vec<_> = directories.iter().map(|directory| directory.path().to_owned()).collect();
        let shown = |found: Located| match found {
            Ok(installed) => format!("{} {}", installed.name, installed.version),
            Err((name, error)) => format!("{name}: {}", matches!(error, InstallError::NoVersion { .. })),
        };
        find(&directories).into_iter().map(shown).collect()
    }

    /// Versions are compared as numbers: 0.10 is higher than 0.9.
    #[test]
    fn the_highest_version_is_taken_as_versions_compare() {
        let directory = directory(&["a/v0.9.0", "a/v0.10.0", "a/v0.10.0-rc.1", "a/0.11.0", "a/vnext"]);
        assert_eq!(found(&[&directory]), ["a 0.10.0"]);
    }

    #[test]
    fn a_locked_version_is_taken_if_it_is_installed() {
        let user = directory(&["a/v0.1.0", "a/v0.2.0"]);
        for (locked, taken, passed_over) in
            [("0.1.0", "0.1.0", Some("0.2.0")), ("0.2.0", "0.2.0", None), ("0.0.9", "0.2.0", None)]
        {
            let options = HostOptions {
                directories: vec![user.path().to_owned()],
                locked_versions: [("a".to_owned(), locked.to_owned())].into(),
                ..HostOptions::new("sockets")
            };
            assert_eq!(find_chosen(&options).remove(0).expect("it is found").version, taken);
            assert_eq!(chosen_below_highest(&options.directories, "a", locked).as_deref(), passed_over);
        }
    }

    #[test]
    fn the_first_directory_that_has_a_name_wins() {
        let user = directory(&["a/v0.1.0"]);
        let system = directory(&["a/v9.0.0", "b/v1.0.0"]);
        assert_eq!(found(&[&user, &system]), ["a 0.1.0", "b 1.0.0"]);
    }

    #[test]
    fn what_has_no_version_is_a_fault_and_what_has_another_name_is_nothing() {
        let directory = directory(&["a", "B/v1.0.0", ".c/v1.0.0", "1/v1.0.0"]);
        assert_eq!(found(&[&directory]), ["a: true"]);
        assert!(find(&[directory.path().join("nothing")]).is_empty());
    }
}
