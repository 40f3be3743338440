//! Reads request bodies within limits of size and time, and checks that they are JSON with the route's fields.

use crate::failure::ApiFailure;
use crate::options::ServerOptions;
use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, StatusCode, header};
use formwork_api::json::{self, JsonError};
use formwork_core_model::Json;
use http_body_util::LengthLimitError;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::time::Duration;
use utoipa::PartialSchema;
use utoipa::openapi::{RefOr, Schema};

/// A plan file carries files, so it may be this many times as large as a forma, and take that much longer to arrive.
const PLAN_FILE_FACTOR: u8 = 5;

/// The fields of a body, from the same schema that the OpenAPI document shows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct BodyFields {
    fields: BTreeSet<String>,
    required: Vec<String>,
}

impl BodyFields {
    fn from_schema<T: PartialSchema>() -> Self {
        Self::of_schema(T::schema())
    }

    /// The body of [`Self::from_schema`]. It is not generic, so that it is compiled once and not for every type.
    fn of_schema(schema: RefOr<Schema>) -> Self {
        match schema {
            RefOr::T(Schema::Object(object)) => {
                Self { fields: object.properties.into_keys().collect(), required: object.required }
            }
            _ => Self::default(),
        }
    }
}

/// A body that was refused, with what could be read of it.
#[derive(Debug)]
pub(crate) struct RejectedBody {
    pub(crate) failure: ApiFailure,
    pub(crate) read: Option<Json>,
}

impl From<ApiFailure> for RejectedBody {
    fn from(failure: ApiFailure) -> Self {
        Self { failure, read: None }
    }
}

/// Reads a body of at most `limit` bytes as JSON, if it arrives `within` a time. An empty one is an
/// empty object where `optional`.
pub(crate) async fn read_json(
    headers: &HeaderMap,
    body: Body,
    limit: usize,
    within: Duration,
    optional: bool,
) -> Result<Json, ApiFailure> {
    let bytes = read_bytes(body, limit, within).await?;
    if bytes.is_empty() && optional {
        return Ok(Json::Object(serde_json::Map::new()));
    }
    check_json_content_type(headers)?;
    parse_json(&bytes)
}

/// Reads the JSON body of `POST /commands`. Only its plan file may take it beyond the size of a forma.
pub(crate) async fn read_command(
    headers: &HeaderMap,
    body: Body,
    options: &ServerOptions,
) -> Result<Json, ApiFailure> {
    #[derive(serde::Deserialize)]
    struct WithPlanFile {
        plan: String,
    }
    let limit = options.forma_body;
    let within = options.body_timeout * u32::from(PLAN_FILE_FACTOR);
    let bytes = read_bytes(body, limit * usize::from(PLAN_FILE_FACTOR), within).await?;
    // The other members are skipped here. Parsed, they could take many times their size.
    let plan_size = || serde_json::from_slice::<WithPlanFile>(&bytes).map_or(0, |body| body.plan.len());
    if bytes.len() > limit && bytes.len() - limit > plan_size() {
        return Err(too_large(limit));
    }
    check_json_content_type(headers)?;
    parse_json(&bytes)
}

/// Reads a body of at most `limit` bytes, if it arrives `within` a time.
pub(crate) async fn read_bytes(body: Body, limit: usize, within: Duration) -> Result<Bytes, ApiFailure> {
    match tokio::time::timeout(within, axum::body::to_bytes(body, limit)).await {
        Ok(read) => read.map_err(|error| read_error(&error, limit)),
        Err(_) => Err(ApiFailure::rejected(StatusCode::REQUEST_TIMEOUT, "The body did not arrive in time")),
    }
}

/// Parses JSON that came in a request.
pub(crate) fn parse_json(bytes: &[u8]) -> Result<Json, ApiFailure> {
    json::parse(bytes, json::REQUEST_DEPTH).map_err(|error| malformed(&error))
}

/// Deserialises a body as the route's type. Unknown fields are reported first, then missing ones, then wrong types.
pub(crate) fn shaped<T: DeserializeOwned + PartialSchema>(body: Json) -> Result<T, RejectedBody> {
    let body = check_shape(body, &BodyFields::from_schema::<T>())?;
    serde_path_to_error::deserialize(&body)
        .map_err(|error| RejectedBody { failure: wrong_type_error(&error), read: Some(body) })
}

/// Returns the body if it is an object with no unknown or missing field.
fn check_shape(body: Json, shape: &BodyFields) -> Result<Json, RejectedBody> {
    let Json::Object(members) = &body else {
        return Err(ApiFailure::validation("The body must be a JSON object").into());
    };
    let unknown: Vec<&str> =
        members.keys().map(String::as_str).filter(|name| !shape.fields.contains(*name)).collect();
    let missing: Vec<&str> = shape
        .required
        .iter()
        .map(String::as_str)
        .filter(|name| members.get(*name).is_none_or(Json::is_null))
        .collect();
    if let Some(failure) = ApiFailure::of_fields(&unknown, &missing) {
        return Err(RejectedBody { failure, read: Some(body) });
    }
    Ok(body)
}

