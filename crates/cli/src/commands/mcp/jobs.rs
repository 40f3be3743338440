//! Runs the job of an MCP tool call with the code of the equivalent command.
//!
//! The caller is a coding assistant, so a source file is evaluated under supervision: checks that limit the targets
//! that it may use.

use super::project;
use crate::args::{self, Assignment, Command, Mcp, Static};
use crate::commands::answer::get;
use crate::commands::language::Language;
use crate::commands::{
    command_status, drift, environment_stacks, forma, formation_name, review, rules, stacks, template_values,
};
use crate::context::context;
use crate::error::{CommandError, SourceText};
use crate::session::supervision::{CapturedPlan, ReviewRequest, Supervision, Warnings, forbidden};
use crate::session::{Session, lock_wait};
use crate::ui::hint;
use crate::ui::text::shell_word;
use formwork_api::view::decode;
use formwork_api::{Detail, FormaTarget, StateEntry};
use formwork_client::settings::cache_directory;
use formwork_mcp::{Get, INTERRUPTED, Job, PlanJob, Reach, SavedPlan, Schemas, Source};
use serde_json::{Value, json};
use std::ffi::OsString;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// How long the file of a plan is kept for the person to apply.
const PLAN_LIFETIME: Duration = Duration::from_hours(24);

/// The settings that a job runs with, and the place for its warnings.
pub(super) struct JobContext<'a> {
    pub(super) arguments: &'a Mcp,
    pub(super) root: &'a Path,
    /// The name of the MCP client.
    pub(super) client: &'a str,
    pub(super) warnings: &'a Warnings,
}

/// The project's packages, after its copies of schemas are restored.
pub(super) fn schemas(root: &Path) -> Result<Value, CommandError> {
    let packages = formwork_client::types::project_packages(&context(), root);
    Ok(json!(Schemas { packages: packages.map_err(|error| CommandError::Pkl(error.into()))? }))
}

