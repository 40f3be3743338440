//! Turns a bearer token into a principal. The token is a login, a Formwork token or an API key.
//!
//! A principal is the authenticated caller with its permissions. A sign-on rule grants permissions to the claims of an
//! identity provider's users or CI jobs. A data directory's token is the local admin credential.

use crate::IdentityError::{self, InvalidToken};
use crate::admin_token::UNREGISTERED;
use crate::attempts::Attempts;
use crate::chain::{Credential, Limits, ORPHANED, Owner, Rejection, Standing};
use crate::logins::{self, LoginRecord, Proof};
use crate::passwords::Passwords;
use crate::sign_on::{Aliases, Grant, RuleDoc, SignedOn};
use crate::tokens::{TokenDoc, TokenRecord, digest_key};
use crate::users::UserRecord;
use crate::{Principal, Role, Via};
use async_trait::async_trait;
use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
use formwork_model::{ActorId, Digest, InstanceKey, Json, ProjectId, Secret, Timestamp};
use formwork_store_core::{Reader, Record as _, StoreError, StoredObject, UnreadableRecord};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

/// How long after an external user's last sign-in their keys and tokens work. The provider does not report that a
/// person has left, so without this limit they would outlive the employment.
const SIGN_IN_LASTS_MILLIS: u64 = 30 * 24 * 60 * 60 * 1_000;
const SUSPENDED: Rejection = Rejection::Dead(Standing::Suspended);

/// An API key, without its plaintext.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiKey {
    /// Its id.
    pub id: String,
    /// Its creator or service account, whose permissions limit it.
    pub owner: ActorId,
    /// The project that it is confined to.
    pub project: ProjectId,
    /// The policies that limit it further.
    pub policy_ids: Vec<String>,
    /// When it stops working.
    pub expires_at: Option<Timestamp>,
}

/// Reads API keys and policies. They are resources of the platform, which owns their stored format.
#[async_trait]
pub trait Directory: Send + Sync {
    /// The API key with this plaintext.
    async fn find_api_key(&self, plaintext: &Secret<String>) -> Result<Option<ApiKey>, StoreError>;

    /// The object type of API keys.
    fn api_key_type(&self) -> &'static str;

    /// The API key in an object, if it is one.
    fn api_key(&self, object: &StoredObject) -> Result<Option<ApiKey>, UnreadableRecord>;

    /// The policy document in an object, if it is a policy.
    fn policy_document(&self, object: &StoredObject) -> Result<Option<Json>, UnreadableRecord>;
}

/// Checks credentials against one store, and builds the records of new ones.
pub struct Authenticator {
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) key: InstanceKey,
    pub(crate) passwords: Passwords,
    pub(crate) limits: Attempts,
    pub(crate) directory: Arc<dyn Directory>,
    own_login_key: Secret<Vec<u8>>,
    /// A configured key that replaces `own_login_key`, so that all processes of a deployment share one.
    given_login_key: OnceLock<Secret<Vec<u8>>>,
    accepts_passwords: AtomicBool,
    /// The digest of an admin token that the store need not have.
    unregistered_token: OnceLock<Digest>,
}

impl Authenticator {
    /// Tokens are digested with `key`, and logins with a key derived from it.
    pub fn new(reader: Arc<dyn Reader>, key: InstanceKey, directory: Arc<dyn Directory>) -> Self {
        Self {
            reader,
            passwords: Passwords::default(),
            limits: Attempts::new(&key),
            directory,
            own_login_key: Secret::new(key.signing_key(b"login").to_vec()),
            given_login_key: OnceLock::new(),
            accepts_passwords: AtomicBool::new(true),
            unregistered_token: OnceLock::new(),
            key,
        }
    }

    /// Checks logins with this key instead of the derived one. Only the first call has an effect.
    pub fn sign_logins_with(&self, key: Secret<Vec<u8>>) {
        let _ = self.given_login_key.set(key);
    }

    /// Accepts an admin token in this process alone, and stores nothing. Only the first call has an effect.
    pub fn accept_unregistered(&self, token: &Secret<String>) {
        let _ = self.unregistered_token.set(self.token_digest(token));
    }

    /// The key for logins: the configured one, or else the derived one.
    pub(crate) fn login_key(&self) -> &[u8] {
        self.given_login_key.get().unwrap_or(&self.own_login_key).expose()
    }

    /// Rejects passwords from now on, and the logins that were obtained with one.
    pub fn turn_passwords_off(&self) {
        self.accepts_passwords.store(false, Ordering::Relaxed);
    }

    /// Whether passwords are accepted.
    pub fn accepts_passwords(&self) -> bool {
        self.accepts_passwords.load(Ordering::Relaxed)
    }

