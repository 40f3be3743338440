//! Checks that the plan of a rollback changes no other stack and overwrites no drift, unless its request allows that.

use super::RollBack;
use crate::deploy::{Assessment, FrontEndChecks, GuardContext, Intent, PreparedPlan};
use crate::forma::plan::apply_checks::check_cascade;
use crate::forma::plan::cascade::RequestScope;
use crate::forma::plan::drift::drift_error;
use crate::forma::plan::forced::{Forced, Unforced};
use crate::forma::stacks::NamedStack;
use crate::forma::{FormaPlanner, Origin};
use crate::{ApplyForma, ControlError};
use async_trait::async_trait;
use formwork_core_model::{Diagnostic, DiagnosticCode, ErrorCode, Mode, OnFailure, Path, StackId, WireCode};
use formwork_forma_model::{Forma, Selection};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The checks of a rollback that wait until its plan has passed the safety laws.
pub(super) struct RollBackChecks<'a> {
    pub(super) planner: &'a FormaPlanner,
    pub(super) request: &'a RollBack,
    pub(super) stack: StackId,
    pub(super) warnings: Vec<Diagnostic>,
}

#[async_trait]
impl FrontEndChecks for RollBackChecks<'_> {
    /// Adds the warnings of the rollback, and refuses a cascade or an overwrite of drift that no flag allows.
    async fn check_request(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        let plan = context.plan;
        assessment.warn(self.warnings.iter().cloned());
        let scope = RequestScope { stacks: BTreeSet::from([self.stack.clone()]), ..RequestScope::default() };
        let cascaded = self.planner.cascaded(plan, &scope).await?;
        let labels = cascaded.iter().map(|change| change.stack.clone()).collect();
        let reached = self.planner.stacks.stacks_labelled(&plan.project, &labels).await?;
        let origin = Origin::of(context.options);
        assessment.warn(origin.check_reached(&NamedStack::docs(&reached))?);
        assessment.warn(self.planner.stacks.check_shared_targets(context.clearance, &origin, plan).await?);
        check_cascade(context, &cascaded, assessment);
        if !plan.is_no_op() {
            assessment.warn([source_differs(self.request)]);
        }

        let as_apply = self.as_apply(context);
        let overwrites = context.overwrites().await?;
        let mut warnings = Vec::new();
        let unforced = Forced::of(&as_apply, plan)?.unforced(plan, &overwrites, &mut warnings);
        assessment.warn(warnings);
        assessment.drift = overwrites.into_iter().map(|overwrite| overwrite.drift).collect();
        if unforced.is_empty() {
            return Ok(());
        }
        let error = if context.intent == Intent::Review {
            ControlError::new(
                WireCode::Drifted,
                "The rollback would overwrite drift. To submit it anyway, add `--force`.",
            )
        } else {
            rollback_drift_error(context.prepared, &unforced)
        };
        self.planner.refuse_drift(context, error, assessment).await
    }
}

impl RollBackChecks<'_> {
    /// The apply of an empty forma that may overwrite the same drift.
    fn as_apply(&self, context: &GuardContext<'_>) -> ApplyForma {
        let selection = Selection { force: self.request.force.clone(), ..Selection::default() };
        ApplyForma {
            project_id: None,
            forma: Arc::new(Forma { selection, ..Forma::default() }),
            mode: Mode::Reconcile,
            on_failure: OnFailure::Continue,
            options: context.options.clone(),
        }
    }
}

/// The error for drift, whose hints suit a command without a source.
fn rollback_drift_error(prepared: &PreparedPlan, unforced: &[Unforced]) -> ControlError {
    let mut error = drift_error(&Forma::default(), prepared, unforced);
    error.diagnostics = (unforced.iter())
        .flat_map(|one| {
            let flag = &one.flag;
            let name = flag.trim_start_matches("--force=");
            let hint = format!("`--exclude {name}` keeps the change, `{flag}` overwrites it");
            let found = drift_error(&Forma::default(), prepared, std::slice::from_ref(one)).diagnostics;
            found.into_iter().map(move |diagnostic| diagnostic.hint(hint.clone()))
        })
        .collect();
    error
}

/// The warning that the next apply of the unchanged source undoes the rollback.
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
