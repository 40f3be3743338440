//! Warns of the changes outside the stacks and targets that a request names, and refuses them without
//! `--on-dependents cascade`.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::steps::stack_name;
use formwork_core_model::{Action, Diagnostic, ErrorCode, Json, Path, Step, Subject};
use formwork_services::error::ControlError;

/// A change outside a request's scope.
pub struct CascadedChange<'a> {
    /// The label of its stack.
    pub stack: &'a str,
    step: &'a Step,
}

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let cascaded = context.cascaded();
    if cascaded.is_empty() {
        return Ok(());
    }
    assessment.warn([warning(&cascaded)]);
    if !context.options.cascade {
        assessment.refuse(RefusalKind::NeedsFlag, refusal(&cascaded));
    }
    Ok(())
}

impl GuardContext<'_> {
    /// The plan's changes outside the request's scope.
    pub fn cascaded(&self) -> Vec<CascadedChange<'_>> {
        let Some(scope) = &self.prepared.scope else { return Vec::new() };
        let is_change = |step: &&Step| {
            !matches!(step.action, Action::NoOp | Action::Read | Action::Delete { replacing: true })
                && !self.plan.is_covered_by_replacement(step)
        };
        let outside = self.plan.steps.iter().filter(is_change).filter(|step| !scope.has(step));
        outside.map(|step| CascadedChange { stack: stack_name(self.plan, &step.stack), step }).collect()
    }
}

impl CascadedChange<'_> {
    fn describe(&self) -> String {
        let Step { type_name, label, .. } = self.step;
        format!("{} `{}/{type_name}/{label}`", self.step.action_name(), self.stack)
    }

    fn to_json(&self) -> Json {
        let Step { type_name, label, .. } = self.step;
        serde_json::json!({ "stack": self.stack, "type": type_name, "label": label, "action": self.step.action_name() })
    }
}

fn refusal(cascaded: &[CascadedChange<'_>]) -> ControlError {
    let listed: Vec<Json> = cascaded.iter().map(CascadedChange::to_json).collect();
    let remedy = match count_destructive(cascaded) {
        0 => "Change them too with --on-dependents cascade.".to_owned(),
        count => format!(
            "With --on-dependents cascade, {count} of them would be deleted or replaced, and lose their data. To keep \
             them, first apply their stacks without the references."
        ),
    };
    let message = format!("{} {remedy}", summary(cascaded));
    let mut error = ControlError::new(ErrorCode::StillReferenced, message);
    error.subjects = cascaded.iter().map(|change| Subject::from_step(change.step)).collect();
    error.with_meta(serde_json::json!({ "dependents": listed }))
}

/// A warning that lists the cascaded changes.
fn warning(cascaded: &[CascadedChange<'_>]) -> Diagnostic {
    let warning = Diagnostic::warning(ErrorCode::DependentNotDeclared, Path::root(), summary(cascaded));
    let mut warning = warning.hint(match count_destructive(cascaded) {
        0 => "applying this requires `--on-dependents cascade`".to_owned(),
        count => format!(
            "applying this requires `--on-dependents cascade`, which deletes or replaces {count} of them with their data"
        ),
    });
    warning.notes = cascaded.iter().map(CascadedChange::describe).collect();
    warning
}

/// How many of the changes lose an object.
fn count_destructive(cascaded: &[CascadedChange<'_>]) -> usize {
    let loses_object = |change: &&CascadedChange<'_>| {
        change.step.action == (Action::Delete { replacing: false }) || change.step.may_replace()
    };
    cascaded.iter().filter(loses_object).count()
}

fn summary(cascaded: &[CascadedChange<'_>]) -> String {
    let named: Vec<String> = cascaded.iter().take(10).map(CascadedChange::describe).collect();
    let more = if cascaded.len() > named.len() { ", …" } else { "" };
    format!(
        "{} resource(s) in stacks outside the forma would also change: {}{more}.",
        cascaded.len(),
        named.join(", ")
    )
}
