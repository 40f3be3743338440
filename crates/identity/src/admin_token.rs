//! The admin tokens of data directories. A directory registers its token whenever it opens the store, so deleting the
//! record would not revoke it. A revoked token therefore leaves a mark, and its id is never used again.

use crate::tokens::{self, TokenRecord};
use crate::{Authenticator, IdentityError};
use formwork_model::{Digest, Json, Secret, Timestamp};
use formwork_secret::{hex, random_bytes};
use formwork_store_core::{DomainError, DomainTx, ListQuery, NewObject, ObjectChange, StoredObject};

/// The id of a store's first such token. All later ones have a suffix.
pub(crate) const ADMIN: &str = "token_local_admin";
/// The object type of the marks.
const REVOKED: &str = "revoked_token";
/// The field with the digest of [`Home::place`].
const PLACE: &str = "home";
/// The field with [`Home::id`].
const DIRECTORY_ID: &str = "directory_id";
/// How many tokens are read at a time.
const BATCH: usize = 500;

/// The data directory that a token is in.
#[derive(Clone, Debug, Default)]
pub struct Home {
    /// Its random id, which stays the same if it is moved or its machine is renamed.
    pub id: String,
    /// Whether it had no id until now.
    pub is_new: bool,
    /// Distinguishes its location from those of the other directories that share the store.
    pub place: String,
    /// The name of its machine.
    pub host: Option<String>,
    /// Its path.
    pub path: Option<String>,
}

/// The result of registering a token.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Registration {
    /// The token works.
    Accepted {
        /// Its id.
        id: String,
        /// The directory's earlier tokens, which are now revoked with everything that they created.
        replaced: Vec<String>,
    },
    /// The token was revoked. The directory needs a new one.
    Revoked,
}

/// A data directory's token that the store does not yet have in this form.
pub struct AdminToken {
    object: NewObject,
    digest: Digest,
    is_new_directory: bool,
    /// Whether the token already works, and only the description of its directory has changed.
    pub is_known: bool,
}

impl Authenticator {
    /// Prepares the registration of a data directory's token; `None` if its record is up to date.
    ///
    /// # Errors
    /// Faults of the store.
    pub async fn admin_token(
        &self,
        token: &Secret<String>,
        home: &Home,
    ) -> Result<Option<AdminToken>, IdentityError> {
        let record = TokenRecord {
            id: ADMIN.to_owned(),
            name: "local admin".to_owned(),
            project_id: None,
            made_by: None,
            created_at: Timestamp(0),
            expires_at: None,
            host: home.host.clone(),
            directory: home.path.clone(),
        };
        let mut object = self.new_token(&record, token);
        object.doc[PLACE] = self.key.digest(home.place.as_bytes()).short().into();
        object.doc[DIRECTORY_ID] = home.id.as_str().into();
        let (key, digest) = self.token_key(token);
        let known = self.reader.find_object(None, tokens::TYPE, &key).await?;
        if known.as_ref().is_some_and(|known| known.doc == object.doc) {
            return Ok(None);
        }
        Ok(Some(AdminToken { object, digest, is_new_directory: home.is_new, is_known: known.is_some() }))
    }
}

impl AdminToken {
    /// Stores the token, unless it was revoked.
    ///
    /// - A new token in a known directory revokes that directory's earlier one, with everything that it created.
    /// - A new directory in the place of an earlier one, as in a container that starts empty, takes over that one's
    ///   record. The earlier token stops working, and the keys that it created go on.
    ///
    /// # Errors
    /// A fault of the store.
    pub fn register(self, tx: &mut dyn DomainTx) -> Result<Registration, DomainError> {
        let Self { mut object, digest, is_new_directory, .. } = self;
        if tx.get(&mark_id(&digest))?.is_some() {
            return Ok(Registration::Revoked);
        }
        if let Some(known) = tx.find(None, tokens::TYPE, &object.keys[0])? {
            let NewObject { doc, keys, links, .. } = object;
            let change = ObjectChange { id: known.id, expected_version: None, doc, keys, links };
            return Ok(Registration::Accepted { id: tx.update(change)?.id, replaced: Vec::new() });
        }
        let all = admin_tokens(tx)?;
        let shares = |other: &&StoredObject, field: &str| other.doc[field] == object.doc[field];
        let predecessor = all.iter().rev().find(|other| is_new_directory && shares(other, PLACE));
        let replaced: Vec<&StoredObject> = all.iter().filter(|other| shares(other, DIRECTORY_ID)).collect();
        if let Some(predecessor) = predecessor {
            object.id.clone_from(&predecessor.id);
        } else if !all.is_empty() || tx.list(&query(REVOKED, 1, 0))?.total > 0 {
            object.id = format!("{ADMIN}_{}", hex(&random_bytes::<8>()));
        }
        for earlier in replaced.iter().copied().chain(predecessor) {
            revoke(tx, &earlier.id)?;
        }
        let id = tx.insert(object)?.id;
        let replaced =
            replaced.iter().map(|earlier| earlier.id.clone()).filter(|earlier| *earlier != id).collect();
        Ok(Registration::Accepted { id, replaced })
    }
}

/// Revokes any token for good. Returns whether it existed.
///
/// # Errors
/// A fault of the store.
pub fn revoke(tx: &mut dyn DomainTx, id: &str) -> Result<bool, DomainError> {
    let Some(object) = tx.get(id)? else { return Ok(false) };
    let digest = serde_json::from_value::<Digest>(object.doc["digest"].clone());
    if let (true, Ok(digest)) = (TokenRecord::from(object).is_local_admin(), digest) {
        tx.insert(NewObject {
            id: mark_id(&digest),
            type_name: REVOKED.to_owned(),
            project: None,
            doc: Json::from_iter([("token_id", id)]),
            keys: Vec::new(),
            links: Vec::new(),
        })?;
    }
    tx.delete(id)
}

fn mark_id(digest: &Digest) -> String {
    format!("revoked_{}", digest.hex())
}

fn query(type_name: &str, limit: usize, offset: usize) -> ListQuery {
    ListQuery { type_name: type_name.to_owned(), projects: Vec::new(), linked: None, limit, offset }
}

/// The tokens of all data directories, oldest first.
fn admin_tokens(tx: &mut dyn DomainTx) -> Result<Vec<StoredObject>, DomainError> {
    let (mut found, mut offset) = (Vec::new(), 0);
    loop {
        let page = tx.list(&query(tokens::TYPE, BATCH, offset))?.items;
        if page.is_empty() {
            return Ok(found);
        }
        offset += page.len();
        found.extend(page.into_iter().filter(|token| TokenRecord::from(token.clone()).is_local_admin()));
    }
}