    /// The principal of a bearer token. Its permissions are read on every call, so a revocation takes effect at once.
    /// Unless it is confined to a project or is a password's login, it gets `default_project` as its default.
    ///
    /// # Errors
    /// [`InvalidToken`]; faults of the store.
    pub async fn authenticate(
        &self,
        bearer: &Secret<String>,
        default_project: Option<&ProjectId>,
        now: Timestamp,
    ) -> Result<Principal, IdentityError> {
        let principal = if bearer.expose().starts_with(logins::PREFIX) {
            let login = self.login_of(bearer).await?.ok_or(InvalidToken)?;
            // A console link made with a data directory's token gets the default project, as that token does.
            let is_of_directory = login.proof == Proof::Link { from: None };
            let principal = self.stored_login(login, now).await?;
            if principal.via.signed_on.is_none() && !is_of_directory {
                return Ok(principal);
            }
            principal
        } else if let Some(token) = self.token_of(bearer).await? {
            self.principal_of(Credential::Token(token), now).await?
        } else if self.unregistered_token.get() == Some(&self.token_digest(bearer)) {
            principal(&ActorId::from(UNREGISTERED), Role::Admin, Layer::Admin, Limits::default())
        } else {
            let key = self.directory.find_api_key(bearer).await?.ok_or(InvalidToken)?;
            self.principal_of(Credential::Key(key), now).await?
        };
        let default_project = principal.scope.clone().or_else(|| default_project.cloned());
        Ok(Principal { default_project, ..principal })
    }

    /// The principal of a user, token, key or sign-on rule by its id, with the permissions that it has now. It is for
    /// work that was started by an authenticated request and goes on after it.
    ///
    /// # Errors
    /// [`InvalidToken`] if the actor or one of its creators is gone or has expired; faults of the store.
    pub async fn resume(&self, actor: &ActorId, now: Timestamp) -> Result<Principal, IdentityError> {
        let object = self.reader.object(actor.as_str()).await?.ok_or(InvalidToken)?;
        // The id can name a key or token, a user, or the sign-on rule of a CI job.
        if let Some(credential) = self.credential(&object)? {
            return Ok(self.principal_of(credential, now).await?);
        }
        if let Some(user) = UserRecord::decode_found(Some(object.clone()))? {
            return Ok(self.principal_of_user(user, Limits::default(), now).await?);
        }
        let rule = RuleDoc::decode_found(Some(object))?.ok_or(InvalidToken)?;
        // The job's claims are gone, so the denies of every rule that might have matched it still apply.
        let layers = self.denies_beside(&rule).await?.into_iter().collect();
        let grant = self.grant_of_rule(rule).await?;
        let mut principal = granted(actor, grant, None, Limits { layers, ..Limits::default() })?;
        principal.via.is_job = true;
        Ok(principal)
    }

    /// The principal of a login, unless it has ended. Sign-on rules are evaluated against the claims that it was issued
    /// for.
    async fn stored_login(&self, login: LoginRecord, now: Timestamp) -> Result<Principal, IdentityError> {
        let limits = Limits { expires_at: Some(login.expires_at), ..Limits::default() };
        let id = login.id.clone();
        // A login from a console link takes its permissions from the login that made the link.
        let login = self.proving_login(login, now).await?.ok_or(InvalidToken)?;
        let actor = &login.actor;
        let mut principal = match login.proof {
            // Only a link made with a data directory's token is left here. That token must still exist.
            Proof::Link { .. } => {
                let token = TokenDoc::load(&*self.reader, actor.as_str()).await?;
                token.map(TokenRecord::from).filter(TokenRecord::is_local_admin).ok_or(InvalidToken)?;
                principal(actor, Role::Admin, Layer::Admin, limits)
            }
            Proof::Password => self.principal_of_user(self.user(actor).await?, limits, now).await?,
            Proof::Person(signed_on) => {
                let user = self.user(actor).await?;
                let grant = self.grant(&signed_on).await?.ok_or(InvalidToken)?;
                with_aliases(granted(actor, grant, Some(signed_on), limits)?, user.aliases())
            }
            Proof::Job(signed_on) => {
                // A job acts as one rule, which must still match its claims.
                let has_its_rule =
                    |grant: &Grant| grant.rules.iter().any(|rule| rule.id.as_str() == actor.as_str());
                let grant = self.grant(&signed_on).await?.filter(has_its_rule).ok_or(InvalidToken)?;
                let mut principal = granted(actor, grant, Some(signed_on), limits)?;
                principal.via.is_job = true;
                principal
            }
        };
        principal.via.login_id = Some(id);
        Ok(principal)
    }

    /// Loads a user. A missing one makes the credential invalid.
    async fn user(&self, id: &ActorId) -> Result<UserRecord, IdentityError> {
        UserRecord::load(&*self.reader, id.as_str()).await?.ok_or(InvalidToken)
    }

