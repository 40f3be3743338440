//! Undoes the creates that have replaced something. A plugin that has a record of that puts it back. Any other such object is
//! kept. If it is known to be older than its create, no later apply or destroy deletes it unasked.
//!
//! An undo may end early, and the apply of the earlier source then does the rest. So it marks these rows in their stacks' records.

use crate::records::address::Address;
use crate::records::from_rows::by_id;
use crate::records::stacks::{StackDoc, UndoMarks};
use formwork_core_model::reserved::{IF_EMPTY, REPLACED, UNDO};
use formwork_core_model::{
    Action, Diagnostic, ErrorCode, Json, Object, Observation, Path, Plan, Row, RowId, Step,
};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::steps::{ResourceKey, stack_name};
use formwork_deploy::shared::takeover::Takeover;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use formwork_services::services::loaded;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::Reader;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Whether an object's plugin can put back what its writes have replaced.
pub(crate) fn can_put_back(object: &Object) -> bool {
    !record_of(object).is_null()
}

/// The plugin's record of what an object's writes have replaced, or null.
pub(crate) fn record_of(object: &Object) -> Json {
    let record = object.echo.at(&Path::of([REPLACED])).map(|record| record.masked());
    record.filter(Json::is_object).unwrap_or_default()
}

/// Tells the updates that put something back how far to go, since an object may have been in its earlier state more than once.
pub(crate) fn add_earlier_records<'a>(
    prepared: &mut PreparedPlan,
    earlier: &dyn Fn(&RowId) -> Option<&'a Object>,
) {
    let plan = Arc::make_mut(&mut prepared.plan);
    for step in plan.steps.iter_mut().filter(|step| step.action == Action::Update) {
        if let (Some(response), Some(object)) = (&mut step.puts_back, step.row.existing().and_then(earlier)) {
            response[UNDO] = record_of(object);
        }
    }
    prepared.hash = plan.hash();
}

/// The rows that an earlier undo has marked, and that nothing has written since.
pub(crate) async fn marked_rows(
    reader: &dyn Reader,
    plan: &Plan,
    rows: &[Row],
) -> Result<BTreeSet<RowId>, ControlError> {
    let writes = plan.steps.iter().filter(|step| step.action.has_effect() && step.row.existing().is_some());
    let mut marks = UndoMarks::new();
    for stack in writes.map(|step| &step.stack).collect::<BTreeSet<_>>() {
        if let Some(record) = loaded::record::<StackDoc>(reader, stack.as_str()).await? {
            marks.extend(record.doc.undo_marks);
        }
    }
    let marked = rows.iter().filter(|row| marks.get(&row.id) == Some(&row.generation));
    Ok(marked.map(|row| row.id.clone()).collect())
}

/// Makes the writes of the rows that are `undone` put back what their plugins have replaced.
pub(crate) fn put_back(
    plan: &mut Plan,
    rows: &[Row],
    catalog: &TypeCatalog,
    undone: &dyn Fn(&RowId) -> bool,
) {
    let rows = by_id(rows);
    let row_of = |step: &Step| rows.get(step.row.existing()?).map(|row| &**row);
    let removals = plan.steps.iter().filter(|step| step.action == (Action::Delete { replacing: false }));
    let removed: Vec<&Row> = removals.filter_map(row_of).collect();
    let mut targets = BTreeSet::new();
    for step in plan.steps.iter_mut().filter(|step| step.action == Action::Update || step.deletes_object()) {
        let Some(row) = row_of(step).filter(|row| undone(&row.id)) else { continue };
        let Some(object) = written_object(row, step).filter(|object| can_put_back(object)) else { continue };
        // A privilege that is put back would keep its new role from being deleted.
        if step.deletes_object() && Takeover::is_part_of_any(row, object, &removed, catalog) {
            continue;
        }
        step.puts_back = Some(Box::new(object.echo.masked()));
        targets.insert(step.target.name.clone());
    }
    // A create may find what another step has put back.
    for step in plan.steps.iter_mut().filter(|step| matches!(step.action, Action::Create | Action::Replace)) {
        if targets.contains(&step.target.name) {
            step.puts_back = Some(Box::new(Json::Object(serde_json::Map::new())));
        }
    }
}

