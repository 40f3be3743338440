//! A module of our own, run by the real `tofu` and `terraform`: its life cycle, its safeguards, and killed runs.

mod addresses;
mod calls;
mod confinement;
mod export;
mod logs;
mod losses;
mod merges;
mod objects;
mod present_code;
mod remote_state;
mod roots;
mod rotations;
mod selections;
mod sent_code;
mod terraform_json;
mod unsaved;

use super::bridged::Life;
use formwork_rig::{Program, Project, Terraform, or_skip};
use formwork_sandbox::Kernel;
use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/site.pkl"
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"

local name = new file.File { label = "name"; filename = "name.txt"; content = "Shop" }
local web = new site.Module {
  label = "web"
  title = name.res.content
  token = "open sesame"
  pages { ["index"] = "Costs ${price}" }
}

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  name
  web
  new file.File { label = "link"; filename = "link.txt"; content = web.res.index }
  new file.File { label = "key"; filename = "key.txt"; content = web.res.key }
}
"#;

fn site() -> Option<Life> {
    site_in(Program::OpenTofu)
}

fn site_in(program: Program) -> Option<Life> {
    with_module_in(program, include_str!("site.tf"), FORMA)
}

fn with_module(module: &str, forma: &str) -> Option<Life> {
    with_module_in(Program::OpenTofu, module, forma)
}

fn with_module_in(program: Program, module: &str, forma: &str) -> Option<Life> {
    with_providers(program, &["local", "random"], module, forma)
}

fn with_providers(program: Program, providers: &[&str], module: &str, forma: &str) -> Option<Life> {
    let program = or_skip(Terraform::preferring(program))?.program().display().to_string();
    let formwork = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let project = or_skip(Project::new(formwork, providers, &[("FORMWORK_TERRAFORM", program)]))?;
    fs::create_dir(project.directory().join("site")).expect("created");
    fs::write(project.directory().join("site/main.tf"), module).expect("written");
    project.declare(forma).expect("written");
    let life = Life(project);
    life.run(0, "module add ./site");
    Some(life)
}

/// A forma that calls the module without inputs.
const PLAIN_CALL: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/site.pkl"
import "@tflocal/tflocal.pkl"

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  new site.Module { label = "web" }
}
"#;

/// The kernel as the servers of a test use it; `None` if it accepts no sent code.
fn confining_kernel() -> Option<Kernel> {
    let limit = std::env::var("FORMWORK_TEST_LANDLOCK").ok().and_then(|version| version.parse().ok());
    let kernel = Kernel::detect().ok().map(|kernel| kernel.limited_to(limit));
    let kernel = kernel.filter(|kernel| kernel.confines_strictly());
    if kernel.is_none() {
        eprintln!("skipped: it needs Landlock 3 (Linux 6.2)");
    }
    kernel
}

#[track_caller]
fn fails(life: &Life, line: &str, expected: &str) {
    let ran = life.0.command(line).output().expect("it runs");
    let said = String::from_utf8_lossy(&ran.stderr);
    assert!(!ran.status.success() && said.contains(expected), "{said}");
}

#[test]
fn a_module_goes_through_its_life_with_opentofu() {
    a_module_is_planned_applied_guarded_and_destroyed(Program::OpenTofu);
}

#[test]
fn a_module_goes_through_its_life_with_terraform() {
    a_module_is_planned_applied_guarded_and_destroyed(Program::Terraform);
}

