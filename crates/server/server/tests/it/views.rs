//! What the server really sends can be read as the types that the command line reads it as.
//!
//! A view has a default for most members, so each test checks values, not only that decoding succeeds.

use crate::world::{Reply, World, failing, memories};
use formwork_api::view::{
    self, DriftReport, FileDownload, FormaResult, FormationOutputs, Outcome, Plan, SyncReport,
};
use formwork_api::{CommandStatuses, ErrorBody, FormaResource, FormaStack, Page, StateEntry, Validation};
use formwork_core_model::Json;
use serde::de::DeserializeOwned;
use serde_json::json;

fn read<T: DeserializeOwned>(Reply { body, text, .. }: Reply) -> T {
    view::decode(&body).unwrap_or_else(|error| panic!("{error:?}: {text}"))
}

/// A command on the stack `stack`, which has one memory, labelled like it.
fn command(verb: &str, stack: &str, description: &Json) -> Json {
    const MEMORY: &str = "Formwork::Platform::memory";
    let properties = json!({ "name": stack, "description": description });
    let schema = json!({
        "Identifier": "id", "Fields": ["name", "description"], "Hints": {}, "Discoverable": false,
        "Extractable": true, "Portable": false, "Parent": "", "ParentMappings": [],
    });
    let mut command = json!({ "command": verb, "forma": {
        "Stacks": [{ "Label": stack, "Description": "A stack" }],
        "Schemas": { MEMORY: schema },
        "Resources": [{ "Label": stack, "Type": MEMORY, "Stack": stack, "Target": "", "Properties": properties }],
    } });
    if verb == "apply" {
        command["mode"] = json!("reconcile");
    }
    command
}

async fn apply(world: &World, stack: &str, description: &Json) -> FormaResult {
    let result: FormaResult = read(world.post("/commands", command("apply", stack, description)).await);
    let id = result.command_id.as_deref().expect("a command was started");
    world.control.operations.wait(&id.into()).await.expect("it ends");
    result
}

#[tokio::test]
async fn an_apply_its_command_and_the_inventory_are_read() {
    let world = World::new().await;
    let result = apply(&world, "site", &json!("first")).await;
    let change = &result.plan.changes[0];
    assert!(result.changes_required && result.plan.plan_hash.is_some());
    assert_eq!((change.stack.as_deref(), change.action.as_str()), (Some("site"), "create"));

    let id = result.command_id.expect("an id");
    let CommandStatuses { commands, .. } = read(world.get(&format!("/commands/{id}/status")).await);
    assert_eq!(commands[0].state, "Success");
    assert_eq!(commands[0].resource_updates.as_ref().map(Vec::len), Some(1));
    assert_eq!(read::<Outcome>(world.get(&format!("/operations/{id}")).await).status, "succeeded");
    assert_eq!(read::<Vec<FormaStack>>(world.get("/stacks").await)[0].resources, 1);
    assert!(read::<Vec<FormaResource>>(world.get("/resources").await)[0].native_id.is_some());
    assert_eq!(read::<Vec<StateEntry>>(world.get("/state").await)[0].status, "created");

    let mut update = command("apply", "site", &json!("second"));
    update["simulate"] = json!(true);
    update["plan_out"] = json!(true);
    update["forma"]["Stacks"][0]["Description"] = json!("Another");
    let FormaResult { plan, plan_file, .. } = read(world.post("/commands", update).await);
    assert!(plan_file.is_some());
    assert_eq!(plan.settings[0].kind, "description");
    assert_eq!(
        plan.changes[0].details.properties.as_ref().expect("properties")[0].after,
        Some(json!("second"))
    );
}

