//! Finds drift in undeclared properties, for the types whose providers plan. Only the provider knows whether an apply
//! would undo such a change.

use super::drift::undeclared::undeclared_drift;
use crate::authorise::AuthorisedCaller;
use crate::observe::Observer;
use crate::observe::drift::{DriftFound, ResourceDrift, describe_drift, row_drift, without_shared_values};
use formwork_core_model::{Observation, ProjectId, Row, RowId};
use formwork_engine::{AskRequest, FreshPrivate, Share};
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
        caller: &'a AuthorisedCaller,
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
                let mut drift = row_drift(&self.services, row, seen, &[]);
                if drift.is_some() && row.current.as_ref().is_some_and(|object| !object.unset.is_empty()) {
                    // Values that other resources of the stack have put in the object are not drift.
                    let siblings = match stacks.entry(&row.stack) {
                        Entry::Occupied(known) => known.into_mut(),
                        Entry::Vacant(place) => place.insert(self.services.reader.rows(&row.stack).await?),
                    };
                    drift = row_drift(
                        &self.services,
                        &without_shared_values(&self.services, row, seen, siblings),
                        seen,
                        &[],
                    );
                }
                found.extend(drift.map(|drift| (row.id.clone(), drift)));
                doubtful.extend(undeclared_drift(&self.services, row, seen, |_| row.clone()));
            }
            if doubtful.is_empty() {
                return Ok(found);
            }
            // A provider plans from the private bytes of a read, which the first one did not keep.
            let fresh = Arc::<FreshPrivate>::default();
            let again = self.observe_into(caller, project, doubtful.clone(), all, share, &fresh).await?;
            // Ask each provider to plan the row's last declaration against the live object.
            let mut asked = Vec::new();
            let mut questions = Vec::new();
            for row in &doubtful {
                let Some(seen) = again.get(&row.id) else { continue };
                let Observation::Present { properties, .. } = seen else {
                    found.extend(
                        row_drift(&self.services, row, seen, &[]).map(|drift| (row.id.clone(), drift)),
                    );
                    continue;
                };
                if let Some(question) = undeclared_drift(&self.services, row, seen, |changes| {
                    changes.question(row, properties, &self.services.key)
                }) {
                    asked.push((question.key, row, seen));
                    questions.push(question);
                }
            }
            let targets = all.iter().filter(|row| row.is_target());
            let known: Vec<Row> = doubtful.iter().chain(targets).cloned().collect();
            let request = AskRequest {
                project,
                actor: &caller.actor,
                trace: caller.trace.as_deref(),
                questions: &questions,
                desired: None,
                rows: &known,
                types: &*self.services.catalog,
                fresh: &fresh,
                wants_reports: false,
                members: &[],
            };
            let answers =
                self.handler_limits.enter(&caller.owner)?.read_batch(self.engine.ask(request)).await;
            let answers: HashMap<_, _> = answers.into_iter().collect();
            for (key, row, seen) in asked {
                let Some(opinion) = answers.get(&key) else { continue };
                let names =
                    undeclared_drift(&self.services, row, seen, |changes| changes.reverted_in(opinion))
                        .unwrap_or_default();
                let failure = opinion.failure.as_ref().or(opinion.problems.first().map(|(_, text)| text));
                let unsure = || {
                    let why = format!(
                        "its provider cannot say whether an apply would revert a change: {}",
                        failure?
                    );
                    describe_drift(&self.services, row, DriftFound::Unreadable(why), &[])
                };
                found.extend(
                    row_drift(&self.services, row, seen, &names)
                        .or_else(unsure)
                        .map(|drift| (row.id.clone(), drift)),
                );
            }
            Ok(found)
        })
    }
}
