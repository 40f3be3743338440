//! `document`: text with a backing file, split into chunks for search.

mod chunks;
pub(crate) mod ingested;

use super::{check_least, file};
use crate::definition::{Act, Definition, Dependents, Extra, Filter, PlatformType, WriteContext};
use crate::document::{Document as StoredForm, FILE_DOCUMENT};
use crate::findings::{Findings, Refusal};
use crate::ids::new_id;
use crate::node::Node;
use crate::rewrite::rewrite;
use crate::route::{RestRoute, UpdateMode};
use crate::tags;
use crate::types::{integer, object, text};
use chunks::{ChunkConfig, Strategy};
use formwork_core_model::{ErrorCode, ImmutableRule, InstanceKey, Json, Path, ProjectId};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, NewObject};
use ingested::Ingestion;
use serde_json::{Map, json};
use std::collections::BTreeSet;

pub(crate) struct Document;

const CHUNK: &str = "document_chunk";
const CONTENT: &str = "content";
const FILE: &str = "file";
/// Where the system part names the backing file.
const FILE_ID: &str = "file_id";
const DOCUMENT_LINK: &str = "document_id";
const CONTENT_TYPE: &str = "text/plain";
const DEFAULT_SIZE: usize = 1000;
const DEFAULT_OVERLAP: usize = 200;

static ROUTE: RestRoute = RestRoute {
    type_name: "document",
    path: "/documents",
    id_param: "document_id",
    module: "documents",
    create: Some("CreateDocument"),
    list: "ListDocuments",
    get: "GetDocument",
    update: Some("UpdateDocument"),
    delete: Some("DeleteDocument"),
    gated_as: &[
        ("GetDocumentTags", "documents:GetDocument"),
        ("ReplaceDocumentTags", "documents:UpdateDocument"),
        ("MergeDocumentTags", "documents:UpdateDocument"),
    ],
    update_modes: &[UpdateMode::Patch],
    list_filters: &["project_id", "path_prefix"],
    actions: &tags::actions(["GetDocumentTags", "ReplaceDocumentTags", "MergeDocumentTags"]),
    ..RestRoute::USUAL
};

/// The vectors that searches have stored for a document or a memory entry.
pub(super) const VECTORS: Dependents = Dependents::cascading("embedding", &["owner_id"]);

static DEPENDENTS: [Dependents; 2] = [Dependents::cascading(CHUNK, &[DOCUMENT_LINK]), VECTORS];

static EXTRAS: [Extra; 6] = [
    Extra::new("file_id", "string").never_null(),
    Extra::new("content_type", "string").never_null().computed(|system| {
        Ingestion::within(system).map_or(json!(CONTENT_TYPE), |ingestion| json!(ingestion.content_type))
    }),
    Extra::new("size", "integer").never_null(),
    Extra::new("status", "string").never_null().computed(|system| json!(state(system).status)),
    Extra::new("error", "string").computed(|system| json!(state(system).error)),
    Extra::new("error_message", "string").computed(|system| json!(state(system).error_message)),
];

/// A document's ingestion state. One that was created from a text is always ready: its chunks are written with it.
fn state(system: &Map<String, Json>) -> Ingestion {
    Ingestion::within(system).unwrap_or_default()
}

