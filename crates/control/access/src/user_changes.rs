//! Changing and deleting a user. A new password, a new role and a delete end the user's logins in the same transaction,
//! and none may remove the last admin.

use crate::logins::own_decision;
use crate::users::{Users, all, refused, stored_user};
use formwork_core_model::{ActorId, ErrorCode, Json, Secret};
use formwork_identity::sign_on::{CiAccount, Provider, ProviderDoc};
use formwork_identity::users::{PasswordHash, TYPE, UserRecord};
use formwork_identity::{IdentityError, Principal, Role, UserKind, UserView, logins};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_services::request::input::check_text;
use formwork_store_core::{AuditRecord, DomainError, DomainTx, Record as _};
use futures_util::future::BoxFuture;

/// How many users are read at a time.
const BATCH: usize = 500;
const MAX_CI_ACCOUNTS: usize = 20;

/// The changes to a user. `None` leaves a value as it is.
#[derive(Clone, Debug, Default)]
pub struct UserChange {
    /// The new role.
    pub role: Option<Role>,
    /// The new password.
    pub password: Option<Secret<String>>,
    /// All accounts at CI platforms, each as `PROVIDER:ACCOUNT`.
    pub ci_accounts: Option<Vec<String>>,
}

/// A checked change, with the password hashed.
struct CheckedChange {
    /// The user as the checks saw it.
    seen: UserRecord,
    role: Option<Role>,
    password: Option<PasswordHash>,
    ci_accounts: Option<Vec<CiAccount>>,
}

