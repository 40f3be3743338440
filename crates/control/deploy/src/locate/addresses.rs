//! Checks the address of a target whose provider reports no scope, but only the address in its variables.
//!
//! The settings are the same for all stacks at a target. The variables are recorded for each stack, since each command
//! has its own. An address that is a reference follows its resource.

use super::Locator;
use super::places::{PlaceFinding, Reason, arrived};
use formwork_core_model::target::TargetView;
use formwork_core_model::target_config::{Config, Opaque};
use formwork_core_model::{
    ExprLeaf, InputLeaf, Place, ProjectId, ResourceDesired, Row, StackId, Step, TargetAddress, Tree,
    digest_of, is_target_stack,
};
use formwork_engine::ScopeRecord;
use formwork_plugin::Scope;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

/// The use that a request makes of a stored target.
#[derive(Default)]
pub(super) struct TargetUse<'a> {
    /// The request's stacks.
    pub(super) stacks: Vec<&'a StackId>,
    /// Their rows that have an object at the target.
    pub(super) rows: Vec<&'a Row>,
    /// The place of the settings that it gives the target in place of the stored ones.
    pub(super) declared: Option<Place>,
}

impl<'a> TargetUse<'a> {
    pub(super) fn new(
        target: &Row,
        stacks: impl Iterator<Item = &'a StackId>,
        rows: impl Iterator<Item = &'a Row>,
        declared: Option<Place>,
    ) -> Self {
        let stacks: Vec<&StackId> = stacks.filter(|stack| !is_target_stack(stack)).collect();
        let is_there = |row: &&Row| stacks.contains(&&row.stack) && row.is_at(target.label.as_str());
        Self { rows: rows.filter(is_there).collect(), stacks, declared }
    }

    /// Whether there is an address to compare.
    pub(super) fn has_address(&self, record: &ScopeRecord) -> bool {
        self.declared.is_some()
            || !record.variables.is_empty()
            || !record.variables_of_rows(self.rows.iter().copied()).is_empty()
    }
}

impl Locator {
    /// The place that a declaration gives a target.
    pub(super) fn declared_place(&self, target: &ResourceDesired) -> Place {
        self.place_of(&target.properties, |leaf| match leaf {
            ExprLeaf::Secret(secret) => Opaque::Secret(Some(digest_of(&self.services.key, secret.expose()))),
            _ => Opaque::Unknown,
        })
    }

    /// The place that a step gives a target.
    pub(crate) fn planned_place(&self, step: &Step) -> Option<Place> {
        Some(self.place_of(step.inputs.as_ref()?, |leaf| match leaf {
            InputLeaf::Secret { digest, .. } | InputLeaf::Kept(digest) => Opaque::Secret(Some(*digest)),
            _ => Opaque::Unknown,
        }))
    }

    fn place_of<L: Clone>(&self, properties: &Tree<L>, convert: impl Fn(&L) -> Opaque) -> Place {
        let config = Config::converted(properties, |leaf| Tree::Leaf(convert(leaf)));
        let mut place = Place::from_target(&config, self.services.catalog.hints());
        place.name = TargetView::new(properties).place().map(str::to_owned);
        place
    }

    /// Compares the address that a target has with these variables with the one at which its objects are.
    pub(super) async fn find_address(
        &self,
        project: &ProjectId,
        target: &Row,
        record: &ScopeRecord,
        variables: &TargetAddress,
        used: &TargetUse<'_>,
    ) -> Result<PlaceFinding, ControlError> {
        let before = Place::of_row(target, self.services.catalog.hints());
        let after = used.declared.as_ref().unwrap_or(&before);
        let has_left = |written: &TargetAddress, now: &TargetAddress| {
            let before = before.clone().with_variables(written.clone());
            after.clone().with_variables(now.clone()).has_left(&before)
        };
        // An object without a recorded address is taken to be where the variables lead.
        let written = |row: &Row| {
            let echo = row.current.as_ref().map(|object| &object.echo);
            echo.and_then(|echo| record.variables_of(&row.stack, echo)).unwrap_or_else(|| variables.clone())
        };
        let own: BTreeSet<_> =
            used.rows.iter().filter(|row| !self.is_data_source(row)).map(|row| written(row)).collect();
        let mut is_elsewhere = own.iter().any(|written| has_left(written, variables));
        // Other stacks get the new settings too, but keep their own variables.
        if has_left(&TargetAddress::default(), &TargetAddress::default()) {
            let mut others = self.resources_at(project, target).await?;
            others.retain(|row| !used.stacks.contains(&&row.stack));
            let theirs: BTreeSet<_> = others.iter().map(written).collect();
            is_elsewhere |= theirs.iter().any(|written| has_left(written, written));
        }
        let now = variables.to_scope();
        Ok(if is_elsewhere {
            let may_readdress = is_target_stack(&target.stack);
            PlaceFinding::Redirected { recorded: Scope::default(), now: Scope::new(now), may_readdress }
        } else if used.stacks.iter().any(|stack| record.variables.get(*stack) != Some(variables)) {
            arrived(record, Some(now), false, Reason::First)
        } else {
            PlaceFinding::Same
        })
    }
}
