//! Deploys and deletes formations: starts the operation, follows it and prints the result.

use super::answer::{exit_code, read_json};
use super::command_status::fetch_outcomes;
use super::formation::{force_query, path, take_over_query};
use super::request::{Body, json_flag, required_template, template};
use super::template_values::formation_parameters;
use crate::args::{
    ApplyPlan, CreateFormation, Decisions, DeleteFormation, OperationId, ParameterArgs, TemplateArgs,
    UpdateFormation,
};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::lock_wait::{self, NEVER, OUTDATED};
use crate::session::{Session, Stopping};
use crate::ui::activity::{self, Phase};
use crate::ui::hint;
use crate::ui::progress::{Ending, NextStep, Progress};
use crate::ui::text::{self, shell_word};
use crate::ui::{json, say};
use formwork_api::view::{Outcome, decode};
use formwork_api::{
    ApiError, Client, CommandStatus, DeleteResult, ErrorDetail, HttpMethod, OperationAccepted, StreamItem,
    TransportError,
};
use formwork_client::session::{Involvement, Planned};
use formwork_core_model::restore::restored_apply;
use formwork_core_model::{ErrorCode, OperationKind, ProjectId};
use formwork_diagnostics::clean;
use serde_json::{Value, json};

const DO_NOT_WAIT: &[(&str, &str)] = &[("wait", "false")];
const CANCELING: &str = "canceling: waiting for the running steps to finish. Press Ctrl-C again to exit now.";

/// `create-formation`: deploys a template as a new formation.
pub(crate) async fn create(session: &Session, arguments: &CreateFormation) -> Result<Exit, CommandError> {
    let source = required_template(&arguments.template)?;
    let metadata = arguments.metadata.as_deref().map(|text| json_flag("--metadata", text)).transpose()?;
    // The repetition of a create that was killed goes on in the formation which that has left.
    let unfinished = if session.has_taken_over(OperationKind::Create, &arguments.name) {
        super::formation_name::id_of(session, &arguments.name, arguments.project_id.as_deref()).await?
    } else {
        None
    };
    let body = Body::default()
        .with("project_id", arguments.project_id.as_deref().filter(|_| unfinished.is_none()))
        .with("name", unfinished.is_none().then_some(arguments.name.as_str()))
        .with("template", Some(source.text.as_str()))
        .with("metadata", metadata)
        .with("parameters", formation_parameters(&arguments.parameters, Some(&source))?)
        .with("plan_hash", arguments.plan_hash.as_deref())
        .with("on_failure", arguments.on_failure.get())
        .build();
    session
        .check_nothing_left_behind(Planned::Formation(&arguments.name), arguments.project_id.as_deref())
        .await?;
    let (method, path) = match unfinished {
        Some(id) => (HttpMethod::Put, format!("/formations/{}", Client::segment(&id))),
        None => (HttpMethod::Post, "/formations".to_owned()),
    };
    let accepted = start(session, method, &path, DO_NOT_WAIT, Some(&body), NEVER).await;
    let accepted = accepted.map_err(|error| error.in_source(Some(source)))?;
    let retry_arguments =
        retry_flags(&arguments.template, &arguments.parameters) + &session.parallelism_flag();
    follow_deploy(session, "create-formation", accepted, arguments.no_wait, &retry_arguments).await
}

/// `update-formation`: deploys an existing formation again, with a new template or parameters if given.
pub(crate) async fn update(session: &Session, arguments: &UpdateFormation) -> Result<Exit, CommandError> {
    let source = template(&arguments.template)?;
    let metadata = arguments.metadata.as_deref().map(|text| json_flag("--metadata", text)).transpose()?;
    let body = Body::default()
        .with("template", source.as_ref().map(|source| source.text.as_str()))
        .with("metadata", metadata)
        .with("parameters", formation_parameters(&arguments.parameters, source.as_ref())?)
        .with("plan_hash", arguments.plan_hash.as_deref())
        .with("on_failure", arguments.on_failure.get())
        .with("revision", arguments.revision)
        .with("unknown_outcomes", outcomes(&arguments.decisions)?)
        .build();
    super::update_warnings::print(session, arguments, source.as_ref(), &body).await;
    let forced = arguments.force.join(",");
    let query = [DO_NOT_WAIT, take_over_query(arguments.take_over), force_query(&forced).as_slice()].concat();
    // An outdated plan is made again, unless the user has asked for one exact plan.
    let replans = if arguments.plan_hash.is_some() { NEVER } else { OUTDATED };
    let accepted =
        start(session, HttpMethod::Put, &path(&arguments.formation), &query, Some(&body), replans).await;
    let accepted = accepted.map_err(|error| error.in_source(source))?;
    let retry_arguments =
        retry_flags(&arguments.template, &arguments.parameters) + &session.parallelism_flag();
    follow_deploy(session, "update-formation", accepted, arguments.no_wait, &retry_arguments).await
}

