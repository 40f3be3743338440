//! Uploads and downloads files. A file's bytes are limited in size, stored in a separate object, and deleted with it.

use super::handlers::{is_visible, served};
use crate::body;
use crate::caller::Caller;
use crate::definition::Env;
use crate::document::{Document, FILE_DOCUMENT};
use crate::draft::{self, WriteInput};
use crate::fields;
use crate::findings::Refusal;
use crate::platform::Platform;
use crate::properties::Completeness;
use crate::rest::PlatformError;
use crate::types::file::content_id;
use crate::view::representation;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use formwork_core_model::{ErrorCode, Json, ProjectId, TypeName};
use formwork_store_core::{DomainJob, NewObject, StoredObject, UnreadableRecord};
use serde_json::{Map, json};

/// The most bytes that a file can have.
pub const MOST_FILE_BYTES: usize = 5 << 20;

const FILE: &str = "file";
const TYPE: &str = "file_content";
const CONTENT: &str = "content";
const BASE64: &str = "base64";

/// The bytes of a file, with what is known of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileBytes {
    /// The bytes.
    pub bytes: Vec<u8>,
    /// The file's own name.
    pub filename: Option<String>,
    /// The media type of its bytes.
    pub content_type: Option<String>,
}

impl Platform {
    /// Makes a file with its bytes: the body is that of a create, with `content` in base64 in place of
    /// `size`.
    ///
    /// # Errors
    /// [`PlatformError`].
    pub async fn rest_upload(
        &self,
        caller: &Caller,
        project: &ProjectId,
        body: Json,
    ) -> Result<Json, PlatformError> {
        let entry = served(&TypeName::from(FILE))?;
        let (bytes, properties) = split(fields::members(body)?)?;
        let properties = body::of_create(entry, Some(project), Json::Object(properties))?;
        let given = WriteInput::plain(properties, Completeness::Whole, &caller.actor);
        let key = self.key.clone();
        let project = project.clone();
        let job: DomainJob = Box::new(move |tx| {
            let made = draft::create(tx, Env::new(&key), entry, None, Some(&project), &given)?;
            // The bytes are a separate object, written in the same transaction as the file.
            tx.insert(NewObject {
                id: content_id(&made.object.id),
                type_name: TYPE.to_owned(),
                project: Some(project),
                doc: json!({ BASE64: BASE64_STANDARD.encode(bytes) }),
                keys: Vec::new(),
                links: Vec::new(),
            })?;
            Ok(json!({ "shown": representation(entry, &made.object)? }))
        });
        let mut answer = self.rest_run(entry, None, job).await?;
        Ok(answer["shown"].take())
    }

    /// The bytes of a file, if it is in one of these projects (`None`: in any). Those of a document's
    /// file are the document's text, unless it was ingested.
    ///
    /// # Errors
    /// [`PlatformError`]; `RESOURCE_NOT_FOUND` too for a file that was made without bytes.
    pub async fn rest_download(
        &self,
        projects: Option<&[ProjectId]>,
        id: &str,
    ) -> Result<FileBytes, PlatformError> {
        let entry = served(&TypeName::from(FILE))?;
        let reader = self.store.reader();
        let found = reader.object(id).await?.filter(|object| is_visible(object, entry, projects));
        let file = Document::from_object(&found.ok_or_else(|| entry.not_found(id))?)?;
        let text = |name: &str| file.masked().get(name).and_then(Json::as_str).map(str::to_owned);
        let document = file.system.get(FILE_DOCUMENT).and_then(Json::as_str);
        // Uploaded bytes come first. A file that only backs a document has the document's text.
        let bytes = match (reader.object(&content_id(id)).await?, document) {
            (Some(content), _) => Some(decoded(&content)?),
            (None, Some(document)) => reader.object(document).await?.as_ref().map_or(Ok(None), text_of)?,
            (None, None) => None,
        };
        let none = || Refusal::new(ErrorCode::ResourceNotFound, format!("File '{id}' has no bytes"));
        Ok(FileBytes {
            bytes: bytes.ok_or_else(none)?,
            filename: text("filename"),
            content_type: text("content_type").or_else(|| document.map(|_| "text/plain".to_owned())),
        })
    }
}

/// Decodes `content` from an upload's body. Returns the bytes, and the other members with `size` added.
fn split(mut members: Map<String, Json>) -> Result<(Vec<u8>, Map<String, Json>), Refusal> {
    if members.contains_key("size") {
        return Err(Refusal::invalid("`size` is what `content` has: leave it out".to_owned()));
    }
    let Some(content) = members.shift_remove(CONTENT) else {
        fields::refuse_missing(&[CONTENT])?;
        return Ok((Vec::new(), members));
    };
    let bytes = content.as_str().and_then(|text| BASE64_STANDARD.decode(text).ok());
    let bytes = bytes.ok_or_else(|| Refusal::invalid(format!("`{CONTENT}` must be a string in base64")))?;
    if bytes.len() > MOST_FILE_BYTES {
        return Err(Refusal::invalid(format!("A file can have {MOST_FILE_BYTES} bytes at most")));
    }
    members.insert("size".to_owned(), json!(bytes.len()));
    Ok((bytes, members))
}

/// A document's text as bytes, with secrets masked.
fn text_of(document: &StoredObject) -> Result<Option<Vec<u8>>, UnreadableRecord> {
    let shown = Document::from_object(document)?.masked();
    Ok(shown[CONTENT].as_str().map(|text| text.as_bytes().to_vec()))
}

/// The bytes in a file's content object.
fn decoded(content: &StoredObject) -> Result<Vec<u8>, UnreadableRecord> {
    let bytes = content.doc[BASE64].as_str().and_then(|text| BASE64_STANDARD.decode(text).ok());
    bytes.ok_or_else(|| UnreadableRecord::at(content, BASE64))
}
