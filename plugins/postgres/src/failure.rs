//! What went wrong, in the protocol's codes.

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

/// Why a call did not do what it should.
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
    /// The connection was lost when the call had been told to take effect.
    InDoubt {
        /// What happened.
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

    /// The same failure of an update of something that is there: what does not exist is something that
    /// the declaration refers to.
    pub(crate) fn of_update(self) -> Self {
        match self {
            Self::Refused { code: NotFound, message, .. } => Self::invalid(message),
            other => other,
        }
    }
}

impl From<tokio_postgres::Error> for Failure {
    fn from(error: tokio_postgres::Error) -> Self {
        if let Some(said) = error.as_db_error() {
            if is_blocked(said) {
                return Self::Blocked { message: in_words(said) };
            }
            // Neon says so when it hands a verifier to its control plane.
            if said.message().contains("only supports being given plaintext passwords") {
                return Self::invalid(
                    "the server accepts only the password itself, not its verifier: set `plaintextPasswords = true` in \
                     the target's configuration (`PlaintextPasswords` in a template)",
                );
            }
            if is_refused_without_tls(said) {
                let advice = "If the server requires TLS, remove `sslMode = \"disable\"` from the target's configuration";
                return Self::new(AccessDenied, format!("{}. {advice}", in_words(said)));
            }
            let cause = (*said.code() == SqlState::PROTOCOL_VIOLATION).then_some(Cause::Pooler);
            return Self::Refused { code: code_of(said), message: in_words(said), cause };
        }
        let cause = match Rejection::of(&error) {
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
fn is_refused_without_tls(said: &DbError) -> bool {
    *said.code() == SqlState::INVALID_AUTHORIZATION_SPECIFICATION
        && ["no encryption", "SSL off"].iter().any(|ending| said.message().ends_with(*ending))
        && !said.message().contains("[local]")
}

/// Whether the error is a lock timeout, a deadlock, or two transactions changing one catalog row.
fn is_blocked(said: &DbError) -> bool {
    match said.code().code() {
        "55P03" | "40P01" => true,
        "XX000" => said.message().contains("concurrently"),
        _ => false,
    }
}

/// The code of what the server says.
fn code_of(said: &DbError) -> OperationErrorCode {
    let state = said.code().code();
    match state {
        // Two transactions make the same object; the catalog's index notices.
        "23505" if said.schema() == Some("pg_catalog") => AlreadyExists,
        _ => code_of_state(state),
    }
}

/// The table in `plugins/postgres/ARCHITECTURE.md`.
fn code_of_state(state: &str) -> OperationErrorCode {
    match state {
        "42P04" | "42P06" | "42P07" | "42710" | "42723" => AlreadyExists,
        "3D000" | "3F000" | "42P01" => NotFound,
        "42501" => AccessDenied,
        "40001" | "40P01" | "55006" | "55P03" => NotStabilized,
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

fn in_words(said: &DbError) -> String {
    let mut message = said.message().to_owned();
    for (before, more) in [("; ", said.detail()), ("; hint: ", said.hint())] {
        if let Some(more) = more {
            message.push_str(before);
            message.push_str(&more.replace('\n', "; "));
        }
    }
    format!("{message} (SQLSTATE {})", said.code().code())
}

/// The code of what went wrong without a word of the server.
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

fn innermost(error: &tokio_postgres::Error) -> String {
    causes(error).last().map(ToString::to_string).unwrap_or_default()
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