/// Lets an undo delete an object with data, such as a table, only if that is still empty at that moment, or is `forced`.
pub(crate) fn delete_only_empty(plan: &mut Plan, forced: &BTreeSet<ResourceKey>, catalog: &TypeCatalog) {
    for step in plan.steps.iter_mut().filter(|step| step.deletes_object()) {
        if catalog.hints().loss_consent(&step.type_name).is_some() && !forced.contains(&step.key()) {
            step.puts_back.get_or_insert_default()[IF_EMPTY] = true.into();
        }
    }
}

fn written_object<'a>(row: &'a Row, step: &Step) -> Option<&'a Object> {
    let Action::Cleanup { native_id: Some(id) } = &step.action else { return row.current.as_ref() };
    row.deposed.iter().chain(&row.current).find(|object| object.native_id == *id)
}

/// The way in which a command confirms the delete of an object that an undo has kept.
#[derive(Clone, Copy)]
pub(crate) enum Confirmation {
    /// An apply has `--force=LABEL`.
    Force,
    /// A destroy selects the resource by its label.
    Query,
}

/// The refusal of a plan that would delete objects which an undo has kept and which existed before their creates, unless the request confirms each.
pub(crate) fn unconfirmed_deletes(
    prepared: &PreparedPlan,
    marked: &BTreeSet<RowId>,
    catalog: &TypeCatalog,
    confirmation: Confirmation,
) -> Option<ControlError> {
    let plan = &*prepared.plan;
    let mut errors = Vec::new();
    for row in prepared.rows.iter().filter(|row| marked.contains(&row.id)) {
        let deletes = |step: &&Step| {
            step.row.existing() == Some(&row.id)
                && matches!(step.action, Action::Delete { replacing: false } | Action::Replace)
        };
        let (Some(step), Some(takeover)) =
            (plan.steps.iter().find(deletes), Takeover::from_row(row, catalog).filter(Takeover::is_certain))
        else {
            continue;
        };
        let is_forced =
            prepared.overwrite_consent.as_ref().is_some_and(|consent| consent.forced.contains(&step.key()));
        if is_forced || matches!(prepared.observed.get(&row.id), Some(Observation::Gone { .. })) {
            continue;
        }
        let label = row.label.as_str();
        let address =
            Address { stack: stack_name(plan, &row.stack), type_name: row.type_name.as_str(), label };
        let is_unique =
            prepared.rows.iter().filter(|other| other.is_live() && other.label == row.label).count() == 1;
        let name = if is_unique { label.to_owned() } else { address.full() };
        let message = format!("The plan deletes `{label}`, which an undo has kept: {}", takeover.reason());
        let error = Diagnostic::error(ErrorCode::InvalidValue, Path::of(["resources", label]), message);
        let hint = match confirmation {
            Confirmation::Force => forget_or_delete(&shell_word(&name)),
            Confirmation::Query => format!(
                "run `formwork state rm {}` to forget the object, or `formwork destroy --query {}` to delete it",
                shell_word(&name),
                shell_word(&query_of(&address))
            ),
        };
        errors.push(error.refined(ErrorCode::CannotBeUndone).hint(hint));
    }
    let message =
        "Decide whether to forget or delete the objects that an undo has kept. Nothing was changed.";
    (!errors.is_empty()).then(|| ControlError::validation(message).with_diagnostics(errors))
}

/// The query that selects one resource.
fn query_of(address: &Address<'_>) -> String {
    let Address { stack, type_name, label } = address;
    let term = |field: &str, value: &str| {
        let is_plain = value.chars().all(|letter| letter.is_alphanumeric() || "-_.:".contains(letter));
        if is_plain { format!("{field}:{value}") } else { format!("{field}:{}", Json::from(value)) }
    };
    [term("stack", stack), term("type", type_name), term("label", label)].join(" ")
}

/// The hint for a kept object. `name` is that of its resource on a command line.
pub(crate) fn forget_or_delete(name: &str) -> String {
    format!("run `formwork state rm {name}` to forget the object, or pass `--force={name}` to delete it")
}
