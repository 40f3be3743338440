//! Computes the properties that a step sends, and those that its row records.

mod change;
pub(crate) mod ignoring;
mod marking;
pub(crate) mod omitted;
mod pasted;
mod unremoved;

use crate::progress::Progress;
use crate::step_outcome::not_pinned;
use crate::step_properties::{ResolvedProperties, Resolver};
use formwork_core_model::group::keep_unselected;
use formwork_core_model::{
    Certainty, Failure, InputLeaf, InputPart, Inputs, InstanceKey, Json, Outcome, PluginHints, Step, Stored,
};
use formwork_planner::{DriftRules, is_null_output, keep_baseline};
use std::convert::Infallible;

/// A read-only view that computes the values of steps from the current rows.
pub(crate) struct Values<'a> {
    pub(crate) progress: &'a Progress,
    pub(crate) key: &'a InstanceKey,
    pub(crate) hints: &'a PluginHints,
}

impl Values<'_> {
    /// The step's inputs with their references resolved.
    pub(crate) fn prepare(&self, step: &Step) -> Result<ResolvedProperties, Failure> {
        let Some(inputs) = step.whole_inputs() else {
            return Ok(ResolvedProperties { sent: Stored::empty_object(), ..ResolvedProperties::default() });
        };
        let pinned = self.progress.pinned(&step.type_name).ok_or_else(|| not_pinned(step))?;
        let resolver = Resolver {
            rows: &|row| self.progress.row_for(row),
            key: self.key,
            schema: &pinned.schema,
            keeping: pinned.capabilities.secrets,
            previous: self.progress.current(&step.row).map(|object| &object.sent),
            after: step.after.as_ref(),
        };
        resolver
            .resolve(self.with_null_outputs(&inputs).as_ref().unwrap_or(&inputs))
            .map(|prepared| self.ignoring(step, prepared))
            .map_err(|unresolved| unresolved.failure())
    }

    /// The inputs with null for each reference to an output that a provider left out because it is null; `None` if there
    /// is no such reference.
    fn with_null_outputs(&self, inputs: &Inputs) -> Option<Inputs> {
        let is_null = |bound: &formwork_core_model::BoundRef| {
            let Some(object) = self.progress.current(&bound.row) else {
                return false;
            };
            self.progress.pinned(&object.type_name).is_some_and(|pinned| {
                is_null_output(
                    &pinned.schema,
                    &pinned.capabilities,
                    pinned.abilities,
                    &object.sent,
                    &object.echo,
                    &bound.reference,
                )
            })
        };
        let nulled = |leaf: &InputLeaf| match leaf {
            InputLeaf::Ref(bound) => is_null(bound).then_some(Inputs::Plain(Json::Null)),
            InputLeaf::Formula(formula, operands) => {
                let is_null = |part: &InputPart| matches!(part, InputPart::Ref(bound) if is_null(bound));
                operands.iter().find(|part| is_null(part))?;
                let formula = formula.with_nulls(&|at| operands.get(at).is_some_and(is_null));
                Some(Inputs::Leaf(InputLeaf::Formula(formula, operands.clone())))
            }
            InputLeaf::Template(_) | InputLeaf::Secret { .. } | InputLeaf::Kept(_) => None,
        };
        let mut any = false;
        inputs.for_each_leaf(&mut |_, leaf| any = any || nulled(leaf).is_some());
        if !any {
            return None;
        }
        let Ok(mapped) = inputs.try_map::<_, Infallible>(&mut |_, leaf| {
            Ok(Some(nulled(leaf).unwrap_or_else(|| Inputs::Leaf(leaf.clone()))))
        });
        mapped
    }

    /// Completes an outcome's object before it is journaled: its baseline, the marks of its secrets, and its unset properties.
    pub(crate) fn complete(&self, step: &Step, outcome: &mut Outcome) {
        if let Outcome::Present { object, .. } | Outcome::Recorded { object: Some(object) } = outcome
            && let Some(recorded) = &step.recorded
        {
            self.forget_pasted(step, object);
            recorded.apply_to(object);
            self.note_unset(step, object, false);
        }
        let has_written = matches!(outcome, Outcome::Present { .. });
        if let Outcome::Present { object, .. } | Outcome::Recorded { object: Some(object) } = outcome
            && let Some(pinned) = self.progress.pinned(&object.type_name)
        {
            let earlier = self.progress.current(&step.row);
            if let Some(earlier) = earlier.filter(|earlier| earlier.certainty == Certainty::Certain) {
                keep_unselected(step, &earlier.echo, &mut object.echo);
            }
            let rules = DriftRules {
                schema: &pinned.schema,
                capabilities: &pinned.capabilities,
                hints: self.hints,
                plans: pinned.abilities.plans,
                is_group: self.progress.plan.is_group(&object.type_name),
            };
            keep_baseline(&rules, step, earlier, object, has_written);
        }
        self.follow_marking(step, outcome);
        self.follow_omissions(step, outcome);
    }
}
