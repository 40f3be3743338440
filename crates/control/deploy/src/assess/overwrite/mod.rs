//! Finds the changes that were made outside Formwork and that a plan would overwrite.
//!
//! Users see such drift by planning, so it is not an error here. The guard `drift` refuses to start the plan without a
//! flag.

mod attempts;
pub mod lost;
pub mod patches;
pub mod undeclared;

use crate::observe::drift::computed::content_drift;
use crate::observe::drift::read_marks::{has_declared_checksum, is_unwritten, may_be_stale, mixed_parts};
use crate::observe::drift::undeclared::{reverted_drift, shown_changes, unexplained};
use crate::observe::drift::{
    DriftChange, DriftFound, ResourceDrift, describe_drift, drift_with, unabsorbed_drift,
    without_changes_ignored_by, without_shared_values,
};
use crate::observe::drift_check::undeclared_by_row;
use crate::observe::remains;
use crate::prepare::PreparedPlan;
use crate::shared::steps::ResourceKey;
use attempts::{Attempts, find_attempts, with_omitted_zeros};
use formwork_core_model::group::RESOURCES;
use formwork_core_model::{
    Action, Catalog as _, Certainty, DeletionPolicy, IntentKind, Json, Observation, Patch, PatchOp, Path,
    Planned, Row, RowId, RowRef, RowStatus, Step, Stored, StoredLeaf, Unabsorbed, digest_of, same,
};
use formwork_planner::{OwnObjects, UndeclaredChange, appeared, changed_secrets, unabsorbed};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use lost::awaiting_repair;
use patches::add_undone_patches;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Drift that a plan would overwrite.
#[derive(Clone, Debug)]
pub struct Overwrite {
    /// The resource, as the plan names it.
    pub resource: ResourceKey,
    pub drift: ResourceDrift,
    /// Whether a part of it is outside the declaration, so that nothing in the source asks for its loss.
    pub(crate) is_undeclared: bool,
    /// Whether its declaration has changed too, or may have.
    pub is_edited: bool,
    /// The changed parts of an object whose other parts have stayed, as with a grant on all tables.
    pub mixed_parts: Vec<String>,
    /// Whether it may be an older copy of a file, and not an edit.
    pub may_be_stale: bool,
}

impl Overwrite {
    /// Drift within the declaration of a step, without the marks of a read.
    fn new(step: &Step, drift: ResourceDrift, is_edited: bool) -> Self {
        let resource = step.key();
        Self {
            resource,
            drift,
            is_undeclared: false,
            is_edited,
            mixed_parts: Vec::new(),
            may_be_stale: false,
        }
    }
}

/// The drift that a plan would overwrite. Drift is left out if nothing of it would be lost: the plan leaves the
/// object alone, the declaration agrees with the live value, or the change is Formwork's own or nobody's.
pub(crate) async fn find_overwrites(
    services: &Services,
    prepared: &PreparedPlan,
) -> Result<Vec<Overwrite>, ControlError> {
    let attempts = find_attempts(services, prepared).await?;
    // For each row, the steps that write its object.
    let mut effects: BTreeMap<&RowId, Vec<&Step>> = BTreeMap::new();
    let recreated = crate::prepare::relabelled::recreated(prepared);
    for step in &prepared.plan.steps {
        if let RowRef::Existing(row) = &step.row
            && (writes(step) || recreated.contains(&step.id))
        {
            effects.entry(row).or_default().push(step);
        }
    }
    // An import takes the place of an object that is gone.
    for step in &prepared.plan.steps {
        if let (Action::Adopt { .. }, RowRef::Existing(row)) = (&step.action, &step.row) {
            effects.remove(row);
        }
    }
    let mut undeclared = BTreeMap::new();
    if !effects.is_empty() {
        undeclared =
            undeclared_by_row(services, &prepared.plan.project, &prepared.rows, &prepared.observed).await?;
    }
    let mut found = Vec::new();
    for row in &prepared.rows {
        let (Some(steps), Some(seen)) = (effects.get(&row.id), prepared.observed.get(&row.id)) else {
            continue;
        };
        // Values that other resources of the stack have put in the object are not drift.
        let row = &*without_shared_values(services, row, seen, &prepared.rows);
        let changes = undeclared.remove(&row.id).unwrap_or_default();
        if let Some(mut overwrite) = row_overwrite(services, row, seen, steps, &attempts, &changes)
            && narrow_by_marks(services, &mut overwrite, row, steps, prepared)
        {
            prepared.stack_secrets.conceal_drift(&mut overwrite.drift);
            found.push(overwrite);
        }
    }
    let drift = found.iter().map(|overwrite| &overwrite.drift).collect();
    let own = awaiting_repair(services, &prepared.plan.project, &prepared.rows, drift).await?;
    found.retain(|overwrite| !own.contains(&overwrite.drift.row));
    add_undone_patches(services, prepared, &mut found).await?;
    Ok(found)
}

