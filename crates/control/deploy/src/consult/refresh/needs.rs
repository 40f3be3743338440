//! After a round of planning, finds the trusted rows (those whose reads were skipped) that must be read after all. No
//! I/O.
//!
//! A question is one that the planner has for a provider.

use crate::consult::ProviderPlanCache;
use crate::shared::request::Refresh;
use crate::shared::steps::is_pending_target;
use formwork_core_model::{
    Action, Diagnostics, InputLeaf, Label, Mode, Plan, RefTarget, ResourceKind, Row, RowId, RowRef, Step,
    references_in, same,
};
use formwork_planner::{PlanOutput, PlanRequest, Question, matched_rows};
use std::collections::{BTreeSet, HashMap};

impl ProviderPlanCache {
    /// The rows to stop trusting and read after a round, if any. Removes the questions that must wait.
    ///
    /// No provider is asked about an object that is yet to be read: the answer would be kept for the later rounds.
    pub(crate) fn after_round(
        &self,
        request: &PlanRequest<'_>,
        result: &Result<PlanOutput, Diagnostics>,
        questions: &mut Vec<Question>,
    ) -> Option<BTreeSet<RowId>> {
        if self.opinions.trusted.is_empty() && request.skips.kept_drift().next().is_none() {
            return None;
        }
        let mut needs = NeededRows::new(request);
        // Until a data source has been read, all that uses it may look changed.
        let is_lookup =
            |question: &Question| request.catalog.kind_of(&question.type_name) == ResourceKind::DataSource;
        if questions.iter().any(is_lookup) {
            questions.retain(is_lookup);
            return None;
        }
        if let Ok(output) = result {
            needs.add_changed_targets(&output.plan);
        }
        if self.deferred.mode == Refresh::Changed {
            // A question about a trusted row, or about a new object, means a change: read the row and its references.
            for question in questions.iter() {
                let row = question.properties.row.as_ref();
                let is_edited = row.is_some_and(|row| self.opinions.trusts(row, request.skips));
                if is_edited || question.object.is_none() {
                    needs.rows.extend(row);
                    needs.add_referred(question.dependencies.iter());
                }
            }
            match result {
                Ok(output) => needs.add_changes(&output.plan),
                Err(found) if questions.is_empty() => needs.add_rejected(found),
                Err(_) => {}
            }
        }
        let wanted: BTreeSet<RowId> =
            needs.rows.into_iter().filter(|row| self.opinions.trusted.contains(*row)).cloned().collect();
        (!wanted.is_empty()).then_some(wanted)
    }
}

/// The rows that a round depends on, whether or not they have been read.
struct NeededRows<'a> {
    request: &'a PlanRequest<'a>,
    by_id: HashMap<&'a RowId, &'a Row>,
    rows: BTreeSet<&'a RowId>,
    /// The rows that were reached by a reference.
    referred: BTreeSet<&'a RowId>,
}

impl<'a> NeededRows<'a> {
    fn new(request: &'a PlanRequest<'a>) -> Self {
        let by_id = request.rows.iter().map(|row| (&row.id, row)).collect();
        Self { request, by_id, rows: BTreeSet::new(), referred: BTreeSet::new() }
    }

