//! `plugin test`: runs the conformance tests and scenarios of a plugin, which need not be installed.
//!
//! A scenario is a template that is deployed with the plugin, with variants that update and replace its resources.

use crate::args::PluginTest;
use crate::error::{CommandError, PluginError};
use crate::exit::Exit;
use crate::interrupt::StopRequest;
use crate::log;
use crate::ui::{json, say};
use formwork_client::session::plugins;
use formwork_config::{DataDir, Environment, Settings, is_private_variable};
use formwork_core_model::Json;
use formwork_plugin_conformance::conformance::{Finding, Listener, Verdict};
use formwork_plugin_conformance::lifecycle::{PhaseFinding, Scenario, ScenarioReport};
use formwork_plugin_host::{OutputObserver, Plugins, Staged};
use formwork_plugin_test::{Trial, TrialReport, scenarios};
use formwork_secret::{hex, random_bytes};
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The scenario parameters that are set by default: an empty directory, and an id that distinguishes runs which share a
/// provider.
const SCRATCH_DIRECTORY_PARAMETER: &str = "ScratchDirectory";
const RUN_ID_PARAMETER: &str = "RunId";

/// Loads the plugin from a staged copy, runs its tests within the timeout, and prints the report.
pub(super) async fn run(arguments: PluginTest) -> Result<Exit, CommandError> {
    // Catch signals, so that the plugin's process and the temporary directories are always cleaned up.
    let mut stop = StopRequest::listen();
    let began = Instant::now();
    log::install(Settings::from_environment(&Environment::from_process())?.log);
    let staged =
        Staged::from_path(&arguments.path, arguments.program.as_deref()).map_err(PluginError::Stage)?;
    let scratch = tempfile::tempdir().map_err(CommandError::writing(std::env::temp_dir()))?;
    let scenarios = read_scenarios(&arguments, &staged, &scratch)?;
    // The listener watches the plugin's output for leaked secrets.
    let listener = Listener::default();
    let loading = load(&arguments, &staged, &listener);
    let overdue = |_| PluginError::Overdue { seconds: arguments.timeout.as_secs() };
    let loaded = tokio::select! {
        loaded = tokio::time::timeout(arguments.timeout, loading) => loaded,
        () = stop.wait() => return Ok(Exit::Interrupted),
    };
    let plugins = loaded.map_err(overdue)??;
    let left = arguments.timeout.saturating_sub(began.elapsed());
    let outcome = tokio::select! {
        outcome = run_trial(&plugins, &staged, scenarios, listener, left) => Some(outcome),
        () = stop.wait() => None,
    };
    plugins.stop().await;
    let Some(outcome) = outcome else {
        say(format_args!("interrupted: objects that the plugin created may still exist"));
        return Ok(Exit::Interrupted);
    };
    let report = outcome?;
    json::print_either(arguments.json, &document(&staged, &report), &page(&staged, &report))?;
    Ok(if report.is_passed() { Exit::Done } else { Exit::Failed })
}

/// Runs the tests, if the plugin loaded without faults.
async fn run_trial(
    plugins: &Arc<Plugins>,
    staged: &Staged,
    scenarios: Vec<Scenario>,
    listener: Listener,
    limit: Duration,
) -> Result<TrialReport, PluginError> {
    check_usable(plugins, staged)?;
    let trial = Trial::new(plugins.clone(), plugins.registrations(), scenarios)?;
    trial.with_hints(plugins.hints()).overhearing(listener).run(limit).await.map_err(PluginError::Bench)
}

/// Reads the scenarios from `--scenarios` or the plugin's `scenarios` directory, and sets their parameters.
fn read_scenarios(
    arguments: &PluginTest,
    staged: &Staged,
    scratch: &TempDir,
) -> Result<Vec<Scenario>, PluginError> {
    let directory = arguments.scenarios.clone().unwrap_or_else(|| staged.source.join("scenarios"));
    if !directory.is_dir() {
        // An installed plugin has no scenarios. The checks that need none still run.
        return match arguments.scenarios {
            Some(_) => Err(PluginError::NoScenarios(directory)),
            None => Ok(Vec::new()),
        };
    }
    let mut values = BTreeMap::from([
        (SCRATCH_DIRECTORY_PARAMETER.to_owned(), scratch.path().display().to_string()),
        (RUN_ID_PARAMETER.to_owned(), hex(&random_bytes::<4>())),
    ]);
    values.extend(arguments.values.iter().cloned());
    Ok(scenarios(&directory, &values)?)
}

