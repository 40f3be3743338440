//! Project tasks, run as `cargo xtask TASK`. `usage.txt` lists them with their options.

mod agent_host;
mod bench;
mod blackbox;
mod bridge_sweep;
mod campaign_options;
mod cargo;
mod console;
mod conventions;
mod cross;
mod dependency_cache;
mod dist;
mod docs;
mod drift_sweep;
mod edits;
mod example_rules;
mod import_examples;
mod journeys;
mod k8s_project;
mod k8s_sweep;
mod lsp;
mod manual;
mod mcp;
mod metamorphic;
mod model_schemas;
mod modules;
mod operators;
mod other_features;
mod pg_sweep;
mod process;
mod procfs;
mod project_sweep;
mod quick;
mod review_sweep;
mod rig;
mod root_sweep;
mod rotation_sweep;
mod site;
mod smoke_model;
mod soat_tutorials;
mod sources;
mod sweep_all;
mod tenants;
mod terraform_trials;
mod test;
mod versus;
mod versus_helm;
mod webapp;
mod work_sweep;
mod workspace;

use std::process::ExitCode;
use workspace_hack as _;

const USAGE: &str = include_str!("usage.txt");

/// Why a task failed.
#[derive(Debug, thiserror::Error)]
enum TaskError {
    #[error("cannot read or write `{path}`: {source}")]
    File { path: String, source: std::io::Error },
    #[error("cannot run `{command}`: {source}")]
    Run { command: String, source: std::io::Error },
    #[error("`{command}` failed: {stderr}")]
    Failed { command: String, stderr: String },
    #[error("{} generated file(s) are not what the code says: {}\nrun `cargo xtask docs`", .0.len(), .0.join(", "))]
    Stale(Vec<String>),
    #[error("the workspace breaks its rules:\n{}", .0.join("\n"))]
    Workspace(Vec<String>),
    #[error("the repository breaks its conventions:\n{}", .0.join("\n"))]
    Conventions(Vec<String>),
    #[error("the manual's site has faults:\n{}", .0.join("\n"))]
    Site(Vec<String>),
    #[error("tests failed in: {}", .0.join(", "))]
    Tests(Vec<String>),
    #[error("FORMWORK_TEST_REQUIRE_ALL is set, and tests were skipped:\n{}", .0.join("\n"))]
    Skipped(Vec<String>),
    #[error("the slow tests have not passed in this checkout: run `cargo xtask release slow-tests`")]
    SlowTestsNotPassed,
    #[error("`{0}` has changed since the slow tests passed: run `cargo xtask release slow-tests`")]
    ChangedSinceSlowTests(String),
    #[error("the slow tests have passed with changes that the last commit lacks:\n{0}commit them")]
    Uncommitted(String),
    #[error(transparent)]
    Oracle(#[from] pkl_corpus::OracleError),
    #[error(transparent)]
    Rig(#[from] formwork_rig::RigError),
    #[error(transparent)]
    Corpus(#[from] pkl_corpus::CommandError),
    #[error("{}", USAGE.trim_end())]
    Usage,
}

impl TaskError {
    /// A function that adds `path` to an I/O error.
    fn file(path: impl AsRef<std::path::Path>) -> impl FnOnce(std::io::Error) -> Self {
        move |source| Self::File { path: path.as_ref().display().to_string(), source }
    }
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match arguments.as_slice() {
        ["docs"] => docs::write(),
        ["site", rest @ ..] => site::run(rest),
        ["check"] => check(),
        ["keep-dependencies"] => test::programs::build().map(|build| dependency_cache::keep(&build.messages)),
        ["rig", rest @ ..] => rig::run(rest),
        ["kubernetes-table", rest @ ..] => docs::kubernetes_table(rest),
        ["quick"] => quick::run(),

        // A flag selects a suite, because a bare word such as `console` is a filter.
        ["test", "--suite", "console", rest @ ..] => console::run(rest),
        ["test", "--suite", "confined", rest @ ..] => test::confined(rest),
        ["test", "--suite", "lsp", rest @ ..] => lsp::test(rest),
        ["test", "--suite", "lsp-corpus", rest @ ..] => lsp::corpus(rest),
        ["test", "--suite", "mcp", rest @ ..] => mcp::run(rest),
        ["test", "--suite", "soat-tutorials", rest @ ..] => soat_tutorials::run(rest),
        ["test", "--suite", "model-schemas", rest @ ..] => model_schemas::run(rest),
        ["test", "--suite", "smoke-model", rest @ ..] => smoke_model::run(rest),
        ["test", "--suite", "import-examples", rest @ ..] => import_examples::run(rest),
        ["test", "--suite", "translate", rest @ ..] => terraform_trials::translate(rest),
        ["test", "--suite", "round-trip", rest @ ..] => terraform_trials::round_trip(rest),
        ["test", "--suite", "modules", rest @ ..] => modules::run(rest),
        ["test", "--suite", "journey", name, rest @ ..] => journeys::run(name, rest),
        ["test", "--suite", "by-hand", rest @ ..] => webapp::by_hand::run(rest),
        ["test", "--suite", "checkov", rest @ ..] => webapp::checkov::run(rest),
        ["test", "--suite", "webapp", rest @ ..] => webapp::run(rest),
        ["test", "--suite", "operators", rest @ ..] => operators::run(rest),
        ["test", "--suite", "example-rules", rest @ ..] => example_rules::run(rest),
        ["test", "--suite", "mutants", rest @ ..] => mutants(rest),
        ["test", "--suite", "corpus", rest @ ..] => pkl_corpus::run(&root(), rest).map_err(TaskError::Corpus),
        ["test", rest @ ..] if rest.first() != Some(&"--suite") => test::run(rest),

        ["sweep", "all", rest @ ..] => sweep_all::run(rest),
        ["sweep", "kubernetes", rest @ ..] => k8s_sweep::run(rest),
        ["sweep", "blackbox", rest @ ..] => blackbox::sequences(rest),
        ["sweep", "metamorphic", rest @ ..] => metamorphic::run(rest),
        ["sweep", "bridge", rest @ ..] => bridge_sweep::run(rest),
        ["sweep", "edits", "--sources", checkouts, rest @ ..] => operators::edit(checkouts, rest),
        ["sweep", "edits", rest @ ..] => edits::run(rest),
        ["sweep", "drift", rest @ ..] => drift_sweep::run(rest),
        ["sweep", "versus", rest @ ..] => versus::run(rest),
        ["sweep", "versus-helm", rest @ ..] => versus_helm::run(rest),
        ["sweep", "tenants", rest @ ..] => tenants::run(rest),
        ["sweep", "reviews", rest @ ..] => review_sweep::run(rest),
        ["sweep", "projects", rest @ ..] => project_sweep::run(rest),
        ["sweep", "roots", rest @ ..] => root_sweep::run(rest),
        ["sweep", "fleet", rest @ ..] => blackbox::fleet(rest),
        ["sweep", "bucket", rest @ ..] => blackbox::bucket(rest),
        ["sweep", "rotation", rest @ ..] => rotation_sweep::run(rest),
        ["sweep", "work", rest @ ..] => work_sweep::run(rest),
        ["sweep", "postgres", rest @ ..] => pg_sweep::run(rest),

        ["bench", "lsp", rest @ ..] => lsp::bench(rest),
        ["bench", "cloud", rest @ ..] => bench::cloud::run(rest),
        ["bench", "modules", rest @ ..] => bench::modules::run(rest),
        ["bench", "console", rest @ ..] => bench::console::run(rest),
        ["bench", "confinement", rest @ ..] => bench::confinement::run(rest),
        ["bench", "parts"] => bench::parts(),
        ["bench", "distant", rest @ ..] => bench::distant::run(rest),
        ["bench", "files", rest @ ..] => bench::files::run(rest),
        ["bench", "pkl", rest @ ..] => bench::pkl::run(rest),
        ["bench", "pkl-growth", rest @ ..] => bench::pkl_growth::run(rest),
        ["bench", "pkl-compare", before, after] => bench::pkl::against(before.as_ref(), after.as_ref()),
        ["bench", "growth", rest @ ..] => bench::growth::run(rest),
        ["bench", "history", rest @ ..] => bench::history::run(rest),
        ["bench", "safety", rest @ ..] => bench::safety::run(rest),
        ["bench", "providers", rest @ ..] => bench::providers::run(rest),
        ["bench", "agents", rest @ ..] => bench::agents::run(rest),
        ["bench", "charts", rest @ ..] => bench::charts::run(rest),
        ["bench", "kubernetes", rest @ ..] => bench::kubernetes::run(rest),
        ["bench", rest @ ..] => bench::run(rest),

        ["release", "dist", rest @ ..] => dist::run(rest),
        ["release", "slow-tests"] => dist::slow_tests::run(),
        ["release", "check", rest @ ..] => dist::check::run(rest),
        ["release", "cross", rest @ ..] => cross::run(rest),
        ["release", "features"] => other_features::check(|_| true),
        _ => Err(TaskError::Usage),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Fails if a generated file is outdated, or the workspace breaks its rules or conventions.
fn check() -> Result<(), TaskError> {
    docs::check()?;
    workspace::check()?;
    conventions::check()
}

/// Builds the Pkl program generator with deliberate bugs in the evaluator, which nothing else turns on, and checks that
/// it finds them.
fn mutants(arguments: &[&str]) -> Result<(), TaskError> {
    let mut command =
        vec!["run", "--quiet", "--profile", cargo::FAST, "-p", "pkl-gen", "--features", "mutants", "mutants"];
    command.extend(arguments);
    output("cargo", &command).map(|report| print!("{report}"))
}

/// The root of the workspace.
fn root() -> std::path::PathBuf {
    // Cargo also sets this when it runs the program, which another checkout may have built.
    let running_in = std::env::var_os("CARGO_MANIFEST_DIR");
    let manifest = std::path::Path::new(running_in.as_deref().unwrap_or(env!("CARGO_MANIFEST_DIR").as_ref()));
    manifest.parent().map_or_else(|| manifest.to_owned(), std::path::Path::to_owned)
}

/// Runs a command in the workspace and gives its stdout.
fn output(program: &str, arguments: &[&str]) -> Result<String, TaskError> {
    let command = || format!("{program} {}", arguments.join(" "));
    let mut child =
        if program == "cargo" { cargo::command(&[]) } else { std::process::Command::new(program) };
    let ran = child.args(arguments).current_dir(root()).output();
    let ran = ran.map_err(|source| TaskError::Run { command: command(), source })?;
    if !ran.status.success() {
        return Err(TaskError::Failed {
            command: command(),
            stderr: String::from_utf8_lossy(&ran.stderr).into_owned(),
        });
    }
    Ok(String::from_utf8_lossy(&ran.stdout).into_owned())
}
