//! Adds the members that others have put into co-owned collections to an update.
//!
//! Each attempt reads the object again. A repeated call has no read of its own, and older members would undo newer ones.
//!
//! A co-owned collection is a list or map property to which other parties also add members, the foreign ones.

use crate::calls::Calls;
use crate::calls::answer::CallNotMade;
use crate::reads::owning_row::OwningRow;
use crate::secrets::to_digests::SecretPlaces;
use crate::targets::TargetLocation;
use formwork_core_model::{CoOwned, ErrorCode, Failure};
use formwork_engine_core::{Call, CallKind, ReadAnswer, ReadCall};

impl Calls {
    /// Adds the foreign members to the desired properties, if the call updates an object that can have any.
    ///
    /// # Errors
    /// [`CallNotMade`]: the object cannot be read, or a foreign member has a secret.
    pub(crate) async fn add_foreign_members(
        &self,
        call: &mut Call,
        location: &TargetLocation,
        places: &SecretPlaces,
    ) -> Result<(), CallNotMade> {
        let CallKind::Update { native_id, prior, sent, schema, desired, .. } = &mut call.kind else {
            return Ok(());
        };
        if CoOwned::all_in(schema).is_empty() {
            return Ok(());
        }
        let read = ReadCall {
            step: call.id.step,
            type_name: call.type_name.clone(),
            target: call.target.clone(),
            native_id: native_id.clone(),
            prior: Some(prior.clone()),
            deadline: call.not_after,
        };
        let owner = OwningRow {
            row: call.row.clone(),
            label: call.label.clone(),
            sent: None,
            echo: None,
            ignored: None,
        };
        let live = match Box::pin(self.read(read, location, places.clone(), Some(Box::new(owner)))).await {
            ReadAnswer::Present { properties, .. } => properties,
            // The update reports that.
            ReadAnswer::Gone => return Ok(()),
            ReadAnswer::Failed { failure, .. } => return Err(CallNotMade::Unsent(failure)),
        };
        let whole = formwork_planner::with_foreign(schema, desired, &live, sent).map_err(|collection| {
            let message = format!(
                "`{}` was not touched: the update would lose members that others have added to `{collection}`, \
                 because they contain a secret. Declare those members, or remove them.",
                call.label
            );
            CallNotMade::Refused(Failure::new(ErrorCode::Drifted, message))
        })?;
        *desired = whole;
        Ok(())
    }
}
