//! Why settings can't be used, or a server not reached.

use crate::tls::{Rejection, TlsError};
use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};
use tokio_postgres::error::Severity;

/// A connection string, a variable or a file that can't be used.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// The string does not parse.
    #[error("the connection string is malformed: {0}")]
    Malformed(&'static str),
    /// A parameter that libpq does not have.
    #[error("the connection string has the unknown parameter `{0}`")]
    Unknown(String),
    /// A parameter has a value that it can't have.
    #[error("`{keyword}` must be {expected}")]
    Invalid {
        /// The parameter.
        keyword: &'static str,
        /// The allowed values.
        expected: &'static str,
    },
    /// A parameter of libpq that is not implemented.
    #[error("`{0}` is not supported: remove it from the connection string, or unset its variable")]
    Unsupported(&'static str),
    /// No service file has the service.
    #[error("the service `{0}` is not defined: add it to `~/.pg_service.conf`, or set `PGSERVICEFILE`")]
    NoService(String),
    /// A service file has a line that is not a parameter.
    #[error("line {line} of the service file `{}` is not `parameter=value`", path.display())]
    ServiceLine {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
    },
    /// A file can't be read.
    #[error("cannot read `{}`: {reason}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// Why.
        reason: io::Error,
    },
    /// The mode verifies the server, and there is nothing to verify it with.
    #[error(
        "`sslmode` verifies the server, but the root certificate `{}` does not exist: set the variable `PGSSLROOTCERT` \
         to the file of the server's authority, or add `sslrootcert=system` to the URL if that authority is a public one",
        .0.display()
    )]
    NoRootCertificate(PathBuf),
    /// Others can read a private key.
    #[error("other users can access the private key `{path}`: run `chmod 600 {path}`", path = .0.display())]
    ExposedKey(PathBuf),
    /// Certificates or keys can't be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// Why there is no connection: every attempt with its reason.
#[derive(Debug)]
pub struct ConnectError {
    pub(crate) user: String,
    pub(crate) database: String,
    pub(crate) attempts: Vec<(String, Cause)>,
    /// Why the password file was not used.
    pub(crate) note: Option<String>,
}

/// Why one attempt failed.
#[derive(Debug)]
pub(crate) enum Cause {
    Driver(tokio_postgres::Error),
    Io(io::Error),
    Silent(Duration),
    Settings(SettingsError),
}

impl fmt::Display for ConnectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot connect as `{}` to the database `{}`", self.user, self.database)?;
        for (at, (place, cause)) in self.attempts.iter().enumerate() {
            write!(f, "{} at {place}: {cause}", if at == 0 { "" } else { ";" })?;
        }
        self.note.as_ref().map_or(Ok(()), |note| write!(f, "; {note}"))
    }
}

impl Error for ConnectError {}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Driver(error) => f.write_str(&driver_message(error)),
            Self::Io(error) => error.fmt(f),
            Self::Silent(after) => write!(f, "no response within {} s (`connect_timeout`)", after.as_secs()),
            Self::Settings(error) => error.fmt(f),
        }
    }
}

/// The message for an error of the driver: the server's own, advice for a TLS failure, or else the innermost cause.
fn driver_message(error: &tokio_postgres::Error) -> String {
    if let Some(db_error) = error.as_db_error() {
        return db_error.message().to_owned();
    }
    let innermost = std::iter::successors(error.source(), |&cause| cause.source()).last();
    if let Some(rejection) = Rejection::from_error(error) {
        return match innermost {
            Some(cause) if rejection.has_clear_cause() => format!("{cause}: {}", advice(rejection)),
            _ => advice(rejection).to_owned(),
        };
    }
    match innermost.map(ToString::to_string) {
        None => error.to_string(),
        Some(cause) if cause == "password missing" => {
            "the server requires a password: put it in the connection string, `PGPASSWORD` or `~/.pgpass`"
                .to_owned()
        }
        Some(cause) => cause,
    }
}

/// The next step for the user after a TLS failure.
fn advice(rejection: Rejection) -> &'static str {
    match rejection {
        Rejection::UnknownIssuer | Rejection::SelfSigned => {
            "no trusted authority signed the server's certificate: put its authority, or the certificate itself, in \
             the file that `PGSSLROOTCERT` or `sslrootcert` names"
        }
        Rejection::NoAltName => {
            "the server's certificate is not for this host: connect by the name in the certificate, or set \
             `sslmode=verify-ca`"
        }
        Rejection::Version1 => {
            "the server's certificate is X.509 version 1, and no certificate in `sslrootcert` signed it directly: add \
             its issuer to that file, or reissue it with a subjectAltName"
        }
        Rejection::OtherName => "connect by a name in the certificate, or set `sslmode=verify-ca`",
        Rejection::Expired => {
            "renew the server's certificate, or set `sslmode=require`, which does not check it"
        }
        Rejection::NoTls => {
            "turn on `ssl` in the server, or, on a network that you trust, set `sslmode=disable` in the connection string"
        }
    }
}

/// Whether the connection is gone, so that the last statement may or may not have taken effect.
pub fn is_lost(error: &tokio_postgres::Error) -> bool {
    let Some(db_error) = error.as_db_error() else { return true };
    let state = db_error.code().code();
    // A connection pooler reports the loss of its server as class 08.
    let is_of_connection = state.starts_with("08") || state.starts_with("57P") || state == "40003";
    is_of_connection || matches!(db_error.parsed_severity(), Some(Severity::Fatal | Severity::Panic))
}
