//! The count of finished steps, and the bar that shows it.

use formwork_api::{OperationEvent, PlannedStep};
use formwork_core_model::EventAction;
use std::collections::HashMap;

/// The width of the bar in columns.
const WIDTH: usize = 20;

/// How many of a plan's steps have finished, whether they succeeded, failed or were skipped.
#[derive(Debug, Default)]
pub(super) struct Bar {
    /// The number of unfinished steps, by resource type and label. Events do not name their step.
    open: HashMap<(String, String), usize>,
    finished: usize,
    total: usize,
}

impl Bar {
    /// Counts the steps that are certain to run and that change something.
    pub(super) fn new(steps: &[PlannedStep]) -> Self {
        let mut bar = Self::default();
        for step in
            steps.iter().filter(|step| !step.conditional && !matches!(step.action.as_str(), "no-op" | "read"))
        {
            *bar.open.entry((step.resource_type.clone(), step.logical_id.clone())).or_default() += 1;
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
        let Some(resource) = event.resource_type.clone().zip(event.logical_id.clone()) else { return };
        if let Some(open) = self.open.get_mut(&resource).filter(|open| **open > 0) {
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
    fn a_plan_without_changes_has_no_bar() {
        assert_eq!(Bar::new(&[step("a", "no-op", false)]).line(), None);
    }
}
