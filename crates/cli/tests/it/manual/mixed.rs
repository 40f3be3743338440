//! `examples/mixed`: an agent and its database in one formation, and in one forma.

use crate::common::{Home, text};
use crate::planning::reach::{World, resource};
use crate::plugins::processes::repository;
use crate::plugins::real::world;
use formwork_rig::TestPostgres;
use serde_json::Value;
use std::fs;
use std::path::Path;

/// The flags that say where the example's things live.
fn places(server: &TestPostgres, root: &Path) -> Vec<String> {
    let host = format!("Host={}", server.directory().display());
    let root = format!("Root={}", root.display());
    ["--parameter", &host, "--parameter", &root].map(str::to_owned).to_vec()
}

fn run(home: &Home, command: &[&str], places: &[String], more: &[&str]) -> Value {
    let template = repository("examples/mixed/formation.yaml").display().to_string();
    let places: Vec<&str> = places.iter().map(String::as_str).collect();
    home.run(&[command, &["--template-file", &template], &places, more].concat()).ok().json()
}

#[test]
fn an_agent_and_its_database_are_one_formation() {
    let Some(server) = TestPostgres::shared() else { return };
    let (home, root) = world();
    server.require_password("store_reader");
    let places = places(server, &root);
    let key = ["--parameter", "ApiKey=sk-canary"];
    let created = run(&home, &["create-formation", "--name", "store"], &places, &key);
    let id = text(&created, "id");
    assert_eq!(created["status"], "active", "{created:#}");
    assert_eq!(created["outputs"]["database"], "store");
    assert!(text(&created["outputs"], "agent_id").starts_with("agent_"), "{created:#}");
    let password = fs::read_to_string(root.join("store-reader.password")).expect("there");
    assert!(password.len() == 32 && server.logs_in("store_reader", &password));
    let may = "SELECT has_schema_privilege('store_reader', 'orders', 'USAGE')::text";
    assert_eq!(server.ask("store", may), "true");
    let agent = home.json(&["get-agent", text(&created["outputs"], "agent_id")]);
    assert!(text(&agent, "instructions").ends_with("you connect as store_reader."), "{agent:#}");
    assert!(!created.to_string().contains(&password));

    let planned = run(&home, &["plan-formation", "--formation-id", id], &places, &[]);
    let changes = planned["changes"].as_array().expect("changes");
    let changed: Vec<&Value> = changes.iter().filter(|change| change["action"] != "no-op").collect();
    assert!(changed.is_empty(), "{changed:#?}");

    home.run(&["delete-formation", "--formation-id", id]).ok();
    let left = "SELECT count(*)::text FROM pg_roles WHERE rolname LIKE 'store\\_%'";
    assert_eq!(server.ask("postgres", left), "0");
}

#[test]
fn an_agent_and_its_database_are_one_forma() {
    let Some(server) = TestPostgres::shared() else { return };
    let (home, root) = world();
    server.require_password("depot_keeper");
    let [forma, host, directory] = [&*repository("examples/mixed/main.pkl"), server.directory(), &*root]
        .map(|path| path.display().to_string());
    let run = |command: &[&str]| {
        home.run(&[command, &[&forma, "--host", &host, "--root", &directory]].concat()).ok()
    };
    run(&["apply", "--mode", "reconcile", "--yes"]);
    let written = fs::read_to_string(root.join("depot-clerk.env")).expect("there");
    let value = |name: &str| written.lines().find_map(|line| line.strip_prefix(name)).expect("it is set");
    assert!(server.logs_in("depot_keeper", value("PGPASSWORD=")));
    let agent = home.json(&["get-agent", value("AGENT_ID=")]);
    assert_eq!(agent["instructions"], "Parcels are in the schema parcels; you connect as depot_keeper.");
    assert_eq!(agent["knowledge_config"]["memory_ids"][0], home.all(&["list-memories"])[0]["id"]);

    run(&["apply", "--mode", "reconcile", "--simulate", "--detailed-exitcode"]);
    run(&["destroy", "--yes"]);
    assert!(home.objects().is_empty());
    assert_eq!(
        server.ask("postgres", "SELECT count(*)::text FROM pg_roles WHERE rolname = 'depot_keeper'"),
        "0"
    );
}

/// Writes a forma of one stack that may use the platform's types.
fn write(world: &World, items: &str) {
    world.write("main.pkl", "app", "", items);
    let forma = fs::read_to_string(world.home.path().join("main.pkl")).expect("there");
    world.home.write("main.pkl", forma.replacen("import", "import \"@formae/platform.pkl\"\nimport", 1));
}

#[test]
fn types_of_the_platform_need_no_target_and_lose_what_is_no_longer_declared() {
    let world = World::new();
    let description = |more: &str| {
        write(&world, &format!("  new platform.Memory {{ label = \"m\"; name = \"notes\"; {more} }}\n"));
        world.apply("main.pkl", &[]).ok();
        world.apply("main.pkl", &["--simulate", "--detailed-exitcode"]).ok();
        world.home.all(&["list-memories"])[0]["description"].clone()
    };
    assert_eq!(description("description = \"first\""), "first");
    assert_eq!(description("description = \"second\""), "second");
    assert_eq!(description(""), Value::Null);
}

#[test]
fn what_breaks_the_rules_of_its_type_or_is_at_a_target_of_another_is_refused_at_its_line() {
    let world = World::new();
    let items = [
        "  new formae.Target { label = \"other\"; namespace = \"OTHER\"; config = new Dynamic {} }\n",
        &world.target("a", "token-1"),
        "\n",
        &resource("one", "target { label = \"other\" }"),
        "  new platform.Memory { label = \"m\"; name = \"m\"; target { label = \"here\" } }\n",
        "  new platform.Agent { label = \"a\"; aiProviderId = \"x\"; modelRouteId = \"y\" }\n",
    ];
    write(&world, &items.concat());
    crate::golden!("against the rules of types", world.apply("main.pkl", &[]).exits(1).shown());
    assert!(world.effects("a").is_empty());
}

#[test]
fn a_credential_of_the_platform_is_not_shown_and_its_type_is_found_by_either_name() {
    let world = World::new();
    let tool = |url: &str| {
        format!(
            "  new platform.Tool {{ label = \"t\"; name = \"t\"; execute {{ url = {url}; headers {{ Authorization = \"canary\" }} }} }}\n"
        )
    };
    write(&world, &tool("3"));
    let refused = world.apply("main.pkl", &[]).exits(1);
    write(&world, &tool("\"https://example.org\""));
    for ran in [refused, world.home.run(&["eval", "main.pkl"]).ok(), world.apply("main.pkl", &[]).ok()] {
        assert!(!ran.shown().contains("canary"), "{}", ran.shown());
    }
    for query in ["type:tool", "type:Formwork::Platform::tool"] {
        assert_eq!(
            world.home.json(&["inventory", "resources", "--query", query, "--output-consumer", "machine"])[0]
                ["Label"],
            "t"
        );
    }
}
