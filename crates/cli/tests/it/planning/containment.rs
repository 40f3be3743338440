//! Deleting or replacing a PostgreSQL database that holds managed tables, and renaming those.

use crate::common::{Home, Ran, finish, wait_for};
use crate::plugins::real::install;
use formwork_rig::TestPostgres;

const DATABASE: &str = r#"new server.Database { label = "db"; name = "contained" }"#;
const BY_REFERENCE: &str = r#"(new server.DatabaseResolvable { label = "db" }).name"#;
const BY_NAME: &str = r#""contained""#;

fn table(database: &str, schema: &str, safeguard: &str) -> String {
    format!(
        "new database.Table {{ label = \"orders\"; database = {database}; schema = {schema}; name = \"orders\"\n\
         columns {{ new {{ name = \"id\"; type = \"integer\" }} }}; formwork {{ {safeguard} }} }}"
    )
}

pub(super) struct Project {
    pub(super) home: Home,
    pub(super) server: TestPostgres,
}

impl Project {
    pub(super) fn new() -> Option<Self> {
        let server = TestPostgres::start_copy().inspect_err(|reason| eprintln!("skipped: {reason}")).ok()?;
        let home = Home::new();
        install(&home, "postgres");
        home.run(&["project", "init", ".", "--include", "postgres", "--yes"]).ok();
        Some(Self { home, server })
    }

    pub(super) fn apply(&self, stack: &str, resources: &[&str], more: &[&str]) -> Ran {
        let forma = format!(
            "amends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@postgres/database.pkl\"\n\
             import \"@postgres/postgres.pkl\"\nimport \"@postgres/server.pkl\"\nforma {{\n\
             new formae.Stack {{ label = \"{stack}\" }}\nnew formae.Target {{ label = \"pg\"\n\
             config = new postgres.Config {{ host = \"{}\"; user = \"postgres\" }} }}\n{}\n}}\n",
            self.server.directory().display(),
            resources.join("\n")
        );
        let file = format!("{stack}.pkl");
        self.home.write(&file, forma);
        self.home.run(&[&["apply", &file, "--mode", "reconcile", "--yes"], more].concat())
    }

    fn rows(&self, schema: &str) -> String {
        self.server.ask("contained", &format!("SELECT count(*)::text FROM {schema}.orders"))
    }
}

fn assert_rejected(ran: Ran, safeguard: &str) {
    let stderr = ran.exits(1).stderr;
    assert!(stderr.contains("Cannot delete `db`: it contains `orders`"), "{stderr}");
    assert!(stderr.contains(&format!("which is {safeguard}")), "{stderr}");
}

#[test]
fn a_database_is_not_deleted_with_a_retained_or_protected_table_in_it() {
    let Some(project) = Project::new() else { return };
    let destroy = || project.home.run(&["destroy", "shop.pkl", "--yes"]);
    project.apply("shop", &[DATABASE, &table(BY_REFERENCE, "\"public\"", "retain = true")], &[]).ok();
    project.server.execute("contained", "INSERT INTO orders VALUES (1)");
    project.apply("shop", &[DATABASE, &table(BY_NAME, "\"public\"", "retain = true")], &[]).ok();
    assert_rejected(destroy(), "retained");

    // The table moves to another stack.
    project.home.run(&["state", "rm", "orders", "--yes"]).ok();
    project.apply("shop", &[DATABASE], &[]).ok();
    let import = "importId = \"contained/public/orders\"";
    project.apply("app", &[&table(BY_NAME, "\"public\"", &format!("protect = true; {import}"))], &[]).ok();
    assert_rejected(destroy(), "protected");
    assert_rejected(project.apply("shop", &[DATABASE], &["--replace", "db"]), "protected");
    assert_eq!(project.rows("public"), "1");

    project.apply("app", &[&table(BY_NAME, "\"public\"", "protect = false")], &[]).ok();
    assert_rejected(destroy(), "still declared");
    project.home.run(&["state", "rm", "orders", "--yes"]).ok();
    let stderr = destroy().ok().stderr;
    assert!(stderr.contains("`db` also deletes 1 unmanaged object: table `public.orders`"), "{stderr}");
}

