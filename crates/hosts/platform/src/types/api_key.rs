//! `api_key`: a credential for a program. The key is returned once, when it is created over REST, and only its keyed
//! digest is stored.

use super::check_texts;
use crate::definition::{Definition, Extra, PlatformType, WriteContext};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::route::{RestRoute, UpdateMode};
use crate::types::{array, text};
use crate::view::iso;
use formwork_core_model::{
    ActorId, Digest, ErrorCode, InstanceKey, Json, Kind, Path, ProjectId, PropertySchema, Timestamp,
};
use formwork_secret::{Secret, hex, random_bytes};
use formwork_store_core::{
    DomainError, DomainTx, Reader, Record, StoreError, StoredObject, UniqueKey, UnreadableRecord,
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};

pub(crate) struct ApiKey;

const NAME: &str = "api_key";
const KEY: &str = "key";
const USER_ID: &str = "user_id";
const KEY_PREFIX: &str = "key_prefix";
const EXPIRES_IN: &str = "expires_in";
const EXPIRES_AT: &str = "expires_at";
/// The longest lifetime, in seconds: ten years.
const MAX_LIFETIME: u64 = 3_650 * 86_400;
/// How much of a key is shown.
const SHOWN: usize = 8;

const DIGEST: &str = "digest";

static ROUTE: RestRoute = RestRoute {
    type_name: NAME,
    path: "/api-keys",
    id_param: "api_key_id",
    module: "api-keys",
    create: Some("CreateApiKey"),
    list: "ListApiKeys",
    get: "GetApiKey",
    update: Some("UpdateApiKey"),
    delete: Some("DeleteApiKey"),
    update_modes: &[UpdateMode::Put],
    ..RestRoute::USUAL
};

static EXTRAS: [Extra; 4] = [
    Extra::new(USER_ID, "string").never_null(),
    Extra::new(KEY_PREFIX, "string").never_null(),
    Extra::new(EXPIRES_AT, "string").computed(|system| json!(expires_at(system).map(iso))),
    // It depends on the key's owner, so the server fills it in.
    Extra::new("status", "string").computed(|_| Json::Null),
];

fn expires_at(system: &Map<String, Json>) -> Option<Timestamp> {
    system.get(EXPIRES_AT)?.as_i64().map(Timestamp)
}

/// Parses the `expires_in` of a key or token, and returns milliseconds.
///
/// # Errors
/// The message for a text that is not a duration, or is out of range.
pub fn credential_lifetime(text: &str) -> Result<u64, &'static str> {
    let seconds = formwork_core_model::parse_duration(text).map(|lifetime| lifetime.as_secs());
    let seconds = seconds.filter(|seconds| (1..=MAX_LIFETIME).contains(seconds));
    seconds
        .map(|seconds| seconds * 1_000)
        .ok_or("`expires_in` must be a duration from `1s` to `3650d`, such as `12h` or `90d`")
}

impl PlatformType for ApiKey {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let fixed = |doc: &str| PropertySchema::new(Kind::String, doc).nullable().create_only();
        Definition {
            title: "API key",
            noun: "API key",
            id_prefix: "key",
            doc: "A credential that a program uses on behalf of its creator.",
            properties: vec![
                ("name", text("Its name, which need not be unique.").required()),
                (
                    "policy_ids",
                    array("The policies that limit it, within its owner's permissions.")
                        .refers_to("policy")
                        .shaped(super::texts())
                        .default(json!([])),
                ),
            ],
            srn_type: "api_key",
            extra_fields: &EXTRAS,
            // The policy ids cannot be secret.
            // Authorisation reads them without decrypting.
            non_secret_properties: &["policy_ids"],
            // Adds the lifetime and the service account, which templates cannot declare. Both are immutable, so a key can
            // neither extend its life nor change its owner. The caller's right to use the service account is checked before
            // the request gets here.
            rest_properties: vec![
                (
                    EXPIRES_IN,
                    fixed("How long it lasts, such as `12h` or `90d`. By default it never expires."),
                ),
                (
                    ApiKeyRecord::SERVICE_ACCOUNT,
                    fixed("The service account that it belongs to, in place of its creator."),
                ),
            ],
            ..Definition::usual(&ROUTE)
        }
    }

    /// A non-empty list of policies limits a key, so clearing it widens the key's permissions.
    fn imposes_limit(&self, property: &str, value: &Json) -> bool {
        property == "policy_ids" && super::has_items(value)
    }

    /// Checks that the policy ids are strings, and that `expires_in` is a duration within range.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        check_texts(properties.member("policy_ids"), &Path::of(["policy_ids"]), findings);
        if let Some(Err(message)) =
            properties.member(EXPIRES_IN).and_then(Node::text).map(credential_lifetime)
        {
            findings.error(ErrorCode::InvalidValue, Path::of([EXPIRES_IN]), message);
        }
    }

    /// Warns that a key which a template declares is unusable, because its value is never returned.
    fn warn_when_declared(&self, findings: &mut Findings) {
        let message = "No response or output shows the key of a declared `api_key`, so nothing can use it. Create a \
                       key with `create-api-key`";
        findings.warning(ErrorCode::InvalidValue, Path::root(), message);
    }

    /// On create, generates the key and stores its owner, expiry, prefix and digest. The owner is the service
    /// account, or else the caller, and the key never has more permissions than its owner.
    ///
    /// On update, lets only the owner change the policies: otherwise a limited key could lift its own limits.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        let account = context.after[ApiKeyRecord::SERVICE_ACCOUNT].as_str();
        if context.before.is_some() {
            let is_maker = context.system.get(USER_ID) == Some(&json!(context.actor));
            if context.changes("policy_ids") && !is_maker {
                let message = match account {
                    Some(_) => {
                        "The policies of a service account's key cannot be changed. Change the account's \
                                policies, or create a new key."
                    }
                    None => "Only who made an API key may change what it may do.",
                };
                return Err(Refusal::new(ErrorCode::Forbidden, message).into());
            }
            return Ok(());
        }
        let key = Secret::new(format!("sk_{}", hex(&random_bytes::<32>())));
        context.system.insert(USER_ID.to_owned(), json!(account.unwrap_or(context.actor.as_str())));
        if let Some(Ok(millis)) = context.after[EXPIRES_IN].as_str().map(credential_lifetime) {
            context.system.insert(EXPIRES_AT.to_owned(), json!(tx.now()?.plus(millis)));
        }
        context.system.insert(KEY_PREFIX.to_owned(), json!(&key.expose()[..SHOWN]));
        // The digest's record has no project (`None`), because a request is authenticated before one is known.
        let digest = context.env.key.digest(key.expose().as_bytes());
        KeyDigest { api_key_id: context.id.to_owned(), digest }.insert(
            tx,
            &digest_record_id(context.id),
            None,
        )?;
        context.reveal(KEY, key);
        Ok(())
    }

    /// Deletes the digest record by which authentication finds the key.
    fn clean_up_after_delete(&self, tx: &mut dyn DomainTx, object: &StoredObject) -> Result<(), DomainError> {
        tx.delete(&digest_record_id(&object.id)).map(drop)
    }

    /// The key itself is returned only in the response that creates it.
    fn list_revealed_fields(&self) -> &'static [&'static str] {
        &[KEY]
    }
}