/// The changes of a group's objects that its step would overwrite.
pub fn overwrites_in_group(
    services: &Services,
    step: &Step,
    row: &Row,
    seen: &Observation,
) -> Vec<DriftChange> {
    let found = row_overwrite(services, row, seen, &[step], &Attempts::new(), &[])
        .map(|overwrite| overwrite.drift.found);
    let (Some(DriftFound::Changed(mut changes)), Observation::Present { properties, .. }) = (found, seen)
    else {
        return Vec::new();
    };
    changes.retain(|change| !is_unwritten(properties, &change.path));
    changes
}

/// The part of an object's drift that these steps overwrite, if any. `omitted` is the drift of its undeclared values.
fn row_overwrite(
    services: &Services,
    row: &Row,
    seen: &Observation,
    steps: &[&Step],
    attempts: &Attempts,
    omitted: &[UndeclaredChange],
) -> Option<Overwrite> {
    // The other steps of a replacement only make room for it.
    let replacing = steps.iter().position(|step| step.action == Action::Replace);
    let steps = replacing.map_or(steps, |at| &steps[at..=at]);
    let first = steps.first()?;
    let contents = match seen {
        Observation::Present { properties, .. } => content_drift(services, row, properties, |change| {
            steps.iter().any(|step| change.is_lost_by(step))
        }),
        _ => Vec::new(),
    };
    let lost = lost_values(services, row, seen, first, omitted);
    // Changes that the resource ignores are not drift.
    let seen = &*without_changes_ignored_by(services, first, row, seen);
    let undeclared: Vec<_> =
        reverted_drift(services, first, row, seen).into_iter().map(|property| property.name).collect();
    let mut drift = match drift_with(services, row, seen, removed_values(services, row, seen, &undeclared)) {
        Some(drift) => drift,
        None if contents.is_empty() && lost.is_empty() => return None,
        None => describe_drift(services, row, DriftFound::Changed(Vec::new()))?,
    };
    let mut is_undeclared = false;
    match &mut drift.found {
        DriftFound::Gone if is_expected_to_be_gone(row) => return None,
        DriftFound::Unreadable(_) if is_broken_remainder(row, seen) => return None,
        DriftFound::Changed(_) if leaves_object_behind(first, !undeclared.is_empty()) => return None,
        DriftFound::Changed(changes) => {
            let is_group = services.catalog.is_group(&first.type_name);
            let is_reverted = |change: &DriftChange| {
                undeclared.iter().any(|name| {
                    if is_group {
                        Path::of([RESOURCES, &**name]).contains(&change.path)
                    } else {
                        Path::of([name]) == change.path
                    }
                })
            };
            let is_lost = |change: &DriftChange| {
                !is_group
                    && !stands_for_content(services, row, &change.path)
                    && steps.iter().any(|step| !keeps_live_value(services, step, row, seen, change))
            };
            let is_unfinished_patch = attempts.get(&row.id).is_some_and(Vec::is_empty);
            let is_own = |change: &DriftChange| {
                !is_unfinished_patch && is_own_change(row, seen, &change.path)
                    || is_attempted(services, row, seen, &change.path, attempts)
            };
            // The drift of a group already leaves out the objects that its unfinished runs began to change.
            changes
                .retain(|change| (is_group || !is_own(change)) && (is_reverted(change) || is_lost(change)));
            is_undeclared = !contents.is_empty() || changes.iter().any(is_reverted);
            changes.retain(|change| contents.iter().chain(&lost).all(|other| other.path != change.path));
            changes.extend(contents.into_iter().chain(lost));
            if changes.is_empty() {
                return None;
            }
        }
        DriftFound::Gone | DriftFound::Unreadable(_) => {}
    }
    let is_edited = row.current.as_ref().and_then(|object| first.declares_as_sent(object)) != Some(true);
    Some(Overwrite { is_undeclared, ..Overwrite::new(first, drift, is_edited) })
}