/// `apply-plan`: executes a plan that the server has stored.
pub(crate) async fn apply_plan(session: &Session, arguments: &ApplyPlan) -> Result<Exit, CommandError> {
    let path = format!("/plans/{}/apply", Client::segment(&arguments.plan.plan_hash));
    let body = Body::default().with("name", arguments.name.as_deref()).build();
    let accepted = match session.repeatable(&arguments.plan.plan_hash).await? {
        Some(operation) if !arguments.no_wait => {
            let formation = session.client().get_operation(operation.as_str()).await?.formation_id;
            json!(OperationAccepted::new(operation.to_string(), formation))
        }
        _ => start(session, HttpMethod::Post, &path, DO_NOT_WAIT, Some(&body), NEVER).await?,
    };
    // The plan's file and parameters are not known here.
    let retry_arguments = " --template-file … --parameter …";
    follow_deploy(session, "apply-plan", accepted, arguments.no_wait, retry_arguments).await
}

/// Sends a request that starts an operation, waiting for its locks. `replans` lists the error codes after which
/// [`lock_wait::retry`] sends the request again, for a new plan.
async fn start(
    session: &Session,
    method: HttpMethod,
    path: &str,
    query: &[(&str, &str)],
    body: Option<&Value>,
    replans: &[ErrorCode],
) -> Result<Value, CommandError> {
    let client = session.client().clone().with_timeout(None);
    let query = session.in_environment(query);
    let send = async || Ok(client.request(method, path, &query, body).await?.body.unwrap_or_default());
    lock_wait::retry(session, replans, async || session.start(send()).await).await
}

/// Follows a deploy and prints the formation. If the deploy failed, the formation is still printed on stdout; the
/// reason goes to stderr and the exit code is 1. `retry_arguments` is the end of the suggested retry command.
async fn follow_deploy(
    session: &Session,
    command: &str,
    accepted: Value,
    no_wait: bool,
    retry_arguments: &str,
) -> Result<Exit, CommandError> {
    if no_wait {
        json::print(&accepted)?;
        return Ok(Exit::Done);
    }
    let OperationAccepted { formation_id: formation, operation_id: operation, .. } = decode(&accepted)?;
    let next = format!("{} update-formation --formation-id {formation}{retry_arguments}", hint::program());
    let Some(outcomes) = follow_formation(session, &operation, &next).await? else {
        return Ok(Exit::Interrupted);
    };
    let path = format!("/formations/{}", Client::segment(&formation));
    let payload = read_json(session.client(), &path, &[]).await?;
    json::print(&payload)?;
    if outcomes.is_success() {
        return Ok(Exit::Done);
    }
    let outcome: Outcome = decode(&payload)?;
    let has_failed = outcome.failed();
    let error = outcome.error.or_else(|| outcomes.error.clone()).unwrap_or_else(unknown_error);
    if !has_failed {
        // A deploy that succeeded still exits with 1 if it could not delete a resource that the template has dropped.
        say(format_args!("{command}: {}: {}", clean(&error.code), text::lines(&error.message)));
        return Ok(Exit::Failed);
    }
    let place = error.known_meta().logical_id.map_or_default(|label| format!(" at resource '{label}'"));
    say(format_args!(
        "{command}: the deploy failed{} — the formation is 'failed'. {}: {}",
        clean(&place),
        clean(&error.code),
        text::lines(&error.message)
    ));
    Ok(exit_code(session, &outcomes))
}

/// The placeholder for a failure that recorded no error.
fn unknown_error() -> ErrorDetail {
    ErrorDetail { code: "UNKNOWN".to_owned(), message: "no reason was recorded".to_owned(), meta: None }
}

