//! The credentials of a profile in AWS's shared files.
//!
//! Plain keys are read from the files. For SSO, a role or a credential process, the AWS CLI gets them.

use super::error::{BucketError, BucketResult};
use configparser::ini::Ini;
use formwork_config::Environment;
use jiff::{SignedDuration, Timestamp};
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use serde::Deserialize;
use std::collections::HashMap;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// The settings that show that a profile's credentials are not, or not only, its keys.
const INDIRECT: [&str; 5] =
    ["role_arn", "sso_session", "sso_start_url", "credential_process", "login_session"];
/// How long before their end credentials are renewed.
const MARGIN: SignedDuration = SignedDuration::from_mins(2);
/// How long the CLI may take, which includes typing an MFA code.
const CLI_TIMEOUT: Duration = Duration::from_mins(2);

/// Credentials, in the form that `aws configure export-credentials` prints.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Exported {
    access_key_id: String,
    secret_access_key: String,
    session_token: Option<String>,
    expiration: Option<String>,
}

/// Credentials, and their end. `Debug` shows no secret of them.
#[derive(Debug)]
struct Keys {
    credential: Arc<AwsCredential>,
    end: Option<Timestamp>,
}

impl Keys {
    fn new(key_id: String, secret_key: String, token: Option<String>, end: Option<Timestamp>) -> Self {
        Self { credential: Arc::new(AwsCredential { key_id, secret_key, token }), end }
    }

    fn are_current(&self) -> bool {
        self.end.is_none_or(|end| end.duration_since(Timestamp::now()) > MARGIN)
    }
}

/// A profile that has credentials.
#[derive(Debug)]
pub(super) struct Profile {
    pub(super) name: String,
    pub(super) region: Option<String>,
    pub(super) endpoint: Option<String>,
    environment: Environment,
    keys: Mutex<Option<Keys>>,
}

impl Profile {
    /// The profile that `AWS_PROFILE` names, or else the default one if it has credentials.
    pub(super) fn find(environment: &Environment) -> BucketResult<Option<Self>> {
        let named = environment.secret("AWS_PROFILE").map(|name| name.expose().clone());
        let name = named.as_deref().unwrap_or("default");
        let failed = |reason| BucketError::Profile { profile: name.to_owned(), reason };
        let mut settings = HashMap::new();
        for (variable, file) in
            [("AWS_CONFIG_FILE", "config"), ("AWS_SHARED_CREDENTIALS_FILE", "credentials")]
        {
            let in_home = || Some(environment.path("HOME")?.join(".aws").join(file));
            let Some(path) = environment.path(variable).or_else(in_home).filter(|path| path.exists()) else {
                continue;
            };
            let unreadable = |reason| failed(format!("cannot read `{}`: {reason}", path.display()));
            let text =
                formwork_diagnostics::text::read(&path).map_err(|error| unreadable(error.to_string()))?;
            let mut sections = Ini::new_cs().read(text).map_err(unreadable)?;
            for section in [name.to_owned(), format!("profile {name}")] {
                settings.extend(sections.remove(&section).unwrap_or_default());
            }
        }
        let setting = |key: &str| settings.get(key).cloned().flatten();
        let plain = setting("aws_access_key_id").zip(setting("aws_secret_access_key"));
        let keys = match plain {
            _ if INDIRECT.iter().any(|key| settings.contains_key(*key)) => None,
            Some((id, secret)) => Some(Keys::new(id, secret, setting("aws_session_token"), None)),
            None if named.is_none() => return Ok(None),
            None => {
                return Err(failed(
                    "it does not exist, or has no credentials. Correct `AWS_PROFILE`".to_owned(),
                ));
            }
        };
        Ok(Some(Self {
            name: name.to_owned(),
            region: setting("region"),
            endpoint: setting("endpoint_url"),
            environment: environment.clone(),
            keys: Mutex::new(keys),
        }))
    }

    /// Runs the CLI. The error is the reason why that failed.
    async fn export(&self) -> Result<Keys, String> {
        let mut command = tokio::process::Command::new("aws");
        command.args(["configure", "export-credentials", "--format", "process"]);
        command.arg(format!("--profile={}", self.name)).env_clear().stdin(Stdio::null()).kill_on_drop(true);
        for name in self.environment.names().filter(|name| !formwork_config::is_private_variable(name)) {
            command.envs(self.environment.path(name).map(|value| (name, value)));
        }
        let output = tokio::time::timeout(CLI_TIMEOUT, command.output())
            .await
            .map_err(|_| "`aws configure export-credentials` did not finish".to_owned())?
            .map_err(|error| format!("cannot run `aws`: {error}. Install version 2 of the AWS CLI"))?;
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).trim().to_owned());
        }
        let Exported { access_key_id, secret_access_key, session_token, expiration } =
            serde_json::from_slice(&output.stdout)
                .map_err(|_| "`aws configure export-credentials` printed no credentials".to_owned())?;
        let end = expiration.and_then(|end| end.parse().ok());
        Ok(Keys::new(access_key_id, secret_access_key, session_token, end))
    }
}

#[async_trait::async_trait]
impl CredentialProvider for Profile {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let mut cached = self.keys.lock().await;
        let keys = match cached.take().filter(Keys::are_current) {
            Some(keys) => keys,
            None => self.export().await.map_err(|reason| object_store::Error::Generic {
                store: "S3",
                source: Box::new(BucketError::Profile { profile: self.name.clone(), reason }),
            })?,
        };
        Ok(cached.insert(keys).credential.clone())
    }
}