#[tokio::test]
async fn every_report_of_drift_is_read() {
    let world = World::new().await;
    apply(&world, "site", &json!("first")).await;
    let resources: Vec<FormaResource> = read(world.get("/resources").await);
    let path = format!("/memories/{}", resources[0].native_id.as_deref().expect("an id"));
    world.send("PUT", &path, Some(&json!({ "description": "by hand" }))).await;

    let mut simulate = command("apply", "site", &json!("first"));
    simulate["simulate"] = json!(true);
    let planned: FormaResult = read(world.post("/commands", simulate).await);
    let stack: DriftReport = read(world.get("/stacks/site/drift").await);
    let project: DriftReport = read(world.get("/drift").await);
    let synced: SyncReport = read(world.post("/admin/synchronize", json!({})).await);
    assert!(stack.drifted && project.drifted && synced.drifted);
    assert_eq!((stack.stack.as_deref(), stack.checked, synced.changed), (Some("site"), 1, 1));
    let stacks = project.stacks.expect("a project has stacks");
    for resource in
        [&planned.drift[0], &stack.resources[0], &stacks[0].resources[0], &synced.resources[0].drift]
    {
        assert_eq!((resource.status.as_str(), &resource.changes[0].is), ("changed", &Some(json!("by hand"))));
    }
}

#[tokio::test]
async fn the_inventory_follows_each_sync() {
    let world = World::new().await;
    apply(&world, "site", &json!("first")).await;
    let resources: Vec<FormaResource> = read(world.get("/resources").await);
    let path = format!("/memories/{}", resources[0].native_id.as_deref().expect("an id"));
    for (live, expected) in [("by hand", json!("by hand")), ("first", Json::Null)] {
        world.send("PUT", &path, Some(&json!({ "description": live }))).await;
        world.post("/admin/synchronize", json!({})).await;
        let listed = world.get("/resources").await.body;
        assert_eq!(listed[0]["Drift"]["changes"][0]["is"], expected, "{listed}");
        assert_eq!(listed[0]["Properties"]["description"], "first");
        assert!(listed[0]["ReadAt"].is_string(), "{listed}");
        assert!(!world.get("/resources/summary").await.text.contains("by hand"));
    }
}

#[tokio::test]
async fn the_plan_outcome_and_outputs_of_a_formation_are_read() {
    let world = World::new().await;
    let mut template = memories(1);
    template["outputs"] = json!({ "greeting": "hello" });
    let plan: Plan = read(world.post("/formations/plan", json!({ "template": template })).await);
    assert_eq!(plan.changes[0].diff.as_ref().expect("a diff").desired["name"], "m0");
    let id = world.deployed(&template).await;
    let report: DriftReport = read(world.get(&format!("/formations/{id}/drift")).await);
    assert_eq!((report.formation_id, report.checked), (Some(id), 1));
    let page: Page<FormationOutputs> = read(world.get("/formations").await);
    assert_eq!(page.data[0].outputs.as_ref().expect("outputs")["greeting"], "hello");

    let outcome: Outcome =
        read(world.post("/formations", json!({ "name": "bad", "template": failing() })).await);
    assert!(outcome.failed());
    assert_eq!(outcome.error.expect("an error").known_meta().logical_id.as_deref(), Some("Prov"));
}

#[tokio::test]
async fn the_meta_of_errors_is_read() {
    let world = World::new().await;
    let meta = |reply| read::<ErrorBody>(reply).error.known_meta();
    let invalid = "resources:\n  A: { type: nothing }\n";
    let validation: Validation =
        read(world.post("/formations/validate", json!({ "template": invalid })).await);
    assert_eq!(validation.errors[0].line, Some(2));
    assert_eq!(
        meta(world.post("/formations", json!({ "name": "s", "template": invalid })).await).details[0].line,
        Some(2)
    );
    assert_eq!(meta(world.post("/formations/plan", json!({})).await).missing_fields, ["template"]);
    assert_eq!(
        meta(world.post("/formations/plan", json!({ "template": invalid })).await).refusal,
        Some(view::Refusal::InvalidSource)
    );

    apply(&world, "base", &json!("first")).await;
    let reference = json!({
        "$res": true, "$label": "base", "$type": "Formwork::Platform::memory", "$stack": "base", "$property": "id",
    });
    apply(&world, "app", &reference).await;
    let refused = meta(world.post("/commands", command("destroy", "base", &json!("first"))).await);
    assert_eq!(refused.dependents[0].stack, "app");
}

#[tokio::test]
async fn a_download_is_read() {
    let world = World::new().await;
    let id = world.made("/files/upload/base64", json!({ "content": "AP8K", "filename": "a.bin" })).await;
    let file: FileDownload = read(world.get(&format!("/files/{id}/download/base64")).await);
    assert_eq!((file.content.as_str(), file.size, file.filename.as_deref()), ("AP8K", 3, Some("a.bin")));
}
