//! Runs the commands of the README, the manual and the examples, and compares their output with the pages.
//!
//! `page.rs` describes the comments with which a page controls that.

mod adopted;
mod fragments;
mod library;
mod mixed;
mod output;
mod page;

use crate::common::{Home, PATIENCE, finish_within};
use crate::plugins::processes::{repository, script, write_program};
use formwork_example_handler::{Options, Service, router};
use formwork_rig::{Moto, Terraform, TestPostgres, close_environment, copy_provider, has_programs, or_skip};
use formwork_test_server::{RouterServer, free_port};
use page::Page;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The handler's address in the pages. The test listens on a free port instead.
const HANDLER: &str = "127.0.0.1:50480";

/// The server's address in the pages. It is replaced by a free port too.
const SERVER: &str = "127.0.0.1:5047";

/// A page that starts this program needs the AWS provider too.
const EMULATOR: &str = "moto_server";

const AWS_PROVIDER: &str = "hashicorp/aws";

/// The emulator's port in the pages, which is replaced too.
const EMULATOR_PORT: &str = "5000";

/// The pages show this in the place of the directory in which they run.
const SHOWN_DIRECTORY: &str = "/home/you";

/// Programs that pages use, and that a fresh machine lacks.
const OPTIONAL_PROGRAMS: [&str; 6] = ["curl", "git", "jq", "openssl", "psql", "python3"];

/// Joins stderr to stdout as a terminal does, and keeps the trace of commands apart. The trap stops what a page has left
/// running, which a failure would otherwise leak.
const PRELUDE: &str =
    "exec 9>&2 2>&1; BASH_XTRACEFD=9; set -x; trap 'kill $(jobs -p) 2> /dev/null || true' EXIT";

/// Where a page runs.
struct Site<'a> {
    home: &'a Home,
    directory: &'a Path,
    /// The address of the example handler.
    handler: &'a str,
    postgres: Option<&'a TestPostgres>,
}

fn read(file: &Path) -> Page {
    Page::parse(&fs::read_to_string(file).expect("it is text"))
}

fn files_in(directory: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(repository(directory)).expect("it exists");
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    paths.sort();
    paths
}

/// The README, the tutorials and the examples, in the order in which they run.
fn walkthroughs() -> Vec<PathBuf> {
    let examples = files_in("examples").into_iter().map(|example| example.join("README.md"));
    let all = [repository("README.md")].into_iter().chain(files_in("docs/tutorial")).chain(examples);
    all.filter(|path| path.is_file()).collect()
}

/// Copies the parts of a checkout that the pages use, with the plugins that they would build.
fn check_out(checkout: &Path, handler: &str) {
    fs::create_dir_all(checkout.join("target/debug")).expect("created");
    let copied =
        Command::new("cp").arg("-R").args(["examples", "plugins"].map(repository)).arg(checkout).status();
    assert!(copied.expect("it runs").success());
    for plugin in ["notes", "queues"] {
        write_program(&checkout.join("target/debug").join(plugin), &script(plugin));
    }
    let types = checkout.join("examples/custom-type/resource-types.json");
    fs::write(&types, fs::read_to_string(&types).expect("it exists").replace(HANDLER, handler))
        .expect("written");
}

/// Starts the example handler.
fn start_handler() -> RouterServer {
    let options = Options {
        secret: "s3cret".to_owned(),
        max_age_seconds: 300,
        path: "/formation-resources".to_owned(),
        state: None,
        control: true,
    };
    RouterServer::start(router(Service::new(options).expect("a handler")))
}

fn optional_programs_of(page: &Page) -> Vec<&'static str> {
    let words: BTreeSet<&str> = page.script.split(|letter: char| !letter.is_ascii_alphanumeric()).collect();
    OPTIONAL_PROGRAMS.into_iter().filter(|program| words.contains(program)).collect()
}

/// A shell with the programs that a page needs, or `None` after printing which is missing.
fn shell_for(page: &Page, site: &Site<'_>) -> Option<Command> {
    if !has_programs(&optional_programs_of(page)) {
        return None;
    }
    let home = site.home.path();
    let mut bash = Command::new("bash");
    close_environment(&mut bash, home).env("TMPDIR", home).current_dir(site.directory);
    let mut path = vec![home.to_owned()];
    let mut needs: Vec<&str> = page.needs.iter().map(String::as_str).collect();
    if page.script.contains(EMULATOR) {
        path.extend(or_skip(Moto::search_path())?);
        needs.push(AWS_PROVIDER);
    }
    if let Some(server) = site.postgres {
        bash.env("PGHOST", server.directory());
    }
    for need in needs {
        match need {
            "postgres" => _ = site.postgres?,
            _ if cfg!(not(feature = "terraform")) => return None,
            "tofu" => {
                let tofu = or_skip(or_skip(Terraform::locate())?.tofu(home))?;
                let settings = tofu.get_envs().filter(|(name, _)| *name == "TF_CLI_CONFIG_FILE");
                bash.envs(settings.filter_map(|(name, value)| Some((name, value?))));
                path.extend(Path::new(tofu.get_program()).parent().map(Path::to_owned));
            }
            // No registry can be reached, so the page must find its provider installed.
            provider => {
                let mirror = or_skip(Terraform::locate())?.mirror();
                let name = provider.trim_start_matches("hashicorp/");
                or_skip(copy_provider(Path::new(env!("CARGO_BIN_EXE_formwork")), name, home))?;
                let mut add = site.home.command(&["provider", "add", provider, "--mirror"]);
                close_environment(&mut add, home).arg(mirror);
                finish_within(add.spawn().expect("it starts"), PATIENCE * 4).ok();
            }
        }
    }
    path.extend(std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()));
    bash.env("PATH", std::env::join_paths(path).expect("no directory has a colon"));
    Some(bash)
}

