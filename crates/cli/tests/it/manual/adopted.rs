//! `examples/adopt`: a server that somebody else filled, written as a forma and taken over.

use crate::common::{Home, Ran};
use crate::plugins::processes::repository;
use crate::plugins::real::install;
use formwork_rig::TestPostgres;
use std::fs;

fn example(name: &str) -> String {
    repository(&format!("examples/adopt/{name}")).display().to_string()
}

/// The statements of the example, as `psql` would run them.
fn fill(server: &TestPostgres) {
    let text = fs::read_to_string(example("shop.sql")).expect("there");
    let (roles, within) = text.split_once("\\connect shop\n").expect("it connects");
    // A database is made outside of any transaction.
    for statement in roles.split_inclusive(";\n") {
        server.execute("postgres", statement);
    }
    server.execute("shop", within);
}

fn told(ran: &Ran) -> String {
    format!("{}{}", ran.stdout, ran.stderr)
}

#[test]
fn what_somebody_else_made_is_taken_over_without_a_change() {
    let server = match TestPostgres::start() {
        Ok(server) => server,
        Err(reason) => return eprintln!("skipped: {reason}"),
    };
    fill(&server);
    let mut home = Home::new();
    home.set("TMPDIR", home.path().display().to_string());
    install(&home, "postgres");
    let host = server.directory().display().to_string();
    let before = server.ask("shop", STATE);
    home.run(&["apply", &example("server.pkl"), "--mode", "reconcile", "--yes", "--host", &host]).ok();
    home.run(&["discover"]).ok();
    home.run(&["extract", "shop", "--query", "managed:false", "--stack", "shop"]).ok();
    let shown = fs::read_to_string(home.path().join("shop/main.pkl")).expect("written");
    let shown = shown.replace(&host, "/sockets");
    insta::assert_snapshot!("adopt_postgres", shown);

    let apply =
        |more: &[&str]| home.run(&[&["apply", "shop/main.pkl", "--mode", "reconcile"], more].concat()).ok();
    let plan = told(&apply(&["--simulate"]));
    assert!(plan.contains(" 15 to adopt") && !plan.contains("to update"), "{plan}");
    apply(&["--yes"]);
    assert_eq!(server.ask("shop", STATE), before, "taking over changes nothing");
    let again = told(&apply(&["--yes"]));
    assert!(again.contains("   15 unchanged\n"), "{again}");

    // From here on it is like any other forma: a change at its line, and nothing else.
    let main = home.path().join("shop/main.pkl");
    let text = fs::read_to_string(&main).expect("there");
    fs::write(&main, text.replace("connectionLimit = 20", "connectionLimit = 25")).expect("written");
    let changed = told(&apply(&["--yes"]));
    assert!(changed.contains("   1 to update · 14 unchanged"), "{changed}");
    let limit = "SELECT rolconnlimit::text FROM pg_roles WHERE rolname = 'shop_app'";
    assert_eq!(server.ask("postgres", limit), "25");
}

/// A query for the version of each catalog row that the example touches. Any write changes the result.
const STATE: &str = "SELECT string_agg(row, E'\\n' ORDER BY row) FROM (\
    SELECT 'role ' || rolname || ' ' || xmin FROM pg_authid \
    UNION ALL SELECT 'database ' || datname || ' ' || xmin FROM pg_database \
    UNION ALL SELECT 'class ' || oid || ' ' || xmin FROM pg_class WHERE relnamespace = 'sales'::regnamespace \
    UNION ALL SELECT 'function ' || oid || ' ' || xmin FROM pg_proc WHERE pronamespace = 'sales'::regnamespace \
    UNION ALL SELECT 'schema ' || nspname || ' ' || xmin FROM pg_namespace \
    UNION ALL SELECT 'publication ' || pubname || ' ' || xmin FROM pg_publication) AS all_of_it (row)";

/// Fills the database `blog`, and extracts the server into the project of that name. Returns its code too.
fn extracted_blog(server: &TestPostgres, sql: &str) -> (Home, String) {
    server.execute("postgres", "CREATE DATABASE blog");
    server.execute("blog", sql);
    let (home, _) = crate::plugins::real::world();
    let host = server.directory().display().to_string();
    home.run(&["apply", &example("server.pkl"), "--mode", "reconcile", "--yes", "--host", &host]).ok();
    home.run(&["discover"]).ok();
    home.run(&["extract", "blog", "--query", "managed:false", "--stack", "blog"]).ok();
    let code = fs::read_to_string(home.path().join("blog/main.pkl")).expect("written");
    (home, code)
}

