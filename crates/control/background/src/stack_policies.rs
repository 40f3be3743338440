//! Runs TTL and auto-reconcile policies that are due. Each run is an ordinary operation with its own actor.
//!
//! A TTL policy destroys its stack when it expires; an auto-reconcile policy reverts the stack's drift.

use crate::policy_schedule::{PolicyTimers, interval};
use formwork_access::actors::{EXPIRER, RECONCILER, system_principal};
use formwork_access::projects::project_ids;
use formwork_access::stacks::{APPLY, DESTROY, stack_request};
use formwork_access::{Authoriser, authorise};
use formwork_commands::destroy::{DestroyForma, DestroySelector};
use formwork_commands::formae::Formae;
use formwork_commands::planning::options::PlanOptions;
use formwork_commands::planning::{FormaPlanInput, FormaPlanner};
use formwork_commands::records::effects::confine_policy_run;
use formwork_commands::records::from_rows::rebuild_declarations;
use formwork_commands::records::reaped::reaped_targets;
use formwork_commands::records::stacks::expiry::end;
use formwork_commands::records::stacks::guests::policies_in;
use formwork_commands::records::stacks::paused::check_not_paused;
use formwork_commands::records::stacks::{StackRecord, readable_with_policies, stack_records};
use formwork_commands::start::show_or_start;
use formwork_core_model::{
    Desired, ErrorCode, GainedSafeguard, Json, Matching, Mode, OnFailure, OperationId, OperationKind,
    Ownership, ProjectId, ResourceDesired, Row, StackDesired, StackKey, Timestamp,
};
use formwork_deploy::assess::{AssessRequest, PlannedCommand};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Purpose};
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::prepare::consent::RequestScope;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_engine::versions::VersionChoice;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

/// An action that a policy started or failed to start.
#[derive(Debug)]
pub struct PolicyAction {
    /// The project.
    pub project: ProjectId,
    /// The label of the stack.
    pub stack: String,
    /// The actor: `policy:ttl`, `policy:auto-reconcile` or `policy:rotation`.
    pub actor: &'static str,
    /// The started operation, or the error.
    pub outcome: Result<OperationId, ControlError>,
}

/// Enforces the TTL and auto-reconcile policies of stacks.
pub struct StackPolicies {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    formae: Arc<Formae>,
    planner: Arc<FormaPlanner>,
    pipeline: Arc<Pipeline>,
}

