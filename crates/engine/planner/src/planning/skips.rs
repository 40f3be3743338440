//! The resources and rows that a plan leaves out, each with its reason.
//!
//! A caller names some, and [`with_dependents`] adds all that must be left out with them. The caller then takes their
//! declarations, rows or observations out of the request, so that nothing is read, authorised or asked for them.

use super::matching::UncheckedMove;
use super::request_index::{Referent, RequestIndex};
use crate::PlanRequest;
use formwork_core_model::{
    Action, BoundRef, Diagnostic, Diagnostics, InputLeaf, Json, Label, Observation, Plan, RefTarget, Row,
    RowId, RowRef, StackId, TARGET_TYPE, TypeName, is_target_stack, references_in, same, target_stack,
};
use std::collections::{BTreeMap, BTreeSet};

/// The stack, type and label of a resource.
pub type ResourceKey = (StackId, TypeName, Label);

/// The parts of a request that its plan leaves out.
#[derive(Clone, Debug, Default)]
pub struct Skips {
    /// Resources that are declared, or that the plan would otherwise remove.
    pub resources: BTreeMap<ResourceKey, SkipReason>,
    /// Rows whose objects are not read.
    pub rows: BTreeMap<RowId, RowSkip>,
}

/// The reason for leaving out a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SkipReason {
    /// The request excludes it.
    Excluded,
    /// The request excludes the objects of a call that have these addresses. The call stays in the plan. Its dependents
    /// do not, since any object may feed its outputs.
    Objects(Vec<String>),
    /// It waits for a later plan, which follows the replacement of a dependency.
    Waiting,
    /// It depends on the skipped resource with this label.
    DependsOn(Label),
    /// Only a user can return it to its declaration.
    NeedsUser,
}

/// The way in which a row is left alone.
#[derive(Clone, Debug)]
pub enum RowSkip {
    /// It is planned from its stored state, and may have drifted.
    Unread,
    /// It is planned from its stored state, and is known to have drifted.
    Drifted(Box<KeptDrift>),
    /// It is not among the request's rows, so it is neither deleted nor given to another declaration.
    Hidden(Box<Row>),
}

/// The drift of a row that is planned from its stored state.
#[derive(Clone, Debug)]
pub struct KeptDrift {
    /// The observation that shows it, which is not among the request's.
    pub observation: Observation,
    /// The warning for the user. It has the path of the declaration.
    pub warning: Diagnostic,
}

impl Skips {
    /// Whether a resource is left out, with all of its objects.
    pub fn has(&self, key: &ResourceKey) -> bool {
        self.resources.get(key).is_some_and(|reason| !matches!(reason, SkipReason::Objects(_)))
    }

    /// Marks rows as [unread](RowSkip::Unread).
    pub fn leave_unread(&mut self, rows: impl Iterator<Item = RowId>) {
        self.rows.extend(rows.map(|row| (row, RowSkip::Unread)));
    }

    /// Marks a row as [hidden](RowSkip::Hidden).
    pub fn hide(&mut self, row: &Row) {
        self.rows.insert(row.id.clone(), RowSkip::Hidden(Box::new(row.clone())));
    }

    /// Removes the hidden rows from loaded ones.
    pub fn remove_hidden(&self, rows: &mut Vec<Row>) {
        rows.retain(|row| !matches!(self.rows.get(&row.id), Some(RowSkip::Hidden(_))));
    }

    /// The rows that are [hidden](RowSkip::Hidden).
    pub fn hidden_rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.values().filter_map(|skip| match skip {
            RowSkip::Hidden(row) => Some(&**row),
            RowSkip::Unread | RowSkip::Drifted(_) => None,
        })
    }

    /// The rows whose drift is kept.
    pub fn kept_drift(&self) -> impl Iterator<Item = (&RowId, &KeptDrift)> {
        self.rows.keys().filter_map(|row| Some((row, self.drift(row)?)))
    }

    /// The drift that is kept of a row.
    pub(crate) fn drift(&self, row: &RowId) -> Option<&KeptDrift> {
        match self.rows.get(row)? {
            RowSkip::Drifted(kept) => Some(kept),
            RowSkip::Unread | RowSkip::Hidden(_) => None,
        }
    }

    /// Rejects a plan that replaces or deletes a dependency of a hidden row, which would then have to change too.
    ///
    /// # Errors
    /// The message for the user.
    pub fn check_unaffected(&self, plan: &Plan) -> Result<(), String> {
        let waits = self.resources.values().any(|reason| *reason == SkipReason::Waiting);
        let referrers: BTreeMap<&RowId, &Row> = (self.hidden_rows().filter(|row| row.is_live()))
            .flat_map(|row| row.references.iter().map(move |on| (on, row)))
            .collect();
        for step in &plan.steps {
            let verb = match step.action {
                Action::Replace if !waits => "replaces",
                _ if step.recreates_lost() && !waits => "may replace",
                Action::Delete { replacing: false } => "deletes",
                _ => continue,
            };
            if let Some(row) = step.row.existing().and_then(|id| referrers.get(id)) {
                let advice =
                    if step.is_target() { "Apply the whole forma" } else { "Exclude both, or neither" };
                return Err(format!(
                    "Cannot exclude `{}`: it depends on `{}`, which the plan {verb}. {advice}.",
                    row.label, step.label
                ));
            }
        }
        Ok(())
    }
}

