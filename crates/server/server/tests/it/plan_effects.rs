//! A plan describes itself, in the same way when it is new, in the history and in a review.

use crate::world::{World, memories};
use formwork_api::view;
use formwork_store::{DomainTx, ObjectChange, Store as _};
use serde_json::{Value, json};

fn memory(name: &str) -> Value {
    json!({ "type": "memory", "properties": { "name": name } })
}

fn with(mut resource: Value, key: &str, value: &str) -> Value {
    resource[key] = value.into();
    resource
}

fn entry(source_type: &str) -> Value {
    let properties = json!({ "memory_id": { "ref": "Same" }, "content": "c", "source_type": source_type });
    json!({ "type": "memory_entry", "properties": properties })
}

fn follower() -> Value {
    json!({ "type": "memory", "properties": { "name": "follower", "description": { "ref": "Replaced" } } })
}

fn changes(plan: &Value) -> &[Value] {
    plan["changes"].as_array().unwrap_or_else(|| panic!("{plan}"))
}

/// One line for each change, as a client reads it, in the order of the labels.
fn described(plan: &Value) -> Vec<String> {
    let plan: view::Plan = view::decode(plan).expect("a plan");
    let line = |change: &view::Change| {
        let effect = &change.effect;
        format!(
            "{}: {}{}{} {}",
            change.logical_id,
            effect.shown_action.as_str(),
            if effect.destroys { ", destroys" } else { "" },
            effect.new_deletion_policy.as_ref().map_or_default(|policy| format!(", to {policy}")),
            json!(change.cause.iter().map(|link| link.kind).collect::<Vec<_>>()),
        )
    };
    let mut lines: Vec<String> = plan.changes.iter().map(line).collect();
    lines.sort();
    lines
}

/// A plan without the members that describe its changes, each of which must have them.
fn without_effects(plan: &Value) -> Value {
    let mut plan = plan.clone();
    for change in plan["changes"].as_array_mut().expect("changes").iter_mut().filter_map(Value::as_object_mut)
    {
        assert!(change.shift_remove("shown_action").and(change.shift_remove("destroys")).is_some());
        change.shift_remove("new_deletion_policy");
        for link in change.get_mut("cause").and_then(Value::as_array_mut).into_iter().flatten() {
            assert!(link.as_object_mut().and_then(|link| link.shift_remove("kind")).is_some());
        }
    }
    plan
}

#[tokio::test]
async fn a_change_has_one_description_in_a_preview_and_in_the_history() {
    let world = World::new().await;
    let first = json!({ "resources": {
        "Same": memory("same"),
        "Updated": memory("old"),
        "Drifted": memory("drifted"),
        "Recorded": memory("recorded"),
        "Unprotected": with(memory("unprotected"), "deletion_policy", "protect"),
        "Replaced": entry("manual"),
        "Follower": follower(),
        "Deleted": memory("deleted"),
        "Forgotten": with(memory("forgotten"), "deletion_policy", "retain"),
    } });
    let formation = world.deployed(&first).await;
    let path = format!("/formations/{formation}");
    let rows = world.get(&path).await.body["resources"].take();
    let id_of = |label: &str| {
        let row = rows.as_array().expect("rows").iter().find(|row| row["logical_id"] == label);
        row.expect("a row")["physical_resource_id"].as_str().expect("an id").to_owned()
    };
    for (label, name) in [("Drifted", "by hand"), ("Recorded", "absorbed")] {
        let edited =
            world.send("PUT", &format!("/memories/{}", id_of(label)), Some(&json!({ "name": name }))).await;
        assert_eq!(edited.status, 200, "{}", edited.text);
    }
    let adopted = world.made("/memories", json!({ "name": "adopted" })).await;
    let overwritten = world.made("/memories", json!({ "name": "precious" })).await;
    let second = json!({ "resources": {
        "Same": memory("same"),
        "Updated": memory("new"),
        "Drifted": memory("drifted"),
        "Recorded": memory("absorbed"),
        "Unprotected": memory("unprotected"),
        "Replaced": entry("agent"),
        "Follower": follower(),
        "Created": memory("created"),
        "Adopted": with(memory("adopted"), "import", &adopted),
        "Overwritten": with(memory("overwritten"), "import", &overwritten),
    } });
    let expected = [
        r#"Adopted: adopt ["other"]"#,
        r#"Created: create ["new"]"#,
        r#"Deleted: delete, destroys ["other"]"#,
        r#"Drifted: update ["drift"]"#,
        r#"Follower: update ["reference","upstream","upstream"]"#,
        r#"Forgotten: forget, destroys ["other","other"]"#,
        r#"Overwritten: overwrite, destroys ["other","property"]"#,
        r#"Recorded: record ["other"]"#,
        r#"Replaced: replace, destroys ["replacement","property"]"#,
        "Same: no-op []",
        r#"Unprotected: update, to delete ["setting"]"#,
        r#"Updated: update ["property"]"#,
    ];
    let preview =
        world.post("/formations/plan", json!({ "formation_id": formation, "template": second })).await.body;
    assert_eq!(described(&preview), expected);
    let mut stored = without_effects(&preview);
    formwork_api::stored_plans::complete(&mut stored);
    assert_eq!(described(&stored), expected);

    assert_eq!(world.redeploy(&formation, &second).await["status"], "active");
    let operation = world.get("/overview").await.body["stacks"][0]["last_operation"]["id"].take();
    let past =
        world.get(&format!("/commands/{}/plan", operation.as_str().expect("an id"))).await.body["plan"]
            .take();
    assert_eq!(described(&past), expected);
    for label in ["Updated", "Replaced", "Deleted"] {
        let change = changes(&past).iter().find(|change| change["logical_id"] == label).expect("a change");
        assert_eq!(change["physical_resource_id"], id_of(label), "{label}");
    }
}

