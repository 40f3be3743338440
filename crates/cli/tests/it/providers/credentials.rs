//! Credentials that change between commands, against a server that checks them.

use super::bridged::Life;
use crate::common::terminal;
use formwork_rig::TestPostgres;
use std::io::{Read as _, Write as _};

const FORMA: &str = r#"
import "@postgres/postgres.pkl"
import "@postgres/server.pkl"
import "@tflocal/data_source/file.pkl"
import "@tflocal/data_source/sensitive_file.pkl"
import "@tflocal/tflocal.pkl"

local disk = new formae.Target { label = "disk"; config = new tflocal.Config {} }
local secret = new sensitive_file.SensitiveFile { label = "secret"; target = disk.res; filename = "password" }
local plain = new file.File { label = "plain"; target = disk.res; filename = "password" }
local db = new formae.Target {
  label = "db"
  config = new postgres.Config { host = "HOST"; user = "NAME"; password = PASSWORD }
}

forma {
  new formae.Stack { label = "s" }
  disk
  db
  secret
  plain
  new server.Role { label = "app"; target = db.res; name = "NAME_app"; connectionLimit = 1 }
}
"#;

/// A project whose target logs in as a role of its own.
struct Login {
    life: Life,
    server: &'static TestPostgres,
    name: &'static str,
}

impl Login {
    fn applied(name: &'static str, password: &str) -> Option<Self> {
        let server = TestPostgres::shared()?;
        let host = server.directory().display().to_string();
        let life = Life::with(
            &["local"],
            &FORMA.replace("PASSWORD", password).replace("NAME", name).replace("HOST", &host),
        )?;
        life.run(0, "init . --include postgres");
        server.execute("postgres", &format!("CREATE ROLE {name} SUPERUSER LOGIN"));
        server.require_password(name);
        let login = Self { life, server, name };
        login.rotate("first-canary");
        login.life.run(0, "apply --yes");
        Some(login)
    }

    fn rotate(&self, password: &str) {
        self.server.execute("postgres", &format!("ALTER ROLE {} PASSWORD '{password}'", self.name));
        std::fs::write(self.life.0.directory().join("password"), password).expect("a file");
    }

    fn limit(&self) -> String {
        let query = "SELECT coalesce(max(rolconnlimit::text), 'none') FROM pg_roles";
        self.server.ask("postgres", &format!("{query} WHERE rolname = '{}_app'", self.name))
    }
}

#[test]
fn every_command_reads_a_targets_data_source_again() {
    for (name, password) in [("renewed_secret", "secret.res.content"), ("renewed_plain", "plain.res.content")]
    {
        let Some(login) = Login::applied(name, password) else { return };
        login.rotate("second-canary");
        login.life.run(0, "drift --detailed-exitcode");
        login.life.edit("connectionLimit = 1", "connectionLimit = 2");
        let said = login.life.run(0, "apply --yes");
        assert!(login.limit() == "2" && !said.contains("could not be read"), "{said}");
        login.rotate("third-canary");
        login.life.run(0, "destroy --yes");
        assert_eq!(login.limit(), "none");
    }
}

#[test]
fn a_destroy_uses_the_declared_password_only_if_the_stored_one_fails() {
    let Some(login) = Login::applied("redeclared", r#""first-canary""#) else { return };
    login.life.edit("first-canary", "second-canary");
    login.life.run(0, "destroy --simulate");
    login.rotate("second-canary");
    let said = login.life.run(0, "destroy --yes");
    assert!(login.limit() == "none" && !said.contains("canary"), "{said}");
}

#[test]
fn a_confirmed_plan_is_applied_although_its_token_has_changed_again() {
    let Some(login) = Login::applied("confirmed", "secret.res.content") else { return };
    // Any other data source that has changed makes the plan outdated.
    login.life.edit("  plain\n", "");
    login.life.edit("connectionLimit = 1", "connectionLimit = 2");
    login.rotate("second-canary");
    let (mut user, own) = terminal();
    let copy = || own.try_clone().expect("a copy");
    let mut child =
        login.life.0.command("apply").stdin(copy()).stdout(copy()).stderr(copy()).spawn().expect("it starts");
    drop(own);
    let mut said = String::new();
    let mut part = [0; 4096];
    let mut is_answered = false;
    // The terminal ends with an error when its last user is gone.
    while let Ok(count @ 1..) = user.read(&mut part) {
        said.push_str(&String::from_utf8_lossy(&part[..count]));
        if !is_answered && said.contains("[y/N]") {
            login.rotate("third-canary");
            user.write_all(b"y\n").expect("written");
            is_answered = true;
        }
    }
    assert!(child.wait().expect("it ends").success() && login.limit() == "2", "{said}");
}
