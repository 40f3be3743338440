//! Plans the replacement of an object, either create-first with a final cleanup, or delete-first.

use super::{PendingChange, ResourcePlanner, kept_paths, settled_patch};
use crate::change::{ChangeDecision, decide};
use crate::object_name::unique_paths;
use crate::planning::case::DeclaredResource;
use crate::planning::cause::declaration_place;
use crate::planning::draft::{CleanupDraft, NativeIdEffect, row_step};
use crate::planning::request_index::Referent;
use crate::planning::requested::is_requested;
use crate::planning::resolve::{SecretSource, unavailable};
use crate::planning::tiers::text_at;
use formwork_core_model::wording::backticked;
use formwork_core_model::{
    Action, Cause, CauseKind, CauseLink, Certainty, Condition, DeletionPolicy, Diagnostic, ErrorCode, Guard,
    LookupRule, NativeId, Object, PatchOp, Path, Planned, ReplaceOrder, Row, Step, StepId, Stored,
    references_in,
};

impl<'a> ResourcePlanner<'_, '_, 'a> {
    /// Replaces an object whose type or target changes, or whose target is replaced.
    pub(super) fn replace_moved(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        row: &'a Row,
        object: &'a Object,
    ) {
        let resource = case.resource();
        let label = &resource.label;
        let retyped = object.type_name != resource.type_name;
        let target = resource.target.as_ref().map_or("", |target| target.as_str());
        let text = if retyped {
            format!("`{label}` changes its type from `{}` to `{}`", object.type_name, resource.type_name)
        } else if object.target.name.as_str() == target {
            format!("`{label}` moves along with its target `{target}`, which becomes another one")
        } else {
            format!("`{label}` moves from target `{}` to `{target}`", object.target.name)
        };
        // Properties of another type cannot serve as previous values.
        let previous = (!retyped).then_some(&object.sent);
        self.checks().reject_missing_previous(case, previous);
        let (properties, inputs) = self.resolved(case, previous, SecretSource::MustSend);
        let change = PendingChange { row, object, properties, declared: None, inputs, recorded: None };
        self.replace(case, change, Vec::new(), Condition::Always, Some(text));
    }

    /// Replaces an object even if it matches its declaration. `why` continues a sentence that begins with its
    /// label.
    pub(super) fn replace_regardless(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        row: &'a Row,
        object: &'a Object,
        why: &str,
    ) {
        self.checks().reject_missing_previous(case, Some(&object.sent));
        let (properties, inputs) = self.resolved(case, Some(&object.sent), SecretSource::MustSend);
        let existing = case.existing(object, self.index.stack(case.node.stack).ownership);
        let patch = decide(&existing, &properties).into_patch();
        if is_requested(&case.resource().handling) && collides_with_retained(case, object, &patch) {
            self.reject_name_of_retained(case);
        }
        let why = format!("`{}` {why}", case.resource().label);
        self.replace(
            case,
            PendingChange { row, object, properties, declared: None, inputs, recorded: None },
            patch,
            Condition::Always,
            Some(why),
        );
    }

    /// Replaces an object because the front end marked some properties as immutable, whatever the type's
    /// hints are.
    pub(super) fn replace_for_fixed_paths(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        change: PendingChange<'a>,
        decision: ChangeDecision,
    ) {
        let mut patch = decision.into_patch();
        let fixed = &case.resource().handling.fixed;
        for operation in &mut patch {
            operation.immutable = fixed.iter().any(|path| operation.path.contains(path));
        }
        let text = format!(
            "`{}` becomes another one, since {} can't change in place",
            case.resource().label,
            backticked(fixed.iter())
        );
        self.replace(case, change, patch, Condition::Always, Some(text));
    }

