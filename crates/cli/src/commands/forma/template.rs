//! `plan`, `apply` and `destroy` for a template. The server returns its plan in a forma's format, so that
//! [`PlanWorkflow`] shows, confirms and follows both in the same way.

use super::options::{RequestOptions, RequestSource};
use super::refresh::RefreshOption;
use super::template_plan::{self, SavedPlan};
use super::template_safeguards::DeclaredResources;
use super::work::{PlanWorkflow, Route};
use super::{project_flag, selection};
use crate::args::{FormaApply, FormaDestroy};
use crate::commands::answer::send_request;
use crate::commands::deploy::unknown_outcomes;

use crate::commands::formation_name::{self, StoredFormation};
use crate::commands::request::{Body, template_in};
use crate::commands::template_values;
use crate::context::context;
use crate::error::{CommandError, SourceText};
use crate::exit::Exit;
use crate::session::Session;
use crate::session::lock_wait::{self, NEVER, OUTDATED};
use crate::ui::hint;
use crate::ui::text::shell_word;
use formwork_api::view::{FormaResult, decode};
use formwork_api::{
    Client, FormaCommand, FormaCommandKind, FormaMode, HttpMethod, OnDependents, OnFailure, OperationAccepted,
};
use formwork_client::forma::request;
use formwork_client::project::id::Source;
use formwork_client::session::Planned;
use formwork_core_model::{ErrorCode, SourceFile, SourceMap};
use formwork_platform::Platform;
use serde_json::{Map, Value, json};
use std::path::Path;
use std::sync::Arc;

const NO_WAIT: (&str, &str) = ("wait", "false");

/// A change to a formation.
pub(super) struct FormationChange {
    name: String,
    /// Whether all drift may be overwritten.
    force: bool,
    /// The logical ids of the resources whose drift may be overwritten.
    forced: Vec<String>,

    action: Action,
}

enum Action {
    Deploy(Box<Deploy>),
    ApplySaved(SavedPlan),
    /// Delete the formation with this id, unless that deletes an object which its template file is to keep.
    Delete(String, DeclaredResources),
}

/// A template with the inputs for deploying it.
struct Deploy {
    template: SourceText,
    parameters: Option<Map<String, Value>>,
    existing: Option<StoredFormation>,
    /// The flags that gave the parameters, without their values.
    variables: String,
    project_id: Option<String>,
    on_failure: Option<OnFailure>,
}

/// Plans or applies a template.
pub(super) async fn apply(
    session: &Session,
    arguments: &FormaApply,
    file: &Path,
) -> Result<Exit, CommandError> {
    reject_forma_flags(&[
        ("--mode patch", arguments.mode() == FormaMode::Patch),
        ("--on-failure restore", arguments.restores()),
        ("--terraform-json", arguments.output.terraform_json.is_some()),
        ("--only", !arguments.only.is_empty()),
        ("--exclude", !arguments.exclude.is_empty()),
        ("--on-drift keep", arguments.keeps_drift() == Some(true)),
        ("--update-adopted", arguments.update_adopted),
        ("--replace", !arguments.replace.is_empty()),
        ("--delete-first", !arguments.delete_first.is_empty()),
        ("--readdress", !arguments.readdress.is_empty()),
        ("--on-dependents cascade", arguments.on_dependents() == OnDependents::Cascade),
    ])?;
    let template = template_in(file)?;
    let name = required_name(arguments.stack.as_deref())?;
    let var_files = &arguments.forma.var_files;
    let properties = arguments.forma.property.as_slice();
    let parameters = template_values::template_parameters(&template, var_files, properties)?;
    session.check_nothing_left_behind(Planned::Formation(name), arguments.project_id.as_deref()).await?;
    let attempt = async || {
        let existing = formation_name::find(session, name, arguments.project_id.as_deref()).await?;
        let sources = source_map(&template);
        let deploy = Deploy {
            template: template.clone(),
            parameters: parameters.clone(),
            existing,
            variables: hint::variables(var_files, properties),
            project_id: arguments.project_id.clone(),
            on_failure: arguments.chosen_on_failure(),
        };
        let change = FormationChange {
            name: name.to_owned(),
            force: arguments.forces_all(),
            forced: arguments.forced().to_vec(),
            action: Action::Deploy(Box::new(deploy)),
        };
        Box::pin(run_apply(session, arguments, change, sources, None)).await
    };
    // With `--yes` nobody has seen the plan, so it is made again if a concurrent command has outdated it or has created
    // the formation.
    let is_unseen = arguments.yes && arguments.review.is_none();
    let replans = if is_unseen { &[ErrorCode::PlanOutdated, ErrorCode::NameConflict] } else { NEVER };
    lock_wait::retry(session, replans, attempt).await
}

