//! Creating and listing users, attaching their policies, and logging in with a password.

use crate::authorise::{self, AccessRequest, Permit};
use crate::user_changes::check_is_local;
use crate::{Authoriser, names};
use formwork_core_model::{ErrorCode, Json, Secret};
use formwork_iam::{Policy, Srn};
use formwork_identity::users::{Login, NewUser, TYPE, UserRecord, UserView};
use formwork_identity::{IdentityError, Principal, Proof, Role};
use formwork_services::error::ControlError;
use formwork_services::records::ids;
use formwork_services::request::input::check_text;
use formwork_services::services::Services;
use formwork_store_core::{AuditRecord, DomainError, DomainTx, ListQuery, NewObject, Page, Store};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// The maximum length of a username, in characters.
pub(crate) const MAX_USERNAME_CHARS: usize = 64;
/// The maximum number of policies per user. Every request evaluates all of them.
pub(crate) const MAX_POLICIES: usize = 100;

const ATTACH_POLICIES: &str = "users:AttachUserPolicies";

/// Manages users, their policies and their logins.
pub struct Users {
    pub(crate) services: Arc<Services>,
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) store: Arc<dyn Store>,
}

impl Users {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, authoriser: &Arc<Authoriser>) -> Self {
        Self { services: services.clone(), authoriser: authoriser.clone(), store: store.clone() }
    }

    /// Checks logins with this key instead of one derived from the instance key, to match the other processes
    /// of the deployment (`JWT_SECRET`).
    pub fn sign_logins_with(&self, key: Secret<Vec<u8>>) {
        self.services.authenticator.sign_logins_with(key);
    }

    /// Rejects passwords in this process, and the logins that were obtained with one.
    pub fn turn_passwords_off(&self) {
        self.services.authenticator.turn_passwords_off();
    }

    /// Whether there are users.
    ///
    /// # Errors
    /// The store fails.
    pub fn has_users(&self) -> BoxFuture<'_, Result<bool, ControlError>> {
        Box::pin(async move { Ok(self.services.reader.objects(&all(1, 0)).await?.total > 0) })
    }

    /// Creates the first user, an admin. Nobody can log in yet, so the calling code must decide who may do
    /// this.
    ///
    /// # Errors
    /// `BOOTSTRAP_ALREADY_COMPLETED`, `VALIDATION_FAILED`.
    pub fn bootstrap<'a>(
        &'a self,
        username: &'a str,
        password: Secret<String>,
    ) -> BoxFuture<'a, Result<UserView, ControlError>> {
        Box::pin(async move {
            if self.has_users().await? {
                return Err(already_completed().into());
            }
            let new = NewUser { username: username.to_owned(), password, role: Role::Admin };
            let object = self.new_user(new).await?;
            let record = AuditRecord {
                at: self.services.clock.now(),
                actor: object.id.clone(),
                project: None,
                action: "users:BootstrapUser".to_owned(),
                subject: object.id.clone(),
                allowed: true,
                detail: serde_json::json!({ "username": username }),
            };
            // Check again in the transaction: a concurrent bootstrap may have won.
            self.insert_user(object, record, |tx| match tx.list(&all(1, 0))?.total {
                0 => Ok(()),
                _ => Err(already_completed()),
            })
            .await
        })
    }

    /// Creates a user. Admins only.
    ///
    /// # Errors
    /// `NAME_CONFLICT`, `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn create<'a>(
        &'a self,
        principal: &'a Principal,
        new: NewUser,
    ) -> BoxFuture<'a, Result<UserView, ControlError>> {
        Box::pin(async move {
            let request = AccessRequest::global("users:CreateUser", Srn::any_global(TYPE));
            let permit = self.authoriser.permit(principal, &request, &new.username).await?;
            let detail = serde_json::json!({ "username": new.username, "role": new.role });
            let object = self.new_user(new).await?;
            let record = permit.record(&object.id, detail);
            self.insert_user(object, record, |_| Ok(())).await
        })
    }

    /// The users, oldest first. Admins only.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<UserView>, ControlError>> {
        Box::pin(async move {
            let request = AccessRequest::global("users:ListUsers", Srn::any_global(TYPE));
            authorise::check_allowed(principal, &request)?;
            let page = self.services.reader.objects(&all(limit, offset)).await?;
            let views = page.items.into_iter().map(|object| UserRecord::decode(object).map(UserRecord::view));
            Ok(Page { items: views.collect::<Result<_, _>>()?, total: page.total })
        })
    }

    /// One user. Admins only.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`.
    pub fn get<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<UserView, ControlError>> {
        Box::pin(async move {
            let found = self.id_for(principal, id).await;
            let srn = Srn::global(TYPE, found.as_deref().unwrap_or(id));
            authorise::check_allowed(principal, &AccessRequest::global("users:GetUser", srn))?;
            Ok(self.user(&found?).await?.view())
        })
    }

    /// The user who owns the credential.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND` for a token, which belongs to no user.
    pub fn current<'a>(&'a self, principal: &'a Principal) -> BoxFuture<'a, Result<UserView, ControlError>> {
        Box::pin(async move { Ok(self.user(principal.owner.as_str()).await?.view()) })
    }

    /// Replaces a user's policies and roles, which are given by id or name. Admins only.
    ///
    /// # Errors
    /// `POLICY_NOT_FOUND`, `RESOURCE_NOT_FOUND`, `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn attach_policies<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
        policy_ids: Vec<String>,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let (permit, id) = self.permit_on(principal, ATTACH_POLICIES, id).await?;
            let id = id.as_str();
            if policy_ids.len() > MAX_POLICIES {
                let message = format!("`policy_ids` must have at most {MAX_POLICIES} items");
                return Err(ControlError::validation(message));
            }
            let user = self.user(id).await?;
            check_is_local(&user)?;
            let policy_ids = names::policy_ids(&*self.services.reader, &policy_ids).await?;
            let record = permit.record(id, serde_json::json!({ "policy_ids": policy_ids }));
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                policy_ids.iter().try_for_each(|policy| check_policy_exists(tx, policy))?;
                let mut user = stored_user(tx, user.id().as_str())?;
                user.set_policies(policy_ids);
                tx.update(user.into_change())?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(())
        })
    }

    /// Logs a user in. `source` identifies the client, for rate limiting.
    ///
    /// # Errors
    /// `UNAUTHORIZED`, with the same message and timing whether or not the user exists; `RATE_LIMITED`;
    /// `FORBIDDEN` if passwords are turned off.
    pub fn login<'a>(
        &'a self,
        username: &'a str,
        password: Secret<String>,
        source: &'a str,
    ) -> BoxFuture<'a, Result<Login, ControlError>> {
        Box::pin(async move {
            let now = self.services.clock.now();
            let user = self.services.authenticator.verify_password(username, password, source, now).await?;
            let (pending, token) = self.services.authenticator.new_login(ids::mint("login"), source, now);
            let seen = user.clone();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                // The password may have changed during the check, and this login would outlive that change.
                let user = UserRecord::decode_found(tx.get(seen.id().as_str())?)?;
                if !user.is_some_and(|user| user.has_password_of(&seen)) {
                    return Err(refused(ErrorCode::Unauthorized, IdentityError::InvalidLogin.to_string()));
                }
                pending.store(tx, seen.id().clone(), Proof::Password).map(|_| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(Login { user: user.view(), token })
        })
    }

    /// Checks the permission to attach policies to a user, before any error in the request's body is reported.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`.
    pub fn gate_attach<'a>(
        &'a self,
        principal: &'a Principal,
        user: &'a str,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move { self.permit_on(principal, ATTACH_POLICIES, user).await.map(drop) })
    }

    /// Authorises a write to the user with this id or name, and returns the id. The permission is checked on the id, and
    /// before a missing user is reported.
    pub(crate) async fn permit_on(
        &self,
        principal: &Principal,
        action: &str,
        user: &str,
    ) -> Result<(Permit, String), ControlError> {
        let found = self.id_for(principal, user).await;
        let id = found.as_deref().unwrap_or(user);
        let request = AccessRequest::global(action, Srn::global(TYPE, id));
        let permit = self.authoriser.permit(principal, &request, id).await?;
        Ok((permit, found?))
    }

    /// The id of a user. Names are looked up only for an admin, since a refusal shows the id.
    async fn id_for(&self, principal: &Principal, user: &str) -> Result<String, ControlError> {
        if principal.is_admin() {
            names::user_id(&*self.services.reader, user).await
        } else {
            Ok(user.to_owned())
        }
    }

    pub fn user<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<UserRecord, ControlError>> {
        Box::pin(async move {
            let found = UserRecord::load(&*self.services.reader, id).await?;
            found.ok_or_else(|| ControlError::not_found("User", id))
        })
    }

    /// Validates a new user and builds the object to store, with the password hashed.
    async fn new_user(&self, new: NewUser) -> Result<NewObject, ControlError> {
        check_text("username", &new.username, MAX_USERNAME_CHARS)?;
        Ok(self.services.authenticator.new_user(ids::mint("user"), new).await?)
    }

    /// Stores a user with its audit record, if `admit` succeeds in the same transaction.
    pub(crate) async fn insert_user(
        &self,
        object: NewObject,
        record: AuditRecord,
        admit: impl FnOnce(&mut dyn DomainTx) -> Result<(), DomainError> + Send + 'static,
    ) -> Result<UserView, ControlError> {
        let id = object.id.clone();
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            admit(tx)?;
            tx.insert(object)?;
            tx.audit(record).map(|()| Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Ok(self.user(&id).await?.view())
    }
}

