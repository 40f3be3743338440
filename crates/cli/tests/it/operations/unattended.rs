//! `--yes`: one request plans and starts, so each object is read once.

use crate::common::Home;
use crate::formae::{apply, bucket, forma, names, project};
use axum::http::Method;
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Event, FakeCloud};
use formwork_test_server::RouterServer;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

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

#[test]
fn an_older_server_is_refused_before_it_gets_a_change() {
    let (mut home, _cloud) = project();
    declare(&home, &["one", "two"]);
    let writes = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&writes);
    let other = move |method: Method| async move {
        counted.fetch_add(usize::from(method != Method::GET), Ordering::Relaxed);
        "[]"
    };
    let health = axum::routing::get(|| async { r#"{"status": "ok", "version": "0.4.0"}"# });
    let server = RouterServer::start(axum::Router::new().route("/api/v1/health", health).fallback(other));
    home.set("FORMWORK_URL", server.url());
    let expected =
        format!("Formwork 0.4.0, which is older than this program's {}", env!("CARGO_PKG_VERSION"));
    for refused in [apply(&home, &["--only", "one"]), home.run(&["review", "require", "--stack", "any"])] {
        let said = refused.exits(1).stderr;
        assert!(said.contains(&expected) && said.contains("upgrade the server"), "{said}");
    }
    assert_eq!(writes.load(Ordering::Relaxed), 0);
}
