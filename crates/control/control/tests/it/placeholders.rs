//! A placeholder for a stored secret resolves to that secret, or is an error.

use crate::world::{Cloud, World, forma};
use formwork_control::{CreateFormation, ObservePolicy, PlanFormation, RequestOptions, TemplateInput};
use formwork_core_model::{ErrorCode, Json, NativeId, OnFailure};
use serde_json::json;

fn secret(value: &Json) -> Json {
    json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" })
}

fn placeholder() -> Json {
    json!({ "$value": "", "$visibility": "Opaque", "$strategy": "Update", "$hashed": true })
}

fn with_value(value: Json) -> Json {
    let mut declared = forma("a", 1);
    declared["Resources"][0]["Properties"]["value"] = value;
    declared
}

fn login() -> Json {
    json!({ "user": "shop-user", "password": "first-password" })
}

/// A world in which the map of [`login`] is stored as one secret.
async fn with_whole_secret() -> World {
    World::with(Cloud::default(), with_value(secret(&login()))).await
}

fn live(world: &World) -> Json {
    world.cloud().objects[&NativeId::from("a0")]["value"].clone()
}

async fn assert_rejected(world: &World, value: Json, path: &str) {
    let error = world.apply(with_value(value)).await.unwrap_err();
    let [only] = &error.diagnostics[..] else { panic!("one diagnostic: {error:?}") };
    assert_eq!(only.code, ErrorCode::SecretUnavailableDiagnostic);
    assert_eq!(only.message, format!("`a0.{path}` keeps its stored value, but none was found"));
}

#[tokio::test(start_paused = true)]
async fn placeholders_for_the_parts_of_one_secret_change_nothing() {
    let world = with_whole_secret().await;
    let request = world.request(with_value(json!({ "password": placeholder(), "user": placeholder() })));
    assert!(world.control.formae.plan(&world.admin, &request).await.unwrap().plan.is_no_op());
}

#[tokio::test(start_paused = true)]
async fn a_placeholder_keeps_its_part_while_another_changes() {
    let world = with_whole_secret().await;
    let edited = with_value(json!({ "user": "other-user", "password": placeholder() }));
    let plan = world.control.formae.plan(&world.admin, &world.request(edited.clone())).await.unwrap().plan;
    assert!(!json!(*plan).to_string().contains("first-password"));
    world.apply(edited).await.unwrap();
    assert_eq!(live(&world), json!({ "user": "other-user", "password": "first-password" }));
}

#[tokio::test(start_paused = true)]
async fn a_placeholder_under_a_new_key_is_an_error() {
    let apart = json!({ "user": "shop-user", "password": secret(&json!("first-password")) });
    for stored in [secret(&login()), apart] {
        let world = World::with(Cloud::default(), with_value(stored)).await;
        assert_rejected(&world, json!({ "user": "shop-user", "pass": placeholder() }), "value.pass").await;
        assert_eq!(live(&world), login());
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_resource_cannot_have_a_placeholder() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    assert_rejected(&world, placeholder(), "value").await;
    assert!(world.provider.names().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_set_once_placeholder_needs_its_value_too() {
    let world = with_whole_secret().await;
    let mut once = placeholder();
    once["$strategy"] = "SetOnce".into();
    assert_rejected(&world, json!({ "pass": once }), "value.pass").await;
}

#[tokio::test(start_paused = true)]
async fn a_placeholder_that_has_shifted_in_its_list_is_an_error() {
    let world = World::with(Cloud::default(), with_value(json!([secret(&json!("first-token"))]))).await;
    assert_rejected(&world, json!(["x", placeholder(), "y"]), "value[1]").await;

    let world =
        World::with(Cloud::default(), with_value(secret(&json!(["first-token", "second-token"])))).await;
    assert_rejected(&world, json!([placeholder()]), "value[0]").await;
}

#[tokio::test(start_paused = true)]
async fn a_value_that_was_never_stored_does_not_stop_other_changes() {
    let mut declared = forma("a", 1);
    declared["Resources"][0]["Properties"] = json!({ "name": "a0", "uses": "one" });
    let world = World::with(Cloud::default(), declared).await;
    world.apply(with_value(placeholder())).await.unwrap();
    assert_eq!(world.cloud().objects[&NativeId::from("a0")]["uses"], "nothing");
}

#[tokio::test(start_paused = true)]
async fn a_plan_warns_of_an_edited_text_that_keeps_its_whole_value() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let formations = &world.control.formations;
    let template = |parameter: Json, text: &str| {
        let notes =
            json!({ "type": "memory", "properties": { "name": "notes", "description": { "sub": text } } });
        TemplateInput::Json(json!({ "parameters": { "Word": parameter }, "resources": { "Notes": notes } }))
    };
    let creation = CreateFormation {
        project_id: None,
        name: "bot".to_owned(),
        template: template(json!({ "type": "string", "default": "first" }), "old ${Word}"),
        metadata: None,
        parameters: None,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    };
    let created = formations.create(&world.admin, creation).await.unwrap();
    world.succeeds(&created.operation).await;
    for (text, is_warned) in [("old ${Word}", false), ("new ${Word}", true)] {
        let request = PlanFormation {
            project_id: None,
            formation_id: Some(created.formation.clone()),
            template: Some(template(json!({ "type": "string", "use_previous_value": true }), text)),
            revision: None,
            parameters: None,
            observe: ObservePolicy::Live,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        let warnings = formations.save_plan(&world.admin, request).await.unwrap().warnings;
        assert_eq!(
            warnings.iter().any(|warning| warning.message.contains("its whole value")),
            is_warned,
            "{text}"
        );
    }
}