    /// The token record of a plaintext.
    ///
    /// The token is looked up by its digest under the instance key, which an attacker can't
    /// compute, so the lookup's timing tells nothing; the digests are compared in constant time.
    async fn token_of(&self, bearer: &Secret<String>) -> Result<Option<TokenRecord>, IdentityError> {
        let digest = self.token_digest(bearer);
        let found = TokenDoc::find(&*self.reader, None, &digest_key(&digest)).await?;
        Ok(found.filter(|found| found.doc.digest == digest).map(TokenRecord::from))
    }

    /// The principal of a key or token. Only a user or a data directory can own one, and never a CI job.
    pub(crate) async fn principal_of(
        &self,
        credential: Credential,
        now: Timestamp,
    ) -> Result<Principal, Rejection> {
        let actor = ActorId::from(credential.id());
        let principal = match self.follow(credential, now).await? {
            (Owner::Directory(id), limits) => principal(&id, Role::Admin, Layer::Admin, limits),
            (Owner::Other(object), limits) => {
                let user = UserRecord::decode_found(Some(object))?.ok_or(ORPHANED)?;
                self.principal_of_user(user, limits, now).await?
            }
        };
        Ok(Principal { actor, ..principal })
    }

    /// The principal of a user, within the limits of a credential. An external user has the claims of the last sign-in.
    async fn principal_of_user(
        &self,
        user: UserRecord,
        mut limits: Limits,
        now: Timestamp,
    ) -> Result<Principal, Rejection> {
        let id = user.id().clone();
        let aliases = user.aliases();
        if let Some(external) = user.doc.external {
            if !limits.end_by(external.signed_in_at.plus(SIGN_IN_LASTS_MILLIS), now) {
                return Err(SUSPENDED);
            }
            let grant = self.grant(&external.signed_on).await?.ok_or(SUSPENDED)?;
            return Ok(with_aliases(granted(&id, grant, Some(external.signed_on), limits)?, aliases));
        }
        let own = match user.doc.role {
            Role::Admin => Layer::Admin,
            Role::User => Layer::Policies(self.policies(&user.doc.policy_ids).await?),
        };
        let mut principal = principal(&id, user.doc.role, own, limits);
        if user.doc.role == Role::Admin {
            // A damaged policy must not lock out the admin who would delete it. It only costs what the policies add.
            let policies = self.policies(&user.doc.policy_ids).await.unwrap_or_default();
            add_admin_policies(&mut principal, policies);
        }
        Ok(with_aliases(principal, aliases))
    }

    /// The policies with these ids. One that is gone allows nothing and denies nothing.
    pub(crate) async fn policies(&self, ids: &[String]) -> Result<Vec<Policy>, IdentityError> {
        let mut policies = Vec::with_capacity(ids.len());
        for id in ids {
            if let Some(role) = Policy::of_role_id(id) {
                policies.push(role);
                continue;
            }
            let Some(object) = self.reader.object(id).await? else { continue };
            let Some(document) = self.directory.policy_document(&object)? else { continue };
            let document = PolicyDocument::parse(&document);
            if let Err(error) = &document {
                tracing::warn!(
                    policy = id,
                    error = error as &dyn std::error::Error,
                    "a policy can't be read"
                );
            }
            policies.push(Policy { id: id.clone(), document: document.ok().map(Arc::new) });
        }
        Ok(policies)
    }
}

/// The principal of an owner whose permissions come from sign-on rules.
fn granted(
    owner: &ActorId,
    grant: Grant,
    signed_on: Option<SignedOn>,
    mut limits: Limits,
) -> Result<Principal, Rejection> {
    limits.confine(grant.scope).map_err(|_| SUSPENDED)?;
    let mut principal = principal(owner, grant.role, grant.layer, limits);
    add_admin_policies(&mut principal, grant.admin_policies);
    principal.via.rules = grant.rules.into_iter().map(|rule| rule.doc.name).collect();
    principal.via.signed_on = signed_on.map(Arc::new);
    Ok(principal)
}

/// Attaches the names by which the user may appear in a CI job's token.
fn with_aliases(mut principal: Principal, aliases: Aliases) -> Principal {
    principal.via.aliases = Some(Arc::new(aliases));
    principal
}

/// Attaches an admin's policies, which decide the actions that the admin role does not grant.
fn add_admin_policies(principal: &mut Principal, policies: Vec<Policy>) {
    if !policies.is_empty() {
        principal.subject = Arc::new(Subject::clone(&principal.subject).with_admin_policies(policies));
    }
}

/// The principal of an owner with the permissions `own`, within the limits of a credential.
fn principal(owner: &ActorId, role: Role, own: Layer, limits: Limits) -> Principal {
    Principal {
        actor: owner.clone(),
        owner: owner.clone(),
        role,
        subject: Arc::new(limits.layers.into_iter().fold(Subject::new(own), Subject::under)),
        default_project: limits.scope.clone(),
        scope: limits.scope,
        trace: None,
        via: Via { expires_at: limits.expires_at, ..Via::default() },
    }
}
