//! The records of bearer tokens. A token is stored and looked up as a keyed digest; its plaintext is shown once.

use crate::Authenticator;
use crate::admin_token::ADMIN;
use formwork_model::{ActorId, Digest, ProjectId, Secret, Timestamp};
use formwork_store_core::{DomainError, DomainTx, Link, NewObject, StoredObject, UniqueKey};

/// The object type of the records.
pub const TYPE: &str = "token";
/// The link of a token to the project that it is confined to.
const SCOPE: &str = "scope";
/// How many tokens of a project are revoked before it is looked for more.
const REVOKED_AT_ONCE: usize = 500;

/// A request to create a token.
#[derive(Clone, Debug)]
pub struct NewToken {
    /// What it is for.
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
    /// What it is for.
    pub name: String,
    /// The one project it is confined to.
    pub project_id: Option<ProjectId>,
    /// Its service account, or who made it (a user, a key, a token): without them it is void, and it can do no more than
    /// they can. `None` for the data directory's.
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
        let suffix = self.id.strip_prefix(ADMIN);
        self.made_by.is_none() && suffix.is_some_and(|suffix| suffix.is_empty() || suffix.starts_with('_'))
    }
}

impl From<StoredObject> for TokenRecord {
    fn from(object: StoredObject) -> Self {
        Self {
            name: object.doc["name"].as_str().unwrap_or_default().to_owned(),
            project_id: object.doc["project_id"].as_str().map(ProjectId::from),
            made_by: object.doc["made_by"].as_str().map(ActorId::from),
            expires_at: object.doc["expires_at"].as_i64().map(Timestamp),
            host: object.doc["host"].as_str().map(str::to_owned),
            directory: object.doc["directory"].as_str().map(str::to_owned),
            id: object.id,
            created_at: object.created_at,
        }
    }
}

impl Authenticator {
    pub(crate) fn token_key(&self, token: &Secret<String>) -> (UniqueKey, Digest) {
        let digest = self.key.digest(token.expose().as_bytes());
        (UniqueKey { key: "digest".to_owned(), value: digest.hex() }, digest)
    }

    /// The object that stores a new token.
    pub fn new_token(&self, record: &TokenRecord, token: &Secret<String>) -> NewObject {
        let (key, digest) = self.token_key(token);
        NewObject {
            id: record.id.clone(),
            type_name: TYPE.to_owned(),
            project: None,
            doc: serde_json::json!({
                "name": record.name, "project_id": record.project_id, "made_by": record.made_by, "digest": digest,
                "expires_at": record.expires_at, "host": record.host, "directory": record.directory,
            }),
            keys: vec![key],
            links: record.project_id.iter().map(scope_link).collect(),
        }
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
