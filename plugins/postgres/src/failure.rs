//! The plugin's error type, and the mapping of PostgreSQL's errors to the codes of the plugin protocol.

use formwork_libpq::{Rejection, tls_error};
use formwork_model::Path;
use formwork_plugin::OperationErrorCode::{
    self, AccessDenied, AlreadyExists, InternalFailure, InvalidRequest, NotFound, NotStabilized,
    ServiceUnavailable, Throttling,
};
use std::error::Error;
use std::io;
use tokio_postgres::error::{DbError, SqlState};

pub(crate) use formwork_libpq::is_lost;

/// The failure of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// It did nothing.
    Refused {
        /// The protocol's code.
        code: OperationErrorCode,
        /// For a person.
        message: String,
        /// The cause, if it is one that the plugin acts on.
        cause: Option<Cause>,
    },
    /// Another session was in the way. The transaction did nothing and can be run again at once.
    Blocked {
        /// For a person.
        message: String,
    },
    /// The outcome is unknown, as when the connection is lost during a commit.
    InDoubt {
        /// The reason.
        reason: String,
    },
}

/// A cause of a refusal that its code does not give.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The SQLSTATE is the one under which `PgBouncer` reports all its errors.
    Pooler,
    /// A declared value is present, and has the wrong type.
    WrongValue(Path),
}

impl Failure {
    pub(crate) fn new(code: OperationErrorCode, message: impl Into<String>) -> Self {
        Self::Refused { code, message: message.into(), cause: None }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(InvalidRequest, message)
    }

    /// The object of an update is not there.
    pub(crate) fn gone(what: &str) -> Self {
        Self::new(NotFound, format!("{what} does not exist"))
    }

    /// Whether this is a refusal with the code `wanted`.
    pub(crate) fn is(&self, wanted: OperationErrorCode) -> bool {
        matches!(self, Self::Refused { code, .. } if *code == wanted)
    }

    /// Whether this has the SQLSTATE under which `PgBouncer` reports all its errors.
    pub(crate) fn is_of_pooler(&self) -> bool {
        matches!(self, Self::Refused { cause: Some(Cause::Pooler), .. })
    }

    /// Whether the server rejected the statement itself, so that trying again would not help.
    pub(crate) fn is_final(&self) -> bool {
        matches!(self, Self::Refused { code, .. } if !code.may_pass())
    }

    /// Turns `NOT_FOUND` into an invalid request, for an update of an object that exists: the missing object is then
    /// one that the declaration refers to.
    pub(crate) fn of_update(self) -> Self {
        match self {
            Self::Refused { code: NotFound, message, .. } => Self::invalid(message),
            other => other,
        }
    }
}

impl From<tokio_postgres::Error> for Failure {
    fn from(error: tokio_postgres::Error) -> Self {
        if let Some(db_error) = error.as_db_error() {
            if is_blocked(db_error) {
                return Self::Blocked { message: full_message(db_error) };
            }
            // Neon says so when it hands a verifier to its control plane.
            if db_error.message().contains("only supports being given plaintext passwords") {
                return Self::invalid(
                    "the server accepts only the password itself, not its verifier: set `plaintextPasswords = true` in \
                     the target's configuration (`PlaintextPasswords` in a template)",
                );
            }
            if is_refused_without_tls(db_error) {
                let advice = "If the server requires TLS, remove `sslMode = \"disable\"` from the target's configuration";
                return Self::new(AccessDenied, format!("{}. {advice}", full_message(db_error)));
            }
            let cause = (*db_error.code() == SqlState::PROTOCOL_VIOLATION).then_some(Cause::Pooler);
            return Self::Refused { code: code_of(db_error), message: full_message(db_error), cause };
        }
        // The error is the client's own. If TLS has failed, add advice on the target's settings.
        let cause = match Rejection::from_error(&error) {
            Some(rejection) if rejection.has_clear_cause() => {
                format!("{}. {}", innermost(&error), crate::tls::advice(rejection))
            }
            Some(rejection) => crate::tls::advice(rejection).to_owned(),
            None => innermost(&error),
        };
        let message = if cause.is_empty() { error.to_string() } else { format!("{error}: {cause}") };
        Self::new(code_of_client(&error), message)
    }
}

/// Whether `pg_hba.conf` has rejected a connection over TCP that has no TLS.
fn is_refused_without_tls(db_error: &DbError) -> bool {
    *db_error.code() == SqlState::INVALID_AUTHORIZATION_SPECIFICATION
        && ["no encryption", "SSL off"].iter().any(|ending| db_error.message().ends_with(*ending))
        && !db_error.message().contains("[local]")
}

