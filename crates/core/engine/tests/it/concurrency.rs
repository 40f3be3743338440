//! The number of calls in flight: the limits that adapt, and a requester's parallelism.

use crate::common::plans::PlanMaker;
use crate::common::{World, begin, failure, run, succeeded};
use formwork_core_model::Plan;
use formwork_engine::{Engine, NoHooks, OperationHandle, Requester};
use formwork_plugin::{Operation, OperationErrorCode};
use formwork_scripted_plugin::How;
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
async fn writes_grow_beyond_the_usual_slots_while_their_latency_is_flat() {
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