/// The query for a page of all users.
pub(crate) fn all(limit: usize, offset: usize) -> ListQuery {
    ListQuery::of_type(TYPE).page(limit, offset)
}

/// A user as a transaction sees it.
pub(crate) fn stored_user(tx: &mut dyn DomainTx, id: &str) -> Result<UserRecord, DomainError> {
    let found = UserRecord::decode_found(tx.get(id)?)?;
    found.ok_or_else(|| refused(ErrorCode::ResourceNotFound, format!("User '{id}' not found.")))
}

fn already_completed() -> DomainError {
    refused(ErrorCode::BootstrapAlreadyCompleted, "Users already exist: log in as one of them.".to_owned())
}

pub(crate) fn check_policy_exists(tx: &mut dyn DomainTx, id: &str) -> Result<(), DomainError> {
    if Policy::of_role_id(id).is_some() {
        return Ok(());
    }
    match tx.get(id)?.as_ref().map_or(Ok(None), formwork_platform::policy_document)? {
        Some(_) => Ok(()),
        None => Err(refused(ErrorCode::PolicyNotFound, format!("Policy not found: {id}"))),
    }
}

/// The error with which a store transaction refuses a request.
pub(crate) fn refused(code: ErrorCode, message: String) -> DomainError {
    DomainError::Refused { code: code.as_str().to_owned(), message, meta: None }
}
