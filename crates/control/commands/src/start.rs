//! Shows or starts the assessed plan of a forma.

use crate::apply::AppliedForma;
use formwork_core_model::{OperationId, OperationKind, Plan, TARGET_STACK};
use formwork_deploy::assess::AssessedPlan;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::outdated::outdated;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::start::{NewOperation, Started};
use formwork_forma_model::stack_id;
use formwork_services::error::ControlError;
use formwork_services::records::ids;
use formwork_store_core::DomainError;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;

/// Starts a plan if its request is to run it and it changes anything. Otherwise only returns it.
///
/// # Errors
/// The first refusal that stops the request; `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`.
pub fn show_or_start<'a>(
    pipeline: &'a Pipeline,
    assessed: AssessedPlan<'a>,
    kind: OperationKind,
) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
    Box::pin(async move {
        if assessed.intent() != Intent::Run {
            return Ok(AppliedForma { operation: None, planned: assessed.preview().shown.into() });
        }
        let plan = assessed.plan();
        // A plan that changes only records may have no stack.
        let stack =
            plan.stacks.first().map_or_else(|| stack_id(&plan.project, "*"), |stack| stack.id.clone());
        let operation = NewOperation {
            id: OperationId::from(ids::mint("op")),
            kind,
            stack,
            on_conflict: record_conflict,
        };
        let Started { operation, shown } = pipeline.starter.start(assessed, operation).await?;
        Ok(AppliedForma { operation, planned: shown.into() })
    })
}

/// The stacks that a plan changes, by label.
pub(crate) fn labels_of(plan: &Plan) -> BTreeSet<String> {
    let names = plan.stacks.iter().map(|stack| &*stack.key.name);
    names.filter(|name| *name != TARGET_STACK).map(str::to_owned).collect()
}

/// The error for a rejected write to the record of a stack or policy: it was created, deleted or changed since planning.
pub(crate) fn record_conflict(error: DomainError) -> ControlError {
    match error {
        DomainError::KeyTaken { .. } | DomainError::NotFound { .. } | DomainError::VersionConflict { .. } => {
            outdated("A stack")
        }
        error => error.into(),
    }
}
