//! Rotates the generators that are due, and finishes the rotations that have not yet updated every resource.

use crate::activity::Activity;
use crate::stack_policies::PolicyAction;
use formwork_access::actors::{ROTATOR, system_principal};
use formwork_access::projects::project_ids;
use formwork_commands::formae::Formae;
use formwork_commands::records::stacks::{StackRecord, readable_with_types};
use formwork_commands::rotate::Rotate;
use formwork_core_model::generator::{KEY_PAIR, PASSWORD, generation, is_generator};
use formwork_core_model::{ErrorCode, OperationId, ProjectId, Row, RowId, StackId, Timestamp};
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_engine::versions::VersionChoice;
use formwork_reviews::Reviews;
use formwork_reviews::proposal::Proposal;
use formwork_reviews::submit::{MAX_SOURCE, RenderPlan, Submission};
use formwork_rules::Backoff;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::types::generator_type::{drawn_at, due_at};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The delays between the attempts at one value. Each that fails is an operation in the history.
const BACKOFF: Backoff = Backoff::from_millis(5_000, 3_600_000);
/// The time after which a rotation that still waits for approval is submitted again.
const REMINDER_MILLIS: u64 = 24 * 3_600_000;

/// A server's memory of the generators. It starts empty, so a restarted server checks each at once.
#[derive(Debug, Default)]
pub struct RotationTimers {
    /// The operations of each project when its stacks were last looked at.
    projects: BTreeMap<ProjectId, Activity>,
    stacks: BTreeMap<StackId, WatchedStack>,
}

/// The generators of a stack, as they were last read.
#[derive(Debug, Default)]
struct WatchedStack {
    /// The number of the stack's operations, if all had ended.
    operations: Option<usize>,
    generators: BTreeMap<RowId, WatchedGenerator>,
    /// Whether a failure to read it has been logged.
    is_unreadable: bool,
}

#[derive(Debug)]
struct WatchedGenerator {
    row: Row,
    /// Whether the resources that use its value were found up to date, and no operation has ended since.
    is_settled: bool,
    /// The number of attempts since it was last settled.
    attempts: u32,
    /// The earliest time of the next attempt.
    not_before: Timestamp,
}

/// Runs the schedules of generators.
pub struct RotationSchedules {
    services: Arc<Services>,
    formae: Arc<Formae>,
    reviews: Arc<Reviews>,
}

impl RotationSchedules {
    pub fn new(services: &Arc<Services>, formae: &Arc<Formae>, reviews: &Arc<Reviews>) -> Self {
        Self { services: services.clone(), formae: formae.clone(), reviews: reviews.clone() }
    }

