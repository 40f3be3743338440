//! The records of bearer tokens. A token is stored and looked up as a keyed digest; its plaintext is shown once.

use crate::Authenticator;
use formwork_model::{ActorId, Digest, ProjectId, Secret, Timestamp};
use formwork_store_core::{DomainError, DomainTx, Link, NewObject, StoredObject, UniqueKey};

/// The object type of the records.
pub const TYPE: &str = "token";
/// The id of the token whose plaintext is in the data directory. If several machines share a store, each has such a
/// token, and the ids after the first have a suffix.
pub const ADMIN: &str = "token_local_admin";
/// The field of such a token that identifies its data directory.
pub const HOME: &str = "home";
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
    /// Who made it (a user, a key, a token): without them it is void, and it can do no more than
    /// they can. `None` for the data directory's.
    pub made_by: Option<ActorId>,
    /// When it was made.
    pub created_at: Timestamp,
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

    /// The record for a new token.
    pub fn new_token(
        &self,
        id: String,
        name: &str,
        project_id: Option<&ProjectId>,
        made_by: Option<&ActorId>,
        token: &Secret<String>,
    ) -> NewObject {
        let (key, digest) = self.token_key(token);
        NewObject {
            id,
            type_name: TYPE.to_owned(),
            project: None,
            doc: serde_json::json!({
                "name": name, "project_id": project_id, "made_by": made_by, "digest": digest,
            }),
            keys: vec![key],
            links: project_id.map(scope_link).into_iter().collect(),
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
