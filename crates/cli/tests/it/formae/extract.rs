//! Extracting existing resources as a forma, which applies without changes however they were created.

use crate::common::{pairs, text};
use crate::formae::round_trips::assert_unchanged;
use crate::planning::reach::{World, one, resource};
use formwork_plugin_fake_cloud::{RESOURCE, SERVICE};
use serde_json::{Map, json};
use std::fs;

fn read(world: &World, file: &str) -> String {
    fs::read_to_string(world.home.path().join(file)).expect("it is there")
}

/// A file's content, with the test's directory masked.
fn shown(world: &World, file: &str) -> String {
    read(world, file).replace(&world.home.path().display().to_string(), "<home>")
}

#[test]
fn what_was_applied_comes_out_as_it_was_declared() {
    let world = World::new();
    let resources = resource("one", "password = \"canary-password\"")
        + &resource("two", &format!("value = {}; tags {{ new {{ key = \"k\"; value = \"v\" }} }}", one()));
    world.write("net.pkl", "net", &world.target("a", "canary-token"), &resources);
    world.apply("net.pkl", &[]).ok();
    let before = world.effects("a").len();

    let told = world.home.run(&["extract", "out", "--query", "stack:net"]).ok();
    insta::assert_snapshot!("extract_applied", shown(&world, "out/main.pkl"));
    insta::assert_snapshot!("extract_told", format!("{}{}", told.stdout, told.stderr));
    let all = read(&world, "out/main.pkl") + &told.stdout + &told.stderr;
    assert!(!all.contains("canary"), "{all}");
    let flags: Vec<String> =
        world.home.json(&["extract", "--query", "stack:net", "--output-consumer", "machine"])["reports"]
            .as_array()
            .expect("reports")
            .iter()
            .filter_map(|report| report["property"].as_str())
            .flat_map(|name| {
                let value = if name.contains("token") { "canary-token" } else { "canary-password" };
                ["-p".to_owned(), format!("{name}={value}")]
            })
            .collect();
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let again = world.apply("out/main.pkl", &flags).ok();
    assert_eq!(world.effects("a").len(), before, "{}{}", again.stdout, again.stderr);

    let refused = world.home.run(&["extract", "out", "--query", "stack:net"]).exits(1);
    assert!(refused.stderr.contains("out/main.pkl"), "{}", refused.stderr);
    assert!(refused.stderr.contains("to overwrite it, pass `--yes`"), "{}", refused.stderr);
    world.home.run(&["extract", "out", "--query", "stack:net", "--yes"]).ok();
    let nothing = world.home.run(&["extract", "--query", "stack:nowhere"]).exits(1);
    assert!(nothing.stderr.contains("stack:nowhere"), "{}", nothing.stderr);
    let wrong = world.home.run(&["extract", "--query", "stak:net"]).exits(1);
    assert!(wrong.stderr.contains("did you mean `stack`?"), "{}", wrong.stderr);
}

#[test]
fn what_somebody_else_made_is_found_written_and_adopted() {
    let world = World::new();
    // A target has to be known before anything is found there.
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resource("one", ""));
    world.apply("net.pkl", &[]).ok();
    for name in ["by hand", "0-9", "naïve \"quoted\""] {
        let properties = json!({ "name": name, "value": format!("of {name}"), "tier": "standard" });
        let properties: Map<_, _> = properties.as_object().expect("an object").clone();
        world.cloud("a").insert(RESOURCE, properties).expect("it can be inserted");
    }
    let before = world.effects("a").len();
    world.home.run(&["discover"]).ok();
    let query = ["--query", "managed:false", "--stack", "found"];
    world.home.run(&[["extract", "found"].as_slice(), &query].concat()).ok();
    insta::assert_snapshot!("extract_found", shown(&world, "found/main.pkl"));

    world.home.write("secrets.yaml", "  secret-here-config-token: \"token-1\"\n");
    let token = ["--var-file", "secrets.yaml"];
    world.apply("found/main.pkl", &token).ok();
    let again = world.apply("found/main.pkl", &token).ok();
    let told = again.stdout + &again.stderr;
    assert!(told.contains("3 unchanged"), "{told}");
    assert_eq!(world.effects("a").len(), before, "adopting changes nothing");
    let resources = world.home.json(&[
        "inventory",
        "resources",
        "--query",
        "stack:found",
        "--output-consumer",
        "machine",
    ]);
    let mut labels: Vec<&str> =
        resources.as_array().expect("a list").iter().map(|resource| text(resource, "Label")).collect();
    labels.sort_unstable();
    assert_eq!(labels.len(), 3, "{labels:?}");
}

