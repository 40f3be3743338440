//! Looks up providers' opinions on declared resources, and collects the questions that have no answer yet.
//!
//! Until a question is answered the plan assumes that the resource stays as it is, so that one round of questions
//! settles a plan without changes.

use super::case::DeclaredResource;
use super::cause::declaration_place;
use super::draft::PlanDraft;
use super::links::for_each_ref;
use super::marking::SecrecyChanges;
use super::request_index::Referent;
use super::resolve::{Resolver, SecretSource, Sources};
use crate::change::{ChangeDecision, DeclaredProperties, ExistingObject, merged_into_existing, provider};
use crate::opinion::{Opinion, Opinions, Piece, Question, QuestionKey, QuestionTarget, QuestionValue};
use crate::{PluginFindings, ProviderValue};
use formwork_core_model::reserved::ANNOUNCED_HOOKS;
use formwork_core_model::{
    Action, Certainty, Diagnostic, DiagnosticCode, Diagnostics, ErrorCode, ExprLeaf, Handover, Json,
    NativeId, Ownership, Patch, PatchOp, Path, Planned, PlannedLeaf, RefPath, Row, RowRef, Segment, StackId,
    Stored, StoredLeaf, TargetName, TypeName, omitted_secrets, same,
};
use rustc_hash::{FxHashMap, FxHashSet};
use std::sync::Arc;

/// A target, with a fingerprint of its declaration if the plan changes it.
type MarkedTarget = (Arc<QuestionTarget>, Vec<u8>);

/// The provider questions and answers of one planning round.
pub(crate) struct Consultation<'w> {
    pub(crate) opinions: &'w Opinions,
    /// The questions without an answer.
    pub(crate) questions: Vec<Question>,
    /// By declared resource: the opinion on its update or on its new group, or the values of its data source.
    pub(crate) foreseen: FxHashMap<u32, &'w Opinion>,
    /// By declared resource: the values that its declaration makes secret.
    pub(crate) marked: FxHashMap<u32, SecrecyChanges>,
    /// By declared resource: the secret outputs that its dry run has found to stay.
    pub(crate) unchanged: FxHashMap<u32, Vec<Path>>,
    /// The answers that the plan relies on, by declared resource.
    relied_on: Vec<(u32, &'w Opinion)>,
    /// The new groups whose outputs an open question will give.
    awaited: FxHashSet<u32>,
    /// A cache of the targets that the plan changes; `None` for one whose provider cannot be asked.
    targets: FxHashMap<u32, Option<MarkedTarget>>,
    /// The properties that references name, by declared resource.
    referred: Option<FxHashSet<(u32, Arc<str>)>>,
}

impl<'w> Consultation<'w> {
    pub(crate) fn new(opinions: &'w Opinions) -> Self {
        let foreseen = FxHashMap::default();
        let targets = FxHashMap::default();
        let marked = FxHashMap::default();
        Self {
            opinions,
            questions: Vec::new(),
            foreseen,
            marked,
            unchanged: FxHashMap::default(),
            relied_on: Vec::new(),
            awaited: FxHashSet::default(),
            targets,
            referred: None,
        }
    }
}

/// The state of a question.
#[derive(Clone, Copy)]
pub(crate) enum QuestionState<'w> {
    Answered(&'w Opinion),
    /// It is returned to the caller.
    Open,
    /// It cannot be asked, because the target's configuration is not known.
    Impossible,
}

/// Which values the references in a question have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReferenceValues {
    /// The values that they will have after the earlier steps.
    Planned,
    /// Their current values.
    Present,
    /// The planned values, with stand-ins for those that generators are yet to draw.
    StandIn,
}

