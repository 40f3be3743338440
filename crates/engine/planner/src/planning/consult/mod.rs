//! Looks up providers' opinions on declared resources, and collects the questions that have no answer yet.
//!
//! Until a question is answered the plan assumes that the resource stays as it is, so that one round of questions
//! settles a plan without changes.

mod answers;
mod questions;

use super::case::DeclaredResource;
use super::draft::PlanDraft;
use super::draws::Draws;
use super::request_index::{Referent, RequestIndex};
use crate::change::{ChangeDecision, DeclaredProperties, ExistingObject, merged_into_existing, provider};
use crate::opinion::{Opinion, Opinions, Question, QuestionTarget};
use formwork_core_model::{
    Certainty, ExprLeaf, Ownership, PatchOp, Path, Planned, Segment, Stored, StoredLeaf, omitted_secrets,
    references_in, same,
};
use rustc_hash::{FxHashMap, FxHashSet};
use std::sync::Arc;

/// A target, with a fingerprint of its declaration if the plan changes it.
type MarkedTarget = (Arc<QuestionTarget>, Vec<u8>);

/// The provider questions and answers of one planning round.
pub(crate) struct ProviderRound<'w, 'a> {
    index: &'w RequestIndex<'a>,
    opinions: &'w Opinions,
    /// The questions without an answer.
    questions: Vec<Question>,
    /// By declared resource: the opinion on its update or on its new group, or the values of its data source.
    foreseen: FxHashMap<u32, &'w Opinion>,
    /// By declared resource: the secret outputs that its dry run has found to stay.
    unchanged: FxHashMap<u32, Vec<Path>>,
    /// The answers that the plan relies on, by declared resource.
    relied_on: Vec<(u32, &'w Opinion)>,
    /// The new groups whose outputs an open question will give.
    awaited: FxHashSet<u32>,
    /// A cache of the targets that the plan changes; `None` for one whose provider cannot be asked.
    targets: FxHashMap<u32, Option<MarkedTarget>>,
    /// The properties that references name, by declared resource.
    referred: Option<FxHashSet<(u32, Arc<str>)>>,
}

/// The state of a question.
#[derive(Clone, Copy)]
pub(crate) enum QuestionState<'w> {
    Answered(&'w Opinion),
    /// It is returned to the caller.
    Open,
    /// It cannot be asked, because the target's configuration is not known, or it is withheld.
    Impossible,
}

/// Which values the references in a question have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReferenceValues {
    /// The values that they will have after the earlier steps.
    Planned,
    /// Their current values.
    Present,
    /// The planned values, with dummy values for those that generators are yet to draw.
    DummyValue,
}

impl<'w, 'a> ProviderRound<'w, 'a> {
    pub(crate) fn new(index: &'w RequestIndex<'a>, opinions: &'w Opinions) -> Self {
        Self {
            index,
            opinions,
            questions: Vec::new(),
            foreseen: FxHashMap::default(),
            unchanged: FxHashMap::default(),
            relied_on: Vec::new(),
            awaited: FxHashSet::default(),
            targets: FxHashMap::default(),
            referred: None,
        }
    }

    /// Takes the questions that have no answer.
    pub(crate) fn take_questions(&mut self) -> Vec<Question> {
        std::mem::take(&mut self.questions)
    }

