//! The records of logins. A login is a random token, stored as a keyed digest with an expiry.
//!
//! A login's holder is a user, the sign-on rule that a CI job acts as, or a data directory's admin token.

use crate::sign_on::SignedOn;
use crate::{Authenticator, IdentityError};
use formwork_model::{ActorId, Secret, Timestamp};
use formwork_secret::{hex, random_bytes};
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, NewObject, Record, UniqueKey};
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

/// The object type of the records.
pub const TYPE: &str = "login";
/// The start of every login's token.
pub(crate) const PREFIX: &str = "fwl_";
/// The link of a login to its user or rule.
const HOLDER: &str = "holder";
const HOUR_MILLIS: u64 = 60 * 60 * 1_000;
/// The most logins of one user or rule. A further one ends the oldest.
const MOST_OF_HOLDER: usize = 1_000;
/// How many of the oldest logins are checked for expiry when one is added. It is more than one, so they cannot pile up.
const PRUNED_BY_EACH: usize = 16;
/// How many logins are read at a time.
pub const BATCH: usize = 200;

/// How the holder of a login proved who they are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Proof {
    /// A user's password.
    Password,
    /// A person's token from an identity provider.
    Person(SignedOn),
    /// The token of a CI job.
    Job(SignedOn),
    /// A link to the console. The login has the permissions of the credential that made the link, and ends with it.
    Link {
        /// A person's login, which is not itself from a link; `None` for the data directory's token that is the holder.
        from: Option<String>,
    },
}

impl Proof {
    /// How long a login lasts: a working day for a person, and an hour for a job.
    fn lifetime_millis(&self) -> u64 {
        match self {
            Self::Password | Self::Person(_) | Self::Link { .. } => 12 * HOUR_MILLIS,
            Self::Job(_) => HOUR_MILLIS,
        }
    }
}

/// A login, without its token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginRecord {
    /// Its id (`login_…`).
    pub id: String,
    /// The user, or the sign-on rule that a CI job acts as.
    pub actor: ActorId,
    /// How it was obtained.
    pub proof: Proof,
    /// The address that asked for it.
    pub source: String,
    /// When it was issued.
    pub created_at: Timestamp,
    /// When it ends.
    pub expires_at: Timestamp,
    /// Identifies the key of its digest. Once that key is replaced, no token leads to this record.
    key: String,
}

impl Record for LoginRecord {
    const TYPE: &'static str = TYPE;
    const REMEDY: &'static str = "end it with `formwork delete-login`";

    /// Links the login to its holder, so that a holder's logins can be listed.
    fn links(&self) -> Vec<Link> {
        vec![holder_link(&self.actor)]
    }
}

/// A new login with its token, which is stored nowhere.
#[derive(Debug)]
pub struct IssuedLogin {
    /// The login.
    pub record: LoginRecord,
    /// The bearer token.
    pub token: Secret<String>,
}

/// The token of a login whose holder is determined only in the transaction that stores it.
pub struct PendingLogin {
    id: String,
    digest: UniqueKey,
    key: String,
    source: String,
    now: Timestamp,
}

impl PendingLogin {
    /// Stores the login, and deletes some that have expired.
    ///
    /// # Errors
    /// A fault of the store.
    pub fn store(
        self,
        tx: &mut dyn DomainTx,
        actor: ActorId,
        proof: Proof,
    ) -> Result<LoginRecord, DomainError> {
        let Self { id, digest, key, source, now } = self;
        prune(tx, now, PRUNED_BY_EACH, 0)?;
        // At the holder's limit, the oldest login makes room.
        let held = tx.list(&query(Some(&actor), 1, 0))?;
        if held.total >= MOST_OF_HOLDER
            && let Some(oldest) = held.items.first()
        {
            tx.delete(&oldest.id)?;
        }
        let mut expires_at = now.plus(proof.lifetime_millis());
        // A login from a console link ends no later than the login that made the link.
        if let Proof::Link { from: Some(origin) } = &proof {
            let origin = LoginRecord::load_in(tx, origin)?;
            expires_at = expires_at.min(origin.map_or(now, |origin| origin.doc.expires_at));
        }
        let record = LoginRecord { id, actor, proof, source, created_at: now, expires_at, key };
        // The digest of the token is only a key, and no part of the document.
        tx.insert(NewObject { keys: vec![digest], ..record.new_object(&record.id, None) })?;
        Ok(record)
    }
}

