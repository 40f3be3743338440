//! The databases and buckets that projects name, and the user's list of those that may be connected to.

use crate::{BucketUrl, BucketUrlError, Cloud, ConfigError, Database, Environment, Profiles, json_file};
use formwork_files::{Flush, Mode};
use formwork_libpq::SharingError;
use formwork_secret::Secret;
use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

/// The URL of a database, without a credential or the name of anything on this machine. Only
/// [`ConfirmedDatabases::open`] turns it into a [`Database`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedDatabase {
    url: String,
    place: String,
}

/// The reason that a project cannot name a URL. It continues a sentence, and quotes no value.
#[derive(Debug, thiserror::Error)]
pub enum SharedUrlError {
    /// It has none of the known schemes.
    #[error("must be a URL such as `s3://bucket/prefix` or `postgres://user@host/database`")]
    NotUrl,
    /// It is PostgreSQL's.
    #[error("{0}. Passwords, certificates and other local settings belong in the `PG*` variables")]
    Postgres(SharingError),
    /// It is a bucket's.
    #[error(transparent)]
    Bucket(#[from] BucketUrlError),
}

impl SharedDatabase {
    /// Parses a database URL from a project's file, and checks that it has no credential or local setting.
    ///
    /// # Errors
    /// The URL cannot be shared. The reason continues a sentence, and quotes no value.
    pub fn parse(url: &str) -> Result<Self, SharedUrlError> {
        let place = if Cloud::from_url(url).is_some() {
            BucketUrl::parse(url)?.to_string()
        } else {
            formwork_libpq::check_shared(url).map_err(|problem| match problem {
                SharingError::NotUrl => SharedUrlError::NotUrl,
                other => SharedUrlError::Postgres(other),
            })?
        };
        Ok(Self { place, url: url.to_owned() })
    }

    /// Its servers and its name, which stay the same if the user or the parameters change.
    pub fn place(&self) -> &str {
        &self.place
    }
}

impl fmt::Display for SharedDatabase {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.url)
    }
}

impl Database {
    /// The servers and the name of a PostgreSQL database, if its connection string has both; or the URL of a bucket.
    pub fn place(&self) -> Option<String> {
        match self {
            Self::Sqlite(_) => None,
            Self::Postgres(url) => formwork_libpq::place_of(url.expose()),
            Self::Bucket(url) => Some(url.to_string()),
        }
    }

    /// Its URL without any credential, the same on every machine; `None` for a file.
    pub fn address(&self) -> Option<String> {
        match self {
            Self::Postgres(_) => Some(format!("postgres://{}", self.place().unwrap_or_default())),
            Self::Sqlite(_) | Self::Bucket(_) => self.place(),
        }
    }
}

/// The databases that the user has confirmed.
#[derive(Clone, Debug, Default)]
pub struct ConfirmedDatabases(Vec<String>);

impl ConfirmedDatabases {
    /// The file with the list; `None` without a home directory.
    pub fn file(environment: &Environment) -> Option<PathBuf> {
        Some(Profiles::files(environment).first()?.with_file_name("databases.json"))
    }

    /// Reads the list, which is empty if its file does not exist.
    ///
    /// # Errors
    /// The file cannot be read, or is not a list of strings.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let text = match formwork_diagnostics::text::read(path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            Err(source) => return Err(ConfigError::Io { action: "read", path: path.to_owned(), source }),
        };
        let urls = serde_json::from_value(json_file::parse(path, &text)?);
        urls.map(Self).map_err(|_| json_file::invalid(path, "the file".to_owned(), "a list of URLs"))
    }

    /// Adds a database to the list in a file.
    ///
    /// # Errors
    /// The file cannot be read or written.
    pub fn add(path: &Path, database: &SharedDatabase) -> Result<(), ConfigError> {
        let Self(mut urls) = Self::read(path)?;
        if !urls.contains(&database.url) {
            urls.push(database.url.clone());
        }
        let text = format!("{:#}\n", serde_json::json!(urls));
        // If the file is a link, its target is replaced, and the link stays.
        let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        fs::create_dir_all(path.parent().unwrap_or(&path))
            .and_then(|()| formwork_files::write(&path, text.as_bytes(), Mode::Private, Flush::Contents))
            .and_then(|()| formwork_files::flush_name_if_possible(&path))
            .map_err(|source| ConfigError::Io { action: "write", path, source })
    }

    /// The database to connect to, if exactly this URL is confirmed. Another user, `sslmode` or endpoint needs its own entry.
    pub fn open(&self, database: &SharedDatabase) -> Option<Database> {
        let url = self.0.iter().find(|url| **url == database.url)?;
        Some(
            BucketUrl::parse(url)
                .map_or_else(|_| Database::Postgres(Secret::new(url.clone())), Database::Bucket),
        )
    }
}
