//! Go plugins through the binary. The plugin is `sdk/go/acceptance`, built as a user builds one written for formae.

use crate::common::{Home, Ran, finish, wait_for};
use crate::formae::{apply, inventory};
use crate::plugins::processes::repository;
use formwork_rig::has_programs;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

/// Runs a shell script with this process's environment, so that Go finds its caches.
fn shell(directory: &Path, script: &str) -> Ran {
    let mut command = Command::new("/bin/sh");
    command.args(["-ec", script]).current_dir(directory).env("CGO_ENABLED", "0");
    // The modules that the SDK stands in for must never be downloaded.
    command.env("GOPRIVATE", "github.com/platform-engineering-labs").env("GOVCS", "*:off");
    finish(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts")).ok()
}

/// The source of the plugin, built once against the SDK that the binary holds.
fn built() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| {
        let work = Path::new(env!("CARGO_TARGET_TMPDIR")).join("go-acceptance");
        let _ = fs::remove_dir_all(&work);
        fs::create_dir_all(&work).expect("created");
        shell(&work, &format!("cp -R '{}' habits", repository("sdk/go/acceptance").display()));
        let printed =
            Home::new().run(&["plugin", "go-sdk", &work.join("the sdk").display().to_string()]).ok();
        let (_, commands) = printed.stdout.split_once("\n\n").expect("it prints commands");
        let (build, _) = commands.split_once("formwork plugin install").expect("the last one installs");
        shell(&work.join("habits"), &format!("{build}\nmv bin/plugin bin/habits"));
        work.join("habits")
    })
}

/// A home with the plugin installed and a project that imports its schema; `None` without Go.
fn project() -> Option<Home> {
    let source = has_programs(&["go"]).then(built)?.display().to_string();
    let home = Home::new();
    let installed = home.json(&["plugin", "install", &source, "--json"]);
    let directory = installed["directory"].as_str().expect("a path");
    home.write(
        "PklProject",
        format!(
            "amends \"pkl:Project\"\ndependencies {{\n  [\"habits\"] = import(\"{directory}/schema/pkl/PklProject\")\n  \
             [\"formae\"] {{ uri = \"package://hub.platform.engineering/plugins/pkl/schema/pkl/formae/formae@0.82.0\" }}\n}}\n"
        ),
    );
    fs::create_dir(home.path().join("store")).expect("created");
    Some(home)
}

fn declare(home: &Home, resources: &str) {
    let store = home.path().join("store").display().to_string();
    home.write(
        "main.pkl",
        format!(
            "amends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@habits/habits.pkl\"\nforma {{\n  \
             new formae.Stack {{ label = \"site\" }}\n  new formae.Target {{ label = \"here\"; discoverable = true; \
             config = new habits.Config {{ directory = \"{store}\" }} }}\n{resources}}}\n"
        ),
    );
}

/// An item that is named after its habit.
fn item(habit: &str) -> String {
    format!("  new habits.Item {{ label = \"my-{habit}\"; name = \"{habit}\"; habit = \"{habit}\" }}\n")
}

fn stored(home: &Home, file: &str) -> Option<Value> {
    serde_json::from_slice(&fs::read(home.path().join("store").join(file)).ok()?).ok()
}

/// The plugin's log of its calls, limited to the lines with a prefix.
fn calls(home: &Home, prefix: &str) -> Vec<String> {
    let log = fs::read_to_string(home.path().join("store/calls.log")).unwrap_or_default();
    log.lines().filter(|line| line.starts_with(prefix)).map(str::to_owned).collect()
}

fn destroy(home: &Home) -> Ran {
    home.run(&["destroy", "main.pkl", "--yes"])
}

#[test]
fn a_call_of_55_seconds_outlasts_the_pings() {
    let Some(home) = project() else { return };
    declare(&home, &item("slow"));
    apply(&home, &[]).ok();
    assert_eq!(calls(&home, "create"), ["create slow as my-slow"]);
}