impl<'w, 'a> PlanDraft<'w, 'a> {
    /// Asks the provider to check a create, if the type supports plans or dry runs. Returns the objects that a group
    /// would create, as a patch.
    pub(crate) fn consult_create(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        properties: &DeclaredProperties<'_>,
        previous: Option<&'a Stored>,
    ) -> Vec<PatchOp> {
        if !(case.node.abilities.plans || case.node.abilities.dry_runs) {
            return Vec::new();
        }
        let asked = self.ask(case, properties.to_planned(), None, previous, ReferenceValues::Planned);
        let is_new_group = case.is_group() && case.object().is_none() && !case.is_resolving();
        match self.rely_on(case, asked) {
            QuestionState::Answered(opinion) if case.is_group() => {
                if is_new_group {
                    self.consultation.foreseen.insert(case.index, opinion);
                }
                provider::created(self.world.request.key, opinion)
            }
            QuestionState::Open if is_new_group => {
                self.consultation.awaited.insert(case.index);
                Vec::new()
            }
            _ => Vec::new(),
        }
    }

    /// The decision on an existing object after consulting its provider. `own` is the decision of the generic
    /// change rule.
    pub(crate) fn consult(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        existing: &ExistingObject<'_>,
        properties: &DeclaredProperties<'_>,
        own: ChangeDecision,
    ) -> ChangeDecision {
        let abilities = case.node.abilities;
        let object = existing.object;
        let is_dry_run = abilities.dry_runs
            && match own {
                ChangeDecision::Update { .. } => true,
                ChangeDecision::Replace { .. } => self.may_try_in_place(case),
                ChangeDecision::Undetermined { .. } => {
                    case.adopts || self.awaits_draw(case.node.stack, &properties.to_planned())
                }
                _ => false,
            };
        if existing.certainty == Certainty::Tainted || !(abilities.plans || is_dry_run) {
            return own;
        }
        if abilities.plans && self.is_trusted_as_sent(case, properties, &object.sent) {
            return ChangeDecision::NoOp;
        }
        // Ask about the object as it was read or, without a read, as the last write returned it.
        let prior = Some((&object.native_id, case.live().unwrap_or(&object.echo)));
        let planned = case.as_updated(properties.to_planned(), object);
        let previous = case.object().map(|object| &object.sent);
        let is_known = planned.is_known();
        let asked = self.ask(case, planned, prior, previous, ReferenceValues::Planned);
        if !abilities.plans && matches!(own, ChangeDecision::Replace { .. }) {
            return self.replace_unless_accepted(case, asked, own);
        }
        if !abilities.plans && matches!(own, ChangeDecision::Undetermined { .. }) {
            return self.after_dry_run_of_draw(case, asked, own);
        }
        // A dry run only adjusts the generic decision. The answer of a provider that plans replaces it.
        let opinion = match (self.rely_on(case, asked), own) {
            (QuestionState::Answered(opinion), ChangeDecision::Update { patch }) if !abilities.plans => {
                return self.after_dry_run(case, existing, patch, opinion);
            }
            (_, own) if !abilities.plans => return own,
            (QuestionState::Answered(opinion), _) => opinion,
            (QuestionState::Open, _) => return ChangeDecision::NoOp,
            (QuestionState::Impossible, own @ (ChangeDecision::NoOp | ChangeDecision::Record)) => return own,
            // The provider is asked just before the call.
            (QuestionState::Impossible, _) => return ChangeDecision::Update { patch: Vec::new() },
        };
        // Ask again with the references' current values, to learn whether the unknown ones alone cause the
        // changes.
        let mut with_last_values = None;
        if !is_known && !opinion.changes.is_empty() && !opinion.replaces_for_stand_in {
            let (present, _) = self.resolve_quietly(case.index, previous, ReferenceValues::Present);
            let present = if existing.ownership == Ownership::Additive {
                merged_into_existing(existing, present)
            } else {
                present
            };
            let present = case.as_updated(present.to_planned(), object);
            if present.is_known()
                && let QuestionState::Answered(last) =
                    self.ask(case, present, prior, previous, ReferenceValues::Present)
            {
                with_last_values =
                    Some(last).filter(|last| last.failure.is_none() && last.problems.is_empty());
            }
        }
        let decision =
            provider::decide(existing, properties, self.world.request.key, opinion, with_last_values);
        match decision {
            // The earlier call may still change the object, so the provider is asked again after it.
            ChangeDecision::NoOp | ChangeDecision::Record if case.is_resolving() => {
                ChangeDecision::Update { patch: Vec::new() }
            }
            ChangeDecision::NoOp if self.has_new_outputs(case, existing) => ChangeDecision::Record,
            ChangeDecision::Update { .. } | ChangeDecision::Undetermined { .. } if !case.is_resolving() => {
                self.consultation.foreseen.insert(case.index, opinion);
                decision
            }
            _ => decision,
        }
    }

