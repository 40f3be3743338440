//! Plans a generator's new value, and the updates of the resources that use it, from the state alone.

pub mod list;
mod lost_users;
pub mod unfinished;

use crate::formae::Formae;
use crate::planning::FormaPlanInput;
use crate::planning::checks::CommandChecks;
use crate::planning::options::{Dependents, PlanOptions};
use crate::records::address::{Address, find};
use crate::records::stacks::{name_of_stack, visible_stacks};
use crate::start::{AppliedForma, show_or_start};
use formwork_access::projects::check_project_exists;
use formwork_access::stacks::APPLY;
use formwork_core_model::generator::is_generator;
use formwork_core_model::{ErrorCode, OperationKind, ProjectId, Row};
use formwork_deploy::assess::overwrite::Overwrite;
use formwork_deploy::assess::{AssessRequest, AssessedPlan, PlannedCommand};
use formwork_deploy::authorise::{AuthorisedCaller, Purpose};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::shared::secrets::users::with_users;
use formwork_deploy::start::retry_if_outdated;
use formwork_identity::Principal;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use formwork_services::services::loaded;
use futures_util::future::BoxFuture;

/// The usual hint leads to the other environment, where the rotation is refused for this one.
const ROTATE_ELSEWHERE: &str = "pass `--take-over` to rotate there too; no stack changes its environment";

/// A request to rotate a generated secret.
#[derive(Clone, Debug)]
pub struct Rotate {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// The generator: `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.
    pub generator: String,
    /// Whether its schedule makes the request. That finishes an earlier rotation, or else draws only if it is due.
    pub is_scheduled: bool,
    /// Whether only to plan.
    pub simulate: bool,
    /// The options.
    pub options: RequestOptions,
}

