//! Serves `GET /traces/{id}/tree`. A trace records one run of an agent, and its children are the runs that it started.
//!
//! The response has a flat page of the trace and its descendants, and also the whole tree in nested form.

use crate::records::shown_without;
use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::Json;
use formwork_platform::rest_routes;
use serde_json::json;
use std::sync::Arc;

/// The most traces and levels of the nested tree. The page reaches the rest.
const MOST_TRACES: usize = 1000;
const MAX_DEPTH: usize = 24;

pub(super) fn route() -> Route {
    let trace = json!({ "$ref": "#/components/schemas/Trace" });
    let count = json!({ "type": "integer", "minimum": 0 });
    let item = json!({ "type": "object", "required": ["depth", "trace"], "properties": { "depth": count, "trace": trace } });
    let schema = json!({
        "type": "object",
        "description": "A page of the trace and those below it. The other fields are the root of its tree.",
        "required": ["data", "total", "limit", "offset"],
        "properties": {
            "data": { "type": "array", "items": item },
            "total": count,
            "limit": count,
            "offset": count,
            "children": { "type": "array", "items": { "type": "object" } },
        },
    });
    Route::new(Method::GET, "/traces/{trace_id}/tree", "getTraceTree", "Get the tree of a trace", tree)
        .permission("traces:GetTraceTree")
        .query("limit", "integer", "How many items: 1 to 100, 50 if not given.")
        .query("offset", "integer", "How many items to pass over.")
        .answers_with(200, Some(schema))
}

/// The id of the trace that a trace's tree begins with.
pub(super) fn root_of(trace: &Record) -> Result<String> {
    #[derive(serde::Deserialize)]
    struct Trace {
        root_trace_id: Option<String>,
    }
    Ok(trace.properties::<Trace>()?.root_trace_id.unwrap_or_else(|| trace.id.clone()))
}

/// Responds with the nested tree and the requested page, in one object.
async fn tree(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let (limit, offset) = crate::listing::paging(&call)?;
    // The page comes from the platform's generic listing for this route.
    let mut actions =
        rest_routes().iter().filter(|route| route.type_name == "trace").flat_map(|route| route.actions);
    let listing = actions.find_map(|action| Some((action, action.lists.as_ref()?)));
    let (action, listed) = listing.ok_or_else(|| Error::internal("traces have no tree"))?;
    let principal = &caller.principal;
    let id = call.id(0);
    let page = runtime
        .control
        .resources
        .list_related(principal, &"trace".into(), id, action, listed, (limit, offset))
        .await?;
    let trace = runtime.named(&caller, "trace", id).await?;
    let root = runtime.find(&trace.project, "trace", &root_of(&trace)?).await?;
    // If the root is deleted or the caller may not see its tree, start at the requested trace.
    let root = root.filter(|root| caller.may("traces:GetTraceTree", root)).unwrap_or(trace);
    let mut answer = nested(&runtime, &caller, root).await?;
    answer["data"] = page.items.into();
    answer["total"] = json!(page.total);
    answer["limit"] = json!(limit);
    answer["offset"] = json!(offset);
    Ok(Reply::Json(200, answer))
}

/// Builds the nested tree of the traces below `root` that the caller may read, without their steps.
async fn nested(runtime: &Runtime, caller: &Caller, root: Record) -> Result<Json> {
    let node = |trace: &Record| -> Result<Json> {
        let mut shown = shown_without(trace, "steps")?;
        shown["children"] = json!([]);
        Ok(shown)
    };
    if !caller.may("traces:GetTrace", &root) {
        return Ok(json!({}));
    }
    // Collect the traces breadth first, so that each follows its parent, as (trace, index of its parent, depth).
    let mut nodes = vec![(node(&root)?, 0, 0)];
    let mut next = 0;
    while next < nodes.len() && nodes[next].2 < MAX_DEPTH {
        let id = nodes[next].0["id"].as_str().unwrap_or_default().to_owned();
        let depth = nodes[next].2;
        let room = MOST_TRACES - nodes.len();
        for child in runtime.list(&root.project, "trace", Some(("parent_trace_id", &id)), room).await? {
            if caller.may("traces:GetTrace", &child) {
                nodes.push((node(&child)?, next, depth + 1));
            }
        }
        next += 1;
    }
    // Move each trace into its parent, last first. The root is popped last, and finds no parent.
    while let Some((child, parent, _)) = nodes.pop() {
        match nodes.get_mut(parent).and_then(|(parent, ..)| parent["children"].as_array_mut()) {
            Some(children) => children.insert(0, child),
            None => return Ok(child),
        }
    }
    Ok(json!({}))
}
