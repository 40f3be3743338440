//! Authenticates callers with `formwork-identity`, and gives it the API keys and policies of the platform.

use crate::{Control, ControlError, Principal};
use async_trait::async_trait;
use formwork_identity::{ApiKey, Directory};
use formwork_model::{Json, Secret};
use formwork_platform::{ApiKeyRecord, Platform, policy_document};
use formwork_store_core::{StoreError, StoredObject};
use std::sync::Arc;

impl Control {
    /// The principal of a bearer token. Its permissions are read on every call, so a revocation takes effect at once.
    ///
    /// # Errors
    /// `UNAUTHORIZED`.
    pub async fn authenticate(&self, bearer: &Secret<String>) -> Result<Principal, ControlError> {
        Ok(self.authenticator.authenticate(bearer, self.default_project.get(), self.clock.now()).await?)
    }
}

/// The API keys and policies that the platform stores.
pub struct PlatformDirectory(pub Arc<Platform>);

#[async_trait]
impl Directory for PlatformDirectory {
    async fn find_api_key(&self, plaintext: &Secret<String>) -> Result<Option<ApiKey>, StoreError> {
        Ok(self.0.find_api_key(plaintext).await?.map(api_key))
    }

    fn api_key(&self, object: &StoredObject) -> Option<ApiKey> {
        ApiKeyRecord::of(object).map(api_key)
    }

    fn policy_document(&self, object: &StoredObject) -> Option<Json> {
        policy_document(object)
    }
}

fn api_key(ApiKeyRecord { id, owner, project, policy_ids }: ApiKeyRecord) -> ApiKey {
    ApiKey { id, owner, project, policy_ids }
}
