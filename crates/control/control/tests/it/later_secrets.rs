//! No record of the past shows a value that has become secret since (INV-39).

use crate::secrecy::{TOKEN, secret, with_value};
use crate::world::{Cloud, World, forma};
use formwork_control::{
    BlameQuery, CommandQuery, CreateFormation, DestroySelector, Proposal, RequestOptions, Submission,
    TemplateInput, UpdateFormation,
};
use formwork_core_model::{Json, OnFailure, OperationErrorCode, OperationId, StackId, mask};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use serde_json::json;

async fn past(world: &World, operation: &OperationId) -> String {
    format!("{:?}", world.control.history.plan(&world.admin, operation).await.unwrap())
}

#[tokio::test(start_paused = true)]
async fn the_history_conceals_the_value_of_a_resource_that_was_deleted_since() {
    for later in [TOKEN, "rotated at once"] {
        let world = World::with(Cloud::default(), forma("a", 0)).await;
        let first = world.applying(with_value(TOKEN.into())).await;
        assert!(past(&world, &first).await.contains(TOKEN));
        world.apply(with_value(secret(later))).await.unwrap();
        world.destroy(DestroySelector::Stack("a".to_owned())).await;
        let shown = past(&world, &first).await;
        assert!(!shown.contains(TOKEN) && shown.contains("nothing"), "{shown}");
    }
}

