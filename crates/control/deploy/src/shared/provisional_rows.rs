//! Provisional rows for the objects and targets that are not in the state yet.

use formwork_core_model::{
    Certainty, DeletionPolicy, Label, NativeId, Object, Row, RowId, StackId, Stored, TARGET_TYPE, TargetName,
    TargetRev, TypeName,
};
use std::collections::BTreeMap;

/// The start of the ids of rows that stand in for targets.
const PROVISIONAL_ROW: &str = "new-target/";

/// A placeholder row, never stored, for querying an object that has no row.
pub fn provisional_row(
    id: RowId,
    stack: &StackId,
    type_name: &TypeName,
    label: &Label,
    target: &TargetName,
    native_id: NativeId,
) -> Row {
    let object = Object {
        native_id,
        type_name: type_name.clone(),
        target: TargetRev { name: target.clone(), revision: 0 },
        deletion_policy: DeletionPolicy::Delete,
        sent: Stored::empty_object(),
        echo: Stored::empty_object(),
        observed: None,
        drifted_since: None,
        kept_marks: BTreeMap::new(),
        unset: Vec::new(),
        dropped: Vec::new(),
        certainty: Certainty::Certain,
    };
    Row { current: Some(object), ..Row::new(id, stack.clone(), label.clone(), type_name.clone(), 0) }
}

/// A placeholder row for a target that does not exist yet, with the properties that it will have.
pub fn provisional_target_row(stack: &StackId, label: &Label, sent: Stored) -> Row {
    let id = format!("{PROVISIONAL_ROW}{label}").into();
    let native_id = NativeId::new(label.as_str());
    let row = provisional_row(id, stack, &TARGET_TYPE.into(), label, &"".into(), native_id);
    Row { current: row.current.map(|object| Object { sent, ..object }), ..row }
}

/// Whether a row comes from [`provisional_target_row`].
pub(crate) fn is_provisional(row: &Row) -> bool {
    row.id.as_str().starts_with(PROVISIONAL_ROW)
}
