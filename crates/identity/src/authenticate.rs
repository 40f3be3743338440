//! Turns a bearer token into a principal. The token is a login, a Formwork token or an API key.

use crate::IdentityError::{self, InvalidToken};
use crate::logins::Logins;
use crate::tokens::{self, TokenRecord};
use crate::users::UserRecord;
use crate::{Principal, Role, jwt};
use async_trait::async_trait;
use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
use formwork_model::{ActorId, Digest, InstanceKey, Json, ProjectId, Secret, Timestamp};
use formwork_store_core::{Reader, StoreError, StoredObject};
use std::sync::Arc;

/// How many keys and tokens may have made each other. A key that a formation mints is owned by the
/// key that deployed it, so each is under the ceiling of the one before.
const MOST_CREDENTIALS: usize = 8;

/// An API key, without its plaintext.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiKey {
    /// Its id.
    pub id: String,
    /// Its creator, whose permissions limit it.
    pub owner: ActorId,
    /// The project that it is confined to.
    pub project: ProjectId,
    /// The policies that limit it further.
    pub policy_ids: Vec<String>,
}

/// Reads API keys and policies. They are resources of the platform, which owns their stored format.
#[async_trait]
pub trait Directory: Send + Sync {
    /// The API key with this plaintext.
    async fn find_api_key(&self, plaintext: &Secret<String>) -> Result<Option<ApiKey>, StoreError>;

    /// The API key in an object, if it is one.
    fn api_key(&self, object: &StoredObject) -> Option<ApiKey>;

    /// The policy document in an object, if it is a policy.
    fn policy_document(&self, object: &StoredObject) -> Option<Json>;
}

/// Checks credentials against one store, and builds the records of new ones.
pub struct Authenticator {
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) key: InstanceKey,
    pub(crate) logins: Logins,
    directory: Arc<dyn Directory>,
}

/// A key or token that acts on behalf of its creator.
enum Credential {
    Key(ApiKey),
    Token(TokenRecord),
}

impl Credential {
    /// The credential that an object is; `None` if it is none.
    fn of(object: StoredObject, directory: &dyn Directory) -> Option<Self> {
        if object.type_name == tokens::TYPE {
            return Some(Self::Token(object.into()));
        }
        directory.api_key(&object).map(Self::Key)
    }
}

/// The limits collected while following a credential to its owner.
struct CredentialLimits {
    /// The limits of the keys on the way.
    layers: Vec<Layer>,
    scope: Option<ProjectId>,
}

impl Authenticator {
    /// Tokens are digested with `key`, and logins are signed with a key derived from it.
    pub fn new(reader: Arc<dyn Reader>, key: InstanceKey, directory: Arc<dyn Directory>) -> Self {
        Self { reader, logins: Logins::new(&key), key, directory }
    }

    /// Signs logins with this key instead of the derived one. Only the first call has an effect.
    pub fn sign_logins_with(&self, key: Secret<Vec<u8>>) {
        self.logins.sign_with(key);
    }

    /// The principal of a bearer token. Its permissions are read on every call, so a revocation takes effect at once.
    /// A Formwork token that is not confined to a project gets `default_project` as its default.
    ///
    /// # Errors
    /// [`InvalidToken`]; faults of the store.
    pub async fn authenticate(
        &self,
        bearer: &Secret<String>,
        default_project: Option<&ProjectId>,
        now: Timestamp,
    ) -> Result<Principal, IdentityError> {
        if jwt::looks_like_one(bearer.expose()) {
            let user = self.logins.verify(bearer.expose(), now);
            // Who else has the key that logins are signed with must not be able to name a token.
            let user = user.filter(|user| user.as_str().starts_with("user_")).ok_or(InvalidToken)?;
            return self.principal(&user, CredentialLimits { layers: Vec::new(), scope: None }).await;
        }
        if let Some(token) = self.token_of(bearer).await? {
            let actor = ActorId::from(token.id.as_str());
            let (owner, limits) = self.follow(Credential::Token(token)).await?;
            let principal = self.principal(&owner, limits).await?;
            let default_project = principal.scope.clone().or_else(|| default_project.cloned());
            return Ok(Principal { actor, default_project, ..principal });
        }
        let key = self.directory.find_api_key(bearer).await?.ok_or(InvalidToken)?;
        let actor = ActorId::from(key.id.as_str());
        let (owner, limits) = self.follow(Credential::Key(key)).await?;
        Ok(Principal { actor, ..self.principal(&owner, limits).await? })
    }

