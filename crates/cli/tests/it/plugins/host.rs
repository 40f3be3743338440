//! The server's own machine is not a target: its files for nobody, and the rest only as far as the operator allows.

use crate::common::{Home, Ran, text};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

/// An agent's home in which only `shared` is open to limited callers.
fn limited_home() -> Home {
    let mut home = Home::new();
    for directory in ["shared/app", "other", "third"] {
        fs::create_dir_all(home.path().join(directory)).expect("made");
    }
    home.set("FORMWORK_ALLOWED_LOCAL_ROOTS", home.path().join("shared").display().to_string());
    home.set("FORMWORK_ALLOWED_POSTGRES_SOCKETS", "");
    home.set("FORMWORK_ALLOWED_PROVIDERS", "");
    home
}

/// A key that may do everything with formations, and is no admin.
fn key(home: &Home) -> String {
    key_for(home, &["formations:*"])
}

fn key_for(home: &Home, actions: &[&str]) -> String {
    let document = json!({ "statement": [{ "effect": "Allow", "action": actions }] }).to_string();
    let policy = home.json(&["create-policy", "--name", "deploy", "--document", &document]);
    let ids = json!([policy["id"]]).to_string();
    text(&home.json(&["create-api-key", "--name", "deploy", "--policy-ids", &ids]), "key").to_owned()
}

fn target(namespace: &str, config: Value) -> Value {
    let mut target = json!({ "type": "target", "properties": { "namespace": namespace } });
    target["properties"]["config"] = config;
    target
}

fn local(root: &Path) -> Value {
    target("LOCAL", json!({ "Type": "LOCAL", "Root": root }))
}

fn file(target: &str, path: &str, content: &str) -> Value {
    json!({ "type": "LOCAL::FS::File", "target": target, "properties": { "path": path, "content": content } })
}

/// Runs a command on a template of these resources, with a key or else as the admin.
fn deploy(home: &Home, key: Option<&str>, command: &[&str], resources: &Value) -> Ran {
    home.write("template.json", json!({ "resources": resources }).to_string());
    let token = Vec::from_iter(key.map(|key| ("FORMWORK_TOKEN", key)));
    home.run_with(&[command, &["--template-file", "template.json"]].concat(), &token)
}

#[test]
fn a_limited_caller_reaches_only_the_listed_parts_of_the_server() {
    let home = limited_home();
    let _agent = home.agent();
    let key = key(&home);
    let create = |key, name, resources| deploy(&home, key, &["create-formation", "--name", name], &resources);
    let path = |path: &str| home.path().join(path);
    symlink(path("other"), path("shared/link")).expect("linked");

    let mut shown = String::new();
    for (key, target) in [
        (None, local(&home.data())),
        (Some(&*key), local(&path("other"))),
        (Some(&*key), local(&path("shared/link"))),
        (Some(&*key), target("POSTGRES", json!({ "Type": "POSTGRES", "Host": path("other"), "User": "u" }))),
        (Some(&*key), target("OTHER", json!({}))),
    ] {
        let ran = create(key, "refused", json!({ "Here": target }));
        assert_ne!(ran.code, Some(0), "{}", ran.stdout);
        shown.extend(
            ran.stderr.lines().filter(|line| line.contains("The target")).flat_map(|line| [line, "\n"]),
        );
    }
    crate::golden!("host_refusals", shown);
    let audited = home.all(&["list-audit-entries"]);
    assert_eq!(audited.iter().filter(|entry| entry["action"] == "targets:ReachHost").count(), 5);

    create(Some(&*key), "listed", json!({ "Here": local(&path("shared/app")), "F": file("Here", "f", "") }))
        .ok();

    // A parameter must not make a target pass as another plugin's.
    let mut disguised = target("LOCAL", json!({ "Host": "db", "User": "u" }));
    disguised["properties"]["namespace"] = json!({ "param": "Kind" });
    let parameters = json!({ "Kind": { "type": "string", "default": "POSTGRES" } });
    let resources = json!({ "Here": disguised, "F": file("Here", "f", "") });
    home.write("disguised.json", json!({ "parameters": parameters, "resources": resources }).to_string());
    let disguised = ["create-formation", "--name", "disguised", "--template-file", "disguised.json"];
    let ran = home.run_with(&disguised, &[("FORMWORK_TOKEN", &key)]);
    assert!(ran.stderr.contains("its `namespace` must be `LOCAL`"), "{}", ran.shown());

    // An admin's target stays usable, but cannot be pointed elsewhere.
    let made = create(None, "stored", json!({ "Here": local(&path("other")) })).ok().json();
    let update = |root: &str| {
        let resources = json!({ "Here": local(&path(root)), "F": file("Here", "f", "") });
        deploy(&home, Some(&*key), &["update-formation", "--formation-id", text(&made, "id")], &resources)
    };
    update("other").ok();
    assert!(update("third").stderr.contains("FORMWORK_ALLOWED_LOCAL_ROOTS"));
    assert!(path("other/f").exists() && !path("third/f").exists());
}

