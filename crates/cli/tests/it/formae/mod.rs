//! Formae through the binary: typed Pkl against a plugin's schema, planned, applied, changed, destroyed.

mod commands;
mod extract;
mod formae_scripts;
mod hints;
pub(crate) mod round_trips;
mod verbs;

use crate::common::Home;
use crate::plugins::deployed::{effects, world};
use crate::plugins::processes::{BUCKET, SCHEMA};
use formwork_core_model::OperationErrorCode;
use formwork_plugin_fake_cloud::{FakeCloud, Kind, Rule};
use serde_json::{Value, json};
use std::fs;

const PROJECT: &str = r#"amends "pkl:Project"

dependencies {
  ["formae"] { uri = "package://formwork.dev/pkl/formae@0.89.0" }
}
"#;

/// The head of a forma: its stack and its target.
pub(crate) const HEAD: &str = r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "storage.pkl"

class Sizes {
  /// How large the buckets are.
  size: Int = 1
}

properties: Sizes

"#;

/// A home with a plugin, and a project whose modules may import the plugin's schema.
pub(crate) fn project() -> (Home, FakeCloud) {
    let (home, cloud) = world();
    home.write("PklProject", PROJECT);
    home.write("storage.pkl", SCHEMA);
    let resolved = home.run(&["pkl", "project", "resolve"]);
    assert_eq!(resolved.code, Some(0), "{}", resolved.stderr);
    (home, cloud)
}

pub(crate) fn forma(resources: &str) -> String {
    format!(
        "{HEAD}forma {{\n  new formae.Stack {{ label = \"site\" }}\n  new formae.Target {{ label = \"here\"; \
         config = new Dynamic {{ type = \"fake\"; region = \"here\" }} }}\n{resources}}}\n"
    )
}

pub(crate) fn bucket(label: &str, more: &str) -> String {
    format!("  new storage.Bucket {{\n    label = \"{label}\"\n    name = \"{label}\"\n    {more}\n  }}\n")
}

pub(crate) fn apply(home: &Home, more: &[&str]) -> crate::common::Ran {
    let mut arguments = vec!["apply", "main.pkl", "--mode", "reconcile", "--yes"];
    arguments.extend(more);
    home.run(&arguments)
}

pub(crate) fn names(cloud: &FakeCloud) -> Vec<String> {
    let objects = cloud.snapshot().objects;
    let mut names: Vec<String> = objects
        .values()
        .map(|object| object.properties["name"].as_str().expect("a name").to_owned())
        .collect();
    names.sort();
    names
}

pub(crate) fn inventory(home: &Home, of: &str) -> Value {
    home.json(&["inventory", of, "--output-consumer", "machine"])
}

#[test]
fn a_forma_is_applied_changed_and_destroyed() {
    let (home, cloud) = project();
    let secret = "password = formae.value(\"canary-password\").opaque";
    home.write("main.pkl", forma(&(bucket("one", "size = properties.size") + &bucket("two", secret))));
    let first = apply(&home, &[]).ok();
    assert!(first.stderr.contains("2 to create") || first.stderr.contains("3 to create"), "{}", first.stderr);
    assert!(first.stderr.contains("main.pkl:16"), "the plan says where: {}", first.stderr);
    assert_eq!(names(&cloud), ["one", "two"]);
    assert_eq!(inventory(&home, "stacks")[0]["Resources"], json!(2));
    assert_eq!(inventory(&home, "targets")[0]["Label"], json!("here"));

    let again = apply(&home, &[]).ok();
    assert!(again.stderr.contains("3 unchanged") || again.stderr.contains("2 unchanged"), "{}", again.stderr);
    assert_eq!(effects(&cloud), 2, "nothing changed, so nothing was done");

    let planned = home.run(&[
        "apply",
        "main.pkl",
        "--mode",
        "reconcile",
        "--simulate",
        "--detailed-exitcode",
        "-p",
        "size=5",
    ]);
    let planned = planned.exits(10);
    assert!(planned.stderr.contains("1 to update") && planned.stderr.contains("1 → 5"), "{}", planned.stderr);
    assert_eq!(effects(&cloud), 2, "a simulation does nothing");
    apply(&home, &["-p", "size=5"]).ok();
    let sizes: Vec<Value> = cloud
        .snapshot()
        .objects
        .values()
        .filter_map(|object| object.properties.get("size").cloned())
        .collect();
    assert!(sizes.contains(&json!(5)), "{sizes:?}");

    home.write("main.pkl", forma(&bucket("two", secret)));
    apply(&home, &[]).ok();
    assert_eq!(names(&cloud), ["two"], "what is not declared any more goes");

    home.run(&["destroy", "main.pkl", "--yes"]).ok();
    assert!(cloud.snapshot().objects.is_empty());
    assert_eq!(inventory(&home, "resources"), json!([]));
    assert_eq!(inventory(&home, "stacks"), json!([]), "an empty stack is no more");
}

