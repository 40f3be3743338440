//! The routes of the platform's types, generated from the platform's route table. Each type checks request bodies by
//! the same rules as templates. The types are agents, tools, webhooks and so on. A response is marked with the
//! formation that owns the object, if there is one.

use super::marks::{RequestEffect, marked, marked_empty, owner};
use super::{Admitted, BodyReader, RouteResult, detached, json, page};
use crate::app::App;
use crate::endpoint::{Endpoint, PAGING};
use crate::failure::ApiFailure;
use crate::openapi::type_schema;
use crate::parameter::Parameter;
use crate::routing::{MethodHandler, delete, get, on, post};
use crate::schema::{page_of, page_of_schema, reference};
use axum::extract::{FromRequestParts, Path, Request};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use formwork_api::DeleteResult;
use formwork_control::{Gate, Principal, UpdateMode};
use formwork_core_model::{ErrorCode, Json, ProjectId, TypeName};
use formwork_platform::{
    ActionBody, ActionField, ActionMethod, ApiKeyRecord, DeleteStatus, RelatedList, RestAction, RestRoute,
    rest_routes, tags_body,
};
use std::collections::BTreeMap;
use std::convert::Infallible;

const FORCE: Parameter =
    Parameter::boolean("force", "Whether to delete its dependants too, instead of refusing.");

pub(crate) fn endpoints() -> Vec<Endpoint> {
    rest_routes().iter().flat_map(of_type).collect()
}

/// All endpoints of one type.
fn of_type(route: &'static RestRoute) -> Vec<Endpoint> {
    let mut all: Vec<Endpoint> = create_endpoint(route).into_iter().collect();
    all.extend([list_endpoint(route), get_endpoint(route)]);
    all.extend(update_endpoints(route));
    all.extend(deletion(route));
    all.extend(route.actions.iter().map(|action| action_endpoint(route, action)));
    all
}

/// The path of one item of a collection.
fn item(route: &RestRoute) -> String {
    format!("{}/{{{}}}", route.path, route.id_param)
}

/// A reference to the schema of a type's representation.
fn shown(route: &RestRoute) -> Json {
    reference(&type_schema(route.type_name, ""))
}

fn create_endpoint(route: &'static RestRoute) -> Option<Endpoint> {
    let handler =
        post(move |admitted: Admitted, ids: PathIds, request: Request| create(admitted, route, ids, request));
    let made = endpoint(route, route.path, route.create?, handler)
        .body(reference(&type_schema(route.type_name, "Create")))
        .answers(route.create_status, shown(route))
        .refuses(&[400, 404, 409, 413]);
    Some(if route.answers_existing { made.answers(200, shown(route)) } else { made })
}

fn list_endpoint(route: &'static RestRoute) -> Endpoint {
    let handler = get(move |admitted: Admitted, ids: PathIds| list(admitted, route, ids));
    // The parent's id comes from the path, so it is not a query parameter.
    let filters =
        route.list_filters.iter().filter(|name| route.parent.is_none_or(|parent| parent.property != **name));
    endpoint(route, route.path, route.list, handler)
        .query(filters.map(|name| Parameter { name, kind: filter_kind(name), doc: "A filter." }))
        .query(PAGING)
        .answers(200, page_of(&type_schema(route.type_name, "")))
        .refuses(if route.parent.is_some() { &[400, 404] } else { &[400] })
}

/// The JSON type of a list filter: `include_…` is a flag, and any other is a string.
fn filter_kind(name: &str) -> &'static str {
    if name.starts_with("include_") { "boolean" } else { "string" }
}

fn get_endpoint(route: &'static RestRoute) -> Endpoint {
    let handler = get(move |admitted: Admitted, ids: PathIds| show(admitted, route, ids));
    endpoint(route, &item(route), route.get, handler).answers(200, shown(route)).refuses(&[404])
}

