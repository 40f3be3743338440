//! The choice of the database that stores the state.

use crate::{BucketUrl, Cloud, ConfigError, DataDir};
use formwork_secret::Secret;
use std::path::PathBuf;

/// The database that stores the state.
#[derive(Clone, Debug)]
pub enum Database {
    /// A SQLite file.
    Sqlite(PathBuf),
    /// A PostgreSQL server; the URL may hold a password.
    Postgres(Secret<String>),
    /// A prefix in a bucket.
    Bucket(BucketUrl),
}

impl Database {
    /// Reads `FORMWORK_DATABASE_URL`: `postgres://…`, `postgresql://…`, `host=… …`, the URL of a bucket,
    /// `sqlite:<path>`, or a path. Without it, the file of the data directory.
    ///
    /// # Errors
    /// [`ConfigError::UnknownDatabase`] for any other scheme, and [`ConfigError::NotADatabase`] for a path that
    /// looks like a mistyped connection string: its password would become part of a file name.
    pub fn parse(url: Option<&str>, data_dir: &DataDir) -> Result<Self, ConfigError> {
        let Some(url) = url else { return Ok(Self::Sqlite(data_dir.database())) };
        if Cloud::from_url(url).is_some() {
            return BucketUrl::parse(url).map(Self::Bucket).map_err(ConfigError::InvalidBucket);
        }
        // PostgreSQL's other form of connection string: `host=… dbname=…`.
        if url.split_once('=').is_some_and(|(word, _)| formwork_libpq::is_keyword(word.trim())) {
            return Ok(Self::Postgres(Secret::new(url.to_owned())));
        }
        match url.split_once(':') {
            Some(("postgres" | "postgresql", _)) => Ok(Self::Postgres(Secret::new(url.to_owned()))),
            Some(("sqlite" | "file", rest)) => {
                Ok(Self::Sqlite(rest.strip_prefix("//").unwrap_or(rest).into()))
            }
            Some((scheme, _)) if is_scheme(scheme) => {
                Err(ConfigError::UnknownDatabase { scheme: scheme.to_owned() })
            }
            _ if is_connection_string(url) => Err(ConfigError::NotADatabase),
            _ => Ok(Self::Sqlite(url.into())),
        }
    }
}

/// Whether a text has the marks of a URL, of `user:password@host`, or of a list of settings.
fn is_connection_string(text: &str) -> bool {
    let has_login = text.split_once(':').is_some_and(|(_, rest)| rest.contains('@'));
    let mut before_equals = text.rsplit('=').skip(1).map(|before| before.trim_end().to_ascii_lowercase());
    let has_setting = before_equals
        .any(|before| ["host", "dbname", "password", "pwd"].iter().any(|keyword| before.ends_with(keyword)));
    text.contains("://") || has_login || has_setting
}

/// Whether a text reads as the scheme of a URL; a path with a colon in it does not.
fn is_scheme(text: &str) -> bool {
    text.len() > 1
        && text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.chars().all(|character| character.is_ascii_alphanumeric() || "+-.".contains(character))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(url: Option<&str>) -> String {
        match Database::parse(url, &DataDir::at("/data")) {
            Ok(Database::Sqlite(path)) => format!("sqlite {}", path.display()),
            Ok(Database::Postgres(url)) => format!("postgres {}", url.expose()),
            Ok(Database::Bucket(url)) => format!("bucket {url}"),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn each_spelling_names_its_database() {
        assert_eq!(parsed(None), "sqlite /data/formwork.db");
        assert_eq!(parsed(Some("/tmp/x.db")), "sqlite /tmp/x.db");
        assert_eq!(parsed(Some("./odd:name.db")), "sqlite ./odd:name.db");
        assert_eq!(parsed(Some("sqlite:x.db")), "sqlite x.db");
        assert_eq!(parsed(Some("sqlite:///tmp/x.db")), "sqlite /tmp/x.db");
        assert_eq!(parsed(Some("postgres://u:p@h/d")), "postgres postgres://u:p@h/d");
        assert_eq!(parsed(Some("postgresql://h/d")), "postgres postgresql://h/d");
        assert_eq!(parsed(Some("s3://b/p?region=eu-west-1")), "bucket s3://b/p");
    }

    #[test]
    fn no_connection_string_becomes_a_file_name() {
        for text in ["host=h password=a:b", " dbname = d", "service=state"] {
            assert_eq!(parsed(Some(text)), format!("postgres {text}"));
        }
        for text in [
            "\"postgres://u:hunter2@h/d\"",
            " postgres://u:hunter2@h/d",
            "postgres//u:hunter2@h/d",
            "my_user:hunter2@h/d",
            "Host=h;Password=hunter2",
            "'host=h password=hunter2'",
            "hots=h password = hunter2",
        ] {
            let message = parsed(Some(text));
            assert!(message.contains("looks like") && !message.contains("hunter2"), "{message}");
        }
        assert_eq!(parsed(Some("env=prod.db")), "sqlite env=prod.db");
        assert_eq!(parsed(Some("sqlite:host=a.db")), "sqlite host=a.db");
    }

    #[test]
    fn an_unknown_scheme_is_refused_without_quoting_the_password() {
        let message = parsed(Some("mysql://root:hunter2@h/d"));
        assert!(message.contains("`mysql:`"), "{message}");
        assert!(!message.contains("hunter2"), "{message}");
    }

    #[test]
    fn printing_a_database_shows_no_password() {
        let database = Database::parse(Some("postgres://u:hunter2@h/d"), &DataDir::at("/data"));
        assert!(!format!("{database:?}").contains("hunter2"));
    }
}
