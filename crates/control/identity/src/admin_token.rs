//! The admin tokens of data directories. A directory registers its token whenever it opens the store, so deleting the
//! record would not revoke it. A revoked token therefore leaves a mark, and its id is never used again.
//!
//! A data directory is where a machine keeps its database, instance key and plugins. Several can share one store.

use crate::tokens::{self, TokenDoc, TokenRecord, digest_key, is_admin_id};
use crate::{Authenticator, IdentityError};
use formwork_model::{Digest, Secret, Timestamp};
use formwork_secret::{hex, random_bytes};
use formwork_store_core::{DomainError, DomainTx, Record, StoredRecord};
use serde::{Deserialize, Serialize};

/// The id of a store's first such token. All later ones have a suffix.
pub(crate) const ADMIN: &str = "token_local_admin";
/// The actor of a process that has only read the store, and so has not registered its directory's token. No record has this id.
pub const UNREGISTERED: &str = "token_local_admin_unregistered";
/// How many tokens are read at a time.
const BATCH: usize = 500;

/// The mark of a revoked token. Its id holds the token's digest.
#[derive(Serialize, Deserialize)]
struct RevocationMark {
    token_id: String,
}

impl Record for RevocationMark {
    const TYPE: &'static str = "revoked_token";
}

/// The part of a token's record that its mark needs.
#[derive(Deserialize)]
struct TokenDigest {
    digest: Digest,
}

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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    doc: TokenDoc,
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
        let mut doc = self.token_doc(&record, token);
        doc.home = Some(self.key.digest(home.place.as_bytes()).short());
        doc.directory_id = Some(home.id.clone());
        let known = self.reader.find_object(None, tokens::TYPE, &digest_key(&doc.digest)).await?;
        let is_known = known.is_some();
        // A damaged record is registered again, which replaces it.
        if matches!(TokenDoc::decode_found(known), Ok(Some(known)) if known.doc == doc) {
            return Ok(None);
        }
        Ok(Some(AdminToken { doc, is_new_directory: home.is_new, is_known }))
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
        let Self { doc, is_new_directory, .. } = self;
        if tx.get(&mark_id(&doc.digest))?.is_some() {
            return Ok(Registration::Revoked);
        }
        if let Some(known) = tx.find(None, tokens::TYPE, &digest_key(&doc.digest))? {
            let id = known.id.clone();
            doc.update(tx, &known.into())?;
            return Ok(Registration::Accepted { id, replaced: Vec::new() });
        }
        let all = admin_tokens(tx)?;
        // A `predecessor` is an earlier directory in the same place; `replaced` are this directory's own earlier
        // tokens.
        let predecessor = all.iter().rev().find(|other| is_new_directory && other.doc.home == doc.home);
        let replaced: Vec<_> =
            all.iter().filter(|other| other.doc.directory_id == doc.directory_id).collect();
        // Keys name their creator by id, so reusing the predecessor's id keeps them working. Only a store's very first
        // token gets the plain id.
        let id = if let Some(predecessor) = predecessor {
            predecessor.id.clone()
        } else if !all.is_empty() || tx.list(&RevocationMark::query().page(1, 0))?.total > 0 {
            format!("{ADMIN}_{}", hex(&random_bytes::<8>()))
        } else {
            ADMIN.to_owned()
        };
        for earlier in replaced.iter().copied().chain(predecessor) {
            revoke(tx, &earlier.id)?;
        }
        doc.insert(tx, &id, None)?;
        let replaced =
            replaced.iter().map(|earlier| earlier.id.clone()).filter(|earlier| *earlier != id).collect();
        Ok(Registration::Accepted { id, replaced })
    }
}

/// Revokes any token for good, even a damaged one. Returns whether it existed.
///
/// # Errors
/// A fault of the store.
pub fn revoke(tx: &mut dyn DomainTx, id: &str) -> Result<bool, DomainError> {
    let Some(object) = tx.get(id)? else { return Ok(false) };
    if is_admin_id(id)
        && let Ok(TokenDigest { digest }) = object.decode()
    {
        RevocationMark { token_id: id.to_owned() }.insert(tx, &mark_id(&digest), None)?;
    }
    tx.delete(id)
}

/// The id of the revocation mark for the token with this digest.
fn mark_id(digest: &Digest) -> String {
    format!("revoked_{}", digest.hex())
}

/// The tokens of all data directories, oldest first.
fn admin_tokens(tx: &mut dyn DomainTx) -> Result<Vec<StoredRecord<TokenDoc>>, DomainError> {
    let mut found = Vec::new();
    for offset in (0..).step_by(BATCH) {
        let page = tx.list(&TokenDoc::query().page(BATCH, offset))?.items;
        if page.is_empty() {
            break;
        }
        // Other tokens are not decoded, so that a damaged one does not lock the operator out.
        for object in page.into_iter().filter(|object| is_admin_id(&object.id)) {
            let token = TokenDoc::decode(object)?;
            if token.doc.made_by.is_none() {
                found.push(token);
            }
        }
    }
    Ok(found)
}
