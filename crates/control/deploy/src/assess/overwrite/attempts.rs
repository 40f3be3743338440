//! The values that failed operations sent to objects which did not become ready, or whose update got no answer.
//!
//! The row of such an object still has the earlier values. Only the plans of those operations distinguish Formwork's
//! own change from one that was made by hand afterwards.

use crate::prepare::PreparedPlan;
use formwork_core_model::{
    Action, Certainty, Condition, Json, OperationStatus, Path, Planned, Row, RowId, RowRef, Step, Stored,
};
use formwork_planner::{PatchMark, with_values};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::{BTreeMap, BTreeSet};

/// How many of a project's latest operations are searched.
pub(super) const MAX_OPERATIONS: usize = 200;

/// By such a row, the declarations that were sent for it. Those of patches are left out, so that their values are
/// drift. A row with an interrupted patch has an entry too.
pub(super) type Attempts = BTreeMap<RowId, Vec<Planned>>;

/// Collects the declarations that unsuccessful operations sent for the plan's unready and uncertain rows.
///
/// A row has no entry if those operations are not found. Nor has a row whose create never ended: without a
/// response, values that the provider has only normalised would look like changes.
pub(crate) async fn find_attempts(
    services: &Services,
    prepared: &PreparedPlan,
) -> Result<Attempts, ControlError> {
    let is_present = |row: &Row| prepared.live(&row.id).is_some();
    let is_uncertain =
        |row: &Row| row.current.as_ref().is_some_and(|object| object.certainty == Certainty::Uncertain);
    let written: Vec<&Row> = prepared
        .rows
        .iter()
        .filter(|row| (row.is_unready() || is_uncertain(row)) && is_present(row))
        .collect();
    let mut attempts = Attempts::new();
    let is_reconcile = prepared.overwrite_consent.as_ref().is_some_and(|consent| consent.is_reconcile);
    for row in &prepared.rows {
        let (true, Some(intent)) = (is_reconcile && is_present(row), &row.intent) else { continue };
        let Some(plan) = services.reader.plan(&intent.operation).await? else { continue };
        if plan.step(intent.step).is_some_and(|step| is_new_patch(step, row)) {
            attempts.insert(row.id.clone(), Vec::new());
        }
    }
    if written.is_empty() {
        return Ok(attempts);
    }
    let mut created = BTreeSet::new();
    let latest = services.reader.latest_operations(&prepared.plan.project, None, MAX_OPERATIONS).await?;
    for record in latest.into_iter().filter_map(|(_, record)| record.ok()) {
        let is_related = written.iter().any(|row| record.stacks.contains(&row.stack));
        if record.status == OperationStatus::Succeeded || !is_related {
            continue;
        }
        let Some(plan) = services.reader.plan(&record.id).await? else { continue };
        for step in &plan.steps {
            if let (Some(row), Some(after)) = (written.iter().find(|row| writes(step, row)), &step.after) {
                let sent = attempts.entry(row.id.clone()).or_default();
                if !(is_reconcile && is_new_patch(step, row)) {
                    sent.push(after.clone());
                }
                if step.action != Action::Update && step.when == Condition::Always {
                    created.insert(&row.id);
                }
            }
        }
    }
    attempts.retain(|row, _| !created.contains(row));
    Ok(attempts)
}

/// The live properties, with each zero that an attempt sent in place of another value and that the read leaves out, as
/// Kubernetes does. A write that succeeds has its response to show that; an attempt has none.
pub(super) fn with_omitted_zeros(live: &Stored, echo: &Stored, sent: &Planned) -> Stored {
    let mut zeros = Vec::new();
    find_omitted_zeros(&Path::root(), [&echo.masked(), &sent.masked(), &live.masked()], &mut zeros);
    with_values(live, &zeros)
}

fn find_omitted_zeros(path: &Path, [before, sent, live]: [&Json; 3], found: &mut Vec<(Path, Stored)>) {
    match (sent, live) {
        (Json::Object(members), Json::Object(_)) => {
            for (name, member) in members {
                find_omitted_zeros(&path.key(name.as_str()), [&before[name], member, &live[name]], found);
            }
        }
        (Json::Array(items), Json::Array(live)) => {
            for (at, (item, live)) in items.iter().zip(live).enumerate() {
                find_omitted_zeros(&path.index(at), [&before[at], item, live], found);
            }
        }
        (_, Json::Null) if is_zero(sent) && !before.is_null() && !is_zero(before) => {
            found.push((path.clone(), Stored::Plain(sent.clone())));
        }
        _ => {}
    }
}

/// Whether a value is `0`, `false` or empty.
fn is_zero(value: &Json) -> bool {
    match value {
        Json::Null => false,
        Json::Bool(flag) => !flag,
        Json::Number(number) => number.as_i64() == Some(0),
        Json::String(text) => text.is_empty(),
        Json::Array(items) => items.is_empty(),
        Json::Object(members) => members.is_empty(),
    }
}

/// Whether a step is that of a patch which the row does not record.
fn is_new_patch(step: &Step, row: &Row) -> bool {
    let mark = PatchMark::from_metadata(&step.metadata);
    mark.is_some() && mark != PatchMark::from_metadata(row.declared_metadata())
}

/// Whether a step creates, updates or replaces the object of this row.
fn writes(step: &Step, row: &Row) -> bool {
    let is_of_row = match &step.row {
        RowRef::Existing(id) => *id == row.id,
        RowRef::New(_) => {
            (&step.stack, &step.type_name, &step.label) == (&row.stack, &row.type_name, &row.label)
        }
    };
    is_of_row && matches!(step.action, Action::Create | Action::Update | Action::Replace)
}
