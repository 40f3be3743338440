//! The texts that a search chooses from: memory entries, and chunks of documents.
//!
//! In this file, a "whole" or container is a memory or a document, and a "part" is one of its entries or chunks.

use crate::{Error, Record, Result, Runtime};
use formwork_model::{Json, ProjectId};
use formwork_platform::{glob_matches, records::iso};
use serde::{Deserialize, Deserializer};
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

    /// Whether one of `tags` matches a pattern in `memory_tags`.
    fn is_tagged(&self, tags: &Json) -> bool {
        let mut tags = tags.as_array().into_iter().flatten().filter_map(Json::as_str);
        tags.any(|tag| self.memory_tags.iter().any(|pattern| glob_matches(pattern, tag)))
    }

    /// Whether a document passes the id and path filters. Without such filters, every document does.
    fn admits_document(&self, document: &Container) -> bool {
        let is_below = |path: &str| self.document_paths.iter().any(|prefix| path.starts_with(prefix));
        !self.has_documents()
            || self.document_ids.contains(&document.record.id)
            || document.about.path.as_deref().is_some_and(is_below)
    }
}

/// Deserialises a string, and anything else as `None`. A value from a secret is stored encrypted, as an object, and
/// must never be shown or sent to a model.
fn plain<'de, D: Deserializer<'de>>(value: D) -> Result<Option<String>, D::Error> {
    Ok(if let Json::String(text) = Json::deserialize(value)? { Some(text) } else { None })
}

/// The properties of a memory or a document.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ContainerProperties {
    #[serde(deserialize_with = "plain")]
    name: Option<String>,
    path: Option<String>,
    #[serde(deserialize_with = "plain")]
    title: Option<String>,
    #[serde(deserialize_with = "plain")]
    filename: Option<String>,
    tags: Json,
}

/// A document's system part.
#[derive(Deserialize)]
struct Backing {
    file_id: Option<String>,
    size: Option<u64>,
}

/// A memory or a document.
pub(super) struct Container {
    pub(super) record: Record,
    about: ContainerProperties,
    backing: Backing,
}

/// The properties of an entry or a chunk.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Part {
    #[serde(rename = "memory_id", alias = "document_id", deserialize_with = "plain")]
    whole_id: Option<String>,
    #[serde(deserialize_with = "plain")]
    content: Option<String>,
    index: Option<u64>,
    page: Option<u64>,
    tags: Json,
    #[serde(deserialize_with = "plain")]
    source_type: Option<String>,
}

/// A text that can be found.
pub(super) struct Passage {
    /// The key that its vector is stored under. A document's chunks get new ids at each write, but keep their places.
    pub(super) key: String,
    pub(super) text: String,
    /// The entry or the chunk.
    pub(super) part: Record,
    /// Its memory or document.
    pub(super) whole: Arc<Container>,
    page: Option<u64>,
    /// Whether a person or a template wrote it.
    pub(super) is_manual: bool,
    pub(super) score: Option<f64>,
    /// The cosine, if the score is one.
    pub(super) similarity: Option<f64>,
}

impl Passage {
    /// Builds the passage of an entry or chunk. `None` if its text is blank or encrypted.
    fn from_part(part: Record, read: Part, whole: &Arc<Container>) -> Option<Self> {
        let Part { content, index, page, source_type, .. } = read;
        let key = index.map_or_else(|| part.id.clone(), |index| format!("{}:{index}", whole.record.id));
        let text = content.filter(|text| !text.trim().is_empty())?;
        let is_manual = source_type.as_deref() == Some("manual");
        Some(Self {
            key,
            text,
            part,
            whole: Arc::clone(whole),
            page,
            is_manual,
            score: None,
            similarity: None,
        })
    }

    fn is_entry(&self) -> bool {
        self.part.type_name == "memory_entry"
    }

    /// The object whose deletion also deletes its vector.
    pub(super) fn owner(&self) -> &str {
        if self.is_entry() { &self.part.id } else { &self.whole.record.id }
    }

    /// The heading that tells a model where the passage is from.
    pub(super) fn label(&self) -> String {
        let ContainerProperties { name, path, title, .. } = &self.whole.about;
        let name = name.as_ref().or(path.as_ref()).or(title.as_ref()).unwrap_or(&self.whole.record.id);
        match self.page {
            _ if self.is_entry() => format!("Memory: {name} ({})", self.part.id),
            None => format!("Document: {name}"),
            Some(page) => format!("Document: {name} (page {page})"),
        }
    }

