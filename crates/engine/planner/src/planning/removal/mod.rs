//! Plans the removal of rows that are not declared. The object is deleted, or the row is only forgotten and the
//! object left alone.

mod delete_order;
mod gained_policies;

use super::draft::PlanDraft;
use super::request_index::{ReadResult, RequestIndex};
use super::safeguards::UndeclaredPolicies;
use crate::change::baseline;
use crate::planning::cause::declaration_place;
use crate::planning::draft::{CleanupDraft, row_step};
use formwork_core_model::generator::is_generator;
use formwork_core_model::{
    Action, Cause, CauseLink, Condition, DeletionPolicy, Diagnostic, Diagnostics, ErrorCode, Guard, Object,
    OpenIntent, OperationKind, Patch, Path, Row, Step, StepId, Subject, TargetRev, TypeName,
};
use rustc_hash::FxHashMap;

/// Adds the steps for undeclared rows and deposed objects. The declared resources must have been planned.
pub(super) fn plan_removals(
    draft: &mut PlanDraft<'_, '_>,
    policies: &UndeclaredPolicies,
    found: &mut Diagnostics,
) {
    let mut planner = RemovalPlanner { index: draft.index, draft, policies, found };
    let records = planner.record_gained_policies();
    planner.add_removals(&records);
}

/// Adds the steps that remove rows and objects to a draft.
struct RemovalPlanner<'p, 'w, 'a> {
    index: &'w RequestIndex<'a>,
    draft: &'p mut PlanDraft<'w, 'a>,
    policies: &'p UndeclaredPolicies,
    found: &'p mut Diagnostics,
}

