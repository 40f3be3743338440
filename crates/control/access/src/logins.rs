//! Issues logins after single sign-on, lists and ends logins of any kind, and describes the caller.
//!
//! A login is a stored session with a bearer token. Its holder is a user, or the sign-on rule that a CI job acts as.

use crate::Authoriser;
use crate::authorise::{AccessRequest, may};
use formwork_core_model::{ActorId, ErrorCode, Json, Timestamp};
use formwork_iam::Srn;
use formwork_identity::logins::{self, BATCH, TYPE};
use formwork_identity::sign_on::SignedOn;
use formwork_identity::users::{UserRecord, record_sign_in};
use formwork_identity::{IssuedLogin, LoginRecord, Person, Principal, Proof, UserView};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_services::records::ids;
use formwork_services::services::Services;
use formwork_store_core::{AuditRecord, DomainError, DomainTx, Page, Record as _, Store};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Stands for the id of the login that a request bears.
const CURRENT: &str = "current";
const DELETE: &str = "logins:DeleteLogin";

/// The caller of a request, as `whoami` shows it.
#[derive(Clone, Debug)]
pub struct Identity {
    /// `login`, `job`, `api_key` or `token`.
    pub credential: &'static str,
    /// The user who owns the credential, if one does.
    pub user: Option<UserView>,
    /// The groups that the identity provider reported.
    pub groups: Vec<String>,
}

/// Lists and ends logins, and describes the caller.
pub struct Logins {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
}

