//! The data directory, which holds a machine's database, keys and plugins: its location, its files and its permissions.

use crate::{ConfigError, Environment, SharedDatabase, name};
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// A data directory, which may not exist yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataDir {
    /// The directory with the plugins.
    root: PathBuf,
    /// The directory with the files of one store: `root`, or a directory below it.
    path: PathBuf,
}

impl DataDir {
    /// The data directory at a path.
    pub fn at(path: impl Into<PathBuf>) -> Self {
        let path = path.into();
        Self { root: path.clone(), path }
    }

    /// The directory for a database that a project names. It has its own lock, socket and key, since one process serves
    /// one store, and it shares the plugins. Its name is short because a socket's path is limited.
    #[must_use]
    pub fn for_database(&self, database: &SharedDatabase) -> Self {
        let name = &formwork_model::sha256_hex(database.place().as_bytes())[..16];
        Self { root: self.root.clone(), path: self.root.join("db").join(name) }
    }

    /// The data directory that contains this one, if this one is [for a project's database](Self::for_database).
    pub fn parent(&self) -> Option<Self> {
        (self.path != self.root).then(|| Self::at(&self.root))
    }

    /// The top of the data directory.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The directory with a file for each project that no longer uses this directory's own state.
    pub fn moved_projects(&self) -> PathBuf {
        self.root.join("moved")
    }

    /// `FORMWORK_DATA_DIR`, else `$XDG_DATA_HOME/formwork`, else `~/.local/share/formwork`. A
    /// relative `XDG_DATA_HOME` is ignored, as its specification asks.
    ///
    /// # Errors
    /// [`ConfigError::NoHome`] when none of the variables is set.
    pub fn locate(environment: &Environment) -> Result<Self, ConfigError> {
        if let Some(path) = environment.path(name::DATA_DIR) {
            return Ok(Self::at(path));
        }
        let share = environment
            .path(name::XDG_DATA_HOME)
            .filter(|path| path.is_absolute())
            .or_else(|| Some(environment.path(name::HOME)?.join(".local/share")));
        share.map(|share| Self::at(share.join("formwork"))).ok_or(ConfigError::NoHome)
    }

    /// The directory itself.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The file of the instance key, which encrypts the secrets in the database.
    pub fn instance_key(&self) -> PathBuf {
        self.path.join("instance.key")
    }

    /// The admin's bearer token.
    pub fn admin_token_file(&self) -> PathBuf {
        self.path.join("admin.token")
    }

    /// The SQLite database, which is used unless another is configured.
    pub fn database(&self) -> PathBuf {
        self.path.join("formwork.db")
    }

    /// The directory with a file for each bucket, which holds the highest entry of its log that this machine has seen.
    pub fn seen_entries(&self) -> PathBuf {
        self.root.join("buckets")
    }

    /// The file that shows that the directory was used with a PostgreSQL database or a bucket.
    pub fn postgres_marker(&self) -> PathBuf {
        self.path.join("postgres.marker")
    }

    /// The user's plugins, unless `FORMWORK_PLUGIN_DIR` names another directory.
    pub fn plugins(&self) -> PathBuf {
        self.root.join("plugins")
    }

    /// The cache of evaluated plugin schemas.
    pub fn plugin_cache(&self) -> PathBuf {
        self.root.join("plugin-cache")
    }

    /// The absolute path of the directory with the copies of the files that running operations upload.
    pub fn input_copies(&self) -> PathBuf {
        let path = self.path().join("inputs");
        std::path::absolute(&path).unwrap_or(path)
    }

    /// The lock file that this directory's agent (its long-running server) holds.
    pub fn agent_lock(&self) -> PathBuf {
        self.path.join("agent.lock")
    }

    /// The Unix socket on which this directory's agent listens.
    pub fn agent_socket(&self) -> PathBuf {
        self.path.join("agent.sock")
    }

    /// Whether the directory exists. A read-only command does not create it.
    pub fn exists(&self) -> bool {
        self.path.is_dir()
    }

    /// Creates the directory with mode 0700 if it is missing, and otherwise checks its permissions.
    ///
    /// # Errors
    /// [`ConfigError::NotADirectory`], [`ConfigError::OpenDirectory`] when group or others could
    /// plant files in it, [`ConfigError::Io`] when the operating system refuses.
    pub fn prepare(&self) -> Result<(), ConfigError> {
        self.parent().map_or(Ok(()), |parent| parent.prepare())?;
        let failed =
            |action| move |source: io::Error| ConfigError::Io { action, path: self.path.clone(), source };
        match fs::metadata(&self.path) {
            Ok(found) if !found.is_dir() => Err(ConfigError::NotADirectory { path: self.path.clone() }),
            Ok(found) => {
                let mode = found.permissions().mode() & 0o7777;
                if mode & 0o022 == 0 {
                    return Ok(());
                }
                Err(ConfigError::OpenDirectory { path: self.path.clone(), mode })
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                DirBuilder::new().recursive(true).mode(0o700).create(&self.path).map_err(failed("create"))
            }
            Err(error) => Err(failed("read")(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variable_wins_over_xdg_which_wins_over_home() {
        let mut pairs = vec![("HOME", "/home/ada")];
        let located = |pairs: &[(&'static str, &'static str)]| {
            DataDir::locate(&pairs.iter().copied().collect()).map(|found| found.path().to_owned())
        };
        assert_eq!(located(&pairs).expect("home"), Path::new("/home/ada/.local/share/formwork"));
        pairs.push(("XDG_DATA_HOME", "/data"));
        assert_eq!(located(&pairs).expect("xdg"), Path::new("/data/formwork"));
        pairs.push(("FORMWORK_DATA_DIR", "here"));
        assert_eq!(located(&pairs).expect("own"), Path::new("here"));
        assert_eq!(
            located(&[("XDG_DATA_HOME", "relative"), ("HOME", "/h")]).expect("home again"),
            Path::new("/h/.local/share/formwork")
        );
        assert!(matches!(located(&[]), Err(ConfigError::NoHome)));
    }

    #[test]
    fn a_fresh_directory_is_for_its_owner_alone() {
        let parent = tempfile::tempdir().expect("a directory");
        let data = DataDir::at(parent.path().join("a/b"));
        assert!(!data.exists());
        data.prepare().expect("it can be made");
        data.prepare().expect("and is fine the second time");
        let mode = fs::metadata(data.path()).expect("it is there").permissions().mode();
        assert_eq!(mode & 0o777, 0o700);
    }

    #[test]
    fn a_directory_that_others_can_write_is_refused() {
        let parent = tempfile::tempdir().expect("a directory");
        fs::set_permissions(parent.path(), fs::Permissions::from_mode(0o777)).expect("chmod");
        let refused = DataDir::at(parent.path()).prepare();
        assert!(matches!(refused, Err(ConfigError::OpenDirectory { mode: 0o777, .. })));
    }

    #[test]
    fn a_file_in_its_place_is_refused() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let refused = DataDir::at(file.path()).prepare();
        assert!(matches!(refused, Err(ConfigError::NotADirectory { .. })));
    }
}
