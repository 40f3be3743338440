//! Finds the people who triggered the CI jobs that submitted a plan.

use crate::Reviews;
use crate::rivals::is_same_plan;
use formwork_core_model::{ErrorCode, ProjectId};
use formwork_deploy::approval::{ReviewDoc, ReviewRecord, Triggerer};
use formwork_identity::sign_on::{JobPerson, ProviderDoc};
use formwork_identity::users::{self, UserRecord};
use formwork_identity::{Principal, UserKind};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_store_core::{ListQuery, Record as _, ReviewStatus};

impl Reviews {
    /// The people behind a new review: whoever triggered the submitting job, and those of earlier reviews of the same
    /// plan. Otherwise an author could have a colleague run the job again, and then approve.
    pub(crate) async fn triggerers(
        &self,
        principal: &Principal,
        project: &ProjectId,
        new: &ReviewDoc,
    ) -> Result<Vec<Triggerer>, ControlError> {
        let mut all = Vec::new();
        for object in self.services.reader.objects(&ReviewRecord::all_of(project)).await?.items {
            let earlier = ReviewRecord::read(object)?.doc;
            if is_same_plan(&earlier, new) && earlier.status != ReviewStatus::Applied {
                all.extend(earlier.triggered_by);
            }
        }
        all.extend(self.triggerer(principal).await?);
        // Merge the entries for one person, keeping the first with the users of all.
        let mut distinct: Vec<Triggerer> = Vec::new();
        for triggerer in all {
            match distinct.iter_mut().find(|known| known.person == triggerer.person) {
                Some(known) => {
                    known.users.retain(|user| !triggerer.users.contains(user));
                    known.users.extend(triggerer.users);
                }
                None => distinct.push(triggerer),
            }
        }
        Ok(distinct)
    }

    /// The person in the verified token of the caller, if that is a CI job.
    async fn triggerer(&self, principal: &Principal) -> Result<Option<Triggerer>, ControlError> {
        if !principal.via.is_job {
            return Ok(None);
        }
        let Some(job) = &principal.via.signed_on else {
            let message = "Work that a CI job started cannot submit a review, since it is not known who triggered the \
                           job. Submit it from the job itself.";
            return Err(ControlError::new(ErrorCode::Forbidden, message));
        };
        let Some(person) = JobPerson::from_job(job) else { return Ok(None) };
        let all = self.services.reader.objects(&ListQuery::of_type(users::TYPE)).await?.items;
        let mut users = Vec::new();
        // A damaged user cannot sign in, and so cannot approve.
        for user in all.into_iter().filter_map(|object| reported(UserRecord::decode(object))) {
            let aliases = user.aliases();
            // Linked accounts decide first: a user who only has the same name may be known to be someone else.
            let is_person = aliases.has_account_of(&person).or_else(|| aliases.is(&person));
            if is_person == Some(true) && user.kind() != UserKind::ServiceAccount {
                users.push(user.id().clone());
            }
        }
        let provider = ProviderDoc::load(&*self.services.reader, &job.provider).await?;
        let provider = provider.map_or_else(|| job.provider.clone(), |provider| provider.doc.name);
        Ok(Some(Triggerer { person, provider, users, since: self.services.clock.now() }))
    }
}
