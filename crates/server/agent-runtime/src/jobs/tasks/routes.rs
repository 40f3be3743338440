//! The routes that create and move workflow tasks. They replace the platform's routes, because a task must store its
//! caller, as whom the actions of its states run.

use super::moves;
use crate::jobs::schema;
use crate::route::{Call, Reply, Route};
use crate::{Caller, Code, Error, Lineage, Record, Result, Runtime, StoredCaller, tool_context};
use formwork_http::Method;
use formwork_model::{ErrorCode, Json, ProjectId, Secret};
use formwork_platform::records::iso;
use formwork_platform::work::tasks::{
    self, Cause, EncodedCaller, Move, Mover, Principal, TaskState, WorkflowVersion,
};
use serde::Deserialize;
use serde_json::{Map, json};
use std::sync::Arc;

const CREATE: &str = "tasks:CreateTask";
const MOVE: &str = "tasks:TransitionTask";
const GET: &str = "tasks:GetTask";
const TYPE: &str = "task";
/// The most entries of a history that is not paged.
const LONGEST_HISTORY: usize = 10_000;
const TOOL_CONTEXT: (&str, &str, &str) = (
    "tool_context",
    "object",
    "Strings that the task's actions send to tools. They replace the earlier ones.",
);

pub(in crate::jobs) fn routes() -> Vec<Route> {
    let path = "/tasks/{task_id}/transitions";
    vec![
        Route::new(Method::POST, "/tasks", "createTask", "Create task", create)
            .permission(CREATE)
            .body(&[
                ("project_id", "string", "The workflow's project."),
                ("workflow_id*", "string", "The workflow."),
                ("name", "string", "Its name."),
                ("title", "string", "Another name for `name`."),
                ("assignee", "string", "Who is to see to it."),
                ("payload", "object", "The task's data, which guards and actions read; at most 64 KiB."),
                ("state", "string", "The state to begin in, instead of the initial one."),
                TOOL_CONTEXT,
            ])
            .answers_with(201, Some(schema("Task")))
            .refuses(&[409]),
        Route::new(Method::POST, path, "transitionTask", "Transition task", transition)
            .permission(MOVE)
            .body(&[
                ("transition*", "string", "Which way to go."),
                ("payload", "object", "Changes to the payload, by key. Guards read the changed payload."),
                ("comment", "string", "Why, for the history."),
                ("note", "string", "Another name for `comment`."),
                TOOL_CONTEXT,
            ])
            .answers_with(200, Some(schema("Task")))
            .refuses(&[409]),
        Route::new(
            Method::GET,
            path,
            "listTaskTransitions",
            "Show a task's whole history, from its creation",
            history,
        )
        .permission(GET)
        .answers_with(200, Some(json!({ "type": "array", "items": { "type": "object" } }))),
    ]
}

/// The caller to store on a task. It keeps the restrictions of the work that moves the task, but not its run,
/// generation or trace.
pub(in crate::jobs) fn kept(caller: &Caller, project: &ProjectId) -> StoredCaller {
    let Lineage { policy_ids, mut boundaries, trigger_id, causes, depth_left, .. } = caller.lineage.clone();
    boundaries.dedup();
    let lineage = Lineage { policy_ids, boundaries, trigger_id, causes, depth_left, ..Lineage::default() };
    StoredCaller { lineage, ..caller.stored(project) }
}

/// Describes who moves a task, with the caller to store and the request's validated tool context.
fn mover(call: &Call, caller: &Caller, kept: &StoredCaller, context: Option<&Json>) -> Result<Mover> {
    let context =
        context.map(|given| tool_context::refuse_reserved(given).and_then(|()| tool_context::parse(given)));
    let is_user = caller.principal.actor == caller.principal.owner;
    Ok(Mover {
        kind: Some(if is_user { Principal::User } else { Principal::ApiKey }),
        actor: caller.actor().clone(),
        runs_as: Some(EncodedCaller(json!(kept))),
        tool_context: context.transpose()?.map(|context| Secret::new(json!(context))),
        is_machine: call.is_from_tool(),
    })
}

