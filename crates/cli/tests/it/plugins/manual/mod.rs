//! Runs the `sh` blocks of the README, the tutorials and the examples, one page after another in one data directory.
//!
//! Each page is one script, which must succeed. A comment on the line before a block changes that:
//!
//! - `<!-- not run: REASON -->` skips the block;
//! - `<!-- exit: N -->` expects that exit code from the block's last command;
//! - `<!-- output -->`, before a block of another language, expects the page's commands to print each of its lines.

use crate::common::{Home, PATIENCE, finish_within};
use crate::plugins::processes::{repository, script, write_program};
use formwork_example_handler::{Options, Service, router};
use formwork_store::testing::TestPostgres;
use formwork_test_server::{RouterServer, free_port};
use std::ffi::OsStr;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The handler's address in the pages. The test listens on a free port instead.
const HANDLER: &str = "127.0.0.1:50480";

/// The server's address in the pages. It is replaced by a free port too.
const SERVER: &str = "127.0.0.1:5047";

/// The AWS emulator's port in its tutorial, which is replaced too.
const EMULATOR_PORT: &str = "5000";

/// Stops what a page has left running, which a failure would otherwise leak.
const CLEAN_UP: &str = "trap 'kill $(jobs -p) 2> /dev/null || true' EXIT";

/// The page that needs the AWS emulator.
const AWS_TUTORIAL: &str = "docs/tutorial/first-provider.md";

/// A page as a script, the lines that it must print, and the commands that it skips.
#[derive(Debug, Default, PartialEq)]
struct Page {
    script: String,
    output: Vec<String>,
    skipped: Vec<String>,
}

fn parse(markdown: &str) -> Page {
    let mut page = Page::default();
    let (mut lines, mut previous) = (markdown.lines(), "");
    while let Some(line) = lines.next() {
        let marker = previous.strip_prefix("<!-- ").and_then(|rest| rest.strip_suffix(" -->"));
        previous = line;
        let Some(language) = line.trim_start().strip_prefix("```") else { continue };
        let block: Vec<&str> = lines.by_ref().take_while(|line| line.trim() != "```").collect();
        let text = block.join("\n");
        match (language, marker.map(|marker| marker.split_once(": ").unwrap_or((marker, "")))) {
            ("sh", None) => _ = writeln!(page.script, "{text}"),
            ("sh", Some(("exit", code))) => {
                let _ = writeln!(page.script, "set +e\n{text}\nstatus=$?\nset -e\ntest $status = {code}");
            }
            ("sh", Some(("not run", reason))) if !reason.is_empty() => {
                page.skipped.extend(block.iter().map(|&line| line.to_owned()));
            }
            ("sh" | "bash" | "shell" | "console", _) => panic!("use `sh` and a known marker for:\n{text}"),
            (_, Some(("output", _))) => page.output.extend(block.iter().map(|line| line.trim().to_owned())),
            _ => {}
        }
    }
    page
}

