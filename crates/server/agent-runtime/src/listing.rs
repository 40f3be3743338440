//! Lists of objects that are not of the platform's types, such as usage events and exceptions.

use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Result, Runtime};
use formwork_model::{Json, ProjectId};
use formwork_platform::records::{iso, new_id};
use formwork_store_core::{Link, ListQuery, NewObject, StoredObject};
use serde_json::json;
use std::collections::VecDeque;

/// The first page of a type's objects in these projects, or in all if there are none.
pub(crate) fn query(type_name: &str, projects: Vec<ProjectId>, linked: Option<(&str, &str)>) -> ListQuery {
    let linked = linked.map(|(field, to)| Link { field: field.to_owned(), to: to.to_owned() });
    ListQuery { type_name: type_name.to_owned(), projects, linked, limit: 500, offset: 0 }
}

/// Visits every object that matches a query, oldest first, with one page in memory.
pub(crate) async fn scan(
    runtime: &Runtime,
    mut query: ListQuery,
    mut visit: impl FnMut(StoredObject) + Send,
) -> Result<()> {
    loop {
        let items = runtime.reader.objects(&query).await?.items;
        let count = items.len();
        items.into_iter().for_each(&mut visit);
        if count < query.limit {
            return Ok(());
        }
        query.offset += count;
    }
}

/// The projects that a credential reaches, oldest first.
pub(crate) async fn projects_of(runtime: &Runtime, caller: &Caller) -> Result<Vec<ProjectId>> {
    if let Some(scope) = &caller.principal.scope {
        return Ok(vec![scope.clone()]);
    }
    let mut all = Vec::new();
    let keep = |project: StoredObject| all.push(ProjectId::from(project.id));
    scan(runtime, query("project", Vec::new(), None), keep).await?;
    Ok(all)
}

/// An object with a new id, and without keys or links.
pub(crate) fn new_object(
    type_name: &str,
    id_prefix: &str,
    project: Option<&ProjectId>,
    doc: Json,
) -> NewObject {
    let id = new_id(id_prefix);
    let type_name = type_name.to_owned();
    NewObject { id, type_name, project: project.cloned(), doc, keys: Vec::new(), links: Vec::new() }
}

/// An object's document, with its id, project and time of creation.
pub(crate) fn shown(object: &StoredObject) -> Json {
    let mut shown = object.doc.clone();
    shown["id"] = json!(object.id);
    shown["project_id"] = json!(object.project);
    shown["created_at"] = json!(iso(object.created_at));
    shown
}

/// A list route of objects that are [`shown`] as they are stored, newest first.
pub(crate) struct Listing {
    pub(crate) type_name: &'static str,
    /// The action that is required in a project, and the type in its resource name.
    pub(crate) permission: (&'static str, &'static str),
    /// The members that a query parameter of the same name filters by.
    pub(crate) filters: &'static [&'static str],
    /// The filters that the store has links for.
    pub(crate) indexed: &'static [&'static str],
}

impl Listing {
    /// Documents the permission and the query.
    pub(crate) fn describe(&self, route: Route) -> Route {
        let route =
            route.permission(self.permission.0).query("project_id", "string", "List only this project's.");
        let filter = |route: Route, name: &&'static str| {
            route.query(name, "string", "List only those with this value.")
        };
        let route = self.filters.iter().fold(route, filter);
        route
            .query("limit", "integer", "How many items: 1 to 100, 50 if not given.")
            .query("offset", "integer", "How many items to skip.")
            .answers(200)
    }

    /// Responds with the requested page of the matching objects, from the projects in which the caller may list them.
    pub(crate) async fn page(&self, runtime: &Runtime, call: &Call) -> Result<Reply> {
        let (limit, offset) = paging(call)?;
        let caller = call.caller()?;
        let mut projects = match call.query("project_id") {
            None => projects_of(runtime, &caller).await?,
            named => vec![caller.project(named)?],
        };
        projects.retain(|project| caller.may_any(self.permission.0, project, self.permission.1));
        let filters: Vec<(&str, &str)> =
            self.filters.iter().filter_map(|name| Some((*name, call.query(name)?))).collect();
        // The store can apply one indexed filter. All filters are checked during the scan.
        let linked = filters.iter().copied().find(|(name, _)| self.indexed.contains(name));
        // The store lists oldest first, so the newest are those left at the end.
        let mut newest = VecDeque::new();
        let mut total = 0_usize;
        // A query without projects would list the objects of all projects.
        if !projects.is_empty() {
            let keep = |object: StoredObject| {
                if filters.iter().all(|(name, value)| object.doc[*name] == *value) {
                    total += 1;
                    newest.push_front(object.id);
                    newest.truncate(offset.saturating_add(limit));
                }
            };
            scan(runtime, query(self.type_name, projects, linked), keep).await?;
        }
        let mut data = Vec::new();
        for id in newest.into_iter().skip(offset) {
            data.extend(runtime.reader.object(&id).await?.as_ref().map(shown));
        }
        Ok(Reply::Json(200, json!({ "data": data, "total": total, "limit": limit, "offset": offset })))
    }
}

/// The `limit` and `offset` of a list.
pub(crate) fn paging(call: &Call) -> Result<(usize, usize)> {
    let number = |name: &str, default: usize| {
        let given = call.request.query.get(name).map_or(Ok(default), |text| text.parse());
        given.map_err(|_| Error::invalid(format!("`{name}` must be a whole number, 0 or more")))
    };
    match number("limit", 50)?.min(100) {
        0 => Err(Error::invalid("`limit` must be between 1 and 100")),
        limit => Ok((limit, number("offset", 0)?)),
    }
}