fn update_endpoints(route: &'static RestRoute) -> Vec<Endpoint> {
    let Some(operation) = route.update else { return Vec::new() };
    let path = format!("{}{}", item(route), route.update_suffix);
    let of_mode = |mode: &'static UpdateMode| {
        let (method, body) = match mode {
            UpdateMode::Put => (Method::PUT, "Put"),
            UpdateMode::Patch => (Method::PATCH, "Patch"),
        };
        let handler = on(method, move |admitted: Admitted, ids: PathIds, request: Request| {
            update(admitted, route, ids, request)
        });
        let mut endpoint = endpoint(route, &path, operation, handler)
            .body(reference(&type_schema(route.type_name, body)))
            .answers(200, shown(route))
            .refuses(&[400, 404, 409, 413]);
        if route.update_modes.len() > 1 && *mode == UpdateMode::Patch {
            // Two methods for one operation: ids must differ.
            endpoint.operation_id = endpoint.operation_id.replacen("update", "patch", 1);
        }
        endpoint
    };
    route.update_modes.iter().map(of_mode).collect()
}

/// The endpoint that deletes an item, if the type has one.
fn deletion(route: &'static RestRoute) -> Option<Endpoint> {
    let handler = delete(move |admitted: Admitted, ids: PathIds| destroy(admitted, route, ids));
    let deletion = endpoint(route, &item(route), route.delete?, handler)
        .query(route.force.then_some(FORCE))
        .refuses(&[404, 409]);
    Some(match route.delete_status {
        DeleteStatus::NoContent => deletion.answers_nothing(),
        DeleteStatus::Ok => deletion.returns::<DeleteResult>(200),
    })
}

/// The endpoint of an action on an item, such as `POST …/cancel`.
fn action_endpoint(route: &'static RestRoute, action: &'static RestAction) -> Endpoint {
    if let Some(listed) = &action.lists {
        return list_related_endpoint(route, action, listed);
    }
    let method = match action.method {
        ActionMethod::Get | ActionMethod::Reveal => Method::GET,
        ActionMethod::Post => Method::POST,
        ActionMethod::Put => Method::PUT,
        ActionMethod::Patch => Method::PATCH,
        ActionMethod::Delete => Method::DELETE,
    };
    let handler = on(method, move |admitted: Admitted, ids: PathIds, request: Request| {
        act(admitted, route, action, ids, request)
    });
    let path = format!("{}/{}", item(route), action.path);
    let endpoint = endpoint(route, &path, action.operation, handler)
        .answers(action.status, serde_json::json!({ "type": "object" }))
        .refuses(&[404, 409]);
    match body_schema(action) {
        None => endpoint,
        Some((schema, true)) => endpoint.optional_body(schema).refuses(&[400, 413]),
        Some((schema, false)) => endpoint.body(schema).refuses(&[400, 413]),
    }
}

/// The route that lists the objects which refer to an item.
fn list_related_endpoint(
    route: &'static RestRoute,
    action: &'static RestAction,
    listed: &'static RelatedList,
) -> Endpoint {
    let handler =
        get(move |admitted: Admitted, ids: PathIds| list_related(admitted, route, action, listed, ids));
    let item_schema = type_schema(listed.type_name, "");
    let schema = if listed.as_tree {
        page_of_schema(&serde_json::json!({
            "type": "object",
            "required": ["depth", listed.type_name],
            "properties": {
                "depth": { "type": "integer", "minimum": 0 },
                listed.type_name: reference(&item_schema),
            },
        }))
    } else {
        page_of(&item_schema)
    };
    endpoint(route, &format!("{}/{}", item(route), action.path), action.operation, handler)
        .query(PAGING)
        .answers(action.status, schema)
        .refuses(&[400, 404])
}

