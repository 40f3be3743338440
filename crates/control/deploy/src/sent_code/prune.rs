//! Deletes the packages that nothing uses.

use super::packages::{PackageDoc, delete};
use super::uses::stored_checksums;
use crate::approval::ReviewRecord;
use crate::sent_code::SentCode;
use formwork_core_model::{Json, ProjectId};
use formwork_services::error::ControlError;
use formwork_store_core::{DomainTx, Record as _};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

const DAY_MILLIS: u64 = 24 * 60 * 60 * 1000;

/// How long a package stays after its last use, for plan files and rollbacks. One that was only previewed stays a day.
const KEPT_MILLIS: u64 = 90 * DAY_MILLIS;

impl SentCode {
    /// Deletes the packages that no resource and no open review has had for some time.
    ///
    /// # Errors
    /// The store fails.
    pub fn prune(&self) -> BoxFuture<'_, Result<(), ControlError>> {
        Box::pin(async move {
            let now = self.services.clock.now();
            let mut due: BTreeMap<ProjectId, Vec<String>> = BTreeMap::new();
            for package in PackageDoc::list(&*self.services.reader, &PackageDoc::query()).await?.items {
                if let Some(project) = package.project
                    && now.since(package.doc.last_used.unwrap_or(package.created_at)) > DAY_MILLIS
                {
                    due.entry(project).or_default().push(package.doc.checksum);
                }
            }
            for (project, checksums) in due {
                let used = self.in_use(&project, &checksums).await?;
                let job = Box::new(move |tx: &mut dyn DomainTx| {
                    for checksum in checksums {
                        // A plan may have taken it up meanwhile, so it is read again.
                        let Some(mut package) =
                            PackageDoc::load_in(tx, &PackageDoc::id(&project, &checksum))?
                        else {
                            continue;
                        };
                        if used.contains(&checksum) {
                            package.doc.last_used = Some(now);
                            package.update(tx)?;
                        } else if package.doc.last_used.is_none_or(|at| now.since(at) > KEPT_MILLIS) {
                            delete(tx, &package.id)?;
                        }
                    }
                    Ok(Json::Null)
                });
                self.store.domain(None, None, job).await?;
            }
            Ok(())
        })
    }

    /// The checksums that a project's resources have, and those of `candidates` that its open reviews show.
    async fn in_use(
        &self,
        project: &ProjectId,
        candidates: &[String],
    ) -> Result<BTreeSet<String>, ControlError> {
        let mut used = BTreeSet::new();
        for stack in self.services.conventions.stack_names(&*self.services.reader, project).await?.keys() {
            used.extend(stored_checksums(&self.services.reader.rows(stack).await?));
        }
        for object in self.services.reader.objects(&ReviewRecord::all_of(project)).await?.items {
            let review = ReviewRecord::read(object)?;
            if review.doc.status.is_open()
                && let Some(plan) = self.services.reader.object(&ReviewRecord::plan_id(&review.id)).await?
            {
                let shown = plan.doc.to_string();
                used.extend(candidates.iter().filter(|checksum| shown.contains(*checksum)).cloned());
            }
        }
        Ok(used)
    }
}
