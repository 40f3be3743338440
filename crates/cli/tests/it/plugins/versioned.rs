//! End-to-end tests of API schema versions, using `examples/versioned-plugin`.

use crate::common::{Home, Ran};
use crate::formae::round_trips::assert_unchanged;
use crate::plugins::processes::repository;
use crate::plugins::real::install_from;
use formwork_forma::Schemas as _;
use formwork_forma::versions::Narrowing;
use formwork_plugin_host::{HostOptions, SchemaPackages};
use formwork_plugin_queues::{QUEUE, SUPPORTED};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

fn example(path: &str) -> String {
    repository(&format!("examples/versioned-plugin/{path}")).display().to_string()
}

/// A home with the plugin, and a broker of each version.
fn home() -> Home {
    let mut home = Home::new();
    home.set("TMPDIR", home.path().display().to_string());
    home.set("FORMWORK_LOG", "warn");
    install_from(&home, example("").as_ref(), "queues");
    for api in &SUPPORTED {
        fs::create_dir(home.path().join(api.version)).expect("made");
    }
    home
}

fn installed(home: &Home) -> PathBuf {
    home.data().join("plugins/queues/v0.1.0/schema/pkl")
}

/// Applies the example of a version.
fn apply(home: &Home, version: &str) {
    let forma = example(&format!("formae/{version}.pkl"));
    let broker = home.path().join(version);
    home.run(&["apply", &forma, "--mode", "reconcile", "--yes", "--directory", &broker.to_string_lossy()])
        .ok();
}

fn read(home: &Home, file: &str) -> String {
    fs::read_to_string(home.path().join(file)).expect("it is there")
}

fn imports(forma: &str) -> Vec<&str> {
    forma.lines().filter_map(|line| line.strip_prefix("import \"@queues/")).collect()
}

fn told(ran: &Ran) -> String {
    ran.stderr.replace(&example(""), "<example>")
}

#[test]
fn checklist_2_3_and_6_the_schema_has_a_tree_for_each_version_that_the_program_speaks() {
    let home = home();
    home.run(&["plugin", "verify-schema", &example("")]).ok();
    let directories = vec![home.data().join("plugins")];
    let schemas = SchemaPackages::versioned(&HostOptions { directories, ..HostOptions::new(home.path()) });
    let manifest = &schemas.versions()["QUEUES"];
    assert_eq!(manifest.versions, SUPPORTED.each_ref().map(|api| api.version));
    assert_eq!(manifest.default, "v1.10");
    for api in &SUPPORTED {
        let types = schemas.types("QUEUES", &Narrowing::to(api.version)).expect("they can be read");
        let [queue] = &types[..] else { panic!("the root has no types: {types:?}") };
        let fields: BTreeSet<&str> = queue.schema.fields.iter().map(String::as_str).collect();
        assert_eq!(fields, api.fields.iter().copied().collect(), "{}", api.version);
    }
}

/// Also "What you get end-to-end", and "Local-package swap".
#[test]
fn checklist_1_and_7_the_forma_of_each_version_applies_and_is_extracted_in_that_version() {
    let home = home();
    for version in SUPPORTED.iter().map(|api| api.version) {
        apply(&home, version);
        let release = &version[1..];
        let file = format!("out/{version}.pkl");
        home.run(&[
            "extract",
            &file,
            "--query",
            &format!("stack:shop-{release}"),
            "--schema-location",
            "local",
        ])
        .ok();
        let forma = read(&home, &file);
        assert_eq!(imports(&forma), ["target.pkl\" as target", &format!("{version}/broker.pkl\" as broker")]);
        assert!(forma.contains(&format!("brokerVersion = \"{release}\"")), "{forma}");
        assert_unchanged(&home, &file, &[]);
    }
    assert!(read(&home, "out/PklProject").contains(".formwork-schemas/queues/PklProject\")"));
}

#[test]
fn a_field_that_newer_versions_lack_is_planned_as_its_own_version_says() {
    let home = home();
    apply(&home, "v1.8");
    home.run(&["extract", "out"]).ok();
    let forma = read(&home, "out/main.pkl");
    for (from, to, plan) in
        [("ttl = 3600", "ttl = 60", "1 to update"), ("lazy = true", "lazy = false", "1 to replace")]
    {
        home.write("out/main.pkl", forma.replace(from, to));
        let ran = home.run(&["apply", "out/main.pkl", "--mode", "reconcile", "--yes"]).ok();
        assert!(ran.shown().contains(plan), "{}", ran.shown());
    }
    let queue: Value = serde_json::from_str(&read(&home, "v1.8/orders-1-8")).expect("JSON");
    assert_eq!((&queue["ttl"], &queue["lazy"]), (&json!(3600), &json!(false)));
}

