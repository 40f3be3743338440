//! Lets people plan a root module on a server without its passwords: a sensitive variable that is not given keeps its
//! stored value. A default is never stored, so a variable that has never been given follows the code.
//!
//! **Architecture invariant:** the values are put into the declaration before it is planned. Plans, reviews and runs are
//! therefore the same as if the caller had given them.

mod keep;
#[cfg(test)]
mod tests;
mod values;

use crate::planning::common::keyed_resources;
use crate::planning::{FormaPlanInput, FormaPlanner};
use formwork_core_model::group::{CallView, is_root};
use formwork_core_model::{
    Desired, Diagnostic, ErrorCode, Expr, ExprLeaf, Mode, ProjectId, Ref, ResourceDesired, Row, StackId,
    StoredLeaf,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::terraform::is_root_of;
use formwork_forma_model::{Forma, SensitiveVariable, stack_id};
use formwork_services::error::ControlError;
use formwork_services::host::is_limited;
use std::convert::Infallible;
use values::Values;

impl FormaPlanner {
    /// Decides which stored values the roots of an apply get, before a patch is completed. Returns a warning for each
    /// sensitive one among them.
    pub(crate) async fn complete_variables(
        &self,
        caller: &AuthorisedCaller,
        forma: &Forma,
        mode: Mode,
        input: &mut FormaPlanInput,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let mut warnings = Vec::new();
        // A patch takes all omitted properties from the state.
        let mut inherits: fn(&ResourceDesired) -> bool = |_| true;
        if mode != Mode::Patch {
            warnings = self.keep_sensitive_variables(caller, forma, input).await?;
            inherits = asks_for_stored_values;
        }
        let rows: Vec<&Row> = input.rows.iter().collect();
        let checking = self.check_omitted(caller, forma, &input.desired, &rows, inherits);
        warnings.extend(Box::pin(checking).await?);
        Ok(warnings)
    }

    /// Gives roots the stored values of the sensitive variables that they lack, and returns a warning for each.
    async fn keep_sensitive_variables(
        &self,
        caller: &AuthorisedCaller,
        forma: &Forma,
        input: &mut FormaPlanInput,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let mut warnings = Vec::new();
        if forma.sensitive_variables.is_empty() || !self.pipeline.sent_code.is_on_server() {
            return Ok(warnings);
        }
        let project = input.desired.project.clone();
        for stack in &mut input.desired.stacks {
            for root in &mut stack.resources {
                let Some(row) = row_of(root, &stack.id, &input.rows) else { continue };
                let sensitive = sensitive_in(root, &stack.id, forma, &project);
                if sensitive.is_empty() {
                    continue;
                }
                let stored = self.stored_declaration(caller, row).await?;
                let Some(kept) = keep::completed(&root.properties, &stored, &sensitive) else { continue };
                if let Some(name) = kept.omitted.first() {
                    self.permit_stored_value(caller, &project, row, name).await?;
                }
                warnings.extend(kept.omitted.iter().map(|name| warning(forma, root, name, "keeps")));
                root.properties = kept.properties;
            }
        }
        Ok(warnings)
    }

    /// Checks the roots that get their omitted variables from the last apply in another way, as in a destroy, a drift check or a
    /// patch. Returns a warning for each sensitive one among those.
    ///
    /// A declaration that only repeats the stored one needs no permission, since a command without a source runs the same.
    pub(super) async fn check_omitted(
        &self,
        caller: &AuthorisedCaller,
        forma: &Forma,
        desired: &Desired,
        rows: &[&Row],
        inherits: fn(&ResourceDesired) -> bool,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let mut warnings = Vec::new();
        if !self.pipeline.sent_code.is_on_server() {
            return Ok(warnings);
        }
        for ((stack, ..), root) in keyed_resources(desired) {
            let Some(row) = row_of(root, &stack, rows.iter().copied()) else { continue };
            if !inherits(root) {
                continue;
            }
            let stored = self.stored_declaration(caller, row).await?;
            let given = Values::from_expr(&root.properties);
            let applied = Values::from_expr(&stored);
            let omitted = if ignores_variables(root) {
                applied.omitted_by(&Values::default())
            } else {
                applied.omitted_by(&given)
            };
            let is_repetition = given.are_among(&applied)
                && CallView::new(&root.properties).checksum() == CallView::new(&stored).checksum();
            if let Some(name) = omitted.first().filter(|_| !is_repetition && is_limited(caller)) {
                self.permit_stored_value(caller, &desired.project, row, name).await?;
            }
            let sensitive = sensitive_in(root, &stack, forma, &desired.project);
            let used = sensitive.into_iter().filter(|secret| omitted.contains(&secret.name));
            warnings.extend(used.map(|secret| warning(forma, root, &secret.name, "runs with")));
        }
        Ok(warnings)
    }

    /// The properties that a root was last applied with, with their secrets.
    async fn stored_declaration(&self, caller: &AuthorisedCaller, row: &Row) -> Result<Expr, ControlError> {
        let slots = self.pipeline.observer.open_row(caller, row).await?.secrets;
        let Some(object) = &row.current else { return Ok(Expr::empty_object()) };
        let Ok(opened) = object.sent.try_map::<ExprLeaf, Infallible>(&mut |_, leaf| {
            Ok(Some(Expr::Leaf(match leaf {
                StoredLeaf::Sealed { slot, .. } => {
                    slots.get(slot).cloned().map_or(ExprLeaf::KeepPrevious, ExprLeaf::Secret)
                }
                StoredLeaf::Resolved { reference, .. } | StoredLeaf::Held { reference, .. } => {
                    ExprLeaf::Ref(Ref::clone(reference))
                }
                StoredLeaf::Digest(_) => ExprLeaf::KeepPrevious,
            })))
        });
        Ok(opened.unwrap_or_else(Expr::empty_object))
    }

    async fn permit_stored_value(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        row: &Row,
        name: &str,
    ) -> Result<(), ControlError> {
        self.pipeline.sent_code.permit_stored_values(caller, project, row).await.map_err(|mut error| {
            if error.code == ErrorCode::Forbidden {
                error.message = format!(
                    "{} The variable `{name}` of `{}` was not given. Set `TF_VAR_{name}`, or ask an admin for the permission.",
                    error.message, row.label
                );
            }
            error
        })
    }
}

/// The row of a resource, if that is a root which has been applied at the same target and in the same workspace.
fn row_of<'r>(
    resource: &ResourceDesired,
    stack: &StackId,
    rows: impl IntoIterator<Item = &'r Row>,
) -> Option<&'r Row> {
    if !is_root(&resource.type_name, &resource.properties) {
        return None;
    }
    rows.into_iter().find(|row| row.stack == *stack && row.is_live() && is_root_of(row, resource))
}