/// The template and parameter flags for a suggested retry. They must be given again, because secret parameters are
/// never stored, and the template may have been corrected since.
fn retry_flags(template: &TemplateArgs, parameters: &ParameterArgs) -> String {
    let mut flags = match template.file() {
        Some(file) if file.as_os_str() != "-" => {
            format!(" --template-file {}", clean(&shell_word(&file.display().to_string())))
        }
        None if template.template.is_none() => String::new(),
        _ => " --template-file …".to_owned(),
    };
    flags.push_str(&hint::parameters(parameters));
    flags
}

/// The `--adopt` and `--discard` decisions by logical id; `None` if there are none.
fn outcomes(decisions: &Decisions) -> Result<Option<Value>, CommandError> {
    unknown_outcomes(&decisions.adopt, &decisions.discard, "LOGICAL_ID=PHYSICAL_ID")
}

/// Converts `--adopt` and `--discard` to the API's format. `usage` is the help's placeholder for a value of `--adopt`.
pub(super) fn unknown_outcomes(
    adopt: &[String],
    discard: &[String],
    usage: &str,
) -> Result<Option<Value>, CommandError> {
    let mut outcomes = serde_json::Map::new();
    for pair in adopt {
        let parts = split_adoption(pair).filter(|(label, id)| !label.is_empty() && !id.is_empty());
        let (label, id) =
            parts.ok_or_else(|| CommandError::Argument(format!("--adopt takes {usage}, not `{pair}`")))?;
        if outcomes.insert(label.to_owned(), Value::from(id)).is_some_and(|other| other != id) {
            return Err(CommandError::Argument(format!("`{label}` cannot adopt two objects")));
        }
    }
    for label in discard {
        if outcomes.insert(label.clone(), Value::Null).is_some_and(|other| !other.is_null()) {
            return Err(CommandError::Argument(format!("`{label}` is both adopted and discarded")));
        }
    }
    Ok((!outcomes.is_empty()).then_some(Value::Object(outcomes)))
}

/// Whether a value of `--adopt` has the form `CALL/ADDRESS=ID`.
pub(super) fn names_object_in_call(pair: &str) -> bool {
    split_adoption(pair).is_some_and(|(name, _)| formwork_rules::ObjectAddress::splits(name).next().is_some())
}

/// The name and the id in a value of `--adopt`. A key in the address of a module's object may contain `=`.
fn split_adoption(pair: &str) -> Option<(&str, &str)> {
    let mut halves = pair.match_indices('=').map(|(at, _)| (&pair[..at], &pair[at + 1..]));
    let first = halves.next()?;
    let is_address = |(name, _): &(&str, &str)| formwork_rules::ObjectAddress::splits(name).next().is_some();
    if !first.0.contains("[\"") || is_address(&first) {
        return Some(first);
    }
    halves.find(is_address).or(Some(first))
}

/// `delete-formation`: deletes a formation with its resources.
pub(crate) async fn delete(session: &Session, arguments: &DeleteFormation) -> Result<Exit, CommandError> {
    // Only validates the flags: this route takes them as query parameters.
    outcomes(&arguments.decisions)?;
    let adopt = arguments.decisions.adopt.join(",");
    let discard = arguments.decisions.discard.join(",");
    let mut query = [DO_NOT_WAIT, take_over_query(arguments.take_over)].concat();
    query.extend(
        [("adopt", adopt.as_str()), ("discard", discard.as_str())]
            .into_iter()
            .filter(|(_, list)| !list.is_empty()),
    );
    let accepted =
        start(session, HttpMethod::Delete, &path(&arguments.formation), &query, None, OUTDATED).await;
    let accepted = match accepted {
        // Settling the interrupted delete has removed the formation.
        Err(CommandError::Api { error, .. })
            if error.status == 404
                && session.has_taken_over(OperationKind::Delete, arguments.formation.get()) =>
        {
            json::print(&json!(DeleteResult { success: true, error: None }))?;
            return Ok(Exit::Done);
        }
        accepted => accepted?,
    };
    if arguments.no_wait {
        json::print(&accepted)?;
        return Ok(Exit::Done);
    }
    let OperationAccepted { operation_id: operation, .. } = decode(&accepted)?;
    let next = format!("{} delete-formation --formation-id {}", hint::program(), arguments.formation.get());
    let Some(outcomes) = follow_formation(session, &operation, &next).await? else {
        return Ok(Exit::Interrupted);
    };
    if outcomes.is_success() {
        json::print(&json!(DeleteResult { success: true, error: outcomes.error }))?;
        return Ok(Exit::Done);
    }
    // Report a failed delete with the same error as the blocking route.
    let body = outcomes.error.unwrap_or_else(unknown_error);
    let canceled = body.code == "CANCELED" && session.was_interrupted();
    let refused = CommandError::Api { error: Box::new(ApiError { status: 409, body }), source_text: None };
    if canceled {
        crate::ui::error::print(&refused);
        return Ok(Exit::Interrupted);
    }
    Err(refused)
}

