//! The adoption of an object that a killed run did not save.

use super::with_providers;
use formwork_rig::{Program, TestPostgres, forward_to};
use std::process::Stdio;
use std::time::{Duration, Instant};

/// The provisioner kills the program once, when the test creates the file `go`.
const MODULE: &str = r#"resource "postgresql_schema" "a" { name = "shop" }
resource "terraform_data" "kill" {
  provisioner "local-exec" {
    command     = "test -e killed || { until test -e go; do sleep 0.1; done; : >killed; kill -s KILL $PPID; }"
    working_dir = path.cwd
  }
}
"#;

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/site.pkl"
import "@tfpostgresql/tfpostgresql.pkl"

forma {
  new formae.Stack { label = "s" }
  new formae.Target {
    label = "server"
    config = new tfpostgresql.Config {
      host = "127.0.0.1"; port = PORT; database = "DATABASE"; username = "postgres"; sslmode = "disable"
    }
  }
  new site.Module { label = "web" }
}
"#;

/// Keeps the provider in the middle of its create.
const HANG: &str =
    "CREATE FUNCTION hang() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(600); END';
    CREATE EVENT TRIGGER hang ON ddl_command_start WHEN TAG IN ('CREATE SCHEMA') EXECUTE FUNCTION hang()";
const HANGING: &str = "FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'";

#[test]
fn an_unsaved_object_is_adopted_with_opentofu() {
    an_unsaved_object_is_adopted(Program::OpenTofu);
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_an_unsaved_object_is_adopted_with_terraform() {
    an_unsaved_object_is_adopted(Program::Terraform);
}

fn an_unsaved_object_is_adopted(program: Program) {
    let Some(server) = TestPostgres::shared() else { return };
    let database = format!("unsaved_{}", program.name());
    server.execute("postgres", &format!("CREATE DATABASE {database}"));
    server.execute(&database, HANG);
    let port = forward_to(server.directory().join(".s.PGSQL.5432")).expect("a port");
    let forma = FORMA.replace("PORT", &port.to_string()).replace("DATABASE", &database);
    let Some(life) = with_providers(program, &["postgresql"], MODULE, &forma) else { return };

    let mut command = life.0.command("apply --yes");
    let mut apply = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts");
    let deadline = Instant::now() + Duration::from_secs(300);
    while server.ask(&database, &format!("SELECT count(*)::text {HANGING}")) == "0" {
        assert!(Instant::now() < deadline && apply.try_wait().expect("a status").is_none());
        std::thread::sleep(Duration::from_millis(200));
    }
    std::fs::write(life.0.directory().join("go"), "").expect("written");
    assert_eq!(apply.wait().expect("it ends").code(), Some(1));

    server.ask(&database, &format!("SELECT count(pg_terminate_backend(pid))::text {HANGING}"));
    server.execute(&database, "DROP EVENT TRIGGER hang; CREATE SCHEMA shop");
    super::fails(&life, "apply --yes", "postgresql_schema.a");
    life.run(0, &format!("apply --yes --adopt web/postgresql_schema.a={database}.shop"));
    life.run(0, "plan --detailed-exitcode");
}