impl PlatformType for Document {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "document",
            noun: "Document",
            id_prefix: "doc",
            doc: "A text that agents can search, split into chunks.",
            properties: vec![
                ("content", text("The whole text.").required()),
                ("path", text("Its path among the project's files; unique.").nullable()),
                ("filename", text("The name of the backing file; cannot change.").nullable().create_only()),
                ("title", text("Its name.").nullable()),
                ("metadata", object("Anything else about it.").nullable()),
                ("tags", tags::property()),
                (
                    "chunk_strategy",
                    text("The unit of chunking: a page, the whole text, or a number of characters.")
                        .one_of(&["page", "whole", "size"])
                        .default("whole"),
                ),
                ("chunk_size", integer("Characters per chunk, for `size`.").default(DEFAULT_SIZE)),
                (
                    "chunk_overlap",
                    integer("Characters that a chunk shares with the one before.").default(DEFAULT_OVERLAP),
                ),
            ],
            // A path belongs to one document at a time, so the old one must go before the new one
            // can have it.
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            srn_type: "document",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            // The path, which is a unique key of the backing file, and the settings for chunking cannot be secret.
            non_secret_properties: &["path", "chunk_strategy", "chunk_size", "chunk_overlap"],
            // These name the object, so they must not contain invisible characters.
            name_properties: &["path", "filename", "title"],
            // The backing file is deleted with the document.
            owned_members: &[FILE_ID],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Reads, replaces or merges the tags.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        tags::act(tx, &act)
    }

    /// Checks the tags and the settings for chunking.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        tags::check(properties, findings);
        check_chunks(properties, findings);
    }

    /// Indexes the document under its backing file.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        super::queued::links(system, &[FILE_ID])
    }

    /// Creates or updates the backing file, and rewrites the chunks if the text or its chunking changes.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        match Ingestion::within(context.system) {
            Some(state) => follow_edit(tx, context, state)?,
            // Such a document was not created from a text, so its file must not be overwritten with one.
            None if Ingestion::is_within(context.system) => return Err(Ingestion::damaged(context.id).into()),
            None => write_file(tx, context)?,
        }
        if ["content", "chunk_strategy", "chunk_size", "chunk_overlap"]
            .iter()
            .any(|name| context.changes(name))
        {
            write_chunks(
                tx,
                context.env.key,
                context.project,
                context.id,
                context.after,
                context.is_secret(CONTENT),
            )?;
        }
        Ok(())
    }

    /// Parses the list's `path_prefix` filter.
    fn parse_filter(&self, _name: &str, value: &str) -> Result<Filter, Refusal> {
        let prefix = value.to_owned();
        Ok(Filter::Test(Box::new(move |document| {
            let path = document.properties.get("path").and_then(Json::as_str);
            path.is_some_and(|path| path.starts_with(&prefix))
        })))
    }
}

/// Checks how a text is to be cut, for whatever makes documents.
pub(super) fn check_chunks(properties: Node<'_>, findings: &mut Findings) {
    check_least(properties, "chunk_size", 1, &Path::root(), findings);
    check_least(properties, "chunk_overlap", 0, &Path::root(), findings);
    let number = |name: &str, default: usize| match properties.member(name) {
        Some(value) => value.integer(),
        None => i64::try_from(default).ok(),
    };
    let size = number("chunk_size", DEFAULT_SIZE);
    let overlap = number("chunk_overlap", DEFAULT_OVERLAP);
    let by_size = properties.member("chunk_strategy").and_then(Node::text) == Some("size");
    if by_size && size.zip(overlap).is_some_and(|(size, overlap)| overlap >= size.max(1)) {
        let message = "`chunk_overlap` must be smaller than `chunk_size`";
        findings.error(ErrorCode::InvalidValue, Path::of(["chunk_overlap"]), message);
    }
}

fn text_of<'a>(properties: &'a Json, name: &str) -> Option<&'a str> {
    properties.get(name).and_then(Json::as_str)
}

/// Handles an edit of an ingested document. A new text ends a running ingestion, which would overwrite it, and a new
/// path moves the file.
fn follow_edit(
    tx: &mut dyn DomainTx,
    context: &mut WriteContext<'_>,
    state: Ingestion,
) -> Result<(), DomainError> {
    if context.changes(CONTENT) {
        state.ended(None).put(tx, context.id, context.system)?;
    }
    let id = if context.changes("path") { context.system.get(FILE_ID).and_then(Json::as_str) } else { None };
    let Some(stored) = id.map(|id| tx.get(id)).transpose()?.flatten() else { return Ok(()) };
    rewrite(tx, context.env, &stored, |file| {
        ingested::place(file, text_of(context.after, "path"));
    })
    .map(drop)
}