/// The changes of undeclared values that a step loses.
fn lost_values(
    services: &Services,
    row: &Row,
    seen: &Observation,
    step: &Step,
    changes: &[UndeclaredChange],
) -> Vec<DriftChange> {
    let (Some(object), Some(properties)) = (&row.current, seen.properties()) else {
        return Vec::new();
    };
    let is_group = services.catalog.is_group(&object.type_name);
    let unignored = undeclared::unignored(services, step, properties, changes).into_iter();
    let lost = unignored.filter(|change| {
        if is_group {
            undeclared::is_deleted_by(step, change)
        } else {
            undeclared::is_lost_by(step, object, change)
                || undeclared::restores_secret(step, properties, change)
        }
    });
    shown_changes(services, object, properties, lost.cloned().collect())
}

/// The undeclared changes that a plan may undo: those of the `reverted` properties, and the values that have appeared in unset
/// ones. For a group, all.
fn removed_values(
    services: &Services,
    row: &Row,
    seen: &Observation,
    reverted: &[Arc<str>],
) -> Vec<UndeclaredChange> {
    let (Some(object), Some(properties)) = (&row.current, seen.properties()) else {
        return Vec::new();
    };
    let Some(rules) =
        services.catalog.get(&object.type_name).filter(|_| !services.catalog.is_group(&object.type_name))
    else {
        return unexplained(services, row, properties, &OwnObjects::default());
    };
    let change = |name: &Arc<str>| {
        let path = Path::of([&**name]);
        let [was, is] = [&object.echo, properties].map(|state| state.at(&path).unwrap_or_default().masked());
        UndeclaredChange { path, was, is }
    };
    reverted.iter().chain(appeared(rules.schema(), object, properties)).map(change).collect()
}

/// Whether a path is that of an undeclared content attribute, which has its own rule for a loss.
fn stands_for_content(services: &Services, row: &Row, path: &Path) -> bool {
    let content = services.catalog.hints().content_attribute(row.type_name.as_str());
    content.is_some_and(|content| Path::of([content.attribute.as_str()]) == *path)
        && row.current.as_ref().is_some_and(|object| object.sent.at(path).is_none())
}

/// Corrects an overwrite by the marks of the object's read, or by its remains. Returns whether any of it is left.
fn narrow_by_marks(
    services: &Services,
    overwrite: &mut Overwrite,
    row: &Row,
    steps: &[&Step],
    prepared: &PreparedPlan,
) -> bool {
    let found = &mut overwrite.drift.found;
    let live = match (prepared.observed.get(&row.id), prepared.remains.get(&row.id), &row.current) {
        (Some(Observation::Present { properties, .. }), ..) => properties,
        (_, Some(left), Some(object)) => {
            let changes = remains::changes(left, &object.sent);
            if !changes.is_empty() {
                *found = DriftFound::Changed(changes);
            }
            left
        }
        _ => return true,
    };
    overwrite.mixed_parts = mixed_parts(live);
    overwrite.may_be_stale = may_be_stale(live);
    let DriftFound::Changed(changes) = found else { return !is_unwritten(live, &Path::root()) };
    let is_declared = |path: &Path| {
        steps.iter().any(|step| has_declared_checksum(live, path, step, &prepared.secrets, &services.key))
    };
    changes.retain(|change| !is_unwritten(live, &change.path) && !is_declared(&change.path));
    !changes.is_empty()
}