#[test]
fn what_was_changed_out_of_band_is_not_overwritten_unasked() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    apply(&home, &[]).ok();
    let id = cloud.snapshot().objects.keys().next().expect("one").clone();
    cloud.edit(&id, |properties| drop(properties.insert("size".into(), json!(7))));

    let refused = apply(&home, &[]).exits(3);
    let (_, told) = refused.stderr.split_once("error[").expect("it says where");
    insta::assert_snapshot!("changed_outside", told);
    assert_eq!(cloud.snapshot().objects[&id].properties["size"], json!(7));

    home.write("main.pkl", forma(&bucket("one", "size = 7")));
    apply(&home, &[]).ok();
    cloud.edit(&id, |properties| drop(properties.insert("size".into(), json!(8))));
    apply(&home, &["--force"]).ok();
    assert_eq!(cloud.snapshot().objects[&id].properties["size"], json!(7));
}

#[test]
fn a_forma_refers_to_resources_of_other_stacks() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    apply(&home, &[]).ok();
    let other = format!(
        "{HEAD}forma {{\n  new formae.Stack {{ label = \"app\" }}\n  new formae.TargetResolvable {{ label = \"here\" }}\n  \
         new storage.Bucket {{\n    label = \"copy\"\n    name = formae.embed(\"copy-of-\\(new storage.BucketResolvable {{ label = \"one\"; stack = \"site\" }}.name)\")\n  }}\n}}\n"
    );
    home.write("app.pkl", other);
    home.run(&["apply", "app.pkl", "--mode", "reconcile", "--yes"]).ok();
    assert_eq!(names(&cloud), ["copy-of-one", "one"]);

    let refused = home.run(&["destroy", "main.pkl", "--yes"]).exits(1);
    assert!(refused.stderr.contains("copy") && refused.stderr.contains("app"), "{}", refused.stderr);
    assert_eq!(names(&cloud), ["copy-of-one", "one"]);
    home.run(&["destroy", "main.pkl", "--yes", "--on-dependents", "cascade"]).ok();
    assert!(cloud.snapshot().objects.is_empty());
}

#[test]
fn a_secret_is_shown_nowhere() {
    let (home, _cloud) = project();
    let secret = "password = formae.value(\"canary-password\").opaque";
    home.write("main.pkl", forma(&bucket("one", secret)));
    let mut told = String::new();
    let mut tell = |ran: crate::common::Ran| told.push_str(&(ran.stdout + &ran.stderr));
    tell(home.run(&["eval", "main.pkl"]));
    tell(home.run(&["eval", "main.pkl", "--output-consumer", "machine"]));
    tell(home.run(&[
        "apply",
        "main.pkl",
        "--mode",
        "reconcile",
        "--simulate",
        "--output-consumer",
        "machine",
    ]));
    tell(home.run(&["apply", "main.pkl", "--mode", "reconcile", "--plan-out", "the.plan"]));
    tell(home.run(&["apply", "--plan", "the.plan", "--yes", "--output-consumer", "machine"]));
    tell(home.run(&["inventory", "resources", "--output-consumer", "machine"]));
    tell(home.run(&["inventory", "targets", "--output-consumer", "machine"]));
    tell(home.run(&["command", "list", "--output-consumer", "machine"]));
    tell(home.run(&["command", "status", "--watch", "--output-consumer", "machine"]));
    tell(home.run(&["graph", "main.pkl", "--format", "json"]));
    home.write("main.pkl", forma(&bucket("one", "password = formae.value(\"canary-password-2\").opaque")));
    tell(apply(&home, &["--output-consumer", "machine"]));
    tell(home.run(&["destroy", "main.pkl", "--yes"]));
    assert!(!told.contains("canary-password"), "{told}");
    assert_not_in(&home.data(), "canary-password");
    let plan = fs::read(home.path().join("the.plan")).expect("there");
    assert!(!plan.windows(15).any(|window| window == b"canary-password"));
}