#[test]
fn a_plugin_written_for_formae_passes_the_conformance_tests() {
    if has_programs(&["go"]) {
        let source = built().display().to_string();
        Home::new().run(&["plugin", "verify-schema", &source]).ok();
        let report = Home::new().run(&["plugin", "test", &source]).ok().stdout;
        assert!(report.contains(" 0 failed"), "{report}");
    }
}

#[test]
fn resources_with_each_habit_are_applied_updated_and_destroyed() {
    let Some(home) = project() else { return };
    let retried = ["NotFound", "Throttling", "ResourceConflict", "NotStabilized", "conflict-later"];
    let items: String = retried.into_iter().chain(["no-request-id", "flaky-delete"]).map(item).collect();
    let resources = |text: &str| {
        format!(
            "{items}  local bare = {}  bare\n  new habits.Item {{ label = \"user\"; name = \"user\"; text = {text} }}\n  \
             new habits.Login {{ label = \"login\"; name = \"login\"; item = bare.res.name; password = \"canary-password\" }}\n",
            item("no-properties")
        )
    };
    declare(&home, &resources("bare.res.serial"));
    apply(&home, &[]).ok();
    for habit in retried {
        assert_eq!(calls(&home, &format!("create {habit} ")).len(), 2, "{habit}");
    }
    assert_eq!(stored(&home, "user.Item").expect("created")["text"], "serial-no-properties");
    assert_eq!(stored(&home, "login.Login").expect("created")["password"], "canary-password");
    let before = calls(&home, "");
    apply(&home, &[]).ok();
    assert_eq!(calls(&home, ""), before, "the second plan is empty");
    assert!(!inventory(&home, "resources").to_string().contains("canary"));
    shell(&home.data(), "! grep -rq canary-password .");

    declare(&home, &resources("\"new\""));
    apply(&home, &[]).ok();
    let updates = calls(&home, "update");
    let patch: Value =
        serde_json::from_str(&updates.concat().replace("update user with ", "")).expect("one patch");
    assert_eq!(patch, json!([{ "op": "replace", "path": "/text", "value": "new" }]));

    destroy(&home).ok();
    assert_eq!(calls(&home, "delete flaky-delete").len(), 2);
    assert_eq!(
        fs::read_dir(home.path().join("store")).expect("it is there").count(),
        1,
        "only the log is left"
    );
}