impl RemovalPlanner<'_, '_, '_> {
    /// The rows to remove, in reverse order of declaration.
    fn removal_order(&self) -> Vec<usize> {
        let index = self.index;
        let rows = index.request.rows;
        let mut going: Vec<usize> = (0..rows.len())
            .filter(|at| index.row_nodes[*at].is_none())
            .filter(|at| index.row_stacks[*at].is_some() && index.is_removed(*at))
            .filter(|at| rows[*at].current.is_some() || rows[*at].intent.is_some())
            .collect();
        let key =
            |at: usize| (index.row_stacks[at], rows[at].position, &rows[at].type_name, &rows[at].label, at);
        going.sort_by(|left, right| key(*right).cmp(&key(*left)));
        going
    }

    /// For each of these rows, the steps of declared resources in other stacks that referred to it. The row's
    /// objects are deleted after those steps. Within a stack, the waves give this order.
    fn cross_stack_referrers(&self, rows: impl Iterator<Item = usize>) -> FxHashMap<usize, Vec<StepId>> {
        let index = self.index;
        let going: FxHashMap<_, _> = rows.map(|at| (&index.request.rows[at].id, at)).collect();
        let mut freed: FxHashMap<usize, Vec<StepId>> = FxHashMap::default();
        if going.is_empty() {
            return freed;
        }
        for (node, planned_outcome) in index.nodes.iter().zip(&self.draft.planned_outcomes) {
            let Some(row) = node.row else { continue };
            let Some(planned_outcome) = planned_outcome else { continue };
            let references = &index.request.rows[row].references;
            for at in references.iter().filter_map(|id| going.get(id)) {
                if index.row_stacks[*at] != Some(node.stack) {
                    freed.entry(*at).or_default().push(planned_outcome.step);
                }
            }
        }
        freed
    }

    /// The step that removes one row; `None` if the row is protected or stays.
    fn removal(&mut self, at: usize) -> Option<Step> {
        let row = &self.index.request.rows[at];
        let seen = self.index.seen[at];
        // A reaped target has stayed unreachable, so no call is made to it.
        if let Some(target) = row.target().filter(|target| self.index.is_reaped_target(target)) {
            let why = format!("is at the reaped target `{target}`: if it is still there, it stays");
            return Some(self.forget(row, &row.type_name, DeletionPolicy::Retain, &why));
        }
        let Some(object) = &row.current else {
            return row.intent.as_ref().and_then(|intent| self.remove_unresolved(at, row, intent));
        };
        if self.index.abilities(&object.type_name).data_source {
            return Some(self.forget(row, &object.type_name, DeletionPolicy::Retain, "is a data source"));
        }
        if matches!(seen, ReadResult::Gone) {
            return Some(self.forget(row, &object.type_name, object.deletion_policy, "is gone already"));
        }
        match self.policies.for_row(at, object.deletion_policy) {
            DeletionPolicy::Retain => self.retain(at, row, object),
            DeletionPolicy::Protect => {
                self.reject_deletion(row);
                None
            }
            DeletionPolicy::Delete => Some(self.delete(at, row, object)),
        }
    }

    /// The step that forgets a retained row, with a warning if only its user retains it. `None` for a generator, which stays
    /// because only the state has its value.
    fn retain(&mut self, at: usize, row: &Row, object: &Object) -> Option<Step> {
        let label = &row.label;
        let stays = is_generator(&object.type_name) && !self.index.request.released.contains(&row.id);
        let user = self.policies.user_of(at).map(|user| &self.index.request.rows[user].label);
        let why = user.map_or_else(
            || "is retained".to_owned(),
            |user| format!("is kept, because `{user}` stays and uses it"),
        );
        if stays || user.is_some() {
            let path = Path::of(["resources"]).key(label.as_str());
            let warning = Diagnostic::warning(ErrorCode::BlockedDeletion, path, format!("`{label}` {why}"));
            let hint = if stays {
                format!("its value stays in the state; to delete that, run `formwork state rm {label}`")
            } else {
                "it leaves the state, so delete its object yourself when nothing uses it".to_owned()
            };
            self.found.push(warning.refined(ErrorCode::ResourcesRemain).hint(hint));
        }
        (!stays).then(|| self.forget(row, &object.type_name, DeletionPolicy::Retain, &why))
    }

    /// The step that deletes a row's current object. Warns if its type is unknown or its read failed.
    fn delete(&mut self, at: usize, row: &Row, object: &Object) -> Step {
        let known = self.draft.pin_name(&object.type_name);
        let path = Path::of(["resources"]).key(row.label.as_str());
        if !known {
            let text = format!(
                "`{}` is of type `{}`, which no longer exists here; deleting it may fail",
                row.label, object.type_name
            );
            self.found.push(Diagnostic::warning(ErrorCode::UnknownType, path.clone(), text));
        }
        let readable = self.index.rules_of(&object.type_name).is_some_and(|rules| rules.capabilities().read);
        let observed = match self.index.seen[at] {
            ReadResult::Present(properties) if readable => Some(properties),
            ReadResult::Failed(message) => {
                let text =
                    format!("`{}` could not be read ({message}); it will be deleted anyway", row.label);
                self.found.push(Diagnostic::warning(ErrorCode::UnreadableResource, path, text));
                None
            }
            _ => None,
        };
        let mut step =
            self.removal_step(row, &object.type_name, &object.target, Action::Delete { replacing: false });
        step.before = Some(observed.unwrap_or(&object.sent).clone());
        // Resolving an open intent may change the object, so no guard can be planned.
        if row.intent.is_some() {
            step.patch = Patch::AtRuntime;
        } else {
            let plans = self.index.abilities(&object.type_name).plans;
            let ignored = crate::IgnoredChanges::from_metadata(row.declared_metadata());
            step.guard = Guard::Unchanged {
                native_id: object.native_id.clone(),
                generation: row.generation,
                baseline: observed.map(|seen| baseline(plans, ignored.as_ref(), seen, &object.sent)),
            };
        }
        step.cause = self.removal_cause(row);
        step
    }

    /// Removes a row whose create has an unknown outcome. The intent is resolved first, and the object
    /// deleted if it exists.
    fn remove_unresolved(&mut self, at: usize, row: &Row, intent: &OpenIntent) -> Option<Step> {
        match self.policies.for_row(at, intent.deletion_policy) {
            DeletionPolicy::Retain => {
                return Some(self.forget(row, &intent.type_name, DeletionPolicy::Retain, "is retained"));
            }
            DeletionPolicy::Protect => {
                self.reject_deletion(row);
                return None;
            }
            DeletionPolicy::Delete => {}
        }
        self.draft.pin_name(&intent.type_name);
        let mut step =
            self.removal_step(row, &intent.type_name, &intent.target, Action::Delete { replacing: false });
        step.before = Some(intent.sent.clone());
        step.patch = Patch::AtRuntime;
        step.cause = self.removal_cause(row);
        Some(step)
    }

    /// The step that drops a row from the state without calling its provider. `why` continues a sentence that
    /// begins with the label.
    fn forget(&mut self, row: &Row, type_name: &TypeName, policy: DeletionPolicy, why: &str) -> Step {
        self.draft.pin_name(type_name);
        let target = row.current.as_ref().map_or_default(|object| object.target.clone());
        let mut step = self.removal_step(row, type_name, &target, Action::Forget);
        step.deletion_policy = policy;
        step.before = row.current.as_ref().map(|object| object.sent.clone());
        // It would contradict the reason to say that an object that stays is destroyed.
        if policy != DeletionPolicy::Retain || !self.is_destroyed(row) {
            step.cause = self.removal_cause(row);
        }
        step.cause.0.insert(0, CauseLink::new(format!("`{}` {why}", row.label), None));
        step
    }

    /// A bare removal step. It runs after the stack's creates and updates, if the operation can have any.
    fn removal_step(&self, row: &Row, type_name: &TypeName, target: &TargetRev, action: Action) -> Step {
        let wave = if self.index.request.kind == OperationKind::Delete { 0 } else { DELETES };
        Step { wave, ..row_step(row, type_name, target, action) }
    }

    /// Whether the request is a destroy that names this row.
    fn is_destroyed(&self, row: &Row) -> bool {
        self.index.request.kind == OperationKind::Delete && self.index.request.going.contains(&row.id)
    }

    /// The explanation of why a row is removed.
    fn removal_cause(&self, row: &Row) -> Cause {
        let text = match self.index.request.kind {
            _ if self.is_destroyed(row) => format!("`{}` is destroyed", row.label),
            OperationKind::Delete => "the stack is deleted".to_owned(),
            _ if self.index.request.going.contains(&row.id) => {
                format!("`{}` refers to what goes", row.label)
            }
            OperationKind::Create | OperationKind::Update => format!("`{}` is no longer declared", row.label),
        };
        Cause::new(text, None)
    }

    /// Reports that a protected row would have to be deleted.
    fn reject_deletion(&mut self, row: &Row) {
        let path = Path::of(["resources"]).key(row.label.as_str());
        let text = format!("`{}` is protected and would have to be deleted", row.label);
        let error =
            Diagnostic::error(ErrorCode::ProtectedResource, path, text).about(Subject::Row(row.id.clone()));
        self.found.push(error.hint("deploy it with the deletion policy `delete` or `retain` first"));
    }

    /// The step that deletes a deposed object. Such steps run last.
    fn cleanup(&mut self, cleanup: CleanupDraft<'_>) -> Step {
        let row = &self.index.request.rows[cleanup.row];
        let Object { type_name, target, sent, .. } = cleanup.object;
        self.draft.pin_name(type_name);
        let mut step = row_step(row, type_name, target, Action::Cleanup { native_id: cleanup.native_id });
        if let Condition::Replaced(on) = cleanup.when {
            step.after_steps.push(on);
        }
        step.after_steps.extend(self.draft.resolving.get(&cleanup.row));
        step.when = cleanup.when;
        step.before = Some(sent.clone());
        // A reaped target has stayed unreachable, so its object is left alone.
        let is_reaped_target = self.index.is_reaped_target(&step.target.name);
        step.deletion_policy = if is_reaped_target { DeletionPolicy::Retain } else { cleanup.policy };
        step.wave = if self.index.request.kind == OperationKind::Delete { 0 } else { CLEANUPS };
        step.position = cleanup.node.map_or(row.position, |node| self.index.node(node).position);
        step.place =
            cleanup.node.and_then(|node| declaration_place(self.index, self.index.node(node).resource));
        step.cause = cleanup.cause;
        step
    }
}

/// The wave of deletions: after all creations and updates of the stack.
const DELETES: u32 = 1;
/// The wave of cleanups. It follows all deletes, except those of objects that a deposed object refers to.
const CLEANUPS: u32 = 2;
