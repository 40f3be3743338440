//! Decides which of the planner's questions are asked for a caller who may plan but not apply.
//!
//! A question is asked as it is if it uses only applied settings and inputs, or an [adjustment](crate::shared::targets::adjustment)
//! of them. Any other is confined if the caller may send code to its target, and otherwise withheld.
//!
//! Whoever compares a source with a review may repeat the questions of its submission, in the way that they were asked.

use super::{ProviderPlanCache, ProviderPlanner};
use crate::authorise::AuthorisedCaller;
use crate::sent_code::ConfinedCall;
use crate::shared::request::Asked;
use crate::shared::targets::adjustment::plans_adjustment;
use crate::shared::targets::visible_target;
use formwork_core_model::group::is_module_call;
use formwork_core_model::reserved::CONFINED;
use formwork_core_model::target_config::Config;
use formwork_core_model::{
    Desired, Json, Label, Planned, RefTarget, ResourceKind, Row, RowId, StackKey, TargetName, references_in,
};
use formwork_planner::{Piece, PlanRequest, Question, QuestionValue};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The member of an error's `meta` that says why a plan which lacks answers is not submitted.
pub const UNASKED: &str = "unasked";

/// Something that was never applied, and for which a question was withheld.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unapplied {
    /// The settings of a new or changed target.
    Settings(TargetName),
    /// The inputs of a data source at a target.
    Inputs(TargetName),
    /// A reference to a secret of this resource of another stack.
    Secret(Label),
    /// Settings or inputs with which a confined provider has failed, for this reason.
    Failed(String),
}

impl ProviderPlanner {
    /// Removes the questions that must be withheld, and marks those that must be confined.
    pub(super) async fn limit_questions(
        &self,
        caller: &AuthorisedCaller,
        request: &PlanRequest<'_>,
        provider_plan_cache: &mut ProviderPlanCache,
        questions: &mut Vec<Question>,
    ) -> Result<(), ControlError> {
        if !provider_plan_cache.opinions.restricted {
            for question in questions.iter().filter(|question| may_be_limited(request, question)) {
                provider_plan_cache.asked.insert(question.key.to_string(), Asked::Freely);
            }
            return Ok(());
        }
        let rows: HashMap<&RowId, &Row> = request.rows.iter().map(|row| (&row.id, row)).collect();
        let targets: Vec<&Row> = request.rows.iter().filter(|row| row.is_target()).collect();
        // The questions of one round have one configuration for each target.
        let mut permitted: BTreeMap<Unapplied, bool> = BTreeMap::new();
        for mut question in std::mem::take(questions) {
            let repeated = provider_plan_cache.repeatable.get(&question.key.to_string()).copied();
            if repeated == Some(Asked::Freely) {
                questions.push(question);
                continue;
            }
            let row = question.properties.row.as_ref().and_then(|id| rows.get(id).copied());
            if let Some(secret_source) = question.properties.new_secret_source(&question.stack, row) {
                let unapplied = Unapplied::Secret(secret_source.label.clone());
                provider_plan_cache.withhold(request, &question, unapplied);
                continue;
            }
            // It is still asked, but only its dummy values could show a replacement.
            if let Some(secret_source) = &question.dummy_value_secret_source {
                let unapplied = Unapplied::Secret(secret_source.clone());
                provider_plan_cache.unasked.entry(unapplied).or_default().insert(question.label.clone());
            }
            let name = &question.target.name;
            let stored = visible_target(targets.iter().copied(), &question.stack, name.as_str());
            let settings =
                question.target.declared.as_ref().filter(|declared| !only_adjusts(stored, declared));
            let has_new_inputs = request.catalog.kind_of(&question.type_name) == ResourceKind::DataSource
                && !provider_plan_cache.has_applied_inputs
                && !row.is_some_and(|row| question.repeats_read_of(row));
            // Not even an applied reference takes another stack's secret to the caller's address. A module's code has it anyway.
            let secret_source = question.properties.new_secret_source(&question.stack, None);
            if let Some(secret_source) =
                secret_source.filter(|_| settings.is_some() && !is_module_call(&question.type_name))
            {
                let unapplied = Unapplied::Secret(secret_source.label.clone());
                provider_plan_cache.withhold(request, &question, unapplied);
                continue;
            }
            let unapplied = match settings {
                Some(_) => Unapplied::Settings(name.clone()),
                None if has_new_inputs => Unapplied::Inputs(name.clone()),
                None => {
                    questions.push(question);
                    continue;
                }
            };
            let is_permitted = if let Some(known) = permitted.get(&unapplied).copied() {
                known
            } else {
                let declared = settings.map(|settings| Config::planned(&settings.planned));
                let call = ConfinedCall { desired: request.desired, target: name.as_str(), stored, declared };
                // Stored credentials go to a new address only for a caller who may change the target.
                settings.is_none_or(QuestionValue::has_only_stated_secrets)
                    && self.sent_code.permits(caller, call).await?
            };
            permitted.insert(unapplied.clone(), is_permitted);
            if is_permitted || repeated == Some(Asked::Confined) {
                provider_plan_cache.asked.insert(question.key.to_string(), Asked::Confined);
                question.is_confined = true;
                if matches!(unapplied, Unapplied::Settings(_)) {
                    mark_settings(&mut question);
                }
                questions.push(question);
            } else {
                provider_plan_cache.withhold(request, &question, unapplied);
            }
        }
        Ok(())
    }

