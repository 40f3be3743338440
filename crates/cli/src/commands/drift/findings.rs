//! Finds the drift that a source does not have yet.

use crate::args::Drift;
use crate::error::CommandError;
use crate::session::Session;
use formwork_absorb::Drifted;
use formwork_api::view::decode;
use formwork_api::{LastSync, PlanChange, PlanResult, ResourceDiff};
use formwork_client::forma::{Evaluated, live_drift};
use formwork_core_model::ErrorCode;
use serde_json::Value;

/// The drift that an apply of a source would overwrite.
pub(super) struct Findings {
    pub(super) drifted: Vec<Drifted>,
    /// The plan, or why it was refused.
    pub(super) plan: Result<Value, CommandError>,
    /// Whether the plan shows a live value with a secret that only the source has.
    pub(super) shows_secret: bool,
}

impl Findings {
    pub(super) fn of_plan(plan: Value) -> Result<Self, CommandError> {
        let resource = |change: PlanChange| {
            Some(Drifted {
                drift: change.drift?,
                declared: change.diff.map_or_default(|diff| diff.desired),
                stack: change.stack,
                label: change.logical_id,
                type_name: change.resource_type,
            })
        };
        let drifted = decode::<PlanResult>(&plan)?.changes.into_iter().filter_map(resource).collect();
        Ok(Self { drifted, plan: Ok(plan), shows_secret: false })
    }

    /// Plans a forma. The plan may be refused for the very drift, as if it would drop a column that was added by hand, and
    /// the objects are then compared without one.
    pub(super) async fn of_forma(
        session: &Session,
        arguments: &Drift,
        evaluated: &Evaluated,
    ) -> Result<Self, CommandError> {
        let project = arguments.project_id.as_deref();
        let refusal = match crate::commands::forma::planned(session, evaluated, project).await {
            Ok(plan) => return Self::of_plan(plan),
            Err(refusal) => refusal,
        };
        if !matches!(&refusal, CommandError::Refused { error, .. } if error.body.code == ErrorCode::ValidationFailed.as_str())
        {
            return Err(refusal);
        }
        let Ok(found) = live_drift(session.client(), &evaluated.forma, project).await else {
            return Err(refusal);
        };
        let resource = |resource_diff: ResourceDiff| {
            Some(Drifted {
                drift: resource_diff.drift?,
                declared: resource_diff.declared,
                stack: Some(resource_diff.stack),
                label: resource_diff.label,
                type_name: resource_diff.resource_type,
            })
        };
        let drifted = decode::<LastSync>(&found)?.divergences.into_iter().filter_map(resource).collect();
        Ok(Self { drifted, plan: Err(refusal), shows_secret: false })
    }
}
