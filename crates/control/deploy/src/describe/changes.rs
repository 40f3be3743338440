//! Turns the steps of a plan into the changes that users see, one for each resource.

use super::details::{ChangeDetails, PropertyChange, checkout, shown_action};
use crate::observe::drift::{ResourceDrift, unabsorbed_drift};
use crate::prepare::PreparedPlan;
use crate::terraform::steps::note_on_edited_code;
use formwork_api::PlanDiff;
use formwork_core_model::target::is_target;
use formwork_core_model::{
    Action, Catalog as _, Cause, DeletionPolicy, EditRole, Guard, InstanceKey, Json, NativeId, Observation,
    Plan, Row, RowId, RowRef, SourceRange, StackId, Step, StepId, Stored, TypeName, Unabsorbed,
    WriteOnlyRule,
};
use formwork_planner::ReferenceNames;
use formwork_services::services::Services;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The change to one resource.
#[derive(Clone, Debug)]
pub struct PlanChange {
    /// Its stack.
    pub stack: StackId,
    /// Its logical id.
    pub logical_id: String,
    /// Its type.
    pub resource_type: TypeName,
    /// `create`, `update`, `replace`, `adopt`, `delete`, `no-op`, `replace-cleanup` or `replace-retained`.
    pub action: &'static str,
    /// Its object, where there is one.
    pub physical_resource_id: Option<NativeId>,
    /// The properties compared; none for a delete.
    pub diff: Option<PlanDiff>,
    /// The drift that the declaration does not already contain.
    pub drift: Option<Unabsorbed>,
    /// The reason for the change.
    pub cause: Option<Cause>,
    /// Where it is declared.
    pub place: Option<SourceRange>,
    /// The properties that differ, and the plugin's warnings.
    pub details: ChangeDetails,
}

/// A plan, with as much as is known of the state that it was made from.
struct PlanWithState<'a> {
    plan: &'a Plan,
    rows: &'a [Row],
    observed: &'a BTreeMap<RowId, Observation>,
    partial_texts: &'a [formwork_planner::PartialText],
    provider_values: &'a [formwork_planner::ProviderValue],
    /// The steps that create an object again which was deleted outside Formwork.
    recreated: BTreeSet<StepId>,
    /// Replaces what the rows would show.
    settings: Option<&'a StoredSettings>,
}

/// The changes of resources' settings in a plan: for each step, their names with the old and new values. A plan does
/// not have the old ones.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct StoredSettings(BTreeMap<StepId, Vec<StoredSetting>>);

type StoredSetting = (String, Option<Json>, Option<Json>);

