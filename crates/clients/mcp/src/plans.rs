//! The plans that the MCP server keeps between the calls of `plan` and `apply`, and summaries of their changes.
//!
//! A plan has changes of resources and settings of stacks. Targets appear as changes in the pseudo-stack
//! `TARGET_STACK`.

use crate::{Failure, SavedPlan};
use formwork_api::view::{Change, FormaResult};
use formwork_api::{SettingChange, ShownAction};
use formwork_model::TARGET_STACK;
use formwork_secret::Secret;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The number of plans that are kept. A large one takes tens of megabytes.
const KEPT: usize = 8;

/// A plan with all that applying it needs.
pub(crate) struct KeptPlan {
    pub(crate) id: String,
    pub(crate) result: FormaResult,
    /// The text of its plan file. This copy is applied, whatever happens to the file.
    pub(crate) text: Option<String>,
    pub(crate) command: Option<String>,
    pub(crate) submission: Option<Secret<serde_json::Value>>,
    /// Locked during a call of `apply`, so that two calls start one operation.
    pub(crate) stage: tokio::sync::Mutex<Stage>,
}

/// How far a plan has come.
pub(crate) enum Stage {
    Planned,
    /// The person is being asked the question with this random id. It can be answered once.
    Asked(String),
    /// It was applied, by this operation unless there was nothing to run.
    Started(Option<String>),
    /// It is the review with this id and link.
    Submitted(String, Option<String>),
}

impl KeptPlan {
    pub(crate) fn new(id: String, saved: SavedPlan) -> Result<Self, Failure> {
        Ok(Self {
            id,
            result: serde_json::from_value(saved.answer).map_err(|_| Failure::unexpected())?,
            text: saved.text,
            command: saved.command,
            submission: saved.submission.map(Secret::new),
            stage: Stage::Planned.into(),
        })
    }
}

/// The most recent plans.
#[derive(Default)]
pub(crate) struct Plans(Mutex<VecDeque<Arc<KeptPlan>>>);

impl Plans {
    /// Stores a plan, and forgets the oldest one if there are too many.
    pub(crate) fn keep(&self, plan: KeptPlan) -> Arc<KeptPlan> {
        let mut all = self.0.lock();
        let plan = Arc::new(plan);
        all.push_front(Arc::clone(&plan));
        all.truncate(KEPT);
        plan
    }

    pub(crate) fn get(&self, id: &str) -> Result<Arc<KeptPlan>, Failure> {
        let all = self.0.lock();
        all.iter().find(|plan| plan.id == id).cloned().ok_or_else(|| {
            Failure::not_found(format!(
                "There is no plan with this id. A server keeps its last {KEPT} plans, and forgets them when it restarts."
            ))
            .hint("call `plan`, and pass its `plan_id`")
        })
    }
}

/// `STACK/TYPE/LABEL`.
pub(crate) fn address(change: &Change) -> String {
    let stack = change.stack.as_ref().map_or_default(|stack| format!("{stack}/"));
    format!("{stack}{}/{}", change.resource_type, change.logical_id)
}

/// Whether a setting can lead to a deletion or an overwrite later: a TTL, auto-reconcile, or a change of protection.
pub(crate) fn is_risky(setting: &SettingChange) -> bool {
    !matches!(
        setting.kind.as_str(),
        "output" | "description" | "metadata" | "project" | "environment" | "label"
    )
}

/// The changes that do something, with those that destroy first. A `record` counts: the CLI writes it to the state
/// without asking, which an assistant may not.
pub(crate) fn changes(result: &FormaResult) -> Vec<&Change> {
    let changes = result.plan.changes.iter();
    let mut all: Vec<&Change> =
        changes.filter(|change| change.effect.shown_action != ShownAction::NoOp).collect();
    all.sort_by_key(|change| (!change.effect.destroys, is_create(change)));
    all
}

pub(crate) fn is_create(change: &Change) -> bool {
    change.effect.shown_action == ShownAction::Create
}

/// Whether applying a plan would do anything.
pub(crate) fn has_work(result: &FormaResult) -> bool {
    result.changes_required
        || changes(result).iter().any(|change| change.effect.shown_action != ShownAction::Read)
}

/// The number of changes, by action.
pub(crate) fn counts(result: &FormaResult) -> BTreeMap<&str, usize> {
    let mut counts = BTreeMap::new();
    for change in changes(result) {
        *counts.entry(change.effect.shown_action.as_str()).or_insert(0) += 1;
    }
    counts
}

/// The stacks that a plan changes, including those that it moves a resource from or renames.
pub(crate) fn stacks(result: &FormaResult) -> BTreeSet<&str> {
    let of_changes = changes(result)
        .into_iter()
        .flat_map(|change| [change.stack.as_ref(), change.details.moved_from.get("stack")]);
    let of_settings = result.plan.settings.iter().flat_map(|setting| {
        let former = if setting.kind == "label" {
            setting.change.before.as_ref().and_then(serde_json::Value::as_str)
        } else {
            None
        };
        [setting.stack.as_deref(), former]
    });
    of_changes
        .map(|stack| stack.map(String::as_str))
        .chain(of_settings)
        .flatten()
        .filter(|stack| *stack != TARGET_STACK)
        .collect()
}

/// Describes the first thing that a plan changes outside the `allowed` stacks. A stored target or a shared policy
/// counts as outside, since any stack may use it.
pub(crate) fn change_outside_stacks(result: &FormaResult, allowed: &[String]) -> Option<String> {
    let stack = stacks(result).into_iter().find(|stack| !allowed.iter().any(|name| name == stack));
    let is_shared = |change: &&Change| match change.stack.as_deref() {
        Some(TARGET_STACK) => !is_create(change),
        stack => stack.is_none(),
    };
    let target = || changes(result).into_iter().find(is_shared);
    let policy = || result.plan.settings.iter().find(|setting| setting.stack.is_none());
    // The plan does not have the settings of a shared policy that a stack begins to use.
    let may_cascade = |setting: &&SettingChange| {
        let policy = if setting.kind == "policy" { setting.change.after.as_ref() } else { None };
        policy.is_some_and(|policy| policy["OnDependents"] == "cascade" || policy["$ref"].is_string())
    };
    let cascading = || result.plan.settings.iter().find(may_cascade);
    (stack.map(|stack| format!("the stack `{stack}`")))
        .or_else(|| {
            target().map(|change| format!("the target `{}`, which other stacks may use", change.logical_id))
        })
        .or_else(|| policy().map(|setting| format!("the shared {} `{}`", setting.kind, setting.change.name)))
        .or_else(|| {
            cascading().map(|setting| {
                format!("the policy `{}`, which may destroy resources of other stacks", setting.change.name)
            })
        })
}
