//! The order of tiers, and how it gives way to references.

use crate::common::notation::Written;
use formwork_core_model::{Json, Step};
use serde_json::json;

/// Each step of the plan, with the steps that it waits for directly.
fn waits(mut written: Json) -> Vec<String> {
    written["about"] = "".into();
    let written: Written = serde_json::from_value(written).expect("the notation is sound");
    let plan = written.request().plan().expect("it can be planned").plan;
    let name = |step: &Step| format!("{} {}", step.action.name(), step.label);
    let line = |step: &Step| {
        let mut after: Vec<String> =
            step.after_steps.iter().map(|on| name(&plan.steps[on.index()])).collect();
        after.sort();
        format!("{} < {}", name(step), after.join(", ")).trim_end_matches([' ', '<']).to_owned()
    };
    plan.steps.iter().map(line).collect()
}

fn resource(label: &str, tier: &str, depends_on: &[&str]) -> Json {
    json!({"label": label, "properties": {"tier": tier}, "depends_on": depends_on})
}

fn row(label: &str, tier: &str, references: &[&str]) -> Json {
    json!({"label": label, "native_id": label, "sent": {"tier": tier}, "references": references})
}

#[test]
fn a_write_waits_for_the_awaited_lower_tiers() {
    let resources = [resource("box", "5!", &[]), resource("app", "3!", &[]), resource("role", "1", &[])];
    assert_eq!(
        waits(json!({"kind": "update", "resources": resources})),
        ["create role", "create box < create role", "create app < create role"]
    );
}

#[test]
fn an_awaited_write_follows_all_lower_tiers_that_can_be_sent_without_it() {
    let resources = [
        resource("webhook", "5", &[]),
        resource("app", "3!", &[]),
        resource("service", "4!", &[]),
        resource("check", "3!", &["app"]),
    ];
    let found = waits(json!({"kind": "update", "resources": resources}));
    for line in ["create webhook < create app, create service", "create service"] {
        assert!(found.contains(&line.to_owned()), "{found:?}");
    }
}

#[test]
fn an_object_that_needs_a_later_one_holds_up_nothing() {
    let resources = [
        resource("balancer", "4!", &[]),
        resource("address", "2", &["balancer"]),
        resource("app", "3!", &[]),
    ];
    let found = waits(json!({"kind": "update", "resources": resources}));
    assert!(found.contains(&"create app".to_owned()), "{found:?}");
}

#[test]
fn a_replacement_deletes_only_once_the_lower_tiers_are_written() {
    let found = waits(json!({
        "kind": "update",
        "rows": [{"label": "job", "type": "cut", "native_id": "j", "sent": {"tier": "3!", "fixed": 1}}],
        "resources": [{"label": "job", "type": "cut", "properties": {"tier": "3!", "fixed": 2}}, resource("role", "1", &[])],
    }));
    assert_eq!(found, ["create role", "delete job < create role", "replace job < delete job"]);
}

#[test]
fn deletes_go_from_the_highest_tier_down_unless_a_reference_says_otherwise() {
    let rows = [
        row("box", "5!", &[]),
        row("operator", "3!", &[]),
        row("user", "3!", &["box"]),
        row("role", "1", &[]),
    ];
    for kind in ["update", "delete"] {
        assert_eq!(
            waits(json!({"kind": kind, "rows": rows})),
            [
                "delete user",
                "delete box < delete user",
                "delete operator < delete box",
                "delete role < delete box, delete operator, delete user",
            ]
        );
    }
}