    /// The decision on an update that was tried. The dry run may have named what it leaves unchanged.
    fn after_dry_run(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        existing: &ExistingObject<'_>,
        patch: Vec<PatchOp>,
        opinion: &Opinion,
    ) -> ChangeDecision {
        let decision = provider::after_dry_run(patch, opinion);
        let ChangeDecision::Update { patch } = &decision else { return decision };
        // A restore may change values back although its dry run reports them as unchanged.
        if self.consultation.opinions.ignores_dry_runs {
            return decision;
        }
        if case.adopts {
            return ChangeDecision::Update { patch: provider::changes_of_adoption(patch, opinion) };
        }
        // The dry run compares with the live object. An earlier write may have changed the object without reaching the
        // resources that refer to it.
        if existing.certainty != Certainty::Certain || case.is_resolving() {
            return decision;
        }
        // An unchanged path that was never sent is a secret output.
        let (outputs, properties): (Vec<Path>, Vec<Path>) =
            provider::unchanged(opinion).partition(|path| existing.object.sent.at(path).is_none());
        if !outputs.is_empty() {
            self.consultation.unchanged.insert(case.index, outputs);
        }
        let needs_no_write =
            |change: &PatchOp| !change.drift && properties.iter().any(|path| path.contains(&change.path));
        if !patch.is_empty() && patch.iter().all(needs_no_write) { ChangeDecision::Record } else { decision }
    }

    /// The decision on an object whose only changes are unknown, after a dry run with stand-ins for generated values.
    fn after_dry_run_of_draw(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        asked: QuestionState<'w>,
        own: ChangeDecision,
    ) -> ChangeDecision {
        let QuestionState::Answered(opinion) = asked else { return own };
        match own {
            ChangeDecision::Undetermined { patch, .. }
                if case.adopts && provider::changes_of_adoption(&patch, opinion).is_empty() =>
            {
                self.rely_on(case, asked);
                ChangeDecision::Update { patch: Vec::new() }
            }
            // A replacement is planned already, so the update's rejection is expected.
            ChangeDecision::Undetermined { may_replace: true, .. } => own,
            ChangeDecision::Undetermined { patch, .. } if opinion.replaces_for_stand_in => {
                self.rely_on(case, asked);
                provider::after_dry_run(patch, opinion)
            }
            _ => {
                if !opinion.problems.is_empty() {
                    self.rely_on(case, asked);
                }
                own
            }
        }
    }

    /// Whether a [trusted](Opinions::trusted) resource would be sent what it was sent last.
    fn is_trusted_as_sent(
        &self,
        case: &DeclaredResource<'_, '_>,
        properties: &DeclaredProperties<'_>,
        sent: &Stored,
    ) -> bool {
        if !case.row.is_some_and(|row| self.consultation.opinions.trusted.contains(&row.id)) {
            return false;
        }
        let is_literal = case.resource().properties.as_plain().is_some();
        if is_literal && sent.as_plain().is_some_and(|sent| properties.are_literals_of(sent)) {
            return true;
        }
        let declared = properties.to_planned();
        // A secret that another object holds is known only by a mark, which may stay the same when the secret changes.
        let may_have_changed = |on: &u32| {
            !self.world.node(*on).resource.is_target()
                && self.planned_outcomes[*on as usize].is_some_and(|outcome| {
                    let step = &self.steps[outcome.step.index()];
                    step.action.has_effect() || step.has_inputs()
                })
        };
        let mut borrows_secret = false;
        case.resource().properties.for_each_leaf(&mut |path, leaf| {
            borrows_secret |= !matches!(leaf, ExprLeaf::Secret(_))
                && declared.at(path).is_none_or(|value| value.as_plain().is_none());
        });
        let may_borrow_new_secret =
            borrows_secret && self.links.nodes.of(case.index as usize).iter().any(may_have_changed);
        !may_borrow_new_secret
            && declared.comparable().is_some_and(|declared| same(&declared, &sent.comparable()))
    }

