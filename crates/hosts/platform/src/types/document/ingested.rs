//! Documents whose text comes from an uploaded file. The agent runtime extracts it; these functions keep the
//! document, its file, its chunks and its queue entry in step.
//!
//! A stored document has its user's `properties`, and a system part. `key` is the installation's encryption key.

use super::{CONTENT, FILE_ID, chunks, config_of, file, text_of, write_chunks};
use crate::automation::queue::{self, Kind};
use crate::definition::{Env, PlatformCatalog};
use crate::document::{Document, FILE_DOCUMENT};
use crate::draft::CHANGED_BY;
use crate::findings::{Findings, Refusal};
use crate::ids::new_id;
use crate::node::Node;
use crate::properties::{Completeness, check_properties};
use crate::rewrite::{clear, rewrite};
use formwork_core_model::{ActorId, Json};
use formwork_store_core::{DomainError, DomainTx, NewObject, StoredObject, UnreadableRecord, encode_over};
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};

/// The key of the [`Ingestion`] in a document's system part.
const STATE: &str = "ingestion";
/// All chunks are written in one transaction, so their number and bytes are limited.
const MOST_CHUNKS: usize = 20_000;
const MOST_CHUNK_BYTES: usize = 32 << 20;

/// How far an ingestion is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// It is in the queue.
    Pending,
    /// A process or a converter works on it.
    Processing,
    /// The document has its text.
    #[default]
    Ready,
    /// The last attempt failed. The text of an earlier one stays.
    Failed,
}

/// The state of an ingested document.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Ingestion {
    /// How far it is.
    pub status: Status,
    /// The file's media type.
    pub content_type: String,
    /// The code of the last failure.
    pub error: Option<String>,
    /// Its message.
    pub error_message: Option<String>,
    /// How many pages have text.
    pub total_pages: Option<usize>,
    /// The pages that have none, from 1.
    pub skipped_pages: Vec<usize>,
    /// The runtime's state of the open attempt; null if there is none.
    pub attempt: Json,
}

impl Ingestion {
    /// The state of a document; `None` if it was created from a text.
    pub fn from_document(document: &StoredObject) -> Result<Option<Self>, UnreadableRecord> {
        Option::deserialize(&document.doc["system"][STATE])
            .map_err(|_| UnreadableRecord::at(document, "system.ingestion"))
    }

    /// The state in a system part; `None` if there is none or it cannot be decoded.
    pub(super) fn within(system: &Map<String, Json>) -> Option<Self> {
        Self::deserialize(system.get(STATE)?).ok()
    }

    /// Whether a document's system part has a state, even one that cannot be decoded.
    pub(super) fn is_within(system: &Map<String, Json>) -> bool {
        system.get(STATE).is_some_and(|state| !state.is_null())
    }

    /// The error for a document whose state cannot be decoded.
    pub(super) fn damaged(document: &str) -> UnreadableRecord {
        UnreadableRecord {
            id: document.to_owned(),
            type_name: "document".to_owned(),
            member: Some("system.ingestion".to_owned()),
            remedy: "delete the document, and ingest its file again",
        }
    }

    /// The same state after its attempt has ended.
    #[must_use]
    pub fn ended(self, failure: Option<(String, String)>) -> Self {
        let status = if failure.is_some() { Status::Failed } else { Status::Ready };
        let (error, error_message) = failure.unzip();
        Self { status, error, error_message, attempt: Json::Null, ..self }
    }

    /// Puts it into a document's system part. Without an attempt the document leaves the queue.
    pub(super) fn put(
        &self,
        tx: &mut dyn DomainTx,
        id: &str,
        system: &mut Map<String, Json>,
    ) -> Result<(), DomainError> {
        let state = encode_over(self, system.get(STATE).unwrap_or(&Json::Null));
        system.insert(STATE.to_owned(), state);
        match self.status {
            Status::Pending => queue::push(tx, Kind::Ingestion, id),
            Status::Processing => Ok(()),
            Status::Ready | Status::Failed => queue::remove(tx, id),
        }
    }

    /// Makes this the state of a document.
    pub fn save(
        &self,
        tx: &mut dyn DomainTx,
        env: Env<'_>,
        document: &StoredObject,
    ) -> Result<StoredObject, DomainError> {
        let mut system = Document::from_object(document)?.system;
        self.put(tx, &document.id, &mut system)?;
        rewrite(tx, env, document, |stored| stored.system = system)
    }
}

