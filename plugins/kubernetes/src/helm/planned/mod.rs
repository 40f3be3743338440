//! Lists the Helm hooks that each step of a plan will run. Hooks belong to phases. No I/O: the facts of the cluster
//! come from a dry run or a read.

mod staying;
#[cfg(test)]
mod tests;

use super::annotations::{hooks_of, is_restorable};
use super::phase::{self, Stage};
use crate::kinds::CUSTOM_RESOURCE;
use crate::object::{items, text};
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{
    Action, Condition, DeletionPolicy, Hook, HookQuery, Json, Object, Path, Planned, Row, Step, StepHooks,
    Stored, Tree, TypeName, Undo,
};
use serde::{Deserialize, Serialize};

/// The member of a phase's read that has its [`Unfinished`].
pub(crate) const UNFINISHED: &str = "unfinished";

/// The state of a phase whose record says more than its last successful write.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Unfinished {
    /// Whether its install hooks have succeeded.
    pub(crate) is_installed: bool,
    /// The hooks that its delete would run.
    pub(crate) delete_hooks: Vec<Hook>,
}

/// The answer of a phase's dry run. It has no strings, which could look like a secret.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Announcement {
    /// The position in [`Stage::events`] of the event that the write runs, if it runs one.
    pub(crate) event: Option<usize>,
    /// The number of that event's hooks that an interrupted run has finished.
    pub(crate) done: usize,
}

/// The properties of a phase, with masks for its secrets.
struct Phase {
    stage: Stage,
    properties: Json,
}

impl Phase {
    /// The phase that stored properties describe; `None` if they are of another resource.
    fn stored(properties: &Stored) -> Option<Self> {
        is_phase(properties).then(|| properties.masked()).and_then(Self::new)
    }

    /// The phase that planned properties describe; `None` if they are of another resource.
    fn planned(properties: &Planned) -> Option<Self> {
        is_phase(properties).then(|| properties.masked()).and_then(Self::new)
    }

    fn new(properties: Json) -> Option<Self> {
        Some(Self { stage: Stage::deserialize(&properties["spec"]["stage"]).ok()?, properties })
    }

    /// Its hooks for an event, in the order in which they run.
    fn hooks(&self, event: &str) -> Vec<Hook> {
        named(items(&self.properties["spec"]["hooks"]), event)
    }

    /// The id of one of its release's phases.
    fn id_of(&self, stage: Stage) -> String {
        let namespace = text(&self.properties["metadata"]["namespace"]);
        let name = stage.name(text(&self.properties["spec"]["release"]));
        format!("{}/{}/{namespace}/{name}", phase::API_VERSION, phase::KIND)
    }

    /// Whether a step writes one of its release's phases, at the target of `own`.
    fn is_written_by(&self, stage: Stage, step: &Step, own: &Step) -> bool {
        matches!(step.action, Action::Create | Action::Update | Action::Replace)
            && step.type_name == own.type_name
            && step.target.name == own.target.name
            && step
                .after
                .as_ref()
                .and_then(Self::planned)
                .is_some_and(|other| other.stage == stage && other.id_of(stage) == self.id_of(stage))
    }
}

fn is_phase<L: Clone>(properties: &Tree<L>) -> bool {
    plain_text(properties, &Path::of(["apiVersion"])).is_some_and(|version| version == phase::API_VERSION)
}

/// The string at a path; `None` if it is missing, or is a secret or a reference.
fn plain_text<L: Clone>(properties: &Tree<L>, path: &Path) -> Option<String> {
    Some(properties.at(path)?.as_plain()?.as_str()?.to_owned())
}

/// The hooks of an event, in the order in which they run.
pub(crate) fn named(hooks: &[Json], event: &str) -> Vec<Hook> {
    let describe = |hook: &Json| Hook {
        event: event.to_owned(),
        kind: text(&hook["kind"]).to_owned(),
        name: hook["metadata"]["name"].as_str().unwrap_or("(generated)").to_owned(),
    };
    hooks_of(hooks, event).into_iter().map(describe).collect()
}

/// The name that both phases of a release have, so that a restore runs the rollback hooks of both.
pub fn restore_group(type_name: &TypeName, properties: &Json) -> Option<String> {
    if type_name.as_str() != CUSTOM_RESOURCE || !phase::is_declared(properties) {
        return None;
    }
    Some(format!("{}/{}", text(&properties["metadata"]["namespace"]), text(&properties["spec"]["release"])))
}

/// The hooks of a step; `None` unless it writes or deletes a phase.
pub fn hooks(query: &HookQuery<'_>) -> Option<StepHooks> {
    let step = query.step;
    if step.type_name.as_str() != CUSTOM_RESOURCE || matches!(step.when, Condition::Collided(_)) {
        return None;
    }
    if step.deletes_object() {
        return Some(of_delete(query, &Phase::stored(step.before.as_ref()?)?));
    }
    let phase = Phase::planned(step.after.as_ref()?)?;
    let mut hooks =
        if step.action == Action::Create { undo_of_create(query, &phase) } else { StepHooks::default() };
    // A restore runs the rollback hooks, not those of an upgrade.
    if is_restore(query) && step.action != Action::Create {
        hooks.run = phase.hooks(phase.stage.rollback_event());
        return Some(hooks);
    }
    // The dry run has said which event the write triggers. Without a dry run, that is predicted.
    let announced = query.announced.and_then(|announced| Announcement::deserialize(announced).ok());
    let Announcement { event, done } = announced.unwrap_or_else(|| predicted_run(query, &phase));
    if let Some(event) = event.and_then(|position| phase.stage.events().get(position).copied()) {
        hooks.run = phase.hooks(event).into_iter().skip(done).collect();
    }
    if step.action != Action::Create {
        hooks.on_failure = rollback_hooks(query, &phase);
        hooks.undoable = undoable(query, &hooks.run);
    }
    Some(hooks)
}

