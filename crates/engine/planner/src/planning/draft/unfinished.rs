//! The work that earlier operations have left unfinished: open intents and deposed objects.

use super::{CleanupDraft, PlanDraft, PlannedOutcome, row_step};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::{cause_about, declaration_place};
use crate::planning::safeguards::UndeclaredPolicies;
use formwork_core_model::{
    Action, Cause, Condition, DeletionPolicy, IntentKind, Patch, RowId, is_target_stack, stricter,
};

impl<'a> PlanDraft<'_, 'a> {
    /// Adds a `Resolve` step for every row with an open intent. These steps come first, and each blocks only
    /// its own row's steps and their dependents.
    pub(crate) fn add_resolves(&mut self, policies: &UndeclaredPolicies) {
        let rows = self.index.request.rows;
        for (at, row) in rows.iter().enumerate() {
            let Some(intent) = &row.intent else { continue };
            if self.index.row_stacks[at].is_none() {
                continue;
            }
            if self.index.is_reaped_target(&intent.target.name) || self.is_unrelated_target(at) {
                continue;
            }
            self.pin_name(&intent.type_name);
            let mut step = row_step(row, &intent.type_name, &intent.target, Action::Resolve);
            step.deletion_policy = intent.deletion_policy;
            let text =
                format!("the outcome of an earlier {} of `{}` is not known", effect(intent.kind), row.label);
            step.cause = Cause::new(text, None);
            let id = self.push(step, Some(at));
            self.resolving.insert(at, id);
            // An unresolved create beside a current object is a replacement. If it took effect, the old object must be
            // cleaned up.
            if let (IntentKind::Create, Some(object)) = (intent.kind, &row.current) {
                let declared =
                    self.index.row_nodes[at].map(|node| self.index.node(node).resource.deletion_policy);
                let policy =
                    policies.for_row(at, stricter(object.deletion_policy, declared.unwrap_or_default()));
                let cause =
                    Cause::new(format!("an earlier operation may have replaced `{}`", row.label), None);
                self.cleanups.push(CleanupDraft {
                    when: Condition::Replaced(id),
                    ..CleanupDraft::new(at, object, policy, cause)
                });
            }
        }
    }

    /// Queues the cleanup of the deposed objects of undeclared rows.
    pub(crate) fn queue_undeclared_cleanups(&mut self, policies: &UndeclaredPolicies) {
        let rows = self.index.request.rows;
        for (at, row) in rows.iter().enumerate() {
            if self.index.row_stacks[at].is_none()
                || self.index.row_nodes[at].is_some()
                || self.is_unrelated_target(at)
            {
                continue;
            }
            let declared = policies.for_row(at, DeletionPolicy::Delete);
            for object in &row.deposed {
                let cause = Cause::new(format!("`{}` was replaced by an earlier operation", row.label), None);
                self.cleanups.push(CleanupDraft::new(
                    at,
                    object,
                    stricter(object.deletion_policy, declared),
                    cause,
                ));
            }
        }
    }

    /// Whether a row is a shared target that the plan neither declares nor removes. Another operation may be changing it.
    fn is_unrelated_target(&self, at: usize) -> bool {
        let index = self.index;
        is_target_stack(&index.request.rows[at].stack)
            && index.row_nodes[at].is_none()
            && !index.is_removed(at)
    }

    /// Queues the cleanup of objects that earlier operations left deposed.
    pub(crate) fn queue_deposed_cleanups(&mut self, case: &DeclaredResource<'_, 'a>) {
        let Some(at) = case.node.row else { return };
        let Some(row) = case.row else { return };
        for object in &row.deposed {
            let cause = cause_about(self.index, case.resource(), "was replaced by an earlier operation");
            let cleanup = CleanupDraft::new(at, object, case.policy_for(object), cause);
            self.cleanups.push(CleanupDraft { node: Some(case.index), ..cleanup });
        }
    }

    /// Deletes objects that an unresolved create may have left inside a parent that is replaced delete-first.
    /// A provider does not delete a parent that still has children.
    pub(crate) fn delete_unresolved_children(&mut self) {
        if self.resolving.is_empty() {
            return;
        }
        for index in &self.links.order {
            self.delete_unresolved_child(*index);
        }
    }

    /// Adds a delete before a resource's create, if an unresolved earlier create may have left its object
    /// inside a parent that is replaced delete-first.
    fn delete_unresolved_child(&mut self, position: u32) {
        let index = self.index;
        let node = index.node(position);
        let Some(at) = node.row else { return };
        let Some(planned_outcome) = self.planned_outcomes[position as usize] else { return };
        let row = &index.request.rows[at];
        let Some(intent) = &row.intent else { return };
        if row.current.is_some() {
            return;
        }
        let creates = self.steps[planned_outcome.step.index()].action == Action::Create;
        let is_kept =
            stricter(intent.deletion_policy, node.resource.deletion_policy) != DeletionPolicy::Delete;
        let Some(named) = row.references.iter().find(|named| self.goes_first(named)) else { return };
        if !creates || is_kept {
            return;
        }
        let label = index.row_index.get(named).map_or(&row.label, |at| &index.request.rows[*at].label);
        let text = format!("`{}` may have been made in `{label}`, which is replaced", row.label);
        let mut step = row_step(row, &intent.type_name, &intent.target, Action::Delete { replacing: true });
        step.patch = Patch::AtRuntime;
        step.before = Some(intent.sent.clone());
        step.after_steps.extend(self.resolving.get(&at));
        step.position = node.position;
        step.place = declaration_place(index, node.resource);
        step.cause = Cause::new(text, step.place.clone());
        self.pin_name(&intent.type_name);
        let deleted = self.push(step, Some(at));
        self.steps[planned_outcome.step.index()].after_steps.push(deleted);
        self.planned_outcomes[position as usize] =
            Some(PlannedOutcome { goes_first: true, replaced: true, ..planned_outcome });
    }

    /// Whether a row's object is certainly replaced delete-first.
    fn goes_first(&self, row: &RowId) -> bool {
        let node = self.index.row_index.get(row).and_then(|at| self.index.row_nodes[*at]);
        let planned_outcome = node.and_then(|node| self.planned_outcomes[node as usize]);
        planned_outcome.is_some_and(|planned_outcome| planned_outcome.goes_first && planned_outcome.replaced)
    }
}

/// The noun for a kind of call, for messages.
fn effect(kind: IntentKind) -> &'static str {
    match kind {
        IntentKind::Create => "creation",
        IntentKind::Update => "update",
        IntentKind::Delete | IntentKind::Cleanup | IntentKind::Undo => "deletion",
    }
}
