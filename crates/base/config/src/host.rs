//! The parts of the server's machine that targets (provider configurations) may name, and the files that no plugin may
//! touch.

use crate::{ConfigError, Database, Environment, Profiles, Settings, name};
use std::path::{Component, Path, PathBuf};

/// The entries of `FORMWORK_ALLOWED_KUBECONFIGS` that are not files.
const AMBIENT: [&str; 2] = ["default", "in-cluster"];
/// The endings of the files that belong to a SQLite database.
const DATABASE_FILES: [&str; 4] = ["", "-wal", "-shm", "-journal"];

/// The parts of this machine that callers who are not admins may name in a target. The default is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AllowedOnHost {
    /// The directories in which a LOCAL root may be.
    pub local_roots: Vec<PathBuf>,
    /// The kubeconfig files, `default` and `in-cluster`.
    pub kubeconfigs: Vec<PathBuf>,
    /// The directories in which PostgreSQL's sockets may be.
    pub postgres_sockets: Vec<PathBuf>,
    /// The namespaces of other plugins, or `*`.
    pub providers: Vec<String>,
}

impl AllowedOnHost {
    /// Reads the `FORMWORK_ALLOWED_*` variables.
    pub(crate) fn read(environment: &Environment) -> Result<Self, ConfigError> {
        let directories = "comma-separated absolute paths without `..`";
        let files = "comma-separated absolute paths without `..`, `default` or `in-cluster`";
        let allowed = Self {
            local_roots: paths(environment, name::ALLOWED_LOCAL_ROOTS, &[], directories)?,
            kubeconfigs: paths(environment, name::ALLOWED_KUBECONFIGS, &AMBIENT, files)?,
            postgres_sockets: paths(environment, name::ALLOWED_POSTGRES_SOCKETS, &[], directories)?,
            providers: entries(environment, name::ALLOWED_PROVIDERS)?
                .into_iter()
                .map(str::to_owned)
                .collect(),
        };
        // A kubeconfig can name any program to run, so it must not be in a directory that callers can write to.
        let is_writable = |file: &&PathBuf| allowed.local_roots.iter().any(|root| file.starts_with(root));
        if let Some(file) = allowed.kubeconfigs.iter().find(is_writable) {
            return Err(ConfigError::InvalidVariable {
                name: name::ALLOWED_KUBECONFIGS,
                value: file.display().to_string(),
                expected: "outside the directories of `FORMWORK_ALLOWED_LOCAL_ROOTS`, where callers can overwrite it",
            });
        }
        Ok(allowed)
    }
}

/// The comma-separated entries of a variable.
pub(crate) fn entries<'e>(
    environment: &'e Environment,
    name: &'static str,
) -> Result<Vec<&'e str>, ConfigError> {
    let text = environment.text(name)?.unwrap_or_default();
    Ok(text.split(',').map(str::trim).filter(|entry| !entry.is_empty()).collect())
}

/// Reads a variable's entries as absolute paths without `..`. The keywords in `words` are accepted too.
pub(crate) fn paths(
    environment: &Environment,
    name: &'static str,
    words: &[&str],
    expected: &'static str,
) -> Result<Vec<PathBuf>, ConfigError> {
    let path = |entry: &str| {
        let path = Path::new(entry);
        let is_plain = path.is_absolute() && !path.components().any(|part| part == Component::ParentDir);
        if is_plain || words.contains(&entry) {
            return Ok(path.to_owned());
        }
        Err(ConfigError::InvalidVariable { name, value: entry.to_owned(), expected })
    };
    entries(environment, name)?.into_iter().map(path).collect()
}