#[test]
fn eval_points_at_what_the_version_of_a_target_lacks() {
    let home = home();
    let eval = |forma: &str, release| {
        home.run(&["eval", &example(&format!("formae/{forma}.pkl")), "--release", release])
    };
    eval("v1.9", "1.9").ok();
    let refused = [("v1.10", "1.8"), ("v1.8", "1.10"), ("v1.10", "1.11")];
    let refused = refused.map(|(forma, release)| told(&eval(forma, release).exits(1)));
    insta::assert_snapshot!("eval_versions", refused.join("\n"));
}

#[test]
fn the_diff_tells_what_was_added_renamed_graduated_and_removed() {
    let ran = Home::new().run(&["schema", "diff", "v1.8", "v1.10", "--path", &example("")]).ok();
    insta::assert_snapshot!("schema_diff", ran.stdout);
}

#[test]
fn two_versions_conflict_in_a_local_extract_and_stand_side_by_side_in_a_remote_one() {
    let home = home();
    apply(&home, "v1.8");
    apply(&home, "v1.10");
    insta::assert_snapshot!("version_conflict", told(&home.run(&["extract"]).exits(1)));

    let ran = home.run(&["extract", "remote", "--schema-location", "remote"]).ok();
    assert!(ran.stdout.contains("formwork pkl project resolve remote"), "{}", ran.stdout);
    let project = read(&home, "remote/PklProject");
    assert!(
        project.contains(r#"["queues"] { uri = "package://formwork.invalid/pkl/queues@0.1.0" }"#),
        "{project}"
    );
    assert!(ran.stderr.contains("`queues` has no published package"), "{}", ran.stderr);
    let forma = read(&home, "remote/main.pkl");
    assert_eq!(
        imports(&forma)[1..],
        ["v1.8/broker.pkl\" as broker_v1_8", "v1.10/broker.pkl\" as broker_v1_10"]
    );
    home.run(&["pkl", "project", "resolve", "remote"]).ok();
    assert_unchanged(&home, "remote/main.pkl", &[]);

    // A remote extract prefers the classes that all versions share.
    let schema = installed(&home);
    let shared = fs::read_to_string(schema.join("v1.10/broker.pkl")).expect("it is there");
    fs::write(schema.join("broker.pkl"), shared.replace("v1_10.", "")).expect("written");
    let unified = home.run(&["extract", "--query", "stack:shop-1.10", "--schema-location", "remote"]).ok();
    assert_eq!(imports(&unified.stdout), ["broker.pkl\"", "target.pkl\""]);
}

#[test]
fn a_narrowed_extract_reads_no_file_of_another_version() {
    let home = home();
    apply(&home, "v1.9");
    // An agent has looked at its plugins once it runs: whatever is read from then on, the extract reads.
    let _agent = home.agent();
    for other in ["v1.8", "v1.10"] {
        fs::write(installed(&home).join(other).join("broker.pkl"), "this is no module").expect("written");
    }
    for format in ["pkl", "json", "formation"] {
        let ran = home.run(&["extract", "--output-schema", format]).ok();
        assert!(ran.stdout.contains("retentionSeconds"), "{}", ran.shown());
    }
    let unnarrowed = home.run(&["extract", "--schema-location", "remote"]).exits(1);
    assert!(unnarrowed.stderr.contains("broker.pkl"), "{}", unnarrowed.stderr);
}

/// The contract's "Runtime resolution".
#[test]
fn the_plugin_refuses_what_a_template_sends_to_a_version_that_lacks_it() {
    let home = home();
    let config = json!({ "Type": "QUEUES", "Directory": home.path().join("v1.10"), "ApiVersion": "v1.10" });
    let template = json!({ "resources": {
        "Broker": { "type": "target", "properties": { "namespace": "QUEUES", "config": config } },
        "Orders": { "type": QUEUE, "target": "Broker", "properties": { "name": "orders", "ttl": 1 } },
    }});
    home.write("t.json", template.to_string());
    let ran = home.run(&["create-formation", "--name", "shop", "--template-file", "t.json"]).exits(1);
    assert!(ran.shown().contains("v1.10 has no field `ttl`"), "{}", ran.shown());
}

#[test]
fn versions_may_be_in_a_folder_with_or_without_the_project_file() {
    for (also_moved, prefix) in [(&[][..], "queues/"), (&["PklProject", "target.pkl"][..], "")] {
        let home = home();
        let schema = installed(&home);
        fs::create_dir(schema.join("queues")).expect("made");
        for name in SUPPORTED.iter().map(|api| api.version).chain(also_moved.iter().copied()) {
            fs::rename(schema.join(name), schema.join("queues").join(name)).expect("moved");
        }
        apply(&home, "v1.9");
        home.run(&["extract", "out"]).ok();
        let forma = read(&home, "out/main.pkl");
        assert!(forma.contains(&format!("\"@queues/{prefix}v1.9/broker.pkl\"")), "{forma}");
        assert_unchanged(&home, "out/main.pkl", &[]);
        home.run(&["init", "new", "--include", "queues"]).ok();
    }
}