/// Handles `POST /tasks`.
async fn create(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    #[derive(Deserialize)]
    struct Body {
        project_id: Option<String>,
        state: Option<String>,
        tool_context: Option<Json>,
        #[serde(flatten)]
        properties: Map<String, Json>,
    }
    let caller = call.caller()?;
    let Body { project_id, state, tool_context, properties } = call.body()?;
    let workflow = properties.get("workflow_id").and_then(Json::as_str).unwrap_or_default();
    let workflow = runtime.reader.object(workflow).await?.filter(|found| found.type_name == "workflow");
    // Without `project_id`, use the workflow's project, provided that the caller may create tasks there.
    let home =
        workflow.and_then(|workflow| workflow.project).filter(|home| caller.may_any(CREATE, home, TYPE));
    let project = match home {
        Some(home) if project_id.is_none() => home,
        _ => caller.project(project_id.as_deref())?,
    };
    let permit = runtime.authorise_any(&caller, CREATE, &project, TYPE).await?;
    // Starting in a chosen state skips transitions, so it needs the permission to move tasks.
    if state.is_some() {
        drop(runtime.authorise_any(&caller, MOVE, &project, TYPE).await?);
    }
    let by = Mover {
        is_machine: false,
        ..mover(&call, &caller, &kept(&caller, &project), tool_context.as_ref())?
    };
    let created = runtime.write(move |tx| {
        let task = tasks::create(tx.raw, tx.env, &project, properties.into(), state.as_deref(), &by)?;
        // The refusal undoes the transaction.
        if let Some(state) = state.filter(|state| {
            WorkflowVersion::load(tx.raw, tx.env.key, &task).is_ok_and(|machine| !machine.has_state(state))
        }) {
            return Err(Error::new(
                Code::TaskStateNotFound,
                format!("The workflow has no state '{state:.200}'."),
            ));
        }
        let mut permit = permit;
        permit.0.subject.clone_from(&task.id);
        tx.audit(permit)?;
        tx.wake();
        Record { object: task, project }.shown()
    });
    Ok(Reply::Json(201, created.await?))
}

/// Returns a function that replaces a generic 404 with `TASK_NOT_FOUND`.
fn not_found(id: &str) -> impl FnOnce(Error) -> Error {
    let missing = Error::wire(ErrorCode::TaskNotFound, format!("Task not found: {id}"));
    move |error| if error.status == 404 { missing } else { error }
}

/// Handles `POST /tasks/{id}/transitions`.
async fn transition(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    #[derive(Deserialize)]
    struct Body {
        transition: String,
        payload: Option<Map<String, Json>>,
        comment: Option<String>,
        note: Option<String>,
        tool_context: Option<Json>,
    }
    let caller = call.caller()?;
    let task = runtime.named(&caller, TYPE, call.id(0)).await.map_err(not_found(call.id(0)))?;
    let permit = runtime.authorise(&caller, MOVE, &task).await?;
    let Body { transition, payload, comment, note, tool_context } = call.body()?;
    if comment.is_some() && note.is_some() && comment != note {
        return Err(Error::invalid("`note` is another name for `comment`: send only one of them"));
    }
    let mut kept = kept(&caller, &task.project);
    if let Ok(earlier) = task.parse::<StoredCaller>(&TaskState::from_task(&task)?.caller.0)
        && call.is_from_tool()
    {
        // A move by a tool uses up no call depth, because the limit on consecutive automated moves covers it. The depth
        // limits only tasks that create each other.
        kept.lineage.depth_left = earlier.lineage.depth_left;
    }
    let by = mover(&call, &caller, &kept, tool_context.as_ref())?;
    let request = Move { transition, payload, comment: comment.or(note), by, cause: Cause::default() };
    let moved = runtime.write(move |tx| {
        let task = tx.get(&task.project, TYPE, &task.id).map_err(not_found(&task.id))?;
        tx.audit(permit)?;
        moves::take(tx, &task, request)?.shown()
    });
    Ok(Reply::Json(200, moved.await?))
}

/// The history as SOAT shows it: a plain list that begins with the task's first state.
async fn history(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let task =
        runtime.readable(&call.caller()?, GET, TYPE, call.id(0)).await.map_err(not_found(call.id(0)))?;
    let entries = runtime
        .list(&task.project, "task_transition", Some(("task_id", &task.id)), LONGEST_HISTORY + 1)
        .await?;
    if entries.len() > LONGEST_HISTORY {
        let message =
            format!("The history has more than {LONGEST_HISTORY} entries. Run `formwork list-task-history`.");
        return Err(Error::invalid(message));
    }
    let mut shown = entries.iter().map(Record::shown).collect::<Result<Vec<_>>>()?;
    let start = TaskState::from_task(&task)?.placement;
    let created = json!({
        "id": task.id, "task_id": task.id, "transition": null, "from_state": null, "to_state": start.state,
        "principal_kind": start.principal_kind, "principal_id": start.principal_id, "generation_id": null,
        "orchestration_run_id": null, "tool_id": null, "note": null, "created_at": iso(task.created_at),
    });
    shown.insert(0, created);
    Ok(Reply::Json(200, shown.into()))
}