impl Logins {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, authoriser: &Arc<Authoriser>) -> Self {
        Self { services: services.clone(), authoriser: authoriser.clone(), store: store.clone() }
    }

    /// Issues a login to a person for whom a rule matches. The user is created at the first sign-in.
    pub(crate) async fn sign_in_person(
        &self,
        person: Person,
        source: &str,
    ) -> Result<IssuedLogin, ControlError> {
        let detail = serde_json::json!({ "username": person.name, "provider_id": person.signed_on.provider });
        self.issue(source, detail, move |tx, now| {
            let proof = Proof::Person(person.signed_on.clone());
            Ok((record_sign_in(tx, person, ids::mint("user"), now)?, proof))
        })
        .await
    }

    /// Issues a login to a CI job, which then acts as a rule that matches it.
    pub(crate) async fn sign_in_job(
        &self,
        rule: &ActorId,
        signed_on: SignedOn,
        source: &str,
    ) -> Result<IssuedLogin, ControlError> {
        let mut detail = serde_json::json!(signed_on.job_details());
        detail["provider_id"] = signed_on.provider.as_str().into();
        let rule = rule.clone();
        self.issue(source, detail, move |_, _| Ok((rule, Proof::Job(signed_on)))).await
    }

    /// Issues a login to the browser that has opened a link. `from` is the login that made the link, if one did.
    pub(crate) async fn sign_in_by_link(
        &self,
        actor: ActorId,
        from: Option<String>,
        source: &str,
    ) -> Result<IssuedLogin, ControlError> {
        let detail = serde_json::json!({ "by": "a link to the console", "login_id": from });
        self.issue(source, detail, move |_, _| Ok((actor, Proof::Link { from }))).await
    }

    /// Creates, stores and audits a login. `holder` runs in the same transaction, and returns the login's actor and
    /// how the actor was authenticated.
    async fn issue(
        &self,
        source: &str,
        mut detail: Json,
        holder: impl FnOnce(&mut dyn DomainTx, Timestamp) -> Result<(ActorId, Proof), DomainError>
        + Send
        + 'static,
    ) -> Result<IssuedLogin, ControlError> {
        let id = ids::mint("login");
        let at = self.services.clock.now();
        let (pending, token) = self.services.authenticator.new_login(id.clone(), source, at);
        detail["source"] = source.into();
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            let (actor, proof) = holder(tx, at)?;
            let login = pending.store(tx, actor, proof)?;
            let actor = login.actor.to_string();
            let subject = login.id.clone();
            let action = "logins:SignIn".to_owned();
            tx.audit(AuditRecord { at, actor, project: None, action, subject, allowed: true, detail })?;
            Ok(serde_json::json!(login))
        });
        let stored = self.store.domain(None, None, job).await?;
        let record = serde_json::from_value(stored).map_err(|_| ControlError::not_found("Login", &id))?;
        Ok(IssuedLogin { record, token })
    }

    /// The current logins, oldest first: all for an admin, and otherwise the caller's own. `holder` selects those of
    /// one user or rule.
    ///
    /// # Errors
    /// The store fails.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        holder: Option<&'a ActorId>,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<LoginRecord>, ControlError>> {
        Box::pin(async move {
            let sees_all = may(principal, &AccessRequest::global("logins:ListLogins", Srn::any_global(TYPE)));
            let holder = if sees_all { holder } else { holder.or(Some(&principal.actor)) };
            let now = self.services.clock.now();
            let mut found = Page { items: Vec::new(), total: 0 };
            // Logins that have stopped working are filtered out here, so the page and the total are computed here too.
            for start in (0..).step_by(BATCH) {
                let page = LoginRecord::list(&*self.services.reader, &logins::query(holder, BATCH, start))
                    .await?
                    .items;
                let is_last = page.len() < BATCH;
                for login in page.into_iter().map(|login| login.doc) {
                    if (sees_all || is_own(principal, &login))
                        && self.services.authenticator.proving_login(login.clone(), now).await?.is_some()
                    {
                        if found.total >= offset && found.items.len() < limit {
                            found.items.push(login);
                        }
                        found.total += 1;
                    }
                }
                if is_last {
                    break;
                }
            }
            Ok(found)
        })
    }

    /// Ends a login: one of the caller's own, or as an admin any. The id `current` means the one that the request
    /// bears.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`; `VALIDATION_FAILED` for `current` with a key or token.
    pub fn delete<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let id = match (id, &principal.via.login_id) {
                (CURRENT, Some(own)) => own.as_str(),
                (CURRENT, None) => {
                    return Err(ControlError::validation(
                        "The credential is not a login. Revoke it with `formwork delete-token` or `formwork delete-api-key`.",
                    ));
                }
                _ => id,
            };
            let found = self.services.reader.object(id).await?.filter(|object| object.type_name == TYPE);
            // An admin can end a damaged login too.
            let login =
                found.as_ref().and_then(|object| reported(LoginRecord::from_document(id, &object.doc)));
            let record = if login.as_ref().is_some_and(|login| is_own(principal, login)) {
                own_decision(principal, self.services.clock.now(), DELETE, id)
            } else {
                let request = AccessRequest::global(DELETE, Srn::global(TYPE, id));
                let permit = self.authoriser.permit(principal, &request, id).await?;
                if found.is_none() {
                    return Err(ControlError::not_found("Login", id));
                }
                permit.record(id, serde_json::json!({ "holder": login.map(|login| login.actor) }))
            };
            let id = id.to_owned();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                tx.delete(&id)?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(())
        })
    }

    /// Describes the caller.
    ///
    /// # Errors
    /// The store fails.
    pub fn identity<'a>(&'a self, principal: &'a Principal) -> BoxFuture<'a, Result<Identity, ControlError>> {
        Box::pin(async move {
            let user = UserRecord::load(&*self.services.reader, principal.owner.as_str()).await?;
            let actor = self.services.reader.object(principal.actor.as_str()).await?;
            let credential = match actor.as_ref().map(|actor| actor.type_name.as_str()) {
                _ if principal.via.is_job => "job",
                _ if principal.via.login_id.is_some() => "login",
                Some(formwork_platform::ApiKeyRecord::TYPE) => "api_key",
                Some(formwork_identity::tokens::TYPE) => "token",
                _ => "login",
            };
            let groups =
                principal.via.signed_on.as_ref().map_or_default(|signed_on| signed_on.groups.clone());
            Ok(Identity { credential, user: user.map(UserRecord::view), groups })
        })
    }

    /// Deletes the expired logins, with the claims that they hold.
    ///
    /// # Errors
    /// The store fails.
    pub fn prune(&self) -> BoxFuture<'_, Result<(), ControlError>> {
        Box::pin(async move {
            let now = self.services.clock.now();
            let mut offset = 0;
            while self.services.reader.objects(&logins::query(None, 1, offset)).await?.total > offset {
                let job =
                    Box::new(move |tx: &mut dyn DomainTx| Ok(logins::prune(tx, now, BATCH, offset)?.into()));
                let kept = self.store.domain(None, None, job).await?;
                offset += serde_json::from_value::<usize>(kept).unwrap_or(BATCH);
            }
            Ok(())
        })
    }
}

/// Whether a login is the caller's own. A person owns all their logins, unless they call with a key or token. A CI job
/// owns only the login of its request, since other repositories may act as the same rule.
fn is_own(principal: &Principal, login: &LoginRecord) -> bool {
    principal.via.login_id.as_ref() == Some(&login.id)
        || (login.actor == principal.actor && !principal.via.is_job)
}

/// The audit record of a write to the caller's own credentials, which requires no permission.
pub(crate) fn own_decision(principal: &Principal, at: Timestamp, action: &str, subject: &str) -> AuditRecord {
    let mut detail = serde_json::json!({ "by": "the caller's own credential" });
    principal.via.annotate(&mut detail);
    let actor = principal.actor.to_string();
    let action = action.to_owned();
    let subject = subject.to_owned();
    AuditRecord { at, actor, project: None, action, subject, allowed: true, detail }
}

/// The error for a CI job that tries to create a credential or a trigger.
pub(crate) fn forbidden_to_jobs(action: &str) -> ControlError {
    let message = format!(
        "A CI job's login cannot create credentials or triggers, which would outlive it ({action}). Ask an admin, or use a service account's key."
    );
    ControlError::new(ErrorCode::Forbidden, message)
}
