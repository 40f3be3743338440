//! Refuses a plan that gives a resource another label, stack or target and also overwrites a value whose changes the
//! resource has ignored so far (INV-37).
//!
//! The new declaration may lack an ignored path by accident: nobody copied the path, or the declaration was written for
//! another object.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_core_model::{
    Action, Diagnostic, Diagnostics, ErrorCode, Json, Lifecycle, Metadata, Observation, Patch, Path,
    PinnedType, Row, RowId, Step, same,
};
use formwork_planner::IgnoredChanges;
use formwork_services::error::ControlError;
use std::collections::{HashMap, HashSet};

/// Checks the update of each resource that the plan renames or moves.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let prepared = context.prepared;
    let steps = &context.plan.steps;
    let renames = steps.iter().filter(|step| matches!(step.action, Action::Rename { .. }));
    let moved: HashSet<&RowId> = renames.filter_map(|step| step.row.existing()).collect();
    if moved.is_empty() {
        return Ok(());
    }
    let rows: HashMap<&RowId, &Row> =
        prepared.rows.iter().filter(|row| moved.contains(&row.id)).map(|row| (&row.id, row)).collect();
    let mut found = Diagnostics::default();
    for step in steps.iter().filter(|step| step.action == Action::Update) {
        let Some(row) = step.row.existing().and_then(|id| rows.get(id)) else { continue };
        let Some(pinned) = context.plan.types.get(&step.type_name) else { continue };
        if let Some(path) = overwritten_path(step, row, prepared.observed.get(&row.id), pinned) {
            found.push(refusal(step, row, &path));
        }
    }
    assessment.report(&found);
    Ok(())
}

/// A path at which an update changes a value that its row ignores.
fn overwritten_path(step: &Step, row: &Row, seen: Option<&Observation>, pinned: &PinnedType) -> Option<Path> {
    let object = row.current.as_ref()?;
    let after = step.after.as_ref()?;
    let property = Path::of([Lifecycle::PROPERTY]);
    let sent_paths = object.sent.at(&property).map(|paths| paths.masked());
    let stored = ignored(row.declared_metadata(), sent_paths.as_ref(), pinned)?;
    let declared_paths = after.at(&property).map(|paths| paths.masked());
    let own_paths = &step.metadata.lifecycle().ignore_changes;
    let stored_paths = &row.declared_metadata().lifecycle().ignore_changes;
    if sent_paths == declared_paths && stored_paths.iter().all(|path| own_paths.contains(path)) {
        return None;
    }
    let declared = ignored(&step.metadata, declared_paths.as_ref(), pinned);
    let live = seen.and_then(Observation::properties).unwrap_or(&object.echo);

    // Compare the object as the update leaves it (`updated`) with the same under the old ignored paths (`kept`).
    let schema = &*pinned.schema;
    let updated = match &declared {
        Some(declared) => declared.planned_with_live(schema, after, live),
        None => after.clone(),
    };
    let kept = stored.planned_with_live(schema, &updated, live);
    let mut secrets = stored.secrets_in(schema, &object.sent);
    if let Some(declared) = &declared {
        let still_ignored = declared.secrets_in(schema, &object.sent);
        secrets.retain(|secret| !still_ignored.contains(secret));
    }
    let differs = |path: &Path| {
        let one = updated.at(path).map_or_default(|value| value.masked());
        let other = kept.at(path).map_or_default(|value| value.masked());
        !same(&one, &other)
    };

    if let Patch::Final(patch) = &step.patch {
        // Masked secrets all look the same, but a patch has one only if it changes.
        let has_secret =
            |path: &Path| secrets.iter().any(|secret| path.contains(secret) || secret.contains(path));
        return patch.iter().map(|change| change.path.clone()).find(|path| differs(path) || has_secret(path));
    }
    let mut properties = schema.properties.keys().map(|name| Path::of([name]));
    properties.find(differs).or_else(|| secrets.first().cloned())
}

/// The ignored paths in a declaration's metadata or, failing that, the paths `sent` to a provider that plans.
fn ignored(metadata: &Metadata, sent: Option<&Json>, pinned: &PinnedType) -> Option<IgnoredChanges> {
    match IgnoredChanges::from_metadata(metadata) {
        None if pinned.abilities.plans => IgnoredChanges::of_provider(sent?),
        own => own,
    }
}

fn refusal(step: &Step, row: &Row, path: &Path) -> Diagnostic {
    let label = &step.label;
    let change = if row.label == *label { "moves".to_owned() } else { format!("takes over `{}`", row.label) };
    let message =
        format!("`{label}` {change}, and would overwrite a value in `{path}` that is ignored so far");
    Diagnostic::step_error(step, ErrorCode::ProtectedResource, message)
        .hint("keep its ignored paths for this apply; to set the declared value, remove them in the next")
}
