//! Sign-ins that have begun. They are stored, so that each step may reach another server.
//!
//! Anyone can begin one, so they expire and are limited in number. A record holds only digests of the secrets that lead
//! to it.

use super::{Destination, LINK_SECONDS};
use formwork_core_model::{ActorId, ErrorCode, Json, Timestamp};
use formwork_identity::Person;
use formwork_secret::hex;
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_services::records::ids;
use formwork_services::services::Services;
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, Record, Store, StoredRecord, UniqueKey};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const TYPE: &str = "sign_in";
/// How long each stage may take.
pub(super) const LIFETIME_SECONDS: u64 = 10 * 60;
/// The most unfinished sign-ins from one address. More are refused.
const MAX_PER_SOURCE: usize = 100;
/// The most unfinished sign-ins in total. A further one ends the oldest, so that many addresses cannot keep others out.
const MAX_TOTAL: usize = 5_000;
/// How many of the oldest are checked for expiry when one is added. It is more than one, so they cannot pile up.
const PRUNED_BY_EACH: usize = 16;

/// The step that a sign-in waits for.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Stage {
    /// A browser is at the provider with this id.
    AtProvider { provider: String, destination: Destination },
    /// A browser has come back, and its person may confirm the code of a CLI.
    Activating(Person),
    /// A CLI waits for a person.
    Waiting,
    /// This person has confirmed the CLI's code.
    Confirmed(Person),
    /// A person has declined the CLI's code.
    Declined,
    /// A link waits for a browser. `from` is the login that made it; `None` for a data directory's token.
    Link { actor: ActorId, from: Option<String> },
}

/// A stored sign-in.
pub(super) type SignInRecord = StoredRecord<SignInDoc>;

/// The document of a sign-in.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct SignInDoc {
    id: String,
    pub(super) stage: Stage,
    /// The address that began it.
    pub(super) source: String,
    expires_at: Timestamp,
    keys: Vec<UniqueKey>,
}

impl Record for SignInDoc {
    const TYPE: &'static str = TYPE;
    const REMEDY: &'static str = "sign in again";

    /// The digests of the secrets by which the sign-in is found.
    fn keys(&self) -> Vec<UniqueKey> {
        self.keys.clone()
    }

    /// Indexes the sign-in by its source address, for the limit on each address.
    fn links(&self) -> Vec<Link> {
        vec![source_link(&self.source)]
    }
}

/// Reads and writes the records.
pub(super) struct UnfinishedSignIns {
    services: Arc<Services>,
    store: Arc<dyn Store>,
}

impl UnfinishedSignIns {
    pub(super) fn new(services: &Arc<Services>, store: &Arc<dyn Store>) -> Self {
        Self { services: services.clone(), store: store.clone() }
    }

    /// The key under which a secret of some kind leads to its record.
    pub(super) fn key(&self, kind: &str, secret: &str) -> UniqueKey {
        let digest = self.services.key.token(&[b"sign-in", kind.as_bytes(), secret.as_bytes()]);
        UniqueKey { key: kind.to_owned(), value: hex(&digest) }
    }

    /// Stores a new sign-in.
    ///
    /// # Errors
    /// `RATE_LIMITED` if its source has too many.
    pub(super) async fn begin(
        &self,
        stage: Stage,
        keys: Vec<UniqueKey>,
        source: &str,
    ) -> Result<(), ControlError> {
        let now = self.services.clock.now();
        let seconds = if matches!(stage, Stage::Link { .. }) { LINK_SECONDS } else { LIFETIME_SECONDS };
        let expires_at = now.plus(seconds * 1_000);
        let record = SignInDoc { id: ids::mint(TYPE), stage, source: source.to_owned(), expires_at, keys };
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            make_room(tx, &record.source, now)?;
            record.insert(tx, &record.id, None).map(|()| Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Ok(())
    }

    /// The sign-in with this key, unless it has expired.
    pub(super) async fn find(&self, key: &UniqueKey) -> Result<Option<SignInRecord>, ControlError> {
        let found = SignInDoc::find(&*self.services.reader, None, key).await?;
        Ok(found.filter(|record| self.services.clock.now() < record.doc.expires_at))
    }

    /// Deletes a sign-in. Of several requests that do so at once, only one gets `true`.
    pub(super) async fn end(&self, record: &SignInRecord) -> Result<bool, ControlError> {
        let id = record.id.clone();
        let job = Box::new(move |tx: &mut dyn DomainTx| tx.delete(&id).map(Json::Bool));
        Ok(self.store.domain(None, None, job).await? == Json::Bool(true))
    }

    /// Ends one sign-in and stores the new stage of another. Returns `false`, and changes nothing, if either has moved
    /// on.
    pub(super) async fn hand_over(
        &self,
        ended: &SignInRecord,
        changed: SignInRecord,
    ) -> Result<bool, ControlError> {
        let ended = ended.id.clone();
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            let is_as_read =
                tx.get(&changed.id)?.map(|object| object.version) == Some(changed.original.version());
            if !is_as_read || !tx.delete(&ended)? {
                return Ok(Json::Bool(false));
            }
            changed.update(tx).map(|()| Json::Bool(true))
        });
        Ok(self.store.domain(None, None, job).await? == Json::Bool(true))
    }
}

/// The index entry that all sign-ins from one address share.
fn source_link(source: &str) -> Link {
    Link { field: "source".to_owned(), to: format!("sign-ins from {source}") }
}

/// Deletes expired records, and enforces both limits.
fn make_room(tx: &mut dyn DomainTx, source: &str, now: Timestamp) -> Result<(), DomainError> {
    let oldest_few = SignInDoc::query().page(PRUNED_BY_EACH, 0);
    let of_source = oldest_few.clone().linked(source_link(source));
    if let Some(oldest) = prune(tx, &of_source, now, MAX_PER_SOURCE)? {
        let seconds = (oldest.expires_at.0 - now.0).div_euclid(1_000) + 1;
        return Err(DomainError::Refused {
            code: ErrorCode::RateLimited.as_str().to_owned(),
            message: format!(
                "Too many unfinished sign-ins from this address. Try again in {seconds} seconds."
            ),
            meta: Some(serde_json::json!({ "retry_after_seconds": seconds })),
        });
    }
    if let Some(oldest) = prune(tx, &oldest_few, now, MAX_TOTAL)? {
        tx.delete(&oldest.id)?;
    }
    Ok(())
}

/// Deletes the expired and the damaged records at the start of a list. If at least `most` records remain, returns the
/// oldest of them.
fn prune(
    tx: &mut dyn DomainTx,
    query: &ListQuery,
    now: Timestamp,
    most: usize,
) -> Result<Option<SignInDoc>, DomainError> {
    let page = tx.list(query)?;
    let mut total = page.total;
    for object in page.items {
        let record = reported(SignInDoc::from_document(&object.id, &object.doc));
        if let Some(oldest) = record.filter(|record| now < record.expires_at) {
            return Ok((total >= most).then_some(oldest));
        }
        tx.delete(&object.id)?;
        total -= 1;
    }
    Ok(None)
}
