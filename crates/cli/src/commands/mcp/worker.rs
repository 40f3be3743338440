//! The child process that runs one job of the MCP server.
//!
//! It reads the job from standard input, limits what Pkl code may read, connects, and writes the result as a line of
//! JSON.

use super::jobs::{self, JobContext};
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
use formwork_core_model::{Diagnostic, DiagnosticDetail};
use formwork_forma::without_encoding;
use formwork_mcp::{Audience, CONFINED_HINT, Failure, Job, Reply};
use serde_json::Value;
use std::io::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

/// The longest that an evaluation may take.
const EVALUATION_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the reply waits for the data directory to be released. It takes longer only while an operation runs.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn run(global: &Global, arguments: &Mcp) -> Result<(), CommandError> {
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let request = formwork_core_model::read_stored(&std::mem::take(&mut line));
    let (client, job): (String, Job) = request
        .map_err(|_| CommandError::Argument("`--worker` is only for `formwork mcp` itself".to_owned()))?;
    std::thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        // Standard input has closed, so the MCP server is gone. Exiting is safe: the next command can finish an
        // interrupted operation from its journal.
        std::process::exit(1)
    });
    let root = std::env::current_dir()?;
    let collector = Collector::default();
    let mut confinement = Confinement::new(arguments.variables.clone(), EVALUATION_TIMEOUT);
    confinement.root = Some(root.clone());
    context::confine(confinement, Arc::new(collector.clone()));
    context::select_project(None, global.environment.as_deref());
    hint::set_environment(context().environment());

    let scope = JobContext { arguments, root: &root, client: &client, warnings: &collector.warnings };
    let connected = match job {
        Job::Explain(code) => return write_reply(explain::page_of(&code).map(Value::from), &collector),
        Job::Schemas => return write_reply(jobs::schemas(&root), &collector),
        job => connect(global, arguments, &job).await.map(|session| (session, job)),
    };
    let (mut session, job) = match connected {
        Ok(connected) => connected,
        Err(error) => return write_reply(Err(error), &collector),
    };
    let outcome = Box::pin(scope.run(&mut session, job)).await;
    // Release the data directory before replying, unless an operation still runs. Then reply first, and wait after.
    let mut leaving = Box::pin(session.leave());
    let has_left = tokio::time::timeout(RELEASE_TIMEOUT, &mut leaving).await.is_ok();
    let written = write_reply(outcome, &collector);
    if !has_left {
        leaving.await;
    }
    written
}

/// Opens a session with the least access that the job needs. Only a job that the person has allowed resumes an
/// interrupted operation.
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

/// Writes the job's result and the collected warnings to stdout, as a line of JSON.
fn write_reply(outcome: Result<Value, CommandError>, collector: &Collector) -> Result<(), CommandError> {
    let warnings = without_encodings(collector.warnings.take());
    let outcome = match outcome {
        Ok(body) => Ok(Reply { body, warnings }),
        Err(error) => {
            let mut failed = to_failure(&error);
            failed.warnings.extend(warnings);
            Err(failed)
        }
    };
    let line = serde_json::to_string(&outcome).map_err(io::Error::from)?;
    Ok(writeln!(io::stdout(), "{line}")?)
}

/// Converts a command's error to the MCP form, and notes whether only a person can resolve it.
fn to_failure(error: &CommandError) -> Failure {
    let detail = machine::detail(error);
    let mut facts = detail.meta.as_ref().and_then(Value::as_object).cloned().unwrap_or_default();
    facts.retain(|name, _| {
        !matches!(name.as_str(), "details" | "other_refusals" | "precise_code" | "refusal")
    });
    let mut audience =
        if matches!(error, CommandError::ForPerson { .. }) { Audience::Person } else { Audience::Anyone };
    let errors = if let CommandError::Forma { diagnostics, .. } = error {
        // Its message ends with the same advice as that of a forma which is not allowed.
        if diagnostics.errors().any(|error| error.detail == Some(DiagnosticDetail::DisallowedLookup)) {
            audience = Audience::Person;
        }
        diagnostics.errors().map(to_detail).collect()
    } else {
        let mut errors = detail.known_meta().details;
        errors.extend(crate::ui::error::other_refusals(&detail).flat_map(details_of));
        errors
    };
    // A warning beside the errors often says how to correct them.
    let warnings = if let CommandError::Forma { diagnostics, .. } = error {
        diagnostics.warnings().map(to_detail).collect()
    } else {
        Vec::new()
    };
    Failure {
        code: detail.shown_code().to_owned(),
        message: without_encoding(&detail.message).into_owned(),
        hint: error.hint().map(|text| hint::with_profile(&text)),
        errors: without_encodings(errors),
        warnings: without_encodings(warnings),
        facts: (!facts.is_empty()).then(|| Box::new(facts.into())),
        refusal: detail.known_meta().refusal,
        audience,
    }
}

/// The details of a refusal, or else its message as one.
fn details_of(refusal: formwork_api::ErrorDetail) -> Vec<Detail> {
    let mut details = refusal.known_meta().details;
    if details.is_empty() {
        let code = Some(refusal.shown_code().to_owned());
        details.push(Detail { code, message: refusal.message, ..Detail::default() });
    }
    details
}

/// Converts a diagnostic of this process for the reply, with a hint if the sandbox or its time limit is the cause.
fn to_detail(diagnostic: &Diagnostic) -> Detail {
    let mut diagnostic = diagnostic.clone();
    if diagnostic.is_refusal() {
        diagnostic.hint = Some(CONFINED_HINT.to_owned());
    } else if diagnostic.detail == Some(DiagnosticDetail::TimeLimit) {
        // The notes name a flag that does not raise this limit.
        diagnostic.notes.clear();
        diagnostic.hint =
            Some("look for a loop that never ends; the command line allows more time".to_owned());
    }
    Detail::from(&diagnostic)
}

/// Removes the internal encoding of references and secrets from messages, which may quote strings that contain them.
fn without_encodings(mut details: Vec<Detail>) -> Vec<Detail> {
    for Detail { message, hint, notes, .. } in &mut details {
        for text in std::iter::once(message).chain(hint).chain(notes) {
            *text = without_encoding(text).into_owned();
        }
    }
    details
}

/// Keeps the warnings for the reply. Every notice also goes to the log.
#[derive(Clone, Default)]
struct Collector {
    warnings: Warnings,
}

impl Observer for Collector {
    /// Collects the warnings for the reply, and prints every notice to stderr.
    fn notice(&self, notice: Notice<'_>) {
        match notice {
            Notice::Warnings { diagnostics, .. } => {
                self.warnings.add(diagnostics.iter().map(to_detail));
            }
            Notice::WithoutState(reason) => {
                let message = format!("Checked without the project's state: {reason}");
                self.warnings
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
        let _ = write_reply(Err(overrun.into()), self);
        std::process::exit(1)
    }
}