/// The pages, in the order in which they run.
fn pages() -> Vec<PathBuf> {
    let within = |directory: &str| {
        let entries = fs::read_dir(repository(directory)).expect("it exists");
        let mut paths: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
        paths.sort();
        paths
    };
    let examples = within("examples").into_iter().map(|example| example.join("README.md"));
    let all = [repository("README.md")].into_iter().chain(within("docs/tutorial")).chain(examples);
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

/// Runs a page in a directory, with the programs in `home`. Returns what went wrong.
fn run_page(
    file: &Path,
    home: &Home,
    directory: &Path,
    handler: &str,
    variables: &[(&str, &OsStr)],
) -> Option<String> {
    let page = parse(&fs::read_to_string(file).expect("it is text"));
    let path = format!("{}:{}", home.path().display(), std::env::var("PATH").unwrap_or_default());
    let mut bash = Command::new("bash");
    let script = page.script.replace(HANDLER, handler).replace(SERVER, &format!("127.0.0.1:{}", free_port()));
    let script = if file.ends_with(AWS_TUTORIAL) {
        script.replace(EMULATOR_PORT, &free_port().to_string())
    } else {
        script
    };
    bash.args(["-eux", "-o", "pipefail", "-c", &format!("{CLEAN_UP}\n{script}")]);
    bash.current_dir(directory).env_clear().env("PATH", &path).envs(variables.iter().copied());
    bash.env("HOME", home.path()).env("TMPDIR", home.path());
    bash.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let ran = finish_within(bash.spawn().expect("it starts"), PATIENCE * 4);
    let printed = || ran.stdout.lines().chain(ran.stderr.lines()).map(str::trim);
    let missing: Vec<_> = page.output.iter().filter(|line| !printed().any(|it| it == *line)).collect();
    let has_failed = ran.code != Some(0) || !missing.is_empty();
    has_failed.then(|| format!("{}\nnot printed: {missing:?}\n{}", file.display(), ran.shown()))
}

fn needs_clusters(file: &Path) -> bool {
    file.ends_with("kubernetes.md") || file.ends_with("kubernetes/README.md")
}

/// Runs the pages that need the clusters of a home's kubeconfig. Returns what went wrong.
#[cfg(feature = "kubernetes")]
pub(super) fn run_kubernetes_pages(home: &Home) -> Vec<String> {
    let checkout = home.path().join("checkout");
    check_out(&checkout, HANDLER);
    let pages = pages().into_iter().filter(|file| needs_clusters(file));
    pages.filter_map(|file| run_page(&file, home, &checkout, HANDLER, &[])).collect()
}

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
    let run = |file: &PathBuf| {
        run_page(file, &home, &checkout, &handler, &[("PGHOST", server.directory().as_os_str())])
    };
    let failures: Vec<String> = pages()
        .iter()
        .filter(|file| !needs_clusters(file) && !file.ends_with(AWS_TUTORIAL))
        .filter_map(run)
        .collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
#[cfg(feature = "terraform")]
fn the_aws_tutorial_works_against_the_emulator() {
    use formwork_rig::{Part, Terraform, close_environment, or_skip};
    let Some((terraform, moto)) = or_skip(Terraform::locate()).zip(or_skip(Part::Moto.locate())) else {
        return;
    };
    let home = Home::called("formwork");
    let python = moto.join("bin");
    // No registry can be reached, so the page must find its provider installed.
    let mut add = home.command(&["provider", "add", "hashicorp/aws", "--mirror"]);
    close_environment(&mut add, home.path()).arg(terraform.mirror());
    finish_within(add.spawn().expect("it starts"), PATIENCE).ok();
    let mut closed = Command::new("bash");
    close_environment(&mut closed, home.path());
    closed.env("PATH", format!("{}:{}:/usr/bin:/bin", home.path().display(), python.display()));
    let variables: Vec<_> = closed.get_envs().filter_map(|(name, value)| name.to_str().zip(value)).collect();
    let failure = run_page(&repository(AWS_TUTORIAL), &home, home.path(), HANDLER, &variables);
    assert!(failure.is_none(), "{}", failure.unwrap_or_default());
}

/// They would wait for Cargo's lock, or need a network. The tests of the two packages and `cargo xtask rig` do their work.
#[test]
fn the_tutorials_skip_only_the_commands_that_compile_or_download() {
    let tutorials = pages().into_iter().filter(|file| file.starts_with(repository("docs/tutorial")));
    let skipped: Vec<String> =
        tutorials.flat_map(|file| parse(&fs::read_to_string(file).expect("it is text")).skipped).collect();
    let expected = [
        "cargo run --quiet -p formwork-example-handler -- --control &",
        "kill %cargo",
        "cargo test -p formwork-plugin-notes",
        "cargo build -p formwork-plugin-notes",
        "python3 -m venv moto",
        ". moto/bin/activate",
        "pip install 'moto[server]==5.2.7'",
    ];
    assert_eq!(skipped, expected);
}

#[test]
fn markers_skip_a_block_or_state_its_exit_code_or_output() {
    let page = parse(
        "```sh\none\n```\n<!-- not run: it is slow -->\n```sh\ntwo\n```\n<!-- exit: 3 -->\n```sh\nthree\n```\n\
         ```yaml\nfour\n```\n<!-- output -->\n```text\n  five\n```\n",
    );
    let script = "one\nset +e\nthree\nstatus=$?\nset -e\ntest $status = 3\n".to_owned();
    assert_eq!(page, Page { script, output: vec!["five".to_owned()], skipped: vec!["two".to_owned()] });
}
