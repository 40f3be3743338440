//! A restore starts nothing by itself, and says what it has paused.

use crate::common::{Home, text, wait_for};
use formwork_rig::TestPostgres;
use serde_json::json;
use std::fs;

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {
  new formae.Stack { label = "trial"; policies { new formae.TTLPolicy { ttl = 1.s } } }
  new formae.Target { label = "here"; config = new target.Config { root = "ROOT" } }
  new fs.File { label = "data"; path = "data"; content = "kept" }
}
"#;

/// INV-26.
#[test]
fn a_restored_ttl_waits_for_an_admin_over_restarts() {
    let original = Home::new();
    let mut restored = Home::new();
    let root = original.path().join("root");
    fs::create_dir(&root).expect("created");
    original.run(&["project", "init", ".", "--include", "local"]).ok();
    original.write("main.pkl", FORMA.replace("ROOT", &root.display().to_string()));
    original.run(&["apply", "--yes"]).ok();
    original.run(&["admin", "backup", "ledger.backup"]).ok();

    if let Some(server) = TestPostgres::shared() {
        restored.set("FORMWORK_DATABASE_URL", server.fresh_url());
    }
    let [backup, key] = [original.path().join("ledger.backup"), original.data().join("instance.key")]
        .map(|path| path.display().to_string());
    let said = restored.run(&["admin", "restore", &backup, "--key-file", &key]).ok().stderr;
    let mut shown = said[said.find("warning").expect("a warning")..].to_owned();
    restored.agent().kill();
    let _agent = restored.ticking_agent(&[]);
    restored.wait_for_ticks();
    assert!(root.join("data").exists());
    assert_eq!(restored.json(&["agent", "status"])["paused_since_restore"], 1);
    let log = restored.agent_log();
    shown += log.lines().find(|line| line.contains("paused since")).expect("a notice");
    let listed = restored.json(&["list-paused-automation"]);
    let id = text(&listed["paused"][0], "id");
    crate::golden!("restore_pauses", shown.replace(id, "[id]"));

    let old = fs::read_to_string(original.data().join("admin.token")).expect("a token");
    let resume = ["resume-automation", "--ids", &json!([id]).to_string()];
    restored.run_with(&resume, &[("FORMWORK_TOKEN", old.trim())]).ok();
    wait_for("the stack to end", || !root.join("data").exists());
    assert_eq!(restored.json(&["agent", "status"]).get("paused_since_restore"), None);
}

/// INV-29.
#[test]
fn a_later_backup_keeps_revoked_credentials_revoked() {
    let original = Home::new();
    let restored = Home::new();
    let key = |name: &str| original.json(&["create-api-key", "--name", name]);
    let kept = key("kept");
    let leaked = key("leaked");
    let token = original.json(&["create-token", "--name", "leaked"]);
    let admin = fs::read_to_string(original.data().join("admin.token")).expect("a token");
    original.run(&["admin", "backup", "early.backup"]).ok();
    original.run(&["delete-api-key", text(&leaked, "id")]).ok();
    original.run(&["delete-token", text(&token, "id")]).ok();
    original.run(&["admin", "backup", "late.backup"]).ok();

    let [early, late, key] = [
        original.path().join("early.backup"),
        original.path().join("late.backup"),
        original.data().join("instance.key"),
    ]
    .map(|path| path.display().to_string());
    let restore = |backup: &str, later: &str| {
        restored.run(&["admin", "restore", backup, "--key-file", &key, "--revocations-from", later])
    };
    let refused = restore(&late, &early).exits(1).stderr;
    assert!(refused.contains("not a later one of the same ledger"), "{refused}");
    let said = restore(&early, &late).ok().stderr;
    assert!(
        said.contains("2 users, tokens, API keys and logins stay revoked") && !said.contains("warning"),
        "{said}"
    );
    let _agent = restored.agent();
    for (bearer, code) in
        [(text(&kept, "key"), 0), (admin.trim(), 0), (text(&leaked, "key"), 5), (text(&token, "token"), 5)]
    {
        restored.run_with(&["whoami"], &[("FORMWORK_TOKEN", bearer)]).exits(code);
    }
}

#[test]
fn a_later_backup_names_each_restriction_that_is_lost() {
    let original = Home::new();
    let run = |line: &str| original.run(&line.split(' ').collect::<Vec<_>>()).ok();
    let root = original.path().join("root");
    fs::create_dir(&root).expect("created");
    let forma = FORMA.replace("ROOT", &root.display().to_string()).replace("1.s", "1.d");
    run("project init . --include local");
    original.write("main.pkl", &forma);
    run("apply --yes");
    run("admin backup early");
    original.write("main.pkl", forma.replace("\"kept\"", "\"kept\"; formwork { protect = true }"));
    run("apply --yes");
    run("review require --stack trial --approvers 2 --covers objects");
    run("admin backup lenient");
    // This stores the requirement as release 0.4.0 did.
    run("review require --stack trial --forbid-own-updates");
    original
        .write("freeze.pkl", "amends \"@formae/rule.pkl\"\ndescription = \"No.\"\ncheck = (_) -> \"no\"\n");
    run("rules add freeze.pkl");
    run("admin backup late");

    let [early, late] = ["early", "late"].map(|name| original.path().join(name).display().to_string());
    let key = original.data().join("instance.key").display().to_string();
    let restore = |backup: &str| {
        Home::new()
            .run(&["admin", "restore", backup, "--key-file", &key, "--revocations-from", &late])
            .ok()
            .stderr
    };
    let said = restore(&early);
    for lost in [
        "review require --stack trial --approvers 2 --covers objects --forbid-own-updates",
        "the rule `freeze`",
        "`protect` on `trial/data`",
    ] {
        assert!(said.contains(lost), "{said}");
    }
    let said = restore(&original.path().join("lenient").display().to_string());
    assert!(said.contains("--forbid-own-updates"), "{said}");
    assert!(!restore(&late).contains("are lost"));
}
