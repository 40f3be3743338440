//! Builds the OpenAPI document from the table of routes and the schemas of their requests and responses.

use crate::endpoint::Endpoint;
use crate::parameter::Parameter;
use formwork_api as wire;
use formwork_core_model::Json;
use formwork_platform::{RestRoute, UpdateMode, openapi_schemas, rest_routes};
use serde_json::{Map, json};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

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

/// A reference to a schema by name.
pub(crate) fn reference(name: &str) -> Json {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

/// The schema of a plain array, without paging, whose items have the schema of this name.
pub(crate) fn list_of(item: &str) -> Json {
    json!({ "type": "array", "items": reference(item) })
}

/// The schema of a page of a list, whose items have the schema of this name.
pub(crate) fn page_of(item: &str) -> Json {
    page_of_schema(&reference(item))
}

/// The schema of a page of a list, whose items have this schema.
pub(crate) fn page_of_schema(item: &Json) -> Json {
    let count = || json!({ "type": "integer", "minimum": 0 });
    json!({
        "type": "object",
        "required": ["data", "total", "limit", "offset"],
        "properties": {
            "data": { "type": "array", "items": item },
            "total": count(),
            "limit": count(),
            "offset": count(),
        },
    })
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

/// Adds the schemas of tokens, users, logins and the audit log.
fn add_access(all: &mut Map<String, Json>) {
    add::<wire::CreateToken>(all);
    add::<wire::Token>(all);
    add::<wire::NewToken>(all);
    add::<wire::User>(all);
    add::<wire::Credentials>(all);
    add::<wire::Login>(all);
    add::<wire::CreateUser>(all);
    add::<wire::AttachPolicies>(all);
    add::<wire::UpdateUser>(all);
    add::<wire::ChangePassword>(all);
    add::<wire::CreateServiceAccount>(all);
    add::<wire::LoginEntry>(all);
    add::<wire::Identity>(all);
    add::<wire::AuditEntry>(all);
    add::<wire::AuditEvents>(all);
}

/// Adds the schemas of history, overviews, reviews and rules.
fn add_history(all: &mut Map<String, Json>) {
    add::<wire::Provenance>(all);
    add::<wire::Blame>(all);
    add::<wire::Overview>(all);
    add::<wire::ResourceOverview>(all);
    add::<wire::StateGraph>(all);
    add::<wire::Rollback>(all);
    add::<wire::Rotation>(all);
    add::<wire::SubmitReview>(all);
    add::<wire::Review>(all);
    add::<wire::SupersededReviews>(all);
    add::<wire::DecideReview>(all);
    add::<wire::StoreRule>(all);
    add::<wire::Rule>(all);
    add::<wire::TestRule>(all);
    add::<wire::RuleTest>(all);
    add::<wire::ApprovalRequirement>(all);
}

/// Adds the schemas of identity providers, OAuth and the console's sign-in.
fn add_sign_on(all: &mut Map<String, Json>) {
    add::<wire::IdentityProvider>(all);
    add::<wire::CreateIdentityProvider>(all);
    add::<wire::UpdateIdentityProvider>(all);
    add::<wire::SignOnRule>(all);
    add::<wire::CreateSignOnRule>(all);
    add::<wire::UpdateSignOnRule>(all);
    add::<wire::DeviceAuthorization>(all);
    add::<wire::TokenRequest>(all);
    add::<wire::IssuedLogin>(all);
    add::<wire::OAuthError>(all);
    add::<wire::ConsoleOptions>(all);
    add::<wire::ConsoleLogin>(all);
    add::<wire::ConsoleLink>(all);
}

/// All component schemas, sorted by name. `own` has the server's own routes, whose bodies accept no other fields.
fn schemas(own: &[Endpoint]) -> Map<String, Json> {
    let mut all = Map::new();
    add::<wire::ErrorBody>(&mut all);
    add::<wire::RequestProgress>(&mut all);
    add::<wire::ValidateFormation>(&mut all);
    add::<wire::Validation>(&mut all);
    add::<wire::GraphFormation>(&mut all);
    add::<wire::Graph>(&mut all);
    add::<wire::PlanFormation>(&mut all);
    add::<wire::PlanResult>(&mut all);
    add::<wire::SavedPlan>(&mut all);
    add::<wire::ApplyPlan>(&mut all);
    add::<wire::CreateFormation>(&mut all);
    add::<wire::UpdateFormation>(&mut all);
    add::<wire::Formation>(&mut all);
    add::<wire::ProjectDrift>(&mut all);
    add::<wire::FormationDrift>(&mut all);
    add::<wire::StackDrift>(&mut all);
    add::<wire::Synchronize>(&mut all);
    add::<wire::Synchronized>(&mut all);
    add::<wire::StackResourceDrift>(&mut all);
    add::<wire::Unseen>(&mut all);
    add::<wire::PolicyActed>(&mut all);
    add::<wire::TargetsReaped>(&mut all);
    add::<wire::Stats>(&mut all);
    add::<wire::ProviderUse>(&mut all);
    add::<wire::InstalledPlugin>(&mut all);
    add::<wire::PluginSchema>(&mut all);
    add::<wire::StackReconciled>(&mut all);
    add::<wire::FormaCommand>(&mut all);
    add::<wire::FormaAnswer>(&mut all);
    add::<wire::FormaResource>(&mut all);
    add::<wire::ListedResource>(&mut all);
    add::<wire::FormaStack>(&mut all);
    add::<wire::StackOutputs>(&mut all);
    add::<wire::StateCommand>(&mut all);
    add::<wire::StateMove>(&mut all);
    add::<wire::TerraformExport>(&mut all);
    add::<wire::TerraformExtract>(&mut all);
    add::<wire::StateEntry>(&mut all);
    add::<wire::FormaTarget>(&mut all);
    add::<wire::Discover>(&mut all);
    add::<wire::DiscoverAnswer>(&mut all);
    add::<wire::ExtractedForma>(&mut all);
    add::<wire::ExtractAnswer>(&mut all);
    add::<wire::FoundResource>(&mut all);
    add::<wire::LeftOut>(&mut all);
    add::<wire::FormaGenerator>(&mut all);
    add::<wire::FormaPolicy>(&mut all);
    add::<wire::GraphForma>(&mut all);
    add::<wire::CheckDrift>(&mut all);
    add::<wire::LookupRequest>(&mut all);
    add::<wire::LookupAnswer>(&mut all);
    add::<wire::CommandStatuses>(&mut all);
    add::<wire::CancelCommands>(&mut all);
    add::<wire::CanceledCommands>(&mut all);
    add::<wire::FormationRevision>(&mut all);
    add::<wire::SecretOutputPurge>(&mut all);
    add::<wire::DeleteResult>(&mut all);
    add::<wire::OperationAccepted>(&mut all);
    add::<wire::FormationOperation>(&mut all);
    add::<wire::Operation>(&mut all);
    add::<wire::CancelOperation>(&mut all);
    add::<wire::EventPage>(&mut all);
    add::<wire::WaitingFor>(&mut all);
    add::<wire::OperationEnd>(&mut all);
    add::<wire::CreateProject>(&mut all);
    add::<wire::UpdateProject>(&mut all);
    add::<wire::Project>(&mut all);
    add_access(&mut all);
    add_sign_on(&mut all);
    add_history(&mut all);
    // Last, because adding a type adds the schemas that it refers to again.
    extend_plans(&mut all);
    extend::<wire::UserDetails>(&mut all, "User");
    extend::<wire::TokenDetails>(&mut all, "Token");
    extend::<wire::IssueToken>(&mut all, "CreateToken");
    extend::<wire::CommandDetails>(&mut all, "CommandStatus");
    extend::<wire::ScannedTargets>(&mut all, "DiscoverAnswer");
    extend::<wire::TerraformPlan>(&mut all, "FormaAnswer");
    extend::<wire::PlannedOutputsAnswer>(&mut all, "FormaAnswer");
    extend::<wire::LastSync>(&mut all, "Graph");
    for report in ["ProjectDrift", "StackDrift", "FormationDrift", "Synchronized", "DiscoverAnswer"] {
        extend::<wire::Coverage>(&mut all, report);
    }
    for report in ["StackDrift", "FormationDrift"] {
        extend::<wire::ComputedChanges>(&mut all, report);
    }
    extend::<wire::Behind>(&mut all, "StackDrift");
    // After the types that contain it, since each of those adds its plain schema again.
    extend::<wire::DriftOrigin>(&mut all, "ResourceDrift");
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

/// Gives the schemas of plans and operations the members that their published types do not have.
fn extend_plans(all: &mut Map<String, Json>) {
    extend::<wire::PlanDetails>(all, "PlanResult");
    extend::<wire::OperationDetails>(all, "Operation");
    extend::<wire::ChangeDetails>(all, "PlanChange");
    extend::<wire::ChangeEffect>(all, "PlanChange");
    extend::<wire::CauseDetails>(all, "CauseLink");
    for name in ["refusals", "refresh"] {
        let property = all["PlanResult"]["properties"][name].clone();
        all["SavedPlan"]["properties"][name] = property;
    }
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

/// Adds a type's schema and those that it refers to.
fn add<T: ToSchema + PartialSchema>(all: &mut Map<String, Json>) {
    let mut referred = Vec::new();
    T::schemas(&mut referred);
    referred.push((T::name().into_owned(), T::schema()));
    insert_schemas(all, referred);
}

/// Adds schemas by name. It is not generic, so that it is compiled once and not for every type.
fn insert_schemas(all: &mut Map<String, Json>, schemas: Vec<(String, RefOr<Schema>)>) {
    for (name, schema) in schemas {
        // A schema has string keys only and always serialises.
        all.insert(name, serde_json::to_value(schema).unwrap_or_default());
    }
}