/// Shows or applies a saved plan of a template.
pub(super) async fn apply_saved(
    session: &Session,
    arguments: &FormaApply,
    saved: SavedPlan,
) -> Result<Exit, CommandError> {
    let again = format!(
        "{} apply {} --stack {}{}{}",
        hint::program(),
        shell_word(&saved.file),
        shell_word(&saved.name),
        crate::ui::text::lines(&saved.variables),
        project_flag(saved.project_id.as_ref())
    );
    if !arguments.decisions.is_empty() {
        return Err(CommandError::Argument(format!(
            "a template's saved plan cannot take `--adopt` or `--discard`. Add them to `{again}`"
        )));
    }
    if arguments.project_id.is_some() && arguments.project_id != saved.project_id {
        let message =
            "the plan was not made with this `--project-id`. Leave the flag out; a plan has its own project";
        return Err(CommandError::Argument(message.to_owned()));
    }
    let change = FormationChange::of_saved(saved);
    run_apply(session, arguments, change, Arc::default(), Some(again)).await
}

/// Runs the workflow of `apply` for a formation. `again` is the retry command to suggest after a failure.
async fn run_apply(
    session: &Session,
    arguments: &FormaApply,
    change: FormationChange,
    sources: Arc<SourceMap>,
    again: Option<String>,
) -> Result<Exit, CommandError> {
    let request = FormaCommand {
        force: change.force,
        plan_out: arguments.plan_out.is_some(),
        ..request(FormaCommandKind::Apply, None)
    };
    let source = source_of(arguments.forma.file.as_deref())?;
    let refresh = RefreshOption::from_arguments(session, arguments)?.with_forced(arguments);
    let work = PlanWorkflow {
        route: Route::Formation(change),
        again,
        ..PlanWorkflow::for_apply(arguments, source, refresh)
    };
    work.run_source(session, arguments, request, sources).await
}

/// Deletes a formation. Its template is not needed, but if one is named, its deletion policies are honoured.
pub(super) async fn destroy(session: &Session, arguments: &FormaDestroy) -> Result<Exit, CommandError> {
    reject_forma_flags(&[
        ("--on-dependents cascade", arguments.on_dependents() == OnDependents::Cascade),
        ("--plan-out", arguments.plan_out.is_some()),
        ("--only", !arguments.only.is_empty()),
    ])?;
    let name = required_name(arguments.stack.as_deref())?;
    let declared = arguments.forma.file.as_deref().map(DeclaredResources::read).transpose()?;
    let found = formation_name::require(session, name, arguments.project_id.as_deref()).await?;
    let work = PlanWorkflow {
        question: "Delete this formation and its resources?",
        route: Route::Formation(FormationChange {
            name: found.name,
            force: true,
            forced: Vec::new(),
            action: Action::Delete(found.id, declared.unwrap_or_default()),
        }),
        ..PlanWorkflow::for_destroy(arguments, source_of(arguments.forma.file.as_deref())?)
    };
    let attempt =
        async || Box::pin(work.run(session, request(FormaCommandKind::Destroy, None), Arc::default())).await;
    let exit = lock_wait::retry(session, if arguments.yes { OUTDATED } else { NEVER }, attempt).await?;
    Ok(exit.changes_as_done())
}

/// The source of a command for a formation. A template needs no `PklProject`, so any `formwork.json` gives it an id.
fn source_of(template: Option<&Path>) -> Result<RequestSource<'static>, CommandError> {
    let project = context().project()?.map(|project| project.id().to_owned());
    let file = match template {
        Some(template) => Some(template.display().to_string()),
        None => Source::of_working_directory()?.file,
    };
    Ok(RequestSource::new(Source { project, file }, None))
}

impl FormationChange {
    /// The change that applies a saved plan.
    pub(super) fn of_saved(saved: SavedPlan) -> Self {
        let name = saved.name.clone();
        let force = saved.force;
        Self { name, force, forced: Vec::new(), action: Action::ApplySaved(saved) }
    }

    /// Plans the change, or starts the plan with the request's hash. The response has the same format as a forma's.
    pub(super) async fn submit(
        &self,
        session: &Session,
        request: &FormaCommand,
        options: &RequestOptions<'_>,
        sources: &Arc<SourceMap>,
    ) -> Result<Value, CommandError> {
        let outcomes = unknown_outcomes(&options.decisions.adopt, &options.decisions.discard, "LABEL=ID")?;
        let answer = if request.simulate {
            self.plan(session, request.plan_out, options, outcomes.as_ref(), sources).await
        } else {
            self.start(session, request.plan_hash.as_deref(), options, outcomes, sources).await
        };
        answer.map_err(|error| match &self.action {
            Action::Deploy(deploy) => in_file(error, &deploy.template.name),
            _ => error,
        })
    }

