//! The number of calls in flight: the limits that adapt, and a requester's parallelism.

use crate::common::plans::PlanMaker;
use crate::common::{World, begin, failure, run, succeeded};
use formwork_core_model::{Catalog, Observation, Plan, PluginHints, Row, TypeAbilities, TypeName, TypeRules};
use formwork_engine::{Engine, NoHooks, ObserveRequest, OperationHandle, Registry, Requester, Share};
use formwork_plugin::{Operation, OperationErrorCode};
use formwork_scripted_plugin::How;
use serde_json::json;
use std::num::NonZeroU16;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const SECOND: Duration = Duration::from_secs(1);

/// A plan of independent creates, `r0` and so on, which all go in the same way.
fn creates(world: &World, count: usize, how: &How) -> Plan {
    let mut plan = PlanMaker::create();
    for number in 0..count {
        let label = format!("r{number}");
        world.provider.next(Operation::Create, &label, how.clone());
        plan = plan.creates(&label, &[]);
    }
    plan.plan()
}

async fn begin_with(engine: &Arc<Engine>, parallelism: u16, plan: Plan) -> OperationHandle {
    Requester::new(NonZeroU16::new(parallelism)).scope(begin(engine, "op", plan, Vec::new())).await
}

#[tokio::test(start_paused = true)]
async fn writes_grow_beyond_the_usual_permits_while_their_latency_is_flat() {
    let world = World::new();
    let plan = creates(&world, 800, &How::Slow(SECOND));
    assert_eq!(run(&world.engine(), "op", plan, Vec::new()).await, succeeded());
    assert_eq!(world.provider.most_under_way(), 128);
}

#[tokio::test(start_paused = true)]
async fn parallelism_bounds_the_calls_and_no_deadline_runs_while_they_wait() {
    let world = World::new();
    // Each call may take ten seconds, and the last waits for fifty.
    let plan = creates(&world, 33, &How::Slow(5 * SECOND));
    let began = Instant::now();
    assert_eq!(begin_with(&world.engine(), 3, plan).await.finished().await, succeeded());
    assert_eq!(world.provider.most_under_way(), 3);
    assert_eq!(began.elapsed().as_secs(), 55);
}

#[tokio::test(start_paused = true)]
async fn a_high_parallelism_is_used_from_the_start() {
    let world = World::new();
    let plan = creates(&world, 100, &How::Slow(SECOND));
    assert_eq!(begin_with(&world.engine(), 100, plan).await.finished().await, succeeded());
    assert_eq!(world.provider.most_under_way(), 100);
}

#[tokio::test(start_paused = true)]
async fn a_polled_write_keeps_its_turn_until_it_ends() {
    let world = World::new();
    let plan = creates(&world, 2, &How::Polls(1));
    assert_eq!(begin_with(&world.engine(), 1, plan).await.finished().await, succeeded());
    let calls: Vec<Operation> = world.provider.received().iter().map(|call| call.operation).collect();
    assert_eq!(calls, [Operation::Create, Operation::CheckStatus, Operation::CheckStatus].repeat(2));
}

#[tokio::test(start_paused = true)]
async fn a_write_that_others_only_follow_gives_up_its_turn_once_it_is_accepted() {
    let world = World::new();
    let mut plan = creates(&world, 2, &How::Polls(1));
    plan.types.get_mut("T").expect("a known type").has_tiers = true;
    assert_eq!(begin_with(&world.engine(), 1, plan).await.finished().await, succeeded());
    assert_eq!(world.provider.received()[1].operation, Operation::Create);
}

#[tokio::test(start_paused = true)]
async fn polls_leave_room_for_the_reads_that_follow_them() {
    let world = World::new();
    let mut plan = creates(&world, 60, &How::PolledWithoutProperties);
    plan.types.get_mut("T").expect("a known type").has_tiers = true;
    let finished = tokio::time::timeout(60 * SECOND, run(&world.engine(), "op", plan, Vec::new())).await;
    assert_eq!(finished.expect("it ends"), succeeded());
    assert_eq!(world.provider.calls(Operation::Read), 60);
}

