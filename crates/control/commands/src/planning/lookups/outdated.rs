//! Rejects a saved plan if outputs that it looked up have changed since. That of a single forma may still create objects.

use super::outputs::{formation_outputs, stack_outputs};
use super::{DataLookups, WantedOutputs};
use crate::planning::FormaPlanner;
use crate::records::formations::names::active_outputs;
use crate::records::stacks::StackDoc;
use formwork_core_model::{Action, ErrorCode, Json, Plan, ProjectId, sha256_hex};
use formwork_deploy::pipeline::Pipeline;
use formwork_forma_model::{Forma, Lookup, LookupKind, stack_id};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{HistoryKey, Record as _};
use serde_json::json;
use std::sync::Arc;

/// Repeats the lookups of a saved plan, to find out whether it is outdated.
pub(crate) struct SavedLookups {
    services: Arc<Services>,
    pub(super) data: DataLookups,
    pub(super) pipeline: Arc<Pipeline>,
}

impl SavedLookups {
    pub(crate) fn new(
        services: &Arc<Services>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            data: DataLookups::new(services, planner, pipeline),
            pipeline: pipeline.clone(),
        }
    }

    /// The present answers to a merged forma's lookups of its own stacks. The forma has the planned
    /// answers, so only these can show that somebody else has changed an output.
    ///
    /// # Errors
    /// The store fails.
    pub(crate) async fn own_outputs(
        &self,
        project: &ProjectId,
        forma: &Forma,
    ) -> Result<Vec<Lookup>, ControlError> {
        let mut answers = Vec::new();
        for lookup in &forma.lookups {
            if lookup.kind == LookupKind::Stack && forma.part_of(&lookup.name).is_some() {
                let values = self.comparable(project, lookup).await?;
                answers.push(Lookup { values, ..lookup.clone() });
            }
        }
        Ok(answers)
    }

    /// Compares the outputs that a saved plan has looked up with the present ones. The caller learns only whether they
    /// differ, and so needs no permission to read them. `earlier` has the plan's [own outputs](Self::own_outputs).
    ///
    /// # Errors
    /// `PLAN_OUTDATED`; `OPERATION_IN_PROGRESS` if it is too early to tell.
    pub(crate) async fn check_lookups_unchanged(
        &self,
        plan: &Plan,
        lookups: &[Lookup],
        earlier: &[Lookup],
    ) -> Result<(), ControlError> {
        let mut actions = plan.steps.iter().map(|step| &step.action);
        let changes_existing_object = actions
            .any(|action| *action == Action::Forget || action.has_effect() && *action != Action::Create);
        if !changes_existing_object && plan.order.is_none() {
            return Ok(());
        }
        for lookup in lookups.iter().filter(|lookup| lookup.kind != LookupKind::Data) {
            let present = self.comparable(&plan.project, lookup).await?;
            let expected = earlier.iter().find(|earlier| earlier.asks_as(lookup)).unwrap_or(lookup);
            if present != expected.values {
                self.check_source_idle(&plan.project, lookup).await?;
                let message =
                    format!("The plan was made with {lookup}, which have changed since. Plan again.");
                return Err(ControlError::new(ErrorCode::PlanOutdated, message));
            }
        }
        Ok(())
    }

    /// Fails while an operation runs on the stack or formation of a lookup, whose outputs may be the same afterwards.
    async fn check_source_idle(&self, project: &ProjectId, lookup: &Lookup) -> Result<(), ControlError> {
        let last =
            self.services.reader.history(&HistoryKey::of_stack(project, &lookup.name), None, 1).await?.pop();
        if last
            .map(|entry| entry.operation)
            .transpose()?
            .is_none_or(|operation| operation.finished_at.is_some())
        {
            return Ok(());
        }
        let message =
            format!("An operation is changing {lookup}, which the plan uses. Try again when it has ended.");
        Err(ControlError::new(ErrorCode::OperationInProgress, message))
    }

    /// The answer that a lookup of outputs would get. If it would fail, a list with the answer for each output alone, or else
    /// its declaration, since one output without a value must not hide that another has changed.
    async fn comparable(&self, project: &ProjectId, lookup: &Lookup) -> Result<Json, ControlError> {
        if let Some(values) = self.present_outputs(project, lookup).await? {
            return Ok(values);
        }
        let mut each = Vec::new();
        if lookup.kind == LookupKind::Stack
            && let Some(record) =
                StackDoc::load(&*self.services.reader, stack_id(project, &lookup.name).as_str()).await?
        {
            let wanted = WantedOutputs::new(lookup.kind, &lookup.name, &lookup.arguments)?;
            for (name, declared) in &record.doc.outputs {
                if wanted.has(name) {
                    let alone = Lookup { arguments: json!([name]), ..wanted.asked.clone() };
                    let answer = self.present_outputs(project, &alone).await?;
                    each.push(
                        answer.unwrap_or_else(|| json!([name, sha256_hex(declared.to_string().as_bytes())])),
                    );
                }
            }
        }
        Ok(Json::Array(each))
    }

    /// The answer that a lookup of outputs would get; `None` if it would fail.
    async fn present_outputs(
        &self,
        project: &ProjectId,
        lookup: &Lookup,
    ) -> Result<Option<Json>, ControlError> {
        let wanted = WantedOutputs::new(lookup.kind, &lookup.name, &lookup.arguments)?;
        let answer = if lookup.kind == LookupKind::Stack {
            stack_outputs(&self.services, None, project, wanted).await
        } else {
            let Some(outputs) = active_outputs(&self.services, project, &lookup.name).await? else {
                return Ok(None);
            };
            formation_outputs(&self.services, wanted, outputs)
        };
        match answer {
            Ok(answer) => Ok(Some(answer.values)),
            Err(error) if error.code == ErrorCode::ValidationFailed => Ok(None),
            Err(error) => Err(error),
        }
    }
}