impl Settings {
    /// The absolute paths that no plugin may read or write: the data directory, and the state, keys, configuration,
    /// plugins and providers' log outside it.
    pub fn private_paths(&self, environment: &Environment) -> Vec<PathBuf> {
        let data = &self.data_dir;
        // The key and the token are named too, since each may be a link, or have a hard link elsewhere. `/proc` has the
        // environment of this process.
        let mut paths =
            vec![data.root().to_owned(), data.instance_key(), data.admin_token_file(), "/proc".into()];
        if let Database::Sqlite(file) = &self.database {
            paths.extend(DATABASE_FILES.map(|ending| {
                let mut path = file.clone();
                path.as_mut_os_string().push(ending);
                path
            }));
        }
        paths.extend(self.tls_key.iter().chain(&self.resource_types).cloned());
        paths.extend(environment.path(name::PLUGIN_DIR));
        paths.extend(environment.path(name::PROVIDER_LOG));
        paths.extend(
            environment.path(name::PLUGIN_CONFIG).or_else(|| crate::plugins::default_file(environment)),
        );
        paths.extend(self.confinement.private_paths.iter().cloned());
        paths.extend(Profiles::files(environment));
        paths.extend(crate::ConfirmedDatabases::file(environment));
        paths.iter().filter_map(|path| std::path::absolute(path).ok()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(pairs: &[(&'static str, &'static str)]) -> Result<AllowedOnHost, String> {
        AllowedOnHost::read(&pairs.iter().copied().collect()).map_err(|error| error.to_string())
    }

    #[test]
    fn nothing_is_allowed_unless_it_is_listed() {
        assert_eq!(read(&[]), Ok(AllowedOnHost::default()));
        let listed = read(&[
            ("FORMWORK_ALLOWED_LOCAL_ROOTS", "/srv/a, /srv/b,"),
            ("FORMWORK_ALLOWED_KUBECONFIGS", "/etc/dev.yaml,in-cluster"),
            ("FORMWORK_ALLOWED_PROVIDERS", "aws"),
        ]);
        let listed = listed.expect("valid");
        assert_eq!(listed.local_roots, [Path::new("/srv/a"), Path::new("/srv/b")]);
        assert_eq!((listed.kubeconfigs.len(), listed.providers.len()), (2, 1));
    }

    #[test]
    fn an_entry_that_would_allow_more_than_it_says_is_an_error() {
        let errors = [
            read(&[("FORMWORK_ALLOWED_LOCAL_ROOTS", "srv")]),
            read(&[("FORMWORK_ALLOWED_POSTGRES_SOCKETS", "/run/../tmp")]),
            read(&[("FORMWORK_ALLOWED_LOCAL_ROOTS", "/srv"), ("FORMWORK_ALLOWED_KUBECONFIGS", "/srv/kube")]),
        ];
        insta::assert_snapshot!(errors.map(|read| read.expect_err("invalid")).join("\n"), @r"
        `FORMWORK_ALLOWED_LOCAL_ROOTS` is `srv`, but must be comma-separated absolute paths without `..`
        `FORMWORK_ALLOWED_POSTGRES_SOCKETS` is `/run/../tmp`, but must be comma-separated absolute paths without `..`
        `FORMWORK_ALLOWED_KUBECONFIGS` is `/srv/kube`, but must be outside the directories of `FORMWORK_ALLOWED_LOCAL_ROOTS`, where callers can overwrite it
        ");
    }

    #[test]
    fn files_outside_the_data_directory_are_private_too() {
        let environment = Environment::from_iter([
            ("FORMWORK_DATA_DIR", "/data"),
            ("FORMWORK_DATABASE_URL", "/state/ledger.db"),
            ("FORMWORK_TLS_KEY", "/etc/key.pem"),
            ("FORMWORK_PROVIDER_LOG", "/logs/providers"),
            ("HOME", "/home/ada"),
        ]);
        let private = Settings::from_environment(&environment).expect("valid").private_paths(&environment);
        for path in [
            "/data",
            "/state/ledger.db-wal",
            "/logs/providers",
            "/etc/key.pem",
            "/home/ada/.config/formwork/plugins.json",
        ] {
            assert!(private.contains(&path.into()), "{path}");
        }
    }
}
