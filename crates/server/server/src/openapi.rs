//! Builds the OpenAPI document from the table of routes and the schemas of their requests and responses.

use crate::endpoint::Endpoint;
use crate::parameter::Parameter;
use crate::schema::{add, reference};
use formwork_api as wire;
use formwork_core_model::Json;
use formwork_platform::{RestRoute, UpdateMode, openapi_schemas, rest_routes};
use serde_json::{Map, json};
use utoipa::ToSchema;

/// Builds the document of a table of routes. `own` has the server's routes without those of extensions.
pub(crate) fn document_of(table: &[Endpoint], own: &[Endpoint]) -> Json {
    let mut paths = Map::new();
    for endpoint in table.iter().filter(|endpoint| endpoint.documented) {
        let path = paths.entry(endpoint.full_path()).or_insert_with(|| json!({}));
        path[endpoint.method.as_str().to_ascii_lowercase()] = operation(endpoint);
    }
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Formwork",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "Declarative provisioning of agent platforms.",
            "license": { "name": "Apache-2.0", "identifier": "Apache-2.0" },
        },
        "servers": [{ "url": "/" }],
        "security": [{ "bearer": [] }],
        "paths": paths,
        "components": {
            "securitySchemes": { "bearer": { "type": "http", "scheme": "bearer" } },
            "schemas": schemas(own),
        },
    })
}

/// The OpenAPI operation object of a route.
fn operation(endpoint: &Endpoint) -> Json {
    let mut operation = json!({
        "operationId": endpoint.operation_id,
        "tags": [endpoint.tag],
        "summary": endpoint.summary,
        "responses": responses(endpoint),
    });
    let parameters: Vec<Json> = path_parameters(&endpoint.path).chain(query_parameters(endpoint)).collect();
    if !parameters.is_empty() {
        operation["parameters"] = json!(parameters);
    }
    if let Some(body) = &endpoint.body {
        let required = !endpoint.body_optional;
        operation["requestBody"] = json!({ "required": required, "content": content(&body.schema()) });
    }
    if let Some(form) = &endpoint.form {
        operation["requestBody"]["content"]["multipart/form-data"] = json!({ "schema": form });
    }
    if endpoint.operation_id == "requestLogin" {
        let schema = json!({ "schema": reference("TokenRequest") });
        // OAuth prescribes a form for the token endpoint.
        operation["requestBody"]["content"]["application/x-www-form-urlencoded"] = schema;
    }
    if let Some(action) = &endpoint.permission {
        operation["x-permission"] = json!(action);
    }
    if endpoint.open {
        // An empty list overrides the document's requirement of a bearer token.
        operation["security"] = json!([]);
    }
    operation
}

/// A parameter object for each `{name}` in a path.
fn path_parameters(path: &str) -> impl Iterator<Item = Json> {
    let names = path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
    names.map(|name| json!({ "name": name, "in": "path", "required": true, "schema": { "type": "string" } }))
}

fn query_parameters(endpoint: &Endpoint) -> impl Iterator<Item = Json> {
    endpoint.query.iter().map(|parameter| {
        json!({
            "name": parameter.name,
            "in": "query",
            "description": parameter.doc,
            "schema": parameter_schema(parameter),
        })
    })
}

/// The schema of a query parameter. Integers are never negative, and `limit` has the bounds of a page.
fn parameter_schema(parameter: &Parameter) -> Json {
    match (parameter.kind, parameter.name) {
        ("integer", "limit") => {
            json!({ "type": "integer", "minimum": 1, "maximum": wire::Page::<()>::MAX_LIMIT })
        }
        ("integer", _) => json!({ "type": "integer", "minimum": 0 }),
        (kind, _) => json!({ "type": kind }),
    }
}

/// The responses object of a route: its successes, its errors, and a default for any other error.
fn responses(endpoint: &Endpoint) -> Json {
    let mut responses = Map::new();
    for (status, schema) in &endpoint.success {
        let mut response = json!({ "description": reason(*status) });
        if let Some(schema) = schema {
            response["content"] = content(schema);
        }
        // Three routes have responses that are not, or not only, JSON.
        if endpoint.operation_id == "listOperationEvents" {
            response["content"]["text/event-stream"] = json!({ "schema": { "type": "string" } });
        }
        if endpoint.operation_id == "getMetrics" {
            response["content"] = json!({ "text/plain": { "schema": schema } });
        }
        if endpoint.operation_id == "downloadFile" {
            // The media type is the file's own.
            response["content"] = json!({ "*/*": { "schema": schema } });
        }
        responses.insert(status.to_string(), response);
    }
    let mut errors = endpoint.errors.clone();
    errors.sort_unstable();
    for status in errors {
        let response = json!({ "description": reason(status), "content": content(&reference("ErrorBody")) });
        responses.insert(status.to_string(), response);
    }
    if endpoint.operation_id == "requestLogin" {
        // The token endpoint also sends errors in OAuth's form.
        responses["400"]["content"] =
            content(&json!({ "anyOf": [reference("OAuthError"), reference("ErrorBody")] }));
    }
    let default = json!({ "description": "Any other error", "content": content(&reference("ErrorBody")) });
    responses.insert("default".to_owned(), default);
    Json::Object(responses)
}

