//! The texts that a search chooses from: memory entries, and chunks of documents.

use crate::{Error, Record, Result, Runtime};
use formwork_model::{Json, ProjectId};
use formwork_platform::{glob_matches, records::iso};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most objects of one type that a search reads.
const MOST: usize = 50_000;
/// Up to this many owners are read one by one; beyond it, one pass over the project is quicker.
const FEW: usize = 20;

/// Whether an action on a record is allowed.
pub(super) type May<'a> = &'a (dyn Fn(&str, &Record) -> bool + Sync);

/// Where to search.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Filters {
    pub(super) memory_ids: Vec<String>,
    pub(super) memory_tags: Vec<String>,
    pub(super) document_ids: Vec<String>,
    pub(super) document_paths: Vec<String>,
}

impl Filters {
    pub(super) fn has_memories(&self) -> bool {
        !self.memory_ids.is_empty() || !self.memory_tags.is_empty()
    }

    pub(super) fn has_documents(&self) -> bool {
        !self.document_ids.is_empty() || !self.document_paths.is_empty()
    }

    /// Whether an agent searches documents: memory filters alone mean that it does not.
    pub(super) fn imply_documents(&self) -> bool {
        self.has_documents() || !self.has_memories()
    }

    fn is_tagged(&self, record: &Record) -> bool {
        let mut tags = record.get("tags").as_array().into_iter().flatten().filter_map(Json::as_str);
        tags.any(|tag| self.memory_tags.iter().any(|pattern| glob_matches(pattern, tag)))
    }

    fn admits_document(&self, document: &Record) -> bool {
        let is_below = |path: &str| self.document_paths.iter().any(|prefix| path.starts_with(prefix));
        !self.has_documents()
            || self.document_ids.contains(&document.id)
            || document.text("path").is_some_and(is_below)
    }
}

/// A text that can be found.
pub(super) struct Passage {
    /// What its vector is stored under. A document's chunks get new ids at each write, but keep their places.
    pub(super) key: String,
    pub(super) text: String,
    /// The entry or the chunk.
    pub(super) part: Record,
    /// Its memory or document.
    pub(super) whole: Arc<Record>,
    pub(super) score: Option<f64>,
    /// The cosine, if the score is one.
    pub(super) similarity: Option<f64>,
}

impl Passage {
    /// `None` for a text that came from a secret: it is stored encrypted, and is never shown or sent to a model.
    fn of(part: Record, whole: &Arc<Record>) -> Option<Self> {
        let key = match part.get("index") {
            Json::Null => part.id.clone(),
            index => format!("{}:{index}", whole.id),
        };
        let text = part.text("content").filter(|text| !text.trim().is_empty())?.to_owned();
        Some(Self { key, text, part, whole: Arc::clone(whole), score: None, similarity: None })
    }

    fn is_entry(&self) -> bool {
        self.part.type_name == "memory_entry"
    }

    /// The object whose deletion also deletes its vector.
    pub(super) fn owner(&self) -> &str {
        if self.is_entry() { &self.part.id } else { &self.whole.id }
    }

    /// Where it is from, for a model.
    pub(super) fn label(&self) -> String {
        let name = ["name", "path", "title"].iter().find_map(|name| self.whole.text(name));
        let name = name.unwrap_or(&self.whole.id);
        match self.part.get("page") {
            _ if self.is_entry() => format!("Memory: {name} ({})", self.part.id),
            Json::Null => format!("Document: {name}"),
            page => format!("Document: {name} (page {page})"),
        }
    }

