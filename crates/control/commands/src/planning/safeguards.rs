//! The safeguards that the rows of a destroy may still lack, and the error for a plan that one forbids. The planner enforces
//! them, as it does for templates.

use crate::records::stacks::{StackDoc, StackRecord};
use formwork_core_model::{Diagnostic, DiagnosticDetail, Diagnostics, ErrorCode, Row, stricter};
use formwork_forma_model::Forma;
use formwork_services::error::ControlError;
use std::collections::HashMap;

/// Gives the rows of a destroy the safeguards that they have yet to get: those that its forma declares, even if they were
/// never applied, and the unconfirmed ones of their stacks.
pub(crate) fn add_pending(forma: Option<&Forma>, records: &[StackRecord], all: &mut [(String, Vec<Row>)]) {
    let mut declared = HashMap::new();
    let mut stack_flags = HashMap::new();
    if let Some(forma) = forma {
        for resource in &forma.resources {
            let key = (&*resource.stack, &resource.type_name, &resource.label);
            declared.insert(key, forma.safeguards_of(resource));
        }
        stack_flags.extend(forma.stacks.iter().map(|stack| (&*stack.label, stack.safeguards)));
    }
    let docs: HashMap<&str, &StackDoc> =
        records.iter().map(|record| (record.doc.label.as_str(), &record.doc)).collect();
    for (stack, rows) in all {
        let flags = stack_flags.get(stack.as_str()).copied().unwrap_or_default();
        let gained = docs.get(stack.as_str()).map_or_default(|doc| doc.gained_flags(flags));
        for row in rows {
            let key = (stack.as_str(), &row.type_name, &row.label);
            let policy = declared.get(&key).copied().unwrap_or_default().or(gained).policy();
            for object in row.current.iter_mut().chain(&mut row.deposed) {
                object.deletion_policy = stricter(object.deletion_policy, policy);
            }
            if let Some(intent) = &mut row.intent {
                intent.deletion_policy = stricter(intent.deletion_policy, policy);
            }
        }
    }
}

/// The error for a failed plan, with the planner's template hints reworded for a forma.
pub(crate) fn unplannable(found: &Diagnostics) -> ControlError {
    let reworded = |diagnostic: &Diagnostic| {
        let hint = match (diagnostic.code, &diagnostic.detail) {
            (ErrorCode::ProtectedResource, None) => Some(
                "apply it with `protect = false` first, or keep the object and run `formwork state rm LABEL`",
            ),
            (_, Some(DiagnosticDetail::StaleImport)) => Some("remove `importId`"),
            (_, Some(DiagnosticDetail::MismatchedImport)) => {
                Some("declare the object's current values, or remove `importId`")
            }
            (_, Some(DiagnosticDetail::MissingImport)) => {
                Some("check the id and the target, or remove `importId` to create a new object")
            }
            _ => diagnostic.hint.as_deref(),
        };
        Diagnostic { hint: hint.map(str::to_owned), ..diagnostic.clone() }
    };
    let mut error = ControlError::invalid_template(found);
    error.diagnostics = error.diagnostics.iter().map(reworded).collect();
    error
}
