//! Parts of an object that no declaration can bring back.

use super::containment::Project;

#[test]
fn a_restore_reports_a_lost_admin_option() {
    let Some(project) = Project::new() else { return };
    let role = |group: &str| {
        format!(r#"new server.Role {{ label = "app"; name = "app"; memberOf {{ "{group}" }} }}"#)
    };
    project.apply("shop", &[&role("pg_monitor")], &[]).ok();
    project.server.execute("postgres", "GRANT pg_monitor TO app WITH ADMIN OPTION");
    let failing = r#"new server.Role {
        label = "bad"; name = "bad"; memberOf { "missing" }; dependsOn { new server.RoleResolvable { label = "app" } }
    }"#;
    let ran =
        project.apply("shop", &[&role("pg_signal_backend"), failing], &["--on-failure", "restore"]).exits(1);
    let output = ran.stdout + &ran.stderr;
    assert!(output.contains("it has lost its `ADMIN OPTION` for `pg_monitor`"), "{output}");
    assert!(!output.contains("everything is restored"), "{output}");
}
