//! Creating, listing and revoking bearer tokens.

use crate::Authoriser;
use crate::authorise::{AccessRequest, Permit, check_project_exists};
use formwork_core_model::{ErrorCode, Json, ProjectId, Secret};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_identity::admin_token::{Home, Registration, revoke};
use formwork_identity::tokens::{NewToken, TYPE, TokenRecord, scope_link};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_services::records::ids;
use formwork_services::request::input::check_name;
use formwork_services::services::Services;
use formwork_store_core::{AuditRecord, DomainTx, ListQuery, Page, Store};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Creates, lists and deletes access tokens.
pub struct Tokens {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
}

impl Tokens {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, authoriser: &Arc<Authoriser>) -> Self {
        Self { services: services.clone(), authoriser: authoriser.clone(), store: store.clone() }
    }

    /// Registers an admin token for a store that has no data directory. `name` stands for the directory.
    ///
    /// # Errors
    /// `UNAUTHORIZED` if the token was revoked; the store fails.
    pub fn admin_token<'a>(
        &'a self,
        token: &'a Secret<String>,
        name: &'a str,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let home = Home { id: name.to_owned(), place: name.to_owned(), ..Home::default() };
            match self.register(token, &home).await? {
                Some(Registration::Revoked) => {
                    Err(ControlError::new(ErrorCode::Unauthorized, "The token was revoked."))
                }
                _ => Ok(()),
            }
        })
    }

    /// Accepts an admin token in this process alone, without a write. No other process can resume work that it starts.
    pub fn accept_unregistered(&self, token: &Secret<String>) {
        self.services.authenticator.accept_unregistered(token);
    }

    /// Registers a data directory's token as an admin token, and revokes that directory's earlier one. Returns `None`,
    /// and normally writes nothing, if the token is already registered.
    ///
    /// # Errors
    /// The store fails.
    pub fn register<'a>(
        &'a self,
        token: &'a Secret<String>,
        home: &'a Home,
    ) -> BoxFuture<'a, Result<Option<Registration>, ControlError>> {
        Box::pin(async move {
            let Some(pending) = self.services.authenticator.admin_token(token, home).await? else {
                return Ok(None);
            };
            let is_known = pending.is_known;
            let at = self.services.clock.now();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                let registration = pending.register(tx)?;
                if let Registration::Accepted { id, replaced } = &registration {
                    for earlier in replaced {
                        tx.audit(AuditRecord {
                            at,
                            actor: id.clone(),
                            project: None,
                            action: "tokens:DeleteToken".to_owned(),
                            subject: earlier.clone(),
                            allowed: true,
                            detail: serde_json::json!({ "by": "a new token in the same data directory" }),
                        })?;
                    }
                }
                Ok(serde_json::json!(registration))
            });
            match self.store.domain(None, None, job).await {
                Ok(registration) => Ok(serde_json::from_value(registration).ok()),
                // The token works, so a store that can only be read must not stop a command that only reads.
                Err(error) if is_known => {
                    tracing::warn!(%error, "cannot record the data directory of the admin token");
                    Ok(None)
                }
                Err(error) => Err(error.into()),
            }
        })
    }

    /// Resolves the project that a new token is confined to; `None` for an unconfined token. A confined credential can
    /// create only confined tokens.
    pub fn token_project<'a>(
        &'a self,
        principal: &'a Principal,
        named: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<Option<ProjectId>, ControlError>> {
        Box::pin(async move {
            match (named, &principal.scope) {
                (None, None) => Ok(None),
                _ => self.authoriser.project_to_write(principal, named, "tokens:CreateToken").await.map(Some),
            }
        })
    }

    /// Authorises an action on tokens. It requires unrestricted access, because a token grants everything within its
    /// project.
    pub fn permit_token<'a>(
        &'a self,
        principal: &'a Principal,
        action: &'a str,
        subject: &'a str,
    ) -> BoxFuture<'a, Result<Permit, ControlError>> {
        Box::pin(async move {
            let srn = Srn::global(TYPE, if subject.is_empty() { "*" } else { subject });
            // No policy covers tokens, so only an unrestricted caller qualifies.
            let request =
                AccessRequest { admin_only: !principal.is_unlimited(), ..AccessRequest::global(action, srn) };
            self.authoriser.permit(principal, &request, subject).await
        })
    }

    /// Creates a token. Its plaintext is returned only here. A token that is confined to a project can create
    /// only tokens confined to that project.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`, `VALIDATION_FAILED`, `RESOURCE_NOT_FOUND`.
    pub fn create<'a>(
        &'a self,
        principal: &'a Principal,
        new: NewToken,
    ) -> BoxFuture<'a, Result<(TokenRecord, Secret<String>), ControlError>> {
        Box::pin(async move {
            let reader = &self.services.reader;
            let project = self.token_project(principal, new.project_id.as_ref()).await?;
            let permit = self.permit_token(principal, "tokens:CreateToken", "").await?;
            check_name(&new.name)?;
            let lifetime = new.expires_in.as_deref().map(formwork_platform::credential_lifetime);
            let lifetime = lifetime.transpose().map_err(ControlError::validation)?;
            let mut detail = serde_json::json!({ "project_id": project });
            if let Some(account) = &new.service_account {
                self.authoriser.check_service_account(principal, account.as_str()).await?;
                detail["service_account_id"] = account.as_str().into();
            }
            let token =
                Secret::new(format!("fw_{}", formwork_secret::hex(&formwork_secret::random_bytes::<32>())));
            let id = ids::mint("token");
            let now = self.services.clock.now();
            let token_record = TokenRecord {
                id: id.clone(),
                name: new.name,
                project_id: project.clone(),
                made_by: Some(new.service_account.unwrap_or_else(|| principal.actor.clone())),
                created_at: now,
                expires_at: lifetime.map(|millis| now.plus(millis)),
                host: None,
                directory: None,
            };
            let object = self.services.authenticator.new_token(&token_record, &token);
            let record = permit.record(&id, detail);
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                project.as_ref().map_or(Ok(()), |project| check_project_exists(tx, project))?;
                tx.insert(object)?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            let token_record =
                reader.object(&id).await?.ok_or_else(|| ControlError::not_found("Token", &id))?;
            Ok((TokenRecord::decode(token_record)?, token))
        })
    }

    /// The tokens that the principal may see: none if it may not create tokens.
    ///
    /// # Errors
    /// The store fails.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<TokenRecord>, ControlError>> {
        Box::pin(async move {
            if !principal.is_unlimited() {
                return Ok(Page { items: Vec::new(), total: 0 });
            }
            let linked = principal.scope.as_ref().map(scope_link);
            let query = ListQuery::of_type(TYPE).linked(linked).page(limit, offset);
            let page = self.services.reader.objects(&query).await?;
            let items = page.items.into_iter().map(TokenRecord::decode).collect::<Result<_, _>>()?;
            Ok(Page { items, total: page.total })
        })
    }

    /// Revokes a token for good. Returns the ids of the keys and tokens that were created with it, which end too.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also if the principal may not see it; `FORBIDDEN`; `VALIDATION_FAILED` for a
    /// data directory's token that the request itself bears.
    pub fn delete<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Vec<String>, ControlError>> {
        Box::pin(async move {
            let permit = self.permit_token(principal, "tokens:DeleteToken", id).await?;
            let missing = || ControlError::not_found("Token", id);
            let found = self.services.reader.object(id).await?.filter(|object| object.type_name == TYPE);
            // A damaged token can be revoked too. Its project is unknown, so not by a confined caller.
            let token = reported(TokenRecord::decode(found.ok_or_else(missing)?));
            let project = token.as_ref().and_then(|token| token.project_id.clone());
            if principal.scope.is_some() && project != principal.scope {
                return Err(missing());
            }
            if token.is_some_and(|token| token.is_local_admin()) && id == principal.actor.as_str() {
                return Err(ControlError::validation(
                    "The data directory's own token cannot revoke itself: local commands would be locked out \
                     until the agent restarts. To replace it, delete the file `admin.token` and restart the \
                     agent.",
                ));
            }
            let ended = self.services.authenticator.dependents(id, self.services.clock.now()).await?;
            let detail = serde_json::json!({ "project_id": project, "credentials_ended": ended.len() });
            let record = permit.record(id, detail);
            let id = id.to_owned();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                revoke(tx, &id)?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(ended)
        })
    }
}