    /// The opinions from which references get their values, by declared resource.
    pub(crate) fn foreseen(&self) -> &FxHashMap<u32, &'w Opinion> {
        &self.foreseen
    }

    /// The secret outputs of a resource that its dry run has found to stay.
    pub(crate) fn unchanged_outputs(&self, case: &DeclaredResource<'_, '_>) -> Vec<Path> {
        self.unchanged.get(&case.index).cloned().unwrap_or_default()
    }

    /// Asks for the values of a data source, if it can be read while planning.
    pub(crate) fn read_data_source(
        &mut self,
        draft: &PlanDraft<'_, 'a>,
        case: &DeclaredResource<'_, 'a>,
        arguments: &Planned,
    ) -> QuestionState<'w> {
        if !arguments.is_known() || draft.has_pending_dependencies(case) {
            return QuestionState::Impossible;
        }
        let previous = case.object().map(|object| &object.sent);
        let asked = self.ask(draft, case, arguments.clone(), None, previous, ReferenceValues::Planned);
        if let QuestionState::Answered(opinion) = asked {
            self.foreseen.insert(case.index, opinion);
        }
        self.rely_on(case, asked)
    }

    /// Asks the provider to check a create, if the type supports plans or dry runs. Returns the objects that a group
    /// would create, as a patch.
    pub(crate) fn consult_create(
        &mut self,
        draft: &PlanDraft<'_, 'a>,
        case: &DeclaredResource<'_, 'a>,
        properties: &DeclaredProperties<'_>,
        previous: Option<&'a Stored>,
    ) -> Vec<PatchOp> {
        if !(case.node.abilities.plans || case.node.abilities.dry_runs) {
            return Vec::new();
        }
        let asked = self.ask(draft, case, properties.to_planned(), None, previous, ReferenceValues::Planned);
        let is_new_group = case.node.is_group() && case.object().is_none() && !case.is_resolving();
        match self.rely_on(case, asked) {
            QuestionState::Answered(opinion) if case.node.is_group() => {
                if is_new_group {
                    self.foreseen.insert(case.index, opinion);
                }
                provider::created(self.index.request.key, opinion)
            }
            QuestionState::Open if is_new_group => {
                self.awaited.insert(case.index);
                Vec::new()
            }
            _ => Vec::new(),
        }
    }

    /// The decision on an existing object after consulting its provider. `own` is the decision of the generic
    /// change rule.
    pub(crate) fn consult(
        &mut self,
        draft: &PlanDraft<'_, 'a>,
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
                    case.adopts
                        || Draws::new(draft, &self.foreseen)
                            .are_awaited_by(case.node.stack, &properties.to_planned())
                }
                _ => false,
            };
        if existing.certainty == Certainty::Tainted || !(abilities.plans || is_dry_run) {
            return own;
        }
        if abilities.plans && self.is_trusted_as_sent(draft, case, properties, &object.sent) {
            return ChangeDecision::NoOp;
        }
        // Ask about the object as it was read or, without a read, as the last write returned it.
        let prior = Some((&object.native_id, case.live().unwrap_or(&object.echo)));
        let planned = case.as_updated(properties.to_planned(), object);
        let previous = case.object().map(|object| &object.sent);
        let is_known = planned.is_known();
        let asked = self.ask(draft, case, planned, prior, previous, ReferenceValues::Planned);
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
        if !is_known && !opinion.changes.is_empty() && !opinion.replaces_for_dummy_value {
            let (present, _) = self.resolve_quietly(draft, case.index, previous, ReferenceValues::Present);
            let present = if existing.ownership == Ownership::Additive {
                let configured =
                    existing.observed.map(|seen| crate::change::as_configured(existing.object, seen));
                merged_into_existing(&ExistingObject { observed: configured.as_ref(), ..*existing }, present)
            } else {
                present
            };
            let present = case.as_updated(present.to_planned(), object);
            if present.is_known()
                && let QuestionState::Answered(last) =
                    self.ask(draft, case, present, prior, previous, ReferenceValues::Present)
            {
                with_last_values =
                    Some(last).filter(|last| last.failure.is_none() && last.problems.is_empty());
            }
        }
        let decision =
            provider::decide(existing, properties, self.index.request.key, opinion, with_last_values);
        match decision {
            // The earlier call may still change the object, so the provider is asked again after it.
            ChangeDecision::NoOp | ChangeDecision::Record if case.is_resolving() => {
                ChangeDecision::Update { patch: Vec::new() }
            }
            ChangeDecision::NoOp if self.has_new_outputs(case, existing) => ChangeDecision::Record,
            ChangeDecision::Update { .. } | ChangeDecision::Undetermined { .. } if !case.is_resolving() => {
                self.foreseen.insert(case.index, opinion);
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
        if self.opinions.ignores_dry_runs {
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
            self.unchanged.insert(case.index, outputs);
        }
        let needs_no_write =
            |change: &PatchOp| !change.drift && properties.iter().any(|path| path.contains(&change.path));
        if !patch.is_empty() && patch.iter().all(needs_no_write) { ChangeDecision::Record } else { decision }
    }

    /// The decision on an object whose only changes are unknown, after a dry run with dummy values for generated values.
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
            ChangeDecision::Undetermined { patch, .. } if opinion.replaces_for_dummy_value => {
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
        draft: &PlanDraft<'_, 'a>,
        case: &DeclaredResource<'_, '_>,
        properties: &DeclaredProperties<'_>,
        sent: &Stored,
    ) -> bool {
        if !case.row.is_some_and(|row| self.opinions.trusts(&row.id, self.index.request.skips)) {
            return false;
        }
        let is_literal = case.resource().properties.as_plain().is_some();
        if is_literal && sent.as_plain().is_some_and(|sent| properties.are_literals_of(sent)) {
            return true;
        }
        let declared = properties.to_planned();
        // A secret that another object holds is known only by a mark, which may stay the same when the secret changes.
        let may_have_changed = |on: &u32| {
            !self.index.node(*on).resource.is_target()
                && draft.last_step(*on).is_some_and(|step| step.action.has_effect() || step.has_inputs())
        };
        let mut borrows_secret = false;
        case.resource().properties.for_each_leaf(&mut |path, leaf| {
            borrows_secret |= !matches!(leaf, ExprLeaf::Secret(_))
                && declared.at(path).is_none_or(|value| value.as_plain().is_none());
        });
        let may_borrow_new_secret =
            borrows_secret && draft.links.nodes.successors(case.index as usize).iter().any(may_have_changed);
        !may_borrow_new_secret
            && declared.comparable().is_some_and(|declared| same(&declared, &sent.comparable()))
    }

    /// Whether a change of create-only properties is tried as an update first.
    fn may_try_in_place(&self, case: &DeclaredResource<'_, '_>) -> bool {
        case.resource().handling.fixed.is_empty()
            && self.index.kind(case.node.kind).rules.as_ref().is_some_and(|rules| rules.tries_create_only())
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
    pub(crate) fn may_have_expired(&self, case: &DeclaredResource<'_, '_>) -> bool {
        let mut opinions = self.relied_on.iter().filter(|(index, _)| *index == case.index);
        !self.questions.is_empty()
            || opinions.any(|(_, opinion)| opinion.replace_paths.iter().any(Path::is_root))
    }

    /// Whether an observed value that others refer to differs from the stored one, which their steps would be
    /// sent.
    fn has_new_outputs(&mut self, case: &DeclaredResource<'_, '_>, existing: &ExistingObject<'_>) -> bool {
        let echo = &existing.object.echo;
        let Some(observed) = existing.observed.filter(|observed| *observed != echo) else { return false };
        let index = self.index;
        // Collect, once, the top-level properties that any declaration or stack output refers to.
        let referred = self.referred.get_or_insert_with(|| {
            let resources = index.nodes.iter().map(|node| (node.stack, &node.resource.properties));
            let stacks = index.request.desired.stacks.iter().enumerate();
            let outputs = stacks.flat_map(|(at, stack)| stack.outputs.values().map(move |expr| (at, expr)));
            let mut referred = FxHashSet::default();
            for (stack, expr) in resources.chain(outputs) {
                for reference in references_in(expr) {
                    let name = reference.path.top_level_name();
                    if let (Referent::Node(node), Some(name)) = (index.find(stack, &reference.to), name) {
                        referred.insert((node, Arc::clone(name)));
                    }
                }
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
}
