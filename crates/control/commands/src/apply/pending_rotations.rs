//! Chooses the pending rotations that an apply carries out: those that are due, or unfinished outside its forma.
//!
//! Nobody has asked for them, so one that adds an obstacle is postponed with a warning. Previews decide that for every
//! request, so that a plan and its run agree.

use super::ApplyForma;
use super::phases::ApplyPlanner;
use crate::planning::checks::CommandChecks;
use crate::planning::generators::due::{PendingRotation, PendingWork, RotationChoice};
use crate::planning::generators::obstacles::Obstacle;
use crate::records::stacks::stack_labels;
use formwork_core_model::{Diagnostic, ErrorCode, Path, ProjectId, RowId};
use formwork_deploy::assess::AssessRequest;
use formwork_deploy::authorise::{AuthorisedCaller, Purpose};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::request::Intent;
use formwork_identity::Principal;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

impl ApplyPlanner {
    /// Plans a forma with those of its pending rotations that can run.
    pub(crate) async fn prepare_with_rotations<'a>(
        &'a self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &'a ApplyForma,
    ) -> Result<(PreparedPlan, CommandChecks<'a>), ControlError> {
        let mut choice = RotationChoice::default();
        let mut planned = self.prepare_forma(caller, project, request, &mut choice).await?;
        let mut accepted = BTreeSet::new();
        let mut warnings = Vec::new();
        let mut open = choice.left_out;
        // Generators that were created together fall due together, and mostly nothing is in their way.
        let all: BTreeSet<RowId> = open.iter().map(|rotation| rotation.generator.clone()).collect();
        if all.len() > 1 && self.added_obstacles(caller, project, request, &accepted, &all).await?.is_empty()
        {
            accepted = all;
            open.clear();
        }
        for rotation in open {
            let mut tried = accepted.clone();
            tried.insert(rotation.generator.clone());
            let added = self.added_obstacles(caller, project, request, &accepted, &tried).await?;
            if added.is_empty() {
                accepted = tried;
            } else {
                warnings.push(rotation.postponed(added));
            }
        }
        if !accepted.is_empty() {
            let mut choice = RotationChoice::from_accepted(accepted);
            planned = self.prepare_forma(caller, project, request, &mut choice).await?;
        }
        let (mut prepared, checks) = planned;
        prepared.warnings.extend(warnings);
        Ok((prepared, checks))
    }

    /// The obstacles to an apply with the `tried` rotations that it does not have with the `accepted` ones.
    async fn added_obstacles(
        &self,
        principal: &Principal,
        project: &ProjectId,
        request: &ApplyForma,
        accepted: &BTreeSet<RowId>,
        tried: &BTreeSet<RowId>,
    ) -> Result<Vec<Obstacle>, ControlError> {
        let mut added = Box::pin(self.obstacles_with(principal, project, request, tried)).await?;
        if !added.is_empty() {
            let anyway = Box::pin(self.obstacles_with(principal, project, request, accepted)).await?;
            added.retain(|obstacle| !anyway.contains(obstacle));
        }
        Ok(added)
    }

    /// The obstacles to an apply with the rotations of some generators.
    async fn obstacles_with(
        &self,
        principal: &Principal,
        project: &ProjectId,
        request: &ApplyForma,
        generators: &BTreeSet<RowId>,
    ) -> Result<Vec<Obstacle>, ControlError> {
        let mut request = request.clone();
        request.options.plan_hash = None;
        // The request's own authorisation must not gain the effects of a rotation that is postponed.
        let caller = &self.planner.authorise(principal, project, Purpose::Plan, &request.forma).await?;
        let mut choice = RotationChoice::from_accepted(generators.clone());
        let preview = match self.prepare_forma(caller, project, &request, &mut choice).await {
            Ok((prepared, checks)) => {
                let request = AssessRequest { caller, options: &request.options, intent: Intent::Preview };
                self.pipeline.assessor.assess(prepared, request, &checks).await
            }
            Err(error) => Err(error),
        };
        // Any change of the forma's own stacks needs their approval.
        let mut obstacles = Obstacle::all(preview, &stack_labels(&request.forma))?;
        if !caller.may_connect() {
            obstacles.push(Obstacle::new("You may not change all resources that use it".to_owned()));
        }
        Ok(obstacles)
    }
}

impl PendingRotation {
    fn postponed(&self, obstacles: Vec<Obstacle>) -> Diagnostic {
        let address = &self.address;
        let message = match &self.work {
            PendingWork::Draw(since) => {
                format!("The rotation of `{address}` is due since {since}, but is postponed")
            }
            PendingWork::Finish(_) => format!(
                "The last rotation of `{address}` stays unfinished: `formwork inventory generators` names the resources with an older value"
            ),
        };
        let flags: BTreeSet<&str> = obstacles.iter().filter_map(|obstacle| obstacle.flag).collect();
        let mut command = format!("formwork rotate {}", shell_word(address));
        for flag in flags {
            command = format!("{command} {flag}");
        }
        let hint = if obstacles.iter().all(|obstacle| obstacle.flag.is_some()) {
            format!("run `{command}`")
        } else {
            format!("resolve the following, then run `{command}`")
        };
        let mut warning = Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message).hint(hint);
        warning.notes = obstacles.into_iter().map(|obstacle| obstacle.message).collect();
        warning
    }
}