/// The schema of an action's body, if it has one, and whether the body may be left out.
fn body_schema(action: &RestAction) -> Option<(Json, bool)> {
    let fields = match action.takes {
        ActionBody::Nothing => return None,
        ActionBody::Texts => return Some((tags_body(), false)),
        ActionBody::Fields(fields) => fields,
    };
    let schema = |field: &ActionField| {
        // An optional field may also be null. A field of any JSON type gets no `type`.
        let kind = field
            .kind
            .name()
            .map(|kind| if field.required { kind.into() } else { serde_json::json!([kind, "null"]) });
        let mut schema = serde_json::json!({ "description": field.doc });
        if let Some(kind) = kind {
            schema["type"] = kind;
        }
        (field.name.to_owned(), schema)
    };
    let properties: serde_json::Map<_, _> = fields.iter().map(schema).collect();
    let required: Vec<_> = fields.iter().filter(|field| field.required).map(|field| field.name).collect();
    let schema = serde_json::json!({
        "type": "object",
        "additionalProperties": false,
        "properties": properties,
        "required": required,
    });
    Some((schema, required.is_empty()))
}

/// An endpoint of a platform type, whose id, summary and permission follow from its operation.
fn endpoint(route: &'static RestRoute, path: &str, operation: &str, handler: MethodHandler) -> Endpoint {
    Endpoint::for_action(route.module, operation, path, &words(operation), handler)
        .permission(route.permission(operation))
        .refuses(&[401, 403])
}

/// `CreateAiProvider` as "Create ai provider".
fn words(operation: &str) -> String {
    let mut text = String::new();
    for (index, character) in operation.char_indices() {
        if index > 0 && character.is_ascii_uppercase() {
            text.push(' ');
            text.push(character.to_ascii_lowercase());
        } else {
            text.push(character);
        }
    }
    text
}

/// Creates an object. The status is 200 if the type returns an existing one instead.
async fn create(
    Admitted { app, principal, .. }: Admitted,
    route: &RestRoute,
    ids: PathIds,
    request: Request,
) -> RouteResult {
    let parent = ids.parent(&app, &principal, route, None).await?;
    let type_name = TypeName::from(route.type_name);
    let making = type_name.clone();
    let of_parent = parent.as_ref().and_then(|parent| parent.project.clone());
    // The permission is checked in the parent's project, or else in the one that the body names.
    let gate = move |named| Gate::CreateResource(making.clone(), of_parent.clone().or(named));
    let mut body = BodyReader::in_project(gate, app.options.body).read_any(&app, &principal, request).await?;
    if let Some(parent) = parent {
        parent.complete(&mut body)?;
    }
    let control = app.control.clone();
    let mut made =
        detached(async move { control.resources.create(&principal, &type_name, body).await }).await?;
    add_key_status(&app, route, &mut made.shown).await?;
    let status = if made.existed { 200 } else { route.create_status };
    json(StatusCode::from_u16(status).unwrap_or(StatusCode::CREATED), &made.shown)
}

async fn list(Admitted { app, principal, query }: Admitted, route: &RestRoute, ids: PathIds) -> RouteResult {
    let slice = query.slice()?;
    let mut filters = query.filters();
    let parent = ids.parent(&app, &principal, route, None).await?;
    if let Some(parent) = &parent {
        filters.insert(parent.property.to_owned(), parent.id.clone());
    }
    let type_name = TypeName::from(route.type_name);
    let mut found =
        app.control.resources.list(&principal, &type_name, filters, slice.limit, slice.offset).await?;
    for shown in &mut found.items {
        complete(&app, route, shown).await?;
    }
    // An empty list would reveal that the parent exists, so it needs the permission to read the parent.
    if let (0, Some(of), Some(parent)) = (found.total, &route.parent, &parent) {
        app.control.resources.check_parent_visible(&principal, of, &parent.id).await?;
    }
    page(found.items, found.total, slice, |item| item)
}

/// Lists a page of the objects that refer to an item, such as a conversation's messages.
async fn list_related(
    Admitted { app, principal, query }: Admitted,
    route: &RestRoute,
    action: &RestAction,
    listed: &RelatedList,
    ids: PathIds,
) -> RouteResult {
    let slice = query.slice()?;
    let id = ids.item(&app, &principal, route).await?;
    let type_name = TypeName::from(route.type_name);
    let of = (slice.limit, slice.offset);
    let found = app.control.resources.list_related(&principal, &type_name, id, action, listed, of).await?;
    page(found.items, found.total, slice, |item| item)
}

