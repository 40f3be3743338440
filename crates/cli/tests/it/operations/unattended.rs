//! `--yes`: one request plans and starts, so each object is read once.

use crate::common::Home;
use crate::formae::{apply, bucket, forma, names, project};
use axum::http::{StatusCode, Uri};
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Event, FakeCloud};
use formwork_test_server::RouterServer;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};

fn declare(home: &Home, labels: &[&str]) {
    home.write("main.pkl", forma(&labels.iter().map(|label| bucket(label, "size = 1")).collect::<String>()));
}

fn reads(cloud: &FakeCloud) -> usize {
    let log = cloud.snapshot().log;
    log.iter()
        .filter(|line| matches!(line.event, Event::Received { operation: Some(Operation::Read), .. }))
        .count()
}

#[test]
fn each_object_is_read_once_with_and_without_an_agent() {
    let (home, cloud) = project();
    declare(&home, &["one", "two", "three"]);
    apply(&home, &[]).ok();
    let reads_of_apply = |more: &[&str]| {
        let before = reads(&cloud);
        apply(&home, more).ok();
        reads(&cloud) - before
    };
    assert_eq!(reads_of_apply(&[]), 3);
    assert_eq!(reads_of_apply(&["--only", "one"]), 3);
    let _agent = home.agent_with(&[], &[("FORMWORK_SYNC_INTERVAL", "off")]);
    declare(&home, &["one", "two", "three", "four"]);
    assert_eq!(reads_of_apply(&[]), 3);
    assert_eq!(names(&cloud), ["four", "one", "three", "two"]);
}

#[test]
fn the_simulated_plan_is_printed_before_the_progress() {
    let (home, _cloud) = project();
    declare(&home, &["one"]);
    for command in [&["apply", "main.pkl", "--mode", "reconcile"][..], &["destroy", "main.pkl"]] {
        let simulated = home.run(&[command, &["--simulate"]].concat()).ok().stderr;
        let done = home.run(&[command, &["--yes"]].concat()).ok().stderr;
        assert!(simulated.contains("Plan for stack site"), "{simulated}");
        assert!(done.starts_with(&simulated) && done.len() > simulated.len(), "{simulated}\n{done}");
    }
}

#[test]
fn a_refused_apply_still_prints_its_plan() {
    let (home, cloud) = project();
    declare(&home, &["one"]);
    apply(&home, &[]).ok();
    let id = cloud.snapshot().objects.keys().next().expect("one").clone();
    cloud.edit(&id, |properties| drop(properties.insert("size".into(), json!(7))));
    let refused = apply(&home, &[]).exits(3).stderr;
    let (plan, _) = refused.split_once("error[").expect("the error");
    assert!(plan.contains("1 to update"), "{refused}");
}

/// Serves `/commands` as an agent of the first release does: it rejects every query parameter and ignores `--only`.
/// Returns the server and, for each request that it accepted, whether that was a simulation.
fn older_agent() -> (RouterServer, Arc<Mutex<Vec<bool>>>) {
    let accepted = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&accepted);
    let commands = move |uri: Uri, body: String| async move {
        if let Some(query) = uri.query().filter(|query| !["", "source_project="].contains(query)) {
            let meta = json!({ "unknownFields": [query.split('=').next()] });
            let error = json!({ "code": "VALIDATION_FAILED", "message": "Unknown field(s)", "meta": meta });
            return (StatusCode::BAD_REQUEST, json!({ "error": error }).to_string());
        }
        let body: Value = serde_json::from_str(&body).expect("JSON");
        log.lock().expect("no panic").push(body["simulate"] == true);
        let plan = json!({ "plan_hash": "0".repeat(64), "changes": [] });
        (StatusCode::OK, json!({ "changes_required": false, "plan": plan }).to_string())
    };
    let requirements = || async {
        let meta = json!({ "unknownFields": ["approvers"] });
        let error = json!({ "code": "VALIDATION_FAILED", "message": "Unknown field(s)", "meta": meta });
        (StatusCode::BAD_REQUEST, json!({ "error": error }).to_string())
    };
    let router = axum::Router::new()
        .route("/api/v1/commands", axum::routing::post(commands))
        .route("/api/v1/approval-requirements", axum::routing::post(requirements));
    (RouterServer::start(router), accepted)
}

#[test]
fn an_older_agent_applies_but_never_ignores_only() {
    let (mut home, _cloud) = project();
    declare(&home, &["one", "two"]);
    let (agent, accepted) = older_agent();
    home.set("FORMWORK_URL", agent.url());
    let refused = apply(&home, &["--only", "one"]).exits(1).stderr;
    assert!(refused.contains("too old for `--only`"), "{refused}");
    for (flag, shown) in [("--exclude=one", "--exclude"), ("--force=one", "--force=LABEL")] {
        let refused = apply(&home, &[flag]).exits(1).stderr;
        assert!(refused.contains(&format!("too old for `{shown}`")), "{refused}");
    }
    let refused = home.run(&["review", "require", "--stack", "any", "--approvers", "2"]).exits(1).stderr;
    assert!(refused.contains("too old for `--approvers`"), "{refused}");
    assert_eq!(*accepted.lock().expect("no panic"), [true], "it only simulated");
    apply(&home, &[]).ok();
    assert_eq!(*accepted.lock().expect("no panic"), [true, false]);
}
