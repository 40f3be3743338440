//! Plans one declared resource: a create, update, replacement, record or no-op.
//!
//! A *record* step changes only the resource's row, and calls no provider.

use super::case::DeclaredResource;
use super::cause::{cause_about, declaration_place, setting_links, unknown_refs};
use super::consult::ReferenceValues;
use super::draft::{CleanupDraft, NativeIdEffect, PlanDraft, PlannedOutcome, blank_step};
use super::in_place::{can_rename, renames};
use super::inputs::Binder;
use super::request_index::{ReadResult, is_tombstone};
use super::resolve::{Resolver, SecretSource};
use crate::change::{
    ChangeDecision, DeclaredProperties, ExistingObject, MergeRules, merge, merge_base, merged_into_existing,
};
use formwork_core_model::{
    Action, Cause, CauseKind, Condition, DeletionPolicy, Diagnostic, DiagnosticCode, Guard, ImmutableRule,
    Inputs, Json, Object, OnFailure, Ownership, Patch, PatchOp, Path, Ref, Replacement, Row, RowId, RowRef,
    Step, StepId, Stored, TargetRev, Tree, Undo,
};
use formwork_core_model::{Planned, TargetName, generator};

impl<'a> PlanDraft<'_, 'a> {
    /// Plans a declared resource. Its dependencies must have been planned already.
    pub(crate) fn declare(&mut self, index: u32) {
        let world = self.world;
        let node = world.node(index);
        let entry = world.kind(node.kind);
        let Some(schema) = entry.schema() else { return };
        let Some(capabilities) = entry.capabilities() else { return };
        self.pin(node.kind);
        let row = node.row.map(|row| &world.request.rows[row]);
        let seen = node.row.map_or(ReadResult::NotRead, |row| world.seen[row]);
        let case = DeclaredResource { index, node, schema, capabilities, row, seen, adopts: false };
        self.queue_deposed_cleanups(&case);
        self.reject_embedded_references(&case);
        // A move also renames the row.
        if !self.add_move(&case) {
            self.rename(&case);
        }
        if node.abilities.data_source {
            self.reject_ignoring(&case);
            return self.read_data(&case);
        }
        let first = self.next_id();
        if !self.plan_import(&case) {
            self.plan_object(&case);
        }
        self.plan_for_loss(&case, first);
    }

    /// Adds the steps for the object of a resource that imports none.
    fn plan_object(&mut self, case: &DeclaredResource<'_, 'a>) {
        let world = self.world;
        let node = case.node;
        match (case.row, case.object()) {
            (Some(row), Some(object)) => match case.seen {
                ReadResult::Gone => {
                    self.create(case, CauseKind::Drift, "was deleted outside", Some(&object.sent));
                }
                // The new target reaches the same object, so it is not replaced.
                _ if node.row.is_some_and(|at| world.new_target(at).is_some()) => {
                    self.compare(case, row, object);
                }
                _ if changes_type_or_target(case, object)
                    || world.is_target_replaced(node.stack, &object.target.name) =>
                {
                    self.replace_moved(case, row, object);
                }
                _ if super::requested::is_requested(&case.resource().handling) => {
                    self.replace_regardless(case, row, object, "is replaced on request");
                }
                _ => match self.recreated_parent(case) {
                    Some(parent) => {
                        let why = format!("is inside `{parent}`, which is replaced");
                        self.replace_regardless(case, row, object, &why);
                    }
                    None => self.compare(case, row, object),
                },
            },
            (Some(row), None) if is_tombstone(row) => {
                self.create(case, CauseKind::Other, "is declared again", None);
            }
            _ => self.create(case, CauseKind::New, "is new", None),
        }
    }

    /// Queues the cleanup of objects that earlier operations left deposed.
    fn queue_deposed_cleanups(&mut self, case: &DeclaredResource<'_, 'a>) {
        let Some(at) = case.node.row else { return };
        let Some(row) = case.row else { return };
        for object in &row.deposed {
            self.cleanups.push(CleanupDraft {
                node: Some(case.index),
                row: at,
                native_id: Some(object.native_id.clone()),
                type_name: object.type_name.clone(),
                target: object.target.clone(),
                policy: disposal_policy(case.policy_for(object)),
                when: Condition::Always,
                before: Some(object.sent.clone()),
                cause: cause_about(self.world, case.resource(), "was replaced by an earlier operation"),
            });
        }
    }

    /// Adds the step that creates a resource's object. `why` continues a sentence that begins with its label, and
    /// `before` has the properties that were sent to an earlier object.
    pub(super) fn create(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        kind: CauseKind,
        why: &str,
        before: Option<&'a Stored>,
    ) {
        self.reject_missing_previous(case, before);
        self.reject_incomplete(case);
        let (properties, inputs) = self.resolved(case, before, SecretSource::MustSend);
        let inner = self.consult_create(case, &properties, before);
        let mut step = self.step(case, Action::Create);
        step.guard = match case.row {
            Some(_) if case.is_resolving() => Guard::None,
            row => Guard::Absent { generation: row.map(|row| row.generation).unwrap_or_default() },
        };
        step.patch = if case.is_resolving() { Patch::AtRuntime } else { Patch::None };
        if !inner.is_empty() {
            step.patch = Patch::Final(inner);
        }
        step.before = before.cloned();
        step.after = Some(properties.to_planned());
        step.inputs = Some(inputs);
        step.omit_repeated_inputs();
        step.undo = self.undo_of_create(case);
        step.cause = cause_about(self.world, case.resource(), why).with_kind(kind);
        self.push_with_outcome(case, step, NativeIdEffect::Changes, false);
    }

    /// Rollback undoes only creates. An updated or replaced resource keeps its new state.
    fn undo_of_create(&self, case: &DeclaredResource<'_, '_>) -> Undo {
        match (self.world.stack(case.node.stack).on_failure, case.resource().deletion_policy) {
            (OnFailure::Continue, _) => Undo::Nothing,
            (OnFailure::RollBack, DeletionPolicy::Delete) => Undo::DeleteCreated,
            (OnFailure::RollBack, DeletionPolicy::Retain | DeletionPolicy::Protect) => Undo::KeepRetained,
        }
    }

    /// Compares an existing object with its declaration, and adds the resulting steps.
    pub(crate) fn compare(&mut self, case: &DeclaredResource<'_, 'a>, row: &'a Row, object: &'a Object) {
        self.warn_unread(case);
        let rows = self.world.request.rows;
        // A value that another resource of the stack manages must not be removed as undeclared.
        let hints = self.world.request.hints;
        let unshared =
            case.observed().and_then(|seen| crate::without_shared(case.schema, hints, row, seen, rows));
        let existing = ExistingObject {
            schema: case.schema,
            capabilities: case.capabilities,
            ownership: case
                .resource()
                .handling
                .ownership
                .unwrap_or(self.world.stack(case.node.stack).ownership),
            object: unshared.as_ref().unwrap_or(object),
            observed: case.observed(),
            certainty: case.certainty(),
            adopts: case.adopts,
        };
        // With additive ownership, compare the declaration merged into the existing values, and keep the unmerged
        // one for the inputs.
        let owned = |declared: DeclaredProperties<'a>| match existing.ownership {
            Ownership::Additive => (merged_into_existing(&existing, declared.clone()), Some(declared)),
            _ => (declared, None),
        };
        let errors = self.found.error_count();
        let (mut properties, mut plain) =
            owned(self.resolve_properties(case, Some(&object.sent), case.secret_source()));
        let mut decision = case.decide(&existing, &properties);
        // A write-once secret whose plaintext is lost cannot be sent again, so use the newly declared value.
        let lacks = || case.secret_source() == SecretSource::Lost && !kept_paths(&properties).is_empty();
        if decision != ChangeDecision::NoOp && lacks() && self.found.error_count() == errors {
            (properties, plain) =
                owned(self.resolve_properties(case, Some(&object.sent), SecretSource::MustSend));
            decision = case.decide(&existing, &properties);
        }
        // An ignored value that becomes secret is only recorded so: an update could overwrite the live one.
        let marked = self.with_ignored_secrets(case, &properties, existing.object);
        let existing = ExistingObject { object: marked.as_ref().unwrap_or(existing.object), ..existing };
        if marked.is_some() {
            decision = case.decide(&existing, &properties);
        }
        // A value that only becomes secret, or ceases to be, must not cause a replacement.
        let decision = self.without_secrecy_changes(case, &existing, &properties, decision);
        // From here on, `properties` has the last sent values at ignored paths, and `declared` has the original, if any.
        let declared = case
            .as_sent(&properties, existing.object)
            .map(|compared| std::mem::replace(&mut properties, compared));
        let mut decision = case.until_ready(self.consult(case, &existing, &properties, decision), object);
        let is_new_login = case.resource().is_target()
            && matches!(decision, ChangeDecision::Update { .. } | ChangeDecision::Undetermined { .. })
            && self.only_logs_in_again(case, object, &properties.to_planned());
        if is_new_login || decision == ChangeDecision::NoOp && (marked.is_some() || case.covers_more(object))
        {
            decision = ChangeDecision::Record;
        }
        // Some objects are written although nothing differs, such as a grant that must cover a new table.
        if matches!(decision, ChangeDecision::NoOp | ChangeDecision::Record)
            && (case.resource().handling.rewrites
                || self.gains_coverage(case, object)
                || self.obstacles.overlap(self.world, object))
        {
            decision = ChangeDecision::Update { patch: Vec::new() };
        }
        self.warn_taken_as_given(case, &existing, &properties, &decision);
        let decision = self.note_dropped_defaults(case, &existing, &properties, decision);
        let decision = self.with_repair(case, decision);
        let amendments = if case.adopts { Vec::new() } else { self.amendments(case, row, object) };
        if decision == ChangeDecision::NoOp && amendments.is_empty() && !case.adopts {
            // A rename waits for the resource's dependencies, as this step would. A move does not.
            if case.is_renamed() && !case.node.row.is_some_and(|at| self.world.moved.contains(&at)) {
                return;
            }
            let step = self.step(case, Action::NoOp);
            self.push_with_outcome(case, step, NativeIdEffect::Stays, true);
            return;
        }
        // An ignored value may be from a reference that is no longer declared, and only a record with inputs drops that.
        if decision == ChangeDecision::NoOp
            && !case.adopts
            && (declared.is_none() || self.keeps_references(case, row))
        {
            return self.amend(case, amendments, &[]);
        }
        let mut inputs = self.bind(case, Some(&object.sent), case.secret_source());
        if let Some(plain) = plain {
            inputs = merged_inputs(&existing, &plain, inputs);
        }
        let change = PendingChange { row, object, properties, declared, inputs };
        if !case.resource().handling.fixed.is_empty() {
            return self.replace_for_fixed_paths(case, change, decision);
        }
        match decision {
            // An adopted object that matches its declaration still needs that declaration recorded as sent.
            ChangeDecision::NoOp | ChangeDecision::Record => self.record(case, change, amendments),
            ChangeDecision::Update { patch }
            | ChangeDecision::Replace { patch, .. }
            | ChangeDecision::Undetermined { patch, .. }
                if case.adopts && patch.iter().any(|change| change.immutable) =>
            {
                self.reject_replacing(case, &patch);
            }
            ChangeDecision::Update { patch } => self.update(case, change, patch),
            ChangeDecision::Replace { patch, .. } => {
                self.replace(case, change, patch, Condition::Always, None);
            }
            ChangeDecision::Undetermined { patch, waits_for, may_replace } => {
                if !amendments.is_empty() && !case.adopts {
                    // Until the object is updated it keeps its old references, so those rows must not be
                    // deleted before it.
                    self.amend(case, amendments, &row.references);
                }
                self.change_conditionally(case, change, patch, &waits_for, may_replace);
            }
        }
    }

    /// Warns if the read of a resource's object has failed.
    fn warn_unread(&mut self, case: &DeclaredResource<'_, '_>) {
        let ReadResult::Failed(message) = case.seen else { return };
        let label = &case.resource().label;
        let text =
            format!("`{label}` could not be read ({message}); planned from its last state in the ledger");
        let path = case.resource().path.clone();
        let place = declaration_place(self.world, case.resource());
        self.found.push(Diagnostic::warning(DiagnosticCode::UnreadableResource, path, text).at(place));
    }

    /// Adds a step that records changes other than properties. `besides` lists the rows that the object still
    /// refers to.
    fn amend(&mut self, case: &DeclaredResource<'_, 'a>, amendments: Vec<String>, besides: &[RowId]) {
        let mut step = self.step(case, Action::Record);
        for row in besides.iter().cloned().map(RowRef::Existing) {
            if !step.references.contains(&row) {
                step.references.push(row);
            }
        }
        step.cause = Cause(setting_links(amendments, step.place.as_ref()));
        self.push_with_outcome(case, step, NativeIdEffect::Stays, true);
    }

    /// Adds a step that stores the observed state (`before`) of an object that already matches its
    /// declaration.
    fn record(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        change: PendingChange<'a>,
        amendments: Vec<String>,
    ) {
        let mut step = self.step(case, Action::Record);
        let text = format!("`{}` is already as declared", case.resource().label);
        step.cause = Cause::of(text, step.place.clone());
        step.cause.0.extend(setting_links(amendments, step.place.as_ref()));
        step.guard = case.unchanged(change.row, change.object);
        change.fill(case, &mut step);
        self.push_with_outcome(case, step, NativeIdEffect::Stays, true);
    }

    /// Plans an update that is certainly needed, or a replacement if a reference forces one.
    fn update(&mut self, case: &DeclaredResource<'_, 'a>, change: PendingChange<'a>, patch: Vec<PatchOp>) {
        // The update is certain, but a create-only property may still be unknown. If it refers to an object
        // that is certainly recreated, this one is replaced too. Otherwise the engine decides at run time
        // whether the update is possible.
        let refuses = matches!(case.capabilities.on_immutable, ImmutableRule::Refuse { .. });
        let forced = |operation: &PatchOp| {
            let mut waits = unknown_refs(operation).into_iter();
            operation.immutable && waits.any(|reference| self.surely_changes(case, reference))
        };
        if !refuses && patch.iter().any(forced) {
            self.replace(case, change, patch, Condition::Always, None);
            return;
        }
        if let ImmutableRule::Refuse { message } = &case.capabilities.on_immutable {
            self.report_immutable(case, change.object, message, &patch);
        }
        self.update_when(case, change, patch, Condition::Always);
    }

    /// Adds a conditional step for an object that changes only if its unknown references do.
    fn change_conditionally(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        change: PendingChange<'a>,
        patch: Vec<PatchOp>,
        waits_for: &[Ref],
        may_replace: bool,
    ) {
        // Nothing was ever sent to an adopted object, so all of it is compared at run time.
        let when = if case.adopts {
            Condition::Always
        } else {
            Condition::RefChanged(self.awaited(case, waits_for))
        };
        let protects = case.policy_for(change.object) == DeletionPolicy::Protect;
        // Selects the changes that wait for a reference: the create-only ones, or the others.
        let of = |immutable| {
            move |change: &&PatchOp| change.immutable == immutable && !unknown_refs(change).is_empty()
        };
        let fixed: Vec<Ref> = patch.iter().filter(of(true)).flat_map(unknown_refs).cloned().collect();
        let sure = fixed.iter().any(|reference| self.surely_changes(case, reference));
        let others = patch.iter().any(|change| of(false)(&change));
        // The replacement is unconditional in two cases. A delete-first replacement may have to start before
        // the new value is known. And a property that held an old object's id cannot keep its value for a new
        // object.
        if may_replace
            && (self.deletes_before_reference_is_known(case, change.object, &patch)
                || self.holds_id_of_recreated(case, change.row, &patch))
        {
            self.replace(case, change, patch, Condition::Always, None);
            return;
        }
        // If the replacement is only possible, a protected resource is planned as an update. So is one whose
        // updatable properties may change too, since that alone must not replace it. If a replacement then
        // proves necessary, the step fails at run time.
        if may_replace && (sure || !protects && !others) {
            self.replace(case, change, patch, when, None);
        } else {
            self.update_when(case, change, patch, when);
        }
    }

    /// Adds an update under a condition, and a cleanup if the update may turn out to replace the object.
    fn update_when(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        change: PendingChange<'a>,
        mut patch: Vec<PatchOp>,
        when: Condition,
    ) {
        self.reject_removed_content(case, &change.properties, &patch);
        self.locate(case.resource(), &mut patch);
        let mut step = self.step(case, Action::Update);
        step.cause = Cause(self.change_links(case, &patch));
        if step.cause.0.is_empty() {
            let why = if patch.is_empty() {
                "is compared during the apply"
            } else if case.resource().handling.requested.is_some() {
                "is changed on request"
            } else {
                "is changed by its provider"
            };
            step.cause = cause_about(self.world, case.resource(), why);
        }
        step.guard = case.unchanged(change.row, change.object);
        if let Guard::Unchanged { baseline, .. } = &mut step.guard
            && self.obstacles.overlap(self.world, change.object)
        {
            // The plan's own delete changes the object first.
            *baseline = None;
        }
        step.when = when;
        step.patch = settled_patch(case, patch);
        let object = change.object;
        change.fill(case, &mut step);
        // A generator that draws no new value keeps its outputs. Other types have no such outputs.
        if !generator::draws_again(&step) {
            step.unchanged.extend(generator::outputs(&step.type_name).iter().map(|name| Path::of([*name])));
        }
        // For such a type, only the provider's response shows whether the update has replaced the object.
        let discovered = case.capabilities.replacement == Replacement::Discovered
            && !can_rename(case.schema, case.capabilities);
        let identity = if discovered || case.is_resolving() {
            NativeIdEffect::MayChange
        } else if renames(&step, case.schema, case.capabilities) {
            NativeIdEffect::Renamed
        } else {
            NativeIdEffect::Stays
        };
        let step = self.push_with_outcome(case, step, identity, false);
        if discovered {
            self.cleanup_after(case, object, case.policy_for(object), None, step);
        }
    }

    /// The steps that the references wait for, each with the path that is referred to.
    fn awaited(
        &self,
        case: &DeclaredResource<'_, '_>,
        waits_for: &[Ref],
    ) -> Vec<(StepId, formwork_core_model::RefPath)> {
        let mut awaited = Vec::with_capacity(waits_for.len());
        for reference in waits_for {
            let entry = self
                .planned_outcome_of(case, reference)
                .map(|planned_outcome| (planned_outcome.step, reference.path.clone()));
            if let Some(entry) = entry.filter(|entry| !awaited.contains(entry)) {
                awaited.push(entry);
            }
        }
        awaited
    }

    /// The planned outcome of the declared resource that a reference names.
    pub(crate) fn planned_outcome_of(
        &self,
        case: &DeclaredResource<'_, '_>,
        reference: &Ref,
    ) -> Option<PlannedOutcome> {
        match self.world.find(case.node.stack, &reference.to) {
            super::request_index::Referent::Node(node) => self.planned_outcomes[node as usize],
            _ => None,
        }
    }

    /// Whether the object is replaced delete-first and a create-only property refers to another replaced
    /// object. The delete then cannot wait to learn whether the reference changes.
    fn deletes_before_reference_is_known(
        &self,
        case: &DeclaredResource<'_, '_>,
        object: &Object,
        patch: &[PatchOp],
    ) -> bool {
        self.has_create_only_ref(case, patch, |planned_outcome| planned_outcome.replaced)
            && case.replacement_policy(object) == DeletionPolicy::Delete
            && self.deletes_first(case, object, patch)
    }

    /// Whether a create-only property holds the id of a referenced object, and will refer to a newly created
    /// one.
    fn holds_id_of_recreated(&self, case: &DeclaredResource<'_, '_>, row: &Row, patch: &[PatchOp]) -> bool {
        let world = self.world;
        let referred = || row.references.iter().filter_map(|id| world.row_index.get(id));
        let objects = || referred().filter_map(|at| world.request.rows[*at].current.as_ref());
        patch.iter().filter(|operation| operation.immutable).any(|operation| {
            let named = operation.before.as_ref().map(Stored::comparable);
            let anew =
                unknown_refs(operation).into_iter().any(|reference| self.surely_changes(case, reference));
            anew && objects().any(|object| named == Some(Json::from(object.native_id.as_str())))
        })
    }

    /// Whether a create-only property refers to a resource whose planned outcome satisfies `is_such`.
    pub(crate) fn has_create_only_ref(
        &self,
        case: &DeclaredResource<'_, '_>,
        patch: &[PatchOp],
        is_such: impl Fn(PlannedOutcome) -> bool,
    ) -> bool {
        let immutable = patch.iter().filter(|operation| operation.immutable);
        let mut references = immutable.flat_map(unknown_refs);
        references.any(|reference| self.planned_outcome_of(case, reference).is_some_and(&is_such))
    }

    /// Whether a reference points to a resource that certainly gets a new object, or to a value that is drawn again.
    fn surely_changes(&self, case: &DeclaredResource<'_, '_>, reference: &Ref) -> bool {
        self.planned_outcome_of(case, reference)
            .is_some_and(|planned_outcome| planned_outcome.identity == NativeIdEffect::Changes)
            || self.follows_draw(case.node.stack, reference)
    }

    /// Resolves a declaration into the properties to compare and the inputs to send.
    pub(crate) fn resolved(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        previous: Option<&'a Stored>,
        secret_source: SecretSource,
    ) -> (DeclaredProperties<'a>, Inputs) {
        (self.resolve_properties(case, previous, secret_source), self.bind(case, previous, secret_source))
    }

    /// Resolves a declaration into the properties to compare, and reports misplaced secrets in them.
    pub(crate) fn resolve_properties(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        previous: Option<&'a Stored>,
        secret_source: SecretSource,
    ) -> DeclaredProperties<'a> {
        let mut resolver = Resolver {
            world: self.world,
            planned_outcomes: &self.planned_outcomes,
            steps: &self.steps,
            foreseen: &self.consultation.foreseen,
            marked: &self.consultation.marked,
            values: ReferenceValues::Planned,
            sources: None,
            stack: case.node.stack,
            resource: case.resource(),
            secrecy: self.world.secrecy(case, previous),
            has_private: self.world.kind(case.node.kind).has_private,
            previous,
            secret_source,
            found: self.found,
        };
        let properties = resolver.properties();
        self.reject_secret_identity(case, &properties);
        self.reject_embedded_secret(case, &properties);
        properties
    }

    /// Converts a declaration into a step's inputs, with references bound to rows.
    pub(crate) fn bind(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        previous: Option<&'a Stored>,
        secret_source: SecretSource,
    ) -> Inputs {
        let mut binder = Binder {
            world: self.world,
            stack: case.node.stack,
            slots: &mut self.slots,
            previous,
            secret_source,
            secrecy: Some(self.world.secrecy(case, previous)),
        };
        binder.bind(&case.resource().properties)
    }

    /// A step for a declared resource, with every field that follows from the declaration.
    pub(crate) fn step(&self, case: &DeclaredResource<'_, '_>, action: Action) -> Step {
        let world = self.world;
        let node = case.node;
        let resource = node.resource;
        let stack = &world.stack(node.stack).id;
        let place = if action == Action::NoOp { None } else { declaration_place(world, resource) };
        let row = node.name.clone();
        let type_name = resource.type_name.clone();
        let mut step = blank_step(stack, &resource.label, row, type_name, target_of(case), action);
        step.deletion_policy = resource.deletion_policy;
        step.after_steps = self.after(case.index);
        // It follows the resource's own earlier step, such as a rename or an adoption.
        if let Some(before) = self.planned_outcomes[case.index as usize] {
            step.after_steps.push(before.step);
        }
        step.references = self.references(case.index);
        step.metadata.clone_from(&resource.metadata);
        step.ownership = resource.handling.ownership;
        step.position = node.position;
        step.place = place;
        if matches!(step.action, Action::Update | Action::Record) {
            step.unchanged = self.consultation.unchanged.get(&case.index).cloned().unwrap_or_default();
        }
        step
    }

    /// Adds the step and records its outcome for the resources that refer to this one.
    pub(crate) fn push_with_outcome(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        step: Step,
        identity: NativeIdEffect,
        settled: bool,
    ) -> StepId {
        let replaced = step.action == Action::Replace && step.when == Condition::Always;
        let id = self.push(step, case.node.row);
        self.planned_outcomes[case.index as usize] = Some(PlannedOutcome {
            step: id,
            identity,
            settled,
            replaced,
            goes_first: false,
            keeps_id: false,
        });
        id
    }
}