impl StackPolicies {
    pub fn new(
        services: &Arc<Services>,
        authoriser: &Arc<Authoriser>,
        formae: &Arc<Formae>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            formae: formae.clone(),
            planner: planner.clone(),
            pipeline: pipeline.clone(),
        }
    }

    /// Starts the operations of all policies that are due. Failures are retried with back-off; a stack that an
    /// operation holds is skipped until the next call, and so is one whose policies a restore has paused.
    ///
    /// # Errors
    /// The store fails.
    pub fn act_on_policies<'a>(
        &'a self,
        timers: &'a mut PolicyTimers,
    ) -> BoxFuture<'a, Result<Vec<PolicyAction>, ControlError>> {
        Box::pin(async move {
            let mut actions = Vec::new();
            let mut existing = BTreeSet::new();
            for project in project_ids(&self.services).await? {
                let mut named = None;
                for stack in readable_with_policies(&self.services, &project).await? {
                    existing.insert(stack.id.clone());
                    if stack.doc.policies_paused {
                        continue;
                    }
                    if named.is_none() {
                        let read = policies_in(&self.services, &project).await;
                        // A damaged named policy must not stop the policies of other projects.
                        if let Err(error) = &read {
                            let error = error as &dyn std::error::Error;
                            tracing::warn!(%project, error, "cannot read the named policies");
                        }
                        named = Some(read);
                    }
                    let Some(Ok(named)) = &named else { continue };
                    let policies = named.acting_on(&stack.doc);
                    let acting =
                        VersionChoice::default().scope(self.act_on(&project, &stack, &policies, timers));
                    if let Some((actor, outcome)) = acting.await {
                        let project = project.clone();
                        let stack = stack.doc.label;
                        actions.push(PolicyAction { project, stack, actor, outcome });
                    }
                }
            }
            timers.keep(|stack| existing.contains(stack));
            Ok(actions)
        })
    }

    /// Destroys the expired stacks of a project immediately, whether or not an agent is running.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`.
    pub fn check_ttl<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<Vec<PolicyAction>, ControlError>> {
        Box::pin(async move {
            let project = self.authoriser.project_to_write(principal, project, DESTROY).await?;
            authorise::check_allowed(principal, &stack_request(DESTROY, &project, "*"))?;
            let named = policies_in(&self.services, &project).await?;
            let mut actions = Vec::new();
            for stack in stack_records(&self.services, &project, &Query::default(), "stack").await? {
                if !authorise::may(principal, &stack_request(DESTROY, &project, &stack.doc.label)) {
                    continue;
                }
                let end = end(&named.acting_on(&stack.doc), stack.created_at);
                let Some(end) = end.filter(|end| end.at <= self.services.clock.now()) else { continue };
                if let Some(outcome) = self.expire(&project, &stack, end.cascade).await.transpose() {
                    let project = project.clone();
                    let stack = stack.doc.label;
                    actions.push(PolicyAction { project, stack, actor: EXPIRER, outcome });
                }
            }
            Ok(actions)
        })
    }

    /// Reverts the drift of a stack with an auto-reconcile policy immediately. Returns `None` if there is none.
    ///
    /// # Errors
    /// `FORBIDDEN`, also if the stack has no such policy; `RESOURCE_NOT_FOUND`, `PLAN_OUTDATED`, and any error from
    /// starting the operation.
    pub fn reconcile<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        label: &'a str,
    ) -> BoxFuture<'a, Result<Option<OperationId>, ControlError>> {
        Box::pin(async move {
            let project = self.authoriser.project_to_write(principal, project, APPLY).await?;
            authorise::check_allowed(principal, &stack_request(APPLY, &project, label))?;
            let stacks = stack_records(&self.services, &project, &Query::default(), "stack").await?;
            let stack = stacks.into_iter().find(|stack| stack.doc.label == label);
            let stack = stack.ok_or_else(|| ControlError::not_found("Stack", label))?;
            let named = policies_in(&self.services, &project).await?;
            if interval(&named.acting_on(&stack.doc)).is_none() {
                let message = format!(
                    "Cannot reconcile stack '{label}' without its forma: it has no auto-reconcile policy. \
                     Declare one, or apply the forma."
                );
                return Err(ControlError::new(ErrorCode::NoReconcilePolicy, message));
            }
            // The same work as the policy's, but with the caller as the actor.
            self.revert(principal, &project, &stack).await
        })
    }

    /// Runs the due policy of one stack. Returns its actor and outcome, or `None` if there was nothing to do.
    async fn act_on(
        &self,
        project: &ProjectId,
        stack: &StackRecord,
        policies: &[&Json],
        timers: &mut PolicyTimers,
    ) -> Option<(&'static str, Result<OperationId, ControlError>)> {
        let now = self.services.clock.now();
        if timers.is_backing_off(&stack.id, now) {
            return None;
        }
        // Expiry takes precedence over reconciling.
        let end = end(policies, stack.created_at).filter(|end| end.at <= now);
        let (actor, outcome) = match (end, interval(policies)) {
            (Some(end), _) => (EXPIRER, self.expire(project, stack, end.cascade).await),
            (None, Some(interval)) => match self.is_due(timers, stack, interval, now).await {
                Ok(true) => {
                    (RECONCILER, self.revert(&system_principal(RECONCILER, project), project, stack).await)
                }
                Ok(false) => return None,
                Err(error) => (RECONCILER, Err(error)),
            },
            (None, None) => return None,
        };
        match &outcome {
            Ok(_) => timers.acted(&stack.id),
            // A conflict with another operation is not a failure: retry without back-off.
            Err(error) if matches!(error.code, ErrorCode::OperationInProgress | ErrorCode::PlanOutdated) => {
                return None;
            }
            Err(_) => timers.failed(&stack.id, now),
        }
        if outcome.is_ok() && actor == RECONCILER {
            timers.reconciled(&stack.id, now);
        }
        outcome.transpose().map(|outcome| (actor, outcome))
    }

    /// Whether `interval` has passed since a stack's last operation and its last reconcile.
    async fn is_due(
        &self,
        timers: &PolicyTimers,
        stack: &StackRecord,
        interval: u64,
        now: Timestamp,
    ) -> Result<bool, ControlError> {
        // Try the in-memory timer first, to avoid reading the store.
        if !timers.is_due(&stack.id, stack.created_at, interval, now) {
            return Ok(false);
        }
        let total = self.services.reader.operations(&stack.id, 0, 0).await?.total;
        let last = self.services.reader.operations(&stack.id, 1, total.saturating_sub(1)).await?.items.pop();
        let changed = last.and_then(|last| last.finished_at).unwrap_or(stack.created_at);
        Ok(timers.is_due(&stack.id, changed, interval, now))
    }

    /// Destroys an expired stack.
    async fn expire(
        &self,
        project: &ProjectId,
        stack: &StackRecord,
        cascade: bool,
    ) -> Result<Option<OperationId>, ControlError> {
        check_not_paused(stack)?;
        let request = DestroyForma {
            project_id: Some(project.clone()),
            what: DestroySelector::Stack(stack.doc.label.clone()),
            simulate: false,
            options: RequestOptions { cascade, ..RequestOptions::default() },
        };
        let destroyed = self.formae.destroy(&system_principal(EXPIRER, project), &request).await;
        Ok(destroyed.map_err(|error| with_reason(error, "destroy", stack))?.operation)
    }

    /// Restores a stack to its last declaration: reverts out-of-band changes and recreates deleted objects. Destroyed
    /// resources stay destroyed, and those that a patch added stay. It never changes another stack: a cascade needs a
    /// user's approval.
    async fn revert(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: &StackRecord,
    ) -> Result<Option<OperationId>, ControlError> {
        check_not_paused(stack)?;
        let effect = Effect::Stack(stack.doc.label.clone());
        let caller =
            &self.pipeline.authoriser.authorise(principal, project, Purpose::Apply, effect.into()).await?;
        confine_policy_run(&self.services, caller, project, &stack.doc.label).await?;
        self.pipeline.versions.follow([stack.id.clone()].into()).await?;
        let reaped = reaped_targets(&self.services, project).await?;
        let mut rows = self.services.reader.rows(&stack.id).await?;
        rows.retain(|row| !reaped.hides(row));
        let own = RequestScope { stacks: BTreeSet::from([stack.id.clone()]), ..RequestScope::default() };
        let mut resources = rebuild_declarations(&self.services, project, &rows).await?;
        own_unset_properties(&mut resources, &rows);
        redeclare(&self.planner, &self.pipeline, caller, as_declared(project, stack, resources), &rows, own)
            .await
            .map_err(|error| with_reason(error, "reconcile", stack))
    }
}