/// Asserts that no file in a directory contains the text.
pub(crate) fn assert_not_in(directory: &std::path::Path, text: &str) {
    for entry in walk(directory) {
        let bytes = fs::read(&entry).unwrap_or_default();
        let found = bytes.windows(text.len()).any(|window| window == text.as_bytes());
        assert!(!found, "{}", entry.display());
    }
}

pub(crate) fn walk(directory: &std::path::Path) -> Vec<std::path::PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        if entry.path().is_dir() {
            files.extend(walk(&entry.path()));
        } else {
            files.push(entry.path());
        }
    }
    files
}

#[test]
fn mistakes_are_shown_at_their_places_and_nothing_is_done() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "stack = new formae.StackResolvable { label = \"sitee\" }")));
    let ran = apply(&home, &[]).exits(1);
    insta::assert_snapshot!("unknown_stack", ran.stderr);
    home.write("main.pkl", forma(&(bucket("one", "size = \"big\"") + &bucket("two", "size = \"huge\""))));
    let ran = apply(&home, &[]).exits(1);
    insta::assert_snapshot!("wrong_types", ran.stderr);
    home.write("main.pkl", forma(&(bucket("one", "size = 1") + &bucket("one", "size = 2"))));
    let ran = apply(&home, &[]).exits(1);
    insta::assert_snapshot!("declared_twice", ran.stderr);
    let refused = home.run(&["apply", "main.pkl", "--mode", "reconcile"]).exits(1);
    assert!(refused.stderr.contains("declared more than once"), "{}", refused.stderr);
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    let refused = home.run(&["apply", "main.pkl", "--mode", "reconcile"]).exits(2);
    assert!(refused.stderr.contains("--yes"), "{}", refused.stderr);
    home.write("main.pkl", "x = 1\n");
    let refused = apply(&home, &[]).exits(2);
    assert!(refused.stderr.contains("@formae/forma.pkl"), "{}", refused.stderr);
    assert!(cloud.snapshot().log.is_empty());
}

