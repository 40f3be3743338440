//! A plugin author's first steps: generating the source, and verifying its schema.

use crate::common::Home;
use crate::plugins::processes::{SCHEMA, repository};
use serde_json::json;
use std::fs;

const MANIFEST: &str = "amends \"@formae/plugin-manifest.pkl\"\nname = \"fake\"\nversion = \"0.1.0\"\n\
    namespace = \"FAKE\"\nlicense = \"MIT\"\nminFormaeVersion = \"0.80.0\"\n";

#[test]
fn a_new_plugin_has_a_source_whose_schema_has_no_mistakes() {
    let home = Home::empty();
    let arguments = ["plugin", "init", "my-cloud", "--namespace", "MyCloud", "--output-dir", "made here"];
    insta::assert_snapshot!("plugin_init", home.run(&arguments).ok().stdout);
    let made = home.path().join("made here");
    let schema = fs::read_to_string(made.join("schema/pkl/my_cloud.pkl")).expect("it is there");
    assert!(schema.contains("type = \"MyCloud::Book::Note\""), "{schema}");
    assert!(
        fs::read_to_string(made.join("scenarios/notes.yaml")).expect("there").contains("MyCloud::Book::Note")
    );
    let verified = home.run(&["plugin", "verify-schema", "made here"]).ok();
    assert_eq!(verified.stdout, "no errors in 1 type\n");
    let left: Vec<_> =
        fs::read_dir(home.path()).expect("there").map(|entry| entry.expect("there").file_name()).collect();
    assert_eq!(left, ["made here"], "nothing else is made");
}

#[test]
fn a_new_plugin_takes_nobodys_place() {
    let home = Home::empty();
    fs::create_dir(home.path().join("empty")).expect("made");
    home.run(&["plugin", "init", "one", "--output-dir", "empty"]).ok();
    let again = home.run(&["plugin", "init", "two", "--output-dir", "empty"]).exits(1);
    assert!(again.stderr.contains("`empty` already exists and is not empty"), "{}", again.stderr);
    assert!(again.stderr.contains("--output-dir"), "{}", again.stderr);
    assert!(
        fs::read_to_string(home.path().join("empty/formae-plugin.pkl")).expect("there").contains("\"one\"")
    );
    home.write("file", "mine");
    home.run(&["plugin", "init", "two", "--output-dir", "file"]).exits(1);
    assert_eq!(fs::read_to_string(home.path().join("file")).expect("there"), "mine");
    for (arguments, told) in [
        (&["Two"][..], "small letters"),
        (&["two", "--namespace", "two"], "a namespace has letters and digits"),
        (&["two", "--checkout", "empty"], "`empty` is not a checkout of Formwork"),
    ] {
        let ran = home.run(&[&["plugin", "init"], arguments].concat()).exits(1);
        assert!(ran.stderr.contains(told), "{}", ran.stderr);
    }
    let entries = fs::read_dir(home.path()).expect("there").count();
    assert_eq!(entries, 2, "what is refused leaves nothing");
}

#[test]
fn cargo_accepts_a_new_plugin_and_its_copy_of_the_sdk() {
    let home = Home::empty();
    home.run(&["plugin", "init", "own"]).ok();
    // In a workspace, Cargo reads the manifests of all path dependencies without resolving the others.
    home.write("Cargo.toml", "[workspace]\nresolver = \"3\"\nmembers = [\"own\"]\n");
    let mut cargo = std::process::Command::new(env!("CARGO"));
    cargo.args(["metadata", "--offline", "--no-deps", "--format-version", "1"]).current_dir(home.path());
    let ran = cargo.output().expect("it runs");
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
    let metadata: serde_json::Value = serde_json::from_slice(&ran.stdout).expect("JSON");
    assert_eq!(metadata["packages"].as_array().map(Vec::len), Some(7), "the plugin and six crates");
}

#[test]
fn a_checkout_gives_its_crates() {
    let home = Home::empty();
    let root = repository(".").display().to_string();
    home.run(&["plugin", "init", "own", "--checkout", &root]).ok();
    let project = home.path().join("own");
    let manifest = fs::read_to_string(project.join("Cargo.toml")).expect("it is there");
    let (_, rest) = manifest.split_once("formwork-plugin = { path = \"").expect("it has a path");
    let (path, _) = rest.split_once('"').expect("it ends");
    // However it is written: a checkout that is near is named from there.
    let found = fs::canonicalize(project.join(path)).expect("it is there");
    assert_eq!(found, fs::canonicalize(repository("crates/plugin")).expect("it is there"), "{manifest}");
}

