//! Turns the answers of a group's plugin into the steps of a plan. No I/O.

use crate::records::stacks::settings::planned_stack;
use formwork_core_model::group::RESOURCES;
use formwork_core_model::reserved::BASELINE;
use formwork_core_model::{
    Cause, EditRole, ErrorCode, Label, OMITTED_SECRETS, Object, Path, Row, Secret, Step, Stored,
};
use formwork_deploy::prepare::PreparedPlan;
use formwork_engine::EditAnswer;
use formwork_planner::{RowEdit, add_edit};
use formwork_plugin::Private;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use indexmap::IndexMap;
use std::sync::Arc;

/// One row of an edit.
pub(super) struct EditedRow<'a> {
    pub(crate) stack: &'a str,
    pub(crate) label: &'a Label,
    /// `None` if it is new.
    pub(super) row: Option<&'a Row>,
    /// Its new object with the private bytes, if it gets one.
    pub(super) outcome: Option<(Object, Private)>,
    pub(super) role: EditRole,
    pub(super) cause: String,
}

impl<'a> EditedRow<'a> {
    /// A stored row that keeps its object.
    pub(super) fn new(stack: &'a str, row: &'a Row, role: EditRole, cause: String) -> Self {
        Self { stack, label: &row.label, row: Some(row), outcome: None, role, cause }
    }

    /// Adds its step to a plan. For a new row, the plan must have the rows of its stack.
    pub(super) fn add_to<'p>(self, prepared: &'p mut PreparedPlan, catalog: &TypeCatalog) -> &'p mut Step {
        let Self { stack, label, row, outcome, role, cause } = self;
        let PreparedPlan { plan, rows, attachments, .. } = prepared;
        let plan = Arc::make_mut(plan);
        let stack = planned_stack(plan, stack).id.clone();
        let before = row.and_then(|row| row.current.as_ref());
        let neighbours: Vec<Row> =
            rows.iter().filter(|other| other.stack == stack && other.label == *label).cloned().collect();
        let object = outcome.as_ref().map(|(object, _)| object).or(before);
        let edit = RowEdit { row, stack: &stack, label, object, neighbours: &neighbours };
        let step = add_edit(plan, edit, role, catalog);
        step.cause = Cause::new(cause, None);
        // Rules read the objects of a group from its response, and a plain resource from its declaration.
        if step.edit_role() != Some(&EditRole::Follows) {
            step.before = if catalog.is_group(&step.type_name) {
                before.map(|group| group.echo.clone())
            } else {
                object.map(|object| object.sent.clone())
            };
        }
        if let Some((object, private)) = outcome {
            attachments.edited.insert(step.id, object);
            attachments.private_bytes.insert(step.id, Secret::new(private.expose().to_vec()));
        }
        if let Some(row) = row.filter(|row| rows.iter().all(|known| known.id != row.id)) {
            rows.push(row.clone());
        }
        step
    }
}

/// The [`BASELINE`] of a group's objects after an edit, under their new addresses.
fn applied_contents(
    group: &Object,
    answer: &EditAnswer,
    origin: Option<&Stored>,
) -> IndexMap<Arc<str>, Stored> {
    let members_of = |response: &Stored, name: &str| {
        response.at(&Path::of([name])).and_then(|value| value.members()).unwrap_or_default()
    };
    let prefix = |address: &str| format!("{}/", Path::of([RESOURCES, address]).pointer());
    let mut contents = IndexMap::new();
    for (address, _) in members_of(&answer.properties, RESOURCES) {
        let (response, old) = match answer.edited.moved.get(&*address) {
            Some(from) => (origin, prefix(from.as_str())),
            None => (Some(&group.echo), prefix(&address)),
        };
        let Some(response) = response else { continue };
        for (pointer, applied) in members_of(response, BASELINE) {
            if let Some(attribute) = pointer.strip_prefix(old.as_str()) {
                contents.insert(Arc::from(format!("{}{attribute}", prefix(&address))), applied);
            }
        }
    }
    contents
}

/// A group's object and private bytes after an edit. `origin` has the last response of the group that moved objects come
/// from.
///
/// An object keeps its entry of the last response: drift is measured against that, and it conceals the secrets that only its
/// operation knew.
pub(super) fn edited_group(
    group: &Object,
    answer: &EditAnswer,
    origin: Option<&Stored>,
) -> Result<(Object, Private), ControlError> {
    let private = answer.private.clone().ok_or_else(|| {
        ControlError::new(ErrorCode::InternalError, "The plugin has returned no state for the edited call.")
    })?;
    let objects_at = |root: &Path| {
        let members = answer.properties.at(root).and_then(|objects| objects.members()).unwrap_or_default();
        let entry = |(address, new): (Arc<str>, Stored)| {
            let old = match answer.edited.moved.get(&*address) {
                Some(from) => origin.and_then(|response| response.at(&root.key(from.as_str()))),
                None => group.echo.at(&root.key(Arc::clone(&address))),
            };
            (address, old.unwrap_or(new))
        };
        members.into_iter().map(entry).collect::<IndexMap<_, _>>()
    };
    // The plugin's marks, whose names begin with `$`, may name addresses.
    let member = |(name, new): (Arc<str>, Stored)| {
        let old =
            if name.starts_with('$') { None } else { group.echo.at(&Path::root().key(Arc::clone(&name))) };
        (name, old.unwrap_or(new))
    };
    let mut members: IndexMap<_, _> =
        answer.properties.members().unwrap_or_default().into_iter().map(member).collect();
    members.insert(RESOURCES.into(), Stored::object(objects_at(&Path::of([RESOURCES]))));
    let contents = applied_contents(group, answer, origin);
    if !contents.is_empty() {
        members.insert(BASELINE.into(), Stored::object(contents));
    }
    let omitted = objects_at(&Path::of([OMITTED_SECRETS, RESOURCES]));
    if omitted.is_empty() {
        members.shift_remove(OMITTED_SECRETS);
    } else {
        let omitted = IndexMap::from([(Arc::from(RESOURCES), Stored::object(omitted))]);
        members.insert(OMITTED_SECRETS.into(), Stored::object(omitted));
    }
    let object = Object {
        native_id: answer.native_id.clone(),
        echo: Stored::object(members),
        observed: None,
        drifted_since: None,
        ..group.clone()
    };
    Ok((object, private))
}