#[test]
fn a_destroy_keeps_the_database_that_a_retained_table_refers_to() {
    let Some(project) = Project::new() else { return };
    project.apply("shop", &[DATABASE, &table(BY_REFERENCE, "\"public\"", "retain = true")], &[]).ok();
    project.server.execute("contained", "INSERT INTO orders VALUES (1)");
    let stderr = project.home.run(&["destroy", "shop.pkl", "--yes"]).ok().stderr;
    assert!(stderr.contains("`db` is kept, because `orders` stays and uses it"), "{stderr}");
    assert_eq!(project.rows("public"), "1");
}

#[test]
fn a_rollback_keeps_a_new_database_only_if_it_has_gained_a_table() {
    let Some(Project { home, server }) = Project::new() else { return };
    let template = format!(
        "resources:
  T: {{ type: target, properties: {{ namespace: POSTGRES, config: {{ Host: {}, User: postgres }} }} }}
  Used: {{ type: POSTGRES::Server::Database, target: T, properties: {{ name: used }} }}
  Unused: {{ type: POSTGRES::Server::Database, target: T, properties: {{ name: unused }} }}
  Own:
    type: POSTGRES::Database::Table
    target: T
    properties: {{ database: {{ ref: Unused }}, schema: public, name: own, columns: [{{ name: id, type: integer }}] }}
  Late: {{ type: POSTGRES::Server::Role, target: T, depends_on: [Used, Own], properties: {{ name: late }} }}
",
        server.directory().display()
    );
    home.write("shop.yaml", template);
    let has = |rows: &str| server.ask("postgres", &format!("SELECT count(*)::text FROM {rows}")) != "0";
    // The create of the role waits for this transaction, and fails when that commits.
    let holding = "BEGIN; CREATE ROLE late; DO $$ BEGIN FOR i IN 1..1200 LOOP \
                   EXIT WHEN EXISTS (SELECT FROM pg_roles WHERE rolname = 'go'); PERFORM pg_sleep(0.05); END LOOP; END $$; COMMIT";
    let failed = std::thread::scope(|scope| {
        scope.spawn(|| server.execute("postgres", holding));
        wait_for("the transaction", || has("pg_stat_activity WHERE wait_event = 'PgSleep'"));
        let apply =
            home.command(&["apply", "shop.yaml", "--stack", "shop", "--yes"]).spawn().expect("it starts");
        wait_for("the database", || has("pg_database WHERE datname = 'used'"));
        server.execute("used", "CREATE TABLE theirs (id integer)");
        server.execute("postgres", "CREATE ROLE go");
        finish(apply).exits(1).shown()
    });
    assert!(has("pg_database WHERE datname = 'used'"), "{failed}");
    assert!(!has("pg_database WHERE datname = 'unused'"), "{failed}");
    assert!(
        failed.contains("kept, because it contains unmanaged objects, such as table `public.theirs`"),
        "{failed}"
    );
}

#[test]
fn the_contents_of_a_replaced_database_are_replaced_with_it() {
    let Some(project) = Project::new() else { return };
    let schema =
        format!("new database.Schema {{ label = \"app\"; database = {BY_REFERENCE}; name = \"app\" }}");
    let in_schema = r#"(new database.SchemaResolvable { label = "app" }).name"#;
    let apply = |safeguard: &str, more: &[&str]| {
        project.apply("shop", &[DATABASE, &schema, &table(BY_REFERENCE, in_schema, safeguard)], more)
    };
    apply("protect = true", &[]).ok();
    project.server.execute("contained", "INSERT INTO app.orders VALUES (1)");
    let stderr = apply("protect = true", &["--replace", "db"]).exits(1).stderr;
    assert!(stderr.contains("protected-resource") && stderr.contains("`orders`"), "{stderr}");
    assert_eq!(project.rows("app"), "1");

    apply("", &[]).ok();
    for (label, count) in [("orders", 1), ("app", 2), ("db", 3)] {
        project.server.execute("contained", "INSERT INTO app.orders VALUES (2)");
        let stderr = apply("", &["--replace", label]).ok().stderr;
        assert!(stderr.contains(&format!("{count} to replace")), "{stderr}");
        assert!(stderr.contains(&format!("`{label}` is replaced on request")), "{stderr}");
        assert_eq!(project.rows("app"), "0");
    }
    apply("", &["--simulate", "--detailed-exitcode"]).ok();
}

