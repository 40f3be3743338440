//! Reaped targets: those that were unreachable for so long that Formwork stopped managing their resources. Their rows
//! stay in the state and are skipped until a forma declares the target again.

use formwork_core_model::{ErrorCode, ProjectId, Row, TargetName};
use formwork_forma_model::{Forma, is_forma_stack};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::BTreeSet;

/// The names of the reaped targets of a project.
#[derive(Debug, Default)]
pub struct ReapedTargets(BTreeSet<TargetName>);

impl ReapedTargets {
    /// The reason why nothing is read at a reaped target.
    pub const REASON: &'static str =
        "the target was reaped: apply a forma that declares it, or destroy its resources";

    /// The reaped targets among these rows.
    pub fn among<'r>(rows: impl IntoIterator<Item = &'r Row>) -> Self {
        Self(rows.into_iter().filter(|row| row.is_reaped()).map(|row| row.label.as_str().into()).collect())
    }

    /// Whether a target is among them.
    pub fn contains(&self, target: &TargetName) -> bool {
        self.0.contains(target)
    }

    /// Whether a row is deployed to a reaped target. A formation has its own targets, even if their names are
    /// the same.
    pub fn hides(&self, row: &Row) -> bool {
        is_forma_stack(&row.stack) && row.target().is_some_and(|target| self.contains(target))
    }

    /// Rejects a forma that has resources on a reaped target and does not declare that target.
    pub(crate) fn check_declared(mut self, forma: &Forma) -> Result<(), ControlError> {
        self.0.retain(|name| {
            forma.targets.iter().all(|target| target.label != *name)
                && forma.resources.iter().any(|resource| resource.target == *name)
        });
        self.check_empty()
    }

    /// Fails if any of these targets is reaped.
    pub fn check_none_of<'t>(
        self,
        targets: impl IntoIterator<Item = &'t TargetName>,
    ) -> Result<(), ControlError> {
        Self(targets.into_iter().filter(|target| self.contains(target)).cloned().collect()).check_empty()
    }

    fn check_empty(self) -> Result<(), ControlError> {
        let Some(first) = self.0.first() else { return Ok(()) };
        let message = format!(
            "The target '{first}' was reaped: it was unreachable for too long. Apply a forma that declares \
             it to manage its resources again."
        );
        Err(ControlError::new(ErrorCode::TargetReaped, message)
            .with_meta(serde_json::json!({ "targets": self.0 })))
    }
}

/// The reaped targets of a project.
pub async fn reaped_targets(services: &Services, project: &ProjectId) -> Result<ReapedTargets, ControlError> {
    Ok(ReapedTargets::among(&services.targets(project).await?.rows))
}
