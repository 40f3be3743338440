//! Restricts an import outside a plan to the place that has its target's resources.

use super::Importer;
use crate::authorise::AuthorisedCaller;
use crate::locate::places::Places;
use crate::locate::redirected::check_none_redirected;
use formwork_core_model::{ProjectId, Row};
use formwork_engine::{ImportAnswers, ImportQuestion};
use formwork_services::error::ControlError;

impl Importer {
    /// Imports objects outside a plan, which would have checked their targets. `targets` has the rows of those.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if a target leads elsewhere; `RATE_LIMITED`.
    pub async fn import_in_place(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        asked: Vec<(Row, ImportQuestion)>,
        targets: &[Row],
    ) -> Result<ImportAnswers, ControlError> {
        let mut places = Places::default();
        for target in targets {
            let name = target.label.as_str();
            if asked.iter().any(|(row, _)| row.is_at(name)) {
                places.found.insert(name.to_owned(), self.locator.find_recorded(project, target).await?);
            }
        }
        check_none_redirected(&places)?;
        self.import(caller, project, asked, targets).await
    }
}
