//! How each edge kind affects the order of a plan (INV-6).

use crate::common;

use common::Request;
use common::notation::Written;
use formwork_core_model::{ErrorCode, Json, Plan, StepId};
use formwork_planner::PlanOutput;
use serde_json::json;

fn request(written: Json) -> Request {
    let written: Written = serde_json::from_value(written).expect("the notation of this test is sound");
    written.request()
}

fn plan(written: Json) -> Plan {
    match request(written).plan() {
        Ok(planning) => planning.plan,
        Err(found) => panic!("a sound request has a plan: {found:?}"),
    }
}

fn summary(plan: &Plan) -> Vec<String> {
    plan.steps.iter().map(|step| format!("{} {}", step.action.name(), step.label)).collect()
}

/// The step that `what` describes, by action and label.
fn find(plan: &Plan, what: &str) -> StepId {
    let at = summary(plan).iter().position(|step| step == what);
    StepId(
        u32::try_from(at.unwrap_or_else(|| panic!("`{what}` is planned: {:?}", summary(plan))))
            .expect("small"),
    )
}

/// Whether `step` waits for `on`: directly, through other steps, or by its wave.
fn waits(plan: &Plan, step: StepId, on: StepId) -> bool {
    let later = &plan.steps[step.index()];
    let earlier = &plan.steps[on.index()];
    let by_wave = later.stack == earlier.stack && earlier.wave < later.wave;
    by_wave || later.after_steps.iter().any(|next| *next == on || waits(plan, *next, on))
}

#[track_caller]
fn assert_order(plan: &Plan, first: &str, then: &str) {
    let first = find(plan, first);
    let then = find(plan, then);
    assert!(waits(plan, then, first) && !waits(plan, first, then), "{:?}", plan.steps);
}

/// A plan that deletes both `user` and `doc`, which `user` refers to in one of its properties.
fn both_go(properties: &Json) -> Plan {
    plan(json!({"about": "", "kind": "update", "ownership": "full", "rows": [
        {"label": "doc", "native_id": "doc-1", "sent": {"name": "d"}},
        {"label": "user", "type": "user", "native_id": "user-1", "sent": properties, "references": ["doc"]},
    ]}))
}

#[test]
fn what_refers_to_another_is_deleted_first() {
    assert_order(&both_go(&json!({"on": {"$resolved": ["doc", "doc-1"]}})), "delete user", "delete doc");
}

#[test]
fn the_cleanup_of_an_adopted_object_waits_for_what_names_it() {
    let plan = plan(json!({"about": "", "kind": "update", "ownership": "full",
        "resources": [{"label": "net", "type": "custom", "import": "net-9", "properties": {"name": "new"}}],
        "rows": [
            {"label": "net", "type": "custom", "status": "deleted"},
            {"label": "app", "native_id": "app-1", "sent": {"value": "net-9"}, "references": ["net"]},
        ],
        "importable": {"net-9": {"name": "old"}},
    }));
    let cleanup = &plan.steps[find(&plan, "cleanup net").index()];
    assert!(cleanup.after_steps.contains(&find(&plan, "delete app")), "{:?}", plan.steps);
}

#[test]
fn what_is_reached_through_another_is_deleted_after_it() {
    for properties in [
        json!({"through": {"$resolved": ["doc", "doc-1"]}}),
        json!({"through": [{"deep": {"$resolved": ["doc", "doc-1"]}}]}),
        json!({"through": {"$resolved": ["its_old_name", "doc-1"]}}),
        json!({"spec": [{"through": {"at": {"$resolved": ["doc.name", "d"]}}}]}),
    ] {
        assert_order(&both_go(&properties), "delete doc", "delete user");
    }
}

#[test]
fn a_plain_reference_beside_it_counts_more() {
    let both = json!({"through": {"$resolved": ["doc", "doc-1"]}, "on": {"$resolved": ["doc", "doc-1"]}});
    assert_order(&both_go(&both), "delete user", "delete doc");
}

#[test]
fn what_is_reached_through_another_is_created_after_it() {
    let found = plan(json!({"about": "", "kind": "update", "resources": [
        {"label": "user", "type": "user", "properties": {"through": {"$ref": "doc"}}},
        {"label": "doc", "properties": {"name": "d"}},
    ]}));
    assert_order(&found, "create doc", "create user");
}

