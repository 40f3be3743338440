//! The bytes of files: `/files/upload/base64`, `/files/{file_id}/download` and `…/download/base64`.

use super::{Admitted, BodyReader, Id, RouteResult, detached, json, ok};
use crate::endpoint::Endpoint;
use crate::routing::{get, post};
use crate::schema::reference;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::IntoResponse;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use formwork_control::Gate;
use formwork_core_model::Json;
use formwork_platform::{MOST_FILE_BYTES, openapi_schemas};
use serde_json::{Map, json};

/// The most bytes of an upload: base64 takes four for three, and the rest is small.
const MOST_BODY: usize = MOST_FILE_BYTES / 3 * 4 + (64 << 10);

/// The fields of an upload's body.
const FIELDS: [&str; 7] = ["project_id", "content", "prefix", "filename", "content_type", "metadata", "tags"];

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let route = |path: &str, id: &str, action: &str, summary: &str, handler| {
        Endpoint::new(path, id, summary, handler).permission(action).refuses(&[401, 403])
    };
    let downloaded = json!({
        "type": "object",
        "required": ["content", "size", "filename", "content_type"],
        "properties": {
            "content": text("Its bytes in base64."),
            "size": { "type": "integer" },
            "filename": { "type": ["string", "null"] },
            "content_type": { "type": ["string", "null"] },
        },
    });
    vec![
        route(
            "/files/upload/base64",
            "uploadFileBase64",
            "files:UploadFile",
            "Upload a file",
            post(upload_base64),
        )
        .body_of(upload)
        .answers(201, reference("File"))
        .refuses(&[400, 409, 413]),
        route(
            "/files/{file_id}/download",
            "downloadFile",
            "files:DownloadFile",
            "The bytes of a file",
            get(download),
        )
        .answers(200, json!({ "type": "string", "format": "binary" }))
        .refuses(&[404]),
        route(
            "/files/{file_id}/download/base64",
            "downloadFileBase64",
            "files:DownloadFile",
            "The bytes of a file, in base64",
            get(download_base64),
        )
        .answers(200, downloaded)
        .refuses(&[404]),
    ]
}

/// The schema of an upload.
fn upload() -> Json {
    // The fields' schemas are those of creating a file, except for `content`.
    let mut fields = openapi_schemas().shift_remove("file").map(|file| file.create["properties"].clone());
    let fields = FIELDS.map(|name| match (name, &mut fields) {
        ("content", _) | (_, None) => (name, text("Its bytes in base64.")),
        (name, Some(fields)) => (name, fields[name].take()),
    });
    json!({
        "type": "object",
        "required": ["content"],
        "additionalProperties": false,
        "properties": Map::from_iter(fields.map(|(name, schema)| (name.to_owned(), schema))),
    })
}

/// The schema of a string with this description.
fn text(doc: &str) -> Json {
    json!({ "type": "string", "description": doc })
}

async fn upload_base64(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::UploadFile, MOST_BODY);
    let members = reader.read_fields(&app, &principal, request, &FIELDS, &["content"]).await?;
    let made = detached(async move { app.control.resources.upload_file(&principal, members).await }).await?;
    json(StatusCode::CREATED, &made)
}

/// Serves the file as an attachment, so that a browser saves it and never runs it.
async fn download(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    let file = app.control.resources.download_file(&principal, &id).await?;
    let mut headers = HeaderMap::new();
    // A stored media type that is not of the form `type/subtype` is not sent.
    let is_type =
        |kind: &String| kind.split_once('/').is_some_and(|(kind, rest)| !kind.is_empty() && !rest.is_empty());
    let kind = file.content_type.filter(is_type).and_then(|kind| HeaderValue::try_from(kind).ok());
    let kind = kind.unwrap_or(HeaderValue::from_static("application/octet-stream"));
    headers.insert(header::CONTENT_TYPE, kind);
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    let name: String = file.filename.unwrap_or_default().chars().map(in_header).collect();
    let disposition = HeaderValue::try_from(format!("attachment; filename=\"{name}\""));
    headers
        .insert(header::CONTENT_DISPOSITION, disposition.unwrap_or(HeaderValue::from_static("attachment")));
    Ok((StatusCode::OK, headers, file.bytes).into_response())
}

/// Replaces a character that is not safe in a header's quoted file name with `_`.
fn in_header(character: char) -> char {
    if character.is_ascii_alphanumeric() || "._- ".contains(character) { character } else { '_' }
}

async fn download_base64(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    let file = app.control.resources.download_file(&principal, &id).await?;
    let downloaded = json!({
        "content": BASE64_STANDARD.encode(&file.bytes),
        "size": file.bytes.len(),
        "filename": file.filename,
        "content_type": file.content_type,
    });
    ok(&downloaded)
}
