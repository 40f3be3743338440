//! The debug log of a request: its stages with their times, and the changes of its plan with their causes.
//!
//! **Architecture invariant:** a line has names, codes and property paths, and never a value or an object's id.

use formwork_core_model::group::GroupChanges;
use formwork_core_model::{Action, Condition, Desired, ErrorCode, Patch, PatchOp, Plan, Row, Step};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tracing::Level;

/// A stage of a request, which is logged when this is dropped.
#[must_use]
#[derive(Debug)]
pub struct Stage {
    name: &'static str,
    stacks: Option<String>,
    /// Rows do not have the names of their stacks.
    stack_ids: Option<String>,
    began: Instant,
}

impl Stage {
    /// Begins a stage that knows no stack.
    pub fn begin(name: &'static str) -> Self {
        Self { name, stacks: None, stack_ids: None, began: Instant::now() }
    }

    /// Begins a stage that has only the names of its stacks. `names` is called only if the stage is logged.
    pub fn for_names(name: &'static str, names: impl FnOnce() -> BTreeSet<String>) -> Self {
        let stacks = if is_on() { list(names().iter().map(String::as_str)) } else { None };
        Self { name, stacks, stack_ids: None, began: Instant::now() }
    }

    /// Begins a stage that works on a desired state.
    pub fn for_desired(name: &'static str, desired: &Desired) -> Self {
        let stacks = list(desired.stacks.iter().map(|stack| &*stack.key.name));
        let stack_ids = list(desired.stacks.iter().map(|stack| stack.id.as_str()));
        Self { name, stacks, stack_ids, began: Instant::now() }
    }

    /// Begins a stage that works on rows.
    pub fn for_rows(name: &'static str, rows: &[Row]) -> Self {
        let stack_ids = list(rows.iter().map(|row| row.stack.as_str()));
        Self { name, stacks: None, stack_ids, began: Instant::now() }
    }

    /// Begins a stage that works on a plan.
    pub fn for_plan(name: &'static str, plan: &Plan) -> Self {
        Self { name, stacks: stacks(plan), stack_ids: None, began: Instant::now() }
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        tracing::debug!(
            target: "formwork::stage",
            stage = self.name,
            stacks = self.stacks.as_deref(),
            stack_ids = self.stack_ids.as_deref(),
            elapsed_ms = self.began.elapsed().as_millis()
        );
    }
}

/// The stacks of a plan, as the value of a field.
pub fn stacks(plan: &Plan) -> Option<String> {
    list(plan.stacks.iter().map(|stack| &*stack.key.name))
}

/// Logs each step of a plan that does something, and the changes inside modules.
pub fn changes(plan: &Plan) {
    if !is_on() {
        return;
    }
    for stack in &plan.stacks {
        let name = &*stack.key.name;
        tracing::debug!(target: "formwork::plan", stack = name, stack_id = %stack.id, "planned a stack");
    }
    let withheld = withheld_reasons(&plan.steps);
    for step in plan.steps.iter().filter(|step| step.action != Action::NoOp) {
        let stack = plan.stack(&step.stack).map(|stack| &*stack.key.name);
        let earlier: Vec<u32> = step.after_steps.iter().map(|id| id.0).collect();
        tracing::debug!(
            target: "formwork::plan",
            step = step.id.0,
            stack,
            resource = step.label.as_str(),
            resource_type = step.type_name.as_str(),
            action = step.action_name(),
            is_conditional = step.when != Condition::Always,
            forced_by = paths(step, |change| change.immutable),
            drifted = paths(step, |change| change.drift),
            after_steps = ?earlier,
            cause = cause(step, &withheld),
            "planned a step"
        );
        let Some(group) = GroupChanges::from_step(plan, step) else { continue };
        for object in &group.objects {
            tracing::debug!(
                target: "formwork::plan",
                step = step.id.0,
                stack,
                resource = step.label.as_str(),
                object = object.address,
                action = ?object.action,
                forced_by = list(object.forced_by.iter().copied()),
                "planned a change in a module"
            );
        }
    }
}

/// Logs the pause before a retry of `work`, which has failed with a code.
pub fn retry(work: &'static str, error: ErrorCode, pause: Duration) {
    tracing::debug!(
        target: "formwork::wait",
        until = "the retry",
        work,
        error = error.as_str(),
        wait_ms = pause.as_millis(),
        "pausing"
    );
}

fn is_on() -> bool {
    tracing::enabled!(Level::DEBUG)
}

/// The cause of an import has the object's id, which may be a password. Other steps inherit that cause.
fn withheld_reasons(steps: &[Step]) -> BTreeSet<&str> {
    steps.iter().filter(|step| matches!(step.action, Action::Adopt { .. })).flat_map(reasons).collect()
}

fn cause(step: &Step, withheld: &BTreeSet<&str>) -> String {
    let shown: Vec<&str> = reasons(step).filter(|reason| !withheld.contains(*reason)).collect();
    shown.join("; ")
}

fn reasons(step: &Step) -> impl Iterator<Item = &str> {
    step.cause.0.iter().map(|link| link.text.as_str())
}

/// The paths of some of a step's changes.
fn paths(step: &Step, is_wanted: fn(&PatchOp) -> bool) -> Option<String> {
    let Patch::Final(patch) = &step.patch else { return None };
    let wanted = patch.iter().filter(|change| is_wanted(change));
    let paths: Vec<String> = wanted.map(|change| change.path.to_string()).collect();
    list(paths.iter().map(String::as_str))
}

/// The distinct names, separated by commas. `None`, which omits the field, if there are none or the log is off.
fn list<'a>(names: impl Iterator<Item = &'a str>) -> Option<String> {
    if !is_on() {
        return None;
    }
    let mut names: Vec<&str> = names.collect();
    names.sort_unstable();
    names.dedup();
    (!names.is_empty()).then(|| names.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{CauseLink, RowRef, TargetRev};

    fn step(action: &Action, texts: &[&str]) -> Step {
        let links: Vec<CauseLink> = texts.iter().map(|text| CauseLink::new(*text, None)).collect();
        let fields = serde_json::json!({
            "id": 0, "row": RowRef::New(0), "stack": "s", "label": "a", "type_name": "T",
            "action": action, "target": TargetRev::default(), "cause": links,
        });
        serde_json::from_value(fields).unwrap()
    }

    #[test]
    fn no_cause_has_the_id_of_an_imported_object() {
        let import = "`password` takes over `hunter2`";
        let steps = [
            step(&Action::Adopt { native_id: "hunter2".into() }, &[import]),
            step(&Action::Update, &["`db.password` follows `password`", import]),
        ];
        let withheld = withheld_reasons(&steps);
        assert_eq!(cause(&steps[0], &withheld), "");
        assert_eq!(cause(&steps[1], &withheld), "`db.password` follows `password`");
    }
}