async fn show(Admitted { app, principal, .. }: Admitted, route: &RestRoute, ids: PathIds) -> RouteResult {
    let ids = ids.with_version_id(&app, &principal, route).await?;
    let id = ids.item(&app, &principal, route).await?;
    let type_name = TypeName::from(route.type_name);
    let mut shown = app.control.resources.get(&principal, &type_name, id).await?;
    complete(&app, route, &mut shown).await?;
    marked(RequestEffect::Shown, id, owner(&app, &type_name, id).await?.as_ref(), StatusCode::OK, shown)
}

/// Adds the fields that extensions supply, and an API key's status, to an object.
async fn complete(app: &App, route: &RestRoute, shown: &mut Json) -> Result<(), ApiFailure> {
    for extension in app.options.extensions.iter() {
        extension.complete(route.type_name, shown).await?;
    }
    add_key_status(app, route, shown).await
}

/// Sets `status` of an API key, which says whether it works. Other types are left alone.
async fn add_key_status(app: &App, route: &RestRoute, shown: &mut Json) -> Result<(), ApiFailure> {
    if let (ApiKeyRecord::TYPE, Some(id)) = (route.type_name, shown["id"].as_str()) {
        let standing = app.control.authentication.standing(id).await?;
        shown["status"] = standing.as_str().into();
    }
    Ok(())
}

async fn update(
    Admitted { app, principal, .. }: Admitted,
    route: &RestRoute,
    ids: PathIds,
    request: Request,
) -> RouteResult {
    let type_name = TypeName::from(route.type_name);
    let id = ids.item(&app, &principal, route).await?.to_owned();
    let gate = Gate::UpdateResource(type_name.clone(), id.clone());
    let body = BodyReader::new(gate, app.options.body).read_any(&app, &principal, request).await?;
    let owner = owner(&app, &type_name, &id).await?;
    let of = id.clone();
    let control = app.control.clone();
    let mut changed =
        detached(async move { control.resources.update(&principal, &type_name, &id, body).await }).await?;
    add_key_status(&app, route, &mut changed).await?;
    marked(RequestEffect::Changed, &of, owner.as_ref(), StatusCode::OK, changed)
}

async fn destroy(
    Admitted { app, principal, query }: Admitted,
    route: &RestRoute,
    ids: PathIds,
) -> RouteResult {
    let force = query.flag(FORCE.name, false)?;
    let type_name = TypeName::from(route.type_name);
    let id = ids.item(&app, &principal, route).await?.to_owned();
    // The owner is looked up first, while the object still exists.
    let owner = owner(&app, &type_name, &id).await?;
    detached(async move { app.control.resources.delete(&principal, &type_name, &id, force).await }).await?;
    match route.delete_status {
        DeleteStatus::NoContent => Ok(marked_empty(RequestEffect::Deleted, owner.as_ref())),
        DeleteStatus::Ok => {
            let done = serde_json::json!(DeleteResult::done());
            marked(RequestEffect::Deleted, "", owner.as_ref(), StatusCode::OK, done)
        }
    }
}

