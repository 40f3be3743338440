//! Plan-time review of a change: warnings about lost data, and rejection of what the apply would reject.

use crate::call::{Call, if_database_exists};
use crate::failure::Failure;
use crate::id::Id;
use crate::kinds::Kind;
use formwork_model::{Path, Secret};
use formwork_plugin::{ChangeKind, OperationErrorCode, Review, ReviewRequest};

/// Reviews a change without changing anything.
pub(crate) async fn review(call: &Call, kind: &dyn Kind, request: &ReviewRequest) -> Result<Review, Failure> {
    let id = Id::parse(&request.native_id, kind.id_parts().len())?;
    let desired = request.desired_properties.as_ref().map(Secret::expose);
    let mut review = Review::default();
    // The declaration can be checked only if all its values are known.
    if request.unknown_paths.is_empty()
        && let Some(desired) = desired
    {
        review = rejecting(review, kind.check(desired))?;
    }
    if !review.rejections.is_empty() {
        return Ok(review);
    }
    if request.kind == ChangeKind::Update {
        return kind.review_update(call, &id, request).await;
    }
    // Any other change drops the object, which matters only for a type that holds data.
    let Some(loss) = kind.delete_warning(&id) else { return Ok(review) };
    let obstacle = async {
        let database =
            if kind.id_parts().len() == 1 { call.pool.target.database.as_str() } else { id.part(0) };
        let Some(session) = if_database_exists(call.begin_read(database).await)? else { return Ok(None) };
        let obstacle = kind.delete_obstacle(&session, &id).await?;
        session.roll_back().await?;
        Ok::<_, Failure>(obstacle)
    };
    // The warning matters more than the check, so it is given even if the server cannot be asked.
    Ok(match obstacle.await {
        Ok(Some(obstacle)) => review.warn(loss).reject(Path::root(), obstacle),
        Ok(None) | Err(_) => review.warn(loss),
    })
}

/// Adds an `INVALID_REQUEST` to a review as a rejection. Any other failure is one of the review itself.
pub(crate) fn rejecting(review: Review, outcome: Result<(), Failure>) -> Result<Review, Failure> {
    match outcome {
        Err(Failure::Refused { code: OperationErrorCode::InvalidRequest, message, .. }) => {
            Ok(review.reject(Path::root(), message))
        }
        outcome => outcome.map(|()| review),
    }
}