impl Formae {
    /// Plans or starts a rotation, with the checks of any apply.
    ///
    /// # Errors
    /// As [`apply`](Self::apply); `VALIDATION_FAILED` for a name that does not match exactly one generator.
    pub fn rotate<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a Rotate,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        let intent = Intent::of_simulation(request.simulate);
        Box::pin(retry_if_outdated(request.options.plan_hash, move || {
            self.rotate_once(principal, request, intent)
        }))
    }

    /// Plans a rotation, and shows or starts it. `intent` takes the place of the request's `simulate`.
    pub fn rotate_once<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a Rotate,
        intent: Intent,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            let project =
                self.authoriser.project_to_write(principal, request.project_id.as_ref(), APPLY).await?;
            check_project_exists(&self.services, &project).await?;
            let (stack, row) = self.find_generator(principal, &project, request).await?;
            let purpose = if intent == Intent::Run { Purpose::Apply } else { Purpose::Plan };
            let caller = &self.planner.authorise_stacks(principal, &project, purpose, [stack]).await?;
            let assessed =
                loaded::afresh(self.assess_rotation(caller, &project, request, row, intent, false)).await?;
            show_or_start(&self.pipeline, assessed, OperationKind::Update).await
        })
    }

    /// Plans the rotation of a generator, and assesses its plan. A [narrow](FormaPlanInput::is_narrow) one only shows the obstacles.
    pub(crate) async fn assess_rotation<'a>(
        &self,
        caller: &'a AuthorisedCaller,
        project: &ProjectId,
        request: &'a Rotate,
        generator: Row,
        intent: Intent,
        is_narrow: bool,
    ) -> Result<AssessedPlan<'a>, ControlError> {
        let address =
            format!("{}/{}", name_of_stack(&self.services, &generator.stack).await?, generator.label);
        let (mut prepared, checks) =
            Box::pin(self.prepare_rotation(caller, project, request, generator, is_narrow)).await?;
        prepared.notes.rotates = Some(address);
        let request = AssessRequest { caller, options: &request.options, intent };
        self.pipeline.assessor.assess(prepared, request, &checks).await
    }

    /// Whether a generator's schedule has work: a rotation is due, or an earlier one has left a resource behind.
    pub fn has_rotation_work<'a>(
        &'a self,
        principal: &'a Principal,
        project: &'a ProjectId,
        stack: &'a str,
        generator: Row,
    ) -> BoxFuture<'a, Result<bool, ControlError>> {
        Box::pin(async move {
            let caller =
                &self.planner.authorise_stacks(principal, project, Purpose::Plan, [stack.to_owned()]).await?;
            let label = generator.label.clone();
            let mut input = self.planner.input_from_rows(caller, project, vec![generator]).await?;
            self.planner.add_due_rotations(caller, &mut input).await?;
            if !input.rotations.behind.is_empty() {
                let behind = input.rotations.behind.clone();
                let behind = with_users(&self.services, project, behind).await?;
                let mut names = Vec::new();
                for row in behind.values() {
                    names.push(format!("{}/{}", name_of_stack(&self.services, &row.stack).await?, row.label));
                }
                names.sort();
                tracing::warn!(
                    %project, stack, generator = %label, earlier_value = names.join(", "),
                    "a rotation is unfinished; its other users have the new value"
                );
            }
            Ok(!input.rotations.draws.is_empty() || !input.rotations.behind.is_empty())
        })
    }

    /// The generator that a request names among those that the caller may list, with the label of its stack.
    async fn find_generator(
        &self,
        principal: &Principal,
        project: &ProjectId,
        request: &Rotate,
    ) -> Result<(String, Row), ControlError> {
        let name = &request.generator;
        let mut generators = Vec::new();
        for stack in visible_stacks(&self.services, principal, project, &Query::default(), "stack").await? {
            // A schedule names its stack, so a damaged row of another one need not stop it.
            if request.is_scheduled && !name.starts_with(&format!("{}/", stack.doc.label)) {
                continue;
            }
            for row in self.services.reader.rows(&stack.id).await? {
                if is_generator(&row.type_name) && row.current.is_some() {
                    generators.push((stack.doc.label.clone(), row));
                }
            }
        }
        let addresses: Vec<Address<'_>> =
            generators.iter().map(|(stack, row)| Address::from_row(stack, row)).collect();
        let position = find(name, &addresses, "among the applied generators")?;
        Ok(generators.swap_remove(position))
    }

    /// Plans the generator's new value, and as its cascade the updates of all resources that use it.
    async fn prepare_rotation(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &Rotate,
        generator: Row,
        is_narrow: bool,
    ) -> Result<(PreparedPlan, CommandChecks<'_>), ControlError> {
        self.pipeline.versions.follow([generator.stack.clone()].into()).await?;
        let warnings = Box::pin(self.lost_user_warnings(caller, project, &generator)).await?;
        let id = generator.id.clone();
        let mut input = FormaPlanInput {
            is_narrow,
            ..self.planner.input_from_rows(caller, project, vec![generator]).await?
        };
        input.provider_plan_cache =
            self.pipeline.provider_planner.provider_plan_cache(caller, request.options.plan_hash);
        self.planner.load(caller, &mut input).await?;
        if request.is_scheduled {
            self.planner.add_due_rotations(caller, &mut input).await?;
        } else {
            input.rotations.draws.insert(id, "is rotated on request".to_owned());
        }
        let planned = self.planner.plan_desired(caller, input, plan_options(request)).await?;
        self.planner.prepare(caller, planned, warnings).await
    }
}

/// The options with which a rotation is planned.
fn plan_options(request: &Rotate) -> PlanOptions {
    let generator = request.generator.clone();
    PlanOptions {
        for_guards: PlannedCommand::Rotate { generator: generator.clone() },
        dependents: Dependents::Follow,
        environment_hint: Some(ROTATE_ELSEWHERE),
        drift_error: Some(Box::new(move |_, unforced| drift_error(&generator, unforced))),
        ..PlanOptions::default()
    }
}

/// The error for a rotation that would overwrite drift.
fn drift_error(generator: &str, unforced: &[&Overwrite]) -> ControlError {
    let labels: Vec<&str> = unforced.iter().map(|overwrite| overwrite.drift.logical_id.as_str()).collect();
    let message = format!(
        "The rotation would overwrite the drift of `{}`. Resolve it as `formwork drift` suggests, or run `formwork rotate {} --force`.",
        labels.join("`, `"),
        shell_word(generator)
    );
    ControlError::new(ErrorCode::Drifted, message)
}
