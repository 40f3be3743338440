//! The life cycle of real providers' resources through the binary: apply, an empty plan, an update, a replacement, drift
//! that is absorbed, and destroy.

use formwork_rig::{BridgeSweep, Cluster, Project, TestPostgres, forward_to, or_skip, sweep_bridge};
use std::path::Path;
use std::time::Duration;

const FORMWORK: &str = env!("CARGO_BIN_EXE_formwork");

pub(super) struct Life(pub(super) Project);

impl Life {
    pub(super) fn with(providers: &[&str], forma: &str) -> Option<Self> {
        let project = or_skip(Project::new(Path::new(FORMWORK), providers, &[]))?;
        let header = "amends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\n";
        project.declare(&format!("{header}{forma}")).expect("a file");
        Some(Self(project))
    }

    pub(super) fn run(&self, code: i32, line: &str) -> String {
        self.0.run_to(code, line).unwrap_or_else(|error| panic!("{error}"))
    }

    pub(super) fn read(&self, file: &str) -> Option<String> {
        std::fs::read_to_string(self.0.directory().join(file)).ok()
    }

    pub(super) fn edit(&self, old: &str, new: &str) {
        let forma = self.read("main.pkl").expect("the forma");
        assert!(forma.contains(old), "{forma}");
        self.0.declare(&forma.replace(old, new)).expect("a file");
    }

    /// Applies a plan with this summary, after which the plan must be empty. Returns what the apply printed.
    pub(super) fn apply(&self, summary: &str) -> String {
        let said = self.run(0, "apply --yes");
        assert!(said.contains(summary), "{said}");
        self.run(0, "plan --detailed-exitcode");
        said
    }

    /// Drift must stop an apply, and be written into the source.
    fn absorb(&self) -> String {
        self.run(3, "apply --yes");
        self.run(0, "drift --absorb --yes");
        self.apply("");
        self.read("main.pkl").expect("the forma")
    }

    fn destroy(&self) {
        self.run(0, "destroy --yes");
        assert_eq!(self.0.processes(), [0; 0]);
    }

    /// Whether any file of the state, the receipts or the logs has the text.
    pub(super) fn stores(&self, text: &str) -> bool {
        fn has(path: &Path, text: &[u8]) -> bool {
            match std::fs::read_dir(path) {
                Ok(entries) => {
                    entries.flatten().any(|entry| entry.file_name() != "plugins" && has(&entry.path(), text))
                }
                Err(_) => {
                    std::fs::read(path).is_ok_and(|bytes| bytes.windows(text.len()).any(|part| part == text))
                }
            }
        }
        has(&self.0.home().join(".local"), text.as_bytes())
    }
}