/// Puts the first diagnostic of an error into its message, since a log shows nothing else.
fn with_reason(mut error: ControlError, verb: &str, stack: &StackRecord) -> ControlError {
    if let Some(first) = error.diagnostics.first() {
        error.message = format!("Cannot {verb} stack `{}`: {}", stack.doc.label, first.message);
    }
    error
}

/// Applies a desired state built from rows instead of from a forma. Changes nothing outside `scope`.
///
/// # Errors
/// `OPERATION_IN_PROGRESS`; `PLAN_OUTDATED` if one of the rows has changed since it was read.
pub(crate) async fn redeclare(
    planner: &FormaPlanner,
    pipeline: &Pipeline,
    caller: &AuthorisedCaller,
    desired: Desired,
    made_from: &[Row],
    scope: RequestScope,
) -> Result<Option<OperationId>, ControlError> {
    let mut input = FormaPlanInput { scope, ..FormaPlanInput::new(desired) };
    input.cascade.following = made_from.iter().map(|row| row.id.clone()).collect();
    input.sources.add(made_from);
    planner.load(caller, &mut input).await?;
    let options =
        PlanOptions { for_guards: PlannedCommand::Policy, is_unattended: true, ..PlanOptions::automatic() };
    let planned = planner.plan_desired(caller, input, options).await?;
    let (prepared, checks) = planner.prepare(caller, planned, Vec::new()).await?;
    let request = AssessRequest { caller, options: &RequestOptions::default(), intent: Intent::Run };
    let assessed = pipeline.assessor.assess(prepared, request, &checks).await?;
    Ok(show_or_start(pipeline, assessed, OperationKind::Update).await?.operation)
}

/// Makes the plan remove the values that have appeared in the properties which a reconciled forma omitted.
fn own_unset_properties(resources: &mut [ResourceDesired], rows: &[Row]) {
    let has_unset = |row: &&Row| row.current.as_ref().is_some_and(|object| !object.unset.is_empty());
    let watched: BTreeSet<_> = rows.iter().filter(has_unset).map(|row| &row.id).collect();
    for resource in resources {
        if resource.handling.follows.as_ref().is_some_and(|row| watched.contains(row)) {
            resource.handling.ownership = Some(Ownership::Full);
        }
    }
}

/// The desired state of a stack, rebuilt from its rows. It is a patch, so it deletes nothing.
fn as_declared(project: &ProjectId, stack: &StackRecord, resources: Vec<ResourceDesired>) -> Desired {
    let stack = StackDesired {
        id: stack.id.clone(),
        key: StackKey::new(project.clone(), stack.doc.label.as_str()),
        mode: Mode::Patch,
        ownership: Ownership::DeclaredOnly,
        matching: Matching::TypeLabelTarget,
        on_failure: OnFailure::Continue,
        resources,
        outputs: indexmap::IndexMap::new(),
        metadata: None,
        gained: GainedSafeguard::default(),
        deleted_first: Vec::new(),
    };
    Desired { project: project.clone(), stacks: vec![stack], source_map: Arc::default() }
}
