//! Project tasks.
//!
//! - `cargo xtask docs` writes the documents that are generated from the code, and the code that is generated from
//!   `plugin.proto`;
//! - `cargo xtask check` fails if they are out of date, or if the workspace breaks its rules or conventions;
//! - `cargo xtask test [FILTER…]` runs the tests of `cargo test --workspace`, several programs at a time;
//! - `cargo xtask quick [REVISION]` formats, lints and tests the crates that differ from a revision (`HEAD`);
//! - `cargo xtask rig [all | terraform | moto | sign-on | console | mcp | cross | kubernetes-1.NN…]` installs the providers and servers that tests use;
//! - `cargo xtask console [--bin DIRECTORY] [--only TEXT] [--scale] [--screenshots DIR]` tests the web console in Chromium;
//! - `cargo xtask lsp [--quick] [--bin DIRECTORY]` tests `formwork lsp` with `pytest-lsp` and Neovim; `lsp-corpus DIR…` opens
//!   every Pkl file below those directories; `bench lsp` measures its completion and its memory;
//! - `cargo xtask mcp [--bin DIRECTORY] [--aws sample | all] [--only TEXT…]` tests `formwork mcp` with the official clients;
//! - `cargo xtask kubernetes-table 1.NN [SWAGGER.json]` adds a version to the K8S plugin's table of kinds and fields;
//! - `cargo xtask dist [--bin PATH] [--target TARGET] [--out DIR]` builds the release archive and the Debian package, or
//!   packs an existing binary; `cargo xtask dist-check (PACKAGE | git)…` installs and tries them;
//! - `cargo xtask cross macos` type-checks every crate and test for macOS; `cargo xtask cross arm [CARGO FLAG…]` builds the
//!   binary for Linux on ARM, and tries it under qemu;
//! - `cargo xtask bench [NAME] [--bin DIRECTORY] [--write]` measures figures of `docs/performance.md`, and `--write` puts them
//!   there. Without a name it times small commands, formations and a large forma. The names are:
//!   - `cloud [--part defaults | parallelism | refresh | large | limited]… [--resources N] [--latency MILLISECONDS] [--rate N]`:
//!     the AWS provider against a slow service, beside OpenTofu;
//!   - `modules DIR`: five of terraform-aws-modules, from checkouts in `DIR`, beside OpenTofu;
//!   - `providers [--files N]`, `files [--files N]` and `kubernetes [--objects N]`: fast back ends, beside OpenTofu;
//!   - `charts CHART…`: an unchanged plan of each chart, beside `helm template`;
//!   - `pkl` and `pkl-growth`: Pkl programs and large loops, beside the official evaluator;
//!   - `growth [--files N] [--changes N] [--kilobytes N]`: the growth of the database, and the cost of large values;
//!   - `history [--operations N]` and `console [--operations N]`: `history`, `blame` and the console's screens;
//!   - `safety`: the share of the safety check in an unchanged plan;
//!   - `agents`: 200 generations at once, and a deploy beside them;
//! - `cargo xtask bench parts` builds and runs the crates' own bench programs; `bench pkl-compare BEFORE AFTER` runs the Pkl
//!   programs with two `formwork` binaries;
//! - `cargo xtask model-schemas [--python PATH] [--bin DIRECTORY]` checks the requests to AI providers against their
//!   vendors' SDKs, which it installs unless that Python has them;
//! - `cargo xtask smoke-model --model FILE [--embedding-model FILE] [--chat-template FILE] [--llama-server PATH]
//!   [--bin DIRECTORY]` runs `examples/support-bot` against a real model;
//! - `cargo xtask soat-tutorials DIR [--bin DIRECTORY] [--only NAME] [--port N] [--transcripts DIR]` runs the commands of
//!   the tutorials in a checkout of SOAT, against loopback servers;
//! - `cargo xtask webapp [--migrate] [--bin DIRECTORY]` runs the life cycle of `examples/aws-webapp` against the emulator,
//!   or its migration from OpenTofu;
//! - `cargo xtask modules DIR [--bin DIRECTORY]` does the same for four of terraform-aws-modules, from checkouts in `DIR`;
//! - `cargo xtask import-examples DIR [--bin DIRECTORY]` imports an example of each of them with `--source`;
//! - `cargo xtask translate DIR [--modules DIR] [--mirror DIR]… [--only TEXT]… [--keep DIR] [--bin DIRECTORY]` translates every
//!   root module of the checkouts in `DIR`, and counts warnings and lost dependencies;
//! - `cargo xtask round-trip DIR [--tofu-only] [--mirror DIR]… [--only TEXT]… [--keep DIR] [--bin DIRECTORY]` imports, edits and
//!   exports public root modules on the emulator, beside OpenTofu and Terraform;
//! - `cargo xtask operators DIR [--set NAME] [--references DIRECTORY] [--bin DIRECTORY]` installs, upgrades and destroys four
//!   Kubernetes operators from checkouts in `DIR`, and compares their objects with those of Helm and kubectl;
//! - `cargo xtask edits --sources DIR [--sequences N] [--seed FIRST] [--keep-going] [--show]`, with the same options, makes
//!   random edits to those sources;
//! - `cargo xtask corpus bless | check [--oracle <path>] [<part of a name>…]` writes the expectations of the
//!   Pkl corpus from the official binary, or compares with it; `corpus hashes <packages>` prints what the
//!   metadata of its packages hash to;
//! - `cargo xtask blackbox [--sequences N] [--seed FIRST] [--jobs N] [--shrink] [--keep-going] [--show]` plays random
//!   sequences of commands, kills and failures against the binary;
//! - `cargo xtask edits [--sequences N] [--seed FIRST] [--backend NAME] [--jobs N] [--bin DIRECTORY] [--plugin-dir DIRECTORY]
//!   [--keep-going] [--show] [--without LAW] [--restores N]` applies random everyday edits to real back ends, and checks their
//!   listings;
//! - `cargo xtask versus [--sequences N] [--seed FIRST] [--jobs N] [--bin DIRECTORY] [--plugin-dir DIRECTORY] [--keep-going]
//!   [--show]` makes the same random edits with Formwork and with OpenTofu, and compares the results;
//! - `cargo xtask versus-helm CHART… [--edits N] [--failures N] [--seed N] [--bin DIRECTORY]` makes the same random edits
//!   of each chart's values, and the same failing upgrades, with Formwork and with Helm, and compares the clusters;
//! - `cargo xtask tenants [--seeds N] [--seed FIRST] [--jobs N] [--bin DIRECTORY] [--keep-going] [--show] [--without effects]`
//!   sends random requests of limited callers, which must not affect or reveal production;
//! - `cargo xtask example-rules [--quick] [--bin DIRECTORY]` tries each rule of `examples/rules` on plans of the real plugins and
//!   providers; `--quick` leaves out the AWS provider and the cluster;
//! - `cargo xtask fleet [--clients N] [--seconds N] [--bin DIRECTORY]` applies through three servers on one database, while
//!   servers are killed and the database is restarted;
//! - `cargo xtask pg-sweep [--kills N] [--seed N] [--bin DIRECTORY]` kills applies and destroys of POSTGRES resources, and
//!   checks that the same command finishes each;
//! - `cargo xtask bridge-sweep [--kills N] [--seed N] [--latency MILLISECONDS] [--parallelism N | adaptive] [--bin DIRECTORY]`
//!   kills applies through the provider bridge, and checks the emulator for doubled or orphaned objects;
//! - `cargo xtask k8s-sweep [--kills N] [--seed N] [--bin DIRECTORY]` does the same to applies of K8S resources;
//! - `cargo xtask rotation-sweep [--rotations N] [--seed N] [--quick] [--bin DIRECTORY]` kills rotations of a password in
//!   PostgreSQL and Kubernetes, and checks that it logs in and never leaks; `--quick` has a file in the place of the cluster;
//! - `cargo xtask work-sweep [--kills N] [--seed N] [--bin DIRECTORY]` kills two agent processes on one PostgreSQL store
//!   during orchestration runs and deliveries, and checks that nothing is lost or sent under a second key;
//! - `cargo xtask metamorphic [--formas N] [--seed FIRST] [--jobs N]` applies random formae and looks whether what comes
//!   of them breaks a law; `--refactorings N` refactors random projects under failures instead;
//! - `cargo xtask semver` checks that the Rust API of the stable crates has only grown since the release;
//! - `cargo xtask mutants [--programs N]` proves that the generator of Pkl programs finds bugs of the evaluator.

