//! Nobody is left behind silently: a plan names the users of its changes, and drift shows who is behind.

use crate::world::{Cloud, World, forma};
use formwork_control::{
    ApplyForma, DestroyForma, DestroySelector, LookUp, PlannedForma, Principal, Proposal, RequestOptions,
    Role, Submission,
};
use formwork_core_model::{Json, Mode, OperationErrorCode, OperationStatus, Secret};
use formwork_forma_model::LookupKind;
use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use serde_json::json;
use std::sync::Arc;

const NOBODY: [&str; 0] = [];

fn reference(property: &str) -> Json {
    json!({ "$res": true, "$label": "db0", "$type": "MEM::Test::Thing", "$stack": "db", "$property": property })
}

/// The stack `db`. Its output `port` refers to a property, and `zone` is a literal.
fn database(port: &str, zone: &str) -> Json {
    let mut declared = forma("db", 1);
    declared["Resources"][0]["Properties"]["value"] = port.into();
    declared["Stacks"][0]["Outputs"] = json!({ "port": reference("value"), "zone": zone });
    declared
}

/// A stack whose resource has a value.
fn application(label: &str, value: Json) -> Json {
    let mut declared = forma(label, 1);
    declared["Resources"][0]["Properties"]["value"] = value;
    declared
}

/// The stack `app`, evaluated with the present output `port`. Its resource has `value`, by default that port.
async fn looking_up(world: &World, value: Option<&str>) -> Json {
    let request = LookUp {
        project_id: None,
        kind: LookupKind::Stack,
        name: "db".to_owned(),
        target: Secret::new(Json::Null),
        arguments: Secret::new(json!(["port"])),
        take_over: false,
    };
    let lookup = world.control.lookups.read(&world.admin, &request).await.unwrap();
    let mut declared = application("app", value.map_or_else(|| lookup.values["port"].clone(), Json::from));
    declared["Lookups"] = json!([lookup]);
    declared
}

/// The stacks `db`, `app`, which looks up its port, and `web`, which refers to it.
async fn estate() -> World {
    let world = World::with(Cloud::default(), database("5432", "north")).await;
    world.apply(looking_up(&world, None).await).await.unwrap();
    world.apply(application("web", reference("value"))).await.unwrap();
    world
}

fn users(planned: &PlannedForma) -> Vec<String> {
    let described = planned.users.iter().map(|entry| {
        let name = entry.user.as_ref().map_or("hidden", |user| user.name.as_str());
        format!("{name}: {} {:?}", entry.effect.as_str(), entry.values)
    });
    let mut all: Vec<String> = described.collect();
    all.sort();
    all
}

async fn plan(world: &World, declared: Json) -> PlannedForma {
    world.control.formae.plan(&world.admin, &world.request(declared)).await.unwrap()
}

async fn behind(world: &World) -> Vec<String> {
    let mut all = Vec::new();
    for stack in world.control.drift_reports.project(&world.admin, None).await.unwrap().stacks {
        for upstream in &stack.behind {
            assert!(stack.has_drifted());
            all.push(format!("{} < {} {:?}", stack.stack, upstream.name.as_ref().unwrap(), upstream.values));
        }
    }
    all
}

/// A user who may do anything to one stack.
fn owner_of(world: &World, stack: &str) -> Principal {
    let resource = format!("srn:{}:stack:{stack}", world.project);
    let statement = json!({ "effect": "Allow", "action": ["stacks:*"], "resource": [resource] });
    let document = PolicyDocument::parse(&json!({ "statement": [statement] })).unwrap();
    let policy = Policy { id: "p".to_owned(), document: Some(Arc::new(document)) };
    let subject = Arc::new(Subject::new(Layer::Policies(vec![policy])));
    Principal {
        actor: "owner".into(),
        owner: "owner".into(),
        role: Role::User,
        subject,
        ..world.admin.clone()
    }
}

