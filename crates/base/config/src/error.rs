//! The errors in a configuration, and the hints for fixing them.

use std::io;
use std::path::PathBuf;

/// Why a configuration cannot be used. No variant quotes a secret.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// A variable is not UTF-8.
    #[error("`{name}` is not valid UTF-8")]
    NotText {
        /// The variable.
        name: &'static str,
    },
    /// A variable does not have the form it must have.
    #[error("`{name}` is `{value}`, but must be {expected}")]
    InvalidVariable {
        /// The variable.
        name: &'static str,
        /// Its value; never that of a secret variable.
        value: String,
        /// A description of the valid values.
        expected: &'static str,
    },
    /// One of two variables that go together is missing.
    #[error("`{set}` is set, but `{unset}` is not: set both or neither")]
    Incomplete {
        /// The variable that is set.
        set: &'static str,
        /// The variable that is missing.
        unset: &'static str,
    },
    /// A secret is too short.
    #[error("`{name}` must have at least {least} bytes")]
    TooShort {
        /// The variable.
        name: &'static str,
        /// How many bytes it must have.
        least: usize,
    },
    /// `FORMWORK_DATABASE_URL` names a database that Formwork cannot use.
    #[error("`FORMWORK_DATABASE_URL` begins with `{scheme}:`, which is not a supported database")]
    UnknownDatabase {
        /// The text before the colon.
        scheme: String,
    },
    /// `FORMWORK_DATABASE_URL` is neither a connection string nor a plausible path.
    #[error(
        "`FORMWORK_DATABASE_URL` looks like a connection string, but is not in one of PostgreSQL's two forms"
    )]
    NotADatabase,
    /// `FORMWORK_DATABASE_URL` names a bucket, and is invalid.
    #[error("`FORMWORK_DATABASE_URL` {0}")]
    InvalidBucket(crate::BucketUrlError),
    /// There is no home directory to build a default from.
    #[error("cannot locate the data directory: neither `FORMWORK_DATA_DIR` nor `HOME` is set")]
    NoHome,
    /// A data directory is not a directory.
    #[error("the data directory `{path}` is not a directory")]
    NotADirectory {
        /// The path.
        path: PathBuf,
    },
    /// Others could put files into the data directory.
    #[error("the data directory `{path}` can be written by group or others (mode {mode:04o})")]
    OpenDirectory {
        /// The path.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// A file with a secret can be read by others.
    #[error("`{path}` is accessible to group or others (mode {mode:04o})")]
    Exposed {
        /// The file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The admin token file holds something else.
    #[error("`{path}` does not hold a token: `sk_` and 64 hexadecimal digits")]
    MalformedToken {
        /// The file.
        path: PathBuf,
    },
    /// A file cannot be read or written.
    #[error("cannot {action} `{path}`")]
    Io {
        /// `read`, `create`, …
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// A plugin's settings pass it one of Formwork's own variables.
    #[error("`{path}`: the variable `{variable}` cannot be passed to the plugin `{plugin}`")]
    PrivateVariable {
        /// The file.
        path: PathBuf,
        /// The plugin.
        plugin: String,
        /// The variable.
        variable: String,
    },
    /// A plugin's settings have an unknown key.
    #[error("`{path}`: the plugin `{plugin}` has no setting `{key}`")]
    UnknownPluginKey {
        /// The file.
        path: PathBuf,
        /// The plugin.
        plugin: String,
        /// The key.
        key: String,
        /// The key that was probably meant.
        nearest: Option<&'static str>,
    },
    /// A plugin's setting is invalid.
    #[error("`{}`: {place} is invalid: {reason}", path.display())]
    InvalidPluginSetting {
        /// The file.
        path: PathBuf,
        /// The setting.
        place: String,
        /// The cause.
        reason: serde_json::Error,
    },
    /// A file of profiles or plugins is not JSON.
    #[error("`{path}` is not JSON (line {line}, column {column})")]
    MalformedProfiles {
        /// The file.
        path: PathBuf,
        /// The line, counted from 1.
        line: usize,
        /// The column, counted from 1.
        column: usize,
        /// The cause, if it is a common one.
        mistake: Option<&'static str>,
    },
    /// A file of profiles or plugins has the wrong structure.
    #[error("`{path}`: {place} must be {expected}")]
    InvalidProfiles {
        /// The file.
        path: PathBuf,
        /// The part of the file.
        place: String,
        /// A description of the valid values.
        expected: &'static str,
    },
    /// A profile has an unknown key.
    #[error("`{path}`: the profile `{profile}` has no setting `{key}`")]
    UnknownProfileKey {
        /// The file.
        path: PathBuf,
        /// The profile.
        profile: String,
        /// The key.
        key: String,
        /// The key that was probably meant.
        nearest: Option<&'static str>,
    },
    /// The requested profile is not in any file. Scripts match this message, so it must not change.
    #[error("Profile \"{name}\" not found. Run: soat configure --profile {name}")]
    ProfileNotFound {
        /// Its name.
        name: String,
        /// The files that were searched.
        files: Vec<PathBuf>,
    },
    /// A CI job has a token for a server, and nothing names that server.
    #[error("`FORMWORK_ID_TOKEN` is set, but no server is")]
    IdTokenWithoutUrl,
    /// A profile names no server, and no variable does.
    #[error("the profile `{name}` has no `baseUrl`")]
    ProfileWithoutUrl {
        /// Its name.
        name: String,
    },
}

impl ConfigError {
    /// The next step for the user, to print after `hint:`.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::MalformedProfiles { mistake, .. } => mistake.map(str::to_owned),
            Self::UnknownDatabase { .. } => {
                Some("use `s3://bucket/prefix`, `postgres://user@host/database`, or the path of a SQLite file".to_owned())
            }
            Self::NotADatabase => Some(
                "use `postgres://user@host/database` or `host=… user=… dbname=…`, without quotes around it; for a \
                 SQLite file of this name, put `sqlite:` in front"
                    .to_owned(),
            ),
            Self::NoHome => Some("set `FORMWORK_DATA_DIR` to a directory of your own".to_owned()),
            Self::OpenDirectory { path, .. } => Some(format!("run `chmod 700 {}`", path.display())),
            Self::Exposed { path, .. } => Some(format!("run `chmod 600 {}`", path.display())),
            Self::MalformedToken { path } => {
                Some(format!("delete `{}`; the next start generates a new token", path.display()))
            }
            Self::PrivateVariable { .. } => Some(
                "Formwork's own variables are never passed to plugins; use another name for the provider's \
                 variable"
                    .to_owned(),
            ),
            Self::UnknownPluginKey { nearest: None, .. } => {
                let [others @ .., last] = crate::plugins::KEYS;
                Some(format!("a plugin has `{}` and `{last}`", others.join("`, `")))
            }
            Self::UnknownPluginKey { nearest: Some(nearest), .. }
            | Self::UnknownProfileKey { nearest: Some(nearest), .. } => {
                Some(format!("did you mean `{nearest}`?"))
            }
            Self::UnknownProfileKey { nearest: None, .. } => {
                Some("a profile has `baseUrl`, `token` and `caCert`".to_owned())
            }
            Self::ProfileNotFound { files, .. } => {
                let files: Vec<_> = files.iter().map(|file| format!("`{}`", file.display())).collect();
                (!files.is_empty()).then(|| format!("searched {}", files.join(" and ")))
            }
            Self::IdTokenWithoutUrl => {
                Some("set `FORMWORK_URL`, or unset the token to use the state on this machine".to_owned())
            }
            Self::ProfileWithoutUrl { .. } => {
                Some("add `baseUrl` to the profile, or set `FORMWORK_URL`".to_owned())
            }
            _ => None,
        }
    }
}