#[test]
fn a_restore_leaves_the_privilege_that_a_new_grant_has_replaced() {
    let Some(project) = Project::new() else { return };
    project.apply("shop", &[DATABASE], &[]).ok();
    project.server.execute(
        "contained",
        "CREATE ROLE app; ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO app; CREATE TABLE orders ()",
    );
    let grant = r#"local grant = new database.Grant { label = "write"; database = "contained"; objectType = "TABLE"
        schema = "public"; object = "orders"; role = "app"; privileges { "SELECT"; "INSERT" } }
        grant"#;
    let failing = r#"new database.Schema { label = "bad"; database = "contained"; name = "public"; dependsOn { grant.res } }"#;
    let ran = project.apply("shop", &[DATABASE, grant, failing], &["--on-failure", "restore"]).exits(1);
    assert!(ran.shown().contains("deleted `write`"), "{}", ran.shown());
    let held = "SELECT string_agg(privilege_type, ' ') FROM information_schema.table_privileges WHERE grantee = 'app'";
    assert_eq!(project.server.ask("contained", held), "SELECT");
}

/// INV-36.
#[test]
fn a_cutover_of_two_tables_takes_two_applies_and_keeps_their_rows() {
    let Some(project) = Project::new() else { return };
    let named = |label: &str, name: &str| {
        table(BY_REFERENCE, "\"public\"", "")
            .replace("label = \"orders\"", &format!("label = \"{label}\""))
            .replace("name = \"orders\"", &format!("name = \"{name}\""))
    };
    project.apply("shop", &[DATABASE, &named("old", "orders"), &named("next", "orders_new")], &[]).ok();
    project.server.execute("contained", "INSERT INTO orders_new VALUES (1)");

    let cutover = [DATABASE, &named("old", "orders_old"), &named("next", "orders")];
    let stderr = project.apply("shop", &cutover, &[]).exits(1).stderr;
    assert!(stderr.contains("ambiguous-rename") && stderr.contains("alias = \"shop/old\""), "{stderr}");
    project.apply("shop", &cutover, &["--exclude", "next"]).ok();
    project.apply("shop", &cutover, &[]).ok();
    assert_eq!(project.rows("public"), "1");
}

#[test]
fn a_refused_plan_lists_its_other_obstacles() {
    let Some(project) = Project::new() else { return };
    let role = r#"new server.Role { label = "reader"; name = "obstacle_reader"; login = false }"#;
    let orders = table(BY_NAME, "\"public\"", "");
    project.apply("shop", &[DATABASE, role], &[]).ok();
    project.apply("app", &[&orders], &[]).ok();
    project.server.execute("postgres", "ALTER ROLE obstacle_reader LOGIN");
    assert_rejected(project.apply("shop", &[role], &[]), "still declared");

    let planned = project.home.run(&["plan", "shop.pkl"]).exits(1);
    let errors: Vec<&str> = planned.stderr.lines().filter(|line| line.starts_with("error")).collect();
    insta::assert_snapshot!(errors.join("\n"));
    let answer = project.home.run(&["plan", "shop.pkl", "--output-consumer", "machine"]).exits(1);
    let answer: serde_json::Value = serde_json::from_str(&answer.stdout).expect("one document");
    assert_eq!(answer["error"]["meta"]["other_refusals"][0]["code"], "DRIFTED", "{answer}");
}