/// Applying a stack's description and policies converges: an omitted description is kept, and a patch detaches no
/// policy.
#[test]
fn what_is_said_of_stacks_and_targets_is_kept_and_converges() {
    let (home, _cloud) = project();
    let write = |stack: &str, target: &str, more: &str| {
        let head = forma(&(more.to_owned() + &bucket("one", "size = 1; group = \"shop\"")));
        let target = format!("region = \"here\" }}{target}");
        home.write(
            "main.pkl",
            head.replace("label = \"site\"", stack).replace("region = \"here\" }", &target),
        );
    };
    let ttl = "new formae.TTLPolicy { ttl = 8.h }";
    let nightly = "new formae.AutoReconcilePolicy { label = \"nightly\"; interval = 1.d }";
    let stack = format!(
        "label = \"site\"; description = \"The shop\"; policies {{ {ttl}; new formae.PolicyResolvable {{ label = \"nightly\" }} }}"
    );
    let reap = "; discoverable = false; reap = new formae.ReapAfter { maxUnreachable = 2.d }";
    write(&stack, reap, &format!("  {nightly}\n"));
    apply(&home, &[]).ok();
    let stacks = inventory(&home, "stacks");
    insta::assert_json_snapshot!(
        "said_of_a_stack",
        json!([stacks[0]["Label"], stacks[0]["Description"], stacks[0]["Policies"]])
    );
    insta::assert_json_snapshot!("said_of_a_target", inventory(&home, "targets")[0]);
    assert_eq!(inventory(&home, "resources")[0]["Group"], json!("shop"));
    insta::assert_json_snapshot!("policies_of_a_project", inventory(&home, "policies"));
    let before = home.run(&["list-audit-entries", "--limit", "100"]).ok().stdout;
    let again = apply(&home, &[]).ok();
    assert!(again.stderr.contains("2 unchanged") || again.stderr.contains("1 unchanged"), "{}", again.stderr);
    assert_eq!(home.run(&["list-audit-entries", "--limit", "100"]).ok().stdout, before, "nothing was begun");

    // A patch leaves what it does not say.
    write("label = \"site\"; policies { new formae.TTLPolicy { ttl = 1.h } }", reap, "");
    home.run(&["apply", "main.pkl", "--mode", "patch", "--yes"]).ok();
    let patched = &inventory(&home, "stacks")[0];
    assert_eq!(patched["Description"], json!("The shop"));
    let policies = patched["Policies"].as_array().expect("policies");
    assert_eq!((policies.len(), &policies[0]["TTLSeconds"]), (2, &json!(3600)), "{policies:?}");

    // Reconciling makes the stack match its declaration, except that an omitted description is kept.
    write("label = \"site\"", "", "");
    apply(&home, &[]).ok();
    let reconciled = &inventory(&home, "stacks")[0];
    assert_eq!(reconciled["Description"], json!("The shop"));
    assert_eq!(reconciled["Policies"], Value::Null, "{reconciled:#}");
    let target = &inventory(&home, "targets")[0];
    assert_eq!((&target["Discoverable"], &target["Reaping"]), (&json!(true), &Value::Null));

    // A policy goes with the forma that declares it, once no stack refers to it any more.
    let shared = "label = \"site\"; policies { new formae.PolicyResolvable { label = \"nightly\" } }";
    write(shared, "", &format!("  {nightly}\n"));
    apply(&home, &[]).ok();
    let other = fs::read_to_string(home.path().join("main.pkl")).expect("it is there");
    home.write("other.pkl", other.replace("\"site\"", "\"other\"").replace("\"one\"", "\"two\""));
    home.run(&["apply", "other.pkl", "--mode", "reconcile", "--yes"]).ok();
    home.run(&["destroy", "main.pkl", "--yes"]).ok();
    assert_eq!(inventory(&home, "policies")[0]["Label"], json!("nightly"), "the stack `other` refers to it");
    home.run(&["destroy", "other.pkl", "--yes"]).ok();
    assert_eq!(inventory(&home, "policies"), json!([]));
}

/// A target uses one version of its provider's API, and its resources must exist in that version.
#[test]
fn what_a_targets_version_has_not_is_refused_at_its_line() {
    let (home, cloud) = project();
    let schema = home.data().join("plugins/fake/v0.1.0/schema/pkl");
    fs::remove_file(schema.join("storage.pkl")).expect("removed");
    for (version, without) in [("v1.9", "  @formae.FieldHint\n  size: Int?\n"), ("v1.10", "")] {
        fs::create_dir(schema.join(version)).expect("made");
        let text = SCHEMA.replace(without, "");
        fs::write(schema.join(version).join("storage.pkl"), text).expect("written");
    }
    let at = |version: &str| {
        let text = forma(&bucket("one", "size = 1"));
        home.write(
            "main.pkl",
            text.replace("region = \"here\"", &format!("region = \"here\"; apiVersion = \"{version}\"")),
        );
    };
    at("v1.9");
    for arguments in [
        &["apply", "main.pkl", "--mode", "reconcile", "--simulate"][..],
        &["apply", "main.pkl", "--mode", "reconcile", "--yes"],
    ] {
        let refused = home.run(arguments).exits(1);
        for part in ["`size` needs v1.10 or later; target `here` uses v1.9", "main.pkl:", "size = 1"] {
            assert!(refused.stderr.contains(part), "{part}\n{}", refused.stderr);
        }
    }
    assert!(cloud.snapshot().log.is_empty());
    at("v1.11");
    let unknown = apply(&home, &[]).exits(1);
    assert!(
        unknown.stderr.contains("uses v1.11 of FAKE, for which its package has no schema"),
        "{}",
        unknown.stderr
    );
    at("v1.10");
    apply(&home, &[]).ok();
    assert_eq!(names(&cloud), ["one"]);
}