    /// Replaces the object under a condition. There is no undo: the row has an object before and after, so a rollback
    /// leaves it alone, as it does an update.
    pub(super) fn replace(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        mut change: PendingChange<'a>,
        mut patch: Vec<PatchOp>,
        when: Condition,
        why: Option<String>,
    ) {
        let resource = case.resource();
        let no_longer_ignored = case.stop_ignoring(&mut change, &patch);
        // Report each reason why the object may not be replaced. Planning goes on, to find further errors.
        if resource.import.is_some() {
            self.reject_replacing(case, &patch);
        }
        let policy = case.replacement_policy(change.object);
        if policy == DeletionPolicy::Protect {
            self.reject_protected(case);
        }
        if policy == DeletionPolicy::Retain && when == Condition::Always && self.needs_old_id(case, &change) {
            self.reject_name_of_retained(case);
        }
        self.checks().reject_incomplete(case);
        for path in kept_paths(&change.properties) {
            // Only the provider has a kept secret's plaintext, so it cannot be sent for a new object.
            self.found.push(unavailable(self.index, resource, &path));
        }
        self.draft.locate(resource, &mut patch);
        let mut cause = self.replace_cause(case, &patch, &when, why);
        if policy != resource.deletion_policy {
            cause.0.push(CauseLink::new(
                format!("the old object of `{}` stays, since it is retained", resource.label),
                None,
            ));
        }
        // Add the delete if it comes first, then the create. Otherwise a cleanup deletes the old object last.
        let row = change.row;
        let object = change.object;
        let may_delete = policy == DeletionPolicy::Delete;
        let deleted = (may_delete && self.draft.deletes_first(case, object, &patch))
            .then(|| self.delete_replaced(case, row, object, when.clone(), cause.clone(), &[]));
        let mut step = self.draft.step(case, Action::Replace);
        // After the delete the row has no object, and its generation is known only at run time.
        step.guard = if deleted.is_some() { Guard::None } else { case.unchanged(row, object) };
        step.after_steps.extend(deleted);
        let conditional = when != Condition::Always;
        step.when = when;
        step.cause = cause;
        // An explicit create-first replacement falls back to delete-first if the new object collides with the
        // old one.
        let has_fallback = may_delete
            && deleted.is_none()
            && resource.handling.order == Some(ReplaceOrder::CreateFirst)
            && !takes_another_id(case, &patch)
            && !names_another_object(case, &change);
        patch.extend(no_longer_ignored);
        // A group's patch lists the inner objects that its provider would create.
        if case.node.is_group() {
            patch =
                self.provider_round.consult_create(self.draft, case, &change.properties, Some(&object.sent));
        }
        step.patch = settled_patch(case, patch);
        let keeps_id = declares_old_id(case, &change) || chooses_old_id(case, &change);
        change.fill(case, &mut step);
        let fallback = has_fallback.then(|| step.clone());
        let identity = if conditional { NativeIdEffect::MayChange } else { NativeIdEffect::Changes };
        let step = self.draft.push_with_outcome(case, step, identity, false);
        if let Some(fallback) = fallback {
            self.add_collision_fallback(case, row, object, fallback, step, identity);
        }
        if let Some(planned_outcome) = self.draft.planned_outcomes[case.index as usize].as_mut() {
            planned_outcome.goes_first = deleted.is_some();
            planned_outcome.keeps_id = keeps_id;
            self.draft.any_goes_first |= planned_outcome.goes_first;
        }
        if deleted.is_none() {
            self.cleanup_after(case, object, policy, Some(object.native_id.clone()), step);
        }
    }

    /// Whether a replacement's create is sure to be for the id of the old object, in the same place.
    fn needs_old_id(&self, case: &DeclaredResource<'_, '_>, change: &PendingChange<'_>) -> bool {
        let resource = case.resource();
        let object = change.object;
        let stays = resource.target.as_ref() == Some(&object.target.name)
            && !self.index.is_target_replaced(case.node.stack, &object.target.name);
        // An import has a refusal of its own.
        stays
            && resource.import.is_none()
            && !self.provider_round.may_have_expired(case)
            && declares_old_id(case, change)
    }

    /// Rejects an undeclared dependent of a replaced resource if its row does not show where the reference is
    /// used. For a reference inside a string, only the resulting string is stored.
    pub(super) fn reject_embedded_references(&mut self, case: &DeclaredResource<'_, '_>) {
        let resource = case.resource();
        if resource.handling.follows.is_none() {
            return;
        }
        let Some(follows) = case.row else { return };
        // Collect the dependencies that the rebuilt declaration shows. Any other was embedded in a string.
        let mut referents: Vec<Referent> = references_in(&resource.properties)
            .map(|reference| self.index.find(case.node.stack, &reference.to))
            .collect();
        referents
            .extend(resource.target.as_ref().map(|target| self.index.find_target(case.node.stack, target)));
        for (on, _) in resource.dependencies() {
            let row = self.index.find_row(case.node.stack, &on);
            referents.extend(row.and_then(|row| self.index.row_nodes[row]).map(Referent::Node));
        }
        let embedded = self.draft.links.nodes.successors(case.index as usize).iter().filter(|on| {
            let changes = self.draft.planned_outcomes[**on as usize]
                .is_some_and(|planned_outcome| planned_outcome.identity != NativeIdEffect::Stays);
            changes && !referents.contains(&Referent::Node(**on))
        });
        for on in embedded {
            let on = &self.index.node(*on).resource.label;
            let stack = &self.index.stack(case.node.stack).key.name;
            let text = format!(
                "`{}` in stack `{stack}` embeds a reference to `{on}`, which is being replaced, and cannot \
                 be updated without its declaration",
                follows.label
            );
            let error = Diagnostic::error(ErrorCode::DependentNotDeclared, resource.path.clone(), text);
            self.found.push(error.hint("declare it in the same forma"));
        }
    }