#[test]
fn discovery_uses_the_plugins_filters_labels_and_list_parameters() {
    let Some(home) = project() else { return };
    declare(&home, &item("plain"));
    apply(&home, &[]).ok();
    home.write("store/system.Item", r#"{"name": "system"}"#);
    home.write("store/theirs.Item", r#"{"name": "theirs"}"#);
    home.write("store/guest.Login", r#"{"name": "guest", "item": "theirs"}"#);
    home.run(&["discover"]).ok();
    let found =
        home.json(&["inventory", "resources", "--query", "managed:false", "--output-consumer", "machine"]);
    let mut labels: Vec<_> =
        found.as_array().expect("a list").iter().map(|resource| resource["Label"].as_str()).collect();
    labels.sort_unstable();
    assert_eq!(labels, [Some("guest"), Some("theirs")], "{found}");
}

#[test]
fn a_go_error_is_a_final_failure_that_does_not_block_the_stack() {
    let Some(home) = project() else { return };
    declare(&home, &item("go-error"));
    let failed = apply(&home, &[]).exits(1).stderr;
    assert!(failed.contains("the provider refuses this item"), "{failed}");
    assert_eq!(calls(&home, "create").len(), 1);
    declare(&home, &item("plain"));
    apply(&home, &[]).ok();
}

#[test]
fn a_create_that_may_have_had_an_effect_is_not_sent_again() {
    let Some(home) = project() else { return };
    declare(&home, &["NetworkFailure", "panic", "nil"].map(item).concat());
    let failed = apply(&home, &[]).exits(1).stderr;
    for part in
        ["the provider returned NetworkFailure", "panicked", "neither a result nor an error", "--discard"]
    {
        assert!(failed.contains(part), "{part}: {failed}");
    }
    assert_eq!(calls(&home, "create").len(), 3);
}

#[test]
fn an_object_that_already_existed_outlives_rollback_and_destroy() {
    let Some(home) = project() else { return };
    home.write("store/exists-later.Item", r#"{"name": "exists-later", "text": "theirs"}"#);
    declare(&home, &(item("plain") + &item("exists-later")));
    let failed = apply(&home, &["--on-failure", "rollback"]).exits(1).stderr;
    assert!(failed.contains("AlreadyExists"), "{failed}");
    apply(&home, &[]).exits(1);
    destroy(&home).ok();
    assert!(calls(&home, "delete exists-later").is_empty());
    assert_eq!(stored(&home, "exists-later.Item").expect("it is still there")["text"], "theirs");
    assert_eq!(stored(&home, "plain.Item"), None);
}

#[test]
fn no_process_outlives_a_killed_host() {
    let Some(home) = project() else { return };
    declare(&home, &item("child"));
    let mut host =
        home.command(&["apply", "main.pkl", "--mode", "reconcile", "--yes"]).spawn().expect("it starts");
    wait_for("the plugin to start its child", || !calls(&home, "processes").is_empty());
    let processes = calls(&home, "processes").concat();
    let running = || {
        let states =
            processes.split(' ').filter_map(|pid| fs::read_to_string(format!("/proc/{pid}/stat")).ok());
        states.filter(|state| !state.contains(") Z ")).count()
    };
    assert_eq!(running(), 2);
    host.kill().expect("it can be killed");
    host.wait().expect("it ends");
    wait_for("the plugin and its child to end", || running() == 0);
}

#[test]
fn the_operator_limits_attempts_and_polls() {
    let Some(mut home) = project() else { return };
    home.set("FORMWORK_PLUGIN_CONFIG", "plugins.json");
    home.write("plugins.json", r#"{"habits": {"maxAttempts": 2, "pollTimeout": 1}}"#);
    declare(&home, &["never-stable", "never-done"].map(item).concat());
    let failed = apply(&home, &[]).exits(1).stderr;
    assert!(failed.contains("did not finish in time"), "{failed}");
    assert_eq!(calls(&home, "create never-stable").len(), 2);
}

#[test]
fn settings_reach_configure() {
    let Some(mut home) = project() else { return };
    home.set("FORMWORK_PLUGIN_CONFIG", "plugins.json");
    for limit in [7, 8] {
        home.write("plugins.json", json!({ "habits": { "settings": { "rateLimit": limit } } }).to_string());
        assert_eq!(home.json(&["plugin", "info", "habits", "--json"])["max_requests_per_second"], limit);
    }
    home.write("plugins.json", r#"{"habits": {"settings": {"rateLimit": "fast"}}}"#);
    let shown = home.run(&["plugin", "info", "habits"]).exits(1).stdout;
    assert!(shown.contains("the plugin rejected its settings"), "{shown}");
}

#[test]
fn a_new_go_plugin_builds_with_only_the_binary_and_passes_its_tests() {
    let home = Home::new();
    crate::golden!(
        "plugin_init_go",
        home.run(&["plugin", "init", "my-cloud", "--language", "go"]).ok().stdout
    );
    home.run(&["plugin", "go-sdk", "my-cloud/third_party/formwork-sdk"]).ok();
    let occupied = home.run(&["plugin", "go-sdk", "my-cloud"]).exits(1).stderr;
    assert!(occupied.contains("does not hold this version of the Go SDK"), "{occupied}");
    if has_programs(&["go"]) {
        shell(&home.path().join("my-cloud"), "test -z \"$(gofmt -l .)\"; go build -o bin/my-cloud");
        home.run(&["plugin", "test", "my-cloud"]).ok();
    }
}