    /// One of the `results` of a search.
    pub(super) fn to_json(&self) -> Json {
        let part = &self.part;
        let Container { record: whole, about, backing } = &*self.whole;
        let mut shown = if self.is_entry() {
            json!({
                "source_type": "memory", "entry_id": part.id, "memory_id": whole.id, "memory_name": about.name,
            })
        } else {
            let masked = formwork_platform::shown_properties(whole);
            json!({
                "source_type": "document", "document_id": whole.id, "chunk_id": part.id, "page": self.page,
                "file_id": backing.file_id, "project_id": whole.project, "path": about.path,
                "filename": about.filename, "title": about.title, "size": backing.size,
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

/// Loads the passages that match the filters and that `may` allows the caller to read.
pub(super) async fn gather(
    runtime: &Runtime,
    project: &ProjectId,
    filters: &Filters,
    with_documents: bool,
    may: May<'_>,
) -> Result<Vec<Passage>> {
    let mut found = Vec::new();
    if filters.has_memories() {
        // A tag can be on any memory or entry, so with tags every memory is read.
        let named = filters.memory_tags.is_empty().then_some(filters.memory_ids.as_slice());
        let memories = wholes(runtime, project, "memory", named).await?;
        for entry in parts(runtime, project, "memory_entry", "memory_id", ids(&memories)).await? {
            let read: Part = entry.properties()?;
            let Some(memory) = read.whole_id.as_ref().and_then(|id| memories.get(id)) else { continue };
            let is_meant = filters.memory_ids.contains(&memory.record.id)
                || filters.is_tagged(&memory.about.tags)
                || filters.is_tagged(&read.tags);
            if is_meant && may("memories:GetMemoryEntry", &entry) {
                found.extend(Passage::from_part(entry, read, memory));
            }
        }
    }
    if with_documents {
        let only_ids = filters.has_documents() && filters.document_paths.is_empty();
        let named = only_ids.then_some(filters.document_ids.as_slice());
        let mut documents = wholes(runtime, project, "document", named).await?;
        documents.retain(|_, document| {
            filters.admits_document(document) && may("documents:GetDocument", &document.record)
        });
        for chunk in parts(runtime, project, "document_chunk", "document_id", ids(&documents)).await? {
            let read: Part = chunk.properties()?;
            let Some(document) = read.whole_id.as_ref().and_then(|id| documents.get(id)) else { continue };
            found.extend(Passage::from_part(chunk, read, document));
        }
    }
    Ok(found)
}

type Containers = BTreeMap<String, Arc<Container>>;

fn ids(wholes: &Containers) -> Vec<&str> {
    wholes.keys().map(String::as_str).collect()
}

/// Loads the project's memories or documents by id: all of them, or only the `named` ones.
async fn wholes(
    runtime: &Runtime,
    project: &ProjectId,
    type_name: &str,
    named: Option<&[String]>,
) -> Result<Containers> {
    let mut found = Vec::new();
    if let Some(named) = named.filter(|named| named.len() <= FEW) {
        for id in named {
            found.extend(runtime.find(project, type_name, id).await?);
        }
    } else {
        found = bounded(runtime.list(project, type_name, None, MOST + 1).await?, type_name)?;
        found.retain(|record| named.is_none_or(|named| named.contains(&record.id)));
    }
    let read = |record: Record| {
        let whole = Container { about: record.properties()?, backing: record.system_part()?, record };
        Ok((whole.record.id.clone(), Arc::new(whole)))
    };
    found.into_iter().map(read).collect()
}

/// Loads the objects whose `field` holds one of `ids`. With many ids, it returns all objects of the type, for the
/// caller to filter.
pub(super) async fn parts(
    runtime: &Runtime,
    project: &ProjectId,
    type_name: &str,
    field: &str,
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

/// Fails if more objects were found than a search may read.
fn bounded(found: Vec<Record>, type_name: &str) -> Result<Vec<Record>> {
    if found.len() <= MOST {
        return Ok(found);
    }
    Err(Error::invalid(format!(
        "The search would read more than {MOST} objects of type `{type_name}`. Name at most {FEW} memories or \
         documents by id"
    )))
}