/// The live rows that the whole plan would remove, because they are no longer declared.
pub fn dropped_rows<'a>(request: &PlanRequest<'a>) -> Vec<&'a Row> {
    let index = RequestIndex::assuming(request, UncheckedMove::Possible, &mut Diagnostics::default());
    let dropped = index.dropped(&index.owners());
    request.rows.iter().filter(|row| dropped.contains_key(&row.id)).collect()
}

/// The skips of a request that still has all of its declarations and rows, with their dependents and the rows to hide.
///
/// # Errors
/// The message for the user, if a resource would be created because a skipped one declares the name of its object. Only
/// the provider can say whether that is a rename, and it is not asked about skipped resources.
pub fn with_dependents(request: &PlanRequest<'_>) -> Result<Skips, String> {
    let index = RequestIndex::assuming(request, UncheckedMove::Possible, &mut Diagnostics::default());
    let mut skips = request.skips.clone();
    let mut dependents = index.dependents();
    let mut open: Vec<ResourceKey> = skips.resources.keys().cloned().collect();
    while let Some(key) = open.pop() {
        for dependent in dependents.remove(&key).unwrap_or_default() {
            if !skips.has(&dependent) {
                skips.resources.insert(dependent.clone(), SkipReason::DependsOn(key.2.clone()));
                open.push(dependent);
            }
        }
    }
    let owners = index.owners();
    index.check_no_possible_rename(&owners, &skips)?;
    for row in index.rows_to_hide(&owners, &skips) {
        skips.hide(row);
    }
    Ok(skips)
}

/// The stack, type and label that a row has.
pub fn key_of_row(row: &Row) -> ResourceKey {
    (row.stack.clone(), row.type_name.clone(), row.label.clone())
}

/// The declaration of each row that has one, also under another label or in another stack.
type Owners<'a> = BTreeMap<&'a RowId, ResourceKey>;

impl<'a> RequestIndex<'a> {
    fn key_of_node(&self, node: usize) -> ResourceKey {
        let node = &self.nodes[node];
        (self.stack(node.stack).id.clone(), node.resource.type_name.clone(), node.resource.label.clone())
    }

    fn declared_keys(&self) -> BTreeSet<ResourceKey> {
        (0..self.nodes.len()).map(|node| self.key_of_node(node)).collect()
    }