fn a_module_is_planned_applied_guarded_and_destroyed(program: Program) {
    let Some(life) = site_in(program) else { return };
    let said = life.apply("in modules: 4 to create");
    let key = life.read("key.txt").expect("the file");
    assert_eq!(life.read("public/index.txt").as_deref(), Some("Shop: Costs ${price}"));
    assert_eq!((life.read("link.txt").as_deref(), key.len()), (Some("public/index.txt"), 20));
    for secret in [key.as_str(), "open sesame", "b3BlbiBzZXNhbWU="] {
        assert!(!said.contains(secret) && !life.stores(secret), "{secret}: {said}");
    }

    life.edit(r#"["index"] = "Costs ${price}""#, r#"["index"] = "Free""#);
    let plan = life.run(0, "plan");
    let lines: Vec<&str> = plan.lines().filter(|line| !line.contains("plan hash")).collect();
    insta::assert_snapshot!("a_module_is_planned_applied_guarded_and_destroyed", lines.join("\n"));
    life.edit(r#"label = "web""#, r#"label = "web"; formwork { protect = true }"#);
    fails(
        &life,
        "plan",
        r#"is protected, and its module would delete or replace `local_file.page["index"]`"#,
    );
    life.edit("; formwork { protect = true }", "");

    let create_first = r#"label = "web"; replaceOrder = "createFirst""#;
    life.edit(r#"label = "web""#, create_first);
    fails(&life, "plan --replace web", "its replacement first creates the same object");
    life.edit(create_first, r#"label = "web""#);

    // Without an alias, the old call's delete would remove the new one's files.
    life.edit(r#"label = "web""#, r#"label = "www""#);
    fails(&life, "plan", r#"set `alias = "web"`"#);
    life.edit(r#"label = "www""#, r#"label = "www"; alias = "web""#);
    life.run(0, "apply --yes");
    assert_eq!(
        (life.read("public/index.txt").as_deref(), life.read("key.txt")),
        (Some("Shop: Free"), Some(key))
    );

    fs::remove_file(life.0.directory().join("public/index.txt")).expect("removed");
    assert!(life.run(3, "apply --yes").contains(r#"local_file.page["index"]"#));
    life.run(0, "destroy --yes");
    assert_eq!((life.read("token.txt"), life.0.processes()), (None, Vec::new()));
}

#[test]
fn a_plan_file_is_refused_if_the_module_would_do_more() {
    let Some(life) = site_in(Program::Terraform) else { return };
    life.run(0, "apply --yes");
    life.edit("pages { ", r#"pages { ["about"] = "Us"; "#);
    life.run(0, "plan --out saved.plan");
    fs::remove_file(life.0.directory().join("token.txt")).expect("removed");
    fails(
        &life,
        "apply --plan saved.plan --yes",
        "would now create `local_file.token`, which the plan did not show",
    );
    assert_eq!(life.read("public/about.txt"), None);
}

#[test]
fn a_run_is_recovered_with_opentofu() {
    a_failed_run_is_continued_and_a_killed_host_loses_nothing(Program::OpenTofu);
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_run_is_recovered_with_terraform() {
    a_failed_run_is_continued_and_a_killed_host_loses_nothing(Program::Terraform);
}

fn a_failed_run_is_continued_and_a_killed_host_loses_nothing(program: Program) {
    let Some(life) = site_in(program) else { return };
    life.edit(r#"token = "open sesame""#, r#"then = "exit 7""#);
    fails(&life, "apply --yes", "exit status 7");
    assert!(life.read("public/index.txt").is_some());

    life.edit("exit 7", "touch started; until test -e go; do sleep 0.1; done");
    let mut command = life.0.command("apply --yes");
    let mut apply = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts");
    let deadline = Instant::now() + Duration::from_secs(300);
    while life.read("started").is_none() {
        assert!(Instant::now() < deadline && apply.try_wait().expect("a status").is_none());
        std::thread::sleep(Duration::from_millis(50));
    }
    apply.kill().expect("killed");
    apply.wait().expect("it ends");
    fs::write(life.0.directory().join("go"), "").expect("written");
    life.0.expect_no_process().expect("the run ends");

    fs::remove_file(life.0.directory().join("started")).expect("removed");
    let said = life.apply("");
    assert!(!said.contains("in modules") && life.read("started").is_none(), "{said}");
}

#[test]
fn the_unsaved_objects_of_a_killed_run_need_a_decision() {
    let Some(life) = site() else { return };
    // The provisioner's parent is the program, which saves only every 20 seconds and may not have by then.
    life.edit(r#"token = "open sesame""#, r#"then = "kill -s KILL $PPID""#);
    let said = life.run(1, "apply --yes");
    life.edit(r#"then = "kill -s KILL $PPID""#, "");
    if said.contains("without saving them") {
        fails(&life, "apply --yes", "`--discard web`");
        life.run(0, "apply --yes --discard web");
    } else {
        life.run(0, "apply --yes");
    }
    assert_eq!(
        (life.read("link.txt").as_deref(), life.0.processes()),
        (Some("public/index.txt"), Vec::new())
    );
}

#[test]
fn parallelism_bounds_the_calls_inside_modules_and_across_them() {
    // A command fails if another runs at the same time.
    let module = r#"resource "terraform_data" "alone" {
  count = 3
  provisioner "local-exec" {
    command     = "mkdir held && sleep 0.1 && rmdir held"
    working_dir = path.cwd
  }
}
"#;
    let forma = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/site.pkl"
import "@tflocal/tflocal.pkl"

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  new site.Module { label = "one" }
  new site.Module { label = "two" }
}
"#;
    let Some(life) = with_module(module, forma) else { return };
    let said = life.run(0, "apply --yes --parallelism 1");
    assert!(said.contains("in modules: 6 to create"), "{said}");
}

#[test]
fn a_modules_missing_file_is_drift_only_in_the_checkout_that_had_it() {
    let module = "resource \"local_file\" \"page\" {\n  filename = \"page.txt\"\n  content = \"page\"\n}\n";
    let imports = FORMA.split("local name").next().expect("the imports");
    let forma = format!(
        "{imports}forma {{\nnew formae.Stack {{ label = \"s\" }}\n\
         new formae.Target {{ label = \"disk\"; config = new tflocal.Config {{}} }}\nnew site.Module {{ label = \"web\" }}\n}}"
    );
    let Some(life) = with_module(module, &forma) else { return };
    life.run(0, "apply --yes");
    super::local_files::check_out_again(&life);
    life.run(0, "apply --yes");
    fs::remove_file(life.0.directory().join("page.txt")).expect("it was written again");
    life.run(0, "apply --yes --on-drift keep");
    life.run(3, "apply --yes");
}

#[test]
fn the_log_of_providers_and_modules_goes_only_to_its_own_file() {
    let module =
        "resource \"local_file\" \"page\" {\n  filename = \"${path.module}/a\"\n  content = \"a\"\n}\n";
    let Some(life) = with_providers(Program::OpenTofu, &["local"], module, PLAIN_CALL) else { return };
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("providers.log");
    let mut plan = life.0.command("plan");
    plan.env("FORMWORK_LOG", "debug")
        .env("FORMWORK_PROVIDER_LOG", &file)
        .env("FORMWORK_PROVIDER_LOG_LEVEL", "trace");
    let ran = plan.output().expect("it runs");
    let own = String::from_utf8_lossy(&ran.stderr);
    assert!(ran.status.success(), "{own}");
    let theirs = fs::read_to_string(file).expect("it is written");
    assert!(theirs.contains("module: ") && theirs.contains("tf_rpc"), "{theirs}");
    assert!(!own.contains("tf_rpc"), "{own}");
    // These come from the plugin's process.
    assert!(own.contains("ran a module") && own.contains("formwork::inference: a module may use"), "{own}");
}