/// The hooks of an update whose objects a restore writes again, as the phase's present hooks describe them.
fn undoable(query: &HookQuery<'_>, run: &[Hook]) -> Vec<Hook> {
    let object = row_of(query, query.step).and_then(|row| row.current.as_ref());
    let Some(old) = object.and_then(|object| Phase::stored(&object.sent)) else { return Vec::new() };
    let has_earlier = |hook: &&Hook| {
        let mut earlier = items(&old.properties["spec"]["hooks"]).iter();
        earlier.any(|other| {
            other["kind"] == hook.kind && other["metadata"]["name"] == hook.name && is_restorable(other)
        })
    };
    run.iter().filter(has_earlier).cloned().collect()
}

/// Whether the plan is a restore: the rollback of a failed apply.
fn is_restore(query: &HookQuery<'_>) -> bool {
    matches!(query.plan.restore, Some(RestoreRole::Restore { .. }))
}

/// The row (the record in the state) of a step's resource, if it has one.
fn row_of<'a>(query: &HookQuery<'a>, step: &Step) -> Option<&'a Row> {
    let id = step.row.existing()?;
    query.rows.iter().find(|row| row.id == *id)
}

/// The unfinished state that the read of the phase has reported, if any.
fn unfinished(query: &HookQuery<'_>) -> Option<Unfinished> {
    let state = query.observed?.at(&Path::of([UNFINISHED]))?;
    serde_json::from_value(state.masked()).ok()
}

/// The run of a write that had no dry run: its cluster is new, it replaces its phase, or it waits for references.
fn predicted_run(query: &HookQuery<'_>, phase: &Phase) -> Announcement {
    let step = query.step;
    let is_same_phase = |old: &Object| {
        old.native_id.as_str() == phase.id_of(phase.stage) && old.target.name == step.target.name
    };
    let is_installed = step.action != Action::Create
        && row_of(query, step).and_then(|row| row.current.as_ref()).is_none_or(is_same_phase)
        && unfinished(query).is_none_or(|state| state.is_installed);
    Announcement { event: Some(usize::from(is_installed)), done: 0 }
}

/// The hooks that the restore of an update would run: those of the revision to which it returns. It rewrites both
/// phases, so a step also names the hooks of one that has no step of its own.
fn rollback_hooks(query: &HookQuery<'_>, phase: &Phase) -> Vec<Hook> {
    let own = query.step;
    let mut hooks = Vec::new();
    for stage in [Stage::Before, Stage::After] {
        if stage != phase.stage && query.plan.steps.iter().any(|step| phase.is_written_by(stage, step, own)) {
            continue;
        }
        let id = phase.id_of(stage);
        let mut objects = query.rows.iter().filter_map(|row| row.current.as_ref());
        let old =
            objects.find(|object| object.native_id.as_str() == id && object.target.name == own.target.name);
        if let Some(old) = old.and_then(|object| Phase::stored(&object.sent)) {
            hooks.extend(old.hooks(stage.rollback_event()));
        }
    }
    hooks
}

/// Decides whether the rollback of a phase's create would run its delete hooks, or leave the release's objects.
fn undo_of_create(query: &HookQuery<'_>, phase: &Phase) -> StepHooks {
    let step = query.step;
    let remains = staying::after_undo(query, phase);
    // A retained object keeps the first phase, on which it depends. A rollback also keeps the objects that it may need.
    let is_held = remains.has_kept && (phase.stage == Stage::Before || step.undo != Undo::Nothing);
    let leaves_objects = remains.has_others || is_held;
    let mut hooks = StepHooks { leaves_objects, ..StepHooks::default() };
    if !leaves_objects && step.deletion_policy == DeletionPolicy::Delete {
        hooks.on_failure = phase.hooks(phase.stage.events()[2]);
    }
    hooks
}

/// The hooks that the delete of a phase runs. There are none if the release or one of its objects stays.
fn of_delete(query: &HookQuery<'_>, phase: &Phase) -> StepHooks {
    let own = query.step;
    if own.deletion_policy == DeletionPolicy::Retain {
        return StepHooks::default();
    }
    // The release stays installed.
    if query.plan.steps.iter().any(|step| phase.is_written_by(phase.stage, step, own)) {
        return StepHooks { leaves_objects: true, ..StepHooks::default() };
    }
    let run =
        unfinished(query).map_or_else(|| phase.hooks(phase.stage.events()[2]), |state| state.delete_hooks);
    let Some(label) = staying::after_delete(query, phase) else {
        return StepHooks { run, ..StepHooks::default() };
    };
    let warning = (!run.is_empty()).then(|| format!("runs no delete hook, because `{label}` stays"));
    StepHooks { leaves_objects: true, warning, ..StepHooks::default() }
}