    /// Adds the steps that run if the create `first` collides with the old object: a delete, then the create
    /// again.
    fn add_collision_fallback(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        row: &'a Row,
        object: &'a Object,
        mut again: Step,
        first: StepId,
        identity: NativeIdEffect,
    ) {
        let when = Condition::Collided(first);
        let mut cause = again.cause.clone();
        let text = format!("a new `{}` exists already while the old one does", case.resource().label);
        cause.0.insert(0, CauseLink::new(text, again.place.clone()));
        let deleted = self.delete_replaced(case, row, object, when.clone(), cause, &[first]);
        again.after_steps.extend([first, deleted]);
        again.when = when;
        again.guard = Guard::None;
        self.draft.push_with_outcome(case, again, identity, false);
        if let Some(planned_outcome) = self.draft.planned_outcomes[case.index as usize].as_mut() {
            planned_outcome.replaced = self.draft.steps[first.index()].when == Condition::Always;
        }
    }

    /// Reports that a protected object would have to be replaced.
    fn reject_protected(&mut self, case: &DeclaredResource<'_, '_>) {
        let resource = case.resource();
        let text = format!("`{}` is protected and would have to be replaced", resource.label);
        let error = self.index.resource_error(resource, ErrorCode::ProtectedResource, text);
        let mut error = error.hint("set its deletion policy to `delete` or `retain` first");
        if resource.deletion_policy != DeletionPolicy::Protect {
            error.notes.extend([
                "lifting a protection takes an apply of its own, without this change".to_owned(),
                "if it cannot be taken back, ignore the changed properties in that apply".to_owned(),
            ]);
        }
        self.found.push(error);
    }

    /// Reports a replacement whose new object would have the same name as the retained old one.
    fn reject_name_of_retained(&mut self, case: &DeclaredResource<'_, '_>) {
        let resource = case.resource();
        let text = format!(
            "Cannot replace `{}`: its old object is retained, and the new one would have the same name",
            resource.label
        );
        let error = self
            .index
            .resource_error(resource, ErrorCode::BlockedDeletion, text)
            .refined(ErrorCode::SharedObject);
        let hint = "give it another name, or first lift `retain` in an apply of its own";
        self.found.push(error.hint(hint));
    }

    /// The explanation of a replacement: `why` if it is given, and otherwise the changes that force it.
    fn replace_cause(
        &self,
        case: &DeclaredResource<'_, '_>,
        patch: &[PatchOp],
        when: &Condition,
        why: Option<String>,
    ) -> Cause {
        let label = &case.resource().label;
        let place = declaration_place(self.index, case.resource());
        if let Some(text) = why {
            return Cause::new(text, place);
        }
        let first = if *when == Condition::Always {
            CauseLink::new(format!("`{label}` must be replaced"), place.clone())
                .with_kind(CauseKind::Replacement)
        } else {
            CauseLink::new(format!("`{label}` must be replaced if what it refers to changes"), place.clone())
        };
        let mut links = vec![first];
        if case.certainty() == Certainty::Tainted {
            links.push(CauseLink::new(format!("creating `{label}` failed half-way"), place));
        } else {
            links.extend(self.draft.change_links(case, patch));
        }
        Cause(links)
    }

