//! Lists generators with their rotations, their users, and the obstacles that a rotation would meet now.

use super::Rotate;
use crate::formae::Formae;
use crate::planning::generators::obstacles::Obstacle;
use crate::records::stacks::{StackRecord, may_any, name_of_stack, visible_stacks};
use formwork_access::authorise;
use formwork_access::stacks::{APPLY, PLAN};
use formwork_api::{FormaGenerator, GeneratorUser};
use formwork_core_model::generator::{generation, is_generator};
use formwork_core_model::{ProjectId, Row, TARGET_STACK};
use formwork_deploy::authorise::{AuthorisedCaller, Effects, Purpose};
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::shared::secrets::users::with_users;
use formwork_engine::versions::VersionChoice;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::{GENERATORS, Query, Searchable};
use formwork_services::services::loaded;
use formwork_services::types::generator_type::{drawn_at, due_at};
use futures_util::future::BoxFuture;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// A generator, as a query sees it.
struct SearchableGenerator<'a>(&'a FormaGenerator);

impl Searchable for SearchableGenerator<'_> {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        match field {
            "label" => vec![self.0.label.as_str().into()],
            "type" => vec![self.0.type_name.as_str().into()],
            "stack" => vec![self.0.stack.as_str().into()],
            _ => Vec::new(),
        }
    }
}

impl Formae {
    /// The generators that the caller may list. A rotation of each is planned, which reads its users and changes nothing.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for an invalid query.
    pub fn generators<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        query: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<FormaGenerator>, ControlError>> {
        Box::pin(loaded::afresh(async move {
            let project = &authorise::project_of(principal, project)?;
            let query = Query::maybe(query, &GENERATORS)?;
            let caller = &self
                .pipeline
                .authoriser
                .authorise(principal, project, Purpose::List, Effects::default())
                .await?;
            let mut all = Vec::new();
            for stack in visible_stacks(&self.services, caller, project, &query, "stack").await? {
                for row in self.services.rows(&stack.id).await? {
                    let Some(mut listed) = from_row(&stack, &row) else { continue };
                    if query.passes(&SearchableGenerator(&listed)) {
                        // Each has the providers' versions of its own stacks, as on a schedule.
                        let completing =
                            Box::pin(self.complete_listed(caller, project, &stack, row, &mut listed));
                        VersionChoice::default().scope(completing).await?;
                        all.push(listed);
                    }
                }
            }
            all.sort_by(|left, right| (&left.stack, &left.label).cmp(&(&right.stack, &right.label)));
            Ok(all)
        }))
    }

    /// Adds a generator's users and obstacles.
    async fn complete_listed(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        stack: &StackRecord,
        generator: Row,
        listed: &mut FormaGenerator,
    ) -> Result<(), ControlError> {
        let behind = match Box::pin(self.planner.rows_behind(caller, project, &generator)).await {
            // The rotation's plan fails for the same reason, which makes it an obstacle.
            Err(error) if !error.diagnostics.is_empty() => BTreeSet::new(),
            behind => behind?,
        };
        // The users of a row with an older value have that value too.
        let behind = with_users(&self.services, project, behind).await?;
        let mut users = with_users(&self.services, project, BTreeSet::from([generator.id.clone()])).await?;
        users.remove(&generator.id);
        let lost = self.lost_users(project, &generator).await?;
        for user in users.into_values().chain(lost) {
            if !caller.sees_row(&user).await? {
                listed.hidden_users += 1;
                continue;
            }
            listed.users.push(GeneratorUser {
                stack: name_of_stack(&self.services, &user.stack).await?,
                label: user.label.to_string(),
                // A text can also be behind in its other parts. Before the first rotation, that is the only way.
                has_older_value: listed.generation > 1
                    && (user.current.is_none() || behind.contains_key(&user.id)),
                type_name: user.type_name.to_string(),
            });
        }
        listed.users.sort();
        if may_plan_rotation(caller, project, listed) {
            let mut obstacles = Vec::from_iter(pause(stack, listed).map(str::to_owned));
            for Obstacle { message, flag } in
                Box::pin(self.rotation_obstacles(caller, project, stack, generator)).await?
            {
                obstacles.push(match flag {
                    Some(flag) => format!("{message}, so `rotate` needs `{flag}`"),
                    None => message,
                });
            }
            listed.obstacles = Some(obstacles);
        }
        Ok(())
    }

    /// The obstacles to `rotate` in the generator's own environment.
    async fn rotation_obstacles(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: &StackRecord,
        generator: Row,
    ) -> Result<Vec<Obstacle>, ControlError> {
        let label = &stack.doc.label;
        let request = Rotate {
            project_id: Some(project.clone()),
            generator: format!("{label}/{}", generator.label),
            is_scheduled: false,
            simulate: true,
            options: RequestOptions {
                environment: stack.doc.source_environment.clone(),
                ..RequestOptions::default()
            },
        };
        let caller =
            &self.planner.authorise_stacks(principal, project, Purpose::Plan, [label.clone()]).await?;
        let preview = self.assess_rotation(caller, project, &request, generator, Intent::Preview, true).await;
        Obstacle::all(preview, &BTreeSet::new())
    }
}

/// The facts that a row has; `None` unless it is a generator with a value.
fn from_row(stack: &StackRecord, row: &Row) -> Option<FormaGenerator> {
    let object = row.current.as_ref().filter(|_| is_generator(&row.type_name))?;
    Some(FormaGenerator {
        stack: stack.doc.label.clone(),
        label: row.label.to_string(),
        type_name: row.type_name.to_string(),
        generation: generation(&object.sent).unwrap_or_default(),
        last_rotation: drawn_at(object).map(Into::into),
        next_rotation: due_at(&object.sent, object).map(Into::into),
        users: Vec::new(),
        hidden_users: 0,
        obstacles: None,
    })
}

/// Asked beforehand, so that a list leaves no denial in the audit log.
fn may_plan_rotation(principal: &Principal, project: &ProjectId, generator: &FormaGenerator) -> bool {
    let may_plan =
        |stack: &String| stack == TARGET_STACK || may_any(principal, &[PLAN, APPLY], project, stack);
    generator.hidden_users == 0
        && may_plan(&generator.stack)
        && generator.users.iter().all(|user| may_plan(&user.stack))
}

/// The reason why a server leaves a generator's schedule alone, if it does.
fn pause(stack: &StackRecord, generator: &FormaGenerator) -> Option<&'static str> {
    generator.next_rotation?;
    if stack.doc.rotations_paused {
        return Some("Its schedule is paused since a backup was restored. Run `formwork resume-automation`");
    }
    let is_discarded =
        stack.doc.rotations_discarded_at.is_some_and(|time| generator.last_rotation < Some(time.into()));
    is_discarded.then_some(
        "Its schedule was discarded after a backup was restored. `formwork rotate` starts it again",
    )
}