/// A user with a runtime dependency on a document, and children of that document and of another.
fn running(kind: &str, of: &Json) -> Plan {
    plan(json!({"about": "", "kind": kind, "resources": [
        {"label": "user", "type": "user", "properties": {"with": {"$ref": "doc"}}},
        {"label": "doc", "properties": {"name": "d"}},
        {"label": "other", "properties": {"name": "o"}},
        {"label": "mine", "type": "part", "properties": {"of": of}},
        {"label": "theirs", "type": "part", "properties": {"of": {"$ref": "other.name"}}},
    ]}))
}

#[test]
fn a_runtime_dependency_waits_for_the_parts_of_what_it_uses() {
    for of in [json!({"$ref": "doc.name"}), json!("d")] {
        let found = running("update", &of);
        assert_order(&found, "create doc", "create user");
        assert_order(&found, "create mine", "create user");
        assert!(!waits(&found, find(&found, "create user"), find(&found, "create theirs")));
    }
    let found = running("update", &json!("else"));
    assert!(!waits(&found, find(&found, "create user"), find(&found, "create mine")));
}

#[test]
fn parts_of_the_same_third_one_are_siblings() {
    let found = plan(json!({"about": "", "kind": "update", "resources": [
        {"label": "user", "type": "user", "properties": {"with": {"$ref": "doc"}}},
        {"label": "doc", "properties": {"name": {"$ref": "third.name"}}},
        {"label": "third", "type": "cut", "properties": {"name": "t"}},
        {"label": "mine", "type": "part", "properties": {"of": {"$ref": "third.name"}}},
    ]}));
    assert_order(&found, "create mine", "create user");
}

#[test]
fn a_runtime_dependency_goes_before_what_it_uses_and_its_parts() {
    let created = running("update", &json!({"$ref": "doc.name"}));
    let user = &created.steps[find(&created, "create user").index()];
    assert_eq!(user.references.len(), 2, "the ledger keeps what it waits for: {:?}", user.references);
    let found = plan(json!({"about": "", "kind": "delete", "rows": [
        {"label": "doc", "native_id": "doc-1", "sent": {"name": "d"}},
        {"label": "user", "type": "user", "native_id": "user-1",
            "sent": {"with": {"$resolved": ["doc", "doc-1"]}}, "references": ["doc", "mine"]},
        {"label": "mine", "type": "part", "native_id": "mine-1",
            "sent": {"of": {"$resolved": ["doc.name", "d"]}}, "references": ["doc"]},
    ]}));
    assert_order(&found, "delete user", "delete mine");
    assert_order(&found, "delete mine", "delete doc");
}

/// An update that drops a reference runs before the referenced resource is deleted.
#[test]
fn an_update_that_lets_go_comes_before_the_deletion() {
    let found = plan(json!({"about": "", "kind": "update", "ownership": "full",
        "resources": [{"label": "user", "type": "user", "properties": {"name": "u"}}],
        "rows": [
            {"label": "user", "type": "user", "native_id": "user-1",
                "sent": {"name": "u", "on": {"$resolved": ["doc", "doc-1"]}}, "references": ["doc"]},
            {"label": "doc", "native_id": "doc-1", "sent": {"name": "d"}},
        ],
    }));
    assert_order(&found, "update user", "delete doc");
}

#[test]
fn dependents_of_a_replaced_resource_follow_transitively() {
    let found = plan(json!({"about": "", "kind": "update", "ownership": "full",
        "resources": [
            {"label": "a", "properties": {"fixed": 2, "must": 1}},
            {"label": "b", "properties": {"fixed": {"$ref": "a"}, "must": 1}},
            {"label": "c", "properties": {"value": {"$ref": "b"}, "must": 1}},
        ],
        "rows": [
            {"label": "a", "native_id": "a-1", "sent": {"fixed": 1, "must": 1}},
            {"label": "b", "native_id": "b-1", "sent": {"fixed": {"$resolved": ["a", "a-1"]}, "must": 1},
                "references": ["a"]},
            {"label": "c", "native_id": "c-1", "sent": {"value": {"$resolved": ["b", "b-1"]}, "must": 1},
                "references": ["b"]},
        ],
    }));
    assert_order(&found, "replace a", "replace b");
    assert_order(&found, "replace b", "update c");
    assert_order(&found, "update c", "cleanup b");
    assert_order(&found, "cleanup b", "cleanup a");
}

