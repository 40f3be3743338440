//! The `oidc` auth provider of a kubeconfig.
//!
//! kubectl renews its token. An issuer may replace the refresh token each time, so whoever renews must also write the
//! kubeconfig, under kubectl's lock and by its rules for merged files. So this run is not confined; providers cannot
//! change kubectl or the kubeconfig.

use super::program;
use crate::failure::{Cause, Failure};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use formwork_core_model::Json;
use kube::config::AuthInfo;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

/// How long before its expiry a token is renewed, in seconds. kubectl does nothing until ten seconds before.
const MARGIN: u64 = 5;

/// When a user's token must be renewed; `None` for another kind of user, or a token that does not say.
pub(super) fn renew_at(user: &AuthInfo) -> Option<SystemTime> {
    let provider = user.auth_provider.as_ref().filter(|provider| provider.name == "oidc")?;
    let Some(token) = provider.config.get("id-token").filter(|token| !token.is_empty()) else {
        return Some(SystemTime::UNIX_EPOCH);
    };
    // The token is a JWT, whose second part has the claims.
    let claims: Json =
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?).ok()?;
    SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(claims["exp"].as_u64()?.saturating_sub(MARGIN)))
}

/// Whether a user's token must be renewed before it is used.
pub(super) fn is_due(user: &AuthInfo) -> bool {
    renew_at(user).is_some_and(|at| at <= SystemTime::now())
}

/// Has kubectl make one request, and returns the failure to report if the token is still due afterwards.
pub(super) async fn renew(files: &[PathBuf], context: Option<&str>) -> Failure {
    let mut command = program::as_user("kubectl");
    command.env("KUBECONFIG", std::env::join_paths(files).unwrap_or_default());
    command.args(["get", "--raw=/version", "--request-timeout=20s"]);
    command.args(context.map(|name| format!("--context={name}")));
    let finished = async { program::finish("kubectl", command.spawn()?).await }.await;
    let reason = match finished {
        Ok((_, _, messages)) => {
            format!("kubectl did not renew it. {}", String::from_utf8_lossy(&messages).trim())
        }
        Err(error) => format!("kubectl, which renews it, cannot be run: {error}"),
    };
    Failure::new(
        Cause::Credentials,
        format!("the token of the kubeconfig's `oidc` provider has expired, and {reason}"),
    )
}