/// Follows an operation that was started elsewhere.
pub(crate) async fn watch(session: &Session, operation: &OperationId) -> Result<Exit, CommandError> {
    let Some(outcomes) = follow_to_end(session, operation.get(), None, &[]).await? else {
        return Ok(Exit::Interrupted);
    };
    let path = format!("/operations/{}", Client::segment(operation.get()));
    let payload = read_json(session.client(), &path, &[]).await?;
    json::print(&payload)?;
    Ok(if outcomes.is_success() { Exit::Done } else { Exit::Failed })
}

/// Shows an operation's events until it ends. Returns an exit code only if the user interrupts and leaves earlier.
/// `next`, the advice after a failure, is given if this command has started the operation.
pub(super) async fn follow(
    session: &Session,
    operation: &str,
    next: Option<NextStep<'_>>,
) -> Result<Option<Exit>, CommandError> {
    Ok(follow_to_end(session, operation, next, &[]).await?.is_none().then_some(Exit::Interrupted))
}

/// Like [`follow`], but returns the outcomes, or `None` if the user has left. The resources of these `stacks` are shown with
/// their stack's label.
pub(super) async fn follow_to_end(
    session: &Session,
    operation: &str,
    next: Option<NextStep<'_>>,
    stacks: &[String],
) -> Result<Option<CommandStatus>, CommandError> {
    let involvement = if next.is_some() { Involvement::Started } else { Involvement::Watches };
    let mut progress = Progress::new(session.progress());
    // An event has only the id of its stack, which depends on the project.
    if !stacks.is_empty()
        && let Ok(found) = session.client().get_operation(operation).await
    {
        progress.name_stacks(&ProjectId::from(found.project_id.as_str()), stacks);
    }
    follow_with(progress, session, operation, involvement, next).await
}

/// [`follow`] for the restore of an apply that this command has started. Its report says what comes next.
pub(super) async fn follow_restore(session: &Session, operation: &str) -> Result<Option<Exit>, CommandError> {
    let mut progress = Progress::new(session.progress());
    progress.note("restoring the state from before the apply");
    let ended = follow_with(progress, session, operation, Involvement::Started, None).await?;
    Ok(ended.is_none().then_some(Exit::Interrupted))
}

/// [`follow_to_end`] for the commands that deploy or delete a formation, which print the reason for a failure themselves.
async fn follow_formation(
    session: &Session,
    operation: &str,
    next: &str,
) -> Result<Option<CommandStatus>, CommandError> {
    let progress = Progress::new(session.progress()).without_own_failures();
    follow_with(progress, session, operation, Involvement::Started, Some(NextStep::Command(next))).await
}