    /// Starts the rotations that are due or unfinished. One that needs approval is submitted for review instead, with its
    /// plan in the form that `render` gives, and is reported as `APPROVAL_REQUIRED`.
    ///
    /// # Errors
    /// The store fails.
    pub fn rotate_due<'a>(
        &'a self,
        timers: &'a mut RotationTimers,
        render: RenderPlan,
    ) -> BoxFuture<'a, Result<Vec<PolicyAction>, ControlError>> {
        Box::pin(async move {
            let mut actions = Vec::new();
            let mut existing = BTreeSet::new();
            for project in project_ids(&self.services).await? {
                let stacks =
                    readable_with_types(&self.services, &project, vec![PASSWORD.into(), KEY_PAIR.into()])
                        .await?;
                // A failure in one project must not stop the others, nor the generators that are known.
                if let Err(error) = self.watch(&project, &stacks, timers).await {
                    let error = &error as &dyn std::error::Error;
                    tracing::warn!(%project, error, "cannot look for changed generators");
                }
                for stack in stacks {
                    existing.insert(stack.id.clone());
                    let Some(watched) = timers.stacks.get_mut(&stack.id) else { continue };
                    for generator in watched.generators.values_mut() {
                        let attempt = self.attempt(&project, &stack, generator, render);
                        if let Some(outcome) = VersionChoice::default().scope(attempt).await.transpose() {
                            let stack = stack.doc.label.clone();
                            actions.push(PolicyAction {
                                project: project.clone(),
                                stack,
                                actor: ROTATOR,
                                outcome,
                            });
                        }
                    }
                }
            }
            timers.stacks.retain(|stack, _| existing.contains(stack));
            Ok(actions)
        })
    }

    /// Reads the generators of those of these stacks that have had an operation. An idle project reads no stack.
    async fn watch(
        &self,
        project: &ProjectId,
        stacks: &[StackRecord],
        timers: &mut RotationTimers,
    ) -> Result<(), ControlError> {
        if stacks.is_empty() {
            return Ok(());
        }
        let activity = Activity::new(&*self.services.reader, project).await?;
        let has_changed = timers.projects.get(project) != Some(&activity);
        for stack in stacks {
            let watched = timers.stacks.entry(stack.id.clone()).or_default();
            if has_changed {
                // A resource of any stack may have been bound while a rotation ran.
                watched.generators.values_mut().for_each(|generator| generator.is_settled = false);
            } else if watched.operations.is_some() && !watched.is_unreadable {
                continue;
            }
            // A damaged row stops the schedules of its own stack only, until it is repaired.
            if let Err(error) = self.watch_stack(&stack.id, watched).await
                && !std::mem::replace(&mut watched.is_unreadable, true)
            {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(%project, stack = stack.doc.label, error, "cannot read a stack's generators");
            }
        }
        timers.projects.insert(project.clone(), activity);
        Ok(())
    }

    /// Reads the generators of a stack, if an operation has ended there since they were last read. While its last operation
    /// runs, it is left for a later call.
    async fn watch_stack(&self, stack: &StackId, watched: &mut WatchedStack) -> Result<(), ControlError> {
        let total = self.services.reader.operations(stack, 0, 0).await?.total;
        if watched.operations == Some(total) {
            watched.is_unreadable = false;
            return Ok(());
        }
        let last = self.services.reader.operations(stack, 1, total.saturating_sub(1)).await?.items.pop();
        if last.is_some_and(|last| last.finished_at.is_none()) {
            return Ok(());
        }
        let rows = self.services.reader.rows(stack).await?;
        let mut earlier = std::mem::take(&mut watched.generators);
        for row in rows {
            if is_generator(&row.type_name) && row.current.is_some() {
                // Keep a generator's back-off until it draws a new value.
                let known = earlier.remove(&row.id).filter(|known| draws(&known.row) == draws(&row));
                let attempts = known.as_ref().map_or(0, |known| known.attempts);
                let not_before = known.map_or_default(|known| known.not_before);
                let generator = WatchedGenerator { row, is_settled: false, attempts, not_before };
                watched.generators.insert(generator.row.id.clone(), generator);
            }
        }
        watched.operations = Some(total);
        watched.is_unreadable = false;
        Ok(())
    }

    /// Does the work of one generator's schedule, if it has any, and returns the operation.
    async fn attempt(
        &self,
        project: &ProjectId,
        stack: &StackRecord,
        generator: &mut WatchedGenerator,
        render: RenderPlan,
    ) -> Result<Option<OperationId>, ControlError> {
        let now = self.services.clock.now();
        let Some(object) = &generator.row.current else { return Ok(None) };
        let is_due = due_at(&object.sent, object).is_some_and(|due| due <= now);
        // An operator discarded the schedule after a backup was restored: it rests until the next draw.
        let is_discarded = stack.doc.rotations_discarded_at.is_some_and(|time| drawn_at(object) < Some(time));
        if stack.doc.rotations_paused
            || is_discarded
            || now < generator.not_before
            || generator.is_settled && !is_due
        {
            return Ok(None);
        }
        let outcome = self.rotate(project, &stack.doc.label, &generator.row, render).await;
        match &outcome {
            Ok(None) if !is_due => {
                generator.is_settled = true;
                generator.attempts = 0;
            }
            // Another operation is no failure, so the next check tries again.
            Err(error) if matches!(error.code, ErrorCode::OperationInProgress | ErrorCode::PlanOutdated) => {
                return Ok(None);
            }
            Err(error) if needs_approval(error) => generator.not_before = now.plus(REMINDER_MILLIS),
            _ => {
                generator.not_before = now.plus(BACKOFF.delay_millis(generator.attempts));
                generator.attempts = generator.attempts.saturating_add(1);
            }
        }
        outcome.map_err(|mut error| {
            // A log shows nothing but the message.
            let reason = error.diagnostics.first().map_or(&error.message, |first| &first.message);
            error.message = format!("Cannot rotate `{}`: {reason}", generator.row.label);
            error
        })
    }

    /// Starts a generator's rotation if it has work to do. One that needs approval is submitted for review, and fails.
    async fn rotate(
        &self,
        project: &ProjectId,
        stack: &str,
        generator: &Row,
        render: RenderPlan,
    ) -> Result<Option<OperationId>, ControlError> {
        let principal = &system_principal(ROTATOR, project);
        if !Box::pin(self.formae.has_rotation_work(principal, project, stack, generator.clone())).await? {
            return Ok(None);
        }
        let request = Rotate {
            project_id: Some(project.clone()),
            generator: format!("{stack}/{}/{}", generator.type_name, generator.label),
            is_scheduled: true,
            simulate: false,
            options: RequestOptions::default(),
        };
        let mut error = match self.formae.rotate(principal, &request).await {
            Err(error) if needs_approval(&error) => error,
            outcome => return outcome.map(|applied| applied.operation),
        };
        let source = format!("rotation of {stack}/{}", generator.label).chars().take(MAX_SOURCE).collect();
        let submission =
            Submission { proposal: Proposal::Rotate(request), plan_hash: None, environment: None, source };
        let review = self.reviews.submit(principal, submission, render).await?.id;
        error.message =
            format!("it needs approval. Approve `{review}`, then run `formwork review apply {review}`.");
        Err(error)
    }
}

fn needs_approval(error: &ControlError) -> bool {
    error.precise_code == Some(ErrorCode::ApprovalRequired)
}

/// The number of a generator's draws.
fn draws(row: &Row) -> Option<u64> {
    generation(&row.current.as_ref()?.sent)
}
