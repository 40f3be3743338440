//! The stacks of a merged forma run in their order, and its unchanged ones are left out.

use crate::effects::{allow, missing, site, with};
use crate::world::{Cloud, Sealed as _, World};
use formwork_control::{
    AppliedForma, ApplyForma, ApplyPlanFile, ControlError, DestroyForma, DestroySelector, LookUp, Principal,
    RequestOptions,
};
use formwork_core_model::{ErrorCode, Json, OperationErrorCode, OperationStatus, Secret};
use formwork_forma_model::{Forma, Lookup, LookupKind, wire};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use serde_json::json;
use std::sync::Arc;

/// The stack `db`, whose resource has a value, and whose output is a port.
fn database(value: &str, port: &str) -> Json {
    let declared = with(site("db"), "/Resources/0/Properties/value", value.into());
    with(declared, "/Stacks/0/Outputs", json!({ "port": port }))
}

/// A stack whose resource has a value, evaluated with a port of `db`.
fn application(label: &str, value: &str, port: &str) -> Json {
    let lookup = Lookup {
        kind: LookupKind::Stack,
        name: "db".to_owned(),
        target: None,
        arguments: json!(["port"]),
        values: json!({ "port": port }),
        references: Vec::new(),
    };
    let mut declared = with(site(label), "/Resources/0/Properties/value", format!("{value}:{port}").into());
    declared["Lookups"] = json!([lookup]);
    declared
}

/// Some files together, each with the stacks that it is declared to come after.
fn merged(world: &World, files: Vec<(Json, &[&str])>) -> ApplyForma {
    let read = |(declared, after): (Json, &[&str])| {
        let name = format!("{}.pkl", declared["Stacks"][0]["Label"].as_str().unwrap());
        let after = after.iter().map(|label| Arc::from(*label)).collect();
        (name, wire::from_json(declared, &world.project).unwrap(), after)
    };
    World::reconciling(Forma::merge(files.into_iter().map(read).collect()).unwrap())
}

/// `db`, and `app` and `web`, which look up its port.
fn estate(world: &World, port: &str, app: &str) -> ApplyForma {
    let files = [database(port, port), application("app", app, port), application("web", "v1", port)];
    merged(world, files.into_iter().map(|file| (file, &[][..])).collect())
}

async fn end(world: &World, applied: AppliedForma) -> OperationStatus {
    let operation = applied.operation.unwrap();
    world.control.operations.wait(&operation).await.unwrap();
    world.control.operations.record(&world.admin, &operation).await.unwrap().status
}

async fn run(world: &World, request: ApplyForma) -> OperationStatus {
    end(world, world.control.formae.apply(&world.admin, request).await.unwrap()).await
}

async fn applied_estate() -> World {
    let world = World::with(Cloud::default(), site("other")).await;
    assert_eq!(run(&world, estate(&world, "1", "v1")).await, OperationStatus::Succeeded);
    world
}

fn refuse(world: &World, operation: Operation, label: &str) {
    world.provider.next(operation, label, How::Refuse(OperationErrorCode::InvalidRequest, "no".into()));
}

fn value_of(world: &World, name: &str) -> Json {
    let objects = world.provider.objects();
    objects
        .values()
        .find(|object| object["name"] == name)
        .map_or(Json::Null, |object| object["value"].clone())
}

async fn port(world: &World) -> Result<Json, ControlError> {
    let request = LookUp {
        project_id: None,
        kind: LookupKind::Stack,
        name: "db".to_owned(),
        target: Secret::new(Json::Null),
        arguments: Secret::new(json!(["port"])),
        take_over: false,
    };
    Ok(world.control.lookups.read(&world.admin, &request).await?.values["port"].clone())
}

async fn apply_file(world: &World, caller: &Principal, text: String) -> Result<AppliedForma, ControlError> {
    let saved = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    world.control.formae.apply_plan_file(caller, saved).await
}

async fn saved(world: &World, request: &ApplyForma) -> String {
    world.control.formae.seal_plan(&world.admin, request).await.sealed().1
}

async fn destroy_all(world: &World) -> OperationStatus {
    let what = DestroySelector::Found("label:*0".to_owned());
    let request =
        DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
    end(world, world.control.formae.destroy(&world.admin, &request).await.unwrap()).await
}

#[tokio::test(start_paused = true)]
async fn no_consumer_gets_an_output_whose_stack_has_failed() {
    let world = applied_estate().await;
    refuse(&world, Operation::Update, "db0");
    assert_eq!(run(&world, estate(&world, "2", "v1")).await, OperationStatus::Failed);
    assert_eq!([value_of(&world, "app0"), value_of(&world, "web0")], ["v1:1", "v1:1"]);
    assert_eq!(port(&world).await.unwrap(), "1");
}

