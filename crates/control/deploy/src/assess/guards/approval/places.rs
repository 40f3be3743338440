//! Finds the guarded stacks whose places a plan changes, from any stack and through any target.

use super::destinations::{Destination, Destinations};
use super::own_objects::OwnObjects;
use super::own_updates;
use super::touched::{TouchedObject, TouchedObjects, UsedTarget};
use crate::approval::{
    GuardedPlace, PlaceInventory, RefusedChange, Requirements, SharedTargets, Sharers, distinguishing_scope,
    leads_to,
};
use crate::assess::assessment::GuardFacts;
use crate::assess::{Assessor, GuardContext};
use crate::shared::request::Intent;
use crate::shared::roots::{Root, Roots};
use formwork_core_model::{Action, Catalog as _, ProjectId, Step, TypeName};
use formwork_engine::ClosedScope;
use formwork_plugin::Scope;
use formwork_services::error::ControlError;
use formwork_store_core::AuditRecord;
use std::collections::{BTreeMap, BTreeSet};

/// A target of the plan, with the objects that are changed through it.
pub(super) struct LocatedTarget<'a> {
    pub(super) target: &'a UsedTarget,
    pub(super) objects: &'a [TouchedObject],
    pub(super) destination: Destination,
    pub(super) roots: Roots<'a>,
    /// Whether only the run shows where one of its roots is.
    pub(super) has_open_root: bool,
}

impl<'a> LocatedTarget<'a> {
    pub(super) fn new(
        assessor: &'a Assessor,
        target: &'a UsedTarget,
        objects: &'a [TouchedObject],
        destination: Destination,
    ) -> Self {
        let roots = Roots::from_place(&destination.place, assessor.services.catalog.hints());
        Self { target, objects, destination, has_open_root: roots.has_unknown, roots }
    }
}

/// A change at a guarded place.
pub(super) struct GuardedChange<'a> {
    pub(super) guarded: &'a GuardedPlace,
    pub(super) located: &'a LocatedTarget<'a>,
    /// The sentence that explains it.
    pub(super) reason: String,
}

/// The names of the stacks whose places a plan changes, each with a sentence that says how. `required` gets the facts
/// that must be stored if the plan starts.
pub(super) async fn guardians(
    context: &GuardContext<'_>,
    facts: &mut GuardFacts,
    required: &mut Requirements,
) -> Result<BTreeMap<String, String>, ControlError> {
    let plan = context.plan;
    let approvals = &context.assessor.approvals;
    let taken_over = facts.places.taken_over();
    if required.stacks.is_empty() || taken_over.is_empty() && !plan.steps.iter().any(Step::changes_state) {
        return Ok(BTreeMap::new());
    }
    let inventory = approvals.place_inventory(&plan.project, required).await?;
    if inventory.places.is_empty() {
        return Ok(BTreeMap::new());
    }
    // Find the objects that the plan touches, where their targets lead, and which guarded places those are.
    let mut destinations = Destinations::new(context, &inventory, &facts.places);
    let mut touched = TouchedObjects::from_context(context, &facts.decided_steps);
    add_redirected(context, &destinations, &taken_over, &mut touched).await?;
    let located_targets = locate_targets(context, &inventory, &mut destinations, &touched).await?;
    let changes = guarded_changes(context.assessor, &inventory, &located_targets);

    let shrinking = shrinking_stacks(context, required);
    let mut shared = BTreeMap::new();
    let is_run = context.intent == Intent::Run;
    let has_unverified = is_run && located_targets.iter().any(|located| located.destination.is_unverified);
    if has_unverified
        || !shrinking.is_empty()
        || changes.iter().any(|change| !change.guarded.is_narrow && change.guarded.target.label.is_some())
    {
        shared = approvals.shared_targets(&plan.project, &inventory, required, Sharers::First).await?;
    }
    let changes = covered_changes(context.assessor, &plan.project, changes, &shared).await?;
    let [changes, exempt] = Box::pin(own_updates::split(context, &inventory, required, changes)).await?;
    for change in exempt.iter().filter(|change| change.located.destination.is_of_project) {
        facts.targets_of_own_updates.insert(change.located.target.label.to_string());
    }

    // A stack that may become empty keeps guarding its present places.
    for name in shrinking {
        let own =
            inventory.places.iter().filter(|guarded| guarded.guardian == name && !guarded.is_among(&shared));
        required.places.entry(name.clone()).or_default().former =
            own.map(|guarded| guarded.target.clone()).collect();
    }
    if is_run {
        let mut others: Vec<&GuardedPlace> = inventory.places.iter().collect();
        others.retain(|guarded| {
            (guarded.is_whole(&shared) || guarded.objects.is_some())
                && changes.iter().all(|change| change.guarded.guardian != guarded.guardian)
        });
        close_other_places(context, &located_targets, &others, &exempt, &shared, facts).await?;
    }
    let mut guardians = BTreeMap::new();
    for GuardedChange { guarded, located, reason } in changes {
        let target = located.target;
        // Record the admission, so that the stack's presence does not make the target count as shared later.
        if guarded.is_whole(&shared) && is_arrival(context, target) {
            let record = required.places.entry(guarded.guardian.clone()).or_default();
            record.admitted.entry(target.stack.clone()).or_default().insert(target.label.to_string());
        }
        guardians.entry(guarded.guardian.clone()).or_insert(reason);
    }
    Ok(guardians)
}

