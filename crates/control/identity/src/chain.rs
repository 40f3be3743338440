//! Keys and tokens act for their creator, which may be another key or token. This follows that chain in both
//! directions: up to the owner whose permissions apply, and down to the credentials that end with a given one.

use crate::tokens::{self, TokenRecord};
use crate::{ApiKey, Authenticator, IdentityError};
use formwork_iam::Layer;
use formwork_model::{ActorId, ProjectId, Timestamp};
use formwork_store_core::{ListQuery, StoreError, StoredObject, UnreadableRecord};
use std::collections::HashMap;

/// The longest chain of keys and tokens that created each other. For example, a key that a deployment creates is owned
/// by the key that deployed it, and is limited by that key's permissions.
const MOST_CREDENTIALS: usize = 8;
/// How many credentials are read at a time.
const BATCH: usize = 500;

/// Whether a key or token works, and why not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It works.
    Active,
    /// It has expired, or one of its creators has.
    Expired,
    /// One of its creators was deleted or revoked.
    Orphaned,
    /// Its owner comes from an identity provider, and has not signed in for thirty days or matches no rule.
    Suspended,
}

impl Standing {
    /// The standing as it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Expired => "expired",
            Self::Orphaned => "orphaned",
            Self::Suspended => "suspended",
        }
    }
}

/// The reason why a credential has no principal: it does not work (`Dead`), or checking it failed (`Fault`).
pub(crate) enum Rejection {
    Dead(Standing),
    Fault(IdentityError),
}

pub(crate) const ORPHANED: Rejection = Rejection::Dead(Standing::Orphaned);

impl From<IdentityError> for Rejection {
    fn from(error: IdentityError) -> Self {
        Self::Fault(error)
    }
}

impl From<StoreError> for Rejection {
    fn from(error: StoreError) -> Self {
        Self::Fault(error.into())
    }
}

impl From<UnreadableRecord> for Rejection {
    fn from(error: UnreadableRecord) -> Self {
        Self::Fault(error.into())
    }
}

/// The caller is not told why its credential has stopped working.
impl From<Rejection> for IdentityError {
    fn from(rejection: Rejection) -> Self {
        match rejection {
            Rejection::Dead(_) => Self::InvalidToken,
            Rejection::Fault(error) => error,
        }
    }
}

/// A key or token that acts on behalf of its creator.
pub(crate) enum Credential {
    Key(ApiKey),
    Token(TokenRecord),
}

impl Credential {
    pub(crate) fn id(&self) -> &str {
        match self {
            Self::Key(key) => &key.id,
            Self::Token(token) => &token.id,
        }
    }

    fn creator(&self) -> Option<&ActorId> {
        match self {
            Self::Key(key) => Some(&key.owner),
            Self::Token(token) => token.made_by.as_ref(),
        }
    }

    fn expires_at(&self) -> Option<Timestamp> {
        match self {
            Self::Key(key) => key.expires_at,
            Self::Token(token) => token.expires_at,
        }
    }
}

/// The owner at the end of a chain.
pub(crate) enum Owner {
    /// A data directory's token.
    Directory(ActorId),
    /// An object that is neither a key nor a token.
    Other(StoredObject),
}

/// The limits collected while following a credential to its owner.
#[derive(Default)]
pub(crate) struct Limits {
    /// The limits of the keys on the way.
    pub(crate) layers: Vec<Layer>,
    pub(crate) scope: Option<ProjectId>,
    pub(crate) expires_at: Option<Timestamp>,
}

impl Limits {
    /// Confines the credential to a project. One that is confined to two is invalid.
    pub(crate) fn confine(&mut self, project: Option<ProjectId>) -> Result<(), Rejection> {
        match (&self.scope, project) {
            (Some(scope), Some(project)) if *scope != project => return Err(ORPHANED),
            (None, project) => self.scope = project,
            _ => {}
        }
        Ok(())
    }

    /// Lowers the expiry to `end`, unless it is earlier already. Returns whether `end` is still in the future.
    pub(crate) fn end_by(&mut self, end: Timestamp, now: Timestamp) -> bool {
        self.expires_at = Some(self.expires_at.map_or(end, |earlier| earlier.min(end)));
        now < end
    }
}

