//! Checks that the plan of a rollback changes no other stack and overwrites no drift, unless its request allows that.

use super::RollBack;
use crate::ControlError;
use crate::deploy::{Assessment, FrontEndChecks, GuardContext, Intent};
use crate::forma::apply_checks::check_cascade;
use crate::forma::cascade::RequestScope;
use crate::forma::drift::drift_error;
use crate::forma::forced::Unforced;
use crate::forma::stacks::NamedStack;
use crate::forma::{FormaPlanner, Origin};
use async_trait::async_trait;
use formwork_core_model::{Diagnostic, DiagnosticCode, ErrorCode, Path, StackId, WireCode};
use formwork_forma_model::Forma;
use std::collections::BTreeSet;

/// The checks of a rollback that wait until its plan has passed the safety laws.
pub(super) struct RollBackChecks<'a> {
    pub(super) planner: &'a FormaPlanner,
    pub(super) request: &'a RollBack,
    pub(super) stack: StackId,
    pub(super) warnings: Vec<Diagnostic>,
}

#[async_trait]
impl FrontEndChecks for RollBackChecks<'_> {
    async fn check_request(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        let plan = context.plan;
        assessment.warn(self.warnings.iter().cloned());
        let scope = RequestScope { stacks: BTreeSet::from([self.stack.clone()]), targets: BTreeSet::new() };
        let cascaded = self.planner.cascaded(plan, &scope).await?;
        let labels = cascaded.iter().map(|change| change.stack.clone()).collect();
        let reached = self.planner.stacks.stacks_labelled(&plan.project, &labels).await?;
        assessment.warn(Origin::of(context.options).check_reached(&NamedStack::docs(&reached))?);
        check_cascade(context, &cascaded, assessment);
        if !plan.is_no_op() {
            assessment.warn([source_differs(self.request)]);
        }

        assessment.drift = context.overwrites().await?.into_iter().map(|overwrite| overwrite.drift).collect();
        if assessment.drift.is_empty() || context.options.force {
            return Ok(());
        }
        let error = if context.intent == Intent::Review {
            ControlError::new(
                WireCode::Drifted,
                "The rollback would overwrite drift. To submit it anyway, add `--force`.",
            )
        } else {
            let unforced = assessment
                .drift
                .iter()
                .map(|drift| Unforced { drift: drift.clone(), flag: "--force".to_owned() });
            drift_error(&Forma::default(), context.prepared, &unforced.collect::<Vec<_>>())
        };
        self.planner.refuse_drift(context, error, assessment).await
    }
}

fn source_differs(request: &RollBack) -> Diagnostic {
    let message = format!(
        "After this rollback, the source of `{}` differs from its resources, and the next apply undoes the rollback",
        request.stack
    );
    let hint = format!(
        "change the source too; `formwork history {}` shows the commit of that operation",
        request.to
    );
    Diagnostic::warning(DiagnosticCode::InvalidValue, Path::root(), message)
        .refined(ErrorCode::SourceDiffers)
        .hint(hint)
}
