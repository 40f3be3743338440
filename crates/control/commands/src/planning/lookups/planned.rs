//! The planned outputs of a merged forma's stacks: the values that they will have once its plan has run.
//!
//! The client answers a lookup of another part's stack with them, and the plan of the whole checks that it has. Whoever
//! may plan a stack with its outputs may also look them up, so they need no permission of their own.

use super::outputs::{WantedOutputs, withheld_output};
use super::{too_early, values};
use crate::records::stacks::outputs::{StackRows, is_secret, refers_to_secret, resolved, row_of, shown};
use crate::records::stacks::secret_outputs::is_storable;
use crate::records::stacks::stack_labels;
use formwork_core_model::{
    Action, Expr, Json, Operand, Plan, Ref, RefTarget, Row, Step, Stored, is_target_stack, references_in,
};
use formwork_deploy::shared::steps::stack_name;
use formwork_forma_model::{Forma, LookupKind, stack_id};
use formwork_planner::{PlanOutput, WatchedValue};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use serde_json::{Map, json};
use std::collections::{BTreeMap, BTreeSet};

/// The facts of a plan that decide how the formae downstream of it are evaluated.
#[derive(Clone, Debug, Default)]
pub struct PlannedOutputs {
    /// The outputs of each stack, as the values of a lookup.
    pub outputs: BTreeMap<String, Json>,
    /// The labels of the resources whose objects it changes, by their stacks.
    pub changed_resources: BTreeMap<String, BTreeSet<String>>,
    /// The targets that it creates or changes.
    pub changed_targets: BTreeSet<String>,
    /// The names of the [`Forma::root_inputs`] that are known only after the apply.
    pub unknown_inputs: Vec<String>,
}

/// The references that the planner must resolve for the planned outputs of a forma.
pub(crate) fn watched_references(forma: &Forma) -> Vec<Ref> {
    if !forma.is_merged() {
        return Vec::new();
    }
    let public = forma.all_outputs().filter(|output| !is_secret(output.value));
    public
        .map(|output| output.value)
        .chain(forma.root_inputs.values())
        .flat_map(references_in)
        .cloned()
        .collect()
}

/// The stacks whose outputs a forma decides.
fn own_stacks(forma: &Forma) -> BTreeSet<String> {
    let mut labels = stack_labels(forma);
    labels.extend(forma.all_outputs().filter_map(|output| output.stack).map(str::to_owned));
    labels
}

/// Resolves the outputs of a forma against its plan.
pub(crate) struct OutputForecast<'a> {
    pub(crate) forma: &'a Forma,
    pub(crate) planned: &'a PlanOutput,
    /// The rows that the plan was made from.
    pub(crate) rows: &'a [Row],
    pub(crate) services: &'a Services,
}

