//! A key that is limited to some stacks, through the binary.

use crate::common::text;
use crate::formae::{HEAD, apply, bucket, forma, names, project};
use serde_json::json;

#[test]
fn a_refusal_names_each_action_and_resource_that_the_forma_reaches() {
    let (home, cloud) = project();
    let _agent = home.agent();
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    apply(&home, &[]).ok();
    let statement = json!({ "effect": "Allow", "action": ["stacks:*"], "resource": ["srn:*:stack:*-dev"] });
    let document = json!({ "statement": [statement] }).to_string();
    let ids = json!([home.json(&["create-policy", "--name", "dev", "--document", &document])["id"]]);
    let key = home.json(&["create-api-key", "--name", "dev", "--policy-ids", &ids.to_string()]);
    let declarations = r#"forma {
  new formae.Stack { label = "app-dev" }
  new formae.TargetResolvable { label = "here" }
  new storage.Bucket {
    label = "copy"
    name = formae.embed("copy-of-\(new storage.BucketResolvable { label = "one"; stack = "site" }.name)")
  }
}
"#;
    home.write("dev.pkl", format!("{HEAD}{declarations}"));
    let ran = home.run_with(&["apply", "dev.pkl", "--yes"], &[("FORMWORK_TOKEN", text(&key, "key"))]);
    assert_eq!(ran.code, Some(5), "{}", ran.shown());
    crate::golden!("effects_refusal", ran.stderr);
    assert_eq!(names(&cloud), ["one"]);
}

#[test]
fn an_unused_target_passes_to_the_key_that_replaces_its_keeper() {
    let (home, _cloud) = project();
    let _agent = home.agent();
    let statement = json!({ "effect": "Allow", "action": ["stacks:*"], "resource": ["srn:*:stack:si*"] });
    let document = json!({ "statement": [statement] }).to_string();
    let ids =
        json!([home.json(&["create-policy", "--name", "ci", "--document", &document])["id"]]).to_string();
    let [old, new] =
        ["old", "new"].map(|name| home.json(&["create-api-key", "--name", name, "--policy-ids", &ids]));
    let run = |key: &serde_json::Value, command: &str| {
        home.run_with(&[command, "main.pkl", "--yes"], &[("FORMWORK_TOKEN", text(key, "key"))])
    };
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    run(&old, "apply").ok();
    run(&old, "destroy").ok();
    run(&new, "apply").exits(5);
    home.run(&["delete-api-key", text(&old, "id")]).ok();
    run(&new, "apply").ok();
}
