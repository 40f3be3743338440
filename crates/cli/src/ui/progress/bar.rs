//! The count of finished steps, and the bar that shows it.

use crate::ui::is_data_source;
use formwork_api::{OperationEvent, PlannedStep};
use formwork_core_model::EventAction;
use std::collections::{HashMap, HashSet};

/// The width of the bar in columns.
const WIDTH: usize = 20;

/// How many of a plan's steps have finished, whether they succeeded, failed or were skipped.
#[derive(Debug, Default)]
pub(super) struct Bar {
    /// The number of unfinished steps, by resource type, label and whether they remove. Events do not name their step.
    open: HashMap<(String, String, bool), usize>,
    finished: usize,
    total: usize,
}

impl Bar {
    /// Counts the changes as the plan does: a replacement or an import is one, however many steps it has.
    pub(super) fn new(steps: &[PlannedStep]) -> Self {
        let parts = parts_of_other_steps(steps);
        let mut bar = Self::default();
        for step in steps {
            let action = step.action.as_str();
            let removes = matches!(action, "delete" | "forget" | "cleanup");
            let is_silent =
                removes && step.conditional || is_data_source(&step.resource_type) && action != "rename";
            if is_silent || parts.contains(&step.id) || matches!(action, "no-op" | "read") {
                continue;
            }
            *bar.open.entry((step.resource_type.clone(), step.logical_id.clone(), removes)).or_default() += 1;
            bar.total += 1;
        }
        bar
    }

    /// Counts the event with which a step ended.
    pub(super) fn finish(&mut self, event: &OperationEvent) {
        if matches!(event.action, EventAction::Rollback | EventAction::RollbackSkipped | EventAction::Decide)
        {
            return;
        }
        let removes = matches!(
            event.action,
            EventAction::Delete | EventAction::ReplaceCleanup | EventAction::ReplaceRetained
        );
        let Some((type_name, label)) = event.resource_type.clone().zip(event.logical_id.clone()) else {
            return;
        };
        if let Some(open) = self.open.get_mut(&(type_name, label, removes)).filter(|open| **open > 0) {
            *open -= 1;
            self.finished += 1;
        }
    }

    /// The count and the bar; `None` if there are no steps to count.
    pub(super) fn line(&self) -> Option<String> {
        let Self { finished, total, .. } = self;
        let filled = (WIDTH * finished).checked_div(*total)?;
        let digits = total.to_string().len();
        Some(format!("{finished:>digits$}/{total} {}{}", "█".repeat(filled), "░".repeat(WIDTH - filled)))
    }
}

/// The ids of the steps that a plan shows as a part of another step's change.
fn parts_of_other_steps(steps: &[PlannedStep]) -> HashSet<u32> {
    let by_id: HashMap<u32, &PlannedStep> = steps.iter().map(|step| (step.id, step)).collect();
    let mut parts = HashSet::new();
    for step in steps {
        for earlier in step.after_steps.iter().filter_map(|id| by_id.get(id)) {
            if earlier.logical_id != step.logical_id || earlier.resource_type != step.resource_type {
                continue;
            }
            parts.extend(match (earlier.action.as_str(), step.action.as_str()) {
                ("delete", "replace") => Some(earlier.id),
                ("replace", "replace" | "create") | ("update", "create") | ("adopt", "update" | "record") => {
                    Some(step.id)
                }
                _ => None,
            });
        }
    }
    parts
}
#[cfg(test)]
mod tests {
    use super::*;
    use formwork_api::view::decode;
    use serde_json::json;

    fn step(label: &str, action: &str, conditional: bool) -> PlannedStep {
        let step = json!({ "id": 0, "logical_id": label, "resource_type": "tool", "action": action, "conditional": conditional });
        decode(&step).expect("a step")
    }

    fn ended(label: &str, action: &str) -> OperationEvent {
        let event = json!({
            "sequence": 1, "timestamp": "2026-01-01T00:00:00.000Z", "operation_id": "op_1", "formation_id": "form_1",
            "logical_id": label, "resource_type": "tool", "action": action, "status": "succeeded",
        });
        decode(&event).expect("an event")
    }

    #[test]
    fn each_planned_change_is_counted_once() {
        let mut bar = Bar::new(&[
            step("a", "create", false),
            step("b", "update", false),
            step("b", "cleanup", true),
            step("c", "no-op", false),
        ]);
        for (label, action) in [("c", "no-op"), ("a", "rollback"), ("b", "update"), ("b", "replace-cleanup")]
        {
            bar.finish(&ended(label, action));
        }
        assert_eq!(bar.line().as_deref(), Some("1/2 ██████████░░░░░░░░░░"));
        bar.finish(&ended("a", "create"));
        assert_eq!(bar.line().as_deref(), Some("2/2 ████████████████████"));
    }

    #[test]
    fn a_replacement_counts_once_and_a_data_source_not_at_all() {
        let mut bar = Bar::new(&[
            step("a", "delete", false),
            PlannedStep { id: 1, after_steps: vec![0], ..step("a", "replace", false) },
            PlannedStep { id: 2, resource_type: "A::DataSource::B".to_owned(), ..step("b", "record", false) },
            PlannedStep { id: 3, ..step("c", "update", true) },
        ]);
        bar.finish(&ended("a", "delete"));
        assert_eq!((bar.finished, bar.total), (0, 2));
        bar.finish(&ended("a", "replace"));
        bar.finish(&ended("c", "no-op"));
        assert_eq!(bar.finished, 2);
    }

    #[test]
    fn a_plan_without_changes_has_no_bar() {
        assert_eq!(Bar::new(&[step("a", "no-op", false)]).line(), None);
    }
}