/// Replaces `whole` in the given order, while its child `gone` is no longer declared. Takes extra resources
/// and rows.
fn replacing(order: &str, resources: &[Json], rows: &[Json]) -> PlanOutput {
    let declared = [json!({"label": "whole", "order": order, "properties": {"fixed": 2, "must": 1}})];
    let there = [
        json!({"label": "whole", "native_id": "whole-1", "sent": {"fixed": 1, "must": 1}}),
        naming("gone", "part", "of", "whole"),
    ];
    let resources = [&declared, resources].concat();
    let rows = [&there, rows].concat();
    let written =
        json!({"about": "", "kind": "update", "ownership": "full", "resources": resources, "rows": rows});
    let planning = request(written).plan().expect("a sound request has a plan");
    assert_eq!(formwork_planner::check(&planning.plan), Ok(()));
    planning
}

/// A row whose one property is the id of another.
fn naming(label: &str, type_name: &str, property: &str, other: &str) -> Json {
    json!({"label": label, "type": type_name, "native_id": format!("{label}-1"), "references": [other],
        "sent": {property: {"$resolved": [other, format!("{other}-1")]}}})
}

#[test]
fn an_update_that_lets_go_comes_before_a_deletion_that_goes_ahead() {
    for used in ["gone", "whole"] {
        let user = json!({"label": "user", "type": "user", "properties": {"name": "u"}});
        let found = replacing("deleteFirst", &[user], &[naming("user", "user", "on", used)]).plan;
        assert_order(&found, "update user", &format!("delete {used}"));
        assert_order(&found, "delete gone", "delete whole");
    }
}

#[test]
fn a_part_goes_before_its_whole_although_its_user_can_only_let_go_later() {
    let user = json!({"label": "user", "type": "user", "properties": {"on": {"$ref": "whole"}}});
    let found = replacing("deleteFirst", &[user], &[naming("user", "user", "on", "gone")]);
    assert_order(&found.plan, "delete gone", "delete whole");
    assert_order(&found.plan, "replace whole", "update user");
    assert_eq!(found.warnings.iter().count(), 0);
}

#[test]
fn nothing_goes_early_for_a_deletion_that_may_never_come() {
    let found = replacing("createFirst", &[json!({"label": "new", "properties": {"must": 1}})], &[]).plan;
    assert_order(&found, "create new", "delete gone");
}

#[test]
fn what_takes_another_id_does_not_give_way_to_what_is_there() {
    let found = plan(json!({"about": "", "kind": "update",
        "resources": [{"label": "a", "type": "chosen", "order": "createFirst", "properties": {"fixed": "new", "must": 1}}],
        "rows": [{"label": "a", "type": "chosen", "native_id": "old", "sent": {"fixed": "old", "must": 1}}],
    }));
    assert_eq!(summary(&found), ["replace a", "cleanup a"]);
}

#[test]
fn what_is_deep_within_the_whole_that_it_awaits_cannot_come_first() {
    let moved = json!({"label": "moved", "type": "part", "order": "createFirst", "properties": {"fixed": 2, "name": {"$ref": "whole"}}});
    let found = replacing("deleteFirst", &[moved], &[naming("moved", "part", "of", "gone")]);
    assert_order(&found.plan, "delete moved", "delete gone");
    assert_order(&found.plan, "delete gone", "delete whole");
    assert_eq!(found.warnings.iter().count(), 0);
}

#[test]
fn a_part_that_cannot_go_first_is_told_and_costs_the_others_nothing() {
    let stuck = json!({"label": "stuck", "type": "part", "properties": {"fixed": 2, "of": "other", "name": {"$ref": "whole"}}});
    let rows = [naming("stuck", "part", "of", "whole"), naming("inner", "user", "on", "gone")];
    let found = replacing("deleteFirst", &[stuck], &rows);
    assert_order(&found.plan, "delete inner", "delete gone");
    assert_order(&found.plan, "delete gone", "delete whole");
    let told: Vec<_> =
        found.warnings.iter().map(|warning| (warning.code, warning.path.to_string())).collect();
    assert_eq!(told, [(ErrorCode::BlockedDeletion, "resources.stuck".to_owned())]);
}

#[test]
fn a_long_chain_goes_ahead_from_its_end() {
    let label = |at: usize| if at == 0 { "gone".to_owned() } else { format!("link{at}") };
    let rows: Vec<Json> = (1..=10_000).map(|at| naming(&label(at), "user", "on", &label(at - 1))).collect();
    let links = (0..=10_000).rev().map(|at| format!("delete {}", label(at)));
    let expected: Vec<String> = links.chain(["delete whole".into(), "replace whole".into()]).collect();
    assert_eq!(summary(&replacing("deleteFirst", &[], &rows).plan), expected);
}