/// Keeps the changes that need approval: all at a place that is guarded as a whole, and elsewhere those that reach the
/// guarded stack's own objects.
pub(super) async fn covered_changes<'a>(
    assessor: &Assessor,
    project: &ProjectId,
    changes: Vec<GuardedChange<'a>>,
    shared: &SharedTargets,
) -> Result<Vec<GuardedChange<'a>>, ControlError> {
    let mut covered = Vec::new();
    for change in changes {
        if change.guarded.is_whole(shared) {
            covered.push(change);
        } else if change.guarded.objects.is_some()
            && let Some(reason) =
                OwnObjects::load(assessor, change.guarded).await?.reached_by(project, change.located).await
        {
            covered.push(GuardedChange { reason, ..change });
        }
    }
    Ok(covered)
}

/// Makes the run refuse the guarded places that the plan was not found to change. A symbolic link may change meanwhile,
/// and a target that has not responded may do so later.
async fn close_other_places(
    context: &GuardContext<'_>,
    located_targets: &[LocatedTarget<'_>],
    others: &[&GuardedPlace],
    exempt: &[GuardedChange<'_>],
    shared: &SharedTargets,
    facts: &mut GuardFacts,
) -> Result<(), ControlError> {
    for located in located_targets {
        let LocatedTarget { target, destination, .. } = located;
        for guarded in others {
            let is_exempt = exempt.iter().any(|change| {
                change.guarded.guardian == guarded.guardian && change.located.target == *target
            });
            if is_exempt || guarded.stack.as_ref() == Some(&target.stack) {
                continue;
            }
            if destination.is_unverified
                && let Some(scope) = distinguishing_scope(&guarded.target.place)
            {
                if !guarded.is_whole(shared) {
                    let own = OwnObjects::load(context.assessor, guarded).await?;
                    if own.reached_by(&context.plan.project, located).await.is_none() {
                        continue;
                    }
                }
                for closed in closed_scopes(context, &guarded.guardian, &scope) {
                    facts.closed_scopes.close(target.label.as_str(), closed);
                }
            } else if destination.is_new
                && let Some(scope) = &destination.place.scope
            {
                facts.places.expect_new(target.label.as_str(), scope);
            }
        }
    }
    Ok(())
}

/// Describes a guarded scope that the engine must not change, with the audit record to store if it has to refuse.
fn closed_scopes(context: &GuardContext<'_>, guardian: &str, scope: &Scope) -> Vec<ClosedScope> {
    let GuardContext { plan, caller, assessor, .. } = *context;
    let changed = assessor.approvals.changed_stacks(plan);
    let refused = RefusedChange {
        project: &plan.project,
        action: caller.action(),
        stacks: &BTreeSet::from([guardian.to_owned()]),
        subjects: changed.iter().map(String::as_str).collect(),
    };
    let closed = |AuditRecord { action, subject, detail, .. }| ClosedScope {
        scope: scope.to_string(),
        action,
        subject,
        detail,
    };
    assessor.approvals.refusal_records(caller, &refused).into_iter().map(closed).collect()
}

/// Adds to `touched` the objects of each target that the plan may point at another place. They need no step in this
/// plan, but later plans would look for them at the new place.
async fn add_redirected(
    context: &GuardContext<'_>,
    destinations: &Destinations<'_>,
    taken_over: &BTreeSet<String>,
    touched: &mut TouchedObjects,
) -> Result<(), ControlError> {
    let locator = &context.assessor.locator;
    let mut targets = BTreeMap::new();
    for step in destinations.steps.iter().filter(|step| step.action == Action::Update) {
        if destinations.reconfigures(step) {
            targets.extend(destinations.stored(&step.stack, step.label.as_str()).map(|row| (&row.id, row)));
        }
    }
    for label in taken_over {
        let rows = context.plan.stacks.iter().filter_map(|stack| destinations.stored(&stack.id, label));
        targets.extend(rows.map(|row| (&row.id, row)));
    }
    let targets: Vec<_> = targets.into_values().collect();
    for target in targets {
        for row in locator.resources_at(&context.plan.project, target).await? {
            touched.add_row(locator, &row, true);
        }
    }
    Ok(())
}

/// Finds the destination of each target through which the plan changes objects.
async fn locate_targets<'a>(
    context: &'a GuardContext<'_>,
    inventory: &PlaceInventory,
    destinations: &mut Destinations<'_>,
    touched: &'a TouchedObjects,
) -> Result<Vec<LocatedTarget<'a>>, ControlError> {
    let mut located_targets = Vec::new();
    for (target, objects) in &touched.0 {
        // If all guarded places belong to this target's own stack, there is nothing to compare, so ask no plugin.
        if inventory.places.iter().all(|guarded| guarded.stack.as_ref() == Some(&target.stack)) {
            continue;
        }
        if let Some(destination) = destinations.resolve(target).await? {
            located_targets.push(LocatedTarget::new(context.assessor, target, objects, destination));
        }
    }
    for index in 0..located_targets.len() {
        let roots = &located_targets[index].roots.known;
        let has_relinked_root = roots.iter().any(|root| is_relinked(context, root, &located_targets));
        located_targets[index].has_open_root |= has_relinked_root;
    }
    Ok(located_targets)
}