/// Creates or updates the backing file, under the document's path. It holds no text of its own.
fn write_file(tx: &mut dyn DomainTx, context: &mut WriteContext<'_>) -> Result<(), DomainError> {
    let size = text_of(context.after, "content").map_or(0, str::len);
    context.system.insert("size".to_owned(), json!(size));
    let mut about = json!({ "content_type": CONTENT_TYPE, "size": size });
    if let Some(path) = text_of(context.after, "path") {
        let (prefix, filename) = file::parts_of(path);
        about["prefix"] = json!(prefix);
        about["filename"] = json!(filename);
    }
    let id = context.system.get(FILE_ID).and_then(Json::as_str);
    let stored = id.map(|id| tx.get(id)).transpose()?.flatten();
    if let Some(stored) = stored {
        rewrite(tx, context.env, &stored, |document| describe(document, &about)).map(drop)
    } else {
        let id = new_id(FILE);
        context.system.insert(FILE_ID.to_owned(), json!(id));
        insert_file(tx, context, id, &about)
    }
}

/// Inserts a document's backing file, with the properties in `about`.
fn insert_file(
    tx: &mut dyn DomainTx,
    context: &WriteContext<'_>,
    id: String,
    about: &Json,
) -> Result<(), DomainError> {
    let mut document = StoredForm { properties: json!({}), ..StoredForm::default() };
    document.system.insert(FILE_DOCUMENT.to_owned(), json!(context.id));
    let keys = file::path_of(about).map(file::path_key).into_iter().collect();
    describe(&mut document, about);
    tx.insert(NewObject {
        id,
        type_name: FILE.to_owned(),
        project: Some(context.project.clone()),
        doc: document.to_json(),
        keys,
        links: Vec::new(),
    })?;
    Ok(())
}

/// Sets a backing file's path, media type and size from `about`. Its metadata and tags stay.
fn describe(file: &mut StoredForm, about: &Json) {
    file::put_path(&mut file.system, file::path_of(about).as_deref());
    for name in ["prefix", "filename", "content_type", "size"] {
        let Some(properties) = file.properties.as_object_mut() else { return };
        match about.get(name) {
            Some(value) => properties.insert(name.to_owned(), value.clone()),
            None => properties.shift_remove(name),
        };
    }
}

/// Replaces a document's chunks. The chunks of a secret text are encrypted too.
fn write_chunks(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    project: &ProjectId,
    document: &str,
    properties: &Json,
    is_secret: bool,
) -> Result<(), DomainError> {
    delete_chunks(tx, project, document)?;
    let content = text_of(properties, CONTENT).unwrap_or_default();
    let secrets = if is_secret { BTreeSet::from([Path::of([CONTENT])]) } else { BTreeSet::new() };
    for (index, chunk) in chunks::cut(content, config_of(properties)).into_iter().enumerate() {
        let id = new_id("dchunk");
        let plain = Secret::new(json!({
            "document_id": document, "index": index, "page": chunk.page, "content": chunk.text,
        }));
        let doc = StoredForm::seal(key, &id, &plain, &secrets, Map::new()).to_json();
        tx.insert(NewObject {
            id,
            type_name: CHUNK.to_owned(),
            project: Some(project.clone()),
            doc,
            keys: Vec::new(),
            links: vec![Link { field: DOCUMENT_LINK.to_owned(), to: document.to_owned() }],
        })?;
    }
    Ok(())
}

fn delete_chunks(tx: &mut dyn DomainTx, project: &ProjectId, document: &str) -> Result<(), DomainError> {
    let query = ListQuery::of_type(CHUNK).in_project(project).linked_to(DOCUMENT_LINK, document).page(200, 0);
    loop {
        let page = tx.list(&query)?;
        if page.items.is_empty() {
            return Ok(());
        }
        for chunk in page.items {
            tx.delete(&chunk.id)?;
        }
    }
}

/// The chunking settings in a document's properties, with their defaults.
fn config_of(properties: &Json) -> ChunkConfig {
    let number = |name: &str, default: usize| {
        let value = properties.get(name).and_then(|value| Node::Plain(value).integer());
        value.and_then(|value| usize::try_from(value).ok()).unwrap_or(default)
    };
    let strategy = match text_of(properties, "chunk_strategy") {
        Some("page") => Strategy::Page,
        Some("size") => Strategy::Size,
        _ => Strategy::Whole,
    };
    ChunkConfig {
        strategy,
        size: number("chunk_size", DEFAULT_SIZE),
        overlap: number("chunk_overlap", DEFAULT_OVERLAP),
    }
}
