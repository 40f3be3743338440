//! Drift reports for a stack, a formation or a whole project. Nothing is changed or stored.

use formwork_access::authorise;
use formwork_access::projects::check_project_exists;
use formwork_background::watched_stacks::{StackRef, watched_stacks};
use formwork_commands::formae::Formae;
use formwork_commands::planning::FormaPlanner;
use formwork_commands::records::reaped::{ReapedTargets, reaped_targets};
use formwork_commands::records::stacks::known_stack;
use formwork_commands::records::upstream::{ChangedUpstream, Upstreams};
use formwork_commands::rotate::unfinished::unfinished_rotations;
use formwork_commands::template::view::load_formation;
use formwork_core_model::reserved::CHANGED_SOURCES;
use formwork_core_model::{
    Action, ErrorCode, Observation, OperationStatus, Path, ProjectId, Row, RowId, StackId, Stored,
    target_stack,
};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Effects, Purpose};
use formwork_deploy::observe::drift::computed::computed_changes;
use formwork_deploy::observe::drift::patches::{add_patches, patches_of};
use formwork_deploy::observe::drift::{DriftFound, ResourceDrift, describe_drift};
use formwork_deploy::observe::pasted::SecretSources;
use formwork_deploy::pipeline::Pipeline;
use formwork_engine::progress::{self, Phase};
use formwork_forma_model::{Forma, is_forma_stack};
use formwork_identity::Principal;
use formwork_rules::Law;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How many recent operations are searched for the time and source location of a resource's last apply.
const HISTORY: usize = 32;

/// The drift of a project.
#[derive(Clone, Debug, Default)]
pub struct ProjectDrift {
    /// Its stacks and formations, by name.
    pub stacks: Vec<StackDrift>,
    /// The names of those that were skipped because an operation is changing them.
    pub busy: Vec<String>,
}

/// The drift of a stack since its last apply.
#[derive(Clone, Debug)]
pub struct StackDrift {
    /// The stack, by name.
    pub stack: String,
    /// Its id, if it is a formation.
    pub formation: Option<StackId>,
    /// How many objects were compared.
    pub checked: usize,
    /// Those that differ or could not be compared, by type and label.
    pub resources: Vec<ResourceDrift>,
    /// The changes of computed attributes that are not drift.
    pub computed: Vec<ResourceDrift>,
    /// The upstreams that have changed a value since it was applied with it.
    pub behind: Vec<ChangedUpstream>,
    /// Whether a failed apply has left it without resources, and so behind its source.
    pub is_unapplied: bool,
    /// The forma that it was last applied from, if it is behind.
    pub source_file: Option<String>,
}

impl StackDrift {
    /// Whether anything is known to differ, or it is behind.
    pub fn has_drifted(&self) -> bool {
        !self.resources.iter().all(is_unread) || !self.behind.is_empty() || self.is_unapplied
    }

    /// Whether an object could not be read.
    pub fn is_incomplete(&self) -> bool {
        self.resources.iter().any(is_unread) && Law::Unread.is_enforced()
    }
}

fn is_unread(resource: &ResourceDrift) -> bool {
    matches!(resource.found, DriftFound::Unreadable(_))
}

/// The objects that have changed since an observed one copied values from them, as a chart does with `lookup`.
fn changed_sources(seen: &Observation) -> Vec<ChangedUpstream> {
    let Observation::Present { properties, .. } = seen else { return Vec::new() };
    let sources = properties.at(&Path::of([CHANGED_SOURCES])).and_then(Stored::into_plain);
    let sources: BTreeMap<String, BTreeMap<String, bool>> =
        serde_json::from_value(sources.unwrap_or_default()).unwrap_or_default();
    let upstream = |(name, fields): (String, BTreeMap<String, bool>)| ChangedUpstream {
        name: Some(name),
        is_formation: false,
        is_uncertain: false,
        values: fields.into_keys().collect(),
    };
    sources.into_iter().map(upstream).collect()
}

/// Reads objects from their providers and reports their drift.
pub struct DriftReports {
    services: Arc<Services>,
    formae: Arc<Formae>,
    planner: Arc<FormaPlanner>,
    pipeline: Arc<Pipeline>,
}