impl Users {
    /// Sets a user's role or password, which ends their logins, or their accounts at CI platforms. Admins only.
    ///
    /// After a new password it also returns the ids of the user's keys and tokens, which go on working.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn update<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
        change: UserChange,
    ) -> BoxFuture<'a, Result<(UserView, Vec<String>), ControlError>> {
        Box::pin(async move {
            let (permit, id) = self.permit_on(principal, "users:UpdateUser", id).await?;
            let id = id.as_str();
            let seen = self.user(id).await?;
            let UserChange { role, password, ci_accounts } = change;
            if role.is_some() || password.is_some() {
                check_is_local(&seen)?;
            } else if ci_accounts.is_none() {
                return Err(ControlError::validation(
                    "Nothing to change: pass `role`, `password` or `ci_accounts`",
                ));
            }
            let password = match password {
                Some(password) => Some(self.hash_for(&seen, password).await?),
                None => None,
            };
            let mut detail = serde_json::json!({ "role": role, "password_changed": password.is_some() });
            let ci_accounts = match ci_accounts {
                Some(written) => {
                    detail["ci_accounts"] = serde_json::json!(written);
                    Some(self.checked_accounts(&written).await?)
                }
                None => None,
            };
            let change = CheckedChange { seen, role, password, ci_accounts };
            let kept = self.store_change(principal, change, permit.record(id, detail)).await?;
            Ok((self.user(id).await?.view(), kept))
        })
    }

    /// Changes the password of the user who is logged in, and ends all their logins. Returns the ids of the user's keys
    /// and tokens, which go on working. Wrong passwords are limited for each `source`, as at a login.
    ///
    /// # Errors
    /// `FORBIDDEN` for a wrong password, a key or a token; `VALIDATION_FAILED`; `RATE_LIMITED`.
    pub fn change_password<'a>(
        &'a self,
        principal: &'a Principal,
        current: Secret<String>,
        new: Secret<String>,
        source: &'a str,
    ) -> BoxFuture<'a, Result<Vec<String>, ControlError>> {
        Box::pin(async move {
            let authenticator = &self.services.authenticator;
            let mut record = own_decision(
                principal,
                self.services.clock.now(),
                "users:ChangePassword",
                principal.owner.as_str(),
            );
            // The actor is a user only for a login. A key or token is an actor of its own.
            let user = UserRecord::load(&*self.services.reader, principal.actor.as_str()).await?;
            let refusal = if let Some(user) = user {
                check_is_local(&user)?;
                match authenticator.verify_password(user.username(), current, source, record.at).await {
                    Ok(seen) if seen.id() == user.id() => {
                        let password = Some(self.hash_for(&seen, new).await?);
                        let change = CheckedChange { seen, role: None, password, ci_accounts: None };
                        return self.store_change(principal, change, record).await;
                    }
                    Ok(_) | Err(IdentityError::InvalidLogin) => "The current password is wrong.",
                    Err(error) => return Err(error.into()),
                }
            } else {
                "Only a login can change its user's password. Run `formwork login`, or as an admin `formwork update-user`."
            };
            record.allowed = false;
            self.store.audit(record).await?;
            Err(ControlError::new(ErrorCode::Forbidden, refusal))
        })
    }

    /// Deletes a user. Their logins, keys and tokens stop working at once. Returns the ids of those keys and tokens.
    /// Admins only.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`; `VALIDATION_FAILED` for the last admin.
    pub fn delete<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Vec<String>, ControlError>> {
        Box::pin(async move {
            let (permit, id) = self.permit_on(principal, "users:DeleteUser", id).await?;
            let id = id.as_str();
            let found = self.services.reader.object(id).await?.filter(|object| object.type_name == TYPE);
            // A damaged user can be deleted too.
            let user =
                reported(UserRecord::decode(found.ok_or_else(|| ControlError::not_found("User", id))?));
            let ended = self.services.authenticator.dependents(id, self.services.clock.now()).await?;
            let username = user.as_ref().map(UserRecord::username);
            let detail = serde_json::json!({ "username": username, "credentials_ended": ended.len() });
            let record = permit.record(id, detail);
            let caller = Caller::from_principal(principal);
            let id = ActorId::from(id);
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                // A damaged user cannot log in, and so is not the last admin.
                let user = if user.is_some() { Some(stored_user(tx, id.as_str())?) } else { None };
                tx.delete(id.as_str())?;
                logins::end_all_of(tx, &id)?;
                if let Some(user) = user {
                    caller.check_an_admin_remains(tx, &user)?;
                }
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(ended)
        })
    }

    /// Parses accounts that are written as `PROVIDER:ACCOUNT`.
    async fn checked_accounts(&self, written: &[String]) -> Result<Vec<CiAccount>, ControlError> {
        if written.len() > MAX_CI_ACCOUNTS {
            return Err(ControlError::validation(format!(
                "A user can have at most {MAX_CI_ACCOUNTS} CI accounts."
            )));
        }
        let providers = ProviderDoc::list(&*self.services.reader, &ProviderDoc::query()).await?.items;
        let mut accounts = Vec::new();
        for text in written {
            check_text("ci_accounts", text, 512)?;
            let (name, account) = text.rsplit_once(':').unwrap_or_default();
            let mut of_jobs = providers.iter().filter(|provider| provider.doc.client().is_none());
            // An account that no token can name would make its user count as someone else.
            let is_account =
                !account.is_empty() && !account.contains(char::is_whitespace) && !account.contains('@');
            let is_named = |provider: &&Provider| provider.doc.name == name || provider.id == name;
            let provider = if is_account { of_jobs.find(is_named) } else { None };
            let Some(provider) = provider else {
                return Err(ControlError::validation(format!(
                    "`{text}` is not a CI account. Write the name of an identity provider for CI jobs, a colon, and the \
                     login or the numeric id there, as in `github:octocat`. See `formwork list-identity-providers`."
                )));
            };
            accounts.push(CiAccount {
                provider: provider.doc.name.clone(),
                issuer: provider.doc.issuer.clone(),
                account: account.to_owned(),
            });
        }
        Ok(accounts)
    }

    /// Hashes a user's new password. Fails for a service account, which has none.
    async fn hash_for(
        &self,
        user: &UserRecord,
        password: Secret<String>,
    ) -> Result<PasswordHash, ControlError> {
        if user.kind() == UserKind::ServiceAccount {
            return Err(ControlError::validation(
                "A service account has no password. Give it a key with `formwork create-api-key --service-account-id`.",
            ));
        }
        Ok(self.services.authenticator.hash_password(user.username(), password).await?)
    }

    /// Stores a change. If it has a password, returns the ids of the user's keys and tokens.
    async fn store_change(
        &self,
        principal: &Principal,
        change: CheckedChange,
        record: AuditRecord,
    ) -> Result<Vec<String>, ControlError> {
        let CheckedChange { seen, role, password, ci_accounts } = change;
        let id = seen.id().clone();
        let now = self.services.clock.now();
        let caller = Caller::from_principal(principal);
        let sets_password = password.is_some();
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            if let Some(accounts) = ci_accounts {
                let mut user = stored_user(tx, seen.id().as_str())?;
                user.set_ci_accounts(accounts);
                tx.update(user.into_change())?;
            }
            let before = stored_user(tx, seen.id().as_str())?;
            // Whoever knew the old password must not overwrite the reset that shuts them out.
            if sets_password && !before.has_password_of(&seen) {
                let message = "Another request has just changed the password. Nothing was changed.";
                return Err(refused(ErrorCode::VersionConflict, message.to_owned()));
            }
            let role = role.filter(|role| *role != before.role());
            if role.is_some() || sets_password {
                let mut user = before.clone();
                user.set_role(role.unwrap_or(before.role()));
                if let Some(password) = password {
                    user.set_password(password);
                }
                tx.update(user.into_change())?;
                logins::end_all_of(tx, before.id())?;
                caller.check_an_admin_remains(tx, &before)?;
            }
            tx.audit(record).map(|()| Json::Null)
        });
        self.store.domain(None, None, job).await?;
        if sets_password {
            Ok(self.services.authenticator.dependents(id.as_str(), now).await?)
        } else {
            Ok(Vec::new())
        }
    }
}