    fn row_of(&self, step: &Step) -> Option<&'a Row> {
        self.by_id.get(step.row.existing()?).copied()
    }

    /// Adds rows that a change refers to. A target or a data source only passes on the values of others, so those count
    /// too. A group gives its stored outputs: reading it would run all of it.
    fn add_referred(&mut self, referred: impl Iterator<Item = &'a RowId>) {
        let mut open: Vec<&RowId> = referred.collect();
        while let Some(id) = open.pop() {
            let Some(row) = self.by_id.get(id).copied() else { continue };
            if !self.referred.insert(id) {
                continue;
            }
            match self.request.catalog.kind_of(&row.type_name) {
                ResourceKind::Target | ResourceKind::DataSource => open.extend(&row.references),
                ResourceKind::Group => {}
                ResourceKind::Generator | ResourceKind::ProviderPlanned | ResourceKind::SchemaPlanned => {
                    self.rows.insert(id);
                }
            }
        }
    }

    /// Adds the rows that a plan changes, and those that the changes refer to.
    fn add_changes(&mut self, plan: &'a Plan) {
        for step in &plan.steps {
            if depends_on_live_state(step, self.row_of(step)) {
                self.rows.extend(step.row.existing());
                self.add_referred(step.references.iter().filter_map(RowRef::existing));
            }
        }
    }

    /// Adds the rows of the targets that get other settings, since those may change any of them.
    fn add_changed_targets(&mut self, plan: &Plan) {
        let is_changed =
            |step: &&Step| self.row_of(step).is_some_and(|target| changes_settings(step, target));
        let changed: BTreeSet<&str> =
            plan.steps.iter().filter(is_changed).map(|step| step.label.as_str()).collect();
        for row in self.request.rows {
            if row.target().is_some_and(|name| changed.contains(name.as_str())) {
                self.rows.insert(&row.id);
            }
        }
    }

    /// Adds the rows that the errors of a round may be about. A read can resolve such an error, for example by showing
    /// that a protected object is already gone.
    fn add_rejected(&mut self, found: &Diagnostics) {
        let request = self.request;
        let matched = matched_rows(request);

        let mut labels: BTreeSet<Label> = BTreeSet::new();
        for (resource, row) in request.desired.resources().zip(&matched) {
            if found.errors().any(|error| resource.path.contains(&error.path)) {
                self.rows.extend(row.map(|row| &request.rows[row].id));
                for reference in references_in(&resource.properties) {
                    if let RefTarget::Resource { label, .. } = &reference.to {
                        labels.insert(label.clone());
                    }
                }
            }
        }
        let declared: BTreeSet<usize> = matched.into_iter().flatten().collect();
        for (at, row) in request.rows.iter().enumerate() {
            let mut stacks = request.desired.stacks.iter();
            let is_dropped = !declared.contains(&at)
                && stacks.any(|stack| stack.id == row.stack && stack.mode == Mode::Reconcile);
            if is_dropped || request.going.contains(&row.id) || labels.contains(&row.label) {
                self.rows.insert(&row.id);
            }
        }
    }
}

/// Whether reading a step's object might change the step. A `Record` step without inputs changes only the row's
/// settings, and of those only the ignored paths affect the object.
fn depends_on_live_state(step: &Step, row: Option<&Row>) -> bool {
    match step.action {
        Action::NoOp => false,
        Action::Record if !step.has_inputs() => row.is_some_and(|row| {
            row.declared_metadata().lifecycle().ignore_changes != step.metadata.lifecycle().ignore_changes
        }),
        _ => true,
    }
}

/// Whether a step gives a stored target another configuration, or revives it.
fn changes_settings(step: &Step, target: &Row) -> bool {
    if !step.reconfigures_target() {
        return false;
    }
    let before = target.as_target().config();
    let after = step.as_target().config();
    let Some((before, after)) = before.zip(after) else { return true };
    let is_same = after.comparable().is_some_and(|after| same(&after, &before.comparable()));
    // A token from a data source is new in every plan, which would then always read everything.
    let only_renews_secrets =
        is_pending_target(step) && same(&after.masked(), &before.masked()) && !swaps_secret(step, target);
    target.is_reaped() || !is_same && !only_renews_secrets
}

/// Whether a step declares another value for a secret of a target, rather than take it from a reference.
fn swaps_secret(step: &Step, target: &Row) -> bool {
    let Some(inputs) = &step.inputs else { return false };
    let mut is_swapped = false;
    inputs.for_each_leaf(&mut |path, leaf| {
        if matches!(leaf, InputLeaf::Secret { .. }) {
            let before = target.current.as_ref().and_then(|object| object.sent.at(path));
            let after = step.after.as_ref().and_then(|after| after.at(path)?.comparable());
            is_swapped |= before.zip(after).is_none_or(|(before, after)| !same(&after, &before.comparable()));
        }
    });
    is_swapped
}