    /// The principal of a user, token or key by its id, with the permissions that it has now. It is for work that
    /// was started by an authenticated request and goes on after it.
    ///
    /// # Errors
    /// [`InvalidToken`] if the actor or one of its creators is gone; faults of the store.
    pub async fn resume(&self, actor: &ActorId) -> Result<Principal, IdentityError> {
        let object = self.reader.object(actor.as_str()).await?.ok_or(InvalidToken)?;
        let (owner, limits) = match Credential::of(object, &*self.directory) {
            Some(credential) => self.follow(credential).await?,
            None => (actor.clone(), CredentialLimits { layers: Vec::new(), scope: None }),
        };
        Ok(Principal { actor: actor.clone(), ..self.principal(&owner, limits).await? })
    }

    /// The token record of a plaintext.
    ///
    /// The token is looked up by its digest under the instance key, which an attacker can't
    /// compute, so the lookup's timing tells nothing; the digests are compared in constant time.
    ///
    /// # Errors
    /// Faults of the store.
    pub async fn token_of(&self, bearer: &Secret<String>) -> Result<Option<TokenRecord>, IdentityError> {
        let (key, digest) = self.token_key(bearer);
        let found = self.reader.find_object(None, tokens::TYPE, &key).await?;
        let known = found.filter(|found| {
            serde_json::from_value::<Digest>(found.doc["digest"].clone()).is_ok_and(|stored| stored == digest)
        });
        Ok(known.map(TokenRecord::from))
    }

    /// Follows the creators of a credential to its owner: a user, or the data directory's token.
    async fn follow(&self, credential: Credential) -> Result<(ActorId, CredentialLimits), IdentityError> {
        let mut limits = CredentialLimits { layers: Vec::new(), scope: None };
        let mut credential = credential;
        for _ in 0..MOST_CREDENTIALS {
            let maker = match credential {
                Credential::Key(key) => {
                    limits.confine(key.project)?;
                    if !key.policy_ids.is_empty() {
                        limits.layers.push(Layer::Policies(self.policies(&key.policy_ids).await?));
                    }
                    key.owner
                }
                Credential::Token(token) => {
                    token.project_id.clone().map_or(Ok(()), |project| limits.confine(project))?;
                    if token.is_local_admin() {
                        return Ok((token.id.as_str().into(), limits));
                    }
                    token.made_by.ok_or(InvalidToken)?
                }
            };
            let object = self.reader.object(maker.as_str()).await?.ok_or(InvalidToken)?;
            match Credential::of(object, &*self.directory) {
                Some(made_it) => credential = made_it,
                None => return Ok((maker, limits)),
            }
        }
        Err(InvalidToken)
    }

    /// The principal of a user or of the data directory's token, within the limits of the credential.
    async fn principal(&self, id: &ActorId, limits: CredentialLimits) -> Result<Principal, IdentityError> {
        let object = self.reader.object(id.as_str()).await?.ok_or(InvalidToken)?;
        let (role, own) = if object.type_name == tokens::TYPE {
            // Any other token was followed to who made it.
            (Role::Admin, Layer::Admin)
        } else {
            let user = UserRecord::from_object(object).ok_or(InvalidToken)?;
            match user.doc.role {
                Role::Admin => (Role::Admin, Layer::Admin),
                Role::User => (Role::User, Layer::Policies(self.policies(&user.doc.policy_ids).await?)),
            }
        };
        let subject = limits.layers.into_iter().fold(Subject::new(own), Subject::under);
        Ok(Principal {
            actor: id.clone(),
            owner: id.clone(),
            role,
            subject: Arc::new(subject),
            default_project: limits.scope.clone(),
            scope: limits.scope,
            trace: None,
        })
    }

    /// The policies with these ids. One that is gone allows nothing and denies nothing.
    async fn policies(&self, ids: &[String]) -> Result<Vec<Policy>, IdentityError> {
        let mut policies = Vec::with_capacity(ids.len());
        for id in ids {
            let Some(object) = self.reader.object(id).await? else { continue };
            let Some(document) = self.directory.policy_document(&object) else { continue };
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

impl CredentialLimits {
    /// Confines the credential to a project. One that is confined to two is invalid.
    fn confine(&mut self, project: ProjectId) -> Result<(), IdentityError> {
        match &self.scope {
            Some(scope) if *scope != project => Err(InvalidToken),
            _ => {
                self.scope = Some(project);
                Ok(())
            }
        }
    }
}