    /// Whether a change of create-only properties is tried as an update first.
    fn may_try_in_place(&self, case: &DeclaredResource<'_, '_>) -> bool {
        case.resource().handling.fixed.is_empty()
            && self.world.kind(case.node.kind).rules.as_ref().is_some_and(|rules| rules.tries_create_only())
    }

    /// Turns a replacement into an update if its dry run was accepted. A rejection is the expected answer, and is not
    /// reported.
    fn replace_unless_accepted(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        asked: QuestionState<'w>,
        own: ChangeDecision,
    ) -> ChangeDecision {
        let QuestionState::Answered(opinion) = asked else { return own };
        let decision = provider::in_place_if_accepted(own, opinion);
        let asks_for_it = opinion.problems.is_empty() && !opinion.replace_paths.is_empty();
        if opinion.failure.is_some() || asks_for_it || matches!(decision, ChangeDecision::Update { .. }) {
            self.rely_on(case, asked);
        }
        decision
    }

    /// Whether a dry run has asked for a whole new object, as it does for one that has removed itself, or may still do so.
    pub(super) fn may_have_expired(&self, case: &DeclaredResource<'_, '_>) -> bool {
        let mut opinions = self.consultation.relied_on.iter().filter(|(index, _)| *index == case.index);
        !self.consultation.questions.is_empty()
            || opinions.any(|(_, opinion)| opinion.replace_paths.iter().any(Path::is_root))
    }

    /// Whether an observed value that others refer to differs from the stored one, which their steps would be
    /// sent.
    fn has_new_outputs(&mut self, case: &DeclaredResource<'_, '_>, existing: &ExistingObject<'_>) -> bool {
        let echo = &existing.object.echo;
        let Some(observed) = existing.observed.filter(|observed| *observed != echo) else { return false };
        let world = self.world;
        // Collect, once, the top-level properties that any declaration or stack output refers to.
        let referred = self.consultation.referred.get_or_insert_with(|| {
            let resources = world.nodes.iter().map(|node| (node.stack, &node.resource.properties));
            let stacks = world.request.desired.stacks.iter().enumerate();
            let outputs = stacks.flat_map(|(at, stack)| stack.outputs.values().map(move |expr| (at, expr)));
            let mut referred = FxHashSet::default();
            for (stack, expr) in resources.chain(outputs) {
                for_each_ref(expr, &mut |reference| {
                    let name = match &reference.path {
                        RefPath::Output(name) => Some(name),
                        RefPath::Property(path) => match path.segments().first() {
                            Some(Segment::Key(name)) => Some(name),
                            _ => None,
                        },
                        RefPath::NativeId => None,
                    };
                    if let (Referent::Node(node), Some(name)) = (world.find(stack, &reference.to), name) {
                        referred.insert((node, Arc::clone(name)));
                    }
                });
            }
            referred
        });
        let is_new = |before: &Stored, name: Arc<str>, value: Stored| {
            referred.contains(&(case.index, Arc::clone(&name)))
                && before.child(&Segment::Key(name)) != Some(value)
        };
        // A reference to a secret that the row keeps does not depend on the response.
        let is_kept = |name: &str| {
            matches!(
                existing.object.sent.at(&Path::of([name])),
                Some(Stored::Leaf(StoredLeaf::Sealed { .. }))
            )
        };
        let [omitted_before, omitted] =
            [echo, observed].map(|state| omitted_secrets(state).unwrap_or_default());
        let mut shown = observed.members().unwrap_or_default().into_iter();
        let mut omitted = omitted.members().unwrap_or_default().into_iter();
        shown.any(|(name, value)| is_new(echo, name, value))
            || omitted.any(|(name, value)| !is_kept(&name) && is_new(&omitted_before, name, value))
    }