    /// The deletion that comes before a replacement.
    fn delete_replaced(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        row: &'a Row,
        object: &'a Object,
        when: Condition,
        cause: Cause,
        after: &[StepId],
    ) -> StepId {
        let mut step = row_step(row, &object.type_name, &object.target, Action::Delete { replacing: true });
        step.stack = self.index.stack(case.node.stack).id.clone();
        step.guard = case.unchanged(row, object);
        step.when = when;
        step.after_steps = self.draft.after(case.index);
        step.after_steps.extend(after);
        step.before = Some(object.sent.clone());
        step.position = case.node.position;
        step.place = declaration_place(self.index, case.resource());
        step.cause = cause;
        self.draft.pin_name(&object.type_name);
        self.draft.push(step, case.node.row)
    }

    /// Deletes the object that a step deposes, after everything else is done. The delete is conditional on the step
    /// having replaced it, because a replacement can turn out to be unnecessary at run time.
    pub(super) fn cleanup_after(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        object: &'a Object,
        policy: DeletionPolicy,
        native_id: Option<NativeId>,
        step: StepId,
    ) {
        let Some(row) = case.node.row else { return };
        let resource = case.resource();
        let cause = self.draft.steps[step.index()].cause.0.iter().take(2).cloned();
        let place = declaration_place(self.index, resource);
        let first = match native_id {
            Some(_) => CauseLink::new(format!("`{}` is replaced", resource.label), place),
            None => CauseLink::new(format!("updating `{}` may replace it", resource.label), place),
        };
        let cause = Cause(std::iter::once(first).chain(cause).collect());
        let cleanup = CleanupDraft::new(row, object, policy, cause);
        let when = Condition::Replaced(step);
        self.draft.cleanups.push(CleanupDraft { node: Some(case.index), native_id, when, ..cleanup });
    }
}

/// Whether the declaration gives the new object another id than the old one has. This is
/// [`takes_another_id`] for a type whose id consists of several properties.
fn names_another_object(case: &DeclaredResource<'_, '_>, change: &PendingChange<'_>) -> bool {
    let object = change.object;
    let declared = change.properties.to_planned();
    let before = |path: &Path| text_at(&object.sent, path);
    // A value that is not known yet may turn out the same.
    let after = |path: &Path| text_at(&declared, path).or_else(|| before(path));
    case.rules.declares_id(&object.native_id, &before) && !case.rules.declares_id(&object.native_id, &after)
}

/// Whether a declaration's values make up the id of its old object.
fn declares_old_id(case: &DeclaredResource<'_, '_>, change: &PendingChange<'_>) -> bool {
    let object = change.object;
    if object.type_name != case.resource().type_name {
        return false;
    }
    let declared = change.properties.to_planned();
    // A value that is removed, or not known yet, equals nothing.
    let text = |path: &Path| {
        let is_set = declared.at(path).is_some() || object.sent.at(path).is_some();
        is_set.then(|| text_at(&declared, path).unwrap_or_default())
    };
    case.rules.declares_id(&object.native_id, &text)
}

/// Whether the declaration chooses the id, and keeps it.
fn chooses_old_id(case: &DeclaredResource<'_, '_>, change: &PendingChange<'_>) -> bool {
    let LookupRule::ByNativeId(path) = &case.capabilities.lookup else { return false };
    text_at(&change.properties.to_planned(), path).is_some_and(|id| id == change.object.native_id.as_str())
}

/// Whether the declaration chooses the id, and changes it. A collision is then with an unrelated object, so
/// deleting the old one would only lose it.
fn takes_another_id(case: &DeclaredResource<'_, '_>, patch: &[PatchOp]) -> bool {
    let LookupRule::ByNativeId(path) = &case.capabilities.lookup else { return false };
    patch.iter().filter(|operation| operation.path == *path).any(|operation| {
        let after = operation.after.as_ref().and_then(Planned::comparable);
        after.is_some() && after != operation.before.as_ref().map(Stored::comparable)
    })
}

/// Whether the new object would collide with the old one: the old one is retained, and its unique
/// properties do not change.
fn collides_with_retained(case: &DeclaredResource<'_, '_>, object: &Object, patch: &[PatchOp]) -> bool {
    let unique = unique_paths(case.capabilities);
    let stays = |path: &Path| {
        object.sent.at(path).is_some()
            && !patch.iter().any(|change| change.path.contains(path) || path.contains(&change.path))
    };
    case.replacement_policy(object) == DeletionPolicy::Retain
        && case.certainty() == Certainty::Certain
        && !unique.is_empty()
        && unique.iter().all(stays)
        // Another create-only value may be a parent, within which alone the name is unique.
        && !patch.iter().any(|change| change.immutable)
}
