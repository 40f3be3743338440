//! `--force=LABEL`, `--exclude` and adoption by label, through the binary.

use crate::formae::{apply, bucket, forma, names, project};
use crate::plugins::processes::BUCKET;
use formwork_plugin_fake_cloud::FakeCloud;
use serde_json::{Value, json};

fn sizes(cloud: &FakeCloud) -> Value {
    let objects = cloud.snapshot().objects;
    let size = |properties: &serde_json::Map<String, Value>| {
        (properties["name"].as_str().expect("a name").to_owned(), properties["size"].clone())
    };
    objects.values().map(|object| size(&object.properties)).collect()
}

#[test]
fn drift_is_overwritten_or_left_out_resource_by_resource() {
    let (home, cloud) = project();
    home.write(
        "main.pkl",
        forma(&[bucket("one", "size = 1"), bucket("two", "size = 1"), bucket("old", "")].concat()),
    );
    apply(&home, &[]).ok();
    for (id, _) in cloud.snapshot().objects.iter().filter(|(_, object)| object.properties["name"] != "old") {
        cloud.edit(id, |properties| drop(properties.insert("size".into(), json!(7))));
    }
    home.write("main.pkl", forma(&(bucket("one", "size = 1") + &bucket("two", "size = 1"))));
    let plan = |flags: &[&str]| home.run(&[&["plan"], flags].concat()).ok().stderr;
    assert!(plan(&["--force=one"]).contains("would fail with exit code 3"));
    assert!(!plan(&["--force=one", "--force=two"]).contains("would fail"));
    assert!(apply(&home, &["--force=one"]).exits(3).stderr.contains("`--force=two` overwrites it"));
    assert!(home.run(&["apply", "--force", "one"]).exits(2).stderr.contains("write `--force=one`"));
    assert!(apply(&home, &["--exclude", "tow"]).exits(1).stderr.contains("There is no resource `tow`"));
    assert_eq!(names(&cloud), ["old", "one", "two"]);

    let applied = apply(&home, &["--force=one", "--exclude", "two"]).ok().stderr;
    assert!(applied.contains("This plan leaves out `two`"), "{applied}");
    assert_eq!(sizes(&cloud), json!({ "one": 1, "two": 7 }));
    home.run(&["apply", "--yes", "--force", "main.pkl"]).ok();
    assert_eq!(sizes(&cloud), json!({ "one": 1, "two": 1 }));
}

#[test]
fn a_plan_names_the_drifted_one_of_two_namesakes() {
    let (home, cloud) = project();
    let declare = |size: u32| {
        let in_stack = |stack: &str| {
            format!(
                "  new storage.Bucket {{ label = \"db\"; name = \"{stack}\"; size = {size}; \
                 stack = new formae.StackResolvable {{ label = \"{stack}\" }} }}\n"
            )
        };
        let other = "  new formae.Stack { label = \"prod\" }\n";
        home.write("main.pkl", forma(&[other, &in_stack("site"), &in_stack("prod")].concat()));
    };
    declare(1);
    apply(&home, &[]).ok();
    for (id, _) in cloud.snapshot().objects.iter().filter(|(_, object)| object.properties["name"] == "prod") {
        cloud.edit(id, |properties| drop(properties.insert("size".into(), json!(7))));
    }
    declare(2);
    let planned = home.json(&["plan", "--output-consumer", "machine"]);
    let changes = planned["plan"]["changes"].as_array().expect("changes");
    let marked = changes.iter().filter(|change| change["overwrites_drift"] == true);
    assert_eq!(marked.map(|change| &change["stack"]).collect::<Vec<_>>(), ["prod"]);

    let flag = format!("--force=prod/{BUCKET}/db");
    let shown = home.run(&["plan"]).ok().stderr;
    assert!(shown.contains(&format!("pass `{flag}`")), "{shown}");
    apply(&home, &[&flag]).ok();
    assert_eq!(sizes(&cloud), json!({ "site": 2, "prod": 2 }));
}
