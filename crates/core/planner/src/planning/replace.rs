//! Plans the replacement of an object, either create-first with a final cleanup, or delete-first.

use super::case::DeclaredResource;
use super::cause::{declaration_place, link};
use super::containment::has_natural_key;
use super::declare::{PendingChange, disposal_policy, kept_paths, row_ref, settled_patch};
use super::draft::{CleanupDraft, NativeIdEffect, PlanDraft, PlannedOutcome, blank_step};
use super::edges::rows_bound_to;
use super::links::for_each_ref;
use super::request_index::Referent;
use super::resolve::{SecretSource, unavailable};
use super::tiers::text_at;
use crate::change::ChangeDecision;
use formwork_core_model::{
    Action, Cause, CauseKind, Certainty, Condition, DeletionPolicy, Diagnostic, DiagnosticCode, Guard,
    ImmutableRule, LookupRule, NativeId, Object, Patch, PatchOp, Path, Planned, ReplaceOrder, Row, RowId,
    Step, StepId, Stored, stricter,
};
use rustc_hash::FxHashSet;

impl<'a> PlanDraft<'_, 'a> {
    /// Replaces an object whose type or target changes, or whose target is replaced.
    pub(crate) fn replace_moved(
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
        self.reject_missing_previous(case, previous);
        let (properties, inputs) = self.resolved(case, previous, SecretSource::MustSend);
        let change = PendingChange { row, object, properties, declared: None, inputs };
        self.replace(case, change, Vec::new(), Condition::Always, Some(text));
    }

    /// Replaces an object because the front end marked some properties as immutable, whatever the type's
    /// hints are.
    pub(crate) fn replace_for_fixed_paths(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        change: PendingChange<'a>,
        decision: ChangeDecision,
    ) {
        let mut patch = match decision {
            ChangeDecision::NoOp | ChangeDecision::Record => Vec::new(),
            ChangeDecision::Update { patch }
            | ChangeDecision::Replace { patch, .. }
            | ChangeDecision::Undetermined { patch, .. } => patch,
        };
        let fixed = &case.resource().handling.fixed;
        for operation in &mut patch {
            operation.immutable = fixed.iter().any(|path| operation.path.contains(path));
        }
        let names: Vec<String> = fixed.iter().map(|path| format!("`{path}`")).collect();
        let text = format!(
            "`{}` becomes another one, since {} can't change in place",
            case.resource().label,
            names.join(", ")
        );
        self.replace(case, change, patch, Condition::Always, Some(text));
    }

    /// Replaces the object under a condition. There is no undo: the row has an object before and after, so a rollback
    /// leaves it alone, as it does an update.
    pub(crate) fn replace(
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
        self.reject_incomplete(case);
        for path in kept_paths(&change.properties) {
            // Only the provider has a kept secret's plaintext, so it cannot be sent for a new object.
            self.found.push(unavailable(self.world, resource, &path));
        }
        self.locate(resource, &mut patch);
        let mut cause = self.replace_cause(case, &patch, &when, why);
        if policy != resource.deletion_policy {
            cause.0.push(link(
                format!("the old object of `{}` stays, since it is retained", resource.label),
                None,
            ));
        }
        // Add the delete if it comes first, then the create. Otherwise a cleanup deletes the old object last.
        let row = change.row;
        let object = change.object;
        let may_delete = policy == DeletionPolicy::Delete;
        let deleted = (may_delete && self.deletes_first(case, object, &patch))
            .then(|| self.delete_replaced(case, row, object, when.clone(), cause.clone(), &[]));
        let mut step = self.step(case, Action::Replace);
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
            && !self.names_another_object(case, &change);
        patch.extend(no_longer_ignored);
        // A group's patch lists the inner objects that its provider would create.
        if case.is_group() {
            patch = self.consult_create(case, &change.properties, Some(&object.sent));
        }
        step.patch = settled_patch(case, patch);
        let keeps_id = self.declares_old_id(case, &change) || chooses_old_id(case, &change);
        change.fill(case, &mut step);
        let fallback = has_fallback.then(|| step.clone());
        let identity = if conditional { NativeIdEffect::MayChange } else { NativeIdEffect::Changes };
        let step = self.push_with_outcome(case, step, identity, false);
        if let Some(fallback) = fallback {
            self.add_collision_fallback(case, row, object, fallback, step, identity);
        }
        if let Some(planned_outcome) = self.planned_outcomes[case.index as usize].as_mut() {
            planned_outcome.goes_first = deleted.is_some();
            planned_outcome.keeps_id = keeps_id;
            self.any_goes_first |= planned_outcome.goes_first;
        }
        if deleted.is_none() {
            self.cleanup_after(case, object, policy, Some(object.native_id.clone()), step);
        }
    }

    /// Whether the declaration gives the new object another id than the old one has. This is
    /// [`takes_another_id`] for a type whose id consists of several properties.
    fn names_another_object(&self, case: &DeclaredResource<'_, '_>, change: &PendingChange<'_>) -> bool {
        let Some(rules) = self.world.kind(case.node.kind).rules.as_deref() else { return false };
        let object = change.object;
        let declared = change.properties.to_planned();
        let before = |path: &Path| text_at(&object.sent, path);
        // A value that is not known yet may turn out the same.
        let after = |path: &Path| text_at(&declared, path).or_else(|| before(path));
        rules.declares_id(&object.native_id, &before) && !rules.declares_id(&object.native_id, &after)
    }

    /// Whether a replacement's create is sure to be for the id of the old object, in the same place.
    fn needs_old_id(&self, case: &DeclaredResource<'_, '_>, change: &PendingChange<'_>) -> bool {
        let resource = case.resource();
        let object = change.object;
        let stays = resource.target.as_ref() == Some(&object.target.name)
            && !self.world.is_target_replaced(case.node.stack, &object.target.name);
        // An import has a refusal of its own.
        stays
            && resource.import.is_none()
            && !self.may_have_expired(case)
            && self.declares_old_id(case, change)
    }

    /// Whether a declaration's values make up the id of its old object.
    fn declares_old_id(&self, case: &DeclaredResource<'_, '_>, change: &PendingChange<'_>) -> bool {
        let object = change.object;
        let Some(rules) = self.world.kind(case.node.kind).rules.as_deref() else { return false };
        if object.type_name != case.resource().type_name {
            return false;
        }
        let declared = change.properties.to_planned();
        // A value that is removed, or not known yet, equals nothing.
        let text = |path: &Path| {
            let is_set = declared.at(path).is_some() || object.sent.at(path).is_some();
            is_set.then(|| text_at(&declared, path).unwrap_or_default())
        };
        rules.declares_id(&object.native_id, &text)
    }

    /// Rejects an undeclared dependent of a replaced resource if its row does not show where the reference is
    /// used. For a reference inside a string, only the resulting string is stored.
    pub(crate) fn reject_embedded_references(&mut self, case: &DeclaredResource<'_, '_>) {
        let resource = case.resource();
        if resource.handling.follows.is_none() {
            return;
        }
        let Some(follows) = case.row else { return };
        // Collect the dependencies that the rebuilt declaration shows. Any other was embedded in a string.
        let mut referents = Vec::new();
        for_each_ref(&resource.properties, &mut |reference| {
            referents.push(self.world.find(case.node.stack, &reference.to));
        });
        referents
            .extend(resource.target.as_ref().map(|target| self.world.find_target(case.node.stack, target)));
        for (on, _) in resource.dependencies() {
            let row = self.world.find_row(case.node.stack, &on);
            referents.extend(row.and_then(|row| self.world.row_nodes[row]).map(Referent::Node));
        }
        let embedded = self.links.nodes.of(case.index as usize).iter().filter(|on| {
            let changes = self.planned_outcomes[**on as usize]
                .is_some_and(|planned_outcome| planned_outcome.identity != NativeIdEffect::Stays);
            changes && !referents.contains(&Referent::Node(**on))
        });
        let found: Vec<Diagnostic> = embedded.map(|on| {
            let on = &self.world.node(*on).resource.label;
            let stack = &self.world.stack(case.node.stack).key.name;
            let text = format!(
                "`{}` in stack `{stack}` embeds a reference to `{on}`, which is being replaced, and cannot \
                 be updated without its declaration",
                follows.label
            );
            let error = Diagnostic::error(DiagnosticCode::DependentNotDeclared, resource.path.clone(), text);
            error.hint("declare it in the same forma")
        }).collect();
        for error in found {
            self.found.push(error);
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
        cause.0.insert(0, link(text, again.place.clone()));
        let deleted = self.delete_replaced(case, row, object, when.clone(), cause, &[first]);
        again.after_steps.extend([first, deleted]);
        again.when = when;
        again.guard = Guard::None;
        self.push_with_outcome(case, again, identity, false);
        if let Some(planned_outcome) = self.planned_outcomes[case.index as usize].as_mut() {
            planned_outcome.replaced = self.steps[first.index()].when == Condition::Always;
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
    fn delete_unresolved_child(&mut self, index: u32) {
        let world = self.world;
        let node = world.node(index);
        let Some(at) = node.row else { return };
        let Some(planned_outcome) = self.planned_outcomes[index as usize] else { return };
        let row = &world.request.rows[at];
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
        let label = world.row_index.get(named).map_or(&row.label, |at| &world.request.rows[*at].label);
        let text = format!("`{}` may have been made in `{label}`, which is replaced", row.label);
        let type_name = intent.type_name.clone();
        let target = intent.target.clone();
        let action = Action::Delete { replacing: true };
        let mut step = blank_step(&row.stack, &row.label, row_ref(row), type_name, target, action);
        step.patch = Patch::AtRuntime;
        step.before = Some(intent.sent.clone());
        step.after_steps.extend(self.resolving.get(&at));
        step.position = node.position;
        step.place = declaration_place(world, node.resource);
        step.cause = Cause::of(text, step.place.clone());
        self.pin_name(&intent.type_name);
        let deleted = self.push(step, Some(at));
        self.steps[planned_outcome.step.index()].after_steps.push(deleted);
        self.planned_outcomes[index as usize] =
            Some(PlannedOutcome { goes_first: true, replaced: true, ..planned_outcome });
    }

    /// Whether a row's object is certainly replaced delete-first.
    fn goes_first(&self, row: &RowId) -> bool {
        let node = self.world.row_index.get(row).and_then(|at| self.world.row_nodes[*at]);
        let planned_outcome = node.and_then(|node| self.planned_outcomes[node as usize]);
        planned_outcome.is_some_and(|planned_outcome| planned_outcome.goes_first && planned_outcome.replaced)
    }

    /// Reports that a protected object would have to be replaced.
    fn reject_protected(&mut self, case: &DeclaredResource<'_, '_>) {
        let resource = case.resource();
        let text = format!("`{}` is protected and would have to be replaced", resource.label);
        let error = Diagnostic::error(DiagnosticCode::ProtectedResource, resource.path.clone(), text);
        let place = declaration_place(self.world, resource);
        let mut error = error.at(place).hint("set its deletion policy to `delete` or `retain` first");
        if resource.deletion_policy != DeletionPolicy::Protect {
            error.notes.extend([
                "lifting a protection takes an apply of its own, without this change".to_owned(),
                "if it cannot be taken back, ignore the changed properties in that apply".to_owned(),
            ]);
        }
        self.found.push(error);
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
        let place = declaration_place(self.world, case.resource());
        if let Some(text) = why {
            return Cause::of(text, place);
        }
        let first = if *when == Condition::Always {
            link(format!("`{label}` must be replaced"), place.clone()).with_kind(CauseKind::Replacement)
        } else {
            link(format!("`{label}` must be replaced if what it refers to changes"), place.clone())
        };
        let mut links = vec![first];
        if case.certainty() == Certainty::Tainted {
            links.push(link(format!("creating `{label}` failed half-way"), place));
        } else {
            links.extend(self.change_links(case, patch));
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
        let stack = &self.world.stack(case.node.stack).id;
        let action = Action::Delete { replacing: true };
        let type_name = object.type_name.clone();
        let target = object.target.clone();
        let mut step = blank_step(stack, &row.label, row_ref(row), type_name, target, action);
        step.guard = case.unchanged(row, object);
        step.when = when;
        step.after_steps = self.after(case.index);
        step.after_steps.extend(after);
        step.before = Some(object.sent.clone());
        step.position = case.node.position;
        step.place = declaration_place(self.world, case.resource());
        step.cause = cause;
        self.pin_name(&object.type_name);
        self.push(step, case.node.row)
    }

    /// Deletes the object that a step deposes, after everything else is done. The delete is conditional on the step
    /// having replaced it, because a replacement can turn out to be unnecessary at run time.
    pub(crate) fn cleanup_after(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        object: &Object,
        policy: DeletionPolicy,
        native_id: Option<NativeId>,
        step: StepId,
    ) {
        let Some(row) = case.node.row else { return };
        let resource = case.resource();
        let cause = self.steps[step.index()].cause.0.iter().take(2).cloned();
        let place = declaration_place(self.world, resource);
        let first = match native_id {
            Some(_) => link(format!("`{}` is replaced", resource.label), place),
            None => link(format!("updating `{}` may replace it", resource.label), place),
        };
        self.cleanups.push(CleanupDraft {
            node: Some(case.index),
            row,
            native_id,
            type_name: object.type_name.clone(),
            target: object.target.clone(),
            policy: disposal_policy(policy),
            when: Condition::Replaced(step),
            before: Some(object.sent.clone()),
            cause: Cause(std::iter::once(first).chain(cause).collect()),
        });
    }

    /// Whether a replacement that may delete the old object does so before it creates the new one.
    ///
    /// A tainted object may hold a unique name and has no
    /// dependents, so it is deleted first unless its type specifies otherwise. So is an object whose
    /// create-only property refers to one that is deleted first.
    pub(crate) fn deletes_first(
        &self,
        case: &DeclaredResource<'_, '_>,
        object: &Object,
        patch: &[PatchOp],
    ) -> bool {
        if object.type_name != case.resource().type_name {
            return super::in_the_way::blocks_successor(self.world, case.index as usize, object);
        }
        let handling = &case.resource().handling;
        let is_forced = if super::requested::is_requested(handling) {
            // The new object would have the id of the old one.
            handling.order.is_none() && has_natural_key(case.capabilities)
        } else {
            !handling.fixed.is_empty()
        } || self.recreated_parent(case).is_some();
        let stays = case.node.row.is_none_or(|at| self.world.new_target(at).is_none());
        if is_forced || stays && self.world.is_target_replaced(case.node.stack, &object.target.name) {
            return true;
        }
        match (&case.capabilities.on_immutable, handling.order) {
            (ImmutableRule::Refuse { .. }, _) => case.certainty() == Certainty::Tainted,
            (_, Some(ReplaceOrder::DeleteFirst)) | (ImmutableRule::ReplaceDeleteFirst, None) => true,
            (_, Some(ReplaceOrder::CreateFirst)) | (ImmutableRule::Replace, None) => {
                self.has_create_only_ref(case, patch, |planned_outcome| planned_outcome.goes_first)
                    || self.follows_rename(case, object, patch)
                    || handling.order.is_some()
                        && self.any_goes_first
                        && self.create_first_would_deadlock(case)
            }
        }
    }

    /// Whether a replacement follows the rename of a dependency at its target: a create-only value changes as the name does,
    /// or refers to the renamed object. A table takes its old grant along, to the place of the new one.
    fn follows_rename(&self, case: &DeclaredResource<'_, '_>, object: &Object, patch: &[PatchOp]) -> bool {
        let is_renamed = |outcome: &PlannedOutcome| {
            outcome.identity == NativeIdEffect::Renamed
                && self.steps[outcome.step.index()].target.name == object.target.name
        };
        let dependencies = self.links.nodes.of(case.index as usize).iter();
        let mut new_names = Vec::new();
        for on in
            dependencies.filter(|on| self.planned_outcomes[**on as usize].as_ref().is_some_and(is_renamed))
        {
            let node = self.world.node(*on);
            let kind = self.world.kind(node.kind);
            let Some((schema, capabilities)) = kind.schema().zip(kind.capabilities()) else { continue };
            let paths = super::in_place::name_paths(schema, capabilities);
            new_names.extend(paths.filter_map(|path| node.resource.properties.at(path)));
        }
        let forcing = patch.iter().filter(|operation| operation.immutable);
        forcing.filter_map(|operation| case.resource().properties.at(&operation.path)).any(|value| {
            let mut follows =
                value.as_plain().is_some_and(|own| new_names.iter().any(|name| name.as_plain() == Some(own)));
            for_each_ref(&value, &mut |reference| {
                follows |= self.planned_outcome_of(case, reference).as_ref().is_some_and(is_renamed);
            });
            follows
        })
    }

    /// Whether the old object is bound to one that is replaced delete-first, while the new object depends on
    /// that replacement, either directly or indirectly. Create-first would then deadlock.
    fn create_first_would_deadlock(&self, case: &DeclaredResource<'_, '_>) -> bool {
        let held = case.node.row.into_iter().flat_map(|row| rows_bound_to(self.world, row));
        let goes_first = |node: &u32| {
            self.planned_outcomes[*node as usize].is_some_and(|planned_outcome| planned_outcome.goes_first)
        };
        let blocked: FxHashSet<u32> =
            held.filter_map(|row| self.world.row_nodes[row]).filter(goes_first).collect();
        if blocked.is_empty() {
            return false;
        }
        let mut seen = FxHashSet::default();
        let mut open = vec![case.index];
        while let Some(node) = open.pop() {
            open.extend(self.links.nodes.of(node as usize).iter().filter(|on| seen.insert(**on)));
        }
        !seen.is_disjoint(&blocked)
    }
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
