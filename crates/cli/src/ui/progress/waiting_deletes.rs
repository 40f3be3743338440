//! Advice on the deletes that wait for a failed create, since their objects may be in its way.

use formwork_api::OperationEvent;
use formwork_core_model::wording::first_few;
use formwork_core_model::{EventAction, EventStatus};
use formwork_rules::shell_word;

/// The most deletes that are named.
const MAX_NAMED: usize = 5;

#[derive(Debug)]
struct Resource {
    label: String,
    type_name: String,
}

impl Resource {
    fn namespace(&self) -> Option<&str> {
        self.type_name.split_once("::").map(|(namespace, _)| namespace)
    }
}

/// The creates of an operation that failed, and the deletes of removed resources that have not run.
#[derive(Debug, Default)]
pub(super) struct WaitingDeletes {
    failed: Vec<Resource>,
    skipped: Vec<Resource>,
    /// The labels of the resources that the plan replaces or only forgets.
    not_deleted: Vec<String>,
    is_template: bool,
}

impl WaitingDeletes {
    pub(super) fn note_plan(&mut self, steps: &[formwork_api::PlannedStep]) {
        let steps = steps.iter().filter(|step| matches!(step.action.as_str(), "replace" | "forget"));
        self.not_deleted = steps.map(|step| step.logical_id.clone()).collect();
    }

    pub(super) fn note(&mut self, event: &OperationEvent) {
        let Some((label, type_name)) = event.logical_id.clone().zip(event.resource_type.clone()) else {
            return;
        };
        self.is_template = event.formation_id.starts_with("form_");
        match (event.action, event.status) {
            (EventAction::Create | EventAction::Replace, EventStatus::Failed) => {
                self.failed.push(Resource { label, type_name });
            }
            (EventAction::Delete, EventStatus::Skipped) if !self.not_deleted.contains(&label) => {
                self.skipped.push(Resource { label, type_name });
            }
            _ => {}
        }
    }

    /// The lines that name the deletes at the plugin of a failed create, and the ways on.
    pub(super) fn advice(&self) -> Vec<String> {
        let successor = |old: &Resource| {
            self.failed
                .iter()
                .find(|new| new.type_name == old.type_name && !self.not_deleted.contains(&new.label))
        };
        let is_near = |old: &&Resource| {
            old.namespace().is_some() && self.failed.iter().any(|new| new.namespace() == old.namespace())
        };
        let mut waiting: Vec<&Resource> = self.skipped.iter().filter(is_near).collect();
        waiting.sort_by_key(|old| (successor(old).is_none(), &old.label));
        let Some(first) = waiting.first() else { return Vec::new() };
        let labels = first_few(waiting.iter().map(|old| format!("`{}`", old.label)), MAX_NAMED);
        let mut lines = vec![format!("  deletes that wait for the failed create: {}", labels.join(", "))];
        if let Some(new) = successor(first) {
            let sign = if self.is_template { ":" } else { " =" };
            let alias = serde_json::Value::from(&*first.label);
            lines.push(format!(
                "    if `{}` is the same object, keep it by adding `alias{sign} {alias}`",
                new.label
            ));
        }
        lines.push(if self.is_template {
            "    if an old object is in the way, deploy once without the new resource".to_owned()
        } else {
            format!(
                "    if an old object is in the way, apply again with `--delete-first {}`",
                shell_word(&first.label)
            )
        });
        lines
    }
}
