//! Plans in files: the very plan that was shown, by whoever may, once, and only where it was made.

use crate::common::{Home, canary, text};
use crate::formae::{apply, bucket, forma, names, project};
use crate::plugins::deployed::effects;
use formwork_plugin_fake_cloud::FakeCloud;
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

const SECRET: &str = "password = formae.value(random.password(24, true)).opaque";

/// A forma with a random secret and a random name.
fn random() -> String {
    forma(&bucket("one", SECRET))
        .replace("import \"storage.pkl\"", "import \"@formae/ext/random.pkl\"\nimport \"storage.pkl\"")
}

fn plan(home: &Home, more: &[&str]) -> crate::common::Ran {
    let line = ["apply", "main.pkl", "--mode", "reconcile", "--plan-out", "the.plan"];
    home.run(&[&line, more].concat())
}

fn file(home: &Home) -> String {
    fs::read_to_string(home.path().join("the.plan")).expect("a plan")
}

fn document(home: &Home) -> Value {
    serde_json::from_str(&file(home)).expect("JSON")
}

fn carry_out(home: &Home) -> crate::common::Ran {
    home.run(&["apply", "--plan", "the.plan", "--yes"])
}

fn passwords(cloud: &FakeCloud) -> Vec<String> {
    let objects = cloud.snapshot().objects;
    objects
        .values()
        .map(|object| object.properties["password"].as_str().expect("a password").to_owned())
        .collect()
}

#[test]
fn the_plan_that_was_shown_is_carried_out_once() {
    let (home, cloud) = project();
    home.write("main.pkl", random());
    let planned = plan(&home, &["--detailed-exitcode"]).exits(10);
    assert!(planned.stderr.contains("2 to create"), "{}", planned.stderr);
    assert!(planned.stderr.contains("apply --plan the.plan"), "{}", planned.stderr);
    let mode = fs::metadata(home.path().join("the.plan")).expect("there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    assert!(cloud.snapshot().log.is_empty(), "nothing was done");
    let hash = text(&document(&home), "plan_hash").to_owned();

    // A saved plan does not depend on the module's current content.
    home.write("main.pkl", "this is no module\n");
    let shown = home.run(&["apply", "--plan", "the.plan", "--simulate"]).ok();
    assert!(shown.stderr.contains(&hash) && shown.stderr.contains("2 to create"), "{}", shown.stderr);
    assert!(shown.stderr.contains("main.pkl:"), "it still says where: {}", shown.stderr);
    let refused = home.run(&["apply", "--plan", "the.plan"]).exits(2);
    assert!(refused.stderr.contains("--yes"), "{}", refused.stderr);
    assert_eq!(effects(&cloud), 0);

    carry_out(&home).ok();
    assert_eq!(names(&cloud), ["one"]);
    let listed = home.json(&["command", "list", "--output-consumer", "machine"]);
    let id = text(&listed["Commands"][0], "CommandId").to_owned();
    let operation = home.json(&["get-operation", &id]);
    assert_eq!(operation["plan"]["hash"], json!(hash));
    let again = carry_out(&home).exits(3);
    assert!(
        again.stderr.contains("PLAN_OUTDATED") && again.stderr.contains("Plan again"),
        "{}",
        again.stderr
    );
    assert_eq!(effects(&cloud), 1);
}

#[test]
fn what_is_drawn_by_chance_is_the_plan_s_and_stands_nowhere_in_clear() {
    let (home, cloud) = project();
    home.write("main.pkl", random());
    plan(&home, &[]).ok();
    let first = file(&home);
    plan(&home, &[]).ok();
    assert_ne!(
        first,
        file(&home),
        "another plan draws another secret, and it is written in place of the first"
    );
    fs::write(home.path().join("first.plan"), &first).expect("written");
    home.run(&["apply", "--plan", "first.plan", "--yes"]).ok();
    let passwords = passwords(&cloud);
    let [password] = &*passwords else { panic!("{passwords:?}") };
    assert_eq!(password.len(), 24);
    assert!(!first.contains(password.as_str()) && !file(&home).contains(password.as_str()));
    let left: Vec<_> =
        fs::read_dir(home.path()).expect("there").flatten().map(|entry| entry.file_name()).collect();
    assert!(
        !left.iter().any(|name| name.to_string_lossy().starts_with(formwork_files::DRAFT_PREFIX)),
        "{left:?}"
    );
}

#[test]
fn a_plan_that_rests_on_what_changed_is_refused() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    apply(&home, &[]).ok();
    home.write("main.pkl", forma(&bucket("one", "size = 2")));
    plan(&home, &[]).ok();
    home.write("main.pkl", forma(&bucket("one", "size = 3")));
    apply(&home, &[]).ok();
    for line in
        [&["apply", "--plan", "the.plan", "--simulate"][..], &["apply", "--plan", "the.plan", "--yes"]]
    {
        let refused = home.run(line).exits(3);
        assert!(
            refused.stderr.contains("A stack changed") && refused.stderr.contains("`one`"),
            "{}",
            refused.stderr
        );
    }
    let id = cloud.snapshot().objects.keys().next().expect("one").clone();
    assert_eq!(cloud.snapshot().objects[&id].properties["size"], json!(3));

    // Out of band: a plan that would overwrite it is not written, one that was is not carried out.
    home.write("main.pkl", forma(&bucket("one", "size = 4")));
    plan(&home, &[]).ok();
    cloud.edit(&id, |properties| drop(properties.insert("size".into(), json!(7))));
    let foreseen = home.run(&["apply", "--plan", "the.plan", "--dry-run"]).exits(3).stderr;
    assert!(foreseen.contains("`one` was changed (") && foreseen.contains("`size`"), "{foreseen}");
    carry_out(&home).exits(3);
    plan(&home, &[]).exits(3);
    assert_eq!(cloud.snapshot().objects[&id].properties["size"], json!(7));
    plan(&home, &["--force"]).ok();
    carry_out(&home).ok();
    assert_eq!(cloud.snapshot().objects[&id].properties["size"], json!(4));
}