    /// Withholds the questions that have failed in a sandbox after all, since they may succeed for an admin.
    pub(super) fn review_confined_answers(
        &self,
        request: &PlanRequest<'_>,
        provider_plan_cache: &mut ProviderPlanCache,
        questions: &[Question],
    ) {
        for question in questions.iter().filter(|question| question.is_confined) {
            // A module's run explains its own failures, and a built-in plugin has no sandbox.
            let namespace = question.type_name.as_str().split("::").next().unwrap_or_default();
            if is_module_call(&question.type_name) || !self.services.registry.can_confine(namespace) {
                continue;
            }
            let Some(opinion) = provider_plan_cache.opinions.answers.get_mut(&question.key) else { continue };
            let target = &question.target.name;
            if let Some(failure) = opinion.failure.take() {
                provider_plan_cache.opinions.answers.remove(&question.key);
                let unapplied = Unapplied::Failed(explained(&failure, target));
                provider_plan_cache.withhold(request, question, unapplied);
            } else if let Some((_, text)) = opinion.problems.iter_mut().find(|(path, _)| path.is_root()) {
                *text = explained(text, target);
            }
        }
    }
}

impl ProviderPlanCache {
    fn withhold(&mut self, request: &PlanRequest<'_>, question: &Question, unapplied: Unapplied) {
        self.opinions.withheld.insert(question.key);
        if decides_action(request, question) {
            self.unasked.entry(unapplied).or_default().insert(question.label.clone());
        }
    }

    /// Drops the outputs that groups have planned with dummy values, if a caller who may only plan could lead them into another
    /// stack. They may contain real secrets, and any resource can pass them on.
    pub(super) fn withhold_dummy_value_outputs(&mut self, desired: &Desired, questions: &[Question]) {
        if !self.opinions.restricted {
            return;
        }
        for question in questions {
            if let Some(opinion) = self.opinions.answers.get_mut(&question.key)
                && opinion.dummy_value_outputs.is_some()
                && has_reference_between_stacks(desired)
            {
                opinion.dummy_value_outputs = None;
                // The comparison with the review shows whether they matter.
                if !self.repeatable.contains_key(&question.key.to_string()) {
                    let unapplied = Unapplied::Secret(question.label.clone());
                    self.unasked.entry(unapplied).or_default().insert(question.label.clone());
                }
            }
        }
    }
}

/// Whether a question has anything for which it could be withheld from another caller.
fn may_be_limited(request: &PlanRequest<'_>, question: &Question) -> bool {
    question.target.declared.is_some()
        || question.dummy_value.is_some()
        || question.properties.new_secret_source(&question.stack, None).is_some()
        || request.catalog.kind_of(&question.type_name) == ResourceKind::DataSource
}

/// Whether a declaration refers to a resource of another declared stack.
fn has_reference_between_stacks(desired: &Desired) -> bool {
    desired.stacks.iter().any(|stack| {
        let is_other_stack =
            |key: &StackKey| *key != stack.key && desired.stacks.iter().any(|other| other.key == *key);
        let mut references = stack.resources.iter().flat_map(|resource| references_in(&resource.properties));
        references.any(|reference| match &reference.to {
            RefTarget::Resource { stack: Some(key), .. } => is_other_stack(key),
            _ => false,
        })
    })
}

/// Marks the declared settings of a question's target as ones that may be used only in a sandbox.
fn mark_settings(question: &mut Question) {
    let Some(declared) = &mut Arc::make_mut(&mut question.target).declared else { return };
    let members = declared.planned.members().unwrap_or_default().into_iter();
    let mark = (CONFINED.into(), Planned::Plain(Json::Bool(true)));
    declared.planned = Planned::object(members.chain([mark]).collect());
}

/// Whether a question's answer can change the actions of a plan. That about a single new object only checks it.
fn decides_action(request: &PlanRequest<'_>, question: &Question) -> bool {
    question.object.is_some()
        || matches!(
            request.catalog.kind_of(&question.type_name),
            ResourceKind::Group | ResourceKind::DataSource
        )
}

/// Whether a target's planned properties are an adjustment of the stored ones, with secrets of no further resource.
fn only_adjusts(stored: Option<&Row>, declared: &QuestionValue) -> bool {
    let Some(stored) = stored else { return false };
    let mut pieces = declared.secrets.iter().flat_map(|(_, pieces)| pieces);
    let keeps_references = pieces.all(|piece| match piece {
        Piece::Lent(secret_source) => {
            secret_source.row.as_ref().is_some_and(|row| stored.references.contains(row))
        }
        Piece::Value(_) | Piece::Formula(_) | Piece::Operand(_) => true,
    });
    keeps_references && plans_adjustment(stored, &declared.planned)
}

/// Adds the likely cause to the message of a confined provider.
fn explained(message: &str, target: &TargetName) -> String {
    format!(
        "{}. As in code that is sent, the provider had only the variables and files that the server's `plugins.json` \
         grants to `{target}`",
        message.trim_end_matches('.')
    )
}
