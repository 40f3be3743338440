//! Finds the stacks that a stack comes after: those whose outputs it looks up, and its declared dependencies.

use super::{StackDoc, known_stack, labels_of, stack_labels};
use formwork_core_model::{Json, Plan, PlanAttachments, ProjectId, RefTarget, references_in};
use formwork_forma_model::{Forma, Lookup, LookupKind, Part, stack_id, wire};
use formwork_planner::{Upstreams, order_stacks};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::BTreeSet;

/// Orders the stacks of a merged forma's plan as its files say. The order also holds through its unchanged stacks.
pub(crate) fn order_as_declared(forma: &Forma, plan: &mut Plan, attachments: &mut PlanAttachments) {
    if !forma.is_merged() {
        return;
    }
    let mut walk = Walk::new(&plan.project, stack_labels(forma));
    walk.open.extend(forma.all_outputs().filter_map(|output| output.stack).map(str::to_owned));
    while let Some(label) = walk.next_stack() {
        if let Some(part) = forma.part_of(&label) {
            walk.add(&label, of_part(part, &plan.project));
        }
    }
    order_stacks(plan, attachments, &walk.found);
}

/// Records the dependencies that a merged forma declares for a stack. A file by itself does not know them, and keeps them.
pub(crate) fn record(forma: &Forma, doc: &mut StackDoc) {
    if let Some(part) = forma.part_of(&doc.label) {
        doc.after = part.after.iter().map(ToString::to_string).collect();
    }
}

/// Orders the stacks of a plan as they were applied, and as `forma` declares them now. The order also holds through
/// stacks outside the plan.
///
/// # Errors
/// The store fails.
pub(crate) async fn order_as_applied(
    services: &Services,
    forma: Option<&Forma>,
    plan: &mut Plan,
    attachments: &mut PlanAttachments,
) -> Result<(), ControlError> {
    let project = &plan.project;
    let labels = labels_of(plan);
    if labels.len() < 2 {
        return Ok(());
    }
    let mut walk = Walk::new(project, labels);
    while let Some(label) = walk.next_stack() {
        let mut upstreams = BTreeSet::new();
        if let Some(doc) = known_stack(services, project, &label).await?.doc() {
            upstreams.extend(doc.after.iter().cloned());
            upstreams.extend(looked_up(&doc.lookups, project));
            upstreams.extend(looked_up(&doc.unconfirmed_lookups, project));
        }
        if let Some(part) = forma.and_then(|forma| forma.part_of(&label)) {
            upstreams.extend(of_part(part, project));
        }
        walk.add(&label, upstreams);
    }
    order_stacks(plan, attachments, &walk.found);
    Ok(())
}

/// The stacks of other files that a file comes after.
fn of_part(part: &Part, project: &ProjectId) -> BTreeSet<String> {
    let mut labels = looked_up(&part.lookups, project);
    labels.extend(part.after.iter().map(ToString::to_string));
    labels.retain(|label| !part.has_stack(label));
    labels
}

/// The stacks whose outputs are looked up, and those that the answers take their values from.
fn looked_up(lookups: &[Lookup], project: &ProjectId) -> BTreeSet<String> {
    let mut labels = BTreeSet::new();
    for lookup in lookups.iter().filter(|lookup| lookup.kind == LookupKind::Stack) {
        labels.insert(lookup.name.clone());
        let referred = wire::read_value(Json::Array(lookup.references.clone()), project).unwrap_or_default();
        for reference in references_in(&referred) {
            if let RefTarget::Resource { stack: Some(stack), .. } = &reference.to {
                labels.insert(stack.name.to_string());
            }
        }
    }
    labels
}

/// A walk from some stacks to all that they come after.
struct Walk {
    project: ProjectId,
    open: Vec<String>,
    seen: BTreeSet<String>,
    found: Upstreams,
}

impl Walk {
    fn new(project: &ProjectId, labels: BTreeSet<String>) -> Self {
        let open = labels.into_iter().collect();
        Self { project: project.clone(), open, seen: BTreeSet::new(), found: Upstreams::new() }
    }

    /// A stack that is reached, and has not been returned before.
    fn next_stack(&mut self) -> Option<String> {
        loop {
            let label = self.open.pop()?;
            if self.seen.insert(label.clone()) {
                return Some(label);
            }
        }
    }

    fn add(&mut self, label: &str, upstreams: BTreeSet<String>) {
        let ids = upstreams.iter().map(|upstream| stack_id(&self.project, upstream)).collect();
        self.found.insert(stack_id(&self.project, label), ids);
        self.open.extend(upstreams);
    }
}
