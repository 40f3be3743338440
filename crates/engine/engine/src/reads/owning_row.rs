//! The facts about a row that a read of its object needs.
//!
//! A step's guard is the state that its plan expects the object to be in.

use formwork_core_model::{Label, NativeId, Row, RowId, Step, Stored};
use formwork_engine_core::object_for_step;
use formwork_planner::IgnoredChanges;

/// The row that owns the object being read.
#[derive(Clone)]
pub(crate) struct OwningRow {
    pub(crate) row: RowId,
    pub(crate) label: Label,
    /// The properties last sent for the object.
    pub(crate) sent: Option<Stored>,
    /// The provider's response to them, if they have a secret.
    pub(crate) echo: Option<Stored>,
    /// The paths that the step's guard leaves out.
    pub(crate) ignored: Option<IgnoredChanges>,
}

impl OwningRow {
    /// Collects the facts about the row's object that has this id, as `step` means it if there is one.
    pub(crate) fn new(row: &Row, native_id: &NativeId, step: Option<&Step>) -> Self {
        let object = match step {
            Some(step) => object_for_step(row, step, native_id),
            None => row.current.iter().chain(&row.deposed).find(|object| object.native_id == *native_id),
        };
        let sent = object.map(|object| object.sent.clone());
        let ignored = step.and_then(|step| IgnoredChanges::of_guard(&step.guard));
        let echo = object.filter(|object| object.sent.as_plain().is_none()).map(|object| object.echo.clone());
        Self { row: row.id.clone(), label: row.label.clone(), sent, echo, ignored }
    }
}
