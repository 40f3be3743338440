//! Requests to cancel that another process has stored, and the lease that such a process sees.

use crate::common::plans::PlanMaker;
use crate::common::{World, begin, failure};
use formwork_engine::NoHooks;
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use formwork_store::Store as _;
use std::sync::Arc;
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn the_owner_obeys_a_stored_request_and_then_a_forced_one() {
    let world = World { shares_store: true, ..World::new() };
    world.provider.next(Operation::Create, "b", How::Hang);
    let plan = PlanMaker::create().creates("a", &[]).creates("b", &[0]).creates("c", &[1]).plan();
    let handle = begin(&world.engine(), "op", plan, Vec::new()).await;
    world.provider.saw(Operation::Create, "b").await;
    let second = Duration::from_secs(1);

    world.store.request_cancel(&"op".into(), false).await.expect("it is stored");
    assert!(tokio::time::timeout(second, handle.finished()).await.is_err(), "it waits for its call");
    assert!(world.events("op").await.iter().any(|event| event.note.as_deref() == Some("canceled")));

    world.store.request_cancel(&"op".into(), true).await.expect("it is stored");
    let finished = tokio::time::timeout(second, handle.finished()).await.expect("it ends at once");
    assert_eq!(failure(&finished).0, "CANCELED");
    assert_eq!(world.provider.names(), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn a_recovery_starts_no_step_of_an_operation_that_was_canceled_meanwhile() {
    let world = World::new();
    world.provider.next(Operation::Create, "a", How::Slow(Duration::from_secs(1)));
    let engine = world.engine();
    begin(&engine, "op", PlanMaker::create().creates("a", &[]).creates("b", &[0]).plan(), Vec::new()).await;
    world.provider.saw(Operation::Create, "a").await;
    engine.shutdown(Duration::from_secs(5)).await;

    world.store.request_cancel(&"op".into(), false).await.expect("it is stored");
    let heir = world.engine_as("owner-2", Arc::new(NoHooks));
    let recovered = heir.recover(&|_| true).await.expect("the store reads");
    assert_eq!(failure(&recovered[0].finished().await).0, "CANCELED");
    assert_eq!(world.provider.created(), 1);
    assert!(world.provider.objects().is_empty(), "it is rolled back");
}

#[tokio::test(start_paused = true)]
async fn another_machine_takes_a_lease_for_held_until_it_expires() {
    let world = World { shares_store: true, ..World::new() };
    world.provider.next(Operation::Create, "a", How::Hang);
    let owner = world.engine();
    begin(&owner, "op", PlanMaker::create().creates("a", &[]).plan(), Vec::new()).await;
    world.provider.saw(Operation::Create, "a").await;
    let open = world.store.reader().open_operations().await.expect("the store reads");
    let holder = open[0].holder.as_ref().expect("it is held");

    let other = world.engine_as("owner-2", Arc::new(NoHooks));
    assert!(other.is_held_elsewhere(holder) && !owner.is_held_elsewhere(holder));
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert!(!other.is_held_elsewhere(holder));
}