/// The data for a step that changes an existing object.
pub(crate) struct PendingChange<'a> {
    pub(crate) row: &'a Row,
    pub(crate) object: &'a Object,
    pub(crate) properties: DeclaredProperties<'a>,
    /// The declared properties, if `properties` has other values at ignored paths.
    pub(crate) declared: Option<DeclaredProperties<'a>>,
    pub(crate) inputs: Inputs,
}

impl PendingChange<'_> {
    /// Sets the step's `before`, `after` and `inputs`.
    pub(crate) fn fill(self, case: &DeclaredResource<'_, '_>, step: &mut Step) {
        step.before = Some(case.observed().unwrap_or(&self.object.sent).clone());
        step.after = Some(self.properties.to_planned());
        step.inputs = Some(self.inputs);
    }
}

/// The step's patch: final if all values are known and no intent is open, and otherwise computed at run time.
/// A patch from a provider is final even with unknown values, because the call may change nothing else.
pub(crate) fn settled_patch(case: &DeclaredResource<'_, '_>, patch: Vec<PatchOp>) -> Patch {
    let known = if case.node.abilities.plans {
        !patch.is_empty()
    } else {
        patch.iter().all(|operation| operation.after.as_ref().is_none_or(Planned::is_known))
    };
    // A group may change no object that the plan does not show, whatever an interrupted run turns out to have done.
    if known && (!case.is_resolving() || case.is_group()) { Patch::Final(patch) } else { Patch::AtRuntime }
}

