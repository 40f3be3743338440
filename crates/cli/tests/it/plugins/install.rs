//! `plugin install`, `plugin uninstall`, and the settings of a Rust plugin.

use crate::common::Home;
use crate::plugins::processes::{repository, script, write_program};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;

/// The tutorial's plugin, which does not start unless its settings are numbers.
#[test]
#[ignore = "it is the process of a plugin, which the other tests start"]
fn process() {
    if let Err(error) = formwork_plugin::settings::<BTreeMap<String, u32>>() {
        eprintln!("ERROR {error}");
        std::process::exit(1);
    }
    let about = formwork_plugin::About { name: "notes", version: "" };
    let _ = formwork_plugin::run(about, formwork_plugin_notes::NotesPlugin);
}

/// A home with the source of a plugin in `notes`, and its program.
fn home() -> Home {
    let home = Home::new();
    home.run(&["plugin", "init", "notes"]).ok();
    let program = script("notes").replace("processes::notes", "install::process");
    write_program(&home.path().join("program"), &program);
    home
}

const INSTALL: [&str; 5] = ["plugin", "install", "notes", "--program", "program"];

fn listed(home: &Home) -> Vec<String> {
    let plugins = home.json(&["plugin", "list", "--output-consumer", "machine"]);
    let line =
        |plugin: &serde_json::Value| format!("{} {}", plugin["version"], plugin["state"]).replace('"', "");
    plugins
        .as_array()
        .expect("a list")
        .iter()
        .filter(|plugin| plugin["source"] == "installed")
        .map(line)
        .collect()
}

#[test]
fn versions_are_installed_and_uninstalled() {
    let home = home();
    let manifest = fs::read_to_string(home.path().join("notes/formae-plugin.pkl")).expect("it is there");
    let mut shown = vec![home.run(&INSTALL[..3]).exits(1).shown()];
    home.write("notes/formae-plugin.pkl", manifest.replace("0.1.0", "0.2.0"));
    shown.push(home.run(&INSTALL).ok().shown());
    home.write("notes/formae-plugin.pkl", &manifest);
    shown.push(home.run(&INSTALL).ok().shown());
    assert_eq!(listed(&home), ["0.2.0 ok"]);
    shown.push(home.run(&["plugin", "uninstall", "notes@3.0.0"]).exits(1).shown());
    shown.push(home.run(&["plugin", "uninstall", "notes@0.2.0"]).ok().shown());
    assert_eq!(listed(&home), ["0.1.0 ok"]);
    let removed = home.json(&["plugin", "uninstall", "notes", "--json"]);
    assert_eq!(removed, json!({ "name": "notes", "removed": ["0.1.0"], "remaining": [] }));
    shown.push(home.run(&["plugin", "uninstall", "notes"]).exits(1).shown());
    assert_eq!(fs::read_dir(home.data().join("plugins")).expect("it is there").count(), 0);
    crate::golden!("plugin_install", shown.concat());
}

#[test]
fn a_plugin_that_does_not_work_does_not_replace_one_that_does() {
    let home = home();
    home.run(&INSTALL).ok();
    write_program(&home.path().join("program"), "#!/bin/sh\necho 'not a plugin' >&2\nexit 3\n");
    let refused = home.run(&INSTALL).exits(1).stderr;
    for part in ["was not installed", "not a plugin", "--no-verify"] {
        assert!(refused.contains(part), "{refused}");
    }
    assert_eq!(listed(&home), ["0.1.0 ok"]);
    home.run(&[&INSTALL[..], &["--no-verify"]].concat()).ok();
    assert_eq!(listed(&home), ["0.1.0 broken"]);
}

#[test]
fn an_entry_for_a_plugin_that_is_not_installed_is_a_warning() {
    let mut home = home();
    home.run(&INSTALL).ok();
    home.set("FORMWORK_PLUGIN_CONFIG", "plugins.json");
    home.write("plugins.json", r#"{"notes": {}, "notse": {}}"#);
    assert_eq!(
        home.run(&["plugin", "list"]).ok().stderr,
        "warning: `plugins.json` has an entry for `notse`, which is not installed: did you mean `notes`?\n"
    );
}

#[test]
fn a_rust_plugin_reads_its_settings_and_is_asked_again_when_they_change() {
    let mut home = home();
    home.set("FORMWORK_PLUGIN_CONFIG", "plugins.json");
    home.write("plugins.json", r#"{"notes": {"settings": {"size": 1}}}"#);
    let source = repository("examples/plugin-tutorial").display().to_string();
    home.run(&["plugin", "install", &source, "--program", "program"]).ok();
    assert_eq!(listed(&home), ["0.1.0 ok"]);
    home.write("plugins.json", r#"{"notes": {"settings": {"size": true}}}"#);
    let shown = home.run(&["plugin", "info", "notes"]).exits(1).stdout;
    assert!(shown.contains("`settings` in `plugins.json` are invalid: invalid type: boolean"), "{shown}");
}