#[tokio::test(start_paused = true)]
async fn steps_that_wait_for_a_turn_are_dropped_by_a_failure_and_leave_it_to_the_rollback() {
    let world = World::new();
    world.provider.next(
        Operation::Create,
        "r2",
        How::Refuse(OperationErrorCode::InvalidRequest, "no".into()),
    );
    let plan = creates(&world, 20, &How::Slow(SECOND));
    assert_eq!(failure(&begin_with(&world.engine(), 1, plan).await.finished().await).0, "INVALID_REQUEST");
    assert!(world.provider.created() <= 3, "{}", world.provider.created());
    assert!(world.provider.objects().is_empty());
    assert_eq!(world.provider.most_under_way(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_cancel_sends_none_of_the_calls_that_wait() {
    let world = World::new();
    let engine = world.engine();
    let handle = begin_with(&engine, 2, creates(&world, 20, &How::Slow(SECOND))).await;
    world.provider.saw(Operation::Create, "r1").await;
    engine.cancel(&"op".into(), false).await;
    assert_eq!(failure(&handle.finished().await).0, "CANCELED");
    assert_eq!(world.provider.created(), 2);
    assert!(world.provider.objects().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_recovered_operation_keeps_its_parallelism() {
    let world = World::new();
    let engine = world.engine();
    begin_with(&engine, 2, creates(&world, 20, &How::Slow(SECOND))).await;
    world.provider.saw(Operation::Create, "r1").await;
    engine.shutdown(5 * SECOND).await;
    assert_eq!(world.provider.created(), 2);

    let heir = world.engine_as("owner-2", Arc::new(NoHooks));
    let recovered = heir.recover(&|_| true).await.expect("the store reads");
    assert_eq!(recovered[0].finished().await, succeeded());
    assert_eq!(world.provider.most_under_way(), 2);
}

#[tokio::test(start_paused = true)]
async fn the_parallelism_of_the_command_that_resumes_an_operation_binds_too() {
    let world = World::new();
    let engine = world.engine();
    begin_with(&engine, 4, creates(&world, 10, &How::Slow(SECOND))).await;
    world.provider.saw(Operation::Create, "r3").await;
    engine.shutdown(5 * SECOND).await;

    let heir = world.engine_as("owner-2", Arc::new(NoHooks));
    let began = Instant::now();
    let recovered = Requester::new(NonZeroU16::new(1)).scope(heir.recover(&|_| true)).await;
    assert_eq!(recovered.expect("the store reads")[0].finished().await, succeeded());
    assert_eq!(began.elapsed().as_secs(), 6);
}

#[tokio::test(start_paused = true)]
async fn the_rate_limit_binds_whatever_the_parallelism() {
    let world = World::with_rate(10);
    let plan = creates(&world, 100, &How::Slow(SECOND));
    assert_eq!(begin_with(&world.engine(), 100, plan).await.finished().await, succeeded());
    assert!(world.provider.most_under_way() <= 12, "{}", world.provider.most_under_way());
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_does_not_wait_for_calls_that_have_not_started() {
    let world = World::new();
    let engine = world.engine();
    assert_eq!(run(&engine, "first", creates(&world, 4, &How::Slow(SECOND)), Vec::new()).await, succeeded());
    let rows = world.rows().await;
    let mut plan = PlanMaker::create();
    for row in &rows {
        world.provider.next(Operation::Delete, row.label.as_str(), How::Slow(SECOND));
        plan = plan.deletes(row, &[]);
    }
    Requester::new(NonZeroU16::new(1)).scope(begin(&engine, "op", plan.plan(), rows)).await;
    tokio::time::sleep(SECOND / 2).await;
    let began = Instant::now();
    engine.shutdown(60 * SECOND).await;
    assert!(began.elapsed() < 2 * SECOND, "{:?}", began.elapsed());
    assert_eq!(world.provider.objects().len(), 3);
}

/// A world whose plugin stands for a Terraform provider.
fn provider_world() -> World {
    let world = World::new();
    world.provider.cloud().provider_version = Some("1.0.0");
    world
}

struct NoTypes;

impl Catalog for NoTypes {
    fn get(&self, _: &TypeName) -> Option<Arc<dyn TypeRules>> {
        None
    }

    fn names(&self) -> Vec<TypeName> {
        Vec::new()
    }
}

/// Reads all objects as a plan does, and returns the number that were found.
async fn observe_all(world: &World, engine: &Engine) -> usize {
    observe_rows(engine, world.rows().await).await
}

async fn observe_rows(engine: &Engine, rows: Vec<Row>) -> usize {
    let request = ObserveRequest {
        project: "project".into(),
        actor: "actor".into(),
        trace: None,
        rows,
        targets: Vec::new(),
        types: Arc::new(NoTypes),
        share: Share::Whole,
    };
    let observations = engine.observe(request).await;
    observations.values().filter(|seen| matches!(seen, Observation::Present { .. })).count()
}

/// A plan that updates every object.
async fn updates(world: &World) -> Plan {
    let mut plan = PlanMaker::create();
    for row in &world.rows().await {
        plan = plan.updates(row, json!({ "name": row.label.as_str(), "value": 2 }));
    }
    plan.plan()
}

#[tokio::test(start_paused = true)]
async fn a_provider_gets_more_than_ten_writes_only_if_it_retries_or_the_user_asks() {
    for (retries, parallelism, gets_more) in [(false, 0, false), (true, 0, true), (false, 30, true)] {
        let world = provider_world();
        let mut hints = PluginHints::default();
        if retries {
            hints.allow_many_writes("test");
        }
        let registry = Registry::new().with_hints(Arc::new(hints));
        registry.register(Arc::clone(&world.provider) as _, [TypeName::from("T")]).expect("the type is free");
        let engine = world.engine_with("owner", Arc::new(NoHooks), Arc::new(registry));
        let plan = creates(&world, 60, &How::Slow(SECOND));
        assert_eq!(begin_with(&engine, parallelism, plan).await.finished().await, succeeded());
        assert_eq!(world.provider.most_under_way() > 10, gets_more, "{retries}, {parallelism}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_reads_and_writes_of_steps_share_the_ten_calls() {
    let world = provider_world();
    let engine = world.engine();
    assert_eq!(run(&engine, "first", creates(&world, 60, &How::Slow(SECOND)), Vec::new()).await, succeeded());
    let rows = world.rows().await;
    for row in &rows {
        world.provider.next(Operation::Read, row.label.as_str(), How::Slow(SECOND));
        world.provider.next(Operation::Update, row.label.as_str(), How::Slow(SECOND));
    }
    assert_eq!(run(&engine, "op", updates(&world).await, rows).await, succeeded());
    assert_eq!(world.provider.most_under_way(), 10);
}

/// Creates objects whose next reads are slow, except for that of the last, which is rejected.
async fn with_rejected_read(count: usize) -> (World, Arc<Engine>) {
    let world = provider_world();
    let engine = world.engine();
    assert_eq!(
        run(&engine, "first", creates(&world, count, &How::Slow(SECOND)), Vec::new()).await,
        succeeded()
    );
    let rows = world.rows().await;
    let (last, others) = rows.split_last().expect("a row");
    for row in others {
        world.provider.next(Operation::Read, row.label.as_str(), How::Slow(SECOND));
    }
    let rejection = How::Refuse(OperationErrorCode::InvalidRequest, "429".into());
    world.provider.next(Operation::Read, last.label.as_str(), rejection);
    (world, engine)
}

#[tokio::test(start_paused = true)]
async fn a_plan_repeats_a_rejected_read_only_above_ten_calls() {
    for (count, found) in [(10, 9), (60, 60)] {
        let (world, engine) = with_rejected_read(count).await;
        assert_eq!(observe_all(&world, &engine).await, found);
    }
}

#[tokio::test(start_paused = true)]
async fn groups_are_read_after_the_plain_objects_of_a_provider_that_may_not_retry() {
    for (retries, seconds) in [(false, 2), (true, 1)] {
        let world = provider_world();
        let mut hints = PluginHints::default();
        if retries {
            hints.allow_many_writes("test");
        }
        let group_type = formwork_core_model::group::module_call_type();
        let registry = Registry::new().with_hints(Arc::new(hints));
        let types = [TypeName::from("T"), group_type.clone()];
        registry.register(Arc::clone(&world.provider) as _, types).expect("the types are free");
        let engine = world.engine_with("owner", Arc::new(NoHooks), Arc::new(registry));
        assert_eq!(run(&engine, "op", creates(&world, 2, &How::Slow(SECOND)), Vec::new()).await, succeeded());
        let mut rows = world.rows().await;
        rows[0].type_name = group_type;
        for row in &rows {
            world.provider.next(Operation::Read, row.label.as_str(), How::Slow(SECOND));
        }
        let began = Instant::now();
        assert_eq!(observe_rows(&engine, rows).await, 2);
        assert_eq!(began.elapsed().as_secs(), seconds);
    }
}

#[tokio::test(start_paused = true)]
async fn a_step_repeats_a_read_that_is_rejected_above_ten_calls() {
    let (world, engine) = with_rejected_read(60).await;
    let apply = run(&engine, "op", updates(&world).await, world.rows().await);
    assert_eq!(Requester::new(NonZeroU16::new(30)).scope(apply).await, succeeded());
}

#[tokio::test(start_paused = true)]
async fn a_step_reuses_the_read_of_its_plan_only_if_nothing_lies_between() {
    for (between, reads) in [("nothing", 0), ("a second", 1), ("a write", 1), ("a prompt", 1)] {
        let world = provider_world();
        let engine = world.engine();
        assert_eq!(
            run(&engine, "first", creates(&world, 1, &How::Slow(SECOND)), Vec::new()).await,
            succeeded()
        );
        let mut requester = Requester::new(None);
        assert_eq!(requester.clone().scope(observe_all(&world, &engine)).await, 1);
        match between {
            "a second" => tokio::time::sleep(SECOND).await,
            "a write" => {
                let plan = PlanMaker::create().stack("other").creates("other", &[]).plan();
                assert_eq!(run(&engine, "other", plan, Vec::new()).await, succeeded());
            }
            "a prompt" => requester = Requester::new(None),
            _ => {}
        }
        let earlier = world.provider.received().len();
        let apply = run(&engine, "op", updates(&world).await, world.rows().await);
        assert_eq!(requester.scope(apply).await, succeeded());
        let received = world.provider.received();
        let before_update = received[earlier..].iter().position(|call| call.operation == Operation::Update);
        assert_eq!(before_update, Some(reads), "{between}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_pause_follows_a_poll_that_the_plugin_has_held() {
    let world = provider_world();
    let mut plan = creates(&world, 1, &How::Polls(3));
    plan.types.get_mut("T").expect("a known type").abilities = TypeAbilities::default().with_receipts();
    for _ in 0..4 {
        world.provider.next(Operation::CheckStatus, "", How::Slow(9 * SECOND));
    }
    let began = Instant::now();
    assert_eq!(run(&world.engine(), "op", plan, Vec::new()).await, succeeded());
    assert_eq!(began.elapsed().as_secs(), 36);
}