/// Feeds an operation's events to `progress`, and handles Ctrl-C meanwhile.
async fn follow_with(
    mut progress: Progress,
    session: &Session,
    operation: &str,
    involvement: Involvement,
    next: Option<NextStep<'_>>,
) -> Result<Option<CommandStatus>, CommandError> {
    let _phase = activity::enter(Phase::Applying);
    session.set_started((involvement == Involvement::Started).then_some(operation));
    progress.set_local(session.address().is_none());
    // Start from the first event.
    let mut stream = session.client().follow_operation(operation, 0);
    let mut stopping = session.listen();
    // A signal may have come before this operation was followed.
    stopping.mark_changed();
    // A signal from before a restore has canceled its apply, and the restore is part of that.
    let is_signal_spent = session.was_interrupted() && restored_apply(&operation.into()).is_some();
    // If the plan cannot be read, progress is shown without a bar.
    if progress.is_live()
        && let Ok(found) = session.client().get_operation(operation).await
        && let Some(plan) = found.operation.plan
    {
        progress.expect_steps(&plan.steps);
    }
    // Created outside the loop, so that one future watches the whole operation.
    let mut given_up = std::pin::pin!(session.attend(operation, involvement));
    loop {
        // This future must outlive the ticks. If each tick dropped it, a connection slower than a tick would never
        // open.
        let mut next_item = std::pin::pin!(stream.next());
        let item = loop {
            tokio::select! {
                item = &mut next_item => break item,
                error = &mut given_up => return Err(error.into()),
                Ok(()) = stopping.changed() => {
                    let how_far = *stopping.borrow_and_update();
                    let program = hint::program();
                    let ending = match how_far {
                        Stopping::No => continue,
                        Stopping::Canceling if is_signal_spent => continue,
                        Stopping::Canceling => {
                            progress.note(CANCELING);
                            continue;
                        }
                        Stopping::Now if session.runs(operation) => Ending::Interrupted { operation },
                        // It has just ended, and its last event is about to arrive.
                        Stopping::Now if session.is_embedded() && involvement == Involvement::Started => continue,
                        Stopping::Now => Ending::Detached { operation, program: &program },
                    };
                    progress.end(&ending);
                    return Ok(None);
                }
                () = progress.tick() => {}
            }
        };
        // After a network or server error, the operation may still be running.
        let item = item.inspect_err(|error| {
            if error.api().is_none_or(|refusal| refusal.status >= 500) {
                let again = format!("{} watch-operation {operation}", hint::program());
                progress.note(&format!("lost contact with {operation}; to follow it, run `{again}`"));
            }
        })?;
        match item {
            Some(StreamItem::Event(event)) => {
                // Source locations are in the operation's plan, which is fetched only when an event needs them.
                if progress.needs_places(&event) {
                    let found = session.client().get_operation(operation).await.ok();
                    progress.locate(
                        found.and_then(|details| details.operation.plan).map_or_default(|plan| plan.steps),
                    );
                }
                progress.event(&event);
            }
            Some(StreamItem::Waiting(waiting)) => progress.waiting(&waiting),
            Some(StreamItem::End(end)) => {
                session.set_started(None);
                let outcomes = Box::pin(fetch_outcomes(session, operation)).await?;
                if outcomes.is_success() && session.was_interrupted() && !is_signal_spent {
                    progress.note("too late to cancel: every step had started, and all changes are made");
                }
                let counts = &outcomes.resource_counts;
                progress.end(&Ending::Over { end: &end, is_success: outcomes.is_success(), counts, next });
                return Ok(Some(outcomes));
            }
            None => return Err(TransportError::Unexpected { status: 200, source: None }.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_secret::Secret;
    use std::path::PathBuf;

    fn flags(file: &str, parameters: &ParameterArgs) -> String {
        let template = TemplateArgs { template_file: Some(PathBuf::from(file)), ..TemplateArgs::default() };
        retry_flags(&template, parameters)
    }

    #[test]
    fn a_key_and_an_id_may_both_contain_an_equals_sign() {
        assert_eq!(split_adoption("disk=a=b"), Some(("disk", "a=b")));
        assert_eq!(split_adoption(r#"net/a_b.c["k=v"]=x=y"#), Some((r#"net/a_b.c["k=v"]"#, "x=y")));
    }

    #[test]
    fn trying_again_takes_the_same_file_and_the_parameters_but_shows_no_value() {
        let none = ParameterArgs::default();
        assert_eq!(retry_flags(&TemplateArgs::default(), &none), "");
        assert_eq!(flags("stacks/bot.yaml", &none), " --template-file stacks/bot.yaml");
        assert_eq!(flags("-", &none), " --template-file …");
        let some = ParameterArgs { parameter: vec![Secret::new("ApiKey=canary".to_owned())], ..none };
        assert_eq!(flags("bot.yaml", &some), " --template-file bot.yaml --parameter …");
    }

    #[test]
    fn a_file_name_is_one_word_of_the_command() {
        assert_eq!(shell_word("my bot.yaml"), "'my bot.yaml'");
        assert_eq!(shell_word("it's.yaml"), r"'it'\''s.yaml'");
        assert_eq!(shell_word("$(x).yaml"), "'$(x).yaml'");
    }
}
