//! Authenticates outbound requests to AWS and Google Cloud.
//!
//! **Architecture invariant:** credentials come only from a deployed resource. The server's own, in its environment,
//! its files or a metadata service, are never read: whoever may deploy could spend them.

mod aws;
mod google;

pub use aws::{AwsKeys, sign};
pub use google::ServiceAccount;

use crate::egress::Outbound;
use crate::{Code, Error, Result, Runtime};
use formwork_model::{Json, Secret};
use formwork_secret::Redactor;
use serde::{Deserialize, Deserializer};

/// A tool's `execute.auth`, with its secrets filled in.
#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Auth {
    /// AWS Signature Version 4.
    AwsSigv4 {
        /// Such as `us-east-1`.
        region: String,
        /// Such as `execute-api`.
        service: String,
        /// The keys.
        #[serde(flatten)]
        keys: AwsKeys,
    },
    /// An access token of a Google service account.
    GcpServiceAccount {
        /// The text of its key file.
        #[serde(deserialize_with = "secret")]
        credentials: Secret<String>,
        /// The OAuth scopes.
        scopes: Vec<String>,
    },
}

impl Auth {
    /// Reads the settings. The error quotes none of them.
    pub fn parse(settings: &Json) -> Result<Self> {
        Self::deserialize(settings)
            .map_err(|_| failed("`execute.auth` is not a complete `aws_sigv4` or `gcp_service_account`"))
    }

    /// Authenticates a request whose URL, headers and body are final. Adds its credentials to `secrets`.
    ///
    /// # Errors
    /// [`Code::CloudAuthFailed`], and those of [`Egress::send`](crate::egress::Egress::send).
    pub async fn apply(
        &self,
        runtime: &Runtime,
        request: Outbound,
        secrets: &mut Redactor,
    ) -> Result<Outbound> {
        match self {
            Self::AwsSigv4 { region, service, keys } => {
                sign(request, keys, region, service, runtime.now(), secrets)
            }
            Self::GcpServiceAccount { credentials, scopes } => {
                let account = ServiceAccount::parse(credentials)?;
                account.authorise(runtime, request, &scopes.join(" "), secrets).await
            }
        }
    }
}

fn failed(message: impl Into<String>) -> Error {
    Error::new(Code::CloudAuthFailed, message)
}

/// Deserialises a string as a [`Secret`].
fn secret<'de, D: Deserializer<'de>>(from: D) -> Result<Secret<String>, D::Error> {
    String::deserialize(from).map(Secret::new)
}

/// Deserialises an optional string as a [`Secret`]. An empty string counts as absent.
fn optional_secret<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Secret<String>>, D::Error> {
    Ok(Option::<String>::deserialize(from)?.filter(|text| !text.is_empty()).map(Secret::new))
}