impl StoredSettings {
    /// Collects the changed settings of each step, with secrets masked.
    pub(crate) fn new(
        conventions: &dyn formwork_services::services::conventions::StackConventions,
        prepared: &PreparedPlan,
    ) -> Self {
        let rows: HashMap<_, _> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
        let label_of = labels(&prepared.plan, &rows);
        let of_step = |step: &Step| {
            let id = step.row.existing()?;
            let changes =
                super::details::settings(conventions, &prepared.plan, step, rows.get(id).copied(), &label_of);
            let plain = |PropertyChange { name, before, after, .. }| {
                (name.to_string(), before.map(|value| value.masked()), after.map(|value| value.masked()))
            };
            (!changes.is_empty()).then(|| (step.id, changes.into_iter().map(plain).collect()))
        };
        Self(prepared.plan.steps.iter().filter_map(of_step).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The changed settings of one step.
    fn of_step(&self, step: StepId) -> Vec<PropertyChange> {
        let stored = self.0.get(&step).into_iter().flatten().cloned();
        stored.filter_map(|(name, before, after)| PropertyChange::between(&name, before, after)).collect()
    }
}

/// Returns a function that finds the label of a row that a step refers to.
fn labels<'a>(plan: &'a Plan, rows: &'a HashMap<&RowId, &Row>) -> impl Fn(&RowRef) -> String + 'a {
    let new = plan.steps.iter().filter(|step| matches!(step.row, RowRef::New(_)));
    let new_labels: HashMap<_, _> = new.map(|step| (&step.row, &step.label)).collect();
    move |row| match row {
        RowRef::Existing(id) => rows.get(id).map_or_else(|| id.to_string(), |row| row.label.to_string()),
        RowRef::New(_) => new_labels.get(row).map_or_default(ToString::to_string),
    }
}

/// A row and its observation without the old values that a step makes secret; `None` if the step has no old secret.
fn concealed(
    step: &Step,
    row: &Row,
    observed: Option<&Observation>,
    key: &InstanceKey,
) -> Option<(Row, Option<Observation>)> {
    step.before.as_ref().filter(|before| before.as_plain().is_none())?;
    let mut row = row.clone();
    let mut observed = observed.cloned();
    let seen = match &mut observed {
        Some(Observation::Present { properties, .. }) => Some(properties),
        _ => None,
    };
    for value in row.current.iter_mut().flat_map(|object| [&mut object.sent, &mut object.echo]).chain(seen) {
        formwork_planner::conceal_like(step, value, Some(key));
    }
    Some((row, observed))
}

/// One change per resource, in the order of the plan.
pub(crate) fn changes(services: &Services, prepared: &PreparedPlan) -> Vec<PlanChange> {
    let PreparedPlan { plan, rows, observed, partial_texts, provider_values, .. } = prepared;
    let recreated = crate::prepare::relabelled::recreated(prepared);
    changes_of(
        services,
        &PlanWithState { plan, rows, observed, partial_texts, provider_values, recreated, settings: None },
    )
}

/// The changes of a plan whose rows have changed since.
pub fn past_changes(services: &Services, plan: &Plan, settings: &StoredSettings) -> Vec<PlanChange> {
    let basis = PlanWithState {
        plan,
        rows: &[],
        observed: &BTreeMap::new(),
        partial_texts: &[],
        provider_values: &[],
        recreated: BTreeSet::new(),
        settings: Some(settings),
    };
    changes_of(services, &basis)
}

/// Builds one change for each resource, merging the steps that belong together.
fn changes_of(services: &Services, basis: &PlanWithState<'_>) -> Vec<PlanChange> {
    let rows: HashMap<_, _> = basis.rows.iter().map(|row| (&row.id, row)).collect();
    let mut changes: Vec<PlanChange> = Vec::with_capacity(basis.plan.steps.len());
    let label_of = labels(basis.plan, &rows);
    let recreated = &basis.recreated;
    // The targets at which each stack has objects.
    let mut targets: HashMap<&StackId, BTreeSet<&str>> = HashMap::new();
    for row in basis.rows {
        if let Some(object) = row.current.as_ref().filter(|object| !object.target.name.as_str().is_empty()) {
            targets.entry(&row.stack).or_default().insert(object.target.name.as_str());
        }
    }
    for step in basis.plan.steps.iter().filter(|step| !basis.plan.is_covered_by_replacement(step)) {
        let row = step.row.existing().and_then(|id| rows.get(id).copied());
        if let Some(adoption) = changes.last_mut().filter(|last| follows_adoption(basis.plan, step, last)) {
            // An import and the step after it are shown as one change.
            adoption.follow(step);
            adoption.details.follow(basis.plan, step);
            adoption.details.add_partial_texts(step, basis.partial_texts);
        } else if let Some(action) = wire_action(basis.plan, step) {
            let observed = row.and_then(|row| basis.observed.get(&row.id));
            let concealed = row.and_then(|row| concealed(step, row, observed, &services.key));
            let (row, observed) =
                concealed.as_ref().map_or((row, observed), |(row, seen)| (Some(row), seen.as_ref()));
            let mut details =
                ChangeDetails::from_step(services.conventions, basis.plan, step, row, observed, &label_of)
                    .with_outputs(step, &*services.catalog);
            if matches!(step.action, Action::Create | Action::Update)
                && let (Some(target), Some(used)) = (&details.target, targets.get(&step.stack))
            {
                details.has_other_targets = used.iter().any(|other| *other != target.as_str());
            }
            if let (Some(stored), RowRef::Existing(_)) = (basis.settings, &step.row) {
                details.settings = stored.of_step(step.id);
            }
            let is_idle = action == "no-op" && step.action != Action::Read;
            if is_idle && details.settings.is_empty() && follows_move(basis.plan, step) {
                continue;
            }
            details.add_partial_texts(step, basis.partial_texts);
            details.add_defaults(basis.plan, step, basis.provider_values);
            details.complete_inner_changes(row, observed, services.catalog.hints(), &services.key);
            // Settings that are recorded ahead of an update are shown once, with the update.
            let is_same_row =
                |id: &StepId| basis.plan.step(*id).is_some_and(|earlier| earlier.row == step.row);
            if let Some(last) = changes.last_mut().filter(|last| last.details.steps.iter().any(is_same_row))
                && (!details.settings.is_empty() || last.action == "no-op" && step.action.has_effect())
            {
                last.details.settings.clear();
            }
            let mut change = PlanChange { details, ..step_change(services, step, action, row, observed) };
            if row.is_none() && change.physical_resource_id.is_none() {
                change.physical_resource_id = guarded_object(basis.plan, step).cloned();
            }
            if recreated.contains(&step.id) {
                change.drift = Some(Unabsorbed::Gone);
            }
            changes.push(change);
        }
    }
    let names = ReferenceNames::from_steps(&basis.plan.steps);
    // A later step can add properties to a change or take its settings, so the actions are decided last.
    for PlanChange { action, details, cause, .. } in &mut changes {
        if let Some(step) = details.steps.first().and_then(|id| basis.plan.step(*id)) {
            details.add_dependencies(basis.plan, step, &names);
            if let Some(cause) = cause {
                names.qualify(cause, step, &basis.plan.steps);
            }
            details.shown_action = shown_action(basis.plan, step, details);
            if step.action == Action::Update && details.shown_action.is_unchanged() {
                *action = "no-op";
                if step.is_target() {
                    details.warnings.extend(checkout::note(step));
                } else {
                    details.warnings.push(note_on_edited_code(step));
                }
            }
        }
    }
    changes
}

/// The change that a step makes, without its details.
fn step_change(
    services: &Services,
    step: &Step,
    action: &'static str,
    row: Option<&Row>,
    observed: Option<&Observation>,
) -> PlanChange {
    let object = row.and_then(|row| row.current.as_ref());
    let adopted = match (&step.action, &step.before) {
        (Action::Adopt { native_id }, Some(seen)) => Some((native_id, seen)),
        _ => None,
    };
    let current = if let Some((_, seen)) = adopted {
        current_properties(services, &step.type_name, seen, Some(seen))
    } else {
        let seen = observed.and_then(Observation::properties);
        match (object, &step.before) {
            // A plan file leaves out a target's settings only in the change of a target.
            (Some(object), _) if is_target(&object.type_name) && !step.is_target() => None,
            (Some(object), _) => current_properties(services, &object.type_name, &object.sent, seen),
            (None, Some(before)) if row.is_none() => {
                current_properties(services, &step.type_name, before, Some(before))
            }
            (None, _) => None,
        }
    };
    let leftover = match &step.action {
        Action::Cleanup { native_id } => native_id.as_ref(),
        _ => None,
    };
    let existing = if action == "create" { None } else { object.map(|object| &object.native_id) };
    let diff = match action {
        "delete" | "replace-cleanup" | "replace-retained" => None,
        // The stored arguments may have become secret. The details have them as far as they may be shown.
        _ if step.action == Action::Read => Some(PlanDiff { desired: desired(step, row), current: None }),
        "create" => Some(PlanDiff { desired: desired(step, row), current: None }),
        _ => Some(PlanDiff { desired: desired(step, row), current }),
    };
    PlanChange {
        stack: step.stack.clone(),
        logical_id: step.label.to_string(),
        resource_type: step.type_name.clone(),
        action,
        physical_resource_id: adopted.map(|(native_id, _)| native_id).or(leftover).or(existing).cloned(),
        diff,
        drift: row.zip(observed).and_then(|(row, seen)| unabsorbed_drift(services, step, row, seen)),
        cause: (!step.cause.0.is_empty()).then(|| step.cause.clone()),
        place: step.place.clone(),
        details: ChangeDetails::default(),
    }
}

/// The properties that a resource is compared with: the live ones, or the last applied ones for a type with
/// write-only properties. Write-only values are left out.
fn current_properties(
    services: &Services,
    type_name: &TypeName,
    sent: &Stored,
    seen: Option<&Stored>,
) -> Option<Json> {
    if is_target(type_name) {
        // A target has no live state to read.
        return Some(sent.masked());
    }
    let rules = services.catalog.get(type_name)?;
    let properties = &rules.schema().properties;
    let write_only = properties.iter().filter(|(_, property)| property.hint.write_only);
    let hidden: Vec<_> = write_only.map(|(name, _)| name.clone()).collect();
    // Write-only values that are always sent are not compared, so the rest can be compared with the live state.
    let always_sent = rules.capabilities().write_only == WriteOnlyRule::AlwaysSend;
    let mut shown = match seen {
        // A platform type with write-only values is compared as last applied; a plugin's type is compared live.
        _ if !hidden.is_empty() && !always_sent && !services.catalog.is_outside(type_name) => sent.masked(),
        Some(properties) => properties.masked(),
        None if !hidden.is_empty() && !always_sent => sent.masked(),
        None => return None,
    };
    if let Some(members) = shown.as_object_mut() {
        let is_hidden = |name: &str| hidden.iter().any(|hidden| **hidden == *name);
        members.retain(|name, _| properties.contains_key(name.as_str()) && !is_hidden(name));
    }
    Some(shown)
}

/// Marks the changes that overwrite this drift. They are found by row, since the drift has no stack, and has the old
/// label of a resource that the plan renames.
pub(crate) fn mark_overwritten_drift(changes: &mut [PlanChange], plan: &Plan, drift: &[ResourceDrift]) {
    let drifted: BTreeSet<&RowId> = drift.iter().map(|drifted| &drifted.row).collect();
    let overwrites = |step: &Step| {
        // A row's move, record and cleanup are changes of their own, which leave its current object alone.
        !matches!(step.action, Action::Rename { .. } | Action::Record | Action::Cleanup { .. })
            && matches!(&step.row, RowRef::Existing(row) if drifted.contains(row))
    };
    for details in changes.iter_mut().map(|change| &mut change.details) {
        details.overwrites_drift = details.steps.iter().filter_map(|id| plan.step(*id)).any(overwrites);
    }
}

/// The object that a step was planned against. If a replacement deletes first, only its delete names the object.
fn guarded_object<'a>(plan: &'a Plan, step: &'a Step) -> Option<&'a NativeId> {
    let earlier = step.after_steps.iter().filter_map(|id| plan.step(*id));
    let deletes = earlier.filter(|earlier| step.action == Action::Replace && earlier.row == step.row);
    std::iter::once(step).chain(deletes).find_map(|step| match &step.guard {
        Guard::Unchanged { native_id, .. } => Some(native_id),
        Guard::None | Guard::Absent { .. } => None,
    })
}

/// Whether a step follows its row's move. If it changes nothing more, the move is the resource's one change.
fn follows_move(plan: &Plan, step: &Step) -> bool {
    let mut before = step.after_steps.iter().filter_map(|on| plan.step(*on));
    before.any(|on| on.row == step.row && on.move_source().is_some())
}

/// Whether a step follows an import and belongs to the same change.
fn follows_adoption(plan: &Plan, step: &Step, last: &PlanChange) -> bool {
    let before = step.id.0.checked_sub(1).and_then(|at| plan.step(StepId(at)));
    let follows = |before: &Step| matches!(before.action, Action::Adopt { .. }) && before.row == step.row;
    last.action == "adopt" && before.is_some_and(follows)
}

impl PlanChange {
    /// Merges the step that follows an adoption into its change.
    fn follow(&mut self, step: &Step) {
        if let (Some(diff), Some(after)) = (&mut self.diff, &step.after) {
            diff.desired = after.masked();
        }
        if step.action == Action::Update
            && let Some(cause) = &mut self.cause
        {
            cause.0.extend(step.cause.0.iter().cloned());
        }
    }
}

/// The declared properties, with secrets masked. For an unchanged resource, the properties last sent.
fn desired(step: &Step, row: Option<&Row>) -> Json {
    match (&step.after, row.and_then(|row| row.current.as_ref())) {
        (Some(after), _) => after.masked(),
        (None, Some(object)) => object.sent.masked(),
        (None, None) => Json::Object(serde_json::Map::new()),
    }
}

/// The action that the API shows for a step. A step that is part of another change has none.
fn wire_action(plan: &Plan, step: &Step) -> Option<&'static str> {
    match &step.action {
        _ if step.recreates_lost() => Some("replace"),
        Action::Create => Some("create"),
        // The two ends of a move are shown as one change, where the objects arrive.
        Action::Edit { role } => (!matches!(role, EditRole::Gives | EditRole::Leaves)).then_some("update"),
        Action::Update | Action::Rename { .. } => Some("update"),
        Action::Replace => Some("replace"),
        Action::Forget | Action::Read if plan.is_data_source(&step.type_name) => Some("no-op"),
        Action::Delete { replacing: false } | Action::Forget => Some("delete"),
        Action::Adopt { .. } => Some("adopt"),
        Action::Record | Action::NoOp => Some("no-op"),
        Action::Cleanup { .. } if plan.is_left_over(step) => Some(match step.deletion_policy {
            DeletionPolicy::Retain => "replace-retained",
            DeletionPolicy::Delete | DeletionPolicy::Protect => "replace-cleanup",
        }),
        Action::Delete { replacing: true } | Action::Cleanup { .. } | Action::Read | Action::Resolve => None,
    }
}
