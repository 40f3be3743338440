//! The drift that a plan would overwrite.

use super::FormaPlanner;
use super::plan::PreparedForma;
use crate::deploy::outdated;
use crate::{ControlError, DriftChange, DriftFound, ResourceDrift};
use formwork_forma_model::{Forma, stack_id};
use formwork_model::{
    Action, Catalog as _, Diagnostic, DiagnosticCode, Diagnostics, Json, Observation, Path, Plan, Row, RowId,
    RowRef, Step, Stored, StoredLeaf, Unabsorbed, WireCode, as_text, digest_of,
};
use std::collections::BTreeMap;

impl FormaPlanner {
    /// The drift that a plan would overwrite. Drift is left out if the plan does not change the object, or keeps the
    /// drifted property's live value: the forma already agrees with it.
    pub(super) fn overwritten_drift(
        &self,
        plan: &Plan,
        rows: &[Row],
        observed: &BTreeMap<RowId, Observation>,
    ) -> Vec<ResourceDrift> {
        let mut effects: BTreeMap<&RowId, Vec<&Step>> = BTreeMap::new();
        for (row, step) in plan.steps.iter().filter_map(|step| Some((overwrites(step)?, step))) {
            effects.entry(row).or_default().push(step);
        }
        let touched = rows.iter().filter_map(|row| Some((row, effects.get(&row.id)?)));
        let drifted = touched.filter_map(|(row, steps)| self.overwritten(row, observed.get(&row.id)?, steps));
        drifted.collect()
    }

    /// Fails if the apparent drift may come from another operation that has run since the rows were read.
    ///
    /// # Errors
    /// `OPERATION_IN_PROGRESS` if it still runs, `PLAN_OUTDATED` if it has ended.
    pub(super) async fn demand_no_concurrent_operation(
        &self,
        made: &PreparedForma,
    ) -> Result<(), ControlError> {
        if made.drift.is_empty() {
            return Ok(());
        }
        let planned: BTreeMap<_, _> =
            made.prepared.rows.iter().map(|row| (&row.id, row.generation)).collect();
        for stack in &made.prepared.plan.stacks {
            self.deployer.demand_idle(&stack.id).await?;
            let rows = self.reader.rows(&stack.id).await?;
            if rows.iter().any(|row| planned.get(&row.id).is_some_and(|before| *before != row.generation)) {
                return Err(outdated("A stack"));
            }
        }
        Ok(())
    }

    /// The part of an object's drift that these steps overwrite, if any.
    fn overwritten(&self, row: &Row, seen: &Observation, steps: &[&Step]) -> Option<ResourceDrift> {
        let mut drift = self.deployer.row_drift(row, seen)?;
        // The difference is our own update, whose rollout failed. The next one is probably the fix.
        if row.is_unready() && matches!(drift.found, DriftFound::Changed(_)) {
            return None;
        }
        // If the provider does the planning, a replacement that declares the live value keeps it, as an update does.
        let plans = self.catalog.get(&row.type_name).is_some_and(|rules| rules.abilities().plans);
        let replacing = steps.iter().position(|step| plans && step.action == Action::Replace);
        let steps = replacing.map_or(steps, |at| &steps[at..=at]);
        if let DriftFound::Changed(changes) = &mut drift.found
            && (replacing.is_some() || steps.iter().all(|step| step.action == Action::Update))
        {
            changes.retain(|change| steps.iter().any(|step| !self.keeps_live_value(step, row, seen, change)));
            if changes.is_empty() {
                return None;
            }
        }
        Some(drift)
    }

    /// Whether a step keeps a drifted property's live value. False if that cannot be determined, as for a secret.
    fn keeps_live_value(&self, step: &Step, row: &Row, seen: &Observation, change: &DriftChange) -> bool {
        let Some(after) = &step.after else { return false };
        let Some(declared) = after.at(&change.path) else {
            return change.is.as_ref().is_none_or(Json::is_null);
        };
        // A property that once held a secret is observed only as a digest, even if it is now plain.
        if let (Some(declared), Observation::Present { properties, .. }) = (declared.as_plain(), seen)
            && let Some(Stored::Leaf(StoredLeaf::Digest(digest))) = properties.at(&change.path)
        {
            return digest == digest_of(&self.key, declared);
        }
        let Some(Unabsorbed::Changed(open)) = self.deployer.unabsorbed(step, row, seen) else { return true };
        open.iter().all(|property| Path::of([&property.name]) != change.path)
    }
}

