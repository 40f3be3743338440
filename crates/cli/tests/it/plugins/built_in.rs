//! LOCAL and POSTGRES inside the binary, with nothing installed.

use crate::common::{Home, finish, text};
use crate::plugins::processes::write_program;
use crate::plugins::real;
use serde_json::json;
use std::fs;
use std::path::PathBuf;

/// Writes `file.json`, a template that creates `hello.txt` in the home directory.
fn write_template(home: &Home) {
    let config = json!({ "Type": "LOCAL", "Root": home.path() });
    let file = json!({ "path": "hello.txt", "content": "Hello" });
    let resources = json!({
        "Disk": { "type": "target", "properties": { "namespace": "LOCAL", "config": config } },
        "Hello": { "type": "LOCAL::FS::File", "target": "Disk", "properties": file },
    });
    home.write("file.json", json!({ "resources": resources }).to_string());
}

#[track_caller]
fn assert_creates_a_file(home: &Home) {
    write_template(home);
    home.deploy("hello", "file.json", &[]);
    assert_eq!(fs::read_to_string(home.path().join("hello.txt")).expect("it was created"), "Hello");
}

fn listed(home: &Home) -> Vec<String> {
    let plugins = home.json(&["plugin", "list", "--json"]);
    let line = |plugin| ["name", "state", "source"].map(|key| text(plugin, key)).join(" ");
    plugins.as_array().expect("a list").iter().map(line).collect()
}

fn directory(home: &Home) -> PathBuf {
    text(&home.json(&["plugin", "info", "local", "--json"]), "directory").into()
}

#[test]
fn they_are_listed_and_cannot_be_uninstalled() {
    let home = Home::empty();
    let list = home.run(&["plugin", "list"]).ok();
    let uninstall = home.run(&["plugin", "uninstall", "local"]).exits(1);
    crate::golden!("built_in_plugins", list.shown() + &uninstall.shown());
    assert!(home.run(&["plugin", "info", "postgres"]).ok().stdout.contains("source       built-in\n"));
    assert!(directory(&home).starts_with(home.path().join(".cache")) && !home.data().exists());
}

#[test]
fn they_run_whatever_the_binary_is_called() {
    assert_creates_a_file(&Home::empty());
    assert_creates_a_file(&Home::called("soat"));
    assert_eq!(
        listed(&Home::called("formae")),
        ["k8s ok built-in", "local ok built-in", "postgres ok built-in"]
    );
}

#[test]
fn concurrent_first_commands_succeed_and_damaged_files_are_rewritten() {
    let home = Home::empty();
    let start = || home.command(&["plugin", "info", "local"]).spawn().expect("it starts");
    for child in [start(), start(), start()] {
        finish(child).ok();
    }
    let module = directory(&home).join("schema/pkl/fs.pkl");
    let original = fs::read(&module).expect("it was written");
    fs::write(&module, "damaged").expect("written");
    assert_eq!(listed(&home), ["k8s ok built-in", "local ok built-in", "postgres ok built-in"]);
    assert_eq!(fs::read(&module).expect("it was rewritten"), original);
}

#[test]
fn they_work_without_a_writable_cache() {
    let home = Home::empty();
    home.write(".cache", "a file");
    assert_eq!(listed(&home), ["k8s ok built-in", "local ok built-in", "postgres ok built-in"]);
}

#[test]
fn an_installed_plugin_with_the_same_name_or_namespace_wins() {
    let home = Home::empty();
    real::install(&home, "local");
    // Its program fails, so only its manifest tells the namespace.
    let other = home.data().join("plugins/pg/v1.0.0");
    fs::create_dir_all(other.join("schema/pkl")).expect("created");
    let manifest = "name = \"pg\"\nversion = \"1.0.0\"\nnamespace = \"Postgres\"\n";
    fs::write(other.join("formae-plugin.pkl"), manifest).expect("written");
    write_program(&other.join("pg"), "#!/bin/sh\nexit 1\n");
    assert_eq!(listed(&home), ["k8s ok built-in", "local ok installed", "pg broken installed"]);
    let removed = home.run(&["plugin", "uninstall", "local"]).ok().stdout;
    assert_eq!(removed, "uninstalled local 0.1.0; the built-in plugin is in use\n");
    assert_eq!(listed(&home), ["k8s ok built-in", "local ok built-in", "pg broken installed"]);
}

#[test]
fn one_can_be_turned_off() {
    let mut home = Home::empty();
    home.set("FORMWORK_PLUGIN_CONFIG", "plugins.json");
    home.write("plugins.json", r#"{"postgres": {"enabled": false}}"#);
    assert_eq!(listed(&home), ["k8s ok built-in", "local ok built-in", "postgres off built-in"]);
}

#[test]
#[cfg(target_os = "linux")]
fn an_agent_starts_them_after_its_binary_was_replaced() {
    use crate::common::wait_for;
    use std::path::Path;
    use std::process::{Command, Stdio};

    let home = Home::empty();
    let programs = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    let binary = programs.path().join("formwork");
    fs::hard_link(Path::new(env!("CARGO_BIN_EXE_formwork")), &binary).expect("linked");
    // With their schemas cached, the agent starts no plugin until it needs one.
    home.run(&["create-memory", "--name", "first"]).ok();
    let mut command = Command::new(&binary);
    command.args(["agent", "start"]).env_clear().env("HOME", home.path()).stderr(Stdio::null());
    let agent = crate::common::Agent::from(command.spawn().expect("it starts"));
    wait_for("the agent", || {
        home.run(&["agent", "status"]).code == Some(0) && home.data().join("agent.sock").exists()
    });
    fs::remove_file(&binary).expect("removed");
    write_program(&binary, "#!/bin/sh\nexit 1\n");
    assert_creates_a_file(&home);
    assert_eq!(home.json(&["agent", "status"])["pid"], agent.pid());
}