#[test]
fn extracted_tables_functions_and_grants_are_rebuilt_in_order() {
    let Ok(server) = TestPostgres::start().inspect_err(|reason| eprintln!("skipped: {reason}")) else {
        return;
    };
    let (home, code) = extracted_blog(
        &server,
        "CREATE FUNCTION slug() RETURNS text LANGUAGE sql AS $$SELECT 'new'$$;
         CREATE TABLE users (id serial PRIMARY KEY);
         CREATE TABLE posts (author integer REFERENCES users, path text DEFAULT slug());
         CREATE FUNCTION amount() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM posts';
         CREATE ROLE reader;
         GRANT SELECT ON posts, users_id_seq TO reader",
    );
    // The schema `public` is not extracted, so the table refers to its database.
    assert!(code.contains(".res.name\n  schema = \"public\"\n  name = \"posts\""), "{code}");
    assert!(!code.contains("referencedTable = \"") && !code.contains("object = \"posts\""), "{code}");
    assert_eq!(code.matches("dependsOn").count(), 3, "the default, the body and the sequence: {code}");

    server.execute("postgres", "DROP DATABASE blog WITH (FORCE)");
    server.execute("postgres", "DROP ROLE reader");
    home.run(&["discover"]).ok();
    let refused = home.run(&["apply", "blog/main.pkl", "--mode", "reconcile", "--yes"]);
    assert!(refused.stderr.contains("remove `importId`"), "{}", refused.stderr);
    let lines: Vec<&str> = code.lines().filter(|line| !line.contains("importId")).collect();
    fs::write(home.path().join("blog/main.pkl"), lines.join("\n")).expect("written");
    home.run(&["apply", "blog/main.pkl", "--mode", "reconcile", "--yes"]).ok();
    let works = "SELECT (amount() = 0 AND has_sequence_privilege('reader', 'users_id_seq', 'SELECT'))::text";
    assert_eq!(server.ask("blog", works), "true");

    server.execute("postgres", "ALTER ROLE reader CONNECTION LIMIT 3");
    let drift = home.run(&["drift", "blog/main.pkl"]);
    assert!(drift.stdout.contains("connectionLimit"), "a default stays watched: {}", drift.stdout);
}

#[test]
fn a_rebuilt_database_has_the_same_privileges_and_extensions() {
    const PRIVILEGES: &str = "SELECT string_agg(row, E'\\n' ORDER BY row) FROM (\
        SELECT concat('database ', datacl) FROM pg_database WHERE datname = 'blog' \
        UNION ALL SELECT concat(nspname, nspowner::regrole) FROM pg_namespace WHERE nspname = 'public' \
        UNION ALL SELECT concat(relname, relacl) FROM pg_class WHERE relnamespace = 'public'::regnamespace \
        UNION ALL SELECT concat(proname, has_function_privilege('reader', oid, 'EXECUTE')) FROM pg_proc \
          WHERE pronamespace = 'public'::regnamespace \
        UNION ALL SELECT concat(defaclobjtype, defaclacl) FROM pg_default_acl) AS all_of_it (row)";
    let Ok(server) = TestPostgres::start().inspect_err(|reason| eprintln!("skipped: {reason}")) else {
        return;
    };
    let (home, code) = extracted_blog(
        &server,
        "CREATE ROLE reader; CREATE ROLE author;
         REVOKE ALL ON DATABASE blog FROM PUBLIC;
         ALTER SCHEMA public OWNER TO author;
         CREATE EXTENSION earthdistance CASCADE;
         CREATE TABLE older (id serial) WITH (fillfactor = 70);
         ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader;
         ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO reader;
         ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
         CREATE TABLE newer (id serial);
         CREATE FUNCTION closed() RETURNS integer LANGUAGE sql AS 'SELECT 1'",
    );
    assert!(code.contains("// Cannot be declared: its storage parameters `fillfactor=70`."), "{code}");
    let original = server.ask("blog", PRIVILEGES);
    server.execute("postgres", "DROP DATABASE blog WITH (FORCE)");
    server.execute("postgres", "DROP ROLE reader, author");
    home.run(&["discover"]).ok();
    let lines: Vec<&str> = code.lines().filter(|line| !line.contains("importId")).collect();
    home.write("blog/main.pkl", lines.join("\n"));
    home.run(&["apply", "blog/main.pkl", "--mode", "reconcile", "--yes"]).ok();
    assert_eq!(server.ask("blog", PRIVILEGES), original);
}

#[test]
fn comments_mark_a_cycle_of_foreign_keys_and_a_type_that_is_not_extracted() {
    let Ok(server) = TestPostgres::start().inspect_err(|reason| eprintln!("skipped: {reason}")) else {
        return;
    };
    let (_home, code) = extracted_blog(
        &server,
        "CREATE TYPE mood AS ENUM ('glad');
         CREATE TABLE staff (id integer PRIMARY KEY, store integer, feels mood);
         CREATE TABLE store (id integer PRIMARY KEY, manager integer REFERENCES staff);
         ALTER TABLE staff ADD FOREIGN KEY (store) REFERENCES store",
    );
    assert_eq!(code.matches("need each other").count(), 1, "{code}");
    assert!(code.contains("// It needs `public.mood`"), "{code}");
}

#[test]
fn an_extract_has_the_objects_as_they_are_now() {
    let Ok(server) = TestPostgres::start().inspect_err(|reason| eprintln!("skipped: {reason}")) else {
        return;
    };
    let (home, _) = extracted_blog(
        &server,
        "CREATE ROLE reader; CREATE TABLE posts (id integer); CREATE TABLE drafts ()",
    );
    server.execute("blog", "ALTER ROLE reader CONNECTION LIMIT 3; DROP TABLE drafts");
    let written = home.run(&["extract", "--query", "managed:false"]).ok();
    assert!(written.stdout.contains("connectionLimit = 3"), "{}", written.stdout);
    assert!(written.stdout.contains("posts") && !written.stdout.contains("drafts"), "{}", written.stdout);
}
