//! The plugin's error type: a code of the plugin protocol, and a message for the user.

use formwork_plugin::OperationErrorCode as Code;
use rustix::io::Errno;
use std::fmt::Display;

/// The failure of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    /// The protocol's error code.
    pub(crate) code: Code,
    /// The message, which never has a secret.
    pub(crate) message: String,
}

impl Fault {
    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// The request is invalid.
    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(Code::InvalidRequest, message)
    }

    /// An object does not exist.
    pub(crate) fn missing(message: impl Into<String>) -> Self {
        Self::new(Code::NotFound, message)
    }

    /// The name is taken.
    pub(crate) fn exists(message: impl Into<String>) -> Self {
        Self::new(Code::AlreadyExists, message)
    }

    /// Access is denied.
    pub(crate) fn denied(message: impl Into<String>) -> Self {
        Self::new(Code::AccessDenied, message)
    }

    /// The same fault, met after something was created or changed. Its code no longer promises that nothing was.
    pub(crate) fn after_effect(self) -> Self {
        Self { code: Code::InternalFailure, ..self }
    }

    /// A failed system call, as `cannot {attempt}: {the system's message}`.
    pub(crate) fn system(errno: Errno, attempt: impl Display) -> Self {
        Self::new(code_of(errno), format!("cannot {attempt}: {}", system_message(errno)))
    }

    /// [`system`](Self::system), for an error of the standard library.
    pub(crate) fn io(error: &std::io::Error, attempt: impl Display) -> Self {
        match Errno::from_io_error(error) {
            Some(errno) => Self::system(errno, attempt),
            None => Self::new(Code::InternalFailure, format!("cannot {attempt}: {error}")),
        }
    }
}

/// The protocol's code for an error of the system. `NOT_FOUND` covers the object and its parent directories. A full
/// disk is `SERVICE_UNAVAILABLE`, since space may be freed.
fn code_of(errno: Errno) -> Code {
    match errno {
        Errno::NOENT | Errno::NOTDIR => Code::NotFound,
        Errno::EXIST => Code::AlreadyExists,
        // A symbolic link, where none is followed.
        Errno::ACCESS | Errno::PERM | Errno::ROFS | Errno::LOOP => Code::AccessDenied,
        Errno::NAMETOOLONG | Errno::INVAL | Errno::NOTEMPTY | Errno::ISDIR | Errno::FBIG | Errno::ILSEQ => {
            Code::InvalidRequest
        }
        Errno::NOSPC | Errno::DQUOT | Errno::NOMEM | Errno::MFILE | Errno::NFILE | Errno::STALE => {
            Code::ServiceUnavailable
        }
        Errno::BUSY | Errno::TXTBSY | Errno::AGAIN => Code::NotStabilized,
        _ => Code::InternalFailure,
    }
}

/// The system's message for an error, without its number.
fn system_message(errno: Errno) -> String {
    let text = std::io::Error::from(errno).to_string();
    text.split(" (os error").next().unwrap_or(&text).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_system_says_has_a_code_and_words() {
        for (errno, code) in [
            (Errno::NOENT, Code::NotFound),
            (Errno::ACCESS, Code::AccessDenied),
            (Errno::PERM, Code::AccessDenied),
            (Errno::ROFS, Code::AccessDenied),
            (Errno::NOSPC, Code::ServiceUnavailable),
            (Errno::DQUOT, Code::ServiceUnavailable),
            (Errno::NAMETOOLONG, Code::InvalidRequest),
            (Errno::BUSY, Code::NotStabilized),
            (Errno::IO, Code::InternalFailure),
        ] {
            assert_eq!(Fault::system(errno, "write").code, code, "{errno:?}");
        }
        let fault = Fault::system(Errno::NOSPC, "write `a`");
        assert_eq!(fault.message, "cannot write `a`: No space left on device");
    }
}
