//! A server only settles the operation of a killed command, and the next plan does the rest (INV-35).

use crate::Paused;
use crate::effects::{allow, with};
use crate::generators::{add_generator, generated, rotation, stack, things};
use crate::world::{World, open};
use formwork_control::{
    ApplyForma, ClientReport, Control, ControlOptions, DestroyForma, DestroySelector, OutsideTypes,
    PluginTypes, Principal, Proposal, RequestOptions, RestoreStatus, Submission,
};
use formwork_core_model::{ErrorCode, InstanceKey, Json, OperationId};
use formwork_engine::EngineOptions;
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// A world whose operations run in a command, and the server that follows it.
struct Scene {
    world: World,
    server: Arc<Control>,
}

impl Scene {
    async fn with(forma: Json) -> Self {
        let (provider, plugins) = things();
        let clock = Arc::new(Paused(tokio::time::Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let same = PluginTypes {
            catalog: plugins.catalog.clone(),
            served: plugins.served.clone(),
            ..PluginTypes::default()
        };
        let (server, admin, project) = open("things", store.clone(), clock.clone(), same).await;
        let engine = EngineOptions { is_server: false, ..EngineOptions::new("command".into()) };
        let options = ControlOptions { limits: formwork_formation::Limits::default(), engine };
        let types = OutsideTypes { plugins, ..OutsideTypes::default() };
        let key = InstanceKey::from_bytes([3; 32]);
        let control = Control::open_with(store, key, clock, options, types).await.unwrap();
        let world = World { control, admin, project, provider };
        world.apply(forma).await.unwrap();
        Self { world, server }
    }

    async fn start(&self, request: ApplyForma) -> OperationId {
        self.world.control.formae.apply(&self.world.admin, request).await.unwrap().operation.unwrap()
    }

    /// Kills the command once the calls that can be made are in flight, and lets the server end its operation.
    async fn kill(&mut self, operation: &OperationId) {
        tokio::time::sleep(Duration::from_secs(1)).await;
        self.world.control.instance.shutdown(Duration::ZERO).await;
        self.world.control = self.server.clone();
        self.server.instance.recover(&|_| true).await.unwrap();
        self.server.operations.wait(operation).await.unwrap();
        let record = self.server.operations.record(&self.world.admin, operation).await.unwrap();
        assert_eq!(record.failure.unwrap().code, ErrorCode::Canceled.as_str());
    }

    /// Kills the command that applies an approved release of [`pair`]. Returns the review and its operation.
    async fn kill_review(&mut self) -> (String, OperationId) {
        let World { control, admin, provider, .. } = &self.world;
        let proposal = Proposal::Apply(self.world.request(pair(&json!(2))));
        let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
        let id = control.reviews.submit(admin, submission, |_| json!({})).await.unwrap().id;
        control.reviews.approve(&self.world.approver().await, &id, None, None).await.unwrap();
        provider.next(Operation::Update, "first", How::DoneAndHang);
        let applied = control.reviews.apply(admin, &id, &RequestOptions::default()).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
        control.instance.shutdown(Duration::ZERO).await;
        self.world.control = self.server.clone();
        tokio::time::sleep(10 * crate::MINUTE).await;
        assert!(self.server.instance.recover(&|_| true).await.unwrap().is_empty());
        (id, applied.operation.unwrap())
    }

    /// A property of each object, by the order of their names.
    fn values(&self, property: &str) -> Json {
        self.world.provider.objects().values().map(|object| object[property].clone()).collect()
    }

    async fn assert_applied(&self, forma: Json) {
        let planned = self.server.formae.plan(&self.world.admin, &self.world.request(forma)).await.unwrap();
        assert!(!planned.changes_anything() && planned.drift.is_empty(), "{:#?}", planned.plan);
    }
}

/// The things `first` and `second`, which depends on it, with one value.
fn pair(value: &Json) -> Json {
    let declared = stack("a", &[("first", value.clone()), ("second", value.clone())]);
    let first = json!([{ "$res": true, "$label": "first", "$type": "MEM::Test::Thing", "$stack": "a" }]);
    with(declared, "/Resources/1/DependsOn", first)
}

#[tokio::test(start_paused = true)]
async fn a_reverted_release_starts_no_further_step() {
    for (how, first) in [(How::Hang, 1), (How::DoneAndHang, 2)] {
        let mut scene = Scene::with(pair(&json!(1))).await;
        scene.world.provider.next(Operation::Update, "first", how);
        let release = scene.start(scene.world.request(pair(&json!(2)))).await;
        scene.kill(&release).await;
        assert_eq!(scene.values("value"), json!([first, 1]));

        scene.world.apply(pair(&json!(1))).await.unwrap();
        assert_eq!(scene.values("value"), json!([1, 1]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_by_hand_after_a_kill_is_still_drift() {
    let mut scene = Scene::with(pair(&json!(1))).await;
    scene.world.provider.next(Operation::Update, "first", How::Hang);
    let release = scene.start(scene.world.request(pair(&json!(2)))).await;
    scene.kill(&release).await;
    scene.world.put("first", "by hand");
    assert_eq!(scene.world.apply(pair(&json!(2))).await.unwrap_err().code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn a_later_server_deletes_nothing_for_a_killed_destroy() {
    let mut scene = Scene::with(pair(&json!(1))).await;
    let World { control, admin, provider, .. } = &scene.world;
    provider.next(Operation::Delete, "second", How::DoneAndHang);
    let request = DestroyForma {
        project_id: None,
        what: DestroySelector::Stack("a".to_owned()),
        simulate: false,
        options: RequestOptions::default(),
    };
    let destroy = control.formae.destroy(admin, &request).await.unwrap().operation.unwrap();
    scene.kill(&destroy).await;
    assert_eq!(scene.world.provider.names(), ["first"]);
}

#[tokio::test(start_paused = true)]
async fn a_later_server_does_not_restore_a_killed_apply() {
    let mut scene = Scene::with(pair(&json!(1))).await;
    scene.world.provider.next(Operation::Update, "first", How::DoneAndHang);
    let mut request = scene.world.request(pair(&json!(2)));
    request.options.restores = true;
    let apply = scene.start(request).await;
    scene.kill(&apply).await;
    // The command's claim on the restore runs out.
    tokio::time::sleep(2 * crate::MINUTE).await;
    scene.server.instance.recover(&|_| true).await.unwrap();
    let report = scene.server.instance.restore_report(&apply).await.unwrap().unwrap();
    assert_eq!((report.status, scene.values("value")), (RestoreStatus::Skipped, json!([2, 1])));
}

#[tokio::test(start_paused = true)]
async fn the_next_plan_finishes_a_replacement_whose_old_object_is_gone() {
    let fixed = |value: i32| with(pair(&json!(1)), "/Resources/0/Properties/fixed", value.into());
    let mut scene = Scene::with(fixed(1)).await;
    scene.world.provider.next(Operation::Delete, "first", How::DoneAndHang);
    let apply = scene.start(scene.world.request(fixed(2))).await;
    scene.kill(&apply).await;
    assert_eq!(scene.world.provider.names(), ["second"]);

    scene.world.apply(fixed(2)).await.unwrap();
    assert_eq!(scene.values("fixed"), json!([2, null]));
    scene.assert_applied(fixed(2)).await;
}

#[tokio::test(start_paused = true)]
async fn the_next_plan_finishes_a_rotation_with_the_stored_value() {
    let declared = add_generator(pair(&generated()), &json!({}));
    for (how, is_repeated) in [(How::Hang, false), (How::DoneAndHang, false), (How::DoneAndHang, true)] {
        let mut scene = Scene::with(declared.clone()).await;
        let old = scene.values("value");
        scene.world.provider.next(Operation::Update, "first", how.clone());
        let rotated = scene.world.control.formae.rotate(&scene.world.admin, &rotation()).await.unwrap();
        scene.kill(&rotated.operation.unwrap()).await;
        let halfway = scene.values("value");
        assert_eq!(halfway[1], old[1]);

        if is_repeated {
            let rotated = scene.server.formae.rotate(&scene.world.admin, &rotation()).await.unwrap();
            scene.world.succeeds(&rotated.operation.unwrap()).await;
        } else {
            scene.world.apply(declared.clone()).await.unwrap();
        }
        let new = scene.values("value");
        assert!(new[0] == new[1] && new != old, "{how:?}");
        // Only a second rotation draws another value.
        assert!(matches!(how, How::Hang) || is_repeated || new[0] == halfway[0]);
        scene.assert_applied(declared.clone()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn whoever_started_an_operation_may_cancel_it_without_a_permission() {
    let scene = Scene::with(pair(&json!(1))).await;
    let World { control, provider, .. } = &scene.world;
    provider.next(Operation::Update, "first", How::Slow(Duration::from_secs(5)));
    let starter = scene.world.caller("bob", &[allow("stacks:*", "stack:*"), allow("stacks:*", "target:*")]);
    let applied = control.formae.apply(&starter, scene.world.request(pair(&json!(2)))).await.unwrap();
    let operation = applied.operation.unwrap();
    provider.saw(Operation::Update, "first").await;

    let demoted = scene.world.caller("bob", &[allow("stacks:ListStacks", "stack:*")]);
    let forced = control.operations.cancel(&demoted, &operation, true).await;
    assert_eq!(forced.unwrap_err().code, ErrorCode::Forbidden);
    control.operations.cancel(&demoted, &operation, false).await.unwrap();
    control.operations.wait(&operation).await.unwrap();
    assert_eq!(scene.values("value"), json!([2, 1]));
}

#[tokio::test(start_paused = true)]
async fn a_killed_review_keeps_its_approval_until_it_is_applied_again() {
    let mut scene = Scene::with(pair(&json!(1))).await;
    let (review, operation) = scene.kill_review().await;
    let mut other = scene.world.request(pair(&json!(3)));
    other.options.force = true;
    let locked = scene.server.formae.apply(&scene.world.admin, other).await.unwrap_err();
    assert!(locked.message.contains(&format!("`formwork review apply {review}`")), "{}", locked.message);

    let operations = &scene.server.operations;
    let reader = scene.world.caller("bob", &[allow("stacks:ListStacks", "stack:*")]);
    assert_eq!(operations.resume_review(&reader, &review).await.unwrap_err().code, ErrorCode::Forbidden);
    assert!(!operations.resume_review(&scene.world.admin, "another").await.unwrap());
    assert_eq!(scene.values("value"), json!([2, 1]));

    assert!(operations.resume_review(&scene.world.admin, &review).await.unwrap());
    scene.world.succeeds(&operation).await;
    assert_eq!(scene.values("value"), json!([2, 2]));
}

#[tokio::test(start_paused = true)]
async fn a_server_settles_a_killed_review_after_a_cancel_or_a_day() {
    for is_canceled in [true, false] {
        let mut scene = Scene::with(pair(&json!(1))).await;
        let (review, operation) = scene.kill_review().await;
        let World { control, admin, .. } = &scene.world;
        if is_canceled {
            control.operations.cancel(admin, &operation, false).await.unwrap();
        } else {
            tokio::time::sleep(24 * 60 * crate::MINUTE).await;
        }
        assert_eq!(control.instance.recover(&|_| true).await.unwrap().len(), 1);
        control.operations.wait(&operation).await.unwrap();
        assert!(!control.operations.resume_review(admin, &review).await.unwrap());
        assert_eq!(scene.values("value"), json!([2, 1]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_command_finds_only_its_own_operation_by_its_invocation() {
    let scene = Scene::with(pair(&json!(1))).await;
    let World { control, admin, provider, .. } = &scene.world;
    let command = |invocation: &str| {
        let mut caller = admin.clone();
        let report = ClientReport { invocation: Some(invocation.to_owned()), ..ClientReport::default() };
        caller.via.report = Some(Arc::new(report));
        caller
    };
    provider.next(Operation::Update, "first", How::Slow(Duration::from_secs(5)));
    let applied = control.formae.apply(&command("own"), scene.world.request(pair(&json!(2)))).await.unwrap();

    let stranger = Principal { actor: "stranger".into(), ..command("own") };
    for (caller, id) in [(command("other"), "other"), (stranger, "own")] {
        assert_eq!(control.operations.resolve_invocation(&caller, id.into()).await.unwrap().as_str(), id);
    }
    let found = control.operations.resolve_invocation(&command("own"), "own".into()).await.unwrap();
    assert_eq!(Some(found), applied.operation);
}
