//! Finds the misspelt names of stacks in a query, and suggests a stack for a reference to one. The planner cannot: it sees
//! only the stacks that a forma names.

use super::stacks::{known_stack, visible_stacks};
use crate::records::stacks::may_any;
use formwork_access::operations::{is_of_formae, may_know};
use formwork_access::stacks::{APPLY, DESTROY, LIST, PLAN};
use formwork_core_model::{
    Diagnostic, DiagnosticDetail, OperationKind, OperationRecord, OperationStatus, ProjectId, Suggest,
};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use formwork_services::services::Services;
use formwork_store_core::HistoryKey;
use std::collections::BTreeSet;

/// The purpose for which a query selects stacks.
#[derive(Clone, Copy)]
pub enum QueryUse<'a> {
    /// A query destroys nothing of a formation, which therefore counts only once it is deleted.
    Destroy,
    /// A stack or formation that this caller may not see counts as missing.
    Read(&'a Principal),
}

/// Checks that each stack which a query names without a pattern exists, or once did. So a destroy can be repeated.
///
/// # Errors
/// `RESOURCE_NOT_FOUND`.
pub async fn check_named_stacks(
    services: &Services,
    project: &ProjectId,
    query: &Query,
    used: QueryUse<'_>,
) -> Result<(), ControlError> {
    for label in query.literals("stack") {
        let is_seen = match used {
            QueryUse::Destroy => true,
            QueryUse::Read(principal) => may_any(principal, &[LIST, PLAN], project, label),
        };
        // A name with `$` is Formwork's own, such as that of the unmanaged objects.
        if label.starts_with('$') || is_seen && known_stack(services, project, label).await?.record.is_some()
        {
            continue;
        }
        let history = services.reader.history(&HistoryKey::of_stack(project, label), None, 1).await?;
        let counts = |last: &OperationRecord| match used {
            _ if is_of_formae(last) => is_seen,
            QueryUse::Destroy => {
                last.kind == OperationKind::Delete && last.status == OperationStatus::Succeeded
            }
            QueryUse::Read(principal) => may_know(principal, last),
        };
        if !history.iter().any(|entry| entry.operation.as_ref().is_ok_and(counts)) {
            return Err(ControlError::not_found("Stack", label));
        }
    }
    Ok(())
}

/// The names in a query under which the caller may see no stack. A destroy is refused for them whether or not they exist.
pub(crate) fn hidden_names(principal: &Principal, project: &ProjectId, query: &Query) -> Vec<String> {
    let is_seen = |label: &str| may_any(principal, &[LIST, PLAN, APPLY, DESTROY], project, label);
    query
        .literals("stack")
        .into_iter()
        .filter(|label| !label.starts_with('$') && !is_seen(label))
        .map(str::to_owned)
        .collect()
}

/// The labels of the stacks in a request.
pub(crate) struct StackLabels {
    /// Those that it declares.
    pub(crate) declared: BTreeSet<String>,
    /// Those that it refers to.
    pub(crate) referred: BTreeSet<String>,
}

/// Whether a diagnostic reports that this stack, or a resource in it, does not exist.
fn is_about(diagnostic: &Diagnostic, stack: &str) -> bool {
    matches!(&diagnostic.detail, Some(DiagnosticDetail::MissingInStack { stack: named }) if &**named == stack)
}

impl StackLabels {
    /// Adds the nearest stack as a hint to each diagnostic about an unknown one. The hints depend only on the request
    /// and on the stacks that the caller may list, so they reveal no other.
    pub(crate) async fn suggest(
        self,
        services: &Services,
        principal: &Principal,
        project: &ProjectId,
        found: &mut [Diagnostic],
    ) -> Result<(), ControlError> {
        let Self { declared: mut known, mut referred } = self;
        referred.retain(|label| {
            !known.contains(label) && found.iter().any(|diagnostic| is_about(diagnostic, label))
        });
        if referred.is_empty() {
            return Ok(());
        }
        let visible = visible_stacks(services, principal, project, &Query::default(), "stack").await?;
        known.extend(visible.into_iter().map(|stack| stack.doc.label));
        let mut suggest = Suggest::default();
        for label in referred.difference(&known) {
            let Some(nearest) = suggest.nearest(label, known.iter().map(String::as_str)) else { continue };
            for diagnostic in found.iter_mut().filter(|diagnostic| is_about(diagnostic, label)) {
                diagnostic.hint = Some(format!("did you mean the stack `{nearest}`?"));
            }
        }
        Ok(())
    }
}
