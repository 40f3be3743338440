//! Restricts reads and discovery to the place that has a target's resources.
//!
//! An object anywhere else is another object, so the result there is "could not be read", and never "deleted" or
//! "unchanged".

use crate::authorise::AuthorisedCaller;
use crate::locate::places::{PlaceFinding, Places};
use crate::observe::Observer;
use formwork_core_model::{Failure, Observation, Row, RowId};
use formwork_engine::{
    DiscoverRequest, Discoveries, Misplaced, ObserveRequest, Reachability, ScopeRecord, Undiscovered,
};
use formwork_plugin::Scope;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

/// The rows whose reads prove nothing, each with the reason.
#[derive(Debug, Default)]
pub(super) struct UnverifiedReads {
    /// Their target leads elsewhere, so they are not read.
    skipped: Vec<(RowId, String)>,
    /// The scope of their target could not be fetched. They are read, because the failure of a read says whether the
    /// target is unreachable.
    unverified: Vec<(RowId, String)>,
}

impl UnverifiedReads {
    /// Replaces the observations of these rows with failures.
    pub(crate) fn mark(self, seen: &mut BTreeMap<RowId, Observation>) {
        let was_read = |(row, _): &(RowId, String)| seen.get(row).is_some_and(|seen| !seen.is_failed());
        let unverified: Vec<_> = self.unverified.into_iter().filter(was_read).collect();
        for (row, message) in unverified.into_iter().chain(self.skipped) {
            seen.insert(row.clone(), Observation::Failed { row, message, unreachable: false });
        }
    }

    /// Those of the rows whose target could not be verified.
    pub(super) fn among(places: &Places, rows: &[Row]) -> Self {
        let unverified = rows.iter().filter_map(|row| {
            let name = row.target()?.as_str();
            let PlaceFinding::Unverified(failure) = places.found.get(name)? else { return None };
            Some((row.id.clone(), unverified_message(name, failure)))
        });
        Self { unverified: unverified.collect(), skipped: Vec::new() }
    }
}

impl Observer {
    /// Checks the targets of a request, and takes out the rows whose target leads elsewhere.
    pub(super) async fn keep_in_place(&self, request: &mut ObserveRequest) -> UnverifiedReads {
        let misplaced = self.engine.misplaced(request).await;
        let mut unproven = UnverifiedReads::default();
        request.rows.retain(|row| {
            let found = row.current.as_ref().and_then(|object| misplaced.get_key_value(&object.target.name));
            match found {
                None => true,
                Some(_) if !self.locator.can_be_read(row) => true,
                Some((name, Misplaced::Unverified(failure))) => {
                    unproven.unverified.push((row.id.clone(), unverified_message(name.as_str(), failure)));
                    true
                }
                Some((_, Misplaced::Elsewhere(failure))) => {
                    unproven.skipped.push((row.id.clone(), failure.message.clone()));
                    false
                }
            }
        });
        unproven
    }

    /// Finds the unmanaged objects at a target. If the target is not known to lead to its resources, nothing is found,
    /// and all types (`*`) are reported as left out.
    ///
    /// # Errors
    /// The store fails.
    pub async fn discover(
        &self,
        _: &AuthorisedCaller,
        request: DiscoverRequest,
    ) -> Result<Discoveries, ControlError> {
        let Some(target) = request.target.clone() else { return Ok(self.engine.discover(request).await) };
        let name = target.label.as_str();
        let (failure, reachability) = match self.locator.find_recorded(&request.project, &target).await? {
            PlaceFinding::Same => return Ok(self.engine.discover(request).await),
            PlaceFinding::Arrived(arrival) => {
                // The target has no resources. Lists of unmanaged objects take their place from its record.
                let record = ScopeRecord::new(arrival.to.map(Scope::new));
                self.locator.store_scope(request.project.clone(), target.id.clone(), record).await?;
                return Ok(self.engine.discover(request).await);
            }
            PlaceFinding::Redirected { now, .. } => {
                (Misplaced::elsewhere(name, &now).into_failure(), Reachability::Unknown)
            }
            // The lists still say whether the target is unreachable.
            PlaceFinding::Unverified(failure) => {
                let failure = Failure { message: unverified_message(name, &failure), ..failure };
                (failure, self.engine.discover(request).await.reachability)
            }
        };
        let left_out = vec![Undiscovered { type_name: "*".into(), failure }];
        Ok(Discoveries { left_out, reachability, ..Discoveries::default() })
    }
}

fn unverified_message(target: &str, failure: &Failure) -> String {
    format!("cannot tell which cluster or server the target `{target}` leads to: {}", failure.message)
}
