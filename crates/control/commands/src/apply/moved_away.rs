//! Rejects the create of a resource whose object an interrupted operation has moved to a stack outside the request.
//!
//! The source is most likely reverted, and the create would put an empty object in the place of the real one. That one
//! cannot be taken back on a guess, since another forma may declare it.

use super::former_rows::{FormerRowFinder, declares};
use crate::planning::FormaPlanInput;
use crate::records::stacks::StackDoc;
use formwork_core_model::{
    Diagnostic, Diagnostics, ErrorCode, Label, OperationRecord, Row, StackDesired, StackId, TypeName,
    is_target_stack,
};
use formwork_deploy::authorise::Clearance;
use formwork_deploy::shared::history::{EarlierRows, HistorySubject, read_entry};
use formwork_forma_model::Forma;
use formwork_planner::matched_rows;
use formwork_services::error::ControlError;
use formwork_store_core::{HistoryKey, Record as _};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The number of a stack's latest operations that are searched.
const MAX_OPERATIONS: usize = 10;

/// A row that an interrupted operation has moved out of a stack.
struct MovedRow {
    /// The label that it had there.
    former_label: Label,
    /// The name of its new stack.
    stack: Arc<str>,
    row: Row,
}

impl FormerRowFinder {
    /// Checks that no new declaration has the former label of a moved object. `forma` must not be narrowed by `--only`.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a declaration without a row or an alias that has such an object's former label.
    pub(crate) async fn check_none_moved_away(
        &self,
        clearance: &Clearance,
        forma: &Forma,
        input: &FormaPlanInput,
    ) -> Result<(), ControlError> {
        let desired = &input.desired;
        // Search the recent operations of each stack with a new label for rows that were moved out of it.
        let mut moved: HashMap<(&StackId, TypeName, Label), MovedRow> = HashMap::new();
        for stack in &desired.stacks {
            if is_target_stack(&stack.id) || !has_new_label(stack, &input.rows) {
                continue;
            }
            let key = HistoryKey::of_stack(&desired.project, &stack.key.name);
            for entry in self.services.reader.history(&key, None, MAX_OPERATIONS).await? {
                // A damaged record of the history must not stop an apply.
                let Ok(operation) = entry.operation else { continue };
                for away in self.moved_away(input, &stack.id, &operation).await? {
                    if clearance.sees_stack(&away.stack) && !declares(forma, &desired.project, &away.row) {
                        let address = (&stack.id, away.row.type_name.clone(), away.former_label.clone());
                        moved.entry(address).or_insert(away);
                    }
                }
            }
        }
        if moved.is_empty() {
            return Ok(());
        }
        // An alias or an `importId` says which object is meant, so only declarations without either are
        // rejected.
        let mut matched = matched_rows(&input.request(&self.planner)).into_iter();
        let mut found = Diagnostics::default();
        for stack in &desired.stacks {
            for (resource, own) in stack.resources.iter().zip(matched.by_ref()) {
                let has_row = own.is_some_and(|row| input.rows[row].is_live());
                if has_row || resource.alias.is_some() || resource.import.is_some() {
                    continue;
                }
                let address = (&stack.id, resource.type_name.clone(), resource.label.clone());
                let Some(away) = moved.get(&address) else { continue };
                let alias = format!("{}/{}", away.stack, away.row.label);
                let message = format!(
                    "Cannot tell whether `{}` means the object that an interrupted apply has moved to `{alias}`, or a new one",
                    resource.label
                );
                let hint = format!(
                    "to take it back, set `alias = \"{alias}\"`, or `alias = \"{}\"` on the stack if that was renamed. \
                     To create a new object, give the resource another label",
                    away.stack
                );
                found.push(
                    Diagnostic::error(ErrorCode::LooksRenamed, resource.path.clone(), message)
                        .refined(ErrorCode::AmbiguousRename)
                        .at(desired.source_map.place(&resource.path))
                        .hint(hint),
                );
            }
        }
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
    }

    /// The rows that an operation has moved from a stack to one outside the request, unless an apply has confirmed that.
    async fn moved_away(
        &self,
        input: &FormaPlanInput,
        from: &StackId,
        operation: &OperationRecord,
    ) -> Result<Vec<MovedRow>, ControlError> {
        let mut moved = Vec::new();
        for (to, name) in operation.stacks.iter().zip(&operation.names) {
            if is_target_stack(to) || input.desired.stacks.iter().any(|stack| stack.id == *to) {
                continue;
            }
            let Ok(Some(record)) = StackDoc::load(&*self.services.reader, to.as_str()).await else {
                continue;
            };
            let unconfirmed = record.doc.interrupted_renames.rows_of(&operation.id);
            // An operation's renames are recorded only when it ends.
            if unconfirmed.is_none() && operation.status.is_final() {
                continue;
            }
            // The history has the labels that the rows had before the operation.
            let entry =
                self.services.reader.history_of(&operation.id, &HistorySubject::Earlier(from).key()).await?;
            let earlier = entry.and_then(|body| read_entry::<EarlierRows>(body).ok()).unwrap_or_default();
            let mut labels = HashMap::new();
            for row in earlier.rows {
                if row.stack == *from && unconfirmed.is_none_or(|rows| rows.contains(&row.id)) {
                    labels.insert(row.id, row.label);
                }
            }
            for row in self.services.reader.rows(to).await? {
                if row.is_live()
                    && let Some(former_label) = labels.remove(&row.id)
                {
                    moved.push(MovedRow { former_label, stack: Arc::clone(name), row });
                }
            }
        }
        Ok(moved)
    }
}

/// Whether a stack declares a label that none of its live rows has.
fn has_new_label(stack: &StackDesired, rows: &[Row]) -> bool {
    let own = rows.iter().filter(|row| row.stack == stack.id && row.is_live());
    let labels: HashSet<&Label> = own.map(|row| &row.label).collect();
    stack.resources.iter().any(|resource| !labels.contains(&resource.label))
}
