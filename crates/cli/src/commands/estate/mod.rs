//! `plan`, `apply`, `destroy` and `drift` for Terraform roots that keep their own backends. No session takes part.

mod documents;
mod request;
mod rounds;
mod saved;

use super::drift;
use crate::args::{Command, DEFAULT_FORMA, Drift, Global, Static};
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::interrupt::{self, StopRequest};
use crate::ui::say;
use formwork_api::ApiError;
use formwork_client::project::Project;
use formwork_config::{DataDir, Environment};
use formwork_estate::{Estate, Failure, Options, Program, Purpose, Runner};
use formwork_hcl::Dialect;
use request::Request;
use rounds::{Job, Round};
use saved::SavedPlan;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::watch;

/// Whether the command waits for an answer, and so has no program to pass Ctrl-C on to.
static IS_ASKING: AtomicBool = AtomicBool::new(false);

impl From<Failure> for CommandError {
    fn from(failure: Failure) -> Self {
        Self::Refused { error: Box::new(ApiError { status: 409, body: failure }), map: Arc::default() }
    }
}

/// Runs a command if it is about such roots. Returns `None` for any other.
pub(super) async fn run(global: &Global, command: &Command) -> Result<Option<Exit>, CommandError> {
    let Some(mut request) = Request::from_command(command) else { return Ok(None) };
    let saved = request.plan.map(SavedPlan::read).transpose()?.flatten();
    let context = context();
    let is_of_formae =
        context.project()?.is_some_and(|project| project.lists_formae() || project.names_state());
    if request.plan.is_some() && saved.is_none() || is_of_formae && request.all.is_given() {
        return Ok(None);
    }
    let mut here =
        std::env::current_dir().map_err(|source| CommandError::Read { path: ".".into(), source })?;
    let top = Estate::top_of(&here, context.project()?);
    let round = saved.map(|saved| saved.restore(&top, &mut here, &mut request)).transpose()?;
    let program = Program::find(&here);
    let dialect = program.as_ref().map_or(Dialect::OpenTofu, |program| program.dialect);
    let estate = Estate::read(&crate::context::context(), &here, &request.settings, dialect)?;
    if round.is_none() && !estate.has_roots() {
        if request.all.is_given() {
            return Ok(None);
        }
        return Err(CommandError::Argument(format!(
            "this directory has no `{DEFAULT_FORMA}`, and is no Terraform root with a backend of its own. Name a forma or \
             a template"
        )));
    }
    request.check(global, command)?;
    let program = program?;
    let data = DataDir::locate(&Environment::from_process())?;
    data.prepare()?;
    let options = Options {
        purpose: request.purpose,
        cache: data.root().join("roots"),
        parallelism: global.parallelism.map(|calls| calls.get().into()),
        lock_timeout: global.lock_timeout,
        keeps_drift: request.keeps_drift.or(context.project()?.map(Project::keeps_drift)) == Some(true),
        forced: request.forced.clone(),
        signals: count_signals(),
    };
    let runner = Runner::new(&estate, &program, options);
    let directory = here.strip_prefix(&top).unwrap_or(&here);
    let job =
        Job { estate: &estate, runner: &runner, request: &request, progress: global.progress, directory };
    let round = match round {
        Some(round) => {
            let roots = round.plans.iter().map(|plan| estate.root_of(plan));
            // Any saved plan can be shown.
            if !request.only_looks || request.detailed_exitcode {
                let roots = roots.collect::<Result<_, _>>()?;
                estate.check(&roots)?;
                if request.purpose == Purpose::Destroy {
                    runner.check_readers(&roots).await?;
                }
            }
            round
        }
        None => first_round(&job).await?,
    };
    let exit = match command {
        Command::Static(Static::Drift(arguments)) => report_drift(arguments, &round, &request)?,
        _ => Box::pin(job.run(round)).await?,
    };
    Ok(Some(if exit == Exit::Changes && !request.detailed_exitcode { Exit::Done } else { exit }))
}

/// Selects the roots, and plans them.
async fn first_round(job: &Job<'_>) -> Result<Round, CommandError> {
    let (selected, notes) = job.estate.select(job.request.scope())?;
    if job.request.purpose == Purpose::Destroy {
        let workspace = job.estate.workspace().map_or_default(|name| format!(" in the workspace `{name}`"));
        let roots = job.estate.listed(selected.iter().copied()) + &workspace;
        say(format_args!("destroy: the roots are {}", formwork_diagnostics::clean(&roots)));
        job.runner.check_readers(&selected).await?;
    }
    job.plan(&selected, notes).await
}

fn report_drift(arguments: &Drift, round: &Round, request: &Request<'_>) -> Result<Exit, CommandError> {
    round.print_remarks();
    let report = drift::print(arguments, &documents::drift_report(round), Some(&request.apply_command()))?;
    Ok(if report.drifted { Exit::Changes } else { Exit::Done })
}

/// Counts the requests to stop from now on. The programs get each as Ctrl-C.
fn count_signals() -> watch::Receiver<usize> {
    let (count, signals) = watch::channel(0);
    let mut stop = StopRequest::listen();
    tokio::spawn(async move {
        loop {
            stop.next().await;
            if IS_ASKING.load(Ordering::SeqCst) {
                interrupt::die_of_ctrl_c();
            }
            if *count.borrow() == 0 {
                say(format_args!(
                    "stopping: the running roots save their states. Another Ctrl-C ends them at once, and may lose data"
                ));
            }
            count.send_modify(|count| *count += 1);
        }
    });
    signals
}
