//! A grant on all tables stops an apply for a revoked privilege, but not for a new table. A membership that is granted
//! by hand is somebody's change too.

use super::containment::Project;

const GRANT: &str = r#"new database.GrantOnAll { label = "all"; objectType = "TABLES"; database = "postgres"; schema = "public"
role = "reader"; privileges { "SELECT" } }"#;

fn granted() -> Option<Project> {
    let project = Project::new()?;
    project.server.execute(
        "postgres",
        "CREATE ROLE reader; CREATE ROLE other; CREATE TABLE orders (); CREATE TABLE users ()",
    );
    project.apply("shop", &[GRANT], &[]).ok();
    Some(project)
}

fn may_read(project: &Project, table: &str) -> bool {
    project
        .server
        .ask("postgres", &format!("SELECT has_table_privilege('reader', '{table}', 'select')::text"))
        == "true"
}

#[track_caller]
fn assert_absorbs_nothing(project: &Project, exit: i32) {
    let report = project.home.run(&["drift", "--absorb", "--file", "shop.pkl", "--yes"]).exits(exit).json();
    assert_eq!(report["files"], serde_json::json!([]));
}

#[test]
fn a_new_table_gets_the_privileges_with_a_plain_apply() {
    let Some(project) = granted() else { return };
    project
        .server
        .execute("postgres", "CREATE TABLE items (); CREATE TABLE carts (); GRANT INSERT ON carts TO other");
    assert_absorbs_nothing(&project, 0);
    project.apply("shop", &[GRANT], &[]).ok();
    project.server.execute("postgres", "CREATE TABLE later ()");
    project.apply("shop", &[GRANT], &["--on-drift", "keep"]).ok();
    assert!(["items", "carts", "later"].iter().all(|table| may_read(&project, table)));
}

#[test]
fn a_privilege_that_was_revoked_on_one_table_is_neither_granted_again_nor_absorbed() {
    let Some(project) = granted() else { return };
    let with_defaults =
        "ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO reader; CREATE TABLE wages ()";
    for (before, table) in [("CREATE TABLE items ()", "users"), (with_defaults, "wages")] {
        project.server.execute("postgres", &format!("{before}; REVOKE SELECT ON {table} FROM reader"));
        let said = project.apply("shop", &[GRANT], &[]).exits(3).stderr;
        assert!(said.contains(&format!("{table}`")) && !said.contains("--absorb"), "{said}");
        assert_absorbs_nothing(&project, 3);
        project.apply("shop", &[GRANT], &["--on-drift", "keep"]).ok();
        assert!(!may_read(&project, table) && may_read(&project, "orders"));
        project.apply("shop", &[GRANT], &["--force=all"]).ok();
    }
}

#[test]
fn a_revoke_on_a_table_that_never_needed_an_apply_is_drift() {
    let Some(project) = granted() else { return };
    project.server.execute("postgres", "CREATE TABLE wages (); GRANT SELECT ON wages TO reader");
    project.apply("shop", &[GRANT], &[]).ok();
    project.server.execute("postgres", "REVOKE SELECT ON wages FROM reader");
    project.apply("shop", &[GRANT], &[]).exits(3);

    // A declared table updates the grant, so only excluding the grant keeps its drift.
    let table = r#"new database.Table { label = "t"; database = "postgres"; schema = "public"; name = "t"
columns { new { name = "id"; type = "integer" } } }"#;
    let said = project.apply("shop", &[GRANT, table], &["--on-drift", "keep"]).exits(3).stderr;
    assert!(said.contains("`--exclude all` keeps"), "{said}");
    project.apply("shop", &[GRANT, table], &["--exclude", "all"]).ok();
    assert!(!may_read(&project, "wages"));
}

#[test]
fn a_revoke_beside_other_grants_is_drift_once_an_apply_has_seen_the_table() {
    let Some(project) = granted() else { return };
    project.server.execute("postgres", "CREATE TABLE wages (); GRANT SELECT ON wages TO reader, other");
    project.home.run(&["drift", "--detailed-exitcode"]).ok();
    project.home.run(&["plan", "shop.pkl", "--detailed-exitcode", "--out", "saved"]).ok();
    // A further table with the privileges does not outdate the plan.
    project.server.execute("postgres", "CREATE TABLE taxes (); GRANT SELECT ON taxes TO reader");
    project.home.run(&["apply", "--plan", "saved", "--yes"]).ok();
    project.server.execute("postgres", "REVOKE SELECT ON wages FROM reader");
    project.apply("shop", &[GRANT], &[]).exits(3);
    assert!(!may_read(&project, "wages"));
}

#[test]
fn a_membership_is_drift_although_another_resource_names_both_roles() {
    let Some(project) = Project::new() else { return };
    project.server.execute("postgres", "CREATE ROLE keeper");
    let role = r#"new server.Role { label = "reader"; name = "reader" }"#;
    let defaults = r#"new database.DefaultPrivileges { label = "new"; database = "postgres"; owner = "keeper"
role = "reader"; objectType = "TABLES"; privileges { "SELECT" } }"#;
    project.apply("shop", &[role], &[]).ok();
    project.apply("shop", &[role, defaults], &[]).ok();
    project.server.execute("postgres", "GRANT keeper TO reader");
    project.apply("shop", &[role, defaults], &[]).exits(3);
    project.apply("shop", &[role, defaults], &["--force=reader"]).ok();
    assert_eq!(
        project.server.ask("postgres", "SELECT pg_has_role('reader', 'keeper', 'member')::text"),
        "false"
    );
}
