//! The root modules of a forma, for the commands that do not plan it, and the warning about their ephemeral variables.

use crate::planning::FormaPlanner;
use crate::planning::common::lower_forma;
use crate::records::stacks::NamedStack;
use formwork_core_model::group::{CallView, is_root};
use formwork_core_model::{Diagnostic, ErrorCode, Mode, Path, ProjectId, Row, RowId};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_forma_model::Forma;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

impl FormaPlanner {
    /// Makes this request read and destroy the roots among `rows` with the forma's code and variables. They may refer to the
    /// `known` rows. Returns the warnings about the stored values that stand in for required ones.
    ///
    /// # Errors
    /// `FORBIDDEN` if the caller may not run that code.
    pub async fn declare_roots(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        forma: &Forma,
        rows: &[&Row],
        known: &[&Row],
    ) -> Result<Vec<Diagnostic>, ControlError> {
        if !forma.resources.iter().any(|resource| is_root(&resource.type_name, &resource.properties)) {
            return Ok(Vec::new());
        }
        let desired = lower_forma(forma, project, Mode::Patch, &self.services.catalog);
        let warnings = Box::pin(self.check_omitted(caller, forma, &desired, rows, |_| true)).await?;
        formwork_deploy::terraform::declare_roots(
            &self.pipeline.provider_planner,
            caller,
            &desired,
            rows,
            known,
        )
        .await?;
        Ok(warnings)
    }

    /// Does that for the rows that a destroy deletes. A caller who may not run the forma's code gets the applied one, and a
    /// warning, unless the destroy `is_saved`: its planner and its applier would then run different code.
    pub(crate) async fn destroy_roots_as_declared(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        forma: &Forma,
        all: &[(String, Vec<Row>)],
        to_delete: &BTreeSet<RowId>,
        is_saved: bool,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let stored: Vec<&Row> = all.iter().flat_map(|(_, rows)| rows).collect();
        let going: Vec<&Row> = stored.iter().copied().filter(|row| to_delete.contains(&row.id)).collect();
        match self.declare_roots(caller, project, forma, &going, &stored).await {
            Err(mut error) if error.code == ErrorCode::Forbidden && is_saved => {
                error
                    .message
                    .push_str(" To destroy with the last applied code, plan with `destroy --stack NAME`.");
                Err(error)
            }
            Err(error) if error.code == ErrorCode::Forbidden => {
                let message = "Root modules are destroyed with their last applied code, since you may not run this version";
                Ok(vec![Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message)])
            }
            declared => declared,
        }
    }
}

/// A warning for each root with an ephemeral value in a stack that has policies.
pub(crate) fn policy_warnings(forma: &Forma, stacks: &[NamedStack]) -> Vec<Diagnostic> {
    let has_policies = |label: &str| {
        let declared = forma
            .stacks
            .iter()
            .find(|stack| *stack.label == *label)
            .and_then(|stack| stack.policies.as_ref());
        let stored = stacks.iter().find(|stack| stack.label == label).and_then(NamedStack::doc);
        declared.or(stored.map(|doc| &doc.policies)).is_some_and(|policies| !policies.is_empty())
    };
    let mut warnings = Vec::new();
    for root in forma.resources.iter().filter(|resource| is_root(&resource.type_name, &resource.properties)) {
        if let Some(name) = CallView::new(&root.properties).ephemeral_inputs().first()
            && has_policies(&root.stack)
        {
            let message = format!(
                "The ephemeral variable `{name}` of `{}` is not stored, so the TTL and auto-reconcile policies of stack `{}` \
                 fail unless the server has `TF_VAR_{name}`",
                root.label, root.stack
            );
            warnings.push(Diagnostic::warning(ErrorCode::InvalidValue, root.path.clone(), message));
        }
    }
    warnings
}
