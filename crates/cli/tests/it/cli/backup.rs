//! An operator's commands on the ledger: backup, restore, key rotation and pruning; and how the ledger grows.

use crate::common::{Home, Ran, text, wait_for};
use formwork_rig::TestPostgres;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use std::fs;
use std::io::Write as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

const SECRET: &str = "Kq7CaNaRyOfThEbAcKuP2xVb";
const PASSWORD: &[u8] = b"correct horse\n";
const FILES: usize = 40;

/// A formation with secrets of each kind that the ledger encrypts.
struct Site {
    root: PathBuf,
    id: String,
    webhook: String,
    signing_secret: Value,
}

impl Site {
    fn deploy(home: &Home) -> Self {
        let root = home.path().join("root");
        fs::create_dir(&root).expect("created");
        home.write("site.json", template(&root, 0));
        let formation = home.deploy("site", "site.json", &["--parameter", &format!("Secret={SECRET}")]);
        let webhook = text(&home.json(&["list-webhooks"])["data"][0], "id").to_owned();
        let signing_secret = home.json(&["get-webhook-secret", &webhook]);
        Self { root, id: text(&formation, "id").to_owned(), webhook, signing_secret }
    }

    /// The labels that a plan would change, each with its action.
    fn changes(&self, home: &Home, files: usize) -> Vec<(String, String)> {
        home.write("site.json", template(&self.root, files));
        home.changes(&self.id, "site.json").into_iter().filter(|(_, action)| action != "no-op").collect()
    }

    /// Checks a platform object's secret, the stored template, and a secret that only a state record keeps.
    #[track_caller]
    fn assert_decrypts(&self, home: &Home) {
        assert_eq!(home.json(&["get-webhook-secret", &self.webhook]), self.signing_secret);
        fs::remove_file(self.root.join("kept")).expect("removed");
        home.run(&["update-formation", &self.id]).ok();
        assert_eq!(fs::read_to_string(self.root.join("kept")).expect("created again"), SECRET);
    }

    fn has(&self, file: usize) -> bool {
        self.root.join(format!("f{file}")).exists()
    }
}

fn template(root: &Path, files: usize) -> String {
    let file = |path: &str, content: Value| json!({ "type": "LOCAL::FS::File", "target": "Disk", "properties": { "path": path, "content": content } });
    let disk = json!({ "namespace": "LOCAL", "config": { "Type": "LOCAL", "Root": root } });
    let hook = json!({ "name": "hook", "url": "https://127.0.0.1:9/", "events": ["agents.*"] });
    let mut resources = json!({
        "Disk": { "type": "target", "properties": disk },
        "Kept": file("kept", json!({ "param": "Secret" })),
        "Stored": { "type": "secret", "properties": { "name": "stored", "value": { "param": "Secret" } } },
        "Hook": { "type": "webhook", "properties": hook },
    });
    for at in 0..files {
        let mut resource = file(&format!("f{at}"), json!(format!("file {at}")));
        if at >= 4 {
            resource["depends_on"] = json!([format!("F{}", at - 4)]);
        }
        resources[format!("F{at}")] = resource;
    }
    let secret = json!({ "type": "string", "no_echo": true, "use_previous_value": true });
    json!({ "parameters": { "Secret": secret }, "resources": resources }).to_string()
}

fn home_on(database: Option<&TestPostgres>) -> Home {
    let mut home = Home::new();
    if let Some(server) = database {
        home.set("FORMWORK_DATABASE_URL", server.fresh_url());
    }
    home
}

fn path_in(directory: &Path, name: &str) -> String {
    directory.join(name).display().to_string()
}

fn restore(into: &Home, from: &Home) -> Ran {
    let backup = path_in(from.path(), "ledger.backup");
    let key = path_in(&from.data(), "instance.key");
    into.run(&["admin", "restore", &backup, "--key-file", &key])
}

#[track_caller]
fn assert_fails(ran: Ran, message: &str) {
    let ran = ran.exits(1);
    assert!(ran.stderr.contains(message), "{}", ran.stderr);
}