#[test]
fn random_values_and_local_files() {
    let forma = r#"
import "@tflocal/file/file.pkl"
import "@tflocal/sensitive/file.pkl" as sensitive
import "@tflocal/tflocal.pkl"
import "@tfrandom/password/password.pkl" as passwords
import "@tfrandom/pet/pet.pkl"
import "@tfrandom/tfrandom.pkl"

local random = new formae.Target { label = "random"; config = new tfrandom.Config {} }
local disk = new formae.Target { label = "disk"; config = new tflocal.Config {} }
local name = new pet.Pet { label = "name"; target = random.res; length = 2 }
local password = new passwords.Password { label = "password"; target = random.res; length = 24; special = false }

forma {
  new formae.Stack { label = "s" }
  random
  disk
  name
  password
  new file.File { label = "name-file"; target = disk.res; filename = "name.txt"; content = name.res.id }
  new file.File { label = "notes"; target = disk.res; filename = "notes.txt"; content = "notes" }
  new sensitive.File { label = "key-file"; target = disk.res; filename = "key.txt"; content = password.res.result }
}
"#;
    let Some(life) = Life::with(&["random", "local"], forma) else { return };
    let said = life.apply("to create");
    let words = || life.read("name.txt").expect("the file").split('-').count();
    let password = life.read("key.txt").expect("the file");
    assert_eq!((words(), password.len()), (2, 24));
    assert!(life.stores("notes.txt") && !life.stores(&password) && !said.contains(&password));

    // Neither provider changes anything in place, so the only update is one that is not sent.
    life.edit("length = 24;", r#"length = 30; ignoreChanges { "length" };"#);
    life.apply("");
    life.edit("length = 2 ", "length = 3 ");
    life.apply("2 to replace");
    assert_eq!((words(), life.read("key.txt")), (3, Some(password)));

    // The provider's create overwrites the file, which the delete must then leave alone. A mistaken alias prevents a move.
    life.edit(r#"label = "notes""#, r#"label = "renamed"; alias = "misspelt""#);
    let said = life.apply("1 to delete");
    assert!(said.contains("forgotten, because `renamed` has the same object"), "{said}");
    assert_eq!(life.read("notes.txt").as_deref(), Some("notes"));
    life.edit(r#"; alias = "misspelt""#, "");

    // So must the cleanup of a replacement. The `id` is a hash of the content: it stays, changes, and stays again.
    life.edit(
        r#"content = "notes""#,
        r#"content = "notes"; filePermission = "0600"; replaceOrder = "createFirst""#,
    );
    life.apply("forgotten, because the new `renamed` has the same object");
    life.edit(r#"content = "notes""#, r#"content = "more""#);
    life.apply("1 to replace");
    assert_eq!(life.read("notes.txt").as_deref(), Some("more"));
    life.edit("notes.txt", "moved.txt");
    life.apply("1 to replace");
    assert_eq!((life.read("notes.txt"), life.read("moved.txt").as_deref()), (None, Some("more")));

    std::fs::remove_file(life.0.directory().join("moved.txt")).expect("the file");
    life.run(0, "drift --absorb --yes");
    life.apply("");
    assert!(!life.read("main.pkl").expect("the forma").contains("moved.txt"));
    life.destroy();
    assert_eq!([life.read("name.txt"), life.read("key.txt"), life.read("moved.txt")], [None, None, None]);
}

#[test]
fn postgresql_roles_and_databases() {
    let forma = r#"
import "@tfpostgresql/database/database.pkl"
import "@tfpostgresql/role/role.pkl"
import "@tfpostgresql/tfpostgresql.pkl"

local app = new role.Role {
  label = "app"
  name = "bridged_app"
  login = true
  connectionLimit = 5
  password = formae.value("open sesame").opaque
}

forma {
  new formae.Stack { label = "s" }
  new formae.Target {
    label = "server"
    config = new tfpostgresql.Config { host = "127.0.0.1"; port = PORT; username = "postgres"; sslmode = "disable" }
  }
  app
  new database.Database { label = "shop"; name = "bridged_shop"; owner = app.res.name; encoding = "UTF8" }
}
"#;
    let Some(server) = TestPostgres::shared() else { return };
    let port = forward_to(server.directory().join(".s.PGSQL.5432")).expect("a port");
    let Some(life) = Life::with(&["postgresql"], &forma.replace("PORT", &port.to_string())) else { return };
    let roles = |column: &str| {
        let query =
            format!("SELECT coalesce(max({column}::text), '') FROM pg_roles WHERE rolname LIKE 'bridged%'");
        server.ask("postgres", &query)
    };
    let databases = || {
        let columns = "pg_get_userbyid(datdba) || ' ' || pg_encoding_to_char(encoding)";
        server.ask(
            "postgres",
            &format!("SELECT coalesce(max({columns}), '') FROM pg_database WHERE datname = 'bridged_shop'"),
        )
    };
    let said = life.apply("to create");
    assert_eq!(databases(), "bridged_app UTF8");
    assert!(!life.stores("open sesame") && !said.contains("open sesame"));

    let oid = roles("oid");
    life.edit("bridged_app", "bridged_owner");
    life.apply("to update");
    assert_eq!((roles("rolname"), roles("oid")), ("bridged_owner".to_owned(), oid));
    life.edit("UTF8", "SQL_ASCII");
    life.apply("1 to replace");
    assert_eq!(databases(), "bridged_owner SQL_ASCII");

    server.execute("postgres", "ALTER ROLE bridged_owner CONNECTION LIMIT 9");
    assert!(life.absorb().contains("connectionLimit = 9"));
    assert_eq!(roles("rolconnlimit"), "9");

    // The stored credentials no longer work, so the objects are read with the declared ones.
    server.execute("postgres", "CREATE ROLE rotated SUPERUSER LOGIN");
    life.edit(r#"username = "postgres""#, r#"username = "rotated""#);
    life.apply("1 to update");
    server.execute("postgres", "DROP ROLE rotated");
    life.edit(r#"username = "rotated""#, r#"username = "postgres""#);
    let said = life.apply("1 to update");
    assert!(!said.contains("could not be read"), "{said}");
    life.destroy();
    assert_eq!([roles("rolname"), databases()], ["", ""]);
}

#[test]
fn kubernetes_objects_over_protocol_6() {
    let forma = r#"
import "@tfkubernetes/config/map_v1.pkl"
import "@tfkubernetes/manifest/manifest.pkl" as manifests
import "@tfkubernetes/tfkubernetes.pkl"

local settings = new map_v1.MapV1 {
  label = "settings"
  metadata { name = "bridged-one"; labels { ["bridged"] = "yes" } }
  data { ["colour"] = "red" }
}

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "cluster"; config = new tfkubernetes.Config { configPath = "KUBECONFIG" } }
  settings
  new manifests.Manifest {
    label = "dynamic"
    manifest = new Dynamic {
      apiVersion = "v1"
      kind = "ConfigMap"
      metadata { name = "bridged-dynamic"; namespace = "default"; labels { bridged = "yes" } }
      data { colour = settings.res.id }
    }
  }
}
"#;
    let Some(cluster) = Cluster::shared(34) else { return };
    let forma = forma.replace("KUBECONFIG", &cluster.kubeconfig().to_string_lossy());
    let Some(life) = Life::with(&["kubernetes"], &forma) else { return };
    let maps = || {
        let columns = "jsonpath={range .items[*]}{.metadata.name}={.data.colour} {end}";
        cluster.kubectl(&["get", "configmaps", "-l", "bridged", "-o", columns]).expect("a list")
    };
    life.apply("to create");
    assert_eq!(maps(), "bridged-dynamic=default/bridged-one bridged-one=red ");
    life.edit("red", "blue");
    life.apply("1 to update");
    life.edit("bridged-one", "bridged-two");
    life.apply("1 to replace");
    assert_eq!(maps(), "bridged-dynamic=default/bridged-two bridged-two=blue ");

    cluster
        .kubectl(&["patch", "configmap", "bridged-two", "-p", r#"{"data":{"colour":"green"}}"#])
        .expect("a patch");
    assert!(life.absorb().contains(r#"["colour"] = "green""#));
    life.destroy();
    assert_eq!(maps(), "");
}

#[test]
fn an_entry_of_a_data_sources_secret_map_plans_nothing_until_it_changes() {
    let forma = r#"
import "@tfkubernetes/config/map_v1.pkl"
import "@tfkubernetes/data_source/secret_v1.pkl"
import "@tfkubernetes/tfkubernetes.pkl"

local source = new secret_v1.SecretV1 { label = "source"; metadata { name = "source" } }

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "cluster"; config = new tfkubernetes.Config { configPath = "KUBECONFIG" } }
  source
  new map_v1.MapV1 { label = "copy"; metadata { name = "copy" }; data { ["word"] = source.res.data.at("word") } }
}
"#;
    let Some(cluster) = Cluster::shared(34) else { return };
    let forma = forma.replace("KUBECONFIG", &cluster.kubeconfig().to_string_lossy());
    let Some(life) = Life::with(&["kubernetes"], &forma) else { return };
    let copy = || cluster.get("default", "configmap/copy").expect("the copy")["data"]["word"].clone();
    cluster
        .kubectl(&["create", "secret", "generic", "source", "--from-literal=word=first-word"])
        .expect("a secret");
    life.apply("to create");
    assert_eq!(copy(), "first-word");
    cluster
        .kubectl(&["patch", "secret", "source", "-p", r#"{"stringData":{"word":"other-word"}}"#])
        .expect("a patch");
    life.apply("to update");
    assert_eq!(copy(), "other-word");
    life.destroy();
    cluster.kubectl(&["delete", "secret", "source"]).expect("deleted");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_killing_an_apply_doubles_and_orphans_nothing() {
    let sweep = BridgeSweep {
        kills: 3,
        seed: 1,
        each: 4,
        latency: Duration::ZERO,
        parallelism: None,
        is_throttled: false,
    };
    or_skip(sweep_bridge(Path::new(FORMWORK), sweep, &|line| println!("{line}")));
}