#[test]
fn a_plan_that_was_edited_or_damaged_is_refused() {
    let (home, cloud) = project();
    home.write("main.pkl", random());
    plan(&home, &[]).ok();
    let whole = file(&home);
    let original = document(&home);
    let mut edits: Vec<(&str, String)> = vec![
        ("no JSON", whole[..whole.len() / 2].to_owned()),
        ("nothing", String::new()),
        ("another document", "{\"a\": 1}\n".to_owned()),
        ("a template", json!({ "resources": {} }).to_string()),
    ];
    let edit = |change: &dyn Fn(&mut Value)| {
        let mut document = original.clone();
        change(&mut document);
        document.to_string()
    };
    edits.push(("a value", whole.replacen("\"one\"", "\"two\"", 1)));
    edits.push(("force", edit(&|saved| saved["force"] = json!(true))));
    edits.push(("hash", edit(&|saved| saved["plan_hash"] = json!("0".repeat(64)))));
    edits.push(("a member more", edit(&|saved| saved["more"] = json!(1))));
    edits.push(("no steps", edit(&|saved| saved["plan"]["steps"] = json!([]))));
    edits.push(("no secrets", edit(&|saved| saved["sealed_secrets"] = json!([]))));
    edits.push(("no rest", edit(&|saved| saved["sealed_rest"] = json!(null))));
    edits.push((
        "another's secret",
        edit(&|saved| saved["sealed_secrets"][0][1] = saved["sealed_rest"].clone()),
    ));
    edits.push(("a newer version", edit(&|saved| saved["formwork_plan"] = json!(7))));
    for (what, text) in edits {
        home.write("the.plan", text);
        let refused = carry_out(&home).exits(1);
        assert!(refused.stderr.contains("The plan file can't be used"), "{what}: {}", refused.stderr);
    }
    home.write("the.plan", [0xff, 0xfe, 0x7b]);
    assert!(carry_out(&home).exits(1).stderr.contains("UTF-8"));
    let missing = home.run(&["apply", "--plan", "no.plan", "--yes"]).exits(1);
    assert!(missing.stderr.contains("cannot read `no.plan`"), "{}", missing.stderr);
    assert_eq!(effects(&cloud), 0);
    // As it was written, it is good; laid out otherwise, it is the same.
    home.write("the.plan", original.to_string());
    carry_out(&home).ok();
    assert_eq!(names(&cloud), ["one"]);
}

