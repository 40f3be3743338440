//! `/metrics` after real work, as `promtool` reads it; and the alert rules of the documentation.

use super::{PASSWORD, Server, TOKEN, declare, reject_once, tool};
use crate::common::{Home, canary, text, wait_for};
use crate::planning::reach::World;
use crate::plugins::processes::repository;
use formwork_core_model::OperationErrorCode;
use formwork_rig::has_programs;
use std::fs;

fn scrape(home: &Home, server: &Server, token: &str) -> String {
    let header = format!("Authorization: Bearer {token}");
    let url = format!("{}/metrics", server.url);
    tool(home, "curl", &["-fsS", "-H", &header, &url]).ok().stdout
}

fn value<'a>(metrics: &'a str, series: &str) -> Option<&'a str> {
    metrics.lines().find_map(|line| line.strip_prefix("formwork_")?.strip_prefix(series)?.strip_prefix(' '))
}

#[test]
fn metrics_count_what_happened_and_promtool_accepts_them() {
    if !has_programs(&["curl"]) {
        return;
    }
    let world = World::new();
    let home = &world.home;
    let server = Server::start(home, &[], &[("FORMWORK_SYNC_INTERVAL", "off")]);
    assert_eq!(
        tool(home, "curl", &["-fsS", &format!("{}/ready", server.url)]).ok().json()["status"],
        "ready"
    );
    declare(&world, &["one", "two"]);
    reject_once(&world, "one", OperationErrorCode::Throttling);
    home.run(&["apply", "--yes"]).ok();
    declare(&world, &["one", "two", "three"]);
    reject_once(&world, "three", OperationErrorCode::AccessDenied);
    home.run(&["apply", "--yes"]).exits(1);
    home.run(&["sync"]).ok();

    // The credential of the documentation.
    let document = r#"{"statement": [{"effect": "Allow", "action": ["metrics:GetMetrics"]}]}"#;
    let policy = home.json(&["create-policy", "--name", "metrics", "--document", document]);
    let policies = format!("[{}]", policy["id"]);
    let key = home.json(&["create-api-key", "--name", "prometheus", "--policy-ids", &policies]);
    let mut metrics = String::new();
    wait_for("the operations to leave the process", || {
        metrics = scrape(home, &server, text(&key, "key"));
        value(&metrics, "operations_running") == Some("0")
    });
    for (series, expected) in [
        (r#"operations_total{status="succeeded"}"#, "1"),
        (r#"operations_total{status="failed"}"#, "1"),
        (r#"step_duration_seconds_count{plugin="FAKE",action="create",outcome="succeeded"}"#, "2"),
        (r#"step_duration_seconds_count{plugin="FAKE",action="create",outcome="failed"}"#, "1"),
        (r#"provider_calls_total{plugin="FAKE",call="create",outcome="ok"}"#, "2"),
        (r#"provider_calls_total{plugin="FAKE",call="create",outcome="denied"}"#, "1"),
        (r#"provider_throttled_total{plugin="FAKE"}"#, "1"),
        (r#"drift_checks_total{result="unchanged"}"#, "2"),
        ("resources", "2"),
        ("queue_depth", "0"),
        ("operations_unfinished", "0"),
    ] {
        assert_eq!(value(&metrics, series), Some(expected), "{series} in\n{metrics}");
    }
    assert_eq!(canary::found(&[PASSWORD, TOKEN], metrics.as_bytes()), [""; 0]);

    let page = |path| fs::read_to_string(repository(path)).expect("a page");
    let reference = page("docs/reference/telemetry.md");
    let production = page("docs/how-to/run-in-production.md");
    let names: Vec<&str> =
        metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()).collect();
    for name in &names {
        assert!(reference.contains(&format!("`{name}`")), "{name} is not documented");
    }
    let rules = production.split("```").find_map(|block| block.strip_prefix("yaml\ngroups:")).expect("rules");
    let words = rules.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    for used in words.filter(|word| word.starts_with("formwork_")) {
        assert!(names.contains(&used), "an alert uses {used}, which does not exist");
    }
    if has_programs(&["promtool"]) {
        home.write("metrics.txt", &metrics);
        tool(home, "sh", &["-c", "promtool check metrics < metrics.txt"]).ok();
        home.write("rules.yml", format!("groups:{rules}"));
        tool(home, "promtool", &["check", "rules", "rules.yml"]).ok();
    }
}

#[test]
fn drift_is_counted_from_its_sync_until_it_is_reverted() {
    if !has_programs(&["curl"]) {
        return;
    }
    let home = Home::new();
    home.run(&["init"]).ok();
    let server = Server::start(&home, &[], &[("FORMWORK_SYNC_INTERVAL", "off")]);
    home.run(&["apply", "--yes"]).ok();
    let becomes = |series: &str, expected: &str| {
        wait_for(series, || value(&scrape(&home, &server, &server.token), series) == Some(expected));
    };
    home.write("files/hello.txt", "changed");
    home.run(&["sync"]);
    becomes("resources_drifted", "1");
    becomes(r#"drift_checks_total{result="changed"}"#, "1");
    home.run(&["apply", "--yes", "--force"]).ok();
    becomes("resources_drifted", "0");
}
