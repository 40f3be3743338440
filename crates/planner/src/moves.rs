//! Moves: declared resources whose rows have another stack, label or target.

use crate::PlanRequest;
use formwork_model::{
    Json, Label, Path, Ref, RefPath, Row, RowId, StackId, StackKey, Stored, TargetName, Visibility,
};
use std::collections::{BTreeMap, BTreeSet};

/// What the planner needs to know to move rows, and cannot work out itself.
#[derive(Clone, Debug, Default)]
pub struct MoveFacts {
    /// Stacks among [`PlanRequest::known`] whose rows a declaration may take over without naming the stack in its
    /// alias. Their other rows stay.
    pub sources: BTreeSet<StackId>,
    /// Whether the object of a row is also reached through another target. A row changes its target only if this says
    /// so.
    pub reachable: BTreeMap<(RowId, TargetName), bool>,
    /// The old and new targets that count as one place although their addresses differ, with the keys of the
    /// configuration that do. Both names are equal where a target changes its address in place.
    pub other_addresses: BTreeMap<(TargetName, TargetName), Vec<String>>,
}

/// A declared resource whose row has another stack, label or target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The row.
    pub row: RowId,
    /// The stack that declares it.
    pub stack: StackKey,
    /// Its declared label.
    pub label: Label,
    /// Its declared target, if the row has another.
    pub target: Option<TargetName>,
}

/// The moves that the plan would have if every change of target that [`MoveFacts::reachable`] does not list were
/// possible. The caller checks those, adds the answers, and asks again until none is unlisted.
pub fn possible_moves(request: &PlanRequest<'_>) -> Vec<Move> {
    crate::planning::possible_moves(request)
}

/// The value of a reference to a row by the ledger alone; `None` if it is secret or the ledger does not have it.
pub fn referred_value(row: &Row, reference: &Ref) -> Option<Json> {
    let object = row.current.as_ref().filter(|_| reference.visibility == Visibility::Clear)?;
    let property = |path: &Path| in_clear(object.echo.at(path).or_else(|| object.sent.at(path))?);
    let value = match &reference.path {
        RefPath::NativeId => object.native_id.as_str().into(),
        RefPath::Property(path) => property(path)?,
        RefPath::Output(name) => property(&Path::of([name]))?,
    };
    crate::planning::select_part(value, reference.json.as_ref())
}

/// A stored value, unless it is or contains a secret.
pub(crate) fn in_clear(value: Stored) -> Option<Json> {
    let mut is_clear = true;
    value.for_each_leaf(&mut |_, leaf| is_clear &= leaf.digest().is_none());
    is_clear.then_some(value).map(|value| value.comparable())
}
