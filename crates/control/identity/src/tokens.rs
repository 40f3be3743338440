//! The records of bearer tokens. A token is stored and looked up as a keyed digest; its plaintext is shown once.
//!
//! A data directory's token is the local admin credential, which each directory registers for itself.

use crate::Authenticator;
use crate::admin_token::ADMIN;
use formwork_model::{ActorId, Digest, ProjectId, Secret, Timestamp};
use formwork_store_core::{
    DomainError, DomainTx, Link, NewObject, Record, StoredObject, StoredRecord, UniqueKey, UnreadableRecord,
};
use serde::{Deserialize, Serialize};

/// The object type of the records.
pub const TYPE: &str = "token";
/// The link of a token to the project that it is confined to.
const SCOPE: &str = "scope";
/// How many tokens of a project are revoked in one batch.
const REVOKED_AT_ONCE: usize = 500;

/// A request to create a token.
#[derive(Clone, Debug)]
pub struct NewToken {
    /// A label that says its purpose.
    pub name: String,
    /// The one project it is confined to.
    pub project_id: Option<ProjectId>,
    /// How long it lasts, such as `90d`; `None` for ever.
    pub expires_in: Option<String>,
    /// The service account that it belongs to, in place of its creator.
    pub service_account: Option<ActorId>,
}

/// A token, without its plaintext.
#[derive(Clone, Debug, PartialEq)]
pub struct TokenRecord {
    /// Its id.
    pub id: String,
    /// A label that says its purpose.
    pub name: String,
    /// The one project it is confined to.
    pub project_id: Option<ProjectId>,
    /// Its service account, or the user, key or token that created it. The token is void without them, and can do no
    /// more than they can. `None` for a data directory's token.
    pub made_by: Option<ActorId>,
    /// When it was made.
    pub created_at: Timestamp,
    /// When it stops working.
    pub expires_at: Option<Timestamp>,
    /// For a data directory's token: the machine that last used it.
    pub host: Option<String>,
    /// For a data directory's token: the directory's path there.
    pub directory: Option<String>,
}

impl TokenRecord {
    /// Whether it is the token of a data directory, which has no creator.
    pub fn is_local_admin(&self) -> bool {
        self.made_by.is_none() && is_admin_id(&self.id)
    }

    /// Decodes the object of a token.
    ///
    /// # Errors
    /// It is damaged.
    pub fn decode(object: StoredObject) -> Result<Self, UnreadableRecord> {
        TokenDoc::decode(object).map(Self::from)
    }
}

/// Whether an id has the form of those that data directories get.
pub(crate) fn is_admin_id(id: &str) -> bool {
    id.strip_prefix(ADMIN).is_some_and(|suffix| suffix.is_empty() || suffix.starts_with('_'))
}

/// The document of a token's record.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct TokenDoc {
    name: String,
    /// It must be present, if only as null: without it a token would reach every project.
    #[serde(deserialize_with = "Option::deserialize")]
    project_id: Option<ProjectId>,
    /// It must be present too: without it a token could pass for a data directory's.
    #[serde(deserialize_with = "Option::deserialize")]
    pub(crate) made_by: Option<ActorId>,
    pub(crate) digest: Digest,
    expires_at: Option<Timestamp>,
    host: Option<String>,
    directory: Option<String>,
    /// For a data directory's token: the digest of [`Home::place`](crate::admin_token::Home::place).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) home: Option<String>,
    /// For a data directory's token: [`Home::id`](crate::admin_token::Home::id).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) directory_id: Option<String>,
}

impl Record for TokenDoc {
    const TYPE: &'static str = TYPE;
    const REMEDY: &'static str = "revoke it with `formwork delete-token`";

    /// A token is found by its digest.
    fn keys(&self) -> Vec<UniqueKey> {
        vec![digest_key(&self.digest)]
    }

    /// Links the token to the project that it is confined to, if any.
    fn links(&self) -> Vec<Link> {
        self.project_id.iter().map(scope_link).collect()
    }
}

impl From<StoredRecord<TokenDoc>> for TokenRecord {
    fn from(StoredRecord { id, doc, created_at, .. }: StoredRecord<TokenDoc>) -> Self {
        let TokenDoc { name, project_id, made_by, expires_at, host, directory, .. } = doc;
        Self { id, name, project_id, made_by, created_at, expires_at, host, directory }
    }
}

/// The key by which a token is found.
pub(crate) fn digest_key(digest: &Digest) -> UniqueKey {
    UniqueKey { key: "digest".to_owned(), value: digest.hex() }
}

impl Authenticator {
    pub(crate) fn token_digest(&self, token: &Secret<String>) -> Digest {
        self.key.digest(token.expose().as_bytes())
    }

    /// The document to store for a token, with the digest of its plaintext.
    pub(crate) fn token_doc(&self, record: &TokenRecord, token: &Secret<String>) -> TokenDoc {
        TokenDoc {
            name: record.name.clone(),
            project_id: record.project_id.clone(),
            made_by: record.made_by.clone(),
            digest: self.token_digest(token),
            expires_at: record.expires_at,
            host: record.host.clone(),
            directory: record.directory.clone(),
            home: None,
            directory_id: None,
        }
    }

    /// The object that stores a new token.
    pub fn new_token(&self, record: &TokenRecord, token: &Secret<String>) -> NewObject {
        self.token_doc(record, token).new_object(&record.id, None)
    }
}

/// The link that lists the tokens of a project.
pub fn scope_link(project: &ProjectId) -> Link {
    Link { field: SCOPE.to_owned(), to: project.to_string() }
}

/// Revokes the tokens that are confined to a project that is being deleted.
///
/// # Errors
/// A fault of the store.
pub fn revoke_all_of(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<(), DomainError> {
    loop {
        let linked = tx.links_to(project.as_str(), REVOKED_AT_ONCE)?;
        let tokens: Vec<_> =
            linked.into_iter().filter(|(_, kind, field)| kind == TYPE && field == SCOPE).collect();
        if tokens.is_empty() {
            return Ok(());
        }
        for (id, ..) in tokens {
            tx.delete(&id)?;
        }
    }
}