    fn owners(&self) -> Owners<'a> {
        let declared = self.declared_keys();
        let mut owners = Owners::new();
        for (row, node) in self.request.rows.iter().zip(&self.row_nodes) {
            let key = node.map_or_else(|| key_of_row(row), |node| self.key_of_node(node as usize));
            if declared.contains(&key) {
                owners.insert(&row.id, key);
            }
        }
        owners
    }

    fn dropped(&self, owners: &Owners<'_>) -> BTreeMap<&'a RowId, &'a Row> {
        let mut dropped = BTreeMap::new();
        for (row, stack) in self.request.rows.iter().zip(&self.row_stacks) {
            if row.is_live() && !owners.contains_key(&row.id) && stack.is_some_and(|at| self.removes(at)) {
                dropped.insert(&row.id, row);
            }
        }
        dropped
    }

    /// The declarations that refer to each resource, name it as a dependency, or have it as their target.
    fn dependents(&self) -> BTreeMap<ResourceKey, Vec<ResourceKey>> {
        let mut dependents: BTreeMap<ResourceKey, Vec<ResourceKey>> = BTreeMap::new();
        for (at, node) in self.nodes.iter().enumerate() {
            let referred = references_in(&node.resource.properties);
            let mut used: Vec<_> =
                referred.filter_map(|reference| self.key_named(node.stack, &reference.to)).collect();
            used.extend(node.resource.dependencies().filter_map(|(on, _)| self.key_named(node.stack, &on)));
            used.extend(node.resource.target.as_ref().map(|name| self.key_of_target(name.as_str())));
            for key in used {
                dependents.entry(key).or_default().push(self.key_of_node(at));
            }
        }
        dependents
    }

    /// The resource that a reference in `stack` names. One that is named in full need not be declared.
    fn key_named(&self, stack: usize, to: &RefTarget) -> Option<ResourceKey> {
        match (to, self.find(stack, to)) {
            (RefTarget::Resource { stack: Some(key), type_name: Some(type_name), label }, _) => {
                let stack = self.request.desired.stacks.get(self.stack_named(key)?)?;
                Some((stack.id.clone(), type_name.clone(), label.clone()))
            }
            (RefTarget::Resource { .. }, Referent::Node(node)) => Some(self.key_of_node(node as usize)),
            _ => None,
        }
    }

    fn key_of_target(&self, name: &str) -> ResourceKey {
        (target_stack(&self.request.desired.project), TARGET_TYPE.into(), name.into())
    }

    fn check_no_possible_rename(&self, owners: &Owners<'_>, skips: &Skips) -> Result<(), String> {
        let live = || self.request.rows.iter().filter(|row| row.is_live());
        let with_rows: BTreeSet<&ResourceKey> = live().filter_map(|row| owners.get(&row.id)).collect();
        let mut created = self.declared_keys();
        created.retain(|key| !with_rows.contains(key) && !skips.has(key));
        for row in live().filter(|row| created.contains(&key_of_row(row))) {
            if let Some((_, _, taker)) = owners.get(&row.id).filter(|owner| skips.has(owner))
                && self.abilities(&row.type_name).plans
            {
                return Err(format!(
                    "Cannot exclude `{taker}`: it declares the name that the object of `{0}` has, and `{0}` declares \
                     another. Exclude both, or take back the edit of `{taker}` for this apply.",
                    row.label
                ));
            }
        }
        Ok(())
    }

    /// The rows of the skipped resources, and the dropped rows that these still need or whose target is skipped. A skipped
    /// resource without a row may be a dropped one of its type under a new label, so those stay too. The row of a target
    /// stays in view, since the planner never removes one.
    fn rows_to_hide(&self, owners: &Owners<'_>, skips: &Skips) -> Vec<&'a Row> {
        let mut dropped = self.dropped(owners);
        let known: BTreeSet<ResourceKey> =
            owners.values().cloned().chain(dropped.values().copied().map(key_of_row)).collect();
        let new = skips.resources.keys().filter(|key| skips.has(key) && !known.contains(*key));
        let new_types: BTreeSet<&TypeName> = new.map(|(_, type_name, _)| type_name).collect();
        let stays = |row: &Row| {
            skips.has(&key_of_row(row))
                || row.target().is_some_and(|name| skips.has(&self.key_of_target(name.as_str())))
                || new_types.contains(&row.type_name)
        };
        let mut open = Vec::new();
        for row in self.request.rows {
            let is_skipped = owners.get(&row.id).is_some_and(|owner| skips.has(owner));
            if is_skipped || stays(row) && dropped.remove(&row.id).is_some() {
                open.push(row);
            }
        }
        // A dropped row stays as long as a hidden row refers to it.
        let mut hidden = Vec::new();
        while let Some(row) = open.pop() {
            open.extend(row.references.iter().filter_map(|id| dropped.remove(id)));
            if !is_target_stack(&row.stack) {
                hidden.push(row);
            }
        }
        hidden
    }

    /// See [`crate::PlanOutput::needed_drift`].
    pub(super) fn needed_drift(&self, plan: &Plan) -> BTreeSet<RowId> {
        let skips = self.request.skips;
        let mut needed = BTreeSet::new();
        if skips.rows.is_empty() {
            return needed;
        }
        let is_gone = |row: &&RowId| skips.drift(row).is_some_and(|kept| kept.observation.is_gone());
        for step in &plan.steps {
            if step.action.has_effect() || step.has_inputs() {
                needed.extend(step.row.existing().filter(|row| skips.drift(row).is_some()).cloned());
            }
            if matches!(step.action, Action::Create | Action::Update | Action::Replace) {
                needed.extend(step.references.iter().filter_map(RowRef::existing).filter(is_gone).cloned());
            }
            if matches!(step.action, Action::Create | Action::Update | Action::Replace | Action::Read)
                && let Some(inputs) = &step.inputs
            {
                needed.extend(
                    inputs.leaves().flat_map(InputLeaf::references).filter_map(|bound| self.stale_row(bound)),
                );
            }
        }
        needed
    }

    /// The row of a reference, if its drift is kept and the reference gets a value that the live object no longer has.
    fn stale_row(&self, bound: &BoundRef) -> Option<RowId> {
        let row = bound.row.existing()?;
        let Observation::Present { properties, .. } = &self.request.skips.drift(row)?.observation else {
            return Some(row.clone());
        };
        let path = bound.reference.path.property()?;
        let object = self.request.rows[*self.row_index.get(row)?].current.as_ref()?;
        let (echo, live) = (object.echo.comparable(), properties.comparable());
        let was = path.get(&echo).unwrap_or(&Json::Null);
        let is = path.get(&live).unwrap_or(&Json::Null);
        (!same(was, is)).then(|| row.clone())
    }
}
