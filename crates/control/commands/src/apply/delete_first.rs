//! `--delete-first`: the removed resources whose objects are deleted before any other is written.

use crate::records::address::{Address, find};
use formwork_core_model::{Desired, Mode, Row};
use formwork_services::error::ControlError;

/// Marks the rows that the names mean.
///
/// # Errors
/// `VALIDATION_FAILED` for a name that does not match exactly one removed resource.
pub(super) fn apply(names: &[String], rows: &[Row], desired: &mut Desired) -> Result<(), ControlError> {
    if names.is_empty() {
        return Ok(());
    }
    let mut removed = Vec::new();
    let mut addresses = Vec::new();
    for (at, stack) in desired.stacks.iter().enumerate().filter(|(_, stack)| stack.mode == Mode::Reconcile) {
        let is_declared = |row: &Row| {
            stack.resources.iter().any(|resource| {
                resource.label == row.label
                    && resource.type_name == row.type_name
                    && resource.target.as_ref() == row.target()
            })
        };
        for row in rows.iter().filter(|row| row.stack == stack.id && row.is_live() && !is_declared(row)) {
            removed.push((at, &row.id));
            addresses.push(Address::from_row(&stack.key.name, row));
        }
    }
    let found =
        names.iter().map(|name| find(name, &addresses, "among the removed resources (`--delete-first`)"));
    for index in found.collect::<Result<Vec<usize>, _>>()? {
        let (stack, row) = removed[index];
        desired.stacks[stack].deleted_first.push(row.clone());
    }
    Ok(())
}
