//! Sign-on through identity providers: managing providers and rules, and signing in people and CI jobs.
//!
//! **Architecture invariant:** a provider's token is checked once and dropped. The caller gets a login of our own.

mod browser;
mod device;
mod jobs;
mod links;
mod providers;
mod rules;
mod unfinished;

pub use browser::{Callback, Destination, Finished, Start};
pub use device::{DeviceCodes, DeviceRequest};
pub use formwork_identity::sign_on::{Audience, Conditions, PROVIDER, Provider, RULE, Rule};
pub use formwork_services::error::OAUTH_ERROR;
pub use links::LINK_SECONDS;
pub use providers::{IdentityProviders, NewProvider, ProviderChange};
pub use rules::{NewRule, RuleChange, SignOnRules};

use crate::logins::Logins;
use formwork_core_model::{ErrorCode, Json};
use formwork_identity::IssuedLogin;
use formwork_identity::sign_on::name_key;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{AuditRecord, Reader, Store, StoredObject};
use std::sync::Arc;
use unfinished::UnfinishedSignIns;

/// Signs in people, in a browser or for the CLI, and CI jobs. Its callers are not authenticated.
pub struct SignIn {
    services: Arc<Services>,
    store: Arc<dyn Store>,
    logins: Arc<Logins>,
    unfinished: UnfinishedSignIns,
}

/// A login that a client has asked for.
#[derive(Debug)]
pub struct SignedIn {
    /// The login.
    pub login: IssuedLogin,
    /// The name of the user, or of the rule that a CI job acts as.
    pub name: String,
}

impl SignIn {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, logins: &Arc<Logins>) -> Self {
        Self {
            services: services.clone(),
            store: store.clone(),
            logins: logins.clone(),
            unfinished: UnfinishedSignIns::new(services, store),
        }
    }

    /// Runs a sign-in attempt under the rate limit for its account and source address. A refusal is logged and counts
    /// towards the limit; an outage does not.
    async fn limited<T>(
        &self,
        account: &str,
        source: &str,
        attempt: impl Future<Output = Result<T, ControlError>>,
    ) -> Result<T, ControlError> {
        self.services.authenticator.admit_sign_in(account, source, self.services.clock.now())?;
        attempt.await.inspect_err(|error| {
            if error.code == ErrorCode::Unauthorized {
                tracing::warn!(source, reason = error.message, "a sign-in was refused");
                self.services.authenticator.sign_in_failed(account, source, self.services.clock.now());
            }
        })
    }

    /// The audit record of a valid token that no rule matches. Invalid tokens are only logged, since anyone can send
    /// them.
    fn denial(&self, provider: &str, subject: &str, detail: Json) -> AuditRecord {
        AuditRecord {
            at: self.services.clock.now(),
            actor: provider.to_owned(),
            project: None,
            action: "logins:SignIn".to_owned(),
            subject: crate::authorise::truncated(subject),
            allowed: false,
            detail,
        }
    }
}

/// Finds the identity provider or sign-on rule whose id, or else whose name, is `name`.
async fn named(
    reader: &dyn Reader,
    type_name: &str,
    name: &str,
) -> Result<Option<StoredObject>, ControlError> {
    match reader.object(name).await?.filter(|object| object.type_name == type_name) {
        Some(object) => Ok(Some(object)),
        None => Ok(reader.find_object(None, type_name, &name_key(name)).await?),
    }
}
