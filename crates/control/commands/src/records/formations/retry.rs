//! The last deploy of a formation, if it has failed. A request without a template repeats it.

use super::notes::NO_ECHO;
use crate::records::formations::PendingDeploy;
use formwork_core_model::{Certainty, ErrorCode, Json, PlannedLeaf, Sealed, Step, Stored};
use formwork_deploy::shared::history::TemplateOrigin;
use formwork_engine::Ending;
use formwork_formation::Supplied;
use formwork_services::error::ControlError;
use formwork_services::request::input::JsonMap;
use serde::{Deserialize, Serialize};

/// The inputs of a deploy that has failed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FailedDeploy {
    pub(crate) template: Sealed,
    pub(crate) origin: TemplateOrigin,
    /// The parameters that were passed, as a formation records them: without the values of secret ones.
    parameters: JsonMap,
    /// Whether a secret has not reached its object.
    has_unsent_secret: bool,
    /// Whether it was canceled, and so may not be wanted.
    pub(crate) was_canceled: bool,
}

impl FailedDeploy {
    /// The record of a deploy; `None` if an earlier release has planned it.
    pub fn new(pending: PendingDeploy, ending: &Ending<'_>) -> Option<Self> {
        let origin = pending.origin?;
        let mut parameters = match pending.resolved_parameters {
            Some(Json::Object(resolved)) => resolved,
            _ => JsonMap::new(),
        };
        parameters.retain(|name, _| origin.parameters.contains(name));
        let has_unsent_secret = ending.plan.steps.iter().any(|step| has_unsent_secret(step, ending));
        let was_canceled = ending.failure.is_some_and(|failure| failure.code == ErrorCode::Canceled.as_str());
        Some(Self { template: pending.template?, origin, parameters, has_unsent_secret, was_canceled })
    }

    /// Adds the parameters that a retry does not pass itself.
    ///
    /// # Errors
    /// `FORMATION_MISSING_PARAMETERS` if a default or a previous value would take the place of a secret that was passed.
    pub(crate) fn complete(&self, template: &Json, supplied: &mut Supplied) -> Result<(), ControlError> {
        let mut lost = Vec::new();
        for (name, value) in &self.parameters {
            // A mask that is sent back does not stand in for the secret that the failed deploy was passed.
            if supplied.values.get(name).is_some_and(|given| given != NO_ECHO || value != NO_ECHO) {
                continue;
            }
            let declaration = &template["parameters"][name];
            // Only the mask of a secret was recorded. Without a fallback value, planning reports it as missing
            // anyway.
            if value != NO_ECHO {
                supplied.values.insert(name.clone(), value.clone());
            } else if !declaration["default"].is_null()
                || declaration["use_previous_value"] == true && self.has_unsent_secret
            {
                lost.push(name.as_str());
            }
        }
        if lost.is_empty() {
            return Ok(());
        }
        let message = format!(
            "Missing required parameters: {}. The failed deploy was passed these secrets, which are not stored. Pass them again.",
            lost.join(", ")
        );
        Err(ControlError::new(ErrorCode::FormationMissingParameters, message))
    }
}

/// Whether a step was to send a secret that its object is not known to have.
fn has_unsent_secret(step: &Step, ending: &Ending<'_>) -> bool {
    if !step.action.has_effect() {
        return false;
    }
    let Some(after) = &step.after else { return false };
    let object = (ending.rows)(&step.row).and_then(|row| row.current.as_ref());
    let sent = object.filter(|object| object.certainty == Certainty::Certain).map(|object| &object.sent);
    let mut is_unsent = false;
    after.for_each_leaf(&mut |path, leaf| {
        is_unsent |= match leaf {
            PlannedLeaf::Secret(digest) => !matches!(
                sent.and_then(|sent| sent.at(path)),
                Some(Stored::Leaf(stored)) if stored.digest() == Some(*digest)
            ),
            PlannedLeaf::Unknown { secret, .. } => *secret,
            PlannedLeaf::Kept(_) => false,
        };
    });
    is_unsent
}