    /// Requests the plan. With `save`, the server stores it, and the response has the text of the plan file.
    async fn plan(
        &self,
        session: &Session,
        save: bool,
        options: &RequestOptions<'_>,
        outcomes: Option<&Value>,
        sources: &Arc<SourceMap>,
    ) -> Result<Value, CommandError> {
        let outcomes = if save { None } else { outcomes.map(Value::to_string) };
        // Sends the plan request with the query parameter `flag` set to true.
        let post = async |flag: &str, body: Value| {
            let mut query = session.in_environment(&[(flag, "true"), ("as_stack", self.name.as_str())]);
            query.extend(options.query());
            query.extend(outcomes.as_deref().map(|outcomes| ("unknown_outcomes", outcomes)));
            send_request(session, HttpMethod::Post, "/formations/plan", &query, Some(&body), sources).await
        };
        match &self.action {
            Action::Delete(id, declared) => {
                let answer = post("destroy", json!({ "formation_id": id })).await?;
                declared.check_deletion(&answer["plan"])?;
                Ok(answer)
            }
            Action::ApplySaved(saved) => {
                // Only the server that stores the plan can apply it. Check that before asking for confirmation.
                let stored = Box::pin(check_saved(session, saved, sources)).await?;
                let mut answer = saved.answer_after(&stored);
                // Pass on the server's reasons to refuse the plan. Failing those, check that the formation which it
                // creates does not exist yet.
                if let Some(refusals) = stored.get("refusals") {
                    answer["plan"]["refusals"] = refusals.clone();
                } else if stored["formation_id"].is_null()
                    // A key that may only apply the plan cannot look up names.
                    && let Ok(Some(_)) = formation_name::find(session, &self.name, saved.project_id.as_deref()).await
                {
                    let message = format!(
                        "The plan creates the formation '{}', which exists by now. Plan again.",
                        self.name
                    );
                    answer["plan"]["refusals"] =
                        json!([{ "code": ErrorCode::NameConflict.as_str(), "message": message }]);
                }
                Ok(answer)
            }
            Action::Deploy(deploy) => {
                let body = (deploy.body())
                    .with("project_id", deploy.project_id.as_deref())
                    .with("formation_id", deploy.existing.as_ref().map(|formation| formation.id.as_str()))
                    .with("save", save.then_some(true));
                let mut answer = post("strict", body.build()).await?;
                if session.keeps_nothing() {
                    // A plan hash is valid only for its data directory, and none exists yet.
                    answer["plan"]["plan_hash"] = Value::Null;
                }
                template_plan::locate_plan(&mut answer["plan"], &deploy.template.name);
                template_plan::accept_forced(&mut answer, &self.forced)?;
                if save {
                    let saved = SavedPlan {
                        name: self.name.clone(),
                        file: deploy.template.name.clone(),
                        project_id: deploy.project_id.clone(),
                        variables: deploy.variables.clone(),
                        // A plan is saved only if all of its drift is allowed.
                        force: self.force || !self.forced.is_empty(),
                        answer: answer.clone(),
                    };
                    answer["plan_file"] = saved.to_text().into();
                }
                Ok(answer)
            }
        }
    }

    /// Starts the operation without waiting for it. `hash` names the plan that was shown.
    async fn start(
        &self,
        session: &Session,
        hash: Option<&str>,
        options: &RequestOptions<'_>,
        outcomes: Option<Value>,
        sources: &Arc<SourceMap>,
    ) -> Result<Value, CommandError> {
        let item = |id: &str| format!("/formations/{}", Client::segment(id));
        let adopt = options.decisions.adopt.join(",");
        let discard = options.decisions.discard.join(",");
        let mut query = session.in_environment(&[NO_WAIT]);
        // A new formation has nothing to take over, and a saved plan already has its options.
        match &self.action {
            Action::Deploy(deploy) if deploy.existing.is_none() => {
                query.extend(options.query().into_iter().filter(|(name, _)| *name == "source_project"));
            }
            Action::Deploy(_) | Action::Delete(..) => query.extend(options.query()),
            Action::ApplySaved(_) => {}
        }
        let (method, path, body) = match &self.action {
            Action::Delete(id, _) => {
                let more = [
                    ("adopt", adopt.as_str()),
                    ("discard", &discard),
                    ("plan_hash", hash.unwrap_or_default()),
                ];
                query.extend(more.into_iter().filter(|(_, value)| !value.is_empty()));
                (HttpMethod::Delete, item(id), None)
            }
            Action::ApplySaved(saved) => {
                (HttpMethod::Post, format!("{}/apply", saved.path()), Some(json!({ "name": self.name })))
            }
            Action::Deploy(deploy) => {
                let body = deploy.body().with("plan_hash", hash);
                if let Some(existing) = &deploy.existing {
                    (
                        HttpMethod::Put,
                        item(&existing.id),
                        Some(body.with("unknown_outcomes", outcomes).build()),
                    )
                } else {
                    let body =
                        body.with("name", Some(&*self.name)).with("project_id", deploy.project_id.as_deref());
                    (HttpMethod::Post, "/formations".to_owned(), Some(body.build()))
                }
            }
        };
        let accepted: OperationAccepted =
            decode(&send_request(session, method, &path, &query, body.as_ref(), sources).await?)?;
        Ok(
            json!({ "command_id": accepted.operation_id, "changes_required": true, "plan": { "changes": [] } }),
        )
    }

