//! Generated secrets and their rotation (INV-43).

mod cost;
mod list;
mod patched_users;
mod postponed;
mod publishing;
mod relabelled;
mod retained;
mod secret_only_stores;

use crate::world::{Cloud, World, forma, open};
use crate::{MINUTE, Paused};
use formwork_control::{
    Clock, ControlError, PluginTypes, PolicyAction, Proposal, RequestOptions, Requirement, RestoreDecision,
    ReviewFilter, RollBack, Rotate, RotationTimers, Submission,
};
use formwork_core_model::generator::PASSWORD;
use formwork_core_model::{
    Action, Catalog, ErrorCode, Expr, ExprLeaf, Json, Kind, NativeId, OperationErrorCode, OperationId,
    OperationStatus, Part, PropertySchema, Schema, Secret, Timestamp, TypeCapabilities, TypeName, TypeRules,
};
use formwork_forma_model::wire;
use formwork_plugin::Operation;
use formwork_scripted_plugin::{How, ScriptedPlugin};
use formwork_store::{MemOptions, MemStore, SqliteOptions, SqliteStore, SystemClock};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::{Instant, sleep};

const THING: &str = "MEM::Test::Thing";

/// A type whose `fixed` is create-only.
#[derive(Clone)]
struct Thing(Arc<Schema>, TypeCapabilities);

impl TypeRules for Thing {
    fn schema(&self) -> &Arc<Schema> {
        &self.0
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.1
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("MEM")
    }
}

impl Catalog for Thing {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        if name.as_str() == THING { Some(Arc::new(self.clone())) } else { None }
    }

    fn names(&self) -> Vec<TypeName> {
        vec![THING.into()]
    }
}

/// A provider of things, and the types that it serves.
pub(crate) fn things() -> (Arc<ScriptedPlugin>, PluginTypes) {
    let property = || PropertySchema::new(Kind::Any, "");
    let properties = [
        ("name", property()),
        ("value", property()),
        ("note", property()),
        ("fixed", property().create_only()),
    ];
    let properties = properties.map(|(name, property)| (name.into(), property)).into();
    let schema = Schema { type_name: THING.into(), doc: "".into(), properties };
    let provider = ScriptedPlugin::new("MEM", Cloud { id_property: Some("name"), ..Cloud::default() });
    let capabilities = TypeCapabilities { validate: true, ..TypeCapabilities::of_plugin() };
    let plugins = PluginTypes {
        catalog: Some(Arc::new(Thing(Arc::new(schema), capabilities))),
        served: vec![(provider.clone(), vec![THING.into()])],
        ..PluginTypes::default()
    };
    (provider, plugins)
}

