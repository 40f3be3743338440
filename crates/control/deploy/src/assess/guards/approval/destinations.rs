//! Finds the places that the targets of a plan lead to, those that it creates or changes included.
//!
//! The places are compared with those of guarded stacks.

use super::touched::UsedTarget;
use crate::approval::{PlaceInventory, StackTarget, distinguishing_scope};
use crate::assess::GuardContext;
use crate::locate::places::{Places, known};
use crate::shared::provisional_rows::{is_provisional, provisional_target_row};
use crate::shared::targets::is_target_named;
use formwork_core_model::target_config::Config;
use formwork_core_model::{
    InputLeaf, Json, Place, PlannedLeaf, Row, SecretSlots, StackId, Step, Stored, StoredLeaf, Tree,
    digest_of, is_target_stack, target_stack,
};
use formwork_engine::Endpoint;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

/// The place that a used target leads to.
#[derive(Clone)]
pub(super) struct Destination {
    pub(super) place: Place,
    /// Whether it is one of the project's targets, and not a formation's own.
    pub(super) is_of_project: bool,
    /// Whether the plan creates the target.
    pub(super) is_new: bool,
    /// Whether its plugin could not be asked for its scope.
    pub(super) is_unverified: bool,
}

impl From<StackTarget> for Destination {
    fn from(StackTarget { label, place }: StackTarget) -> Self {
        Self { place, is_of_project: label.is_some(), is_new: false, is_unverified: false }
    }
}

/// The destinations of one plan. Each target is looked up once.
pub(super) struct Destinations<'a> {
    context: &'a GuardContext<'a>,
    inventory: &'a PlaceInventory,
    places: &'a Places,
    /// The steps that give targets a configuration.
    pub(super) steps: Vec<&'a Step>,
    /// The targets are those of the stack that has their rows.
    found: BTreeMap<UsedTarget, Destination>,
}

impl<'a> Destinations<'a> {
    pub(super) fn new(
        context: &'a GuardContext<'a>,
        inventory: &'a PlaceInventory,
        places: &'a Places,
    ) -> Self {
        let steps = context.plan.steps.iter().filter(|step| step.configures_target());
        Self { context, inventory, places, steps: steps.collect(), found: BTreeMap::new() }
    }

