//! Announces that a pull request's review has lost or gained its approval without a verdict.
//!
//! A status follows from the clock, the users, the requirements and the state. So a server compares it regularly with the
//! one that it last announced.

use crate::{Review, Reviews, review_event, sees, view, with_pull_request};
use formwork_core_model::ErrorCode;
use formwork_deploy::approval::{Requirements, ReviewDoc, ReviewRecord};
use formwork_services::error::ControlError;
use formwork_services::services::notifier::described;
use formwork_store_core::{Record as _, ReviewStatus};
use futures_util::future::BoxFuture;

impl Reviews {
    /// Sends `stacks.review.changed` for each such review, in all projects.
    ///
    /// # Errors
    /// The store fails, or a record is damaged. The other reviews are still announced.
    pub fn announce_status_changes(&self) -> BoxFuture<'_, Result<(), ControlError>> {
        Box::pin(async move {
            let mut result = Ok(());
            for object in self.services.reader.objects(&ReviewDoc::query()).await?.items {
                let Ok(record) = ReviewRecord::read(object) else { continue };
                // After a conflict, the next call sees the other request's result.
                if may_have_changed(&record.doc)
                    && let Err(error) = self.announce_if_changed(record).await
                    && error.code != ErrorCode::VersionConflict
                {
                    result = Err(error);
                }
            }
            result
        })
    }

    async fn announce_if_changed(&self, stored: ReviewRecord) -> Result<(), ControlError> {
        let mut record = self.refreshed(stored).await?;
        let is_approved = record.doc.status == ReviewStatus::Approved;
        if is_approved == record.doc.is_announced_as_approved {
            return Ok(());
        }
        record.doc.is_announced_as_approved = is_approved;
        let required = Requirements::load(&*self.services.reader, &record.project).await?;
        let event = review_event(&record, "stacks.review.changed");
        let audience = self.services.notifier.audience(event, self.services.clock.now()).await?;
        let mut writes = record.writes();
        writes.extend(audience.writes(|subscriber| {
            if !sees(subscriber, &record) {
                return None;
            }
            let Review { command, stacks, changes, status, .. } = view(subscriber, record.clone(), &required);
            let data = serde_json::json!({
                "summary": format!("Now {}: {}", status.as_str(), described(&command, &stacks, &changes)),
                "command": command,
                "stacks": stacks,
                "changes": changes,
                "status": status,
                "was_approved": !is_approved,
            });
            Some(with_pull_request(data, &record))
        }));
        self.commit(writes, Vec::new()).await
    }
}

fn may_have_changed(doc: &ReviewDoc) -> bool {
    let may_lose = doc.is_announced_as_approved && doc.status != ReviewStatus::Applied;
    let may_gain = doc.status.is_open() && !doc.approvals.is_empty();
    doc.report.pull_request.is_some() && (may_lose || may_gain)
}
