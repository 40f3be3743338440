//! Plugins that are tried out: the real ones pass, and a broken one fails at what is broken.

use crate::common::{Home, Ran, finish, signal, wait_for};
use crate::plugins::processes::{BUCKET, SCHEMA, repository, script, script_with_deadline, write_program};
use formwork_plugin_fake_cloud::{FakeCloud, Kind, Rule};
use formwork_rig::TestPostgres;
use rustix::process::Signal;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

/// A home with room for sockets.
fn home() -> Home {
    let mut home = Home::new();
    home.set("TMPDIR", home.path().display().to_string());
    home.set("FORMWORK_LOG", "error");
    home
}

/// Tries a plugin of this repository, whose process is this program.
fn try_out(home: &Home, source: &str, name: &str, more: &[&str]) -> Ran {
    let program = home.path().join(name);
    write_program(&program, &script(name));
    let source = repository(source).display().to_string();
    let program = program.display().to_string();
    home.run(&[&["plugin", "test", &source, "--program", &program], more].concat())
}

/// The names of the contracts and phases that failed in a report.
fn broken(report: &Value) -> BTreeSet<String> {
    let contracts = report["contracts"].as_array().expect("a list").iter();
    let scenarios = report["scenarios"].as_array().expect("a list").iter();
    let phases = scenarios.flat_map(|scenario| scenario["phases"].as_array().expect("a list"));
    let names =
        contracts.map(|finding| (finding, "contract")).chain(phases.map(|finding| (finding, "phase")));
    names
        .filter(|(finding, _)| finding["verdict"] == "broken")
        .map(|(finding, key)| finding[key].as_str().expect("a name").to_owned())
        .collect()
}

/// The types of which at least one contract was kept.
fn tried(report: &Value) -> BTreeSet<&str> {
    let kept =
        report["contracts"].as_array().expect("a list").iter().filter(|finding| finding["verdict"] == "kept");
    kept.map(|finding| finding["type"].as_str().expect("a type")).collect()
}

/// A report's verdicts on a contract, by type.
fn verdicts<'r>(report: &'r Value, contract: &str) -> Vec<(&'r str, &'r str)> {
    let found = report["contracts"]
        .as_array()
        .expect("a list")
        .iter()
        .filter(|finding| finding["contract"] == contract);
    let text = |value: &'r Value| value.as_str().expect("a text");
    found.map(|finding| (text(&finding["type"]), text(&finding["verdict"]))).collect()
}

const SECRECY: &str = "secrets-are-not-written";

#[test]
fn the_plugin_of_the_tutorial_passes() {
    let home = home();
    let ran = try_out(&home, "examples/plugin-tutorial", "notes", &[]).ok();
    insta::assert_snapshot!("plugin_test", ran.stdout);
}

#[test]
fn the_local_plugin_passes() {
    let home = home();
    let report = try_out(&home, "plugins/local", "local", &["--json"]);
    assert_eq!(report.code, Some(0), "{}\n{}", report.stdout, report.stderr);
    let report = report.json();
    assert_eq!(tried(&report).len(), 7, "{report:#}");
    assert!(verdicts(&report, SECRECY).contains(&("LOCAL::FS::File", "kept")), "{report:#}");
    assert_eq!(report["untried"], serde_json::json!([]));
}

#[test]
fn the_postgres_plugin_passes() {
    if TestPostgres::shared().is_none() {
        return;
    }
    // One of its own: what other tests make on the shared one would be found, too.
    let server = TestPostgres::start_copy().expect("it starts");
    let home = home();
    let host = format!("Host={}", server.directory().display());
    let report = try_out(&home, "plugins/postgres", "postgres", &["--value", &host, "--json"]);
    assert_eq!(report.code, Some(0), "{}\n{}", report.stdout, report.stderr);
    let report = report.json();
    assert_eq!(tried(&report).len(), 10, "{report:#}");
    let secrecy = verdicts(&report, SECRECY);
    // All of them are told the password of the server's user.
    assert!(secrecy.len() == 10 && secrecy.iter().all(|(_, verdict)| *verdict == "kept"), "{report:#}");
}

