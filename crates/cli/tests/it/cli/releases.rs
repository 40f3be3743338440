//! The stores, backups, plan files and lock files of earlier releases open whole. `tests/releases/README.md` describes them.

use crate::common::{Home, Ran, canary, finish, text};
use formwork_rig::TestPostgres;
use serde_json::Value;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;

const SECRETS: [&str; 4] =
    ["fixture-no-echo-canary", "fixture-password", "sealed-in-the-plan", "sealed-in-the-review"];

/// The unpacked data of a release.
struct Release {
    home: Home,
    place: PathBuf,
    /// An archive has only one possible place, so its tests take turns.
    _turn: File,
}

fn released_file(name: &str) -> String {
    format!("{}/tests/releases/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn tar(arguments: &[&str]) -> String {
    let ran = Command::new("tar").args(arguments).output().expect("`tar` starts");
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
    String::from_utf8(ran.stdout).expect("text")
}

impl Release {
    fn unpack(version: &str) -> Self {
        let archive = released_file(&format!("{version}.tar.gz"));
        let place = tar(&["-xzOf", &archive, "place"]).trim().to_owned();
        assert!(place.starts_with("/tmp/formwork-fixture."), "{place}");
        let turn = File::create(format!("{place}.lock")).expect("created");
        turn.lock().expect("locked");
        // A test that was killed leaves it behind.
        drop(fs::remove_dir_all(&place));
        fs::create_dir(&place).expect("created");
        tar(&["-xzf", &archive, "-C", &place]);
        let mut home = Home::new();
        home.set("FORMWORK_DATA_DIR", format!("{place}/data"));
        Self { home, place: place.into(), _turn: turn }
    }

    /// The same project, with its backup restored to a new database.
    fn restore(version: &str, database: &TestPostgres) -> Self {
        let mut release = Self::unpack(version);
        fs::rename(release.place.join("data"), release.place.join("original")).expect("moved");
        release.home.set("FORMWORK_DATABASE_URL", database.fresh_url());
        let backup = released_file(&format!("{version}.backup"));
        release.run(&["admin", "restore", &backup, "--key-file", "original/instance.key"]).ok();
        release
    }

    fn run(&self, arguments: &[&str]) -> Ran {
        finish(self.home.command(arguments).current_dir(&self.place).spawn().expect("it starts"))
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.place.join(name)).expect(name)
    }

    fn expected(&self, name: &str) -> Value {
        serde_json::from_str(&self.read(&format!("expected/{name}"))).expect("JSON")
    }

    fn database(&self) -> rusqlite::Connection {
        rusqlite::Connection::open(self.place.join("data/formwork.db")).expect("opened")
    }

    fn assert_formation_is_unchanged(&self) {
        let created = self.expected("created.json");
        let id = text(&created, "id");
        self.run(&[
            "plan-formation",
            "--formation-id",
            id,
            "--template-file",
            "formation.yaml",
            "--detailed-exitcode",
        ])
        .ok();
    }

    fn assert_whole(&self, review_status: &str) {
        let lock = self.read("formwork.lock");
        self.assert_formation_is_unchanged();
        self.run(&["plan", "site.pkl", "--detailed-exitcode"]).ok();
        assert_eq!(self.run(&["review", "list", "--json"]).ok().json()["data"][0]["status"], review_status);

        let created = self.expected("created.json");
        let secret =
            self.run(&["get-webhook-secret", "--webhook-id", text(&created["outputs"], "hook")]).ok().json();
        assert_eq!(secret, self.expected("webhook-secret.json"));

        self.run(&["apply", "--plan", "saved.plan", "--yes"]).ok();
        assert_eq!(self.read("root/planned"), "sealed-in-the-plan");

        self.run(&["apply", "big.pkl", "--yes"]).ok();
        assert_eq!(self.read("root/big/f400"), "400\n");
        self.run(&["plan", "big.pkl", "--detailed-exitcode"]).ok();

        fs::remove_file(self.place.join("root/site/once")).expect("removed");
        self.run(&["apply", "site.pkl", "--yes", "--force"]).ok();
        assert_eq!(self.read("root/site/once"), self.read("expected/once"));

        assert_eq!(self.read("formwork.lock"), lock);
        assert_eq!(canary::in_files(&SECRETS, &self.place.join("data")), [""; 0]);
    }
}

impl Drop for Release {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.place));
    }
}