#[tokio::test(start_paused = true)]
async fn history_and_blame_conceal_a_value_at_another_position_of_a_list() {
    for later in [TOKEN, "rotated at once"] {
        let world = World::with(Cloud::default(), forma("a", 0)).await;
        let first = world.applying(with_value(json!([TOKEN, "still public"]))).await;
        let second = world.applying(with_value(json!(["still public", secret(later)]))).await;
        let query = BlameQuery { address: "a0".to_owned(), ..BlameQuery::default() };
        let blame = world.control.history.blame(&world.admin, &query).await.unwrap();
        for shown in [past(&world, &first).await, past(&world, &second).await, format!("{blame:?}")] {
            assert!(!shown.contains(TOKEN) && shown.contains("still public"), "{shown}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_message_of_an_old_failure_is_redacted() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let refusal = How::Refuse(OperationErrorCode::InvalidRequest, format!("`{TOKEN}` is not valid"));
    world.provider.next(Operation::Create, "a0", refusal);
    let applied = world.control.formae.apply(&world.admin, world.request(with_value(TOKEN.into()))).await;
    let failed = applied.unwrap().operation.unwrap();
    let operations = &world.control.operations;
    operations.wait(&failed).await.unwrap();
    world.apply(with_value(secret(TOKEN))).await.unwrap();

    let view = operations.get(&world.admin, &failed).await.unwrap();
    let events = operations.progress(&world.admin, &failed, 0, 100).await.unwrap().1;
    let listed = world
        .control
        .history
        .commands(&world.admin, &CommandQuery::default(), &formwork_control::HistoryFilter::default(), 10)
        .await
        .unwrap();
    let shown = format!("{:?}{:?}{events:?}{listed:?}", view.record, view.events);
    assert!(!shown.contains(TOKEN) && shown.contains("`(secret)` is not valid"), "{shown}");
}

#[tokio::test(start_paused = true)]
async fn a_review_conceals_the_value_once_it_is_outdated() {
    let world = World::with(Cloud::default(), with_value("first".into())).await;
    let proposal = Proposal::Apply(world.request(with_value(1234.into())));
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let render = |_| {
        let diff = json!({ "desired": { "name": "a0", "value": 1234 } });
        let properties = json!([{ "name": "value", "after": 1234 }]);
        json!({ "plan": { "changes": [{ "logical_id": "a0", "diff": diff, "properties": properties }] } })
    };
    let reviews = &world.control.reviews;
    let id = reviews.submit(&world.admin, submission, render).await.unwrap().id;
    world.apply(with_value(secret("1234"))).await.unwrap();
    let plan = reviews.get(&world.admin, &id).await.unwrap().plan.unwrap();
    let change = &plan["plan"]["changes"][0];
    assert_eq!(change["diff"]["desired"], json!({ "name": "a0", "value": mask() }));
    assert!(change["properties"][0]["after"]["$secret"].is_number(), "{change}");
}

/// A template with a secret parameter, and a resource for each of these properties.
fn template(resources: &[Json]) -> TemplateInput {
    let mut all = json!({ "here": { "type": "target", "properties": { "namespace": "MEM", "config": {} } } });
    for properties in resources {
        all[properties["name"].as_str().unwrap()] =
            json!({ "type": "MEM::Test::Thing", "target": "here", "properties": properties });
    }
    let parameters = json!({ "Key": { "type": "string", "no_echo": true, "default": "rotated at once" } });
    TemplateInput::Json(json!({ "parameters": parameters, "resources": all }))
}

async fn create(world: &World, template: TemplateInput) -> StackId {
    let request = CreateFormation {
        project_id: None,
        name: "shop".to_owned(),
        template,
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let created = world.control.formations.create(&world.admin, request).await.unwrap();
    world.control.operations.wait(&created.operation).await.unwrap();
    created.formation
}

#[tokio::test(start_paused = true)]
async fn a_revision_neither_shows_nor_restores_a_literal_in_the_clear() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let valued = |value: Json| template(&[json!({ "name": "app", "value": value, "uses": "public" })]);
    let formation = create(&world, valued(TOKEN.into())).await;
    let update = async |template, revision| {
        let request = UpdateFormation {
            template,
            revision,
            metadata: None,
            parameters: None,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        let updated = world.control.formations.update(&world.admin, &formation, request).await.unwrap();
        world.succeeds(&updated.operation).await;
        updated.operation
    };
    let views = &world.control.formation_views;
    let properties = async |number| {
        let template = views.revision(&world.admin, &formation, number).await.unwrap().template.unwrap();
        template["resources"]["app"]["properties"].clone()
    };
    for later in [valued(json!({ "param": "Key" })), template(&[])] {
        update(Some(later), None).await;
        assert_eq!(properties(1).await, json!({ "name": "app", "value": mask(), "uses": "public" }));
        assert_eq!(properties(2).await["value"], json!({ "param": "Key" }));
    }
    let restored = update(None, Some(1)).await;
    assert_eq!(world.live("app")["value"], TOKEN);
    assert!(!past(&world, &restored).await.contains(TOKEN));
}

#[tokio::test(start_paused = true)]
async fn discovery_conceals_the_secret_of_an_import_that_a_rollback_released() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    world.put("app", "before");
    let app = json!({ "name": "app", "value": "before", "uses": { "param": "Key" } });
    let TemplateInput::Json(mut declared) =
        template(&[app, json!({ "name": "late", "uses": { "ref": "app" } })])
    else {
        panic!("it is JSON")
    };
    declared["resources"]["app"]["import"] = "app".into();
    let refusal = How::Refuse(OperationErrorCode::InvalidRequest, "no".into());
    world.provider.next(Operation::Create, "late", refusal);
    let formation = create(&world, template(&[])).await;
    let request = UpdateFormation {
        template: Some(TemplateInput::Json(declared)),
        revision: None,
        metadata: None,
        parameters: None,
        on_failure: OnFailure::RollBack,
        options: RequestOptions::default(),
    };
    let updated = world.control.formations.update(&world.admin, &formation, request).await.unwrap();
    world.control.operations.wait(&updated.operation).await.unwrap();
    assert_eq!(world.live("app")["uses"], "rotated at once");
    let found = world.control.discovery.discover(&world.admin, None, None).await.unwrap().found;
    assert_eq!(found.iter().map(|object| &object.properties["uses"]).collect::<Vec<_>>(), [&mask()]);
}
