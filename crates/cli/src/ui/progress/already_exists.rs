//! Advice on importing an object, after a create has failed because the object already exists.

use formwork_api::{OperationEvent, PlannedStep};
use formwork_core_model::{EventAction, OperationErrorCode, TARGET_TYPE};

/// The maximum number of resources that get a line of their own.
const MAX_LISTED: usize = 10;

const KUBERNETES_ADVICE: [&str; 3] = [
    "  to manage a Kubernetes object that exists already:",
    "    if it is from YAML, a kustomization or a chart, set `adopt = true` on that source or in one of its rules",
    "    if it is declared in Pkl, add `formwork { importId = \"…\" }` to its resource",
];

/// The creates that failed with `ALREADY_EXISTS`.
#[derive(Debug, Default)]
pub(super) struct ExistingObjects {
    /// Each resource's label, and the object's id if it is known.
    found: Vec<(String, Option<String>)>,
    /// The resources of Terraform providers that have named no id, because their types cannot be imported.
    not_importable: Vec<String>,
    /// The number of Kubernetes objects of a forma, which are not in `found`. They may be from a source, which has no `importId`.
    in_kubernetes: usize,
    is_template: bool,
    /// Whether the state is this machine's own.
    pub(super) is_local: bool,
    /// Whether the plan is known, and has no resource that the state had.
    was_empty: bool,
}

impl ExistingObjects {
    /// Records whether the plan has only new resources, which suggests that the real state is on another machine.
    pub(super) fn note_plan(&mut self, steps: &[PlannedStep]) {
        // The step of an unchanged resource names no object. A target may be shared with other stacks.
        let is_new = |step: &PlannedStep| {
            step.physical_resource_id.is_none()
                && (matches!(step.action.as_str(), "create" | "read") || step.resource_type == TARGET_TYPE)
        };
        self.was_empty = !steps.is_empty() && steps.iter().all(is_new);
    }

    /// Records the event's resource under this name, if its create failed with `ALREADY_EXISTS`.
    pub(super) fn note_failure(&mut self, event: &OperationEvent, name: String) {
        let error =
            event.error.as_ref().filter(|error| error.code == OperationErrorCode::AlreadyExists.as_str());
        // A replacement has an object already, so it cannot import another.
        if let (Some(error), Some(_), EventAction::Create) = (error, &event.logical_id, event.action) {
            self.is_template = event.formation_id.starts_with("form_");
            let id = error.known_meta().existing_id;
            let namespace = event.resource_type.as_deref().and_then(|type_name| type_name.split("::").next());
            if !self.is_template && namespace == Some("K8S") {
                self.in_kubernetes += 1;
            } else if id.is_none() && namespace.is_some_and(|namespace| namespace.starts_with("TF")) {
                self.not_importable.push(name);
            } else {
                self.found.push((name, id));
            }
        }
    }

    /// The lines that say how to import the objects. There are none if no create failed in this way.
    pub(super) fn advice(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.found.is_empty() && self.not_importable.is_empty() && self.in_kubernetes == 0 {
            return lines;
        }
        if self.is_local && self.was_empty {
            lines.push("  note: this machine had no state for these resources. If the project was applied on another".to_owned());
            lines.push(
                "        machine, share that state: set `server` or `database` in `formwork.json`".to_owned(),
            );
        }
        if self.in_kubernetes > 0 {
            lines.extend(KUBERNETES_ADVICE.map(str::to_owned));
        }
        for label in self.not_importable.iter().take(MAX_LISTED) {
            let remedy = if self.is_template {
                "delete it first".to_owned()
            } else {
                format!("pass `--force={}`", formwork_rules::shell_word(label))
            };
            lines.push(format!("  the object of `{label}` cannot be imported: to overwrite it, {remedy}"));
        }
        if self.found.is_empty() {
            return lines;
        }
        lines.push(
            "  to manage an object that exists already, import it by adding to its resource:".to_owned(),
        );
        for (label, id) in self.found.iter().take(MAX_LISTED) {
            let id = id.as_deref().unwrap_or("…");
            lines.push(if self.is_template {
                format!("    {label}: `import: {}`", serde_json::Value::from(id))
            } else {
                format!("    {label}: `formwork {{ importId = {} }}`", pkl_data::literal::plain(id))
            });
        }
        if self.found.len() > MAX_LISTED {
            lines.push(format!("    and {} more", self.found.len() - MAX_LISTED));
        }
        lines
    }
}
