//! `dependsOn`, `ignoreChanges` and removed properties of LOCAL and POSTGRES resources, through the binary.

use crate::common::{Home, text};
use crate::plugins::real::targets;
use formwork_rig::TestPostgres;
use serde_json::json;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

fn project() -> Home {
    let home = Home::new();
    home.run(&["project", "init", ".", "--include", "local"]).ok();
    fs::create_dir(home.path().join("out")).expect("created");
    home
}

/// Declares the file `first`, and the file `second` with more members.
fn declare(home: &Home, members: &str) {
    let forma = r#"amends "@formae/forma.pkl"
import "@formae/ext/paths.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
local first = new fs.File { label = "first"; path = "first.txt"; content = "first" }
forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "t"; config = new target.Config { root = paths.directoryOf(read("PklProject")) + "/out" } }
  first
  new fs.File {
    label = "second"
    path = "second.txt"
    MEMBERS
  }
}
"#;
    home.write("main.pkl", forma.replace("MEMBERS", members));
}

#[test]
fn both_options_are_planned_drawn_and_extracted() {
    let home = project();
    declare(&home, r#"content = "declared""#);
    home.run(&["apply", "--yes"]).ok();
    home.write("out/second.txt", "outside");
    declare(&home, r#"content = "edited"; dependsOn { first }; ignoreChanges { "content" }"#);
    crate::golden!("lifecycle_plan", home.run(&["plan"]).ok().shown());
    home.run(&["apply", "--yes"]).ok();
    home.run(&["drift", "--detailed-exitcode"]).ok();
    let graph = home.json(&["graph", "main.pkl", "--format", "json"]).to_string();
    assert!(graph.contains("\"dependency\"") && !graph.contains("runtimeDependency"), "{graph}");

    home.run(&["extract", "--query", "stack:s", "extracted.pkl"]).ok();
    let extracted = fs::read_to_string(home.path().join("extracted.pkl")).expect("written");
    assert!(extracted.contains("dependsOn {") && extracted.contains("ignoreChanges {"), "{extracted}");
    home.run(&["plan", "extracted.pkl", "--detailed-exitcode"]).ok();

    declare(
        &home,
        r#"content = "edited"; dependsOn { new formae.Resolvable { label = "x"; type = "LOCAL::FS::File"; stack = "far" } }"#,
    );
    let refused = home.run(&["plan"]).exits(1).stderr;
    assert!(refused.contains("`dependsOn` names `far/x`") && refused.contains("main.pkl:14"), "{refused}");
}

#[test]
fn a_new_mode_leaves_ignored_content_as_it_is_in_any_form() {
    let cases: [(&str, &[u8]); 3] =
        [("content", b"outside"), ("content", b"\xff\x00"), ("secretContent", b"rotated")];
    for (property, outside) in cases {
        let home = project();
        let with_mode = |mode: &str| {
            format!(r#"{property} = "canary-{mode}"; mode = "{mode}"; ignoreChanges {{ "{property}" }}"#)
        };
        declare(&home, &with_mode("0600"));
        home.run(&["apply", "--yes"]).ok();
        home.write("out/second.txt", outside);
        declare(&home, &with_mode("0640"));
        home.run(&["apply", "--yes"]).ok();
        let file = home.path().join("out/second.txt");
        let mode = fs::metadata(&file).expect("there").permissions().mode() & 0o777;
        assert_eq!((fs::read(&file).expect("there").as_slice(), mode), (outside, 0o640), "{property}");
        home.run(&["plan", "--detailed-exitcode"]).ok();
    }
}

#[test]
fn a_forced_write_replaces_binary_content_without_accepting_it() {
    let home = project();
    declare(&home, r#"content = "text""#);
    home.run(&["apply", "--yes"]).ok();
    home.write("out/second.txt", b"\xff\x00".as_slice());
    let said = home.run(&["apply", "--yes", "--force=second"]).ok().shown();
    assert!(said.contains("1 to update") && !said.contains("cannot be reset"), "{said}");
    home.run(&["drift", "--detailed-exitcode"]).ok();
}

#[test]
fn a_template_ignores_a_password_and_a_limit_of_a_role() {
    let Some(server) = TestPostgres::shared() else { return };
    let home = Home::new();
    let write = |password: &str, comment: &str, ignored: &[&str]| {
        let mut resources = targets(home.path(), server);
        resources["Role"] = json!({
            "type": "POSTGRES::Server::Role", "target": "Server", "ignore_changes": ignored, "metadata": { "team": "a" },
            "properties": { "name": "ignoring", "password": password, "connectionLimit": 1, "comment": comment },
        });
        home.write("role.json", json!({ "resources": resources }).to_string());
    };
    let ask = |query: &str| {
        server.ask("postgres", &format!("SELECT {query} FROM pg_authid WHERE rolname = 'ignoring'"))
    };
    let ignored = ["password", "connectionLimit"];
    write("canary-one", "one", &ignored);
    let id = text(&home.deploy("roles", "role.json", &[]), "id").to_owned();
    server.execute("postgres", "ALTER ROLE ignoring PASSWORD 'rotated' CONNECTION LIMIT 7");
    let live = || ask("rolpassword || ' ' || rolconnlimit");
    let outside = live();

    write("canary-two", "one", &ignored);
    let changes = home.changes(&id, "role.json");
    assert!(!changes.is_empty() && changes.iter().all(|(_, action)| action == "no-op"), "{changes:?}");
    write("canary-two", "two", &ignored);
    let deployed = home.redeploy(&id, "role.json", &[]).to_string();
    assert_eq!((live(), ask("shobj_description(oid, 'pg_authid')").as_str()), (outside.clone(), "two"));
    assert!(!deployed.contains("$ignore_changes"), "{deployed}");

    write("canary-two", "two", &["pasword"]);
    assert!(home.run(&["validate", "role.json"]).exits(1).shown().contains("did you mean `password`?"));
    write("canary-two", "two", &[]);
    home.redeploy(&id, "role.json", &[]);
    assert!(live().ends_with(" 1") && live()[..40] != outside[..40]);
}

#[test]
fn an_update_is_reviewed_with_the_live_values_of_ignored_properties() {
    let Some(server) = TestPostgres::shared() else { return };
    let home = Home::new();
    let write = |comment: &str, ignored: &[&str]| {
        let mut resources = targets(home.path(), server);
        resources["Table"] = json!({
            "type": "POSTGRES::Database::Table", "target": "Server", "ignore_changes": ignored,
            "properties": {
                "database": "postgres", "schema": "public", "name": "ignoring", "comment": comment,
                "columns": [{ "name": "id", "type": "integer" }],
            },
        });
        home.write("table.json", json!({ "resources": resources }).to_string());
    };
    write("one", &["columns"]);
    let id = text(&home.deploy("tables", "table.json", &[]), "id").to_owned();
    server
        .execute("postgres", "ALTER TABLE ignoring ADD added text; INSERT INTO ignoring VALUES (1, 'kept')");

    write("two", &["columns"]);
    let plan = home.run(&["plan", "table.json", "--stack", "tables"]).ok().shown();
    assert!(plan.contains("two") && !plan.contains("drop"), "{plan}");
    home.redeploy(&id, "table.json", &[]);
    let found =
        server.ask("postgres", "SELECT added || ' ' || obj_description(tableoid, 'pg_class') FROM ignoring");
    assert_eq!(found, "kept two");

    server.execute("postgres", "ALTER TABLE ignoring OWNER TO pg_monitor");
    let said = home.run(&["drift", &id, "--detailed-exitcode"]).exits(10).shown();
    assert!(said.contains("pg_monitor"), "an owner that is not declared drifts too: {said}");

    write("three", &[]);
    let refused = home.run(&["plan", "table.json", "--stack", "tables"]).exits(1).shown();
    assert!(refused.contains("`added` would be dropped"), "{refused}");
}

#[test]
fn a_removed_mode_returns_to_the_default_for_the_content() {
    for (content, default) in [("content", 0o644), ("secretContent", 0o600)] {
        let home = project();
        declare(&home, &format!(r#"{content} = "canary"; mode = "0666""#));
        home.run(&["apply", "--yes"]).ok();
        declare(&home, &format!(r#"{content} = "canary""#));
        home.run(&["apply", "--yes"]).ok();
        let file = fs::metadata(home.path().join("out/second.txt")).expect("there");
        assert_eq!(file.permissions().mode() & 0o777, default, "{content}");
        home.run(&["drift", "--detailed-exitcode"]).ok();

        let path = home.path().join("out/second.txt");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o666)).expect("changed");
        // Only the superuser can give a file away.
        let has_new_owner = std::os::unix::fs::chown(&path, Some(54_321), None).is_ok();
        let said = home.run(&["drift", "--detailed-exitcode"]).exits(10).shown();
        assert!(said.contains("0666") && said.contains("owner") == has_new_owner, "{said}");
    }
}