impl JobContext<'_> {
    /// Runs a job that needs a session, and returns the body of its reply.
    pub(super) async fn run(&self, session: &mut Session, job: Job) -> Result<Value, CommandError> {
        match job {
            Job::Schemas | Job::Explain(_) => unreachable!("the worker answers these before it connects"),
            Job::Read(requests) => {
                session.limit_to_environment(requests.iter().find_map(named_in));
                let mut responses = Vec::new();
                for request in &requests {
                    let mut response = self.get(session, request).await?;
                    mark_interrupted(session, &mut response).await?;
                    responses.push(response);
                }
                Ok(responses.into())
            }
            Job::Operation { id, seconds } => {
                session.limit_to_environment(None);
                if self.arguments.allow_apply {
                    session.resume(&id).await?;
                }
                let mut found = command_status::fetch(session, &id).await?;
                if command_status::single_command(&found)?.end_ts.is_some()
                    || mark_interrupted(session, &mut found).await?
                {
                    return Ok(found);
                }
                // Wait up to `seconds` for the operation, and return its state whether or not it has ended.
                let _ = tokio::time::timeout(
                    Duration::from_secs(seconds),
                    lock_wait::has_ended(session.client(), &id),
                )
                .await;
                command_status::fetch(session, &id).await
            }
            Job::Validate(source) => {
                let file = self.supervise(session, &source, None).await?;
                let Static::Validate(arguments) =
                    self.parse("validate", Some((&file, &source)), Vec::new())?
                else {
                    unreachable!("`validate` parses as itself")
                };
                let unchecked = Box::pin(forma::check(session, &arguments)).await?;
                let note = unchecked.note_on_variables();
                self.warnings.add(note.map(|message| Detail { message, ..Detail::default() }));
                Ok(unchecked.lookups.into())
            }
            Job::Plan(job) => Box::pin(self.plan(session, job)).await,
            Job::Drift { source, stack } => Box::pin(self.drift(session, source, stack)).await,
            Job::Preview(text) => {
                self.prepare_change(session, None)?;
                forma::send_saved(session, text, true).await
            }
            Job::Start(text) => {
                self.prepare_change(session, None)?;
                forma::send_saved(session, text, false).await
            }
            Job::Submit(submission) => {
                let request: ReviewRequest = decode(&submission)?;
                let file = request.body["command"]["forma"]["SourceFile"].as_str();
                self.prepare_change(session, file.map(Path::new))?;
                review::send(session, &request.body, &request.query(), &Arc::default()).await
            }
        }
    }

    /// Sends a GET request. A 403 gives null if the request is optional.
    async fn get(&self, session: &Session, request: &Get) -> Result<Value, CommandError> {
        let mut query: Vec<_> =
            request.query.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        if request.is_in_project
            && let Some(id) = self.arguments.project_id.as_deref()
        {
            query.push(("project_id", id));
        }
        match get(session, &request.path, &query).await {
            Err(CommandError::Refused { error, .. }) if request.is_optional && error.status == 403 => {
                Ok(Value::Null)
            }
            response => response,
        }
    }

    /// Prepares the session for a plan or an apply: requires an environment if the project has any, and attaches the
    /// project's plan rules and the MCP client's name to the requests.
    fn prepare_change(&self, session: &mut Session, file: Option<&Path>) -> Result<(), CommandError> {
        if let Some(project) = context().project()? {
            project.require_environment()?;
        }
        project::check_rules_are_pkl(self.root)?;
        session.send_rules(&rules::of_project(None)?);
        session.report_mcp_source(self.client, file);
        Ok(())
    }

    /// Checks that the source is in the project, and puts the session under supervision, which limits the targets that
    /// the source may use. Returns the source's path.
    async fn supervise(
        &self,
        session: &mut Session,
        source: &Source,
        formation: Option<&str>,
    ) -> Result<PathBuf, CommandError> {
        let file = project::source(self.root, &source.file)?;
        check_variable_types(&file, source)?;
        session.check_profile()?;
        session.require_locked_plugins().await?;
        let targets = Get {
            path: "/targets".to_owned(),
            query: Vec::new(),
            is_in_project: true,
            is_optional: true,
            stack: None,
        };
        let stored: Option<_> = decode(&self.get(session, &targets).await?)?;
        let root = self.root.to_owned();
        let trusted = self.arguments.trusted.clone();
        let reach = Reach { root, trusted, stored: stored.unwrap_or_default() };
        // A file in JSON may be taken for a template as soon as a formation is named.
        if Language::from_file(&file, true) == Language::Template {
            let text = SourceText { name: String::new(), text: formwork_client::files::text(&file)? };
            let assignment = |(name, value): &(String, String)| Assignment {
                name: name.clone(),
                value: Some(value.clone()),
            };
            let flags: Vec<Assignment> = source.variables.iter().map(assignment).collect();
            let given = template_values::template_parameters(&text, &self.arguments.var_files, &flags)?;
            let template = template_values::template_value(&text);
            let given = given.unwrap_or_default();
            // Stored targets cost several requests, so they are fetched only if the check fails without them.
            let mut reach = Reach { stored: Vec::new(), ..reach.clone() };
            if reach.check_template(&template, &given).is_err() {
                reach.stored = self.formation_targets(session, formation).await?;
                reach.check_template(&template, &given).map_err(|reason| forbidden(&reason))?;
            }
        }
        let check = Arc::new(move |forma: &Value| reach.check_forma(forma));
        session.supervise(Supervision { check, warnings: self.warnings.clone(), plan: None.into() });
        Ok(file)
    }

    /// The stored targets of one formation, or of all.
    async fn formation_targets(
        &self,
        session: &Session,
        name: Option<&str>,
    ) -> Result<Vec<FormaTarget>, CommandError> {
        let mut targets = Vec::new();
        for formation in stacks::formations(session, self.arguments.project_id.as_deref()).await? {
            if name.is_some_and(|name| name != formation.name && name != formation.id) {
                continue;
            }
            // Only a request for one address returns properties.
            let state = |address: Option<&str>| {
                let query = [("formation_id", &*formation.id)]
                    .into_iter()
                    .chain(address.map(|address| ("address", address)));
                let query = query.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
                Get { path: "/state".to_owned(), query, is_in_project: true, is_optional: true, stack: None }
            };
            let entries: Option<Vec<StateEntry>> = decode(&self.get(session, &state(None)).await?)?;
            for entry in entries
                .into_iter()
                .flatten()
                .filter(|entry| entry.type_name == formwork_core_model::TARGET_TYPE)
            {
                let whole = self.get(session, &state(Some(&entry.label))).await?;
                let properties = &whole[0]["properties"];
                if !properties["namespace"].is_string() {
                    continue;
                }
                targets.push(decode(&json!({
                    "Label": entry.label, "Namespace": properties["namespace"], "Config": properties["config"],
                    "Discoverable": false, "Health": "unknown",
                }))?);
            }
        }
        Ok(targets)
    }

    /// Builds and parses the command line of `verb`. Each of the assistant's values is joined to its flag with `=`, so
    /// none can be taken for another flag.
    fn parse(
        &self,
        verb: &str,
        source: Option<(&Path, &Source)>,
        flags: Vec<OsString>,
    ) -> Result<Static, CommandError> {
        let mut line: Vec<OsString> = vec!["formwork".into(), verb.into()];
        if let Some((file, source)) = source {
            line.push(if verb == "drift" { flag("file", file) } else { file.into() });
            line.extend(self.arguments.var_files.paths.iter().map(|path| flag("var-file", path)));
            line.extend(
                source.variables.iter().map(|(name, value)| flag("property", format!("{name}={value}"))),
            );
        }
        line.extend(self.arguments.project_id.iter().map(|id| flag("project-id", id)));
        line.extend(flags);
        match args::parse(line, |_| Vec::new()).map(|invocation| invocation.command) {
            Ok(Command::Static(command)) => Ok(command),
            _ => Err(CommandError::Argument("the arguments cannot be combined".to_owned())),
        }
    }

    /// Plans an apply or a destroy with `--plan-out`. Returns the plan, with the command that applies its file and any
    /// request that submits it for review.
    async fn plan(&self, session: &mut Session, job: PlanJob) -> Result<Value, CommandError> {
        let file = self.supervise(session, &job.source, job.formation.as_deref()).await?;
        self.prepare_change(session, Some(&file))?;
        let is_template = Language::from_file(&file, job.formation.is_some()) == Language::Template;
        if is_template && job.destroy {
            let message = "the deletion of a formation cannot be saved as a plan. The person can run `formwork destroy --stack NAME`";
            let code = formwork_core_model::ErrorCode::ValidationFailed;
            return Err(CommandError::ForPerson { code, message: hint::with_profile(message) });
        }
        let mistake = match (is_template, &job.formation) {
            (true, _) if job.patch => Some("`patch` is only for a forma"),
            (true, None) => Some("a template needs the name of its formation. Pass `formation`"),
            (false, Some(_)) => Some("`formation` is only for a template. A forma names its own stacks"),
            _ => None,
        };
        if let Some(message) = mistake {
            return Err(CommandError::Argument(message.to_owned()));
        }
        let path = plans_directory()?.join(format!("{}.plan", job.id));
        let mut flags = vec![flag("plan-out", &path)];
        flags.extend(job.formation.iter().map(|name| flag("stack", name)));
        if job.patch {
            flags.push(flag("mode", "patch"));
        }
        if job.overwrite_drift {
            flags.push("--force".into());
        }
        match self.parse(if job.destroy { "destroy" } else { "apply" }, Some((&file, &job.source)), flags)? {
            Static::Apply(arguments) => Box::pin(forma::apply(session, &arguments)).await?,
            Static::Destroy(arguments) => Box::pin(forma::destroy(session, &arguments)).await?,
            _ => unreachable!("each verb parses as itself"),
        };
        let taken = session.supervision().and_then(|supervision| supervision.plan.take());
        let CapturedPlan { answer, text, review } =
            taken.ok_or_else(|| CommandError::Unavailable("no plan was made".to_owned()))?;
        let command = format!("{} apply --plan {}", hint::program(), shell_word(&path.display().to_string()));
        let command = path.exists().then_some(command);
        let submission = review.map(|request| json!(request));
        Ok(json!(SavedPlan { answer, text, command, submission }))
    }

    /// Returns the drift report, with the proposed source edits if a source is given.
    async fn drift(
        &self,
        session: &mut Session,
        source: Option<Source>,
        stack: Option<String>,
    ) -> Result<Value, CommandError> {
        let mut file = None;
        if let Some(source) = &source {
            let path = self.supervise(session, source, stack.as_deref()).await?;
            if stack.is_none() && Language::from_file(&path, false) == Language::Template {
                let message = "a template needs the name of its formation. Pass it as `stack`";
                return Err(CommandError::Argument(message.to_owned()));
            }
            file = Some(path);
            if let Some(project) = context().project()? {
                project.require_environment()?;
            }
        }
        // This comes after `supervise`, which must see the targets of every environment.
        session.limit_to_environment(stack.as_deref());
        let flags = stack.iter().map(|name| flag("stack", name)).collect();
        let mut command = self.parse("drift", file.as_deref().zip(source.as_ref()), flags)?;
        formation_name::resolve(session, &mut command).await?;
        stacks::resolve(session, &mut command).await?;
        let Static::Drift(arguments) = command else { unreachable!("`drift` parses as itself") };
        drift::survey(session, &arguments).await
    }
}

