//! A plan shows all that is sent, and all that it shows is done (INV-40), with LOCAL and POSTGRES.

use crate::common::{Home, Ran};
use crate::plugins::real::targets;
use formwork_rig::TestPostgres;
use serde_json::{Value, json};

/// Applies a template with the two targets and these resources.
fn apply(home: &Home, server: &TestPostgres, resources: &[(&str, Value)]) -> Ran {
    let mut all = targets(home.path(), server);
    for (label, resource) in resources {
        all[*label] = resource.clone();
    }
    home.write("site.json", json!({ "resources": all }).to_string());
    home.run(&["apply", "site.json", "--stack", "site", "--yes"])
}

#[test]
fn a_role_gets_only_the_changes_that_the_plan_shows() {
    let Some(server) = TestPostgres::shared() else { return };
    let home = Home::new();
    let declare = |properties: Value| {
        let role = json!({ "type": "POSTGRES::Server::Role", "target": "Server", "properties": properties });
        apply(&home, server, &[("Role", role)]).ok().stderr
    };
    let ask = |column: &str| {
        server.ask(
            "postgres",
            &format!("SELECT coalesce({column}::text, '') FROM pg_authid WHERE rolname = 'sent'"),
        )
    };
    declare(json!({ "name": "sent", "password": "canary-one", "superuser": true }));
    server.execute("postgres", "ALTER ROLE sent PASSWORD 'rotated'");
    let rotated = ask("rolpassword");

    let shown = declare(json!({ "name": "sent", "password": "canary-one" }));
    assert!(shown.contains("superuser") && !shown.contains("password"), "{shown}");
    assert_eq!([ask("rolsuper"), ask("rolpassword")], ["false", &rotated]);
    assert!(declare(json!({ "name": "sent", "password": "canary-two" })).contains("password"));
    assert_ne!(ask("rolpassword"), rotated);
    assert!(declare(json!({ "name": "sent" })).contains("password"));
    assert_eq!(ask("rolpassword"), "");

    declare(json!({ "name": "sent", "password": "canary-three" }));
    let back = home.run(&["update-formation", "site", "--revision", "4"]).ok().stderr;
    assert!(back.contains("`Role.password` is not removed"), "{back}");
    assert_ne!(ask("rolpassword"), "");

    server.execute("postgres", "ALTER ROLE sent SUPERUSER CONNECTION LIMIT 0");
    let said = home.run(&["drift", "--stack", "site", "--detailed-exitcode"]).exits(10).shown();
    assert!(said.contains("superuser") && said.contains("connectionLimit"), "{said}");
}

#[test]
fn a_plan_does_not_show_the_removal_of_a_content_that_would_stay() {
    let Some(server) = TestPostgres::shared() else { return };
    let home = Home::new();
    let declare = |properties: Value| {
        apply(
            &home,
            server,
            &[("File", json!({ "type": "LOCAL::FS::File", "target": "Disk", "properties": properties }))],
        )
    };
    declare(json!({ "path": "key", "content": "plain" })).ok();
    let refused = declare(json!({ "path": "key" })).exits(1).stderr;
    assert!(refused.contains("does not declare `content`"), "{refused}");
}

#[test]
fn a_grant_on_all_tables_reaches_those_that_are_added() {
    let Some(server) = TestPostgres::shared() else { return };
    server.execute("postgres", "CREATE ROLE covering; CREATE ROLE beside; CREATE SCHEMA covered");
    server.execute("postgres", "ALTER DEFAULT PRIVILEGES IN SCHEMA covered GRANT INSERT ON TABLES TO beside");
    let home = Home::new();
    home.run(&["project", "init", ".", "--include", "postgres"]).ok();
    let run = |stack: &str, resources: &[&str]| {
        let host = server.directory().display();
        let resources = resources.join("\n");
        let forma = format!(
            r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@postgres/postgres.pkl"
import "@postgres/database.pkl" as db
local grant = new db.GrantOnAll {{
  label = "all"; database = "postgres"; schema = "covered"; objectType = "TABLES"; role = "covering"
  privileges {{ "SELECT" }}
}}
local function table(id: String) = new db.Table {{
  label = id; database = "postgres"; schema = "covered"; name = id; columns {{ new {{ name = "i"; type = "int" }} }}
}}
forma {{
  new formae.Stack {{ label = "{stack}" }}
  new formae.Target {{ label = "pg"; config = new postgres.Config {{ host = "{host}"; user = "postgres" }} }}
  {resources}
}}
"#
        );
        let file = format!("{stack}.pkl");
        home.write(&file, forma);
        home.run(&["apply", &file, "--yes"]).ok().stderr
    };
    let covered = || {
        let query = "SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class \
            WHERE relnamespace = 'covered'::regnamespace AND has_table_privilege('covering', oid, 'SELECT')";
        server.ask("postgres", query)
    };
    let [a, b, c] = ["a", "b", "c"].map(|name| format!("table(\"{name}\")"));
    run("one", &["grant"]);
    let shown = run("one", &["grant", &a]);
    assert!(shown.contains("`all` must also cover `a`"), "{shown}");
    assert_eq!(covered(), "a");

    // Another stack's table is no drift, and the grant's next apply covers it.
    run("two", &[&b]);
    run("one", &["grant", &a]);
    assert_eq!(covered(), "a b");
    server.execute("postgres", "REVOKE SELECT ON covered.b FROM covering");
    home.run(&["apply", "one.pkl", "--yes"]).exits(3);
    home.run(&["apply", "one.pkl", "--yes", "--force"]).ok();

    run("one", &[&a, &c]);
    assert_eq!(
        server.ask("postgres", "SELECT has_table_privilege('covering', 'covered.a', 'SELECT')::text"),
        "false"
    );
}