/// Runs an action on an item, with its body if it takes one.
async fn act(
    Admitted { app, principal, .. }: Admitted,
    route: &RestRoute,
    action: &'static RestAction,
    ids: PathIds,
    request: Request,
) -> RouteResult {
    let type_name = TypeName::from(route.type_name);
    let ids = ids.with_version_id(&app, &principal, route).await?;
    let id = ids.item(&app, &principal, route).await?.to_owned();
    let body = match body_schema(action) {
        None => Json::Null,
        Some((_, optional)) => {
            let gate = Gate::ActOnResource(type_name.clone(), id.clone(), action);
            let reader = BodyReader { optional, ..BodyReader::new(gate, app.options.body) };
            reader.read_any(&app, &principal, request).await?
        }
    };
    // A read-only action changes nothing that a formation could undo, so it needs no warning.
    let owner = if action.only_shows() { None } else { owner(&app, &type_name, &id).await? };
    let of = id.clone();
    let answer =
        detached(
            async move { app.control.resources.act_on(&principal, &type_name, &id, action, body).await },
        )
        .await?;
    let status = StatusCode::from_u16(action.status).unwrap_or(StatusCode::OK);
    marked(RequestEffect::Changed, &of, owner.as_ref(), status, answer)
}

/// The ids in a path, by parameter. It is empty if one of them is not valid UTF-8.
struct PathIds(BTreeMap<String, String>);

/// The item whose collection the path goes through.
struct Parent {
    property: &'static str,
    id: String,
    project: Option<ProjectId>,
}

impl<S: Send + Sync> FromRequestParts<S> for PathIds {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Infallible> {
        let read = Path::<BTreeMap<String, String>>::from_request_parts(parts, state).await;
        Ok(Self(read.map_or_default(|Path(ids)| ids)))
    }
}

impl PathIds {
    fn get(&self, parameter: &str) -> Result<&str, ApiFailure> {
        let missing = || ApiFailure::new(ErrorCode::ResourceNotFound, "There is no such resource.");
        self.0.get(parameter).map(String::as_str).ok_or_else(missing)
    }

    /// The same ids, with a version's id in place of its number, by which SOAT's clients name it.
    async fn with_version_id(
        mut self,
        app: &App,
        principal: &Principal,
        route: &RestRoute,
    ) -> Result<Self, ApiFailure> {
        let number = self.0.get("version_id").and_then(|id| id.parse::<u32>().ok()?.checked_sub(1));
        let (Some(earlier), Some(parent)) = (number, &route.parent) else { return Ok(self) };
        let filters = BTreeMap::from([(parent.property.to_owned(), self.get(parent.property)?.to_owned())]);
        // Versions are numbered from 1 without gaps, and are listed oldest first.
        let found = app
            .control
            .resources
            .list(principal, &route.type_name.into(), filters, 1, earlier as usize)
            .await?;
        if let Some(id) = found.items.first().and_then(|version| version["id"].as_str()) {
            self.0.insert(route.id_param.to_owned(), id.to_owned());
        }
        Ok(self)
    }

    /// The item's id, once it is sure to be in the collection that the path names.
    async fn item(&self, app: &App, principal: &Principal, route: &RestRoute) -> Result<&str, ApiFailure> {
        let id = self.get(route.id_param)?;
        self.parent(app, principal, route, Some(id)).await?;
        Ok(id)
    }

    /// Resolves the parent in the path, for a nested route. With `item`, checks that the item belongs to that parent.
    async fn parent(
        &self,
        app: &App,
        principal: &Principal,
        route: &RestRoute,
        item: Option<&str>,
    ) -> Result<Option<Parent>, ApiFailure> {
        let Some(parent) = &route.parent else { return Ok(None) };
        let id = self.get(parent.property)?;
        let project = app.control.resources.parent_project(principal, route, parent, id, item).await?;
        Ok(Some(Parent { property: parent.property, id: id.to_owned(), project }))
    }
}

impl Parent {
    /// Adds the parent's id and project to a body. Fails if the body names another parent.
    fn complete(self, body: &mut Json) -> Result<(), ApiFailure> {
        let Some(members) = body.as_object_mut() else { return Ok(()) };
        let named = members.entry(self.property).or_insert_with(|| self.id.clone().into());
        if named.as_str() != Some(&*self.id) {
            let message = format!("`{}` must be the id in the path", self.property);
            return Err(ApiFailure::validation(message));
        }
        members.entry("project_id").or_insert(serde_json::json!(self.project));
        Ok(())
    }
}