/// Loads only this plugin, as if it were installed, and also passes it the variables that the user names.
async fn load(
    arguments: &PluginTest,
    staged: &Staged,
    listener: &Listener,
) -> Result<Arc<Plugins>, CommandError> {
    let environment = Environment::from_process();
    let mut variables = BTreeMap::new();
    for name in &arguments.environment {
        let refused = |why| PluginError::Variable { name: name.clone(), why };
        if is_private_variable(name) {
            return Err(refused("it is reserved for Formwork").into());
        }
        let value = environment.secret(name).ok_or_else(|| refused("it is not set, or is not UTF-8"))?;
        variables.insert(name.clone(), value);
    }
    let data_dir = DataDir::locate(&environment)?;
    let listener = listener.clone();
    let output_observer = OutputObserver::new(move || {
        let mut ear = listener.ear();
        Box::new(move |written| ear.hear(written))
    });
    Ok(plugins::load_from(&data_dir, staged.directory(), &staged.name, variables, output_observer).await?)
}

/// Returns the one loaded plugin. Fails if it has faults or no resource types.
fn check_usable(plugins: &Plugins, staged: &Staged) -> Result<(), PluginError> {
    let name = staged.name.clone();
    match plugins.all() {
        [plugin] if plugin.faults.is_empty() => Ok(()),
        [plugin] => Err(PluginError::Faulty { name, faults: plugin.faults.clone() }),
        _ => Err(PluginError::Idle { name }),
    }
}

/// The report as JSON.
fn document(staged: &Staged, report: &TrialReport) -> Json {
    let contract = |finding: &Finding| {
        let (verdict, detail) = verdict_fields(&finding.verdict);
        json!({ "type": finding.type_name, "contract": finding.contract, "verdict": verdict, "detail": detail })
    };
    let phase = |finding: &PhaseFinding| {
        let (verdict, detail) = verdict_fields(&finding.verdict);
        json!({ "phase": finding.phase, "verdict": verdict, "detail": detail })
    };
    let scenario = |scenario: &ScenarioReport| json!({ "name": scenario.name, "phases": scenario.findings.iter().map(phase).collect::<Vec<_>>() });
    json!({
        "name": staged.name,
        "version": staged.version,
        "passed": report.is_passed(),
        "overdue_seconds": report.overdue.map(|limit| limit.as_secs()),
        "contracts": report.contracts.findings.iter().map(contract).collect::<Vec<_>>(),
        "scenarios": report.scenarios.iter().map(scenario).collect::<Vec<_>>(),
        "untried": report.untried,
    })
}

fn verdict_fields(verdict: &Verdict) -> (&'static str, Option<&str>) {
    match verdict {
        Verdict::Kept => ("kept", None),
        Verdict::Broken { instead } => ("broken", Some(instead)),
        Verdict::NotTried { because } => ("not-tried", Some(because)),
    }
}

/// The report as text, which ends with the numbers of passed, failed and skipped checks.
fn page(staged: &Staged, report: &TrialReport) -> String {
    let mut page = format!("{} {}\n\n", staged.name, staged.version);
    // This check passed before the tests began, or there would be no report.
    page.push_str("passed     its manifest and schema can be read, and its process announces its types\n");
    // Writing to a string cannot fail.
    let _ = writeln!(page, "{report}");
    if report.scenarios.is_empty() {
        page.push_str(
            "no resource type was tested, because there are no scenarios: pass their directory with `--scenarios DIR`\n",
        );
    }
    let contracts = report.contracts.findings.iter().map(|finding| &finding.verdict);
    let phases =
        report.scenarios.iter().flat_map(|scenario| &scenario.findings).map(|finding| &finding.verdict);
    let all: Vec<&Verdict> = contracts.chain(phases).collect();
    let kept = all.iter().filter(|verdict| matches!(verdict, Verdict::Kept)).count();
    let broken = report.broken();
    if let Some(limit) = report.overdue {
        let _ = writeln!(
            page,
            "timed out after {} s: objects that the plugin created may still exist",
            limit.as_secs()
        );
    }
    let outcome = if report.is_passed() { "passed" } else { "failed" };
    let rest = all.len() - kept - broken + report.untried.len();
    // The load check above counts as one more pass.
    let _ = writeln!(page, "{outcome}: {} passed, {broken} failed, {rest} skipped", kept + 1);
    page
}
