//! Purges the content of generations and traces that are older than their project's retention period.

use crate::definition::Env;
use crate::failure::JobFailure;
use crate::platform::Platform;
use crate::project::{self, ProjectSettings};
use crate::rest::PlatformError;
use crate::types::reported::{PURGED_AT_ONCE, REPORTED, purge_before};
use formwork_core_model::{ProjectId, Timestamp};
use formwork_store_core::{DomainJob, ListQuery};
use serde_json::json;

const DAY_MILLIS: u64 = 24 * 60 * 60 * 1000;
/// How many projects are looked at in one go.
const PROJECTS: usize = 200;

impl Platform {
    /// Purges the content of generations and traces that are older than their project keeps it. Answers
    /// of how many.
    ///
    /// # Errors
    /// [`PlatformError`]; what was purged by then stays purged.
    pub async fn purge_expired_content(&self, now: Timestamp) -> Result<usize, PlatformError> {
        let mut purged = 0;
        let mut offset = 0;
        loop {
            let query = ListQuery::of_type(project::TYPE).page(PROJECTS, offset);
            let page = self.store.reader().objects(&query).await?;
            for object in &page.items {
                let settings = match ProjectSettings::from_project(object) {
                    Ok(settings) => settings,
                    // The other projects' content still expires.
                    Err(error) => {
                        tracing::warn!("{error}");
                        continue;
                    }
                };
                let Some(days) = settings.trace_content_retention_days else { continue };
                let kept = i64::try_from(days.saturating_mul(DAY_MILLIS)).unwrap_or(i64::MAX);
                let before = Timestamp(now.0.saturating_sub(kept));
                purged += self.purge_project(&object.id.as_str().into(), before).await?;
            }
            offset += page.items.len();
            if page.items.is_empty() || offset >= page.total {
                return Ok(purged);
            }
        }
    }

    /// Purges a project's records from before a time, one batch for each transaction. Returns their number.
    async fn purge_project(&self, project: &ProjectId, before: Timestamp) -> Result<usize, PlatformError> {
        let mut purged = 0;
        for (type_name, content) in REPORTED {
            loop {
                let key = self.key.clone();
                let project = project.clone();
                let job: DomainJob = Box::new(move |tx| {
                    Ok(json!(purge_before(tx, Env::new(&key), type_name, content, &project, before)?))
                });
                let answer = self.store.domain(None, None, job).await;
                let answer = answer.map_err(|failure| JobFailure::from_failure(failure, None))?;
                let count = answer.as_u64().and_then(|count| usize::try_from(count).ok()).unwrap_or(0);
                purged += count;
                // A batch that is not full was the last.
                if count < PURGED_AT_ONCE {
                    break;
                }
            }
        }
        Ok(purged)
    }
}