mod agent_host;
mod bench;
mod blackbox;
mod bridge_sweep;
mod campaign_options;
mod cargo;
mod console;
mod conventions;
mod cross;
mod dist;
mod docs;
mod edits;
mod error_index;
mod example_rules;
mod fleet;
mod formae;
mod import_examples;
mod k8s_project;
mod k8s_sweep;
mod kubernetes_table;
mod lsp;
mod manual;
mod mcp;
mod metamorphic;
mod model_schemas;
mod modules;
mod operators;
mod pg_sweep;
mod platform;
mod process;
mod protocol;
mod quick;
mod rig;
mod rotation_sweep;
mod semver;
mod smoke_model;
mod soat_tutorials;
mod tenants;
mod terraform_trials;
mod test;
mod versus;
mod versus_helm;
mod webapp;
mod wire;
mod wording;
mod work_sweep;
mod workspace;

use std::process::ExitCode;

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
    #[error("tests failed in: {}", .0.join(", "))]
    Tests(Vec<String>),
    #[error("`{0}` is not installed: run `cargo install --locked {0}`")]
    NoTool(&'static str),
    #[error(transparent)]
    Oracle(#[from] pkl_corpus::OracleError),
    #[error(transparent)]
    Rig(#[from] formwork_rig::RigError),
    #[error(transparent)]
    Proto(#[from] protox::Error),
    #[error(transparent)]
    Corpus(#[from] pkl_corpus::CommandError),
    #[error(
        "usage: cargo xtask test [FILTER…] | docs | check | quick | rig [PART…] | console [--scale] [--screenshots DIR] | lsp [--quick] | lsp-corpus DIR… | bench lsp | mcp [--aws sample|all] | kubernetes-table 1.NN [FILE] | dist [--bin PATH] [--out DIR] | dist-check PACKAGE… | cross (macos | arm) | bench [cloud | modules DIR | providers | files | kubernetes | charts CHART… | pkl | pkl-growth | safety | history | console | growth | agents] [--bin DIR] [--write] | bench parts | bench pkl-compare BEFORE AFTER | smoke-model --model FILE | model-schemas | soat-tutorials DIR | webapp [--migrate] | modules DIR | import-examples DIR | translate DIR | round-trip DIR | operators DIR | blackbox | edits --sources DIR | edits [--backend local|postgres|kubernetes|aws] [--without one-owner|contents|place|unread] | versus | versus-helm CHART… | tenants [--seeds N] [--without effects] | example-rules [--quick] | fleet | pg-sweep | bridge-sweep | k8s-sweep | rotation-sweep | work-sweep | metamorphic | corpus bless | corpus check | mutants | semver"
    )]
    Usage,
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match arguments.as_slice() {
        ["docs"] => docs::write(),
        ["check"] => docs::check().and_then(|()| workspace::check()).and_then(|()| conventions::check()),
        ["dist", rest @ ..] => dist::run(rest),
        ["dist-check", rest @ ..] => dist::check::run(rest),
        ["cross", rest @ ..] => cross::run(rest),
        ["console", rest @ ..] => console::run(rest),
        ["lsp", rest @ ..] => lsp::test(rest),
        ["lsp-corpus", rest @ ..] => lsp::corpus(rest),
        ["bench", "lsp", rest @ ..] => lsp::bench(rest),
        ["mcp", rest @ ..] => mcp::run(rest),
        ["rig", rest @ ..] => rig::run(rest),
        ["kubernetes-table", rest @ ..] => kubernetes_table::run(rest),
        ["test", rest @ ..] => test::run(rest),
        ["quick", rest @ ..] => quick::run(rest),
        ["bench", "cloud", rest @ ..] => bench::cloud::run(rest),
        ["bench", "modules", rest @ ..] => bench::modules::run(rest),
        ["bench", "console", rest @ ..] => bench::console::run(rest),
        ["bench", "parts"] => bench::parts(),
        ["bench", "files", rest @ ..] => bench::files::run(rest),
        ["bench", "pkl", rest @ ..] => bench::pkl::run(rest),
        ["bench", "pkl-growth", rest @ ..] => bench::pkl_growth::run(rest),
        ["bench", "pkl-compare", before, after] => bench::pkl::against(before.as_ref(), after.as_ref()),
        ["bench", "growth", rest @ ..] => bench::growth::run(rest),
        ["bench", "history", rest @ ..] => bench::history::run(rest),
        ["bench", "safety", rest @ ..] => bench::safety::run(rest),
        ["bench", "providers", rest @ ..] => bench::providers::run(rest),
        ["bench", "agents", rest @ ..] => bench::agents::run(rest),
        ["soat-tutorials", rest @ ..] => soat_tutorials::run(rest),
        ["model-schemas", rest @ ..] => model_schemas::run(rest),
        ["smoke-model", rest @ ..] => smoke_model::run(rest),
        ["import-examples", rest @ ..] => import_examples::run(rest),
        ["translate", rest @ ..] => terraform_trials::translate(rest),
        ["round-trip", rest @ ..] => terraform_trials::round_trip(rest),
        ["modules", rest @ ..] => modules::run(rest),
        ["webapp", rest @ ..] => webapp::run(rest),
        ["bench", "charts", rest @ ..] => bench::charts::run(rest),
        ["bench", "kubernetes", rest @ ..] => bench::kubernetes::run(rest),
        ["k8s-sweep", rest @ ..] => k8s_sweep::run(rest),
        ["blackbox", rest @ ..] => blackbox::run(rest),
        ["metamorphic", rest @ ..] => metamorphic::run(rest),
        ["semver", rest @ ..] => semver::run(rest),
        ["bridge-sweep", rest @ ..] => bridge_sweep::run(rest),
        ["operators", rest @ ..] => operators::run(rest),
        ["edits", "--sources", checkouts, rest @ ..] => operators::edit(checkouts, rest),
        ["edits", rest @ ..] => edits::run(rest),
        ["versus", rest @ ..] => versus::run(rest),
        ["versus-helm", rest @ ..] => versus_helm::run(rest),
        ["tenants", rest @ ..] => tenants::run(rest),
        ["example-rules", rest @ ..] => example_rules::run(rest),
        ["fleet", rest @ ..] => fleet::run(rest),
        ["rotation-sweep", rest @ ..] => rotation_sweep::run(rest),
        ["work-sweep", rest @ ..] => work_sweep::run(rest),
        ["pg-sweep", rest @ ..] => pg_sweep::run(rest),
        ["mutants", rest @ ..] => mutants(rest),
        ["corpus", rest @ ..] => pkl_corpus::run(&root(), rest).map_err(TaskError::Corpus),
        ["bench", rest @ ..] => bench::run(rest),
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

/// Builds the generator with the deliberate bugs, which nothing else turns on, and lets it look for them.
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