/// Validates the given properties of a document. Required ones may be missing.
pub(crate) fn check(catalog: &PlatformCatalog, properties: &Json) -> Result<(), DomainError> {
    let entry = catalog.require("document")?;
    let mut findings = Findings::default();
    check_properties(entry, Node::Plain(properties), Completeness::Partial, &mut findings);
    entry.kind().check(Node::Plain(properties), &mut findings);
    Ok(findings.refuse()?)
}

/// Creates a document without text over a file that has none yet, and moves the file to the document's path.
pub fn create(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    source: &StoredObject,
    mut properties: Json,
    state: &Ingestion,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    let entry = env.catalog.require("document")?;
    // The document is inserted directly, so nulls are dropped and defaults are added here.
    if let Some(members) = properties.as_object_mut() {
        members.retain(|_, value| !value.is_null());
        for (name, property) in &entry.stored_schema().properties {
            if let Some(default) = &property.default {
                members.entry(name.to_string()).or_insert_with(|| default.clone());
            }
        }
    }
    check(env.catalog, &properties)?;
    properties[CONTENT] = json!("");
    let id = new_id(entry.definition().id_prefix);
    // The uploaded file becomes the document's backing file.
    let source = rewrite(tx, env, source, |stored| {
        stored.system.insert(FILE_DOCUMENT.to_owned(), json!(id));
        place(stored, text_of(&properties, "path"));
    })?;
    let mut system = Map::new();
    system.insert(FILE_ID.to_owned(), json!(source.id));
    system.insert("size".to_owned(), source.doc["properties"]["size"].clone());
    system.insert(CHANGED_BY.to_owned(), actor.as_str().into());
    state.put(tx, &id, &mut system)?;
    let links = entry.links(&properties, &system);
    let doc = Document { properties, sealed: Vec::new(), system }.to_json();
    tx.insert(NewObject {
        id,
        type_name: entry.name().to_owned(),
        project: source.project,
        doc,
        keys: Vec::new(),
        links,
    })
}

/// Gives a file the path of its document. Its type and size stay those of its own bytes.
pub(super) fn place(stored: &mut Document, path: Option<&str>) {
    let (prefix, filename) = path.map(file::parts_of).unzip();
    for (name, value) in [("prefix", prefix), ("filename", filename)] {
        clear(stored, name);
        if let Some(value) = value {
            stored.properties[name] = json!(value);
        }
    }
    let path = file::path_of(&stored.properties);
    file::put_path(&mut stored.system, path.as_deref());
}

/// Stores a document's extracted text and the property values in `changes`, then splits the text into chunks with the
/// resulting chunk settings. A form feed in the text ends a page. If validation fails, nothing has been written.
pub fn finish(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    document: &StoredObject,
    text: String,
    changes: &Json,
    state: &Ingestion,
) -> Result<StoredObject, DomainError> {
    check(env.catalog, changes)?;
    let mut stored = Document::from_object(document)?;
    let changes = changes.as_object().cloned().unwrap_or_default();
    for (name, value) in changes.into_iter().chain([(CONTENT.to_owned(), Json::String(text))]) {
        clear(&mut stored, &name);
        stored.properties[name.as_str()] = value;
    }
    // The limits are checked before the first write.
    let cut =
        chunks::cut(text_of(&stored.properties, CONTENT).unwrap_or_default(), config_of(&stored.properties));
    if cut.len() > MOST_CHUNKS || cut.iter().map(|chunk| chunk.text.len()).sum::<usize>() > MOST_CHUNK_BYTES {
        let message = format!(
            "The text would have more than {MOST_CHUNKS} chunks, or 32 MiB of them. Raise `chunk_size` or lower `chunk_overlap`"
        );
        return Err(Refusal::invalid(message).into());
    }
    let project =
        document.project.as_ref().ok_or_else(|| DomainError::NotFound { id: document.id.clone() })?;
    // `false`: extracted text is not a secret.
    write_chunks(tx, env.key, project, &document.id, &stored.properties, false)?;
    state.put(tx, &document.id, &mut stored.system)?;
    rewrite(tx, env, document, |old| *old = stored)
}
