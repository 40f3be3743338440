//! Service accounts: users that cannot log in. Their keys and tokens depend on no person, so they go on working when
//! the person who created them leaves.

use crate::Authoriser;
use crate::authorise::AccessRequest;
use crate::users::{MAX_USERNAME_CHARS, Users};
use formwork_core_model::{Json, TypeName};
use formwork_iam::Srn;
use formwork_identity::users::{TYPE, UserRecord, new_service_account};
use formwork_identity::{Principal, Role, UserKind, UserView};
use formwork_platform::ApiKeyRecord;
use formwork_services::error::ControlError;
use formwork_services::records::ids;
use formwork_services::request::input::check_text;
use futures_util::future::BoxFuture;

impl Users {
    /// Creates a service account. Admins only.
    ///
    /// # Errors
    /// `NAME_CONFLICT`, `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn create_service_account<'a>(
        &'a self,
        principal: &'a Principal,
        name: String,
        role: Role,
    ) -> BoxFuture<'a, Result<UserView, ControlError>> {
        Box::pin(async move {
            let request = AccessRequest::global("users:CreateServiceAccount", Srn::any_global(TYPE));
            let permit = self.authoriser.permit(principal, &request, &name).await?;
            check_text("name", &name, MAX_USERNAME_CHARS)?;
            let id = ids::mint("user");
            let record = permit.record(&id, serde_json::json!({ "username": name, "role": role }));
            self.insert_user(new_service_account(&id, name, role), record, |_| Ok(())).await
        })
    }
}

impl Authoriser {
    /// Requires permission to create a key or token that belongs to a service account. Admins only, since the
    /// credential is not limited by its creator's permissions. The creation's own audit entry names the account.
    pub(crate) async fn check_service_account(
        &self,
        principal: &Principal,
        id: &str,
    ) -> Result<(), ControlError> {
        let request = AccessRequest::global("users:UseServiceAccount", Srn::global(TYPE, id));
        let _ = self.permit(principal, &request, id).await?;
        let found = UserRecord::load(&*self.store.reader(), id).await?;
        match found.map(|user| user.kind()) {
            Some(UserKind::ServiceAccount) => Ok(()),
            Some(_) => Err(ControlError::validation(format!(
                "User '{id}' is a person, not a service account. Create one with `formwork create-service-account`."
            ))),
            None => Err(ControlError::not_found("Service account", id)),
        }
    }

    /// Checks the service account in the body of a new API key, and returns it as details for the audit entry. For any
    /// other body it returns null.
    pub async fn owner_of_new_key(
        &self,
        principal: &Principal,
        type_name: &TypeName,
        body: &Json,
    ) -> Result<Json, ControlError> {
        if type_name.as_str() != ApiKeyRecord::TYPE {
            return Ok(Json::Null);
        }
        let Some(id) = body[ApiKeyRecord::SERVICE_ACCOUNT].as_str() else {
            return Ok(Json::Null);
        };
        self.check_service_account(principal, id).await?;
        Ok(serde_json::json!({ "service_account_id": id }))
    }
}
