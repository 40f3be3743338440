//! The text of plans, tested through the binary.

use crate::formae::{apply, bucket, forma, inventory, names, project};
use serde_json::json;

const SIMULATE: [&str; 6] = ["apply", "main.pkl", "--mode", "reconcile", "--simulate", "--detailed-exitcode"];

#[test]
fn a_policy_is_a_line_of_the_plan_and_needs_approval() {
    let (home, _cloud) = project();
    let plain = forma(&bucket("one", ""));
    home.write("main.pkl", &plain);
    apply(&home, &[]).ok();
    let with_ttl = r#"label = "site"; policies { new formae.TTLPolicy { ttl = 2.h } }"#;
    home.write("main.pkl", plain.replace(r#"label = "site""#, with_ttl));

    let planned = home.run(&SIMULATE).exits(10).stderr;
    assert!(planned.contains("+ policy ttl   destroys stack site 2 hours after its creation"), "{planned}");
    let machine = home.run(&[&SIMULATE[..], &["--output-consumer", "machine"]].concat()).exits(10).json();
    assert_eq!(machine["plan"]["settings"][0]["after"]["TTLSeconds"], json!(7200));
    let unasked = home.run(&SIMULATE[..4]);
    assert!(unasked.code != Some(0) && unasked.stderr.contains("--yes"), "{}", unasked.stderr);
    assert_eq!(inventory(&home, "policies"), json!([]));

    apply(&home, &[]).ok();
    home.run(&SIMULATE).ok();
    home.write("main.pkl", &plain);
    let planned = home.run(&SIMULATE).exits(10).stderr;
    assert!(planned.contains("- policy ttl   no longer destroys stack site"), "{planned}");
}

#[test]
fn a_plan_shows_properties_targets_and_only_the_secrets_that_change() {
    let (home, _cloud) = project();
    let secret = |value: &str| format!("password = formae.value(\"canary-{value}\").opaque");
    let before =
        [("kept", format!("size = 1; {}", secret("a"))), ("rotated", secret("a")), ("moved", String::new())];
    let before: String = before.iter().map(|(label, more)| bucket(label, more)).collect();
    home.write("main.pkl", forma(&(before + &bucket("gone", ""))));
    apply(&home, &[]).ok();

    let moved = bucket("moved", "").replace("name = \"moved\"", "name = \"elsewhere\"");
    let after =
        [bucket("kept", &secret("a")), bucket("rotated", &secret("b")), moved, bucket("new", &secret("c"))];
    home.write("main.pkl", forma(&after.concat()));
    let planned = home.run(&SIMULATE).exits(10).stderr;
    crate::common::scrubbed().bind(|| insta::assert_snapshot!("plan_of_every_action", planned));
}

#[test]
fn a_stack_declared_without_resources_is_emptied_only_by_the_file_that_declared_them() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "")));
    apply(&home, &[]).ok();
    home.write("other.pkl", forma(""));
    let applied = home.run(&["apply", "other.pkl", "--yes"]).ok().stderr;
    assert!(applied.contains("`formwork destroy --query stack:site`"), "{applied}");
    assert_eq!(names(&cloud), ["one"]);
    home.write("main.pkl", forma(""));
    home.run(&SIMULATE).exits(10);
    apply(&home, &[]).ok();
    assert!(names(&cloud).is_empty());
    assert!(!apply(&home, &[]).ok().stderr.contains("warning"));
}