/// The id of the record that holds a key's digest.
fn digest_record_id(id: &str) -> String {
    format!("{id}.{DIGEST}")
}

fn digest_key(digest: &Digest) -> UniqueKey {
    UniqueKey { key: DIGEST.to_owned(), value: digest.hex() }
}

/// The record by which a key is found. It is global, since whoever signs in names no project.
#[derive(Serialize, Deserialize)]
struct KeyDigest {
    api_key_id: String,
    digest: Digest,
}

impl Record for KeyDigest {
    const TYPE: &'static str = "api_key_digest";
    const REMEDY: &'static str = "revoke its key with `formwork delete-api-key`";

    fn keys(&self) -> Vec<UniqueKey> {
        vec![digest_key(&self.digest)]
    }
}

/// The parts of a key's document that authentication reads.
#[derive(Deserialize)]
struct KeyDocument {
    properties: KeyProperties,
    system: KeySystem,
}

#[derive(Deserialize)]
struct KeyProperties {
    policy_ids: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct KeySystem {
    user_id: ActorId,
    expires_at: Option<Timestamp>,
}

/// A key that somebody signed in with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiKeyRecord {
    /// Its id.
    pub id: String,
    /// Its service account, or who made it; what they may do is the most it may.
    pub owner: ActorId,
    /// The one project it is confined to.
    pub project: ProjectId,
    /// The policies that narrow it further; none is no narrowing. One that no longer exists allows
    /// nothing.
    pub policy_ids: Vec<String>,
    /// When it stops working.
    pub expires_at: Option<Timestamp>,
}

impl ApiKeyRecord {
    /// The object type of API keys.
    pub const TYPE: &str = NAME;
    /// The member of a request that names the service account of a new key.
    pub const SERVICE_ACCOUNT: &str = "service_account_id";

    /// The key in an object; `None` if it is no API key.
    ///
    /// # Errors
    /// The key is damaged.
    pub fn from_object(object: &StoredObject) -> Result<Option<Self>, UnreadableRecord> {
        if object.type_name != NAME {
            return Ok(None);
        }
        let KeyDocument { properties, system } = object.decode()?;
        Ok(Some(Self {
            id: object.id.clone(),
            owner: system.user_id,
            project: object.project.clone().ok_or_else(|| UnreadableRecord::at(object, "project"))?,
            policy_ids: properties.policy_ids.unwrap_or_default(),
            expires_at: system.expires_at,
        }))
    }
}

/// Finds the record of a key by its digest. `Platform::find_api_key` explains why the timing reveals nothing.
pub(crate) async fn find(
    reader: &dyn Reader,
    key: &InstanceKey,
    plain: &Secret<String>,
) -> Result<Option<ApiKeyRecord>, StoreError> {
    let digest = key.digest(plain.expose().as_bytes());
    let found = KeyDigest::find(reader, None, &digest_key(&digest)).await?;
    let Some(found) = found.filter(|found| found.doc.digest == digest) else { return Ok(None) };
    let Some(record) = reader.object(&found.doc.api_key_id).await? else { return Ok(None) };
    Ok(ApiKeyRecord::from_object(&record)?)
}