/// Compares each of the plan's targets with each guarded place of another stack.
pub(super) fn guarded_changes<'a>(
    assessor: &Assessor,
    inventory: &'a PlaceInventory,
    located_targets: &'a [LocatedTarget<'a>],
) -> Vec<GuardedChange<'a>> {
    let catalog = &*assessor.services.catalog;
    let guarded_roots: Vec<Roots<'_>> = inventory
        .places
        .iter()
        .map(|guarded| Roots::from_place(&guarded.target.place, catalog.hints()))
        .collect();
    let mut changes = Vec::new();
    for located in located_targets {
        let LocatedTarget { target, objects, destination, roots, has_open_root } = located;
        let Some(first) = objects.first() else { continue };
        let label = target.label.as_str();
        let is_at = |object: &TouchedObject| match &object.label {
            Some(name) => format!("`{name}` would change the same place, through the target `{label}`."),
            None => format!("The resources of the target `{label}` would be at the same place."),
        };
        let is_open = || {
            format!(
                "Only the run shows whether the target `{label}` leads to the same place. Apply the resources that it \
                 depends on first."
            )
        };
        for (guarded, theirs) in inventory.places.iter().zip(&guarded_roots) {
            if guarded.stack.as_ref() == Some(&target.stack) {
                continue;
            }
            let is_in_their_roots = |object: &&TouchedObject| {
                roots.any_pair(theirs, |own, other| {
                    object.is_inside(own, other) || object.is_on_route(own, other)
                })
            };
            let reason = if destination.is_of_project && guarded.target.label.as_deref() == Some(label) {
                is_at(first)
            } else if leads_to(&destination.place, &guarded.target.place, catalog) {
                if destination.place.is_open() { is_open() } else { is_at(first) }
            } else if let Some(object) = objects.iter().find(is_in_their_roots) {
                is_at(object)
            } else if *has_open_root && !theirs.known.is_empty() {
                is_open()
            } else {
                continue;
            };
            changes.push(GuardedChange { guarded, located, reason });
        }
    }
    changes
}

/// Whether the plan writes an object that is on the path to a root, and that may be a symbolic link.
fn is_relinked(context: &GuardContext<'_>, root: &Root<'_>, located_targets: &[LocatedTarget<'_>]) -> bool {
    located_targets.iter().any(|located| {
        located.roots.known.iter().any(|own| {
            let mut written = located.objects.iter().filter(|object| object.is_written);
            written.any(|object| {
                object.is_on_route(own, root) && !is_directory(context.assessor, own, &object.type_name)
            })
        })
    })
}

/// Whether a type is that of directories: the parent of other types under a root.
pub(super) fn is_directory(assessor: &Assessor, root: &Root<'_>, type_name: &TypeName) -> bool {
    let names = assessor.services.catalog.names();
    let mut types =
        names.iter().filter(|name| root.holds(name)).filter_map(|name| assessor.services.catalog.get(name));
    types.any(|rules| rules.parent().is_some_and(|parent| parent.type_name == *type_name))
}

/// Whether a stack has no object at a target yet.
fn is_arrival(context: &GuardContext<'_>, target: &UsedTarget) -> bool {
    !context.prepared.rows.iter().any(|row| {
        row.stack == target.stack
            && row.current.as_ref().is_some_and(|object| object.target.name == target.label)
            && !context.assessor.locator.is_data_source(row)
    })
}

/// The guarded stacks that the plan may leave empty.
fn shrinking_stacks(context: &GuardContext<'_>, required: &Requirements) -> BTreeSet<String> {
    let removes = |step: &Step| {
        matches!(
            step.action,
            Action::Delete { .. } | Action::Cleanup { .. } | Action::Forget | Action::Edit { .. }
        ) || step.move_source().is_some_and(|source| source.stack.is_some())
    };
    if !context.plan.steps.iter().any(removes) {
        return BTreeSet::new();
    }
    let mut changed = context.assessor.approvals.changed_stacks(context.plan);
    changed.retain(|name| required.stacks.contains_key(name));
    changed
}