/// Whether the error is a lock timeout, a deadlock, or two transactions changing one catalog row.
fn is_blocked(db_error: &DbError) -> bool {
    match db_error.code().code() {
        "55P03" | "40P01" => true,
        "XX000" => db_error.message().contains("concurrently"),
        _ => false,
    }
}

/// The protocol's code for an error of the server.
fn code_of(db_error: &DbError) -> OperationErrorCode {
    let state = db_error.code().code();
    match state {
        // Two transactions make the same object; the catalog's index notices.
        "23505" if db_error.schema() == Some("pg_catalog") => AlreadyExists,
        _ => code_of_state(state),
    }
}

/// The protocol's code for a SQLSTATE: by the whole code, or else by its class. The table in
/// `plugins/postgres/ARCHITECTURE.md` explains the mapping.
fn code_of_state(state: &str) -> OperationErrorCode {
    match state {
        // A duplicate database, schema, table, object or function.
        "42P04" | "42P06" | "42P07" | "42710" | "42723" => AlreadyExists,
        // An unknown database, schema or table.
        "3D000" | "3F000" | "42P01" => NotFound,
        "42501" => AccessDenied,
        // A serialisation failure, a deadlock, an object in use, or a lock that is not available.
        "40001" | "40P01" | "55006" | "55P03" => NotStabilized,
        // Too many connections, or another configured limit.
        "53300" | "53400" => Throttling,
        // A standby, which may become the primary.
        "25006" => ServiceUnavailable,
        _ => match state.get(..2).unwrap_or_default() {
            "08" | "53" | "57" | "58" => ServiceUnavailable,
            "28" => AccessDenied,
            "40" => NotStabilized,
            "XX" | "F0" => InternalFailure,
            _ => InvalidRequest,
        },
    }
}

/// The server's message on one line, with its detail, its hint and its SQLSTATE.
fn full_message(db_error: &DbError) -> String {
    let mut message = db_error.message().to_owned();
    for (before, more) in [("; ", db_error.detail()), ("; hint: ", db_error.hint())] {
        if let Some(more) = more {
            message.push_str(before);
            message.push_str(&more.replace('\n', "; "));
        }
    }
    format!("{message} (SQLSTATE {})", db_error.code().code())
}

/// The protocol's code for an error that did not come from the server.
fn code_of_client(error: &tokio_postgres::Error) -> OperationErrorCode {
    if tls_error(error).is_some() {
        return AccessDenied;
    }
    if error.is_closed() || causes(error).any(<dyn Error>::is::<io::Error>) {
        return ServiceUnavailable;
    }
    // The library tells these apart by nothing else; the tests of connections show that it still does.
    match error.to_string().as_str() {
        "authentication error" | "invalid configuration" | "error performing TLS handshake" => AccessDenied,
        "timeout waiting for server" | "error connecting to server" => ServiceUnavailable,
        _ => InternalFailure,
    }
}

fn causes(error: &tokio_postgres::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(error.source(), |&cause| cause.source())
}

/// The message of an error's root cause; empty if it has no cause.
fn innermost(error: &tokio_postgres::Error) -> String {
    causes(error).last().map_or_default(ToString::to_string)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_class_of_sqlstate_has_a_code() {
        for (state, code) in [
            ("08006", ServiceUnavailable),
            ("0A000", InvalidRequest),
            ("22023", InvalidRequest),
            ("23502", InvalidRequest),
            ("25006", ServiceUnavailable),
            ("28P01", AccessDenied),
            ("2BP01", InvalidRequest),
            ("3D000", NotFound),
            ("3F000", NotFound),
            ("40001", NotStabilized),
            ("40P01", NotStabilized),
            ("42501", AccessDenied),
            ("42601", InvalidRequest),
            ("42710", AlreadyExists),
            ("42723", AlreadyExists),
            ("42P01", NotFound),
            ("42P04", AlreadyExists),
            ("42P06", AlreadyExists),
            ("42P07", AlreadyExists),
            ("53100", ServiceUnavailable),
            ("53300", Throttling),
            ("54011", InvalidRequest),
            ("55006", NotStabilized),
            ("55P03", NotStabilized),
            ("57014", ServiceUnavailable),
            ("57P03", ServiceUnavailable),
            ("58030", ServiceUnavailable),
            ("P0001", InvalidRequest),
            ("XX001", InternalFailure),
            ("", InvalidRequest),
        ] {
            assert_eq!(code_of_state(state), code, "{state}");
        }
    }
}