/// Whether a declaration makes the planner take values from the state, with a placeholder, `setOnce` or `ignoreChanges`.
fn asks_for_stored_values(root: &ResourceDesired) -> bool {
    ignores_variables(root)
        || root.properties.leaves().any(|leaf| matches!(leaf, ExprLeaf::KeepPrevious | ExprLeaf::Once(_)))
}

/// Whether a root ignores the changes of more than its plain inputs.
fn ignores_variables(root: &ResourceDesired) -> bool {
    root.metadata.lifecycle().ignore_changes.iter().any(|path| !path.to_string().starts_with("inputs"))
}

fn sensitive_in<'f>(
    root: &ResourceDesired,
    stack: &StackId,
    forma: &'f Forma,
    project: &ProjectId,
) -> Vec<&'f SensitiveVariable> {
    let is_own = |secret: &&SensitiveVariable| {
        secret.label == root.label.as_str() && stack_id(project, &secret.stack) == *stack
    };
    forma.sensitive_variables.iter().filter(is_own).collect()
}

fn warning(forma: &Forma, root: &ResourceDesired, name: &str, verb: &str) -> Diagnostic {
    let message =
        format!("`{}` {verb} the stored value of its variable `{name}`, which was not given", root.label);
    Diagnostic::warning(ErrorCode::MissingParameter, root.path.clone(), message)
        .at(forma.source_map.key_place(&root.path))
}