#[test]
fn the_mistakes_of_a_schema_are_told_with_their_places() {
    let home = Home::empty();
    let place = home.path().join("fake");
    fs::create_dir_all(place.join("schema/pkl")).expect("made");
    fs::write(place.join("formae-plugin.pkl"), MANIFEST.replace("\"MIT\"", "\"\"")).expect("written");
    let schema = SCHEMA.replace("identifier = \"name\"", "identifier = \"id\"").replace("size:", "size :::");
    fs::write(place.join("schema/pkl/storage.pkl"), &schema).expect("written");
    fs::write(place.join("schema/pkl/other.pkl"), SCHEMA.replace("\"name\"", "\"id\"")).expect("written");
    insta::assert_snapshot!(
        "plugin_verify_schema",
        home.run(&["plugin", "verify-schema", "fake"]).exits(1).shown()
    );
    let told = home.run(&["plugin", "verify-schema", "fake", "--json"]).exits(1).json();
    assert_eq!(told["passed"], false);
    assert_eq!(told["types"], json!(["FAKE::Storage::Bucket"]));
    let mistake = &told["mistakes"][0];
    assert_eq!((&mistake["file"], &mistake["line"]), (&json!("formae-plugin.pkl"), &json!(5)), "{told}");
    let none = home.run(&["plugin", "verify-schema", "nothing"]).exits(1);
    assert!(none.stderr.contains("`nothing` cannot be read"), "{}", none.stderr);
}

/// A module with one type, whose fields are each what is said of it, its hint and its name.
fn pod(fields: &[(&str, &str, &str)]) -> String {
    let field = |(said, hint, name): &(&str, &str, &str)| {
        format!("  /// {said}\n  @formae.FieldHint {{ {hint} }}\n  {name}: String?\n\n")
    };
    let fields: String = fields.iter().map(field).collect();
    format!(
        "module fake.pod\n\nimport \"@formae/formae.pkl\"\n\n\
         @formae.ResourceHint {{ type = \"FAKE::Core::Pod\"; identifier = \"name\" }}\n\
         class Pod extends formae.Resource {{\n  fixed hidden type: String = \"FAKE::Core::Pod\"\n\n{fields}}}\n"
    )
}

#[test]
fn versions_of_a_schema_are_compared() {
    let home = Home::empty();
    let place = home.path().join("fake");
    for version in ["v1.9", "v1.10"] {
        fs::create_dir_all(place.join("schema/pkl").join(version)).expect("made");
    }
    fs::write(place.join("formae-plugin.pkl"), MANIFEST).expect("written");
    let name = "Its name.";
    let cpu = "How much of a processor it may use.";
    let before = pod(&[(name, "createOnly = true", "name"), (cpu, "", "cpu"), ("Obsolete.", "", "legacy")]);
    let after = pod(&[(name, "", "name"), (cpu, "", "processor"), ("How it restarts.", "", "mode")]);
    fs::write(place.join("schema/pkl/v1.9/pod.pkl"), before).expect("written");
    fs::write(place.join("schema/pkl/v1.10/pod.pkl"), after).expect("written");
    home.run(&["plugin", "verify-schema", "fake"]).ok();

    let diff = |more: &[&str]| home.run(&[&["schema", "diff"], more, &["--path", "fake"]].concat());
    assert_eq!(
        diff(&["1.9", "v1.10"]).ok().stdout,
        "~ FAKE::Core::Pod\n    + mode\n    - legacy\n    cpu → processor\n    ~ name: CreateOnly true → false\n"
    );
    let told = diff(&["v1.10", "v1.9", "--json"]).ok().json();
    assert_eq!(told["changed"][0]["renamed"], json!([{ "from": "processor", "to": "cpu" }]));
    assert_eq!(diff(&["v1.9", "v1.9"]).ok().stdout, "no differences\n");
    let others = diff(&["v1.9", "v1.10", "--types", "FAKE::Other::*,OTHER::*"]).ok();
    assert_eq!(others.stdout, "no differences in these types\n");
    let unknown = diff(&["v1.9", "v2"]).exits(1);
    for part in ["no version `v2`", "available versions: v1.9, v1.10"] {
        assert!(unknown.stderr.contains(part), "{part}\n{}", unknown.stderr);
    }
    let built_in = home.run(&["schema", "diff", "v1", "v2"]).exits(1);
    assert!(built_in.stderr.contains("available versions: v1.29, v1.30"), "{}", built_in.stderr);

    // Schema problems that would affect the authors of formae.
    fs::write(place.join("schema/pkl/pod.pkl"), "module fake.root\n").expect("written");
    fs::create_dir(place.join("schema/pkl/1.11")).expect("made");
    fs::write(place.join("schema/pkl/1.11/other.pkl"), "module fake.other\n").expect("written");
    let verified = home.run(&["plugin", "verify-schema", "fake"]).ok().stdout;
    assert!(
        verified.contains(
            "schema/pkl/1.11: warning: `1.11/` is not recognised as a version: rename it to `v1.11`"
        ),
        "{verified}"
    );
    assert!(
        verified.contains("schema/pkl/pod.pkl: warning: `pod.pkl` and `v1.10/pod.pkl` have the same name"),
        "{verified}"
    );
}
