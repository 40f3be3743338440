//! Resources that name an object which is replaced under the same name, where nothing states their fate.
//!
//! A claim outlasts its storage class, a role goes with its auth method, and a member loses its group. So the plan deletes
//! none of them. After the replacement each is read again, updated if it differs, and created if it is gone.

use super::ResourcePlanner;
use crate::change::{ChangeDecision, outside_lists};
use crate::opinion::overlap;
use crate::planning::case::DeclaredResource;
use crate::planning::cause::{cause_about, declaration_place};
use crate::planning::consult::{QuestionState, ReferenceValues};
use crate::planning::containment::replaced_in_group;
use crate::planning::draft::NativeIdEffect;
use crate::planning::request_index::{ReadResult, Referent};
use crate::planning::resolve::unavailable;
use formwork_core_model::{
    Action, Condition, DeletionPolicy, DependentFate, Diagnostic, DiagnosticDetail, ErrorCode, Guard, Label,
    Object, Patch, Path, Planned, PlannedLeaf, Ref, ResourceKind, RowRef, Step, StepId, stricter, with_value,
};

/// The property in which the types of providers have the references that only order them.
const DEPENDS_ON: &str = "depends_on";

/// A reference by which a resource names an object that may get a successor.
struct Naming {
    /// The property that has it.
    path: Path,
    reference: Ref,
    /// The named resource.
    node: u32,
    /// Whether no update can change the property. An object that can be pointed elsewhere does not lie in the named one.
    is_fixed: bool,
}

impl<'a> ResourcePlanner<'_, '_, 'a> {
    /// Turns the decision on an unchanged object into a conditional update, if a replacement may affect it.
    pub(super) fn with_repair(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        decision: ChangeDecision,
    ) -> ChangeDecision {
        if case.adopts
            || case.node.is_group()
            || !case.capabilities.read
            || !matches!(decision, ChangeDecision::NoOp | ChangeDecision::Record)
        {
            return decision;
        }
        let waits_for: Vec<Ref> = self.namings(case).into_iter().map(|naming| naming.reference).collect();
        if waits_for.is_empty() {
            return decision;
        }
        ChangeDecision::Undetermined { patch: Vec::new(), waits_for, may_replace: false }
    }

    /// Makes a resource's steps, which begin at `first`, allow for the replacement of the objects that it names.
    pub(super) fn plan_for_loss(&mut self, case: &DeclaredResource<'_, 'a>, first: StepId) {
        let Some(outcome) = self.draft.planned_outcomes[case.index as usize] else { return };
        let Some((object, _)) = self.index.object_of(case.index) else { return };
        let is_adopted =
            self.draft.steps[first.index()..].iter().any(|step| matches!(step.action, Action::Adopt { .. }));
        if outcome.replaced && outcome.goes_first || matches!(case.seen, ReadResult::Gone) && !is_adopted {
            return;
        }
        let namings = self.namings(case);
        let Some(naming) = namings.iter().find(|naming| naming.is_fixed).or(namings.first()) else { return };
        let named = &self.index.node(naming.node).resource.label;
        tracing::debug!(
            target: "formwork::inference",
            resource = %case.resource().label,
            property = naming.path.to_string(),
            replaced = %named,
            is_create_only = naming.is_fixed,
            "a resource names a replaced object, and may be affected"
        );
        if naming.is_fixed && (is_adopted || case.replacement_policy(object) != DeletionPolicy::Delete) {
            return self.reject_possible_loss(case, object, naming);
        }
        if !case.capabilities.read {
            return self.warn_cannot_reread(case, named);
        }
        let rows = self.affecting_rows(&namings);
        let only_repairs = !case.node.is_group() && self.describe_repair(case, outcome.step, named);
        for step in self.draft.steps[first.index()..].iter_mut().filter(|step| step.action.has_effect()) {
            step.rereads_after.clone_from(&rows);
        }
        if case.node.is_group() && !outcome.settled {
            let why = format!(
                "names `{named}`; objects that differ only in that name are created again only if they are lost"
            );
            self.draft.steps[outcome.step.index()]
                .cause
                .0
                .extend(cause_about(self.index, case.resource(), &why).0);
        }
        if naming.is_fixed
            && !outcome.replaced
            && outcome.identity != NativeIdEffect::Renamed
            && !case.is_resolving()
        {
            self.recreate_if_lost(case, outcome.step, named);
        } else if only_repairs && let Some(outcome) = &mut self.draft.planned_outcomes[case.index as usize] {
            outcome.settled = outcome.identity == NativeIdEffect::Stays;
        }
    }