/// Runs a page, and returns what went wrong.
fn run_page(file: &Path, site: &Site<'_>) -> Option<String> {
    let page = read(file);
    let mut bash = shell_for(&page, site)?;
    let mut script =
        page.script.replace(HANDLER, site.handler).replace(SERVER, &format!("127.0.0.1:{}", free_port()));
    if script.contains(EMULATOR) {
        script = script.replace(EMULATOR_PORT, &free_port().to_string());
    }
    bash.args(["-eu", "-o", "pipefail", "-c", &format!("{PRELUDE}\n{script}")]);
    bash.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let ran = finish_within(bash.spawn().expect("it starts"), PATIENCE * 4);

    let mut printed = ran.stdout.clone();
    for directory in [site.directory, site.home.path()] {
        printed = printed.replace(&*directory.to_string_lossy(), SHOWN_DIRECTORY);
    }
    let missing: Vec<&str> =
        page.outputs.iter().filter_map(|shown| output::first_missing(shown, &printed)).collect();
    if ran.code == Some(0) && missing.is_empty() {
        return None;
    }
    Some(format!("{}\nnot printed: {missing:#?}\n{}", file.display(), ran.shown()))
}

/// Runs a page in an empty home of its own.
fn run_alone(file: &Path, postgres: Option<&TestPostgres>) -> Option<String> {
    let home = Home::called("formwork");
    run_page(file, &Site { home: &home, directory: home.path(), handler: HANDLER, postgres })
}

fn needs_clusters(file: &Path) -> bool {
    file.ends_with("kubernetes.md") || file.ends_with("kubernetes/README.md")
}

fn needs_emulator(file: &Path) -> bool {
    read(file).script.contains(EMULATOR)
}

fn assert_none(failures: impl Iterator<Item = String>) {
    let failures: Vec<String> = failures.collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// Runs the pages that need the clusters of a home's kubeconfig. Returns what went wrong.
#[cfg(feature = "kubernetes")]
pub(crate) fn run_kubernetes_pages(home: &Home) -> Vec<String> {
    let checkout = home.path().join("checkout");
    check_out(&checkout, HANDLER);
    let site = Site { home, directory: &checkout, handler: HANDLER, postgres: None };
    let pages = walkthroughs().into_iter().filter(|file| needs_clusters(file));
    pages.filter_map(|file| run_page(&file, &site)).collect()
}

/// They share one data directory, as they do for a reader who follows one after another.
#[test]
fn every_command_of_the_readme_the_tutorials_and_the_examples_works() {
    let server = match TestPostgres::start() {
        Ok(server) => server,
        Err(reason) => return eprintln!("skipped: {reason}"),
    };
    let home = Home::called("formwork");
    let checkout = home.path().join("checkout");
    let handler_server = start_handler();
    let handler = handler_server.address().to_string();
    check_out(&checkout, &handler);
    let site = Site { home: &home, directory: &checkout, handler: &handler, postgres: Some(&server) };
    let pages = walkthroughs().into_iter().filter(|file| !needs_clusters(file) && !needs_emulator(file));
    assert_none(pages.filter_map(|file| run_page(&file, &site)));
}

#[test]
fn the_aws_tutorials_work_against_the_emulator() {
    let pages: Vec<PathBuf> = walkthroughs().into_iter().filter(|file| needs_emulator(file)).collect();
    assert!(!pages.is_empty());
    assert_none(pages.iter().filter_map(|file| run_alone(file, None)));
}

#[test]
fn the_examples_of_the_how_to_and_concept_pages_work() {
    let server = TestPostgres::start().inspect_err(|reason| eprintln!("skipped: {reason}")).ok();
    let pages = ["docs/how-to", "docs/concepts", fragments::FIXTURES].map(files_in).concat();
    assert_none(pages.iter().filter_map(|file| run_alone(file, server.as_ref())));
}

/// They would wait for Cargo's lock, or need a network. The tests of the two packages and `cargo xtask rig` do their work.
#[test]
fn the_tutorials_skip_only_the_commands_that_compile_or_download() {
    let skipped: BTreeSet<String> =
        files_in("docs/tutorial").iter().flat_map(|file| read(file).skipped).collect();
    let expected = [
        "cargo run --quiet -p formwork-example-handler -- --control &",
        "kill %cargo",
        "cargo test -p formwork-plugin-notes",
        "cargo build -p formwork-plugin-notes",
        "python3 -m venv moto",
        ". moto/bin/activate",
        "pip install 'moto[server]==5.2.7'",
    ];
    assert_eq!(skipped, expected.map(str::to_owned).into());
}
