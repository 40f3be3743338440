//! The failures of a bucket.

use super::object::Name;
use crate::{Obstacle, StoreError, Unavailable};
use formwork_config::BucketUrl;
use formwork_secret::OpenError;
use object_store::RetryError;
use object_store::client::HttpError;
use std::error::Error;
use std::path::PathBuf;

pub(super) type BucketResult<T> = Result<T, BucketError>;

const REPAIR: &str = "Restore the object's earlier version, or a backup into a new prefix";

/// Why a bucket cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum BucketError {
    #[error("the bucket does not exist. Correct its name, or create it")]
    NoBucket,
    #[error("the bucket is in another region. Add `?region=REGION` to its URL")]
    OtherRegion,
    #[error(
        "the service refused to {action} with {credentials} ({reason}). Check that they are current, and that they allow this"
    )]
    Refused { action: &'static str, credentials: String, reason: String },
    #[error("cannot {action} with {credentials}: {reason}")]
    Unreachable { action: &'static str, credentials: String, reason: String },
    #[error(
        "there are no credentials. Set `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, or `AWS_PROFILE`"
    )]
    NoCredentials,
    #[error("cannot use the AWS profile `{profile}`: {reason}")]
    Profile { profile: String, reason: String },
    #[error("{0}")]
    Settings(String),
    #[error(
        "the service let one object be created twice, so writers could overwrite each other's changes. Use one that \
         supports conditional writes, or PostgreSQL"
    )]
    NoConditionalWrites,
    #[error("the object `{0}` is missing. {REPAIR}")]
    Missing(String),
    #[error("the object `{0}` is damaged, or was moved from another name. {REPAIR}")]
    Damaged(String),
    #[error("the object `{0}` does not continue the entry before it. {REPAIR}")]
    OutOfOrder(Name),
    #[error("the newest object in `snapshots/` is missing, which has replaced `{0}`. {REPAIR}")]
    NoSnapshot(Name),
    #[error("the object `{0}` was written by a newer version of Formwork. Upgrade Formwork")]
    Newer(Name),
    #[error(
        "the object `{name}` is {reason}. If the key was rotated, run the command again with the new one"
    )]
    OtherKey { name: Name, reason: OpenError },
    #[error(
        "the object `{name}` is missing, although this machine has seen it. {REPAIR}. If the state was replaced on \
         purpose, delete `{}`",
        file.display()
    )]
    Truncated { name: Name, file: PathBuf },
    #[error(
        "the object `{name}` differs from the one that this machine has seen. {REPAIR}. If the state was replaced on \
         purpose, delete `{}`",
        file.display()
    )]
    Rewritten { name: Name, file: PathBuf },
    #[error("this process was silent for too long, and another one has taken its turn to write")]
    Fenced,
    #[error("another process holds the lock of the bucket")]
    Locked,
    #[error("cannot use the local copy: {0}")]
    Sqlite(rusqlite::Error),
    #[error("cannot use the local copy: {0}")]
    Io(std::io::Error),
}

impl From<rusqlite::Error> for BucketError {
    fn from(error: rusqlite::Error) -> Self {
        Self::Sqlite(error)
    }
}

impl From<std::io::Error> for BucketError {
    fn from(error: std::io::Error) -> Self {
        Self::Io(error)
    }
}

impl BucketError {
    /// Converts it to a fault of the store.
    pub(super) fn in_bucket(self, url: &BucketUrl) -> StoreError {
        let is_passing = matches!(self, Self::Unreachable { .. } | Self::Fenced | Self::Locked);
        let is_denied = matches!(self, Self::Refused { .. });
        let message = format!("cannot use `{url}`: {self}");
        let mut source: Box<dyn Error + Send + Sync> = Box::new(Obstacle { message, is_denied });
        if is_passing {
            source = Box::new(Unavailable(source));
        }
        StoreError::Fault { doing: "using its bucket", source }
    }

    /// Classifies a failed request. The response's body is not quoted, since it may repeat a session token.
    pub(super) fn from_request(error: &object_store::Error, action: &'static str, credentials: &str) -> Self {
        let credentials = credentials.to_owned();
        let causes = || std::iter::successors(Some(error as &dyn Error), |&cause| cause.source());
        let innermost = causes().last().map_or_default(ToString::to_string);
        if causes().any(<dyn Error>::is::<HttpError>) {
            return Self::Unreachable { action, credentials, reason: innermost };
        }
        let Some(request) = causes().find_map(<dyn Error>::downcast_ref::<RetryError>) else {
            return Self::Settings(innermost);
        };
        // A failure with neither a status nor an error of the connection is a redirect without a target.
        let Some(status) = request.status() else { return Self::OtherRegion };
        let code = request.body().and_then(error_code);
        let reason = code.map_or_else(|| status.to_string(), str::to_owned);
        match status.as_u16() {
            404 => Self::NoBucket,
            _ if matches!(code, Some("AuthorizationHeaderMalformed" | "PermanentRedirect")) => {
                Self::OtherRegion
            }
            408 | 429 | 500.. => Self::Unreachable { action, credentials, reason },
            _ => Self::Refused { action, credentials, reason },
        }
    }
}

/// The code in the XML of an error, such as `AccessDenied`.
fn error_code(body: &str) -> Option<&str> {
    let (code, _) = body.split_once("<Code>")?.1.split_once("</Code>")?;
    code.bytes().all(|byte| byte.is_ascii_alphanumeric()).then_some(code)
}