#[tokio::test(start_paused = true)]
async fn the_stacks_beside_a_failed_one_finish_and_the_next_plan_has_only_that_one() {
    let world = applied_estate().await;
    refuse(&world, Operation::Update, "app0");
    assert_eq!(run(&world, estate(&world, "2", "v1")).await, OperationStatus::Failed);
    assert_eq!(value_of(&world, "web0"), "v1:2");
    assert_eq!(port(&world).await.unwrap(), "2");
    let planned = world.control.formae.plan(&world.admin, &estate(&world, "2", "v1")).await.unwrap();
    assert_eq!(planned.plan.stacks.iter().map(|stack| &*stack.key.name).collect::<Vec<_>>(), ["app"]);
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_stack_needs_only_the_right_to_plan_it() {
    let world = applied_estate().await;
    let rights = [allow("stacks:*", "stack:app"), allow("stacks:PlanStack", "stack:*")];
    let owner = world.caller("owner", &rights);
    let formae = &world.control.formae;
    end(&world, formae.apply(&owner, estate(&world, "1", "v2")).await.unwrap()).await;
    assert_eq!(value_of(&world, "app0"), "v2:1");
    assert!(formae.apply(&owner, estate(&world, "1", "v2")).await.unwrap().operation.is_none());

    let text = saved(&world, &estate(&world, "1", "v3")).await;
    assert_eq!(
        end(&world, apply_file(&world, &owner, text).await.unwrap()).await,
        OperationStatus::Succeeded
    );
    let refused = formae.apply(&owner, estate(&world, "2", "v3")).await;
    assert_eq!(missing(refused), ["stacks:ApplyStack stack:db", "stacks:ApplyStack stack:web"]);
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_stack_outdates_a_saved_plan_only_by_the_output_that_it_uses() {
    let world = applied_estate().await;
    let text = saved(&world, &estate(&world, "1", "v2")).await;
    world.apply(database("larger", "1")).await.unwrap();
    assert_eq!(
        end(&world, apply_file(&world, &world.admin, text).await.unwrap()).await,
        OperationStatus::Succeeded
    );

    let files = vec![(database("larger", "1"), &[][..]), (application("new", "v1", "1"), &[][..])];
    let text = saved(&world, &merged(&world, files)).await;
    world.apply(database("larger", "2")).await.unwrap();
    assert_eq!(apply_file(&world, &world.admin, text).await.unwrap_err().code, ErrorCode::PlanOutdated);
}

#[tokio::test(start_paused = true)]
async fn an_output_that_cannot_be_looked_up_does_not_hide_the_change_of_another() {
    let large =
        |port| with(database("1", port), "/Stacks/0/Outputs/large", "x".repeat(Lookup::MAX_BYTES).into());
    let world = World::with(Cloud::default(), large("1")).await;
    let mut consumer = application("app", "v1", "1");
    consumer["Lookups"][0]["Arguments"] = json!(["large", "port"]);
    consumer["Lookups"][0]["Values"]["large"] = json!({ "$unknown": 0 });
    let text = saved(&world, &merged(&world, vec![(large("1"), &[][..]), (consumer, &[][..])])).await;
    world.apply(large("2")).await.unwrap();
    assert_eq!(apply_file(&world, &world.admin, text).await.unwrap_err().code, ErrorCode::PlanOutdated);
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_is_not_outdated_by_the_output_that_it_changes_itself() {
    let world = applied_estate().await;
    let text = saved(&world, &estate(&world, "2", "v1")).await;
    end(&world, apply_file(&world, &world.admin, text).await.unwrap()).await;
    assert_eq!(value_of(&world, "app0"), "v1:2");
}

#[tokio::test(start_paused = true)]
async fn an_apply_without_any_change_outdates_an_older_saved_plan() {
    let world = applied_estate().await;
    let text = saved(&world, &estate(&world, "1", "v2")).await;
    world.control.formae.apply(&world.admin, estate(&world, "1", "v1")).await.unwrap();
    assert_eq!(apply_file(&world, &world.admin, text).await.unwrap_err().code, ErrorCode::PlanOutdated);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_keeps_a_stack_until_those_that_looked_it_up_are_gone() {
    let world = applied_estate().await;
    refuse(&world, Operation::Delete, "app0");
    assert_eq!(destroy_all(&world).await, OperationStatus::Failed);
    assert_eq!(world.provider.names(), ["app0", "db0"]);
    assert_eq!(destroy_all(&world).await, OperationStatus::Succeeded);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_follows_a_dependency_that_was_declared_for_unchanged_stacks() {
    let world = World::with(Cloud::default(), site("base")).await;
    world.apply(site("top")).await.unwrap();
    let request = merged(&world, vec![(site("base"), &[][..]), (site("top"), &["base"][..])]);
    assert!(world.control.formae.apply(&world.admin, request).await.unwrap().operation.is_none());
    refuse(&world, Operation::Delete, "top0");
    assert_eq!(destroy_all(&world).await, OperationStatus::Failed);
    assert_eq!(world.provider.names(), ["base0", "top0"]);
}
