//! Objects of real providers that overlap or exist already, although their ids do not show it.

use super::bridged::Life;
use formwork_rig::{TestPostgres, forward_to};

#[test]
fn a_relabelled_file_is_neither_lost_nor_overwritten_silently() {
    let forma = r#"
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  new file.File { label = "first"; filename = "out/a"; content = "A" }
}
"#;
    let Some(life) = Life::with(&["local"], forma) else { return };
    let directory = life.0.directory();
    life.run(0, "apply --yes");
    life.edit(r#""first"; filename = "out/a""#, r#""second"; filename = "out/./a""#);
    life.apply("forgotten, because `second` has the same object");

    std::fs::write(directory.join("out/a"), "by hand").expect("the file");
    life.edit(r#""second"; filename = "out/./a""#, r#""third"; filename = "out/a""#);
    let said = life.run(3, "apply --yes");
    assert!(said.contains("--force=second"), "{said}");
    assert_eq!(life.read("out/a").as_deref(), Some("by hand"));
    life.run(0, "apply --yes --force=second");

    // Only the delete shows that a link leads to the same file.
    std::os::unix::fs::symlink("out", directory.join("link")).expect("a link");
    life.edit(r#""third"; filename = "out/a""#, r#""fourth"; filename = "link/a""#);
    let said = life.run(1, "apply --yes");
    assert!(said.contains("`fourth` is gone") && said.contains("--force=fourth"), "{said}");
    life.run(0, "apply --yes --force=fourth");

    // The same holds for a file that the plan leaves alone.
    let twin = r#"new file.File { label = "twin"; filename = "other/a"; content = "A" }; new formae.Stack"#;
    life.edit("new formae.Stack", twin);
    life.run(0, "apply --yes");
    std::fs::remove_dir_all(directory.join("other")).expect("the directory");
    std::os::unix::fs::symlink("out", directory.join("other")).expect("a link");
    life.edit(twin, "new formae.Stack");
    assert!(life.run(1, "apply --yes").contains("`fourth` is gone"));
}

#[test]
fn a_file_survives_its_new_type_and_the_create_of_another_stack() {
    let forma = r#"
import "@tflocal/file/file.pkl" as plain
import "@tflocal/sensitive/file.pkl" as sensitive
import "@tflocal/tflocal.pkl"

forma {
  new formae.Stack { label = "prod" }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  new plain.File { label = "key"; filename = "out/key"; content = "live" }
}
"#;
    let Some(life) = Life::with(&["local"], forma) else { return };
    life.run(0, "plan --plan-out a.plan");
    let sub = life.0.directory().join("sub");
    std::fs::create_dir(&sub).expect("a directory");
    let ran = life.0.command("apply --yes --plan ../a.plan").current_dir(sub).output().expect("it runs");
    assert!(String::from_utf8_lossy(&ran.stderr).contains("`key` has a relative path"), "{ran:?}");
    life.run(0, "apply --yes --plan a.plan");
    life.edit("plain.File", "sensitive.File");
    life.apply("forgotten, because the new `key` has the same object");

    life.edit(r#""prod""#, r#""dev""#);
    life.edit(r#""live""#, r#""test""#);
    let said = life.run(1, "apply --yes");
    assert!(said.contains("would overwrite the object of `key` in stack `prod`"), "{said}");
    assert_eq!(life.read("out/key").as_deref(), Some("live"));
}

#[test]
fn a_grant_survives_its_relabel_and_a_schema_the_rollback_of_its_create() {
    let forma = r#"
import "@tfpostgresql/database/database.pkl" as databases
import "@tfpostgresql/grant/grant.pkl"
import "@tfpostgresql/schema/schema.pkl" as schemas
import "@tfpostgresql/tfpostgresql.pkl"

forma {
  new formae.Stack { label = "s" }
  new formae.Target {
    label = "server"
    config = new tfpostgresql.Config {
      host = "127.0.0.1"; port = PORT; username = "postgres"; sslmode = "disable"; database = "overlap_db"
    }
  }
  new grant.Grant {
    label = "narrow"; objects { "a" }
    database = "overlap_db"; schema = "public"; role = "overlapping"; objectType = "table"; privileges { "SELECT" }
  }
  // MORE
}
"#;
    let Some(server) = TestPostgres::shared() else { return };
    let port = forward_to(server.directory().join(".s.PGSQL.5432")).expect("a port");
    let Some(life) = Life::with(&["postgresql"], &forma.replace("PORT", &port.to_string())) else { return };
    server.execute("postgres", "CREATE DATABASE overlap_db");
    server.execute(
        "overlap_db",
        "CREATE ROLE overlapping; CREATE TABLE a(); CREATE TABLE b(); CREATE SCHEMA s_old; CREATE TABLE s_old.t()",
    );
    life.run(0, "apply --yes");
    life.edit(r#""narrow"; objects { "a" }"#, r#""wide"; objects { "a"; "b" }"#);
    life.apply("");
    let granted =
        "SELECT count(*)::text FROM information_schema.table_privileges WHERE grantee = 'overlapping'";
    assert_eq!(server.ask("overlap_db", granted), "2");

    let failing = r#"
  local old = new schemas.Schema { label = "old"; name = "s_old"; ifNotExists = true; dropCascade = true }
  local fresh = new schemas.Schema { label = "fresh"; name = "s_fresh" }
  old
  fresh
  new databases.Database { label = "bad"; name = "overlap_db"; owner = old.res.name; template = fresh.res.name }
"#;
    life.edit("// MORE", failing);
    let said = life.run(1, "apply --yes --on-failure rollback");
    assert!(said.contains("kept, because it may have existed before this operation"), "{said}");
    let schemas = r"SELECT string_agg(nspname::text, ' ') FROM pg_namespace WHERE nspname LIKE 's\_%'";
    assert_eq!(server.ask("overlap_db", schemas), "s_old");
}

#[test]
fn a_file_with_a_relative_path_moves_to_a_target_in_another_directory() {
    let forma = r#"
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "a"; config = new tflocal.Config { workingDirectory = "a" } }
  new formae.Target { label = "b"; config = new tflocal.Config { workingDirectory = "b" } }
  new file.File { label = "key"; filename = "key"; content = "old"; target = new formae.TargetResolvable { label = "a" } }
}
"#;
    let Some(life) = Life::with(&["local"], forma) else { return };
    for name in ["a", "b"] {
        std::fs::create_dir(life.0.directory().join(name)).expect("a directory");
    }
    life.run(0, "apply --yes");
    life.edit(r#"{ label = "a" }"#, r#"{ label = "b" }"#);
    life.edit(r#""old""#, r#""new""#);
    life.run(0, "apply --yes");
    assert_eq!([life.read("a/key"), life.read("b/key")], [None, Some("new".to_owned())]);
}

#[test]
fn a_role_does_not_revoke_the_membership_that_another_resource_declares() {
    let forma = r#"
import "@tfpostgresql/grant/role.pkl" as grants
import "@tfpostgresql/role/role.pkl" as roles
import "@tfpostgresql/tfpostgresql.pkl"

local team = new roles.Role { label = "team"; name = "overlap_team" }
local member = new roles.Role { label = "member"; name = "overlap_member" }
forma {
  new formae.Stack { label = "s" }
  new formae.Target {
    label = "server"
    config = new tfpostgresql.Config { host = "127.0.0.1"; port = PORT; username = "postgres"; sslmode = "disable" }
  }
  team
  member
  new grants.Role { label = "membership"; role = member.res.name; grantRole = team.res.name }
}
"#;
    let Some(server) = TestPostgres::shared() else { return };
    let port = forward_to(server.directory().join(".s.PGSQL.5432")).expect("a port");
    let Some(life) = Life::with(&["postgresql"], &forma.replace("PORT", &port.to_string())) else { return };
    life.run(0, "apply --yes");
    life.run(3, "apply --yes");
    life.edit(r#""overlap_member""#, r#""overlap_member"; formwork { ignoreChanges { "roles" } }"#);
    life.run(0, "apply --yes");
    let is_member = "SELECT pg_has_role('overlap_member', 'overlap_team', 'member')::text";
    assert_eq!(server.ask("postgres", is_member), "true");
}