impl Authenticator {
    /// Decodes an object as a key or token, or returns `None` if it is neither.
    pub(crate) fn credential(&self, object: &StoredObject) -> Result<Option<Credential>, UnreadableRecord> {
        if object.type_name == tokens::TYPE {
            return Ok(Some(Credential::Token(TokenRecord::decode(object.clone())?)));
        }
        Ok(self.directory.api_key(object)?.map(Credential::Key))
    }

    /// Follows the creators of a credential to its owner, and collects the project, expiry and policies of each link.
    pub(crate) async fn follow(
        &self,
        mut credential: Credential,
        now: Timestamp,
    ) -> Result<(Owner, Limits), Rejection> {
        let mut limits = Limits::default();
        for _ in 0..MOST_CREDENTIALS {
            if credential.expires_at().is_some_and(|end| !limits.end_by(end, now)) {
                return Err(Rejection::Dead(Standing::Expired));
            }
            match &credential {
                Credential::Key(key) => {
                    limits.confine(Some(key.project.clone()))?;
                    if !key.policy_ids.is_empty() {
                        limits.layers.push(Layer::Policies(self.policies(&key.policy_ids).await?));
                    }
                }
                Credential::Token(token) => {
                    limits.confine(token.project_id.clone())?;
                    if token.is_local_admin() {
                        return Ok((Owner::Directory(token.id.as_str().into()), limits));
                    }
                }
            }
            let creator = credential.creator().ok_or(ORPHANED)?;
            let object = self.reader.object(creator.as_str()).await?.ok_or(ORPHANED)?;
            match self.credential(&object)? {
                Some(made_it) => credential = made_it,
                None => return Ok((Owner::Other(object), limits)),
            }
        }
        // The chain is too long, or is a cycle.
        Err(ORPHANED)
    }

    /// Whether the key or token with this id works.
    ///
    /// # Errors
    /// Faults of the store.
    pub async fn standing(&self, id: &str, now: Timestamp) -> Result<Standing, IdentityError> {
        let Some(object) = self.reader.object(id).await? else { return Ok(Standing::Orphaned) };
        let Some(credential) = self.credential(&object)? else { return Ok(Standing::Orphaned) };
        match self.principal_of(credential, now).await {
            Ok(_) => Ok(Standing::Active),
            Err(Rejection::Dead(standing)) => Ok(standing),
            Err(Rejection::Fault(error)) => Err(error),
        }
    }

    /// The ids of the unexpired keys and tokens that act for a user, key or token, directly or through others. It
    /// reads all keys and tokens.
    ///
    /// # Errors
    /// Faults of the store.
    pub async fn dependents(&self, id: &str, now: Timestamp) -> Result<Vec<String>, IdentityError> {
        let mut by_creator: HashMap<String, Vec<String>> = HashMap::new();
        for type_name in [self.directory.api_key_type(), tokens::TYPE] {
            let mut query = ListQuery::of_type(type_name).page(BATCH, 0);
            loop {
                let page = self.reader.objects(&query).await?.items;
                for object in &page {
                    // A damaged credential does not work, and must not keep any from being revoked.
                    let credential = self.credential(object).unwrap_or_else(|error| {
                        tracing::warn!("{error}");
                        None
                    });
                    if let Some(credential) = credential
                        && credential.expires_at().is_none_or(|end| now < end)
                        && let Some(creator) = credential.creator()
                    {
                        by_creator.entry(creator.to_string()).or_default().push(credential.id().to_owned());
                    }
                }
                if page.len() < BATCH {
                    break;
                }
                query.offset += BATCH;
            }
        }
        // Collect breadth first. Each creator's entry is removed when it is visited, so a cycle ends.
        let mut found = by_creator.remove(id).unwrap_or_default();
        let mut next = 0;
        while let Some(creator) = found.get(next) {
            let made = by_creator.remove(creator).unwrap_or_default();
            found.extend(made);
            next += 1;
        }
        Ok(found)
    }
}
