//! One object, one owner: no delete is sent for an object that a remaining resource also has.
//!
//! The engine enforces this before each delete, because a create may return an object that exists. This check tells the
//! user what is already known, and refuses the plans that the engine could stop only halfway.
//!
//! To forget an object is to remove its row without deleting the object.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::shared::steps::rows_with;
use formwork_core_model::{
    Action, Catalog, Condition, DeletionPolicy, Diagnostic, Diagnostics, ErrorCode, Json, Object, Path, Plan,
    Row, RowId, Step, TargetName, TypeName,
};
use formwork_engine_core::{OtherOwner, may_be_shared, object_for_step};
use formwork_planner::ObjectName;
use formwork_services::error::ControlError;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The actor that plugins see in the reads of this check.
const ACTOR: &str = "agent:plan";

/// How many objects are looked up at once.
const PARALLEL: usize = 256;

/// A step that certainly deletes an object.
struct Deletion<'p> {
    step: &'p Step,
    row: &'p Row,
    object: &'p Object,
}

/// Adds a warning for each object that is only forgotten, because another resource has it.
///
/// Refuses the plan if that is uncertain, if the other resource retains it, or if a replacement deletes an object that
/// another resource is about to create.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { prepared, caller, assessor, .. } = *context;
    let deletions = deletions(&prepared.plan, &prepared.rows);
    if deletions.is_empty() {
        return Ok(());
    }
    let search =
        assessor.engine.owner_search(Arc::clone(&prepared.plan), ACTOR.into(), caller.reach().await?);
    let mut owners = Vec::with_capacity(deletions.len());
    for batch in deletions.chunks(PARALLEL) {
        let searches: Vec<_> = batch
            .iter()
            .map(|deletion| search.find(deletion.row, deletion.step.id, &deletion.object.native_id))
            .collect();
        // A search that fails proves nothing, and the engine repeats it before the delete.
        owners.extend(join_all(searches).await.into_iter().map(Result::unwrap_or_default));
    }
    caller.hide_owner_names(&mut owners).await?;
    assessment.report(&judge(&prepared.plan, &deletions, &owners, &*assessor.services.catalog));
    Ok(())
}

/// The unconditional deletes of objects that another resource may also have.
fn deletions<'p>(plan: &'p Plan, rows: &'p [Row]) -> Vec<Deletion<'p>> {
    let deletes = |step: &&Step| {
        step.deletes_object()
            && step.when == Condition::Always
            && step.deletion_policy == DeletionPolicy::Delete
            && plan.types.get(&step.type_name).is_some_and(may_be_shared)
    };
    let steps: Vec<&Step> = plan.steps.iter().filter(deletes).collect();
    if steps.is_empty() {
        return Vec::new();
    }
    let rows: BTreeMap<&RowId, &Row> = rows.iter().map(|row| (&row.id, row)).collect();
    let deletion = |step: &'p Step| {
        let row = *rows.get(step.row.existing()?)?;
        let object = match &step.action {
            Action::Cleanup { native_id } => object_for_step(row, step, native_id.as_ref()?),
            _ => row.current.as_ref(),
        };
        Some(Deletion { step, row, object: object? })
    };
    steps.into_iter().filter_map(deletion).collect()
}

/// Reports a warning or an error for each deleted object that has other owners. `owners` lists those for each deletion,
/// in the same order.
fn judge(
    plan: &Plan,
    deletions: &[Deletion<'_>],
    owners: &[Vec<OtherOwner>],
    catalog: &dyn Catalog,
) -> Diagnostics {
    let leaving = rows_with(plan, |step| match step.action {
        Action::Delete { .. } | Action::Replace => step.when == Condition::Always,
        _ => step.action == Action::Forget,
    });
    let retained = rows_with(plan, |step| {
        step.action == Action::Forget && step.deletion_policy == DeletionPolicy::Retain
    });
    let mut creates = Creates { plan, by_name: BTreeMap::new() };
    let mut found = Diagnostics::default();
    for (deletion, owners) in deletions.iter().zip(owners) {
        let step = deletion.step;
        let label = &deletion.step.label;
        let error = |message: String| Diagnostic::step_error(step, ErrorCode::SharedObject, message);
        let mut staying = owners.iter().filter(|owner| !leaving.contains(&owner.row));
        let diagnostic = if let Some(owner) = staying.clone().find(|owner| owner.is_certain) {
            let message =
                format!("`{label}` is only forgotten, and not deleted: {} has the same object", owner.name);
            Diagnostic::step_warning(step, ErrorCode::SharedObject, message)
        } else if let Some(owner) = staying.next() {
            let (message, hint) = owner.doubt(step);
            error(message).hint(hint)
        } else if let Some(owner) =
            owners.iter().find(|owner| owner.is_certain && retained.contains(&owner.row))
        {
            error(format!("Cannot delete `{label}`: {} has the same object, and retains it", owner.name))
                .hint(format!("run `formwork state rm {label}` first"))
        } else if let Some(create) = creates.of_the_same_object(deletion, catalog) {
            let other = &create.label;
            error(format!("Replacing `{label}` would delete `{}`, which `{other}` now declares", deletion.object.native_id))
                .hint(format!(
                    "apply the whole stack with `--mode reconcile` and without an `alias` on either, which moves the \
                     object to `{other}`"
                ))
        } else {
            continue;
        };
        found.push(diagnostic);
    }
    found
}

/// Steps by their target and the name of the object that they create.
type StepsByName<'p> = BTreeMap<(&'p TargetName, String), Vec<&'p Step>>;

/// The creates of a plan, indexed on demand by the properties that name the objects of a type.
struct Creates<'p> {
    plan: &'p Plan,
    by_name: BTreeMap<(TypeName, Vec<Path>), StepsByName<'p>>,
}

impl<'p> Creates<'p> {
    /// Another resource's create of the object that a delete-first replacement deletes. No row has the new object yet
    /// when that delete is sent, so the engine cannot know.
    fn of_the_same_object(&mut self, deletion: &Deletion<'p>, catalog: &dyn Catalog) -> Option<&'p Step> {
        let Deletion { step, object, .. } = *deletion;
        if step.action != (Action::Delete { replacing: true }) {
            return None;
        }
        let name = ObjectName::from_object(&*catalog.get(&object.type_name)?, object)
            .filter(|name| name.is_unique)?;
        let plan = self.plan;
        let key = (object.type_name.clone(), name.paths);
        let steps = self.by_name.entry(key).or_insert_with_key(|(type_name, paths)| {
            let mut steps = StepsByName::new();
            let creates =
                plan.steps.iter().filter(|step| matches!(step.action, Action::Create | Action::Replace));
            for create in creates.filter(|step| step.type_name == *type_name && !step.recreates_lost()) {
                let value = |path: &Path| {
                    create.after.as_ref()?.at(path).map_or(Some(Json::Null), |value| value.comparable())
                };
                if let Some(values) = ObjectName::values_at(paths, value) {
                    steps.entry((&create.target.name, values)).or_default().push(create);
                }
            }
            steps
        });
        steps.get(&(&object.target.name, name.values))?.iter().copied().find(|create| create.row != step.row)
    }
}