/// Rejects a change to a user who signs in through an identity provider, since the change would have no effect.
pub(crate) fn check_is_local(user: &UserRecord) -> Result<(), ControlError> {
    if !matches!(user.kind(), UserKind::External { .. }) {
        return Ok(());
    }
    Err(ControlError::validation(format!(
        "User '{}' signs in through an identity provider, and has no password, role or policies here. To change their \
         permissions, see `formwork list-sign-on-rules`.",
        user.id()
    )))
}

/// The admin who changes a user.
struct Caller {
    owner: ActorId,
    /// Whether a sign-on rule grants the role. No change to a user takes it away then.
    is_admin_by_rule: bool,
}

impl Caller {
    fn from_principal(principal: &Principal) -> Self {
        Self {
            owner: principal.owner.clone(),
            is_admin_by_rule: principal.is_admin() && !principal.via.rules.is_empty(),
        }
    }

    /// Fails if a write to a user has left no admin: neither the caller, nor anybody who can log in. It runs after the
    /// write, in its transaction, so two admins cannot remove each other.
    fn check_an_admin_remains(&self, tx: &mut dyn DomainTx, before: &UserRecord) -> Result<(), DomainError> {
        if before.role() != Role::Admin || self.is_admin_by_rule {
            return Ok(());
        }
        // An owner that is not a user is a data directory's token.
        if let Some(owner) = tx.get(self.owner.as_str())?
            && UserRecord::decode_found(Some(owner))?.is_none_or(|user| user.role() == Role::Admin)
        {
            return Ok(());
        }
        // The caller is no admin after the write, so look for another admin who can log in with a password.
        for offset in (0..).step_by(BATCH) {
            let page = tx.list(&all(BATCH, offset))?.items;
            if page.is_empty() {
                break;
            }
            for object in page {
                let user = UserRecord::decode(object)?;
                if user.role() == Role::Admin && user.kind() == UserKind::Password {
                    return Ok(());
                }
            }
        }
        let message = format!(
            "'{}' is the last admin. Make another user an admin first, or use the data directory's `admin.token`.",
            before.username()
        );
        Err(refused(ErrorCode::ValidationFailed, message))
    }
}
