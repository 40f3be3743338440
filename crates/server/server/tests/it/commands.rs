//! `/commands`: who sees what was asked for, and how it is asked for.

use crate::people::allow;
use crate::world::{World, memories};
use formwork_core_model::Json;
use serde_json::json;

/// A forma that declares a target and nothing at it.
fn forma(project: &str, more: Json) -> Json {
    let target = json!({ "Label": "here", "Namespace": "FAKE", "Config": { "Region": "eu" } });
    let mut body = json!({
        "command": "apply", "project_id": project, "mode": "reconcile",
        "forma": { "Stacks": [{ "Label": "site" }], "Targets": [target] },
    });
    if let (Some(body), Json::Object(more)) = (body.as_object_mut(), more) {
        body.extend(more);
    }
    body
}

/// Applies it, and waits until that is over.
async fn applied(world: &World, project: &str) -> String {
    let begun = world.post("/commands", forma(project, json!({}))).await;
    assert_eq!(begun.status, 202, "{}", begun.text);
    let id = begun.body["command_id"].as_str().expect("an id").to_owned();
    world.control.operations.wait(&id.as_str().into()).await.expect("it ends");
    id
}

#[tokio::test]
async fn an_operation_on_formae_is_asked_for_as_what_it_is_on() {
    let world = World::new().await;
    let project = world.default_project().await;
    let id = applied(&world, &project).await;
    let status = format!("/commands/{id}/status");
    let shown = world.get(&status).await;
    assert_eq!(shown.body["Commands"][0]["State"], "Success", "{}", shown.text);
    let list = format!("/commands/status?project_id={project}");
    for (name, actions, sees, cancels) in [
        ("ada", &["formations:*"][..], false, 404),
        ("bob", &["stacks:ListStacks"], true, 403),
        ("eve", &["stacks:ApplyStack"], true, 202),
        ("mel", &["stacks:DestroyStack"], false, 404),
    ] {
        let person = person(&world, name, actions).await;
        let found = person.get(&status).await;
        assert_eq!(found.status, if sees { 200 } else { 404 }, "{name}: {}", found.text);
        let listed = person.get(&list).await.body["Commands"].as_array().map(Vec::len);
        assert_eq!(listed, Some(usize::from(sees)), "{name}");
        let canceled = person.post(&format!("/operations/{id}/cancel"), json!({})).await;
        assert_eq!(canceled.status, cancels, "{name}: {}", canceled.text);
    }
}

#[tokio::test]
async fn only_somebody_who_may_apply_has_a_terraform_state_read() {
    let world = World::new().await;
    let project = world.default_project().await;
    let body =
        json!({ "project_id": project, "stack": "site", "targets": [], "resources": [], "outputs": {} });
    for (name, action, is_refused) in
        [("ada", "stacks:ListStacks", true), ("eve", "stacks:ApplyStack", false)]
    {
        let answer = person(&world, name, &[action]).await.post("/extract/terraform", body.clone()).await;
        assert_eq!(answer.status == 403, is_refused, "{name}: {}", answer.text);
    }
}

#[tokio::test]
async fn a_refused_read_names_its_action_and_is_audited_once() {
    let world = World::new().await;
    let project = world.default_project().await;
    let refused =
        person(&world, "ada", &["formations:*"]).await.get(&format!("/drift?project_id={project}")).await;
    let denied = json!([{ "action": "stacks:PlanStack", "resource": format!("srn:{project}:stack:*") }]);
    assert_eq!(refused.body["error"]["meta"]["denied_actions"], denied, "{}", refused.text);
    let log = world.get("/audit").await.body;
    let entries = log["data"].as_array().expect("a page").iter();
    let refusals: Vec<_> =
        entries.filter(|entry| entry["allowed"] == false).map(|entry| entry["action"].clone()).collect();
    assert_eq!(refusals, [json!("stacks:PlanStack")]);
}

async fn person(world: &World, name: &str, actions: &[&str]) -> World {
    world.person(name, &[allow(actions, &["*"])]).await.world
}