#[tokio::test]
async fn the_plan_of_an_older_review_is_completed() {
    let world = World::new().await;
    let formation = world.deployed(&memories(2)).await;
    assert_eq!(world.post("/approval-requirements", json!({ "stack": "s" })).await.status, 204);
    let submitted = world.post("/reviews", json!({ "delete_formation": formation })).await;
    assert_eq!(submitted.status, 201, "{}", submitted.text);
    let answer = &submitted.body["answer"];
    assert_eq!(described(&answer["plan"])[0], r#"M0: delete, destroys ["other"]"#);

    let id = format!("{}_plan", submitted.id());
    let job = move |tx: &mut dyn DomainTx| {
        let mut doc = tx.get(&id)?.expect("the review's plan").doc;
        doc["plan"] = without_effects(&doc["plan"]);
        tx.update(ObjectChange {
            id: id.clone(),
            expected_version: None,
            doc,
            keys: Vec::new(),
            links: Vec::new(),
        })?;
        Ok(Value::Null)
    };
    world.store.domain(None, None, Box::new(job)).await.expect("changed");
    assert_eq!(world.get(&format!("/reviews/{}", submitted.id())).await.body["answer"], *answer);
}

const AS_STACK: &str = "/formations/plan?strict=true&as_stack=site";

#[tokio::test]
async fn a_formation_as_a_stack_lists_the_drift_that_it_overwrites() {
    let world = World::new().await;
    let formation = world.deployed(&json!({ "resources": { "A": memory("a"), "B": memory("b") } })).await;
    let rows = world.get(&format!("/formations/{formation}")).await.body["resources"].take();
    let row = rows.as_array().expect("rows").iter().find(|row| row["logical_id"] == "A");
    let id = row.expect("a row")["physical_resource_id"].as_str().expect("an id");
    let edited = world.send("PUT", &format!("/memories/{id}"), Some(&json!({ "name": "by hand" }))).await;
    assert_eq!(edited.status, 200, "{}", edited.text);

    let answer = world.post(AS_STACK, json!({ "formation_id": formation })).await.body;
    let drifted = json!({ "logical_id": "A", "resource_type": "memory", "physical_resource_id": id, "status": "changed" });
    assert_eq!((&answer["changes_required"], &answer["drift"]), (&json!(true), &json!([drifted])));
    assert_eq!(changes(&answer["plan"]).len(), 2);
    for change in changes(&answer["plan"]) {
        assert_eq!(change["stack"], "site");
        assert_eq!(change["overwrites_drift"].as_bool(), (change["logical_id"] == "A").then_some(true));
    }
}

#[tokio::test]
async fn a_formation_as_a_stack_lists_the_drift_that_it_deletes() {
    let world = World::new().await;
    let resources = json!({ "A": memory("a"), "B": memory("b"), "C": memory("c") });
    let formation = world.deployed(&json!({ "resources": resources })).await;
    let rows = world.get(&format!("/formations/{formation}")).await.body["resources"].take();
    let row = rows.as_array().expect("rows").iter().find(|row| row["logical_id"] == "A");
    let id = row.expect("a row")["physical_resource_id"].as_str().expect("an id");
    let edited = world.send("PUT", &format!("/memories/{id}"), Some(&json!({ "name": "by hand" }))).await;
    assert_eq!(edited.status, 200, "{}", edited.text);

    let body = json!({ "formation_id": formation, "template": { "resources": { "C": memory("c") } } });
    let answer = world.post(AS_STACK, body).await.body;
    let drifted = json!({ "logical_id": "A", "resource_type": "memory", "physical_resource_id": id, "status": "changed" });
    assert_eq!(answer["drift"], json!([drifted]));
}

#[tokio::test]
async fn a_formation_as_a_stack_lists_the_changes_that_have_no_step() {
    let world = World::new().await;
    let template = |outputs: Value| {
        let parameters = json!({ "Tier": { "type": "string", "default": "small" } });
        json!({ "parameters": parameters, "resources": { "A": memory("a") }, "outputs": outputs })
    };
    let formation = world.deployed(&template(json!({ "tier": { "param": "Tier" }, "old": "x" }))).await;
    let unchanged = world.post(AS_STACK, json!({ "formation_id": formation })).await.body;
    assert_eq!(unchanged["changes_required"], false, "{unchanged}");

    let body = json!({
        "formation_id": formation,
        "template": template(json!({ "tier": { "param": "Tier" }, "new": "y" })),
        "parameters": { "Tier": "large" },
    });
    let answer = world.post(AS_STACK, body.clone()).await.body;
    let settings = json!([
        { "kind": "output", "stack": "site", "name": "new", "after": "y" },
        { "kind": "output", "stack": "site", "name": "old", "before": "x" },
        { "kind": "parameter", "stack": "site", "name": "Tier", "before": "small", "after": "large" },
    ]);
    assert_eq!((&answer["changes_required"], &answer["plan"]["settings"]), (&json!(true), &settings));
    let plain = world.post("/formations/plan", body).await;
    assert_eq!((plain.status, plain.body.get("settings")), (200, None), "{}", plain.text);

    let path = "/formations/plan?destroy=true&as_stack=site";
    let deletion = world.post(path, json!({ "formation_id": formation })).await.body;
    assert_eq!(deletion["plan"]["settings"][0]["effect"], "deletes the formation and its outputs");
}
