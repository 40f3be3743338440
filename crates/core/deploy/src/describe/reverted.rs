//! Finds drift in undeclared properties, for the types whose providers plan. Only the provider knows whether an apply
//! would undo such a change.

use crate::describe::drift::{DriftFound, ResourceDrift};
use crate::effects::Clearance;
use crate::stages::{Describer, Observer};
use formwork_core_model::group::is_group;
use formwork_core_model::{Catalog as _, DriftedProperty, Observation, Patch, ProjectId, Row, RowId, Step};
use formwork_engine::{AskRequest, FreshPrivate, Share};
use formwork_planner::{IgnoredChanges, UndeclaredChanges};
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

impl Observer {
    /// The drift of each observed row, including what the next apply would revert outside the declaration. `all` has
    /// the rows of their targets.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub fn drift_of_rows<'a>(
        &'a self,
        clearance: &'a Clearance,
        project: &'a ProjectId,
        rows: &'a [Row],
        all: &'a [Row],
        observed: &'a BTreeMap<RowId, Observation>,
        share: Share,
    ) -> BoxFuture<'a, Result<BTreeMap<RowId, ResourceDrift>, ControlError>> {
        Box::pin(async move {
            let mut found = BTreeMap::new();
            // The rows with changes outside their declaration, about which the provider must be asked.
            let mut doubtful = Vec::new();
            let mut stacks = BTreeMap::new();
            for row in rows {
                let Some(seen) = observed.get(&row.id) else { continue };
                let mut drift = self.describer.row_drift(row, seen, &[]);
                if drift.is_some() && row.current.as_ref().is_some_and(|object| !object.unset.is_empty()) {
                    // Values that other resources of the stack have put in the object are not drift.
                    let siblings = match stacks.entry(&row.stack) {
                        Entry::Occupied(known) => known.into_mut(),
                        Entry::Vacant(place) => place.insert(self.reader.rows(&row.stack).await?),
                    };
                    drift = self.describer.row_drift(
                        &self.describer.without_shared_values(row, seen, siblings),
                        seen,
                        &[],
                    );
                }
                found.extend(drift.map(|drift| (row.id.clone(), drift)));
                doubtful.extend(self.describer.undeclared(row, seen, |_| row.clone()));
            }
            if doubtful.is_empty() {
                return Ok(found);
            }
            // A provider plans from the private bytes of a read, which the first one did not keep.
            let fresh = Arc::<FreshPrivate>::default();
            let again = self.observe_into(clearance, project, doubtful.clone(), all, share, &fresh).await?;
            // Ask each provider to plan the row's last declaration against the live object.
            let mut asked = Vec::new();
            let mut questions = Vec::new();
            for row in &doubtful {
                let Some(seen) = again.get(&row.id) else { continue };
                let Observation::Present { properties, .. } = seen else {
                    found.extend(
                        self.describer.row_drift(row, seen, &[]).map(|drift| (row.id.clone(), drift)),
                    );
                    continue;
                };
                if let Some(question) = self
                    .describer
                    .undeclared(row, seen, |changes| changes.question(row, properties, &self.key))
                {
                    asked.push((question.key, row, seen));
                    questions.push(question);
                }
            }
            let targets = all.iter().filter(|row| row.is_target());
            let known: Vec<Row> = doubtful.iter().chain(targets).cloned().collect();
            let request = AskRequest {
                project,
                actor: &clearance.actor,
                trace: clearance.trace.as_deref(),
                questions: &questions,
                desired: None,
                rows: &known,
                types: &*self.catalog,
                fresh: &fresh,
            };
            let answers =
                self.handler_limits.enter(&clearance.owner)?.read_batch(self.engine.ask(request)).await;
            let answers: HashMap<_, _> = answers.into_iter().collect();
            for (key, row, seen) in asked {
                let Some(opinion) = answers.get(&key) else { continue };
                let names = self
                    .describer
                    .undeclared(row, seen, |changes| changes.reverted_in(opinion))
                    .unwrap_or_default();
                let failure = opinion.failure.as_ref().or(opinion.problems.first().map(|(_, text)| text));
                let unsure = || {
                    let why = format!(
                        "its provider cannot say whether an apply would revert a change: {}",
                        failure?
                    );
                    self.describer.describe_drift(row, DriftFound::Unreadable(why), &[])
                };
                found.extend(
                    self.describer
                        .row_drift(row, seen, &names)
                        .or_else(unsure)
                        .map(|drift| (row.id.clone(), drift)),
                );
            }
            Ok(found)
        })
    }
}

impl Describer {
    /// The properties outside the declaration that a step reverts, each with the edits that would keep it.
    pub(crate) fn reverted(&self, step: &Step, row: &Row, seen: &Observation) -> Vec<DriftedProperty> {
        let (Patch::Final(patch), Some(declared)) = (&step.patch, &step.after) else { return Vec::new() };
        self.undeclared(row, seen, |changes| changes.reverted_by(patch, declared)).unwrap_or_default()
    }

    /// Inspects the changes outside a row's declaration; `None` if there are none, or its provider does not plan.
    fn undeclared<T>(
        &self,
        row: &Row,
        seen: &Observation,
        inspect: impl FnOnce(&UndeclaredChanges<'_>) -> T,
    ) -> Option<T> {
        let (Some(object), Observation::Present { properties, .. }) = (&row.current, seen) else {
            return None;
        };
        let rules = self.catalog.get(&object.type_name).filter(|rules| rules.abilities().plans)?;
        let is_group = is_group(&object.type_name, rules.abilities());
        // A group's unfinished run changes its objects.
        if is_group && row.intent.is_some() {
            return None;
        }
        let ignored = IgnoredChanges::of(row.declared_metadata());
        let quiet =
            ignored.map(|ignored| ignored.as_answered(Some(&**rules.schema()), properties, &object.echo));
        let properties = quiet.as_ref().unwrap_or(properties);
        let changes = if is_group {
            UndeclaredChanges::of_group(object, properties)?
        } else {
            UndeclaredChanges::of(rules.schema(), rules.capabilities(), object, properties)?
        };
        Some(inspect(&changes))
    }
}
