//! The checks of a target before a lookup reads a data source there, outside a plan.
//!
//! The host rules limit a target's access to the server's machine. The place check verifies that the target still
//! leads to the account or cluster that has its resources.

use crate::authorise::{AuthorisedCaller, Effect};
use crate::locate::places::PlaceFinding;
use crate::locate::relocations::Relocations;
use crate::observe::Observer;
use crate::sent_code::ConfinedCall;
use crate::shared::targets::endpoints::{Endpoints, NewEndpoint};
use formwork_core_model::{Desired, Failure, Row, target_stack};
use formwork_services::error::ControlError;

/// The place at which a lookup may read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LookupPlace {
    /// The one that has the target's resources.
    Recorded,
    /// Any, because the user takes the target over.
    TakenOver,
    /// Any, because the declaration replaces the target. The plan decides whether it may.
    Replaced,
}

impl Observer {
    /// Whether the caller may read the data source that `desired` declares at a target. `is_repeated` says whether its inputs
    /// were applied before, or are of a kind that whoever may plan may ask for.
    ///
    /// # Errors
    /// The store fails.
    pub async fn may_look_up(
        &self,
        caller: &AuthorisedCaller,
        desired: &Desired,
        rows: &[Row],
        target: &str,
        is_repeated: bool,
    ) -> Result<bool, ControlError> {
        if caller.may_connect() {
            return Ok(true);
        }
        let endpoints = Endpoints::new(&self.services, desired, rows);
        let stack = target_stack(&desired.project);
        match endpoints.after_plan(&stack, target) {
            NewEndpoint::Unknown => Ok(false),
            NewEndpoint::Declared(endpoint) if !endpoints.is_open_to_planners(&endpoint) => {
                self.may_connect_confined(caller, endpoints, &endpoint).await
            }
            NewEndpoint::Stored(_) | NewEndpoint::Declared(_) => {
                let stored = endpoints.stored(&stack, target);
                let call = ConfinedCall { desired, target, stored, declared: None };
                Ok(is_repeated || self.sent_code.permits(caller, call).await?)
            }
        }
    }

    /// Applies the host rules and the place check to the target of a lookup. Returns the failure if it is not known
    /// where the target leads.
    ///
    /// # Errors
    /// `FORBIDDEN`; `VALIDATION_FAILED` if the target leads elsewhere.
    pub async fn check_lookup_target(
        &self,
        caller: &AuthorisedCaller,
        desired: &Desired,
        rows: &[Row],
        target: &str,
        place: LookupPlace,
    ) -> Result<Option<Failure>, ControlError> {
        let take_over = place == LookupPlace::TakenOver;
        let mut state =
            Relocations { may_connect: caller.may_connect(), take_over, ..Relocations::default() };
        self.admit_targets(caller, desired, rows, &mut state).await?;
        if place == LookupPlace::Replaced {
            return Ok(None);
        }
        self.locator.check_places(caller, desired, rows, &mut state).await?;
        match state.places.found.remove(target) {
            Some(PlaceFinding::Unverified(failure)) => Ok(Some(failure)),
            Some(PlaceFinding::Arrived(arrival))
                if arrival.reason == crate::locate::places::Reason::TakenOver =>
            {
                // A takeover needs the permission to change the target.
                caller.authorise(Effect::ChangeTarget(target.to_owned()).into()).await?;
                if caller.may_connect() { Ok(None) } else { Err(caller.refusal_to_connect(target).await?) }
            }
            _ => Ok(None),
        }
    }
}