/// Opens a release's store, and then its backup. A restore outdates every review.
fn opens_whole(version: &str, review_status: &str) {
    let release = Release::unpack(version);
    // A review expires after 30 days.
    let renewed = "UPDATE objects SET created_at = unixepoch() * 1000 WHERE type = 'review'";
    release.database().execute_batch(renewed).expect("updated");
    release.assert_whole(review_status);
    drop(release);
    if let Some(database) = TestPostgres::shared() {
        Release::restore(version, database).assert_whole("outdated");
    }
}

#[test]
fn the_data_of_0_2_0_opens_whole_and_its_review_is_outdated() {
    opens_whole("0.2.0", "outdated");
}

#[test]
fn the_data_of_0_3_0_opens_whole_and_its_review_is_outdated() {
    opens_whole("0.3.0", "outdated");
}

#[test]
fn the_data_of_0_4_0_opens_whole() {
    opens_whole("0.4.0", "pending");
}

#[test]
fn the_data_of_0_5_0_opens_whole() {
    opens_whole("0.5.0", "pending");
}

#[test]
fn the_settings_of_a_target_are_encrypted_by_the_migration_and_survive_a_rotation() {
    const SETTING: &str = r#""Root":"/tmp/formwork-fixture."#;
    let release = Release::unpack("0.5.0");
    let data = release.place.join("data");
    assert!(!canary::in_files(&[SETTING], &data).is_empty());

    let targets = release.run(&["inventory", "targets", "--json"]).ok().json();
    assert!(targets.to_string().contains(SETTING), "{targets}");
    assert_eq!(canary::in_files(&[SETTING], &data), [""; 0]);

    release.run(&["apply", "big.pkl", "--yes"]).ok();
    release.run(&["admin", "rotate-key"]).ok();
    release.run(&["plan", "site.pkl", "--detailed-exitcode"]).ok();
    release.assert_formation_is_unchanged();
    assert_eq!(canary::in_files(&[SETTING], &data), [""; 0]);
}

#[test]
fn without_the_instance_key_nothing_is_migrated() {
    let release = Release::unpack("0.4.0");
    let key = release.place.join("data/instance.key");
    fs::remove_file(&key).expect("removed");
    let refused = release.run(&["list-formations"]).exits(1);
    assert!(refused.stderr.contains("instance.key") && !key.exists(), "{}", refused.stderr);
    let meta = "SELECT group_concat(key || ' ' || value) FROM meta";
    let meta: String = release.database().query_row(meta, [], |row| row.get(0)).expect("read");
    assert_eq!(meta, "format 10");
}

#[test]
fn a_credential_in_the_clear_leaves_no_copy_and_no_change_to_plan() {
    const TOKEN: &str = "xQ7rT2mK9vB4CaNaRy";
    let release = Release::unpack("0.2.0");
    let url = format!("https://hooks.invalid/{TOKEN}");
    // Release 0.2.0 stored the URL of a Slack webhook like that of any other.
    let as_slack = format!(r#""url":"{url}","format":"slack""#);
    let columns = [
        ("objects", "doc"),
        ("rows", "body"),
        ("plans", "body"),
        ("journal", "body"),
        ("object_effects", "outcome"),
    ];
    for (table, column) in columns {
        let sql = format!(
            "UPDATE {table} SET {column} = replace(replace({column}, ?1, ''), ?2, ?3) WHERE instr({column}, ?2) > 0"
        );
        let texts = [r#","format":null"#, r#""url":"https://hooks.invalid/x""#, as_slack.as_str()];
        assert!(release.database().execute(&sql, texts).expect("updated") > 0, "{table}");
    }
    let template = release
        .read("formation.yaml")
        .replace("\"https://hooks.invalid/x\"", &format!("\"{url}\", format: slack"));
    fs::write(release.place.join("formation.yaml"), template).expect("written");
    let data = release.place.join("data");
    assert!(!canary::in_files(&[TOKEN], &data).is_empty());

    assert!(!release.run(&["list-webhooks"]).ok().stdout.contains(TOKEN));
    assert_eq!(canary::in_files(&[TOKEN], &data), [""; 0]);
    release.assert_formation_is_unchanged();
    let created = release.expected("created.json");
    let events = release.run(&["list-formation-events", "--formation-id", text(&created, "id")]).ok();
    assert!(events.stdout.contains("Hook"), "{}", events.stdout);
}