#[test]
fn a_root_that_is_known_only_during_the_run_is_checked_then() {
    let home = limited_home();
    let _agent = home.agent();
    let key = key(&home);
    for (name, is_allowed) in [("shared", true), ("other", false)] {
        let root = home.path().join(name);
        let late = json!({ "sub": format!("{}/${{Name}}", home.path().display()) });
        let resources = json!({
            "Shared": local(&home.path().join("shared")),
            "Name": file("Shared", name, ""),
            "Late": target("LOCAL", json!({ "Type": "LOCAL", "Root": late })),
            "F": file("Late", "f", ""),
        });
        let ran = deploy(&home, Some(&key), &["create-formation", "--name", name], &resources);
        assert_eq!(root.join("f").exists(), is_allowed, "{}", ran.shown());
        assert_eq!(ran.shown().contains("FORMWORK_ALLOWED_LOCAL_ROOTS"), !is_allowed, "{}", ran.shown());
    }
}

#[test]
fn a_root_above_the_data_directory_neither_writes_nor_discovers_it() {
    let home = Home::new();
    let write = json!({ "Here": local(home.path()), "F": file("Here", ".local/share/formwork/new", "") });
    let ran = deploy(&home, None, &["create-formation", "--name", "write"], &write);
    assert!(
        ran.shown().contains("no target can reach") && !home.data().join("new").exists(),
        "{}",
        ran.shown()
    );

    fs::create_dir(home.path().join("nested")).expect("made");
    for (path, mode) in [("open", 0o644), ("own", 0o600), ("nested/inner", 0o644)] {
        home.write(path, format!("content of {path}"));
        fs::set_permissions(home.path().join(path), fs::Permissions::from_mode(mode)).expect("changed");
    }
    let at = |label: &str, root: &Path| json!({ "Label": label, "Namespace": "LOCAL", "Config": { "Type": "LOCAL", "Root": root } });
    let targets = [at("outer", home.path()), at("nested", &home.path().join("nested"))];
    home.write("targets.json", json!({ "Targets": targets }).to_string());
    home.run(&["apply", "targets.json", "--yes"]).ok();
    home.run(&["discover", "--target", "outer"]).ok();
    let found = ["inventory", "resources", "--query", "managed:false", "--output-consumer", "machine"];
    let found = home.run(&found).ok().stdout;
    assert!(found.contains("\"open\"") && found.contains("\"own\""), "{found}");
    for hidden in ["content of", "nested/inner", "instance.key", "admin.token"] {
        assert!(!found.contains(hidden), "{hidden}: {found}");
    }

    let _agent = home.agent();
    let extract = ["extract", "--output-schema", "json", "--query", "managed:false native_id:o*"];
    let written = home.run(&extract).ok().stdout;
    assert!(written.contains("content of open") && written.contains("\"own\""), "{written}");
    assert!(!written.contains("content of own"), "{written}");
    let lister = key_for(&home, &["stacks:ListStacks", "stacks:PlanStack"]);
    let shown = home.run_with(&extract, &[("FORMWORK_TOKEN", &lister)]).exits(1).shown();
    assert!(!shown.contains("content of"), "{shown}");
    assert!(shown.contains("needs the right to apply at its target"), "{shown}");
}