/// Rejects a plan that would overwrite drift, and reports each change at its source location.
///
/// # Errors
/// `DRIFTED`.
pub(super) fn demand_no_drift(forma: &Forma, prepared: &PreparedForma) -> Result<(), ControlError> {
    let drift = &prepared.drift;
    if drift.is_empty() {
        return Ok(());
    }
    let named: Vec<String> =
        drift.iter().map(|it| format!("{} ({})", it.logical_id, it.resource_type)).collect();
    let message = format!(
        "{} resource(s) changed since they were last applied: {}. Absorb the changes into the forma, or \
         overwrite them with --force.",
        named.len(),
        named.join(", "),
    );
    let mut found = Diagnostics::default();
    for drift in drift {
        let at = declared_at(forma, &prepared.prepared.plan, &prepared.prepared.rows, drift);
        for (path, message) in drift_messages(drift) {
            let path = path.map_or_else(|| at.clone(), |path| at.key("Properties").join(path));
            let place = forma.source_map.place(&path);
            let error = Diagnostic::error(DiagnosticCode::Drifted, path, message).at(place);
            let same = if forma.properties.is_empty() { "" } else { " with the same variables" };
            found.push(error.hint(format!(
                "`drift --absorb`{same} writes the change into the forma, `--force` overwrites it"
            )));
        }
    }
    Err(ControlError::new(WireCode::Drifted, message).with_diagnostics(found.errors().cloned()))
}

/// The path of a drifted resource's declaration; the root if it is no longer declared.
fn declared_at(forma: &Forma, plan: &Plan, rows: &[Row], drift: &ResourceDrift) -> Path {
    let is_its = |row: &&Row| row.has(&drift.resource_type, &drift.physical_resource_id);
    let Some(row) = rows.iter().find(is_its) else { return Path::root() };
    let is_it = |resource: &&formwork_forma_model::Resource| {
        let labels = std::iter::once(&resource.label).chain(&resource.alias);
        stack_id(&plan.project, &resource.stack) == row.stack
            && resource.type_name == row.type_name
            && labels.into_iter().any(|label| *label == row.label)
    };
    forma.resources.iter().find(is_it).map(|resource| resource.path.clone()).unwrap_or_default()
}

/// The messages for an object's drift, each with its property's path if it has one.
fn drift_messages(drift: &ResourceDrift) -> Vec<(Option<&Path>, String)> {
    let label = &drift.logical_id;
    match &drift.found {
        DriftFound::Changed(changes) => changes.iter().map(|change| change_message(label, change)).collect(),
        DriftFound::Gone => vec![(None, format!("`{label}` was deleted since it was last applied"))],
        DriftFound::Unreadable(why) => {
            vec![(
                None,
                format!("cannot tell whether `{label}` was changed since it was last applied: {why}"),
            )]
        }
    }
}

fn change_message<'d>(
    label: &str,
    DriftChange { path, was, is }: &'d DriftChange,
) -> (Option<&'d Path>, String) {
    let (was, is) = (in_words(was.as_ref()), in_words(is.as_ref()));
    (Some(path), format!("`{label}.{path}` was changed since it was last applied: {was} → {is}"))
}

fn in_words(value: Option<&Json>) -> String {
    match value {
        None => "nothing".to_owned(),
        Some(Json::String(text)) => format!("\"{text}\""),
        Some(value) => as_text(value),
    }
}

/// The row whose object a step overwrites.
fn overwrites(step: &Step) -> Option<&RowId> {
    let RowRef::Existing(row) = &step.row else { return None };
    let writes =
        matches!(step.action, Action::Create | Action::Update | Action::Replace | Action::Delete { .. });
    writes.then_some(row)
}
