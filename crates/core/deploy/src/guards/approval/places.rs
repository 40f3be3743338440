//! Finds the guarded stacks whose places a plan changes, from any stack and through any target.

use super::destinations::{Destination, Destinations};
use super::touched::{TouchedObject, TouchedObjects, UsedTarget};
use crate::approval::{GuardedPlace, PlaceInventory, RefusedChange, Requirements, Roots, changes_state};
use crate::assess::GuardContext;
use crate::assess::assessment::{GuardFacts, Intent};
use crate::locate::roots::Root;
use formwork_control_core::error::ControlError;
use formwork_core_model::{Action, Catalog as _, Step, TypeName};
use formwork_engine::ClosedScope;
use formwork_plugin::Scope;
use formwork_store_core::AuditRecord;
use std::collections::{BTreeMap, BTreeSet};

/// A target of the plan, with the objects that are changed through it.
struct LocatedTarget<'a> {
    target: &'a UsedTarget,
    objects: &'a [TouchedObject],
    destination: Destination,
    roots: Roots<'a>,
}

/// A change at a guarded place.
struct GuardedChange<'a> {
    guarded: &'a GuardedPlace,
    target: &'a UsedTarget,
    /// The sentence that explains it.
    reason: String,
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
    if required.stacks.is_empty() || taken_over.is_empty() && !plan.steps.iter().any(changes_state) {
        return Ok(BTreeMap::new());
    }
    let inventory = approvals.place_inventory(&plan.project, required).await?;
    if inventory.places.is_empty() {
        return Ok(BTreeMap::new());
    }
    // Find the objects that the plan touches, where their targets lead, and which guarded places those are.
    let mut destinations = Destinations::new(context, &inventory, &facts.places);
    let mut touched = TouchedObjects::of(context, &facts.decided_steps);
    add_redirected(context, &destinations, &taken_over, &mut touched).await?;
    let located_targets = locate_targets(context, &inventory, &mut destinations, &touched).await?;
    let mut changes = guarded_changes(context, &inventory, &located_targets);

    let shrinking = shrinking_stacks(context, required);
    let mut shared = BTreeMap::new();
    let is_run = context.intent == Intent::Run;
    let has_unverified = is_run && located_targets.iter().any(|located| located.destination.is_unverified);
    if has_unverified
        || !shrinking.is_empty()
        || changes.iter().any(|change| change.guarded.target.label.is_some())
    {
        shared = approvals.shared_targets(&inventory, required).await?;
    }
    // A target that a stack without a requirement also uses is not guarded.
    changes.retain(|change| !change.guarded.is_among(&shared));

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
            !guarded.is_among(&shared)
                && changes.iter().all(|change| change.guarded.guardian != guarded.guardian)
        });
        close_other_places(context, &located_targets, &others, facts);
    }
    let mut guardians = BTreeMap::new();
    for GuardedChange { guarded, target, reason } in changes {
        // Record the admission, so that the stack's presence does not make the target count as shared later.
        if is_arrival(context, target) {
            let record = required.places.entry(guarded.guardian.clone()).or_default();
            record.admitted.entry(target.stack.clone()).or_default().insert(target.label.to_string());
        }
        guardians.entry(guarded.guardian.clone()).or_insert(reason);
    }
    Ok(guardians)
}

/// Makes the run refuse the guarded places that the plan was not found to change. A symbolic link may change meanwhile,
/// and a target that has not responded may do so later.
fn close_other_places(
    context: &GuardContext<'_>,
    located_targets: &[LocatedTarget<'_>],
    others: &[&GuardedPlace],
    facts: &mut GuardFacts,
) {
    for LocatedTarget { target, destination, .. } in located_targets {
        for guarded in others.iter().filter(|guarded| guarded.stack.as_ref() != Some(&target.stack)) {
            if destination.is_unverified
                && let Some(scope) = guarded.target.place.distinguishing_scope()
            {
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
}

/// Describes a guarded scope that the engine must not change, with the audit record to store if it has to refuse.
fn closed_scopes(context: &GuardContext<'_>, guardian: &str, scope: &Scope) -> Vec<ClosedScope> {
    let GuardContext { plan, clearance, assessor, .. } = *context;
    let changed = assessor.approvals.changed_stacks(plan);
    let refused = RefusedChange {
        project: &plan.project,
        action: clearance.action(),
        stacks: &BTreeSet::from([guardian.to_owned()]),
        subjects: changed.iter().map(String::as_str).collect(),
    };
    let closed = |AuditRecord { action, subject, detail, .. }| ClosedScope {
        scope: scope.to_string(),
        action,
        subject,
        detail,
    };
    assessor.approvals.refusal_records(clearance, &refused).into_iter().map(closed).collect()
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
        if let Some(destination) = destinations.of(target).await? {
            let roots = destination.place.roots(context.assessor.catalog.hints());
            located_targets.push(LocatedTarget { target, objects, destination, roots });
        }
    }
    Ok(located_targets)
}

/// Compares each of the plan's targets with each guarded place of another stack.
fn guarded_changes<'a>(
    context: &GuardContext<'_>,
    inventory: &'a PlaceInventory,
    located_targets: &[LocatedTarget<'a>],
) -> Vec<GuardedChange<'a>> {
    let catalog = &*context.assessor.catalog;
    let guarded_roots: Vec<Roots<'_>> =
        inventory.places.iter().map(|guarded| guarded.target.place.roots(catalog.hints())).collect();
    let mut changes = Vec::new();
    for located in located_targets {
        let LocatedTarget { target, objects, destination, roots } = located;
        let Some(first) = objects.first() else { continue };
        let label = target.label.as_str();
        let has_open_root =
            roots.has_unknown || roots.known.iter().any(|root| is_relinked(context, root, located_targets));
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
                roots.known.iter().any(|own| {
                    theirs
                        .known
                        .iter()
                        .any(|other| object.is_inside(own, other) || object.is_on_route(own, other))
                })
            };
            let reason = if destination.is_of_project && guarded.target.label.as_deref() == Some(label) {
                is_at(first)
            } else if destination.place.leads_to(&guarded.target.place, catalog) {
                if destination.place.is_open() { is_open() } else { is_at(first) }
            } else if let Some(object) = objects.iter().find(is_in_their_roots) {
                is_at(object)
            } else if has_open_root && !theirs.known.is_empty() {
                is_open()
            } else {
                continue;
            };
            changes.push(GuardedChange { guarded, target: located.target, reason });
        }
    }
    changes
}

/// Whether the plan writes an object that is on the path to a root, and that may be a symbolic link.
fn is_relinked(context: &GuardContext<'_>, root: &Root<'_>, located_targets: &[LocatedTarget<'_>]) -> bool {
    let catalog = &context.assessor.catalog;
    // A directory is the parent of the other types under its root.
    let is_directory = |own: &Root<'_>, type_name: &TypeName| {
        let names = catalog.names();
        let mut types = names.iter().filter(|name| own.holds(name)).filter_map(|name| catalog.get(name));
        types.any(|rules| rules.parent().is_some_and(|parent| parent.type_name == *type_name))
    };
    located_targets.iter().any(|located| {
        located.roots.known.iter().any(|own| {
            let mut written = located.objects.iter().filter(|object| object.is_written);
            written.any(|object| object.is_on_route(own, root) && !is_directory(own, &object.type_name))
        })
    })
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
