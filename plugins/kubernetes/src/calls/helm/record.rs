//! The Secret in which a phase stores its hooks and their progress. They are stored in the cluster because a delete and
//! a poll are sent no properties.

use crate::calls::wait::now;
use crate::calls::{collection, delete, find, resolve};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::phase::Spec;
use crate::object::{Identity, MANAGER, text};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use formwork_core_model::Json;
use kube::core::params::{Patch, PatchParams};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::io::Read as _;

/// The largest record, ours or Helm's, after decompression.
const MAX_RECORD_BYTES: u64 = 64 << 20;

/// The stored state of one phase.
#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) spec: Spec,
    /// The declaration without its secrets.
    pub(super) answer: Json,
    /// Those secrets, which the server's messages can quote.
    pub(super) secrets: Vec<Json>,
    /// The client token and the operation of the last write.
    pub(super) token: Option<String>,
    pub(super) operation: Option<String>,
    /// Whether the install hooks have succeeded.
    pub(super) is_installed: bool,
    /// Whether the resource was deleted only to be created again.
    pub(super) is_replaced: bool,
    /// The operation that took the release over from Helm.
    pub(super) taken_over_in: Option<String>,
    /// The operation that deleted the release's last phase and left its objects, which the first one must not forget.
    #[serde(default)]
    pub(super) left_objects_in: Option<String>,
    /// The run that is in progress, or that failed.
    pub(super) run: Option<Run>,
}

/// One pass through the hooks of an event.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Run {
    /// Marks the objects that it has created.
    pub(super) id: String,
    pub(super) event: String,
    /// The number of hooks that have succeeded.
    pub(super) done: usize,
    /// The object of the next hook, once it is created.
    pub(super) uid: Option<String>,
    /// When that hook began, in seconds since 1970.
    pub(super) since: u64,
    pub(super) failure: Option<String>,
}

impl Run {
    pub(super) fn new(event: &str) -> Self {
        let id = formwork_secret::hex(&formwork_secret::random_bytes::<8>());
        Self { id, event: event.to_owned(), done: 0, uid: None, since: now(), failure: None }
    }

    /// The same run after an interruption, with its timeout restarted.
    pub(super) fn resumed(self) -> Self {
        Self { since: now(), ..self }
    }
}

/// The Secret that stores a phase's record.
fn secret_of(phase: &Identity) -> Identity {
    Identity::new("v1", "Secret", &phase.namespace, &format!("formwork.helm.{}", phase.name))
}

/// Compresses JSON, and encodes it in base64.
pub(super) fn packed(value: &Json, compression: Compression) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    GzEncoder::new(value.to_string().as_bytes(), compression)
        .read_to_end(&mut bytes)
        .map_err(|error| Failure::new(Cause::Invalid, error.to_string()))?;
    Ok(STANDARD.encode(bytes))
}

/// Reads JSON that is compressed and in base64.
pub(super) fn unpacked<T: DeserializeOwned>(encoded: &[u8]) -> Option<T> {
    let mut text = Vec::new();
    GzDecoder::new(&STANDARD.decode(encoded).ok()?[..]).take(MAX_RECORD_BYTES).read_to_end(&mut text).ok()?;
    serde_json::from_slice(&text).ok()
}

/// Creates or replaces a Secret of a type that discovery skips.
pub(super) async fn put(
    session: &Session,
    secret: &Identity,
    labels: Json,
    data: Json,
) -> Result<(), Failure> {
    let manifest = json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": secret.name, "labels": labels},
        "type": crate::object::RECORD_TYPE,
        "data": data,
    });
    let secrets = collection(&resolve(session, secret).await?, &secret.namespace);
    let parameters = PatchParams::apply(MANAGER).force();
    session.send(secrets.patch(&secret.name, &parameters, &Patch::Apply(manifest))).await.map(drop)
}

impl Record {
    /// The record of a phase that has not been written.
    pub(super) fn new(spec: Spec) -> Self {
        Self {
            spec,
            answer: Json::Null,
            secrets: Vec::new(),
            token: None,
            operation: None,
            is_installed: false,
            is_replaced: false,
            taken_over_in: None,
            left_objects_in: None,
            run: None,
        }
    }

    /// Reads a phase's record from its Secret; `None` if there is none.
    pub(super) async fn load(session: &Session, phase: &Identity) -> Result<Option<Self>, Failure> {
        let secret = secret_of(phase);
        let Some(found) = find(session, &secret).await? else { return Ok(None) };
        let unreadable =
            || Failure::new(Cause::Invalid, format!("{secret} is not a record that Formwork can read"));
        unpacked(text(&found.live["data"]["record"]).as_bytes()).map(Some).ok_or_else(unreadable)
    }

    /// Writes the record to the phase's Secret, as compressed JSON.
    pub(super) async fn save(&self, session: &Session, phase: &Identity) -> Result<(), Failure> {
        let data = json!({"record": packed(&json!(self), Compression::fast())?});
        put(session, &secret_of(phase), json!({"owner": "formwork"}), data).await
    }

    pub(super) async fn remove(session: &Session, phase: &Identity) -> Result<(), Failure> {
        delete(session, &secret_of(phase)).await.map(drop)
    }
}
