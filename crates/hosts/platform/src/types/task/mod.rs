//! `task`: an item that moves through the states of a workflow. Only routes create it. Entering a state queues the state's
//! action, which the agent runtime runs.

mod action;
mod entering;
mod guard_context;
mod history;
mod machine;
mod state;
mod transition;

pub use action::{Action, Dispatch, Retry, Route, Target};
pub use entering::{awaiting, cancel_run, create, has_ended, is_held, start_held};
pub use guard_context::task_data;
pub use history::Cause;
pub use machine::{ActionSecrets, WorkflowVersion};
pub use state::{
    ActiveDispatch, Attempt, Automation, EncodedCaller, Gate, Placement, Principal, Status, TaskState, Work,
    announce,
};
pub use transition::{Move, Moved, Mover, approve, hold, release, transition, write_payload};

pub(crate) use entering::{abandon, discard, place, wake_those_awaiting};
pub(super) use guard_context::unknown_reads;
pub(crate) use history::TaskTransition;

use crate::definition::{Act, Definition, Dependents, Extra, PlatformType, WriteContext};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::route::{ActionBody, RestAction, RestRoute, UpdateMode};
use crate::types::queued;
use crate::types::{object, text};
use formwork_core_model::{ErrorCode, Json, Path};
use formwork_store_core::{DomainError, DomainTx, Link};
use serde_json::{Map, json};

pub(crate) struct Task;

/// The version of the workflow that the task goes by, whatever becomes of the workflow.
const PINNED: &str = "workflow_version";
const STATE: &str = "state";
const STATUS: &str = "status";
/// The most characters of what people call a task, and of who is to see to it.
const LONGEST_NAME: usize = 200;
/// Names the workflow while the task is open.
const OPEN_IN: &str = "open_in";
/// Links a task to the run and to the approval that it waits for.
const AWAITS: &str = "awaits";

static ROUTE: RestRoute = RestRoute {
    type_name: "task",
    path: "/tasks",
    id_param: "task_id",
    module: "tasks",
    create: Some("CreateTask"),
    list: "ListTasks",
    get: "GetTask",
    update: Some("UpdateTask"),
    delete: Some("DeleteTask"),
    update_modes: &[UpdateMode::Patch],
    list_filters: &["project_id", "workflow_id", "state", "status", "assignee"],
    actions: &[RestAction::post("transitions", transition::OPERATION)
        .taking(ActionBody::Fields(&transition::FIELDS))],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 1] = [Dependents::cascading("task_transition", &["task_id"])];

static EXTRAS: [Extra; 10] = [
    Extra::new("automation_error", "object"),
    Extra::new("automation_status", "string"),
    Extra::new("active_dispatch", "object"),
    Extra::new("last_result", "object"),
    Extra::new("entered_state_at", "string"),
    Extra::new("automation_chain_depth", "integer")
        .never_null()
        .computed(|system| system.get("automation_chain_depth").cloned().unwrap_or(json!(0))),
    Extra::new("pending_transition", "string")
        .computed(|system| queued::system_member(system, "gate")["transition"].clone()),
    Extra::new(STATE, "string").never_null(),
    Extra::new(STATUS, "string").never_null(),
    Extra::new(PINNED, "integer").never_null(),
];

impl PlatformType for Task {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "task",
            noun: "Task",
            id_prefix: "task",
            doc: "A work item that moves through the states of a workflow.",
            properties: vec![
                (
                    "workflow_id",
                    text("The workflow; cannot change.").required().refers_to("workflow").create_only(),
                ),
                ("name", text("Its name.").nullable()),
                ("title", text("Another name for `name`.").nullable()),
                ("assignee", text("Who is to see to it.").nullable()),
                ("payload", object("The task's data, which guards read; at most 64 KiB.").default(json!({}))),
            ],
            srn_type: "task",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            not_found_code: ErrorCode::TaskNotFound,
            system_filters: &[STATE, STATUS],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Accepts `title` in a request as an alias of `name`.
    fn rewrite_body(&self, members: &mut Map<String, Json>) -> Result<(), Refusal> {
        resolve_alias(members, "title", "name")
    }

    /// Adds `title` to a response, as an alias of `name`.
    fn add_derived_fields(&self, properties: &Json, members: &mut Map<String, Json>) {
        members.insert("title".to_owned(), properties["name"].clone());
    }

    /// Checks the lengths of the name and the assignee.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        check_length(properties, "name", LONGEST_NAME, findings);
        check_length(properties, "assignee", LONGEST_NAME, findings);
    }

    /// Takes a transition.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        transition::act(tx, &act)
    }

    /// Pins a new task to its workflow's current version, and checks the payload against the pinned version.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        // An approver decides on the payload that the task had when the approval was asked for.
        if let Some(approval) = queued::system_member(context.system, "gate")["approval_id"].as_str()
            && context.changes("payload")
        {
            let message = format!(
                "Task '{}' waits for an approval, so its payload cannot change. Approve or reject '{approval}' first.",
                context.id
            );
            return Err(Refusal::new(ErrorCode::TaskTransitionConflict, message).into());
        }
        let workflow = context.after.get("workflow_id").and_then(Json::as_str).unwrap_or_default();
        let machine = if let Some(version) = context.system.get(PINNED).and_then(Json::as_u64) {
            WorkflowVersion::pinned(tx, context.env.key, context.project, workflow, version)?
        } else {
            let machine = WorkflowVersion::current(tx, context.env.key, context.project, workflow)?;
            context.system.insert(PINNED.to_owned(), json!(machine.version()));
            machine
        };
        machine.check_payload(context.after.get("payload").unwrap_or(&Json::Null))
    }

    /// Indexes an open task under its workflow, and under the run or approval that it waits for.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        let dispatch = queued::system_member(system, "active_dispatch");
        let gate = queued::system_member(system, "gate");
        let run = if dispatch["status"] == "running" { dispatch["id"].as_str() } else { None };
        let awaited = run.into_iter().chain(gate["approval_id"].as_str());
        let awaited = awaited.map(|to| Link { field: AWAITS.to_owned(), to: to.to_owned() });
        queued::links(system, &[OPEN_IN]).into_iter().chain(awaited).collect()
    }
}

/// Moves the value of an alias to the field that it stands for.
fn resolve_alias(members: &mut Map<String, Json>, alias: &str, field: &str) -> Result<(), Refusal> {
    let Some(value) = members.shift_remove(alias) else { return Ok(()) };
    if *members.entry(field).or_insert_with(|| value.clone()) == value {
        return Ok(());
    }
    let message = format!("`{alias}` is another name for `{field}`: send only one of them");
    Err(Refusal::invalid(message))
}

fn check_length(properties: Node<'_>, name: &str, longest: usize, findings: &mut Findings) {
    let text = properties.member(name).and_then(Node::known_text);
    if text.is_some_and(|text| text.chars().count() > longest) {
        let message = format!("`{name}` can have {longest} characters at most");
        findings.error(ErrorCode::InputTooLarge, Path::of([name]), message);
    }
}
