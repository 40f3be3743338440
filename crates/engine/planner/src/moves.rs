//! Moves: declared resources whose rows have another stack, label or target.
//!
//! This file also resolves references from rows alone, without calling a provider.

use formwork_core_model::{
    Diagnostic, Json, Label, Operand, Path, Ref, RefPath, Row, RowId, Segment, StackId, StackKey, Stored,
    TargetName, TypeName, Visibility, digests_in, omits_secret,
};
use std::collections::{BTreeMap, BTreeSet};

/// Facts that the planner needs to move rows and cannot derive itself.
#[derive(Clone, Debug, Default)]
pub struct MoveFacts {
    /// Stacks among [`known`](crate::PlanRequest::known) whose rows a declaration may take over without naming the stack in its
    /// alias. Their other rows stay.
    pub sources: BTreeSet<StackId>,
    /// Whether a row's object can also be reached through another target. A row changes its target only if
    /// its entry here is `true`.
    pub reachable: BTreeMap<(RowId, TargetName), bool>,
    /// Pairs of old and new targets that have the same scope but different addresses, with the configuration
    /// keys that differ. The two names are equal if a target changes its address in place.
    pub other_addresses: BTreeMap<(TargetName, TargetName), Vec<String>>,
    /// If the request has only a part of a source: all resources that the source declares, by stack.
    pub whole_source: BTreeMap<StackId, BTreeSet<(TypeName, Label)>>,
    /// Whether the declarations are earlier ones, whose aliases come from the history. A new label without one is then
    /// in no doubt.
    pub is_from_history: bool,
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

/// The decisions on the new labels of unnamed objects, which follow from their users.
#[derive(Debug)]
pub struct LabelDecisions {
    /// The inferred alias of each declared resource, in the order of the stacks and their resources.
    pub aliases: Vec<Option<Label>>,
    /// An error for each new label that is in doubt.
    pub doubts: Vec<Diagnostic>,
    /// The secrets that move to a new label, each with the error that is due if another source uses it.
    pub moved_secrets: BTreeMap<RowId, Diagnostic>,
}

/// Resolves a reference to a row from the state alone; `None` if the value is secret or not stored.
pub fn referred_value(row: &Row, reference: &Ref) -> Option<Json> {
    if reference.visibility != Visibility::Clear {
        return None;
    }
    let object = row.current.as_ref()?;
    let value = match reference.path.property() {
        None => object.native_id.as_str().into(),
        Some(path) => {
            // Prefer the provider's response to the last write (`echo`) to the value that was sent.
            let answered = if omits_secret(&object.echo, &path) { None } else { object.echo.at(&path) };
            in_clear(answered.or_else(|| object.sent.at(&path))?)?
        }
    };
    crate::planning::select_part(value, reference.json.as_ref())
}

/// Like [`referred_value`], as the operand of a formula.
pub fn referred_operand(row: &Row, reference: &Ref) -> Operand {
    let known_or_pending = || referred_value(row, reference).map_or(Operand::Pending, Operand::Known);
    let Some(object) = &row.current else { return known_or_pending() };
    let RefPath::Property(path) = &reference.path else { return known_or_pending() };
    if reference.visibility != Visibility::Clear || omits_secret(&object.echo, path) {
        return known_or_pending();
    }
    let observed = object.observed.as_ref().map(|(seen, _)| seen);
    let mut places = std::iter::once(&object.echo).chain(observed).chain([&object.sent]);
    match places.find_map(|stored| part_in_clear(stored, path.segments())) {
        Some(Operand::Known(value)) => crate::planning::select_part(value, reference.json.as_ref())
            .map_or(Operand::Missing, Operand::Known),
        found => found.unwrap_or(Operand::Missing),
    }
}

/// The value at a path; pending if it is secret, or inside a secret.
fn part_in_clear(stored: &Stored, segments: &[Segment]) -> Option<Operand> {
    match (stored, segments) {
        (Stored::Object(members), [Segment::Key(key), rest @ ..]) => part_in_clear(members.get(key)?, rest),
        (Stored::Array(items), [first, rest @ ..]) => part_in_clear(items.get(first.position()?)?, rest),
        (Stored::Plain(value), _) => {
            segments.iter().cloned().collect::<Path>().get(value).cloned().map(Operand::Known)
        }
        _ => match in_clear(stored.clone()) {
            Some(value) => part_in_clear(&Stored::Plain(value), segments),
            None => Some(Operand::Pending),
        },
    }
}

/// A stored value, unless it is or contains a secret.
pub(crate) fn in_clear(value: Stored) -> Option<Json> {
    let is_clear = digests_in(&value).next().is_none();
    is_clear.then_some(value).map(|value| value.comparable())
}
