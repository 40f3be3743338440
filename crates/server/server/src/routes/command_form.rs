//! `POST /commands` as `multipart/form-data`, which is how the clients of formae, a compatible tool, send it. The part
//! `file` holds the evaluated forma, as JSON.

use super::{BodyReader, RouteResult, formae, json};
use crate::app::App;
use crate::body::{self, RejectedBody};
use crate::failure::ApiFailure;
use crate::query::Query;
use axum::body::Bytes;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, header};
use formwork_api as wire;
use formwork_control::Principal;
use formwork_core_model::Json;
use serde_json::{Map, json};
use std::convert::Infallible;

/// How the content of a part is read.
#[derive(Clone, Copy)]
enum Kind {
    Text,
    Boolean,
    Forma,
}

/// Each part's name, the field of the JSON body that it stands for, and its kind.
const PARTS: [(&str, &str, Kind); 10] = [
    ("command", "command", Kind::Text),
    ("mode", "mode", Kind::Text),
    ("simulate", "simulate", Kind::Boolean),
    ("force", "force", Kind::Boolean),
    ("query", "query", Kind::Text),
    ("on-dependents", "on_dependents", Kind::Text),
    ("on-failure", "on_failure", Kind::Text),
    ("project-id", "project_id", Kind::Text),
    ("plan-hash", "plan_hash", Kind::Text),
    ("file", "forma", Kind::Forma),
];

/// The form's schema, for the OpenAPI document.
pub(super) fn schema() -> Json {
    let part = |(name, field, kind): (&str, &str, Kind)| {
        let type_name = match kind {
            Kind::Text => "string",
            Kind::Boolean => "boolean",
            Kind::Forma => "object",
        };
        (name.to_owned(), json!({ "type": type_name, "description": format!("`{field}` of the JSON body.") }))
    };
    json!({
        "type": "object",
        "description": "The response to a form also has `CommandId` and `Simulation.ChangesRequired`.",
        "required": ["command"],
        "properties": PARTS.into_iter().map(part).collect::<Map<_, _>>(),
        "additionalProperties": false,
    })
}

fn content_type(headers: &HeaderMap) -> &str {
    headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Whether a request's body is a form.
pub(super) fn is_form(headers: &HeaderMap) -> bool {
    let kind = content_type(headers).split(';').next().unwrap_or_default();
    kind.trim().eq_ignore_ascii_case("multipart/form-data")
}

/// Runs the command of a form.
pub(super) async fn submit(
    app: &App,
    principal: Principal,
    reader: &BodyReader,
    request: Request,
    query: &Query,
) -> RouteResult {
    let command = match read(app, reader, request).await {
        Ok(command) => command,
        Err(refused) => return Err(reader.refusal(app, &principal, refused).await),
    };
    // The command runs as a JSON one does. Its response then gains the members that those clients read.
    let (parts, body) = formae::run(app.clone(), principal, command, query).await?.into_parts();
    let bytes = axum::body::to_bytes(body, usize::MAX).await.ok();
    let answer = bytes.and_then(|bytes| serde_json::from_slice::<Json>(&bytes).ok());
    let mut answer = answer.ok_or_else(|| ApiFailure::internal("the response to a command is not JSON"))?;
    let id = answer["command_id"].as_str().unwrap_or_default().to_owned();
    answer["CommandId"] = json!(id);
    answer["Simulation"] = json!({ "ChangesRequired": answer["changes_required"] });
    let mut response = json(parts.status, &answer)?;
    if !id.is_empty()
        && let Ok(location) = HeaderValue::try_from(format!("/api/v1/commands/{id}/status"))
    {
        response.headers_mut().insert(header::LOCATION, location);
    }
    Ok(response)
}

/// Reads a form within the body's limits, and converts it to a command.
async fn read(app: &App, reader: &BodyReader, request: Request) -> Result<wire::FormaCommand, RejectedBody> {
    let (parts, body) = request.into_parts();
    let bytes = body::read_bytes(body, reader.limit, app.options.body_timeout).await?;
    body::shaped(Json::Object(fields(content_type(&parts.headers), bytes).await?))
}

/// The JSON body that a form stands for. An empty part counts as absent.
async fn fields(content_type: &str, bytes: Bytes) -> Result<Map<String, Json>, ApiFailure> {
    let malformed = |error: multer::Error| ApiFailure::validation(format!("The form is malformed: {error}"));
    let boundary = multer::parse_boundary(content_type).map_err(malformed)?;
    let mut form = multer::Multipart::new(futures_util::stream::iter([Ok::<_, Infallible>(bytes)]), boundary);
    let mut fields = Map::new();
    let mut seen = Vec::new();
    while let Some(part) = form.next_field().await.map_err(malformed)? {
        let given = part.name().unwrap_or_default();
        let known = PARTS.into_iter().find(|(name, ..)| *name == given.replace('_', "-"));
        let (name, field, kind) = known.ok_or_else(|| ApiFailure::unknown_fields(&[given]))?;
        if seen.contains(&name) {
            return Err(ApiFailure::validation(format!("The form has `{name}` twice")));
        }
        seen.push(name);
        let content = part.bytes().await.map_err(malformed)?;
        if !content.is_empty() {
            fields.insert(field.to_owned(), value(name, kind, &content)?);
        }
    }
    Ok(fields)
}

/// Converts the content of a form's field to the JSON value of its kind.
fn value(name: &str, kind: Kind, content: &[u8]) -> Result<Json, ApiFailure> {
    let must_be = |expected: &str| ApiFailure::validation(format!("`{name}` must be {expected}"));
    let text = || std::str::from_utf8(content).ok().filter(|text| !text.contains('\0'));
    match kind {
        Kind::Text => text().map(Json::from).ok_or_else(|| must_be("UTF-8 text without U+0000")),
        Kind::Boolean => text()
            .and_then(|text| text.parse().ok())
            .map(Json::Bool)
            .ok_or_else(|| must_be("`true` or `false`")),
        Kind::Forma => body::parse_json(content),
    }
}