#[test]
fn a_forma_may_be_a_file_for_each_stack() {
    let world = World::new();
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resource("one", ""));
    world.apply("net.pkl", &[]).ok();
    let elsewhere = "  new formae.TargetResolvable { label = \"here\" }";
    world.write("app.pkl", "app", elsewhere, &resource("three", &format!("value = {}", one())));
    world.apply("app.pkl", &[]).ok();
    let before = world.effects("a").len();
    world.home.run(&["extract", "out", "--split", "stack"]).ok();
    let mut files: Vec<String> = fs::read_dir(world.home.path().join("out"))
        .expect("it is there")
        .map(|entry| entry.expect("it can be read").file_name().to_string_lossy().into_owned())
        .collect();
    files.sort();
    insta::assert_debug_snapshot!("extract_files", files);
    world.apply("out/main.pkl", &["-p", "secret-here-config-token=token-1"]).ok();
    assert_eq!(world.effects("a").len(), before);
}

/// A world with a secret that is written once, a text with a reference, and an order of replacement.
fn with_forms() -> World {
    let world = World::new();
    crate::plugins::real::install(&world.home, "local");
    world.home.run(&["project", "init", "site"]).ok();
    let forma = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
local etc = new fs.Directory { label = "etc"; path = "etc" }
forma {
  new formae.Stack { label = "site" }
  new formae.Target { label = "disk"; config = new target.Config { root = "ROOT" } }
  etc
  new fs.File {
    label = "key"
    replaceOrder = "createFirst"
    directory = etc.res.path
    path = formae.embed("\(etc.res.path)/key")
    secretContent = formae.value("canary").opaque.setOnce
  }
}"#;
    world.home.write("site/main.pkl", forma.replace("ROOT", &world.directory("a").to_string_lossy()));
    world.apply("site/main.pkl", &[]).ok();
    world
}

#[test]
fn values_come_out_in_the_form_in_which_they_were_declared() {
    let world = with_forms();
    world.home.run(&["extract", "out"]).ok();
    insta::assert_snapshot!("extract_forms", shown(&world, "out/main.pkl"));
    insta::assert_snapshot!("secret_not_given", world.apply("out/main.pkl", &[]).exits(1).stderr);
    assert_unchanged(&world.home, "out/main.pkl", &["-p", "secret-key-secretcontent=another"]);
    world.home.run(&["extract", "copy.yaml", "--output-schema", "formation"]).ok();
    insta::assert_snapshot!("extract_template", shown(&world, "copy.yaml"));
    world.home.run(&["validate-formation", "--template-file", "copy.yaml"]).ok();
}

#[test]
fn json_and_yaml_say_what_the_forma_evaluates_to() {
    let world = with_forms();
    world.home.run(&["extract", "out", "--secrets", "keep"]).ok();
    let evaluated = world.home.json(&["eval", "out/main.pkl", "--output-consumer", "machine"]);
    let document = world.home.json(&["extract", "--output-schema", "json"]);
    for part in ["/Resources", "/Schemas", "/Stacks/0/Label", "/Targets/0/Config"] {
        assert_eq!(document.pointer(part).expect(part), evaluated.pointer(part).expect(part));
    }
    world.home.run(&["extract", "data", "--output-schema", "yaml"]).ok();
    assert_eq!(Ok(read(&world, "data/main.yaml")), formwork_forma::wire::yaml(&document));
    formwork_forma::wire::from_json(document, &"p".into()).expect("the API takes it");
}