const MANIFEST: &str = "amends \"@formae/plugin-manifest.pkl\"\nname = \"fake\"\nversion = \"0.1.0\"\n\
    namespace = \"FAKE\"\nlicense = \"MIT\"\nminFormaeVersion = \"0.80.0\"\n";

const SCENARIO: &str = r"
resources:
  Here: { type: target, properties: { namespace: FAKE, config: { region: here } } }
  One:
    type: FAKE::Storage::Bucket
    target: Here
    properties: { name: one, size: SIZE, password: hush }
";

/// The source of a plugin for a cloud.
fn source(home: &Home) -> FakeCloud {
    let cloud = FakeCloud::open(&home.path().join("cloud"));
    cloud.accept_any_type(true);
    cloud.define(Kind::new(BUCKET).write_only(&["password"]));
    let place = home.path().join("source");
    fs::create_dir_all(place.join("schema/pkl")).expect("made");
    fs::create_dir_all(place.join("scenarios")).expect("made");
    fs::write(place.join("formae-plugin.pkl"), MANIFEST).expect("written");
    fs::write(place.join("schema/pkl/storage.pkl"), SCHEMA).expect("written");
    for (file, size) in [("bucket.yaml", "1"), ("bucket-update.yaml", "2")] {
        fs::write(place.join("scenarios").join(file), SCENARIO.replace("SIZE", size)).expect("written");
    }
    write_program(&place.join("fake"), &script("fake"));
    cloud
}

/// Loses every answer. Formwork then waits for the call's deadline, so that is made short.
fn drop_answers(home: &Home, cloud: &FakeCloud) {
    write_program(&home.path().join("source/fake"), &script_with_deadline("fake", 2_000));
    cloud.script(Rule::any().drop_answer());
}

fn try_source(home: &Home, more: &[&str]) -> Ran {
    let directory = home.path().join("cloud").display().to_string();
    let arguments = ["plugin", "test", "source", "--env", "FAKE_CLOUD", "--json"];
    home.run_with(&[&arguments, more].concat(), &[("FAKE_CLOUD", &directory)])
}

#[test]
fn a_broken_plugin_fails_at_what_is_broken() {
    let home = home();
    let cloud = source(&home);
    let sound = try_source(&home, &[]).exits(1).json();
    // The cloud takes objects of any type.
    assert_eq!(broken(&sound), BTreeSet::from(["unknown-type-fails".to_owned()]), "{sound:#}");
    cloud.define(Kind::new(BUCKET));
    let shown = try_source(&home, &[]).exits(1).json();
    assert_eq!(
        broken(&shown),
        // A plugin that always returns the password also returns it when asked to redact.
        ["redacts-when-asked", "unknown-type-fails", "write-only-stays-away"].map(str::to_owned).into(),
        "{shown:#}"
    );
    assert_eq!(shown["passed"], false);
}

/// An installed version comes without scenarios: it is usable, and no more can be told.
#[test]
fn without_scenarios_it_is_told_what_was_not_tried() {
    let home = home();
    let _cloud = source(&home);
    fs::remove_dir_all(home.path().join("source/scenarios")).expect("removed");
    let report = try_source(&home, &[]).ok().json();
    assert_eq!((&report["passed"], &report["untried"]), (&true.into(), &serde_json::json!([BUCKET])));
    let directory = home.path().join("cloud").display().to_string();
    let line = ["plugin", "test", "source", "--env", "FAKE_CLOUD"];
    let told = home.run_with(&line, &[("FAKE_CLOUD", &directory)]).ok().stdout;
    assert!(told.contains("passed: 1 passed, 0 failed, 1 skipped"), "{told}");
    assert!(told.contains("--scenarios DIR"), "{told}");
}