impl Authenticator {
    /// Generates the token of a new login.
    pub fn new_login(&self, id: String, source: &str, now: Timestamp) -> (PendingLogin, Secret<String>) {
        let token = Secret::new(format!("{PREFIX}{}", hex(&random_bytes::<32>())));
        let digest = self.login_digest(token.expose());
        (PendingLogin { id, digest, key: self.login_key_id(), source: source.to_owned(), now }, token)
    }

    /// Whether a login has neither expired nor been ended by a new key or by turning passwords off.
    pub fn is_current(&self, login: &LoginRecord, now: Timestamp) -> bool {
        now < login.expires_at
            && login.key == self.login_key_id()
            && (login.proof != Proof::Password || self.accepts_passwords())
    }

    /// The login whose proof counts for this one: the one that made its link, or else itself. `None` if either has
    /// ended.
    ///
    /// # Errors
    /// Faults of the store.
    pub async fn proving_login(
        &self,
        login: LoginRecord,
        now: Timestamp,
    ) -> Result<Option<LoginRecord>, IdentityError> {
        if !self.is_current(&login, now) {
            return Ok(None);
        }
        let Proof::Link { from: Some(origin) } = &login.proof else { return Ok(Some(login)) };
        let origin = LoginRecord::load(&*self.reader, origin).await?.map(|origin| origin.doc);
        Ok(origin.filter(|origin| self.is_current(origin, now)))
    }

    /// The record of a login's token. An attacker cannot compute the digest, so the lookup's timing tells nothing.
    pub(crate) async fn login_of(
        &self,
        bearer: &Secret<String>,
    ) -> Result<Option<LoginRecord>, IdentityError> {
        let found = LoginRecord::find(&*self.reader, None, &self.login_digest(bearer.expose())).await?;
        Ok(found.map(|login| login.doc))
    }

    /// The key under which a login's token is stored. Unlike the digests of tokens and API keys, it changes with the
    /// instance key, so a rotation ends all logins.
    fn login_digest(&self, token: &str) -> UniqueKey {
        UniqueKey { key: "digest".to_owned(), value: hex(&self.login_mac(token)) }
    }

    /// A fingerprint of the current login key, by which logins under an earlier key are recognised.
    fn login_key_id(&self) -> String {
        hex(&self.login_mac("key id")[..8])
    }

    /// The HMAC-SHA-256 of a text under the login key.
    fn login_mac(&self, text: &str) -> [u8; 32] {
        let mut mac =
            Hmac::<Sha256>::new_from_slice(self.login_key()).expect("HMAC takes a key of any length");
        mac.update(text.as_bytes());
        mac.finalize().into_bytes().into()
    }
}

/// A page of the logins of one user or rule, or of all, oldest first.
pub fn query(holder: Option<&ActorId>, limit: usize, offset: usize) -> ListQuery {
    LoginRecord::query().linked(holder.map(holder_link)).page(limit, offset)
}

fn holder_link(holder: &ActorId) -> Link {
    Link { field: HOLDER.to_owned(), to: holder.to_string() }
}

/// Deletes the expired and the damaged logins of one page. Returns how many of that page stay.
///
/// # Errors
/// A fault of the store.
pub fn prune(
    tx: &mut dyn DomainTx,
    now: Timestamp,
    limit: usize,
    offset: usize,
) -> Result<usize, DomainError> {
    let mut kept = 0;
    for object in tx.list(&query(None, limit, offset))?.items {
        match LoginRecord::from_document(&object.id, &object.doc) {
            Ok(login) if now < login.expires_at => {
                kept += 1;
                continue;
            }
            Ok(_) => {}
            Err(error) => tracing::warn!(%error, "deleting a login that cannot be read"),
        }
        tx.delete(&object.id)?;
    }
    Ok(kept)
}

/// Deletes all logins of a user or rule.
///
/// # Errors
/// A fault of the store.
pub fn end_all_of(tx: &mut dyn DomainTx, holder: &ActorId) -> Result<(), DomainError> {
    loop {
        let page = tx.list(&query(Some(holder), BATCH, 0))?.items;
        if page.is_empty() {
            return Ok(());
        }
        for login in page {
            tx.delete(&login.id)?;
        }
    }
}
