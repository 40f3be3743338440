//! One object, one owner: no delete is sent for an object that another row has.
//!
//! A provider's create may return an object that exists, so this is often known only during the run. Before each
//! delete, cleanup and undo, the driver searches the stored rows for other owners. Those rows are committed with the
//! journal, and the search is repeated after a crash, so it needs no record of its own.
//!
//! To forget an object is to remove it from its row without deleting it.

use crate::durable_state::TrackKey;
use crate::progress::Progress;
use formwork_core_model::{
    Action, ErrorCode, Guard, IntentKind, NativeId, Object, PinnedType, RowId, Step, StepId, Undo,
};
use formwork_rules::{Law, without_id_suffix};

/// A request to find the other rows that have an object which is about to be deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerQuery {
    /// The step.
    pub step: StepId,
    /// Forward or undo.
    pub kind: IntentKind,
    /// The row whose object it is.
    pub row: RowId,
    /// The object.
    pub native_id: NativeId,
}

/// A row whose current object is, or may be, the one that another row deletes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherOwner {
    /// The row.
    pub row: RowId,
    /// The id under which it has the object.
    pub native_id: NativeId,
    /// Its name in messages, such as `` `db` in stack `prod` ``.
    pub name: String,
    /// Whether it is known to have the whole object.
    pub is_certain: bool,
    /// Whether its target is known to lead to the same place.
    pub is_one_place: bool,
}

impl OtherOwner {
    /// The message and the hint for a step whose object may or may not be this owner's, and so is neither deleted nor
    /// forgotten.
    pub fn doubt(&self, step: &Step) -> (String, String) {
        let Step { label, target, .. } = step;
        if step.row.existing() == Some(&self.row) {
            let message =
                format!("Cannot tell the old object of `{label}` from its new one: they have the same id");
            let hint = format!(
                "apply once with `{label}` retained, which forgets the old one. If that is another object, delete it by hand"
            );
            return (message, hint);
        }
        let (reason, remedy) = if self.is_one_place {
            (
                "may manage different parts of it".to_owned(),
                "set `formwork { distinct = true }` on the one that stays",
            )
        } else {
            (
                format!("the target `{}` may lead to the same place as the other one", target.name),
                "give the two targets different values of `place`, or set `formwork { distinct = true }` on the one that stays",
            )
        };
        let message = format!(
            "Cannot tell whether `{label}` and {} are one object: they have the same id, and {reason}",
            self.name
        );
        let hint = format!(
            "if they are one, run `formwork state rm {label}@{}`; otherwise {remedy} (see `formwork explain {}`)",
            target.name,
            ErrorCode::SharedObject
        );
        (message, hint)
    }
}

/// Whether two rows can have one object of a type. Targets and the platform's objects get their ids from Formwork, and
/// a data source has no object.
pub fn may_be_shared(pinned: &PinnedType) -> bool {
    pinned.capabilities.iam.is_none() && !pinned.kind().only_passes_values() && Law::OneOwner.is_enforced()
}

/// Whether an object is read before its delete although the plan has no baseline for it. If its id does not locate
/// it, its provider would otherwise delete whatever has taken its place, such as a file with other content.
pub(crate) fn confirms_before_delete(progress: &Progress, step: &Step, object: &Object) -> bool {
    let deletes = match step.action {
        Action::Cleanup { .. } => true,
        // Without a guard the object has only just been found, and a read may not show it yet.
        Action::Delete { .. } => step.guard != Guard::None,
        _ => false,
    };
    deletes
        && without_id_suffix(object.native_id.as_str()).is_some()
        && progress
            .pinned(&step.type_name)
            .is_some_and(|pinned| pinned.abilities.plans && may_be_shared(pinned))
}

/// Whether a row still has the object. If all of its rows are deleted at once, each finds the others; only the last
/// one must not forget it.
pub(crate) fn still_has(progress: &Progress, other: &OtherOwner) -> bool {
    let own = progress
        .rows
        .get(&other.row)
        .filter(|row| progress.plan.stacks.iter().any(|stack| stack.id == row.stack));
    own.is_none_or(|row| row.current.as_ref().is_some_and(|object| object.native_id == other.native_id))
}

/// Whether the object of another row is to be deleted as well, so that it does not matter whether it is the same.
pub(crate) fn also_deletes(progress: &Progress, key: TrackKey, row: &RowId) -> bool {
    let deletes = |step: &&Step| {
        if key.undo {
            return step.undo == Undo::DeleteCreated;
        }
        matches!(step.action, Action::Delete { .. })
            && !progress.facts.steps[step.id.index()].forward.is_settled()
    };
    progress.plan.steps.iter().filter(deletes).any(|step| progress.row_id(&step.row) == *row)
}
