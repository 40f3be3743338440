//! The process of one job: its confinement, its session and its answer.

use super::jobs::{self, Scope};
use crate::args::{Global, Mcp};
use crate::commands::explain;
use crate::context::{self, context};
use crate::error::CommandError;
use crate::session::Session;
use crate::session::supervision::Warnings;
use crate::ui::{hint, machine, notice};
use formwork_api::Detail;
use formwork_client::context::{Notice, Observer};
use formwork_client::error::Overrun;
use formwork_client::pkl::Confinement;
use formwork_client::session::Need;
use formwork_config::LogLevel;
use formwork_forma::without_encoding;
use formwork_mcp::{Failure, Job, Reply};
use serde_json::Value;
use std::io::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

/// The longest that an evaluation may take.
const EVALUATION: Duration = Duration::from_secs(30);
/// How long the answer waits for the data directory to be released. It takes longer only while an operation runs.
const RELEASE: Duration = Duration::from_secs(2);

/// The hint for an error that the confinement has caused.
const CONFINED: &str = "a forma reads only the project's files, and the variables that the person passes to `formwork mcp --env`. \
     For anything else, the person can use the command line";

pub(super) async fn run(global: &Global, arguments: &Mcp) -> Result<(), CommandError> {
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let request = formwork_core_model::read_stored(&std::mem::take(&mut line));
    let (client, job): (String, Job) = request
        .map_err(|_| CommandError::Argument("`--worker` is only for `formwork mcp` itself".to_owned()))?;
    std::thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        // The server is gone. The journal has all that the next command needs to finish an operation.
        std::process::exit(1)
    });
    let (root, warnings) = (std::env::current_dir()?, Warnings::default());
    let mut confinement = Confinement::new(arguments.variables.clone(), EVALUATION);
    confinement.root = Some(root.clone());
    context::confine(confinement, Arc::new(Collector(warnings.clone())));
    context::select_project(None, global.environment.as_deref());
    hint::set_environment(context().environment());

    let scope = Scope { arguments, root: &root, client: &client, warnings: &warnings };
    let connected = match job {
        Job::Explain(code) => return answer(explain::page_of(&code).map(Value::from), &warnings),
        Job::Schemas => return answer(jobs::schemas(&root), &warnings),
        job => connect(global, arguments, &job).await.map(|session| (session, job)),
    };
    let (mut session, job) = match connected {
        Ok(connected) => connected,
        Err(error) => return answer(Err(error), &warnings),
    };
    let outcome = Box::pin(scope.run(&mut session, job)).await;
    let mut leaving = Box::pin(session.leave());
    let has_left = tokio::time::timeout(RELEASE, &mut leaving).await.is_ok();
    let answered = answer(outcome.map_err(crate::commands::rules::explain_old_agent), &warnings);
    if !has_left {
        leaving.await;
    }
    answered
}

/// Only a job that the person has allowed resumes an interrupted operation.
async fn connect(global: &Global, arguments: &Mcp, job: &Job) -> Result<Session, CommandError> {
    let need = match job {
        Job::Validate(_) => Need::Check,
        Job::Start(_) => Need::Write,
        Job::Operation { .. } if arguments.allow_apply => Need::Follow,
        _ => Need::Read,
    };
    let session = Session::connect(global, need).await?;
    if !(matches!(job, Job::Plan(_)) && session.keeps_nothing()) {
        return Ok(session);
    }
    // A saved plan is encrypted with the instance key, which is created with the store.
    session.leave().await;
    Ok(Session::connect(global, Need::Write).await?)
}

fn answer(outcome: Result<Value, CommandError>, warnings: &Warnings) -> Result<(), CommandError> {
    let warnings = readable(warnings.take());
    // The source would mean something else on the command line, such as a stack without its outputs.
    let (errors, warnings): (Vec<_>, Vec<_>) = warnings.into_iter().partition(|it| is_refused(&it.notes));
    let outcome = match outcome {
        _ if !errors.is_empty() => {
            let message = "A part of the forma cannot be evaluated for an assistant.";
            Err(Failure {
                errors,
                warnings,
                ..Failure::new(formwork_core_model::WireCode::ValidationFailed, message)
            })
        }
        Ok(body) => Ok(Reply { body, warnings }),
        Err(error) => Err(Failure { warnings, ..failure(&error) }),
    };
    let line = serde_json::to_string(&outcome).map_err(io::Error::from)?;
    Ok(writeln!(io::stdout(), "{line}")?)
}

fn failure(error: &CommandError) -> Failure {
    let detail = machine::detail(error);
    let mut facts = detail.meta.as_ref().and_then(Value::as_object).cloned().unwrap_or_default();
    facts.retain(|name, _| !matches!(name.as_str(), "details" | "precise_code"));
    Failure {
        code: detail.shown_code().to_owned(),
        message: without_encoding(&detail.message).into_owned(),
        hint: error.hint().map(|it| hint::with_profile(&it)),
        errors: readable(detail.known_meta().details),
        warnings: Vec::new(),
        facts: (!facts.is_empty()).then(|| Box::new(facts.into())),
    }
}

/// Whether the notes of a diagnostic name the confinement as its cause.
fn is_refused(notes: &[String]) -> bool {
    notes.iter().any(|it| Confinement::is_refusal(it))
}

/// Explains the confinement. A message may also quote a string in which references and secrets are encoded.
fn readable(mut details: Vec<Detail>) -> Vec<Detail> {
    for Detail { message, hint, notes, .. } in &mut details {
        if Confinement::is_refusal(message) || is_refused(notes) {
            *hint = Some(CONFINED.to_owned());
        } else if message.starts_with("Evaluation timed out") {
            // They name a flag that does not raise this limit.
            notes.clear();
            *hint = Some("look for a loop that never ends; the command line allows more time".to_owned());
        }
        for text in std::iter::once(message).chain(hint).chain(notes) {
            *text = without_encoding(text).into_owned();
        }
    }
    details
}

/// Keeps the warnings for the answer. Every notice also goes to the log.
struct Collector(Warnings);

impl Observer for Collector {
    fn notice(&self, notice: Notice<'_>) {
        match notice {
            Notice::Warnings { diagnostics, .. } => {
                self.0.add(diagnostics.iter().map(|diagnostic| Detail::from(&diagnostic.to_released())));
            }
            Notice::WithoutState(reason) => {
                let message = format!("Checked without the project's state: {reason}");
                self.0
                    .add(serde_json::from_value(serde_json::json!({ "path": "", "message": message })).ok());
            }
            _ => {}
        }
        notice::print(notice);
    }

    fn start_logging(&self, level: LogLevel) {
        crate::log::install(level);
    }

    /// Answers and ends the process, since nothing else can stop the evaluation.
    fn overrun(&self, overrun: Overrun) {
        let _ = answer(Err(overrun.into()), &self.0);
        std::process::exit(1)
    }
}
