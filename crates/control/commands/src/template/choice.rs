//! Chooses the template and the parameters that a request deploys.

use super::Formations;
use super::earlier_parameters::{add_revision_parameters, replaced_by_defaults};
use super::history::{kept, open_revision, template_of_revision};
use super::masked_parameters::drop_masks;
use super::plan::TemplateSource;
use super::prepare::CheckedTemplate;
use crate::records::formations::{FormationRecord, FormationStatus, open_template};
use crate::undo::revision::{Completed, Revisions};
use formwork_deploy::shared::history::TemplateOrigin;
use formwork_formation::Supplied;
use formwork_services::error::ControlError;
use formwork_services::request::input::{Parameters, TemplateInput, supplied};
use std::collections::BTreeMap;

/// The members of a request that say what to deploy.
pub(super) struct TemplateRequest<'a> {
    pub(crate) template: Option<TemplateInput>,
    pub(super) revision: Option<u64>,
    pub(crate) parameters: Option<&'a Parameters>,
}

/// A checked template with its parameters.
pub(super) struct ChosenTemplate {
    pub(super) checked: CheckedTemplate,
    pub(super) source: TemplateSource,
    pub(super) supplied: Supplied,
}

impl Formations {
    /// The request's template, or that of its revision. With neither, it is the one that has failed or else the stored
    /// one, so that a caller can retry a deploy, or change only parameters, without sending secrets again.
    pub(super) async fn choose_template(
        &self,
        request: TemplateRequest<'_>,
        existing: Option<&FormationRecord>,
    ) -> Result<ChosenTemplate, ControlError> {
        let mut supplied = supplied(request.parameters, existing.is_some());
        let (mut checked, source) = match (request.template, request.revision, existing) {
            (Some(_), Some(_), _) => {
                return Err(ControlError::validation("Pass either `template` or `revision`, not both"));
            }
            (Some(input), None, _) => (self.templates.prepare(&input).await?, TemplateSource::Request),
            (None, Some(_), None) => {
                return Err(ControlError::validation("`revision` needs a `formation_id`"));
            }
            (None, Some(number), Some(record)) => {
                (self.prepare_return(record, number).await?, TemplateSource::Revision(number))
            }
            (None, None, Some(record)) => self.last_template(record, &mut supplied).await?,
            (None, None, None) => {
                return Err(ControlError::validation("Missing required field(s): template")
                    .with_meta(serde_json::json!({ "missingFields": ["template"] })));
            }
        };
        drop_masks(&checked.template, &*self.services.catalog, &mut supplied)?;
        match (existing, source) {
            (Some(record), TemplateSource::Revision(number)) => {
                add_revision_parameters(&self.services, record, number, &checked.template, &mut supplied)
                    .await?;
            }
            (Some(record), _) => {
                checked.warnings.extend(replaced_by_defaults(
                    &self.services,
                    record,
                    &checked.template,
                    &supplied,
                ));
            }
            (None, _) => {}
        }
        Ok(ChosenTemplate { checked, source, supplied })
    }

    /// The template of a formation's last deploy. If that has failed, its parameters are added.
    async fn last_template(
        &self,
        record: &FormationRecord,
        supplied: &mut Supplied,
    ) -> Result<(CheckedTemplate, TemplateSource), ControlError> {
        let Some(failed) = &record.doc.failed else {
            // Only a successful deploy sets the outputs. Before the first, the stored template is the one that failed.
            if record.doc.status == FormationStatus::Failed && record.doc.outputs.is_some() {
                return Err(ControlError::validation(
                    "The last deploy failed, and an earlier release did not keep its template. To retry it, pass that \
                     template. To go back, pass an earlier template or a `revision`.",
                ));
            }
            let stored = TemplateInput::Json(record.template(&self.services.key)?);
            return Ok((self.templates.prepare(&stored).await?, TemplateSource::Stored));
        };
        if failed.was_canceled && !failed.origin.is_stored && record.doc.outputs.is_some() {
            return Err(ControlError::validation(format!(
                "The last deploy was canceled, so it is not retried unasked. To finish it, pass its template or revision \
                 again. To go back, pass the revision {}.",
                record.doc.revision
            )));
        }
        let template = open_template(&self.services.key, &record.id, &failed.template)?;
        // Add the parameters of the failed deploy that this request does not pass.
        failed.complete(&template, supplied)?;
        let source = match failed.origin {
            TemplateOrigin { revision: Some(number), .. } => {
                return Ok((self.prepare_return(record, number).await?, TemplateSource::Revision(number)));
            }
            TemplateOrigin { is_stored: true, .. } => TemplateSource::Stored,
            TemplateOrigin { .. } => TemplateSource::Request,
        };
        Ok((self.templates.prepare(&TemplateInput::Json(template)).await?, source))
    }

    /// The checked template for a return to a revision.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`; `VALIDATION_FAILED` with each property that cannot get its former value.
    async fn prepare_return(
        &self,
        record: &FormationRecord,
        number: u64,
    ) -> Result<CheckedTemplate, ControlError> {
        let verbatim = template_of_revision(&self.services, record, number).await?;
        let checked = self.templates.prepare(&TemplateInput::Json(verbatim.clone())).await?;
        let mut all = BTreeMap::new();
        for other in kept(&record.doc) {
            all.insert(other, open_revision(&self.services, record, other).await?);
        }
        let rows = self.services.reader.rows(&record.id).await?;
        let Completed { template, mut stuck, unfitting } =
            Revisions::new(record, all, &rows).complete(number, &verbatim, &self.services.catalog);
        if stuck.is_empty() && template == verbatim {
            return Ok(checked);
        }
        if stuck.is_empty() {
            match self.templates.prepare(&TemplateInput::Json(template)).await {
                Ok(checked) => return Ok(CheckedTemplate { verbatim: Some(verbatim), ..checked }),
                Err(error) => stuck.extend(unfitting.into_iter().chain(error.diagnostics)),
            }
        }
        let message = format!("Cannot return to revision {number}. Nothing was changed.");
        Err(ControlError::validation(message).with_diagnostics(stuck))
    }
}
