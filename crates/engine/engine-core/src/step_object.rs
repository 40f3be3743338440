//! Finds the object that a step acts on.

use crate::object_for_step;
use crate::progress::Progress;
use formwork_core_model::{
    Action, Condition, DeletionPolicy, Guard, NativeId, Object, Outcome, Row, Step, StepId,
};

/// The object that a step acts on. `Err` holds the outcome of a step that ends here.
pub(crate) fn of_step(progress: &Progress, step: &Step, row: &Row) -> Result<Option<Object>, Outcome> {
    match &step.action {
        Action::Cleanup { native_id } => {
            let named = match (native_id, &step.when) {
                (Some(native_id), _) => Some(native_id.clone()),
                (None, Condition::Replaced(on)) => progress.facts.deposed_by(*on, &progress.plan),
                (None, _) => None,
            };
            let named = named.or_else(|| row.deposed.last().map(|object| object.native_id.clone()));
            let found = named.and_then(|native_id| object_for_step(row, step, &native_id));
            let Some(object) = found else { return Err(Outcome::NoOp) };
            if step.deletion_policy != DeletionPolicy::Delete {
                return Err(Outcome::Kept { native_id: object.native_id.clone() });
            }
            Ok(Some(object.clone()))
        }
        Action::Delete { replacing } if row.current.is_none() && step.guard == Guard::None => {
            Err(if *replacing { Outcome::NoOp } else { Outcome::Forgotten })
        }
        _ => Ok(row.current.clone()),
    }
}

/// The id of the object that a delete or a cleanup removes.
pub(crate) fn to_delete(progress: &Progress, step: &Step) -> Option<NativeId> {
    let object = of_step(progress, step, progress.row_for(&step.row)?).ok()?;
    object.map(|object| object.native_id)
}

/// The outcome of a cleanup that needs no call regardless of its dependencies, because nothing was
/// replaced or the old object is retained.
pub(crate) fn needless_cleanup(progress: &Progress, step: StepId) -> Option<Outcome> {
    let step = progress.step(step).filter(|step| matches!(step.action, Action::Cleanup { .. }))?;
    if let Condition::Replaced(on) = step.when {
        progress.facts.steps.get(on.index())?.forward.ending()?;
        if !progress.was_replaced(on) {
            return Some(Outcome::NoOp);
        }
    }
    of_step(progress, step, progress.row_for(&step.row)?).err()
}