/// The deletion policy for a replaced object. A protected one is retained.
pub(crate) fn disposal_policy(policy: DeletionPolicy) -> DeletionPolicy {
    match policy {
        DeletionPolicy::Protect => DeletionPolicy::Retain,
        policy => policy,
    }
}

/// The target for a resource's step: the object's own revision if it is on the declared target.
fn target_of(case: &DeclaredResource<'_, '_>) -> TargetRev {
    let declared = case.resource().target.as_ref();
    match case.object() {
        Some(object) if object.target.name.as_str() == declared.map_or("", TargetName::as_str) => {
            object.target.clone()
        }
        _ => declared.map_or_else(TargetRev::default, |name| TargetRev { name: name.clone(), revision: 0 }),
    }
}

/// Whether the object's type or target differs from the declaration.
fn changes_type_or_target(case: &DeclaredResource<'_, '_>, object: &Object) -> bool {
    let resource = case.resource();
    let target = resource.target.as_ref().map_or("", TargetName::as_str);
    object.type_name != resource.type_name || object.target.name.as_str() != target
}

/// Merges the inputs into the existing values, as [`merged_into_existing`] does for the compared properties.
fn merged_inputs(existing: &ExistingObject<'_>, declared: &DeclaredProperties<'_>, inputs: Inputs) -> Inputs {
    let Some(members) = inputs.members() else { return inputs };
    let merged = members.into_iter().map(|(name, value)| {
        let desired = declared.0.iter().find(|(declared, _)| **declared == *name);
        let merged = desired.zip(merge_base(existing, &name)).map(|((_, member), base)| {
            merge(&base, &member.to_planned(), &value, MergeRules::of(existing.schema, &name))
        });
        (name, merged.unwrap_or(value))
    });
    Tree::object(merged.collect())
}

/// The paths of the kept secrets, which are stored only as digests.
pub(crate) fn kept_paths(properties: &DeclaredProperties<'_>) -> Vec<Path> {
    let mut kept = Vec::new();
    for (name, member) in &properties.0 {
        let value = member.to_planned();
        value.for_each_leaf(&mut |path, leaf| {
            if matches!(leaf, formwork_core_model::PlannedLeaf::Kept(_)) {
                kept.push(Path::root().key(&**name).join(path));
            }
        });
    }
    kept
}

/// A reference to an existing row, for steps that do not come from a declaration.
pub(crate) fn row_ref(row: &Row) -> RowRef {
    RowRef::Existing(row.id.clone())
}