#[test]
fn a_plugin_that_writes_secrets_fails_at_that_alone() {
    let home = home();
    let cloud = source(&home);
    cloud.accept_any_type(false);
    let silent = try_source(&home, &[]).ok().json();
    assert_eq!(verdicts(&silent, SECRECY), [(BUCKET, "kept")], "{silent:#}");
    write_program(&home.path().join("source/fake"), &script("talkative"));
    let ran = try_source(&home, &[]).exits(1);
    assert!(!ran.stderr.contains("Canary"), "{}", ran.stderr);
    let report = ran.json();
    assert_eq!(broken(&report), BTreeSet::from([SECRECY.to_owned()]), "{report:#}");
    let told = report.to_string();
    assert!(told.contains("DEBUG create") && told.contains("(secret)"), "{told}");
    assert!(!told.contains("Canary"), "{told}");
}

#[test]
fn a_plugin_that_hangs_does_not_keep_the_trial() {
    let home = home();
    let cloud = source(&home);
    drop_answers(&home, &cloud);
    let began = Instant::now();
    let report = try_source(&home, &["--timeout", "5s"]).exits(1).json();
    assert!(began.elapsed() < Duration::from_secs(120), "{:?}", began.elapsed());
    assert_eq!(report["passed"], false);
    assert!(report["overdue_seconds"] == 5 || !broken(&report).is_empty(), "{report:#}");
    assert!(!home.run(&["plugin", "list"]).ok().stdout.contains("fake"), "nothing was installed");
}

/// The directories for plugins that are tried.
fn scratch(home: &Home) -> Vec<String> {
    let entries = fs::read_dir(home.path()).expect("it is there");
    let names = entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
    names.filter(|name| name.starts_with("formwork-") || name.starts_with(".tmp")).collect()
}

#[test]
fn a_trial_that_is_stopped_leaves_no_directories() {
    for stop in [Signal::TERM, Signal::INT] {
        let home = home();
        let cloud = source(&home);
        drop_answers(&home, &cloud);
        let directory = home.path().join("cloud").display().to_string();
        let mut command = home.command(&["plugin", "test", "source", "--env", "FAKE_CLOUD"]);
        let child = command.env("FAKE_CLOUD", directory).spawn().expect("it starts");
        wait_for("a call", || !cloud.snapshot().log.is_empty());
        assert!(
            scratch(&home).iter().any(|name| name.starts_with("formwork-plugin-")),
            "{:?}",
            scratch(&home)
        );
        signal(&child, stop);
        let ran = finish(child).exits(130);
        assert!(ran.stderr.contains("interrupted: objects that the plugin created"), "{}", ran.stderr);
        assert_eq!(scratch(&home), Vec::<String>::new(), "{stop:?}");
    }
}

#[test]
fn what_cannot_be_tried_is_told() {
    let home = home();
    let _cloud = source(&home);
    let program = home.path().join("source/fake");
    write_program(&program, "#!/bin/sh\necho 'ERROR no license' >&2\nexit 3\n");
    let ran = try_source(&home, &[]).exits(1);
    for part in ["the plugin `fake` cannot be used", "exit status: 3", "no license"] {
        assert!(ran.stderr.contains(part), "{part}\n{}", ran.stderr);
    }
    fs::remove_file(&program).expect("removed");
    let ran = try_source(&home, &[]).exits(1);
    assert!(ran.stderr.contains("the executable `fake` of the plugin"), "{}", ran.stderr);
    assert!(ran.stderr.contains("cargo build"), "{}", ran.stderr);
    write_program(&program, &script("fake"));
    fs::write(
        home.path().join("source/scenarios/odd.yaml"),
        SCENARIO.replace("{ name: one", "{ name: { param: P }"),
    )
    .expect("written");
    let private = home.run(&["plugin", "test", "source", "--env", "FORMWORK_INSTANCE_KEY"]).exits(1);
    assert!(!private.stderr.is_empty());
    fs::remove_dir_all(home.path().join("source/scenarios")).expect("removed");
    let ran = try_source(&home, &["--scenarios", "source/scenarios"]).exits(1);
    assert!(ran.stderr.contains("cannot find the plugin's scenarios"), "{}", ran.stderr);
    home.run(&["plugin", "test", "source", "--timeout", "0"]).exits(2);
}
