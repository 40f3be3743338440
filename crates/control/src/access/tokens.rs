//! Creating, listing and revoking bearer tokens.

use super::Authoriser;
use super::authorise::{AccessRequest, Permit, demand_project};
use crate::input::check_name;
use crate::services::Services;
use crate::{ControlError, Principal, ids};
use formwork_iam::Srn;
use formwork_identity::Authenticator;
use formwork_identity::tokens::{ADMIN, HOME, NewToken, TYPE, TokenRecord, scope_link};
use formwork_model::{InstanceKey, Json, ProjectId, Secret};
use formwork_store_core::{DomainTx, ListQuery, Page, Reader, Store};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Creates, lists and deletes access tokens.
pub struct Tokens {
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
    reader: Arc<dyn Reader>,
    key: InstanceKey,
    authenticator: Arc<Authenticator>,
}

impl Tokens {
    pub(crate) fn new(services: &Services, authoriser: &Arc<Authoriser>) -> Self {
        Self {
            authoriser: authoriser.clone(),
            store: services.store.clone(),
            reader: services.reader.clone(),
            key: services.key.clone(),
            authenticator: services.authenticator.clone(),
        }
    }

    /// Registers a data directory's token as an admin token. Repeating this with the same token changes
    /// nothing; a different token replaces the directory's old one. `home` distinguishes the directory from
    /// those of other machines that share the store.
    ///
    /// # Errors
    /// The store fails.
    pub fn admin_token<'a>(
        &'a self,
        token: &'a Secret<String>,
        home: &'a str,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let home = self.key.digest(home.as_bytes()).short();
            let mut object = self.authenticator.new_token(ADMIN.to_owned(), "local admin", None, None, token);
            object.doc[HOME] = home.as_str().into();
            let other = format!("{ADMIN}_{}", &home[..16]);
            if self.authenticator.token_of(token).await?.is_some_and(|known| known.is_local_admin()) {
                return Ok(());
            }
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                // The first directory gets the id `ADMIN`. Any other gets an id derived from its home.
                let first = tx.get(ADMIN)?;
                if first.is_some_and(|first| first.doc[HOME] != object.doc[HOME]) {
                    object.id = other;
                }
                tx.delete(&object.id)?;
                tx.insert(object).map(|_| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(())
        })
    }

    /// The project that a new token is confined to. A confined credential can create only confined tokens.
    pub(crate) async fn token_project(
        &self,
        p: &Principal,
        named: Option<&ProjectId>,
    ) -> Result<Option<ProjectId>, ControlError> {
        match (named, &p.scope) {
            (None, None) => Ok(None),
            _ => self.authoriser.project_to_write(p, named, "tokens:CreateToken").await.map(Some),
        }
    }

    /// Requires unrestricted access, because a token grants everything within its project.
    pub(crate) async fn permit_token(
        &self,
        p: &Principal,
        action: &str,
        subject: &str,
    ) -> Result<Permit, ControlError> {
        let srn = Srn::global(TYPE, if subject.is_empty() { "*" } else { subject });
        // No policy covers tokens, so only an unrestricted caller qualifies.
        let question = AccessRequest { admin_only: !p.is_unlimited(), ..AccessRequest::global(action, srn) };
        self.authoriser.permit(p, &question, subject).await
    }

    /// Creates a token. Its plaintext is returned only here. A token that is confined to a project can create
    /// only tokens confined to that project.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`, `VALIDATION_FAILED`, `RESOURCE_NOT_FOUND`.
    pub fn create<'a>(
        &'a self,
        p: &'a Principal,
        new: NewToken,
    ) -> BoxFuture<'a, Result<(TokenRecord, Secret<String>), ControlError>> {
        Box::pin(async move {
            let project = self.token_project(p, new.project_id.as_ref()).await?;
            let permit = self.permit_token(p, "tokens:CreateToken", "").await?;
            check_name(&new.name)?;
            let token =
                Secret::new(format!("fw_{}", formwork_secret::hex(&formwork_secret::random_bytes::<32>())));
            let id = ids::mint("token");
            let object =
                self.authenticator.new_token(id.clone(), &new.name, project.as_ref(), Some(&p.actor), &token);
            let record = permit.record(&id, serde_json::json!({ "project_id": project }));
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                project.as_ref().map_or(Ok(()), |project| demand_project(tx, project))?;
                tx.insert(object)?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            let made = self.reader.object(&id).await?.ok_or_else(|| ControlError::not_found("Token", &id))?;
            Ok((made.into(), token))
        })
    }

    /// The tokens that the principal may see: none if it may not create tokens.
    ///
    /// # Errors
    /// The store fails.
    pub fn list<'a>(
        &'a self,
        p: &'a Principal,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<TokenRecord>, ControlError>> {
        Box::pin(async move {
            if !p.is_unlimited() {
                return Ok(Page { items: Vec::new(), total: 0 });
            }
            let linked = p.scope.as_ref().map(scope_link);
            let query = ListQuery { type_name: TYPE.to_owned(), projects: Vec::new(), linked, limit, offset };
            let page = self.reader.objects(&query).await?;
            Ok(Page { items: page.items.into_iter().map(TokenRecord::from).collect(), total: page.total })
        })
    }

    /// Revokes a token.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also if the principal may not see it; `FORBIDDEN`; `VALIDATION_FAILED` for the
    /// data directory's own token.
    pub fn delete<'a>(&'a self, p: &'a Principal, id: &'a str) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let permit = self.permit_token(p, "tokens:DeleteToken", id).await?;
            let found = self
                .reader
                .object(id)
                .await?
                .filter(|object| object.type_name == TYPE)
                .map(TokenRecord::from);
            let found = found.filter(|token| p.scope.is_none() || token.project_id == p.scope);
            let token = found.ok_or_else(|| ControlError::not_found("Token", id))?;
            if token.is_local_admin() && (id == ADMIN || id == p.actor.as_str()) {
                return Err(ControlError::validation(
                    "The data directory's own token cannot be revoked: local commands would be locked out \
                     until the agent restarts. To replace it, delete the file `admin.token` and restart the \
                     agent.",
                ));
            }
            let record = permit.record(id, serde_json::json!({ "project_id": token.project_id }));
            let doomed = id.to_owned();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                tx.delete(&doomed)?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(())
        })
    }
}