/// An object is recorded even if the provider's answer lacks a required property. Otherwise it would be orphaned.
#[test]
fn what_a_provider_does_not_answer_in_full_is_kept() {
    let (home, cloud) = project();
    cloud.define(Kind::new(BUCKET).write_only(&["name"]));
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    // The schema does not call `name` write-only, so the plugin has dropped it.
    let failed = apply(&home, &[]).exits(1);
    assert!(failed.stderr.contains("`one` lacks the declared `name`"), "{}", failed.stderr);
    assert_eq!(inventory(&home, "resources")[0]["Label"], json!("one"));
    home.run(&["destroy", "main.pkl", "--yes"]).ok();
    assert!(cloud.snapshot().objects.is_empty());
}

#[test]
fn what_waits_for_something_that_fails_says_for_what() {
    let (home, cloud) = project();
    let reference = "new storage.BucketResolvable { label = \"one\" }.name";
    let two = format!(
        "  new storage.Bucket {{\n    label = \"two\"\n    name = formae.embed(\"of-\\({reference})\")\n  }}\n"
    );
    home.write("main.pkl", forma(&(bucket("one", "size = 1") + &two)));
    cloud.script(Rule::any().label("one").refuse(OperationErrorCode::AccessDenied, "not you"));
    let failed = apply(&home, &[]).exits(1);
    let told = failed.stderr.contains("two skipped: not started, because `one` failed: not you");
    assert!(told, "{}", failed.stderr);
}

#[test]
fn one_label_may_be_in_several_stacks_of_a_forma() {
    let (home, cloud) = project();
    let in_app = |label: &str, name: &str| {
        format!(
            "  new storage.Bucket {{\n    label = \"{label}\"\n    name = {name}\n    \
             stack = new formae.StackResolvable {{ label = \"app\" }}\n  }}\n"
        )
    };
    let copy = |stack: &str| {
        let reference = format!("new storage.BucketResolvable {{ label = \"one\"; {stack} }}.name");
        in_app("copy", &format!("formae.embed(\"of-\\({reference})\")"))
    };
    let stack = "  new formae.Stack { label = \"app\" }\n";
    let both = |copy: &str| {
        forma(&(stack.to_owned() + &bucket("one", "size = 1") + &in_app("one", "\"other\"") + copy))
    };
    home.write("main.pkl", both(&copy("stack = \"app\"")));
    apply(&home, &[]).ok();
    assert_eq!(names(&cloud), ["of-other", "one", "other"]);
}

#[test]
fn no_secret_becomes_what_an_object_of_a_forma_is_known_by() {
    let (home, cloud) = project();
    let first = bucket("one", "password = formae.value(\"canary-in-a-name\").opaque");
    let named = "formae.embed(\"of-\\(new storage.BucketResolvable { label = \"one\" }.password)\")";
    let second = format!("  new storage.Bucket {{\n    label = \"two\"\n    name = {named}\n  }}\n");
    home.write("main.pkl", forma(&(first + &second)));
    let refused = apply(&home, &[]).exits(1);
    for part in ["exposed-credential", "main.pkl:23", "`two.name` is a secret"] {
        assert!(refused.stderr.contains(part), "{part}\n{}", refused.stderr);
    }
    assert!(!refused.stderr.contains("canary-in-a-name"), "{}", refused.stderr);
    assert_eq!(effects(&cloud), 0);
}