async fn world_with_store() -> (World, Arc<MemStore>) {
    let (provider, plugins) = things();
    let clock = Arc::new(Paused(Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let (control, admin, project) = open("things", store.clone(), clock, plugins).await;
    (World { control, admin, project, provider }, store)
}

fn secret_of(type_name: &str, label: &str) -> Json {
    json!({ "$res": true, "$label": label, "$type": type_name, "$stack": "a", "$property": "value", "$visibility": "Opaque" })
}

pub(crate) fn generated() -> Json {
    secret_of(PASSWORD, "password")
}

/// `app:PASSWORD@hidden-host`, whose last part is a secret too.
fn connection_string() -> Json {
    let Expr::Leaf(ExprLeaf::Ref(reference)) = wire::read_value(generated(), &"any".into()).unwrap() else {
        panic!("it is a reference")
    };
    let parts = vec![
        Part::Text("app:".into()),
        Part::Ref(reference),
        Part::Secret(Secret::new("@hidden-host".into())),
    ];
    wire::write_value(&Expr::Leaf(ExprLeaf::Template(parts)))
}

/// A stack with things, each by its label and its `value`.
pub(crate) fn stack(label: &str, things: &[(&str, Json)]) -> Json {
    let mut declared = forma(label, 0);
    declared["Resources"] = things
        .iter()
        .map(|(name, value)| {
            let properties = json!({ "name": name, "value": value });
            json!({ "Label": name, "Type": THING, "Stack": label, "Target": "here", "Properties": properties })
        })
        .collect();
    declared
}

/// The stack `a`: `role` has the password, `copy` has the secret of `role`, and `url` has a string with the password.
fn with_generator(settings: &Json) -> Json {
    let users = [("role", generated()), ("copy", secret_of(THING, "role")), ("url", connection_string())];
    add_generator(stack("a", &users), settings)
}

/// Adds the generator `password` to the stack `a`.
pub(crate) fn add_generator(mut declared: Json, settings: &Json) -> Json {
    declared["Schemas"][PASSWORD] = declared["Schemas"][THING].clone();
    let generator =
        json!({ "Label": "password", "Type": PASSWORD, "Stack": "a", "Target": "", "Properties": settings });
    declared["Resources"].as_array_mut().unwrap().push(generator);
    declared
}

fn hourly() -> Json {
    json!({ "rotation": { "everySeconds": 3600 } })
}

/// A world with the stack `a`, and the stack `b`, whose `far` has the password too.
async fn applied(settings: &Json) -> World {
    let (world, _) = world_with_store().await;
    world.apply(with_generator(settings)).await.unwrap();
    world.apply(stack("b", &[("far", generated())])).await.unwrap();
    world
}

fn value(world: &World, name: &str) -> String {
    world.cloud().objects[&NativeId::from(name)]["value"].as_str().unwrap().to_owned()
}

/// The password, which all objects must agree on.
#[track_caller]
fn password(world: &World) -> String {
    let password = value(world, "role");
    for name in world.provider.names() {
        let expected = if name == "url" { format!("app:{password}@hidden-host") } else { password.clone() };
        assert_eq!(value(world, &name), expected, "{name}");
    }
    password
}

/// The stack `b`, whose `far` also has the password in a create-only property.
fn far_and_fixed() -> Json {
    let mut declared = stack("b", &[("far", generated())]);
    declared["Resources"][0]["Properties"]["fixed"] = generated();
    declared
}

pub(crate) fn rotation() -> Rotate {
    Rotate {
        project_id: None,
        generator: "password".to_owned(),
        is_scheduled: false,
        simulate: false,
        options: RequestOptions::default(),
    }
}

pub(crate) fn rollback_to(to: OperationId) -> RollBack {
    RollBack {
        project_id: None,
        stack: "a".to_owned(),
        to,
        exclude: Vec::new(),
        force: Vec::new(),
        simulate: false,
        options: RequestOptions::default(),
    }
}

async fn rotate(world: &World) -> Result<OperationStatus, ControlError> {
    let operation = world.control.formae.rotate(&world.admin, &rotation()).await?.operation.unwrap();
    Ok(status(world, &operation).await)
}

async fn status(world: &World, operation: &OperationId) -> OperationStatus {
    world.control.operations.wait(operation).await.unwrap();
    world.control.operations.record(&world.admin, operation).await.unwrap().status
}

/// One check of a server's schedules, with the end of what it starts.
async fn check(world: &World, timers: &mut RotationTimers) -> Vec<PolicyAction> {
    let actions = world.control.rotation_schedules.rotate_due(timers, |_| json!({})).await.unwrap();
    for action in &actions {
        if let Ok(operation) = &action.outcome {
            status(world, operation).await;
        }
    }
    actions
}

async fn is_up_to_date(world: &World, declared: Json) -> bool {
    !world.control.formae.plan(&world.admin, &world.request(declared)).await.unwrap().changes_anything()
}

fn fail_update(world: &World, label: &str) {
    world.provider.next(
        Operation::Update,
        label,
        How::Refuse(OperationErrorCode::InvalidRequest, "no".to_owned()),
    );
}

#[tokio::test(start_paused = true)]
async fn a_value_is_drawn_once_and_a_rotation_reaches_every_user() {
    let world = applied(&json!({})).await;
    let first = password(&world);
    assert_eq!(first.len(), 32);
    assert!(is_up_to_date(&world, with_generator(&json!({}))).await);

    let preview =
        world.control.formae.rotate(&world.admin, &Rotate { simulate: true, ..rotation() }).await.unwrap();
    let text = serde_json::to_string(&*preview.planned.plan).unwrap();
    assert!(
        text.contains("is rotated on request") && !text.contains(&first) && !text.contains("hidden-host"),
        "{text}"
    );
    assert_eq!(rotate(&world).await.unwrap(), OperationStatus::Succeeded);
    assert_ne!(password(&world), first);
    assert_eq!(world.provider.created(), 4);
    assert!(is_up_to_date(&world, with_generator(&json!({}))).await);
    assert!(is_up_to_date(&world, stack("b", &[("far", generated())])).await);
}

#[tokio::test(start_paused = true)]
async fn a_new_schedule_keeps_the_value_and_a_new_setting_draws() {
    let world = applied(&json!({})).await;
    let first = password(&world);
    world.apply(with_generator(&hourly())).await.unwrap();
    world.apply(with_generator(&json!({ "excludeCharacters": "#" }))).await.unwrap();
    assert_eq!(password(&world), first);
    assert_eq!(world.provider.calls(Operation::Update), 0);
    world.apply(with_generator(&json!({ "length": 40 }))).await.unwrap();
    assert_eq!(password(&world).len(), 40);
}

#[tokio::test(start_paused = true)]
async fn an_apply_rotates_a_generator_that_is_due_and_says_why() {
    let world = applied(&hourly()).await;
    let first = password(&world);
    sleep(59 * MINUTE).await;
    assert!(is_up_to_date(&world, with_generator(&hourly())).await);
    sleep(2 * MINUTE).await;
    let planned =
        world.control.formae.plan(&world.admin, &world.request(with_generator(&hourly()))).await.unwrap();
    assert!(
        serde_json::to_string(&*planned.plan).unwrap().contains("is due for rotation since 2027-01-15T09:00")
    );
    world.apply(with_generator(&hourly())).await.unwrap();
    assert_ne!(password(&world), first);
    assert!(is_up_to_date(&world, with_generator(&hourly())).await);
}

#[tokio::test(start_paused = true)]
async fn a_server_rotates_on_schedule() {
    let world = applied(&hourly()).await;
    let mut timers = RotationTimers::default();
    for _ in 0..2 {
        let before = password(&world);
        assert!(check(&world, &mut timers).await.is_empty());
        sleep(61 * MINUTE).await;
        let actions = check(&world, &mut timers).await;
        assert_eq!(world.succeeds(actions[0].outcome.as_ref().unwrap()).await, "policy:rotation");
        assert_ne!(password(&world), before);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_rotation_is_finished_with_the_same_value_although_the_next_is_due() {
    for failing in ["copy", "url", "far"] {
        for has_server in [true, false] {
            let world = applied(&hourly()).await;
            fail_update(&world, failing);
            assert_eq!(rotate(&world).await.unwrap(), OperationStatus::Failed);
            let drawn = value(&world, "role");
            assert!(!value(&world, failing).contains(&drawn));
            sleep(61 * MINUTE).await;
            if has_server {
                check(&world, &mut RotationTimers::default()).await;
            } else {
                world.apply(with_generator(&hourly())).await.unwrap();
            }
            assert_eq!(password(&world), drawn, "{failing}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_scheduled_rotation_waits_for_approval_in_a_review() {
    let world = applied(&hourly()).await;
    let first = password(&world);
    let reviews = &world.control.reviews;
    reviews.require(&world.admin, None, "b", Requirement::default()).await.unwrap();
    sleep(61 * MINUTE).await;
    let mut timers = RotationTimers::default();
    let error = check(&world, &mut timers).await.remove(0).outcome.unwrap_err();
    assert_eq!(error.precise_code, Some(ErrorCode::ApprovalRequired));
    assert!(check(&world, &mut timers).await.is_empty());
    check(&world, &mut RotationTimers::default()).await;
    assert_eq!(password(&world), first);

    let open = reviews.list(&world.admin, None, ReviewFilter::default(), 9, 0).await.unwrap().items;
    let [review] = open.as_slice() else { panic!("{open:?}") };
    assert!(error.message.contains(&review.id) && review.command == "rotate");
    reviews.approve(&world.approver().await, &review.id, None, None).await.unwrap();
    let applied = reviews.apply(&world.admin, &review.id, &RequestOptions::default()).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
    assert_ne!(password(&world), first);
}

#[tokio::test(start_paused = true)]
async fn a_saved_draw_is_outdated_by_a_user_that_was_bound_since() {
    assert_outdates_saved_draw(generated()).await;
}

#[tokio::test(start_paused = true)]
async fn a_saved_draw_is_outdated_by_a_new_indirect_user() {
    assert_outdates_saved_draw(secret_of(THING, "role")).await;
}

async fn assert_outdates_saved_draw(bound: Json) {
    let world = applied(&json!({})).await;
    let reviews = &world.control.reviews;
    let proposal = Proposal::Apply(world.request(with_generator(&json!({ "length": 40 }))));
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let review = reviews.submit(&world.admin, submission, |_| json!({})).await.unwrap();
    reviews.approve(&world.approver().await, &review.id, None, None).await.unwrap();
    world.apply(stack("c", &[("late", bound)])).await.unwrap();
    let error = reviews.apply(&world.admin, &review.id, &RequestOptions::default()).await.unwrap_err();
    assert_eq!(error.code, ErrorCode::PlanOutdated);
    assert_eq!(password(&world).len(), 32);
}

#[tokio::test(start_paused = true)]
async fn a_rotating_value_in_a_create_only_property_is_an_error() {
    for bound in [generated(), connection_string(), secret_of(THING, "role")] {
        let fixed = |settings: &Json| {
            let mut declared = with_generator(settings);
            declared["Resources"][1]["Properties"]["fixed"] = bound.clone();
            declared["Resources"][1]["IgnoreChanges"] = json!(["note"]);
            declared
        };
        let (world, _) = world_with_store().await;
        let error = world.apply(fixed(&hourly())).await.unwrap_err();
        assert_eq!(error.diagnostics[0].path.to_string(), "Resources[1].Properties.fixed");

        world.apply(fixed(&json!({}))).await.unwrap();
        let first = password(&world);
        let error = rotate(&world).await.unwrap_err();
        assert!(error.diagnostics[0].message.contains("would replace `copy`"), "{error:?}");
        assert_eq!(password(&world), first);
    }
}

#[tokio::test(start_paused = true)]
async fn no_value_rotates_that_a_target_needs_in_order_to_set_it() {
    let logging_in = |settings: &Json| {
        let mut declared = with_generator(settings);
        declared["Targets"][0]["Config"]["Password"] = generated();
        declared
    };
    let (world, _) = world_with_store().await;
    world.apply(logging_in(&json!({}))).await.unwrap();
    let scheduled = world.apply(logging_in(&hourly())).await.unwrap_err();
    for error in [scheduled, rotate(&world).await.unwrap_err()] {
        assert!(error.diagnostics[0].message.contains("logs in with the same value"), "{error:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rotation_warns_of_a_property_that_keeps_its_value() {
    let world = applied(&hourly()).await;
    let first = password(&world);
    let mut ignoring = stack("b", &[("far", generated())]);
    ignoring["Resources"][0]["IgnoreChanges"] = json!(["value"]);
    world.apply(ignoring).await.unwrap();
    let applied = world.control.formae.rotate(&world.admin, &rotation()).await.unwrap();
    assert!(format!("{:?}", applied.planned.warnings).contains("`far.value` keeps an earlier value"));
    world.succeeds(&applied.operation.unwrap()).await;
    assert_eq!(value(&world, "far"), first);
    assert!(check(&world, &mut RotationTimers::default()).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_plan_warns_of_a_schedule_that_a_service_cannot_sustain() {
    for (minutes, is_too_often) in [(60, false), (61, true)] {
        let (provider, mut plugins) = things();
        Arc::make_mut(&mut plugins.hints).add_shortest_rotation(THING.into(), minutes);
        let clock = Arc::new(Paused(Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let (control, admin, project) = open("things", store, clock, plugins).await;
        let world = World { control, admin, project, provider };
        let request = world.request(with_generator(&hourly()));
        let planned = world.control.formae.plan(&world.admin, &request).await.unwrap();
        let warnings = format!("{:?}", planned.warnings);
        assert_eq!(warnings.contains("the service of `role` may run out"), is_too_often, "{warnings}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rotation_overwrites_no_drift_and_leaves_nobody_out() {
    let world = applied(&json!({})).await;
    let mut declared = with_generator(&json!({ "length": 40 }));
    declared["Selection"] = json!({ "Exclude": ["url"] });
    assert!(world.apply(declared).await.unwrap_err().message.contains("Cannot exclude `url`"));
    world.cloud().objects.get_mut(&NativeId::from("far")).unwrap()["name"] = "edited".into();
    assert_eq!(rotate(&world).await.unwrap_err().code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn neither_a_rollback_nor_a_restore_brings_an_old_value_back() {
    let (world, _) = world_with_store().await;
    let formae = &world.control.formae;
    let to = formae
        .apply(&world.admin, world.request(with_generator(&hourly())))
        .await
        .unwrap()
        .operation
        .unwrap();
    world.succeeds(&to).await;
    rotate(&world).await.unwrap();
    let second = password(&world);
    let rollback = RollBack { simulate: true, ..rollback_to(to) };
    let planned = formae.roll_back(&world.admin, &rollback).await.unwrap().planned;
    assert!(planned.plan.steps.iter().all(|step| step.action == Action::NoOp), "{:?}", planned.plan.steps);
    assert!(planned.warnings.is_empty(), "{:?}", planned.warnings);

    sleep(61 * MINUTE).await;
    let mut request = world.request(with_generator(&hourly()));
    request.options.restores = true;
    fail_update(&world, "copy");
    let failed = formae.apply(&world.admin, request).await.unwrap().operation.unwrap();
    assert_eq!(status(&world, &failed).await, OperationStatus::Failed);
    sleep(MINUTE).await;
    world.apply(with_generator(&hourly())).await.unwrap();
    assert_ne!(password(&world), second);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_keeps_the_settings_of_a_generator_that_another_stack_uses() {
    let (world, _) = world_with_store().await;
    let formae = &world.control.formae;
    let applied = formae.apply(&world.admin, world.request(with_generator(&hourly()))).await.unwrap();
    let to = applied.operation.unwrap();
    world.succeeds(&to).await;
    world.apply(with_generator(&json!({ "length": 40 }))).await.unwrap();
    world.apply(stack("b", &[("far", generated())])).await.unwrap();
    let present = password(&world);

    let rolled_back = formae.roll_back(&world.admin, &rollback_to(to)).await.unwrap();
    world.succeeds(&rolled_back.operation.unwrap()).await;

    assert_eq!(password(&world), present);
    let warning = &rolled_back.planned.warnings[0];
    assert_eq!(
        warning.message,
        "The generator `password` is not rolled back: it keeps its present value and settings, since not all of its users can follow"
    );
    let mut with_earlier_schedule = hourly();
    with_earlier_schedule["length"] = 40.into();
    assert!(is_up_to_date(&world, with_generator(&with_earlier_schedule)).await);
}

/// A clock that only the test advances. SQLite's threads would not wait for a paused one.
#[derive(Default)]
struct Hours(AtomicU64);

impl Clock for Hours {
    fn now(&self) -> Timestamp {
        SystemClock.now().plus(self.0.load(Ordering::SeqCst) * 3_600_000)
    }
}

#[tokio::test]
async fn a_damaged_row_stops_no_schedule_of_another_stack_or_project() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("ledger");
    let store = Arc::new(SqliteStore::open(&file, &SqliteOptions::default()).unwrap());
    let clock = Arc::new(Hours::default());
    let (provider, plugins) = things();
    let (control, admin, project) = open("first", store, clock.clone(), plugins).await;
    let mut world = World { control, admin, project, provider };
    for name in ["second", "third"] {
        world.apply(stack("0", &[(&format!("broken-before-{name}"), json!("plain"))])).await.unwrap();
        world.apply(add_generator(stack("a", &[(name, generated())]), &hourly())).await.unwrap();
        world.project = world.control.projects.create(&world.admin, name).await.unwrap().id;
        world.admin.default_project = Some(world.project.clone());
    }
    let before = ["second", "third"].map(|name| value(&world, name));
    let database = rusqlite::Connection::open(&file).unwrap();
    assert_eq!(database.execute("UPDATE rows SET body = '{' WHERE label LIKE 'broken-%'", []).unwrap(), 2);
    clock.0.store(2, Ordering::SeqCst);

    let actions = check(&world, &mut RotationTimers::default()).await;

    assert_eq!(actions.iter().filter(|action| action.outcome.is_ok()).count(), 2, "{actions:?}");
    assert_ne!(value(&world, "second"), before[0]);
    assert_ne!(value(&world, "third"), before[1]);
}

/// INV-26.
#[tokio::test(start_paused = true)]
async fn the_schedule_of_a_restored_backup_waits_for_an_admin() {
    for verdict in [RestoreDecision::Resume, RestoreDecision::Discard] {
        let (world, store) = world_with_store().await;
        world.apply(with_generator(&hourly())).await.unwrap();
        assert_eq!(crate::restored::restore(&world, &store).await, ["a"]);
        sleep(61 * MINUTE).await;
        let mut timers = RotationTimers::default();
        assert!(check(&world, &mut timers).await.is_empty());
        world.control.restored_work.decide(&world.admin, verdict, None).await.unwrap();
        assert_eq!(check(&world, &mut timers).await.len(), usize::from(verdict == RestoreDecision::Resume));

        sleep(MINUTE).await;
        rotate(&world).await.unwrap();
        sleep(61 * MINUTE).await;
        assert_eq!(check(&world, &mut timers).await.len(), 1);
    }
}

#[test]
fn formaes_json_for_generators_is_refused_and_never_sent_as_data() {
    let declared = json!({ "Generators": [{ "Type": "password", "Label": "p", "Stack": "s" }] });
    let output = json!({ "$gen": true, "$label": "p", "$stack": "s", "$output": "value" });
    let bound = json!({ "Targets": [{ "Label": "t", "Namespace": "MEM", "Config": { "Token": output } }] });
    for (document, place) in [(declared, "Generators"), (bound, "Token")] {
        let error = wire::from_json(document, &"p".into()).err();
        assert!(matches!(error, Some(wire::WireError::Value { path, .. }) if path.ends_with(place)));
    }
}