#[test]
fn a_plan_of_another_instance_or_project_is_refused() {
    let (home, _cloud) = project();
    home.write("main.pkl", random());
    plan(&home, &[]).ok();
    let (other, cloud) = project();
    other.write("the.plan", file(&home));
    let refused = carry_out(&other).exits(1);
    assert!(refused.stderr.contains("another instance"), "{}", refused.stderr);
    let elsewhere = home.json(&["create-project", "--name", "elsewhere"]);
    let id = text(&elsewhere, "id");
    let refused = home.run(&["apply", "--plan", "the.plan", "--yes", "--project-id", id]).exits(1);
    assert!(refused.stderr.contains("The plan belongs to the project"), "{}", refused.stderr);
    assert_eq!(effects(&cloud), 0);
}

#[test]
fn a_plan_takes_nothing_beside_it() {
    let (home, _cloud) = project();
    home.write("main.pkl", random());
    for line in [
        &["apply", "main.pkl", "--plan", "the.plan"][..],
        &["apply", "--plan", "the.plan", "--mode", "patch"],
        &["apply", "--plan", "the.plan", "--force"],
        &["apply", "main.pkl", "--plan-out", "a", "--mode", "patch", "--yes"],
        &["apply", "main.pkl"],
        &["apply", "main.pkl", "--mode", "reconcile", "--yes", "--detailed-exitcode"],
        &["destroy", "main.pkl", "--query", "stack:a"],
    ] {
        home.run(line).exits(2);
    }

    // Only a root module has variables that a saved plan takes anew.
    plan(&home, &[]).ok();
    home.write("values.json", "{}");
    for [flag, value] in [["--var-file", "values.json"], ["--property", "size=1"]] {
        let refused = home.run(&["apply", "--plan", "the.plan", "--yes", flag, value]).exits(2);
        assert!(refused.stderr.contains("a saved plan takes"), "{}", refused.stderr);
    }
}

#[test]
fn the_plan_of_a_template_shows_the_settings_of_a_target_that_its_file_lacks() {
    const MOTTOS: [&str; 2] = ["FiRsTmOtToCaNaRy4bFl", "SeCoNdMoTtOcAnArY5cG"];
    let home = Home::new();
    let declare = |motto: &str| {
        let properties = json!({ "namespace": "GATEWAY", "config": { "motto": { "param": "Motto" } } });
        let template = json!({
            "parameters": { "Motto": { "type": "string", "default": motto } },
            "resources": { "Gateway": { "type": "target", "properties": properties } },
        });
        home.write("shop.json", template.to_string());
    };
    declare(MOTTOS[0]);
    home.run(&["apply", "shop.json", "--stack", "shop", "--yes"]).ok();
    declare(MOTTOS[1]);
    home.run(&["plan", "shop.json", "--stack", "shop", "--plan-out", "the.plan"]).ok();
    assert_eq!(canary::found(&MOTTOS, file(&home).as_bytes()), [""; 0]);

    let applied = carry_out(&home).ok();
    assert_eq!(canary::found(&MOTTOS, applied.shown().as_bytes()), MOTTOS);
    assert_eq!(canary::in_files(&MOTTOS, &home.data()), [""; 0]);
}

#[test]
fn a_target_that_becomes_another_resource_leaves_its_settings_in_no_plan() {
    const MOTTO: [&str; 1] = ["FoRmErMoTtOcAnArY6dH"];
    let home = Home::new();
    let declare = |resource: Value| {
        home.write("shop.json", json!({ "resources": { "Gateway": resource } }).to_string());
    };
    let properties = json!({ "namespace": "GATEWAY", "config": { "motto": MOTTO[0] } });
    declare(json!({ "type": "target", "properties": properties }));
    home.run(&["apply", "shop.json", "--stack", "shop", "--yes"]).ok();
    declare(json!({ "type": "secret", "properties": { "name": "key", "value": "anything" } }));
    home.run(&["plan", "shop.json", "--stack", "shop", "--plan-out", "the.plan"]).ok();
    assert_eq!(canary::found(&MOTTO, file(&home).as_bytes()), [""; 0]);

    carry_out(&home).ok();
    assert_eq!(canary::in_files(&MOTTO, &home.data()), [""; 0]);
}