/// The error for a value of the wrong type. It names the field and does not quote the value, which may be a secret.
fn wrong_type_error(error: &serde_path_to_error::Error<serde_json::Error>) -> ApiFailure {
    let path = error.path().to_string();
    let text = error.inner().to_string();
    // Serde's message quotes the value, so only the part after "expected" is used.
    let expected = text.rsplit_once(", expected ").map_or("something else", |(_, expected)| expected);
    ApiFailure::validation(format!("`{path}` must be {expected}"))
        .meta(serde_json::json!({ "details": [{ "path": path, "message": format!("must be {expected}") }] }))
}

/// Fails if the request declares a media type other than JSON. It may declare none.
fn check_json_content_type(headers: &HeaderMap) -> Result<(), ApiFailure> {
    let Some(given) = headers.get(header::CONTENT_TYPE) else { return Ok(()) };
    let kind = given.to_str().unwrap_or_default().split(';').next().unwrap_or_default().trim();
    let kind = kind.to_ascii_lowercase();
    if kind == "application/json" || kind == "text/json" || kind.ends_with("+json") {
        return Ok(());
    }
    Err(ApiFailure::rejected(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        "The body must be JSON: send `content-type: application/json`",
    ))
}

/// The failure for a body that does not parse as JSON, with the position of the problem.
fn malformed(error: &JsonError) -> ApiFailure {
    ApiFailure::rejected(StatusCode::BAD_REQUEST, format!("The body is not acceptable JSON: {error}")).meta(
        serde_json::json!({
            "line": error.line, "column": error.column, "problem": error.problem.to_string(),
        }),
    )
}

/// The failure for a body that cannot be read: 413 if it is too large, and otherwise 400.
fn read_error(error: &axum::Error, limit: usize) -> ApiFailure {
    // `to_bytes` wraps the limit's own error as the source of what it answers.
    let mut cause: Option<&(dyn std::error::Error + 'static)> = Some(error);
    while let Some(error) = cause {
        if error.is::<LengthLimitError>() {
            return too_large(limit);
        }
        cause = error.source();
    }
    ApiFailure::rejected(StatusCode::BAD_REQUEST, "The body could not be read")
}

fn too_large(limit: usize) -> ApiFailure {
    ApiFailure::rejected(StatusCode::PAYLOAD_TOO_LARGE, format!("The body is larger than {limit} bytes"))
        .meta(serde_json::json!({ "limit": limit }))
}

/// Returns a body's members, after checking that all are `known` and that the `required` ones are not null.
pub(crate) fn fields(
    body: Json,
    known: &[&str],
    required: &[&str],
) -> Result<serde_json::Map<String, Json>, ApiFailure> {
    let Json::Object(members) = body else {
        return Err(ApiFailure::validation("The request body must be a JSON object"));
    };
    let unknown: Vec<&str> =
        members.keys().map(String::as_str).filter(|name| !known.contains(name)).collect();
    let lacks = |name: &&str| members.get(*name).is_none_or(Json::is_null);
    let missing: Vec<&str> = required.iter().copied().filter(lacks).collect();
    ApiFailure::of_fields(&unknown, &missing).map_or(Ok(members), Err)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_api::{CreateFormation, UpdateFormation};

    fn refused<T: DeserializeOwned + PartialSchema>(body: Json) -> Json {
        let failure = match shaped::<T>(body) {
            Err(refused) => refused.failure,
            Ok(_) => panic!("accepted"),
        };
        serde_json::to_value(format!("{failure:?}")).expect("a text")
    }

    #[test]
    fn the_fields_of_a_body_are_those_of_its_schema() {
        let shape = BodyFields::from_schema::<CreateFormation>();
        let fields: Vec<_> = shape.fields.iter().map(String::as_str).collect();
        assert_eq!(
            fields,
            ["metadata", "name", "on_failure", "parameters", "plan_hash", "project_id", "template"]
        );
        assert_eq!(shape.required, ["name", "template"]);
        assert!(BodyFields::from_schema::<UpdateFormation>().required.is_empty());
    }

    #[test]
    fn unknown_fields_are_named_before_missing_ones() {
        let shown = refused::<CreateFormation>(serde_json::json!({ "nmae": "x", "tepmlate": {} }));
        assert!(shown.as_str().is_some_and(|shown| shown.contains("Unknown field(s): nmae, tepmlate")));
        let shown = refused::<CreateFormation>(serde_json::json!({ "name": null }));
        assert!(
            shown.as_str().is_some_and(|shown| shown.contains("Missing required field(s): name, template"))
        );
    }

    #[test]
    fn a_value_of_the_wrong_type_is_named_by_its_field_and_not_quoted() {
        let shown = refused::<CreateFormation>(
            serde_json::json!({ "name": "x", "template": {}, "parameters": "canary" }),
        );
        let shown = shown.as_str().unwrap_or_default();
        assert!(shown.contains("`parameters` must be a map"), "{shown}");
        assert!(!shown.contains("canary"), "{shown}");
    }
}