#[tokio::test(start_paused = true)]
async fn a_plan_names_the_stacks_that_use_what_it_changes() {
    let world = estate().await;
    let planned = plan(&world, database("6432", "north")).await;
    assert_eq!(users(&planned), [r#"app: changed {"port"}"#, r#"web: changed {"db0.value"}"#]);
    let messages: Vec<&str> = planned.warnings.iter().map(|warning| warning.message.as_str()).collect();
    assert_eq!(messages, ["This plan changes `db0.value`, `port` of `db`, used by `app`, `web`"]);

    let mut without_port = database("5432", "north");
    without_port["Stacks"][0]["Outputs"] = json!({ "zone": "north" });
    assert_eq!(users(&plan(&world, without_port).await), [r#"app: removed {"port"}"#]);
}

#[tokio::test(start_paused = true)]
async fn a_change_that_nobody_uses_names_nobody_and_leaves_nobody_behind() {
    let world = estate().await;
    let mut edited = database("5432", "south");
    edited["Resources"][0]["Properties"]["uses"] = "something".into();
    edited["Stacks"][0]["Outputs"]["port"] = "5432".into();
    assert_eq!(users(&plan(&world, edited.clone()).await), NOBODY);
    world.apply(edited).await.unwrap();
    assert_eq!(behind(&world).await, NOBODY);
}

#[tokio::test(start_paused = true)]
async fn a_patch_and_a_destroy_name_their_users_too() {
    let world = World::with(Cloud::default(), database("5432", "north")).await;
    world.apply(looking_up(&world, None).await).await.unwrap();
    let patch = ApplyForma { mode: Mode::Patch, ..world.request(application("db", "6432".into())) };
    let planned = world.control.formae.plan(&world.admin, &patch).await.unwrap();
    assert_eq!(users(&planned), [r#"app: changed {"port"}"#]);

    let what = DestroySelector::Stack("db".to_owned());
    let destroy = DestroyForma { project_id: None, what, simulate: true, options: RequestOptions::default() };
    let planned = world.control.formae.destroy(&world.admin, &destroy).await.unwrap().planned;
    assert_eq!(users(&planned), ["app: removed {}"]);
}

#[tokio::test(start_paused = true)]
async fn a_stack_is_behind_until_it_is_applied() {
    let world = estate().await;
    world.apply(database("6432", "north")).await.unwrap();
    assert_eq!(behind(&world).await, [r#"app < db {"port"}"#, r#"web < db {"db0.value"}"#]);
    let stacks = world.control.overview.stacks(&world.admin, None).await.unwrap();
    let shown: Vec<_> = stacks.iter().map(|stack| (stack.name.as_str(), stack.behind.len())).collect();
    assert_eq!(shown, [("app", 1), ("db", 0), ("web", 1)]);
    let hidden = world.control.overview.stacks(&owner_of(&world, "app"), None).await.unwrap();
    assert!(hidden[0].behind[0].upstream.is_none() && hidden[0].behind[0].values.is_empty());

    world.apply(looking_up(&world, None).await).await.unwrap();
    world.apply(application("web", reference("value"))).await.unwrap();
    assert_eq!(behind(&world).await, NOBODY);
}

#[tokio::test(start_paused = true)]
async fn an_apply_without_changes_catches_up_and_a_plan_does_not() {
    let world = World::with(Cloud::default(), database("5432", "north")).await;
    world.apply(looking_up(&world, Some("fixed")).await).await.unwrap();
    world.apply(database("6432", "north")).await.unwrap();
    let unchanged = looking_up(&world, Some("fixed")).await;
    assert!(!plan(&world, unchanged.clone()).await.changes_anything());
    assert_eq!(behind(&world).await, [r#"app < db {"port"}"#]);

    let applied = world.control.formae.apply(&world.admin, world.request(unchanged)).await.unwrap();
    assert!(applied.operation.is_none());
    assert_eq!(behind(&world).await, NOBODY);
}

#[tokio::test(start_paused = true)]
async fn a_stack_whose_apply_has_failed_is_still_behind() {
    let world = World::with(Cloud::default(), database("5432", "north")).await;
    world.apply(looking_up(&world, None).await).await.unwrap();
    world.apply(database("6432", "north")).await.unwrap();
    world.provider.next(
        Operation::Update,
        "app0",
        How::Refuse(OperationErrorCode::InvalidRequest, "no".into()),
    );
    let request = world.request(looking_up(&world, None).await);
    let operation = world.control.formae.apply(&world.admin, request).await.unwrap().operation.unwrap();
    world.control.operations.wait(&operation).await.unwrap();
    let record = world.control.operations.record(&world.admin, &operation).await.unwrap();
    assert_eq!(record.status, OperationStatus::Failed);
    assert_eq!(behind(&world).await, [r#"app < db {"port"}"#]);

    world.apply(looking_up(&world, None).await).await.unwrap();
    assert_eq!(behind(&world).await, NOBODY);
}

#[tokio::test(start_paused = true)]
async fn a_review_hides_the_users_that_its_reader_may_not_know() {
    let world = estate().await;
    let submission = Submission {
        proposal: Proposal::Apply(world.request(database("6432", "north"))),
        plan_hash: None,
        environment: None,
        source: String::new(),
    };
    let render = |planned: PlannedForma| {
        let users = planned.users.iter().filter_map(|entry| entry.user.as_ref());
        let users: Json = users.map(|user| json!({ "stack": user.name })).collect();
        let warning = json!({ "precise_code": "outputs-in-use", "message": planned.warnings[0].message });
        json!({ "plan": { "users": users, "warnings": [warning] } })
    };
    let reviews = &world.control.reviews;
    let id = reviews.submit(&world.admin, submission, render).await.unwrap().id;
    for (reader, is_named) in [(world.admin.clone(), true), (owner_of(&world, "db"), false)] {
        let plan = reviews.get(&reader, &id).await.unwrap().plan.unwrap().to_string();
        assert_eq!(plan.contains("web"), is_named, "{plan}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_output_whose_apply_has_failed_leaves_nobody_behind() {
    let world = World::with(Cloud::default(), database("5432", "north")).await;
    world.apply(looking_up(&world, None).await).await.unwrap();
    let mut edited = database("6432", "north");
    edited["Stacks"][0]["Outputs"]["port"] = "6432".into();
    world.provider.next(
        Operation::Update,
        "db0",
        How::Refuse(OperationErrorCode::InvalidRequest, "no".into()),
    );
    let applied = world.control.formae.apply(&world.admin, world.request(edited)).await.unwrap();
    world.control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    assert_eq!(behind(&world).await, NOBODY);
}