    /// Looks up the answer to a question, and notes the question if there is none.
    pub(crate) fn ask(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        planned: Planned,
        object: Option<(&NativeId, &Stored)>,
        previous: Option<&'a Stored>,
        values: ReferenceValues,
    ) -> QuestionState<'w> {
        let Some((target, target_mark)) = self.question_target(case) else {
            return QuestionState::Impossible;
        };
        let resource = case.resource();
        let stack = &self.world.stack(case.node.stack).id;
        let pending_dependencies = if case.is_group() {
            self.has_pending_depends_on(case)
        } else {
            case.node.abilities.dry_runs && self.has_pending_dependencies(case)
        };
        let key = QuestionKey(self.world.request.key.token(&[
            stack.as_str().as_bytes(),
            resource.label.as_str().as_bytes(),
            resource.type_name.as_str().as_bytes(),
            target.name.as_str().as_bytes(),
            &target_mark,
            object.map_or("", |(native_id, _)| native_id.as_str()).as_bytes(),
            &[u8::from(pending_dependencies)],
            &serde_json::to_vec(&planned).unwrap_or_default(),
            &serde_json::to_vec(&resource.handling.requested.as_deref()).unwrap_or_default(),
        ]));
        if let Some(opinion) = self.consultation.opinions.answers.get(&key) {
            return QuestionState::Answered(opinion);
        }
        if self.consultation.questions.last().is_some_and(|question| question.key == key) {
            return QuestionState::Open;
        }
        // A dependency is a new group whose outputs the next round will know, so this question would be asked again.
        if self.links.nodes.of(case.index as usize).iter().any(|on| self.consultation.awaited.contains(on)) {
            return QuestionState::Open;
        }
        let properties = self.question_value(case.index, planned, previous, values);
        // A caller who may only plan must not have another stack's secret sent to a provider.
        if self.consultation.opinions.restricted && has_new_cross_stack_secret(&properties, stack, case.row) {
            return QuestionState::Impossible;
        }
        let needs_stand_in = object.is_some() && self.awaits_draw(case.node.stack, &properties.planned);
        let question = Question {
            stand_in: if needs_stand_in { self.with_stand_ins(case, &properties, previous) } else { None },
            key,
            stack: stack.clone(),
            label: resource.label.clone(),
            type_name: resource.type_name.clone(),
            target,
            properties,
            object: object.map(|(native_id, properties)| (native_id.clone(), properties.clone())),
            pending_dependencies,
            requested: resource.handling.requested.clone(),
            dependencies: self
                .references(case.index)
                .iter()
                .filter_map(|row| row.existing().cloned())
                .collect(),
        };
        self.consultation.questions.push(question);
        QuestionState::Open
    }

    /// The properties of an update, with stand-ins for the values that generators are yet to draw.
    fn with_stand_ins(
        &self,
        case: &DeclaredResource<'_, 'a>,
        asked: &QuestionValue,
        previous: Option<&'a Stored>,
    ) -> Option<Box<QuestionValue>> {
        let (resolved, sources) = self.resolve_quietly(case.index, previous, ReferenceValues::StandIn);
        let resolved = resolved.to_planned();
        // The known parts stay as they are asked, since they may have been merged with the object's values.
        let Ok(planned) = asked.planned.try_map::<_, std::convert::Infallible>(&mut |path, leaf| {
            let stand_in = if matches!(leaf, PlannedLeaf::Unknown { .. }) { resolved.at(path) } else { None };
            Ok(stand_in.or_else(|| Some(Planned::Leaf(leaf.clone()))))
        });
        let properties =
            QuestionValue { planned: planned?, secrets: sources.into_inner(), row: asked.row.clone() };
        let stack = &self.world.stack(case.node.stack).id;
        if self.consultation.opinions.restricted
            && (has_new_cross_stack_secret(&properties, stack, case.row)
                || self.awaits_new_cross_stack_output(case, &asked.planned))
        {
            return None;
        }
        Some(Box::new(properties))
    }

    /// Records that the plan relies on an answer, so that its problems and warnings are reported.
    pub(crate) fn rely_on(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        asked: QuestionState<'w>,
    ) -> QuestionState<'w> {
        let is_ignored = self.consultation.opinions.ignores_dry_runs
            && !case.node.abilities.plans
            && case.node.abilities.dry_runs;
        if let QuestionState::Answered(opinion) = asked
            && !is_ignored
        {
            self.consultation.relied_on.push((case.index, opinion));
        }
        asked
    }

    /// Whether an earlier step changes a resource that this one depends on, other than its target.
    pub(crate) fn has_pending_dependencies(&self, case: &DeclaredResource<'_, '_>) -> bool {
        let target =
            case.resource().target.as_ref().map(|name| self.world.find_target(case.node.stack, name));
        let mut dependencies = self.links.nodes.of(case.index as usize).iter();
        dependencies.any(|on| {
            target != Some(Referent::Node(*on))
                && self.planned_outcomes[*on as usize].is_some_and(|outcome| !outcome.settled)
        })
    }

    /// Whether an earlier step changes a resource that this one names in `dependsOn`.
    fn has_pending_depends_on(&self, case: &DeclaredResource<'_, '_>) -> bool {
        let resource = case.resource();
        let mut named =
            resource.dependencies().map(|(on, _)| on).chain(resource.handling.awaited.iter().cloned());
        named.any(|on| match self.world.find(case.node.stack, &on) {
            Referent::Node(node) => {
                self.planned_outcomes[node as usize].is_some_and(|outcome| !outcome.settled)
            }
            _ => false,
        })
    }

    /// Hands over the reads of the answers that the plan relies on.
    pub(crate) fn handover(&self) -> Handover {
        let mut handover = Handover::default();
        for (index, opinion) in &self.consultation.relied_on {
            let Some(reads) = &opinion.reads else { continue };
            let node = self.world.node(*index);
            let stack = &self.world.stack(node.stack).id;
            let group = (stack.clone(), node.resource.type_name.clone(), node.resource.label.clone());
            handover.group_reads.insert(group, reads.0.clone());
        }
        handover
    }

    /// The findings in the answers that the plan relies on.
    pub(crate) fn plugin_findings(&self) -> PluginFindings {
        let mut findings = PluginFindings::default();
        for (index, opinion) in &self.consultation.relied_on {
            for code in &opinion.findings {
                findings.add(*code, self.world.node(*index).name.clone());
            }
        }
        findings
    }

    /// The hooks that the dry runs which the plan relies on have announced, by row.
    pub(crate) fn announced_hooks(&self) -> FxHashMap<RowRef, Json> {
        let path = Path::of([ANNOUNCED_HOOKS]);
        let mut announced = FxHashMap::default();
        for (index, opinion) in &self.consultation.relied_on {
            let change = opinion.changes.iter().find(|change| change.path == path);
            if let Some(value) = change.and_then(|change| change.after.clone()) {
                announced.insert(self.world.node(*index).name.clone(), value);
            }
        }
        announced
    }

    /// The values that providers plan beyond the declarations, for steps without a patch, in the order of their rows.
    pub(crate) fn provider_values(&self) -> Vec<ProviderValue> {
        let mut values = Vec::new();
        for (index, opinion) in &self.consultation.relied_on {
            let outcome = self.planned_outcomes[*index as usize];
            let Some(step) = outcome.and_then(|outcome| self.steps.get(outcome.step.index())) else {
                continue;
            };
            // A final patch has these values already.
            let is_write = matches!(step.action, Action::Create | Action::Replace | Action::Update);
            if !is_write || matches!(step.patch, Patch::Final(_)) || !self.world.node(*index).abilities.plans
            {
                continue;
            }
            let Some(declared) = &step.after else { continue };
            // The top-level properties that contain a secret. The provider's values for those are not shown.
            let mut secrets = Vec::new();
            declared.for_each_leaf(&mut |path, leaf| {
                if !matches!(leaf, PlannedLeaf::Unknown { secret: false, .. }) {
                    secrets.extend(path.segments().first().cloned());
                }
            });
            let schema = self.types.get(&step.type_name).map(|pinned| &pinned.schema);
            for change in opinion.changes.iter().filter(|change| !change.secret && !change.unknown) {
                let Some(first @ Segment::Key(name)) = change.path.segments().first() else { continue };
                let Some(value) = &change.after else { continue };
                // An output may be the checksum of a secret.
                let is_output = schema.is_none_or(|schema| schema.property(name).is_none());
                let may_reveal = secrets.contains(first) || is_output && !secrets.is_empty();
                let adds = value.is_array() || declared.at(&change.path).is_none();
                if adds && !may_reveal {
                    let path = change.path.clone();
                    values.push(ProviderValue { row: step.row.clone(), path, value: value.clone() });
                }
            }
        }
        values.sort_by(|left, right| left.row.cmp(&right.row));
        values
    }

    /// The target for a question, and a fingerprint of its declaration if the plan changes it.
    fn question_target(&mut self, case: &DeclaredResource<'_, '_>) -> Option<MarkedTarget> {
        let name = case.resource().target.clone().unwrap_or_else(|| TargetName::from(""));
        let changes =
            |node: u32| self.planned_outcomes[node as usize].is_some_and(|outcome| !outcome.settled);
        let node = match self.world.find_target(case.node.stack, &name) {
            Referent::Node(node) if changes(node) => node,
            _ => return Some((Arc::new(QuestionTarget { name, declared: None }), Vec::new())),
        };
        if let Some(known) = self.consultation.targets.get(&node) {
            return known.clone();
        }
        let previous = self.world.object_of(node).map(|(object, _)| &object.sent);
        let planned = self.resolve_quietly(node, previous, ReferenceValues::Planned).0.to_planned();
        let target = (planned.is_known() && !self.consultation.opinions.restricted).then(|| {
            let mark = self.world.request.key.token(&[&serde_json::to_vec(&planned).unwrap_or_default()]);
            let declared = Some(self.question_value(node, planned, previous, ReferenceValues::Planned));
            (Arc::new(QuestionTarget { name, declared }), mark.to_vec())
        });
        self.consultation.targets.insert(node, target.clone());
        target
    }

    /// Pairs a resource's planned properties with the sources of their secrets' plaintexts.
    fn question_value(
        &self,
        node: u32,
        planned: Planned,
        previous: Option<&'a Stored>,
        values: ReferenceValues,
    ) -> QuestionValue {
        let mut has_secrets = false;
        planned.for_each_leaf(&mut |_, leaf| has_secrets |= !matches!(leaf, PlannedLeaf::Unknown { .. }));
        let secrets = if has_secrets {
            self.resolve_quietly(node, previous, values).1.into_inner()
        } else {
            Vec::new()
        };
        let row = self.world.row_of(Referent::Node(node)).map(|row| row.id.clone());
        QuestionValue { planned, secrets, row }
    }

    /// Resolves a declaration once more, for the sources of its secrets or with other values. Its errors were reported
    /// the first time.
    pub(super) fn resolve_quietly(
        &self,
        index: u32,
        previous: Option<&'a Stored>,
        values: ReferenceValues,
    ) -> (DeclaredProperties<'a>, Sources) {
        let node = self.world.node(index);
        let sources = Sources::default();
        let entry = self.world.kind(node.kind);
        let Some(schema) = entry.schema() else { return (DeclaredProperties::default(), sources) };
        let Some(capabilities) = entry.capabilities() else {
            return (DeclaredProperties::default(), sources);
        };
        let row = self.world.row_of(Referent::Node(index));
        let seen = super::request_index::ReadResult::NotRead;
        let case = DeclaredResource { index, node, schema, capabilities, row, seen, adopts: false };
        let mut resolver = Resolver {
            world: self.world,
            planned_outcomes: &self.planned_outcomes,
            steps: &self.steps,
            foreseen: &self.consultation.foreseen,
            marked: &self.consultation.marked,
            values,
            sources: Some(&sources),
            stack: node.stack,
            resource: node.resource,
            secrecy: self.world.secrecy(&case, previous),
            has_private: entry.has_private,
            previous,
            secret_source: SecretSource::MustSend,
            found: &mut Diagnostics::default(),
        };
        let properties = resolver.properties();
        (properties, sources)
    }

    /// Reports the problems and warnings of the answers that the plan relies on. A message that many
    /// resources share, such as an expired credential, is reported once.
    pub(crate) fn report_opinions(&mut self) {
        if self.consultation.relied_on.is_empty() {
            return;
        }
        let changing = self
            .steps
            .iter()
            .filter(|step| matches!(step.action, Action::Create | Action::Update | Action::Replace));
        let changed: FxHashSet<&TypeName> = changing.map(|step| &step.type_name).collect();
        // One diagnostic for each severity and text, with the resources that it concerns.
        let mut reports: indexmap::IndexMap<(bool, &str), (Diagnostic, Vec<u32>)> = indexmap::IndexMap::new();
        for (index, opinion) in &self.consultation.relied_on {
            let node = self.world.node(*index);
            let resource = node.resource;
            let root = Path::root();
            let excused = opinion.unless_changed.iter().any(|name| changed.contains(name));
            let problems = if excused { &[][..] } else { opinion.problems.as_slice() };
            let problems = problems.iter().map(|(path, text)| (true, path, text));
            // A failed dry run is only a warning, because the generic change rule can plan the resource
            // without it.
            let failure = opinion.failure.iter().map(|text| (!node.abilities.dry_runs, &root, text));
            let warnings = opinion.warnings.iter().map(|text| (false, &root, text));
            for (is_error, path, text) in problems.chain(failure).chain(warnings) {
                let (_, nodes) = reports.entry((is_error, text)).or_insert_with(|| {
                    let label = &resource.label;
                    let full = resource.properties_path.join(path);
                    let (message, place) = if path.is_root() {
                        let lead = if opinion.failure.is_some() { "Cannot check " } else { "" };
                        (format!("{lead}`{label}`: {text}"), declaration_place(self.world, resource))
                    } else {
                        (
                            format!("`{label}.{path}`: {text}"),
                            self.world.request.desired.source_map.place(&full),
                        )
                    };
                    let is_failure = opinion.failure.is_some();
                    let code = if is_failure {
                        DiagnosticCode::UnreadableResource
                    } else {
                        DiagnosticCode::InvalidValue
                    };
                    let diagnostic = if is_error {
                        Diagnostic::error(code, full, message)
                    } else {
                        Diagnostic::warning(code, full, message)
                    };
                    let refined = match (is_failure, is_error) {
                        (true, _) => diagnostic.refined(ErrorCode::CheckFailed),
                        (false, false) => diagnostic.refined(ErrorCode::PluginWarning),
                        (false, true) => diagnostic,
                    };
                    (refined.at(place), Vec::new())
                });
                if nodes.last() != Some(index) {
                    nodes.push(*index);
                }
            }
        }
        for (mut diagnostic, nodes) in reports.into_values() {
            if let [_, second, rest @ ..] = nodes.as_slice() {
                let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
                let label = &self.world.node(*second).resource.label;
                diagnostic = diagnostic.note(format!("the same holds for `{label}`{more}"));
            }
            self.found.push(diagnostic);
        }
    }
}

/// Whether a value has a secret from a resource of another stack that the row does not refer to yet.
fn has_new_cross_stack_secret(value: &QuestionValue, stack: &StackId, row: Option<&Row>) -> bool {
    value.secrets.iter().flat_map(|(_, pieces)| pieces).any(|piece| {
        let Piece::Lent(lender) = piece else { return false };
        let is_applied = row.zip(lender.row.as_ref()).is_some_and(|(row, id)| row.references.contains(id));
        lender.stack != *stack && !is_applied
    })
}