#[test]
fn a_formation_comes_out_as_a_template_that_plans_to_no_change() {
    let world = World::new();
    let home = &world.home;
    let config = json!({ "Type": "FAKE", "Directory": world.directory("a"), "Token": "canary-1" });
    let template = json!({
        "parameters": { "Name": { "type": "string" }, "Key": { "type": "string", "no_echo": true, "default": "canary-2" } },
        "resources": {
            "Cloud": { "type": "target", "properties": { "namespace": "FAKE", "config": config } },
            "One": { "type": RESOURCE, "target": "Cloud", "deletion_policy": "retain",
                "properties": { "name": { "param": "Name" }, "password": { "param": "Key" } } },
            "Two": { "type": SERVICE, "target": "Cloud", "properties": {
                "name": { "sub": "beside ${One}" }, "password": "canary-3", "secret": "canary-4" } },
        },
        "outputs": { "Id": { "ref": "Two" } },
    });
    home.write("t.json", template.to_string());
    let made = home.deploy("shop", "t.json", &["--parameter", "Name=one"]);
    home.deploy("other", "t.json", &["--parameter", "Name=other"]);
    home.run(&["extract", "shop.yaml", "--query", "stack:shop", "--output-schema", "formation"]).ok();
    let written = shown(&world, "shop.yaml");
    assert!(!written.contains("canary"), "{written}");
    insta::assert_snapshot!("extract_formation", written);
    let changes = home.changes(text(&made, "id"), "shop.yaml");
    assert_eq!(changes, pairs(&[("Cloud", "no-op"), ("One", "no-op"), ("Two", "no-op")]));
    for (arguments, why) in
        [(["--query", "stack:shop"], "is a formation"), (["--output-schema", "formation"], "stack:NAME")]
    {
        let refused = home.run(&[&["extract"], &arguments[..]].concat()).exits(1);
        assert!(refused.stderr.contains(why), "{}", refused.stderr);
    }
}

#[test]
fn an_import_is_read_only_at_a_target_that_the_project_has() {
    let world = World::new();
    world.write("net.pkl", "net", &world.target("a", "t"), "");
    world.apply("net.pkl", &[]).ok();
    world.cloud("a").insert(RESOURCE, Map::from_iter([("name".to_owned(), "x".into())])).expect("inserted");
    world.home.run(&["discover"]).ok();
    world.home.run(&["extract", "t.yaml", "--output-schema", "formation"]).ok();
    let plan = |token| world.home.run(&["plan-formation", "--template-file", "t.yaml", "--parameter", token]);
    plan("here_config_Token=t").ok();
    let refused = plan("here_config_Token=guessed").exits(1);
    assert!(
        refused.stderr.contains("could not be read"),
        "another target is not read at: {}",
        refused.stderr
    );
}

#[test]
fn a_project_that_is_there_is_told_what_it_lacks() {
    let world = World::new();
    world.write("net.pkl", "net", &world.target("a", "t"), &resource("one", ""));
    world.apply("net.pkl", &[]).ok();
    let beside = world.home.run(&["extract", "all.pkl"]).ok();
    assert!(beside.stdout.contains("formwork init . --include fake-cloud"), "{}", beside.stdout);
    world.home.run(&["init", ".", "--include", "fake-cloud"]).ok();
    world.home.run(&["eval", "all.pkl", "-p", "secret-here-config-token=t"]).ok();
}

#[test]
fn what_cannot_be_meant_is_refused_before_anything_is_written() {
    let World { home } = World::new();
    let wrong: [&[&str]; 4] = [
        &["out.json"],
        &["out.pkl", "--split", "stack"],
        &["out", "--split", "type", "--output-schema", "yaml"],
        &["out", "--stack", "$unmanaged"],
    ];
    let refused = wrong.map(|arguments| {
        let ran = home.run(&[&["extract"], arguments].concat());
        assert!(!home.path().join(arguments[0]).exists());
        ran.shown()
    });
    insta::assert_snapshot!("extract_refused", refused.concat());
}

#[test]
fn the_types_of_the_platform_come_out_too() {
    let world = World::new();
    let forma = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/platform.pkl"
local key = new platform.Secret { label = "key"; name = "key"; value = "canary" }
forma {
  new formae.Stack { label = "bot" }
  key
  new platform.AiProvider { label = "ai"; name = "ai"; provider = "openai"; defaultModel = "m"; secretId = key.res.id }
}"#;
    world.home.write("bot.pkl", forma);
    world.apply("bot.pkl", &[]).ok();
    world.home.run(&["extract", "out", "--secrets", "keep"]).ok();
    insta::assert_snapshot!("extract_platform", shown(&world, "out/main.pkl"));
    assert_unchanged(&world.home, "out/main.pkl", &[]);
    world.home.run(&["extract", "copy.yaml", "--output-schema", "formation"]).ok();
    assert!(read(&world, "copy.yaml").contains("ref: key"));
    world.home.run(&["validate-formation", "--template-file", "copy.yaml"]).ok();
}