    /// The id of the existing formation that this change updates; `None` for any other change.
    pub(super) fn updated_id(&self) -> Option<&str> {
        let Action::Deploy(deploy) = &self.action else { return None };
        deploy.existing.as_ref().map(|formation| formation.id.as_str())
    }

    /// The hash of the saved plan that it applies.
    pub(super) fn saved_hash(&self) -> Option<&str> {
        let Action::ApplySaved(saved) = &self.action else { return None };
        saved.answer["plan"]["plan_hash"].as_str()
    }

    /// The change as the body of a request that submits it for review.
    pub(super) fn proposal(&self) -> Value {
        match &self.action {
            Action::Delete(id, _) => json!({ "delete_formation": id }),
            Action::Deploy(deploy) => {
                let template = (deploy.body())
                    .with("project_id", deploy.project_id.as_deref())
                    .with("formation_id", deploy.existing.as_ref().map(|formation| formation.id.as_str()));
                json!({ "template": template.build(), "name": self.name })
            }
            // `--plan` excludes `--submit`.
            Action::ApplySaved(_) => json!({}),
        }
    }

    /// Rejects a plan that would overwrite drift, as the server does for a forma.
    pub(super) fn reject_drift(&self, planned: &FormaResult) -> Result<(), CommandError> {
        let unforced =
            planned.drift.iter().map(|drifted| &drifted.logical_id).filter(|id| !self.forced.contains(id));
        let labels: Vec<&str> = unforced.map(String::as_str).collect();
        if self.force || labels.is_empty() {
            return Ok(());
        }
        let message = format!(
            "Changed outside Formwork since the last apply: `{}`. Copy the changes into the template, or overwrite them \
             with {}.",
            labels.join("`, `"),
            selection::force_flags(&labels)
        );
        Err(selection::drift_error(message))
    }
}

impl Deploy {
    /// The members that a plan and its deploy must agree on.
    fn body(&self) -> Body {
        Body::default()
            .with("template", Some(self.template.text.as_str()))
            .with("parameters", self.parameters.clone())
            .with("on_failure", self.on_failure.map(|mode| json!(mode)))
    }
}

/// Asks the server to check a saved plan again, and returns its warnings and refusals.
async fn check_saved(
    session: &Session,
    saved: &SavedPlan,
    sources: &Arc<SourceMap>,
) -> Result<Value, CommandError> {
    let path = format!("{}/check", saved.path());
    send_request(session, HttpMethod::Post, &path, &[], Some(&json!({ "name": saved.name })), sources).await
}

/// The source map from which errors quote a template, with its credentials masked.
pub(super) fn source_map(template: &SourceText) -> Arc<SourceMap> {
    let text = formwork_formation::redacted_source(&template.text, &*Platform::catalog()).into_owned();
    Arc::new(SourceMap { files: vec![SourceFile::new(template.name.as_str(), text)], ..SourceMap::default() })
}

/// Adds the template's file name, which the server does not know, to an error's locations.
pub(super) fn in_file(mut error: CommandError, file: &str) -> CommandError {
    if let CommandError::Refused { error, .. } = &mut error
        && let Some(meta) = &mut error.body.meta
    {
        template_plan::locate_error(meta, file);
    }
    error
}

/// The formation's name from `--stack`. Fails if it is missing or empty.
fn required_name(stack: Option<&str>) -> Result<&str, CommandError> {
    let message = "a template needs the name of its formation. Add `--stack NAME`";
    stack.filter(|name| !name.is_empty()).ok_or_else(|| CommandError::Argument(message.to_owned()))
}

/// Fails for the first forma-only flag that was given. Each pair is a flag and whether it was given.
fn reject_forma_flags(flags: &[(&str, bool)]) -> Result<(), CommandError> {
    let Some((flag, _)) = flags.iter().find(|(_, is_given)| *is_given) else { return Ok(()) };
    Err(CommandError::Argument(format!("`{flag}` works only with a forma, not with a template")))
}

/// Rejects `--stack` on a command for a forma, where it would have no effect.
pub(super) fn reject_stack(stack: Option<&str>) -> Result<(), CommandError> {
    let message = "`--stack` works only with a template. A forma names its own stacks, and this one has no \
                   property `stack`";
    stack.map_or(Ok(()), |_| Err(CommandError::Argument(message.to_owned())))
}