    /// The references through which a replacement may affect a resource's existing object.
    fn namings(&mut self, case: &DeclaredResource<'_, 'a>) -> Vec<Naming> {
        let index = self.index;
        let resource = case.resource();
        let mut namings = Vec::new();
        let dependencies = self.draft.links.nodes.successors(case.index as usize);
        if dependencies.iter().all(|on| self.replacement_of(*on).is_none())
            || matches!(
                ResourceKind::from_type(&resource.type_name, case.node.abilities),
                ResourceKind::Target | ResourceKind::Generator
            )
        {
            return namings;
        }
        resource.properties.for_each_leaf(&mut |path, leaf| {
            for reference in leaf.references() {
                if let Referent::Node(node) = index.find(case.node.stack, &reference.to)
                    && !Path::of([DEPENDS_ON]).contains(path)
                    && self.keeps_name(node, reference, case.node.is_group())
                    && !self.has_stated_fate(case, node)
                {
                    let is_fixed = !case.node.is_group()
                        && case.schema.hints_along(path).iter().any(|hint| hint.create_only);
                    namings.push(Naming { path: path.clone(), reference: reference.clone(), node, is_fixed });
                }
            }
        });
        if case.node.is_group() || namings.is_empty() {
            return namings;
        }
        if case.node.abilities.plans {
            self.ask_which_are_fixed(case, &mut namings);
        }
        namings
    }

    /// The step that gives a resource or a group a new object, if the old one may be deleted.
    fn replacement_of(&self, node: u32) -> Option<&Step> {
        let step = self.draft.last_step(node)?;
        if !step.may_replace() {
            return replaced_in_group(step).next().map(|_| step);
        }
        let (object, _) = self.index.object_of(node)?;
        (stricter(object.deletion_policy, step.deletion_policy) == DeletionPolicy::Delete).then_some(step)
    }

    /// Whether a reference is to a name of a replaced object that its successor has too. The successor of a lost object
    /// has the same declaration, so it may repeat any value.
    fn keeps_name(&self, node: u32, reference: &Ref, is_from_group: bool) -> bool {
        let Some(step) = self.replacement_of(node) else { return false };
        if !step.may_replace() {
            return self.index.names_replaced_in_group(node, step, reference, is_from_group);
        }
        let Some(path) = reference.path.property() else {
            return step.recreates_lost()
                || self.draft.planned_outcomes[node as usize].is_some_and(|outcome| outcome.keeps_id);
        };
        let old = self
            .index
            .object_of(node)
            .and_then(|(object, live)| live.at(&path).or_else(|| object.sent.at(&path)));
        let Some(old) = old.map(|old| old.comparable()) else { return false };
        let new = step.after.as_ref().and_then(|after| after.at(&path)?.into_plain());
        new.map_or(step.recreates_lost(), |new| new == old && self.index.may_be_name(node, &path, &old))
    }

    /// Whether a resource is known to survive the replacement of another, or follows it already.
    fn has_stated_fate(&self, case: &DeclaredResource<'_, '_>, node: u32) -> bool {
        let index = self.index;
        if index.lies_inside(case.node.stack, case.resource(), node) {
            return !self.replacement_of(node).is_some_and(Step::recreates_lost);
        }
        let mut fates =
            index.request.hints.fates(&case.resource().type_name, &index.node(node).resource.type_name);
        fates.any(|fate| *fate == DependentFate::Survives)
    }

    /// Asks a provider which of the names it could not change in place. Without an answer, all count as fixed.
    fn ask_which_are_fixed(&mut self, case: &DeclaredResource<'_, 'a>, namings: &mut [Naming]) {
        let Some((object, live)) = self.index.object_of(case.index) else { return };
        let previous = case.object().map(|object| &object.sent);
        let mut planned = self.provider_round.planned_quietly(self.draft, case.index, previous);
        for naming in namings.iter() {
            let unknown = PlannedLeaf::Unknown { from: vec![naming.reference.clone()], secret: false };
            planned = with_value(&planned, &naming.path, Some(Planned::Leaf(unknown)));
        }
        let asked = self.provider_round.ask(
            self.draft,
            case,
            planned,
            Some((&object.native_id, live)),
            previous,
            ReferenceValues::Planned,
        );
        for naming in namings {
            naming.is_fixed = match asked {
                QuestionState::Open => false,
                QuestionState::Answered(opinion)
                    if opinion.failure.is_none() && opinion.problems.is_empty() =>
                {
                    // The provider may have another order for the elements of a set.
                    let path = outside_lists(&naming.path);
                    opinion.replace_paths.iter().any(|fixed| overlap(fixed, &path))
                }
                QuestionState::Answered(_) | QuestionState::Impossible => true,
            };
        }
    }