/// The stack that a request names, or an address that may begin with one.
fn named_in(request: &Get) -> Option<&str> {
    let in_query = request.query.iter().find_map(|(name, value)| match name.as_str() {
        "stack" => Some(value.as_str()),
        "address" | "resource" => environment_stacks::address(value),
        _ => None,
    });
    request.stack.as_deref().or(in_query)
}

/// Marks the commands of a response that no process runs. Returns whether it has marked any.
async fn mark_interrupted(session: &Session, response: &mut Value) -> Result<bool, CommandError> {
    let Some(commands) = response.get_mut("Commands").and_then(Value::as_array_mut) else { return Ok(false) };
    let interrupted = session.interrupted().await?;
    let mut has_marked = false;
    for command in commands {
        if interrupted.iter().any(|id| command["CommandId"] == id.as_str()) {
            command["State"] = INTERRUPTED.into();
            has_marked = true;
        }
    }
    Ok(has_marked)
}

/// Fails if a list or an object is given for a scalar, which would take its JSON as text.
fn check_variable_types(file: &Path, source: &Source) -> Result<(), CommandError> {
    if source.collections.is_empty() {
        return Ok(());
    }
    let is_template = Language::from_file(file, true) == Language::Template;
    let declared =
        if is_template { Vec::new() } else { formwork_client::forma::parameters(&context(), file) };
    let is_scalar = |name: &&String| {
        is_template || declared.iter().any(|parameter| parameter.flag == **name && parameter.is_scalar())
    };
    source.collections.iter().find(is_scalar).map_or(Ok(()), |name| {
        Err(CommandError::Argument(format!("the variable `{name}` must be a string, a number or a Boolean")))
    })
}

/// The single word `--NAME=VALUE`.
fn flag(name: &str, value: impl AsRef<std::ffi::OsStr>) -> OsString {
    let mut word = OsString::from(format!("--{name}="));
    word.push(value);
    word
}

/// The directory for plan files, without the old ones. It is outside the project, so that none is committed.
fn plans_directory() -> Result<PathBuf, CommandError> {
    let missing = || {
        CommandError::Unavailable(
            "there is no directory for plans. Set `HOME` or `XDG_CACHE_HOME`".to_owned(),
        )
    };
    let directory = cache_directory().ok_or_else(missing)?.join("plans");
    let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&directory);
    created.map_err(CommandError::writing(&directory))?;
    for entry in directory.read_dir().into_iter().flatten().flatten() {
        let age = entry
            .metadata()
            .and_then(|metadata| metadata.modified())
            .ok()
            .and_then(|time| time.elapsed().ok());
        if age.is_some_and(|age| age > PLAN_LIFETIME)
            && entry.path().extension().is_some_and(|extension| extension == "plan")
        {
            // Another server may have removed it.
            let _ = std::fs::remove_file(entry.path());
        }
    }
    Ok(directory)
}