/// Whether a live value may be that of a write which failed to become ready, or got no answer.
fn is_attempted(
    services: &Services,
    row: &Row,
    seen: &Observation,
    path: &Path,
    attempts: &Attempts,
) -> bool {
    let (Some(object), Some(properties)) = (&row.current, seen.properties()) else {
        return false;
    };
    let (Some(sent), Some(rules)) = (attempts.get(&row.id), services.catalog.get(&object.type_name)) else {
        return row.is_unready();
    };
    // An attempt explains the live value if its own value was secret or unknown, or does not differ.
    let explains = |after: &Planned| {
        let live = with_omitted_zeros(properties, &object.echo, after);
        let open = unabsorbed(rules.schema(), rules.capabilities(), object, &live, after);
        after.at(path).is_some_and(|value| value.as_plain().is_none())
            || open.iter().all(|property| Path::of([&property.name]) != *path)
    };
    sent.iter().any(explains)
}

/// Whether a step keeps a drifted property's live value. False if that cannot be determined, as for a secret.
fn keeps_live_value(
    services: &Services,
    step: &Step,
    row: &Row,
    seen: &Observation,
    change: &DriftChange,
) -> bool {
    let (Action::Update | Action::Replace, Some(after)) = (&step.action, &step.after) else {
        return false;
    };
    if let (Some(object), Observation::Present { properties, .. }) = (&row.current, seen)
        && let Some(rules) = services.catalog.get(&object.type_name)
        && let Some(secret) = changed_secrets(rules.schema(), object, properties)
            .iter()
            .find(|secret| secret.path == change.path)
    {
        return crate::observe::drift::keeps_secret(step, properties, secret);
    }
    let Some(declared) = after.at(&change.path) else {
        return change.is.as_ref().is_none_or(Json::is_null) || leaves_to_provider(step, &change.path);
    };
    // A property that once held a secret is observed only as a digest, even if it is now plain.
    if let (Some(declared), Observation::Present { properties, .. }) = (declared.as_plain(), seen)
        && let Some(Stored::Leaf(StoredLeaf::Digest(digest))) = properties.at(&change.path)
    {
        return digest == digest_of(&services.key, declared);
    }
    let Some(Unabsorbed::Changed(open)) = unabsorbed_drift(services, step, row, seen) else { return true };
    open.iter().all(|property| Path::of([&property.name]) != change.path)
}

/// Whether an update leaves a property that is no longer declared as it is.
fn leaves_to_provider(step: &Step, path: &Path) -> bool {
    step.action == Action::Update
        && final_patch(step).is_some_and(|patch| patch.iter().all(|change| !path.contains(&change.path)))
}

/// The property changes of a step, if they are already known at plan time.
fn final_patch(step: &Step) -> Option<&[PatchOp]> {
    if let Patch::Final(patch) = &step.patch { Some(patch) } else { None }
}

/// Whether a step overwrites the object of its row.
fn writes(step: &Step) -> bool {
    matches!(step.action, Action::Create | Action::Update | Action::Replace | Action::Delete { .. })
        && !step.recreates_lost()
}

/// Whether an interrupted operation was deleting the object, or it is the remains of a failed create.
fn is_expected_to_be_gone(row: &Row) -> bool {
    row.intent.as_ref().is_some_and(|intent| intent.kind == IntentKind::Delete)
        || row.current.as_ref().is_some_and(|object| object.certainty == Certainty::Tainted)
}

/// Whether a failed create has left an object that its provider, although reachable, cannot even read.
fn is_broken_remainder(row: &Row, seen: &Observation) -> bool {
    matches!(seen, Observation::Failed { unreachable: false, .. })
        && row.status == RowStatus::Failed
        && row.current.as_ref().is_some_and(|object| object.certainty == Certainty::Tainted)
}

/// Whether a replacement retains the old object with its drift, and the drift is not what causes it.
fn leaves_object_behind(step: &Step, has_undeclared_drift: bool) -> bool {
    step.action == Action::Replace
        && step.deletion_policy == DeletionPolicy::Retain
        && !has_undeclared_drift
        && final_patch(step)
            .is_some_and(|patch| patch.iter().all(|operation| !(operation.drift && operation.immutable)))
}

/// Whether a live value is the one that an interrupted update sent.
fn is_own_change(row: &Row, seen: &Observation, path: &Path) -> bool {
    let (Some(intent), Observation::Present { properties, .. }) = (&row.intent, seen) else { return false };
    let [sent, live] =
        [&intent.sent, properties].map(|value| value.at(path).unwrap_or_default().comparable());
    intent.kind == IntentKind::Update && same(&sent, &live)
}