#[test]
fn a_reference_follows_what_was_renamed_since_it_was_sent() {
    let world = World::new();
    let target = world.target("a", "t");
    world.write("net.pkl", "net", &target, &resource("one", ""));
    world.apply("net.pkl", &[]).ok();
    world.write("app.pkl", "app", &target, &resource("two", &format!("value = {}", one())));
    world.apply("app.pkl", &[]).ok();
    world.write(
        "net.pkl",
        "net",
        &target,
        r#"new generic.Resource { label = "uno"; alias = "one"; name = "one" }"#,
    );
    world.apply("net.pkl", &[]).ok();
    world.home.run(&["extract", "out", "--query", "stack:app", "--secrets", "keep"]).ok();
    assert!(read(&world, "out/main.pkl").contains("label = \"uno\""));
    assert_unchanged(&world.home, "out/main.pkl", &[]);
}

#[test]
fn an_extract_that_would_delete_something_fails_and_says_what() {
    let old = "type = \"FAKE::Test::Named\"; identifier = \"name\"";
    let world = crate::secrets::write_only::world_with(&[(old, &format!("{old}; extractable = false"))]);
    let resources = resource("one", "") + "new generic.Named { label = \"two\"; name = \"two\" }\n";
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    world.apply("net.pkl", &[]).ok();
    let told = world.home.run(&["extract", "out", "--secrets", "keep"]).exits(1);
    insta::assert_snapshot!("extract_would_delete", told.stderr);
    assert!(read(&world, "out/main.pkl").contains("label = \"one\""), "the rest is written");
    world.home.run(&["extract", "--output-consumer", "machine", "--output-schema", "json"]).exits(1);
}

#[test]
fn found_objects_refer_to_each_other_and_are_destroyed_in_order() {
    let world = World::new();
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resource("one", ""));
    world.apply("net.pkl", &[]).ok();
    // Each uses the one before it, in an order that is not that of their names.
    let mut ids = vec![world.id("a", "one")];
    for name in ["b", "d", "a", "c"] {
        let properties = json!({ "name": name, "value": ids.last(), "tier": "standard" });
        let properties = properties.as_object().expect("an object").clone();
        ids.push(world.cloud("a").insert(RESOURCE, properties).expect("it can be inserted"));
    }
    let before = world.effects("a").len();
    world.home.run(&["discover"]).ok();
    world.home.run(&["extract", "found", "--stack", "found"]).ok();
    let forma = read(&world, "found/main.pkl");
    assert!(ids.iter().all(|id| !forma.contains(&format!("value = \"{id}\""))), "{forma}");

    let token = "secret-here-config-token=token-1";
    world.apply("found/main.pkl", &["-p", token]).ok();
    world.home.run(&["plan", "found/main.pkl", "--detailed-exitcode", "-p", token]).ok();
    world.home.run(&["destroy", "found/main.pkl", "--yes", "-p", token]).ok();
    let deletes: Vec<String> = ids.iter().rev().map(|id| format!("delete {id}")).collect();
    assert_eq!(world.effects("a")[before..], deletes);
}

#[test]
fn the_inventory_and_an_extract_mark_a_deleted_object_until_it_is_restored() {
    let world = with_forms();
    let listed = || world.home.run(&["inventory", "resources", "--query", "label:key"]).ok().stdout;
    fs::remove_file(world.directory("a").join("etc/key")).expect("removed");
    world.home.run(&["sync"]).ok();
    let marked = listed();
    assert!(marked.contains("DRIFT  LAST READ") && marked.contains(" gone "), "{marked}");
    let reports = world.home.run(&["extract"]).ok().stderr;
    assert!(reports.contains("`key`: the last sync found it deleted"), "{reports}");
    world.apply("site/main.pkl", &["--force"]).ok();
    assert!(!listed().contains("DRIFT"));
}