fn backup_during_an_apply(from: Option<&TestPostgres>, to: Option<&TestPostgres>) {
    let original = home_on(from);
    let site = Site::deploy(&original);
    original.write("plugins.json", r#"{"local": {"rateLimit": 8}}"#);
    let agent = original.agent_with(&[], &[("FORMWORK_PLUGIN_CONFIG", "plugins.json")]);
    original.write("site.json", template(&site.root, FILES));
    let begun = original.json(&["update-formation", &site.id, "--template-file", "site.json", "--no-wait"]);
    wait_for("the first files", || site.has(5));
    // The agent is paused, so that the apply is still running however slow the machine is.
    let pid = i32::try_from(agent.pid()).ok().and_then(Pid::from_raw).expect("a process id");
    kill_process(pid, Signal::STOP).expect("paused");
    let backup = original.run(&["admin", "backup", "ledger.backup"]).ok();
    assert!(backup.stderr.contains("2 operations (1 running)"), "{}", backup.stderr);

    // As if the original had died here: exactly the missing files are planned, and the restore creates none.
    let missing: Vec<_> =
        (0..FILES).filter(|at| !site.has(*at)).map(|at| (format!("F{at}"), "create".to_owned())).collect();
    let early = home_on(to);
    restore(&early, &original).ok();
    let mut planned = site.changes(&early, FILES);
    planned.sort_by_key(|(label, _)| label[1..].parse::<usize>().ok());
    assert!(!missing.is_empty() && !site.has(FILES - 1));
    assert_eq!(planned, missing);

    // The original goes on: a restore finds all that it created after the backup.
    kill_process(pid, Signal::CONT).expect("continued");
    original.run(&["watch-operation", text(&begun, "operation_id")]).ok();
    agent.kill();
    let late = home_on(to);
    restore(&late, &original).ok();
    assert_eq!(site.changes(&late, FILES), []);
    site.assert_decrypts(&late);
    assert_fails(restore(&late, &original), "the ledger is not empty");
}

#[test]
fn a_backup_of_sqlite_during_an_apply_plans_and_decrypts_on_postgresql() {
    let Some(server) = TestPostgres::shared() else { return };
    backup_during_an_apply(None, Some(server));
}

#[test]
fn a_backup_of_postgresql_during_an_apply_plans_and_decrypts_on_sqlite() {
    let Some(server) = TestPostgres::shared() else { return };
    backup_during_an_apply(Some(server), None);
}

#[test]
fn a_bad_backup_or_a_missing_key_is_rejected_before_anything_is_written() {
    let home = Home::new();
    let other = Home::new();
    assert_fails(home.run(&["admin", "backup", "ledger.backup"]), "holds no ledger");
    home.run(&["create-secret", "--name", "s", "--value", SECRET]).ok();
    let mut shown = home.run(&["admin", "backup", "ledger.backup"]).ok().shown();
    shown += &home.run(&["admin", "verify", "ledger.backup"]).ok().shown();
    let key = path_in(&home.data(), "instance.key");
    assert_fails(home.run(&["admin", "backup", &key]), "is not a backup, so it is not overwritten");
    assert_fails(home.run(&["admin", "backup", "."]), "name a file in it, such as `./formwork.backup`");
    let remote = [("FORMWORK_URL", "http://127.0.0.1:9")];
    assert_fails(
        home.run_with(&["admin", "backup", "ledger.backup"], &remote),
        "a remote server is configured",
    );

    let bytes = fs::read(home.path().join("ledger.backup")).expect("a backup");
    other.write("cut.backup", &bytes[..bytes.len() - 20]);
    shown += &other.run(&["admin", "restore", "cut.backup", "--key-file", &key]).exits(1).shown();
    shown += &other.run_fed(&["admin", "restore", "-"], &bytes).exits(1).shown();
    assert!(!other.data().exists());
    shown += &other.run_fed(&["admin", "restore", "-", "--key-file", &key], &bytes).ok().shown();
    assert_eq!(other.json(&["list-secrets"]), home.json(&["list-secrets"]));
    let mut settings = crate::common::scrubbed();
    settings.add_filter(r"\b[0-9a-f]{16}\b", "[key]");
    settings.add_filter(r"\d+ objects", "[n] objects");
    settings.add_filter(r"Formwork \S+, store format \d+", "Formwork [version], store format [n]");
    settings.bind(|| insta::assert_snapshot!("backup_and_restore", shown));
}

#[test]
fn a_backup_replaces_only_an_earlier_backup_of_its_own_ledger() {
    let home = Home::new();
    let mut empty = Home::new();
    let older = Home::new();
    let nightly = path_in(home.path(), "nightly.backup");
    let backup = ["admin", "backup", nightly.as_str()];
    home.run(&["create-secret", "--name", "s", "--value", "v"]).ok();
    home.run(&backup).ok();
    home.run(&["admin", "rotate-key"]).ok();
    home.run(&["admin", "backup", "ledger.backup"]).ok();
    home.run(&["create-secret", "--name", "later", "--value", "v"]).ok();
    home.run(&backup).ok();
    let good = fs::read(&nightly).expect("a backup");

    // The disk was lost, and the service has started again with the same key.
    empty.set(
        "FORMWORK_INSTANCE_KEY",
        fs::read_to_string(home.data().join("instance.key")).expect("a key").trim(),
    );
    empty.agent().kill();
    let mut shown = empty.run(&backup).exits(1).shown();
    restore(&older, &home).ok();
    shown += &older.run(&backup).exits(1).shown();
    assert!(fs::read(&nightly).expect("a backup") == good);
    crate::golden!("backup_is_not_replaced", shown);
    older.run(&["admin", "backup", &path_in(home.path(), "ledger.backup")]).ok();
    older.run(&["admin", "backup", "--force", &nightly]).ok();
    older.run(&backup).ok();
}

#[test]
fn a_data_directory_that_loses_its_database_url_warns() {
    let Some(server) = TestPostgres::shared() else { return };
    let mut home = home_on(Some(server));
    home.run(&["create-secret", "--name", "s", "--value", "v"]).ok();
    home.set("FORMWORK_DATABASE_URL", "");
    let warns =
        || home.run(&["create-memory", "--name", "m"]).ok().stderr.contains("was used with PostgreSQL");
    assert!(warns());
    fs::remove_file(home.data().join("postgres.marker")).expect("the marker");
    assert!(!warns());
}

#[test]
fn an_agent_that_missed_a_rotation_is_not_ready_and_rejects_requests() {
    let Some(server) = TestPostgres::shared() else { return };
    let mut rotating = Home::new();
    let mut missed = Home::new();
    let url = server.fresh_url();
    for home in [&mut rotating, &mut missed] {
        home.set("FORMWORK_DATABASE_URL", url.clone());
        home.set("FORMWORK_INSTANCE_KEY", "ab".repeat(32));
    }
    let _agent = missed.agent();
    let readiness = || {
        let mut socket = UnixStream::connect(missed.data().join("agent.sock")).expect("it listens");
        socket.write_all(b"GET /ready HTTP/1.1\r\nhost: agent\r\nconnection: close\r\n\r\n").expect("sent");
        std::io::read_to_string(socket).expect("an answer")
    };
    assert!(readiness().starts_with("HTTP/1.1 200"));
    rotating.run(&["admin", "rotate-key", "--new-key-file", "new.key"]).ok();
    let answer = readiness();
    assert!(answer.starts_with("HTTP/1.1 503") && answer.contains("key was rotated"), "{answer}");
    assert_fails(missed.run(&["create-secret", "--name", "late", "--value", "v"]), "key was rotated");
    assert_fails(missed.run(&["list-secrets"]), "key was rotated");
    let new = fs::read_to_string(rotating.path().join("new.key")).expect("a key");
    let listed = rotating.run_with(&["list-secrets"], &[("FORMWORK_INSTANCE_KEY", new.trim())]).ok();
    assert!(!listed.stdout.contains("late"));
    let backup = missed.run(&["admin", "backup", "ledger.backup"]).ok().stderr;
    assert!(backup.contains("warning: a restore needs the instance key"), "{backup}");
}

#[test]
fn a_partial_or_outdated_copy_of_the_data_directory_is_not_opened() {
    let home = Home::new();
    let copy = Home::new();
    let agent = home.agent();
    home.run(&["create-secret", "--name", "s", "--value", "v"]).ok();
    copy.run(&["create-secret", "--name", "other", "--value", "v"]).ok();
    for entry in
        fs::read_dir(copy.data()).expect("a directory").flatten().filter(|entry| entry.path().is_file())
    {
        fs::remove_file(entry.path()).expect("removed");
    }
    for name in ["formwork.db", "instance.key"] {
        fs::copy(home.data().join(name), copy.data().join(name)).expect("copied");
    }
    assert_fails(copy.run(&["list-secrets"]), "is missing its write-ahead log");
    assert_fails(copy.run(&["admin", "backup", "b"]), "is missing its write-ahead log");
    let partial = copy.run(&["admin", "backup", "--as-is", "b"]).ok();
    assert!(partial.stderr.contains("The backup will lack recent changes"), "{}", partial.shown());
    home.run(&["admin", "backup", "whole.backup"]).ok();
    let whole = path_in(home.path(), "whole.backup");
    assert_fails(
        copy.run(&["admin", "backup", "--as-is", &whole]),
        "may have the changes that this copy lacks",
    );
    agent.kill();

    let ledger = home.data().join("formwork.db");
    let earlier = home.path().join("earlier.db");
    home.run(&["create-secret", "--name", "second", "--value", "v"]).ok();
    fs::copy(&ledger, &earlier).expect("copied");
    home.run(&["create-secret", "--name", "third", "--value", "v"]).ok();
    home.run(&["admin", "backup", "ledger.backup"]).ok();
    fs::copy(&earlier, &ledger).expect("copied");
    assert_fails(home.run(&["list-secrets"]), "is older than its marker");
    fs::remove_file(&ledger).expect("removed");
    assert_fails(home.run(&["list-secrets"]), "is missing or empty");
    home.run(&["admin", "restore", "ledger.backup"]).ok();
    assert_eq!(home.json(&["list-secrets"])["total"], 3);
}

#[test]
fn after_a_rotation_plans_are_empty_secrets_decrypt_and_logins_work() {
    let home = Home::new();
    let site = Site::deploy(&home);
    home.run_fed(&["create-user", "--username", "ada"], PASSWORD).ok();
    let login =
        || text(&home.run_fed(&["login", "--username", "ada"], PASSWORD).ok().json(), "token").to_owned();
    let with = |token: &str, command: &str| home.run_with(&[command], &[("FORMWORK_TOKEN", token)]);
    let session = login();
    let token = home.json(&["create-token", "--name", "ci"]);
    home.write("more.json", template(&site.root, 1));
    let saved =
        home.json(&["plan-formation", "--formation-id", &site.id, "--template-file", "more.json", "--save"]);
    let agent = home.agent();
    assert_fails(home.run(&["admin", "rotate-key"]), "the data directory is in use");
    agent.kill();

    let key = home.data().join("instance.key");
    let old = fs::read_to_string(&key).expect("a key");
    home.run(&["admin", "rotate-key"]).ok();
    let old_id = formwork_core_model::InstanceKey::from_hex(old.trim()).expect("a key").id();
    assert_eq!(fs::read_to_string(key.with_extension(format!("key.{old_id}"))).expect("kept"), old);
    for name in ["formwork.db", "formwork.db-wal"] {
        let bytes = fs::read(home.data().join(name)).unwrap_or_default();
        assert!(!String::from_utf8_lossy(&bytes).contains(&format!("v1.{old_id}.")), "{name}");
    }
    assert_fails(
        home.run_with(&["list-secrets"], &[("FORMWORK_INSTANCE_KEY", old.trim())]),
        "a different instance key",
    );

    // As if it had been killed after its commit, before the new key took the old one's place.
    fs::copy(&key, key.with_extension("key.new")).expect("copied");
    fs::write(&key, &old).expect("written");
    assert_eq!(site.changes(&home, 0), []);
    assert!(!key.with_extension("key.new").exists());
    let plan_with = |secret: &str| {
        let parameter = format!("Secret={secret}");
        home.run(&[
            "plan-formation",
            "--formation-id",
            &site.id,
            "--detailed-exitcode",
            "--parameter",
            &parameter,
        ])
    };
    plan_with(SECRET).ok();
    plan_with("another").exits(10);
    with(&session, "get-current-user").exits(5);
    with(&login(), "get-current-user").ok();
    with(text(&token, "token"), "list-projects").ok();
    home.run(&["apply-plan", text(&saved, "plan_hash")]).ok();
    site.assert_decrypts(&home);

    // A second rotation, with the key in the environment.
    let current = fs::read_to_string(&key).expect("a key");
    let environment = [("FORMWORK_INSTANCE_KEY", current.trim())];
    assert_fails(home.run_with(&["admin", "rotate-key"], &environment), "the new key needs a file");
    home.run_with(&["admin", "rotate-key", "--new-key-file", "third.key"], &environment).ok();
    fs::rename(home.path().join("third.key"), &key).expect("moved");
    assert_eq!(site.changes(&home, 1), []);
    site.assert_decrypts(&home);
}

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {
  new formae.Stack { label = "many" }
  new formae.Target { label = "here"; config = new target.Config { root = read("env:HOME") } }
  for (n in IntSeq(1, 300)) { new fs.File { label = "f\(n)"; path = "f\(n)"; content = if (n == CHANGED) "new" else "old" } }
  new fs.File { label = "large"; path = "large"; content = "0123456789".repeat(50000) }
}
"#;

#[test]
fn a_plan_of_many_files_finds_each_changed_one() {
    let home = Home::new();
    home.run(&["project", "init", ".", "--include", "local"]).ok();
    home.write("main.pkl", FORMA.replace("CHANGED", "0"));
    home.run(&["apply", "--yes"]).ok();
    assert_eq!(fs::read_to_string(home.path().join("large")).expect("created"), "0123456789".repeat(50_000));
    home.run(&["plan", "--detailed-exitcode"]).ok();
    home.write("f7", "odd");
    home.write("large", "short");
    fs::remove_file(home.path().join("f300")).expect("removed");
    let plan = home.run(&["plan"]).ok().stdout;
    assert!(plan.contains("1 to create · 2 to update · 298 unchanged"), "{plan:.500}");
}

#[test]
fn the_ledger_grows_with_what_changes_and_pruning_shrinks_it() {
    let home = Home::new();
    home.run(&["project", "init", ".", "--include", "local"]).ok();
    let apply = |changed: usize| {
        home.write("main.pkl", FORMA.replace("CHANGED", &changed.to_string()));
        home.run(&["apply", "main.pkl", "--yes"]).ok().stderr
    };
    let size = || fs::metadata(home.data().join("formwork.db")).expect("a ledger").len();
    let blobs = || -> u32 {
        let ledger = rusqlite::Connection::open(home.data().join("formwork.db")).expect("a ledger");
        ledger.query_row("SELECT count(*) FROM blobs", [], |row| row.get(0)).expect("a count")
    };
    apply(0);
    // The large file alone would take 3.5 MB if each record had its own copy.
    assert!(size() < 2_500_000, "{} bytes", size());
    assert!(apply(1).contains("1 done · 300 unchanged"));
    let (size_before, blobs_before) = (size(), blobs());
    for changed in [70, 140, 210, 280] {
        apply(changed);
    }
    // Each apply adds about 7 chunks, and would add about 25 if it shared none with the earlier ones.
    assert!(blobs() - blobs_before < 4 * 14, "{} chunks", blobs() - blobs_before);
    // Chunks are cut by content, which includes random ids, so their sizes vary: an apply takes 25 to 50 kB.
    // It would take 300 kB if unchanged resources were stored in full.
    assert!(size() - size_before < 4 * 100_000, "{} bytes", size() - size_before);

    let before = size();
    home.run(&["admin", "prune", "--older-than", "soon"]).exits(2);
    let prune = |more: &[&str]| home.run(&[&["admin", "prune", "--older-than"], more].concat()).ok().stderr;
    assert_eq!(prune(&["90d"]), "Deleted 0 operations, 0 saved plans.\n");
    assert_eq!(prune(&["0s", "--dry-run"]), "Would delete 4 operations, 0 saved plans.\n");
    assert_eq!(prune(&["0s"]), "Deleted 4 operations, 0 saved plans.\n");
    assert!(size() < before);
    home.run(&["apply", "main.pkl", "--simulate", "--detailed-exitcode"]).ok();
    assert!(apply(0).contains("1 done · 300 unchanged"));
}
