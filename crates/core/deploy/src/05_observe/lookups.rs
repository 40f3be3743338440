//! The checks of a target before a lookup reads a data source there, outside a plan.
//!
//! The *host rules* limit a target's access to the server's machine. The *place check* verifies that the target still
//! leads to the account or cluster that has its resources.

use crate::authorise::{Clearance, Effect};
use crate::locate::places::PlaceFinding;
use crate::locate::relocations::Relocations;
use crate::observe::Observer;
use formwork_core_model::{Desired, Failure, Row};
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
    /// Applies the host rules and the place check to the target of a lookup. Returns the failure if it is not known
    /// where the target leads.
    ///
    /// # Errors
    /// `FORBIDDEN`; `VALIDATION_FAILED` if the target leads elsewhere.
    pub async fn check_lookup_target(
        &self,
        clearance: &Clearance,
        desired: &Desired,
        rows: &[Row],
        target: &str,
        place: LookupPlace,
    ) -> Result<Option<Failure>, ControlError> {
        self.host.check_host_access(clearance, desired, rows, &[], true).await?;
        if place == LookupPlace::Replaced {
            return Ok(None);
        }
        let take_over = place == LookupPlace::TakenOver;
        let mut state = Relocations { may_connect: true, take_over, ..Relocations::default() };
        self.locator.check_places(clearance, desired, rows, &mut state).await?;
        match state.places.found.remove(target) {
            Some(PlaceFinding::Unverified(failure)) => Ok(Some(failure)),
            Some(PlaceFinding::Arrived(arrival))
                if arrival.reason == crate::locate::places::Reason::TakenOver =>
            {
                // A takeover needs the permission to change the target.
                clearance.authorise(Effect::ChangeTarget(target.to_owned()).into()).await?;
                if clearance.may_connect() {
                    Ok(None)
                } else {
                    Err(clearance.refusal_to_connect(target).await?)
                }
            }
            _ => Ok(None),
        }
    }
}