    /// The named rows, and those with which they may be lost in turn.
    fn affecting_rows(&self, namings: &[Naming]) -> Vec<RowRef> {
        let mut rows = Vec::new();
        for step in namings.iter().filter_map(|naming| self.replacement_of(naming.node)) {
            rows.push(step.row.clone());
            rows.extend(step.rereads_after.iter().cloned());
        }
        rows.sort();
        rows.dedup();
        rows
    }

    /// Completes the update that [`with_repair`](Self::with_repair) asked for. Returns whether the step is one.
    fn describe_repair(&mut self, case: &DeclaredResource<'_, '_>, id: StepId, named: &Label) -> bool {
        let step = &mut self.draft.steps[id.index()];
        let has_no_changes = match &step.patch {
            Patch::Final(changes) => changes.is_empty(),
            Patch::None | Patch::AtRuntime => case.node.abilities.plans,
        };
        if step.action != Action::Update || step.when == Condition::Always || !has_no_changes {
            return false;
        }
        step.patch = Patch::AtRuntime;
        let why = format!("names `{named}`, and is updated only if it differs afterwards");
        step.cause = cause_about(self.index, case.resource(), &why);
        true
    }

    /// Adds the create that runs if the object of the step `last` is gone. Like a replacement, it has no undo.
    fn recreate_if_lost(&mut self, case: &DeclaredResource<'_, 'a>, last: StepId, named: &Label) {
        let Some(row) = case.row else { return };
        self.checks().reject_incomplete(case);
        let mut step = self.draft.step(case, Action::Create);
        let last = &self.draft.steps[last.index()];
        step.when = Condition::Lost;
        step.guard = Guard::Absent { generation: row.generation };
        step.before.clone_from(&last.before);
        // A new object gets the declared values at ignored paths.
        step.after = match (&case.node.ignored, case.object()) {
            (Some(_), Some(object)) => {
                Some(self.provider_round.planned_quietly(self.draft, case.index, Some(&object.sent)))
            }
            _ => last.after.clone(),
        };
        step.inputs.clone_from(&last.inputs);
        step.rereads_after.clone_from(&last.rereads_after);
        let why =
            format!("names `{named}`; it is not deleted, and is created again only if it is lost with that");
        step.cause = cause_about(self.index, case.resource(), &why);
        if let Some(after) = &step.after {
            // Only the provider has a kept secret's plaintext, so it could not be sent for a new object.
            after.for_each_leaf(&mut |path, leaf| {
                if matches!(leaf, PlannedLeaf::Kept(_)) {
                    self.found.push(unavailable(self.index, case.resource(), path));
                }
            });
        }
        self.draft.push_with_outcome(case, step, NativeIdEffect::MayChange, false);
    }

    /// Reports a protected, retained or newly imported object that may be lost.
    fn reject_possible_loss(&mut self, case: &DeclaredResource<'_, '_>, object: &Object, naming: &Naming) {
        let resource = case.resource();
        let label = &resource.label;
        let named = &self.index.node(naming.node).resource.label;
        let (state, remedy) = match case.policy_for(object) {
            DeletionPolicy::Protect => ("protected", "lift `protect`"),
            DeletionPolicy::Retain => ("retained", "lift `retain`"),
            DeletionPolicy::Delete => ("being imported", "import it"),
        };
        let text = format!("`{label}` is {state}, and may be lost when `{named}` is replaced");
        let hint = format!(
            "if you know that it survives, write the name in `{}` as text, and let it depend on `{named}`; otherwise \
             first {remedy} in an apply of its own",
            naming.path
        );
        let error = self.index.resource_error(resource, ErrorCode::ProtectedResource, text).hint(hint);
        self.found.push(error.detail(DiagnosticDetail::MayBeLost));
    }

    fn warn_cannot_reread(&mut self, case: &DeclaredResource<'_, '_>, named: &Label) {
        let resource = case.resource();
        let label = &resource.label;
        let text = format!(
            "`{label}` may be lost when `{named}` is replaced, and its type cannot be read to find out"
        );
        let warning = Diagnostic::warning(ErrorCode::BlockedDeletion, resource.path.clone(), text)
            .refined(ErrorCode::ContentsUnknown)
            .at(declaration_place(self.index, resource));
        self.found.push(warning.hint(format!("if it lies inside `{named}`, pass `--replace {label}`")));
    }
}
