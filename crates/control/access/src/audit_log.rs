//! Lists the audit log, and audits reads: denied reads always, and allowed ones in projects that enable it.

use crate::Authoriser;
use crate::authorise::AccessRequest;
use crate::projects::{project_settings, projects_auditing_reads};
use formwork_core_model::ProjectId;
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::{ControlError, Refusal};
use formwork_services::services::Services;
use formwork_store_core::{AuditRecord, Page};
use futures_util::future::BoxFuture;
use std::sync::Arc;

pub(crate) const ACTION: &str = "audit:ListAuditEntries";
pub(crate) const SRN_TYPE: &str = "audit";
/// The most entries that can be paged through when the logs of several projects are merged.
const MAX_MERGED_ENTRIES: usize = 1_000;

/// Lists the entries of the audit log.
pub struct AuditLog {
    pub(crate) services: Arc<Services>,
    authoriser: Arc<Authoriser>,
}

impl AuditLog {
    pub fn new(services: &Arc<Services>, authoriser: &Arc<Authoriser>) -> Self {
        Self { services: services.clone(), authoriser: authoriser.clone() }
    }

    /// A page of the audit log, newest first. It covers the given project, or else every project whose log
    /// the caller may read. An unrestricted caller gets the whole log.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for a page that is too far back in the merged log of
    /// several projects.
    pub fn entries<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<AuditRecord>, ControlError>> {
        Box::pin(async move {
            // Access is checked per project, so that the merged log leaks no entries of a denied project.
            Ok(match self.authoriser.reach(principal, project, ACTION, SRN_TYPE).await?.as_deref() {
                // The caller may read every project.
                None => self.services.reader.audit_log(None, limit, offset).await?,
                Some([]) => Page { items: Vec::new(), total: 0 },
                Some([one]) => self.services.reader.audit_log(Some(one), limit, offset).await?,
                Some(several) => self.merged_log(several, limit, offset).await?,
            })
        })
    }

    /// Audits a refusal that a use case has left to its caller.
    ///
    /// # Errors
    /// The store fails.
    pub fn record_refusal(&self, Refusal(record): Refusal) -> BoxFuture<'_, Result<(), ControlError>> {
        let Authoriser { services, store } = &*self.authoriser;
        Box::pin(async move { Ok(store.audit(AuditRecord { at: services.clock.now(), ..*record }).await?) })
    }

    /// A page of the merged logs of several projects.
    async fn merged_log(
        &self,
        projects: &[ProjectId],
        limit: usize,
        offset: usize,
    ) -> Result<Page<AuditRecord>, ControlError> {
        let end = offset.saturating_add(limit);
        if end > MAX_MERGED_ENTRIES {
            return Err(ControlError::validation(format!(
                "To page beyond the newest {MAX_MERGED_ENTRIES} entries, pass `project_id`"
            )));
        }
        let mut found = Page { items: Vec::new(), total: 0 };
        for project in projects {
            let page = self.services.reader.audit_log(Some(project), end, 0).await?;
            found.total += page.total;
            found.items.extend(page.items);
            // Truncate after each project, to hold no more entries than the page needs.
            found.items.sort_by_key(|entry| std::cmp::Reverse(entry.at));
            found.items.truncate(end);
        }
        found.items.drain(..offset.min(found.items.len()));
        Ok(found)
    }
}

impl Authoriser {
    /// Audits a read, if its project audits reads.
    ///
    /// # Errors
    /// The store fails. A read that must be audited is then not served.
    pub async fn audit_read(
        &self,
        principal: &Principal,
        request: &AccessRequest<'_>,
        subject: &str,
    ) -> Result<(), ControlError> {
        let Some(project) = request.project else { return Ok(()) };
        if project_settings(&self.services, project).await?.audit_reads_enabled {
            self.store.audit(self.decision_record(principal, request, subject)).await?;
        }
        Ok(())
    }

    /// Audits a list request in each of its projects that audits reads.
    ///
    /// # Errors
    /// As [`audit_read`](Self::audit_read).
    pub async fn audit_list(
        &self,
        principal: &Principal,
        projects: Option<&[ProjectId]>,
        action: &str,
        srn_type: &str,
    ) -> Result<(), ControlError> {
        for project in &projects_auditing_reads(&self.services, projects).await? {
            let request = AccessRequest::new(action, project, Srn::any(project, srn_type));
            self.store.audit(self.decision_record(principal, &request, "")).await?;
        }
        Ok(())
    }
}