impl DriftReports {
    pub(crate) fn new(
        services: &Arc<Services>,
        formae: &Arc<Formae>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            formae: formae.clone(),
            planner: planner.clone(),
            pipeline: pipeline.clone(),
        }
    }

    /// Reads the objects of a stack and reports their drift, by the rule that plans use. Requires permission to
    /// plan, which shows the same data.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, and `OPERATION_IN_PROGRESS` if an operation is changing the stack.
    pub fn stack<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        label: &'a str,
    ) -> BoxFuture<'a, Result<StackDrift, ControlError>> {
        self.declared_stack(principal, project, label, None)
    }

    /// Like [`Self::stack`]. The root modules that `source` declares are read with its code and variables.
    ///
    /// # Errors
    /// As [`Self::stack`].
    pub fn declared_stack<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        label: &'a str,
        source: Option<&'a Forma>,
    ) -> BoxFuture<'a, Result<StackDrift, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let caller = &self
                .pipeline
                .authoriser
                .authorise(principal, &project, Purpose::Plan, Effect::Stack(label.to_owned()).into())
                .await?;
            let stack = known_stack(&self.services, &project, label).await?;
            let Some(record) = &stack.record else { return Err(ControlError::not_found("Stack", label)) };
            formwork_commands::records::selection::check_stack_environment(caller, &record.doc)?;
            self.drift_of(caller, &project, &stack.id, label, source).await
        })
    }

    /// Reads the objects of a formation and reports their drift, by the rule that plans use. Requires
    /// permission to plan, which shows the same data.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, and `OPERATION_IN_PROGRESS` if a deploy is changing the formation.
    pub fn formation<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
    ) -> BoxFuture<'a, Result<StackDrift, ControlError>> {
        Box::pin(async move {
            let record = load_formation(&self.services, principal, id).await?;
            let effect = Effect::Formation(Some(id.clone()));
            let caller = &self
                .pipeline
                .authoriser
                .authorise(principal, &record.project, Purpose::Plan, effect.into())
                .await?;
            self.pipeline.locks.ensure_idle(caller, &record.id).await?;
            self.drift_of(caller, &record.project, id, &record.doc.name, None).await
        })
    }

    /// Reports the drift of all stacks and formations of a project that the principal may plan.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`.
    pub fn project<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<ProjectDrift, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let mut stacks = watched_stacks(&self.services, principal, &project, &Query::default()).await?;
            if stacks.is_empty() {
                // An empty report would tell a caller who may see nothing that there is no drift.
                authorise::check_allowed(principal, &Formae::planning_formae(&project))?;
                check_project_exists(&self.services, &project).await?;
            }
            stacks.sort_by(|left, right| (&left.name, &left.id).cmp(&(&right.name, &right.id)));
            let effects: Effects = stacks.iter().map(StackRef::effect).collect();
            let caller =
                &self.pipeline.authoriser.authorise(principal, &project, Purpose::Plan, effects).await?;
            let mut all = ProjectDrift::default();
            for stack in stacks {
                match self.drift_of(caller, &project, &stack.id, &stack.name, None).await {
                    Ok(drift) => all.stacks.push(drift),
                    Err(error) if error.code == ErrorCode::OperationInProgress => all.busy.push(stack.name),
                    Err(error) => return Err(error),
                }
            }
            Ok(all)
        })
    }

    /// Reads the objects of a stack or a formation and reports their drift.
    async fn drift_of(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        id: &StackId,
        name: &str,
        source: Option<&Forma>,
    ) -> Result<StackDrift, ControlError> {
        let mut rows = self.idle_rows(caller, id).await?;
        let mut is_unapplied = is_forma_stack(id) && !rows.iter().any(Row::is_live);
        if let Some(forma) = source {
            self.planner.pin_versions(project, forma)?;
            self.pipeline.versions.adopt([id.clone()].into()).await?;
            let own: Vec<&Row> = rows.iter().collect();
            Box::pin(self.planner.declare_roots(caller, project, forma, &own, &own)).await?;
        } else {
            self.pipeline.versions.follow([id.clone()].into()).await?;
        }
        let revision = |row: &Row| (row.id.clone(), row.revision);
        let revisions: Vec<_> = rows.iter().map(revision).collect();
        // Objects on a reaped target are not read. They are reported as unreadable below.
        let reaped = reaped_targets(&self.services, project).await?;
        let hidden: Vec<Row> = rows.extract_if(.., |row| reaped.hides(row)).collect();
        let mut all = rows.clone();
        if is_forma_stack(id) {
            all.extend(self.services.reader.rows(&target_stack(project)).await?);
        }
        let mut observed = self.pipeline.observer.observe(caller, project, &rows, &all).await?;
        for row in
            hidden.into_iter().filter(|row| row.current.is_some() && self.pipeline.locator.can_be_read(row))
        {
            let message = ReapedTargets::REASON.to_owned();
            observed.insert(
                row.id.clone(),
                Observation::Failed { row: row.id.clone(), message, unreachable: true },
            );
            rows.push(row);
        }
        let mut drift = self.pipeline.observer.drift_of_rows(project, &rows, &observed).await?;
        // Formwork's own changes are not drift. A concurrent sync does not raise revisions, so it passes.
        if !self.idle_rows(caller, id).await?.iter().map(revision).eq(revisions) {
            let message = format!("'{name}' was changed during the drift check. Try again.");
            return Err(ControlError::new(ErrorCode::OperationInProgress, message));
        }
        if is_forma_stack(id) {
            rows.sort_by(|left, right| (&left.type_name, &left.label).cmp(&(&right.type_name, &right.label)));
        }
        let computed_in =
            |row: &Row| computed_changes(&self.services, row, observed.get(&row.id)?, drift.get(&row.id));
        let mut computed: Vec<_> = rows.iter().filter_map(computed_in).collect();
        if is_forma_stack(id) {
            self.add_patched(&rows, &mut drift).await?;
        }
        let mut resources: Vec<_> = rows.iter().filter_map(|row| drift.remove(&row.id)).collect();
        let shown = resources.iter_mut().chain(&mut computed).collect();
        self.pipeline
            .observer
            .conceal_pasted(caller, project, id, shown, SecretSources::StateAndProviders(caller, &observed))
            .await?;
        self.add_history(id, &mut resources).await?;
        let formation = (!is_forma_stack(id)).then(|| id.clone());
        let mut behind = Vec::new();
        let mut source_file = None;
        if is_forma_stack(id)
            && let Some(record) = known_stack(&self.services, project, name).await?.record
        {
            is_unapplied &= !record.doc.is_declared_empty;
            let mut changed = Upstreams::new(&self.services, project).changed(&record.doc, &rows).await?;
            changed.extend(unfinished_rotations(&self.formae, caller, project, &rows).await?);
            behind.extend(changed.into_iter().map(|upstream| upstream.seen_by(caller, project)));
            behind.extend(observed.values().flat_map(changed_sources));
            source_file = record.doc.source_file().filter(|_| !behind.is_empty()).map(str::to_owned);
        }
        let checked = observed.len();
        Ok(StackDrift {
            stack: name.to_owned(),
            formation,
            is_unapplied,
            checked,
            resources,
            computed,
            behind,
            source_file,
        })
    }

    /// Adds the patches that were applied since the stack's source.
    async fn add_patched(
        &self,
        rows: &[Row],
        drift: &mut BTreeMap<RowId, ResourceDrift>,
    ) -> Result<(), ControlError> {
        for row in rows {
            let Some((mark, patched)) = patches_of(row) else { continue };
            let Some(empty) = describe_drift(&self.services, row, DriftFound::Changed(Vec::new())) else {
                continue;
            };
            let found = drift.entry(row.id.clone()).or_insert(empty);
            add_patches(&*self.services.reader, row, &mark, patched, found).await?;
        }
        Ok(())
    }

    /// The stored resources of a stack. Fails while an operation holds it.
    async fn idle_rows(&self, principal: &Principal, stack: &StackId) -> Result<Vec<Row>, ControlError> {
        self.pipeline.locks.ensure_idle(principal, stack).await?;
        Ok(progress::during(Phase::LoadingState, self.services.reader.rows(stack)).await?)
    }

    /// Adds when each resource was last applied, and where it was declared then.
    async fn add_history(
        &self,
        stack: &StackId,
        resources: &mut [ResourceDrift],
    ) -> Result<(), ControlError> {
        let mut open: BTreeMap<_, _> = resources
            .iter_mut()
            .map(|drift| ((drift.resource_type.clone(), drift.logical_id.clone()), drift))
            .collect();
        let total = self.services.reader.operations(stack, 1, 0).await?.total;
        let latest =
            self.services.reader.operations(stack, HISTORY, total.saturating_sub(HISTORY)).await?.items;
        for operation in latest.iter().rev().filter(|record| record.status == OperationStatus::Succeeded) {
            if open.is_empty() {
                break;
            }
            let Some(plan) = self.services.reader.plan_outline(&operation.id).await? else { continue };
            for step in plan.steps.iter().filter(|step| step.stack == *stack && step.action != Action::NoOp) {
                let key = (step.type_name.clone(), step.label.to_string());
                let Some(resource) = open.get_mut(&key) else { continue };
                resource.changed_after = resource.changed_after.max(Some(operation.started_at));
                // A step that a policy applied has no source location, so keep searching.
                if step.place.is_some() {
                    resource.place.clone_from(&step.place);
                    open.remove(&key);
                }
            }
        }
        Ok(())
    }
}