    /// One of the `results` of a search.
    pub(super) fn to_json(&self) -> Json {
        let Self { part, whole, .. } = self;
        let mut shown = if self.is_entry() {
            json!({
                "source_type": "memory", "entry_id": part.id, "memory_id": whole.id, "memory_name": whole.text("name"),
            })
        } else {
            let masked = formwork_platform::shown_properties(whole);
            json!({
                "source_type": "document", "document_id": whole.id, "chunk_id": part.id, "page": part.get("page"),
                "file_id": whole.system("file_id"), "project_id": whole.project, "path": whole.text("path"),
                "filename": whole.text("filename"), "title": whole.text("title"), "size": whole.system("size"),
                "metadata": masked["metadata"], "tags": masked["tags"],
            })
        };
        shown["content"] = json!(self.text);
        shown["score"] = json!(self.score);
        shown["similarity_score"] = json!(self.similarity);
        shown["created_at"] = json!(iso(part.created_at));
        shown["updated_at"] = json!(iso(part.updated_at));
        shown
    }
}

/// The passages that the filters mean and that may be read.
pub(super) async fn gather(
    runtime: &Runtime,
    project: &ProjectId,
    filters: &Filters,
    with_documents: bool,
    may: May<'_>,
) -> Result<Vec<Passage>> {
    let mut found = Vec::new();
    if filters.has_memories() {
        let named = filters.memory_tags.is_empty().then_some(filters.memory_ids.as_slice());
        let memories = wholes(runtime, project, "memory", named).await?;
        for entry in parts(runtime, project, ("memory_entry", "memory_id"), ids(&memories)).await? {
            let Some(memory) = entry.text("memory_id").and_then(|id| memories.get(id)) else { continue };
            let is_meant = filters.memory_ids.contains(&memory.id)
                || filters.is_tagged(memory)
                || filters.is_tagged(&entry);
            if is_meant && may("memories:GetMemoryEntry", &entry) {
                found.extend(Passage::of(entry, memory));
            }
        }
    }
    if with_documents {
        let only_ids = filters.has_documents() && filters.document_paths.is_empty();
        let named = only_ids.then_some(filters.document_ids.as_slice());
        let mut documents = wholes(runtime, project, "document", named).await?;
        documents.retain(|_, it| filters.admits_document(it) && may("documents:GetDocument", it));
        for chunk in parts(runtime, project, ("document_chunk", "document_id"), ids(&documents)).await? {
            let Some(document) = chunk.text("document_id").and_then(|id| documents.get(id)) else { continue };
            found.extend(Passage::of(chunk, document));
        }
    }
    Ok(found)
}

type Wholes = BTreeMap<String, Arc<Record>>;

fn ids(wholes: &Wholes) -> Vec<&str> {
    wholes.keys().map(String::as_str).collect()
}

/// The project's objects of a type, or those of them that are named.
async fn wholes(
    runtime: &Runtime,
    project: &ProjectId,
    type_name: &str,
    named: Option<&[String]>,
) -> Result<Wholes> {
    let mut found = Vec::new();
    if let Some(named) = named.filter(|named| named.len() <= FEW) {
        for id in named {
            found.extend(runtime.find(project, type_name, id).await?);
        }
    } else {
        found = bounded(runtime.list(project, type_name, None, MOST + 1).await?, type_name)?;
        found.retain(|record| named.is_none_or(|named| named.contains(&record.id)));
    }
    Ok(found.into_iter().map(|record| (record.id.clone(), Arc::new(record))).collect())
}

/// At least the objects of a type whose field names one of these ids.
pub(super) async fn parts(
    runtime: &Runtime,
    project: &ProjectId,
    (type_name, field): (&str, &str),
    ids: Vec<&str>,
) -> Result<Vec<Record>> {
    if ids.len() > FEW {
        return bounded(runtime.list(project, type_name, None, MOST + 1).await?, type_name);
    }
    let mut found = Vec::new();
    for id in ids {
        found.extend(runtime.list(project, type_name, Some((field, id)), MOST + 1 - found.len()).await?);
    }
    bounded(found, type_name)
}

fn bounded(found: Vec<Record>, type_name: &str) -> Result<Vec<Record>> {
    if found.len() <= MOST {
        return Ok(found);
    }
    Err(Error::invalid(format!(
        "The search would read more than {MOST} objects of type `{type_name}`. Name at most {FEW} memories or \
         documents by id"
    )))
}
