//! Compares the stored and the declared configurations of targets. No I/O.

pub(crate) mod adjustment;
pub(crate) mod endpoints;
pub mod replacement;

use formwork_core_model::{Desired, ResourceDesired, Row, StackId, is_target_stack};

/// The declared resources, targets included, each with its stack.
pub(crate) fn with_stacks(desired: &Desired) -> impl Iterator<Item = (&StackId, &ResourceDesired)> {
    desired.stacks.iter().flat_map(|stack| stack.resources.iter().map(move |resource| (&stack.id, resource)))
}

/// Whether a row is the existing target of this name.
pub fn is_target_named(row: &Row, name: &str) -> bool {
    row.is_target() && row.label.as_str() == name && row.current.is_some()
}

/// The target that the resources of `stack` mean by `name`: one of their own stack, or a shared one.
pub(crate) fn visible_target<'r>(
    rows: impl IntoIterator<Item = &'r Row>,
    stack: &StackId,
    name: &str,
) -> Option<&'r Row> {
    rows.into_iter()
        .find(|row| is_target_named(row, name) && (row.stack == *stack || is_target_stack(&row.stack)))
}
