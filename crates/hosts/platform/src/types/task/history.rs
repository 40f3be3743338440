//! The history of a task.

use super::transition::Mover;
use crate::definition::{Definition, Env, PlatformType};
use crate::draft::{self, WriteInput};
use crate::findings::{Findings, Refusal};
use crate::properties::Completeness;
use crate::route::{RestParent, RestRoute};
use crate::types::text;
use formwork_core_model::{ErrorCode, Json, Path};
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde::Serialize;
use serde_json::{Map, json};

const NAME: &str = "task_transition";
/// The most characters of a comment.
pub(super) const LONGEST_COMMENT: usize = 4000;

/// The work whose outcome moved a task.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Cause {
    /// A generation.
    pub generation_id: Option<String>,
    /// An orchestration run.
    pub orchestration_run_id: Option<String>,
    /// The tool of a call, which has no record of its own.
    pub tool_id: Option<String>,
}

/// A move, or without a transition a note.
#[derive(Serialize)]
pub(super) struct Entry<'a> {
    pub(super) transition: Option<&'a str>,
    pub(super) from_state: &'a str,
    pub(super) to_state: &'a str,
}

impl Entry<'_> {
    /// Stores the entry as a `task_transition` record, with who moved the task and why.
    pub(super) fn write(
        &self,
        tx: &mut dyn DomainTx,
        env: Env<'_>,
        task: &StoredObject,
        comment: Option<&str>,
        by: &Mover,
        cause: &Cause,
    ) -> Result<(), DomainError> {
        let project = task.project.as_ref().ok_or_else(|| DomainError::NotFound { id: task.id.clone() })?;
        let own = json!({
            "task_id": task.id, "comment": comment, "moved_by": by.actor, "principal_kind": by.kind,
            "principal_id": by.id(),
        });
        let parts = [json!(self), own, json!(cause)];
        let properties: Map<_, _> = parts.iter().filter_map(Json::as_object).flat_map(Map::clone).collect();
        let entry = env.catalog.require(NAME)?;
        let given = WriteInput::plain(properties.into(), Completeness::Whole, &by.actor);
        draft::create(tx, env, entry, None, Some(project), &given).map(drop)
    }
}

/// Refuses a comment that is too long.
pub(super) fn check_comment(comment: Option<&str>) -> Result<(), Refusal> {
    let mut findings = Findings::default();
    if comment.is_some_and(|text| text.chars().count() > LONGEST_COMMENT) {
        let message = format!("`comment` can have {LONGEST_COMMENT} characters at most");
        findings.error(ErrorCode::InputTooLarge, Path::of(["comment"]), message);
    }
    findings.refuse()
}

/// `task_transition`: that a task was moved, by whom, from where and to where.
pub(crate) struct TaskTransition;

static ROUTE: RestRoute = RestRoute {
    type_name: NAME,
    path: "/tasks/{task_id}/history",
    id_param: "transition_id",
    parent: Some(RestParent { type_name: "task", property: "task_id" }),
    module: "tasks",
    list: "ListTaskHistory",
    get: "GetTaskTransition",
    // The history is a part of its task.
    gated_as: &[("ListTaskHistory", "tasks:GetTask"), ("GetTaskTransition", "tasks:GetTask")],
    list_filters: &["task_id"],
    ..RestRoute::USUAL
};

impl PlatformType for TaskTransition {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "task transition",
            noun: "Task transition",
            id_prefix: "task_tr",
            doc: "That a task was moved, by whom, from where and to where.",
            properties: vec![
                ("task_id", text("The task.").required().refers_to("task")),
                ("transition", text("The way it went; null for a note about an approval.").nullable()),
                ("from_state", text("The state it was in.").required()),
                ("to_state", text("The state it came to.").required()),
                ("comment", text("Why.").nullable()),
                ("note", text("Another name for `comment`.").nullable()),
                ("moved_by", text("Who moved it, or whom its action ran as.").required()),
                ("principal_kind", text("`user`, `api_key`, `automation` or `approval`.").nullable()),
                ("principal_id", text("The user or key; null for an action.").nullable()),
                ("generation_id", text("The generation whose outcome moved it.").nullable()),
                ("orchestration_run_id", text("The run whose outcome moved it.").nullable()),
                ("tool_id", text("The tool whose result moved it.").nullable()),
            ],
            srn_type: "task",
            // Access policies address a history entry by the resource name (SRN) of its task.
            srn_parent: Some("task_id"),
            ..Definition::usual(&ROUTE)
        }
    }

    /// Adds `note` to a response, as an alias of `comment`.
    fn add_derived_fields(&self, properties: &Json, members: &mut Map<String, Json>) {
        members.insert("note".to_owned(), properties["comment"].clone());
    }
}