#[tokio::test]
async fn commands_are_found_by_queries_and_in_their_project_alone() {
    let world = World::new().await;
    let project = world.default_project().await;
    let first = applied(&world, &project).await;
    world.made("/formations", json!({ "name": "s", "template": memories(1) })).await;
    let listed = async |query: &str| {
        let found = world.get(&format!("/commands/status?query={query}")).await;
        assert_eq!(found.status, 200, "{}", found.text);
        let commands = found.body["Commands"].as_array().expect("a list").clone();
        commands
            .iter()
            .map(|command| command["CommandId"].as_str().expect("an id").to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(listed("").await.len(), 2);
    assert_eq!(listed("stack:s").await.len(), 1);
    assert_eq!(listed("id:op_*").await, std::slice::from_ref(&first));
    assert_eq!(listed(&format!("id:{first}%20-id:{first}")).await, Vec::<String>::new());
    assert_eq!(listed("client:me%20command:apply%20status:Success").await.len(), 2);
    let few = world.get("/commands/status?max_results=1").await;
    assert_eq!((few.body["Commands"].as_array().map(Vec::len), &few.body["More"]), (Some(1), &json!(true)));
    let elsewhere = world.made("/projects", json!({ "name": "elsewhere" })).await;
    let found = world.get(&format!("/commands/status?project_id={elsewhere}&query=id:{first}")).await;
    assert_eq!(found.body["Commands"], json!([]), "also by its id");
    for (path, message) in [
        ("/commands/status?query=stat:x", "The query is invalid."),
        ("/commands/status?max_results=201", "`max_results` must be between 0 and 200"),
        ("/commands/status?limit=1", "Unknown field(s): limit"),
    ] {
        let refused = world.get(path).await;
        assert_eq!((refused.outcome(), refused.message()), ((400, "VALIDATION_FAILED"), message), "{path}");
    }
    let both = json!({ "command_id": first, "query": "stack:a" });
    assert_eq!(world.post("/commands/cancel", both).await.outcome(), (400, "VALIDATION_FAILED"));
    for body in [
        json!({}),
        json!({ "query": "stack:s" }),
        json!({ "command_id": first }),
        json!({ "command_id": "op_x" }),
    ] {
        let none = world.post("/commands/cancel", body).await;
        assert_eq!(none.outcome(), (404, "RESOURCE_NOT_FOUND"), "what is over can't be stopped");
    }
}

#[tokio::test]
async fn a_command_is_about_one_thing() {
    let world = World::new().await;
    let project = world.default_project().await;
    for (body, message) in [
        (forma(&project, json!({ "forma": null })), "Apply requires exactly one of `forma` and `plan`"),
        (forma(&project, json!({ "plan": "{}" })), "Apply requires exactly one of `forma` and `plan`"),
        (forma(&project, json!({ "plan_out": true })), "`plan_out` requires `simulate`"),
        (
            forma(&project, json!({ "command": "destroy", "query": "stack:a" })),
            "Destroy requires exactly one of `forma` and `query`",
        ),
        (forma(&project, json!({ "mode": null })), "`mode` is needed: `reconcile` or `patch`"),
        (
            json!({ "command": "apply", "plan": "[]" }),
            "The plan file can't be used: it is not a Formwork plan.",
        ),
        (
            json!({ "command": "apply", "plan": "[".repeat(100_000) }),
            "The plan file can't be used: it is not a Formwork plan.",
        ),
    ] {
        let refused = world.post("/commands", body).await;
        assert_eq!((refused.outcome(), refused.message()), ((400, "VALIDATION_FAILED"), message));
    }
}

#[tokio::test]
async fn a_plan_file_takes_what_applying_takes() {
    let world = World::new().await;
    let project = world.default_project().await;
    let planned =
        world.post("/commands", forma(&project, json!({ "simulate": true, "plan_out": true }))).await;
    let text = planned.body["plan_file"].as_str().expect("a plan").to_owned();
    let apply = |simulate: bool| json!({ "command": "apply", "plan": text, "simulate": simulate });
    let looker = person(&world, "bob", &["stacks:PlanStack"]).await;
    assert_eq!(looker.post("/commands", apply(false)).await.outcome(), (403, "FORBIDDEN"));
    let shown = looker.post("/commands", apply(true)).await;
    assert_eq!(shown.status, 200, "{}", shown.text);
    assert_eq!(shown.body["plan"]["plan_hash"], planned.body["plan"]["plan_hash"]);
    assert_eq!(shown.body["plan"]["changes"], planned.body["plan"]["changes"]);
    let doer = person(&world, "eve", &["stacks:ApplyStack"]).await;
    let begun = doer.post("/commands", apply(false)).await;
    assert_eq!(begun.status, 202, "{}", begun.text);
}

#[tokio::test]
async fn a_command_is_found_however_many_came_after_it() {
    let world = World::new().await;
    for number in 0..130 {
        world.made("/formations", json!({ "name": format!("s{number}"), "template": memories(1) })).await;
    }
    let found = async |query: &str| world.get(&format!("/commands/status?{query}")).await.body;
    let first = found("query=stack:s0").await;
    assert_eq!((first["Commands"].as_array().map(Vec::len), &first["More"]), (Some(1), &json!(false)));
    let all = found("max_results=0").await;
    let stacks: Vec<&str> = all["Commands"]
        .as_array()
        .expect("a list")
        .iter()
        .filter_map(|command| command["Stacks"][0].as_str())
        .collect();
    assert_eq!((stacks.len(), stacks.first(), stacks.last()), (130, Some(&"s129"), Some(&"s0")));
    assert_eq!(found("max_results=129").await["More"], json!(true));
}

#[tokio::test]
async fn a_move_in_the_state_needs_permission_to_apply_both_stacks() {
    let world = World::new().await;
    let project = world.default_project().await;
    let schema = json!({
        "Identifier": "id", "Fields": ["name"], "Hints": {}, "Discoverable": false,
        "Extractable": true, "Portable": false, "Parent": "", "ParentMappings": [],
    });
    let memory = json!({
        "Label": "kb", "Type": "memory", "Stack": "site", "Target": "", "Schema": schema, "Properties": { "name": "kb" },
    });
    let declared = json!({ "forma": { "Stacks": [{ "Label": "site" }], "Resources": [memory] } });
    let begun = world.post("/commands", forma(&project, declared)).await;
    world
        .control
        .operations
        .wait(&begun.body["command_id"].as_str().expect(&begun.text).into())
        .await
        .expect("it ends");

    let body = json!({ "project_id": project, "source": "site/kb", "destination": "data/" });
    for (name, stack, status) in [("bob", "site", 403), ("eve", "data", 403), ("mel", "*", 202)] {
        let stack = format!("srn:{project}:stack:{stack}");
        let others = allow(&["stacks:ListStacks", "memories:*"], &["*"]);
        let caller = world.person(name, &[others, allow(&["stacks:ApplyStack"], &[&stack])]).await.world;
        let reply = caller.post("/state/move", body.clone()).await;
        assert_eq!(reply.status, status, "{name}: {}", reply.text);
    }
}