/// The `content` object of a JSON body with this schema.
fn content(schema: &Json) -> Json {
    json!({ "application/json": { "schema": schema } })
}

/// The reason phrase of an HTTP status.
fn reason(status: u16) -> &'static str {
    let status = axum::http::StatusCode::from_u16(status).ok();
    status.and_then(|status| status.canonical_reason()).unwrap_or("Other")
}

/// The name of a schema of a platform type: `AiProviderCreate`.
pub(crate) fn type_schema(type_name: &str, suffix: &str) -> String {
    let mut name = String::new();
    for word in type_name.split('_') {
        let mut characters = word.chars();
        name.extend(characters.next().map(|first| first.to_ascii_uppercase()));
        name.push_str(characters.as_str());
    }
    name.push_str(suffix);
    name
}

/// All component schemas, sorted by name. `own` has the server's own routes, whose bodies accept no other fields.
fn schemas(own: &[Endpoint]) -> Map<String, Json> {
    let mut all = Map::new();
    for add_schemas in own.iter().flat_map(|endpoint| &endpoint.wire_types) {
        add_schemas(&mut all);
    }
    // The types that no endpoint names as a Rust type.
    add::<wire::IdentityProvider>(&mut all);
    add::<wire::CreateIdentityProvider>(&mut all);
    add::<wire::UpdateIdentityProvider>(&mut all);
    add::<wire::SignOnRule>(&mut all);
    add::<wire::CreateSignOnRule>(&mut all);
    add::<wire::UpdateSignOnRule>(&mut all);
    add::<wire::OAuthError>(&mut all);
    add::<wire::ErrorBody>(&mut all);
    add::<wire::FormaResource>(&mut all);
    add::<wire::FormaStack>(&mut all);
    add::<wire::FormaTarget>(&mut all);
    add::<wire::ExtractedForma>(&mut all);
    add::<wire::FormaGenerator>(&mut all);
    add::<wire::FormaPolicy>(&mut all);
    add::<wire::WaitingFor>(&mut all);
    add::<wire::OperationEnd>(&mut all);
    // Last, because adding a type adds the schemas that it refers to again.
    extend::<wire::OperationDetails>(&mut all, "Operation");
    extend::<wire::TerraformPlan>(&mut all, "FormaAnswer");
    extend::<wire::PlannedOutputsAnswer>(&mut all, "FormaAnswer");
    extend::<wire::LastSync>(&mut all, "Graph");
    // The platform's types (agents, tools…) have generated schemas for responses, creates and updates.
    let mut types = openapi_schemas();
    for route in rest_routes() {
        let Some(schemas) = types.shift_remove(route.type_name) else { continue };
        let of = |suffix| type_schema(route.type_name, suffix);
        all.insert(of(""), schemas.representation);
        if route.create.is_some() {
            all.insert(of("Create"), within_parent(schemas.create, route));
        }
        if route.update_modes.contains(&UpdateMode::Patch) {
            all.insert(of("Patch"), schemas.update.clone());
        }
        if route.update_modes.contains(&UpdateMode::Put) {
            all.insert(of("Put"), schemas.update);
        }
    }
    close_bodies(&mut all, own);
    all.sort_keys();
    all
}

/// Gives a published schema the optional members of `T`, which are sent in the same object.
fn extend<T: ToSchema>(all: &mut Map<String, Json>, name: &str) {
    add::<T>(all);
    let more = all.shift_remove(&*T::name()).unwrap_or_default();
    let Some(schema) = all.get_mut(name) else { return };
    // A type that flattens another has its own members in the last part.
    let own = match schema["allOf"].as_array().map(Vec::len) {
        Some(parts) => &mut schema["allOf"][parts - 1],
        None => schema,
    };
    crate::plan_views::merge(&mut own["properties"], &more["properties"]);
}

/// Makes the parent's id optional in the schema of a create, since the path gives it.
fn within_parent(mut create: Json, route: &RestRoute) -> Json {
    if let (Some(parent), Some(required)) = (&route.parent, create["required"].as_array_mut()) {
        required.retain(|name| name != parent.property);
    }
    create
}

/// Sets `additionalProperties: false` on the named schemas of request bodies, because the routes refuse other fields.
fn close_bodies(all: &mut Map<String, Json>, own: &[Endpoint]) {
    for body in own.iter().filter_map(|endpoint| endpoint.body.as_ref()) {
        let body = body.schema();
        let name = body["$ref"].as_str().and_then(|reference| reference.rsplit('/').next());
        let schema = name.and_then(|name| all.get_mut(name)).and_then(Json::as_object_mut);
        if let Some(schema) = schema.filter(|schema| schema.contains_key("properties")) {
            schema.entry("additionalProperties").or_insert(Json::Bool(false));
        }
    }
}
