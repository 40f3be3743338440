//! Authenticates callers with `formwork-identity`, and gives it the API keys and policies of the platform.

use crate::membership::is_member;
use crate::projects::project_ids;
use async_trait::async_trait;
use formwork_core_model::{Json, ProjectId, Secret};
use formwork_identity::{ApiKey, Directory, Principal, Standing};
use formwork_platform::{ApiKeyRecord, Platform, policy_document};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{StoreError, StoredObject, UnreadableRecord};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Identifies the caller of a request from its bearer token.
pub struct Authentication {
    services: Arc<Services>,
}

impl Authentication {
    pub fn new(services: &Arc<Services>) -> Self {
        Self { services: services.clone() }
    }

    /// The principal of a bearer token. Its permissions are read on every call, so a revocation takes effect at once.
    ///
    /// # Errors
    /// `UNAUTHORIZED`.
    pub fn authenticate<'a>(
        &'a self,
        bearer: &'a Secret<String>,
    ) -> BoxFuture<'a, Result<Principal, ControlError>> {
        Box::pin(async move {
            let authenticator = &self.services.authenticator;
            let mut principal = authenticator
                .authenticate(bearer, Some(&self.services.default_project), self.services.clock.now())
                .await?;
            if principal.scope.is_none()
                && let Some(project) = self.own_project(&principal).await?
            {
                principal.default_project = Some(project);
            }
            Ok(principal)
        })
    }

    /// Chooses the caller's default project: `default` if the caller has any permission there, or else the only
    /// project in which it has one.
    async fn own_project(&self, principal: &Principal) -> Result<Option<ProjectId>, ControlError> {
        if is_member(principal, &self.services.default_project) {
            return Ok(Some(self.services.default_project.clone()));
        }
        let mut projects =
            project_ids(&self.services).await?.into_iter().filter(|project| is_member(principal, project));
        let first = projects.next();
        Ok(if projects.next().is_none() { first } else { None })
    }

    /// Whether the key or token with this id works. Call it only for one that the caller may see.
    ///
    /// # Errors
    /// The store fails.
    pub fn standing<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<Standing, ControlError>> {
        Box::pin(
            async move { Ok(self.services.authenticator.standing(id, self.services.clock.now()).await?) },
        )
    }
}

/// The API keys and policies that the platform stores.
pub struct PlatformDirectory(pub Arc<Platform>);

#[async_trait]
impl Directory for PlatformDirectory {
    /// Looks up an API key by its secret.
    async fn find_api_key(&self, plaintext: &Secret<String>) -> Result<Option<ApiKey>, StoreError> {
        Ok(self.0.find_api_key(plaintext).await?.map(api_key))
    }

    /// The type name under which API keys are stored.
    fn api_key_type(&self) -> &'static str {
        ApiKeyRecord::TYPE
    }

    /// Decodes a stored object as an API key; `None` for another type.
    fn api_key(&self, object: &StoredObject) -> Result<Option<ApiKey>, UnreadableRecord> {
        Ok(ApiKeyRecord::from_object(object)?.map(api_key))
    }

    /// The document of a stored access policy; `None` for another type.
    fn policy_document(&self, object: &StoredObject) -> Result<Option<Json>, UnreadableRecord> {
        policy_document(object)
    }
}

fn api_key(ApiKeyRecord { id, owner, project, policy_ids, expires_at }: ApiKeyRecord) -> ApiKey {
    ApiKey { id, owner, project, policy_ids, expires_at }
}
