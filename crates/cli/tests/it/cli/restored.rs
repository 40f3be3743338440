//! A restore starts nothing by itself, and says what it has paused.

use crate::common::{Home, text, wait_for};
use formwork_store::testing::TestPostgres;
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
    let (original, mut restored) = (Home::new(), Home::new());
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