    /// The stored target that a label means in a stack.
    pub(super) fn stored(&self, stack: &StackId, label: &str) -> Option<&'a Row> {
        let own = self.context.prepared.rows.iter().filter(|row| row.stack == *stack && !is_provisional(row));
        own.chain(&self.inventory.targets).find(|row| is_target_named(row, label))
    }

    /// The destination of a target; `None` if it does not exist, so that nothing can be sent there.
    pub(super) async fn resolve(&mut self, used: &UsedTarget) -> Result<Option<Destination>, ControlError> {
        let label = used.label.as_str();
        let mut stored = self.stored(&used.stack, label);
        let step = self.steps.iter().copied().find(|step| {
            used.is_planned
                && step.label.as_str() == label
                && (step.stack == used.stack || is_target_stack(&step.stack))
        });
        let stack = match (step, stored) {
            (Some(step), _) => step.stack.clone(),
            (None, Some(row)) => row.stack.clone(),
            (None, None) => return Ok(None),
        };
        // A formation's new target hides the project's of the same label.
        stored = stored.filter(|row| row.stack == stack);
        let is_of_project = stack == target_stack(&self.context.plan.project);
        let key = UsedTarget { stack, label: used.label.clone(), is_planned: step.is_some() };
        if let Some(destination) = self.found.get(&key) {
            return Ok(Some(destination.clone()));
        }
        let (mut place, endpoint) = match (step, stored) {
            (Some(step), _) if self.reconfigures(step) => self.planned_place(step, stored).await?,
            (_, Some(row)) => self.stored_place(row).await?,
            (_, None) => (Place::default(), None),
        };
        // Ask the plugin for a missing scope. If that is not possible or fails, the place stays unverified.
        let mut is_unverified = place.scope.is_none() && self.needs_scopes();
        if is_unverified
            && let Some(endpoint) = endpoint
            && let Ok(scope) =
                self.context.assessor.locator.scope(&self.context.plan.project, &endpoint).await
        {
            place.scope = known(&scope);
            is_unverified = false;
        }
        let destination = Destination { place, is_of_project, is_new: stored.is_none(), is_unverified };
        self.found.insert(key, destination.clone());
        Ok(Some(destination))
    }

    /// Whether a step gives its target another configuration than the stored one.
    pub(super) fn reconfigures(&self, step: &Step) -> bool {
        let hints = self.context.assessor.services.catalog.hints();
        let row = self.stored(&step.stack, step.label.as_str()).filter(|row| row.stack == step.stack);
        let before = row.and_then(|row| row.current.as_ref()).map(|object| Config::stored(&object.sent));
        let after = step.after.as_ref().map(Config::planned);
        before.zip(after).is_none_or(|(before, after)| {
            Place::from_target(&before, hints) != Place::from_target(&after, hints)
        })
    }

    /// The place of a stored target, and its endpoint if the caller may ask it.
    async fn stored_place(&self, target: &Row) -> Result<(Place, Option<Endpoint>), ControlError> {
        let mut place = self.context.assessor.approvals.stored_place(target).await?;
        if let Some(arrival) = self.places.arrival(target.label.as_str()) {
            place = place.with_scope(arrival.to.as_deref().unwrap_or_default());
        }
        Ok((place, self.context.caller.may_probe(target).then(|| target.clone().into())))
    }

    /// The place of a target as a step configures it, and its endpoint if its scope is needed and the caller may
    /// connect.
    async fn planned_place(
        &self,
        step: &Step,
        stored: Option<&Row>,
    ) -> Result<(Place, Option<Endpoint>), ControlError> {
        let GuardContext { plan, prepared, caller, assessor, .. } = *self.context;
        let Some(after) = &step.after else { return Ok((Place::default(), None)) };
        let place = Place::from_target(&Config::planned(after), assessor.services.catalog.hints());
        if !self.needs_scopes() || !caller.may_connect() {
            return Ok((place, None));
        }
        assessor.host.check_host_to_start(caller, plan, &prepared.rows).await?;
        Ok((place, self.planned_endpoint(step, stored)))
    }

    /// Whether asking plugins for scopes is of use: some guarded place has a scope to compare with. A state edit
    /// connects to no target, so it asks none.
    fn needs_scopes(&self) -> bool {
        let mut places = self.inventory.places.iter().map(|guarded| &guarded.target.place);
        self.context.prepared.state_edit.is_none()
            && places.any(|place| distinguishing_scope(place).is_some())
    }

    /// A target as a step configures it; `None` if that depends on an object which does not exist yet.
    fn planned_endpoint(&self, step: &Step, stored: Option<&Row>) -> Option<Endpoint> {
        let mut secrets = SecretSlots::new();
        let after = step.after.as_ref()?;
        // Convert the step's inputs to the form of a stored target. `Err(())` stands for a value that is not available.
        let sent = step.inputs.as_ref()?.try_map(&mut |path, leaf| {
            let value = match (leaf, after.at(path)) {
                (InputLeaf::Secret { slot, digest }, _) => {
                    secrets.insert(slot.clone(), self.context.prepared.secrets.get(slot).ok_or(())?.clone());
                    Stored::Leaf(StoredLeaf::Sealed { slot: slot.clone(), digest: *digest })
                }
                (InputLeaf::Kept(_), _) => {
                    stored.and_then(|row| row.current.as_ref()?.sent.at(path)).ok_or(())?
                }
                (_, Some(Tree::Plain(value))) => Stored::Plain(value),
                (
                    InputLeaf::Ref(bound),
                    Some(Tree::Leaf(PlannedLeaf::Secret(_) | PlannedLeaf::Unknown { secret: true, .. })),
                ) => Stored::Leaf(StoredLeaf::Held {
                    reference: bound.reference.clone(),
                    row: bound.row.existing().ok_or(())?.clone(),
                    // Nothing compares this configuration, so the digest has no meaning.
                    digest: digest_of(&self.context.assessor.services.key, &Json::Null),
                }),
                _ => return Err(()),
            };
            Ok(Some(value))
        });
        let mut row = provisional_target_row(&step.stack, &step.label, sent.ok()??);
        // The secrets that it keeps are encrypted for the stored row.
        if let Some(stored) = stored {
            row.id = stored.id.clone();
        }
        Some(Endpoint { row, secrets })
    }
}