impl OutputForecast<'_> {
    /// The planned outputs of all of the forma's stacks.
    pub(crate) async fn of_all_stacks(&self) -> Result<PlannedOutputs, ControlError> {
        let mut all = PlannedOutputs::default();
        let mut rows = StackRows::new();
        for stack in own_stacks(self.forma) {
            let outputs = self.of_stack(&stack, &mut rows).await?;
            all.outputs.insert(stack, outputs);
        }
        let is_unknown = |reference: &Ref| {
            matches!(self.foreseen(reference), Some(WatchedValue::Unknown | WatchedValue::Expected(_)))
        };
        for (name, value) in &self.forma.root_inputs {
            if references_in(value).any(is_unknown) {
                all.unknown_inputs.push(name.to_string());
            }
        }
        let plan = &self.planned.plan;
        let is_change =
            |step: &&Step| step.action.has_effect() || matches!(step.action, Action::Adopt { .. });
        for step in plan.steps.iter().filter(is_change) {
            let labels = if is_target_stack(&step.stack) {
                &mut all.changed_targets
            } else {
                all.changed_resources.entry(stack_name(plan, &step.stack).to_owned()).or_default()
            };
            labels.insert(step.label.to_string());
        }
        Ok(all)
    }

    /// Rejects a plan in which a part has looked up other outputs than the plan gives their stack.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`.
    pub(crate) async fn check_lookups_agree(&self) -> Result<(), ControlError> {
        if !self.forma.is_merged() {
            return Ok(());
        }
        let own = own_stacks(self.forma);
        let mut rows = StackRows::new();
        for lookup in &self.forma.lookups {
            if lookup.kind != LookupKind::Stack || !own.contains(&lookup.name) {
                continue;
            }
            if self.leaves_no_stack(&lookup.name).await? {
                let why = "the stack has no resources, so it does not exist after this plan";
                let hint = "declare a resource in it, or move its values to a module that the formae import";
                return Err(too_early(lookup, why, hint));
            }
            let planned = self.of_stack(&lookup.name, &mut rows).await?;
            if !lookup.agrees_with(&lookup.wanted_of(&planned)) {
                let why = "this plan gives them other values than the forma was evaluated with";
                return Err(too_early(lookup, why, "plan again, or apply that stack alone first"));
            }
        }
        Ok(())
    }

    /// Whether a stack is declared without resources, and so is not created, or is emptied and ends.
    async fn leaves_no_stack(&self, label: &str) -> Result<bool, ControlError> {
        if self.forma.resources.iter().any(|resource| *resource.stack == *label) {
            return Ok(false);
        }
        let plan = &self.planned.plan;
        let id = stack_id(&plan.project, label);
        if self.services.reader.object(id.as_str()).await?.is_none() {
            return Ok(plan.steps.iter().all(|step| step.stack != id));
        }
        let is_removed = |row: &Row| {
            let mut own = plan.steps.iter().filter(|step| step.row.existing() == Some(&row.id));
            own.any(|step| matches!(step.action, Action::Delete { .. } | Action::Forget))
        };
        let mut rows = self.services.reader.rows(&id).await?;
        rows.retain(Row::is_live);
        Ok(!rows.is_empty() && rows.iter().all(is_removed))
    }

    /// The outputs of a stack in the order of a lookup's answer, which has the declared secrets last.
    async fn of_stack(&self, stack: &str, rows: &mut StackRows) -> Result<Json, ControlError> {
        let own = self.forma.all_outputs().filter(|output| output.stack == Some(stack));
        let (secret, public): (Vec<_>, Vec<_>) = own.partition(|output| is_secret(output.value));
        let mut all = Map::new();
        for output in public {
            self.load_referred(output.value, rows).await?;
            all.extend(answer(stack, output.name, self.value(output.value, rows))?);
        }
        for output in secret.iter().filter(|output| is_storable(output.value)) {
            all.extend(answer(stack, output.name, Some(withheld_output(&self.services.key)))?);
        }
        Ok(Json::Object(all))
    }

    async fn load_referred(&self, declared: &Expr, rows: &mut StackRows) -> Result<(), ControlError> {
        let plan = &self.planned.plan;
        for reference in references_in(declared) {
            let RefTarget::Resource { stack: Some(key), .. } = &reference.to else { continue };
            if rows.contains_key(&*key.name) {
                continue;
            }
            let id = stack_id(&plan.project, &key.name);
            let of_stack = if plan.stacks.iter().any(|stack| stack.id == id) {
                self.rows.iter().filter(|row| row.stack == id).cloned().collect()
            } else {
                self.services.reader.rows(&id).await?
            };
            rows.insert(key.name.to_string(), of_stack);
        }
        Ok(())
    }

    /// The planned value of an output; `None` if it is not known.
    fn value(&self, declared: &Expr, rows: &StackRows) -> Option<Stored> {
        let all: Vec<&Ref> = references_in(declared).collect();
        let becomes_secret = |reference: &Ref| self.foreseen(reference) == Some(&WatchedValue::Secret);
        if refers_to_secret(rows, declared) || all.iter().copied().any(becomes_secret) {
            return Some(withheld_output(&self.services.key));
        }
        let operand = |reference: &Ref| {
            // A resource that stays as it is gives the value that a lookup gets today.
            if row_of(rows, reference).is_some_and(|row| stays(&self.planned.plan, row)) {
                return shown(rows, reference);
            }
            match self.foreseen(reference) {
                Some(WatchedValue::Known(value) | WatchedValue::Expected(value)) => {
                    Operand::Known(value.clone())
                }
                _ => Operand::Pending,
            }
        };
        // A default in the output's expression must not hide that a value is only pending.
        if all.iter().any(|reference| operand(reference) == Operand::Pending) {
            return None;
        }
        resolved(declared, &operand).map(Stored::Plain)
    }

    fn foreseen(&self, reference: &Ref) -> Option<&WatchedValue> {
        self.planned.watched.iter().find(|(watched, _)| watched == reference).map(|(_, value)| value)
    }
}

/// Whether a plan leaves a row as it is, and the row has no call with an unknown outcome.
fn stays(plan: &Plan, row: &Row) -> bool {
    let mut own = plan.steps.iter().filter(|step| step.row.existing() == Some(&row.id));
    row.intent.is_none() && own.all(|step| step.action == Action::NoOp)
}

/// One output as a member of a lookup's values. One that no lookup may return counts as unknown, so that it fails only
/// a forma that reads it.
fn answer(stack: &str, name: &str, value: Option<Stored>) -> Result<Map<String, Json>, ControlError> {
    let asked = WantedOutputs::new(LookupKind::Stack, stack, &json!([name]))?.asked;
    let known = value.map(|value| Stored::object([(name.into(), value)].into_iter().collect()));
    Ok(
        match known.and_then(|known| values::complete_lookup(asked, &known).ok()).map(|lookup| lookup.values)
        {
            Some(Json::Object(members)) => members,
            _ => values::unknown(name),
        },
    )
}
